/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reducer.h - the reduces that need no process.
 *
 *   @identity   lines as they are
 *   @count      key TAB number of records of the key
 *   @sum        key TAB sum of the values in each column (partial.h); @min, @max, @avg, @distinct alike
 *   several     key TAB their results, side by side
 */
#pragma once

#include "mr/task/builtin/headings.h"
#include "mr/task/sort/merge.h"
#include "mr/task/io/outbuf.h"
#include "mr/task/process/skipper.h"
#include "mr/spec/spec.h"

/* As merge_next, without the records that `sort: -u` drops. */
NODISCARD int reduce_next(const struct spec *s, struct merge *m, struct record *ret);

struct reduce_stats {
    uint64_t records, groups;
    uint64_t empty; /* values that were left out */
};
/* Runs the spec's built-in reduce over a merged partition. */
NODISCARD int reduce_builtin(const struct spec *s, const struct headings *h, struct merge *m,
                             const struct skipper *skipper, struct outbuf *out,
                             struct reduce_stats *ret, struct errmsg *msg);

/* @top in two steps (mr/service/ranking.h). The first writes the best keys of a partition with their
 * results. The second gets a merge of these. */
NODISCARD int reduce_candidates(const struct spec *s, struct merge *m,
                                const struct skipper *skipper, struct spill_writer *out,
                                struct reduce_stats *ret, struct errmsg *msg);
NODISCARD int reduce_ranking(const struct spec *s, struct merge *m, struct outbuf *out,
                             struct errmsg *msg);
