/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>
#include "cluster/backup/sorter.h"
#include "cluster/base/codec.h"
#include "tests/lib/t.h"

static void sorts(unsigned n, size_t memory)
{
    struct sorter *CLEANUP(sorter_destroy) s = sorter_create(memory);
    struct errmsg msg = {""};
    struct bytes record;
    uint8_t p[4];
    assert_int_equal(setenv("TMPDIR", t_tmpdir(), 1), 0);
    for (unsigned i = 0; i < n; i++) {
        put_be32(p, i * 7919 % n); /* a prime, so each number comes once */
        T_OK_MSG(sorter_add(s, bytes_of(p, sizeof(p)), &msg), &msg);
    }
    for (unsigned i = 0; i < n; i++) {
        T_OK_MSG(sorter_next(s, &record, &msg), &msg);
        assert_int_equal(get_be32(record.p), i);
    }
    assert_int_equal(sorter_next(s, &record, &msg), 1);
    assert_int_equal(sorter_next(s, &record, &msg), 1);
    assert_int_equal(unsetenv("TMPDIR"), 0);
}

TEST(records_that_fit_in_memory_are_sorted)
{
    sorts(0, SORTER_MEMORY);
    sorts(1000, SORTER_MEMORY);
}

TEST(records_of_many_times_the_memory_are_sorted)
{
    sorts(10001, 200);
}

TEST(a_missing_directory_is_named_with_the_remedy)
{
    struct sorter *CLEANUP(sorter_destroy) s = sorter_create(1);
    struct errmsg msg = {""};
    assert_int_equal(setenv("TMPDIR", t_path(t_tmpdir(), "missing"), 1), 0);
    int err = sorter_add(s, bytes_str("record"), &msg);
    assert_int_equal(unsetenv("TMPDIR"), 0);
    assert_true(err < 0 && strstr(msg.text, "missing") && strstr(msg.text, "TMPDIR"));
}

T_MAIN()
