/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disk_judge.h - compares one period of this node's disk with the reports of the others. Pure.
 *
 * Each period between two reports is good or bad, or says nothing. Several more bad ones than good ones find the disk
 * slow. A disk that is only busy must not be found so, since the load would follow the leaders to the next one. So
 * only like is compared with like:
 *
 *   - Only nodes count that log at least half as much.
 *   - Log writes are bad if they take 50 ms, and SLOW_FACTOR times as long as most of those nodes would take for
 *     their size. They are good during a state transfer, and while the disk serves many reads that are short, or
 *     not SLOW_FACTOR times as long as those of the others.
 *   - Reads are bad if they take 15 ms, and SLOW_FACTOR times as long as on most of those nodes. Their disks may be
 *     idle, and a limit on the rate lets a few reads pass at once. So they are asked for a *probe*, which keeps
 *     a disk reading for a whole period. A node probes in one period of twenty at most.
 *   - Some loads are harder than a probe. So after a verdict on its reads, a node probes too, as soon as its disk is
 *     idle. If that probe is like those of the others, and the node that has got the load is nearly as slow now,
 *     the disk was only busy.
 *
 * A disk that was slow in that probe is sound when a later one is like theirs. A slow log is when it is written at half
 * its former rate or more, and like the others, for as many periods as the verdict took.
 */
#pragma once

#include "cluster/base/limits.h"
#include "cluster/node/slow/verdict_plan.h"

#define SMALL_WRITE_BYTES KIB(64) /* the time of a smaller write does not depend on its size */

struct disk_figures {
    uint64_t log_us, log_bytes, log_rate; /* link/report.h */
    bool log_has_ended;                   /* a write */
    /* From the end of one read to the end of the next, which leaves out their queue. 0: reads were under way for
     * less than half of the period. */
    uint64_t read_us;
    bool has_read, read_has_ended;
    uint64_t probe_us; /* for one read, if read_judge.probes was set; 0: that has failed */
    bool has_transfer; /* of a replica's state, which keeps a disk busy */
};

/* The fresh reports of the nodes that are linked. One that has sent none is all zero. */
struct disk_peers {
    const struct msg_node_report *reports[NODES_MAX];
    unsigned n;
};

struct strikes {
    unsigned count; /* bad periods less good ones */
    bool has_ended; /* a write or read, in a bad period since the count was 0 */
};

/* Both judges are all zero at first. */
struct log_judge {
    struct strikes strikes;
    uint64_t slow_rate; /* log_rate, when it was last found slow */
    unsigned sound_periods;
};

struct read_judge {
    /* For the caller, after each period: */
    bool probes;          /* the next one is to be a probe */
    bool wants_read_time; /* link/report.h */
    uint64_t read_us;     /* likewise */

    struct strikes strikes;
    uint64_t probe_us;           /* of the last probe, during the pause after it */
    unsigned pause;              /* periods */
    uint64_t slow_us, others_us; /* when it was last found slow */
    enum { NOT_PROBED, PROBED_SLOW, PROBED_FAST } at_rest; /* since the verdict began */
    bool was_idle;                                         /* in the period before */
};

/* After each period in which the log was not idle. */
struct finding disk_judge_log(struct log_judge *j, const struct disk_figures *own,
                              const struct disk_peers *peers, bool has_verdict);
/* After each period. */
struct finding disk_judge_reads(struct read_judge *j, const struct disk_figures *own,
                                const struct disk_peers *peers, bool has_verdict);
