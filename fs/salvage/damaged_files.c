/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/salvage/damaged_files.h"

#include <sys/stat.h>
#include "cluster/base/clock.h"
#include "cluster/client/scanner.h"
#include "fs/schema/schema.h"

#define DEPTH_MAX 2048
#define NAMES_MAX 8 /* of one file */

struct file {
    uint64_t snapshot;
    fs_ino content_id;
    uint32_t block;
    fs_ino ino; /* 0: not found */
    uint64_t nlink;
    bool is_removed;
    unsigned n_names;
    struct {
        fs_ino dir;
        const char *name;
    } names[NAMES_MAX];
};

struct damaged_files {
    GTree *files; /* a set of struct file */
};

/* The state of a search for the damaged files of one snapshot. */
struct search {
    struct client *client;
    uint64_t deadline_ms;
    struct file **files;
    size_t n_files;
    int err; /* the first; it ends all reading */
    struct arena arena;
    fs_ino dir; /* whose name is wanted */
    const char *dir_name;
};

static int by_content(const void *a, const void *b, void *unused UNUSED)
{
    const struct file *x = a, *y = b;
    if (x->snapshot != y->snapshot)
        return x->snapshot < y->snapshot ? -1 : 1;
    return (x->content_id > y->content_id) - (x->content_id < y->content_id);
}

struct damaged_files *damaged_files_create(void)
{
    struct damaged_files *all = g_new(struct damaged_files, 1);
    all->files = g_tree_new_full(by_content, NULL, g_free, NULL);
    return all;
}

void damaged_files_destroy(struct damaged_files *all)
{
    if (all)
        g_tree_destroy(all->files);
    g_free(all);
}

bool damaged_files_add(struct damaged_files *all, struct bytes key, uint64_t snapshot)
{
    struct file like = {.snapshot = snapshot};
    if (key_parse_block(key, &like.block) < 0)
        return false;
    like.content_id = get_be64(key.p + 3);
    struct file *f = g_tree_lookup(all->files, &like);
    if (!f) {
        f = g_memdup2(&like, sizeof(like));
        g_tree_insert(all->files, f, f);
    }
    f->block = MIN(f->block, like.block);
    return true;
}

size_t damaged_files_count(const struct damaged_files *all)
{
    return (size_t)g_tree_nnodes(all->files);
}

/* --- reading ---------------------------------------------------------------------------------- */

static int run(void *search, struct txn *t)
{
    struct search *s = search;
    const uint64_t now_ms = clock_mono_ms();
    t->snapshot = s->files[0]->snapshot;
    if (s->err == 0 && now_ms >= s->deadline_ms)
        s->err = -ERR_TIMEOUT;
    if (s->err == 0)
        s->err = txn_run(s->client, t, (unsigned)MIN(s->deadline_ms - now_ms, INT_MAX), NULL);
    return s->err;
}

static bool read_inode(struct search *s, fs_ino ino, struct inode *ret)
{
    struct txn t CLEANUP(txn_finish) = {0};
    if (ino_shard(ino) >= client_shards(s->client))
        return false;
    txn_get_part(&t, KEY(key_inode(ino)), 0, INODE_SIZE);
    return run(s, &t) == 0 && inode_decode(ino, t.reply.reads[0].value, ret) == 0;
}

/* Is called for each row of a scan. Returns false if it needs no more rows. */
typedef bool row_fn(struct search *s, struct bytes key, struct bytes value);

static void scan(struct search *s, struct bytes lo, struct bytes hi, row_fn *each)
{
    struct scanner rows CLEANUP(scanner_finish) = {run, s, -ERR_INVALID};
    txn_scan(&rows.request, lo, hi, 0, false);
    for (const struct kv_pair *p; (p = scanner_next(&rows));)
        if (!each(s, p->key, p->value))
            return;
    s->err = s->err ? s->err : rows.err;
}

static void scan_tag(struct search *s, unsigned shard, uint8_t tag, row_fn *each)
{
    const uint8_t lo[] = {(uint8_t)(shard >> 8), (uint8_t)shard, tag};
    const uint8_t hi[] = {lo[0], lo[1], (uint8_t)(tag + 1)};
    scan(s, bytes_of(lo, sizeof(lo)), bytes_of(hi, sizeof(hi)), each);
}

/* --- inodes ----------------------------------------------------------------------------------- */

static void see_inode(struct search *s, const struct inode *n)
{
    for (size_t i = 0; i < s->n_files; i++) {
        struct file *f = s->files[i];
        if (!S_ISREG(n->mode) || inode_content_id(n) != f->content_id)
            continue;
        f->ino = n->ino;
        f->nlink = n->nlink;
    }
}

static bool on_inode(struct search *s, struct bytes key, struct bytes value)
{
    struct inode n;
    fs_ino ino;
    if (key_parse_ino(key, 'I', &ino) == 0 && inode_decode(ino, value, &n) == 0)
        see_inode(s, &n);
    return true;
}

/* A content id is the file's own number, or another one of its shard. */
static void find_inode(struct search *s, struct file *f)
{
    struct inode n;
    if (f->ino == 0 && read_inode(s, f->content_id, &n))
        see_inode(s, &n);
    if (f->ino == 0 && ino_shard(f->content_id) < client_shards(s->client))
        scan_tag(s, ino_shard(f->content_id), 'I', on_inode);
    f->is_removed = s->err == 0 && f->nlink == 0;
}

/* --- names ------------------------------------------------------------------------------------ */

static bool lacks_name(const struct file *f)
{
    return f->n_names < MIN(f->nlink, NAMES_MAX);
}

static bool any_lacks_name(const struct search *s)
{
    for (size_t i = 0; i < s->n_files; i++)
        if (lacks_name(s->files[i]))
            return true;
    return false;
}

/* The inode that it names; 0: it is no dentry. */
static fs_ino parse_dentry(struct bytes key, struct bytes value, struct bytes *ret_name)
{
    uint64_t hash;
    uint32_t type;
    fs_ino ino;
    if (key_parse_dentry(key, &hash, ret_name) < 0 || dentry_decode(value, &ino, &type) < 0)
        return 0;
    return ino;
}

static const char *keep_name(struct search *s, struct bytes name)
{
    return arena_printf(&s->arena, "%.*s", (int)name.n, (const char *)name.p);
}

static bool on_dentry(struct search *s, struct bytes key, struct bytes value)
{
    struct bytes name;
    const fs_ino ino = parse_dentry(key, value, &name);
    for (size_t i = 0; ino && i < s->n_files; i++) {
        struct file *f = s->files[i];
        if (f->ino != ino || !lacks_name(f))
            continue;
        f->names[f->n_names].dir = get_be64(key.p + 3);
        f->names[f->n_names++].name = keep_name(s, name);
    }
    return any_lacks_name(s);
}

static void find_names(struct search *s)
{
    bool searched[SHARDS_MAX] = {false};
    for (size_t i = 0; i < s->n_files; i++) {
        const unsigned shard = ino_shard(s->files[i]->ino);
        if (!lacks_name(s->files[i]) || searched[shard])
            continue;
        searched[shard] = true;
        scan_tag(s, shard, 'E', on_dentry);
    }
    for (unsigned shard = 0; shard < client_shards(s->client) && any_lacks_name(s); shard++)
        if (!searched[shard])
            scan_tag(s, shard, 'E', on_dentry);
}

static bool on_sibling(struct search *s, struct bytes key, struct bytes value)
{
    struct bytes name;
    if (parse_dentry(key, value, &name) == s->dir)
        s->dir_name = keep_name(s, name);
    return !s->dir_name;
}

/* NULL: a directory above it was not found. */
static char *path_of(struct search *s, fs_ino dir, const char *name)
{
    g_autoptr(GString) path = g_string_prepend_c(g_string_new(name), '/');
    for (unsigned depth = 0; dir != FS_ROOT; depth++) {
        struct inode n;
        struct key lo, hi;
        if (depth == DEPTH_MAX || !read_inode(s, dir, &n))
            return NULL;
        s->dir = dir;
        s->dir_name = NULL;
        range_dentries(n.parent, 0, &lo, &hi);
        scan(s, key_view(&lo), key_view(&hi), on_sibling);
        if (!s->dir_name)
            return NULL;
        g_string_prepend_c(g_string_prepend(path, s->dir_name), '/');
        dir = n.parent;
    }
    return g_strdup(path->str);
}

static void report_file(struct search *s, const struct file *f, damaged_file_fn *report, void *ctx)
{
    struct damaged_file told = {f->snapshot, (uint64_t)f->block * FS_BLOCK, f->ino,
                                .is_removed = f->is_removed};
    bool is_named = false;
    for (unsigned i = 0; i < f->n_names; i++) {
        g_autofree char *path = path_of(s, f->names[i].dir, f->names[i].name);
        told.path = path;
        is_named |= path != NULL;
        if (path)
            report(ctx, &told);
    }
    told.path = NULL;
    if (!is_named)
        report(ctx, &told);
}

/* The search for names leaves a quarter of the time to make paths of those that it has found. */
static void name_files(struct search *s, damaged_file_fn *report, void *ctx)
{
    const uint64_t end_ms = s->deadline_ms;
    s->deadline_ms -= (end_ms - MIN(clock_mono_ms(), end_ms)) / 4;
    for (size_t i = 0; i < s->n_files; i++)
        find_inode(s, s->files[i]);
    find_names(s);
    s->deadline_ms = end_ms;
    s->err = 0;
    for (size_t i = 0; i < s->n_files; i++)
        report_file(s, s->files[i], report, ctx);
}

void damaged_files_name(struct damaged_files *all, struct client *c, size_t max,
                        uint64_t deadline_ms, damaged_file_fn *report, void *ctx)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct file **files = arena_array(&a, max, sizeof(struct file *));
    size_t n = 0;
    for (GTreeNode *at = g_tree_node_first(all->files); at && n < max; at = g_tree_node_next(at))
        files[n++] = g_tree_node_value(at);
    for (size_t first = 0; first < n;) {
        struct search s = {c, deadline_ms, files + first};
        while (first < n && files[first]->snapshot == s.files[0]->snapshot) {
            s.n_files++;
            first++;
        }
        name_files(&s, report, ctx);
        arena_finish(&s.arena);
    }
}
