/* SPDX-License-Identifier: Apache-2.0 */
/* Restoring into a cluster in this process. */
#include "cluster/backup/restore.h"
#include "cluster/base/codec.h"
#include "cluster/base/proto/restoring.h"
#include "tests/unit/backup/made.h"
#include "tests/unit/fs/fake_client.h"

static const struct restore_options quick = {.timeout_ms = 1000};

static int restore(struct client *c, const char *dir, const char *name, struct errmsg *msg)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    struct chain *CLEANUP(chain_destroy) chain = NULL;
    struct restore_progress p;
    T_OK_MSG(backup_dir_open(dir, t_key(), NULL, &s, msg), msg);
    T_OK_MSG(backup_dir_chain(s, backup_dir_newest(s, name, 0), &chain, msg), msg);
    return restore_run(c, chain, &quick, &p, msg);
}

static enum restoring state_of(struct client *c)
{
    struct txn CLEANUP(txn_finish) t = {0};
    txn_get(&t, restoring_key());
    T_OK(txn_run(c, &t, 0, NULL));
    return restoring_state(t.reply.reads[0].value);
}

/* The cluster holds what m does, and nothing else. */
static void same(struct client *c, const struct made *m)
{
    for (unsigned s = 0; s < MADE_SHARDS; s++) {
        struct txn CLEANUP(txn_finish) t = {0};
        uint8_t lo[2], hi[2], p[3];
        uint32_t n = 0;
        put_be16(lo, (uint16_t)s);
        put_be16(hi, (uint16_t)(s + 1));
        txn_scan(&t, bytes_of(lo, 2), bytes_of(hi, 2), 100, false);
        T_OK(txn_run(c, &t, 0, NULL));
        const struct kv_result *r = &t.reply.reads[0];
        for (unsigned k = 0; k < MADE_KEYS; k++) {
            if (!m->rows[s][k].version)
                continue;
            assert_true(n < r->n_pairs);
            assert_true(bytes_eq(r->pairs[n].key, made_key(s, k, p)));
            assert_true(
                bytes_eq(r->pairs[n++].value, bytes_of(m->rows[s][k].value, m->rows[s][k].n)));
        }
        assert_int_equal(r->n_pairs, n + (s == 0)); /* and the row that tells of the restore */
    }
}

static void fill(struct made *m, const char *value)
{
    for (unsigned s = 0; s < MADE_SHARDS; s++)
        for (unsigned k = s % 3; k < MADE_KEYS; k += 2)
            made_put(m, s, k, value);
}

TEST(a_restore_that_broke_off_anywhere_goes_on)
{
    const char *dir = t_tmpdir();
    struct made m = {0};
    struct backup_head h;
    struct errmsg msg = {""};
    fill(&m, "value");
    (void)made_file(&m, dir, NULL, &h);
    for (unsigned n = 1; n <= MADE_SHARDS + 2; n++) {
        struct fake_cluster *k = fake_cluster_create();
        struct client *first = fake_client_create(k), *second = fake_client_create(k);
        fake_fail_write(first, n, -ERR_TIMEOUT);
        T_ERR(ERR_TIMEOUT, restore(first, dir, NULL, &msg));
        assert_int_equal(state_of(second), n == 1 ? RESTORING_NOT : RESTORING);
        client_destroy(first);
        T_OK_MSG(restore(second, dir, NULL, &msg), &msg);
        assert_int_equal(state_of(second), RESTORED);
        same(second, &m);
        client_destroy(second);
        fake_cluster_destroy(k);
    }
}

TEST(another_backup_begins_anew_and_leaves_nothing_of_the_first)
{
    const char *dir = t_tmpdir();
    struct made old = {0}, now;
    struct backup_head h;
    struct errmsg msg = {""};
    fill(&old, "old");
    now = old;
    const char *old_name = made_file(&old, dir, NULL, &h);
    now.moments = old.moments;
    for (unsigned s = 0; s < MADE_SHARDS; s++)
        made_delete(&now, s, 2);
    fill(&now, "now");
    for (unsigned s = 0; s < MADE_SHARDS; s++)
        made_delete(&now, s, 3);
    (void)made_file(&now, dir, &h, &h);
    /* The second one breaks off, too, perhaps while it removes what the first has left. */
    for (unsigned n = 1; n <= 2 * MADE_SHARDS + 4; n++) {
        struct fake_cluster *k = fake_cluster_create();
        struct client *first = fake_client_create(k), *second = fake_client_create(k),
                      *third = fake_client_create(k);
        fake_fail_write(first, 12, -ERR_TIMEOUT);
        T_ERR(ERR_TIMEOUT, restore(first, dir, old_name, &msg));
        client_destroy(first);
        fake_fail_write(second, n, -ERR_TIMEOUT);
        T_ERR(ERR_TIMEOUT, restore(second, dir, NULL, &msg));
        client_destroy(second);
        T_OK_MSG(restore(third, dir, NULL, &msg), &msg);
        same(third, &now);
        client_destroy(third);
        fake_cluster_destroy(k);
    }
}

TEST(a_cluster_that_holds_a_key_stays_as_it_is)
{
    const char *dir = t_tmpdir();
    struct made m = {0};
    struct backup_head h;
    struct errmsg msg = {""};
    fill(&m, "value");
    (void)made_file(&m, dir, NULL, &h);
    for (unsigned shard = 0; shard < MADE_SHARDS; shard += 5) {
        struct fake_cluster *k = fake_cluster_create();
        struct client *c = fake_client_create(k);
        struct txn CLEANUP(txn_finish) t = {0};
        uint8_t p[3];
        txn_put(&t, made_key(shard, 200, p), bytes_str("mine"));
        T_OK(txn_run(c, &t, 0, NULL));
        T_ERR(ERR_EXISTS, restore(c, dir, NULL, &msg));
        assert_int_equal(state_of(c), RESTORING_NOT);
        client_destroy(c);
        fake_cluster_destroy(k);
    }
}

static void ignore_damage(void *ctx UNUSED, unsigned stream UNUSED, const char *text UNUSED)
{
}

static int repair_halfway(void *ctx, uint64_t session, struct errmsg *msg)
{
    struct txn CLEANUP(txn_finish) t = {.session = session};
    uint8_t p[3];
    txn_put(&t, made_key(1, 200, p), bytes_str("repaired"));
    T_OK(txn_run(ctx, &t, 0, NULL));
    return errmsg_set(msg, -ERR_TIMEOUT, "interrupted");
}

TEST(an_intact_copy_leaves_nothing_of_a_repair_that_broke_off)
{
    const char *dir = t_tmpdir(), *bad = t_tmpdir();
    struct made m = {0};
    struct backup_head h;
    struct errmsg msg = {""};
    struct restore_progress p;
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    struct chain *CLEANUP(chain_destroy) chain = NULL;
    struct fake_cluster *k = fake_cluster_create();
    struct client *first = fake_client_create(k), *second = fake_client_create(k);
    const struct restore_options o = {.timeout_ms = 1000, .repair = repair_halfway, .ctx = first};
    fill(&m, "value");
    t_shell("head -c -60 %s/%s >%s/cut.full", dir, made_file(&m, dir, NULL, &h), bad);
    T_OK_MSG(backup_dir_open(bad, t_key(), NULL, &s, &msg), &msg);
    backup_dir_accept_cut(s);
    T_OK_MSG(backup_dir_chain(s, backup_dir_newest(s, NULL, 0), &chain, &msg), &msg);
    chain_skip_damage(chain, ignore_damage, NULL);
    T_ERR(ERR_TIMEOUT, restore_run(first, chain, &o, &p, &msg));
    assert_int_equal(state_of(second), RESTORING);
    client_destroy(first);
    T_OK_MSG(restore(second, dir, NULL, &msg), &msg);
    same(second, &m);
    client_destroy(second);
    fake_cluster_destroy(k);
}

T_MAIN()
