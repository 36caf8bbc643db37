/* SPDX-License-Identifier: Apache-2.0 */
/*
 * header_row.h - the header rows of the output of tasks, with `feed: files` and `header`. Pure.
 *
 * Each task reports its own. The first one of each phase is stored, and the others must agree with it.
 * Reduce commands get that of the maps. A part of the result whose task had no header, because it ran no
 * command, gets that of its phase. If none is stored yet, the task sets a counter, and the coordinator
 * runs it again when the others are done.
 */
#pragma once

#include "mr/schema.h"
#include "mr/spec/spec.h"

#define NO_HEADER_COUNTER "raftfs\tparts-without-header"

/* The name of the counter by which `status` shows this row, which has its line end; g_free. */
char *header_row_counter(enum task_kind kind, struct bytes row);

/* Both rows have their line ends. -ERR_FORMAT with msg: the outputs must form one table, and do not. */
NODISCARD int header_row_check(const struct spec *s, enum task_kind kind, struct bytes first,
                               struct bytes own, struct errmsg *msg);
