/* SPDX-License-Identifier: Apache-2.0 */
/*
 * matcher.h - the regular expression of @grep. One thread.
 *
 * It matches by characters if the pattern and the line are UTF-8, and otherwise by bytes. The locale of
 * the process plays no part. `$` also matches before the CR of a line that ends with CR LF.
 */
#pragma once

#include <regex.h>
#include "cluster/base/bytes.h"
#include "cluster/base/err.h"
#include "mr/task/builtin/narrow.h"

/* {0} has no pattern. */
struct matcher {
    const char *pattern; /* borrowed */
    int flags;
    bool is_ascii;      /* the pattern is */
    bool by_characters; /* in lines of UTF-8 */
    bool before_return; /* it is tried without a CR, too */
    struct narrow narrow;
    bool has_bytes, has_narrowed, has_characters;
    /* The last is slow and needs the locale, so it is compiled only when a line needs it. */
    regex_t bytes, narrowed, characters;
};

/* Limits the memory of this process. plain: it knows only bytes, and no CR. -ERR_CONFIG: a bad pattern. */
NODISCARD int matcher_init(struct matcher *m, const char *pattern, bool fold, bool plain,
                           struct errmsg *msg);
void matcher_finish(struct matcher *m);
/* 1 or 0, or an error. line[n] is changed for the moment. */
NODISCARD int matcher_matches(struct matcher *m, uint8_t *line, size_t n, struct errmsg *msg);
