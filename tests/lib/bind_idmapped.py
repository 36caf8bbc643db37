# SPDX-License-Identifier: Apache-2.0
"""bind_idmapped.py SOURCE TARGET PID - binds a directory with the ID mapping of that process's user namespace.

mount(8) can do so only from util-linux 2.39 on.
"""
import ctypes
import os
import sys

OPEN_TREE, MOVE_MOUNT, MOUNT_SETATTR = 428, 429, 442
AT_FDCWD, AT_EMPTY_PATH = -100, 0x1000
OPEN_TREE_CLONE, MOVE_MOUNT_F_EMPTY_PATH, MOUNT_ATTR_IDMAP = 1, 4, 0x100000

syscall = ctypes.CDLL(None, use_errno=True).syscall


def check(result):
    if result < 0:
        sys.exit(f"cannot bind {sys.argv[1]}: {os.strerror(ctypes.get_errno())}")
    return result


source, target, pid = map(os.fsencode, sys.argv[1:])
attr = (ctypes.c_uint64 * 4)(MOUNT_ATTR_IDMAP, 0, 0, os.open(b"/proc/%s/ns/user" % pid, os.O_RDONLY))
tree = check(syscall(OPEN_TREE, AT_FDCWD, source, OPEN_TREE_CLONE))
check(syscall(MOUNT_SETATTR, tree, b"", AT_EMPTY_PATH, attr, ctypes.c_size_t(ctypes.sizeof(attr))))
check(syscall(MOVE_MOUNT, tree, b"", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH))
