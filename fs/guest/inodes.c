/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The inodes that a mount has looked up, and under which names. When the table is full the oldest
 * are evicted. That is safe because the kernel caches no names, and looks up each path again. An
 * inode that it uses without a lookup, such as a working directory, is found again by subtree.c.
 *
 * Each entry holds a reference in the volume, so a file that was found by name stays usable after
 * it has lost that name.
 */
#include "cluster/base/clock.h"
#include "fs/guest/impl.h"

#define SECOND_NS  UINT64_C(1000000000)
#define SWEEP_S    3               /* an open file is checked so often, if no request does it; */
#define SWEEP_RATE 256             /* less often if that were more files of one mount in a second */
#define CALL_NS    (5 * SECOND_NS) /* from a lookup to the end of the call that needed it */

struct guest_inode {
    fs_ino ino;
    uint64_t lookups, used;
    uint64_t checked_ns, data_version; /* as of the last check that found it inside */
    uint64_t polled_ns;
    uint64_t unclaimed, claim_due_ns; /* those of the lookups that await a guest_return */
    unsigned opens;
    uint64_t opening; /* as in guest_file_state, while it is open */
    bool is_directory;
    bool outside; /* a file that left the subtree: not searched again before a lookup */
    bool removed; /* it lost its last name inside */
    bool evict;   /* the kernel is to be asked to forget it */
    fs_ino dir;   /* with `name`: its last known location */
    char *name;
};

struct location location_of(fs_ino dir, const char *name)
{
    struct location at = {.dir = name ? dir : 0};

    g_strlcpy(at.name, name ? name : "", sizeof(at.name));
    return at;
}

bool location_equal(const struct location *a, const struct location *b)
{
    return a->dir == b->dir && strcmp(a->name, b->name) == 0;
}

static void guest_inode_destroy(gpointer p)
{
    struct guest_inode *k = p;

    g_free(k->name);
    g_free(k);
}

void inodes_init(struct guest *g)
{
    g->inodes = g_hash_table_new_full(ino_hash, g_int64_equal, NULL, guest_inode_destroy);
    g->links = links_create_table();
}

/* For g_hash_table_foreach_remove. */
static gboolean drop(gpointer key UNUSED, gpointer value, gpointer guest)
{
    const struct guest *g = guest;
    const struct guest_inode *k = value;

    volume_unref(g->all->volume, k->ino, 1);
    return TRUE;
}

static gboolean drop_old(gpointer key, gpointer value, gpointer guest)
{
    const struct guest *g = guest;
    const struct guest_inode *k = value;

    return k->opens == 0 && k->used + INODES_MAX / 2 < g->lru_clock && drop(key, value, guest);
}

void inodes_free(struct guest *g)
{
    g_hash_table_foreach_remove(g->inodes, drop, g);
    g_hash_table_unref(g->inodes);
    g_hash_table_unref(g->links);
}

static struct guest_inode *find(struct guest *g, fs_ino ino)
{
    struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);

    if (k)
        k->used = ++g->lru_clock;
    return k;
}

/* A directory's name serves only for paths: subtree.c finds it by its parent. k may be NULL. */
static struct location file_location(const struct guest_inode *k)
{
    return k && !k->is_directory ? location_of(k->dir, k->name) : location_of(0, NULL);
}

static void set_location(struct guest_inode *k, const struct location *at)
{
    k->outside = false;
    k->checked_ns = clock_mono_ns();
    if (!at->dir)
        return;
    k->dir = at->dir;
    if (g_strcmp0(k->name, at->name) != 0) {
        g_free(k->name);
        k->name = g_strdup(at->name);
    }
}

/* Takes over a reference. */
static struct guest_inode *add_locked(struct guest *g, const struct volume_attr *a,
                                      const struct location *at)
{
    struct guest_inode *k = find(g, a->ino);
    if (!k) {
        if (g_hash_table_size(g->inodes) >= INODES_MAX)
            g_hash_table_foreach_remove(g->inodes, drop_old, g);
        k = g_new0(struct guest_inode, 1);
        k->ino = a->ino;
        k->used = ++g->lru_clock;
        k->is_directory = S_ISDIR(a->mode);
        g_hash_table_insert(g->inodes, &k->ino, k);
    } else {
        volume_unref(g->all->volume, a->ino, 1);
    }
    k->removed = a->nlink == 0;
    k->data_version = a->data_version;
    k->lookups++;
    if (k->opens > 0 && a->nlink > 1) {
        const struct location was = file_location(k);
        if (was.dir && !location_equal(&was, at))
            links_remember(g, k->ino, &was);
    }
    set_location(k, at);
    return k;
}

static void add(struct guest *g, const struct volume_attr *a, const struct location *at)
{
    pthread_mutex_lock(&g->all->lock);
    (void)add_locked(g, a, at);
    pthread_mutex_unlock(&g->all->lock);
}

void inode_found(struct op *r, const struct volume_attr *a)
{
    const struct location at = location_of(r->ino, r->name);

    add(r->guest, a, &at);
}

void inode_moved(struct guest *g, fs_ino ino, const struct location *to)
{
    pthread_mutex_lock(&g->all->lock);
    struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);
    if (k)
        set_location(k, to);
    pthread_mutex_unlock(&g->all->lock);
}

struct location inode_location(struct guest *g, fs_ino ino)
{
    pthread_mutex_lock(&g->all->lock);
    const struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);
    const struct location at = file_location(k);
    pthread_mutex_unlock(&g->all->lock);
    return at;
}

bool inode_prepend_path(struct guest *g, fs_ino top, fs_ino dir, struct path_builder *b)
{
    pthread_mutex_lock(&g->all->lock);
    while (dir != top) {
        struct guest_inode *k = g_hash_table_lookup(g->inodes, &dir);
        if (!k || !k->name || !path_builder_prepend(b, k->name))
            break;
        k->used = g->lru_clock; /* A long `rm -r` does not look the parents up again. */
        dir = k->dir;
    }
    pthread_mutex_unlock(&g->all->lock);
    return dir == top;
}

uint64_t inode_opening(struct guest *g, fs_ino ino)
{
    pthread_mutex_lock(&g->all->lock);
    const struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);
    const uint64_t opening = k && k->opens > 0 ? k->opening : 0;
    pthread_mutex_unlock(&g->all->lock);
    return opening;
}

bool inode_is_open(struct guest *g, fs_ino ino)
{
    return inode_opening(g, ino) != 0;
}

bool inode_has_handles(const struct guest *g, fs_ino ino)
{
    const struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);

    return k && k->opens > 0;
}

void inode_note_poll(struct guest *g, fs_ino ino)
{
    pthread_mutex_lock(&g->all->lock);
    struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);
    if (k)
        k->polled_ns = clock_mono_ns();
    pthread_mutex_unlock(&g->all->lock);
}

uint64_t inode_polled_ns(const struct guest *g, fs_ino ino)
{
    const struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);

    return k ? k->polled_ns : 0;
}

static void drop_unused(struct guest *g, struct guest_inode *k)
{
    if (k->lookups == 0 && k->opens == 0) {
        (void)drop(NULL, k, g);
        g_hash_table_remove(g->inodes, &k->ino);
    }
}

void inode_forget(struct guest *g, uint64_t nodeid, uint64_t lookups)
{
    pthread_mutex_lock(&g->all->lock);
    struct guest_inode *k = g_hash_table_lookup(g->inodes, &nodeid);
    if (k) {
        k->lookups -= MIN(k->lookups, lookups); /* some were counted at another node */
        drop_unused(g, k);
    }
    pthread_mutex_unlock(&g->all->lock);
}

void inode_opened(struct guest *g, fs_ino ino)
{
    struct guest_inode *k = find(g, ino);

    if (k && k->opens++ == 0)
        k->opening = siphash24(&g->owners, bytes_of(&k->used, sizeof(k->used))) | 1;
}

void inode_renew_opening(struct guest *g, fs_ino ino)
{
    struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);

    if (k)
        k->opening += 2; /* it stays odd, and so is never 0 */
}

void inode_closed(struct guest *g, fs_ino ino)
{
    struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);

    if (k && k->opens > 0) {
        if (--k->opens == 0)
            links_forget(g, ino);
        drop_unused(g, k);
    }
}

/* --- the lookups of walks ----------------------------------------------------------------------- */

void inode_found_ahead(struct op *r, const struct volume_attr *a)
{
    const struct location at = location_of(r->ino, r->name);
    struct guest *g = r->guest;

    pthread_mutex_lock(&g->all->lock);
    struct guest_inode *k = add_locked(g, a, &at);
    k->unclaimed++;
    k->claim_due_ns = clock_deadline(GUEST_SILENCE_MS);
    g->claims_due_ns = g->claims_due_ns ?: k->claim_due_ns;
    pthread_mutex_unlock(&g->all->lock);
}

void inode_settle_lookup(struct guest *g, fs_ino ino, bool is_claimed)
{
    pthread_mutex_lock(&g->all->lock);
    struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);
    if (k) {
        k->unclaimed -= k->unclaimed > 0;
        k->lookups -= !is_claimed && k->lookups > 0;
        drop_unused(g, k);
    }
    pthread_mutex_unlock(&g->all->lock);
}

/* With the lock held. Returns when the next lookup expires, or 0. */
static uint64_t expire_lookups(struct guest *g, uint64_t now_ns)
{
    GHashTableIter all;
    gpointer value;
    uint64_t next_ns = 0;

    g_hash_table_iter_init(&all, g->inodes);
    while (g_hash_table_iter_next(&all, NULL, &value)) {
        struct guest_inode *k = value;
        if (k->unclaimed == 0)
            continue;
        if (now_ns < k->claim_due_ns) {
            next_ns = MIN(next_ns ?: UINT64_MAX, k->claim_due_ns);
            continue;
        }
        k->lookups -= MIN(k->lookups, k->unclaimed);
        k->unclaimed = 0;
        if (k->lookups == 0 && k->opens == 0 && drop(NULL, k, g))
            g_hash_table_iter_remove(&all);
    }
    return next_ns;
}

void inodes_drop_unclaimed(struct guest *g, uint64_t now_ns)
{
    pthread_mutex_lock(&g->all->lock);
    if (g->claims_due_ns && g->claims_due_ns <= now_ns)
        g->claims_due_ns = expire_lookups(g, now_ns);
    pthread_mutex_unlock(&g->all->lock);
}

/* --- whether one may be used -------------------------------------------------------------------- */

int inode_adopt(struct op *r, fs_ino ino, const struct location *at)
{
    struct location found = *at;
    struct volume_attr a;
    int rc = subtree_check(r, ino, false, &found, &a);

    if (rc)
        return rc > 0 ? -ESTALE : rc;
    (void)volume_ref(r->volume, r->since, &a);
    add(r->guest, &a, &found);
    return 0;
}

int inode_adopt_unlinked(struct op *r, fs_ino ino)
{
    const struct location none = location_of(0, NULL);
    struct volume_attr a;
    int rc = volume_getattr(r->volume, ino, &a);

    if (rc || a.nlink > 0)
        return rc ?: -ESTALE;
    (void)volume_ref(r->volume, r->since, &a);
    add(r->guest, &a, &none);
    return 0;
}

/* An unlinked file does not record where its last name was. It may have been moved out, written
 * there and then removed. That is impossible if it has not changed, and very unlikely if it was
 * inside a moment ago. */
static bool was_removed_inside(const struct guest_inode *k, const struct volume_attr *a)
{
    return k->removed || k->is_directory || k->opens > 0 || k->data_version == a->data_version ||
           clock_mono_ns() < k->checked_ns + CALL_NS;
}

/* Records the result of a check that began at `was`, and returns whether the inode is inside. a
 * NULL: it was found outside. */
static bool record(struct guest *g, fs_ino ino, const struct location *was,
                   const struct location *is, const struct volume_attr *a)
{
    pthread_mutex_lock(&g->all->lock);
    struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);
    bool inside = a && (a->nlink > 0 || (k && was_removed_inside(k, a)));
    /* Store the result only if no lookup or rename has updated the location meanwhile. */
    const struct location now = file_location(k);
    if (k && location_equal(&now, was)) {
        set_location(k, is);
        k->outside = !inside && !k->is_directory;
        k->removed = inside && a->nlink == 0;
        k->data_version = inside ? a->data_version : 0;
    }
    pthread_mutex_unlock(&g->all->lock);
    return inside;
}

static int check(struct op *r, fs_ino ino)
{
    struct guest *g = r->guest;
    struct volume_attr a;

    pthread_mutex_lock(&g->all->lock);
    const struct guest_inode *k = find(g, ino);
    const bool seen = k != NULL, outside = k && k->outside;
    const bool is_open_file = k && k->opens > 0 && !k->is_directory && !k->removed;
    const struct location was = file_location(k);
    pthread_mutex_unlock(&g->all->lock);
    if (!seen)
        return inode_adopt(r, ino, &was);
    if (outside)
        return -ESTALE;
    struct location is = was;
    int rc = is_open_file ? links_check(r, ino, &is, &a) : subtree_check(r, ino, true, &is, &a);
    if (rc < 0)
        return rc;
    return record(g, ino, &was, &is, rc == 0 ? &a : NULL) ? 0 : -ESTALE;
}

int inode_find(struct op *r, uint64_t nodeid, fs_ino *ret)
{
    if (nodeid == FUSE_ROOT_ID)
        return subtree_root(r, ret);
    int rc = check(r, nodeid);
    if (rc == 0)
        *ret = nodeid;
    return rc;
}

static GArray *due_for_sweep(struct guest *g, uint64_t now_ns)
{
    GArray *due = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    GHashTableIter all;
    gpointer value;

    pthread_mutex_lock(&g->all->lock);
    const uint64_t period_ns = MAX(SWEEP_S, g_hash_table_size(g->handles) / SWEEP_RATE) * SECOND_NS;
    g_hash_table_iter_init(&all, g->handles);
    while (g_hash_table_iter_next(&all, NULL, &value)) {
        const struct handle *h = value;
        struct guest_inode *k = h->file ? g_hash_table_lookup(g->inodes, &h->ino) : NULL;
        if (k && (k->outside || k->checked_ns + period_ns <= now_ns)) {
            k->checked_ns = clock_mono_ns();
            g_array_append_val(due, k->ino);
        }
    }
    pthread_mutex_unlock(&g->all->lock);
    return due;
}

void inodes_sweep(struct op *r, uint64_t now_ns)
{
    g_autoptr(GArray) due = due_for_sweep(r->guest, now_ns);

    for (guint i = 0; i < due->len; i++) {
        const fs_ino ino = g_array_index(due, fs_ino, i);
        r->searched = 0;
        if (check(r, ino) != -ESTALE)
            continue;
        g_autoptr(GPtrArray) handles = handles_list(r->guest);
        for (guint k = 0; k < handles->len; k++) {
            struct handle *h = handles->pdata[k];
            if (h->ino == ino)
                handle_revoke(r, h);
        }
    }
}

/* --- files that only a kernel's cache keeps ----------------------------------------------------- */

void inode_evict(struct guest *g, fs_ino ino)
{
    struct guest_inode *k = g_hash_table_lookup(g->inodes, &ino);

    if (!k)
        return;
    if (k->outside) {
        k->lookups = 0;
        drop_unused(g, k);
    } else {
        k->evict = g->has_evictions = true;
    }
}

void inodes_take_evictions(struct guest *g, struct enc *ret)
{
    GHashTableIter all;
    gpointer value;
    unsigned n = 0;

    g_hash_table_iter_init(&all, g->inodes);
    while (g->has_evictions && n < GUEST_EVICTIONS_MAX &&
           g_hash_table_iter_next(&all, NULL, &value)) {
        struct guest_inode *k = value;
        if (!k->evict)
            continue;
        k->evict = false;
        enc_u64(ret, k->ino);
        n++;
    }
    g->has_evictions = n == GUEST_EVICTIONS_MAX;
}
