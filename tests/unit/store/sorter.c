/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/sorter.h"
#include <errno.h>
#include <stdlib.h>
#include "tests/lib/files_mem.h"
#include "tests/lib/t.h"

#define STRIDE      7919 /* a prime that divides no count */
#define FEW_RECORDS 80   /* bytes of memory */

static struct store_files *fs, real;
static struct store_file *last_file;
static unsigned n_files;

static int note_file(struct store_files *files, const char *dir, struct store_file **ret)
{
    T_OK(real.create_temporary(files, dir, ret));
    last_file = *ret;
    n_files++;
    return 0;
}

static int set_up(void **)
{
    fs = files_mem_create();
    real = *fs;
    fs->create_temporary = note_file;
    n_files = 0;
    return fs->make_dir(fs, "/d");
}

static int tear_down(void **)
{
    files_mem_destroy(fs);
    return unsetenv("TMPDIR");
}

#define SORTER_TEST(name) TEST_WITH(name, set_up, tear_down)

/* Records 2k and 2k + 1 are equal. They have from 4 to `longest` bytes. */
static struct bytes record_of(uint64_t i, size_t longest)
{
    static uint8_t p[SORTER_RECORD_MAX];
    const size_t n = longest - i / 2 * STRIDE % (longest - 3);
    memset(p, (uint8_t)(i / 2), n);
    put_be32(p, (uint32_t)(i / 2));
    return bytes_of(p, n);
}

static void add_records(struct sorter *s, unsigned count, size_t longest)
{
    for (uint64_t i = 0; i < count; i++)
        T_OK(sorter_add(s, record_of(i * STRIDE % count, longest), NULL));
}

static void assert_sorts(struct sorter *s, unsigned count, size_t longest)
{
    struct bytes record;
    add_records(s, count, longest);
    for (unsigned i = 0; i < count; i++) {
        T_OK(sorter_next(s, &record, NULL));
        assert_true(bytes_eq(record, record_of(i, longest)));
    }
    assert_int_equal(sorter_next(s, &record, NULL), 1);
    assert_int_equal(sorter_next(s, &record, NULL), 1);
    sorter_destroy(s);
}

SORTER_TEST(records_that_fit_in_memory_are_sorted_without_a_file)
{
    assert_sorts(sorter_create_in(fs, "/d", SORTER_MEMORY), 1000, 100);
    assert_int_equal(n_files, 0);
}

SORTER_TEST(a_record_comes_before_those_that_it_begins)
{
    static const uint8_t zeros[20];
    struct sorter *CLEANUP(sorter_destroy) s = sorter_create_in(fs, "/d", SORTER_MEMORY);
    struct bytes record;
    for (size_t n = sizeof(zeros); n > 0; n--)
        T_OK(sorter_add(s, bytes_of(zeros, n), NULL));
    for (size_t n = 1; n <= sizeof(zeros); n++) {
        T_OK(sorter_next(s, &record, NULL));
        assert_int_equal(record.n, n);
    }
}

SORTER_TEST(any_number_of_records_comes_out_in_order)
{
    for (unsigned count = 0; count < 150; count++)
        assert_sorts(sorter_create_in(fs, "/d", FEW_RECORDS), count, 4);
}

SORTER_TEST(runs_may_be_longer_than_their_buffers)
{
    assert_sorts(sorter_create_in(fs, "/d", KIB(512)), 2000, SORTER_RECORD_MAX);
}

SORTER_TEST(any_number_of_runs_is_merged_without_a_second_file)
{
    assert_sorts(sorter_create_in(fs, "/d", FEW_RECORDS), 1001, 4);
    assert_int_equal(n_files, 1);
}

static unsigned n_reads;

static int count_read(struct store_file *f, void *p, size_t n, uint64_t offset, enum file_read how)
{
    n_reads++;
    return real.read_at(f, p, n, offset, how);
}

SORTER_TEST(the_runs_of_a_huge_input_are_longer_so_that_its_merge_begins_with_fewer_reads)
{
    const unsigned per_short_run = 3, short_runs = 1024, long_runs = 100;
    fs->read_at = count_read;
    assert_sorts(sorter_create_in(fs, "/d", FEW_RECORDS),
                 per_short_run * (short_runs + 3 * long_runs), 4);
    assert_int_equal(n_reads, short_runs + long_runs);
}

SORTER_TEST(the_file_has_no_name_that_a_crash_could_leave)
{
    const char *dir = t_tmpdir();
    g_autoptr(GArray) names = NULL;
    struct sorter *CLEANUP(sorter_destroy) s = sorter_create_in(store_files_posix(), dir, 1);
    add_records(s, 10, 4);
    T_OK(store_files_posix()->list(store_files_posix(), dir, &names));
    assert_int_equal(names->len, 0);
}

SORTER_TEST(records_of_many_times_the_memory_are_sorted_in_tmpdir)
{
    T_OK(setenv("TMPDIR", t_tmpdir(), 1));
    assert_sorts(sorter_create(KIB(4)), 10001, 40);
}

SORTER_TEST(a_missing_directory_is_named_with_the_remedy)
{
    struct errmsg msg = {""};
    T_OK(setenv("TMPDIR", t_path(t_tmpdir(), "missing"), 1));
    struct sorter *CLEANUP(sorter_destroy) s = sorter_create(1);
    T_ERR(ERR_NOT_FOUND, sorter_add(s, bytes_str("record"), &msg));
    T_CONTAINS(msg.text, "missing: No such file or directory; set TMPDIR");
}

static int refuse_append(struct store_file *, struct bytes)
{
    return -ERR_NO_SPACE;
}

SORTER_TEST(a_disk_that_fills_up_before_the_last_run_is_an_error)
{
    struct sorter *CLEANUP(sorter_destroy) s = sorter_create_in(fs, "/d", FEW_RECORDS);
    struct bytes record;
    add_records(s, 100, 4);
    fs->append = refuse_append;
    T_ERR(ERR_NO_SPACE, sorter_next(s, &record, NULL));
}

SORTER_TEST(a_file_that_was_cut_short_is_an_error)
{
    struct sorter *CLEANUP(sorter_destroy) s = sorter_create_in(fs, "/d", 1);
    struct bytes record;
    add_records(s, 10, 4);
    last_file->data.n--;
    T_ERR(ERR_IO, sorter_next(s, &record, NULL));
}

SORTER_TEST(a_length_that_exceeds_its_run_is_an_error)
{
    struct sorter *CLEANUP(sorter_destroy) s = sorter_create_in(fs, "/d", 1);
    struct bytes record;
    add_records(s, 10, 4);
    last_file->data.p[0] ^= 1;
    T_ERR(ERR_IO, sorter_next(s, &record, NULL));
}

SORTER_TEST(damage_is_not_explained_by_the_errno_of_an_earlier_call)
{
    struct sorter *CLEANUP(sorter_destroy) s = sorter_create_in(fs, "/d", 1);
    struct errmsg msg = {""};
    struct bytes record;
    add_records(s, 10, 4);
    last_file->data.p[0] ^= 1;
    errno = ENOTTY;
    T_ERR(ERR_IO, sorter_next(s, &record, &msg));
    T_CONTAINS(msg.text, err_text(ERR_CORRUPT));
}

T_MAIN()
