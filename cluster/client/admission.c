/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/admission.h"

#include "cluster/client/impl.h"

void client_watch_admission(struct client *c, client_admission_fn *fn, void *ctx)
{
    c->on_admission = fn;
    c->admission_ctx = ctx;
}

/* A revocation holds everywhere. Other refusals may be the fault of one node, so they count only if none accepts. */
void admission_note(struct client *c, unsigned node, int result)
{
    const uint64_t bit = UINT64_C(1) << node;
    c->admitted_by = result == 0 ? c->admitted_by | bit : c->admitted_by & ~bit;
    const bool is_refused = result == -ERR_REMOVED ||
                            ((result == -ERR_TLS || result == -ERR_FORMAT) && !c->admitted_by);
    if (c->on_admission && (result == 0 || is_refused))
        c->on_admission(c->admission_ctx, result);
}
