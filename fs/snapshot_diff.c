/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/snapshot_diff.h"

#include <unistd.h>
#include "cluster/base/search.h"
#include "fs/core/core.h"

enum side { FROM, TO, SIDES };

/* A name of a directory. If it changes between a file and a directory, it has one for each. */
struct entry {
    char *name;
    fs_ino ino[SIDES]; /* 0: absent */
    bool is_dir;
};

/* A directory on the way down. They are on the heap, because trees can be arbitrarily deep. */
struct level {
    fs_ino dir[SIDES];
    GArray *entries;
    guint next;
    size_t path_len;
};

struct diff {
    struct volume *live;
    uint64_t number[SIDES];
    const struct volume_caller *who;
    diff_fn *each;
    void *arg;
    GArray **written; /* by shard: its changed inodes in order; NULL: not read yet */
    GArray *levels;
    GString *path;
};

/* --- the inodes that were written ------------------------------------------------------------- */

static int read_written(struct diff *d, unsigned shard, GArray *ret)
{
    struct key lo, hi;
    struct scanner s CLEANUP(scanner_finish) = volume_scanner(d->live);
    range_inodes(shard, &lo, &hi);
    txn_changed(&s.request, key_view(&lo), key_view(&hi), MIN(d->number[FROM], d->number[TO]),
                SCAN_ENTRIES_MAX);
    s.request.snapshot = MAX(d->number[FROM], d->number[TO]);
    for (const struct kv_pair *p; (p = scanner_next(&s));) {
        fs_ino ino;
        s.err = key_parse_ino(p->key, 'I', &ino);
        if (s.err == 0)
            g_array_append_val(ret, ino);
    }
    return s.err;
}

/* 1: both sides have this inode, and its row was not written between them; 0; or an errno. */
static int is_untouched(struct diff *d, const fs_ino ino[SIDES])
{
    unsigned shard = ino_shard(ino[TO]);
    if (ino[FROM] != ino[TO])
        return 0;
    if (shard >= d->live->shards)
        return -EIO;
    if (!d->written[shard]) {
        d->written[shard] = g_array_new(FALSE, FALSE, sizeof(fs_ino));
        int rc = read_written(d, shard, d->written[shard]);
        if (rc)
            return rc;
    }
    return !g_array_binary_search(d->written[shard], &ino[TO], compare_u64, NULL);
}

/* --- reading one side ------------------------------------------------------------------------- */

/* Each call takes the volume again, so that the limit of the caches is enforced during the walk. */

/* Reads the attributes of `name` in `dir`, or of `dir` itself if `name` is NULL. */
static int read_attr(struct diff *d, enum side side, fs_ino dir, const char *name,
                     struct volume_attr *ret)
{
    struct volume *v;
    int rc = volume_at(d->live, d->number[side], &v);
    if (rc)
        return rc;
    rc = name ? volume_lookup(v, dir, name, ret) : volume_getattr(v, dir, ret);
    if (rc == -ESTALE && !name && !__atomic_load_n(&v->removed, __ATOMIC_RELAXED))
        rc = -ENOENT;
    volume_release(v);
    return rc;
}

static int read_inode(struct diff *d, enum side side, fs_ino ino, struct txn *t, struct inode *ret)
{
    struct volume *v;
    int rc = volume_at(d->live, d->number[side], &v);
    if (rc)
        return rc;
    rc = inode_get(v, ino, t, ret);
    volume_release(v);
    return rc;
}

static int check_readable(struct diff *d, enum side side, const struct volume_attr *dir)
{
    struct volume *v;
    int rc = volume_at(d->live, d->number[side], &v);
    if (rc)
        return rc;
    rc = volume_access(v, dir, d->who, R_OK | X_OK);
    volume_release(v);
    return rc;
}

struct listing {
    GArray *entries;
    enum side side;
};

static bool add_entry(void *arg, const char *name, fs_ino ino, uint32_t type,
                      uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    struct listing *l = arg;
    struct entry e = {.name = g_strdup(name), .is_dir = S_ISDIR(type)};
    e.ino[l->side] = ino;
    g_array_append_val(l->entries, e);
    return true;
}

static int list_side(struct diff *d, enum side side, struct level *l)
{
    struct volume *v;
    int rc = volume_at(d->live, d->number[side], &v);
    if (rc)
        return rc;
    rc = volume_readdir(v, l->dir[side], 0, false, add_entry, &(struct listing){l->entries, side});
    volume_release(v);
    return rc;
}

/* --- directories ------------------------------------------------------------------------------ */

static void entry_finish(void *entry)
{
    g_free(((struct entry *)entry)->name);
}

static void level_finish(void *level)
{
    g_array_unref(((struct level *)level)->entries);
}

/* Sorts entries by name. If two have the same name, the entry of FROM comes first. */
static int by_name(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    int order = strcmp(x->name, y->name);
    return order ? order : (x->ino[FROM] == 0) - (y->ino[FROM] == 0);
}

static int list_level(struct diff *d, struct level *l)
{
    int untouched = is_untouched(d, l->dir);
    int rc = MIN(untouched, 0);
    for (enum side side = untouched ? TO : FROM; side < SIDES && rc == 0; side++)
        rc = l->dir[side] ? list_side(d, side, l) : 0;
    for (guint i = 0; untouched && i < l->entries->len; i++) {
        struct entry *e = &g_array_index(l->entries, struct entry, i);
        e->ino[FROM] = e->ino[TO];
    }
    g_array_sort(l->entries, by_name);
    return rc;
}

/* The next name, with both its sides. Its text belongs to the level. */
static struct entry next_entry(struct level *l)
{
    const struct entry *all = (const void *)l->entries->data;
    struct entry e = all[l->next++];
    if (l->next < l->entries->len && all[l->next].is_dir == e.is_dir &&
        strcmp(all[l->next].name, e.name) == 0)
        e.ino[TO] = all[l->next++].ino[TO];
    return e;
}

static int report(struct diff *d, enum diff_kind kind)
{
    return d->each(d->arg, kind, d->path->len ? d->path->str : "./");
}

static bool same_permissions(const struct volume_attr *a, const struct volume_attr *b)
{
    return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid;
}

static int compare_directories(struct diff *d, const struct volume_attr a[SIDES])
{
    struct txn from CLEANUP(txn_finish) = {0}, to CLEANUP(txn_finish) = {0};
    struct inode n[SIDES];
    int rc = is_untouched(d, (fs_ino[]){a[FROM].ino, a[TO].ino});
    if (rc)
        return MIN(rc, 0);
    rc = read_inode(d, FROM, a[FROM].ino, &from, &n[FROM]);
    if (rc == 0)
        rc = read_inode(d, TO, a[TO].ino, &to, &n[TO]);
    if (rc)
        return rc;
    bool same_acls =
        n[FROM].default_entries == n[TO].default_entries && bytes_eq(n[FROM].tail, n[TO].tail);
    return same_acls && same_permissions(&a[FROM], &a[TO]) ? 0 : report(d, DIFF_MODIFIED);
}

/* The walk continues inside the directory at d->path. An absent side has ino 0. */
static int descend(struct diff *d, const struct volume_attr a[SIDES])
{
    int rc = a[FROM].ino && a[TO].ino ? compare_directories(d, a) : 0;
    for (enum side side = FROM; side < SIDES && rc == 0; side++)
        rc = a[side].ino ? check_readable(d, side, &a[side]) : 0;
    if (rc)
        return rc == -EACCES ? report(d, DIFF_UNREADABLE) : rc;
    struct level l = {.dir = {a[FROM].ino, a[TO].ino},
                      .entries = g_array_new(FALSE, FALSE, sizeof(struct entry)),
                      .path_len = d->path->len};
    g_array_set_clear_func(l.entries, entry_finish);
    rc = list_level(d, &l);
    g_array_append_val(d->levels, l);
    return rc;
}

/* --- the walk --------------------------------------------------------------------------------- */

static int read_attrs(struct diff *d, const fs_ino dir[SIDES], const struct entry *e,
                      bool untouched, struct volume_attr ret[SIDES])
{
    int rc = e->ino[TO] ? read_attr(d, TO, dir[TO], e->name, &ret[TO]) : 0;
    if (untouched)
        ret[FROM] = ret[TO];
    else if (rc == 0 && e->ino[FROM])
        rc = read_attr(d, FROM, dir[FROM], e->name, &ret[FROM]);
    return rc;
}

/* A row is also written for reasons that no program sees, such as a new count of its blocks. */
static int compare_files(struct diff *d, const fs_ino dir[SIDES], const struct entry *e)
{
    struct volume_attr a[SIDES] = {0};
    if (e->ino[FROM] != e->ino[TO])
        return report(d, DIFF_MODIFIED);
    int rc = read_attrs(d, dir, e, false, a);
    if (rc)
        return rc;
    bool same = a[FROM].ctime_ns == a[TO].ctime_ns && a[FROM].mtime_ns == a[TO].mtime_ns &&
                a[FROM].size == a[TO].size && same_permissions(&a[FROM], &a[TO]);
    return same ? 0 : report(d, DIFF_MODIFIED);
}

static int visit(struct diff *d, const fs_ino dir[SIDES], const struct entry *e)
{
    struct volume_attr a[SIDES] = {0};
    int untouched = is_untouched(d, e->ino);
    int rc = MIN(untouched, 0);
    if (rc == 0 && (!e->ino[FROM] || !e->ino[TO]))
        rc = report(d, e->ino[TO] ? DIFF_ADDED : DIFF_REMOVED);
    else if (rc == 0 && !e->is_dir && !untouched)
        rc = compare_files(d, dir, e);
    if (rc || !e->is_dir)
        return rc;
    rc = read_attrs(d, dir, e, untouched, a);
    return rc ? rc : descend(d, a);
}

static int step(struct diff *d)
{
    struct level *l = &g_array_index(d->levels, struct level, d->levels->len - 1);
    if (l->next == l->entries->len) {
        g_array_set_size(d->levels, d->levels->len - 1);
        return 0;
    }
    const fs_ino dir[SIDES] = {l->dir[FROM], l->dir[TO]}; /* a new level moves `l` */
    const struct entry e = next_entry(l);
    g_string_truncate(d->path, l->path_len);
    g_string_append(d->path, e.name);
    if (e.is_dir)
        g_string_append_c(d->path, '/');
    return visit(d, dir, &e);
}

static int walk(struct diff *d, fs_ino dir)
{
    struct volume_attr a[SIDES] = {0};
    for (enum side side = FROM; side < SIDES; side++) {
        int rc = read_attr(d, side, dir, NULL, &a[side]);
        if (rc && rc != -ENOENT)
            return rc;
    }
    if (d->number[FROM] == d->number[TO] || (!a[FROM].ino && !a[TO].ino))
        return 0;
    int rc = descend(d, a);
    while (rc == 0 && d->levels->len)
        rc = step(d);
    return rc;
}

int snapshot_diff(struct volume *live, fs_ino dir, uint64_t from, uint64_t to,
                  const struct volume_caller *who, diff_fn *each, void *arg)
{
    struct diff d = {.live = live,
                     .number = {from, to},
                     .who = who,
                     .each = each,
                     .arg = arg,
                     .written = g_new0(GArray *, live->shards),
                     .levels = g_array_new(FALSE, FALSE, sizeof(struct level)),
                     .path = g_string_new(NULL)};
    g_array_set_clear_func(d.levels, level_finish);
    int rc = walk(&d, dir);
    for (unsigned shard = 0; shard < live->shards; shard++)
        if (d.written[shard])
            g_array_unref(d.written[shard]);
    g_free(d.written);
    g_array_unref(d.levels);
    g_string_free(d.path, TRUE);
    return rc;
}
