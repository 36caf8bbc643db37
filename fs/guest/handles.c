/* SPDX-License-Identifier: Apache-2.0 */
/* The open files and directories of a mount. */
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "fs/data/data.h"
#include "fs/guest/impl.h"

/* The last reference closes the file. */
void handle_unref(struct handle *h)
{
    struct guest *g = h->guest;

    pthread_mutex_lock(&g->all->lock);
    bool last = --h->refs == 0;
    if (last) {
        inode_closed(g, h->ino);
        g->all->handles--;
    }
    pthread_mutex_unlock(&g->all->lock);
    if (!last)
        return;
    if (h->file)
        stamps_close(g->all->stamps, h->ino);
    volume_file_close(h->file);
    g_free(h);
}

void handles_init(struct guest *g)
{
    g->handles = g_hash_table_new(g_int64_hash, g_int64_equal);
    g->last_handle = rng_next(&g->all->rng) >> 1;
}

void handles_free(struct guest *g)
{
    GList *all = g_hash_table_get_values(g->handles);

    g_hash_table_unref(g->handles);
    for (GList *at = all; at; at = at->next)
        handle_unref(at->data);
    g_list_free(all);
}

/* With the lock held. One user of a workstation must not keep the others from logging in. */
static bool has_used_share(const struct op *r)
{
    GHashTableIter all;
    gpointer h;
    unsigned own = g_hash_table_size(r->guest->handles); /* at most */

    if (!op_from_workstation(r))
        return false;
    g_hash_table_iter_init(&all, r->guest->handles);
    while (own >= HANDLES_OF_USER && g_hash_table_iter_next(&all, NULL, &h))
        own -= ((const struct handle *)h)->opener.uid != r->who.uid;
    return own >= HANDLES_OF_USER;
}

/* With the lock held. A guest can create any number of mounts, so those of one certificate share a limit. */
static unsigned count_of_certificate(const struct guest *g)
{
    const struct guests *all = g->all;
    unsigned same = 0;

    for (guint i = 0; i < all->mounts->len; i++) {
        const struct guest *other = all->mounts->pdata[i];
        same += other->key == g->key ? g_hash_table_size(other->handles) : 0;
    }
    const struct guest *parked;
    for (guint i = 0; (parked = parking_guest_at(all, i)); i++)
        same += parked->key == g->key ? g_hash_table_size(parked->handles) : 0;
    return same;
}

/* With the lock held. Returns whose handles are all taken, or NULL. A file that was open on another node would be lost, so
 * it may exceed the shared limits. */
static const char *exhausted_limit(const struct op *r, bool was_open)
{
    const struct guest *g = r->guest;
    const unsigned factor = was_open ? 2 : 1, same = count_of_certificate(g);
    const struct guests *all = g->all;

    if (g_hash_table_size(g->handles) >= HANDLES_MAX)
        return "mount";
    if (!was_open && has_used_share(r))
        return "user";
    if (same >= factor * HANDLES_OF_KEY)
        return "certificate";
    return all->handles >= factor * HANDLES_ALL ? "node" : NULL;
}

static int refuse_handle(const struct op *r, const char *limit)
{
    const struct guest_observer *o = r->observer;
    g_autofree char *from = o && o->origin ? o->origin(o->ctx) : NULL;

    log_limited(LOG_WARN, "guest open files",
                "too many open files of guests limit=%s uid=%u from=\"%s\" directory=\"%s\": more "
                "get ENFILE",
                limit, r->head.uid, from ?: "", r->rights->directory);
    return -ENFILE;
}

int handle_may_add(struct op *r)
{
    pthread_mutex_lock(&r->guest->all->lock);
    const char *limit = exhausted_limit(r, false);
    pthread_mutex_unlock(&r->guest->all->lock);
    return limit ? refuse_handle(r, limit) : 0;
}

static uint64_t next_number(struct guest *g)
{
    do
        g->last_handle++;
    while (g_hash_table_contains(g->handles, &g->last_handle));
    return g->last_handle;
}

int handle_add(struct op *r, fs_ino ino, int flags, struct volume_file *file, uint64_t *number)
{
    struct guest *g = r->guest;
    struct guests *all = g->all;

    if (file)
        stamps_open(all->stamps, ino);
    pthread_mutex_lock(&all->lock);
    const char *limit = exhausted_limit(r, *number != 0);
    int rc = limit ? -ENFILE : g_hash_table_contains(g->handles, number) ? -EEXIST : 0;
    if (rc == 0) {
        struct handle *h = g_new0(struct handle, 1);
        *h = (struct handle){.guest = g,
                             .number = *number ? *number : next_number(g),
                             .refs = 1,
                             .ino = ino,
                             .flags = flags,
                             .opener = {r->who.uid, r->who.gid},
                             .file = file};
        g_hash_table_insert(g->handles, &h->number, h);
        all->handles++;
        inode_opened(g, ino);
        *number = h->number;
    }
    pthread_mutex_unlock(&all->lock);
    if (rc && file) {
        stamps_close(all->stamps, ino);
        volume_file_close(file);
    }
    return limit ? refuse_handle(r, limit) : rc;
}

bool handles_are_plentiful(const struct op *r)
{
    const struct guest *g = r->guest;

    pthread_mutex_lock(&g->all->lock);
    const bool are = g_hash_table_size(g->handles) < HANDLES_MAX / 2 &&
                     count_of_certificate(g) < HANDLES_OF_KEY / 2 &&
                     g->all->handles < HANDLES_ALL / 2;
    pthread_mutex_unlock(&g->all->lock);
    return are;
}

static void set_ahead_ns(struct guest *g, uint64_t number, uint64_t ahead_ns)
{
    pthread_mutex_lock(&g->all->lock);
    struct handle *h = g_hash_table_lookup(g->handles, &number);
    if (h)
        h->ahead_ns = ahead_ns;
    pthread_mutex_unlock(&g->all->lock);
}

int handle_add_ahead(struct op *r, fs_ino ino, struct volume_file *file, uint64_t *number)
{
    const int rc = handle_add(r, ino, O_RDONLY, file, number);

    if (rc == 0)
        set_ahead_ns(r->guest, *number, clock_mono_ns());
    return rc;
}

void handle_claim(struct guest *g, uint64_t number)
{
    set_ahead_ns(g, number, 0);
}

void handles_close_unclaimed(struct op *r, uint64_t now_ns)
{
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    struct guest *g = r->guest;
    GHashTableIter all;
    gpointer handle;

    pthread_mutex_lock(&g->all->lock);
    g_hash_table_iter_init(&all, g->handles);
    while (g_hash_table_iter_next(&all, NULL, &handle)) {
        const struct handle *h = handle;
        if (h->ahead_ns &&
            MAX(h->ahead_ns, inode_polled_ns(g, h->ino)) + GUEST_SILENCE_MS * MS_NS <= now_ns)
            g_array_append_val(due, h->number);
    }
    pthread_mutex_unlock(&g->all->lock);
    for (guint i = 0; i < due->len; i++)
        handle_close(r, g_array_index(due, uint64_t, i));
}

static void unref_listed(gpointer h)
{
    handle_unref(h);
}

GPtrArray *handles_list(struct guest *g)
{
    GPtrArray *list = g_ptr_array_new_with_free_func(unref_listed);
    GHashTableIter all;
    gpointer h;

    pthread_mutex_lock(&g->all->lock);
    g_hash_table_iter_init(&all, g->handles);
    while (g_hash_table_iter_next(&all, NULL, &h)) {
        ((struct handle *)h)->refs++;
        g_ptr_array_add(list, h);
    }
    pthread_mutex_unlock(&g->all->lock);
    return list;
}

static bool allows(const struct handle *h, int access)
{
    int mode = h->flags & O_ACCMODE;

    return access == O_PATH || (access == O_RDONLY ? mode != O_WRONLY : mode != O_RDONLY);
}

bool handles_can_write(struct guest *g, fs_ino ino)
{
    GHashTableIter all;
    gpointer h;
    bool can = false;

    pthread_mutex_lock(&g->all->lock);
    g_hash_table_iter_init(&all, g->handles);
    while (!can && g_hash_table_iter_next(&all, NULL, &h))
        can = ((const struct handle *)h)->ino == ino && allows(h, O_WRONLY);
    pthread_mutex_unlock(&g->all->lock);
    return can;
}

int handle_find(struct op *r, uint64_t number, int access, struct handle **ret)
{
    struct guest *g = r->guest;
    int rc = 0;

    if (locks_lost(g, r->ino))
        return -EIO;
    pthread_mutex_lock(&g->all->lock);
    struct handle *h = g_hash_table_lookup(g->handles, &number);
    if (!h || h->ino != r->ino)
        rc = -EIO;
    else if (!allows(h, access))
        rc = -EBADF;
    if (rc == 0) {
        h->refs++;
        h->ahead_ns = 0;
        *ret = h;
    }
    pthread_mutex_unlock(&g->all->lock);
    return rc;
}

/* The mount probes its locks when it binds again, and then fences their processes. The handle must be gone by then,
 * and no state may pass the loss off as an unlock, although requests still refer to the handle. */
void handle_revoke(struct op *r, struct handle *h)
{
    struct guest *g = r->guest;

    pthread_mutex_lock(&g->all->lock);
    const bool was_open = g_hash_table_lookup(g->handles, &h->number) == h &&
                          g_hash_table_remove(g->handles, &h->number);
    const bool loses_locks = was_open && g_hash_table_contains(g->held, &h->ino);
    const uint64_t ticket = g->binding.ticket;
    if (loses_locks) {
        g->epoch = 0;
        inode_renew_opening(g, h->ino);
    }
    pthread_mutex_unlock(&g->all->lock);
    if (!was_open)
        return;
    if (loses_locks && data_settle(r->volume, ticket, true) < 0) /* they may guard other files */
        log_limited(LOG_WARN, "lock revoked",
                    "a locked file has left a guest's subtree: writes under its lock may be late");
    locks_released(r, h);
    handle_unref(h);
}

void handle_close(struct op *r, uint64_t number)
{
    struct guest *g = r->guest;

    pthread_mutex_lock(&g->all->lock);
    struct handle *h = g_hash_table_lookup(g->handles, &number);
    if (h)
        g_hash_table_remove(g->handles, &number);
    pthread_mutex_unlock(&g->all->lock);
    if (!h)
        return;
    locks_released(r, h);
    handle_unref(h);
}
