/* SPDX-License-Identifier: Apache-2.0 */
/* repair.c - gives bad pages their contents back: from their old places, or from a copy. */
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
    if (file_read(p, page->place, 1, to, FILE_READ_DISK) == 0 &&
        page_checksum(to) == page->checksum)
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

int reread_pages(const struct reading *r, struct pages *bases, struct value_copy *copy)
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
