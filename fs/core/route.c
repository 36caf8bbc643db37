/* SPDX-License-Identifier: Apache-2.0 */
/* Where a transaction goes on its way to the cluster: through fs/writeback with `-o writeback`, or to the
 * volume's snapshot. */
#include "fs/core/core_impl.h"
#include "fs/core/turn.h"

#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "cluster/base/progress.h"
#include "cluster/base/proto/delegation.h"
#include "cluster/client/eviction.h"
#include "fs/coherence.h"
#include "fs/saved/resume.h"

/* A new range costs each busy delegation a request, so the first one is large enough for most work. */
#define FIRST_RANGE_MOUNTS 8
/* So long a write may keep its turn while it waits for the log or a delegation. */
#define WAIT_IN_TURN_NS UINT64_C(20000000)

int route_start(struct volume *v)
{
    struct writeback_options o = {
        .client = v->client, .cache = v->cache, .shards = v->shards, .name_key = v->name_key};
    int rc = volume_take_inos(v, FIRST_RANGE_MOUNTS, &o.inos);
    if (rc)
        return rc;
    rc = writeback_create(&o, &v->core->writeback);
    if (rc == 0)
        writeback_attach(v->core->writeback, v->saved);
    return rc ? -err_errno(rc) : 0;
}

void core_note_lost_buffer(struct volume *v)
{
    if (v->core->writeback)
        writeback_count_lost_buffer(v->core->writeback);
}

void route_log_eviction(struct volume *v)
{
    if (client_is_evicted(v->client))
        log_event(LOG_ERROR,
                  "this mount was evicted, and all changes return EIO: stop the programs that now "
                  "run elsewhere, then run: " WRITEBACK_RESUME_COMMAND " MOUNTPOINT");
}

void route_restore(struct volume *v)
{
    route_log_eviction(v);
    if (v->core->writeback)
        writeback_restore(v->core->writeback);
}

void core_leave(struct volume *v)
{
    if (v->core->writeback)
        writeback_stop_saving(v->core->writeback);
}

void core_drain(struct volume *v)
{
    writeback_destroy(TAKE(v->core->writeback));
}

/* False: a delegation has ended meanwhile. */
static bool log_change(struct volume *v, struct txn *t, struct writeback_change *change)
{
    struct write_through w;
    progress_begin_change();
    write_through_begin(v, t, &w);
    bool logged = writeback_append(v->core->writeback, change);
    if (logged)
        write_through_end(v, t, 0, &w);
    else
        write_through_cancel(v, &w);
    writeback_end(v->core->writeback, logged ? change : NULL);
    return logged;
}

/* As writeback_route, but other mounts do not wait long for this one's log. */
static int find_route(struct writeback *wb, struct txn *t, const struct writeback_caller *caller,
                      struct writeback_change *ret)
{
    if (turn_awaits(t)) {
        struct writeback_caller hasty = *caller;
        hasty.deadline_ns = clock_mono_ns() + WAIT_IN_TURN_NS;
        const int route = writeback_route(wb, t, &hasty, ret);
        if (route != -ERR_TIMEOUT)
            return route;
        turn_give_up();
    }
    const int route = writeback_route(wb, t, caller, ret);
    if (route != WRITEBACK_SEND || !t->turn.session)
        return route;
    const int rc = writeback_sync(wb, caller); /* the write that follows would wait for that */
    return rc && rc != -ERR_IO ? rc : route;   /* a lost log is that write's business */
}

/* Locks, mount numbers, members, and the questions and answers of reclaim (schema.h). */
static bool is_housekeeping(struct bytes key)
{
    return key.n > 3 &&
           (key.p[2] == 'L' || (key.p[2] == 'V' && key.p[3] && strchr("mwqba", key.p[3])));
}

bool volume_is_change(const struct msg_txn *m)
{
    for (uint32_t i = 0; i < m->n_writes; i++)
        if (!is_housekeeping(m->writes[i].key))
            return !delegation_write(m);
    return false;
}

static __thread bool thread_speculates;

void volume_thread_speculate(bool on)
{
    thread_speculates = on;
}

int route_begin(struct volume *v, struct txn *t, bool pipelined)
{
    t->speculative |= thread_speculates && t->m.n_writes == 0;
    if (v->snapshot) {
        t->snapshot = v->snapshot;
        t->keep = t->leased = t->speculative = false;
    }
    if (!v->core->writeback || t->snapshot)
        return ROUTE_SEND;
    struct writeback_caller caller = session_caller(v);
    /* The client refuses only what is sent. The session is read first: the log loses what an evicted one adds. */
    if (client_is_evicted(v->client) && volume_is_change(&t->m)) {
        t->undone = true;
        return -ERR_IO;
    }
    struct writeback_change change;
    int route;
    caller.pipelined |= pipelined;
    do
        route = find_route(v->core->writeback, t, &caller, &change);
    while (route == WRITEBACK_LOG && !log_change(v, t, &change));
    if (route == WRITEBACK_SEND)
        return ROUTE_SEND;
    t->undone = true;
    return route < 0 ? route : -(int)t->reply.status;
}

void route_end(struct volume *v, const struct txn *t, int rc)
{
    if (v->core->writeback && !t->snapshot)
        writeback_sent(v->core->writeback, t, rc);
}

void route_settle(struct volume *v)
{
    if (v->core->writeback)
        writeback_settle(v->core->writeback);
}

int route_new_ino(struct volume *v, fs_ino parent, bool near, fs_ino *ret)
{
    if (!v->core->writeback || turn_is_held()) { /* other mounts must not wait for a delegation */
        *ret = 0;
        return 0;
    }
    const struct writeback_caller caller = session_caller(v);
    int rc = writeback_new_ino(v->core->writeback, &caller, parent, near, ret);
    return rc < 0 ? -err_errno(rc) : rc;
}

int route_refill_inos(struct volume *v)
{
    if (!v->core->writeback)
        return 0;
    struct ino_range inos = writeback_get_inos(v->core->writeback);
    if (!ino_range_is_empty(&inos))
        return 0;
    int rc = volume_take_inos(v, ino_range_next_size(&inos), &inos);
    if (rc == 0)
        writeback_set_inos(v->core->writeback, inos);
    return rc;
}

int volume_sync(struct volume *v)
{
    if (!v->core->writeback)
        return 0;
    turn_give_up();
    const struct writeback_caller caller = session_caller(v);
    int rc = writeback_sync(v->core->writeback, &caller);
    return rc ? -err_errno(rc) : 0;
}

int volume_check_loss(struct volume *v)
{
    const bool lost = v->core->writeback && writeback_is_lost(v->core->writeback);
    return lost || client_is_evicted(v->client) ? -EIO : 0;
}

int volume_resume(struct volume *v)
{
    const uint64_t session = volume_session(v);
    int rc = client_lift_eviction(v->client);
    if (rc == -ERR_NO_SESSION) {
        rc = volume_outcome(v, rc, session);
        return volume_session(v) != session ? -EAGAIN : rc;
    }
    if (rc == 0 && v->core->writeback) {
        const struct writeback_caller caller = session_caller(v);
        rc = writeback_resume(v->core->writeback, &caller);
    }
    return rc ? -err_errno(rc) : 0;
}

bool volume_has_log(const struct volume *v)
{
    return v->core->writeback != NULL;
}

bool volume_has_logged(struct volume *v, fs_ino ino)
{
    return v->core->writeback && writeback_has_logged(v->core->writeback, ino);
}

bool volume_get_writeback(struct volume *v, struct writeback_stats *ret)
{
    if (v->core->writeback)
        writeback_get_stats(v->core->writeback, ret);
    return v->core->writeback != NULL;
}
