/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/files_mem.h"

struct files_mem {
    struct store_files fs;
    GHashTable *dirs; /* char *path -> GHashTable: char *name -> struct store_file */
    uint64_t clock;   /* begins alike everywhere, so times do not tell two disks apart */
    bool full;
    bool (*misses)(void *arg);
    void *misses_arg;
};

static struct files_mem *mem_of(struct store_files *fs)
{
    return container_of(fs, struct files_mem, fs);
}

/* --- directories ------------------------------------------------------------------------------ */

static int mem_list(struct store_files *fs, const char *dir, GArray **ret)
{
    GHashTable *names = g_hash_table_lookup(mem_of(fs)->dirs, dir);
    GHashTableIter it;
    gpointer name, value;
    if (!names)
        return -ERR_NOT_FOUND;
    *ret = file_list_create();
    g_hash_table_iter_init(&it, names);
    while (g_hash_table_iter_next(&it, &name, &value)) {
        const struct store_file *inode = value;
        const struct listed_file f = {.name = g_strdup(name),
                                      .size = inode->data.n,
                                      .mtime_ns = inode->mtime_ns,
                                      .may_have_holes = inode->holes > 0};
        g_array_append_val(*ret, f);
    }
    file_list_sort(*ret);
    return 0;
}

static int mem_make_dir(struct store_files *fs, const char *dir)
{
    if (!g_hash_table_contains(mem_of(fs)->dirs, dir))
        g_hash_table_insert(
            mem_of(fs)->dirs, g_strdup(dir),
            g_hash_table_new_full(g_str_hash, g_str_equal, g_free, inode_mem_unref));
    return 0;
}

static bool is_within(const char *path, const char *dir)
{
    return g_str_has_prefix(path, dir) && (path[strlen(dir)] == '\0' || path[strlen(dir)] == '/');
}

static int mem_remove_dir(struct store_files *fs, const char *dir)
{
    GHashTableIter it;
    gpointer path;
    g_hash_table_iter_init(&it, mem_of(fs)->dirs);
    while (g_hash_table_iter_next(&it, &path, NULL))
        if (is_within(path, dir))
            g_hash_table_iter_remove(&it);
    return 0;
}

static int mem_sync_dir(struct store_files *fs, const char *dir)
{
    GHashTable *names = g_hash_table_lookup(mem_of(fs)->dirs, dir);
    GHashTableIter it;
    gpointer inode;
    if (!names)
        return -ERR_NOT_FOUND;
    g_hash_table_iter_init(&it, names);
    while (g_hash_table_iter_next(&it, NULL, &inode))
        ((struct store_file *)inode)->has_durable_name = true;
    return 0;
}

void files_mem_crash(struct store_files *fs, const char *dir, const char *suffix)
{
    GHashTable *names = g_hash_table_lookup(mem_of(fs)->dirs, dir);
    GHashTableIter it;
    gpointer name, value;
    if (!names)
        return;
    g_hash_table_iter_init(&it, names);
    while (g_hash_table_iter_next(&it, &name, &value)) {
        struct store_file *inode = value;
        if (!g_str_has_suffix(name, suffix))
            continue;
        if (inode->data.n > inode->synced)
            memset(inode->data.p + inode->synced, 0, inode->data.n - inode->synced);
        if (!inode->has_durable_name)
            g_hash_table_iter_remove(&it);
    }
}

static GHashTable *dirs_create(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                 (GDestroyNotify)g_hash_table_unref);
}

void files_mem_exchange(struct store_files *fs, const char *a, const char *b)
{
    g_autoptr(GHashTable) before = mem_of(fs)->dirs;
    GHashTableIter it;
    gpointer key, names;
    mem_of(fs)->dirs = dirs_create();
    g_hash_table_iter_init(&it, before);
    while (g_hash_table_iter_next(&it, &key, &names)) {
        const char *path = key;
        char *now = is_within(path, a)   ? g_strconcat(b, path + strlen(a), NULL)
                    : is_within(path, b) ? g_strconcat(a, path + strlen(b), NULL)
                                         : g_strdup(path);
        g_hash_table_insert(mem_of(fs)->dirs, now, g_hash_table_ref(names));
    }
}

/* --- names ------------------------------------------------------------------------------------ */

static const char *name_of(const char *path)
{
    return strrchr(path, '/') + 1;
}

static GHashTable *parent_of(struct store_files *fs, const char *path)
{
    g_autofree char *dir = g_path_get_dirname(path);
    return g_hash_table_lookup(mem_of(fs)->dirs, dir);
}

struct store_file *files_mem_find(struct store_files *fs, const char *path)
{
    GHashTable *names = parent_of(fs, path);
    return names ? g_hash_table_lookup(names, name_of(path)) : NULL;
}

static int set_name(struct store_files *fs, const char *path, struct store_file *inode)
{
    GHashTable *names = parent_of(fs, path);
    if (!names || !inode)
        return -ERR_NOT_FOUND;
    g_hash_table_replace(names, g_strdup(name_of(path)), inode_mem_ref(inode));
    return 0;
}

static int mem_remove(struct store_files *fs, const char *path)
{
    GHashTable *names = parent_of(fs, path);
    return names && g_hash_table_remove(names, name_of(path)) ? 0 : -ERR_NOT_FOUND;
}

static int mem_link(struct store_files *fs, const char *from, const char *to)
{
    return files_mem_find(fs, to) ? -ERR_EXISTS : set_name(fs, to, files_mem_find(fs, from));
}

void files_mem_link_inode(struct store_files *fs, struct store_file *inode, const char *path)
{
    inode->mem = mem_of(fs);
    ASSERT(set_name(fs, path, inode) == 0);
}

static gboolean is_that(gpointer name, gpointer inode, gpointer that)
{
    return inode == that;
}

static bool mem_has_other_links(struct store_files *fs, const char *path)
{
    struct store_file *inode = files_mem_find(fs, path);
    GHashTableIter it;
    gpointer names;
    g_hash_table_iter_init(&it, mem_of(fs)->dirs);
    while (inode && g_hash_table_iter_next(&it, NULL, &names))
        if (names != parent_of(fs, path) && g_hash_table_find(names, is_that, inode))
            return true;
    return false;
}

static int mem_rename(struct store_files *fs, const char *from, const char *to)
{
    int err = set_name(fs, to, files_mem_find(fs, from));
    return err < 0 ? err : mem_remove(fs, from);
}

/* --- contents --------------------------------------------------------------------------------- */

static int mem_read_at(struct store_file *f, void *p, size_t n, uint64_t offset, enum file_read how)
{
    if (how == FILE_READ_CACHED && f->mem->misses && f->mem->misses(f->mem->misses_arg))
        return -ERR_BUSY;
    return inode_mem_read(f, p, n, offset);
}

static int mem_read(struct store_files *fs, const char *path, void *p, size_t n, uint64_t offset)
{
    struct store_file *inode = files_mem_find(fs, path);
    int err = inode ? mem_read_at(inode, p, n, offset, FILE_READ_ANY) : -ERR_NOT_FOUND;
    if (err == 0 && n > 0 && offset + n > inode->synced) {
        const size_t synced = inode->synced - MIN(inode->synced, offset);
        memset((uint8_t *)p + synced, 0, n - synced);
    }
    return err;
}

static int mem_open(struct store_files *fs, const char *path, struct store_file **ret)
{
    struct store_file *inode = files_mem_find(fs, path);
    if (!inode)
        return -ERR_NOT_FOUND;
    *ret = inode_mem_ref(inode);
    return 0;
}

static struct store_file *inode_create(struct store_files *fs)
{
    struct store_file *inode = inode_mem_create();
    inode->mem = mem_of(fs);
    inode->mtime_ns = ++inode->mem->clock;
    return inode;
}

static int mem_create(struct store_files *fs, const char *path, struct store_file **ret)
{
    if (!parent_of(fs, path))
        return -ERR_NOT_FOUND;
    *ret = inode_create(fs);
    return set_name(fs, path, *ret);
}

static int mem_create_temporary(struct store_files *fs, const char *dir, struct store_file **ret)
{
    if (!g_hash_table_contains(mem_of(fs)->dirs, dir))
        return -ERR_NOT_FOUND;
    *ret = inode_create(fs);
    return 0;
}

static int mem_append(struct store_file *f, struct bytes data)
{
    enc_raw(&f->data, data.p, data.n);
    f->mtime_ns = ++f->mem->clock;
    return 0;
}

static int mem_append_hole(struct store_file *f, uint64_t n)
{
    memset(enc_room(&f->data, n), 0, n);
    f->holes += n;
    f->mtime_ns = ++f->mem->clock;
    return 0;
}

void files_mem_write_durably(struct store_file *inode, uint64_t offset, struct bytes data)
{
    if (offset + data.n > inode->data.n) {
        const size_t more = offset + data.n - inode->data.n;
        memset(enc_room(&inode->data, more), 0, more);
    }
    if (data.n > 0)
        memcpy(inode->data.p + offset, data.p, data.n);
    inode->synced = inode->data.n;
    if (inode->mem)
        inode->mtime_ns = ++inode->mem->clock;
}

static int mem_sync(struct store_file *f)
{
    if (f->mem->full)
        return -ERR_NO_SPACE;
    f->synced = f->data.n;
    return 0;
}

static void mem_close(struct store_file *f)
{
    inode_mem_unref(f);
}

/* Durable at once, which is the worst case. A sector of zeros counts as a hole that is there already. */
static int mem_punch(struct store_files *fs, const char *path, uint64_t offset, uint64_t n)
{
    static const uint8_t zeros[INODE_MEM_SECTOR];
    struct store_file *f = files_mem_find(fs, path);
    if (!f || mem_has_other_links(fs, path))
        return f ? -ERR_BUSY : -ERR_NOT_FOUND;
    for (uint64_t at = offset; at + INODE_MEM_SECTOR <= MIN(offset + n, f->data.n);
         at += INODE_MEM_SECTOR) {
        if (memcmp(f->data.p + at, zeros, INODE_MEM_SECTOR) == 0)
            continue;
        memset(f->data.p + at, 0, INODE_MEM_SECTOR);
        f->holes += INODE_MEM_SECTOR;
        f->mtime_ns = ++f->mem->clock;
    }
    return 0;
}

static uint64_t mem_hole_bytes(struct store_files *fs, const char *path)
{
    const struct store_file *f = files_mem_find(fs, path);
    return f ? f->holes : 0;
}

static bool mem_frees_whole_extents(struct store_files *fs, const char *dir)
{
    return false;
}

/* --- damage ----------------------------------------------------------------------------------- */

void files_mem_flip(struct store_files *fs, const char *path, uint64_t offset)
{
    struct store_file *inode = files_mem_find(fs, path);
    ASSERT(inode && offset < inode->data.n);
    inode->data.p[offset] ^= 1;
    inode->was_damaged = true;
}

void files_mem_set_readable(struct store_files *fs, const char *path, uint64_t offset,
                            bool readable)
{
    struct store_file *inode = files_mem_find(fs, path);
    const uint64_t sector = offset / INODE_MEM_SECTOR;
    ASSERT(inode);
    if (!inode->unreadable)
        inode->unreadable = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    for (guint i = inode->unreadable->len; i-- > 0;)
        if (g_array_index(inode->unreadable, uint64_t, i) == sector)
            g_array_remove_index_fast(inode->unreadable, i);
    inode->was_damaged |= !readable;
    if (!readable)
        g_array_append_val(inode->unreadable, sector);
}

/* --- life ------------------------------------------------------------------------------------- */

struct store_files *files_mem_create(void)
{
    struct files_mem *m = g_new0(struct files_mem, 1);
    m->fs = (struct store_files){
        .list = mem_list,
        .make_dir = mem_make_dir,
        .remove_dir = mem_remove_dir,
        .sync_dir = mem_sync_dir,
        .read = mem_read,
        .open = mem_open,
        .read_at = mem_read_at,
        .create = mem_create,
        .create_temporary = mem_create_temporary,
        .append = mem_append,
        .append_hole = mem_append_hole,
        .sync = mem_sync,
        .close = mem_close,
        .punch = mem_punch,
        .hole_bytes = mem_hole_bytes,
        .frees_whole_extents = mem_frees_whole_extents,
        .rename = mem_rename,
        .link = mem_link,
        .hard_link = mem_link,
        .has_other_links = mem_has_other_links,
        .remove = mem_remove,
    };
    m->dirs = dirs_create();
    return &m->fs;
}

static void copy_file(struct store_files *to, const char *dir, const char *name,
                      const struct store_file *from)
{
    g_autofree char *path = g_build_filename(dir, name, NULL);
    struct store_file *f;
    ASSERT(mem_create(to, path, &f) == 0);
    files_mem_write_durably(f, 0, enc_view(&from->data));
    f->holes = from->holes;
    f->mtime_ns = from->mtime_ns;
    f->has_durable_name = true;
    mem_close(f);
}

void files_mem_copy(struct store_files *to, struct store_files *from)
{
    GHashTableIter dirs, files;
    gpointer dir, names, name, inode;
    g_hash_table_remove_all(mem_of(to)->dirs);
    mem_of(to)->clock = MAX(mem_of(to)->clock, mem_of(from)->clock);
    g_hash_table_iter_init(&dirs, mem_of(from)->dirs);
    while (g_hash_table_iter_next(&dirs, &dir, &names)) {
        (void)mem_make_dir(to, dir);
        g_hash_table_iter_init(&files, names);
        while (g_hash_table_iter_next(&files, &name, &inode))
            copy_file(to, dir, name, inode);
    }
}

void files_mem_destroy(struct store_files *fs)
{
    g_hash_table_unref(mem_of(fs)->dirs);
    g_free(mem_of(fs));
}

void files_mem_set_misses(struct store_files *fs, bool (*misses)(void *arg), void *arg)
{
    mem_of(fs)->misses = misses;
    mem_of(fs)->misses_arg = arg;
}

void files_mem_set_full(struct store_files *fs, bool full)
{
    mem_of(fs)->full = full;
}
