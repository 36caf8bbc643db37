/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stage_warnings.h - warnings about all items of a stage, of which a task sees only some.
 *
 * Like a doubt, such a warning stands only if no map clears its topic. It never fails the stage.
 */
#pragma once

#include "mr/base/remarks.h"

#define TOPIC_ALL         "all-"
#define TOPIC_ALL_SKIPPED TOPIC_ALL "skipped"
#define TOPIC_ALL_SILENT  TOPIC_ALL "silent"

static inline UNUSED bool is_stage_warning(const struct remark *x)
{
    return x->kind == REMARK_WARNING && bytes_has_prefix(x->topic, bytes_str(TOPIC_ALL));
}
