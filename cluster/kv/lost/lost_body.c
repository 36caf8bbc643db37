/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/lost/lost_body.h"

int lost_body_read(struct round *r, struct bytes key, struct arena *a, struct bytes *ret_bytes,
                   const struct page_set **ret_lost)
{
    struct page_set *lost = arena_zalloc(a, sizeof(*lost));
    size_t size = 0;
    bool missed = false; /* all pages shall be fetched at once */
    int err = round_get_size(r, key, &size);
    uint8_t *p = arena_zalloc(a, size);

    for (uint32_t off = 0; !err && off < size; off += PAGE_BYTES) {
        struct bytes page;

        err = round_get_part(r, key, (struct store_part){off, PAGE_BYTES}, a, &page);
        if (err == 0)
            memcpy(p + off, page.p, MIN(page.n, size - off));
        if (err == STORE_LOST)
            page_set_add(lost, off / PAGE_BYTES);
        missed |= err == STORE_MISS;
        err = err == STORE_LOST || err == STORE_MISS ? 0 : err;
    }
    if (err || missed)
        return err ? err : STORE_MISS;
    *ret_bytes = bytes_of(p, size);
    *ret_lost = lost;
    return 0;
}

void lost_body_edit(struct body_edit *edit, const struct page_set *lost, uint32_t from,
                    struct arena *a)
{
    for (uint32_t i = from / PAGE_BYTES; i * PAGE_BYTES < edit->size; i++)
        if (page_set_has(lost, i))
            body_edit_add(edit, a, (struct store_patch){.op = PATCH_LOSE, .off = i * PAGE_BYTES});
}
