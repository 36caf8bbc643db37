/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Gives each inode of a tree the quota number of its directory, while the tree is in use.
 *
 * A directory gets its number and INODE_QUOTA_PENDING before its entries are listed, so all that is created
 * or moved there later has that number (rename_link.c). The flag is cleared when everything below it is done,
 * and until then the directory cannot be renamed. So after a crash the flags lead to what is left.
 *
 * Nothing else depends on the order, so several threads work at once, and share round trips and syncs of the log.
 * Their number falls if commits slow down: more would then only queue, in front of the requests of programs.
 */
#include "fs/quota/quota_impl.h"

#include <stdatomic.h>
#include "cluster/base/clock.h"
#include "fs/parallel.h"
#include "fs/quota/walk_pace.h"

#define COMPARES_EACH 6 /* name, sizes, quota number, owner, attributes, and a directory's head */
#define STEP_INODES   ((TXN_COMPARES_MAX - 1) / COMPARES_EACH)

/* A directory that is being walked. */
struct dir {
    struct dir *parent;     /* NULL: the top */
    struct inode inode;     /* only its number until it is entered */
    struct scanner entries; /* no `run` until then */
    _Atomic unsigned refs;  /* its listing, its steps, and its subdirectories that are not done */
    _Atomic bool
        abandoned; /* a quota was set on it or removed, whose record leads to another walk */
};

struct entry {
    struct bytes key, value;
    fs_ino ino;
    bool gone; /* the name has changed since it was listed */
};

/* Entries of one directory whose inodes lie in one shard, for one transaction. */
struct step {
    struct dir *dir;
    struct arena arena; /* of the entries */
    unsigned n;
    struct entry entries[STEP_INODES];
};

/* Steps go first, so each thread adds one page of them at most. The newest directory goes next, so that
 * subtrees are finished one after another, and few wait. */
struct walk {
    struct volume *v;
    uint64_t session;
    bool everything;
    _Atomic int error; /* the first; what is queued is then dropped */

    pthread_mutex_t lock; /* a leaf */
    pthread_cond_t wake;
    GQueue steps;          /* lock; struct step */
    GQueue dirs;           /* lock; struct dir, with entries still to be listed */
    bool done;             /* lock */
    unsigned working;      /* lock: threads that have work */
    struct walk_pace pace; /* lock */
};

static void enqueue(struct walk *w, GQueue *queue, void *work)
{
    pthread_mutex_lock(&w->lock);
    g_queue_push_head(queue, work);
    pthread_cond_signal(&w->wake);
    pthread_mutex_unlock(&w->lock);
}

static void note_result(struct walk *w, int rc)
{
    int none = 0;
    if (rc)
        atomic_compare_exchange_strong(&w->error, &none, rc);
}

/* --- directories ------------------------------------------------------------------------------ */

static bool is_own_tree(const struct inode *n)
{
    return S_ISDIR(n->mode) && (n->flags & INODE_QUOTA_ROOT);
}

static struct dir *dir_ref(struct dir *d)
{
    d->refs++;
    return d;
}

static void add_dir(struct walk *w, struct dir *parent, fs_ino ino)
{
    for (const struct dir *above = parent; above; above = above->parent)
        if (above->inode.ino == ino)
            return; /* a rescued volume may have a cycle */
    struct dir *d = g_new0(struct dir, 1);
    d->parent = parent ? dir_ref(parent) : NULL;
    d->inode.ino = ino;
    enqueue(w, &w->dirs, dir_ref(d));
}

static int clear_pending(struct volume *v, const struct inode *entered)
{
    struct inode dir = *entered;
    int rc = 0;
    for (unsigned tries = 0; rc == 0; tries++) {
        struct txn t CLEANUP(txn_finish) = {0};
        if (dir.quota != entered->quota || !(dir.flags & INODE_QUOTA_PENDING))
            return 0;
        txn_mark_dir(&t, &dir, dir.quota, dir.flags & INODE_QUOTA_ROOT);
        rc = volume_run(v, &t);
        if (rc <= 0)
            return rc;
        rc = volume_backoff(tries);
        if (rc == 0)
            rc = inode_read(v, dir.ino, NULL, &dir);
    }
    return rc == -ESTALE ? 0 : rc;
}

/* The last reference ends a directory, and the end of the top one ends the walk. */
static void dir_unref(struct walk *w, struct dir *d)
{
    while (d && --d->refs == 0) {
        struct dir *parent = d->parent;
        if (!w->error && !d->abandoned)
            note_result(w, clear_pending(w->v, &d->inode));
        scanner_finish(&d->entries);
        g_free(d);
        d = parent;
    }
    if (d)
        return;
    pthread_mutex_lock(&w->lock);
    w->done = true;
    pthread_cond_broadcast(&w->wake);
    pthread_mutex_unlock(&w->lock);
}

/* --- steps ------------------------------------------------------------------------------------ */

static int commit(struct walk *w, struct txn *t, uint16_t shard)
{
    const uint64_t began_ns = clock_mono_ns();
    const int rc = volume_run(w->v, t);
    const uint64_t took_ns = clock_mono_ns() - began_ns;
    if (rc || t->reply.n_versions == 0) /* failed, or only logged by write-back */
        return rc;
    const unsigned group = client_group(w->v->client, shard);
    pthread_mutex_lock(&w->lock);
    const uint64_t rest_ns = walk_pace_note_commit(&w->pace, group, took_ns);
    pthread_mutex_unlock(&w->lock);
    g_usleep(rest_ns / 1000);
    return 0;
}

/* Appends what the entry needs. True: it is a directory that is to be entered. */
static bool add_entry(const struct walk *w, struct txn *t, const struct entry *e,
                      const struct inode *n, uint32_t quota)
{
    if (is_own_tree(n))
        return false;
    if (n->quota == quota)
        return S_ISDIR(n->mode) && (w->everything || (n->flags & INODE_QUOTA_PENDING));
    txn_bytes_at(t, e->key, 0, e->value);
    if (quota)
        txn_xattrs_counted(t, n);
    if (S_ISDIR(n->mode))
        txn_mark_dir(t, n, quota, INODE_QUOTA_PENDING);
    else
        txn_move_quota(t, n, quota);
    return S_ISDIR(n->mode);
}

/* One try: 0; 1: lost a race; or an errno. */
static int step_once(struct walk *w, struct step *s)
{
    struct dir *d = s->dir;
    struct entry *entries = s->entries;
    struct txn look CLEANUP(txn_finish) = {0}, t CLEANUP(txn_finish) = {0};
    fs_ino subdirs[STEP_INODES];
    unsigned n_subdirs = 0;
    for (unsigned i = 0; i < s->n; i++) {
        struct key lo, hi;
        range_xattrs(entries[i].ino, &lo, &hi);
        txn_get_part(&look, KEY(key_inode(entries[i].ino)), 0, INODE_SIZE);
        txn_keys(&look, key_view(&lo), key_view(&hi), 1);
    }
    int rc = volume_run_reads(w->v, &look);
    if (rc)
        return rc;
    txn_same_quota(&t, &d->inode);
    fs_ino previous = 0; /* the names of one file are adjacent, and it must move only once */
    for (unsigned i = 0; i < s->n; i++) {
        struct inode row;
        if (entries[i].gone || entries[i].ino == previous)
            continue;
        previous = entries[i].ino;
        const struct kv_result *r = &look.reply.reads[2 * i];
        if (inode_decode(entries[i].ino, r[0].value, &row))
            continue;
        rc = d->inode.quota && r[1].n_pairs ? xattrs_count(w->v, &row) : 0;
        if (rc)
            return rc;
        if (add_entry(w, &t, &entries[i], &row, d->inode.quota))
            subdirs[n_subdirs++] = row.ino;
    }
    rc = t.m.n_writes ? commit(w, &t, (uint16_t)ino_shard(entries[0].ino)) : 0;
    for (unsigned i = 0; i < n_subdirs && rc == 0; i++)
        add_dir(w, d, subdirs[i]);
    if (rc <= 0 || t.reply.failed >= t.m.n_compares)
        return rc > 0 ? -EIO : rc;
    if (t.reply.failed == 0)
        d->abandoned = true;
    for (unsigned i = 0; i < s->n; i++)
        entries[i].gone |= bytes_eq(entries[i].key, t.m.compares[t.reply.failed].key);
    return 1;
}

static void step_run(struct walk *w, struct step *s)
{
    int rc = 1;
    for (unsigned tries = 0; rc > 0 && !w->error && !s->dir->abandoned; tries++) {
        rc = volume_backoff(tries); /* also notices that the volume is being closed */
        if (rc == 0)
            rc = step_once(w, s);
    }
    note_result(w, MIN(rc, 0));
    dir_unref(w, s->dir);
    arena_finish(&s->arena);
    g_free(s);
}

/* Takes as many of the entries as fit into one step, and returns their number. */
static unsigned add_step(struct walk *w, struct dir *d, const struct entry *e, unsigned count)
{
    struct step *s = g_new0(struct step, 1);
    unsigned n = 0;
    for (; n < MIN(count, STEP_INODES) && ino_shard(e[n].ino) == ino_shard(e[0].ino); n++)
        s->entries[n] = (struct entry){arena_copy(&s->arena, e[n].key),
                                       arena_copy(&s->arena, e[n].value), e[n].ino};
    s->dir = dir_ref(d);
    s->n = n;
    enqueue(w, &w->steps, s);
    return n;
}

/* --- listing ---------------------------------------------------------------------------------- */

static int by_ino(const void *a, const void *b)
{
    fs_ino x = ((const struct entry *)a)->ino, y = ((const struct entry *)b)->ino;
    return (x > y) - (x < y); /* the shard comes first in an inode number */
}

static int list_page(struct walk *w, struct dir *d)
{
    const struct kv_result *r = scanner_next_page(&d->entries);
    if (!r)
        return d->entries.err;
    struct entry *all = arena_array(&d->entries.page.arena, r->n_pairs + 1, sizeof(*all));
    unsigned count = 0;
    for (uint32_t i = 0; i < r->n_pairs; i++) {
        uint32_t type;
        all[count] = (struct entry){r->pairs[i].key, r->pairs[i].value};
        if (dentry_decode(all[count].value, &all[count].ino, &type) == 0 &&
            ino_shard(all[count].ino) < w->v->shards)
            count++;
    }
    qsort(all, count, sizeof(*all), by_ino);
    for (unsigned i = 0; i < count;)
        i += add_step(w, d, all + i, count - i);
    txn_finish(&d->entries.page); /* or each level of a deep tree would keep one */
    return 0;
}

static int enter(struct walk *w, struct dir *d)
{
    struct key lo, hi;
    int rc = inode_read(w->v, d->inode.ino, NULL, &d->inode);
    if (rc == -ESTALE || (rc == 0 && d->parent && is_own_tree(&d->inode))) {
        d->abandoned = true;
        return 0;
    }
    if (rc == 0 && !d->parent && d->inode.quota)
        rc = xattrs_count(w->v, &d->inode);
    d->entries = volume_scanner(w->v);
    range_dentries(d->inode.ino, 0, &lo, &hi);
    txn_scan(&d->entries.request, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX, false);
    return rc;
}

static void list_more(struct walk *w, struct dir *d)
{
    if (d->parent && d->parent->abandoned)
        d->abandoned = true;
    if (!w->error && !d->abandoned && !d->entries.run)
        note_result(w, enter(w, d));
    if (!w->error && !d->abandoned)
        note_result(w, list_page(w, d));
    if (!w->error && !d->abandoned && !d->entries.done)
        enqueue(w, &w->dirs, d);
    else
        dir_unref(w, d);
}

/* --- the threads ------------------------------------------------------------------------------ */

/* Locked. */
static bool may_begin(const struct walk *w)
{
    return w->working < w->pace.window && (w->steps.length > 0 || w->dirs.length > 0);
}

static int work(void *walk, size_t i UNUSED)
{
    struct walk *w = walk;
    volume_thread_background();
    volume_thread_session(w->session);
    pthread_mutex_lock(&w->lock);
    while (!w->done) {
        if (!may_begin(w)) {
            pthread_cond_wait(&w->wake, &w->lock);
            continue;
        }
        struct step *s = g_queue_pop_head(&w->steps);
        struct dir *d = s ? NULL : g_queue_pop_head(&w->dirs);
        w->working++;
        if (may_begin(w))
            pthread_cond_signal(&w->wake);
        pthread_mutex_unlock(&w->lock);
        if (s)
            step_run(w, s);
        else
            list_more(w, d);
        pthread_mutex_lock(&w->lock);
        w->working--;
    }
    pthread_mutex_unlock(&w->lock);
    return w->error;
}

int walk_tree(struct volume *v, uint64_t session, fs_ino top, bool everything)
{
    struct walk w = {v, session, everything};
    walk_pace_init(&w.pace);
    pthread_mutex_init(&w.lock, NULL);
    pthread_cond_init(&w.wake, NULL);
    add_dir(&w, NULL, top);
    int rc = parallel_each(WALK_WINDOW_MAX, work, &w);
    pthread_cond_destroy(&w.wake);
    pthread_mutex_destroy(&w.lock);
    return rc;
}
