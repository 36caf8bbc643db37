#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest fs/writeback
# `sync -d FILE` reports a lost write, also if it opens and closes the file first, as that of uutils does.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
await_level cluster
ctl cert add guest --subtree / >/dev/null || fail "add a certificate"
cluster_mount "$T/plain" && cluster_mount "$T/logged" -o writeback && cluster_mount "$T/other" && guest_mount guest ||
    fail "mount"
mkdir other/dir

# Prints the result of the check after a write, a crash of the mount, and a close whose error is ignored.
cat >copy.py <<'END'
import contextlib, os, signal, sys
path, server = sys.argv[1], int(sys.argv[2])

def check():
    os.close(os.open(path, os.O_RDONLY | os.O_NONBLOCK))
    fd = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
    try:
        os.fdatasync(fd)
        return "passes"
    except OSError:
        return "fails"
    finally:
        os.close(fd)

fd = os.open(path, os.O_WRONLY | os.O_CREAT)
os.fsync(fd)
os.write(fd, b"text")
os.kill(server, signal.SIGKILL)
with contextlib.suppress(OSError):
    os.close(fd)
print(check())
END

for kind in plain logged guest; do
    say "$kind"
    expect_restart
    point=$T/$kind
    [ $kind != guest ] || point=guest
    check=$(python3 copy.py "$kind/dir/$kind" "$(server_pid "$point")") || fail "the copy"
    # The data may have been stored in time.
    [ "$check" = fails ] || same "$(cat "other/dir/$kind")" text "the file that has passed"
done
