/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rename_attempt.h - what a rename records before it is sent, so that its outcome can be found if the answer is lost.
 * Programs take a failed rename to have changed nothing. And they race for a file by renaming it, so only one of
 * them may succeed.
 *
 * It is the tail of a rename's SAVED_REQUEST, aligned to 8 bytes, so its layout is fixed. 0.7.0 has a tail of 32
 * bytes. Each release ignores one of another size, and fails such a rename with EIO if it was started.
 */
#pragma once

#include "cluster/client/receipt.h"
#include "fs/saved/saved.h"

struct rename_attempt {
    struct receipt receipt; /* of its transaction; a guest has none */
    struct {
        uint64_t ticket; /* of the binding under which it was sent; 0: it was not */
        /* The inodes that had the old and the new name; 0: the name was free. */
        uint64_t source, target;
    } guest;
    uint8_t noted; /* the mount's node IDs have followed the rename */
    uint8_t padding[7];
};
static_assert(sizeof(struct rename_attempt) == 64, "the format is fixed");

static inline bool rename_attempt_may_have_effect(const struct rename_attempt *a)
{
    return a->receipt.state != RECEIPT_NONE || a->guest.ticket;
}

/* True only the first time, also over a crash. */
static inline bool rename_attempt_note(struct rename_attempt *a)
{
    const bool is_first = !a->noted;

    a->noted = true;
    saved_order();
    return is_first;
}
