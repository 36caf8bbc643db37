/* SPDX-License-Identifier: Apache-2.0 */
/* The file `lives`, and what peers tell a node of itself. tests/sim/back_in_time.c restores whole disks. */
#include "cluster/base/level.h"
#include "cluster/node/impl.h"
#include "cluster/store/wal/wal_private.h"
#include "tests/unit/node/cluster.h"

static const char *lives_path(struct cluster *c, unsigned id)
{
    return t_path(c->nodes[id - 1].dir, "lives");
}

static bool has_file(struct cluster *c, unsigned id)
{
    return g_file_test(lives_path(c, id), G_FILE_TEST_EXISTS);
}

static void write_something(struct cluster *c)
{
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    client_put_many(k, client_open_session(k), 1, 5);
    cluster_run(c, 2 * HOUSE_TICKS);
}

static struct cluster *acquainted(void)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    EVENTUALLY(c, has_file(c, 1) && has_file(c, 2) && has_file(c, 3));
    cluster_run(c, 2 * HOUSE_TICKS);
    return c;
}

static GBytes *read_file(struct cluster *c, unsigned id)
{
    char *p;
    gsize n;
    assert_true(g_file_get_contents(lives_path(c, id), &p, &n, NULL));
    return g_bytes_new_take(p, n);
}

static bool file_is(struct cluster *c, unsigned id, GBytes *bytes)
{
    g_autoptr(GBytes) now = read_file(c, id);
    return g_bytes_equal(now, bytes);
}

TEST(no_file_is_written_while_the_last_release_may_return)
{
    struct cluster *c =
        cluster_create(&(struct cluster_options){.n = 3, .level_max = LEVEL_OLDEST});
    cluster_kill(c, 1);
    c->options.level_max = 0;
    cluster_start(c, 1);
    write_something(c);
    assert_false(has_file(c, 1));
    cluster_destroy(c);
}

TEST(a_peer_that_has_missed_more_starts_than_the_node_remembers_causes_no_alarm)
{
    struct cluster *c = acquainted();
    cluster_kill(c, 3);
    for (unsigned i = 0; i < 70; i++) {
        cluster_kill(c, 1);
        cluster_start(c, 1);
        cluster_run(c, HOUSE_TICKS);
    }
    cluster_start(c, 3);
    write_something(c);
    assert_false(cluster_logged(c, 1, "went-back"));
    cluster_destroy(c);
}

static bool has_left;

static void note_left(void *ctx)
{
    has_left = true;
}

TEST(higher_counts_are_stored_seldom_but_at_a_clean_end)
{
    struct cluster *c = acquainted();
    g_autoptr(GBytes) before = read_file(c, 2);
    write_something(c);
    assert_true(file_is(c, 2, before));
    node_leave(c->nodes[1].node, note_left, NULL);
    EVENTUALLY(c, has_left);
    assert_false(file_is(c, 2, before));
    cluster_destroy(c);
}

/* As if its machine were resumed from an image with its memory: the life is the same. */
TEST(a_running_leader_whose_count_has_fallen_steps_down_at_its_next_link)
{
    struct cluster *c = acquainted();
    write_something(c);
    const unsigned id = cluster_leader(c);
    cluster_cut_off(c, id, true);
    c->nodes[id - 1].node->wal->count--;
    cluster_cut_off(c, id, false);
    EVENTUALLY(c, cluster_logged(c, id, "went-back"));
    assert_int_not_equal(cluster_status(c, id).role, RAFT_LEADER);
    EVENTUALLY(c, cluster_logged(c, id, "caught-up gid=0"));
    cluster_destroy(c);
}

TEST(a_damaged_file_costs_a_repair)
{
    struct cluster *c = acquainted();
    cluster_kill(c, 1);
    t_write_file(lives_path(c, 1), "", 0);
    cluster_start(c, 1);
    assert_true(cluster_status(c, 1).suspect);
    EVENTUALLY(c, cluster_logged(c, 1, "caught-up gid=0"));
    cluster_destroy(c);
}

TEST(a_later_format_is_refused)
{
    struct cluster *c = acquainted();
    struct errmsg msg = {""};
    uint8_t file[12] = "RFSLIVE2";
    put_le32(file + 8, crc32c(0, file, 8));
    cluster_kill(c, 1);
    t_write_file(lives_path(c, 1), file, sizeof(file));
    T_ERR(ERR_FORMAT, cluster_try_start(c, 1, &msg));
    cluster_destroy(c);
}

T_MAIN(T(no_file_is_written_while_the_last_release_may_return),
       T(a_peer_that_has_missed_more_starts_than_the_node_remembers_causes_no_alarm),
       T(higher_counts_are_stored_seldom_but_at_a_clean_end),
       T(a_running_leader_whose_count_has_fallen_steps_down_at_its_next_link),
       T(a_damaged_file_costs_a_repair), T(a_later_format_is_refused))
