/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The state store in memory. Every batch makes a new version of a persistent tree (tree.h), so a
 * view is a reference to a root, and what a crash may leave, a prefix of the batches, is one of the
 * roots since the last flush.
 */
#include "tests/lib/store_mem_disk.h"

#include "cluster/store/pages/pages.h"
#include "tests/lib/files_mem.h"
#include "tests/lib/tables_mem.h"

/* Small, so that tests see files fill and be collected. */
#define FILE_PAGES 64

struct mem {
    struct store store;
    struct store_mem_disk *disk;
    char *dir;
    struct tree *root;
    GQueue unflushed; /* struct tree *: the root after each batch since the last flush */
    bool full;        /* a flush or batch found no room: for good, as with RocksDB */
};

struct store_view {
    struct tree *root;
};

struct store_iter {
    struct tree *root;
    struct tree_iter at;
    uint8_t *hi;
    size_t hi_n;
    const struct mem *of;
    struct store_mem_disk *disk;
    bool tries, names;
    int err;
};

/* --- the disk --------------------------------------------------------------------------------- */

static void image_free(gpointer p)
{
    struct image *i = p;
    tree_unref(i->root);
    g_free(i);
}

struct store_mem_disk *store_mem_disk_create(void)
{
    struct store_mem_disk *d = g_new0(struct store_mem_disk, 1);
    d->images = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, image_free);
    d->files = files_mem_create();
    d->bad_values =
        g_hash_table_new_full(g_bytes_hash, g_bytes_equal, (GDestroyNotify)g_bytes_unref, NULL);
    return d;
}

void store_mem_disk_destroy(struct store_mem_disk *d)
{
    if (!d)
        return;
    g_hash_table_destroy(d->images);
    g_hash_table_destroy(d->bad_values);
    files_mem_destroy(d->files);
    g_free(d);
}

void store_mem_disk_set_room(struct store_mem_disk *d, enum store_mem_room room)
{
    d->room = room;
    files_mem_set_full(d->files, room != STORE_MEM_ROOM);
}

void store_mem_disk_set_misses(struct store_mem_disk *d, bool (*misses)(void *arg), void *arg)
{
    d->misses = misses;
    d->misses_arg = arg;
    files_mem_set_misses(d->files, misses, arg);
}

void store_mem_disk_set_bad(struct store_mem_disk *d, store_mem_bad_fn *is_bad, void *arg)
{
    d->is_bad = is_bad;
    d->bad_arg = arg;
}

static bool row_is_bad(const struct mem *m, struct bytes key, struct bytes value)
{
    return m->disk->is_bad && m->disk->is_bad(m->disk->bad_arg, m->dir, key, value);
}

static bool disk_misses(const struct store_mem_disk *d)
{
    return d->misses && d->misses(d->misses_arg);
}

struct store_files *store_mem_disk_files(struct store_mem_disk *d)
{
    return d->files;
}

static bool is_bad(const struct store_mem_disk *d, struct bytes key)
{
    if (g_hash_table_size(d->bad_values) == 0)
        return false;
    g_autoptr(GBytes) probe = g_bytes_new_static(key.p, key.n);
    return g_hash_table_contains(d->bad_values, probe);
}

void store_mem_disk_set_readable(struct store_mem_disk *d, struct bytes key, bool readable)
{
    g_autoptr(GBytes) copy = g_bytes_new(key.p, key.n);
    if (readable)
        g_hash_table_remove(d->bad_values, copy);
    else
        g_hash_table_add(d->bad_values, g_bytes_ref(copy));
}

void store_mem_disk_keep(struct store_mem_disk *d, const char *dir, struct tree *root)
{
    struct image *i = g_new(struct image, 1);
    i->root = root;
    g_hash_table_replace(d->images, g_strdup(dir), i);
}

void store_mem_disk_copy(struct store_mem_disk *to, struct store_mem_disk *from)
{
    GHashTableIter it;
    gpointer dir, image;
    g_hash_table_remove_all(to->images);
    g_hash_table_iter_init(&it, from->images);
    while (g_hash_table_iter_next(&it, &dir, &image))
        store_mem_disk_keep(to, dir, tree_ref(((struct image *)image)->root));
    files_mem_copy(to->files, from->files);
}

/* --- the store -------------------------------------------------------------------------------- */

static struct mem *mem_of(struct store *s)
{
    return container_of(s, struct mem, store);
}

static const struct tree *root_of(struct store *s, const struct store_view *view)
{
    return view ? view->root : mem_of(s)->root;
}

static int mem_get(struct store *s, struct store_view *view, struct bytes key, struct arena *a,
                   struct bytes *ret)
{
    struct bytes value;
    if (!tree_get(root_of(s, view), key, &value))
        return -ERR_NOT_FOUND;
    if (row_is_bad(mem_of(s), key, value) || is_bad(mem_of(s)->disk, key))
        return -ERR_CORRUPT;
    *ret = arena_copy(a, value);
    return 0;
}

static int mem_try_get(struct store *s, struct store_view *view, struct bytes key, struct arena *a,
                       struct bytes *ret)
{
    int err = disk_misses(mem_of(s)->disk) ? STORE_MISS : mem_get(s, view, key, a, ret);
    return err == -ERR_CORRUPT ? STORE_MISS : err;
}

static int mem_write(struct store *s, const struct store_write *w, size_t n)
{
    struct mem *m = mem_of(s);
    m->full |= m->disk->room == STORE_MEM_FULL;
    if (m->full)
        return -ERR_NO_SPACE;
    for (size_t i = 0; i < n; i++) {
        if (w[i].op == STORE_PUT)
            m->root = tree_put(m->root, w[i].key, w[i].value);
        else
            m->root = tree_delete(m->root, w[i].key);
        if (w[i].value.n >= STORE_LARGE)
            s->lacks_blobs = false;
        if (is_bad(m->disk, w[i].key))
            store_mem_disk_set_readable(m->disk, w[i].key, true);
    }
    /* The reference that the history takes makes the next batch copy instead of change. */
    g_queue_push_tail(&m->unflushed, tree_ref(m->root));
    return 0;
}

static struct store_view *mem_view_open(struct store *s)
{
    struct store_view *v = g_new(struct store_view, 1);
    v->root = tree_ref(mem_of(s)->root);
    return v;
}

static void mem_view_close(struct store *s UNUSED, struct store_view *v)
{
    if (!v)
        return;
    tree_unref(v->root);
    g_free(v);
}

static struct store_iter *mem_iter_open(struct store *s, struct store_view *view, struct bytes lo,
                                        struct bytes hi)
{
    struct store_iter *it = g_new0(struct store_iter, 1);
    it->root = tree_ref((struct tree *)(uintptr_t)root_of(s, view));
    it->hi = g_memdup2(hi.p, hi.n);
    it->hi_n = hi.n;
    it->of = mem_of(s);
    it->disk = mem_of(s)->disk;
    tree_iter_init(&it->at, it->root, lo);
    return it;
}

static struct store_iter *mem_names_open(struct store *s, struct bytes lo, struct bytes hi)
{
    struct store_iter *it = mem_iter_open(s, NULL, lo, hi);
    it->names = true;
    return it;
}

static struct store_iter *mem_try_open(struct store *s, struct store_view *view, struct bytes lo,
                                       struct bytes hi, bool names)
{
    struct store_iter *it = mem_iter_open(s, view, lo, hi);
    it->tries = true;
    it->names = names;
    return it;
}

static bool mem_iter_next(struct store_iter *it, struct bytes *ret_key, struct bytes *ret_value)
{
    struct bytes key, value;
    if (it->err == 0 && it->tries && disk_misses(it->disk))
        it->err = STORE_MISS;
    if (it->err < 0 || !tree_iter_next(&it->at, &key, &value))
        return false;
    if (it->hi_n > 0 && bytes_cmp(key, bytes_of(it->hi, it->hi_n)) >= 0)
        return false;
    if (row_is_bad(it->of, key, value) || (is_bad(it->disk, key) && !it->names)) {
        it->err = it->tries ? STORE_MISS : -ERR_CORRUPT;
        return false;
    }
    *ret_key = key;
    *ret_value = is_bad(it->disk, key) ? bytes_of(NULL, value.n) : value;
    return true;
}

static int mem_iter_close(struct store_iter *it)
{
    if (!it)
        return 0;
    tree_iter_finish(&it->at);
    tree_unref(it->root);
    int err = it->err;
    g_free(it->hi);
    g_free(it);
    return err;
}

static void drop_root(gpointer t)
{
    tree_unref(t);
}

static void forget_history(struct mem *m)
{
    g_queue_clear_full(&m->unflushed, drop_root);
}

static bool mem_first_key(struct store *s, struct store_view *view, struct bytes lo,
                          struct arena *a, struct bytes *ret_key, size_t *ret_size)
{
    struct tree_iter it;
    struct bytes key, value;
    tree_iter_init(&it, root_of(s, view), lo);
    const bool found = tree_iter_next(&it, &key, &value);
    if (found) {
        *ret_key = arena_copy(a, key);
        *ret_size = value.n;
    }
    tree_iter_finish(&it);
    return found;
}

static int pass_barrier(struct store *s)
{
    struct store_barrier *b = s->barrier;
    return b ? b->sync(b) : 0;
}

static int mem_flush_now(struct store *s)
{
    struct mem *m = mem_of(s);
    m->full |= m->disk->room != STORE_MEM_ROOM;
    int err = m->full ? -ERR_NO_SPACE : pass_barrier(s);
    if (err == 0) {
        store_mem_disk_keep(m->disk, m->dir, tree_ref(m->root));
        forget_history(m);
    }
    return err;
}

static void mem_flush(struct store *s, store_done_fn *done, void *arg)
{
    done(arg, mem_flush_now(s));
}

static int mem_require_pages(struct store *s UNUSED)
{
    return 0;
}

static int mem_checkpoint(struct store *s, const char *dir, struct errmsg *msg)
{
    struct mem *m = mem_of(s);
    if (m->full || m->disk->room != STORE_MEM_ROOM || pass_barrier(s) < 0)
        return errmsg_set(msg, -ERR_NO_SPACE, "checkpoint %s: no space", dir);
    if (g_hash_table_contains(m->disk->images, dir))
        return errmsg_set(msg, -ERR_EXISTS, "checkpoint %s: it exists", dir);
    store_mem_disk_keep(m->disk, dir, tree_ref(m->root));
    tables_checkpoint(m->disk->files, m->dir, m->root, dir);
    return 0;
}

static uint64_t mem_approximate_bytes(struct store *s)
{
    return tree_bytes(mem_of(s)->root);
}

static uint64_t mem_approximate_range(struct store *s, struct bytes lo, struct bytes hi)
{
    const struct tree *t = mem_of(s)->root;
    return tree_bytes_before(t, hi) - tree_bytes_before(t, lo);
}

static void mem_close(struct store *s)
{
    struct mem *m = mem_of(s);
    files_mem_crash(m->disk->files, m->dir, PAGE_FILE_SUFFIX);
    forget_history(m);
    tree_unref(m->root);
    g_free(m->dir);
    g_free(m);
}

static const struct store_ops mem_ops = {
    .get = mem_get,
    .write = mem_write,
    .view_open = mem_view_open,
    .view_close = mem_view_close,
    .iter_open = mem_iter_open,
    .names_open = mem_names_open,
    .try_get = mem_try_get,
    .try_open = mem_try_open,
    .iter_next = mem_iter_next,
    .iter_close = mem_iter_close,
    .flush = mem_flush,
    .checkpoint = mem_checkpoint,
    .close = mem_close,
    .approximate_bytes = mem_approximate_bytes,
    .approximate_range = mem_approximate_range,
    .flush_now = mem_flush_now,
    .first_key = mem_first_key,
    .require_pages = mem_require_pages,
};

static bool has_large_value(const struct tree *root)
{
    struct bytes key, value = BYTES_NONE;
    struct tree_iter it;
    tree_iter_init(&it, root, BYTES_NONE);
    while (value.n < STORE_LARGE && tree_iter_next(&it, &key, &value))
        continue;
    tree_iter_finish(&it);
    return value.n >= STORE_LARGE;
}

int store_mem_open_msg(struct store_mem_disk *d, const char *dir, struct store **ret,
                       struct errmsg *msg)
{
    struct image *i = g_hash_table_lookup(d->images, dir);
    if (!i)
        store_mem_disk_keep(d, dir, NULL);
    struct mem *m = g_new0(struct mem, 1);
    *m = (struct mem){
        .store = {.ops = &mem_ops},
        .disk = d,
        .dir = g_strdup(dir),
        .root = tree_ref(i ? i->root : NULL),
    };
    m->store.lacks_blobs = !has_large_value(m->root);
    g_queue_init(&m->unflushed);
    ASSERT(d->files->make_dir(d->files, dir) == 0);
    const struct pages_config config = {d->files, dir, .file_pages = FILE_PAGES};
    return pages_open(&m->store, &config, ret, msg);
}

int store_mem_open(struct store_mem_disk *d, const char *dir, struct store **ret)
{
    return store_mem_open_msg(d, dir, ret, NULL);
}

void store_mem_crash(struct store *s, size_t extra_batches)
{
    struct mem *m = mem_of(s->tables);
    size_t kept = MIN(extra_batches, (size_t)m->unflushed.length);
    if (kept > 0 && pass_barrier(s->tables) == 0)
        store_mem_disk_keep(m->disk, m->dir,
                            tree_ref(g_queue_peek_nth(&m->unflushed, (guint)kept - 1)));
    s->ops->close(s);
}
