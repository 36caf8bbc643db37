/* SPDX-License-Identifier: Apache-2.0 */
/*
 * item_output.h - what the command of an item prints.
 *
 * Standard output and counters are held back, because they count only if the run succeeds. The rest
 * of standard error is passed on at once. Errors set the task's msg.
 */
#pragma once

#include "mr/task/io/spool.h"
#include "mr/task/task.h"

/* {.t = t} is an empty one. */
struct item_output {
    struct task *t;
    struct spool printed, counters;
    bool binary;      /* `printed` has a NUL */
    bool open_record; /* it does not end with the mark of the format */
    struct enc line;  /* the unfinished one of standard error */
    struct enc last_message;
};

/* -ERR_FAILED: the output exceeds `disk`. */
NODISCARD int item_output_add(struct item_output *o, struct bytes b);
NODISCARD int item_output_add_errors(struct item_output *o, struct bytes b);
/* The command has ended. Completes its last lines, so that those of the next item do not join them. */
NODISCARD int item_output_end(struct item_output *o);
/* Passes on what is held back. `take` NULL: to the task's output. */
NODISCARD int item_output_keep(struct item_output *o, spool_take_fn *take, void *ctx);
/* Leaves it empty, and ready for use. */
void item_output_finish(struct item_output *o);
