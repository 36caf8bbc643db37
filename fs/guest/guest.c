/* SPDX-License-Identifier: Apache-2.0 */
/* The table of guest mounts, and the dispatch of their requests. */
#include <poll.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "cluster/base/thread.h"
#include "fs/guest/impl.h"

#define CANCEL_POLL_MS 50
#define VISIT_MS       15000 /* a mount checks the node that it uses three times as often */

static void on_evict(void *ctx, const fs_ino *inos, size_t n)
{
    struct guests *all = ctx;

    pthread_mutex_lock(&all->lock);
    for (guint i = 0; i < all->mounts->len; i++)
        for (size_t k = 0; k < n; k++)
            inode_evict(all->mounts->pdata[i], inos[k]);
    pthread_mutex_unlock(&all->lock);
}

int guests_create(struct volume *volume, struct guests **ret)
{
    struct guests *g = g_new0(struct guests, 1);

    g->volume = volume;
    pthread_mutex_init(&g->lock, NULL);
    pthread_cond_init(&g->op_ended, NULL);
    g->mounts = g_ptr_array_new();
    g->parked = g_ptr_array_new();
    g->running = g_ptr_array_new();
    rng_seed_os(&g->rng);
    g->leases = lease_table_create(volume);
    g->tags = content_tags_create(volume);
    g->stamps = stamps_create(volume);
    volume_on_evict(volume, on_evict, g);
    *ret = g;
    return 0;
}

void guests_set_peers(struct guests *all, const struct guest_peers *peers)
{
    all->peers = *peers;
}

/* --- mounts ------------------------------------------------------------------------------------- */

static struct guest *guest_create(struct guests *all, uint64_t key, uint64_t mount,
                                  const struct guest_rights *rights)
{
    struct guest *g = g_new0(struct guest, 1);

    g->all = all;
    g->key = key;
    g->mount = mount;
    g->id = rng_next(&all->rng) | 1;
    g->refs = 1;
    g->rights = *rights;
    g->rights.directory = g_strdup(rights->directory);
    g->owners = (struct siphash_key){rng_next(&all->rng), rng_next(&all->rng)};
    lease_holder_init(&g->holder, all->leases);
    inodes_init(g);
    handles_init(g);
    lockers_init(g);
    g_ptr_array_add(all->mounts, g);
    return g;
}

/* With the lock held, as the next two. */
static struct guest *find_guest(struct guests *all, uint64_t key, uint64_t mount)
{
    for (guint i = 0; i < all->mounts->len; i++) {
        struct guest *g = all->mounts->pdata[i];
        if (g->key == key && g->mount == mount)
            return g;
    }
    return NULL;
}

/* Returns whose places are all taken, or NULL. A parked mount keeps its place, and can come back to it. coming: the
 * number of a mount that asks for one, or NULL. */
static const char *exhausted_limit(struct guests *all, uint64_t key, const uint64_t *coming)
{
    unsigned same = 0, total = all->mounts->len;
    const struct guest *g;

    for (guint i = 0; i < all->mounts->len; i++)
        same += ((const struct guest *)all->mounts->pdata[i])->key == key;
    for (guint i = 0; (g = parking_guest_at(all, i)); i++) {
        if ((coming && g->key == key && g->mount == *coming) || find_guest(all, g->key, g->mount))
            continue;
        same += g->key == key;
        total++;
    }
    return same >= GUESTS_MAX_OF_KEY ? "certificate" : total >= GUESTS_MAX ? "node" : NULL;
}

void guest_end(struct guest *g)
{
    g->ended = true;
    g_ptr_array_remove_fast(g->all->mounts, g);
    for (guint i = 0; i < g->all->running->len; i++) {
        struct op *r = g->all->running->pdata[i];
        if (r->guest == g && r->cancels)
            client_cancel_fire(&r->cancel);
    }
}

/* Finds a mount, notes that it is alive and takes a reference. make: the rights for a new one;
 * NULL: do not create it. */
static int enter(struct guests *all, uint64_t key, uint64_t mount, const struct guest_rights *make,
                 struct guest **ret)
{
    pthread_mutex_lock(&all->lock);
    struct guest *g = find_guest(all, key, mount);
    const char *limit = !g && make ? exhausted_limit(all, key, &mount) : NULL;
    if (!g && make && !limit)
        g = guest_create(all, key, mount, make);
    if (g) {
        g->heard_ns = clock_mono_ns();
        g->refs++;
        *ret = g;
    }
    pthread_mutex_unlock(&all->lock);
    if (limit)
        log_limited(LOG_WARN, "guest mounts",
                    "too many guests limit=%s directory=\"%s\": a node serves %d of one "
                    "certificate and %d in all; more must use another node",
                    limit, make->directory, GUESTS_MAX_OF_KEY, GUESTS_MAX);
    return g ? 0 : limit ? -EUSERS : -ENOENT;
}

/* --- requests ----------------------------------------------------------------------------------- */

void op_begin(struct op *r)
{
    struct guests *all = r->guest->all;

    r->volume = all->volume;
    r->since = volume_ref_begin(r->volume);
    r->cancels = client_cancel_init(&r->cancel) == 0; /* else out of descriptors */
    if (r->cancels)
        volume_thread_cancel(&r->cancel);
    pthread_mutex_lock(&all->lock);
    g_ptr_array_add(all->running, r);
    r->guest->has_stayed |= r->kind && !guest_checks_root(&r->head);
    /* The mount may have ended since the request arrived, and then nothing would cancel a wait for
     * a lock. With refs 0 this is the final cleanup, which must run. */
    if (r->cancels && (all->cancelled || (r->guest->ended && r->guest->refs > 0)))
        client_cancel_fire(&r->cancel);
    pthread_mutex_unlock(&all->lock);
}

bool op_is_cancelled(const struct op *r)
{
    struct pollfd p = {.fd = r->cancel.fd, .events = POLLIN};

    return r->cancels && poll(&p, 1, 0) > 0;
}

int op_await_others(struct op *r)
{
    struct guests *all = r->guest->all;

    all->fenced++;
    cond_wait_until(&all->op_ended, &all->lock, clock_deadline(CANCEL_POLL_MS));
    all->fenced--;
    return op_is_cancelled(r) ? -EINTR : 0;
}

void op_end(struct op *r)
{
    struct guests *all = r->guest->all;

    pthread_mutex_lock(&all->lock);
    g_ptr_array_remove_fast(all->running, r);
    if (all->fenced)
        pthread_cond_broadcast(&all->op_ended);
    pthread_mutex_unlock(&all->lock);
    volume_thread_cancel(NULL);
    if (r->cancels)
        client_cancel_finish(&r->cancel);
}

/* Keeps an ended mount until the next tick. False: the volume is about to be closed, and the mount's locks end with its session. */
static bool linger(struct guest *g)
{
    pthread_mutex_lock(&g->all->lock);
    const bool lingers = !g->all->closing;
    if (lingers) {
        g->refs = 1;
        g->all->lingering = g_slist_prepend(g->all->lingering, g);
    }
    pthread_mutex_unlock(&g->all->lock);
    return lingers;
}

/* The last reference to an ended mount closes its files and releases its locks. */
void guest_unref(struct guest *g)
{
    struct guests *all = g->all;

    pthread_mutex_lock(&all->lock);
    bool last = --g->refs == 0;
    pthread_mutex_unlock(&all->lock);
    if (!last)
        return;
    struct op r = {.guest = g};
    op_begin(&r); /* so that a stopping node does not wait for an unreachable group */
    const bool has_unlocked = locks_release_all(&r);
    op_end(&r);
    if (!has_unlocked && linger(g))
        return;
    op_begin(&r);
    lockers_free(&r);
    handles_free(g);
    inodes_free(g);
    op_end(&r);
    g_free(g->renames);
    g_free((char *)g->rights.directory);
    g_free(g);
}

static int find_inode(struct op *r)
{
    const uint64_t nodeid = r->head.nodeid;
    const unsigned flags = r->kind->flags;

    if (flags & OP_NO_INODE)
        return 0;
    if (flags & OP_FLUSHES) { /* handle_find compares it with the handle's */
        r->ino = nodeid;
        return 0;
    }
    if ((flags & OP_HANDLE) && nodeid != FUSE_ROOT_ID && !inode_is_open(r->guest, nodeid))
        return -EIO;
    int rc = inode_find(r, nodeid, &r->ino);
    /* The C library would take ENOENT for the end of a directory that was only renamed. */
    if (rc == -ENOENT && nodeid == FUSE_ROOT_ID && r->head.opcode == FUSE_READDIR)
        return -EIO;
    return rc == -ESTALE && (flags & OP_HANDLE) ? -EIO : rc;
}

static int execute(struct op *r)
{
    const bool ends_leases = guest_ends_leases(r->head.opcode, &r->in);

    /* Before the fence, so that a request that overtakes this one there gets no lease. */
    if (ends_leases)
        lease_holder_begin_change(&r->guest->holder, guest_generation(&r->head));
    int rc = fence_pass(r);
    if (rc == 0)
        rc = find_inode(r);
    if (rc == 0 && (r->kind->flags & OP_CHANGES) && r->rights->read_only)
        rc = -EROFS;
    if (rc == 0 && guest_opens_file(r->head.opcode) && guest_has_effect(r->head.opcode, &r->in))
        rc = handle_may_add(r);
    if (rc == 0)
        rc = binding_run(r);
    if (rc == -EINTR && ((r->kind->flags & OP_CHANGES) || r->head.opcode == FUSE_OPEN))
        r->guest->aborts++;
    if (rc == -EACCES)
        op_explain_refusal(r);
    links_end_request(r);
    if (ends_leases)
        lease_holder_end_change(&r->guest->holder);
    return rc == -EINTR && fence_has_cancelled(r) ? -GUEST_FENCED : rc;
}

static void finish_answer(struct op *r, size_t begin, int rc)
{
    struct enc *e = r->answer;
    struct fuse_out_header out = {.error = rc, .unique = r->head.unique};

    if (rc < 0 && rc != -GUEST_NOT_OWNER)
        e->n = begin + sizeof(out);
    out.len = (uint32_t)(e->n - begin);
    memcpy(e->p + begin, &out, sizeof(out));
}

void guests_serve(struct guests *all, uint64_t key, uint64_t mount,
                  const struct guest_rights *rights, struct bytes request, struct enc *answer)
{
    guests_serve_observed(all, key, mount, rights, request, NULL, answer);
}

void guests_serve_observed(struct guests *all, uint64_t key, uint64_t mount,
                           const struct guest_rights *rights, struct bytes request,
                           const struct guest_observer *observer, struct enc *answer)
{
    const size_t begin = answer->n;
    struct op r = {.rights = rights, .observer = observer, .answer = answer};
    struct guest *g = NULL;

    if (request.n == 0) {
        if (enter(all, key, mount, NULL, &g) == 0)
            guest_unref(g);
        return;
    }
    memset(enc_room(answer, sizeof(struct fuse_out_header)), 0, sizeof(struct fuse_out_header));
    int rc = op_parse(&r, request);
    bool silent = r.kind && (r.kind->flags & OP_SILENT);
    if (rc == 0 && (r.kind->flags & OP_NODES_ONLY))
        rc = -ENOSYS;
    if (rc == 0 && r.head.opcode == GUEST_UNPARK) /* it needs no place in the table */
        parking_cancel(all, key, r.in.parking.ticket);
    else if (rc == 0)
        rc = enter(all, key, mount, silent ? NULL : rights, &g);
    if (g) {
        r.guest = g;
        op_act_as(&r, (struct guest_user){r.head.uid, r.head.gid});
        op_begin(&r);
        rc = execute(&r);
        op_end(&r);
    }
    finish_answer(&r, begin, rc);
    if (r.guest) {
        observe_call(&r, rc, answer->n - begin - sizeof(struct fuse_out_header));
        file_state_append(&r, begin);
        guest_unref(r.guest);
    }
    if (silent)
        answer->n = begin;
}

void guests_serve_forwarded(struct guests *all, struct bytes request, struct enc *answer)
{
    const size_t begin = answer->n;
    struct guest unlisted = {.all = all, .rights = {.directory = "/", .read_only = true}};
    struct op r = {.guest = &unlisted, .rights = &unlisted.rights, .answer = answer};

    (void)enc_room(answer, sizeof(struct fuse_out_header));
    int rc = op_parse(&r, request);
    if (rc == 0 && !(r.kind->flags & OP_FORWARDED))
        rc = -ENOSYS;
    if (rc == 0) {
        op_begin(&r);
        rc = r.kind->run(&r);
        op_end(&r);
    }
    finish_answer(&r, begin, rc);
}

void guests_take_evictions(struct guests *all, uint64_t key, uint64_t mount, struct enc *ret)
{
    pthread_mutex_lock(&all->lock);
    struct guest *g = find_guest(all, key, mount);
    if (g)
        inodes_take_evictions(g, ret);
    pthread_mutex_unlock(&all->lock);
}

void guests_note_parking(struct guests *all, uint64_t key, uint64_t mount, bool parks)
{
    pthread_mutex_lock(&all->lock);
    struct guest *g = find_guest(all, key, mount);
    if (g)
        g->parks = parks;
    pthread_mutex_unlock(&all->lock);
}

void op_answer(struct op *r, const void *p, size_t n)
{
    enc_raw(r->answer, p, n);
}

/* --- the end of mounts -------------------------------------------------------------------------- */

/* A mount that looks for a node takes a place on each one that it checks. Such a place holds nothing, so a full node
 * frees it early. With the lock held. */
static bool has_expired(const struct guest *g, uint64_t now_ns)
{
    const uint64_t silent_ms = now_ns > g->heard_ns ? (now_ns - g->heard_ns) / 1000000 : 0;

    return silent_ms >= GUEST_SILENCE_MS ||
           (silent_ms >= VISIT_MS && !g->has_stayed && exhausted_limit(g->all, g->key, NULL));
}

/* Unlists one mount that has expired. The caller gets the list's reference. */
static struct guest *take_silent(struct guests *all, uint64_t now_ns)
{
    struct guest *found = NULL;

    pthread_mutex_lock(&all->lock);
    for (guint i = 0; !found && i < all->mounts->len; i++) {
        struct guest *g = all->mounts->pdata[i];
        if (has_expired(g, now_ns))
            found = g;
    }
    if (found)
        guest_end(found);
    pthread_mutex_unlock(&all->lock);
    return found;
}

/* It refers to one mount at a time, because a parked mount is not given out while anything does. */
static void sweep_all(struct guests *all, uint64_t now_ns)
{
    pthread_mutex_lock(&all->lock);
    g_autoptr(GPtrArray) mounts = g_ptr_array_copy(all->mounts, NULL, NULL);
    pthread_mutex_unlock(&all->lock);
    for (guint i = 0; i < mounts->len; i++) {
        struct guest *g = mounts->pdata[i];
        pthread_mutex_lock(&all->lock);
        const bool is_listed = g_ptr_array_find(all->mounts, g, NULL);
        if (is_listed)
            g->refs++;
        pthread_mutex_unlock(&all->lock);
        if (!is_listed)
            continue;
        struct op r = {.guest = g, .rights = &g->rights};
        op_act_as(&r, (struct guest_user){0});
        op_begin(&r);
        handles_close_unclaimed(&r, now_ns);
        inodes_drop_unclaimed(g, now_ns);
        inodes_sweep(&r, now_ns);
        op_end(&r);
        guest_unref(g);
    }
}

void guests_tick(struct guests *all, uint64_t now_ns)
{
    struct guest *g;

    pthread_mutex_lock(&all->lock);
    GSList *lingering = TAKE(all->lingering);
    pthread_mutex_unlock(&all->lock);
    for (; lingering; lingering = g_slist_delete_link(lingering, lingering))
        guest_unref(lingering->data);
    parking_tick(all, now_ns);
    while ((g = take_silent(all, now_ns)))
        guest_unref(g);
    sweep_all(all, now_ns);
}

int op_destroy(struct op *r)
{
    struct guest *g = r->guest;

    pthread_mutex_lock(&g->all->lock);
    bool listed = find_guest(g->all, g->key, g->mount) == g;
    if (listed)
        guest_end(g);
    pthread_mutex_unlock(&g->all->lock);
    if (listed)
        guest_unref(g);
    return 0;
}

int op_interrupt(struct op *r)
{
    struct guests *all = r->guest->all;

    pthread_mutex_lock(&all->lock);
    for (guint i = 0; i < all->running->len; i++) {
        struct op *other = all->running->pdata[i];
        const uint64_t unique = r->in.interrupt.unique;
        const bool is_meant =
            unique == GUEST_ALL_WAITERS ? other->is_waiter : other->head.unique == unique;
        if (other->guest == r->guest && is_meant && other->cancels && other != r)
            client_cancel_fire(&other->cancel);
    }
    pthread_mutex_unlock(&all->lock);
    return 0;
}

void guests_cancel(struct guests *all)
{
    pthread_mutex_lock(&all->lock);
    all->cancelled = true;
    for (guint i = 0; i < all->running->len; i++) {
        struct op *r = all->running->pdata[i];
        if (r->cancels)
            client_cancel_fire(&r->cancel);
    }
    for (guint i = 0; i < all->mounts->len; i++)
        lock_owners_stop_waiting(((struct guest *)all->mounts->pdata[i])->lockers);
    pthread_mutex_unlock(&all->lock);
}

void guests_destroy(struct guests *all)
{
    if (!all)
        return;
    volume_on_evict(all->volume, NULL, NULL);
    all->closing = true;
    guests_tick(all, UINT64_MAX);
    ASSERT(all->mounts->len == 0 && all->running->len == 0 && all->handles == 0);
    stamps_destroy(all->stamps);
    content_tags_destroy(all->tags);
    lease_table_destroy(all->leases);
    g_ptr_array_unref(all->mounts);
    g_ptr_array_unref(all->parked);
    g_ptr_array_unref(all->running);
    pthread_cond_destroy(&all->op_ended);
    pthread_mutex_destroy(&all->lock);
    g_free(all);
}
