/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and destroys struct volume. */
#include "fs/core/core_impl.h"
#include "fs/core/disks.h"
#include "fs/saved/records.h"

#define SPACE_WAIT_NS UINT64_C(10000000000) /* longer than reclaiming and a flush take */
#define RESEND_NS     UINT64_C(600000000000)

struct volume *core_create(const struct volume_options *o, session_end_fn *on_session_end)
{
    struct volume *v = g_new0(struct volume, 1);
    struct core_state *core = g_new0(struct core_state, 1);
    core->own_cache = !o->cache;
    core->on_session_end = on_session_end;
    pthread_mutex_init(&core->session_lock, NULL);
    pthread_mutex_init(&core->refill_lock, NULL);
    core->in_doubt = g_ptr_array_new();
    core->space_wait_ns = SPACE_WAIT_NS;
    core->resend_ns = RESEND_NS;
    core->space_margin = SPACE_MARGIN;
    core->room = UINT64_MAX;
    core->refresh_wait_ns = REFRESH_WAIT_NS;
    pthread_cond_init(&core->refreshed, NULL);

    v->core = core;
    v->client = o->client;
    v->cache = o->cache ? o->cache : cache_create(VOLUME_CACHE);
    v->changes = cache_changes(v->cache);
    v->read_only = o->read_only;
    v->immutable = o->immutable;
    if (v->immutable)
        cache_lease(v->cache, SNAPSHOT_PROMISE, UINT64_MAX);
    v->recovers = o->recovers && !o->read_only;
    v->registered = o->read_only; /* nobody asks it before a file is reclaimed */
    v->near = o->near;
    v->saved = o->saved;
    pthread_mutex_init(&v->lock, NULL);
    v->orphans.inos = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
    v->orphans.scan = true;
    pthread_cond_init(&v->orphans.wake, NULL);
    return v;
}

void core_destroy(struct volume *v)
{
    saved_remove(v->core->saved_session);
    disks_destroy(v->core->disks);
    write_through_finish(v);
    if (v->core->own_cache)
        cache_destroy(v->cache);
    g_hash_table_destroy(v->orphans.inos);
    pthread_cond_destroy(&v->orphans.wake);
    pthread_cond_destroy(&v->core->refreshed);
    pthread_mutex_destroy(&v->lock);
    pthread_mutex_destroy(&v->core->session_lock);
    pthread_mutex_destroy(&v->core->refill_lock);
    g_free(v->core);
    g_free(v);
}

int core_join(struct volume *v, const struct volume_options *o, struct errmsg *msg)
{
    int rc = volume_take_inos(v, 1, &v->core->inos);
    if (rc)
        return errmsg_set(msg, rc, "take a mount number: %s", g_strerror(-rc));
    v->session = client_session(v->client);
    rc = volume_need_session(v, NULL);
    if (rc)
        return errmsg_set(msg, rc, "register the mount: %s", g_strerror(-rc));
    rc = o->writeback ? route_start(v) : 0;
    return rc ? errmsg_set(msg, rc, "start write-back: %s", g_strerror(-rc)) : 0;
}

void core_restore(struct volume *v)
{
    struct saved_number *session = saved_inherit_one(v->saved, SAVED_SESSION);
    route_restore(v);
    if (session->value != v->session)
        v->core->on_session_end(v, session->value);
    pthread_mutex_lock(&v->lock);
    v->core->saved_session = session;
    session_save(v);
    pthread_mutex_unlock(&v->lock);
}

void core_read_at(struct volume *v, const struct volume *live, uint64_t snapshot)
{
    ASSERT(v->immutable && v->core->own_cache);
    v->snapshot = snapshot;
    v->shards = live->shards;
    v->name_key = live->name_key;
}

struct client *volume_client(struct volume *v)
{
    return v->client;
}

int core_thread_start(struct core_thread *t, void *(*run)(void *), void *arg)
{
    int rc = client_cancel_init(&t->cancel);
    if (rc)
        return -err_errno(rc);
    t->started = pthread_create(&t->id, NULL, run, arg) == 0;
    if (!t->started)
        client_cancel_finish(&t->cancel);
    return t->started ? 0 : -EAGAIN;
}

void core_thread_stop(struct core_thread *t)
{
    if (!t->started)
        return;
    client_cancel_fire(&t->cancel);
    pthread_join(t->id, NULL);
    client_cancel_finish(&t->cancel);
}
