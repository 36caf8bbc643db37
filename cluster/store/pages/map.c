/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/pages/map.h"

#include <isa-l/crc64.h>

static_assert(VALUE_PAGES_MAX <= 256, "a byte holds the number of a page");

uint64_t page_checksum(const uint8_t *contents)
{
#ifdef __x86_64__
    /* ISA-L 2.30 uses this instruction without a check. Virtual machines may lack it. */
    if (!__builtin_cpu_supports("pclmul"))
        return crc64_jones_norm_base(0, contents, PAGE_BYTES);
#endif
    return crc64_jones_norm(0, contents, PAGE_BYTES);
}

/* --- queries ---------------------------------------------------------------------------------- */

unsigned page_map_run(const struct page_map *m, unsigned first, unsigned end)
{
    const struct page_place at = m->pages[first].place;
    unsigned n = 1;
    while (first + n < end && m->pages[first + n].place.file == at.file &&
           (at.file == 0 || m->pages[first + n].place.page == at.page + n))
        n++;
    return n;
}

unsigned page_map_count_runs(const struct page_map *m)
{
    unsigned runs = 0;
    for (unsigned i = 0, n = pages_for(m->size); i < n; i += page_map_run(m, i, n))
        runs++;
    return runs;
}

bool page_map_needs_base(const struct page_map *m)
{
    for (unsigned i = 0; i < pages_for(m->size); i++)
        if (m->pages[i].is_bad && m->pages[i].place.file == 0)
            return true;
    return false;
}

struct page_set page_map_bad(const struct page_map *m)
{
    struct page_set bad = {0};
    for (unsigned i = 0; i < pages_for(m->size); i++)
        if (m->pages[i].is_bad)
            page_set_add(&bad, i);
    return bad;
}

/* --- the row ---------------------------------------------------------------------------------- */

static bool decode_runs(struct dec *d, struct page_map *m)
{
    for (unsigned i = 0, n = pages_for(m->size); i < n;) {
        const uint64_t file = dec_u64(d);
        const uint32_t first = dec_u32(d), count = dec_u8(d) + 1u;
        if (!dec_ok(d) || count > n - i || first > UINT32_MAX - count)
            return false;
        for (uint32_t k = 0; k < count; k++)
            m->pages[i++].place = (struct page_place){file, file ? first + k : 0};
    }
    return true;
}

static bool decode_damage(struct dec *d, struct page_map *m)
{
    m->base = dec_raw(d, dec_u8(d));
    if (m->base.n > 0 && !store_is_editable(m->base))
        return false;
    while (dec_ok(d) && d->n > 0) {
        const unsigned i = dec_u8(d);
        if (i >= pages_for(m->size))
            return false;
        m->pages[i].is_bad = true;
        if (dec_u8(d))
            m->pages[i].writes =
                (const struct page_writes *)dec_take(d, sizeof(struct page_writes));
    }
    return dec_ok(d);
}

int page_map_decode(struct bytes row, struct arena *a, struct page_map *ret)
{
    struct dec d = dec_of(row);
    struct page_map m = {.size = dec_u32(&d)};
    if (m.size == 0 || m.size > VALUE_MAX)
        return -ERR_CORRUPT;
    const unsigned n = pages_for(m.size);
    m.pages = arena_array(a, n, sizeof(*m.pages));
    for (unsigned i = 0; i < n; i++)
        m.pages[i].checksum = dec_u64(&d);
    if (!decode_runs(&d, &m) || (d.n > 0 && !decode_damage(&d, &m)))
        return -ERR_CORRUPT;
    for (unsigned i = 0; i < n; i++)
        if (m.pages[i].place.file == 0 && !m.pages[i].is_bad)
            return -ERR_CORRUPT;
    *ret = m;
    return 0;
}

static void encode_damage(const struct page_map *m, struct enc *e)
{
    const struct bytes base = page_map_needs_base(m) ? m->base : BYTES_NONE;
    enc_u8(e, (uint8_t)base.n);
    enc_raw(e, base.p, base.n);
    for (unsigned i = 0; i < pages_for(m->size); i++) {
        const struct page *page = &m->pages[i];
        if (!page->is_bad)
            continue;
        enc_u8(e, (uint8_t)i);
        enc_u8(e, page->writes != NULL);
        if (page->writes)
            enc_raw(e, page->writes, sizeof(*page->writes));
    }
}

struct bytes page_map_encode(const struct page_map *m, struct arena *a)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const unsigned n = pages_for(m->size);
    bool has_bad = false;
    enc_u32(&e, m->size);
    for (unsigned i = 0; i < n; i++) {
        ASSERT(!m->pages[i].contents);
        enc_u64(&e, m->pages[i].checksum);
        has_bad |= m->pages[i].is_bad;
    }
    for (unsigned i = 0, count; i < n; i += count) {
        count = page_map_run(m, i, n);
        enc_u64(&e, m->pages[i].place.file);
        enc_u32(&e, m->pages[i].place.page);
        enc_u8(&e, (uint8_t)(count - 1));
    }
    if (has_bad)
        encode_damage(m, &e);
    return arena_copy(a, enc_view(&e));
}

/* --- writes to a bad page --------------------------------------------------------------------- */

void page_writes_add(struct page_writes *w, unsigned off, struct bytes data)
{
    ASSERT(off + data.n <= PAGE_BYTES);
    for (unsigned i = off; i < off + data.n; i++) {
        w->known[i / 8] |= (uint8_t)(1u << (i % 8));
        w->bytes[i] = data.p[i - off];
    }
}

bool page_writes_cover_all(const struct page_writes *w)
{
    for (size_t i = 0; i < sizeof(w->known); i++)
        if (w->known[i] != UINT8_MAX)
            return false;
    return true;
}

void page_writes_apply(const struct page_writes *w, uint8_t *contents)
{
    for (unsigned i = 0; i < PAGE_BYTES; i++)
        if (w->known[i / 8] >> (i % 8) & 1)
            contents[i] = w->bytes[i];
}
