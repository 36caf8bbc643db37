/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rename_attempt.h - what a rename records before it is sent, so that its names can show the outcome if the answer
 * is lost. Programs take a failed rename to have changed nothing.
 *
 * The names do not show who has renamed. Programs on several mounts claim a file by renaming it to the same free name,
 * and only one of them may succeed. So only a rename onto an existing name is recorded.
 *
 * It is the tail of a rename's SAVED_REQUEST, aligned to 8 bytes, so its layout is fixed.
 */
#pragma once

#include "fs/saved/saved.h"

struct rename_attempt {
    uint64_t moved;     /* the inode of the old name; 0: nothing is recorded */
    uint64_t exchanged; /* that of the new name with RENAME_EXCHANGE; else 0 */
    uint64_t session;   /* under which it was sent; 0 on a guest */
    uint8_t noted;      /* the mount's node IDs have followed the rename */
    uint8_t padding[7];
};
_Static_assert(sizeof(struct rename_attempt) == 32, "the format is fixed");

/* target: the inode of the new name, or 0. */
static inline void rename_attempt_begin(struct rename_attempt *a, uint64_t moved, uint64_t target,
                                        bool exchange, uint64_t session)
{
    a->exchanged = exchange ? target : 0;
    a->session = session;
    saved_order();
    a->moved = target ? moved : 0;
    saved_order();
}

/* from, to: the inodes that the names have now, or 0. The same rename by another mount looks alike. */
static inline bool rename_attempt_took_effect(const struct rename_attempt *a, uint64_t from,
                                              uint64_t to)
{
    return to == a->moved && (a->exchanged ? from == a->exchanged : from != a->moved);
}

/* True only the first time, also over a crash. */
static inline bool rename_attempt_note(struct rename_attempt *a)
{
    const bool is_first = !a->noted;

    a->noted = true;
    saved_order();
    return is_first;
}
