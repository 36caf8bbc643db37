/* SPDX-License-Identifier: Apache-2.0 */
/* skipper.h - what a built-in asks when it cannot calculate with a record (skip.h). */
#pragma once

#include "cluster/base/err.h"
#include "mr/base/record.h"

struct skipper {
    /* 0: the record is left out. msg says why it is bad, and after an error why it may not be left out.
     * NULL: no record may. */
    int (*leave_out)(void *ctx, const struct record *r, struct errmsg *msg);
    void *ctx;
};

/* rc: how adding the record went. */
static inline int skip_if_bad(const struct skipper *s, int rc, const struct record *r,
                              struct errmsg *msg)
{
    return rc == -ERR_CONFIG && s->leave_out ? s->leave_out(s->ctx, r, msg) : rc;
}
