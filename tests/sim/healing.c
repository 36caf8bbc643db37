/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/healing.h"

#include <stdio.h>
#include "cluster/base/placement/placement.h"
#include "cluster/base/proto/heal_state.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/zone.h"
#include "cluster/node/replica/group.h"

#define HEALED_WITHIN SEC(60)
#define PAUSED_FOR    SEC(15) /* long enough for healing that should not happen */

struct sim_healing {
    struct rng rng;
    /* Of each group: the highest commit index so far, and the configuration in force there. */
    raft_index commit[SIM_GROUPS];
    struct raft_conf conf[SIM_GROUPS];
    unsigned lost; /* the node that is killed at the end; 0: none is down */
    uint64_t lost_at;
    bool lost_voted;
};

void healing_draw(struct sim *s)
{
    static const unsigned zones[] = {0, 0, 2, 3, SIM_NODES};
    struct profile *p = &s->profile;
    struct rng *r = &s->reads_rng;
    if (p->groups == 0 || !(s->features & SIM_SEED_HEALING))
        return;
    p->heal_after_s = 1 + (unsigned)rng_below(r, 3);
    p->zones = zones[rng_below(r, ARRAY_LEN(zones))];
    if (s->options.nodes == 0)
        p->nodes = p->members ? 5 : 4 + (unsigned)rng_below(r, 3);
    p->fault_time = MAX(p->fault_time, SEC(25));
    p->think = 2 * p->fault_time / p->ops_per_client;
    p->fault_pause *= 1 + 2 * rng_below(r, 3); /* or healing would nearly always be paused */
    trace_line(s, "%u nodes in %u zones heal after %u s", p->nodes, p->zones, p->heal_after_s);
}

const char *healing_zone(const struct sim *s, unsigned node)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"};
    if (s->profile.zones == 3 && s->options.seed % 2 == 0) /* one machine has most of the disks */
        return names[node < 3 ? node : 0];
    return s->profile.zones ? names[node % s->profile.zones % ARRAY_LEN(names)] : NULL;
}

/* --- long outages ----------------------------------------------------------------------------- */

/* Many end while the replicas are being rebuilt. */
static void outage_run(struct sim *s, struct event *e)
{
    struct rng *r = &s->healing->rng;
    struct sim_node *sn = sim_node(s, 1 + (unsigned)rng_below(r, s->n));
    uint64_t down = SEC(s->profile.heal_after_s + 2) + rng_below(r, SEC(8));
    if (s->quiet)
        return;
    sim_post(s, EVENT_NEW(struct event, outage_run), down / 2 + rng_below(r, down));
    if (!sn->node || sn->stopped)
        return;
    trace_line(s, "FAULT n%u is out for %.3f s", sn->id, (double)down / 1e9);
    host_stop(sn, rng_below(r, 2) ? END_POWER_LOSS : END_KILLED);
    host_restart_later(sn, down);
}

struct half_way_event {
    struct event event;
    unsigned from, to;
};

/* Replicas are so small here that chance alone would seldom meet one on its way. */
static void half_way_run(struct sim *s, struct event *e)
{
    const struct half_way_event *move = container_of(e, struct half_way_event, event);
    struct sim_node *from = sim_node(s, move->from), *to = sim_node(s, move->to);
    if (s->quiet)
        return;
    if (!to->stopped)
        fault_at_target(to);
    if (!from->node && from->up_wanted && rng_below(&s->healing->rng, 2))
        host_restart_later(from, 0);
}

static void disturb_move(struct sim *s, unsigned from, unsigned to)
{
    if (rng_below(&s->healing->rng, 2))
        return;
    struct half_way_event *move = EVENT_NEW(struct half_way_event, half_way_run);
    move->from = from;
    move->to = to;
    sim_post(s, &move->event, rng_below(&s->healing->rng, MS(100)));
}

void healing_init(struct sim *s)
{
    if (s->profile.heal_after_s == 0)
        return;
    s->healing = g_new0(struct sim_healing, 1);
    rng_seed(&s->healing->rng, rng_next(&s->reads_rng));
    sim_post(s, EVENT_NEW(struct event, outage_run), SEC(3));
}

void healing_finish(struct sim *s)
{
    g_free(s->healing);
}

/* --- all the time ----------------------------------------------------------------------------- */

void healing_check(struct sim_node *sn)
{
    struct sim *s = sn->sim;
    struct sim_healing *h = s->healing;
    for (uint32_t gid = 1; h && sn->node && gid <= s->profile.groups; gid++) {
        struct raft_status st;
        if (!node_group_status(sn->node, gid, &st) || st.commit <= h->commit[gid])
            continue;
        const struct raft_conf *conf = raft_conf_at(node_group(sn->node, gid)->raft, st.commit);
        if (!conf)
            continue;
        h->commit[gid] = st.commit;
        h->conf[gid] = *conf;
        CHECK(s, s->profile.homes || conf->n_voters >= MIN(s->n, PLACEMENT_REPLICAS),
              "healing leaves group %u with %u voters", gid, conf->n_voters);
    }
}

static void check_is_silent(struct sim_node *leader, unsigned id)
{
    struct sim *s = leader->sim;
    struct sim_healing *h = s->healing;
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    unsigned n = raft_get_progress(node_group(leader->node, 0)->raft, view, ARRAY_LEN(view));
    bool silent = false;
    for (unsigned i = 0; i < n; i++)
        silent |= view[i].id == id && id != leader->id &&
                  peer_silent_ms(leader->node, &view[i]) >=
                      (uint64_t)leader->node->config.election_ticks * TICK_MS;
    CHECK(s, silent, "node %u heals node %u, which it hears", leader->id, id);
    uint64_t down = s->now - h->lost_at;
    CHECK(s,
          id != h->lost ||
              down + down / 1000000 * s->profile.drift_ppm >= SEC(s->profile.heal_after_s),
          "node %u is healed after %.3f s", id, (double)down / 1e9);
}

static void check_new_voters(struct sim_node *leader, uint32_t gid)
{
    const struct raft_conf *conf = raft_get_conf(node_group(leader->node, gid)->raft);
    for (unsigned i = 0; i < conf->n_voters; i++) {
        bool voted = false;
        for (unsigned k = 0; k < conf->n_outgoing; k++)
            voted |= conf->outgoing[k] == conf->voters[i];
        const struct promises *p = &sim_node(leader->sim, conf->voters[i])->promised[gid];
        CHECK(leader->sim, voted || conf->n_outgoing == 0 || p->ack > 0 || p->erased,
              "node %u becomes a voter of group %u, and has acknowledged nothing", conf->voters[i],
              gid);
    }
}

static void note_change(struct sim_node *leader, const char *text)
{
    struct sim_counters *c = &leader->sim->counters;
    unsigned gid, from, to;
    if (sscanf(text, "heal gid=%u from=%u to=%u", &gid, &from, &to) != 3)
        return;
    if (strstr(text, "the node is down") || strstr(text, "the voter is down")) {
        check_is_silent(leader, from);
        *(gid == 0 ? &c->voters_demoted : &c->heals_begun) += 1;
        if (gid != 0)
            disturb_move(leader->sim, from, to);
    } else if (strstr(text, "has returned")) {
        *(gid == 0 ? &c->voters_restored : &c->heals_undone) += 1;
    } else {
        c->heals_redirected += gid != 0;
    }
    if (gid != 0)
        fault_at_change(leader);
}

void healing_log(struct sim_node *sn, const char *text)
{
    struct sim *s = sn->sim;
    unsigned gid, from, to;
    if (!s->healing)
        return;
    note_change(sn, text);
    s->counters.heal_pauses += strstr(text, "heal-paused") != NULL;
    s->counters.planned_configs += strstr(text, "balance config=") != NULL;
    s->counters.planned_cancels += strstr(text, "balance-cancel") != NULL;
    if (sscanf(text, "balance gid=%u from=%u to=%u", &gid, &from, &to) == 3 && from != 0) {
        s->counters.planned_replicas++;
        disturb_move(s, from, to);
    }
    if (sscanf(text, "reshape gid=%u", &gid) == 1 && strstr(text, "op=voters"))
        check_new_voters(sn, gid);
    if (sscanf(text, "drop gid=%u:", &gid) == 1)
        CHECK(s, !check_conf_is_voter(&s->healing->conf[gid], sn->id),
              "node %u deletes its replica of group %u, which counts on it still", sn->id, gid);
}

/* --- at the end ------------------------------------------------------------------------------- */

static bool has_three_zones(const struct sim *s)
{
    return s->profile.zones == 3 && !s->profile.members && s->n >= 3;
}

static bool depends_on_a_zone(const struct sim *s)
{
    const struct raft_conf *conf = check_conf_committed(s);
    for (unsigned id = 1; has_three_zones(s) && id <= s->n; id++) {
        unsigned votes = 0;
        for (unsigned i = 0; i < conf->n_voters; i++)
            votes += g_strcmp0(healing_zone(s, conf->voters[i]), healing_zone(s, id)) == 0;
        if (2 * votes >= conf->n_voters || conf->n_outgoing > 0)
            return true;
    }
    return false;
}

static void await_votes(struct sim *s)
{
    for (uint64_t began = s->now; depends_on_a_zone(s); sim_step(s, s->now + MS(100)))
        CHECK(s, s->now - began < HEALED_WITHIN, "a zone keeps half of the votes of group 0");
}

bool healing_settled(struct sim *s)
{
    const struct kv *kv = s->healing ? check_owner_state(s, 0) : NULL;
    return !s->healing || (kv && !records_find(kv_record_table(kv), bytes_str(HEAL_RECORD)));
}

/* Every group goes on without it. */
static bool may_lose(const struct sim *s, unsigned id)
{
    for (unsigned i = 0; i < s->n; i++)
        if (!s->nodes[i].node)
            return false;
    for (uint32_t gid = 1; gid <= s->profile.groups; gid++)
        if (check_conf_is_voter(&s->healing->conf[gid], id) && s->healing->conf[gid].n_voters < 3)
            return false;
    return s->n >= 4;
}

/* Each node knows the zones of all. One whose zone is unknown would count as a zone of its own. */
static bool zones_are_published(const struct sim *s)
{
    for (unsigned i = 0; s->profile.zones > 0 && i < s->n; i++) {
        struct zones known = {0};
        if (s->nodes[i].node)
            zone_list(s->nodes[i].node, &known);
        if (known.n < s->n)
            return false;
    }
    return true;
}

static void await_zones(struct sim *s)
{
    for (uint64_t began = s->now; !zones_are_published(s); sim_step(s, s->now + MS(100)))
        CHECK(s, s->now - began < HEALED_WITHIN, "a node does not publish its zone");
}

/* It is the last node of one of three zones. */
static bool pauses_healing(const struct sim *s, unsigned id)
{
    for (unsigned other = 1; other <= s->n; other++)
        if (other != id && g_strcmp0(healing_zone(s, other), healing_zone(s, id)) == 0)
            return false;
    return s->profile.zones <= PLACEMENT_REPLICAS;
}

/* With three zones: only nodes of other zones could take the lost node's place. */
static bool may_lack_target(const struct sim *s, const struct raft_conf *conf)
{
    for (unsigned id = 1; id <= s->n; id++)
        if (!check_conf_is_voter(conf, id) &&
            g_strcmp0(healing_zone(s, id), healing_zone(s, s->healing->lost)) == 0)
            return false;
    return has_three_zones(s) && conf->n_voters > PLACEMENT_REPLICAS;
}

/* voters: how many each group had before. One that is on all nodes has nowhere to go. */
static bool is_healed(const struct sim *s, const unsigned *voters)
{
    const struct sim_healing *h = s->healing;
    for (uint32_t gid = 1; gid <= s->profile.groups; gid++)
        if (voters[gid] < s->n && !may_lack_target(s, &h->conf[gid]) &&
            (check_conf_has(&h->conf[gid], h->lost) || h->conf[gid].n_voters != voters[gid]))
            return false;
    return !check_conf_is_voter(check_conf_committed(s), h->lost);
}

void healing_lose_node(struct sim *s)
{
    struct sim_healing *h = s->healing;
    unsigned voters[SIM_GROUPS] = {0};
    if (!h || s->profile.members)
        return;
    sim_settle(s);
    unsigned id = 1 + (unsigned)rng_below(&h->rng, s->n);
    if (!may_lose(s, id) || !healing_settled(s))
        return;
    await_zones(s);
    await_votes(s);
    for (uint32_t gid = 1; gid <= s->profile.groups; gid++)
        voters[gid] = h->conf[gid].n_voters;
    h->lost = id;
    h->lost_at = s->now;
    h->lost_voted = check_conf_is_voter(check_conf_committed(s), id);
    trace_line(s, "FAULT n%u is lost", id);
    host_stop(sim_node(s, id), END_POWER_LOSS);
    if (pauses_healing(s, id)) {
        sim_step(s, s->now + PAUSED_FOR);
        CHECK(s, check_conf_is_voter(check_conf_committed(s), id) == h->lost_voted,
              "node %u is healed while its whole zone is down", id);
        return;
    }
    while (!is_healed(s, voters)) {
        CHECK(s, s->now - h->lost_at < HEALED_WITHIN, "node %u is not healed in %.0f s of peace",
              id, (double)HEALED_WITHIN / 1e9);
        sim_step(s, s->now + MS(100));
    }
    await_votes(s);
    s->counters.nodes_healed++;
}

void healing_return_node(struct sim *s)
{
    struct sim_healing *h = s->healing;
    if (!h || h->lost == 0)
        return;
    unsigned id = h->lost;
    h->lost = 0;
    host_restart_later(sim_node(s, id), 0);
    sim_step(s, s->now + MS(100));
    sim_settle(s);
    await_votes(s);
    CHECK(s, check_conf_is_voter(check_conf_committed(s), id) == h->lost_voted,
          "node %u has returned, and has another role than before", id);
}
