/* SPDX-License-Identifier: Apache-2.0 */
/* The map of a value, as the page store reads it from its tables. */
#include "cluster/store/pages/map.h"
#include "tests/fuzz/fuzz.h"

/* What it accepts can be used, and written again. */
void fuzz_one(struct bytes in)
{
    CLEANUP(arena_finish) struct arena a = {0};
    uint8_t contents[PAGE_BYTES];
    struct page_map m, again;

    if (page_map_decode(in, &a, &m) < 0)
        return;
    const struct bytes row = page_map_encode(&m, &a);
    ASSERT(page_map_decode(row, &a, &again) == 0 && again.size == m.size);
    ASSERT(bytes_eq(page_map_encode(&again, &a), row));
    for (unsigned i = 0; i < pages_for(m.size); i++) {
        const struct page *page = &m.pages[i];
        ASSERT(page_place_equal(page->place, again.pages[i].place));
        ASSERT(page->is_bad == again.pages[i].is_bad && (page->is_bad || page->place.file != 0));
        if (page->writes)
            page_writes_apply(page->writes, contents);
    }
}

/* Two runs; and then with a bad page that was written to, and one that only the base has. */
void fuzz_seeds(void)
{
    static const uint8_t base[STORE_EDITABLE_SIZE] = {[2] = STORE_EDITABLE_TAG};
    static const struct page_writes writes = {.known = {1}};
    CLEANUP(arena_finish) struct arena a = {0};
    struct page pages[] = {{{1, 0}, 11}, {{1, 1}, 12}, {{2, 7}, 13}};
    const struct page_map m = {2 * PAGE_BYTES + 1, pages, bytes_of(base, sizeof(base))};

    fuzz_seed(page_map_encode(&m, &a));
    pages[0] = (struct page){.is_bad = true};
    fuzz_seed(page_map_encode(&m, &a));
    pages[1].is_bad = true;
    pages[1].writes = &writes;
    fuzz_seed(page_map_encode(&m, &a));
}
