/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/detour.h"

#include "cluster/base/msg.h"

#define RELAPSES_MAX 4u

void detour_suspect(struct detour *d)
{
    if (detour_is_idle(d))
        d->suspected = true;
}

bool detour_is_idle(const struct detour *d)
{
    return !d->via && !d->suspected && d->step == DETOUR_NONE;
}

void detour_reset(struct detour *d)
{
    /* `node` stays, so that a third node that has failed is asked last. */
    *d = (struct detour){
        .node = d->node, .relapses = d->relapses, .relapse_until_ms = d->relapse_until_ms};
}

static void rest(struct detour *d, uint64_t now_ms)
{
    d->step = d->via ? DETOUR_PROBE : DETOUR_NONE;
    d->due_ms = now_ms + (d->via ? DETOUR_PROBE_MS : DETOUR_PAUSE_MS);
}

/* The next higher id, or else the lowest. */
static uint32_t next_after(uint32_t last, const uint32_t *ids, unsigned n)
{
    uint32_t best = ids[0];
    for (unsigned i = 1; i < n; i++)
        if (ids[i] - last - 1 < best - last - 1)
            best = ids[i];
    return best;
}

enum detour_step detour_next(struct detour *d, uint64_t now_ms, const uint32_t *others, unsigned n)
{
    if (d->running || now_ms < d->due_ms)
        return DETOUR_NONE;
    if (d->suspected) {
        d->suspected = false;
        d->asked = 0;
        d->step = DETOUR_ASK;
    }
    if (d->step == DETOUR_ASK && d->asked++ >= MIN(n, DETOUR_ASKS))
        rest(d, now_ms);
    else if (d->step == DETOUR_ASK)
        d->node = next_after(d->node, others, n);
    d->running = d->step != DETOUR_NONE;
    return d->step;
}

static void probed(struct detour *d, uint64_t now_ms, enum detour_result result)
{
    d->good_probes = result == DETOUR_WORKED ? d->good_probes + 1 : 0;
    if (!d->via && result == DETOUR_BROKEN) {
        d->step = DETOUR_CONNECT;
    } else if (d->via && d->good_probes >= DETOUR_GOOD_PROBES << d->relapses) {
        d->step = DETOUR_CONNECT;
        d->node = 0;
    } else {
        rest(d, now_ms);
    }
}

static void connected(struct detour *d, uint64_t now_ms)
{
    d->via = d->node;
    if (d->via && d->relapse_until_ms)
        d->relapses = now_ms < d->relapse_until_ms ? MIN(d->relapses + 1, RELAPSES_MAX) : 0;
    d->relapse_until_ms = d->via ? 0 : now_ms + DETOUR_RELAPSE_MS;
    rest(d, now_ms);
}

void detour_done(struct detour *d, uint64_t now_ms, enum detour_result result)
{
    ASSERT(d->running);
    d->running = false;
    if (d->step == DETOUR_ASK)
        d->step = result == DETOUR_WORKED ? DETOUR_PROBE : DETOUR_ASK;
    else if (d->step == DETOUR_PROBE)
        probed(d, now_ms, result);
    else if (result == DETOUR_WORKED)
        connected(d, now_ms);
    else if (d->via)
        rest(d, now_ms);
    else
        d->step = DETOUR_ASK;
}

void detour_frame_probe(struct enc *e)
{
    static const uint8_t zeros[DETOUR_PROBE_BYTES];
    const struct msg_detour_probe m = {bytes_of(zeros, sizeof(zeros))};
    FRAME(e, detour_probe, 0, &m);
}
