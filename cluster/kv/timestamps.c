/* SPDX-License-Identifier: Apache-2.0 */
/*
 * timestamps.c - the dates that changes carry.
 *
 * Entry times only order the log: they rise for ever, even if one wrong clock once took them a year
 * ahead. Dates are entry times less `ahead`, which is 0 until a leader finds that the group's dates
 * are far beyond its clock and logs how far (KV_CMD_CLOCK). They go back with that entry and no
 * other, so within a file they do not step back either, but from such a date to a right one.
 */
#include "cluster/kv/apply.h"

uint64_t kv_ahead(const struct kv *kv)
{
    return kv->ahead;
}

uint64_t kv_date(const struct kv *kv)
{
    return MAX(date_of(kv, kv->time_ns), kv->time_floor);
}

static void put_time_floor(struct kv *kv, uint64_t time)
{
    round_put_le64(&kv->round, layout_time_key(&kv->arena), time);
    kv->time_floor = time;
}

uint64_t apply_time_peek(const struct kv *kv, const struct kv_entry *e)
{
    return MAX(e->time_ns, kv->time_floor + 1);
}

uint64_t apply_time(struct kv *kv, const struct kv_entry *e)
{
    if (e->time_ns > kv->time_floor)
        return e->time_ns;
    put_time_floor(kv, kv->time_floor + 1);
    return kv->time_floor;
}

void apply_time_passed(struct kv *kv, const struct kv_entry *e, uint64_t time)
{
    if (time >= e->time_ns && time > kv->time_floor)
        put_time_floor(kv, time);
}

int apply_clock(struct kv *kv, const struct kv_entry *e, struct bytes in,
                const struct kv_sink *sink)
{
    struct msg_clock_ahead m;

    if (dec_clock_ahead(in, &kv->arena, &m) < 0 || m.ahead > kv->entry_time)
        return apply_status(kv, e, sink, -ERR_INVALID);
    round_put_le64(&kv->round, layout_ahead_key(&kv->arena), m.ahead);
    put_time_floor(kv, 0);
    kv->ahead = m.ahead;
    return apply_status(kv, e, sink, 0);
}
