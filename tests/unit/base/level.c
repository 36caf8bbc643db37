/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/t.h"

#include "cluster/base/err.h"
#include "cluster/base/level.h"

static const char *said(unsigned oldest, unsigned newest, unsigned cluster)
{
    static char text[LEVELS_TEXT_MAX + 1];
    struct bytes b = levels_say(&(struct levels){oldest, newest, cluster}, text);
    text[b.n] = 0;
    return text;
}

TEST(a_program_says_the_levels_that_it_speaks_and_a_node_also_the_clusters)
{
    assert_string_equal(strstr(said(1, 2, 0), " levels="), " levels=1-2");
    assert_string_equal(strstr(said(1, 2, 1), " levels="), " levels=1-2 cluster=1");
}

static void hears(const char *software, unsigned oldest, unsigned newest, unsigned cluster)
{
    struct levels l;
    T_OK(levels_hear(bytes_str(software), &l));
    assert_int_equal(l.oldest, oldest);
    assert_int_equal(l.newest, newest);
    assert_int_equal(l.cluster, cluster);
}

TEST(a_program_that_says_nothing_of_levels_speaks_the_first)
{
    hears("raftfs 0.1.0", 1, 1, 0);
    hears("raftfs", 1, 1, 0);
    hears("", 1, 1, 0);
}

TEST(what_is_said_is_heard_and_unknown_words_are_passed_over)
{
    hears(said(1, LEVEL_MAX, LEVEL_MAX), 1, LEVEL_MAX, LEVEL_MAX);
    hears("raftfs 7 levels=3-12 colour=red cluster=5 ", 3, 12, 5);
    hears("levels=2-2", 2, 2, 0);
}

TEST(levels_that_make_no_sense_are_refused)
{
    static const char *const bad[] = {
        "levels=",
        "levels=2",
        "levels=2-1",
        "levels=0-1",
        "levels=01-2",
        "levels=1-2x",
        "levels=1-10000",
        "levels=-1-2",
        "levels=1 -2",
        "levels=1-2-3",
        "levels=1-2 levels=1-2",
        "levels=1-2 cluster=0",
        "cluster=1",
        "levels=1-2 cluster=",
        "levels=1-99999999999999999999",
    };
    struct levels l;
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        if (levels_hear(bytes_str(bad[i]), &l) != -ERR_INVALID)
            fail_msg("\"%s\" was taken", bad[i]);
}

TEST(the_version_is_the_second_word_if_that_begins_with_a_digit)
{
    assert_true(bytes_eq(levels_version(bytes_str("raftfs 0.6.0 levels=1-9")), bytes_str("0.6.0")));
    assert_int_equal(levels_version(bytes_str("raftfs levels=1-9")).n, 0);
    assert_int_equal(levels_version(bytes_str("raftfs")).n, 0);
}

T_MAIN()
