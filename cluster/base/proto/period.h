/* SPDX-License-Identifier: Apache-2.0 */
/* period.h - the hours, days, weeks and months by which snapshots and backups are kept. Pure. */
#pragma once

#include "cluster/base/proto/snapshot.h"

/* Which one a time lies in, in UTC. The next one has the next number. Weeks begin on Monday. */
static inline uint64_t period_of(enum snapshot_period period, uint64_t time_ns)
{
    const uint64_t s = time_ns / 1000000000, hour = s / 3600, day = hour / 24;
    if (period == PERIOD_HOUR)
        return hour;
    if (period == PERIOD_DAY)
        return day;
    if (period == PERIOD_WEEK)
        return (day + 3) / 7; /* 1970 began on a Thursday */
    g_autoptr(GDateTime) t = g_date_time_new_from_unix_utc((gint64)s);
    return (uint64_t)g_date_time_get_year(t) * 12 + (uint64_t)g_date_time_get_month(t);
}
