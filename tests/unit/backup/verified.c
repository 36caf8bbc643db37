/* SPDX-License-Identifier: Apache-2.0 */
#include <unistd.h>
#include "cluster/backup/verified.h"
#include "tests/unit/backup/made.h"

enum { FULL, PASSED, LATER, SIBLING, NEW_FULL };
enum { PASSED_S = 1000, WITHIN_S = 100 };

static struct backup_dir *make_backups(void)
{
    const char *dir = t_tmpdir();
    struct made m = {0};
    struct backup_head full, passed, other;
    struct backup_dir *s;
    made_file(&m, dir, NULL, &full);
    made_file(&m, dir, &full, &passed);
    made_file(&m, dir, &passed, &other);
    made_file(&m, dir, &full, &other);
    made_file(&m, dir, NULL, &other);
    T_OK(backup_dir_open(dir, t_key(), NULL, &s, NULL));
    T_OK(verified_note(s, s->files->pdata[PASSED], PASSED_S, NULL));
    return s;
}

static bool is_trusted(const struct backup_dir *s, unsigned file, uint64_t now_s)
{
    return verified_recently(s, s->files->pdata[file], WITHIN_S, now_s);
}

TEST(a_verification_counts_neither_before_it_began_nor_after_its_time)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = make_backups();
    assert_false(is_trusted(s, PASSED, PASSED_S - 1));
    assert_true(is_trusted(s, PASSED, PASSED_S + WITHIN_S - 1));
    assert_false(is_trusted(s, PASSED, PASSED_S + WITHIN_S));
}

TEST(a_verification_counts_only_for_backups_that_build_on_it)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = make_backups();
    assert_true(is_trusted(s, LATER, PASSED_S));
    assert_false(is_trusted(s, SIBLING, PASSED_S));
    assert_false(is_trusted(s, NEW_FULL, PASSED_S));
}

TEST(a_chain_that_has_lost_a_file_is_not_trusted)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = make_backups();
    g_ptr_array_remove_index(s->files, FULL);
    assert_false(is_trusted(s, PASSED - 1, PASSED_S));
}

TEST(each_cluster_in_a_directory_has_its_own_note)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = make_backups();
    struct backup_file *other = s->files->pdata[NEW_FULL];
    other->head.cluster++;
    T_OK(verified_note(s, other, PASSED_S, NULL));
    assert_true(is_trusted(s, PASSED, PASSED_S) && is_trusted(s, NEW_FULL, PASSED_S));
}

TEST(another_file_of_that_name_is_neither_trusted_nor_removed)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = make_backups();
    t_shell("echo by Ann on Monday >%s/verified", s->dir);
    assert_false(is_trusted(s, PASSED, PASSED_S));
    verified_forget(s->dir);
    assert_int_equal(access(t_path(s->dir, "verified"), F_OK), 0);
}

T_MAIN()
