#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest
# After a chown on another mount, the former owner of an open file or directory may do what a local disk allows, and
# no more, although its kernel still takes it for the owner.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to act as other users"
command -v python3 >/dev/null && command -v setfacl >/dev/null || skip "no python3 or setfacl"
mkdir probe && setfacl -m u:4001:r probe 2>/dev/null || skip "no ACLs in TMPDIR"
unshare -U true 2>/dev/null || skip "no user namespaces"
cluster_start 1
await_level cluster
cluster_mount "$T/other" && cluster_mount "$T/plain" -o allow_other &&
    cluster_mount "$T/writeback" -o allow_other,writeback || fail "mount"
mkdir disk other/home other/lab
ctl cert add desk --subtree /home --uids 4001-4003 >/dev/null && guest_mount desk || fail "mount a workstation"
ctl cert add guest --subtree /lab >/dev/null && guest_mount guest -o allow_other || fail "mount a guest"

cat >steps.py <<'PY'
import ctypes, itertools, os, struct, sys

FORMER, PRESENT, TEAM = 4001, 4002, 4003
CAP_CHOWN, CAP_DAC_OVERRIDE, CAP_FOWNER = 0, 1, 3
PR_SET_KEEPCAPS, CLONE_NEWUSER = 8, 0x10000000
here, there, *names = sys.argv[1:]
libc = ctypes.CDLL(None)

def become(groups=(), capability=None):
    assert libc.prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) == 0
    os.setgroups(groups)
    os.setgid(FORMER)
    os.setuid(FORMER)
    bits = 0 if capability is None else 1 << capability
    assert libc.capset(struct.pack("Ii", 0x20080522, 0), struct.pack("6I", bits, bits, 0, 0, 0, 0)) == 0

def become_nested(users):
    """Root of a user namespace that maps so many IDs, from FORMER on."""
    pid, (entered, enter) = os.getpid(), os.pipe()
    if os.fork() == 0:
        os.read(entered, 1)
        for name in "uid_map", "gid_map":
            os.write(os.open(f"/proc/{pid}/{name}", os.O_WRONLY), f"0 {FORMER} {users}".encode())
        os._exit(0)
    assert libc.unshare(CLONE_NEWUSER) == 0
    os.write(enter, b"x")
    assert os.wait()[1] == 0
    os.setgroups([])
    os.setgid(0)
    os.setuid(0)

callers = {"user": become, "member": lambda: become([TEAM]), "root": lambda: None,
           "fowner": lambda: become(capability=CAP_FOWNER), "chown": lambda: become(capability=CAP_CHOWN),
           "dac_override": lambda: become(capability=CAP_DAC_OVERRIDE),
           "container": lambda: become_nested(3), "alone": lambda: become_nested(1)}

ACL = struct.pack("<I" + "HHi" * 4, 2, 1, 7, -1, 4, 7, -1, 16, 5, -1, 32, 7, -1)  # owner, group, mask, others
def chmod(fd): os.fchmod(fd, 0o777)
def clear_setgid(fd): os.fchmod(fd, 0o775)
def set_acl(fd): os.setxattr(fd, "system.posix_acl_access", ACL)
def remove_acl(fd): os.removexattr(fd, "system.posix_acl_access")
def chgrp(fd): os.fchown(fd, -1, os.getgid())
def take_back(fd): os.fchown(fd, os.getuid(), -1)
def set_times(fd): os.utime(fd, (1, 1))
def touch(fd): os.utime(fd)
def truncate(fd): os.ftruncate(fd, 1)

def file(name):
    os.close(os.open(f"{there}/{name}", os.O_CREAT))
    return name, os.O_RDWR, 0o775
def directory(name):
    os.mkdir(f"{there}/{name}")
    return name, os.O_RDONLY, 0o2775
def top(_):
    return ".", os.O_RDONLY, 0o2775

steps = chmod, clear_setgid, set_acl, remove_acl, chgrp, take_back, set_times, touch, truncate
for caller, make, step in itertools.product(names, (file, directory, top), steps):
    if (caller, step) == ("alone", set_times) or (step == touch and caller in os.getenv("NO_TOUCH", "").split()):
        continue  # left to the kernel: see raftfs(7)
    if (make, step) == (file, clear_setgid):
        continue
    name, flags, mode = make(f"{os.path.basename(here)}-{caller}-{make.__name__}-{step.__name__}")
    path = f"{there}/{name}"
    os.chown(path, FORMER, TEAM)
    os.chmod(path, mode)
    os.utime(path, (2, 2))
    os.seteuid(FORMER)
    fd = os.open(f"{here}/{name}", flags)
    os.seteuid(0)
    assert os.fstat(fd).st_uid == FORMER
    os.chown(path, PRESENT, -1)
    if os.fork() == 0:
        callers[caller]()
        try:
            step(fd)
        except OSError as e:
            os._exit(e.errno)
        os._exit(0)
    error = os.waitstatus_to_exitcode(os.wait()[1])
    os.close(fd)
    s = os.stat(path)
    print(f"{caller}, {make.__name__}, {step.__name__}: error {error}, {s.st_mode:o} {s.st_uid}:{s.st_gid},",
          "mtime", s.st_mtime if s.st_mtime < 3 else "now", flush=True)
    if "system.posix_acl_access" in os.listxattr(path):
        os.removexattr(path, "system.posix_acl_access")
PY
compare() { # MOUNT THE-SAME-ELSEWHERE CALLER...
    here=$1 there=$2
    shift 2
    say "$here"
    rm -r disk && mkdir disk && python3 steps.py disk disk "$@" >want || fail "on the local disk"
    python3 steps.py "$here" "$there" "$@" >got || fail "in $here"
    diff want got || fail "$here: not as on the local disk"
}
chmod 755 .
compare desk other/home member
for kind in plain writeback; do
    compare $kind other user member root fowner chown dac_override container alone
done
export NO_TOUCH="user chown alone" # they have no write permission
compare guest other/lab user member root fowner chown dac_override container alone
