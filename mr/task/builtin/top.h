/* SPDX-License-Identifier: Apache-2.0 */
/*
 * top.h - the keys with the largest numbers, of any number of keys. Keeps twice as many as it is asked
 * for. Of equal ones the first come first.
 */
#pragma once

#include <glib.h>
#include "mr/task/builtin/partial.h"

struct top {
    unsigned n;
    GArray *best;  /* of struct top_key */
    GBytes *least; /* borrowed; a key must have more. NULL: there are not n keys yet */
    uint64_t seen;
};

void top_init(struct top *t, unsigned n);
void top_finish(struct top *t);
/* result: a final one (partial.h). */
void top_add(struct top *t, struct bytes key, struct bytes result);
/* Calls put for each of the best keys. */
enum top_order { TOP_LARGEST_FIRST, TOP_BY_KEY };
void top_each(struct top *t, enum top_order order,
              void (*put)(void *ctx, struct bytes key, struct bytes result), void *ctx);
