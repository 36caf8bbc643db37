/* SPDX-License-Identifier: Apache-2.0 */
/*
 * report.h - NODE_REPORT: what members tell each other about their disks, their links and their fitness to lead.
 *
 *   unfit            the reasons that only the sender knows (member/fitness.h)
 *   log_us           the mean time of its recent log writes; 0: there were none
 *   log_bytes        their mean size
 *   log_rate         the bytes that it logs in a second
 *   longest_log_us   the longest of them, or the one under way
 *   sync_us          the mean time of a small log write
 *   log_jitter_us    the mean difference between the times of two consecutive log writes
 *   wants_read_time  its reads are slow, and it asks for read_us
 *   read_us          the time of a read from its disk, under its load or in a probe; 0: not measured
 *   link_is_full     its connection to the receiver is the only one that is so slow (meter.h)
 *   link_loss        of that connection, in thousandths
 *   verdicts         its slow parts (base/proto/slow_part.h)
 *
 * A report holds until the next one, or until the link ends. An idle, fit node sends none.
 * Reports also take the control connection, so the frame's id numbers them.
 */
#pragma once

#include "cluster/base/proto/slow_part.h"
#include "cluster/node/link/conn.h"

#define NODE_REPORT_TICKS TICKS(500) /* between two reports of a busy node */

struct report {
    uint64_t link, serial, at; /* token; the frame's id; tick */
    struct msg_node_report m;  /* without the verdicts */
    unsigned slow_parts;       /* a bit for each valid element of `verdicts` */
    struct slow_verdict verdicts[SLOW_PARTS];
};

/* p may be NULL in these three. The results are never NULL, but all zero if there is no such report. */
bool peer_has_bad_link(const struct peer *p); /* by its own verdict */
const struct report *report_latest(const struct peer *p);
const struct msg_node_report *report_fresh(const struct node *n, const struct peer *p);

void report_send(struct node *n, const struct peer *p, const struct msg_node_report *m);
int serve_node_report(struct conn *c, uint64_t id, struct bytes body);
