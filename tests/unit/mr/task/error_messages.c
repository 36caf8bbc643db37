/* SPDX-License-Identifier: Apache-2.0 */
/* A task that fails says why: its text is all that the user sees of it. */
#include "tests/lib/t.h"
#include "mr/task/sort/collect.h"
#include "mr/task/builtin/reducer.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static int scratch_file(void)
{
    int fd = open(t_tmpdir(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    return fd;
}

TEST(different_numbers_of_columns_are_named_while_runs_are_merged)
{
    struct errmsg msg = {0};
    int fd = scratch_file(), rc = 0;
    struct collector *c = collector_create(1, COMBINE_SUM, 1, fd); /* a run for each record */
    assert_int_equal(chdir(t_tmpdir()), 0);
    for (unsigned i = 0; i < 2 * MERGE_WAYS && rc == 0; i++) {
        const struct record r = {bytes_str(i % 2 ? "a" : "b"), bytes_str(i % 3 ? "1" : "1\t2"),
                                 true};
        rc = collect_record(c, &r, &msg);
    }
    assert_int_equal(rc, -ERR_FORMAT);
    T_CONTAINS(msg.text, "number of value columns");
    collector_destroy(c);
    close(fd);
}

TEST(a_key_without_a_value_is_named_where_sums_are_wanted)
{
    struct errmsg msg = {0};
    const struct record r = {bytes_str("k"), BYTES_NONE, false};
    struct collector *c = collector_create(1, COMBINE_SUM, KIB(64), -1);
    assert_int_equal(collect_record(c, &r, &msg), -ERR_CONFIG);
    T_CONTAINS(msg.text, "key \"k\" has no value");
    collector_destroy(c);
}

/* More than one block of equal keys, the last one damaged. */
static struct spill_section write_damaged(int fd)
{
    const struct spill_section *s;
    struct spill_writer *w = spill_writer_create(fd, 0, 1, 0);
    char key[1000];
    memset(key, 'k', sizeof key);
    const struct record r = {bytes_of(key, sizeof key), BYTES_NONE, false};
    for (unsigned i = 0; i < 2 * SPILL_BLOCK / sizeof key; i++)
        T_OK(spill_put(w, 0, &r));
    T_OK(spill_sections(w, &s));
    struct spill_section ret = *s;
    assert_int_equal(pwrite(fd, "damage", 6, (off_t)(ret.off + ret.bytes - 6)), 6);
    spill_writer_destroy(w);
    return ret;
}

TEST(damaged_map_output_is_named_whatever_reduces_it)
{
    static const enum builtin ops[] = {BUILTIN_IDENTITY, BUILTIN_COUNT};
    int fd = scratch_file();
    struct spill_section s = write_damaged(fd);
    for (unsigned i = 0; i < ARRAY_LEN(ops); i++) {
        const struct merge_source from = {fd, s.off, s.bytes};
        struct errmsg msg = {0};
        struct reduce_stats stats;
        struct outbuf out;
        struct merge *m;
        int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
        outbuf_init(&out, null, KIB(64));
        T_OK(merge_create(&from, 1, &m));
        const struct spec spec = {.reduce.builtin = ops[i], .sep = '\t'};
        assert_int_equal(reduce_builtin(&spec, &(struct headings){0}, m, &(struct skipper){0}, &out,
                                        &stats, &msg),
                         -ERR_CORRUPT);
        T_CONTAINS(msg.text, "merging: ");
        merge_destroy(m);
        outbuf_finish(&out);
        close(null);
    }
    close(fd);
}

T_MAIN()
