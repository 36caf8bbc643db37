/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage.c - repairs a store that has arrived from the local files. The cheaper searches come first:
 * the old store's value of the same key, then its maps by checksum, then the files themselves.
 */
#include "cluster/store/pages/arrival.h"
#include "cluster/store/pages/impl.h"

/* A value may be a copy of one that the old store has under another key. Such keys begin alike. */
#define KIN_PREFIX 3
#define SCAN_PAGES 256u

/* --- under the same key ----------------------------------------------------------------------- */

static int vouch(const struct arrival *a, struct bytes key, size_t size)
{
    return a->is_same ? a->is_same(a->arg, key, size) : 0;
}

/* A bad page has the checksum from before its writes, while the old store may have applied some of them.
 * The bad copy may still have the bytes that they replaced, and the checksum tells whether it does. */
static void undo_writes(struct pages *p, const struct page *page, uint8_t *copy)
{
    struct page_writes undo = *page->writes;
    uint8_t before[PAGE_BYTES];
    if (file_read(p, page->place, 1, undo.bytes, FILE_READ_ANY) < 0)
        memset(undo.bytes, 0, PAGE_BYTES);
    page_writes_apply(&undo, memcpy(before, copy, PAGE_BYTES));
    if (page_checksum(before) == page->checksum)
        memcpy(copy, before, PAGE_BYTES);
}

static int read_old_copy(const struct arrival *a, struct bytes key, unsigned page, uint8_t *to)
{
    CLEANUP(arena_finish) struct arena arena = {0};
    const struct reading old = {.pages = a->old, .arena = &arena};
    struct bytes part;
    int err = read_value(&old, key, (struct store_part){page * PAGE_BYTES, PAGE_BYTES}, &part);
    if (err < 0)
        return err;
    memset(to, 0, PAGE_BYTES);
    if (part.n > 0)
        memcpy(to, part.p, part.n);
    return 0;
}

/* A good copy of such a bad page need not have its checksum. */
static bool lacks_checksum(const struct page *page)
{
    return page->place.file == 0 || page->writes;
}

/* `copy` has a key and maybe a serial. 1: the old store has a page that no checksum confirms. */
static int repair_from_old(const struct arrival *a, struct value_copy copy,
                           const struct page_map *m, struct arena *arena)
{
    uint8_t *to = arena_alloc(arena, (size_t)pages_for(m->size) * PAGE_BYTES);
    bool needs_voucher = false;
    copy.bytes = bytes_of(to, 0);
    for (unsigned i = 0; i < pages_for(m->size); i++) {
        const struct page *page = &m->pages[i];
        uint8_t *contents = to + copy.bytes.n;
        if (!page->is_bad)
            continue;
        int err = read_old_copy(a, copy.key, i, contents);
        if (err_is_lack(err))
            return err;
        if (err < 0)
            continue;
        if (page->writes)
            undo_writes(a->store, page, contents);
        needs_voucher |= lacks_checksum(page) && page_checksum(contents) != page->checksum;
        page_set_add(&copy.pages, i);
        copy.bytes.n += PAGE_BYTES;
    }
    int err = copy.bytes.n > 0 ? pages_repair(a->store, &copy) : 0;
    return err < 0 ? err : needs_voucher;
}

/* The old store may still be applying entries, so a voucher holds only for what is read after it. If that
 * store gets ahead of the new one, it is not replaced. */
static int take_pages(const struct arrival *a, const struct damaged_value *v,
                      const struct page_map *m, struct arena *arena)
{
    int result = repair_from_old(a, (struct value_copy){.key = v->key}, m, arena);
    if (result > 0)
        result = vouch(a, v->key, 0);
    if (result > 0)
        result = repair_from_old(a, (struct value_copy){v->key, .serial = v->serial}, m, arena);
    return MIN(result, 0);
}

/* `plain`: the value's own key, or the base of its map if it was written to since it went bad. */
static int take_plain_value(const struct arrival *a, const struct damaged_value *v,
                            struct bytes plain, struct arena *arena)
{
    const struct reading r = {.pages = a->store, .arena = arena};
    struct value_copy copy = {.key = v->key, .serial = v->serial};
    size_t size;
    const int same = plain_is_large(&r, plain, &size) ? vouch(a, plain, size) : 0;
    if (same <= 0)
        return same;
    int err = read_row(&(struct reading){.pages = a->old, .arena = arena}, plain, &copy.bytes);
    if (err < 0 || copy.bytes.n != size)
        return only_lack(err);
    err = page_set_count(&v->pages) > 0 ? reread_pages(&r, a->old, &copy) : 0;
    return err < 0 || copy.bytes.n == 0 ? err : pages_repair(a->store, &copy);
}

static int take_value(const struct arrival *a, const struct damaged_value *v)
{
    CLEANUP(arena_finish) struct arena arena = {0};
    struct page_map m;
    if (page_set_count(&v->pages) == 0)
        return take_plain_value(a, v, v->key, &arena);
    int err = read_map(&(struct reading){.pages = a->store, .arena = &arena}, v->key, &m);
    if (err == 0 && m.base.n > 0)
        err = take_plain_value(a, v, m.base, &arena);
    return err < 0 || !damage_find(a->store, v->key) ? err : take_pages(a, v, &m, &arena);
}

/* --- by checksum ------------------------------------------------------------------------------ */

struct wanted_page {
    uint64_t checksum;
    struct bytes key;
    unsigned number;
    struct wanted_page *next; /* with the same checksum */
};

struct search {
    const struct arrival *arrival;
    struct arena *arena;
    GHashTable *wanted; /* &checksum -> struct wanted_page */
    GArray *bad_in_old; /* uint64_t: wanted checksums of pages that the old store lists as bad */
    struct bytes prefix;
    bool has_seen_live; /* the old store's maps have shown all live pages that could fit */
    int err;            /* ends the search, unlike an error of the old store */
};

static bool goes_on(const struct search *s)
{
    return s->err == 0 && g_hash_table_size(s->wanted) > 0;
}

static int want_bad_pages(struct search *s, struct bytes key)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct page_map m;
    int err = read_map(&(struct reading){.pages = s->arrival->store, .arena = &a}, key, &m);
    for (unsigned i = 0; err == 0 && i < pages_for(m.size); i++) {
        if (!m.pages[i].is_bad || m.pages[i].place.file == 0)
            continue;
        struct wanted_page *w = arena_alloc(s->arena, sizeof(*w));
        *w = (struct wanted_page){m.pages[i].checksum, key, i,
                                  g_hash_table_lookup(s->wanted, &m.pages[i].checksum)};
        g_hash_table_insert(s->wanted, &w->checksum, w);
    }
    return err;
}

static int try_page(void *search, uint32_t number, const uint8_t *contents)
{
    struct search *s = search;
    const uint64_t checksum = page_checksum(contents);
    const struct wanted_page *w = g_hash_table_lookup(s->wanted, &checksum);
    for (; w && s->err == 0; w = w->next) {
        struct value_copy copy = {.key = w->key, .bytes = bytes_of(contents, PAGE_BYTES)};
        page_set_add(&copy.pages, w->number);
        s->err = pages_repair(s->arrival->store, &copy);
    }
    g_hash_table_remove(s->wanted, &checksum);
    return s->err;
}

static void try_old_page(struct search *s, struct bytes key, unsigned number,
                         const struct page *page)
{
    uint8_t contents[PAGE_BYTES];
    if (page->is_bad)
        g_array_append_val(s->bad_in_old, page->checksum);
    int err = page->is_bad ? file_read(s->arrival->old, page->place, 1, contents, FILE_READ_DISK)
                           : read_old_copy(s->arrival, key, number, contents);
    if (err == 0)
        (void)try_page(s, number, contents);
    else if (!page->is_bad)
        s->has_seen_live = false;
}

static int search_row(void *arg, struct bytes rest, struct bytes row)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct search *s = arg;
    uint8_t key[STORE_EDITABLE_SIZE];
    struct page_map m;
    if (s->arrival->cancel)
        return s->err = -ERR_CANCELED;
    if (KIN_PREFIX + rest.n != sizeof(key) + 1 || page_map_decode(row, &a, &m) < 0)
        return 0;
    memcpy(mempcpy(key, s->prefix.p, KIN_PREFIX), rest.p, rest.n - 1);
    for (unsigned i = 0; s->err == 0 && i < pages_for(m.size); i++)
        if (g_hash_table_contains(s->wanted, &m.pages[i].checksum))
            try_old_page(s, bytes_of(key, sizeof(key)), i, &m.pages[i]);
    return s->err;
}

static void search_maps(struct search *s)
{
    struct damaged_value v = {0};
    struct pin pin;
    pin_take(s->arrival->old, &pin, false);
    s->has_seen_live = true;
    while (goes_on(s) &&
           pages_find_damage(s->arrival->store, arena_key_after(s->arena, v.key), s->arena, &v)) {
        if (page_set_count(&v.pages) == 0 ||
            (s->prefix.n > 0 && bytes_has_prefix(v.key, s->prefix)))
            continue;
        s->prefix = bytes_of(v.key.p, KIN_PREFIX);
        if (own_rows(s->arrival->old, s->prefix, search_row, s) < 0)
            s->has_seen_live = false;
    }
    pin_release(s->arrival->old, &pin);
}

int scan_file(const struct arrival *a, const char *path, uint32_t n, scan_fn *each, void *arg)
{
    struct store_files *fs = a->store->config.files;
    struct store_file *f;
    int err = fs->open(fs, path, &f);
    if (err < 0)
        return only_lack(err);
    uint8_t *run = g_malloc((size_t)SCAN_PAGES * PAGE_BYTES);
    bool has_run = false;
    for (uint32_t i = 0; err == 0 && i < n; i++) {
        const uint64_t at = (uint64_t)i * PAGE_BYTES;
        uint8_t *page = run + (size_t)(i % SCAN_PAGES) * PAGE_BYTES;
        if (page == run)
            has_run = fs->read_at(f, run, (size_t)MIN(n - i, SCAN_PAGES) * PAGE_BYTES, at,
                                  FILE_READ_ANY) == 0;
        /* An unreadable sector must not hide its neighbours. */
        err = has_run ? 0 : fs->read_at(f, page, PAGE_BYTES, at, FILE_READ_ANY);
        err = a->cancel ? -ERR_CANCELED : err < 0 ? only_lack(err) : each(arg, i, page);
    }
    g_free(run);
    fs->close(f);
    return err;
}

/* A file without garbage has only pages that the maps have shown. Most of a large store is such. */
static bool is_searched(const struct search *s, const char *dir, const struct listed_file *listed)
{
    struct pages *old = s->arrival->old;
    uint64_t id;
    if (!s->has_seen_live || strcmp(dir, old->config.dir) != 0 ||
        !file_name_parse(listed->name, &id))
        return false;
    pthread_mutex_lock(&old->lock);
    const struct page_file *f = file_find(old, id);
    const bool is_all_live = f && f->counts.live == listed->size / PAGE_BYTES;
    pthread_mutex_unlock(&old->lock);
    return is_all_live;
}

static void search_dir(struct search *s, const char *dir)
{
    struct store_files *fs = s->arrival->store->config.files;
    g_autoptr(GArray) files = NULL;
    s->err = only_lack(fs->list(fs, dir, &files));
    for (guint i = 0; files && i < files->len && goes_on(s); i++) {
        const struct listed_file *f = file_list_at(files, i);
        if (!g_str_has_suffix(f->name, PAGE_FILE_SUFFIX) || is_searched(s, dir, f))
            continue;
        g_autofree char *path = g_build_filename(dir, f->name, NULL);
        s->err = scan_file(s->arrival, path, (uint32_t)(f->size / PAGE_BYTES), try_page, s);
    }
}

/* The old store's files are not read for a page that it lists as bad. Otherwise one page that is lost
 * everywhere would make every transfer read them, while its sender's log runs away. */
static void search_files(struct search *s)
{
    const struct arrival *a = s->arrival;
    const char *old_dir = NULL;
    for (const char *const *dir = a->dirs; *dir && goes_on(s); dir++) {
        if (a->old && strcmp(*dir, a->old->config.dir) == 0)
            old_dir = *dir;
        else
            search_dir(s, *dir);
    }
    for (guint i = 0; i < s->bad_in_old->len; i++)
        g_hash_table_remove(s->wanted, &g_array_index(s->bad_in_old, uint64_t, i));
    if (old_dir && goes_on(s))
        search_dir(s, old_dir);
}

/* --- what nothing confirms -------------------------------------------------------------------- */

/* The checksum in the name keeps a later transfer from replacing the file with other contents. */
static int save_page(const struct arrival *a, struct bytes key, unsigned number,
                     const uint8_t *contents)
{
    struct store_files *fs = a->store->config.files;
    g_autoptr(GString) path = g_string_new(a->unconfirmed_dir);
    struct store_file *f;
    g_string_append_printf(path, "/%u-", number * PAGE_BYTES);
    for (size_t i = 0; i < key.n; i++)
        g_string_append_printf(path, "%02x", key.p[i]);
    g_string_append_printf(path, "-%016" G_GINT64_MODIFIER "x", page_checksum(contents));
    int err = fs->make_dir(fs, a->unconfirmed_dir);
    if (err == 0)
        err = fs->create(fs, path->str, &f);
    if (err != 0)
        return err;
    err = fs->append(f, bytes_of(contents, PAGE_BYTES));
    if (err == 0)
        err = fs->sync(f);
    fs->close(f);
    return err < 0 ? err : fs->sync_dir(fs, a->unconfirmed_dir);
}

static int save_value(struct arrival *a, struct bytes key)
{
    CLEANUP(arena_finish) struct arena arena = {0};
    uint8_t contents[PAGE_BYTES];
    struct page_map m;
    int err = read_map(&(struct reading){.pages = a->store, .arena = &arena}, key, &m);
    for (unsigned i = 0; err == 0 && i < pages_for(m.size); i++) {
        const struct page *page = &m.pages[i];
        if (!page->is_bad || !lacks_checksum(page))
            continue;
        err = read_old_copy(a, key, i, contents);
        if (err < 0) {
            err = only_lack(err);
            continue;
        }
        if (page->writes)
            page_writes_apply(page->writes, contents);
        err = save_page(a, key, i, contents);
        a->n_unconfirmed += err == 0;
    }
    return err;
}

/* Such a copy is right unless the old store has missed a write from before the page went bad. No map
 * records when that was, so only a person can decide. */
static int save_unconfirmed(struct arrival *a, struct arena *keys)
{
    struct damaged_value v = {0};
    int err = 0;
    while (err == 0 && pages_find_damage(a->store, arena_key_after(keys, v.key), keys, &v))
        if (page_set_count(&v.pages) > 0)
            err = a->cancel ? -ERR_CANCELED : save_value(a, v.key);
    return err;
}

int salvage(struct arrival *a)
{
    CLEANUP(arena_finish) struct arena arena = {0};
    g_autoptr(GHashTable) wanted = g_hash_table_new(g_int64_hash, g_int64_equal);
    g_autoptr(GArray) bad_in_old = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    struct search s = {a, &arena, wanted, bad_in_old};
    struct damaged_value v = {0};
    while (s.err == 0 && pages_find_damage(a->store, arena_key_after(&arena, v.key), &arena, &v)) {
        s.err = a->cancel ? -ERR_CANCELED : a->old ? take_value(a, &v) : 0;
        if (s.err == 0 && page_set_count(&v.pages) > 0)
            s.err = want_bad_pages(&s, v.key);
    }
    if (a->old)
        search_maps(&s);
    search_files(&s);
    return s.err == 0 && a->old && a->unconfirmed_dir ? save_unconfirmed(a, &arena) : s.err;
}
