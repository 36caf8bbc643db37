/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/metrics.h"

#include <stdio.h>
#include "cluster/base/buf.h"
#include "cluster/base/clock.h"
#include "cluster/base/proto/counters.h"
#include "cluster/raftfsd/metrics_detours.h"
#include "cluster/raftfsd/metrics_readiness.h"
#include "cluster/survey/status_groups.h"

struct metrics {
    struct host *host;
    struct node *node;
    struct enc enc;
    struct buf *fresh;  /* atomic: the loop's last copy; NULL: it was taken */
    uint64_t copied_ns; /* atomic: when that was */
    struct buf *shown;  /* the scraping thread's */
};

/* --- the loop --------------------------------------------------------------------------------- */

/* A copy is the list of detours with its length, and then the status. */
static void copy(void *arg)
{
    struct metrics *m = arg;
    enc_reset(&m->enc);
    struct enc detours CLEANUP(enc_finish) = {0};
    node_tell_detours(m->node, &detours);
    enc_bytes(&m->enc, enc_view(&detours));
    node_tell_status(m->node, &m->enc);
    buf_unref(__atomic_exchange_n(&m->fresh, buf_copy(enc_view(&m->enc)), __ATOMIC_ACQ_REL));
    __atomic_store_n(&m->copied_ns, clock_mono_ns(), __ATOMIC_RELAXED);
}

struct metrics *metrics_create(struct host *host, struct node *node)
{
    struct metrics *m = g_new0(struct metrics, 1);
    m->host = host;
    m->node = node;
    host_each_second(host, copy, m);
    return m;
}

void metrics_destroy(struct metrics *m)
{
    if (!m)
        return;
    buf_unref(m->fresh);
    buf_unref(m->shown);
    enc_finish(&m->enc);
    g_free(m);
}

/* --- counters --------------------------------------------------------------------------------- */

static const struct {
    enum counter_id counter;
    const char *name;
    enum exposed type;
    const char *help;
} counters[] = {
#define METRIC(counter, name, type, help) {COUNTER_##counter, name, type, help},
#define NO_METRIC(counter, help)
    STATUS_COUNTERS(METRIC, NO_METRIC)
#undef METRIC
#undef NO_METRIC
};

static void write_counters(const struct msg_node_status_reply *s, struct exposition *e)
{
    for (size_t i = 0; i < ARRAY_LEN(counters); i++) {
        expose(e, counters[i].name, counters[i].type, counters[i].help);
        expose_value(e, (double)counter_value(s, counters[i].counter, 0), NULL);
    }
    expose(e, "raftfs_clock_offset_seconds", GAUGE,
           "How far the clock is ahead of the majority's; 0 within the tolerance.");
    expose_value(e,
                 ((double)counter_value(s, COUNTER_clock_ahead_ms, 0) -
                  (double)counter_value(s, COUNTER_clock_behind_ms, 0)) /
                     1e3,
                 NULL);
    expose(e, "raftfs_slow_part", GAUGE,
           "1 if this part is much worse than those of most other nodes.");
    for (enum slow_part part = 0; part < SLOW_PARTS; part++)
        expose_value(e, counter_verdict(s, 0, part).own > 0, "part", slow_part_name(part), NULL);
    expose(e, "raftfs_delegation_wait_seconds", GAUGE,
           "Age of the oldest recall that a request or a shard move waits for; 0 if none.");
    expose_value(e, (double)counter_value(s, COUNTER_delegation_wait_ms, 0) / 1e3, NULL);
    expose(e, "raftfs_raft_sent_total", COUNTER, "Messages sent to other nodes.");
    for (uint32_t i = 0; i < s->n_counters; i++) {
        g_autofree char *type = counter_sent_type(&s->counters[i]);
        if (type)
            expose_value(e, (double)s->counters[i].value, "type", type, NULL);
    }
}

static void expose_stages(struct exposition *e, const double values[static WRITE_STAGES])
{
    for (enum write_stage stage = 0; stage < WRITE_STAGES; stage++)
        expose_value(e, values[stage], "stage", write_stage_name(stage), NULL);
}

static void write_stage_waits(const struct msg_node_status_reply *s, struct exposition *e)
{
    double waiting[WRITE_STAGES], waits[WRITE_STAGES], waited_s[WRITE_STAGES];
    for (enum write_stage stage = 0; stage < WRITE_STAGES; stage++) {
        const struct stage_counters c = counter_stage(s, stage);
        waiting[stage] = (double)c.waiting;
        waits[stage] = (double)c.waits;
        waited_s[stage] = (double)c.waited_ms / 1e3;
    }
    expose(e, "raftfs_write_stage_requests", GAUGE, "Writes that wait at this stage now.");
    expose_stages(e, waiting);
    expose(e, "raftfs_write_stage_waits_total", COUNTER,
           "Times that a write began to wait at this stage.");
    expose_stages(e, waits);
    expose(e, "raftfs_write_stage_wait_seconds_total", COUNTER,
           "Total time of the waits at this stage that have ended.");
    expose_stages(e, waited_s);
}

/* --- groups ----------------------------------------------------------------------------------- */

static double leads(const struct group_status *g)
{
    return g->role == ROLE_LEADER;
}
static double has_leader(const struct group_status *g)
{
    return g->leader != 0;
}
static double term(const struct group_status *g)
{
    return (double)g->term;
}
static double to_apply(const struct group_status *g)
{
    return (double)(g->commit - g->applied);
}
static double state_bytes(const struct group_status *g)
{
    return (double)g->bytes;
}
static double requests(const struct group_status *g)
{
    return (double)g->requests;
}
static double shards(const struct group_status *g)
{
    return g->shards;
}
static double takes(const struct group_status *g)
{
    return g->n_takes;
}
static double damaged(const struct group_status *g)
{
    return g->suspect;
}

static const struct {
    const char *name;
    enum exposed type;
    const char *help;
    double (*value)(const struct group_status *g);
} of_groups[] = {
    {"raftfs_group_leads", GAUGE, "1 if this node leads the group.", leads},
    {"raftfs_group_has_leader", GAUGE, "1 if this node knows the group's leader.", has_leader},
    {"raftfs_group_term", GAUGE, "The Raft term; it grows with each election.", term},
    {"raftfs_group_unapplied_entries", GAUGE, "Entries committed but not yet applied here.",
     to_apply},
    {"raftfs_group_state_bytes", GAUGE, "Approximate size of the replica's store.", state_bytes},
    {"raftfs_group_requests_total", COUNTER, "Requests that this replica accepted.", requests},
    {"raftfs_group_shards", GAUGE, "Shards that the group serves.", shards},
    {"raftfs_group_moving_shards", GAUGE, "Shards moving to the group; reported by its leader.",
     takes},
    {"raftfs_group_damaged", GAUGE, "1 if the replica is damaged and being repaired.", damaged},
};

/* Told by leaders only. */
static void write_lag(const struct msg_node_status_reply *s, struct exposition *e)
{
    expose(e, "raftfs_group_lag_entries", GAUGE,
           "Log entries that another node lacks; reported by the group's leader.");
    for (uint32_t i = 0; i < s->n_groups; i++) {
        const struct group_status *g = &s->groups[i];
        char gid[12], node[12];
        snprintf(gid, sizeof(gid), "%u", g->gid);
        for (uint32_t k = 0; k < g->n_members; k++) {
            const struct member_status *m = &g->members[k];
            snprintf(node, sizeof(node), "n%u", m->node);
            if (m->node != s->node)
                expose_value(e, (double)(g->last - MIN(m->match, g->last)), "group", gid, "node",
                             node, NULL);
        }
    }
}

static void write_groups(const struct msg_node_status_reply *s, struct exposition *e)
{
    for (size_t i = 0; i < ARRAY_LEN(of_groups); i++) {
        expose(e, of_groups[i].name, of_groups[i].type, of_groups[i].help);
        for (uint32_t k = 0; k < s->n_groups; k++) {
            char gid[12];
            snprintf(gid, sizeof(gid), "%u", s->groups[k].gid);
            expose_value(e, of_groups[i].value(&s->groups[k]), "group", gid, NULL);
        }
    }
    write_lag(s, e);
    expose(e, "raftfs_sessions", GAUGE, "Client sessions in the whole cluster.");
    expose_value(e, s->n_groups ? (double)s->groups[0].sessions : 0, NULL);
}

/* --- the page --------------------------------------------------------------------------------- */

static void write_times(const struct metrics *m, struct exposition *e)
{
    const struct node_times *t = node_times(m->node);
    expose(e, "raftfs_request_duration_seconds", HISTOGRAM,
           "Time from a client's transaction to its reply.");
    expose_histogram(e, &t->read, "operation", "read", NULL);
    expose_histogram(e, &t->write, "operation", "write", NULL);
    expose(e, "raftfs_write_queue_duration_seconds", HISTOGRAM,
           "Time that a large write waited because links or disks were busy.");
    expose_histogram(e, &t->write_queue, NULL);
    expose(e, "raftfs_sync_duration_seconds", HISTOGRAM,
           "Time of one log sync, which covers all writes that arrived meanwhile.");
    expose_histogram(e, host_sync_times(m->host), NULL);
    expose(e, "raftfs_loop_stall_seconds", HISTOGRAM, "How late the event loop ran each tick.");
    expose_histogram(e, host_stalls(m->host), NULL);
    expose(e, "raftfs_loop_longest_stall_seconds", GAUGE,
           "The longest stall of the event loop since startup.");
    expose_value(e, (double)host_longest_stall_ns(m->host) / 1e9, NULL);
}

void metrics_write(struct metrics *m, struct exposition *e)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_readiness_reply r;
    struct msg_node_status_reply s;
    struct buf *fresh = __atomic_exchange_n(&m->fresh, NULL, __ATOMIC_ACQ_REL);
    if (fresh) {
        buf_unref(m->shown);
        m->shown = fresh;
    }
    write_times(m, e);
    if (!m->shown)
        return; /* the loop has not begun */
    struct dec d = dec_of(buf_bytes(m->shown));
    struct bytes detours = dec_bytes(&d);
    if (dec_readiness_reply(dec_raw(&d, d.n), &a, &r) < 0 ||
        dec_node_status_reply(r.node_status, &a, &s) < 0)
        return;
    uint64_t copied = __atomic_load_n(&m->copied_ns, __ATOMIC_RELAXED);
    expose(e, "raftfs_figures_age_seconds", GAUGE,
           "Age of the node's counters and gauges; far above 1 means that it hangs.");
    expose_value(e, (double)(clock_mono_ns() - copied) / 1e9, NULL);
    write_counters(&s, e);
    write_stage_waits(&s, e);
    write_groups(&s, e);
    metrics_write_readiness(&r, e);
    metrics_write_detours(s.node, detours, e);
}
