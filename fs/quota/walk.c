/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Gives each inode of a tree the quota number of its directory, while the tree is in use.
 *
 * A directory gets its number and INODE_QUOTA_PENDING before its entries are listed, so all that is created
 * or moved there later has that number (rename_link.c). The flag is cleared when everything below it is done,
 * and until then the directory cannot be renamed. So after a crash the flags lead to what is left.
 */
#include "fs/quota/quota_impl.h"

#define COMPARES_EACH 6 /* name, sizes, quota number, owner, attributes, and a directory's head */
#define STEP_INODES   ((TXN_COMPARES_MAX - 1) / COMPARES_EACH)

/* A directory that is being walked. */
struct level {
    struct inode dir;
    struct scanner entries;
    bool abandoned;  /* a quota was set on it or removed, whose record leads to another walk */
    GArray *subdirs; /* fs_ino: listed, and still to be entered */
};

struct walk {
    struct volume *v;
    bool everything;
    GArray *stack; /* struct level */
};

struct entry {
    struct bytes key, value;
    fs_ino ino;
    bool gone; /* the name has changed since it was listed */
};

/* --- the entries of one page ------------------------------------------------------------------ */

static bool is_own_tree(const struct inode *n)
{
    return S_ISDIR(n->mode) && (n->flags & INODE_QUOTA_ROOT);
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

/* One try for entries whose inodes lie in one shard: 0; 1: lost a race; or an errno. */
static int step_once(const struct walk *w, struct level *l, struct entry *entries, unsigned n)
{
    struct txn look CLEANUP(txn_finish) = {0}, t CLEANUP(txn_finish) = {0};
    fs_ino subdirs[STEP_INODES];
    unsigned n_subdirs = 0;
    for (unsigned i = 0; i < n; i++) {
        struct key lo, hi;
        range_xattrs(entries[i].ino, &lo, &hi);
        txn_get_part(&look, KEY(key_inode(entries[i].ino)), 0, INODE_SIZE);
        txn_keys(&look, key_view(&lo), key_view(&hi), 1);
    }
    int rc = volume_run_reads(w->v, &look);
    if (rc)
        return rc;
    txn_same_quota(&t, &l->dir);
    fs_ino previous = 0; /* the names of one file are adjacent, and it must move only once */
    for (unsigned i = 0; i < n; i++) {
        struct inode row;
        if (entries[i].gone || entries[i].ino == previous)
            continue;
        previous = entries[i].ino;
        const struct kv_result *r = &look.reply.reads[2 * i];
        if (inode_decode(entries[i].ino, r[0].value, &row))
            continue;
        rc = l->dir.quota && r[1].n_pairs ? xattrs_count(w->v, &row) : 0;
        if (rc)
            return rc;
        if (add_entry(w, &t, &entries[i], &row, l->dir.quota))
            subdirs[n_subdirs++] = row.ino;
    }
    rc = t.m.n_writes ? volume_run(w->v, &t) : 0;
    if (rc == 0)
        g_array_append_vals(l->subdirs, subdirs, n_subdirs);
    if (rc <= 0 || t.reply.failed >= t.m.n_compares)
        return rc > 0 ? -EIO : rc;
    l->abandoned = t.reply.failed == 0;
    for (unsigned i = 0; i < n; i++)
        entries[i].gone |= bytes_eq(entries[i].key, t.m.compares[t.reply.failed].key);
    return !l->abandoned;
}

static int step(const struct walk *w, struct level *l, struct entry *entries, unsigned n)
{
    for (unsigned tries = 0;; tries++) {
        int rc = volume_backoff(tries); /* also notices that the volume is being closed */
        if (rc == 0)
            rc = step_once(w, l, entries, n);
        if (rc <= 0)
            return rc;
    }
}

static int by_ino(const void *a, const void *b)
{
    fs_ino x = ((const struct entry *)a)->ino, y = ((const struct entry *)b)->ino;
    return (x > y) - (x < y); /* the shard comes first in an inode number */
}

static int walk_page(const struct walk *w, struct level *l)
{
    const struct kv_result *r = scanner_next_page(&l->entries);
    if (!r)
        return l->entries.err;
    struct entry *all = arena_array(&l->entries.page.arena, r->n_pairs + 1, sizeof(*all));
    int rc = 0;
    unsigned count = 0;
    for (uint32_t i = 0; i < r->n_pairs; i++) {
        uint32_t type;
        all[count] = (struct entry){r->pairs[i].key, r->pairs[i].value};
        if (dentry_decode(all[count].value, &all[count].ino, &type) == 0 &&
            ino_shard(all[count].ino) < w->v->shards)
            count++;
    }
    qsort(all, count, sizeof(*all), by_ino);
    for (unsigned i = 0, n; i < count && rc == 0 && !l->abandoned; i += n) {
        for (n = 1; n < STEP_INODES && i + n < count; n++)
            if (ino_shard(all[i + n].ino) != ino_shard(all[i].ino))
                break;
        rc = step(w, l, all + i, n);
    }
    txn_finish(&l->entries.page); /* or each level of a deep tree would keep one */
    return rc;
}

/* --- directories ------------------------------------------------------------------------------ */

static bool is_on_stack(const struct walk *w, fs_ino ino)
{
    bool found = false;
    for (guint i = 0; i < w->stack->len && !found; i++)
        found = g_array_index(w->stack, struct level, i).dir.ino == ino;
    return found;
}

/* A rescued volume may have a cycle. */
static int enter(struct walk *w, fs_ino ino)
{
    struct level l = {.entries = volume_scanner(w->v)};
    int rc = inode_read(w->v, ino, NULL, &l.dir);
    if (rc || (w->stack->len > 0 && is_own_tree(&l.dir)) || is_on_stack(w, ino))
        return rc == -ESTALE ? 0 : rc;
    rc = w->stack->len == 0 && l.dir.quota ? xattrs_count(w->v, &l.dir) : 0;
    if (rc)
        return rc;
    struct key lo, hi;
    range_dentries(ino, 0, &lo, &hi);
    txn_scan(&l.entries.request, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX, false);
    l.subdirs = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    g_array_append_val(w->stack, l);
    return 0;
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

static void level_clear(void *p)
{
    scanner_finish(&((struct level *)p)->entries);
    g_array_unref(((struct level *)p)->subdirs);
}

int walk_tree(struct volume *v, fs_ino top, bool everything)
{
    g_autoptr(GArray) stack = g_array_new(FALSE, FALSE, sizeof(struct level));
    struct walk w = {v, everything, stack};
    g_array_set_clear_func(stack, level_clear);
    int rc = enter(&w, top);
    while (rc == 0 && stack->len > 0) {
        struct level *l = &g_array_index(stack, struct level, stack->len - 1);
        if (!l->abandoned && l->subdirs->len > 0) {
            fs_ino subdir = g_array_index(l->subdirs, fs_ino, l->subdirs->len - 1);
            g_array_set_size(l->subdirs, l->subdirs->len - 1);
            rc = enter(&w, subdir);
        } else if (!l->abandoned && !l->entries.done) {
            rc = walk_page(&w, l);
        } else {
            rc = l->abandoned ? 0 : clear_pending(v, &l->dir);
            g_array_remove_index(stack, stack->len - 1);
        }
    }
    return rc;
}
