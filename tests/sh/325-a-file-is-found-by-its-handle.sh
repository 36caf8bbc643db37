#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/tree
# A file handle, as an NFS server gives them out, leads to its file on another mount, too, and to none
# when that is gone.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to open by handle"
command -v python3 >/dev/null || skip "no python3"
cat >handle.py <<'PY'
import ctypes, os, struct, sys
libc = ctypes.CDLL(None, use_errno=True)
verb, mount, name = sys.argv[1:]
if verb == "name":
    h = ctypes.create_string_buffer(struct.pack("Ii", 128, 0), 136)
    if libc.name_to_handle_at(-100, os.fsencode(f"{mount}/{name}"), h, ctypes.byref(ctypes.c_int()), 0) < 0:
        sys.exit(os.strerror(ctypes.get_errno()))
    open(name.replace("/", "_") + ".handle", "wb").write(h.raw)
else:
    h = ctypes.create_string_buffer(open(name.replace("/", "_") + ".handle", "rb").read())
    fd = libc.open_by_handle_at(os.open(mount, os.O_RDONLY), h, os.O_RDONLY)
    if fd < 0:
        sys.exit(os.strerror(ctypes.get_errno()))
    path = os.readlink(f"/proc/self/fd/{fd}")
    print(os.read(fd, 100).decode() if verb == "read" else os.path.relpath(path, os.path.realpath(mount)), end="")
PY
cluster_start 1
cluster_mount "$T/mnt" || fail "mount"
mkdir -p mnt/a/b && echo text >mnt/a/b/f && echo gone >mnt/g
for name in a/b a/b/f g; do python3 handle.py name mnt $name || fail "handle of $name"; done
rm mnt/g
cluster_mount "$T/other" || fail "another mount"
same "$(python3 handle.py read other a/b/f)" text "what the file's handle leads to"
same "$(python3 handle.py path other a/b)" a/b "the path of the directory"
expect_fail python3 handle.py read other g -- "Stale file handle"
unmount "$T/mnt" && unmount "$T/other" || fail "unmount"
