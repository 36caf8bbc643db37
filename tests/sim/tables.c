/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Damaged tables: rows of a running replica's store cannot be read any more, or the store is gone after
 * a power loss. Where the members stay, that hits up to all voters
 * but one at once. That one has all that is committed and the scrub trusts it, so after the faults
 * every replica must become sound, and none may be a suspect on the way.
 */
#include <stdio.h>
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/scrub/pass.h"
#include "tests/sim/hash.h"
#include "tests/sim/sim.h"

#define SOUND_WITHIN SEC(240)
#define LOOK_EACH    SEC(1)

static struct group *replica_of(const struct sim_node *sn, uint32_t gid)
{
    return sn->node && !sn->stopped ? node_group(sn->node, gid) : NULL;
}

static struct raft_status status_of(const struct group *g)
{
    struct raft_status st;
    raft_get_status(g->raft, &st);
    return st;
}

/* Does the log of `g` reach this entry of `other`, which is committed? */
static bool reaches(const struct group *g, const struct group *other, raft_index index)
{
    const struct raft_status st = status_of(g);
    return st.first > index || (st.persisted >= index &&
                                raft_term_at(g->raft, index) == raft_term_at(other->raft, index));
}

/* --- the stores ------------------------------------------------------------------------------- */

/* A store that cannot be opened is given up, so bad rows would become a loss at any later moment. */
static bool is_bad(void *arg, const char *dir, struct bytes key, struct bytes value)
{
    struct sim_node *sn = arg;
    struct bad_tables *b = &sn->tables;
    const struct group *g =
        sn->inside && !sn->checking ? replica_of(sn, sn->sim->tables_gid) : NULL;
    if (!g || !g_str_has_prefix(dir, g->dir))
        return false;
    const char *suffix = dir + strlen(g->dir);
    if (strcmp(suffix, ".recv") == 0 && b->copy_is_bad && hash_bytes(0, key) % 8 == 0)
        return b->copy_failed = true;
    return *suffix == 0 && g->store && b->one_in > 0 && hash_bytes(b->salt, key) % b->one_in == 0;
}

void tables_disk_init(struct sim_node *sn)
{
    sn->tables = (struct bad_tables){.ever = sn->tables.ever};
    if (sn->sim->profile.tables)
        store_mem_disk_set_bad(sn->mem, is_bad, sn);
}

bool tables_are_bad(const struct sim_node *sn, uint32_t gid)
{
    return sn->tables.one_in > 0 && gid == sn->sim->tables_gid;
}

void tables_store_gone(struct sim_node *sn, const char *dir)
{
    g_autofree char *own = g_strdup_printf("/d/groups/%u", sn->sim->tables_gid);
    if (strcmp(dir, own) == 0)
        sn->tables.one_in = 0;
}

void tables_logged(struct sim_node *sn, const char *text)
{
    struct sim *s = sn->sim;
    struct sim_counters *c = &s->counters;
    unsigned gid, from;
    c->halts += strstr(text, "halted gid=") != NULL;
    c->copies_rejected += strstr(text, "snapshot-damaged gid=") != NULL;
    c->damaged_hand_overs += strstr(text, "why=\"the state store is damaged\"") != NULL;
    if (sscanf(text, "snapshot-receive gid=%u from=%u", &gid, &from) == 2 && gid == s->tables_gid) {
        sn->tables.copy_is_bad = tables_are_bad(sim_node(s, from), gid);
        sn->tables.copy_failed = false;
    }
    if (sscanf(text, "snapshot-verified gid=%u from=%u", &gid, &from) == 2) {
        const struct group *sender = replica_of(sim_node(s, from), gid);
        CHECK(s, gid != s->tables_gid || !sn->tables.copy_failed,
              "node %u takes a state that it could not read", sn->id);
        c->refills++;
        c->refills_by_followers += sender && !group_is_leader(sender);
        fault_at_install(sn);
    }
    if (sscanf(text, "rebuild gid=%u:", &gid) != 1)
        return;
    sn->rebuilt[gid] = true;
    if (!strstr(text, "filled by its leader"))
        return;
    CHECK(s, sn->had_rot[gid], "node %u drops its log of group %u", sn->id, gid);
    sn->damaged = true;
}

/* --- the fault -------------------------------------------------------------------------------- */

static void damage(struct sim_node *sn)
{
    static const unsigned one_in[] = {2, 10, 100};
    struct sim *s = sn->sim;
    struct rng *r = &s->tables_rng;
    const uint32_t gid = s->tables_gid;
    sn->tables.present = true;
    sn->tables.ever |= 1u << gid;
    if (rng_below(r, 2)) {
        sn->tables.one_in = one_in[rng_below(r, ARRAY_LEN(one_in))];
        sn->tables.salt = rng_next(r);
        trace_line(s, "FAULT n%u: one row in %u of group %u is bad", sn->id, sn->tables.one_in,
                   gid);
        return;
    }
    g_autofree char *dir = g_strdup(replica_of(sn, gid)->dir);
    trace_line(s, "FAULT n%u loses power, and its store of group %u", sn->id, gid);
    host_stop(sn, END_POWER_LOSS);
    (void)!sn->stores->destroy(sn->stores, dir);
    host_restart_later(sn, rng_below(r, SEC(1)));
}

static bool members_stay(const struct sim *s, const struct raft_conf *conf)
{
    const struct profile *p = &s->profile;
    struct msg_member_change pending[8];
    return !p->homes && !s->healing && conf->n_outgoing == 0 &&
           operators_pending(s, pending, ARRAY_LEN(pending)) == 0;
}

/* Until the scrub has verified its repair, such a replica cannot refill a majority (refill.h). A node's
 * copy of the scrub's record may be behind, so this reads every node's. */
static bool differed_in_scrub(const struct sim *s, const struct group *g)
{
    for (unsigned i = 0; i < s->n; i++) {
        CLEANUP(arena_finish) struct arena a = {0};
        struct msg_scrub_progress m;
        const struct group *g0 = replica_of(&s->nodes[i], 0);
        const struct kv_record *r = g0 && g0->kv ? scrub_group_record(g0->node, g->gid) : NULL;
        if (!r || dec_scrub_progress(r->value, &a, &m) < 0)
            continue;
        for (uint32_t k = 0; k < m.n_issues; k++)
            if (m.issues[k].node == g->node->config.id && m.issues[k].damage == SCRUB_DIFFERENT &&
                scrub_issue_is_open(&m.issues[k]))
                return true;
    }
    return false;
}

static bool can_refill_all(struct sim *s, const struct group *sound)
{
    const struct raft_conf *conf = raft_get_conf(sound->raft);
    const struct raft_conf *flushed = raft_conf_at(sound->raft, sound->flushed);
    if (!members_stay(s, conf) || !check_conf_is_voter(conf, sound->node->config.id) || !flushed ||
        memcmp(flushed, conf, sizeof(*conf)) != 0 || differed_in_scrub(s, sound))
        return false;
    for (unsigned i = 0; i < conf->n_voters; i++) {
        const struct group *g = replica_of(sim_node(s, conf->voters[i]), sound->gid);
        if (!g || memcmp(raft_get_conf(g->raft), conf, sizeof(*conf)) != 0 ||
            !reaches(sound, g, status_of(g).commit))
            return false;
    }
    return true;
}

static void damage_others(struct sim *s, const struct group *sound)
{
    const struct raft_conf *conf = raft_get_conf(sound->raft);
    unsigned count = 0;
    for (unsigned i = 0; i < conf->n_voters; i++) {
        if (conf->voters[i] == sound->node->config.id || rng_below(&s->tables_rng, 8) == 0)
            continue;
        damage(sim_node(s, conf->voters[i]));
        count++;
    }
    s->counters.majorities_damaged += count * 2 > conf->n_voters;
}

static void plant(struct sim *s)
{
    struct rng *r = &s->tables_rng;
    struct sim_node *sn = &s->nodes[rng_below(r, s->n)];
    const uint32_t gid = (uint32_t)rng_below(r, s->profile.groups + 1);
    const struct group *g = replica_of(sn, gid);
    if (!g || g->applied == 0 || lost_any(s))
        return;
    s->tables_gid = gid;
    if (rng_below(r, 4) > 0 && can_refill_all(s, g))
        damage_others(s, g);
    else if (lost_allows(s, sn->id))
        damage(sn);
}

/* --- the repair ------------------------------------------------------------------------------- */

static bool is_repaired(struct sim *s, const struct sim_node *sn)
{
    const struct group *g = replica_of(sn, s->tables_gid);
    if (host_is_gone(sn) || check_conf_removed(s, sn->id))
        return true;
    if (room_is_cramped(sn))
        return false;
    if (!g)
        return sn->tables.one_in == 0 && sn->dropped[s->tables_gid];
    return sn->tables.one_in == 0 && !group_is_damaged(g) && !group_is_halted(g);
}

static bool any_damaged(struct sim *s)
{
    bool any = false;
    for (unsigned i = 0; i < s->n; i++) {
        struct sim_node *sn = &s->nodes[i];
        if (sn->tables.present && is_repaired(s, sn))
            sn->tables.present = false;
        any |= sn->tables.present;
    }
    return any;
}

static void look_run(struct sim *s, struct event *e)
{
    if (s->quiet)
        return;
    sim_post(s, EVENT_NEW(struct event, look_run), sim_spread(&s->tables_rng, 2 * LOOK_EACH));
    /* A quarter of the runs leave their nodes whole, so that room.h may cramp them. */
    if (!any_damaged(s) && s->options.seed % 4 > 0)
        plant(s);
}

void tables_init(struct sim *s)
{
    rng_seed(&s->tables_rng, s->options.seed ^ SIM_SEED_TABLES);
    if (s->profile.tables)
        sim_post(s, EVENT_NEW(struct event, look_run), SEC(2));
}

/* The damaged replicas may have gone on without the sound ones, and cut their logs. */
static bool is_beyond_reach(struct sim *s)
{
    for (unsigned i = 0; i < s->n; i++)
        for (unsigned k = 0; k < s->n; k++) {
            const struct group *sound = replica_of(&s->nodes[i], s->tables_gid);
            const struct group *g = replica_of(&s->nodes[k], s->tables_gid);
            if (!s->nodes[i].tables.present && s->nodes[k].tables.present && sound &&
                (!g || reaches(sound, g, status_of(g).first - 1)))
                return false;
        }
    return true;
}

/* As a scrub would. */
static void call_verify(struct sim_node *sn, void *arg)
{
    refill_verify_own(arg);
}

/* Where no sound member can help, the read errors pass. */
void tables_last(struct sim *s)
{
    const uint64_t began = s->now;
    while (any_damaged(s)) {
        const bool passes = s->now - began > SOUND_WITHIN / 4 && is_beyond_reach(s);
        CHECK(s, s->now - began < SOUND_WITHIN,
              "group %u has a damaged store %.0f s after the faults", s->tables_gid,
              (double)SOUND_WITHIN / 1e9);
        for (unsigned i = 0; i < s->n; i++) {
            struct sim_node *sn = &s->nodes[i];
            struct group *g = replica_of(sn, s->tables_gid);
            s->counters.read_errors_passed += passes && sn->tables.one_in > 0;
            if (passes)
                sn->tables.one_in = 0;
            if (g && !group_is_damaged(g) && !sn->paused && sn->tables.one_in > 0)
                host_enter(sn, call_verify, g);
        }
        sim_step(s, s->now + LOOK_EACH);
    }
}
