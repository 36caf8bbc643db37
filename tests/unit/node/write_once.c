/* SPDX-License-Identifier: Apache-2.0 */
/* Large entries whose pages the store takes from the log (replica/write_once.h). Needs NODE_STORE=rocks. */
#include "cluster/node/replica/write_once.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/node/replica/table.h"
#include "cluster/store/pages/damage.h"
#include "cluster/store/pages/pages.h"
#include "tests/unit/node/cluster.h"

#define PAGES 8 /* of a value */

struct rig {
    struct cluster *c;
    struct test_client *k;
    uint64_t me, seq;
    unsigned leader, follower;
};

static struct node *node_of(const struct rig *r, unsigned id)
{
    return r->c->nodes[id - 1].node;
}

static struct group *group_of(const struct rig *r, unsigned id)
{
    return node_group(node_of(r, id), 0);
}

static uint64_t taken(const struct rig *r, unsigned id)
{
    return pages_count_taken(group_of(r, id)->store->pages);
}

/* Each has another key and other bytes. */
static uint64_t ask_put(struct rig *r)
{
    uint8_t value[PAGES * PAGE_BYTES];
    r->seq++;
    memset(value, (int)r->seq, sizeof(value));
    return client_ask_put(r->k, r->me, r->seq, arena_printf(&r->c->arena, "k%u", (unsigned)r->seq),
                          bytes_of(value, sizeof(value)));
}

static void put(struct rig *r)
{
    assert_int_equal(frame_status(r->c, client_wait(r->k, ask_put(r)), NULL), 0);
}

static void await_applied(struct rig *r, unsigned id)
{
    EVENTUALLY(r->c, group_of(r, id)->applied == group_of(r, r->leader)->applied);
}

static void assert_no_page_is_bad(const struct rig *r, unsigned id)
{
    struct store *s = group_of(r, id)->store;
    struct store_iter *it = s->ops->iter_open(s, NULL, BYTES_NONE, BYTES_NONE);
    struct bytes key, value;
    while (s->ops->iter_next(it, &key, &value))
        ;
    T_OK(s->ops->iter_close(it));
    assert_int_equal(pages_count_damage(s->pages).found, 0);
}

static void find_leader(struct rig *r)
{
    r->k = client_at_leader(r->c, ROLE_CLIENT);
    r->leader = cluster_leader(r->c);
    r->follower = r->leader % 3 + 1;
}

/* Every store has taken pages, and all is applied. */
static struct rig rig_open(void)
{
    const struct cluster_options o = {.n = 3, .rows_held = 1, .write_once_bytes = KIB(16)};
    struct rig r = {.c = cluster_create(&o)};
    find_leader(&r);
    EVENTUALLY(r.c, kv_has_pages(group_of(&r, r.leader)->kv));
    r.me = client_open_session(r.k);
    while (taken(&r, 1) == 0 || taken(&r, 2) == 0 || taken(&r, 3) == 0) {
        assert_true(r.seq < 20);
        put(&r);
        for (unsigned id = 1; id <= 3; id++) /* a store links nothing before it has a page file */
            group_want_flush(group_of(&r, id));
        cluster_run(r.c, TICKS(500));
    }
    return r;
}

TEST(a_follower_takes_the_pages_of_an_entry_only_when_its_log_has_them)
{
    struct rig r = rig_open();
    const uint64_t before = taken(&r, r.follower);
    cluster_hold_syncs(r.c, r.follower, true);
    put(&r);
    const raft_index index = group_of(&r, r.leader)->applied;
    put(&r); /* tells the follower that the first is committed */
    assert_true(cluster_status(r.c, r.follower).commit >= index);
    assert_true(group_of(&r, r.follower)->applied < index);
    cluster_hold_syncs(r.c, r.follower, false);
    await_applied(&r, r.follower);
    assert_int_equal(taken(&r, r.follower), before + 2 * PAGES);
    assert_no_page_is_bad(&r, r.follower);
    cluster_destroy(r.c);
}

TEST(a_leader_with_a_hung_log_copies_the_pages_after_the_wait)
{
    struct rig r = rig_open();
    const uint64_t before = taken(&r, r.leader);
    cluster_hold_syncs(r.c, r.leader, true);
    put(&r);
    assert_int_equal(node_of(&r, r.leader)->counters.log_waits_expired, 1);
    assert_int_equal(taken(&r, r.leader), before);
    assert_no_page_is_bad(&r, r.leader);
    cluster_destroy(r.c);
}

TEST(the_place_of_a_truncated_entry_is_not_used_for_its_successor)
{
    struct rig r = rig_open();
    const unsigned old = r.leader;
    cluster_hold_syncs(r.c, old, true);
    cluster_cut_off(r.c, old, true);
    for (unsigned i = 0; i < 6; i++)
        (void)ask_put(&r);
    EVENTUALLY(r.c, cluster_leader(r.c) != 0 && cluster_leader(r.c) != old);
    find_leader(&r);
    put(&r);
    const raft_index index = group_of(&r, r.leader)->applied;
    assert_true(index <= cluster_status(r.c, old).last);
    cluster_cut_off(r.c, old, false);
    EVENTUALLY(r.c, cluster_status(r.c, old).commit >= index);

    cluster_hold_syncs(r.c, old, false); /* only the batch of the truncated entries ends */
    cluster_hold_syncs(r.c, old, true);
    cluster_run(r.c, 1);
    assert_int_equal(write_once_awaited(group_of(&r, old)), index);
    cluster_hold_syncs(r.c, old, false);
    await_applied(&r, old);
    assert_no_page_is_bad(&r, old);
    cluster_destroy(r.c);
}

/* As a state transfer would bring them. */
static void replace_page_files_by_copies(const char *dir)
{
    g_autoptr(GDir) names = g_dir_open(dir, 0, NULL);
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    for (const char *name; (name = g_dir_read_name(names)) != NULL;)
        if (g_str_has_suffix(name, PAGE_FILE_SUFFIX))
            g_ptr_array_add(paths, g_build_filename(dir, name, NULL));
    for (guint i = 0; i < paths->len; i++) {
        g_autofree char *contents = NULL;
        gsize n;
        assert_true(g_file_get_contents(paths->pdata[i], &contents, &n, NULL));
        assert_true(g_file_set_contents(paths->pdata[i], contents, (gssize)n, NULL));
    }
}

TEST(a_store_takes_no_pages_from_its_copy_of_a_side_file)
{
    struct rig r = rig_open();
    struct group *g = group_of(&r, r.follower);
    struct errmsg msg = {""};
    struct store *store;
    struct kv *kv;
    group_want_flush(g);
    EVENTUALLY(r.c, g->flushed == g->applied);
    replace_page_files_by_copies(g->dir);
    group_close_state(g);
    T_OK_MSG(group_open_store(g->node, g->gid, g->dir, &store, &kv, &msg), &msg);
    group_take_state(g, store, kv);
    put(&r);
    await_applied(&r, r.follower);
    assert_int_equal(taken(&r, r.follower), 0);
    assert_no_page_is_bad(&r, r.follower);
    cluster_destroy(r.c);
}

T_MAIN()
