/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/durable.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>
#include "tests/lib/t.h"

static struct {
    unsigned files, dirs;
    int error;
} syncs;

/* Takes the place of the C library's function. */
int fsync(int fd)
{
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    syncs.files += S_ISREG(st.st_mode);
    syncs.dirs += S_ISDIR(st.st_mode);
    errno = syncs.error;
    return syncs.error ? -1 : 0;
}

static int replace(const char *dir, const char *text, mode_t mode)
{
    return durable_replace(t_path(dir, "f"), ".new", bytes_str(text), mode, NULL);
}

TEST(replacing_syncs_the_file_and_its_directory)
{
    syncs.files = syncs.dirs = 0;
    T_OK(replace(t_tmpdir(), "new", 0600));
    assert_int_equal(syncs.files, 1);
    assert_int_equal(syncs.dirs, 1);
}

TEST(a_failed_sync_leaves_only_the_old_file)
{
    const char *dir = t_tmpdir();
    T_OK(replace(dir, "old", 0600));
    syncs.error = ENOSPC;
    const int err = replace(dir, "new", 0600);
    syncs.error = 0;
    T_ERR(ERR_NO_SPACE, err);
    t_shell("cd %s && grep -qx old f && test ! -e f.new", dir);
}

TEST(a_link_under_the_temporary_name_is_not_written_through)
{
    const char *dir = t_tmpdir();
    t_shell("cd %s && echo old >other && ln -s other f.new", dir);
    T_OK(replace(dir, "new", 0600));
    t_shell("cd %s && grep -qx old other && grep -qx new f", dir);
}

TEST(creating_spares_a_file_that_exists)
{
    const char *dir = t_tmpdir();
    T_OK(replace(dir, "old", 0600));
    T_ERR(ERR_EXISTS, durable_create(t_path(dir, "f"), bytes_str("new"), 0600, NULL));
    t_shell("grep -qx old %s/f", dir);
}

TEST(the_umask_applies_unless_it_is_turned_off)
{
    const char *dir = t_tmpdir();
    const mode_t before = umask(077);
    T_OK(replace(dir, "", 0644));
    t_shell("test $(stat -c %%a %s/f) = 600", dir);
    T_OK(replace(dir, "", 0644 | DURABLE_NO_UMASK));
    t_shell("test $(stat -c %%a %s/f) = 644", dir);
    umask(before);
}

T_MAIN()
