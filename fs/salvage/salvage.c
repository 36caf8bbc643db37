/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/search.h"
#include "fs/salvage/salvage_rows.h"

#include <inttypes.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/clock.h"

#define LOST_FOUND "lost+found"

/* Any inode but a directory. */
struct file {
    fs_ino ino;
    uint32_t nlink;
    uint32_t names : 28, type : 4; /* that were found; mode >> 12 */
};

/* The data and extended attributes that one inode has lost. */
struct damage {
    fs_ino ino;
    uint64_t bytes, from, to; /* so many within [from, to) */
    bool xattrs;
};

struct dir {
    struct inode stored;
    bool lost; /* its inode; `stored` has the number alone */
    struct dir *parent;
    char *name; /* NULL: none was found, or it is the root */
    uint64_t entries, subdirs;
    uint64_t dropped; /* names of files that are lost */
};

/* Blocks that belong to no inode. */
struct stray {
    fs_ino content_id;
    uint32_t last;
};

struct finding {
    const char *kind;
    const struct dir *dir;
    char *name; /* in dir; NULL: dir itself */
    char *detail, *path;
    fs_ino missing; /* the inode that the name had */
};

struct salvage {
    struct rows rows;
    struct superblock super;
    GArray *files, *content_ids;         /* struct file, fs_ino; both ascending */
    GHashTable *dirs, *damages, *strays; /* by number */
    GArray *findings;
    uint64_t mount;         /* no inode has this mount number, or a later one */
    struct ino_range inos;  /* for new inodes */
    struct dir *lost_found; /* NULL until it is needed */
    bool has_quotas;
};

static void *find_ino(const GArray *a, size_t size, fs_ino ino)
{
    return a->len > 0 ? bsearch(&ino, a->data, a->len, size, compare_u64) : NULL;
}

/* False: no inode has such a number, so the key is another program's. */
static bool see_ino(struct salvage *s, fs_ino ino)
{
    if (ino == 0 || ino >> 63 || ino_shard(ino) >= s->rows.shards)
        return false;
    s->mount = MAX(s->mount, ino_mount(ino) + 1);
    return true;
}

/* Allocates an inode number. settle_counters must have run, or the number could be in use. */
static fs_ino new_ino(struct salvage *s, unsigned shard)
{
    if (ino_range_is_empty(&s->inos)) {
        ino_range_refill(&s->inos, MIN(s->mount, INO_MOUNTS - 1), 1); /* no mount gets the last */
        s->mount++;
        rows_put64(&s->rows, KEY(key_mounts()), s->mount);
    }
    return ino_range_pop(&s->inos, shard);
}

/* Finds or creates the record of a directory. It counts as lost until its inode is read. */
static struct dir *dir_of(struct salvage *s, fs_ino ino)
{
    struct dir *d = g_hash_table_lookup(s->dirs, &ino);
    if (!d) {
        d = g_new0(struct dir, 1);
        *d = (struct dir){.stored.ino = ino, .lost = true};
        g_hash_table_insert(s->dirs, &d->stored.ino, d);
    }
    return d;
}

/* --- findings --------------------------------------------------------------------------------- */

static struct finding *add_finding(struct salvage *s, const char *kind, const struct dir *dir,
                                   const char *name, const char *fmt, ...) PRINTF_LIKE(5, 6);
static struct finding *add_finding(struct salvage *s, const char *kind, const struct dir *dir,
                                   const char *name, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    const struct finding f = {kind, dir, g_strdup(name), g_strdup_vprintf(fmt, args)};
    va_end(args);
    g_array_append_val(s->findings, f);
    return &g_array_index(s->findings, struct finding, s->findings->len - 1);
}

static void add_damage(struct salvage *s, fs_ino ino, const struct dir *dir, const char *name)
{
    const struct damage *d = g_hash_table_lookup(s->damages, &ino);
    if (d && d->bytes > 0)
        add_finding(s, "damaged", dir, name,
                    "%" PRIu64 " bytes between offsets %" PRIu64 " and %" PRIu64 " read as zeros",
                    d->bytes, d->from, d->to);
    if (d && d->xattrs)
        add_finding(s, "attributes", dir, name, "extended attributes are lost, if it had any");
}

static char *path_of(const struct salvage *s, const struct dir *dir, const char *name)
{
    GString *path = g_string_new(name);
    if (name)
        g_string_prepend_c(path, '/');
    /* Bounded, because the backed-up volume may have had a cycle. */
    for (guint n = g_hash_table_size(s->dirs); n > 0 && dir->name; n--, dir = dir->parent)
        g_string_prepend_c(g_string_prepend(path, dir->name), '/');
    if (path->len == 0)
        g_string_append_c(path, '/');
    return g_string_free(path, FALSE);
}

static int by_path(const void *a, const void *b)
{
    const struct finding *x = a, *y = b;
    return strcmp(x->path, y->path);
}

static void report(struct salvage *s)
{
    const struct salvage_options *o = s->rows.o;
    for (guint i = 0; i < s->findings->len; i++) {
        struct finding *f = &g_array_index(s->findings, struct finding, i);
        f->path = path_of(s, f->dir, f->name);
        if (f->missing && g_hash_table_contains(s->strays, &f->missing)) {
            g_free(f->detail);
            f->detail = g_strdup_printf("what is left of its data is in /%s/#%" PRIu64 ".data",
                                        s->lost_found->name, f->missing);
        }
    }
    g_array_sort(s->findings, by_path);
    for (guint i = 0; i < s->findings->len; i++) {
        const struct finding *f = &g_array_index(s->findings, struct finding, i);
        o->report(o->ctx, f->kind, f->path, f->detail);
    }
}

/* --- inodes ----------------------------------------------------------------------------------- */

static bool blocks_in_gap(const struct salvage *s, struct content c, uint64_t first, uint64_t last)
{
    return rows_in_gap(&s->rows, KEY(schema_block_key(c, first, s->rows.shards)),
                       KEY(schema_block_key(c, last, s->rows.shards)));
}

static void find_lost_blocks(const struct salvage *s, const struct inode *n, struct damage *d)
{
    const struct content content = inode_content(n);
    const uint64_t size = MIN(MIN(n->size, n->hi), FS_FILE_MAX);
    const uint64_t blocks = (size + FS_BLOCK - 1) / FS_BLOCK;
    for (uint64_t first = 0, end; first < blocks; first = end) {
        end = MIN(schema_stripe_end(first), blocks);
        if (!blocks_in_gap(s, content, first, end - 1))
            continue;
        for (uint64_t b = first; b < end; b++) {
            if (!blocks_in_gap(s, content, b, b))
                continue;
            d->from = d->bytes > 0 ? d->from : b * FS_BLOCK;
            d->to = MIN((b + 1) * FS_BLOCK, size);
            d->bytes += d->to - b * FS_BLOCK;
        }
    }
}

static void find_damage(struct salvage *s, struct inode *n)
{
    struct damage d = {.ino = n->ino};
    struct key lo, hi;
    range_xattrs(n->ino, &lo, &hi);
    d.xattrs = rows_in_gap(&s->rows, key_view(&lo), key_view(&hi));
    if (d.xattrs && n->xattrs) { /* the walk of its quota counts those that are left */
        n->xattrs = 0;
        rows_set_field(&s->rows, n->ino, INODE_XATTRS, 0);
    }
    if (S_ISREG(n->mode))
        find_lost_blocks(s, n, &d);
    if (d.bytes > 0) /* else it would pass for a file without holes */
        rows_set_field(&s->rows, n->ino, INODE_COUNTED, 0);
    if (d.bytes > 0 || d.xattrs) {
        struct damage *copy = g_memdup2(&d, sizeof(d));
        g_hash_table_insert(s->damages, &copy->ino, copy);
    }
}

static void on_inode(void *ctx, struct bytes key, struct bytes value)
{
    struct salvage *s = ctx;
    struct inode n;
    fs_ino ino;
    if (key_parse_ino(key, 'I', &ino) < 0 || inode_decode(ino, value, &n) < 0 || !see_ino(s, ino))
        return;
    find_damage(s, &n);
    s->has_quotas |= n.quota != 0;
    if (S_ISDIR(n.mode)) {
        struct dir *d = dir_of(s, ino);
        d->stored = n;
        d->lost = false;
        return;
    }
    const struct file f = {.ino = ino, .nlink = (uint32_t)n.nlink, .type = n.mode >> 12 & 15};
    const fs_ino content_id = inode_content_id(&n);
    (void)see_ino(s, content_id);
    g_array_append_val(s->files, f);
    g_array_append_val(s->content_ids, content_id);
}

/* --- names ------------------------------------------------------------------------------------ */

struct dentry {
    fs_ino dir, ino;
    uint64_t hash;
    uint32_t type;
    char name[FS_NAME_MAX + 1];
};

static bool parse_dentry(struct salvage *s, struct bytes key, struct bytes value, struct dentry *e)
{
    struct bytes name;
    if (key_parse_dentry(key, &e->hash, &name) < 0 || dentry_decode(value, &e->ino, &e->type) < 0)
        return false;
    e->dir = get_be64(key.p + 3);
    memcpy(e->name, name.p, name.n);
    e->name[name.n] = '\0';
    return see_ino(s, e->dir) && see_ino(s, e->ino);
}

static struct key dentry_key(const struct salvage *s, fs_ino dir, const char *name)
{
    return key_dentry(dir, schema_name_hash(&s->super.name_key, name), name);
}

/* The scan may also visit the new key. */
static void rehash_dentry(void *ctx, struct bytes key, struct bytes value)
{
    struct salvage *s = ctx;
    struct dentry e;
    if (!parse_dentry(s, key, value, &e) || e.hash == schema_name_hash(&s->super.name_key, e.name))
        return;
    rows_delete(&s->rows, key);
    rows_put(&s->rows, KEY(dentry_key(s, e.dir, e.name)), value);
}

static void adopt_dir(struct dir *parent, const char *name, struct dir *d)
{
    parent->subdirs++;
    d->parent = parent;
    g_free(d->name);
    d->name = g_strdup(name);
}

static void on_dentry(void *ctx, struct bytes key, struct bytes value)
{
    struct salvage *s = ctx;
    struct dentry e;
    if (!parse_dentry(s, key, value, &e))
        return;
    struct dir *dir = dir_of(s, e.dir);
    struct file *f = find_ino(s->files, sizeof(*f), e.ino);
    if (S_ISDIR(e.type)) {
        adopt_dir(dir, e.name, dir_of(s, e.ino));
    } else if (f) {
        f->names++;
        add_damage(s, e.ino, dir, e.name);
    } else {
        rows_delete(&s->rows, key);
        add_finding(s, "missing", dir, e.name, "it was not restored")->missing = e.ino;
        dir->dropped++;
        return;
    }
    dir->entries++;
}

/* --- blocks and attributes without an inode --------------------------------------------------- */

/* The place of a file is lost with its inode, so its blocks move to the default one. False: the key is
 * another program's. */
static bool move_to_default_place(struct salvage *s, struct bytes key, fs_ino content_id,
                                  uint32_t block)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const struct key home = schema_block_key(content_default(content_id), block, s->rows.shards);
    if (bytes_eq(key, key_view(&home)))
        return true;
    if (block < BLOCKS_WITH_INODE || block >= BLOCKS_MAX)
        return false;
    const struct bytes value = rows_get(&s->rows, key, &a);
    if (value.n == 0 || value.n > FS_BLOCK)
        return false;
    rows_put(&s->rows, key_view(&home), value);
    rows_delete(&s->rows, key);
    return true;
}

static void on_block(void *ctx, struct bytes key, struct bytes value UNUSED)
{
    struct salvage *s = ctx;
    uint32_t block;
    if (key_parse_block(key, &block) < 0)
        return;
    const fs_ino content_id = get_be64(key.p + 3);
    if (!see_ino(s, content_id) || find_ino(s->content_ids, sizeof(content_id), content_id) ||
        !move_to_default_place(s, key, content_id, block))
        return;
    struct stray *stray = g_hash_table_lookup(s->strays, &content_id);
    if (!stray) {
        stray = g_memdup2(&(struct stray){content_id, block}, sizeof(*stray));
        g_hash_table_insert(s->strays, &stray->content_id, stray);
    }
    stray->last = MAX(stray->last, block);
}

static void on_xattr(void *ctx, struct bytes key, struct bytes value UNUSED)
{
    struct salvage *s = ctx;
    const fs_ino ino = key.n > KEY_XATTR_NAME ? get_be64(key.p + 3) : 0;
    if (ino_shard(ino) == get_be16(key.p) && see_ino(s, ino) &&
        !find_ino(s->files, sizeof(struct file), ino) && !g_hash_table_contains(s->dirs, &ino))
        rows_delete(&s->rows, key);
}

/* --- lost+found ------------------------------------------------------------------------------- */

static struct inode new_inode(fs_ino ino, uint32_t mode)
{
    const uint64_t now = clock_wall_ns();
    return (struct inode){.ino = ino,
                          .mode = mode,
                          .uid = geteuid(),
                          .gid = getegid(),
                          .atime = now,
                          .mtime = now,
                          .ctime = now,
                          .btime = now};
}

static void add_name(struct salvage *s, struct dir *dir, const char *name, fs_ino ino,
                     uint32_t mode)
{
    uint8_t value[DENTRY_SIZE];
    dentry_encode(ino, mode, value);
    rows_put(&s->rows, KEY(dentry_key(s, dir->stored.ino, name)), bytes_of(value, sizeof(value)));
    dir->entries++;
}

/* Always a new directory, with a numeric suffix if the name is taken. */
static struct dir *lost_found(struct salvage *s)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct dir *root = dir_of(s, FS_ROOT);
    const char *name = LOST_FOUND;
    if (s->lost_found)
        return s->lost_found;
    for (unsigned i = 1; rows_get(&s->rows, KEY(dentry_key(s, FS_ROOT, name)), &a).p; i++)
        name = arena_printf(&a, LOST_FOUND ".%u", i);
    s->lost_found = dir_of(s, new_ino(s, 0));
    add_name(s, root, name, s->lost_found->stored.ino, S_IFDIR);
    adopt_dir(root, name, s->lost_found);
    return s->lost_found;
}

static void settle_file(struct salvage *s, const struct file *f)
{
    uint32_t names = f->names;
    if (names == 0 && f->nlink == 0) { /* removed, and not yet reclaimed */
        rows_put(&s->rows, KEY(key_orphan(f->ino)), BYTES_NONE);
    } else if (names == 0) {
        g_autofree char *name = g_strdup_printf("#%" PRIu64, f->ino);
        add_name(s, lost_found(s), name, f->ino, (uint32_t)f->type << 12);
        add_finding(s, "found", s->lost_found, name, "its name is lost");
        add_damage(s, f->ino, s->lost_found, name);
        names = 1;
    }
    if (names != f->nlink)
        rows_set_field(&s->rows, f->ino, INODE_NLINK, names);
}

/* The inode gets a new number: that of the blocks may be another file's (rollback.h). */
static void settle_stray(gpointer key UNUSED, gpointer value, gpointer ctx)
{
    struct salvage *s = ctx;
    const struct stray *stray = value;
    struct arena a CLEANUP(arena_finish) = {0};
    const char *name = arena_printf(&a, "#%" PRIu64 ".data", stray->content_id);
    const struct key last_key =
        schema_block_key(content_default(stray->content_id), stray->last, s->rows.shards);
    struct bytes last = rows_get(&s->rows, key_view(&last_key), &a);
    struct inode n = new_inode(new_ino(s, ino_shard(stray->content_id)), S_IFREG | 0600);
    n.nlink = n.data_version = 1;
    n.content_id = stray->content_id;
    n.size = (uint64_t)stray->last * FS_BLOCK + last.n;
    n.hi = ((uint64_t)stray->last + 1) * FS_BLOCK;
    rows_put_inode(&s->rows, &n);
    add_name(s, lost_found(s), name, n.ino, n.mode);
    add_finding(s, "found", s->lost_found, name,
                "data of a file whose inode is lost; it may have gaps, or lack its end");
}

/* --- directories ------------------------------------------------------------------------------ */

/* Reports what a directory has lost. This must run before lost+found adds to any count of
 * entries. */
static void judge_dir(gpointer key UNUSED, gpointer value, gpointer ctx)
{
    struct salvage *s = ctx;
    const struct dir *d = value;
    const uint64_t found = d->entries + d->dropped;
    struct key lo, hi;
    range_dentries(d->stored.ino, 0, &lo, &hi);
    if (d->lost)
        add_finding(s, "attributes", d, NULL, "its owner, permissions and times are lost");
    if (d->lost && rows_in_gap(&s->rows, key_view(&lo), key_view(&hi)))
        add_finding(s, "incomplete", d, NULL, "an unknown number of its names is lost");
    if (!d->lost && found < d->stored.entries)
        add_finding(s, "incomplete", d, NULL, "%" PRIu64 " of its %" PRIu64 " names are lost",
                    d->stored.entries - found, d->stored.entries);
    add_damage(s, d->stored.ino, d, NULL);
}

static void name_dirs(struct salvage *s)
{
    g_autoptr(GList) all = g_hash_table_get_values(s->dirs); /* lost+found is added meanwhile */
    for (const GList *l = all; l; l = l->next) {
        struct dir *d = l->data;
        if (d->name || d->stored.ino == FS_ROOT)
            continue;
        g_autofree char *name = g_strdup_printf("#%" PRIu64, d->stored.ino);
        add_name(s, lost_found(s), name, d->stored.ino, S_IFDIR);
        adopt_dir(s->lost_found, name, d);
        add_finding(s, "found", d, NULL, "a directory whose name is lost");
    }
}

static void settle_dir(gpointer key UNUSED, gpointer value, gpointer ctx)
{
    struct salvage *s = ctx;
    const struct dir *d = value;
    struct inode n = d->lost ? new_inode(d->stored.ino, S_IFDIR | 0700) : d->stored;
    n.parent = d->parent ? d->parent->stored.ino : FS_ROOT;
    n.entries = d->entries;
    n.nlink = 2 + d->subdirs;
    if (n.parent != d->stored.parent || n.entries != d->stored.entries ||
        n.nlink != d->stored.nlink)
        rows_put_inode(&s->rows, &n);
}

/* --- the volume ------------------------------------------------------------------------------- */

static int make_superblock(struct salvage *s, struct errmsg *msg)
{
    uint8_t row[SUPERBLOCK_SIZE];
    s->super = (struct superblock){
        .format = FS_FORMAT, .shards = (uint16_t)s->rows.shards, .created_ns = clock_wall_ns()};
    if (getrandom(&s->super.name_key, sizeof(s->super.name_key), 0) != sizeof(s->super.name_key))
        return errmsg_set(msg, -ERR_IO, "getrandom gave no key for the new superblock");
    superblock_encode(&s->super, row);
    rows_put(&s->rows, KEY(key_super()), bytes_of(row, sizeof(row)));
    rows_scan(&s->rows, 'E', true, rehash_dentry, s);
    return 0;
}

/* 1: the store had no volume. */
static int open_superblock(struct salvage *s, struct errmsg *msg)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const struct key key = key_super();
    struct bytes value = rows_get(&s->rows, key_view(&key), &a);
    if (value.p)
        return superblock_decode(value, &s->super, msg);
    return rows_in_gap(&s->rows, key_view(&key), key_view(&key)) ? make_superblock(s, msg) : 1;
}

static void settle_counters(struct salvage *s)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct bytes mounts = rows_get(&s->rows, KEY(key_mounts()), &a);
    if (mounts.n == 8)
        s->mount = MAX(s->mount, get_le64(mounts.p));
    rows_put64(&s->rows, KEY(key_mounts()), s->mount);
    if (!rows_get(&s->rows, KEY(key_renames()), &a).p)
        rows_put64(&s->rows, KEY(key_renames()), 0);
}

static void on_quota_row(void *ctx, struct bytes key, struct bytes value)
{
    struct salvage *s = ctx;
    struct quota_record r;
    s->has_quotas |= key_is_usage(key) || quota_record_decode(key, value, &r) == 0;
}

/* The first mount counts their usage again (fs/quota/recount.c). */
static void settle_quotas(struct salvage *s)
{
    rows_scan(&s->rows, 'Q', false, on_quota_row, s);
    rows_scan(&s->rows, 'V', true, on_quota_row, s);
    if (s->has_quotas)
        rows_put(&s->rows, KEY(key_recount()), BYTES_NONE);
}

static void repair(struct salvage *s)
{
    (void)dir_of(s, FS_ROOT);
    rows_scan(&s->rows, 'I', true, on_inode, s);
    g_array_sort(s->content_ids, compare_u64);
    rows_scan(&s->rows, 'E', true, on_dentry, s);
    rows_scan(&s->rows, 'C', false, on_block, s);
    rows_scan(&s->rows, 'X', false, on_xattr, s);
    settle_counters(s);
    settle_quotas(s);
    g_hash_table_foreach(s->dirs, judge_dir, s);
    name_dirs(s);
    for (guint i = 0; i < s->files->len; i++)
        settle_file(s, &g_array_index(s->files, struct file, i));
    g_hash_table_foreach(s->strays, settle_stray, s);
    g_hash_table_foreach(s->dirs, settle_dir, s);
}

static void dir_free(gpointer p)
{
    struct dir *d = p;
    g_free(d->name);
    g_free(d);
}

static void finding_clear(gpointer p)
{
    struct finding *f = p;
    g_free(f->name);
    g_free(f->detail);
    g_free(f->path);
}

int salvage_volume(const struct salvage_options *o, struct errmsg *msg)
{
    struct salvage s = {
        .rows = {.o = o, .shards = client_shards(o->client)},
        .files = g_array_new(FALSE, FALSE, sizeof(struct file)),
        .content_ids = g_array_new(FALSE, FALSE, sizeof(fs_ino)),
        .dirs = g_hash_table_new_full(ino_hash, g_int64_equal, NULL, dir_free),
        .damages = g_hash_table_new_full(ino_hash, g_int64_equal, NULL, g_free),
        .strays = g_hash_table_new_full(ino_hash, g_int64_equal, NULL, g_free),
        .findings = g_array_new(FALSE, FALSE, sizeof(struct finding)),
        .mount = 1,
    };
    g_array_set_clear_func(s.findings, finding_clear);
    int rc = open_superblock(&s, msg);
    if (rc == 0)
        repair(&s);
    int err = rows_finish(&s.rows);
    if (err < 0)
        rc = errmsg_set(msg, err, "repair the files: %s", err_text(err));
    if (rc == 0)
        report(&s);
    g_array_unref(s.files);
    g_array_unref(s.content_ids);
    g_hash_table_unref(s.dirs);
    g_hash_table_unref(s.damages);
    g_hash_table_unref(s.strays);
    g_array_unref(s.findings);
    return MIN(rc, 0);
}
