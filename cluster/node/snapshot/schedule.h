/* SPDX-License-Identifier: Apache-2.0 */
/*
 * schedule.h - when a scheduled snapshot is due, and which ones to keep. Pure.
 *
 * Periods are those of the calendar in UTC; a week begins on Monday. For `hourly=N`, the last snapshot of
 * each of the last N hours *that have one* is kept, and likewise for the other periods. "Last" goes by the
 * order of taking, and age plays no part. So an outage removes nothing, a jump of the clock displaces only
 * one snapshot of each period, and a snapshot with a date in the future expires like any other.
 */
#pragma once

#include "cluster/base/proto/snapshot.h"

/* True if the shortest period of the schedule has no scheduled snapshot now. */
bool schedule_is_due(const struct snapshot_catalog *c, uint64_t now_ns);
/* The numbers of the scheduled snapshots that no period keeps; returns how many. None if there is no
 * schedule: switching it off removes nothing. */
unsigned schedule_expired(const struct snapshot_catalog *c, uint64_t ret_numbers[SNAPSHOTS_MAX]);
/* Such as "auto-2026-12-27-0100". */
void schedule_name(uint64_t time_ns, char ret[SNAPSHOT_NAME_MAX + 1]);
