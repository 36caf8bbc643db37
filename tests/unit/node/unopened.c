/* SPDX-License-Identifier: Apache-2.0 */
/* A state store that does not open is kept and tried again, until it is replaced. */
#include "tests/unit/node/refill_scene.h"

#include <errno.h>

#define RETRIES (2 * TICKS(30000) + A_WHILE) /* ticks, in which a store is tried twice */

static int (*real_open)(struct store_maker *m, const char *dir, struct store **ret,
                        struct errmsg *msg);

static int open_fails(struct store_maker *m, const char *dir, struct store **ret,
                      struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_CORRUPT, "a read has failed");
}

/* Only a store that has arrived opens, and from then on all do. */
static int open_fails_until_replaced(struct store_maker *m, const char *dir, struct store **ret,
                                     struct errmsg *msg)
{
    if (!g_str_has_suffix(dir, ".recv"))
        return open_fails(m, dir, ret, msg);
    m->open = real_open;
    return m->open(m, dir, ret, msg);
}

static void set_open(struct scene *s, unsigned id, typeof(real_open) open)
{
    struct store_maker *stores = s->c->nodes[id - 1].stores;
    if (!real_open)
        real_open = stores->open;
    stores->open = open;
}

static void restart_with(struct scene *s, unsigned id, typeof(real_open) open)
{
    cluster_kill(s->c, id);
    set_open(s, id, open);
    cluster_start(s->c, id);
}

static struct scene *none_opens(void)
{
    struct scene *s = three();
    for (unsigned id = 1; id <= 3; id++)
        restart_with(s, id, open_fails);
    return s;
}

static void errors_pass(struct scene *s)
{
    for (unsigned id = 1; id <= 3; id++)
        set_open(s, id, real_open);
}

TEST(read_errors_on_all_nodes_pass_without_a_restart)
{
    struct scene *s = none_opens();
    cluster_run(s->c, RETRIES);
    errors_pass(s);
    cluster_run(s->c, RETRIES / 2);
    assert_all_whole(s);
}

TEST(restarts_during_the_errors_lose_no_store)
{
    struct scene *s = none_opens();
    cluster_run(s->c, A_WHILE);
    cluster_restart(s->c);
    cluster_run(s->c, A_WHILE);
    errors_pass(s);
    cluster_restart(s->c);
    assert_all_whole(s);
}

TEST(stores_that_fail_while_they_run_come_back)
{
    struct scene *s = three();
    for (unsigned id = 1; id <= 3; id++) {
        set_open(s, id, open_fails);
        damage_halt(replica(s, id), -ERR_CORRUPT, "a test");
    }
    cluster_run(s->c, RETRIES);
    assert_true(cluster_logged(s->c, s->a, "the state store is not readable"));
    errors_pass(s);
    cluster_run(s->c, RETRIES / 2);
    assert_all_whole(s);
}

TEST(a_store_that_opens_again_needs_no_repair)
{
    struct scene *s = none_opens();
    set_open(s, s->a, real_open);
    cluster_run(s->c, RETRIES / 2);
    assert_true(is_sound(s, s->a));
    assert_false(cluster_logged(s->c, s->a, "intact gid=0"));
    cluster_destroy(s->c);
}

TEST(a_store_that_never_opens_is_replaced)
{
    struct scene *s = three();
    restart_with(s, s->a, open_fails_until_replaced);
    EVENTUALLY(s->c, cluster_logged(s->c, s->a, "repaired gid=0"));
    assert_all_whole(s);
}

static int open_meets_eio(struct store_maker *m, const char *dir, struct store **ret,
                          struct errmsg *msg)
{
    const int err = open_fails_until_replaced(m, dir, ret, msg);
    return err < 0 ? errmsg_set(msg, err, "MANIFEST: %s", strerror(EIO)) : 0;
}

TEST(a_read_error_that_passes_soon_costs_no_refill)
{
    struct scene *s = three();
    restart_with(s, s->a, open_meets_eio);
    cluster_run(s->c, TICKS(12000));
    errors_pass(s);
    cluster_run(s->c, TICKS(6000));
    assert_true(is_sound(s, s->a));
    assert_false(cluster_logged(s->c, s->a, "refill gid=0"));
    assert_all_whole(s);
}

TEST(a_read_error_that_stays_delays_the_refill_only_once)
{
    struct scene *s = three();
    restart_with(s, s->a, open_meets_eio);
    cluster_run(s->c, TICKS(33000));
    assert_true(cluster_logged(s->c, s->a, "refill gid=0"));
    assert_all_whole(s);
}

TEST(a_store_with_wrong_bytes_is_refilled_at_once)
{
    struct scene *s = three();
    restart_with(s, s->a, open_fails_until_replaced);
    cluster_run(s->c, TICKS(3000));
    assert_true(cluster_logged(s->c, s->a, "refill gid=0"));
    assert_all_whole(s);
}

TEST(a_store_that_opens_again_behind_its_log_is_not_used)
{
    struct scene *s = three();
    struct store *store = replica(s, s->a)->store;
    struct store_maker *stores = s->c->nodes[s->a - 1].stores;
    T_OK(store->ops->checkpoint(store, path_of(s, s->a, "old"), NULL));
    write_keys(s, 30 * KEYS);
    s->lost_type = MSG_refill_ask;
    restart_with(s, s->a, open_fails);
    T_OK(stores->replace(stores, path_of(s, s->a, "old"), path_of(s, s->a, "groups/0")));
    errors_pass(s);
    cluster_run(s->c, RETRIES);
    assert_true(cluster_logged(s->c, s->a, "older than the start of its log"));
    assert_true(group_is_stateless(replica(s, s->a)));
    cluster_destroy(s->c);
}

TEST(a_store_that_differed_is_never_tried_again)
{
    struct scene *s = three();
    cluster_cut_off(s->c, s->a, true);
    rebuild_begin(replica(s, s->a), REBUILD_SUSPECT, 0);
    EVENTUALLY(s->c, cluster_status(s->c, s->a).suspect);
    cluster_run(s->c, 10);
    restart_with(s, s->a, open_fails);
    errors_pass(s);
    cluster_run(s->c, RETRIES);
    assert_int_equal(replica(s, s->a)->applied, 0);
    assert_true(has_state(s, s->a, "groups/0.damaged"));
    cluster_destroy(s->c);
}

static bool is_tight;

static int room_unless_tight(struct disk *d, const char *path, uint64_t *ret)
{
    *ret = is_tight ? KIB(700) : GIB(1);
    return 0;
}

TEST(a_store_that_does_not_open_makes_room_only_for_a_verified_state)
{
    struct scene *s = three();
    write_keys(s, 10 * KEYS);
    is_tight = true;
    s->c->nodes[s->a - 1].disk_ops.free_bytes = room_unless_tight;
    restart_with(s, s->a, open_fails);
    EVENTUALLY(s->c, cluster_logged(s->c, s->a, "snapshot-refused"));
    assert_true(has_state(s, s->a, "groups/0"));
    EVENTUALLY(s->c, !has_state(s, s->a, "groups/0"));
    assert_true(refill_is_verified(replica(s, s->leader)));
    cluster_destroy(s->c);
}

static int open_finds_no_space(struct store_maker *m, const char *dir, struct store **ret,
                               struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_NO_SPACE, "a write has failed");
}

TEST(a_retry_that_fails_in_another_way_ends_no_node)
{
    struct scene *s = none_opens();
    set_open(s, s->a, open_finds_no_space);
    cluster_run(s->c, RETRIES);
    assert_true(cluster_logged(s->c, s->a, "a write has failed"));
    errors_pass(s);
    cluster_run(s->c, RETRIES / 2);
    assert_all_whole(s);
}

static int no_room(struct disk *d, const char *path, uint64_t *ret)
{
    *ret = 0;
    return 0;
}

TEST(a_retry_does_not_wait_for_room)
{
    struct scene *s = none_opens();
    s->c->nodes[s->a - 1].disk_ops.free_bytes = no_room;
    cluster_run(s->c, RETRIES);
    assert_true(cluster_logged(s->c, s->a, "begins anew with the state store that it has"));
    cluster_destroy(s->c);
}

TEST(an_empty_log_does_not_replace_a_store_that_does_not_open)
{
    struct scene *s = three();
    cluster_cut_off(s->c, s->a, true);
    struct wal *log = s->c->nodes[s->a - 1].node->wal;
    rebuild_halt(replica(s, s->a));
    wal_start(log, 0, 0, 0, 0, true);
    node_log_ticket(s->c->nodes[s->a - 1].node, replica(s, s->a), 0);
    cluster_run(s->c, 10);
    restart_with(s, s->a, open_fails);
    cluster_cut_off(s->c, s->a, true);
    assert_int_equal(cluster_status(s->c, s->a).last, 0);
    assert_false(cluster_status(s->c, s->a).suspect);
    cluster_run(s->c, RETRIES);
    errors_pass(s);
    assert_true(has_state(s, s->a, "groups/0"));
    cluster_destroy(s->c);
}

/* Its store may hold applied entries, so the log may have been replaced by an old copy. */
TEST(a_replica_that_the_log_does_not_know_is_a_suspect_if_its_store_does_not_open)
{
    struct scene *s = three();
    const struct wal_group *logged = NULL;
    struct wal_group judged;
    struct errmsg msg;
    bool is_marked;
    restart_with(s, s->a, open_fails);
    T_OK(damage_judge(replica(s, s->a), &logged, &judged, &is_marked, &msg));
    assert_true(logged && logged->suspect);
    cluster_destroy(s->c);
}

T_MAIN()
