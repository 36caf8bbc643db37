/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/activity/activity.h"

#include <pthread.h>
#include "cluster/activity/backlog.h"
#include "cluster/activity/tally.h"
#include "cluster/base/clock.h"

struct activity {
    pthread_mutex_t lock; /* guards these two */
    struct tally *tally;
    struct backlog *backlog;

    activity_send_fn *send;
    void *ctx;
    uint64_t reported_ms;
    struct msg_activity_report unsent; /* has no rows */
    struct arena arena;                /* of its records */
};

struct activity *activity_create(activity_send_fn *send, void *ctx)
{
    struct activity *a = g_new0(struct activity, 1);
    pthread_mutex_init(&a->lock, NULL);
    a->tally = tally_create();
    a->backlog = backlog_create();
    a->send = send;
    a->ctx = ctx;
    a->reported_ms = clock_mono_ms();
    a->unsent.reporter = (uint64_t)g_random_int() << 32 | g_random_int();
    return a;
}

void activity_destroy(struct activity *a)
{
    if (!a)
        return;
    arena_finish(&a->arena);
    backlog_destroy(a->backlog);
    tally_destroy(a->tally);
    pthread_mutex_destroy(&a->lock);
    g_free(a);
}

void activity_count(struct activity *a, struct activity_row add)
{
    if (!a)
        return;
    add.command.n = MIN(add.command.n, ACTIVITY_COMMAND_MAX);
    pthread_mutex_lock(&a->lock);
    tally_add(a->tally, &add);
    pthread_mutex_unlock(&a->lock);
}

void activity_record(struct activity *a, struct removed_name r)
{
    if (!a)
        return;
    r.command.n = MIN(r.command.n, ACTIVITY_COMMAND_MAX);
    r.time = clock_boot_ns();
    pthread_mutex_lock(&a->lock);
    backlog_add(a->backlog, &r);
    pthread_mutex_unlock(&a->lock);
}

bool activity_is_due(const struct activity *a)
{
    return clock_mono_ms() - a->reported_ms >= ACTIVITY_INTERVAL_MS;
}

/* False: there was nothing to send, or that has failed. */
static bool send_next(struct activity *a, const char *name, bool flush)
{
    struct arena rows CLEANUP(arena_finish) = {0};
    const uint64_t elapsed_ms = clock_mono_ms() - a->reported_ms;

    pthread_mutex_lock(&a->lock);
    a->unsent.now = clock_boot_ns();
    if (a->unsent.n_removed == 0)
        backlog_take(a->backlog, a->unsent.now, flush, &a->arena, &a->unsent);
    struct msg_activity_report m = a->unsent;
    if (!flush) {
        tally_take(a->tally, &rows, &m);
        a->reported_ms += elapsed_ms;
    }
    pthread_mutex_unlock(&a->lock);
    m.name = bytes_of(name, strnlen(name, ACTIVITY_NAME_MAX));
    m.interval_ms = (uint32_t)MIN(elapsed_ms, UINT32_MAX);
    if ((m.n_rows == 0 && m.n_removed == 0) || a->send(a->ctx, &m) < 0)
        return false;
    a->unsent.n_removed = 0;
    arena_reset(&a->arena);
    return true;
}

void activity_report(struct activity *a, const char *name)
{
    (void)send_next(a, name, false);
}

void activity_flush(struct activity *a, const char *name)
{
    while (send_next(a, name, true))
        ;
}
