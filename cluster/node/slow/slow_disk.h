/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_disk.h - times this node's disk, and compares it with those of the others.
 *
 * Each period between two reports is good or bad, or says nothing. Several more bad ones than good ones give the
 * verdict. A disk that is only busy must not get it, since the load would follow the leaders to the next one.
 *
 * Log writes are bad if they take 50 ms, and SLOW_FACTOR times as long as most other nodes would take for their
 * size. Only nodes count that log at least half as much. They are good while the disk serves many reads or a
 * state transfer.
 *
 * Reads are timed from the end of one to the end of the next, which leaves out their queue. They are bad if that
 * takes 15 ms, and SLOW_FACTOR times as long as a probe of most other nodes' disks.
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
