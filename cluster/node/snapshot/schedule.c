/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/snapshot/schedule.h"

#include "cluster/base/proto/period.h"

static GDateTime *utc_of(uint64_t time_ns)
{
    return g_date_time_new_from_unix_utc((gint64)(time_ns / 1000000000));
}

bool schedule_is_due(const struct snapshot_catalog *c, uint64_t now_ns)
{
    enum snapshot_period shortest = PERIOD_HOUR;
    while (shortest < PERIODS && c->schedule.keep[shortest] == 0)
        shortest++;
    if (shortest == PERIODS)
        return false;
    uint64_t now = period_of(shortest, now_ns);
    for (unsigned i = c->n; i-- > 0;)
        if (c->all[i].kind == SNAPSHOT_SCHEDULED && period_of(shortest, c->all[i].time) == now)
            return false;
    return true;
}

static void mark_kept(const struct snapshot_catalog *c, enum snapshot_period period,
                      bool kept[SNAPSHOTS_MAX])
{
    uint64_t seen[SNAPSHOTS_MAX];
    unsigned n_seen = 0;
    for (unsigned i = c->n; i-- > 0 && n_seen < c->schedule.keep[period];) {
        if (c->all[i].kind != SNAPSHOT_SCHEDULED)
            continue;
        uint64_t own = period_of(period, c->all[i].time);
        unsigned at = 0;
        while (at < n_seen && seen[at] != own)
            at++;
        if (at == n_seen) {
            seen[n_seen++] = own;
            kept[i] = true;
        }
    }
}

unsigned schedule_expired(const struct snapshot_catalog *c, uint64_t ret_numbers[SNAPSHOTS_MAX])
{
    bool kept[SNAPSHOTS_MAX] = {0};
    unsigned n = 0;
    if (snapshot_schedule_sum(&c->schedule) == 0)
        return 0;
    for (enum snapshot_period p = PERIOD_HOUR; p < PERIODS; p++)
        mark_kept(c, p, kept);
    for (unsigned i = 0; i < c->n; i++)
        if (c->all[i].kind == SNAPSHOT_SCHEDULED && !kept[i])
            ret_numbers[n++] = c->all[i].number;
    return n;
}

void schedule_name(uint64_t time_ns, char ret[SNAPSHOT_NAME_MAX + 1])
{
    g_autoptr(GDateTime) t = utc_of(time_ns);
    g_snprintf(ret, SNAPSHOT_NAME_MAX + 1, SNAPSHOT_AUTO_PREFIX "%04d-%02d-%02d-%02d%02d",
               g_date_time_get_year(t), g_date_time_get_month(t), g_date_time_get_day_of_month(t),
               g_date_time_get_hour(t), g_date_time_get_minute(t));
}
