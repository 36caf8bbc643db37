/* SPDX-License-Identifier: Apache-2.0 */
/*
 * adopt.c - gives a store that has arrived without page files the local ones (arrival.h).
 *
 * Replicas have the same pages in different places, so the maps that have arrived are rewritten. A page
 * is *homeless* while its place is in a file that the store lacks. The first pass asks the old store's
 * map of the same key where it is. Then the files are read that have live pages which no readable map has
 * named, and further passes look the homeless pages up by checksum.
 */
#include "cluster/store/pages/arrival.h"
#include "cluster/store/pages/impl.h"

#define INDEX_PAGES (1u << 24) /* of one pass: 64 GiB of pages in 256 MiB of memory */

struct local_file {
    char *path;
    uint64_t id;     /* in its own store */
    uint64_t new_id; /* 0: it is not linked yet */
    uint32_t size;
    uint32_t untaken; /* live pages, at most; 0: the file is of no more use */
    uint8_t
        *taken; /* a bit for each page, since a place belongs to one map; NULL while none is set */
};

struct indexed_page {
    uint64_t checksum;
    uint32_t file, page; /* the first is an index of adoption.files */
};

struct adoption {
    struct arrival *arrival;
    GPtrArray *files;   /* struct local_file */
    GHashTable *of_old; /* &id -> those of them that are the open old store's */
    GArray *index;      /* struct indexed_page, sorted; empty in the first pass */
    uint32_t scanned;   /* the file that is being added to it */
    uint64_t n_adopted;
};

/* --- the local files -------------------------------------------------------------------------- */

static void local_file_destroy(void *p)
{
    struct local_file *f = p;
    g_free(f->path);
    g_free(f->taken);
    g_free(f);
}

static uint32_t count_usable(struct pages *old, uint64_t id)
{
    pthread_mutex_lock(&old->lock);
    const struct page_file *f = file_find(old, id);
    const uint32_t n = f && !f->is_open ? f->counts.live : 0;
    pthread_mutex_unlock(&old->lock);
    return n;
}

static int list_files(struct adoption *ad, const char *dir)
{
    struct store_files *fs = ad->arrival->store->config.files;
    struct pages *old = ad->arrival->old;
    const bool is_old = old && strcmp(dir, old->config.dir) == 0;
    g_autoptr(GArray) listed = NULL;
    uint64_t id;
    int err = fs->list(fs, dir, &listed);
    for (guint i = 0; err == 0 && i < listed->len; i++) {
        if (!file_name_parse(file_list_at(listed, i)->name, &id))
            continue;
        const uint32_t size = (uint32_t)(file_list_at(listed, i)->size / PAGE_BYTES);
        struct local_file *f = g_new(struct local_file, 1);
        *f = (struct local_file){file_path(dir, id), id, .size = size,
                                 .untaken = is_old ? count_usable(old, id) : size};
        g_ptr_array_add(ad->files, f);
        if (is_old)
            g_hash_table_insert(ad->of_old, &f->id, f);
    }
    return only_lack(err);
}

/* With write_lock. It gets a new id, for the sender's files may have its old one. A process that was
 * killed may have left its end unsynced. */
static int link_file(struct pages *p, struct local_file *local)
{
    struct store_files *fs = p->config.files;
    g_autofree char *path = file_path(p->config.dir, p->next_id);
    struct store_file *opened;
    int err = fs->open(fs, local->path, &opened);
    if (err < 0)
        return err;
    err = fs->sync(opened);
    fs->close(opened);
    if (err == 0)
        err = fs->hard_link(fs, local->path, path);
    if (err < 0)
        return err;
    p->appender.needs_dir_sync = true;
    pthread_mutex_lock(&p->lock);
    struct page_file *f = file_add(p, p->next_id);
    f->is_adopted = true;
    f->written = UINT32_MAX;
    file_grow(p, f, local->size);
    pthread_mutex_unlock(&p->lock);
    local->new_id = f->id;
    return 0;
}

static bool is_free(const struct local_file *f, uint32_t page)
{
    return f->untaken > 0 && page < f->size && !(f->taken && f->taken[page / 8] >> (page % 8) & 1);
}

/* Links the file into the new store. If that fails, its pages come from the sender instead. The
 * caller holds write_lock. */
static bool ensure_linked(struct pages *p, struct local_file *f)
{
    if (f->untaken > 0 && f->new_id == 0 && link_file(p, f) < 0)
        f->untaken = 0;
    return f->untaken > 0;
}

/* Gives `page` the place `at` in a local file, if that place is free. The caller holds
 * write_lock. */
static void take_place(struct adoption *ad, struct local_file *f, uint32_t at, struct page *page)
{
    if (!f || !is_free(f, at) || !ensure_linked(ad->arrival->store, f))
        return;
    if (!f->taken)
        f->taken = g_malloc0(f->size / 8 + 1);
    f->taken[at / 8] |= (uint8_t)(1u << (at % 8));
    if (--f->untaken == 0)
        g_free(TAKE(f->taken));
    page->place = (struct page_place){f->new_id, at};
    ad->n_adopted++;
}

/* --- one value -------------------------------------------------------------------------------- */

/* A bad page keeps its place, since pages_verify may have a use for the bad copy. */
static bool is_homeless(const struct pages *p, const struct page *page)
{
    const struct page_file *f = page->is_bad ? NULL : file_find(p, page->place.file);
    return f && f->is_short;
}

/* A table store whose compaction has met damage refuses lookups, but not iterators. */
static int read_old_map(struct pages *old, struct bytes key, struct arena *a, struct page_map *ret)
{
    int err = read_map(&(struct reading){.pages = old, .arena = a}, key, ret);
    if (!is_read_error(err))
        return err;
    struct store *t = old->tables;
    struct bytes lo = map_key(a, key), found, row;
    struct store_iter *it = t->ops->iter_open(t, NULL, lo, arena_key_after(a, lo));
    if (t->ops->iter_next(it, &found, &row))
        err = page_map_decode(arena_copy(a, row), a, ret);
    (void)t->ops->iter_close(it);
    return err;
}

static void adopt_by_map(struct adoption *ad, struct draft *d, struct arena *a)
{
    struct page_map old;
    if (read_old_map(ad->arrival->old, d->key, a, &old) < 0)
        return;
    for (unsigned i = 0; i < pages_for(MIN(old.size, d->map.size)); i++) {
        const struct page *own = &old.pages[i];
        struct page *page = &d->map.pages[i];
        if (is_homeless(ad->arrival->store, page) && !own->is_bad &&
            own->checksum == page->checksum)
            take_place(ad, g_hash_table_lookup(ad->of_old, &own->place.file), own->place.page,
                       page);
    }
}

/* Equal pages are taken in the order of the index, so the free ones follow the others. */
static void adopt_by_checksum(struct adoption *ad, struct page *page)
{
    const struct indexed_page *all = &g_array_index(ad->index, struct indexed_page, 0);
    guint lo = 0, hi = ad->index->len;
    while (lo < hi) {
        const guint mid = lo + (hi - lo) / 2;
        const struct indexed_page *e = &all[mid];
        if (e->checksum < page->checksum ||
            (e->checksum == page->checksum && !is_free(ad->files->pdata[e->file], e->page)))
            lo = mid + 1;
        else
            hi = mid;
    }
    if (lo < ad->index->len && all[lo].checksum == page->checksum)
        take_place(ad, ad->files->pdata[all[lo].file], all[lo].page, page);
}

static int adopt_value(struct adoption *ad, struct bytes key)
{
    CLEANUP(batch_finish) struct batch b;
    const uint64_t before = ad->n_adopted;
    struct draft *d;
    batch_init(&b, ad->arrival->store);
    int err = batch_change_map(&b, key, &d);
    if (err < 0)
        return err == -ERR_NOT_FOUND ? 0 : err;
    if (ad->index->len == 0)
        adopt_by_map(ad, d, b.reading.arena);
    for (unsigned i = 0; ad->index->len > 0 && i < pages_for(d->map.size); i++)
        if (is_homeless(b.pages, &d->map.pages[i]))
            adopt_by_checksum(ad, &d->map.pages[i]);
    return ad->n_adopted > before ? batch_write(&b) : 0;
}

/* --- passes ----------------------------------------------------------------------------------- */

static bool is_missing(const struct page_file *f)
{
    return f->is_short && f->counts.live > 0;
}

static GArray *list_missing(const struct pages *p)
{
    GArray *list = file_list_create();
    for (const GList *l = p->in_order.head; l; l = l->next) {
        const struct page_file *f = l->data;
        if (!is_missing(f))
            continue;
        g_autofree char *path = file_path(p->config.dir, f->id);
        g_array_append_vals(list, &(struct listed_file){.name = g_path_get_basename(path)}, 1);
    }
    return list;
}

static bool misses_any(const struct pages *p)
{
    const GList *l = p->in_order.head;
    while (l && !is_missing(l->data))
        l = l->next;
    return l != NULL;
}

static int run_pass(struct adoption *ad)
{
    struct pages *p = ad->arrival->store;
    int err = 0;
    for (const GList *l = p->in_order.head; l && err == 0; l = l->next) {
        const struct page_file *f = l->data;
        g_autoptr(GArray) keys = NULL;
        if (!is_missing(f))
            continue;
        err = file_keys(p, f->id, &keys);
        for (guint i = 0; err == 0 && i < keys->len; i++)
            err = ad->arrival->cancel ? -ERR_CANCELED : adopt_value(ad, file_key_at(keys, i));
    }
    return err;
}

static int index_page(void *adoption, uint32_t page, const uint8_t *contents)
{
    struct adoption *ad = adoption;
    const struct indexed_page e = {page_checksum(contents), ad->scanned, page};
    if (is_free(ad->files->pdata[e.file], page))
        g_array_append_val(ad->index, e);
    return 0;
}

/* The link comes first: without it the old store could punch a dead page that is in the index. Zeros at
 * the end of a file of the log may be room that the log is yet to write to. */
static int index_file(struct adoption *ad, struct local_file *f)
{
    struct pages *p = ad->arrival->store;
    static const uint8_t zeros[PAGE_BYTES];
    const uint64_t of_zeros = page_checksum(zeros);
    const guint first = ad->index->len;
    pthread_mutex_lock(&p->write_lock);
    const bool is_usable = ensure_linked(p, f);
    pthread_mutex_unlock(&p->write_lock);
    int err = is_usable ? scan_file(ad->arrival, f->path, f->size, index_page, ad) : 0;
    guint end = ad->index->len;
    while (f->id & FOREIGN_FILE_BIT && end > first &&
           g_array_index(ad->index, struct indexed_page, end - 1).checksum == of_zeros)
        end--;
    g_array_set_size(ad->index, end);
    return err;
}

static int by_checksum(const void *a, const void *b)
{
    const struct indexed_page *x = a, *y = b;
    return (x->checksum > y->checksum) - (x->checksum < y->checksum);
}

static int adopt_all(struct adoption *ad)
{
    struct arrival *a = ad->arrival;
    int err = 0;
    for (const char *const *dir = a->dirs; *dir && err == 0; dir++)
        err = list_files(ad, *dir);
    if (err == 0 && g_hash_table_size(ad->of_old) > 0)
        err = run_pass(ad);
    while (err == 0 && ad->scanned < ad->files->len && misses_any(a->store)) {
        g_array_set_size(ad->index, 0);
        for (; err == 0 && ad->scanned < ad->files->len && ad->index->len < INDEX_PAGES;
             ad->scanned++)
            err = index_file(ad, ad->files->pdata[ad->scanned]);
        g_array_sort(ad->index, by_checksum); /* stable, so runs of equal pages stay runs */
        if (err == 0 && ad->index->len > 0)
            err = run_pass(ad);
    }
    return err;
}

int pages_adopt(struct arrival *a, uint64_t *ret_bytes, GArray **ret_missing)
{
    g_autoptr(GPtrArray) files = g_ptr_array_new_with_free_func(local_file_destroy);
    g_autoptr(GHashTable) of_old = g_hash_table_new(g_int64_hash, g_int64_equal);
    g_autoptr(GArray) index = g_array_new(FALSE, FALSE, sizeof(struct indexed_page));
    struct adoption ad = {a, files, of_old, index};
    struct pages *old = a->old;
    struct pin pin;
    if (old) {
        pin_take(old, &pin, false);
        pthread_mutex_lock(&old->write_lock);
        appender_close_file(old);
        pthread_mutex_unlock(&old->write_lock);
        (void)!appender_sync(old); /* after an error that file stays open, and is left out */
    }
    int err = adopt_all(&ad);
    if (old)
        pin_release(old, &pin);
    if (err < 0)
        return err;
    *ret_bytes = ad.n_adopted * PAGE_BYTES;
    *ret_missing = list_missing(a->store);
    return 0;
}
