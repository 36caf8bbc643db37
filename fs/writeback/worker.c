/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The threads that send TAKE, CLEAN and RETURN. Such a request is never given up, so it cannot run on a
 * caller's thread; and each has a thread of its own, so that an unreachable group delays no other's recall.
 */
#include "fs/writeback/writeback_impl.h"

#define TICK_NS  MILLISECONDS(250)
#define RENEW_NS MILLISECONDS(1000) /* well within the 5 s of client_keep_lease */
#define RETRY_NS MILLISECONDS(100)
/* Bounds the memory of the table, at about 60 bytes each. */
#define DELEGATED_INODES_MAX 131072

/* One group gets only so many workers, so that an unreachable group cannot occupy them all. */
#define GROUP_WORKERS_MAX 8

/* The change after a CLEAN waits for a TAKE. On a slow link that should stay a small part of the pause. */
#define CLEAN_ROUND_TRIPS  10
#define CLEAN_DELAY_MAX_NS MILLISECONDS(1000)

enum job { JOB_NONE, JOB_TAKE, JOB_CLEAN, JOB_RETURN };

/* The estimate falls at once but rises slowly, because a slow request may have waited for a recall
 * or a leader rather than for the network. */
void workers_note_round_trip(struct writeback *wb, uint64_t ns)
{
    uint64_t old_ns = wb->workers.round_trip_ns;
    wb->workers.round_trip_ns = old_ns ? MIN(ns, old_ns + old_ns / 4) : ns;
}

uint64_t workers_clean_delay_ns(const struct writeback *wb)
{
    return MAX(wb->tuning.clean_ns,
               MIN(CLEAN_ROUND_TRIPS * wb->workers.round_trip_ns, CLEAN_DELAY_MAX_NS));
}

static enum job job_of(const struct writeback *wb, const struct write_delegation *d,
                       uint64_t now_ns)
{
    bool landed = d->last_batch <= wb->log.landed;
    if (d->busy)
        return JOB_NONE;
    if (d->state == DELEGATION_CLOSING)
        return landed ? JOB_RETURN : JOB_NONE;
    if (d->wanted)
        return JOB_TAKE;
    if (d->state == DELEGATION_DIRTY && landed && now_ns - d->used_ns >= workers_clean_delay_ns(wb))
        return JOB_CLEAN;
    return JOB_NONE;
}

int worker_request(struct writeback *wb, struct write_delegation *d, struct txn *t)
{
    d->asked_ns = clock_mono_ns();
    held_up_watch(wb);
    pthread_mutex_unlock(&wb->lock);
    int rc = txn_run(wb->o.client, t, 0, &wb->stop);
    pthread_mutex_lock(&wb->lock);
    if (rc == 0)
        workers_note_round_trip(wb, clock_mono_ns() - d->asked_ns);
    d->asked_ns = 0;
    return rc;
}

/* Locked, and unlocks meanwhile. Ends early only with the session or the mount. */
static void send_until_done(struct writeback *wb, struct write_delegation *d, enum job job)
{
    uint64_t session = d->session, epoch = d->epoch;
    while (!wb->stopping) {
        struct txn t CLEANUP(txn_finish) = {.session = session};
        (job == JOB_CLEAN ? txn_clean : txn_return)(&t, d->shard, epoch);
        int rc = worker_request(wb, d, &t);
        if (rc == 0 || rc == -ERR_NO_SESSION)
            return;
        writeback_sleep(wb, &wb->changed, clock_mono_ns() + RETRY_NS);
    }
}

/* No callback protects what was cached under the delegation, so that goes first. */
static void return_delegation(struct writeback *wb, struct write_delegation *d)
{
    uint16_t shard = d->shard;
    if (d->epoch) {
        pthread_mutex_unlock(&wb->lock);
        cache_invalidate_shard(wb->o.cache, shard);
        pthread_mutex_lock(&wb->lock);
        send_until_done(wb, d, JOB_RETURN);
        wb->stats.returns++;
    }
    delegation_reset(wb, d);
}

static void run_job(struct writeback *wb, struct write_delegation *d, enum job job)
{
    d->busy = true;
    if (wb->workers.idle == 0)
        (void)!workers_add(wb); /* or the next job waits for this one */
    else
        workers_wake(wb);
    if (job == JOB_TAKE) {
        take_run(wb, d);
    } else if (job == JOB_CLEAN) {
        d->state = DELEGATION_CLEAN;
        send_until_done(wb, d, JOB_CLEAN);
    } else {
        return_delegation(wb, d);
    }
    d->busy = false;
    pthread_cond_broadcast(&wb->changed);
}

/* Closes the delegations that are unused, and the one that was used least recently if the table is full.
 * True: some are still open. */
static bool close_unused(struct writeback *wb, uint64_t now_ns)
{
    struct write_delegation *oldest = NULL;
    bool closing = false;
    for (struct write_delegation *d = wb->delegations; d < wb->delegations + wb->o.shards; d++) {
        if (delegation_is_open(d) && !delegation_is_pending(d) &&
            now_ns - d->used_ns >= wb->tuning.return_ns)
            delegation_stop(wb, d);
        if (delegation_is_open(d) && (!oldest || d->used_ns < oldest->used_ns))
            oldest = d;
        closing |= d->state == DELEGATION_CLOSING;
    }
    if (oldest && !closing && wb->n_delegated_inodes > DELEGATED_INODES_MAX)
        delegation_stop(wb, oldest);
    return oldest != NULL;
}

/* Logged changes send no request that would keep the leases renewed. Unlocks meanwhile. */
static void renew_leases(struct writeback *wb, uint64_t now_ns)
{
    wb->workers.renewed_ns = now_ns;
    for (unsigned i = 0; i < wb->o.shards; i++) {
        if (wb->delegations[i].state != DELEGATION_DIRTY)
            continue;
        pthread_mutex_unlock(&wb->lock);
        client_keep_lease(wb->o.client, (uint16_t)i);
        pthread_mutex_lock(&wb->lock);
    }
}

/* Shards without a delegation count as one more group. */
static bool group_is_saturated(const struct writeback *wb, const struct write_delegation *d)
{
    unsigned busy = 0;
    for (const struct write_delegation *other = wb->delegations;
         other < wb->delegations + wb->o.shards; other++)
        busy += other->busy && !other->epoch == !d->epoch && other->promise.gid == d->promise.gid;
    return busy >= GROUP_WORKERS_MAX;
}

static bool run_next_job(struct writeback *wb, uint64_t now_ns)
{
    for (struct write_delegation *d = wb->delegations; d < wb->delegations + wb->o.shards; d++) {
        enum job job = job_of(wb, d, now_ns);
        if (job != JOB_NONE && !group_is_saturated(wb, d)) {
            run_job(wb, d, job);
            return true;
        }
    }
    return false;
}

/* A CLEAN that is overdue waits for a batch or a worker, and the end of either wakes one. */
static uint64_t next_wake_ns(const struct writeback *wb, uint64_t now_ns)
{
    uint64_t wake_ns = now_ns + TICK_NS, delay_ns = workers_clean_delay_ns(wb);
    for (const struct write_delegation *d = wb->delegations; d < wb->delegations + wb->o.shards;
         d++)
        if (d->state == DELEGATION_DIRTY && d->used_ns + delay_ns > now_ns)
            wake_ns = MIN(wake_ns, d->used_ns + delay_ns);
    return wake_ns;
}

static void *worker_main(void *arg)
{
    struct writeback *wb = arg;
    pthread_mutex_lock(&wb->lock);
    while (!wb->stopping) {
        uint64_t now_ns = clock_mono_ns();
        bool holds = close_unused(wb, now_ns);
        if (run_next_job(wb, now_ns))
            continue;
        if (holds && now_ns - wb->workers.renewed_ns >= RENEW_NS) {
            renew_leases(wb, now_ns);
            continue;
        }
        wb->workers.idle++;
        writeback_sleep(wb, &wb->workers.wake, holds ? next_wake_ns(wb, now_ns) : 0);
        wb->workers.idle--;
    }
    pthread_mutex_unlock(&wb->lock);
    return NULL;
}

int workers_add(struct writeback *wb)
{
    if (wb->workers.n == WORKERS_AT_ONCE || wb->stopping ||
        pthread_create(&wb->workers.threads[wb->workers.n], NULL, worker_main, wb))
        return -ERR_NO_MEMORY;
    wb->workers.n++;
    return 0;
}

void workers_wake(struct writeback *wb)
{
    pthread_cond_signal(&wb->workers.wake);
}

void workers_finish(struct writeback *wb)
{
    pthread_mutex_lock(&wb->lock);
    pthread_cond_broadcast(&wb->workers.wake);
    pthread_mutex_unlock(&wb->lock);
    for (unsigned i = 0; i < wb->workers.n; i++)
        pthread_join(wb->workers.threads[i], NULL);
}
