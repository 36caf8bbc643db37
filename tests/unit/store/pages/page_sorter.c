/* SPDX-License-Identifier: Apache-2.0 */
/* The external sort of the adoption of pages. */
#include "cluster/store/pages/page_sorter.h"
#include "tests/lib/files_mem.h"
#include "tests/lib/t.h"

#define RECORD 4
#define STRIDE 7919 /* a prime that divides no count */

static unsigned count_files(struct store_files *fs)
{
    g_autoptr(GArray) files = NULL;
    T_OK(fs->list(fs, "/d", &files));
    return files->len;
}

static void assert_sorts(uint32_t count, uint32_t run)
{
    struct store_files *fs = files_mem_create();
    struct page_sorter *s = page_sorter_create(fs, "/d/runs", RECORD, (size_t)run * RECORD);
    uint8_t record[RECORD];
    T_OK(fs->make_dir(fs, "/d"));
    for (uint64_t i = 0; i < count; i++) {
        put_be32(record, (uint32_t)(i * STRIDE % count / 2));
        T_OK(page_sorter_add(s, record));
    }
    assert_int_equal(count_files(fs), count > run);
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(page_sorter_next(s, record), 1);
        assert_int_equal(get_be32(record), i / 2);
    }
    assert_int_equal(page_sorter_next(s, record), 0);
    page_sorter_destroy(s);
    assert_int_equal(count_files(fs), 0);
    files_mem_destroy(fs);
}

TEST(any_number_of_records_comes_out_in_order_and_leaves_no_file)
{
    for (uint32_t count = 0; count < 50; count++)
        assert_sorts(count, 4);
}

TEST(runs_that_are_longer_than_their_buffers_are_merged)
{
    assert_sorts(100000, 15000);
}

T_MAIN()
