/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot_list.h - the users' snapshots as text, as JSON and as findings of health. Pure. */
#pragma once

#include "cluster/base/proto/snapshot.h"
#include "cluster/survey/health/health.h"

#define HELD_UNKNOWN UINT64_MAX /* only leaders say what is held, and some group has none */

struct snapshot_list {
    struct snapshot_catalog catalog;
    uint64_t held_bytes; /* of old values, in one replica of each group; or HELD_UNKNOWN */
};

/* By what the leaders say; or HELD_UNKNOWN. */
uint64_t snapshots_held_bytes(const struct status_groups *groups);
/* records may be NULL. */
void snapshot_list_make(const struct msg_record_list_reply *records,
                        const struct status_groups *groups, struct snapshot_list *ret);

/* One line; nothing if there are neither snapshots, old values nor a schedule. */
void snapshot_list_summary(const struct snapshot_list *l, GString *out);
void snapshot_list_text(const struct snapshot_list *l, GString *out);
void snapshot_list_json(const struct snapshot_list *l, const char *key, struct json *j);
void snapshot_json(const struct snapshot_info *s, const char *key, struct json *j);
/* "hourly=24 daily=30", or "off". */
void schedule_text(const struct snapshot_schedule *s, GString *out);
void schedule_json(const struct snapshot_schedule *s, const char *key, struct json *j);

/* How much the snapshots hold, that they keep a disk full, and that the schedule fails. */
void health_snapshots(const struct health_view *v, bool disk_is_short, GArray *ret);
