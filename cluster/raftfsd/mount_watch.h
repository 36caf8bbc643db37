/* SPDX-License-Identifier: Apache-2.0 */
/* mount_watch.h - counts the mounts of this machine that are unsafe, missing or refused, for
 * cluster/survey/health/health_mounts.h. A thread reads the tables, so that the loop waits for no disk. */
#pragma once

#include "cluster/base/msg.h"

struct counter_list;
struct mount_watch;

/* NULL without /proc or a thread. The others accept that. */
struct mount_watch *mount_watch_create(uint64_t cluster);
void mount_watch_destroy(struct mount_watch *w);
/* For node_env.more_counters; leaves out those that are zero. Any thread. */
void mount_watch_counters(const struct mount_watch *w, struct counter_list *list);
