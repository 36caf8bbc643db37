/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/backup/made.h"

#include <string.h>
#include "cluster/base/codec.h"

#define MOMENTS 12

static void same_as_file(const struct made *m, const struct backup_dir *s, const char *name)
{
    struct chain *CLEANUP(chain_destroy) c = NULL;
    struct errmsg msg = {""};
    const struct backup_file *f = backup_dir_newest(s, name, 0);
    assert_non_null(f);
    T_OK_MSG(backup_dir_chain(s, f, &c, &msg), &msg);
    made_same(m, c);
}

static void change(struct made *m, struct rng *r)
{
    for (uint64_t n = rng_below(r, 20); n > 0; n--) {
        unsigned shard = (unsigned)rng_below(r, MADE_SHARDS),
                 key = (unsigned)rng_below(r, MADE_KEYS);
        char value[24];
        g_snprintf(value, sizeof(value), "%.*s%u", (int)rng_below(r, 12), "aaaaaaaaaaaa", key);
        if (rng_chance(r, 300000))
            made_delete(m, shard, key);
        else
            made_put(m, shard, key, rng_chance(r, 100000) ? "" : value);
    }
}

TEST(each_backup_of_a_chain_gives_the_store_of_its_moment)
{
    struct rng r = t_rng();
    const char *dir = t_tmpdir(), *names[MOMENTS];
    struct made now = {0}, then[MOMENTS];
    struct backup_head heads[MOMENTS];
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    struct errmsg msg = {""};
    for (unsigned i = 0; i < MOMENTS; i++) {
        change(&now, &r);
        /* Mostly on the one before, sometimes on an earlier one or on none. */
        uint64_t base = rng_chance(&r, 700000) ? i : rng_below(&r, i + 1);
        names[i] = made_file(&now, dir, base ? &heads[base - 1] : NULL, &heads[i]);
        then[i] = now;
    }
    T_OK_MSG(backup_dir_open(dir, t_key(), NULL, &s, &msg), &msg);
    assert_int_equal(s->files->len, MOMENTS);
    for (unsigned i = 0; i < MOMENTS; i++)
        same_as_file(&then[i], s, names[i]);
}

TEST(a_value_that_the_backup_below_lacks_is_noticed)
{
    const char *dir = t_tmpdir();
    struct made m = {0};
    struct backup_head full, part;
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    struct chain *CLEANUP(chain_destroy) c = NULL;
    struct errmsg msg = {""};
    struct moment_row row;
    made_put(&m, 1, 1, "one");
    made_put(&m, 1, 2, "two");
    (void)made_file(&m, dir, NULL, &full);
    m.rows[1][1].version = 2; /* no store does that */
    made_put(&m, 1, 3, "three");
    (void)made_file(&m, dir, &full, &part);
    T_OK_MSG(backup_dir_open(dir, t_key(), NULL, &s, &msg), &msg);
    T_OK_MSG(backup_dir_chain(s, backup_dir_newest(s, NULL, 0), &c, &msg), &msg);
    T_ERR(ERR_CORRUPT, chain_next(c, &row, &msg));
    T_CONTAINS(msg.text, "lacks a value");
}

TEST(damage_in_what_is_out_of_date_is_noticed_too)
{
    const char *dir = t_tmpdir();
    struct made m = {0};
    struct backup_head full, part;
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    struct chain *CLEANUP(chain_destroy) c = NULL;
    struct errmsg msg = {""};
    struct moment_row row;
    made_put(&m, 3, 1, "one");
    const char *name = made_file(&m, dir, NULL, &full);
    made_delete(&m, 3, 1);
    (void)made_file(&m, dir, &full, &part);
    t_shell("printf XXXX | dd of=%s/%s bs=1 seek=$(($(stat -c %%s %s/%s) - 68)) conv=notrunc "
            "2>/dev/null",
            dir, name, dir, name);
    T_OK_MSG(backup_dir_open(dir, t_key(), NULL, &s, &msg), &msg);
    T_OK_MSG(backup_dir_chain(s, backup_dir_newest(s, NULL, 0), &c, &msg), &msg);
    T_ERR(ERR_CORRUPT, chain_next(c, &row, &msg));
    T_CONTAINS(msg.text, name);
}

T_MAIN()
