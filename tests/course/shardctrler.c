/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The shard controller lab of 2021 to 2024, asked of whoever leads group 0 while the shards really
 * move. That any change is balanced and minimal is tests/unit/kv/meta/config.c's.
 */
#include "tests/course/shards.h"

#define NODES 5
#define GIDS(...)                                                                                  \
    (const uint32_t[]){__VA_ARGS__}, sizeof((uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t)

/* --- words ------------------------------------------------------------------------------------ */

static bool same(const struct config *a, const struct config *b)
{
    return a->num == b->num && a->n_groups == b->n_groups && config_distance(a, b) == 0 &&
           memcmp(a->groups, b->groups, a->n_groups * sizeof(a->groups[0])) == 0;
}

/* The latest has exactly these members, no shard without one, and is balanced. */
static void check_config(struct course *c, const uint32_t *gids, unsigned n, struct config *ret)
{
    unsigned least = SIM_SHARDS, most = 0, sum = 0;
    query(c, CONFIG_LATEST, ret);
    CHECK(c->s, ret->n_groups == n, "there are %u groups, not %u", ret->n_groups, n);
    for (unsigned i = 0; i < n; i++) {
        unsigned count = config_count(ret, gids[i]);
        CHECK(c->s, config_has_group(ret, gids[i]), "group %u has not joined", gids[i]);
        least = MIN(least, count);
        most = MAX(most, count);
        sum += count;
    }
    CHECK(c->s, sum == SIM_SHARDS && most <= least + 1, "groups own %u to %u shards, %u in all",
          least, most, sum);
}

static void check_history(struct course *c, const struct config *was, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        struct config config;
        query(c, was[i].num, &config);
        CHECK(c->s, same(&config, &was[i]), "configuration %" G_GUINT64_FORMAT " has changed",
              was[i].num);
    }
}

/* A group that was there before and stays has given shards away or taken some, not both. */
static void check_minimal(struct course *c, const struct config *a, const struct config *b)
{
    for (unsigned i = 0; i < a->n_groups; i++) {
        uint32_t gid = a->groups[i];
        unsigned gave = 0, took = 0;
        for (unsigned s = 0; s < SIM_SHARDS; s++) {
            gave += a->owner[s] == gid && b->owner[s] != gid;
            took += a->owner[s] != gid && b->owner[s] == gid;
        }
        CHECK(c->s, !config_has_group(b, gid) || gave == 0 || took == 0,
              "group %u gives %u shards and takes %u", gid, gave, took);
    }
}

/* --- tests ------------------------------------------------------------------------------------ */

/* Administrators who do not know of each other: each has two groups join and one leave. */
static void change_together(struct course *c, uint32_t first, unsigned n)
{
    static const enum config_op ops[] = {CONFIG_JOIN, CONFIG_JOIN, CONFIG_LEAVE};
    struct admin *all[SIM_GROUPS];
    unsigned step[SIM_GROUPS] = {0}, done = 0;
    uint64_t deadline = c->s->now + MOVED_WITHIN;
    for (unsigned i = 0; i < n; i++)
        all[i] = admin_new(c);
    while (done < n) {
        CHECK(c->s, c->s->now < deadline, "%u of %u administrators have what they want", done, n);
        for (unsigned i = 0; i < n; i++) {
            if (!admin_has(all[i]) || step[i] > ARRAY_LEN(ops))
                continue;
            if (step[i] < ARRAY_LEN(ops))
                admin_wants(all[i], ops[step[i]], first + 2 * i + (step[i] > 0), 0);
            done += step[i]++ == ARRAY_LEN(ops);
        }
        course_run(c, MS(5));
    }
    wait_moved(c, MOVED_WITHIN);
}

static void TestBasic(struct course *c)
{
    struct config was[4], now;
    shards_begin(c, NODES, 8);
    check_config(c, GIDS(1), &was[0]);
    join_group(c, 2);
    check_config(c, GIDS(1, 2), &was[1]);
    leave_group(c, 1);
    check_config(c, GIDS(2), &was[2]);
    query(c, 0, &was[3]);
    for (unsigned i = 1; i <= c->n; i++) {
        crash(c, i);
        check_history(c, was, ARRAY_LEN(was));
        restart(c, i);
    }

    join_group(c, 1);
    for (unsigned shard = 0; shard < SIM_SHARDS; shard += SIM_SHARDS / 4) {
        uint64_t num = newest(c)->num;
        uint32_t to = newest(c)->owner[shard] == 1 ? 2 : 1;
        move_shard(c, shard, to);
        query(c, CONFIG_LATEST, &now);
        CHECK(c->s, now.num == num + 1 && now.owner[shard] == to, "shard %u has not moved", shard);
    }
    leave_group(c, 2);
    check_config(c, GIDS(1), &now);

    change_together(c, 3, 3);
    check_config(c, GIDS(1, 3, 5, 7), &was[0]);
    change(c, CONFIG_JOIN, GIDS(2, 4));
    check_config(c, GIDS(1, 2, 3, 4, 5, 7), &was[1]);
    check_minimal(c, &was[0], &was[1]);
    change(c, CONFIG_LEAVE, GIDS(2, 4));
    check_config(c, GIDS(1, 3, 5, 7), &was[2]);
    check_minimal(c, &was[1], &was[2]);
    shards_end(c);
}

static void TestMulti(struct course *c)
{
    struct config was[4], now;
    shards_begin(c, NODES, 6);
    query(c, 1, &was[0]);
    change(c, CONFIG_JOIN, GIDS(2, 3));
    check_config(c, GIDS(1, 2, 3), &was[1]);
    change(c, CONFIG_JOIN, GIDS(4, 5, 6));
    check_config(c, GIDS(1, 2, 3, 4, 5, 6), &was[2]);
    change(c, CONFIG_LEAVE, GIDS(1, 3, 4));
    check_config(c, GIDS(2, 5, 6), &was[3]);
    for (unsigned i = 1; i < ARRAY_LEN(was); i++)
        check_minimal(c, &was[i - 1], &was[i]);
    check_history(c, was, ARRAY_LEN(was));

    unsigned leader = host_leader(c->s);
    crash(c, leader);
    query(c, CONFIG_LATEST, &now);
    CHECK(c->s, same(&now, &was[3]), "another leader tells another configuration");
    restart(c, leader);
    shards_end(c);
}

static void TestMinimalAgain(struct course *c)
{
    struct config before, after;
    shards_begin(c, NODES, 3);
    join_group(c, 2);
    query(c, CONFIG_LATEST, &before);
    join_group(c, 3);
    query(c, CONFIG_LATEST, &after);
    CHECK(c->s, config_distance(&before, &after) <= SIM_SHARDS / 3 + 1, "%u shards have moved",
          config_distance(&before, &after));
    for (unsigned s = 0; s < SIM_SHARDS; s++)
        CHECK(c->s, after.owner[s] == before.owner[s] || after.owner[s] == 3,
              "shard %u has moved, and not to who joined", s);
    shards_end(c);
}

const struct course_test tests_shardctrler[] = {
    COURSE(TestBasic),
    COURSE(TestMulti),
    COURSE(TestMinimalAgain),
    {0},
};
