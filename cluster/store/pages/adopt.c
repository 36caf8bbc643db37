/* SPDX-License-Identifier: Apache-2.0 */
/*
 * adopt.c - gives a store that has arrived without page files the local ones (arrival.h).
 *
 * Replicas have the same pages in different places, so the maps that have arrived are rewritten. A page
 * is *unlocated* while its place is in a file that the store lacks. First the old store's map of the same
 * key is asked where it is. The pages that are still unlocated, and those of local files that have no
 * readable maps, are then sorted by checksum and joined. Among so many pairs two different pages may have
 * the same checksum, so a match of the join counts only if its place confirms it.
 */
#include "cluster/store/pages/arrival.h"
#include "cluster/store/pages/impl.h"
#include "cluster/store/sorter.h"

#define SORT_BYTES   MIB(16) /* little enough that a cancellation need not wait long */
#define BATCH_VALUES 64

struct local_file {
    char *path;
    uint64_t id;     /* in its own store */
    uint64_t new_id; /* 0: it is not linked yet */
    bool is_of_old;  /* the open old store's */
    uint32_t size;
    uint32_t untaken; /* live pages, at most; 0: the file is of no more use */
};

/* Records for sorter.h, so numbers are big-endian. Equal pages stay in their order, and runs stay runs. */
struct local_place {
    uint8_t file[4], page[4]; /* the first is an index of adoption.files */
};

struct value_page {
    uint8_t key[STORE_EDITABLE_SIZE], number;
};
static_assert(VALUE_PAGES_MAX <= UINT8_MAX + 1, "the number of a page is a byte");

struct spare_page {
    uint8_t checksum[8];
    struct local_place place;
};

struct unlocated_page {
    uint8_t checksum[8];
    struct value_page page;
};

struct match {
    struct value_page page;
    struct local_place place;
    uint8_t checksum[8];
};

struct adoption {
    struct arrival *arrival;
    GPtrArray *files;   /* struct local_file */
    GHashTable *of_old; /* &id -> those of them that are the open old store's */
    struct sorter *spare, *unlocated, *matches;
    bool has_spare;
    uint64_t n_adopted;
};

/* --- the local files -------------------------------------------------------------------------- */

static void local_file_destroy(void *p)
{
    struct local_file *f = p;
    g_free(f->path);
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

/* `present`: the files of the new store. One that it has reused must not get a second name there, since
 * the collector leaves files with other links alone. */
static int list_files(struct adoption *ad, const char *dir, const GArray *present)
{
    struct store_files *fs = ad->arrival->store->config.files;
    struct pages *old = ad->arrival->old;
    const bool is_old = old && strcmp(dir, old->config.dir) == 0;
    g_autoptr(GArray) listed = NULL;
    uint64_t id;
    int err = fs->list(fs, dir, &listed);
    for (guint i = 0; err == 0 && i < listed->len; i++) {
        if (!file_name_parse(file_list_at(listed, i)->name, &id) ||
            file_is_shared(present, file_list_at(listed, i)))
            continue;
        const uint32_t size = (uint32_t)(file_list_at(listed, i)->size / PAGE_BYTES);
        struct local_file *f = g_new(struct local_file, 1);
        *f = (struct local_file){file_path(dir, id), id, .is_of_old = is_old, .size = size,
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

/* Links the file into the new store. If that fails, its pages come from the sender instead. The
 * caller holds write_lock. */
static bool ensure_linked(struct pages *p, struct local_file *f)
{
    if (f->untaken > 0 && f->new_id == 0 && link_file(p, f) < 0)
        f->untaken = 0;
    return f->untaken > 0;
}

/* Gives `page` the place `at` in a local file, if that can be linked. The caller holds write_lock. */
static void take_place(struct adoption *ad, struct local_file *f, uint32_t at, struct page *page)
{
    if (!f || at >= f->size || !ensure_linked(ad->arrival->store, f))
        return;
    f->untaken--;
    page->place = (struct page_place){f->new_id, at};
    ad->n_adopted++;
}

/* --- under the same key ----------------------------------------------------------------------- */

/* A bad page keeps its place, since pages_verify may have a use for the bad copy. */
static bool is_unlocated(const struct pages *p, const struct page *page)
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

static bool take_old_places(struct adoption *ad, struct page_map *m, const struct page_map *old)
{
    const uint64_t before = ad->n_adopted;
    for (unsigned i = 0; i < pages_for(MIN(old->size, m->size)); i++) {
        const struct page *own = &old->pages[i];
        struct page *page = &m->pages[i];
        if (is_unlocated(ad->arrival->store, page) && !own->is_bad &&
            own->checksum == page->checksum)
            take_place(ad, g_hash_table_lookup(ad->of_old, &own->place.file), own->place.page,
                       page);
    }
    return ad->n_adopted > before;
}

static int adopt_values(struct adoption *ad, const GArray *keys, guint first)
{
    CLEANUP(batch_finish) struct batch b;
    bool has_changed = false;
    batch_init(&b, ad->arrival->store);
    for (guint i = first; i < MIN(keys->len, first + BATCH_VALUES); i++) {
        struct page_map old;
        struct draft *d;
        if (ad->arrival->cancel)
            return -ERR_CANCELED;
        if (read_old_map(ad->arrival->old, file_key_at(keys, i), b.reading.arena, &old) < 0)
            continue;
        int err = batch_change_map(&b, file_key_at(keys, i), &d);
        if (err == 0)
            has_changed |= take_old_places(ad, &d->map, &old);
        else if (err != -ERR_NOT_FOUND)
            return err;
    }
    return has_changed ? batch_write(&b) : 0;
}

static int adopt_by_key(struct adoption *ad, uint64_t file, const GArray *keys)
{
    int err = 0;
    for (guint i = 0; err == 0 && i < keys->len; i += BATCH_VALUES)
        err = adopt_values(ad, keys, i);
    return err;
}

/* Calls `each` for the files that the store lacks, with the keys that may have pages in them. */
static int walk_missing(struct adoption *ad,
                        int (*each)(struct adoption *ad, uint64_t file, const GArray *keys))
{
    struct pages *p = ad->arrival->store;
    int err = 0;
    for (const GList *l = p->in_order.head; l && err == 0; l = l->next) {
        const struct page_file *f = l->data;
        g_autoptr(GArray) keys = NULL;
        if (!file_is_missing(f))
            continue;
        err = file_keys(p, f->id, &keys);
        if (err == 0)
            err = each(ad, f->id, keys);
    }
    return err;
}

/* --- the local pages that no map names --------------------------------------------------------- */

struct inventory {
    uint64_t file; /* its id in the new store */
    uint32_t size;
    struct inventory_page {
        uint64_t checksum;
        bool is_spare;
    } *pages;
};

static int note_contents(void *inventory, uint32_t page, const uint8_t *contents)
{
    struct inventory *in = inventory;
    in->pages[page] = (struct inventory_page){page_checksum(contents), true};
    return 0;
}

/* A place belongs to one map. */
static void note_taken(void *inventory, const struct page_map *m)
{
    struct inventory *in = inventory;
    for (const struct page *page = m->pages; page < m->pages + pages_for(m->size); page++)
        if (page->place.file == in->file && page->place.page < in->size)
            in->pages[page->place.page].is_spare = false;
}

/* The link comes first: without it the old store could punch a dead page that was read. Zeros at the end
 * of a file of the log may be room that the log is yet to write to. */
static int read_contents(struct adoption *ad, struct local_file *f, struct inventory *in)
{
    struct pages *p = ad->arrival->store;
    static const uint8_t zeros[PAGE_BYTES];
    const uint64_t of_zeros = page_checksum(zeros);
    pthread_mutex_lock(&p->write_lock);
    const bool is_usable = ensure_linked(p, f);
    pthread_mutex_unlock(&p->write_lock);
    int err = is_usable ? scan_file(ad->arrival, f->path, f->size, note_contents, in) : 0;
    for (uint32_t i = f->size; f->id & FOREIGN_FILE_BIT && i-- > 0;) {
        if (in->pages[i].is_spare && in->pages[i].checksum != of_zeros)
            break;
        in->pages[i].is_spare = false;
    }
    return err;
}

static void ignore_map(void *arg, const struct page_map *m)
{
}

static bool has_old_maps(const struct adoption *ad, const struct local_file *f)
{
    return f->is_of_old && file_maps(ad->arrival->old, f->id, ignore_map, NULL) == 0;
}

static int add_spare_pages(struct adoption *ad, uint32_t index)
{
    struct local_file *f = ad->files->pdata[index];
    if (f->untaken == 0 || has_old_maps(ad, f))
        return 0;
    g_autofree struct inventory_page *pages = g_new0(struct inventory_page, f->size);
    struct inventory in = {.size = f->size, .pages = pages};
    int err = read_contents(ad, f, &in);
    in.file = f->new_id;
    if (err == 0 && f->new_id != 0)
        err = file_maps(ad->arrival->store, f->new_id, note_taken, &in);
    for (uint32_t i = 0; err == 0 && i < f->size; i++) {
        struct spare_page spare;
        put_be64(spare.checksum, pages[i].checksum);
        put_be32(spare.place.file, index);
        put_be32(spare.place.page, i);
        ad->has_spare |= pages[i].is_spare;
        err = pages[i].is_spare ? sorter_add(ad->spare, bytes_of(&spare, sizeof(spare)), NULL) : 0;
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): g_autofree frees it */
    return err;
}

/* --- by checksum ------------------------------------------------------------------------------ */

static int add_unlocated_value(struct adoption *ad, uint64_t file, struct bytes key)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct unlocated_page unlocated;
    struct page_map m;
    int err = read_map(&(struct reading){.pages = ad->arrival->store, .arena = &a}, key, &m);
    if (err < 0)
        return err == -ERR_NOT_FOUND ? 0 : err;
    memcpy(unlocated.page.key, key.p, key.n);
    for (unsigned i = 0; err == 0 && i < pages_for(m.size); i++) {
        put_be64(unlocated.checksum, m.pages[i].checksum);
        unlocated.page.number = (uint8_t)i;
        if (m.pages[i].place.file == file && !m.pages[i].is_bad)
            err = sorter_add(ad->unlocated, bytes_of(&unlocated, sizeof(unlocated)), NULL);
    }
    return err;
}

static int add_unlocated_pages(struct adoption *ad, uint64_t file, const GArray *keys)
{
    int err = 0;
    for (guint i = 0; err == 0 && i < keys->len; i++)
        err = ad->arrival->cancel ? -ERR_CANCELED
                                  : add_unlocated_value(ad, file, file_key_at(keys, i));
    return err;
}

/* Copies the next record. 1, 0 after the last one, or an error. */
static int next_record(struct sorter *s, void *ret, size_t size)
{
    struct bytes record;
    const int rc = sorter_next(s, &record, NULL);
    if (rc != 0)
        return MIN(rc, 0);
    if (record.n != size)
        return -ERR_IO; /* the disk has changed its length */
    memcpy(ret, record.p, size);
    return 1;
}

static int join(struct adoption *ad)
{
    struct spare_page spare;
    struct unlocated_page unlocated;
    for (int order = 0, more = 1;;) {
        if (order <= 0)
            more = next_record(ad->spare, &spare, sizeof(spare));
        if (order >= 0 && more > 0)
            more = next_record(ad->unlocated, &unlocated, sizeof(unlocated));
        if (more <= 0 || ad->arrival->cancel)
            return more <= 0 ? more : -ERR_CANCELED;
        order = memcmp(spare.checksum, unlocated.checksum, sizeof(spare.checksum));
        struct match match = {unlocated.page, spare.place};
        memcpy(match.checksum, spare.checksum, sizeof(match.checksum));
        int err = order == 0 ? sorter_add(ad->matches, bytes_of(&match, sizeof(match)), NULL) : 0;
        if (err < 0)
            return err;
    }
}

/* A local page that has the checksum of a page of some value. */
struct candidate {
    struct local_file *file; /* NULL: there is none */
    uint32_t at;
};

/* The match has been on the disk, and may be damaged. */
static void note_match(const struct adoption *ad, const struct page_map *m,
                       const struct match *match, struct candidate *candidates)
{
    const uint32_t file = get_be32(match->place.file);
    const unsigned i = match->page.number;
    if (i < pages_for(m->size) && file < ad->files->len &&
        m->pages[i].checksum == get_be64(match->checksum))
        candidates[i] = (struct candidate){ad->files->pdata[file], get_be32(match->place.page)};
}

static bool are_adjacent(const struct candidate *first, const struct candidate *second)
{
    return first->file == second->file && first->at + 1 == second->at;
}

/* A copy from an interrupted transfer has its pages in the places that the sender's map names. */
static bool is_confirmed(const struct page_map *m, const struct candidate *candidates, unsigned i)
{
    const struct candidate *c = &candidates[i];
    const struct page_place named = m->pages[i].place;
    return (c->file->id == named.file && c->at == named.page) ||
           (i > 0 && are_adjacent(c - 1, c)) ||
           (i + 1 < pages_for(m->size) && are_adjacent(c, c + 1));
}

/* Takes the matches of some values, from *next on. 1: *next is another value's; 0: none is left. */
static int take_matches(struct adoption *ad, struct match *next)
{
    CLEANUP(batch_finish) struct batch b;
    int more = 1;
    batch_init(&b, ad->arrival->store);
    for (unsigned n = 0; more > 0 && n < BATCH_VALUES; n++) {
        const struct bytes key =
            arena_copy(b.reading.arena, bytes_of(next->page.key, sizeof(next->page.key)));
        struct candidate candidates[VALUE_PAGES_MAX] = {0};
        struct draft *d;
        int err = batch_change_map(&b, key, &d);
        if (err < 0)
            return err;
        for (; more > 0 && memcmp(next->page.key, key.p, key.n) == 0;
             more = next_record(ad->matches, next, sizeof(*next)))
            note_match(ad, &d->map, next, candidates);
        for (unsigned i = 0; i < pages_for(d->map.size); i++)
            if (candidates[i].file && is_confirmed(&d->map, candidates, i))
                take_place(ad, candidates[i].file, candidates[i].at, &d->map.pages[i]);
    }
    int err = more < 0 ? more : batch_write(&b);
    return err < 0 ? err : more;
}

static struct sorter *create_sorter(const struct pages *p)
{
    return sorter_create_in(p->config.files, p->config.dir, SORT_BYTES);
}

static int adopt_by_checksum(struct adoption *ad)
{
    struct arrival *a = ad->arrival;
    struct match next;
    int result = 0;
    ad->spare = create_sorter(a->store);
    ad->unlocated = create_sorter(a->store);
    ad->matches = create_sorter(a->store);
    for (guint i = 0; result == 0 && i < ad->files->len; i++)
        result = a->cancel ? -ERR_CANCELED : add_spare_pages(ad, i);
    if (result == 0 && ad->has_spare)
        result = walk_missing(ad, add_unlocated_pages);
    if (result == 0)
        result = join(ad);
    sorter_destroy(TAKE(ad->spare));
    sorter_destroy(TAKE(ad->unlocated));
    if (result == 0)
        result = next_record(ad->matches, &next, sizeof(next));
    while (result > 0)
        result = a->cancel ? -ERR_CANCELED : take_matches(ad, &next);
    sorter_destroy(TAKE(ad->matches));
    return result;
}

/* --- all of it -------------------------------------------------------------------------------- */

static bool misses_any(const struct pages *p)
{
    const GList *l = p->in_order.head;
    while (l && !file_is_missing(l->data))
        l = l->next;
    return l != NULL;
}

static int adopt_all(struct adoption *ad)
{
    struct pages *p = ad->arrival->store;
    g_autoptr(GArray) present = NULL;
    int err = p->config.files->list(p->config.files, p->config.dir, &present);
    for (const char *const *dir = ad->arrival->dirs; *dir && err == 0; dir++)
        err = list_files(ad, *dir, present);
    if (err == 0 && g_hash_table_size(ad->of_old) > 0)
        err = walk_missing(ad, adopt_by_key);
    return err == 0 && misses_any(p) ? adopt_by_checksum(ad) : err;
}

int pages_adopt(struct arrival *a, uint64_t *ret_bytes)
{
    g_autoptr(GPtrArray) files = g_ptr_array_new_with_free_func(local_file_destroy);
    g_autoptr(GHashTable) of_old = g_hash_table_new(g_int64_hash, g_int64_equal);
    struct adoption ad = {a, files, of_old};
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
    if (err == 0)
        *ret_bytes = ad.n_adopted * PAGE_BYTES;
    return err;
}
