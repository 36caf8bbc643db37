# SPDX-License-Identifier: Apache-2.0
"""The quotas of the tree: their usage according to the local directory, and when they explain an error."""
import collections
import os

from operations import MIB
from report import require

UNIT = 4096
LIMITS = {"limited": {"bytes": 6 * MIB, "files": 40}, "shared": {"user-bytes": 3 * MIB, "user-files": 15}}


def set_limits():
    for area, limits in LIMITS.items():
        for name, limit in limits.items():
            os.setxattr(area, f"raftfs.quota.{name}", str(limit).encode())


def quota_of(path):
    area = path.split("/")[0]
    return area if area in LIMITS else None


def usage(tree):
    """Maps (area, name of the limit, uid or None) to an amount."""
    used = collections.Counter()
    for path, entry in {entry.inode: (path, entry) for path, entry in tree.items() if quota_of(path)}.values():
        area = quota_of(path)
        size = -(-len(entry.data) // UNIT) * UNIT if entry.is_file else 0
        size += sum(len(name) + len(value) for name, value in entry.xattrs.items() if name.startswith("user."))
        for name, amount in ("bytes", size), ("files", 1):
            used[area, name, None] += amount
            if f"user-{name}" in LIMITS[area]:
                used[area, f"user-{name}", entry.uid] += amount
    return +used


def exceeded(used):
    """The areas in which these amounts are above a limit."""
    return {area for (area, name, _), amount in used.items() if amount > LIMITS[area].get(name, amount)}


def require_exact(listing, tree):
    """`listing` is the text of .raftfs/quotas."""
    listed = collections.Counter()
    for fields in map(str.split, listing.splitlines()):
        if fields[-1].startswith("/tree/"):
            require(fields[4] != "counting", f"{fields[-1]} is being counted")
            prefix, uid = ("user-", int(fields[6])) if fields[5] == "uid" else ("", None)
            area = os.path.basename(fields[-1])
            listed[area, f"{prefix}bytes", uid], listed[area, f"{prefix}files", uid] = int(fields[0]), int(fields[2])
    used = usage(tree)
    require(+listed == used, f"the quotas count {dict(listed - used)} too much and {dict(used - listed)} too little")


class Ceiling:
    """The most that the cluster can count. Removed files count until they are reclaimed, so it falls only when the
    usage was seen to be exact."""

    def __init__(self, tree):
        self.used = usage(tree)

    def add(self, before, after):
        self.used += usage(after) - usage(before)

    def may_be_exceeded(self, path, before, after):
        return quota_of(path) in exceeded(self.used + (usage(after) - usage(before)))


def must_refuse(before, after):
    """Several mounts together may exceed a limit, but no single operation."""
    return bool(exceeded(usage(after) - usage(before)))
