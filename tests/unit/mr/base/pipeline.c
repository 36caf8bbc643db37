/* SPDX-License-Identifier: Apache-2.0 */
/* The fields that a command selects, compared with what cut prints. */
#include "mr/base/pipeline.h"
#include "tests/lib/t.h"

#include <glib.h>

/* Each field of the input is its own index. */
static void compare_with_cut(const char *command, char sep)
{
    g_autofree char *script =
        g_strdup_printf("seq -s '%c' 0 %d | %s", sep, COLUMNS_MAX - 1, command);
    g_autofree char *quoted = g_shell_quote(script), *out = NULL;
    g_autofree char *line = g_strconcat("sh -c ", quoted, NULL);
    int status;
    assert_true(g_spawn_command_line_sync(line, &out, NULL, &status, NULL));
    assert_int_equal(status, 0);
    bool printed[COLUMNS_MAX] = {0};
    for (char *p = out; g_ascii_isdigit(*p); p++)
        printed[g_ascii_strtoull(p, &p, 10)] = true;
    const struct field_set fields = pipeline_fields(command, sep);
    for (unsigned i = 0; i < COLUMNS_MAX; i++)
        if (field_set_has(&fields, i) != printed[i])
            fail_msg("%s: field %u differs", command, i + 1);
}

static bool selects_none(const char *command, char sep)
{
    const struct field_set fields = pipeline_fields(command, sep);
    return field_set_is_empty(&fields);
}

TEST(every_form_of_a_list_selects_what_cut_prints)
{
    static const char *const lists[] = {"3",        "-3",      "3-",    "2-4",      "03-010",
                                        "5,1",      "-2,7,9-", "9,-2",  "2-5,4-8",  "'1 -3 5'",
                                        "\"2\t4\"", "64",      "1,65-", "60-99999", "-70"};
    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++) {
        g_autofree char *plain = g_strconcat("cut -f", lists[i], NULL);
        g_autofree char *complement = g_strconcat(plain, " --complement", NULL);
        compare_with_cut(plain, '\t');
        compare_with_cut(complement, '\t');
    }
}

TEST(every_spelling_of_the_options_selects_what_cut_prints)
{
    compare_with_cut("cut -d , -f -3", ',');
    compare_with_cut("cut -sd, -nsf2", ',');
    compare_with_cut("cut\t-f2 -d\\; -- -", ';');
    compare_with_cut("cut --delimiter=, --fields=-3", ',');
    compare_with_cut("cut --delimiter '|' --fields 2- --only-delimited", '|');
    compare_with_cut("cut --d=, --f 2 --co", ',');
    compare_with_cut("cut -d' ' -f3 --output-delimiter :", ' ');
    compare_with_cut("cut -d- --output-delimiter=: -f3", '-');
    compare_with_cut("cut -f3 2>/dev/null | sort", '\t');
}

TEST(a_cut_that_does_not_split_at_the_separator_selects_no_fields)
{
    static const char *const commands[] = {"cut -f1",      "cut -d: -f1",         "cut -c1-3",
                                           "cut -d, -f",   "cut -d, --fields",    "cut -f1 -d",
                                           "cut -d, -zf1", "cut -d, --complement"};
    for (size_t i = 0; i < G_N_ELEMENTS(commands); i++)
        assert_true(selects_none(commands[i], ','));
    assert_true(selects_none("cut -sd, -f1", '\t'));
}

T_MAIN(T(every_form_of_a_list_selects_what_cut_prints),
       T(every_spelling_of_the_options_selects_what_cut_prints),
       T(a_cut_that_does_not_split_at_the_separator_selects_no_fields))
