# SPDX-License-Identifier: Apache-2.0
"""Reads, compares and builds directory trees. A tree is a dict from relative paths to entries, and is never modified."""
import collections
import dataclasses
import os
import shutil
import stat

from report import require

BLOCK = 1 << 16
SET_TIMES = 10**6  # an mtime below this was set by utime, and is compared


@dataclasses.dataclass(frozen=True)
class Entry:
    mode: int
    uid: int
    gid: int
    xattrs: dict  # including ACLs
    links: int
    mtime: int
    data: bytes  # or the target of a symbolic link
    inode: int = dataclasses.field(compare=False)

    @property
    def is_dir(self):
        return stat.S_ISDIR(self.mode)

    @property
    def is_file(self):
        return stat.S_ISREG(self.mode)


def read_entry(path, contents=None):
    """`contents` has the data of inodes that need not be read again."""
    st = os.lstat(path)
    data, xattrs, links, mtime = b"", {}, 0, 0
    if stat.S_ISLNK(st.st_mode):
        data = os.fsencode(os.readlink(path))
    else:
        xattrs = {name: os.getxattr(path, name) for name in os.listxattr(path) if name.startswith(("user.", "system."))}
    if stat.S_ISREG(st.st_mode):
        links, mtime = st.st_nlink, int(st.st_mtime) if st.st_mtime < SET_TIMES else 0
        data = (contents or {}).get(st.st_ino)
        if data is None:
            with open(path, "rb", buffering=0) as f:
                data = f.read()
        require(len(data) == st.st_size, f"{path} has {len(data)} bytes, but the size {st.st_size}")
    return Entry(st.st_mode, st.st_uid, st.st_gid, xattrs, links, mtime, data, st.st_ino)


def read_paths(top, paths):
    """The part of a tree that has these paths."""
    part = {}
    for path in paths:
        try:
            os.lstat(f"{top}/{path}")
        except FileNotFoundError:
            continue
        part[path] = read_entry(f"{top}/{path}")
    return part


def read(top, contents=None, prefix=""):
    tree = {}
    for name in sorted(os.listdir(f"{top}/{prefix}")):
        path = prefix + name
        require(path not in tree, f"{top}/{path} is listed twice")
        tree[path] = read_entry(f"{top}/{path}", contents)
        if tree[path].is_dir:
            tree.update(read(top, contents, path + "/"))
    return tree


def build(top, tree):
    """Replaces the local directory `top`."""
    shutil.rmtree(top, ignore_errors=True)
    os.makedirs(top)
    os.chmod(top, 0o777)
    first_names = {}
    for path, entry in sorted(tree.items()):
        path = f"{top}/{path}"
        if first_names.setdefault(entry.inode, path) != path:
            os.link(first_names[entry.inode], path)
        elif entry.is_dir:
            os.mkdir(path)
        elif entry.is_file:
            with open(path, "wb") as f:
                f.write(entry.data)
        else:
            os.symlink(entry.data, path)
    for path, entry in tree.items():  # only now, so that nothing is inherited
        path = f"{top}/{path}"
        os.lchown(path, entry.uid, entry.gid)
        if not stat.S_ISLNK(entry.mode):
            for name, value in entry.xattrs.items():
                os.setxattr(path, name, value)
            os.chmod(path, stat.S_IMODE(entry.mode))
        if entry.mtime:
            os.utime(path, (entry.mtime, entry.mtime))


def names_of(tree, path):
    """All names of the inode at `path`."""
    return [name for name, entry in tree.items() if path in tree and entry.inode == tree[path].inode]


def hard_links(tree):
    names = collections.defaultdict(list)
    for path in sorted(tree):
        names[tree[path].inode].append(path)
    return sorted(group for group in names.values() if len(group) > 1)


def describe_data(got, wanted):
    blocks = [at // BLOCK for at in range(0, max(len(got), len(wanted)), BLOCK)
              if got[at:at + BLOCK] != wanted[at:at + BLOCK]]
    zeros = sum(not any(got[block * BLOCK:(block + 1) * BLOCK]) for block in blocks)
    return f"{len(got)} bytes instead of {len(wanted)}; {len(blocks)} blocks differ, {zeros} are empty: {blocks[:8]}"


def differences(got, wanted):
    lines = []
    for path in sorted(got.keys() | wanted.keys()):
        if path not in got or path not in wanted:
            lines.append(f"{path} is {'missing' if path in wanted else 'unexpected'}")
            continue
        for field in "mode", "uid", "gid", "xattrs", "links", "mtime", "data":
            a, b = getattr(got[path], field), getattr(wanted[path], field)
            if a != b:
                lines.append(f"{path}: {describe_data(a, b)}" if field == "data" else f"{path}: {field} {a} instead of {b}")
    if not lines and hard_links(got) != hard_links(wanted):
        lines.append(f"the hard links are {hard_links(got)} instead of {hard_links(wanted)}")
    return lines


def require_equal(got, wanted, what):
    lines = differences(got, wanted)
    require(not lines, f"{what} differs from the local directory:\n" + "\n".join(lines[:20]))
