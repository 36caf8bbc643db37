/* SPDX-License-Identifier: Apache-2.0 */
/* read.c - reads values, and verifies every page that it reads. */
#include "cluster/store/pages/impl.h"

/* --- rows ------------------------------------------------------------------------------------- */

struct bytes map_key(struct arena *a, struct bytes key)
{
    return arena_key_after(a, key);
}

static struct store_view *tables_view(const struct reading *r)
{
    return r->view ? r->view->tables : r->snapshot;
}

/* The same reading, of a state that no longer changes. */
static struct reading reading_freeze(const struct reading *r)
{
    struct store *t = r->pages->tables;
    struct reading frozen = *r;
    frozen.snapshot = r->view ? NULL : t->ops->view_open(t);
    return frozen;
}

static void reading_thaw_p(struct reading *r)
{
    r->pages->tables->ops->view_close(r->pages->tables, r->snapshot);
}

int read_row(const struct reading *r, struct bytes key, struct bytes *ret)
{
    struct store *t = r->pages->tables;
    return (r->no_wait ? t->ops->try_get : t->ops->get)(t, tables_view(r), key, r->arena, ret);
}

int read_map(const struct reading *r, struct bytes key, struct page_map *ret)
{
    struct bytes row;
    int err = r->pages->has_maps ? read_row(r, map_key(r->arena, key), &row) : -ERR_NOT_FOUND;
    return err < 0 ? err : page_map_decode(row, r->arena, ret);
}

bool plain_is_large(const struct reading *r, struct bytes key, size_t *ret_size)
{
    struct store *t = r->pages->tables;
    struct bytes found;
    size_t size;
    if (!t->ops->first_key(t, tables_view(r), key, r->arena, &found, &size) ||
        !bytes_eq(found, key) || size < STORE_LARGE)
        return false;
    *ret_size = size;
    return true;
}

/* A view keeps its damaged row. The newest one has the same contents if only a repair has written it.
 * STORE_LOST: it may have been replaced. */
static int read_repaired_plain(const struct reading *r, struct bytes key, size_t size,
                               struct bytes *ret)
{
    struct bytes value = BYTES_NONE;
    int err = read_row(&(struct reading){.pages = r->pages, .arena = r->arena}, key, &value);
    if (is_read_error(err))
        return err;
    if (value.n != size || *last_large_put(r->pages, key) > r->view->n_large_puts)
        return STORE_LOST;
    *ret = value;
    return 0;
}

static int read_plain_again(const struct reading *r, struct bytes key, struct bytes *ret)
{
    CLEANUP(reading_thaw) struct reading frozen = reading_freeze(r);
    size_t size;
    int err = read_row(&frozen, key, ret);
    if (!is_read_error(err) || !plain_is_large(&frozen, key, &size))
        return err;
    if (r->view)
        err = read_repaired_plain(r, key, size, ret);
    if (!is_read_error(err))
        return err;
    err = damage_report_plain(r->pages, key);
    return err < 0 ? err : STORE_DAMAGED;
}

int read_plain(const struct reading *r, struct bytes key, struct bytes *ret)
{
    int err = r->view ? 0 : damage_status(r->pages, key);
    if (err < 0)
        return err;
    err = read_row(r, key, ret);
    return is_read_error(err) ? read_plain_again(r, key, ret) : err;
}

/* --- pages ------------------------------------------------------------------------------------ */

static bool is_sound(const struct page *page, const uint8_t *contents)
{
    return page_checksum(contents) == page->checksum;
}

/* Rereads one page by itself, because the error of a longer read may come from a neighbouring page.
 * The read bypasses the page cache, whose copy may be the bad one. */
static int read_again(struct pages *p, const struct page *page, uint8_t *to)
{
    int err = file_read(p, page->place, 1, to, FILE_READ_DISK);
    return err == 0 && !is_sound(page, to) ? -ERR_CORRUPT : err;
}

static unsigned unmarked_run(const struct page_map *m, unsigned first, unsigned end)
{
    const unsigned most = page_map_run(m, first, end);
    unsigned n = 0;
    while (n < most && !m->pages[first + n].is_bad)
        n++;
    return n;
}

int read_pages(const struct reading *r, const struct page_map *m, unsigned first, unsigned end,
               uint8_t *to, struct page_set *bad)
{
    for (unsigned i = first; i < end;) {
        const unsigned n = unmarked_run(m, i, end);
        if (n == 0) {
            page_set_add(bad, i++);
            continue;
        }
        int err = file_read(r->pages, m->pages[i].place, n, to + (size_t)(i - first) * PAGE_BYTES,
                            r->no_wait ? FILE_READ_CACHED : FILE_READ_ANY);
        for (const unsigned run_end = i + n; i < run_end; i++) {
            uint8_t *contents = to + (size_t)(i - first) * PAGE_BYTES;
            if (err == 0 && is_sound(&m->pages[i], contents))
                continue;
            if (r->no_wait)
                return STORE_MISS;
            const int again = read_again(r->pages, &m->pages[i], contents);
            if (err_is_lack(again))
                return again;
            if (again < 0)
                page_set_add(bad, i);
        }
    }
    return 0;
}

/* A view keeps its old map. But a page that is bad there may have been repaired since, and then the
 * newest map has it with the same checksum. Leaves the others in *bad, or gives STORE_LOST if one
 * of them has been replaced. */
static int read_repaired(const struct reading *old, struct bytes key, const struct page_map *m,
                         unsigned first, uint8_t *to, struct page_set *bad)
{
    const struct reading r = {old->pages, NULL, old->no_wait, old->arena};
    struct page_set still_bad = {0};
    struct page_map newest;
    struct pin pin;
    pin_take(r.pages, &pin, false);
    int err = read_map(&r, key, &newest);
    for (unsigned i = 0; err == 0 && i < pages_for(m->size); i++) {
        const struct page *page = &m->pages[i];
        if (!page_set_has(bad, i))
            continue;
        if (i >= pages_for(newest.size) || page->writes || page->place.file == 0 ||
            newest.pages[i].checksum != page->checksum || newest.pages[i].writes)
            err = STORE_LOST;
        else
            err = read_pages(&r, &newest, i, i + 1, to + (size_t)(i - first) * PAGE_BYTES,
                             &still_bad);
    }
    pin_release(r.pages, &pin);
    if (err == 0)
        *bad = still_bad;
    return err == -ERR_NOT_FOUND ? STORE_LOST : err;
}

static bool are_marked(const struct page_map *m, const struct page_set *bad)
{
    for (unsigned i = 0; i < pages_for(m->size); i++)
        if (page_set_has(bad, i) && !m->pages[i].is_bad)
            return false;
    return true;
}

/* What a read with these bad pages gives, or 0 after it has found them elsewhere. */
static int meet_damage(const struct reading *r, struct bytes key, const struct page_map *m,
                       unsigned first, uint8_t *to, struct page_set *bad)
{
    int err = are_marked(m, bad) ? damage_status(r->pages, key)
                                 : damage_report_pages(r->pages, key, m, bad);
    if (err == 0) /* it was repaired or replaced a moment ago */
        err = STORE_DAMAGED;
    if (!r->view || !store_is_value_damage(err))
        return err;
    int found = read_repaired(r, key, m, first, to, bad);
    return found < 0 ? found : page_set_count(bad) > 0 ? err : 0;
}

/* --- values ----------------------------------------------------------------------------------- */

int read_mapped(const struct reading *r, struct bytes key, const struct page_map *m,
                struct store_part part, struct bytes *ret)
{
    const uint32_t off = MIN(part.off, m->size), len = MIN(part.len, m->size - off);
    const unsigned first = off / PAGE_BYTES, end = len > 0 ? pages_for(off + len) : first;
    uint8_t *to = arena_alloc(r->arena, (size_t)(end - first) * PAGE_BYTES);
    struct page_set bad = {0};
    int err = read_pages(r, m, first, end, to, &bad);
    if (err == 0 && page_set_count(&bad) > 0)
        err = meet_damage(r, key, m, first, to, &bad);
    if (err == 0)
        *ret = bytes_of(len > 0 ? to + off % PAGE_BYTES : to, len);
    return err;
}

static int read_editable(const struct reading *r, struct bytes key, struct store_part part,
                         struct bytes *ret)
{
    struct bytes value = bytes_str("");
    struct page_map m;
    int err = read_map(r, key, &m);
    if (err != -ERR_NOT_FOUND)
        return err < 0 ? err : read_mapped(r, key, &m, part, ret);
    err = part.len > 0 ? read_plain(r, key, &value) : 0;
    if (err == 0)
        *ret = store_part_of(value, part);
    return err;
}

int read_value(const struct reading *r, struct bytes key, struct store_part part, struct bytes *ret)
{
    struct pin pin;
    if (!store_is_editable(key))
        return read_plain(r, key, ret);
    pin_take(r->pages, &pin, false);
    int err = read_editable(r, key, part, ret);
    /* The plain row may have become a map between the two lookups. */
    if (err == -ERR_NOT_FOUND && !r->view && r->pages->has_maps) {
        CLEANUP(reading_thaw) struct reading frozen = reading_freeze(r);
        err = read_editable(&frozen, key, part, ret);
    }
    pin_release(r->pages, &pin);
    return err;
}
