/* SPDX-License-Identifier: Apache-2.0 */
/* What `error` advises when a command names something that is missing. */
#include "tests/unit/mr/rig.h"

#include <string.h>

static const char *error_of(const char *lines)
{
    struct rig g;
    g_autofree char *spec = g_strconcat("input: /in\ntries: 1\n", lines, "\n", NULL);
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    rig_put(&g, "/m.sh", "#!/bin/sh\r\ncat\r\n");
    struct volume_attr a;
    T_OK(volume_resolve(g.v, NULL, "/m.sh", false, &a));
    a.mode |= 0111;
    T_OK(volume_setattr(g.v, a.ino, &g.who, VOLUME_MODE, &a, &a));
    T_OK(rig_submit(&g, "x", spec));
    assert_string_equal(rig_wait(&g, "x"), "failed");
    const char *error = rig_cat(&g, "x", "error");
    rig_end(&g);
    return error;
}

TEST(a_built_in_needs_its_at_sign)
{
    T_CONTAINS(error_of("map: words -i"), "write \"map: @words -i\"");
    T_CONTAINS(error_of("reduce: avg"), "write \"reduce: @avg\"");
    T_CONTAINS(error_of("reduce: top 3"), "write \"reduce: @top 3\"");
}

TEST(a_built_in_is_no_part_of_a_pipeline)
{
    T_CONTAINS(error_of("map: cat | @count"), "make it the whole map or reduce");
}

TEST(a_script_or_table_must_be_listed_in_files)
{
    T_CONTAINS(error_of("map: ./m.sh"), "write \"files: /m.sh\", and ./m.sh");
    T_CONTAINS(error_of("map: sh m.sh"), "write \"files: /m.sh\"");
    T_CONTAINS(error_of("map: grep -f stop.txt"), "write \"files: /DIR/stop.txt\"");
}

TEST(a_listed_script_needs_its_directory_and_its_interpreter)
{
    T_CONTAINS(error_of("files: /m.sh\nmap: m.sh"), "write ./m.sh");
    T_CONTAINS(error_of("files: /m.sh\nmap: ./m.sh"), "CR LF");
}

TEST(a_listed_script_must_be_executable)
{
    T_CONTAINS(error_of("files: /in\nmap: ./in"), "make /in executable");
}

TEST(the_dot_of_the_shell_is_no_file)
{
    assert_null(strstr(error_of("map: . /none/activate; cat"), "/DIR/."));
    assert_null(strstr(error_of("map: bash -c 'echo sh: .: not found >&2'; . /none"), "/DIR/."));
}

TEST(the_home_of_a_command_is_explained)
{
    T_CONTAINS(error_of("map: ~/bin/count"), "~ and $HOME are the task's own directory");
    T_CONTAINS(error_of("map: cat \"$HOME/table\""), "~ and $HOME are the task's own directory");
}

TEST(other_failures_get_no_such_advice)
{
    assert_null(strstr(error_of("map: no-such-program m.sh"), "files:"));
    assert_null(strstr(error_of("map: grep m.sh"), "@grep"));
}

T_MAIN()
