# SPDX-License-Identifier: Apache-2.0
"""Draws operations that suit the present tree. Some are meant to fail, as they do on a local disk."""
import dataclasses
import os
import struct

import calls
from trees import BLOCK, SET_TIMES
from users import GROUPS, TEAM

MIB = 1 << 20
STRIPE = 16 * MIB  # the next stripe of a file is in another shard
MOST_BYTES, MOST_ENTRIES = 32 * MIB, 120
AREAS = "plain", "team", "limited", "shared"  # the top directories, which stay as they are
WEIGHTS = {
    "create": 14, "rewrite": 10, "overwrite": 8, "append": 6, "clone": 6, "clone from a snapshot": 3, "truncate": 4,
    "punch": 4, "read": 4, "read skipping holes": 2, "list": 2, "link": 4, "symlink": 2, "rename": 6, "unlink": 6,
    "mkdir": 3, "rmdir": 2, "move a directory": 2, "chmod": 3, "chown": 2, "utime": 2, "set an ACL": 4,
    "set a default ACL": 2, "setxattr": 3, "removexattr": 1, "sync": 1,
}
FREEING = "unlink", "rename", "rmdir", "truncate", "punch"


@dataclasses.dataclass
class Operation:
    kind: str
    uid: int
    function: object
    arguments: tuple
    paths: tuple  # what it may change
    partial: str = None  # "in place" or "rewrite" if it is not atomic
    offset: int = 0  # where it starts to write

    def __str__(self):
        def brief(value):
            if isinstance(value, (tuple, list)):
                return f"({' '.join(map(brief, value))})"
            return f"{len(value)}B" if isinstance(value, bytes) else str(value)
        return f"{self.kind} {brief(self.arguments)} by {self.uid}"


def acl(owner, users, group, groups, mask, others):
    """The value of system.posix_acl_*. `users` and `groups` map IDs to permissions."""
    entries = [(1, owner, -1), *((2, users[uid], uid) for uid in sorted(users)), (4, group, -1),
               *((8, groups[gid], gid) for gid in sorted(groups)), (16, mask, -1), (32, others, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


def create_areas():
    for area, mode in zip(AREAS, (0o777, 0o2775, 0o777, 0o1777)):
        os.mkdir(area)
        os.chown(area, 0, TEAM)
        os.chmod(area, mode)
    os.setxattr("team", "system.posix_acl_default", acl(7, {4003: 5}, 7, {TEAM: 7}, 7, 0))


class Generator:
    """Works in bursts, each mostly by one user in one directory. Only then does a write-back mount use its log."""

    def __init__(self, random):
        self.random, self.serial = random, 0
        self.tree, self.home, self.uid, self.new_home = {}, AREAS[0], 0, False

    def begin_burst(self, tree):
        self.tree = tree
        self.home = self.random.choice([path for path in tree if tree[path].is_dir])
        self.uid = self.random.choice([tree[self.home].uid, *GROUPS])
        self.new_home = self.random.random() < 0.5

    def new_name(self, prefix, directory=None):
        self.serial += 1
        return f"{directory or self.home}/{prefix}{self.serial}"

    def existing(self, accept, near=0.85):
        """Mostly a path in the home directory. If there is none at all, one that does not exist."""
        paths = [path for path, entry in self.tree.items() if path not in AREAS and accept(entry)]
        close = [path for path in paths if os.path.dirname(path) == self.home]
        return self.random.choice(close if close and self.random.random() < near else paths or [self.new_name("f")])

    def file(self, near=0.85):
        return self.existing(lambda entry: entry.is_file, near)

    def target(self):
        return self.file() if self.random.random() < 0.4 else self.new_name("f")

    def parent(self):
        """For a directory."""
        return self.random.choice([path for path in self.tree if self.tree[path].is_dir and path.count("/") < 2])

    def size_of(self, path):
        return len(self.tree[path].data) if path in self.tree else 0

    def offset(self, path):
        r = self.random
        near, = r.choices((0, self.size_of(path), r.randint(0, self.size_of(path)), 2 * BLOCK, MIB, STRIPE),
                          (20, 20, 40, 12, 7, 1))
        return max(0, r.choice((near, near // BLOCK * BLOCK, near + r.randint(-BLOCK, BLOCK))))

    def steps(self):
        r, steps = self.random, []
        most, = r.choices((100, 5000, 2 * BLOCK, 600000, 2 * MIB), (25, 35, 22, 10, 8))
        for _ in range(r.choice((1, 1, 2, 3))):
            steps.append(("child writes" if r.random() < 0.05 else "write", r.randbytes(r.randint(1, most))))
            steps += r.choices(([], [("child", b"")], [("fsync", b"")]), (86, 8, 6))[0]
        return steps

    def random_acl(self):
        def some(ids):
            return {number: self.random.choice((0, 4, 5, 6, 7, 7)) for number in ids if self.random.random() < 0.5}
        return acl(7, some(list(GROUPS)[1:]), self.random.choice((0, 5, 7)), some([TEAM]),
                   self.random.choice((5, 7, 7)), self.random.choice((0, 5, 7)))

    def removal(self):
        """Makes room, if the tree has outgrown its bounds."""
        if sum(len(entry.data) for entry in self.tree.values()) > MOST_BYTES:
            path = max(self.tree, key=lambda path: self.size_of(path) * self.random.random())
        elif len(self.tree) > MOST_ENTRIES:
            parents = {os.path.dirname(path) for path in self.tree} | {self.home, *AREAS}
            path = self.random.choice([path for path in self.tree if path not in parents])
        else:
            return None
        kind, function = ("rmdir", os.rmdir) if self.tree[path].is_dir else ("unlink", os.unlink)
        return Operation(kind, 0, function, (path,), (path,))

    def draw(self, tree, snapshots, disk_full):
        """`snapshots` maps the names of those that the mount can read to their trees."""
        r, self.tree = self.random, tree
        if self.new_home or self.home not in tree:
            self.new_home, self.home = False, self.new_name("d", self.parent())
            return Operation("mkdir", self.uid if r.random() < 0.9 else 0, os.mkdir, (self.home,), (self.home,))
        if r.random() < (0.03 if disk_full else 0.7) and (removal := self.removal()):
            return removal
        # After a mount has freed space, its writes succeed or wait. Too few would be refused.
        kind, = r.choices(list(WEIGHTS), [weight / 10 if disk_full and kind in FREEING else weight
                                          for kind, weight in WEIGHTS.items()])
        uid = r.choices((self.uid, 0, r.choice(list(GROUPS))), (70, 15, 15))[0]
        return self.data_operation(kind, uid, snapshots) or self.other_operation(kind, uid)

    def data_operation(self, kind, uid, snapshots):
        path = self.file()

        def operation(function, *arguments, partial="in place", offset=0):
            return Operation(kind, uid, function, (path, *arguments), (path,), partial, offset)

        if kind == "create":
            path = self.new_name("f") if self.random.random() < 0.95 else path
            return operation(calls.write, os.O_CREAT | os.O_EXCL, 0, self.steps())
        if kind == "rewrite":
            return operation(calls.write, os.O_CREAT | os.O_TRUNC, 0, self.steps(), partial="rewrite")
        if kind == "overwrite":
            offset = self.offset(path)
            return operation(calls.write, 0, offset, self.steps(), offset=offset)
        if kind == "append":
            return operation(calls.write, os.O_APPEND, 0, self.steps(), offset=self.size_of(path))
        if kind == "truncate":
            return operation(calls.truncate, self.offset(path), partial=None)
        if kind == "punch":
            if not self.size_of(path):  # beyond the end only some file systems set the time
                return self.data_operation("append", uid, snapshots)
            offset = min(self.offset(path), self.size_of(path) - 1)
            return operation(calls.punch, offset, self.random.randint(1, 5 * BLOCK))
        if kind.startswith("clone"):
            path, tree, prefix = self.target(), self.tree, ""
            if kind != "clone" and snapshots:
                name = self.random.choice(list(snapshots))
                tree, prefix, uid = snapshots[name], f"../.snap/{name}/tree/", 0
            else:
                kind = "clone"
            sources = [source for source, entry in tree.items() if entry.is_file
                       and (prefix or path not in tree or entry.inode != tree[path].inode)]
            if not sources:
                return self.data_operation("create", uid, snapshots)
            weights = [20 if len(tree[source].data) > MIB else 1 for source in sources]
            return operation(calls.clone, prefix + self.random.choices(sources, weights)[0], partial="rewrite")
        return None

    def other_operation(self, kind, uid):
        r = self.random
        file, directory = self.file(), self.existing(lambda entry: entry.is_dir)
        either = r.choice((file, file, directory))
        is_dir = either in self.tree and self.tree[either].is_dir
        xattr = f"user.{r.choice('ab')}"
        function, *arguments = {
            "read": lambda: (calls.checksum, self.file(near=0.5)),
            "read skipping holes": lambda: (calls.checksum_skipping_holes, file),
            "list": lambda: (calls.list_names, directory),
            "sync": lambda: (calls.sync, "."),
            "link": lambda: (os.link, file, self.new_name("f")),
            "symlink": lambda: (calls.symlink, self.new_name("l"), "x" * r.randint(1, 300)),
            "rename": lambda: (os.rename, self.file(near=0.7), self.target()),
            "unlink": lambda: (os.unlink, self.existing(lambda entry: not entry.is_dir)),
            "mkdir": lambda: (os.mkdir, self.new_name("d", self.parent())),
            "rmdir": lambda: (os.rmdir, directory),
            "move a directory": lambda: (os.rename, directory, self.new_name("d", r.choice(
                (os.path.dirname(directory), self.parent())))),
            "chmod": lambda: (os.chmod, either, r.choice(
                (0o700, 0o755, 0o777, 0o1777, 0o2775) if is_dir else (0o600, 0o444, 0o644, 0o660, 0o666, 0o755))),
            "chown": lambda: (os.chown, either, r.choice((-1, *GROUPS)), r.choice((TEAM, uid))),
            "utime": lambda: (os.utime, file, (1, r.randrange(1, SET_TIMES))),
            "set an ACL": lambda: (os.setxattr, either, "system.posix_acl_access", self.random_acl()),
            "set a default ACL": lambda: (os.setxattr, directory, "system.posix_acl_default", self.random_acl()),
            "setxattr": lambda: (os.setxattr, either, xattr, r.randbytes(r.randrange(500))),
            "removexattr": lambda: (os.removexattr, either, xattr),
        }[kind]()
        if kind in ("read", "read skipping holes", "list", "sync"):
            paths = ()
        else:
            paths = tuple(arguments[:2 if function in (os.link, os.rename) else 1])
        return Operation(kind, uid, function, tuple(arguments), paths)
