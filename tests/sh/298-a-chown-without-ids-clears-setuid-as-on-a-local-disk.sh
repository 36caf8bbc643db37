#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/tree
# chown(f, -1, -1) clears setuid and setgid. The kernel sends the same request before some writes, which must keep them.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
[ "$(id -u)" = 0 ] || skip "run as root, to act as other users"
command -v setcap >/dev/null || skip "no setcap"
mkdir disk && : >disk/probe && setcap cap_chown=ep disk/probe || skip "$T has no file capabilities"
cluster_start 1
mount_kind plain
mount_kind writeback
mkdir plain/g && ctl cert add guest --subtree /g --privileged >/dev/null && guest_mount guest || fail "mount a guest"

cat >steps.py <<'PY'
import os, subprocess, sys

OWNER, STRANGER = 7, 8

def chown(f): os.chown(f, -1, -1)
def fchown(f): os.fchown(os.open(f, os.O_RDWR), -1, -1)
def write(f): os.write(os.open(f, os.O_WRONLY), b"x")
def allocate(f): os.posix_fallocate(os.open(f, os.O_WRONLY), 0, 9)
def create(f): os.close(os.open(f, os.O_CREAT))
def with_capability(f): create(f)

os.mkdir(sys.argv[1])
os.chdir(sys.argv[1])
cases = [(make, mode, step, uid) for uid in (0, OWNER, STRANGER) for make, mode, step in [
    (create, 0o6777, chown), (create, 0o4666, chown), (create, 0o2777, chown), (create, 0o777, chown),
    (create, 0o6777, fchown), (create, 0o6777, write), (os.mkdir, 0o6777, chown), (os.mkfifo, 0o6777, chown),
    (with_capability, 0o6777, chown), (with_capability, 0o6777, write), (with_capability, 0o6777, allocate)]]
for number, (make, mode, step, uid) in enumerate(cases):
    f = str(number)
    make(f)
    os.chown(f, OWNER, OWNER)
    os.chmod(f, mode)
    if make == with_capability:
        subprocess.run(["setcap", "cap_chown=ep", f], check=True)
    if os.fork() == 0:
        os.setgid(uid)
        os.setuid(uid)
        try:
            step(f)
        except OSError as e:
            os._exit(e.errno)
        os._exit(0)
    error = os.waitstatus_to_exitcode(os.wait()[1])
    if uid == STRANGER and step in (chown, fchown):  # EPERM only if it is certainly a chown, by a known caller
        error = "any"
    print(f"{make.__name__} {mode:o}, {step.__name__} by {uid}: error {error}, mode {os.stat(f).st_mode:o}")
PY
python3 steps.py disk/d >want || fail "on the local disk"
for kind in plain writeback guest; do
    python3 steps.py "$kind/$kind" >got || fail "in $kind"
    diff want got || fail "$kind: not as on the local disk"
done

say "a stranger gets EPERM"
: >plain/roots && chmod 4755 plain/roots || fail "chmod"
expect_fail python3 -c 'import os; os.chdir("plain"); os.setuid(8); os.chown("roots", -1, -1)' -- "not permitted"
