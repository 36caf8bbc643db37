/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stage_warnings.h - warnings about all items of a stage, of which a task sees only some.
 *
 * Like a doubt, such a warning stands only if no map clears its topic. Only TOPIC_ALL_SKIPPED
 * fails the stage. It is sent as a warning, because earlier releases have stored it as one.
 * It also lapses if any map mentions TOPIC_ALL_SILENT, as each successful item does: a task that ran
 * without skip-bad has not cleared it.
 */
#pragma once

#include "mr/base/remarks.h"

#define TOPIC_ALL         "all-"
#define TOPIC_ALL_SKIPPED TOPIC_ALL "skipped"
#define TOPIC_ALL_SILENT  TOPIC_ALL "silent"

static inline UNUSED bool fails_stage(const struct remark *x)
{
    return x->kind == REMARK_DOUBT ||
           (x->kind == REMARK_WARNING && bytes_eq(x->topic, bytes_str(TOPIC_ALL_SKIPPED)));
}

static inline UNUSED bool is_stage_warning(const struct remark *x)
{
    return x->kind == REMARK_WARNING && bytes_has_prefix(x->topic, bytes_str(TOPIC_ALL));
}
