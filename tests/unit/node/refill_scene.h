/* SPDX-License-Identifier: Apache-2.0 */
/* refill_scene.h - a cluster whose stores the tests of refill.c damage. The stores are in memory; a row
 * with the value BAD cannot be read, in any copy. */
#pragma once

#include "cluster/kv/layout.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/rebuild.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/table.h"
#include "cluster/store/wal/wal.h"
#include "tests/unit/node/multi.h"
#include "tests/unit/node/operator.h"

#define KEYS    100
#define BAD     "unreadable"
#define A_WHILE 500 /* ticks, in which whatever can happen does */

/* The nodes by their first roles, and the frames that are lost. */
struct scene {
    struct cluster *c;
    unsigned leader, a, b;
    unsigned keys;               /* k1 and so on are acknowledged */
    unsigned lost_type, lost_to; /* lost_to 0: to any node */
    unsigned raft_frames_of_a;
};

static inline struct group *replica(const struct scene *s, unsigned id)
{
    return node_group(s->c->nodes[id - 1].node, 0);
}

static inline const char *path_of(const struct scene *s, unsigned id, const char *name)
{
    return t_path(s->c->nodes[id - 1].dir, name);
}

static inline bool watch(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    struct scene *s = ctx;
    s->raft_frames_of_a += f->type == MSG_raft_batch && from == s->a;
    return f->type != s->lost_type || (s->lost_to != 0 && to != s->lost_to);
}

static inline bool is_bad(void *arg, const char *dir, struct bytes key, struct bytes value)
{
    return bytes_eq(value, bytes_str(BAD));
}

static inline bool is_bad_when_received(void *arg, const char *dir, struct bytes key,
                                        struct bytes value)
{
    return is_bad(arg, dir, key, value) || (value.n == STORE_LARGE && !g_str_has_suffix(dir, "/0"));
}

static inline void write_keys(struct scene *s, unsigned count)
{
    struct test_client *k = client_at_leader(s->c, ROLE_CLIENT);
    client_put_many(k, client_open_session(k), s->keys + 1, s->keys + count);
    s->keys += count;
    client_hang_up(k);
}

/* The logs are cut soon, on disk and in memory. */
static inline struct cluster_options options(unsigned n)
{
    return (struct cluster_options){
        .n = n, .flush_log_bytes = 20000, .segment_bytes = KIB(64), .log_keep_bytes = 4000};
}

static inline struct scene *scene_of(struct cluster_options o)
{
    struct cluster *c = cluster_create(&o);
    struct scene *s = arena_zalloc(&c->arena, sizeof(*s));
    for (unsigned i = 0; i < o.n; i++)
        store_mem_disk_set_bad(c->nodes[i].mem, is_bad, NULL);
    c->has_damage = true;
    c->watch = watch;
    c->watch_ctx = s;
    s->c = c;
    write_keys(s, KEYS);
    cluster_run(c, 2 * HOUSE_TICKS);
    s->leader = cluster_leader(c);
    s->a = s->leader % o.n + 1;
    s->b = s->a % o.n + 1;
    return s;
}

static inline struct scene *three(void)
{
    return scene_of(options(3));
}

/* --- damage ----------------------------------------------------------------------------------- */

static inline void kill_and_lose_store(struct scene *s, unsigned id)
{
    struct store_maker *stores = s->c->nodes[id - 1].stores;
    cluster_kill(s->c, id);
    T_OK(stores->destroy(stores, path_of(s, id, "groups/0")));
}

static inline void lose_store(struct scene *s, unsigned id)
{
    kill_and_lose_store(s, id);
    cluster_start(s->c, id);
    assert_true(group_is_stateless(replica(s, id)));
}

static inline void expect_success(void *arg, int err)
{
    T_OK(err);
}

/* The node does not know yet. */
static inline void spoil(struct scene *s, unsigned id, const char *key)
{
    struct store *store = node_group_store(s->c->nodes[id - 1].node, 0);
    const struct store_write w = {STORE_PUT, layout_data_key(&s->c->arena, test_key(s->c, key)),
                                  bytes_str(BAD)};
    T_OK(store->ops->write(store, &w, 1));
    store->ops->flush(store, expect_success, NULL);
}

static inline void spoil_and_notice(struct scene *s, unsigned id, const char *key)
{
    spoil(s, id, key);
    damage_found(replica(s, id), -ERR_CORRUPT, "a test");
}

static inline unsigned get_at(struct scene *s, unsigned id, const char *key)
{
    return client_get(client_connect_anywhere(s->c, id), key, NULL, NULL);
}

static inline bool has_state(const struct scene *s, unsigned id, const char *name)
{
    uint64_t index, term, time;
    return kv_peek_applied(s->c->nodes[id - 1].stores, path_of(s, id, name), &index, &term,
                           &time) == 0;
}

static inline bool is_sound(const struct scene *s, unsigned id)
{
    return !group_is_damaged(replica(s, id)) && !group_is_paused(replica(s, id));
}

static inline bool has_leader(const struct scene *s)
{
    return cluster_leader(s->c) != 0 && !group_is_paused(replica(s, cluster_leader(s->c)));
}

/* It comes to be a full member, and serves all keys from its own store. */
static inline void assert_whole(struct scene *s, unsigned id)
{
    EVENTUALLY(s->c, is_sound(s, id) && has_leader(s) && has_all(s->c, id) &&
                         cluster_status(s->c, id).leader != RAFT_NONE);
    assert_false(cluster_status(s->c, id).suspect);
    struct test_client *k = client_connect_anywhere(s->c, id);
    for (unsigned i = 1; i <= s->keys; i++) {
        uint64_t version;
        assert_int_equal(client_get(k, arena_printf(&s->c->arena, "k%u", i), NULL, &version), 0);
        assert_true(version > 0);
    }
}

static inline void assert_all_whole(struct scene *s)
{
    for (unsigned id = 1; id <= s->c->n; id++)
        assert_whole(s, id);
    cluster_destroy(s->c);
}
