#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# The kernel takes no new attributes of a file while a process writes to it. Still nobody opens, cuts or gives away
# that file by rights which another mount has taken, and the rights that are left count.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
[ "$(id -u)" = 0 ] || skip "needs another user"
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" -o allow_other || fail "mount b"
cat >rights.py <<'PY'
import os, signal

USER, GROUP = 65534, 4242
here = os.open("b", os.O_RDONLY)

def as_user(deed):
    """Whether a member of GROUP can do it."""
    pid = os.fork()
    if pid == 0:
        os.fchdir(here)
        os.setgroups([GROUP])
        os.setgid(USER)
        os.setuid(USER)
        try:
            deed()
        except PermissionError:
            os._exit(13)
        os._exit(0)
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    assert status in (0, 13), f"it ended with {status}"
    return status == 0

def while_written(before, after, deed):
    with open("a/log", "w") as new:
        os.fchown(new.fileno(), *before[:2])
        os.fchmod(new.fileno(), before[2])
    log = os.open("b/log", os.O_WRONLY | os.O_APPEND)
    began, tell = os.pipe()
    writer = os.fork()
    if writer == 0:
        os.write(tell, b".")
        while True:
            os.write(log, b"a line\n")
    try:
        os.read(began, 1)
        os.chown("a/log", *after[:2])
        os.chmod("a/log", after[2])
        return as_user(deed)
    finally:
        os.kill(writer, signal.SIGKILL)
        os.waitpid(writer, 0)
        for fd in log, began, tell:
            os.close(fd)
        os.unlink("a/log")

def opens(flags):
    return lambda: os.open("log", flags)

OPEN = 0, 0, 0o666
for what, before, after, deed, may in (
        ("read", OPEN, (0, 0, 0o622), opens(os.O_RDONLY), False),
        ("write", OPEN, (0, 0, 0o644), opens(os.O_WRONLY), False),
        ("empty", OPEN, (0, 0, 0o644), opens(os.O_RDONLY | os.O_TRUNC), False),
        ("cut", OPEN, (0, 0, 0o644), lambda: os.truncate("log", 1), False),
        ("chmod", (USER, 0, 0o600), (0, 0, 0o600), lambda: os.chmod("log", 0o666), False),
        ("read what is left to all", OPEN, (0, 0, 0o644), opens(os.O_RDONLY), True),
        ("write what is left to the group", OPEN, (0, GROUP, 0o660), opens(os.O_RDWR), True),
        ("chmod the own file", (USER, 0, 0o600), (USER, 0, 0o400), lambda: os.chmod("log", 0o666), True)):
    for _ in range(8):
        assert while_written(before, after, deed) == may, f"{what}: {'refused' if may else 'allowed'}"
PY
python3 rights.py || fail "rights.py"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
