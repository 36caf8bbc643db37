/* SPDX-License-Identifier: Apache-2.0 */
/* Backups that lack values which their cluster had lost. */
#include "cluster/backup/verify.h"
#include "tests/unit/backup/made.h"

static struct backup_dir *open_backups(const char *dir)
{
    struct backup_dir *s;
    struct errmsg msg = {""};
    T_OK_MSG(backup_dir_open(dir, t_key(), NULL, &s, &msg), &msg);
    return s;
}

/* A full backup for each letter: w is whole, g lacks the second of three values. */
static struct backup_dir *backups(const char *kinds)
{
    const char *dir = t_tmpdir();
    struct made m = {0};
    struct backup_head head;
    for (unsigned key = 0; key < 3; key++)
        made_put(&m, 1, key, "value");
    for (; *kinds; kinds++) {
        m.rows[1][1].is_lost = *kinds == 'g';
        (void)made_file(&m, dir, NULL, &head);
    }
    return open_backups(dir);
}

static struct chain *chain_of_newest(const struct backup_dir *s)
{
    struct chain *c;
    T_OK(backup_dir_chain(s, s->files->pdata[s->files->len - 1], &c, NULL));
    return c;
}

TEST(a_backup_with_gaps_is_chosen_only_if_damage_is_accepted)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = backups("wg");
    assert_ptr_equal(backup_dir_newest(s, NULL, 0), s->files->pdata[0]);
    backup_dir_accept_cut(s);
    assert_ptr_equal(backup_dir_newest(s, NULL, 0), s->files->pdata[1]);
}

TEST(a_backup_with_gaps_is_damaged)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = backups("g");
    struct backup_file *f = s->files->pdata[0];
    assert_ptr_equal(verify_backup(s, f, NULL), f);
    T_CONTAINS(f->damage, "has gaps");
}

TEST(a_restore_stops_at_a_lost_value)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = backups("g");
    struct chain *CLEANUP(chain_destroy) c = chain_of_newest(s);
    struct errmsg msg = {""};
    struct moment_row row;
    T_OK(chain_next(c, &row, &msg));
    T_ERR(ERR_CORRUPT, chain_next(c, &row, &msg));
}

static void ignore_damage(void *ctx UNUSED, unsigned stream UNUSED, const char *text UNUSED)
{
}

TEST(a_lost_value_that_is_skipped_is_the_only_gap)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = backups("g");
    struct chain *CLEANUP(chain_destroy) c = chain_of_newest(s);
    struct errmsg msg = {""};
    struct moment_row row;
    unsigned n_rows = 0;
    uint8_t key[3];
    chain_skip_damage(c, ignore_damage, NULL);
    while (chain_next(c, &row, &msg) == 0)
        n_rows++;
    assert_int_equal(n_rows, 2);
    for (unsigned i = 0; i < 4; i++)
        assert_int_equal(chain_in_gap(c, made_key(1, i, key)), i == 1);
}

/* In capitals: those that stay. */
static void keeps(unsigned keep, const char *expected)
{
    g_autofree char *kinds = g_ascii_strdown(expected, -1);
    struct backup_dir *CLEANUP(backup_dir_close) s = backups(kinds);
    for (guint i = 0; i < s->files->len; i++)
        if (backup_dir_is_recent(s, s->files->pdata[i], keep, UINT64_MAX))
            kinds[i] = g_ascii_toupper(kinds[i]);
    assert_string_equal(kinds, expected);
}

TEST(the_newest_backup_with_gaps_is_kept_without_being_counted)
{
    keeps(2, "wWWggG");
    keeps(2, "wWgGW");
    keeps(2, "wgWW");
}

T_MAIN()
