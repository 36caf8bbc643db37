/* SPDX-License-Identifier: Apache-2.0 */
/* repair.c - gives bad pages their contents back: from their old places, a peer, or an old store. */
#include "cluster/store/pages/impl.h"

static void count_repaired(struct pages *p, unsigned n)
{
    pthread_mutex_lock(&p->lock);
    p->damage.repaired += n;
    pthread_mutex_unlock(&p->lock);
}

/* --- from a copy ------------------------------------------------------------------------------ */

static int repair_plain(struct batch *b, const struct value_copy *copy)
{
    batch_add_row(b, (struct store_write){.op = STORE_PUT, .key = copy->key, .value = copy->bytes});
    batch_set_damage(b, copy->key, NULL);
    if (b->pages->has_maps || b->pages->stores_list) {
        const struct bytes note = own_key(b->reading.arena, ROW_REPAIRED, copy->key);
        batch_add_row(b, (struct store_write){.op = STORE_PUT, .key = note});
    }
    int err = batch_write(b);
    count_repaired(b->pages, err == 0);
    return err;
}

/* A copy that is vouched for may have some of the page's writes, or all. Writing them again in
 * order gives the newest contents either way. */
static bool repair_page(struct arena *a, struct page *page, const uint8_t *copy, bool is_vouched)
{
    const bool matches = page->place.file != 0 && page_checksum(copy) == page->checksum;
    const bool has_checksum = page->place.file != 0 && !page->writes;
    if (!page->is_bad || !(matches || (is_vouched && !has_checksum)))
        return false;
    uint8_t *contents = memcpy(arena_alloc(a, PAGE_BYTES), copy, PAGE_BYTES);
    if (page->writes)
        page_writes_apply(page->writes, contents);
    *page = (struct page){.contents = contents};
    return true;
}

static int repair_pages(struct batch *b, const struct value_copy *copy, bool is_vouched)
{
    const uint8_t *next = copy->bytes.p;
    unsigned n = 0;
    struct draft *d;
    int err = batch_change_map(b, copy->key, &d);
    if (err < 0)
        return err == -ERR_NOT_FOUND ? -ERR_CORRUPT : err;
    for (unsigned i = 0; i < pages_for(d->map.size); i++) {
        if (!page_set_has(&copy->pages, i))
            continue;
        n += repair_page(b->reading.arena, &d->map.pages[i], next, is_vouched);
        next += PAGE_BYTES;
    }
    err = n > 0 ? batch_write(b) : 0;
    count_repaired(b->pages, err == 0 ? n : 0);
    return err;
}

int pages_repair(struct pages *p, const struct value_copy *copy)
{
    const unsigned n_pages = page_set_count(&copy->pages);
    if (n_pages > 0 && copy->bytes.n != (size_t)n_pages * PAGE_BYTES)
        return -ERR_INVALID;
    CLEANUP(batch_finish) struct batch b;
    batch_init(&b, p);
    const struct damaged_value *v = damage_find(p, copy->key);
    if (!v || (n_pages == 0) != (page_set_count(&v->pages) == 0))
        return 0;
    const bool is_vouched = copy->serial == v->serial;
    if (n_pages > 0)
        return repair_pages(&b, copy, is_vouched);
    return is_vouched ? repair_plain(&b, copy) : 0;
}

/* --- from the old places ---------------------------------------------------------------------- */

/* An operator may have put the file back, while the store's descriptor is still of the damaged one. */
static bool read_old_place(struct pages *p, const struct page *page, uint8_t *to)
{
    struct store_files *fs = p->config.files;
    if (file_read(p, page->place, 1, to, FILE_READ_DISK) == 0 && page_checksum(to) == page->checksum)
        return true;
    g_autofree char *path = file_path(p->config.dir, page->place.file);
    return fs->read(fs, path, to, PAGE_BYTES, (uint64_t)page->place.page * PAGE_BYTES) == 0 &&
           page_checksum(to) == page->checksum;
}

/* The contents that a bad page had before its writes. `base`: empty if it is unreadable. */
static bool read_old_page(struct pages *p, const struct page_map *m, unsigned i, struct bytes base,
                          uint8_t *to)
{
    const struct page *page = &m->pages[i];
    const size_t off = (size_t)i * PAGE_BYTES;
    if (page->place.file != 0)
        return read_old_place(p, page, to);
    if (!may_be_base(base.n) || base.n <= off)
        return false;
    memset(to, 0, PAGE_BYTES);
    memcpy(to, base.p + off, MIN(base.n - off, PAGE_BYTES));
    return true;
}

/* `bases`: the store that the map's base is read from. */
static int reread_pages(const struct reading *r, struct pages *bases, struct value_copy *copy)
{
    struct bytes base = BYTES_NONE;
    struct page_map m;
    int err = read_map(r, copy->key, &m);
    if (err < 0)
        return err;
    if (m.base.n > 0)
        (void)!read_row(&(struct reading){.pages = bases, .arena = r->arena}, m.base, &base);
    uint8_t *to = arena_alloc(r->arena, (size_t)pages_for(m.size) * PAGE_BYTES);
    copy->bytes = bytes_of(to, 0);
    for (unsigned i = 0; i < pages_for(m.size); i++) {
        if (!m.pages[i].is_bad || !read_old_page(r->pages, &m, i, base, to + copy->bytes.n))
            continue;
        page_set_add(&copy->pages, i);
        copy->bytes.n += PAGE_BYTES;
    }
    return 0;
}

int pages_reread(struct pages *p, struct bytes key)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct reading r = {.pages = p, .arena = &a};
    struct damaged_value v;
    struct pin pin;
    if (!pages_find_damage(p, key, &a, &v) || !bytes_eq(v.key, key))
        return 0;
    struct value_copy copy = {.key = key, .serial = v.serial};
    if (page_set_count(&v.pages) == 0)
        return read_row(&r, key, &copy.bytes) < 0 ? 0 : pages_repair(p, &copy);
    pin_take(p, &pin, false);
    int err = reread_pages(&r, p, &copy);
    pin_release(p, &pin);
    if (err < 0)
        return err == -ERR_NOT_FOUND ? 0 : err;
    return copy.bytes.n > 0 ? pages_repair(p, &copy) : 0;
}

/* --- a store that has arrived ----------------------------------------------------------------- */

static int repair_from_store(struct pages *p, struct pages *old, struct bytes key)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct reading r = {.pages = old, .arena = &a};
    struct value_copy copy = {.key = key};
    struct damaged_value v;
    struct bytes part;
    ASSERT(pages_find_damage(p, key, &a, &v));
    uint8_t *to = arena_zalloc(&a, (size_t)page_set_count(&v.pages) * PAGE_BYTES);
    copy.bytes = bytes_of(to, 0);
    for (unsigned i = 0; i < VALUE_PAGES_MAX; i++) {
        if (!page_set_has(&v.pages, i) ||
            read_value(&r, key, (struct store_part){i * PAGE_BYTES, PAGE_BYTES}, &part) < 0)
            continue;
        memcpy(to + copy.bytes.n, part.p, part.n);
        page_set_add(&copy.pages, i);
        copy.bytes.n += PAGE_BYTES;
    }
    return copy.bytes.n > 0 ? pages_repair(p, &copy) : 0;
}

/* A value may be a copy of one that the old store has under another key. Such keys begin alike. */
#define KIN_PREFIX 3

struct wanted_page {
    uint64_t checksum;
    struct bytes key;
    unsigned number;
    struct wanted_page *next; /* with the same checksum */
};

struct kin_search {
    struct pages *pages, *old;
    const _Atomic bool *cancel;
    struct bytes prefix;
    GHashTable *wanted; /* &checksum -> struct wanted_page */
    int err;            /* of `pages`; those of the old store only end the search */
};

static void want_bad_pages(struct kin_search *s, struct bytes key, struct arena *a)
{
    struct page_map m;
    if (read_map(&(struct reading){.pages = s->pages, .arena = a}, key, &m) < 0)
        return;
    for (unsigned i = 0; i < pages_for(m.size); i++) {
        if (!m.pages[i].is_bad || m.pages[i].place.file == 0)
            continue;
        struct wanted_page *w = arena_alloc(a, sizeof(*w));
        *w = (struct wanted_page){m.pages[i].checksum, key, i,
                                  g_hash_table_lookup(s->wanted, &m.pages[i].checksum)};
        g_hash_table_insert(s->wanted, &w->checksum, w);
    }
}

static void repair_wanted(struct kin_search *s, const struct wanted_page *w, const uint8_t *page)
{
    for (; w && s->err == 0; w = w->next) {
        struct value_copy copy = {.key = w->key, .bytes = bytes_of(page, PAGE_BYTES)};
        page_set_add(&copy.pages, w->number);
        s->err = pages_repair(s->pages, &copy);
    }
}

static int search_row(void *arg, struct bytes rest, struct bytes row)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct kin_search *s = arg;
    const struct reading r = {.pages = s->old, .arena = &a};
    uint8_t key[STORE_EDITABLE_SIZE];
    struct bytes part;
    struct page_map m;
    if (*s->cancel)
        return s->err = -ERR_CANCELED;
    if (KIN_PREFIX + rest.n != sizeof(key) + 1 || page_map_decode(row, &a, &m) < 0)
        return 0;
    memcpy(mempcpy(key, s->prefix.p, KIN_PREFIX), rest.p, rest.n - 1);
    for (unsigned i = 0; s->err == 0 && i < pages_for(m.size); i++) {
        const struct wanted_page *w = g_hash_table_lookup(s->wanted, &m.pages[i].checksum);
        if (!w || read_value(&r, bytes_of(key, sizeof(key)),
                             (struct store_part){i * PAGE_BYTES, PAGE_BYTES}, &part) < 0)
            continue;
        repair_wanted(s, w, memcpy(arena_zalloc(&a, PAGE_BYTES), part.p, part.n));
    }
    return s->err;
}

/* The old store may have the last sound copy of a page, so its maps are searched by checksum. */
static int repair_from_kin(struct pages *p, struct pages *old, const _Atomic bool *cancel)
{
    CLEANUP(arena_finish) struct arena a = {0};
    g_autoptr(GHashTable) wanted = g_hash_table_new(g_int64_hash, g_int64_equal);
    struct kin_search s = {p, old, cancel, .wanted = wanted};
    struct damaged_value v;
    for (bool more = pages_find_damage(p, BYTES_NONE, &a, &v); more && s.err == 0;) {
        s.prefix = bytes_of(v.key.p, MIN(v.key.n, KIN_PREFIX));
        do {
            if (store_is_editable(v.key))
                want_bad_pages(&s, v.key, &a);
            more = pages_find_damage(p, arena_key_after(&a, v.key), &a, &v);
        } while (more && s.prefix.n == KIN_PREFIX && bytes_has_prefix(v.key, s.prefix));
        if (g_hash_table_size(wanted) > 0)
            (void)!own_rows(old, s.prefix, search_row, &s);
        g_hash_table_remove_all(wanted);
    }
    return s.err;
}

/* Page by page, so that an unreadable sector hides no other. */
static void search_file(struct kin_search *s, const char *path, uint64_t size)
{
    struct store_files *fs = s->pages->config.files;
    struct store_file *f;
    uint8_t page[PAGE_BYTES];
    if (fs->open(fs, path, &f) < 0)
        return;
    for (uint64_t at = 0; at + PAGE_BYTES <= size && s->err == 0; at += PAGE_BYTES) {
        if (*s->cancel) {
            s->err = -ERR_CANCELED;
        } else if (fs->read_at(f, page, PAGE_BYTES, at, FILE_READ_ANY) == 0) {
            const uint64_t checksum = page_checksum(page);
            repair_wanted(s, g_hash_table_lookup(s->wanted, &checksum), page);
            g_hash_table_remove(s->wanted, &checksum);
        }
    }
    fs->close(f);
}

int pages_salvage(struct pages *p, const char *dir, const _Atomic bool *cancel)
{
    CLEANUP(arena_finish) struct arena a = {0};
    g_autoptr(GHashTable) wanted = g_hash_table_new(g_int64_hash, g_int64_equal);
    g_autoptr(GArray) files = NULL;
    struct kin_search s = {.pages = p, .cancel = cancel, .wanted = wanted};
    struct damaged_value v = {0};
    uint64_t id;
    while (pages_find_damage(p, arena_key_after(&a, v.key), &a, &v))
        if (store_is_editable(v.key))
            want_bad_pages(&s, v.key, &a);
    if (g_hash_table_size(wanted) == 0 || p->config.files->list(p->config.files, dir, &files) < 0)
        return 0;
    for (guint i = 0; i < files->len && s.err == 0 && g_hash_table_size(wanted) > 0; i++) {
        if (!file_name_parse(file_list_at(files, i)->name, &id))
            continue;
        g_autofree char *path = file_path(dir, id);
        search_file(&s, path, file_list_at(files, i)->size);
    }
    return s.err < 0 ? s.err : pages_flush_now(p);
}

/* Does the other store have the value's pages of that file in the same places, and not as bad? */
static bool has_same_places(struct pages *other, uint64_t file, struct bytes key,
                            const struct page_map *m, struct arena *a)
{
    struct page_map theirs;
    if (read_map(&(struct reading){.pages = other, .arena = a}, key, &theirs) < 0)
        return false;
    for (unsigned i = 0; i < pages_for(m->size); i++)
        if (m->pages[i].place.file == file &&
            (i >= pages_for(theirs.size) || theirs.pages[i].is_bad ||
             !page_place_equal(m->pages[i].place, theirs.pages[i].place)))
            return false;
    return true;
}

/* Reads the pages that this value has in that file. `sharer`: NULL, or an old store with the same file.
 * What that still has there need not be read. What it has moved may have been bad, and repaired. */
static int verify_value(struct pages *p, struct pages *sharer, uint64_t file, struct bytes key)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct reading r = {.pages = p, .arena = &a};
    struct bytes unused;
    struct page_map m;
    int err = read_map(&r, key, &m);
    if (err == 0 && sharer && has_same_places(sharer, file, key, &m, &a))
        return 0;
    for (unsigned i = 0, n; err == 0 && i < pages_for(m.size); i += n) {
        n = page_map_run(&m, i, pages_for(m.size));
        const struct store_part run = {i * PAGE_BYTES, n * PAGE_BYTES};
        err = m.pages[i].place.file == file ? read_mapped(&r, key, &m, run, &unused) : 0;
        err = store_is_value_damage(err) ? pages_error(p) : err;
    }
    return err == -ERR_NOT_FOUND ? 0 : err;
}

static int verify_file(struct pages *p, struct pages *sharer, uint64_t file,
                       const _Atomic bool *cancel)
{
    g_autoptr(GArray) keys = NULL;
    int err = file_keys(p, file, &keys);
    for (guint i = 0; err == 0 && i < keys->len; i++)
        err = *cancel ? -ERR_CANCELED : verify_value(p, sharer, file, file_key_at(keys, i));
    return err;
}

/* For a damaged blob file, whose own list of keys cannot be trusted. */
static int verify_all_values(struct pages *p, const _Atomic bool *cancel)
{
    struct store_iter *it = pages_iter_open(p, NULL, BYTES_NONE, BYTES_NONE, false, false);
    struct bytes key, value;
    while (!*cancel &&
           (pages_iter_next(it, &key, &value) || pages_iter_skip(it, true, &key, &value.n)))
        continue;
    int err = pages_iter_close(it);
    return *cancel ? -ERR_CANCELED : err;
}

struct repaired_walk {
    struct pages *pages;
    const _Atomic bool *cancel;
    int err; /* of `pages`; those of the old store only end the walk */
};

static int verify_repaired_value(void *arg, struct bytes key, struct bytes row)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct repaired_walk *w = arg;
    struct bytes unused;
    if (*w->cancel)
        return w->err = -ERR_CANCELED;
    int err =
        read_value(&(struct reading){.pages = w->pages, .arena = &a}, key, WHOLE_VALUE, &unused);
    if (store_is_value_damage(err))
        err = pages_error(w->pages);
    return w->err = err == -ERR_NOT_FOUND ? 0 : err;
}

/* Blobs have no places to compare. One that the old store has repaired is still bad in a reused file. */
static int verify_repaired_values(struct pages *p, struct pages *old, const _Atomic bool *cancel)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct repaired_walk w = {p, cancel};
    (void)!own_rows(old, own_key(&a, ROW_REPAIRED, BYTES_NONE), verify_repaired_value, &w);
    return w.err;
}

/* A file that a transfer has reused is a link to the old store's. */
static bool is_shared(const GArray *old, const struct listed_file *f)
{
    guint at;
    return old && file_list_find(old, f->name, &at) && file_list_at(old, at)->size == f->size &&
           file_list_at(old, at)->mtime_ns == f->mtime_ns;
}

int pages_verify(struct pages *p, struct pages *old, const _Atomic bool *cancel)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct store_files *fs = p->config.files;
    g_autoptr(GArray) files = NULL;
    g_autoptr(GArray) old_files = NULL;
    struct damaged_value v = {0};
    const struct store_ops *tables = p->tables->ops;
    bool has_bad_blob = false;
    uint64_t id;
    if (old)
        (void)fs->list(fs, old->config.dir, &old_files); /* else all is read */
    int err = fs->list(fs, p->config.dir, &files);
    for (guint i = 0; err == 0 && i < files->len; i++) {
        const struct listed_file *f = file_list_at(files, i);
        struct pages *sharer = is_shared(old_files, f) ? old : NULL;
        if (*cancel)
            err = -ERR_CANCELED;
        else if (file_name_parse(f->name, &id))
            err = verify_file(p, sharer, id, cancel);
        else if (!sharer && !has_bad_blob && tables->is_damaged_blob_file)
            has_bad_blob = tables->is_damaged_blob_file(p->tables, f->name);
    }
    if (err == 0 && has_bad_blob)
        err = verify_all_values(p, cancel);
    else if (err == 0 && old)
        err = verify_repaired_values(p, old, cancel);
    while (err == 0 && old && pages_find_damage(p, arena_key_after(&a, v.key), &a, &v))
        err = *cancel ? -ERR_CANCELED : repair_from_store(p, old, v.key);
    if (err == 0 && old)
        err = repair_from_kin(p, old, cancel);
    return err < 0 || (p->batch == 0 && p->n_damaged == 0) ? err : pages_flush_now(p);
}

/* A plain value that was written to since it went bad is the base of its map. */
static int take_plain_value(struct pages *p, struct pages *old, const struct damaged_value *v,
                            same_value_fn *is_same, const void *arg)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct reading r = {.pages = p, .arena = &a};
    struct value_copy copy = {.key = v->key, .serial = v->serial};
    struct page_map m = {.base = v->key};
    size_t size;
    const bool has_map = page_set_count(&v->pages) > 0;
    if ((has_map && read_map(&r, v->key, &m) < 0) || m.base.n == 0 ||
        !plain_is_large(&r, m.base, &size) || !is_same(arg, m.base, size) ||
        read_row(&(struct reading){.pages = old, .arena = &a}, m.base, &copy.bytes) < 0 ||
        copy.bytes.n != size)
        return 0;
    int err = has_map ? reread_pages(&r, old, &copy) : 0;
    return err < 0 || copy.bytes.n == 0 ? err : pages_repair(p, &copy);
}

int pages_take_plain_values(struct pages *p, struct pages *old, same_value_fn *is_same,
                            const void *arg)
{
    CLEANUP(arena_finish) struct arena keys = {0};
    struct damaged_value v = {0};
    int err = 0;
    while (err == 0 && pages_find_damage(p, arena_key_after(&keys, v.key), &keys, &v))
        err = take_plain_value(p, old, &v, is_same, arg);
    return err < 0 || v.key.n == 0 ? err : pages_flush_now(p);
}

bool pages_lack_plain_value(struct pages *p, struct pages *old)
{
    CLEANUP(arena_finish) struct arena keys = {0};
    struct damaged_value v = {0};
    while (pages_find_damage(p, arena_key_after(&keys, v.key), &keys, &v)) {
        CLEANUP(arena_finish) struct arena a = {0};
        const struct reading r = {.pages = old, .arena = &a};
        struct bytes unused;
        if (page_set_count(&v.pages) == 0 && read_value(&r, v.key, WHOLE_VALUE, &unused) == 0)
            return true;
    }
    return false;
}
