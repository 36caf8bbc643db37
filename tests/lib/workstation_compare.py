# SPDX-License-Identifier: Apache-2.0
"""workstation_compare.py SEED STEPS LOCAL CLIENT DESK - compares a workstation's permissions with a local disk. Needs root.

CLIENT and DESK show the same empty directory, through a full client and through a certificate for the IDs 4001 to 4003.
Root keeps giving files random owners, modes and ACLs, in LOCAL and through CLIENT. In between, random callers make random
calls in LOCAL and on DESK. A user of the range must get the same result in both, and root must get that of nobody.
Another user gets at most that, since the workstation's kernel checks it under its own IDs as well.
"""
import collections
import errno
import os
import random
import stat
import struct
import sys

ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"
USER_OBJ, USER, GROUP_OBJ, GROUP, MASK, OTHER = 1, 2, 4, 8, 16, 32
NO_ID = 0xFFFFFFFF
INSIDE, OUTSIDER, NOBODY = [4001, 4002, 4003], 5000, 65534
IDS = INSIDE * 2 + [0, OUTSIDER, NOBODY]

seed, steps, (local, client, desk) = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]
rng = random.Random(seed)
with open("/proc/sys/fs/protected_hardlinks") as setting:
    protects_links = int(setting.read())  # a node always does


def permissions():
    return rng.randrange(8) | rng.randrange(8)  # mostly granted, so that calls get somewhere


def random_mode(is_directory):
    special = rng.choice([0, 0, stat.S_ISGID, stat.S_ISVTX]) if is_directory else 0  # a guest makes no setgid file
    return permissions() << 6 | permissions() << 3 | permissions() | special


def random_acl():
    named = [(tag, i) for tag in (USER, GROUP) for i in sorted(set(IDS)) if rng.random() < 0.2]
    entries = sorted([(USER_OBJ, NO_ID), (GROUP_OBJ, NO_ID), (MASK, NO_ID), (OTHER, NO_ID)] + named)
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", tag, permissions(), i) for tag, i in entries)


def random_caller(owner):
    uid = owner if rng.random() < 0.3 else rng.choice(IDS + [0])
    groups = INSIDE if uid in INSIDE else IDS
    keeps_setgid = [] if uid in INSIDE else [NOBODY]  # the kernel clears it where nobody would not
    return uid, rng.choice(groups), rng.sample(groups, rng.randrange(3)) + keeps_setgid


def attempt(caller, call, top):
    uid, gid, groups = caller
    os.setgroups(groups)
    os.setegid(gid)
    os.seteuid(uid)
    try:
        return None, call(top)
    except OSError as e:
        return errno.errorcode[e.errno], None
    finally:
        os.seteuid(0)


def names(top):
    return [""] + sorted(os.path.join(path, name)[len(top):] for path, dirs, files in os.walk(top) for name in dirs + files)


def state(path):
    st = os.lstat(path)
    attributes = {name: os.getxattr(path, name).hex() for name in os.listxattr(path) if not name.startswith("security.")}
    return oct(st.st_mode), st.st_uid, st.st_gid, None if stat.S_ISDIR(st.st_mode) else st.st_size, attributes


def through(path, flags, use=lambda fd: None, mode=0):
    fd = os.open(path, flags, mode)
    try:
        return use(fd)
    finally:
        os.close(fd)


def scramble(name):
    is_directory = os.path.isdir(local + name)
    owners, mode = (rng.choice(IDS), rng.choice(IDS)), random_mode(is_directory)
    acls = {kind: random_acl() for kind in [ACCESS] + [DEFAULT] * is_directory if rng.random() < 0.3}
    for top in (local, client):
        os.chown(top + name, *owners)
        os.chmod(top + name, mode)
        for kind, acl in acls.items():
            os.setxattr(top + name, kind, acl)
    os.stat(desk)  # no LOOKUP refreshes a mount's root, and the kernel checks ownership by what it has


def random_call(name, new):
    """Returns its description, and a function of the top directory."""
    is_directory = os.path.isdir(local + name)
    mode, acl, owner, group = random_mode(is_directory), random_acl(), rng.choice(IDS), rng.choice(IDS)
    calls = {
        "stat": lambda t: os.stat(t + name).st_mode,
        f"chmod {mode:o}": lambda t: os.chmod(t + name, mode),
        f"chown {owner}": lambda t: os.chown(t + name, owner, -1),
        f"chgrp {group}": lambda t: os.chown(t + name, -1, group),
        "touch": lambda t: os.utime(t + name),
        "set times": lambda t: os.utime(t + name, (1, 1)),
        f"set ACL {acl.hex()}": lambda t: os.setxattr(t + name, ACCESS, acl),
        "set xattr": lambda t: os.setxattr(t + name, "user.x", b"1"),
        "get xattr": lambda t: os.getxattr(t + name, "user.x"),
        "remove xattr": lambda t: os.removexattr(t + name, "user.x"),
        f"create {new} {mode:o}": lambda t: through(t + new, os.O_CREAT | os.O_EXCL | os.O_RDWR, mode=mode & 0o777),
        f"mkdir {new} {mode:o}": lambda t: os.mkdir(t + new, mode & 0o777),
        f"mknod {new} {mode:o}": lambda t: os.mknod(t + new, stat.S_IFREG | mode & 0o777),
    }
    if name and not new.startswith(name + "/"):
        calls[f"rename to {new}"] = lambda t: os.rename(t + name, t + new)
        calls["remove"] = lambda t: (os.rmdir if is_directory else os.unlink)(t + name)
    if is_directory:
        calls["list"] = lambda t: sorted(os.listdir(t + name))
        calls[f"set default ACL {acl.hex()}"] = lambda t: os.setxattr(t + name, DEFAULT, acl)
    else:
        calls["read"] = lambda t: through(t + name, os.O_RDONLY, lambda fd: os.read(fd, 99))
        calls["append"] = lambda t: through(t + name, os.O_WRONLY | os.O_APPEND, lambda fd: os.write(fd, b"x"))
        calls["allocate"] = lambda t: through(t + name, os.O_RDWR, lambda fd: os.posix_fallocate(fd, 0, 9))
        calls["open without atime"] = lambda t: through(t + name, os.O_RDONLY | os.O_NOATIME)
        calls["empty"] = lambda t: through(t + name, os.O_WRONLY | os.O_TRUNC)
        calls["truncate"] = lambda t: os.truncate(t + name, 3)
    if not is_directory and protects_links:
        calls[f"link as {new}"] = lambda t: os.link(t + name, t + new)
    return rng.choice(list(calls.items()))


def check(what, got, expected):
    if got != expected:
        sys.exit(f"RAFTFS_SEED={seed}, step {step}: {what}: {got}, on disk {expected}")


for top in (local, client):
    for directory in ("/a", "/a/b", "/c", "/d"):
        os.mkdir(top + directory)
        os.mknod(top + directory + "/f")
        os.setxattr(top + directory + "/f", "user.x", b"0")
outcomes = collections.Counter()
for step in range(steps):
    known = names(local)
    target = rng.choice(known)
    if step < len(known) or rng.random() < 0.3:
        scramble(known[step] if step < len(known) else target)
    if step % 20 == 0:  # or the top would keep everybody out for long
        for top in (local, client):
            os.chmod(top, 0o777)
    fresh = rng.choice([n for n in known if n.count("/") < 3 and os.path.isdir(local + n)]) + f"/{step}"
    description, action = random_call(target, fresh)
    user = random_caller(os.stat(local + target).st_uid)
    description += f" of '{target}' as {user}"
    os.umask(rng.choice([0, 0o022, 0o077]))
    result = attempt(user, action, desk)
    outcomes[user[0] in INSIDE, result[0] is None] += 1
    if user[0] in INSIDE:
        check(description, result, attempt(user, action, local))
    elif user[0] == 0 or not result[0]:
        error, value = attempt((NOBODY, NOBODY, []), action, local)
        check(description, (not result[0], result[1]), (not error, value))
    for name in (target, fresh):
        check(f"'{name}' after {description}", attempt((0, 0, []), state, client + name), attempt((0, 0, []), state, local + name))
check("the names", names(client), names(local))
print(*(f"{'users' if inside else 'others'} {'allowed' if ok else 'refused'} {n}" for (inside, ok), n in sorted(outcomes.items())), sep=", ")
