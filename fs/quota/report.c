/* SPDX-License-Identifier: Apache-2.0 */
/* Shows quotas: one for df, or all with their paths. */
#include "fs/quota/quota_impl.h"

#include <inttypes.h>
#include "cluster/base/clock.h"

#define STATFS_MS 1000 /* df must not hang while the cluster is away */
#define DEPTH_MAX 2048

/* --- df --------------------------------------------------------------------------------------- */

/* All zero if it is not known in time. */
static struct inode inode_for_df(struct volume *v, fs_ino ino)
{
    struct inode n = {0};
    struct patience before = patience_begin(STATFS_MS);
    if (inode_get(v, ino, NULL, &n))
        (void)cache_inode(v->cache, clock_boot_ns(), ino, NULL, &n);
    patience_end(before);
    return n;
}

static int account_for_df(struct volume *v, usage_id id, struct quota_record *ret_record,
                          struct quota_usage *ret_used)
{
    struct patience before = patience_begin(QUOTA_PATIENCE_MS);
    const int rc = account_read(v, id, ret_record, ret_used);
    patience_end(before);
    return rc;
}

/* These two narrow the figures to a part of what they show, which never has more available than the whole. Without a
 * limit the size is what is used plus what the whole has left. */
static void narrow_bytes(struct statvfs *s, uint64_t limit, uint64_t used)
{
    const uint64_t blocks = used / s->f_frsize;
    s->f_blocks = limit ? MAX(limit / s->f_frsize, blocks) : blocks + s->f_bavail;
    s->f_bfree = s->f_blocks - blocks;
    s->f_bavail = MIN(s->f_bavail, s->f_bfree);
}

static void narrow_files(struct statvfs *s, uint64_t limit, uint64_t used)
{
    s->f_files = MAX(limit ? limit : s->f_files, used);
    s->f_ffree = s->f_favail = MIN(s->f_favail, s->f_files - used);
}

static int narrow_to_owner(struct volume *v, const struct inode *n, struct statvfs *s)
{
    struct quota_record r;
    struct quota_usage used;
    const int rc = account_for_df(v, usage_of_user(n->quota, n->uid), &r, &used);
    if (rc == 0 && r.limit[LIMIT_USER_BYTES])
        narrow_bytes(s, r.limit[LIMIT_USER_BYTES], used.bytes);
    if (rc == 0 && r.limit[LIMIT_USER_FILES])
        narrow_files(s, r.limit[LIMIT_USER_FILES], used.files);
    return rc;
}

int quota_statfs(struct volume *v, fs_ino ino, quota_caller_fn *caller, void *ctx,
                 struct statvfs *ret)
{
    struct quota_record r = {0};
    struct quota_usage used;
    int rc = volume_statfs(v, ret);
    if (rc)
        return rc;
    const struct inode n = inode_for_df(v, ino);
    if (n.quota == 0)
        return 0;
    rc = account_for_df(v, n.quota, &r, &used);
    if (rc || r.which == 0)
        return rc == -EINTR ? rc : 0;
    narrow_bytes(ret, r.limit[LIMIT_BYTES], used.bytes);
    narrow_files(ret, r.limit[LIMIT_FILES], used.files);
    /* Root owns the mount points that monitoring looks at. A silent group is not waited for twice. */
    const bool limits_users = r.limit[LIMIT_USER_BYTES] || r.limit[LIMIT_USER_FILES];
    if (limits_users && n.uid != 0 && account_is_complete(v, n.quota) && caller(ctx) == n.uid)
        rc = narrow_to_owner(v, &n, ret);
    return rc == -EINTR ? rc : 0;
}

/* --- usage ------------------------------------------------------------------------------------ */

struct listing {
    struct volume *v;
    GHashTable *by_number; /* struct quota_report */
    GArray *rest;          /* struct key: where the scans that were cut go on */
    bool speculative;
    GHashTable *names;  /* inode number -> name, of the subdirectories of `listed` */
    GHashTable *listed; /* a set of inode numbers */
};

static void add_scan(void *ctx UNUSED, struct txn *t, unsigned shard)
{
    struct key lo, hi;
    range_usage(shard, &lo, &hi);
    txn_scan(t, key_view(&lo), key_view(&hi), 0, false);
}

/* Adds the user if it is missing. */
static struct quota_usage *usage_in(GArray *users, uint32_t uid)
{
    guint lo = 0, hi = users->len;
    while (lo < hi) {
        guint mid = lo + (hi - lo) / 2;
        if (g_array_index(users, struct quota_user, mid).uid < uid)
            lo = mid + 1;
        else
            hi = mid;
    }
    if (lo == users->len || g_array_index(users, struct quota_user, lo).uid != uid)
        g_array_insert_vals(users, lo, &(struct quota_user){uid}, 1);
    return &g_array_index(users, struct quota_user, lo).used;
}

static int add_usage(void *ctx, struct bytes key, struct bytes value)
{
    const struct listing *l = ctx;
    const usage_id id = key_is_usage(key) ? key_usage_id(key) : 0;
    const struct quota_usage row = usage_decode(value);
    struct quota_report *r = g_hash_table_lookup(l->by_number, GUINT_TO_POINTER(usage_quota(id)));
    if (r && (row.bytes || row.files)) {
        struct quota_usage *sum =
            usage_is_of_user(id) ? usage_in(r->users, usage_uid(id)) : &r->used;
        sum->bytes += row.bytes;
        sum->files += row.files;
    }
    return 0;
}

static int take_scan(void *ctx, unsigned shard, const struct kv_result *r)
{
    struct listing *l = ctx;
    struct key lo, hi;
    range_usage(shard, &lo, &hi);
    for (uint32_t i = 0; i < r->n_pairs; i++)
        (void)add_usage(l, r->pairs[i].key, r->pairs[i].value);
    if (r->more && r->n_pairs > 0) {
        const struct bytes last = r->pairs[r->n_pairs - 1].key;
        if (last.n >= sizeof(lo.p))
            return -EIO;
        lo = (struct key){.n = (uint16_t)(last.n + 1)}; /* ends with a zero byte */
        memcpy(lo.p, last.p, last.n);
    }
    if (r->more)
        g_array_append_val(l->rest, lo);
    return 0;
}

static int read_usage(struct listing *l, bool *ret_partial)
{
    static const struct group_set none;
    struct each_shard e = {add_scan, take_scan, l};
    int rc = volume_sync(l->v);
    if (rc == 0 || rc == -EIO)
        rc = each_shard_read(l->v, &e);
    for (guint i = 0; i < l->rest->len && rc == 0; i++) {
        const struct key *next = &g_array_index(l->rest, struct key, i);
        struct key lo, hi;
        range_usage(get_be16(next->p), &lo, &hi);
        rc = each_row(l->v, *next, hi, false, add_usage, l);
    }
    *ret_partial = memcmp(&e.silent, &none, sizeof(none)) != 0;
    return rc;
}

/* --- paths ------------------------------------------------------------------------------------ */

static int read_dir(const struct listing *l, fs_ino ino, struct inode *ret)
{
    struct txn t CLEANUP(txn_finish) = {.speculative = l->speculative};
    if (ino_shard(ino) >= l->v->shards)
        return -EIO;
    txn_get_part(&t, KEY(key_inode(ino)), 0, INODE_SIZE);
    int rc = volume_run_reads(l->v, &t);
    if (rc)
        return rc;
    return inode_decode(ino, t.reply.reads[0].value, ret);
}

static int add_name(void *names, struct bytes key, struct bytes value)
{
    struct bytes name;
    uint64_t hash;
    uint32_t type;
    fs_ino ino;
    if (!key_parse_dentry(key, &hash, &name) && !dentry_decode(value, &ino, &type) && S_ISDIR(type))
        g_hash_table_replace(names, g_memdup2(&ino, sizeof(ino)),
                             g_strndup((const char *)name.p, name.n));
    return 0;
}

/* Returns the directory's name in its parent, or NULL if no entry was found. */
static const char *name_of(struct listing *l, const struct inode *dir)
{
    struct key lo, hi;
    range_dentries(dir->parent, 0, &lo, &hi);
    if (!g_hash_table_contains(l->listed, &dir->parent) &&
        each_row(l->v, lo, hi, l->speculative, add_name, l->names) == 0)
        g_hash_table_add(l->listed, g_memdup2(&dir->parent, sizeof(fs_ino)));
    return g_hash_table_lookup(l->names, &dir->ino);
}

/* An ACL can deny what the mode allows. */
static bool is_open_to_all(const struct inode *dir)
{
    return (dir->mode & 0055) == 0055 && !(dir->flags & INODE_HAS_ACL);
}

static bool find_path(struct listing *l, struct quota_report *r)
{
    g_autoptr(GString) path = g_string_new(NULL);
    struct inode dir;
    bool public_path = true;
    if (read_dir(l, r->record.dir, &dir))
        return false;
    uint32_t uid = dir.uid;
    for (unsigned depth = 0; dir.ino != FS_ROOT; depth++) {
        struct inode parent;
        const char *name = read_dir(l, dir.parent, &parent) ? NULL : name_of(l, &dir);
        if (!name || depth == DEPTH_MAX)
            return false;
        g_string_prepend_c(g_string_prepend(path, name), '/');
        public_path &= is_open_to_all(&parent);
        dir = parent;
    }
    r->path = g_strdup(path->len ? path->str : "/");
    r->uid = uid;
    r->public_path = public_path;
    return true;
}

static const struct quota_report *find_earlier(const GArray *before, uint32_t quota)
{
    for (guint i = 0; before && i < before->len; i++)
        if (g_array_index(before, struct quota_report, i).record.number == quota)
            return &g_array_index(before, struct quota_report, i);
    return NULL;
}

static void set_path(struct listing *l, const GArray *before, bool *timed_out,
                     struct quota_report *r)
{
    const struct quota_report *earlier = find_earlier(before, r->record.number);
    uint64_t began_ns = clock_mono_ns();
    l->speculative = earlier != NULL;
    if (!*timed_out && !(earlier && earlier->keep_path) && find_path(l, r))
        return;
    *timed_out |= clock_mono_ns() - began_ns >= QUOTA_PATIENCE_MS * UINT64_C(1000000);
    r->path = earlier ? g_strdup(earlier->path) : g_strdup_printf("#%" PRIu64, r->record.dir);
    r->uid = earlier ? earlier->uid : 0;
    r->public_path = earlier && earlier->public_path;
}

/* --- the list --------------------------------------------------------------------------------- */

static void report_clear(void *p)
{
    g_free(((struct quota_report *)p)->path);
    g_array_unref(((struct quota_report *)p)->users);
}

static int by_path(const void *a, const void *b)
{
    return strcmp(((const struct quota_report *)a)->path, ((const struct quota_report *)b)->path);
}

static int fill(struct volume *v, const GArray *before, GArray *reports, bool *ret_partial)
{
    g_autoptr(GHashTable) by_number = g_hash_table_new(NULL, NULL);
    g_autoptr(GHashTable) names = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, g_free);
    g_autoptr(GHashTable) listed = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    g_autoptr(GArray) rest = g_array_new(FALSE, FALSE, sizeof(struct key));
    struct listing l = {v, by_number, rest, .names = names, .listed = listed};
    bool timed_out = false;
    for (guint i = 0; i < reports->len; i++) {
        struct quota_report *r = &g_array_index(reports, struct quota_report, i);
        g_hash_table_insert(by_number, GUINT_TO_POINTER(r->record.number), r);
    }
    int rc = read_usage(&l, ret_partial);
    for (guint i = 0; i < reports->len && rc == 0; i++)
        set_path(&l, before, &timed_out, &g_array_index(reports, struct quota_report, i));
    return rc;
}

int quota_list(struct volume *v, const GArray *before, GArray **ret, bool *ret_partial)
{
    g_autoptr(GArray) records = g_array_new(FALSE, FALSE, sizeof(struct quota_record));
    g_autoptr(GArray) reports = g_array_new(FALSE, FALSE, sizeof(struct quota_report));
    struct patience patience = patience_begin(QUOTA_PATIENCE_MS);
    bool partial = false;
    g_array_set_clear_func(reports, report_clear);
    int rc = quota_records_read(v, records);
    for (guint i = 0; i < records->len; i++) {
        struct quota_report r = {g_array_index(records, struct quota_record, i)};
        if (r.record.phase == QUOTA_REMOVED)
            continue;
        r.users = g_array_new(FALSE, FALSE, sizeof(struct quota_user));
        g_array_append_val(reports, r);
    }
    if (rc == 0 && reports->len > 0)
        rc = fill(v, before, reports, &partial);
    patience_end(patience);
    if (rc)
        return rc;
    g_array_sort(reports, by_path);
    *ret = TAKE(reports);
    *ret_partial = partial;
    return 0;
}
