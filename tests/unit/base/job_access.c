/* SPDX-License-Identifier: Apache-2.0 */
/* The value of the setting job-access: what is accepted, and how it is printed. */
#include "cluster/base/job_access.h"

#include "tests/lib/t.h"

/* The text as it is printed again, or the error. */
static const char *read_back(const char *text)
{
    struct job_access a CLEANUP(job_access_finish) = {0};
    struct errmsg msg;
    if (job_access_parse(bytes_str(text), &a, &msg) < 0)
        return g_intern_string(msg.text);
    g_autofree char *printed = job_access_text(&a);
    return g_intern_string(printed);
}

TEST(a_list_has_the_network_and_paths)
{
    struct job_access a CLEANUP(job_access_finish) = {0};
    T_OK(job_access_parse(bytes_str(" ~/conda\tnetwork  /scratch:rw "), &a, NULL));
    assert_true(a.network && !a.all);
    assert_int_equal(a.n_paths, 2);
    assert_string_equal(a.paths[0].path, "/scratch");
    assert_string_equal(a.paths[1].path, "~/conda");
    assert_true(a.paths[0].writable && !a.paths[1].writable);
}

TEST(all_and_none_stand_alone)
{
    assert_string_equal(read_back("all"), "all");
    assert_string_equal(read_back("none"), "none");
    assert_string_equal(read_back(""), "none");
    T_CONTAINS(read_back("network all"), "\"all\" must be the only word");
    T_CONTAINS(read_back("none /a"), "\"none\" must be the only word");
}

TEST(each_path_is_listed_once_and_after_its_parents)
{
    assert_string_equal(read_back("/a/b:rw //a/./ /a/b ~/ /a:ro"), "/a /a/b:rw ~");
}

TEST(a_device_may_have_colons)
{
    assert_string_equal(read_back("/dev/pci-0:02.0:rw"), "/dev/pci-0\\:02.0:rw");
}

TEST(each_mistake_is_named_with_its_remedy)
{
    T_CONTAINS(read_back("/a netwrok"), "\"netwrok\" is neither network nor a path");
    T_CONTAINS(read_back("network:rw"), "is neither");
    T_CONTAINS(read_back("network,/apps"), "separate the words by blanks");
    T_CONTAINS(read_back("/a, /b"), "separate the words by blanks");
    T_CONTAINS(read_back("/a:/b"), "separate paths by blanks");
    T_CONTAINS(read_back("/a:w"), "not :rw or :ro");
    T_CONTAINS(read_back("~ann/bin"), "write out any other");
    T_CONTAINS(read_back("~/../bob"), "write the path without it");
    T_CONTAINS(read_back("/.:rw"), "or set all");
    T_CONTAINS(read_back("/a\n/b"), "\"/a\\n/b\" has a control character");
    T_CONTAINS(read_back("/\xff"), "not UTF-8");
}

TEST(a_list_must_fit_a_record)
{
    g_autofree char *text = g_strnfill(JOB_ACCESS_TEXT_MAX + 1, 'a');
    text[0] = text[1] = '/';
    T_CONTAINS(read_back(text), "name fewer directories");
    assert_string_equal(read_back(text + 1), text + 1);
}

TEST(any_path_survives_the_command_that_sets_it)
{
    const char *const paths[] = {"/a b", "/ends ", "/it's", "/$(x);`y`",
                                 "/a\\", "/a:rw",  "/a,/b", "~/#*"};
    for (size_t i = 0; i < 2 * ARRAY_LEN(paths); i++) {
        struct job_access a CLEANUP(job_access_finish) = {0}, b CLEANUP(job_access_finish) = {0};
        assert_true(job_access_add(&a, paths[i / 2], i % 2));
        g_autofree char *command = job_access_command(&a);
        g_auto(GStrv) words = NULL;
        assert_true(g_shell_parse_argv(command, NULL, &words, NULL));
        assert_int_equal(g_strv_length(words), 4);
        T_OK(job_access_parse(bytes_str(words[3]), &b, NULL));
        assert_int_equal(b.n_paths, 1);
        assert_string_equal(b.paths[0].path, paths[i / 2]);
        assert_int_equal(b.paths[0].writable, i % 2);
    }
}

T_MAIN()
