/* SPDX-License-Identifier: Apache-2.0 */
/* `resume` can set the limits at which items fail. */
#include "tests/unit/mr/batch.h"

#include <errno.h>
#include "mr/spec/spec.h"

static void begin_failed(struct batch *b, const char *keys)
{
    batch_begin(b, 1);
    batch_save(b, "list", "a\nb\nb\n");
    batch_flag(b, "bad-b", true);
    batch_run(b, keys, "failed");
    (void)batch_runs(b);
}

TEST(the_limits_apply_to_the_remaining_items_and_to_later_resumes)
{
    struct batch b;
    begin_failed(&b, "each: line\nmode: local\ntries: 1\nskip-bad: 1\n");
    assert_true(batch_says(&b, "error", "echo 'resume skip-bad: 10' >jobs/x/ctl"));
    T_OK(rig_ctl(&b.g, "x", "resume skip-bad: 2 tries:2, Memory: 2G\ntimeout: 1h\n"));
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    assert_string_equal(batch_runs(&b), "b\nb\nb\nb\n");
    batch_resume(&b, "done");
    assert_true(batch_says(&b, "plan", "memory     2147483648"));
    rig_end(&b.g);
}

TEST(a_wrong_limit_is_explained_and_changes_nothing)
{
    static const char *const cases[][2] = {
        {"resume skip-bad: 5 map: true", "map: resume can only set"},
        {"resume skip-bad: 10001", "not resumed: skip-bad: "},
        {"resume tries: 0", "not resumed: tries: "},
        {"resume memory: 1", "not resumed: memory: "},
        {"resume timeout:", "not resumed: timeout: "},
        {"resume timeout 1m", "a key and a colon"},
    };
    struct batch b;
    begin_failed(&b, "each: line\n");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(rig_ctl(&b.g, "x", cases[i][0]), -EINVAL);
        assert_true(batch_says(&b, "last-error", cases[i][1]));
    }
    batch_resume(&b, "failed");
    rig_end(&b.g);
}

TEST(a_limit_of_level_11_waits_for_that_level)
{
    struct batch b;
    begin_failed(&b, "each: line\n");
    fake_level(b.g.cluster, LEVEL_OLDEST);
    assert_int_equal(rig_ctl(&b.g, "x", "resume timeout: 1d"), -EINVAL);
    assert_true(batch_says(&b, "last-error", "such as 24h"));
    fake_level(b.g.cluster, LEVEL_11);
    T_OK(rig_ctl(&b.g, "x", "resume timeout: 1d"));
    rig_end(&b.g);
}

TEST(the_error_suggests_the_limit_that_was_reached)
{
    static const char *const cases[][2] = {
        {"timeout: 1s\nmap: sleep 999", "'resume timeout: 1m'"},
        {"map: echo out of memory >&2; false", "'resume memory: 2048M'"},
        {"map: false", "'resume tries: 2'"},
    };
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 1);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        g_autofree char *spec =
            g_strconcat("input: /in\neach: line\ntries: 1\n", cases[i][0], NULL);
        T_OK(rig_submit(&b.g, "x", spec));
        assert_string_equal(rig_wait(&b.g, "x"), "failed");
        assert_true(batch_says(&b, "error", cases[i][1]) && !batch_says(&b, "error", "submit"));
    }
    rig_end(&b.g);
}

TEST(a_key_is_replaced_however_the_spec_is_written)
{
    static const char *const texts[] = {
        "input: /in\nmap: cat\n  skip-bad: 1",
        "\357\273\277Skip_Bad:\r\n  1\r\ninput: /in\r\nmap: cat\r\n  skip-bad: 1\r\n",
        "---\n  input:\n  - /in\n  skip-bad: 1\n  map: |\n    cat\n    skip-bad: 1\n...\n",
    };
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        g_autoptr(GString) text = g_string_new(texts[i]);
        struct spec *s CLEANUP(spec_destroy) = NULL;
        assert_null(spec_rewrite_key(text, "skip-bad", "7"));
        T_OK(spec_parse("spec", text->str, text->len, &s, NULL));
        assert_int_equal(s->skip_bad, 7);
        assert_string_equal(s->map.text, "cat\nskip-bad: 1");
    }
}

T_MAIN()
