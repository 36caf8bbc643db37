/* SPDX-License-Identifier: Apache-2.0 */
/* A follower beyond the log is sent only the files that it lacks. */
#include "cluster/base/level.h"
#include "cluster/node/member/leader_spread.h"
#include "cluster/node/replica/rebuild.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/store/pages/pages.h"
#include "cluster/store/state/delta.h"
#include "tests/unit/node/cluster.h"

#define VALUE      KIB(32)
#define STATE      MIB(8)
#define TICK_BYTES VALUE /* a transfer of STATE takes five seconds */

struct scene {
    struct cluster *c;
    unsigned leader, late;
    struct test_client *client;
    uint64_t session, seq;
};

/* Each time under a new key. */
static void write_value(struct scene *s)
{
    static uint8_t value[VALUE];
    char key[24];
    g_snprintf(key, sizeof(key), "k%" G_GUINT64_FORMAT, ++s->seq);
    uint64_t id = client_ask_put(s->client, s->session, s->seq, key, bytes_of(value, VALUE));
    assert_int_equal(frame_status(s->c, client_wait(s->client, id), NULL), 0);
}

static void write_bytes(struct scene *s, uint64_t bytes)
{
    for (uint64_t i = 0; i < bytes / VALUE; i++)
        write_value(s);
}

static struct node *node_at(const struct scene *s, unsigned id)
{
    return s->c->nodes[id - 1].node;
}

/* One node has been down while STATE was written, and the log holds hardly any of that. */
static struct scene one_is_behind(unsigned nodes)
{
    struct scene s = {
        .c = cluster_create(&(struct cluster_options){.n = nodes,
                                                      .flush_log_bytes = KIB(256),
                                                      .segment_bytes = KIB(256),
                                                      .snapshot_tick_bytes = TICK_BYTES,
                                                      .log_keep_bytes = KIB(64),
                                                      .log_hold_bytes = KIB(128)}),
    };
    s.client = client_at_leader(s.c, ROLE_CLIENT);
    s.leader = cluster_leader(s.c);
    s.late = s.leader % nodes + 1;
    for (unsigned id = 1; id <= nodes; id++)
        EVENTUALLY(s.c, node_level(node_at(&s, id)) == LEVEL_NEWEST);
    for (unsigned id = 1; id <= nodes; id++) /* only whole files are kept */
        pages_set_file_pages(node_group_store(node_at(&s, id), 0)->pages, KIB(256) / PAGE_BYTES);
    s.session = client_open_session(s.client);
    cluster_kill(s.c, s.late);
    cluster_run(s.c, HOUSE_TICKS);
    write_bytes(&s, STATE);
    return s;
}

/* By the late node, since its last start. */
static uint64_t received(const struct scene *s)
{
    return node_at(s, s->late)->counters.snapshot_bytes_received;
}

static struct scene half_is_sent(unsigned nodes)
{
    struct scene s = one_is_behind(nodes);
    cluster_start(s.c, s.late);
    EVENTUALLY(s.c, received(&s) > STATE / 2);
    return s;
}

static bool caught_up(const struct scene *s)
{
    const unsigned leader = cluster_leader(s->c);
    return leader != 0 &&
           cluster_status(s->c, s->late).applied >= cluster_status(s->c, leader).applied;
}

static void restart(struct scene *s, unsigned id)
{
    cluster_kill(s->c, id);
    cluster_start(s->c, id);
}

static bool has_partial(const struct scene *s, unsigned id)
{
    const struct test_node *tn = &s->c->nodes[id - 1];
    return delta_has_partial(tn->stores->files, t_path(tn->dir, "groups/0"));
}

/* The rounds take 1 + 1/2 + 1/4 ... times the state. */
TEST(a_transfer_converges_while_clients_write_at_half_its_rate)
{
    struct scene s = one_is_behind(3);
    cluster_start(s.c, s.late);
    while (!caught_up(&s)) {
        assert_true(received(&s) < 3 * STATE);
        write_value(&s);
        cluster_run(s.c, 2 * VALUE / TICK_BYTES);
    }
    assert_true(node_at(&s, s.late)->counters.snapshots_installed > 1);
    cluster_destroy(s.c);
}

TEST(a_follower_that_restarts_is_not_sent_again_what_it_has)
{
    struct scene s = half_is_sent(3);
    restart(&s, s.late);
    EVENTUALLY(s.c, caught_up(&s));
    assert_true(received(&s) < STATE * 3 / 4);
    assert_false(cluster_logged(s.c, s.leader, "snapshot-failed"));
    cluster_destroy(s.c);
}

TEST(a_follower_keeps_what_it_has_after_its_leader_has_given_up)
{
    struct scene s = half_is_sent(3);
    cluster_cut_off(s.c, s.late, true);
    EVENTUALLY(s.c, cluster_logged(s.c, s.late, "snapshot-abandoned"));
    cluster_run(s.c, 2 * HOUSE_TICKS);
    cluster_cut_off(s.c, s.late, false);
    EVENTUALLY(s.c, caught_up(&s));
    assert_true(received(&s) < STATE * 5 / 4);
    cluster_destroy(s.c);
}

TEST(a_leader_that_restarts_gets_the_leadership_back_and_goes_on)
{
    struct scene s = half_is_sent(5);
    cluster_kill(s.c, s.leader);
    EVENTUALLY(s.c, cluster_leader(s.c) != 0);
    cluster_start(s.c, s.leader);
    EVENTUALLY(s.c, caught_up(&s));
    assert_int_equal(cluster_leader(s.c), s.leader);
    assert_true(received(&s) < STATE * 7 / 5);
    cluster_destroy(s.c);
}

TEST(a_new_leader_sends_its_own_files_if_the_former_one_stays_away)
{
    struct scene s = half_is_sent(5);
    cluster_kill(s.c, s.leader);
    EVENTUALLY(s.c, caught_up(&s));
    EVENTUALLY(s.c, !has_partial(&s, s.late));
    cluster_destroy(s.c);
}

TEST(a_leader_is_not_moved_for_balance_while_it_sends)
{
    struct scene s = half_is_sent(3);
    const struct group *g = node_group(node_at(&s, s.leader), 0);
    const unsigned third = 6 - s.leader - s.late;
    assert_true(leader_spread_refuses(g, third));
    EVENTUALLY(s.c, !leader_spread_refuses(g, third));
    cluster_destroy(s.c);
}

TEST(a_damaged_store_keeps_its_pages_and_no_other_file)
{
    struct scene s = one_is_behind(3);
    cluster_start(s.c, s.late);
    EVENTUALLY(s.c, caught_up(&s));
    cluster_kill(s.c, s.late);
    t_write_file(t_path(s.c->nodes[s.late - 1].dir, "groups/0.unreadable"), "", 0);
    cluster_start(s.c, s.late);
    EVENTUALLY(s.c, cluster_logged(s.c, s.late, "repaired gid=0"));
    assert_true(received(&s) < STATE / 8);
    assert_true(cluster_logged(
        s.c, s.late, arena_printf(&s.c->arena, "pages-kept gid=0 bytes=%u", (unsigned)STATE)));
    cluster_destroy(s.c);
}

TEST(a_damaged_replica_that_is_behind_gets_only_the_page_files_that_it_lacks)
{
    struct scene s = one_is_behind(3);
    cluster_start(s.c, s.late);
    EVENTUALLY(s.c, caught_up(&s));
    s.late = s.late % 3 + 1; /* this one was built from the log */
    cluster_kill(s.c, s.late);
    write_bytes(&s, STATE / 8);
    t_write_file(t_path(s.c->nodes[s.late - 1].dir, "groups/0.unreadable"), "", 0);
    cluster_start(s.c, s.late);
    EVENTUALLY(s.c, cluster_logged(s.c, s.late, "repaired gid=0") &&
                        refill_is_verified(node_group(node_at(&s, s.late), 0)));
    assert_in_range(received(&s), STATE / 8, STATE / 3);
    cluster_destroy(s.c);
}

/* Until its store is put aside, which here waits for a job. */
TEST(a_replica_that_is_condemned_takes_no_snapshot)
{
    struct scene s = half_is_sent(3);
    node_at(&s, s.late)->n_cleaning++;
    rebuild_begin(node_group(node_at(&s, s.late), 0), REBUILD_SUSPECT, 0);
    const uint64_t before = received(&s);
    cluster_run(s.c, 2 * STATE / TICK_BYTES);
    assert_int_equal(received(&s), before);
    node_at(&s, s.late)->n_cleaning--;
    EVENTUALLY(s.c, caught_up(&s));
    assert_true(received(&s) > before + STATE);
    cluster_destroy(s.c);
}

TEST(a_replica_that_is_being_dropped_takes_no_snapshot)
{
    struct scene s = half_is_sent(3);
    struct group *g = node_group(node_at(&s, s.late), 0);
    snapshot_recv_drop(g);
    replica_enter(g, PHASE_DROPPING);
    EVENTUALLY(s.c, cluster_logged(s.c, s.leader, err_text(ERR_BUSY)));
    assert_null(g->recv);
    cluster_destroy(s.c);
}

TEST(files_that_were_received_go_when_the_log_reaches_the_replica_again)
{
    struct scene s = one_is_behind(5);
    const unsigned id = s.late % 5 + 1;
    struct store_files *fs = s.c->nodes[id - 1].stores->files;
    T_OK(fs->make_dir(fs, t_path(s.c->nodes[id - 1].dir, "groups/0/partial")));
    restart(&s, id);
    write_value(&s);
    assert_true(has_partial(&s, id));
    EVENTUALLY(s.c, !has_partial(&s, id));
    cluster_destroy(s.c);
}

static int little_space(struct disk *d UNUSED, const char *path UNUSED, uint64_t *ret)
{
    *ret = KIB(100);
    return 0;
}

TEST(files_that_were_received_go_when_the_disk_fills_up)
{
    struct scene s = half_is_sent(3);
    cluster_cut_off(s.c, s.late, true);
    s.c->nodes[s.late - 1].disk_ops.free_bytes = little_space;
    assert_true(has_partial(&s, s.late));
    EVENTUALLY(s.c, !has_partial(&s, s.late));
    cluster_destroy(s.c);
}

/* Releases that sent a store as one stream kept the received part with these files, to resume it. */
TEST(the_start_removes_a_state_that_an_old_release_had_half_received)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    struct store_files *fs = c->nodes[0].stores->files;
    const char *dir = t_path(c->nodes[0].dir, "groups/0.recv");
    const char *const names[] = {".tag", ".head", "000008.sst"};
    cluster_run(c, HOUSE_TICKS);
    cluster_kill(c, 1);
    T_OK(fs->make_dir(fs, dir));
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        struct store_file *f;
        T_OK(fs->create(fs, t_path(dir, names[i]), &f));
        fs->close(f);
    }
    cluster_start(c, 1);
    cluster_run(c, HOUSE_TICKS);
    GArray *left = NULL;
    T_ERR(ERR_NOT_FOUND, fs->list(fs, dir, &left));
    cluster_destroy(c);
}

T_MAIN()
