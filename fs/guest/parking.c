/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The old node's part in moving locks and unlinked files (resume.c has the next node's).
 *
 * GUEST_PARK ends a mount like GUEST_LEAVE, but keeps its state until the next node has fetched it and holds the files
 * too. So they are never without a holder. The guest carries only a ticket from one node to the other.
 *
 * The guest takes a working handle as proof of its locks. So a file moves with all its handles and locks, or not at all.
 */
#include <inttypes.h>
#include "cluster/base/clock.h"
#include "cluster/base/level.h"
#include "cluster/base/log.h"
#include "fs/data/data.h"
#include "fs/guest/impl.h"

struct parked {
    struct guest *guest; /* a reference; it has ended, and no request can find it */
    uint64_t ticket, session, expires_ns;
    GArray *files; /* fs_ino, ascending */
    enum { WAITING, FETCHED, CONFIRMED } stage;
};

/* --- the list of parked mounts --- */

/* With the lock held, as the next two. */
static struct parked *find(const struct guests *all, uint64_t key, uint64_t ticket)
{
    for (guint i = 0; i < all->parked->len; i++) {
        struct parked *p = all->parked->pdata[i];
        if (p->ticket == ticket && p->guest->key == key)
            return p;
    }
    return NULL;
}

struct guest *parking_guest_at(const struct guests *all, guint i)
{
    return i < all->parked->len ? ((struct parked *)all->parked->pdata[i])->guest : NULL;
}

static struct parked *take_earlier(struct guests *all, const struct guest *g)
{
    const struct guest *other;

    for (guint i = 0; (other = parking_guest_at(all, i)); i++)
        if (other->key == g->key && other->mount == g->mount)
            return g_ptr_array_steal_index_fast(all->parked, i);
    return NULL;
}

/* p is not listed any more, or NULL. */
static void drop(struct parked *p, const char *why)
{
    if (!p)
        return;
    const struct guest_peers *peers = &p->guest->all->peers;
    const uint64_t key = p->guest->key, mount = p->guest->mount;

    if (p->stage != CONFIRMED)
        log_limited(LOG_WARN, "guest parking dropped",
                    "a guest loses its locked and unlinked files directory=\"%s\" files=%u "
                    "why=\"%s\"",
                    p->guest->rights.directory, p->files->len, why);
    guest_unref(p->guest);
    g_array_unref(p->files);
    g_free(p);
    if (peers->dropped)
        peers->dropped(peers->ctx, key, mount);
}

static struct parked *take_due(struct guests *all, uint64_t now_ns)
{
    struct parked *due = NULL;

    pthread_mutex_lock(&all->lock);
    for (guint i = 0; !due && i < all->parked->len; i++) {
        const struct parked *p = all->parked->pdata[i];
        if (p->stage == CONFIRMED || p->expires_ns <= now_ns)
            due = g_ptr_array_steal_index_fast(all->parked, i);
    }
    pthread_mutex_unlock(&all->lock);
    return due;
}

void parking_tick(struct guests *all, uint64_t now_ns)
{
    for (struct parked *p; (p = take_due(all, now_ns));)
        drop(p, all->closing ? "this node stops before another has taken them over"
                             : "no node has taken them over in time");
}

void parking_cancel(struct guests *all, uint64_t key, uint64_t ticket)
{
    pthread_mutex_lock(&all->lock);
    struct parked *p = find(all, key, ticket);
    (void)g_ptr_array_remove_fast(all->parked, p);
    pthread_mutex_unlock(&all->lock);
    drop(p, "it has found no other node");
}

unsigned guests_count_parked(struct guests *all)
{
    pthread_mutex_lock(&all->lock);
    const unsigned n = all->parked->len;
    pthread_mutex_unlock(&all->lock);
    return n;
}

void guests_note_end(struct guests *all, uint64_t end_ns)
{
    all->end_ns = end_ns;
}

bool guests_can_park(const struct guests *all)
{
    return all->peers.ask && client_level(all->volume->client) >= LEVEL_11;
}

/* --- GUEST_PARK --- */

static gint by_file(gconstpointer a, gconstpointer b)
{
    const fs_ino x = (*(struct handle *const *)a)->ino, y = (*(struct handle *const *)b)->ino;

    return (x > y) - (x < y);
}

static GPtrArray *handles_by_file(struct guest *g)
{
    GPtrArray *handles = handles_list(g);

    g_ptr_array_sort(handles, by_file);
    return handles;
}

/* Of handles_by_file: how many from this index on belong to one file. */
static guint count_of_file(const GPtrArray *handles, guint first)
{
    guint end = first + 1;

    while (end < handles->len && by_file(&handles->pdata[first], &handles->pdata[end]) == 0)
        end++;
    return end - first;
}

/* Whether GUEST_REOPEN would not do for this file. */
static bool needs_parking(struct op *r, const struct handle *h)
{
    struct volume_attr a;

    return h->file && (locks_held(r->guest, h->ino) ||
                       (volume_getattr(r->volume, h->ino, &a) == 0 && a.nlink == 0));
}

/* Returns why the file cannot move, or NULL. The next node could not tell where an unlinked one was. */
static const char *obstacle(struct op *r, fs_ino ino)
{
    fs_ino found;

    if (locks_lost(r->guest, ino))
        return "its locks have ended with the node's session";
    r->searched = 0;
    const int rc = inode_find(r, ino, &found);
    if (rc)
        return rc == -ESTALE ? "it has left the guest's directory" : "it cannot be read";
    return links_allow_handover(r->guest, ino) ? NULL : "its other links were not found";
}

/* Makes the writes that handover_list and the claim would make, one after another. The handle keeps an error. */
static void prepare(struct op *r, void *handles, unsigned i)
{
    struct handle *h = ((GPtrArray *)handles)->pdata[i];

    pthread_mutex_lock(&r->guest->all->lock);
    const bool has_failed = h->error != 0;
    pthread_mutex_unlock(&r->guest->all->lock);
    if (h->file && !has_failed && handle_sync(r, h) == 0 && locks_held(r->guest, h->ino))
        locks_prepare_handover(r->volume, h->ino);
}

/* Answers with the list of GUEST_LEAVE, and closes what GUEST_REOPEN can open. Returns the files that can move. Others
 * may have locks, which must stay until the mount's changes have landed. */
static GArray *choose_files(struct op *r)
{
    g_autoptr(GPtrArray) handles = handles_by_file(r->guest);
    GArray *files = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    unsigned ranges = 0;
    unsigned reserved = locks_count_files(r->guest); /* places, for the locked files to come */

    op_spread(r, handles->len, prepare, handles);
    for (guint i = 0, n; i < handles->len; i += n) {
        struct handle **of_file = (struct handle **)&handles->pdata[i];
        const fs_ino ino = of_file[0]->ino;
        bool is_stored = true;
        n = count_of_file(handles, i);
        for (guint k = 0; k < n; k++)
            is_stored &= handover_list(r, of_file[k]);
        if (!needs_parking(r, of_file[0])) {
            for (guint k = 0; k < n; k++)
                handle_close(r, of_file[k]->number);
            continue;
        }
        const unsigned own = locks_count_ranges(r->guest, ino);
        reserved -= own > 0 && reserved > 0;
        const bool fits = files->len + (own ? 0 : reserved) < PARKED_FILES_MAX &&
                          ranges + own <= PARKED_RANGES_MAX;
        const char *why = !is_stored ? "it has lost writes or locks"
                          : !fits    ? "the guest has too many such files or locks"
                                     : obstacle(r, ino);
        if (why) {
            move_log_loss(r->guest, ino, why);
        } else {
            g_array_append_val(files, ino);
            ranges += own;
        }
    }
    return files;
}

void move_log_loss(const struct guest *g, fs_ino ino, const char *why)
{
    log_limited(LOG_WARN, "guest file stays",
                "a guest loses a locked or unlinked file directory=\"%s\" inode=%" PRIu64
                " why=\"%s\"",
                g->rights.directory, ino, why);
}

/* Takes the files over. Returns the ticket; 0: the mount has ended meanwhile. A mount has one parked state at most,
 * since that needs no place of its own in the table. */
static uint64_t park(struct guest *g, GArray *files, uint64_t session)
{
    struct guests *all = g->all;
    struct parked *p = g_new(struct parked, 1), *earlier = NULL;
    struct rng fresh; /* file handles reveal the state of the shared one */

    rng_seed_os(&fresh);
    const uint64_t ticket = rng_next(&fresh) | 1;
    *p = (struct parked){g, ticket, session, clock_deadline(GUEST_PARKED_MS), files, WAITING};
    pthread_mutex_lock(&all->lock);
    const bool has_ended = g->ended;
    if (has_ended) {
        g->refs++;
    } else {
        guest_end(g); /* p gets the list's reference */
        earlier = take_earlier(all, g);
        g_ptr_array_add(all->parked, p);
    }
    pthread_mutex_unlock(&all->lock);
    drop(has_ended ? p : earlier, "it has left without them");
    return has_ended ? 0 : ticket;
}

int op_park(struct op *r)
{
    struct guest *g = r->guest;
    struct guest_parking out = {.node = g->all->peers.id};
    const size_t at = r->answer->n;

    if (!guests_can_park(g->all))
        return -ENOSYS;
    if (!r->in.leave.force && locks_held(g, 0))
        return -EBUSY;
    const uint64_t session = volume_live_session(r->volume);
    op_answer(r, &out, sizeof(out));
    g_autoptr(GArray) files = choose_files(r);
    if (files->len == 0)
        return op_destroy(r);
    out.ticket = park(g, TAKE(files), session);
    memcpy(r->answer->p + at, &out, sizeof(out));
    return 0;
}

/* --- requests of the next node --- */

/* Finds the mount at this stage, and copies it with references. -ENOENT. -EAGAIN: a request of it is still running,
 * and could change what is about to be given out. */
static int enter(const struct op *r, unsigned stage, struct parked *ret)
{
    struct guests *all = r->guest->all;

    pthread_mutex_lock(&all->lock);
    const struct parked *p = find(all, r->in.move.key, r->in.move.ticket);
    const int rc = !p || p->stage != stage ? -ENOENT : p->guest->refs > 1 ? -EAGAIN : 0;
    if (rc == 0) {
        *ret = *p;
        p->guest->refs++;
        g_array_ref(p->files);
    }
    pthread_mutex_unlock(&all->lock);
    return rc;
}

/* Ends the request that `enter` began, and returns its result. After a success the mount is at its next stage. */
static int leave(const struct op *r, const struct parked *copy, int rc)
{
    struct guests *all = r->guest->all;
    const bool has_files = volume_session(r->volume) == copy->session;

    pthread_mutex_lock(&all->lock);
    struct parked *p = find(all, r->in.move.key, r->in.move.ticket);
    rc = !p ? -ENOENT : !has_files ? -EIO : rc;
    if (rc == 0) {
        p->stage++;
        p->expires_ns = clock_deadline(GUEST_PARKED_MS);
    }
    pthread_mutex_unlock(&all->lock);
    g_array_unref(copy->files);
    guest_unref(copy->guest);
    return rc;
}

static void describe_file(struct op *r, const struct parked *p, struct handle **handles, guint n)
{
    g_autoptr(GArray) owners = g_array_new(FALSE, FALSE, sizeof(struct moved_owner));
    g_autoptr(GArray) ranges = g_array_new(FALSE, FALSE, sizeof(struct range));
    const fs_ino ino = handles[0]->ino;
    const struct location at = inode_location(p->guest, ino);

    locks_describe(p->guest, ino, owners, ranges);
    struct moved_file file = {.ino = ino,
                              .opening = inode_opening(p->guest, ino),
                              .dir = at.dir,
                              .n_handles = n,
                              .n_owners = owners->len,
                              .n_ranges = ranges->len,
                              .exported = volume_file_export(handles[0]->file)};
    g_strlcpy(file.name, at.name, sizeof(file.name));
    op_answer(r, &file, sizeof(file));
    for (guint i = 0; i < n; i++) {
        const struct moved_handle h = {.number = handles[i]->number,
                                       .flags = handover_encode_flags(handles[i]),
                                       .opener = handles[i]->opener};
        op_answer(r, &h, sizeof(h));
    }
    op_answer(r, owners->data, owners->len * sizeof(struct moved_owner));
    ranges_encode(ranges, r->answer);
}

static void describe(struct op *r, const struct parked *p)
{
    g_autoptr(GPtrArray) handles = handles_by_file(p->guest);
    const uint64_t now_ns = clock_mono_ns(), end_ns = p->guest->all->end_ns ?: UINT64_MAX;
    const uint64_t left_ms = MIN((MAX(end_ns, now_ns) - now_ns) / MS_NS, GUEST_PARKED_MS);
    const struct moved_mount head = {.session = p->session, .left_ms = (uint32_t)left_ms};
    const fs_ino *files = (const fs_ino *)(const void *)p->files->data;

    op_answer(r, &head, sizeof(head));
    for (guint i = 0, next = 0, n; i < handles->len; i += n) {
        struct handle **of_file = (struct handle **)&handles->pdata[i];
        n = count_of_file(handles, i);
        while (next < p->files->len && files[next] < of_file[0]->ino)
            next++;
        if (next < p->files->len && files[next] == of_file[0]->ino)
            describe_file(r, p, of_file, n);
    }
}

/* The next node may unlock as soon as it has the state. No change of the mount must land after that. */
int op_fetch(struct op *r)
{
    struct parked p;
    int rc = enter(r, WAITING, &p);

    if (rc)
        return rc;
    rc = locks_may_pass(p.guest) ? 0 : -EAGAIN;
    if (rc == 0)
        describe(r, &p);
    return leave(r, &p, rc);
}

/* A reclaimer may have asked the next node before that had the files, and must not hear from this one after it has
 * closed them. The next tick closes them, so that the reply waits for no unlock. */
int op_confirm(struct op *r)
{
    struct parked p;
    const int rc = enter(r, FETCHED, &p);

    if (rc)
        return rc;
    for (struct dec d = dec_of(r->data); d.n >= sizeof(fs_ino);)
        locks_disown(p.guest, dec_u64(&d));
    return leave(r, &p, volume_confirm_handover(r->volume, p.session, p.expires_ns));
}
