/* SPDX-License-Identifier: Apache-2.0 */
/*
 * items.h - the key `each`: runs the map command once for each file or line of the task's input.
 *
 * A run that fails leaves nothing but its messages. The item is tried again at once, so that it does
 * not cost the work of the others. After `tries` runs it is skipped, or the task fails. If other nodes could try
 * an item before it is skipped, it gets only this node's share of the runs and is *deferred*: the attempt fails after
 * its last item, and the next one takes over all that is finished (item_journal.h).
 *
 * A file is run while the segment after it is read, and the last one by items_end. The task's
 * records_in counts finished items. Errors set its msg.
 */
#pragma once

#include "mr/task/io/input.h"

/* Gets what a successful item has printed. `take` NULL: that goes to the task's output. */
struct item_sink {
    void (*begin)(void *ctx, const char *path);
    int (*take)(void *ctx, struct bytes b);
    int (*end)(void *ctx);
    void *ctx;
};

/* Borrows `in`, and `bytes_in`, to which it adds the size of the input. */
struct items *items_create(struct input *in, const struct item_sink *sink, uint64_t *bytes_in);
void items_destroy(struct items *x);
NODISCARD int items_begin(struct items *x);
/* Reads the n bytes of a frame TASK_ITEM. */
NODISCARD int items_take_announcement(struct items *x, size_t n);
/* Reads the n bytes of a frame TASK_ATTRIBUTES. */
NODISCARD int items_take_attributes(struct items *x, size_t n);
/* Reads the segment that the input has begun. */
NODISCARD int items_take_segment(struct items *x);
/* Called after any outcome so far, which is rc. Returns that of the task. */
NODISCARD int items_end(struct items *x, int rc);
