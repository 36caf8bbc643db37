/* SPDX-License-Identifier: Apache-2.0 */
/* What healing decides (heal_plan.h), played against a model of the cluster. */
#include "cluster/node/member/heal_plan.h"

#include "tests/lib/t.h"

#define AFTER_MS 10000
#define LOOK_MS  1000
#define BYTES    100 /* of a group */

struct world {
    struct capacity view;
    struct heal_timers timers;
    struct heal_state state;
};

static struct capacity_node *node(struct world *w, uint32_t id)
{
    return &w->view.nodes[id - 1];
}

static void add_group(struct world *w, struct node_set home)
{
    struct capacity *v = &w->view;
    v->groups[v->n_groups] = (struct capacity_group){.gid = v->n_groups + 1,
                                                     .home = home,
                                                     .bytes = BYTES,
                                                     .held = home,
                                                     .voters = home,
                                                     .caught_up = home};
    v->n_groups++;
}

/* A letter for each node: its zone, or '-'. Upper case, or 'L': a learner of group 0. homes "123 234":
 * nodes 1 to 3 have group 1, nodes 2 to 4 group 2. */
static struct world *world(const char *nodes, const char *homes)
{
    static struct world w;
    w = (struct world){.view.measure = BY_COUNT,
                       .timers = {.heal_after_ms = AFTER_MS, .has_reports = true}};
    for (uint32_t id = 1; nodes[id - 1]; id++) {
        char zone = g_ascii_tolower(nodes[id - 1]);
        w.view.nodes[w.view.n_nodes++] = (struct capacity_node){
            .id = id,
            .voter = zone == nodes[id - 1],
            .caught_up = true,
            .up = true,
            .reported = true,
            .room = 100 * BYTES,
        };
        if (zone != '-' && zone != 'l')
            zones_add(&w.view.zones, id, bytes_of(&zone, 1));
    }
    g_auto(GStrv) groups = g_strsplit(homes, " ", -1);
    for (char **g = groups; *g; g++) {
        struct node_set home = {0};
        for (const char *id = *g; *id; id++)
            home.ids[home.n++] = (uint32_t)(*id - '0');
        add_group(&w, home);
    }
    return &w;
}

static void set_up(struct world *w, uint32_t id, bool up)
{
    node(w, id)->up = node(w, id)->caught_up = node(w, id)->reported = up;
    for (unsigned i = 0; !up && i < w->view.n_groups; i++)
        w->view.groups[i].caught_up = node_set_replace(&w->view.groups[i].caught_up, id, 0);
}

static void apply(struct world *w, const struct heal_change *c)
{
    if (c->kind == HEAL_CHANGE_HOME)
        w->view.groups[c->gid - 1].home = c->nodes;
    for (uint32_t id = 1; c->kind == HEAL_CHANGE_VOTERS && id <= w->view.n_nodes; id++)
        node(w, id)->voter = node_set_has(&c->nodes, id);
}

/* The group's leader makes the nodes of its home learners, and removes other learners. */
static void add_learners(struct capacity_group *g)
{
    g->held = g->voters;
    for (unsigned i = 0; i < g->home.n; i++)
        if (!node_set_has(&g->held, g->home.ids[i]))
            g->held = node_set_replace(&g->held, 0, g->home.ids[i]);
}

/* Its members catch up where they can, and then it swaps. */
static void catch_up(struct world *w, struct capacity_group *g)
{
    bool ready = true;
    for (unsigned i = 0; i < g->home.n; i++) {
        const struct capacity_node *m = node(w, g->home.ids[i]);
        ready &= node_set_has(&g->voters, m->id) || (m->up && !m->full);
    }
    if (ready)
        g->voters = g->home;
    add_learners(g);
    g->caught_up.n = 0;
    for (unsigned i = 0; i < g->voters.n; i++)
        if (node(w, g->voters.ids[i])->up)
            g->caught_up.ids[g->caught_up.n++] = g->voters.ids[i];
}

/* Time passes in which no replica arrives. */
static void pass(struct world *w, unsigned ms)
{
    for (unsigned i = 0; i < ms / LOOK_MS; i++) {
        const struct heal_change c = heal_plan(&w->view, &w->timers, LOOK_MS, &w->state);
        apply(w, &c);
        for (unsigned k = 0; k < w->view.n_groups; k++)
            add_learners(&w->view.groups[k]);
    }
}

/* A long time passes, in which replicas arrive. */
static void settle(struct world *w)
{
    for (unsigned i = 0; i < 100; i++) {
        pass(w, LOOK_MS);
        for (unsigned k = 0; k < w->view.n_groups; k++)
            catch_up(w, &w->view.groups[k]);
    }
}

/* "1235: 124 234": the voters of group 0, then the homes. */
static const char *layout(struct world *w)
{
    static char text[200];
    g_autoptr(GString) s = g_string_new(NULL);
    for (uint32_t id = 1; id <= w->view.n_nodes; id++)
        if (node(w, id)->voter)
            g_string_append_printf(s, "%x", id);
    g_string_append_c(s, ':');
    for (unsigned i = 0; i < w->view.n_groups; i++) {
        g_string_append_c(s, ' ');
        for (uint32_t id = 1; id <= w->view.n_nodes; id++)
            if (node_set_has(&w->view.groups[i].home, id))
                g_string_append_printf(s, "%x", id);
    }
    g_strlcpy(text, s->str, sizeof(text));
    return text;
}

#define LAYOUT_IS(w, text) assert_string_equal(layout(w), text)
#define SETTLES_AS(w, text)                                                                        \
    do {                                                                                           \
        settle(w);                                                                                 \
        LAYOUT_IS(w, text);                                                                        \
    } while (0)

static unsigned status_of(const struct world *w, uint32_t gid)
{
    const struct heal_group *g = heal_state_group(&w->state, gid);
    assert_non_null(g);
    return g->status;
}

/* --- when ------------------------------------------------------------------------------------- */

TEST(a_node_is_healed_after_heal_after_and_not_before)
{
    struct world *w = world("-----", "123 345");
    set_up(w, 1, false);
    pass(w, AFTER_MS);
    LAYOUT_IS(w, "12345: 123 345");
    SETTLES_AS(w, "2345: 234 345");
    assert_int_equal(heal_state_node(&w->state, 1)->phase, HEAL_DONE);
}

TEST(the_count_starts_again_when_the_node_was_up_in_between)
{
    struct world *w = world("-----", "123");
    for (unsigned i = 0; i < 5; i++) {
        set_up(w, 1, false);
        pass(w, AFTER_MS);
        set_up(w, 1, true);
        pass(w, LOOK_MS);
    }
    LAYOUT_IS(w, "12345: 123");
    assert_int_equal(w->state.n_nodes, 0);
}

TEST(with_never_nothing_is_healed_or_recorded)
{
    struct world *w = world("-----", "123");
    w->timers.heal_after_ms = 0;
    set_up(w, 1, false);
    SETTLES_AS(w, "12345: 123");
    assert_int_equal(w->state.n_nodes, 0);
}

TEST(a_drained_node_is_neither_healed_nor_given_a_replica)
{
    struct world *w = world("-----", "123");
    node(w, 1)->drained = true;
    set_up(w, 1, false);
    SETTLES_AS(w, "12345: 123");
    node(w, 1)->drained = false;
    node(w, 4)->drained = true;
    SETTLES_AS(w, "2345: 235");
}

TEST(healing_and_its_count_pause_while_two_nodes_are_down)
{
    struct world *w = world("-------", "123 456");
    set_up(w, 1, false);
    set_up(w, 4, false);
    SETTLES_AS(w, "1234567: 123 456");
    assert_int_equal(w->state.pause, HEAL_PAUSED_NODES);
    set_up(w, 4, true);
    pass(w, AFTER_MS - LOOK_MS);
    LAYOUT_IS(w, "1234567: 123 456");
    SETTLES_AS(w, "234567: 237 456");
}

TEST(a_node_that_was_healed_does_not_pause_the_healing_of_the_next)
{
    struct world *w = world("-----", "123 345");
    set_up(w, 1, false);
    settle(w);
    set_up(w, 3, false);
    SETTLES_AS(w, "245: 245 245");
}

TEST(healing_pauses_while_a_whole_zone_is_down)
{
    struct world *w = world("aabbc", "135");
    set_up(w, 5, false);
    SETTLES_AS(w, "12345: 135");
    assert_int_equal(w->state.pause, HEAL_PAUSED_ZONE);
}

TEST(a_node_that_is_a_zone_by_itself_is_healed_if_three_zones_are_left)
{
    struct world *w = world("abcde", "123");
    set_up(w, 1, false);
    SETTLES_AS(w, "2345: 234");
}

/* A letter for each node: its host. n1 and n2 are down. */
static struct world *two_down(const char *nodes, const char *hosts)
{
    struct world *w = world(nodes, "134 234");
    for (uint32_t id = 1; hosts[id - 1]; id++)
        zones_locate(&w->view.zones, id, (char[]){hosts[id - 1], ':', '1', '\0'});
    set_up(w, 1, false);
    set_up(w, 2, false);
    return w;
}

TEST(a_machine_with_two_disks_is_healed_if_three_zones_are_left)
{
    struct world *w = two_down("aabcd", "ppqrs");
    SETTLES_AS(w, "345: 345 345");
    set_up(w, 1, true);
    set_up(w, 2, true);
    SETTLES_AS(w, "12345: 345 345");
}

TEST(two_nodes_pause_healing_unless_they_share_zone_and_host_and_three_zones_are_left)
{
    static const char *const cases[][2] = {
        {"aabcd", "opqrs"}, {"-----", "ppqrs"}, {"abcde", "ppqrs"}, {"aabcc", "ppqrs"}};
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct world *w = two_down(cases[i][0], cases[i][1]);
        SETTLES_AS(w, "12345: 134 234");
    }
}

/* --- where ------------------------------------------------------------------------------------ */

TEST(the_new_replica_goes_to_a_zone_that_the_group_lacks)
{
    struct world *w = world("aabbcc", "135 246 246");
    set_up(w, 5, false);
    SETTLES_AS(w, "12346: 136 246 246");
}

TEST(replicas_on_their_way_count_against_a_nodes_space)
{
    struct world *w = world("----", "123 123");
    node(w, 4)->room = 2 * BYTES - 1;
    set_up(w, 1, false);
    pass(w, 3 * AFTER_MS);
    LAYOUT_IS(w, "234: 234 123");
    assert_int_equal(status_of(w, 2), HEAL_NO_SPACE);
}

TEST(three_nodes_stay_as_they_are)
{
    struct world *w = world("---", "123");
    set_up(w, 1, false);
    SETTLES_AS(w, "123: 123");
    assert_int_equal(status_of(w, 0), HEAL_NO_NODE);
    assert_int_equal(status_of(w, 1), HEAL_NO_NODE);
}

TEST(a_group_without_a_leader_keeps_its_home)
{
    struct world *w = world("-----", "1");
    set_up(w, 1, false);
    w->view.groups[0].voters.n = 0;
    for (unsigned i = 0; i < 30; i++)
        assert_int_not_equal(heal_plan(&w->view, &w->timers, LOOK_MS, &w->state).kind,
                             HEAL_CHANGE_HOME);
    assert_int_equal(status_of(w, 1), HEAL_NO_MAJORITY);
}

/* --- half way --------------------------------------------------------------------------------- */

/* n1 is dead, and its replica is on the way to n4. */
static struct world *half_way(const char *nodes)
{
    struct world *w = world(nodes, "123");
    set_up(w, 1, false);
    pass(w, 2 * AFTER_MS);
    assert_true(node_set_has(&w->view.groups[0].home, 4));
    return w;
}

TEST(a_target_that_fills_up_is_replaced)
{
    struct world *w = half_way("-----");
    node(w, 4)->full = true;
    SETTLES_AS(w, "2345: 235");
}

TEST(a_full_target_is_relieved_even_if_there_is_no_other)
{
    struct world *w = half_way("----");
    node(w, 4)->full = true;
    SETTLES_AS(w, "234: 123");
    assert_int_equal(status_of(w, 1), HEAL_NO_SPACE);
}

TEST(a_target_that_dies_is_replaced_if_nothing_else_depends_on_it)
{
    struct world *w = half_way("---L-");
    set_up(w, 4, false);
    SETTLES_AS(w, "235: 235");
}

TEST(a_node_that_returns_and_catches_up_first_keeps_its_replica)
{
    struct world *w = half_way("-----");
    set_up(w, 1, true);
    pass(w, AFTER_MS);
    LAYOUT_IS(w, "12345: 234");
    w->view.groups[0].caught_up = w->view.groups[0].voters;
    SETTLES_AS(w, "12345: 123");
    assert_int_equal(w->state.n_nodes + w->state.n_groups, 0);
}

TEST(a_move_that_an_administrator_has_begun_ends_first)
{
    struct world *w = world("-----", "123");
    w->view.groups[0].home.ids[2] = 4;
    set_up(w, 1, false);
    pass(w, 3 * AFTER_MS);
    LAYOUT_IS(w, "2345: 124");
    assert_int_equal(status_of(w, 1), HEAL_OTHER_CHANGE);
    SETTLES_AS(w, "2345: 234");
}

/* --- group 0 ---------------------------------------------------------------------------------- */

TEST(a_learner_votes_in_the_place_of_a_dead_voter_until_that_returns)
{
    struct world *w = world("abcBA", "");
    set_up(w, 1, false);
    SETTLES_AS(w, "235:");
    set_up(w, 1, true);
    SETTLES_AS(w, "123:");
}

TEST(a_learner_stays_one_where_its_vote_would_not_help)
{
    struct world *w = world("----L", "");
    set_up(w, 1, false);
    SETTLES_AS(w, "234:");
}

TEST(a_demoted_node_votes_again_even_if_healing_is_off_by_then)
{
    struct world *w = world("-----", "");
    set_up(w, 1, false);
    settle(w);
    w->timers.heal_after_ms = 0;
    set_up(w, 1, true);
    SETTLES_AS(w, "12345:");
}

TEST(nine_voters_are_spread_over_the_zones)
{
    struct world *w = world("aaaaabbbbCCC", "");
    SETTLES_AS(w, "345789abc:");
}

/* --- properties ------------------------------------------------------------------------------- */

static struct world *draw_world(struct rng *r)
{
    char nodes[13] = "";
    unsigned n = 3 + (unsigned)rng_below(r, 10), voters = 3 + (unsigned)rng_below(r, 7);
    unsigned zones = (unsigned)rng_below(r, 5);
    for (unsigned i = 0; i < n; i++) {
        char zone = zones ? (char)('a' + rng_below(r, zones)) : 'l';
        nodes[i] = i >= voters ? g_ascii_toupper(zone) : zones ? zone : '-';
    }
    struct world *w = world(nodes, "");
    for (uint32_t id = 1; id <= n; id++)
        zones_locate(&w->view.zones, id, rng_below(r, 3) ? "p:1" : "q:1");
    for (uint64_t groups = rng_below(r, 8); groups > 0; groups--) {
        struct node_set home = {0};
        while (home.n < 3) {
            uint32_t id = 1 + (uint32_t)rng_below(r, n);
            if (!node_set_has(&home, id))
                home.ids[home.n++] = id;
        }
        add_group(w, home);
    }
    return w;
}

static void disturb(struct world *w, struct rng *r)
{
    uint32_t id = 1 + (uint32_t)rng_below(r, w->view.n_nodes);
    uint64_t what = rng_below(r, 100);
    struct capacity_group *g = &w->view.groups[rng_below(r, MAX(w->view.n_groups, 1))];
    if (what < 3 || (what < 20 && !node(w, id)->up))
        set_up(w, id, !node(w, id)->up);
    else if (what < 24)
        node(w, id)->drained = what == 20;
    else if (what < 28)
        node(w, id)->full = what == 24;
    else if (what < 30)
        node(w, id)->room = rng_below(r, 4 * BYTES);
    else if (what < 32 && g->home.n > 0 && !node_set_has(&g->home, id))
        g->home.ids[0] = id; /* an administrator */
    else if (what < 50)
        catch_up(w, g);
}

static unsigned count_up(struct world *w, const struct node_set *nodes)
{
    unsigned n = 0;
    for (unsigned i = 0; i < nodes->n; i++)
        n += node(w, nodes->ids[i])->up;
    return n;
}

static void check_home(struct world *w, const struct heal_change *c, const unsigned *down_ms)
{
    const struct capacity_group *g = &w->view.groups[c->gid - 1];
    const struct capacity_node *to = node(w, c->to);
    assert_int_equal(c->nodes.n, g->home.n);
    assert_false(node_set_has(&g->home, c->to));
    if (node_set_has(&g->voters, c->from)) { /* a replica that counts is given up */
        assert_true(down_ms[c->from] >= AFTER_MS);
        assert_false(node(w, c->from)->drained);
        assert_int_equal(w->state.pause, HEAL_NOT_PAUSED);
        for (unsigned i = 0; i < g->home.n; i++)
            assert_true(node_set_has(&g->voters, g->home.ids[i]));
    }
    if (!node_set_has(&g->voters, c->to))
        assert_true(to->up && !to->drained && !to->full && to->room >= BYTES);
}

static void check_voters(struct world *w, const struct heal_change *c, const unsigned *down_ms)
{
    assert_true(c->nodes.n >= 3);
    assert_true(count_up(w, &c->nodes) * 2 > c->nodes.n);
    assert_true(c->to == 0 || (node(w, c->to)->up && !node(w, c->to)->voter));
    if (c->to == 0 && node(w, c->from)->up) {
        const struct node_set before = node_set_replace(&c->nodes, 0, c->from);
        assert_int_equal(placement_decisive(&w->view.zones, &before), c->from);
        assert_int_equal(count_up(w, &before), before.n);
    } else if (c->to == 0)
        assert_true(down_ms[c->from] >= AFTER_MS && !node(w, c->from)->drained);
}

TEST(whatever_happens_each_change_keeps_the_rules)
{
    struct rng r = t_rng();
    unsigned changes = 0;
    for (unsigned run = 0; run < 300; run++) {
        struct world *w = draw_world(&r);
        unsigned down_ms[NODES_MAX + 1] = {0};
        for (unsigned step = 0; step < 400; step++) {
            disturb(w, &r);
            for (uint32_t id = 1; id <= w->view.n_nodes; id++)
                down_ms[id] = node(w, id)->up ? 0 : down_ms[id] + LOOK_MS;
            const struct heal_change c = heal_plan(&w->view, &w->timers, LOOK_MS, &w->state);
            if (c.kind == HEAL_CHANGE_HOME)
                check_home(w, &c, down_ms);
            else if (c.kind == HEAL_CHANGE_VOTERS)
                check_voters(w, &c, down_ms);
            changes += c.kind != HEAL_CHANGE_NONE;
            if (rng_below(&r, 4) > 0) /* else it is lost with its leader */
                apply(w, &c);
        }
    }
    assert_true(changes > 300);
}

static void check_any_zone_may_fail(struct world *w)
{
    const struct zones *z = &w->view.zones;
    for (unsigned i = 0; i < z->n && zones_count(z, z->nodes, z->n) >= 3; i++) {
        int margin = 0;
        for (unsigned k = 0; k < z->n; k++)
            if (node(w, z->nodes[k])->voter)
                margin += z->names[k][0] == z->names[i][0] ? -1 : 1;
        assert_true(margin > 0);
    }
}

TEST(whatever_has_happened_all_comes_to_rest_when_the_nodes_are_back)
{
    struct rng r = t_rng();
    for (unsigned run = 0; run < 300; run++) {
        struct world *w = draw_world(&r);
        for (unsigned step = 0; step < 200; step++) {
            disturb(w, &r);
            pass(w, LOOK_MS);
        }
        for (uint32_t id = 1; id <= w->view.n_nodes; id++) {
            set_up(w, id, true);
            node(w, id)->drained = node(w, id)->full = false;
        }
        settle(w);
        assert_int_equal(heal_plan(&w->view, &w->timers, LOOK_MS, &w->state).kind,
                         HEAL_CHANGE_NONE);
        assert_int_equal(w->state.n_nodes + w->state.n_groups, 0);
        check_any_zone_may_fail(w);
    }
}

TEST(a_dead_node_leaves_every_group_unless_a_reason_is_given)
{
    struct rng r = t_rng();
    for (unsigned run = 0; run < 300; run++) {
        struct world *w = draw_world(&r);
        uint32_t dead = 1 + (uint32_t)rng_below(&r, w->view.n_nodes);
        set_up(w, dead, false);
        settle(w);
        if (w->state.pause == HEAL_PAUSED_ZONE)
            continue;
        for (unsigned i = 0; i < w->view.n_groups; i++)
            if (w->view.n_nodes > 3)
                assert_int_equal(count_up(w, &w->view.groups[i].voters), 3);
            else
                assert_int_equal(status_of(w, i + 1), HEAL_NO_NODE);
        assert_int_equal(node(w, dead)->voter, w->view.n_nodes == 3);
    }
}

TEST(the_state_of_the_largest_cluster_fits_a_record)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct heal_state s = {HEAL_PAUSED_ZONE, NODES_MAX, GROUPS_MANUAL_MAX + 1}, back;
    s.nodes[NODES_MAX - 1].down_ms = 5;
    heal_state_encode(&s, &e);
    assert_true(enc_view(&e).n <= RECORD_VALUE_MAX);
    heal_state_decode(enc_view(&e), &back);
    assert_int_equal(back.n_groups, s.n_groups);
    assert_int_equal(back.nodes[NODES_MAX - 1].down_ms, 5);
}

/* --- the loss of a zone ----------------------------------------------------------------------- */

TEST(none_of_three_zones_keeps_half_of_the_votes)
{
    static const char *const cases[][2] = {
        {"aaabc", "145:"}, {"aa--", "134:"},    {"aabcB", "12345:"}, {"aaaBC", "145:"},
        {"Abc", "123:"},   {"aabbc", "12345:"}, {"aaab", "1234:"},   {"--L", "12:"},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct world *w = world(cases[i][0], "");
        w->timers.heal_after_ms = 0;
        SETTLES_AS(w, cases[i][1]);
    }
}

TEST(no_vote_is_taken_from_a_zone_while_a_voter_is_drained)
{
    struct world *w = world("aaabcd", "");
    node(w, 6)->drained = true;
    SETTLES_AS(w, "123456:");
}

TEST(the_votes_follow_when_a_node_is_healed_and_returns)
{
    struct world *w = world("aabbc", "");
    set_up(w, 1, false);
    SETTLES_AS(w, "235:");
    set_up(w, 1, true);
    SETTLES_AS(w, "12345:");
}

TEST(a_lack_of_space_puts_no_two_replicas_into_one_zone)
{
    struct world *w = world("aabbcc", "135");
    node(w, 6)->room = 0;
    set_up(w, 5, false);
    SETTLES_AS(w, "12346: 135");
    assert_int_equal(status_of(w, 1), HEAL_NO_SPACE);
}

TEST(a_dead_node_without_a_zone_counts_as_the_third_zone)
{
    struct world *w = world("bab-", "234");
    set_up(w, 4, false);
    SETTLES_AS(w, "123: 234");
    assert_int_equal(status_of(w, 1), HEAL_NO_NODE);
}

T_MAIN()
