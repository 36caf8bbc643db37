/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restoring.h - the row by which a store that comes out of a backup tells so (cluster/backup/restore.h).
 * Its users look for it before they read or write anything else.
 *
 *   key 0 'R'    u8 state, and what only the restore reads
 */
#pragma once

#include "cluster/base/bytes.h"

enum restoring {
    RESTORING_NOT = 0, /* there is no such row */
    /* Some of it is not there yet: nobody else may use the store. */
    RESTORING = 1,
    /* All is there, also what belonged to sessions of the old cluster. The same numbers name others
     * here. The first user removes that, then this row; meanwhile all others wait. */
    RESTORED = 2,
};

/* Rows between these two keys were lost to damage in the backup, or may have been. Both keys themselves were
 * restored; `after` is empty if none was before, `before` is "\xff\xff" if none was behind. */
struct key_gap {
    struct bytes after, before;
};

static inline struct bytes restoring_key(void)
{
    return bytes_of("\0\0R", 3);
}
/* Of the row's value; empty if there is none. */
static inline enum restoring restoring_state(struct bytes value)
{
    return value.n == 0 ? RESTORING_NOT : value.p[0] == RESTORED ? RESTORED : RESTORING;
}
