/* SPDX-License-Identifier: Apache-2.0 */
/* damaged.h - a store with a bad page, for the tests of damage and of transfers. */
#pragma once

#include "tests/unit/store/pages/fixture.h"

#define BAD 3 /* the page of value 0 that the tests damage */

static inline struct damage_counts counts(struct fixture *f)
{
    return pages_count_damage(f->store->pages);
}

static inline void fill(struct fixture *f)
{
    write_blocks(f, 0, 2 * FILE_BLOCKS);
    T_OK(try_flush(f));
}

static inline void fill_with_bad_page(struct fixture *f)
{
    fill(f);
    flip(f, 0, BAD);
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
}

static inline void set_plain_readable(struct fixture *f, unsigned value, bool readable)
{
    store_mem_disk_set_readable(f->disk, key_of(value), readable);
}

static inline void reread(struct fixture *f, unsigned value)
{
    T_OK(pages_reread(f->store->pages, key_of(value)));
}

static inline void assert_healed(struct fixture *f)
{
    assert_values(f, f->store);
    assert_int_equal(counts(f).damaged, 0);
}
