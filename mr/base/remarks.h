/* SPDX-License-Identifier: Apache-2.0 */
/*
 * remarks.h - what a task that succeeds has to tell the user about the job. Pure.
 *
 * A remark travels as the name of a counter, `raftfs TAB KIND-TOPIC TEXT`.
 * A stage keeps only the first remark of each kind and topic. Texts may quote input, and are not escaped.
 */
#pragma once

#include <glib.h>
#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

enum remark_kind {
    REMARK_NOTE,    /* shown in `status` */
    REMARK_WARNING, /* the result may not be what was meant; raftfs-run prints it, too */
    REMARK_DOUBT,   /* fails the stage after its maps, unless the same topic is also: */
    REMARK_CLEARED, /* some task has seen data that fits the spec */
};

/* Points into the name of a counter. */
struct remark {
    enum remark_kind kind;
    struct bytes topic, text;
};

/* False: the counter is no remark. */
bool remark_parse(struct bytes counter, struct remark *ret);

/* {0} is empty. */
struct remarks {
    char **counters;
    unsigned n;
    bool old_rules; /* mr/rules.h */
};

void remarks_finish(struct remarks *r);
static inline UNUSED void remarks_finish_p(struct remarks *r)
{
    remarks_finish(r);
}

/* The topic has no blank. A long text is cut off. Does nothing if r is NULL. */
void remarks_add(struct remarks *r, enum remark_kind kind, const char *topic, const char *fmt, ...)
    PRINTF_LIKE(4, 5);
/* Objects to what probably gives a wrong result: returns `code`, with the text in msg. The text must say how to
 * state that it is meant. Under the old rules it is only a warning, and 0 is returned, as it is if r is NULL. */
NODISCARD int remarks_object(struct remarks *r, struct errmsg *msg, int code, const char *topic,
                             const char *fmt, ...) PRINTF_LIKE(5, 6);
/* Adds a remark of the kind REMARK_CLEARED. */
void remarks_clear_doubt(struct remarks *r, const char *topic);
/* Copies a counter. False: it is no remark, its topic is taken, or there are too many. */
bool remarks_merge(struct remarks *r, struct bytes counter);
/* False if remark i is a cleared doubt, or clears one. */
bool remarks_stands(const struct remarks *r, unsigned i);
/* The text of a doubt that stands, borrowed; or NULL. */
const char *remarks_find_doubt(const struct remarks *r);
