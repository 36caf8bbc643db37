/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The thread that sends HELD_UP while the mount waits for the cluster, so that leaders do not end its session
 * over a late RETURN (cluster/base/proto/delegation.h). It does not wake while no request is in flight.
 */
#include "fs/writeback/writeback_impl.h"

#include "cluster/base/parallel.h"
#include "cluster/base/proto/delegation.h"

/* What the mount holds and waits for, at one moment. */
struct standstill {
    uint64_t sessions[SHARDS_MAX]; /* of each shard's delegation; 0: there is none */
    bool granted[SHARDS_MAX];
    struct shard_id awaited[SHARDS_MAX];
    uint32_t n_awaited;
};

struct reports {
    struct writeback *wb;
    struct msg_held_up all[GROUPS_MAX + 1]; /* at most one for each group */
};

/* Locked. 0: no request is in flight. */
static uint64_t oldest_request_ns(const struct writeback *wb)
{
    uint64_t oldest_ns = wb->log.asked_ns;
    for (unsigned i = 0; i < wb->o.shards; i++) {
        uint64_t asked_ns = wb->delegations[i].asked_ns;
        if (asked_ns && (oldest_ns == 0 || asked_ns < oldest_ns))
            oldest_ns = asked_ns;
    }
    return oldest_ns;
}

static bool is_overdue(const struct writeback *wb, uint64_t asked_ns, uint64_t now_ns)
{
    return asked_ns && now_ns - asked_ns >= wb->tuning.held_up_ns;
}

/* Locked. A first TAKE that is in flight may have been granted. */
static void describe(const struct writeback *wb, uint64_t now_ns, struct standstill *s)
{
    bool in_batch[SHARDS_MAX] = {0};
    if (is_overdue(wb, wb->log.asked_ns, now_ns))
        log_mark_oldest_shards(wb, in_batch);
    for (const struct write_delegation *d = wb->delegations; d < wb->delegations + wb->o.shards;
         d++) {
        s->sessions[d->shard] = d->epoch || d->asked_ns ? d->session : 0;
        s->granted[d->shard] = d->epoch != 0;
        if (in_batch[d->shard] || is_overdue(wb, d->asked_ns, now_ns))
            s->awaited[s->n_awaited++].shard = d->shard;
    }
}

static int send_report(void *reports, size_t i)
{
    struct reports *r = reports;
    (void)!client_report_held_up(r->wb->o.client, &r->all[i], DELEGATION_HELD_UP_MS, &r->wb->stop);
    return 0;
}

/* Each group has a thread, so that those that are down delay no other. */
static void send_reports(struct writeback *wb, struct standstill *s)
{
    struct reports r = {wb};
    size_t n = 0;
    uint64_t session = client_session(wb->o.client);
    if (session == 0)
        return;
    for (unsigned shard = 0; shard < wb->o.shards; shard++) {
        struct msg_held_up *m = &r.all[client_group(wb->o.client, (uint16_t)shard)];
        /* A shard that is not granted may leave its group, and would take the report along. */
        if (s->sessions[shard] == session && (m->client == 0 || s->granted[shard]))
            *m = (struct msg_held_up){.client = session,
                                      .shard = (uint16_t)shard,
                                      .awaited = s->awaited,
                                      .n_awaited = s->n_awaited};
    }
    for (size_t group = 0; group < ARRAY_LEN(r.all); group++)
        if (r.all[group].client)
            r.all[n++] = r.all[group];
    (void)!parallel_run(n, n, send_report, &r);
}

static void *held_up_main(void *arg)
{
    struct writeback *wb = arg;
    uint64_t reported_ns = 0;
    pthread_mutex_lock(&wb->lock);
    while (!wb->stopping) {
        uint64_t now_ns = clock_mono_ns(), asked_ns = oldest_request_ns(wb);
        uint64_t due_ns = MAX(asked_ns, reported_ns) + wb->tuning.held_up_ns;
        wb->held_up.rests = asked_ns == 0;
        if (asked_ns == 0 || now_ns < due_ns) {
            writeback_sleep(wb, &wb->held_up.wake, asked_ns ? due_ns : 0);
            continue;
        }
        struct standstill s = {0};
        describe(wb, now_ns, &s);
        reported_ns = now_ns;
        pthread_mutex_unlock(&wb->lock);
        send_reports(wb, &s);
        pthread_mutex_lock(&wb->lock);
    }
    pthread_mutex_unlock(&wb->lock);
    return NULL;
}

void held_up_watch(struct writeback *wb)
{
    if (wb->held_up.rests)
        pthread_cond_signal(&wb->held_up.wake);
}

int held_up_start(struct writeback *wb)
{
    wb->held_up.started = pthread_create(&wb->held_up.thread, NULL, held_up_main, wb) == 0;
    return wb->held_up.started ? 0 : -ERR_NO_MEMORY;
}

void held_up_stop(struct writeback *wb)
{
    pthread_mutex_lock(&wb->lock);
    pthread_cond_signal(&wb->held_up.wake);
    pthread_mutex_unlock(&wb->lock);
    if (wb->held_up.started)
        pthread_join(wb->held_up.thread, NULL);
}
