/* SPDX-License-Identifier: Apache-2.0 */
#include <unistd.h>
#include "tests/unit/backup/made.h"

static struct backup_dir *open_backups(const char *dir)
{
    struct backup_dir *s;
    struct errmsg msg = {""};
    T_OK_MSG(backup_dir_open(dir, t_key(), NULL, &s, &msg), &msg);
    return s;
}

TEST(an_unfinished_backup_counts_for_nothing)
{
    const char *dir = t_tmpdir();
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups(dir);
    struct made m = {0};
    struct backup_head h;
    struct errmsg msg = {""};
    int fd;
    T_OK(backup_dir_lock(s, &msg));
    T_OK(backup_dir_begin(s, &fd, &msg));
    made_write(&m, NULL, fd, &h);
    close(fd);
    struct backup_dir *CLEANUP(backup_dir_close) again = open_backups(dir);
    assert_int_equal(again->files->len, 0);
    assert_int_equal(access(t_path(dir, "unfinished"), F_OK), 0);
}

TEST(a_backup_that_was_cut_off_is_no_base)
{
    const char *dir = t_tmpdir();
    struct made m = {0};
    struct backup_head first, second;
    const char *kept = made_file(&m, dir, NULL, &first);
    made_put(&m, 0, 0, "later");
    t_shell("truncate -s -1 %s/%s", dir, made_file(&m, dir, &first, &second));
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups(dir);
    assert_int_equal(s->files->len, 2);
    assert_string_equal(backup_dir_newest(s, NULL, 0)->name, kept);
    assert_false(
        backup_dir_is_base(s, backup_dir_newest(s, NULL, 0))); /* so it is verified by itself */
}

TEST(two_do_not_write_to_a_directory_at_once)
{
    const char *dir = t_tmpdir();
    struct errmsg msg = {""};
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups(dir),
                                                 *CLEANUP(backup_dir_close) other =
                                                     open_backups(dir);
    T_OK(backup_dir_lock(s, &msg));
    T_ERR(ERR_LOCKED, backup_dir_lock(other, &msg));
    g_autofree char *process = g_strdup_printf("process %d on ", getpid());
    T_CONTAINS(msg.text, process);
}

/* Whoever can write to the directory could have any file of this machine overwritten. */
TEST(a_symbolic_link_in_the_directory_is_not_written_through)
{
    const char *dir = t_tmpdir();
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups(dir);
    struct backup_dir *CLEANUP(backup_dir_close) again = open_backups(dir);
    struct errmsg msg = {""};
    int fd;
    t_shell("cd %s && echo kept >other && ln -s other lock && ln -s other unfinished", dir);
    assert_true(backup_dir_lock(s, &msg) < 0);
    t_rmtree(t_path(dir, "lock"));
    T_OK(backup_dir_lock(again, &msg));
    assert_true(backup_dir_begin(again, &fd, &msg) < 0);
    t_shell("grep -qx kept %s/other", dir);
}

/* Else a base would be removed on which a new backup builds, or one would build on what is gone. */
TEST(a_process_with_the_lock_knows_what_others_did_before)
{
    const char *dir = t_tmpdir();
    struct made m = {0};
    struct backup_head first, second;
    struct errmsg msg = {""};
    const char *base = made_file(&m, dir, NULL, &first);
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups(dir);
    made_put(&m, 0, 0, "later");
    made_file(&m, dir, &first, &second);
    T_OK(backup_dir_lock(s, &msg));
    assert_true(backup_dir_is_base(s, backup_dir_newest(s, base, 0)));
}

TEST(a_chain_with_a_gap_has_no_depth)
{
    const char *dir = t_tmpdir();
    struct made m = {0};
    struct backup_head heads[3];
    const char *names[3];
    for (unsigned i = 0; i < 3; i++) {
        made_put(&m, 0, 0, "changed");
        names[i] = made_file(&m, dir, i ? &heads[i - 1] : NULL, &heads[i]);
    }
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups(dir);
    assert_int_equal(backup_dir_depth(s, backup_dir_newest(s, NULL, 0)), 3);
    assert_true(backup_dir_is_base(s, backup_dir_newest(s, names[1], 0)));
    t_rmtree(t_path(dir, names[1]));
    struct backup_dir *CLEANUP(backup_dir_close) less = open_backups(dir);
    assert_int_equal(backup_dir_depth(less, backup_dir_newest(less, NULL, 0)), 0);
    assert_false(backup_dir_is_base(less, backup_dir_newest(less, names[0], 0)));
}

T_MAIN()
