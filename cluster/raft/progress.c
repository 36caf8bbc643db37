/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raft/progress.h"

/* Row: from, bit: allowed next. PROBE -> PROBE is a new start, REPLICATE and SNAPSHOT never repeat.
 */
#define TO(state) (1u << (state))
static const unsigned allowed[] = {
    [PROGRESS_PROBE] = TO(PROGRESS_PROBE) | TO(PROGRESS_REPLICATE) | TO(PROGRESS_SNAPSHOT),
    [PROGRESS_REPLICATE] = TO(PROGRESS_PROBE) | TO(PROGRESS_SNAPSHOT),
    [PROGRESS_SNAPSHOT] = TO(PROGRESS_PROBE),
};

static void ring_clear(struct progress *p)
{
    p->ring_head = p->ring_n = p->n_arrived = 0;
    p->ring_bytes = p->arrived_bytes = 0;
    p->asked = false;
    p->via = RAFT_NONE;
}

static void move(struct progress *p, enum progress_state to, raft_index next)
{
    ASSERT(allowed[p->state] & TO(to));
    ASSERT(next > p->match);
    p->state = to;
    p->next = next;
    p->quiet = 0;
    p->wait_heard = false;
    p->hint_term = 0;
    p->spare_bytes = 0;
    ring_clear(p);
}

void progress_reset(struct progress *p, raft_index next)
{
    p->match = 0;
    p->read_acked = p->lease_acked = 0;
    p->since_heard = 0;
    p->round_goal = next - 1;
    p->round_ticks = 0;
    p->round_fast = false;
    p->suspect = false;
    p->had_snapshot = false;
    p->repair_number = p->repair_goal = 0;
    p->window = WINDOW_BYTES_FIRST;
    p->disk_window = INFLIGHT_BYTES_MAX;
    p->base_ticks = UINT_MAX;
    move(p, PROGRESS_PROBE, next);
}

void progress_doubt(struct progress *p, raft_index next, bool suspect)
{
    uint64_t number = p->repair_number;
    raft_index goal = p->repair_goal;

    progress_reset(p, next);
    p->suspect = suspect;
    p->repair_number = number;
    p->repair_goal = goal;
}

static uint64_t bytes_on_link(const struct progress *p)
{
    return p->ring_bytes - p->arrived_bytes;
}

bool progress_may_send(const struct progress *p)
{
    switch (p->state) {
    case PROGRESS_PROBE:
        return p->ring_n == 0 && !p->wait_heard;
    case PROGRESS_REPLICATE:
        return p->ring_n - p->n_arrived < INFLIGHT_MSGS_MAX && p->ring_n < RING_MSGS_MAX &&
               bytes_on_link(p) < INFLIGHT_BYTES_MAX && p->ring_bytes < RING_BYTES_MAX;
    case PROGRESS_SNAPSHOT:
        break;
    }
    return false;
}

bool progress_has_room(const struct progress *p, raft_index commit)
{
    return p->match >= commit || (bytes_on_link(p) < p->window && p->ring_bytes < p->disk_window);
}

void progress_sent(struct progress *p, raft_index last, raft_term term, uint64_t bytes)
{
    ASSERT(progress_may_send(p) && last >= p->next);
    p->ring[(p->ring_head + p->ring_n) % RING_MSGS_MAX] =
        (struct inflight){last, bytes, p->ticks};
    p->sent_term = term;
    p->asked = false;
    p->ring_n++;
    p->ring_bytes += bytes;
    p->quiet = 0;
    if (p->state == PROGRESS_REPLICATE)
        p->next = last + 1;
}

raft_index progress_last_sent(const struct progress *p)
{
    return p->ring_n > 0 ? p->ring[(p->ring_head + p->ring_n - 1) % RING_MSGS_MAX].last : 0;
}

bool progress_in_transit(const struct progress *p)
{
    return p->ring_n > p->n_arrived;
}

raft_index progress_received(const struct progress *p)
{
    return p->n_arrived > 0 ? p->ring[(p->ring_head + p->n_arrived - 1) % RING_MSGS_MAX].last
                            : p->match;
}

void progress_route(struct progress *p, raft_id via)
{
    p->via = via;
}

void progress_adapt(struct progress *p, raft_index index, unsigned slow_ticks)
{
    const uint64_t on_link = bytes_on_link(p);

    for (; p->n_arrived < p->ring_n; p->n_arrived++) {
        const struct inflight *a = &p->ring[(p->ring_head + p->n_arrived) % RING_MSGS_MAX];
        if (a->last > index)
            break;
        p->arrived_bytes += a->bytes;
        const uint64_t took = p->ticks - a->sent_at;
        p->base_ticks = (unsigned)MIN(took, p->base_ticks);
        const uint64_t queued = took - p->base_ticks;
        if (queued >= slow_ticks)
            p->window -= MIN(a->bytes / 2, p->window - WINDOW_BYTES_MIN);
        else if (on_link >= p->window / 2)
            p->window =
                MIN(p->window + a->bytes * (slow_ticks - queued) / slow_ticks, INFLIGHT_BYTES_MAX);
    }
}

void progress_adapt_to_disk(struct progress *p, raft_index index, unsigned slow_ticks)
{
    for (unsigned i = 0; i < p->ring_n; i++) {
        const struct inflight *a = &p->ring[(p->ring_head + i) % RING_MSGS_MAX];
        if (a->last > index)
            break;
        if (p->ticks - a->sent_at >= slow_ticks)
            p->disk_window -= MIN(a->bytes / 2, p->disk_window - DISK_WINDOW_BYTES_MIN);
        else if (p->ring_bytes >= p->disk_window / 2)
            p->disk_window = MIN(p->disk_window + a->bytes / 2, RING_BYTES_MAX);
    }
}

static void ring_free(struct progress *p, raft_index upto)
{
    while (p->ring_n > 0 && p->ring[p->ring_head].last <= upto) {
        p->ring_bytes -= p->ring[p->ring_head].bytes;
        if (p->n_arrived > 0) {
            p->n_arrived--;
            p->arrived_bytes -= p->ring[p->ring_head].bytes;
        }
        p->ring_head = (p->ring_head + 1) % RING_MSGS_MAX;
        p->ring_n--;
    }
}

bool progress_acked(struct progress *p, raft_index index)
{
    bool grew = index > p->match;

    if (index < p->match)
        return false;
    p->match = index;
    switch (p->state) {
    case PROGRESS_PROBE:
        /* Of the answer to a heartbeat. After a restart that is only what the member has flushed:
         * the logs may agree up to the probe, and ours may begin between the two. */
        if (index + 1 >= p->next)
            move(p, PROGRESS_REPLICATE, index + 1);
        break;
    case PROGRESS_REPLICATE:
        ring_free(p, index);
        p->next = MAX(p->next, index + 1);
        break;
    case PROGRESS_SNAPSHOT: /* progress_resume is the caller's to judge: it knows the log */
        p->next = MAX(p->next, index + 1);
        break;
    }
    return grew;
}

bool progress_rejected(struct progress *p, raft_index rejected, raft_index hint)
{
    if (p->state == PROGRESS_SNAPSHOT || rejected <= p->match)
        return false;
    if (p->state == PROGRESS_PROBE && p->asked && rejected == progress_last_sent(p)) {
        /* The probe was lost, or its refusal was. The hint may lie within it. */
        move(p, PROGRESS_PROBE, MAX(MIN(p->next, hint + 1), p->match + 1));
        return true;
    }
    if (p->state == PROGRESS_PROBE && rejected != p->next - 1)
        return false;
    if (p->state == PROGRESS_REPLICATE && rejected >= p->next)
        return false;
    move(p, PROGRESS_PROBE, MAX(MIN(rejected, hint + 1), p->match + 1));
    return true;
}

void progress_hinted(struct progress *p, raft_term term)
{
    if (p->next > p->match + 1)
        p->hint_term = term;
}

void progress_back_up(struct progress *p, raft_index next, raft_index lower)
{
    if (p->state == PROGRESS_PROBE && p->next == next && lower < next)
        move(p, PROGRESS_PROBE, MAX(lower, p->match + 1));
}

void progress_waits(struct progress *p)
{
    if (p->ring_n == 0)
        p->quiet = 0;
}

void progress_in_memory(struct progress *p)
{
    p->had_snapshot = false;
}

bool progress_heard(struct progress *p, raft_index received, unsigned patience,
                    unsigned patience_idle)
{
    raft_index known = MAX(p->match, received);

    if (p->state == PROGRESS_SNAPSHOT)
        return false;
    if (p->ring_n > 0) {
        if (progress_last_sent(p) <= received || p->quiet < patience)
            return false;
        p->quiet = 0;
        p->asked = true;
        return true;
    }
    if (p->next <= known + 1) {
        p->wait_heard = false;
    } else if (p->state == PROGRESS_PROBE && p->quiet >= patience_idle) {
        move(p, PROGRESS_PROBE, known + 1);
    }
    return false;
}

void progress_spare(struct progress *p, raft_index last)
{
    if (p->state == PROGRESS_REPLICATE && p->next > last)
        p->spare_bytes = SPARE_BYTES_MAX;
}

void progress_withhold(struct progress *p, uint64_t bytes)
{
    p->spare_bytes -= MIN(p->spare_bytes, bytes);
}

void progress_hurry(struct progress *p)
{
    p->spare_bytes = 0;
}

bool progress_is_spared(const struct progress *p)
{
    return p->spare_bytes > 0;
}

void progress_need_snapshot(struct progress *p)
{
    move(p, PROGRESS_SNAPSHOT, p->next);
    p->had_snapshot = true;
    p->snapshot_took = UINT_MAX;
}

void progress_resume(struct progress *p)
{
    ASSERT(p->state == PROGRESS_SNAPSHOT);
    move(p, PROGRESS_PROBE, p->match + 1);
}

void progress_snapshot_sent(struct progress *p, raft_index index, bool ok)
{
    if (p->state != PROGRESS_SNAPSHOT)
        return; /* it got there by itself */
    p->snapshot_took = ok ? p->quiet : UINT_MAX;
    p->snapshot_ended = p->ticks;
    move(p, PROGRESS_PROBE, ok ? MAX(index, p->match) + 1 : p->match + 1);
    p->wait_heard = true;
}

bool progress_snapshot_will_do(const struct progress *p)
{
    return !p->had_snapshot || MIN(p->round_ticks, p->ticks - p->snapshot_ended) > p->snapshot_took;
}

void progress_tick(struct progress *p, raft_index last, unsigned election_ticks)
{
    p->since_heard++;
    p->ticks++;
    p->quiet++;
    p->round_ticks++;
    if (p->match < p->round_goal)
        return;
    p->round_fast = p->round_ticks < election_ticks;
    p->round_goal = last;
    p->round_ticks = 0;
}

bool progress_caught_up(const struct progress *p, raft_index last, raft_index lag,
                        unsigned election_ticks)
{
    return p->round_fast && p->round_ticks < election_ticks && p->match + lag >= last &&
           p->since_heard < election_ticks && !p->suspect;
}

char progress_letter(const struct progress *p)
{
    return "prs"[p->state];
}
