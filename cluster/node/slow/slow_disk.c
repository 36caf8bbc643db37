/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/slow/slow_disk.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/read_hang.h"
#include "cluster/node/slow/disk_judge.h"
#include "cluster/node/slow/sorted.h"
#include "cluster/node/slow/verdict.h"

#define TICK_US         (TICK_MS * UINT64_C(1000))
#define PROBE_READS     2      /* large ones, in one of read_hang.h's probes */
#define TRANSFER_BYTES  MIB(4) /* of state transfers in a period keep a disk busy */
#define IDLE_PERIODS    3      /* without a log write, after which its figures are dropped */
#define PATIENCE_MAX_MS 10000
#define HUNG_MS         3000 /* for the status, however slow the writes before were */
#define NEAR_US         5000 /* the round trip within one site */

struct period {
    uint64_t transferred_before;
    uint64_t log_us, log_bytes, log_writes;
    uint64_t read_ticks, read_waits; /* ticks with a read under way; the sum of read_wait in them */
    uint64_t reads_ended;
};

struct slow_disk {
    struct period period;
    uint64_t log_us, log_bytes, log_rate, sync_us; /* link/report.h */
    uint64_t log_jitter_us;                        /* likewise */
    uint64_t last_write_us;
    uint64_t longest_ended_us; /* of recent log writes; it fades */
    unsigned idle_periods;
    uint64_t oldest_read, reads_ended; /* the stores', at the last tick */
    uint64_t read_wait;                /* ticks for which reads have waited, and none has ended */
    struct log_judge log;
    struct read_judge reads;
};

/* --- reads ------------------------------------------------------------------------------------ */

static void watch_reads(struct slow_disk *d, struct store_maker *stores)
{
    if (!stores->reads_ended)
        return;
    const uint64_t oldest = stores->oldest_read(stores), ended = stores->reads_ended(stores);
    const bool waits = oldest != 0 && d->oldest_read != 0 && ended == d->reads_ended;
    d->read_wait = waits ? d->read_wait + 1 : 0;
    d->period.read_ticks += oldest != 0;
    d->period.read_waits += d->read_wait;
    d->period.reads_ended += ended - d->reads_ended;
    d->oldest_read = oldest;
    d->reads_ended = ended;
}

/* 0: the disk had little to read. */
static uint64_t read_time_us(const struct period *p)
{
    if (2 * p->read_ticks < NODE_REPORT_TICKS)
        return 0;
    const uint64_t mean = TICK_US * p->read_ticks / MAX(p->reads_ended, 1);
    /* Reads may also end in bunches. On average, a tick then falls into the middle of a wait. */
    return MAX(mean, 2 * TICK_US * p->read_waits / p->read_ticks);
}

/* --- the log ---------------------------------------------------------------------------------- */

void slow_disk_count_write(struct node *n, uint64_t took_us, uint64_t bytes)
{
    struct slow_disk *d = n->slow_disk;
    d->period.log_us += took_us;
    d->period.log_bytes += bytes;
    d->period.log_writes++;
    d->longest_ended_us = MAX(d->longest_ended_us, took_us);
    const uint64_t step_us = MAX(took_us, d->last_write_us) - MIN(took_us, d->last_write_us);
    d->log_jitter_us = (7 * d->log_jitter_us + step_us) / 8;
    d->last_write_us = took_us;
    if (bytes < SMALL_WRITE_BYTES)
        d->sync_us = (3 * d->sync_us + took_us) / 4;
}

/* False: the log was idle in this period. */
static bool average_log(struct node *n)
{
    struct slow_disk *d = n->slow_disk;
    const struct period *p = &d->period;
    d->log_rate = (3 * d->log_rate + p->log_bytes * HOUSE_TICKS / NODE_REPORT_TICKS) / 4;
    if (p->log_writes > 0) {
        d->log_us = MAX(p->log_us / p->log_writes, 1);
        d->log_bytes = p->log_bytes / p->log_writes;
        d->sync_us = MIN(d->sync_us, 2 * d->log_us); /* no small write may come to correct it */
    } else if (node_log_ticks(n) < NODE_REPORT_TICKS) {
        if (++d->idle_periods >= IDLE_PERIODS)
            d->log_us = 0;
        return false;
    } else if (node_log_ticks(n) * TICK_US > d->log_us) {
        d->log_us = node_log_ticks(n) * TICK_US;
        d->log_bytes = n->submitted_bytes;
    }
    d->idle_periods = 0;
    return true;
}

static uint64_t transferred_bytes(const struct node *n)
{
    return n->counters.snapshot_bytes_sent + n->counters.snapshot_bytes_received;
}

/* --- the end of a period ---------------------------------------------------------------------- */

static void judge_period(struct node *n)
{
    struct slow_disk *d = n->slow_disk;
    const struct period *p = &d->period;
    const bool has_logged = average_log(n);
    const struct disk_figures own = {
        .log_us = d->log_us,
        .log_bytes = d->log_bytes,
        .log_rate = d->log_rate,
        .log_has_ended = p->log_writes > 0,
        .read_us = read_time_us(p),
        .has_read = p->read_ticks > 0,
        .read_has_ended = p->reads_ended > 0,
        .probe_us = d->reads.probes ? (read_probes_end(n) + PROBE_READS - 1) / PROBE_READS : 0,
        .has_transfer = transferred_bytes(n) - p->transferred_before >= TRANSFER_BYTES,
    };
    struct disk_peers peers = {0};
    for (unsigned i = 0; i < n->n_peers; i++)
        if (n->peers[i]->link)
            peers.reports[peers.n++] = report_fresh(n, n->peers[i]);
    if (has_logged)
        verdict_take(n, SLOW_DISK,
                     disk_judge_log(&d->log, &own, &peers, verdict_holds(n, SLOW_DISK)));
    verdict_take(n, SLOW_READS,
                 disk_judge_reads(&d->reads, &own, &peers, verdict_holds(n, SLOW_READS)));
    if (d->reads.probes)
        read_probes_begin(n);
}

/* --- groups ----------------------------------------------------------------------------------- */

/* An entry may wait for the sync before its own, and both may be long ones. Log writes also vary with their size, which
 * a queue makes larger, so the time of the small ones sets a limit. */
static uint64_t sync_delay_us(uint64_t sync_us, uint64_t jitter_us)
{
    return sync_us + MIN(4 * jitter_us, 3 * sync_us);
}

static uint64_t sync_delay_us_of(const struct node *n, const struct peer *p)
{
    const struct msg_node_report *r = &report_latest(p)->m;
    return sync_delay_us(r->sync_us, r->log_jitter_us);
}

static uint64_t longest_us_of(const struct node *n, const struct peer *p)
{
    return report_fresh(n, p)->longest_log_us;
}

/* The worst figure among the `count` best of the other voters that are linked. */
static uint64_t among_voters(const struct group *g, unsigned count,
                             uint64_t (*figure)(const struct node *n, const struct peer *p))
{
    const struct raft_conf *conf = raft_get_conf(g->raft);
    struct sorted all = {0};
    for (unsigned i = 0; i < conf->n_voters; i++) {
        const struct peer *p = peer_find(g->node, conf->voters[i]);
        if (p && p->link)
            sorted_add(&all, figure(g->node, p));
    }
    count = MIN(count, all.n);
    return count > 0 ? all.values[count - 1] : 0;
}

uint64_t slow_disk_sync_delay_ns(const struct group *g)
{
    const struct slow_disk *d = g->node->slow_disk;
    const uint64_t others = among_voters(g, raft_get_conf(g->raft)->n_voters / 2, sync_delay_us_of);
    return 1000 * MAX(sync_delay_us(d->sync_us, d->log_jitter_us), others);
}

static bool leader_reads_faster(const struct group *g)
{
    struct node *n = g->node;
    if (!(n->slow_parts & SLOW_DISK_PARTS) || (n->slow_parts & SLOW_LINK_PARTS))
        return false;
    const struct peer *p = peer_find(n, g->leader);
    return p && p->link && !(fitness_rank(g, g->leader) & UNFIT_SLOW) &&
           conn_backlog(p->link).round_trip_us < NEAR_US;
}

/* An entry also waits for the write before its own. */
static unsigned patience_ticks(uint64_t usual_us)
{
    return (unsigned)TICKS(MIN((SLOW_FACTOR + 1) * usual_us / 1000, PATIENCE_MAX_MS));
}

/* A successor would need a majority without this node. But one slow voter does not excuse a disk that hangs. */
static unsigned disk_patience(const struct group *g)
{
    const unsigned majority = raft_get_conf(g->raft)->n_voters / 2 + 1;
    const unsigned by_successor = patience_ticks(among_voters(g, majority, longest_us_of));
    const unsigned by_fastest = patience_ticks(among_voters(g, majority - 1, longest_us_of));
    return MAX(by_fastest, MIN(by_successor, (unsigned)TICKS(HUNG_MS)));
}

static void advise_group(struct group *g)
{
    const bool writes = g->node->log_busy || g->node->log_full;
    g->leader_reads_faster = leader_reads_faster(g);
    raft_set_successor(g->raft, writes ? fitness_successor(g) : RAFT_NONE);
    if (writes)
        raft_set_disk_patience(g->raft, disk_patience(g));
}

const struct replica_part slow_disk_part = {.tick = advise_group};

/* --- the node --------------------------------------------------------------------------------- */

void slow_disk_tick(struct node *n)
{
    struct slow_disk *d = n->slow_disk;
    watch_reads(d, n->env.stores);
    n->log_patience = MIN(patience_ticks(d->longest_ended_us), (unsigned)TICKS(HUNG_MS));
    if (n->now % NODE_REPORT_TICKS != 0)
        return;
    judge_period(n);
    if (node_log_ticks(n) < NODE_REPORT_TICKS) /* a long write is compared with those before it */
        d->longest_ended_us = d->longest_ended_us * 3 / 4;
    d->period = (struct period){.transferred_before = transferred_bytes(n)};
}

static uint32_t narrow(uint64_t value)
{
    return (uint32_t)MIN(value, UINT32_MAX);
}

struct msg_node_report slow_disk_figures(const struct node *n)
{
    const struct slow_disk *d = n->slow_disk;
    return (struct msg_node_report){
        .log_us = narrow(d->log_us),
        .log_bytes = narrow(d->log_bytes),
        .log_rate = d->log_rate,
        .longest_log_us = narrow(MAX(d->longest_ended_us, node_log_ticks(n) * TICK_US)),
        .sync_us = narrow(d->sync_us),
        .log_jitter_us = narrow(d->log_jitter_us),
        .read_us = narrow(d->reads.read_us),
        .wants_read_time = d->reads.wants_read_time,
    };
}

void slow_disk_init(struct node *n)
{
    n->slow_disk = g_new0(struct slow_disk, 1);
}

void slow_disk_finish(struct node *n)
{
    g_free(TAKE(n->slow_disk));
}
