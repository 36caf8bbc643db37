/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/nearest.h"

#include "tests/lib/t.h"

static const char *const names[] = {"listen", "data", "lease-reads", "get", "put", NULL};

static void near(const char *word, const char *want)
{
    assert_string_equal(nearest_name(word, names), want);
}

static void far(const char *word)
{
    assert_null(nearest_name(word, names));
}

TEST(a_letter_may_be_missing_added_or_wrong)
{
    near("lisen", "listen");
    near("listten", "listen");
    near("lasten", "listen");
}

TEST(neighbours_that_changed_places_count_one)
{
    near("gte", "get");
    near("adta", "data");
}

TEST(the_beginning_of_a_name_is_near_it)
{
    near("lease", "lease-reads");
    near("database", "data");
    far("le");
}

TEST(a_word_with_too_many_mistakes_is_near_nothing)
{
    far("pull");
    far("colour");
    far("");
}

TEST(of_two_that_are_equally_near_the_first_is_named)
{
    near("gut", "get");
}

TEST(a_name_that_begins_with_the_word_is_nearer_than_one_with_a_wrong_letter)
{
    assert_string_equal(nearest_name("gid", (const char *[]){"uid", "gids", NULL}), "gids");
}

TEST(a_word_longer_than_any_name_is_near_nothing)
{
    g_autofree char *word = g_strnfill(5000, 'x');
    far(word);
}

T_MAIN()
