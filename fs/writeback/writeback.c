/* SPDX-License-Identifier: Apache-2.0 */
/* Life cycle, waiting, the time of logged changes, and statistics. */
#include "fs/writeback/writeback_impl.h"

#include <poll.h>
#include "cluster/base/proto/delegation.h"
#include "cluster/base/thread.h"
#include "fs/saved/records.h"

#define CANCEL_POLL_NS MILLISECONDS(50)
/* At the end. What is not returned by then is revoked when the session has ended. */
#define RETURN_ALL_NS MILLISECONDS(5000)

static const struct writeback_tuning default_tuning = {
    .batch_ns = MILLISECONDS(20),
    .log_age_ns = MILLISECONDS(1000),
    .clean_ns = MILLISECONDS(100),
    .return_ns = MILLISECONDS(30000),
    .take_ns = MILLISECONDS(1000),
    .burst_ns = MILLISECONDS(1000),
    .contended_ns = MILLISECONDS(10000),
    .held_up_ns = MILLISECONDS(DELEGATION_HELD_UP_MS),
};

/* --- waiting ---------------------------------------------------------------------------------- */

void writeback_sleep(struct writeback *wb, pthread_cond_t *wake, uint64_t until_ns)
{
    if (until_ns)
        cond_wait_until(wake, &wb->lock, until_ns);
    else
        pthread_cond_wait(wake, &wb->lock);
}

int writeback_wait(struct writeback *wb, const struct writeback_caller *caller, uint64_t until_ns)
{
    struct pollfd cancel = {.fd = caller->cancel ? caller->cancel->fd : -1, .events = POLLIN};
    uint64_t now_ns = clock_mono_ns(), wake_ns = now_ns + CANCEL_POLL_NS;
    if (cancel.fd >= 0 && poll(&cancel, 1, 0) > 0)
        return -ERR_CANCELED;
    if (caller->deadline_ns && now_ns >= caller->deadline_ns)
        return -ERR_TIMEOUT;
    if (caller->deadline_ns)
        wake_ns = MIN(wake_ns, caller->deadline_ns);
    const uint64_t progress = wb->log.progress;
    writeback_sleep(wb, &wb->changed, until_ns ? MIN(wake_ns, until_ns) : wake_ns);
    if (wb->log.progress != progress)
        progress_step();
    return 0;
}

/* --- time ------------------------------------------------------------------------------------- */

uint64_t writeback_time(struct writeback *wb)
{
    wb->time.last_ns = MAX(wb->time.last_ns + 1, clock_boot_ns() + wb->time.offset_ns);
    return wb->time.last_ns;
}

/* Time goes back only when the nodes correct a clock that was far ahead (cluster/client/cluster_time.c). */
void writeback_learn_time(struct writeback *wb, uint64_t time)
{
    if (time == 0)
        return;
    wb->time.offset_ns = time - clock_boot_ns();
    if (time > wb->time.last_ns || wb->time.last_ns - time > MILLISECONDS(CLOCK_SEEN_MS))
        wb->time.last_ns = time;
}

/* --- life cycle ------------------------------------------------------------------------------- */

static void release(struct writeback *wb)
{
    for (unsigned i = 0; i < wb->o.shards; i++)
        delegation_reset(wb, &wb->delegations[i]);
    g_free(wb->delegations);
    saved_remove(wb->log.record);
    direct_finish(wb);
    policy_finish(wb);
    client_cancel_finish(&wb->stop);
    pthread_cond_destroy(&wb->held_up.wake);
    pthread_cond_destroy(&wb->workers.wake);
    pthread_cond_destroy(&wb->log.wake);
    pthread_cond_destroy(&wb->changed);
    pthread_mutex_destroy(&wb->lock);
    pthread_mutex_destroy(&wb->order);
    g_free(wb);
}

int writeback_create(const struct writeback_options *o, struct writeback **ret)
{
    struct writeback *wb = g_new0(struct writeback, 1);
    int rc = client_cancel_init(&wb->stop);
    if (rc) {
        g_free(wb);
        return rc;
    }
    wb->o = *o;
    wb->tuning = default_tuning;
    wb->log.record = saved_inherit_one(NULL, SAVED_LOG);
    pthread_mutex_init(&wb->order, NULL);
    pthread_mutex_init(&wb->lock, NULL);
    pthread_cond_init(&wb->changed, NULL);
    pthread_cond_init(&wb->log.wake, NULL);
    pthread_cond_init(&wb->workers.wake, NULL);
    pthread_cond_init(&wb->held_up.wake, NULL);
    wb->delegations = g_new0(struct write_delegation, o->shards);
    for (unsigned i = 0; i < o->shards; i++)
        wb->delegations[i].shard = (uint16_t)i;
    policy_init(wb);
    placement_init(wb);
    rc = log_start(wb);
    if (rc) {
        release(wb);
        return rc;
    }
    change_subscribe(cache_changes(o->cache), CHANGE_RECALL, delegation_on_recall, wb);
    pthread_mutex_lock(&wb->lock);
    rc = workers_add(wb);
    pthread_mutex_unlock(&wb->lock);
    if (rc == 0)
        rc = held_up_start(wb);
    if (rc)
        writeback_destroy(wb);
    else
        *ret = wb;
    return rc;
}

static bool holds_any(const struct writeback *wb)
{
    for (unsigned i = 0; i < wb->o.shards; i++)
        if (wb->delegations[i].state != DELEGATION_NONE)
            return true;
    return false;
}

void writeback_destroy(struct writeback *wb)
{
    if (!wb)
        return;
    (void)!writeback_sync(wb, &(struct writeback_caller){0}); /* the sender logs a loss */
    pthread_mutex_lock(&wb->lock);
    delegation_stop_all(wb);
    uint64_t until_ns = clock_mono_ns() + RETURN_ALL_NS;
    while (holds_any(wb) && clock_mono_ns() < until_ns)
        writeback_sleep(wb, &wb->changed, until_ns);
    wb->stopping = true;
    pthread_mutex_unlock(&wb->lock);
    client_cancel_fire(&wb->stop);
    workers_finish(wb);
    held_up_stop(wb);
    log_stop(wb);
    change_unsubscribe(cache_changes(wb->o.cache), delegation_on_recall, wb);
    release(wb);
}

/* --- statistics ------------------------------------------------------------------------------- */

const char *direct_reason_name(enum direct_reason reason)
{
    static const char *const names[] = {
        [DIRECT_KIND] = "kind",       [DIRECT_LARGE] = "large",   [DIRECT_ROOT] = "root",
        [DIRECT_SHARED] = "shared",   [DIRECT_SPARSE] = "sparse", [DIRECT_REFUSED] = "refused",
        [DIRECT_UNKNOWN] = "unknown", [DIRECT_BUSY] = "busy",     [DIRECT_JOBS] = "jobs",
    };
    static_assert(ARRAY_LEN(names) == DIRECT_REASONS, "each reason has a name");
    return names[reason];
}

void writeback_get_stats(struct writeback *wb, struct writeback_stats *ret)
{
    pthread_mutex_lock(&wb->lock);
    *ret = wb->stats;
    for (unsigned i = 0; i < wb->o.shards; i++) {
        ret->delegations += wb->delegations[i].epoch != 0;
        ret->dirty += wb->delegations[i].state == DELEGATION_DIRTY;
    }
    ret->inodes = wb->n_delegated_inodes;
    log_get_stats(wb, ret);
    pthread_mutex_unlock(&wb->lock);
}
