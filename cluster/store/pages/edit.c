/* SPDX-License-Identifier: Apache-2.0 */
/*
 * edit.c - makes a value's new map out of an old value and patches. It reads only pages that a
 * patch covers in part, or that are copied. A bad page fails nothing, for all replicas must get on
 * with the same entry: it stays bad, and keeps its place and what was written to it.
 */
#include "cluster/store/pages/impl.h"

static const uint8_t zeros[PAGE_BYTES];

/* --- patches ---------------------------------------------------------------------------------- */

/* A lack of descriptors or the like makes no page bad. It fails the store instead, so that the batch
 * is not written. */
static void read_old_pages(const struct reading *r, const struct page_map *m, unsigned first,
                           unsigned end, uint8_t *to, struct page_set *bad)
{
    int err = read_pages(r, m, first, end, to, bad);
    if (err < 0)
        r->pages->err = err;
}

/* Gives the page contents of its own, or finds it bad. */
static void load_page(const struct reading *r, struct page_map *m, unsigned i)
{
    struct page *page = &m->pages[i];
    struct page_set bad = {0};
    if (page->owns_contents || page->is_bad)
        return;
    uint8_t *to = arena_alloc(r->arena, PAGE_BYTES);
    if (page->contents)
        memcpy(to, page->contents, PAGE_BYTES);
    else
        read_old_pages(r, m, i, i + 1, to, &bad);
    if (page_set_has(&bad, i))
        page->is_bad = true;
    else
        *page = (struct page){.contents = to, .owns_contents = true};
}

/* `used`: the bytes of the page that lie within the value. */
static void write_to_bad_page(struct arena *a, struct page *page, unsigned used, unsigned off,
                              struct bytes data)
{
    struct page_writes *w = arena_zalloc(a, sizeof(*w));
    if (page->writes)
        *w = *page->writes;
    page_writes_add(w, used, bytes_of(zeros, PAGE_BYTES - used));
    page_writes_add(w, off, data);
    page->writes = w;
    if (page_writes_cover_all(w))
        *page = (struct page){.contents = w->bytes, .owns_contents = true};
}

/* `size`: of the value before this patch. */
static void write_to_page(const struct reading *r, struct page_map *m, uint32_t size, unsigned i,
                          unsigned off, struct bytes data)
{
    struct page *page = &m->pages[i];
    const unsigned used = MIN(size - MIN(size, i * PAGE_BYTES), PAGE_BYTES);
    if (data.n == PAGE_BYTES) {
        *page = (struct page){.contents = data.p};
        return;
    }
    if (off == 0 && data.n >= used)
        *page = (struct page){.contents = zeros};
    load_page(r, m, i);
    if (page->is_bad)
        write_to_bad_page(r->arena, page, used, off, data);
    else
        memcpy((uint8_t *)page->contents + off, data.p, data.n);
}

/* m has room for the pages. */
static void apply_patch(const struct reading *r, struct page_map *m,
                        const struct store_patch *patch)
{
    const uint32_t size = m->size;
    ASSERT(patch->off + patch->data.n <= VALUE_MAX);
    if (patch->op == PATCH_LOSE) {
        ASSERT(patch->off < size);
        m->pages[patch->off / PAGE_BYTES] = (struct page){.is_bad = true};
        m->base = BYTES_NONE; /* which has other contents for this page */
        return;
    }
    m->size = store_patch_size(patch, size);
    for (unsigned i = pages_for(size); i < pages_for(m->size); i++)
        m->pages[i] = (struct page){.contents = zeros};
    const unsigned tail = m->size % PAGE_BYTES;
    if (m->size < size && tail > 0)
        write_to_page(r, m, size, m->size / PAGE_BYTES, tail, bytes_of(zeros, PAGE_BYTES - tail));
    for (uint32_t done = 0, n; done < patch->data.n; done += n) {
        const uint32_t at = patch->off + done, off = at % PAGE_BYTES;
        n = MIN((uint32_t)patch->data.n - done, PAGE_BYTES - off);
        write_to_page(r, m, size, at / PAGE_BYTES, off, bytes_of(patch->data.p + done, n));
    }
}

/* --- the old value ---------------------------------------------------------------------------- */

/* Copies `from`, with room for all that the patches make of it. */
static struct page_map map_with_room(struct arena *a, const struct page_map *from, size_t size,
                                     const struct store_patch *patches)
{
    struct page_map m = *from;
    for (const struct store_patch *patch = patches; patch; patch = patch->next)
        size = MAX(size, patch->off + patch->data.n);
    m.pages = arena_array(a, pages_for(size), sizeof(*m.pages));
    if (from->size > 0)
        memcpy(m.pages, from->pages, pages_for(from->size) * sizeof(*m.pages));
    return m;
}

static int start_from_plain(struct batch *b, const struct store_edit *edit, struct page_map *ret)
{
    const struct reading *r = &b->reading;
    struct bytes value = BYTES_NONE;
    int err = damage_find(b->pages, edit->from) ? -ERR_CORRUPT : read_row(r, edit->from, &value);
    if (is_read_error(err) && !damage_find(b->pages, edit->from))
        err = read_row(r, edit->from, &value);
    const bool is_bad = is_read_error(err) && plain_is_large(r, edit->from, &value.n);
    if ((err < 0 && !is_bad) || value.n > VALUE_MAX)
        return err == 0 || err == -ERR_NOT_FOUND ? -ERR_CORRUPT : err;
    *ret = map_with_room(r->arena, &(struct page_map){0}, value.n, edit->patches);
    if (!is_bad) {
        apply_patch(r, ret, &(struct store_patch){.data = value});
        return 0;
    }
    ret->size = (uint32_t)value.n;
    ret->base = edit->from;
    for (unsigned i = 0; i < pages_for(value.n); i++)
        ret->pages[i].is_bad = true;
    return 0;
}

/* A place belongs to one map, so that a deleted value frees its size. Only bad pages share one. */
static void copy_pages(const struct reading *r, struct page_map *m)
{
    for (unsigned i = 0, end = pages_for(m->size), n; i < end; i += n) {
        struct page_set bad = {0};
        for (n = 0; i + n < end && !m->pages[i + n].contents;)
            n++;
        uint8_t *to = arena_alloc(r->arena, (size_t)n * PAGE_BYTES);
        read_old_pages(r, m, i, i + n, to, &bad);
        for (unsigned k = 0; k < n; k++) {
            if (page_set_has(&bad, i + k))
                m->pages[i + k].is_bad = true;
            else
                m->pages[i + k].contents = to + (size_t)k * PAGE_BYTES;
        }
        n = MAX(n, 1);
    }
}

int batch_add_edit(struct batch *b, struct bytes key, const struct store_edit *edit)
{
    const struct reading *r = &b->reading;
    const bool is_copy = edit->from.n > 0 && !bytes_eq(edit->from, key);
    struct page_map from = {0};
    struct draft *d;
    int err = batch_add_draft(b, key, edit->is_new, &d);
    if (err == 0 && is_copy)
        err = read_map(r, edit->from, &from);
    if (err < 0 && err != -ERR_NOT_FOUND)
        return err;
    if (bytes_eq(edit->from, key))
        from = d->old;
    err = 0;
    if (edit->from.n > 0 && from.size == 0)
        err = start_from_plain(b, edit, &d->map);
    else
        d->map = map_with_room(r->arena, &from, from.size, edit->patches);
    if (err < 0)
        return err;
    d->has_new_damage = is_copy;
    for (const struct store_patch *patch = edit->patches; patch; patch = patch->next) {
        apply_patch(r, &d->map, patch);
        d->has_new_damage |= patch->op == PATCH_LOSE;
    }
    ASSERT(d->map.size > 0);
    if (is_copy)
        copy_pages(r, &d->map);
    return 0;
}
