# SPDX-License-Identifier: Apache-2.0
"""What the manuals allow an operation to leave behind if it was refused or interrupted."""
import dataclasses

import trees

PAGE = 4096


@dataclasses.dataclass
class Attempt:
    """`after` is what the whole operation makes of `before` on the local disk."""
    before: dict
    after: dict
    operation: object = None
    synced: int = 0
    ended: float = float("inf")


def is_mixture(got, old, new):
    """Is each byte that of `old` or that of `new`, and the size between theirs?"""
    if not len(old) <= len(got) <= len(new):
        return False
    old = old.ljust(len(got), b"\0")
    for at in range(0, len(got), PAGE):
        pages = [data[at:at + PAGE] for data in (got, old, new)]
        if pages[0] not in pages[1:] and any(byte not in (a, b) for byte, a, b in zip(*pages)):
            return False
    return True


def is_partly_written(attempt, got):
    operation, path = attempt.operation, attempt.operation.paths[0]
    if path not in got or path not in attempt.after:
        return False
    data, new = got[path].data, attempt.after[path].data
    old = attempt.before[path].data if path in attempt.before else b""
    rest = dict(attempt.after)
    for name in trees.names_of(rest, path):
        rest[name] = dataclasses.replace(rest[name], data=data, mtime=got[path].mtime)
    synced = slice(operation.offset, operation.offset + attempt.synced)
    if trees.differences(got, rest) or data[synced] != new[synced]:
        return False
    return new.startswith(data) if operation.partial == "rewrite" and old else is_mixture(data, old, new)


def is_restored(attempt, got):
    """Only the contents come back; the file has a new mtime."""
    restored = dict(attempt.before)
    for name in trees.names_of(restored, attempt.operation.paths[0]):
        restored[name] = dataclasses.replace(restored[name], mtime=0)
    return not trees.differences(got, restored)


def is_allowed(attempt, got, interrupted, must_restore=False):
    """A refused operation changes nothing, unless it writes data. An interrupted one may also be complete."""
    if not attempt.synced and not trees.differences(got, attempt.before):
        return True
    if interrupted and not trees.differences(got, attempt.after):
        return True
    if not attempt.operation or not attempt.operation.partial or attempt.after == attempt.before:
        return False
    old = attempt.before.get(attempt.operation.paths[0])
    if attempt.operation.partial == "rewrite" and old and old.data:
        if not attempt.synced and is_restored(attempt, got):
            return True
        if must_restore:
            return False
    return is_partly_written(attempt, got)
