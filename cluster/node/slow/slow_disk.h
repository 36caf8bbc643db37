/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_disk.h - times this node's log writes and reads, for its reports and for disk_judge.h.
 */
#pragma once

#include "cluster/node/replica/group.h"

/* Lets a log write count as overdue only if the other voters' disks would do better. Sets
 * group.leader_reads_faster if this disk has a verdict, while the leader and the way to it are fast. */
extern const struct replica_part slow_disk_part;

void slow_disk_init(struct node *n);
void slow_disk_finish(struct node *n);
void slow_disk_tick(struct node *n);
void slow_disk_count_write(struct node *n, uint64_t took_us, uint64_t bytes); /* of the log */
/* A report with only the disk's fields. */
struct msg_node_report slow_disk_figures(const struct node *n);
/* How much longer than the fastest a commit may take only because of its syncs: on this node or on the fastest
 * majority, whichever is more. */
uint64_t slow_disk_sync_delay_ns(const struct group *g);
