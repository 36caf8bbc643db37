/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What must hold at every moment: one leader per term; after the same entry the same state on every
 * node, of an entry of the same term and time (log matching and a deterministic state machine in
 * one); commit and applied never go back within a life. Nodes apply several entries in one batch,
 * each as it pleases: they are compared where batches of two of them end at one index, and since an
 * effect stays, no difference is lost for long. What must hold between logs: check_log.c.
 */
#include "cluster/base/msg.h"
#include "cluster/kv/layout.h"
#include "cluster/node/link/wire.h"
#include "cluster/node/replica/group.h"
#include "tests/sim/sim.h"

/* The state after an entry, as whoever came there first had it. */
struct applied {
    uint64_t term, time, state;
    unsigned node;
};

/* Of one group. */
struct check_group {
    GHashTable *leaders; /* term (boxed) -> node id */
    GPtrArray *applied;  /* struct applied, by index - 1; NULL: no batch ended there */
};

struct check {
    struct check_group groups[SIM_GROUPS];
};

void check_init(struct sim *s)
{
    struct check *c = s->check = g_new0(struct check, 1);
    for (unsigned gid = 0; gid < SIM_GROUPS; gid++) {
        c->groups[gid].leaders = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
        c->groups[gid].applied = g_ptr_array_new_with_free_func(g_free);
    }
    check_log_init(s);
    check_conf_init(s);
    check_owner_init(s);
}

void check_finish(struct sim *s)
{
    struct check *c = s->check;
    for (unsigned gid = 0; gid < SIM_GROUPS; gid++) {
        g_hash_table_destroy(c->groups[gid].leaders);
        g_ptr_array_free(c->groups[gid].applied, TRUE);
    }
    g_free(c);
    check_log_finish(s);
    check_conf_finish(s);
    check_owner_finish(s);
}

/* --- terms and indices ------------------------------------------------------------------------ */

static void check_term_leader(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    struct sim *s = sn->sim;
    raft_term term = st->term;
    struct check_group *c = &s->check->groups[gid];
    unsigned known = GPOINTER_TO_UINT(g_hash_table_lookup(c->leaders, &term));
    CHECK(s, known == 0 || known == sn->id,
          "term %" G_GUINT64_FORMAT " of group %u has two leaders: node %u and node %u", term, gid,
          known, sn->id);
    if (known)
        return;
    g_hash_table_insert(c->leaders, g_memdup2(&term, sizeof(term)), GUINT_TO_POINTER(sn->id));
    check_log_elected(sn, gid, st);
    s->counters.elections++;
    trace_line(s, "n%u is elected in term %" G_GUINT64_FORMAT " of group %u", sn->id, term, gid);
}

static void check_progress(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    struct sim *s = sn->sim;
    struct seen *seen = &sn->seen[gid];
    CHECK(s, st->term >= seen->term, "node %u, group %u: went back from term %" G_GUINT64_FORMAT,
          sn->id, gid, seen->term);
    CHECK(s, st->commit >= seen->commit,
          "node %u, group %u: went back from commit %" G_GUINT64_FORMAT, sn->id, gid, seen->commit);
    CHECK(s, st->applied >= seen->applied,
          "node %u, group %u: went back from applied %" G_GUINT64_FORMAT, sn->id, gid,
          seen->applied);
    CHECK(s,
          st->first <= st->applied + 1 && st->applied <= st->commit && st->commit <= st->last &&
              st->persisted <= st->last,
          "node %u, group %u: first %" G_GUINT64_FORMAT " applied %" G_GUINT64_FORMAT
          " commit %" G_GUINT64_FORMAT " persisted %" G_GUINT64_FORMAT " last %" G_GUINT64_FORMAT,
          sn->id, gid, st->first, st->applied, st->commit, st->persisted, st->last);
    CHECK(s, st->term > seen->term || seen->vote == RAFT_NONE || st->vote == seen->vote,
          "node %u, group %u: takes its vote of term %" G_GUINT64_FORMAT " back", sn->id, gid,
          st->term);
    sn->promised[gid].flushed = MAX(sn->promised[gid].flushed, st->first - 1);
    *seen = (struct seen){st->term,
                          st->vote,
                          st->commit,
                          st->applied,
                          st->first,
                          st->last,
                          *raft_get_conf(node_group(sn->node, gid)->raft)};
}

/* A replica that is still to be opened may be so, too. */
static bool may_be_suspect(struct sim_node *sn)
{
    struct raft_status st;
    for (unsigned gid = 0; gid <= sn->sim->profile.groups; gid++)
        if (sim_has_replica(sn->sim, sn->id, gid) &&
            (!node_group_status(sn->node, gid, &st) || st.suspect ||
             group_is_halted(node_group(sn->node, gid))))
            return true;
    return false;
}

/* While it runs it may find out what it forgot; no late message may make it believe that. */
static void check_suspicion(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    CHECK(sn->sim,
          !st->suspect || sn->damaged || sn->dropped[gid] || sn->forgot[gid] || sn->wiped ||
              sn->went_back,
          "node %u, group %u: is suspect, and was not damaged", sn->id, gid);
}

/* The other members refill a store that is behind the start of its log, whatever the cause. That
 * repair must not hide a log that was cut too far. */
static void check_stateless(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    const bool had_bad_store = node_group(sn->node, gid)->store_unopened || sn->had_rot[gid] || (sn->tables.ever >> gid & 1);
    CHECK(sn->sim, had_bad_store || sn->damaged || sn->dropped[gid],
          "node %u, group %u: its store is behind the start of its log, and was not damaged",
          sn->id, gid);
    CHECK(sn->sim, st->role == RAFT_FOLLOWER, "node %u campaigns without a state", sn->id);
}

static void check_promises(struct sim_node *sn, uint32_t gid, const struct raft_status *st);

/* As after a start. */
static void note_rebuilt(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    sn->rebuilt[gid] = false;
    sn->seen[gid] = (struct seen){.term = sn->seen[gid].term, .vote = sn->seen[gid].vote};
    check_promises(sn, gid, st);
    if (gid > 0)
        return;
    sn->from_snapshot = false;
    check_conf_started(sn);
}

static void check_group(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    const char *broken = replica_broken_invariant(node_group(sn->node, gid));
    CHECK(sn->sim, !broken, "node %u, replica of group %u: %s", sn->id, gid, broken);
    if (sn->rebuilt[gid])
        note_rebuilt(sn, gid, st);
    bool commits = st->commit > sn->seen[gid].commit;
    check_suspicion(sn, gid, st);
    if (group_is_stateless(node_group(sn->node, gid))) { /* it does not know the members */
        check_stateless(sn, gid, st);
        return;
    }
    if (st->suspect && gid > 0) /* it may have been opened long after the start */
        sn->promised[gid] = (struct promises){.erased = true};
    if (gid == 0)
        check_conf_appended(sn, st);
    if (st->role == RAFT_LEADER)
        check_term_leader(sn, gid, st);
    if (st->role == RAFT_LEADER && commits)
        check_log_commit(sn, gid, st);
    if (commits)
        check_log_immutable(sn, gid, st);
    if (gid == 0)
        check_conf_node(sn, st);
    check_progress(sn, gid, st);
    check_owner(sn, gid, st);
    check_mounts_group(sn, gid);
}

void check_node(struct sim_node *sn)
{
    struct raft_status st;
    for (unsigned gid = 0; gid <= sn->sim->profile.groups && sn->node; gid++) {
        if (node_group_status(sn->node, gid, &st))
            check_group(sn, gid, &st);
        else if (gid > 0)
            sn->seen[gid] = (struct seen){0}; /* it was removed, or is still to be made */
    }
    if (sn->node && !may_be_suspect(sn))
        sn->damaged = false; /* whole again, and its log says so */
}

bool check_has_led(const struct sim *s, unsigned node, raft_term since)
{
    GHashTableIter it;
    gpointer term, leader;
    g_hash_table_iter_init(&it, s->check->groups[0].leaders);
    while (g_hash_table_iter_next(&it, &term, &leader))
        if (*(const raft_term *)term >= since && GPOINTER_TO_UINT(leader) == node)
            return true;
    return false;
}

/* --- promises --------------------------------------------------------------------------------- */

/* What it says now it said before it was asked: its answers tell themselves. */
static bool is_suspect(struct sim_node *sn, uint32_t gid)
{
    struct raft_status st;
    return sn->node && node_group_status(sn->node, gid, &st) && st.suspect;
}

static void promise_vote(struct sim_node *sn, uint32_t gid, raft_term term, raft_id candidate)
{
    struct promises *p = &sn->promised[gid];
    CHECK(sn->sim, !is_suspect(sn, gid), "node %u votes, and may have voted before it was damaged",
          sn->id);
    CHECK(sn->sim, term > p->vote_term || (term == p->vote_term && candidate == p->vote),
          "node %u votes for node %u in term %" G_GUINT64_FORMAT
          ", after node %u in term %" G_GUINT64_FORMAT,
          sn->id, candidate, term, p->vote, p->vote_term);
    p->vote_term = term;
    p->vote = candidate;
    check_log_voted(sn, gid, term, candidate);
}

static void promise_entries(struct sim_node *sn, uint32_t gid, raft_term term, raft_index index)
{
    struct promises *p = &sn->promised[gid];
    CHECK(sn->sim, term >= p->ack_term && term >= p->vote_term,
          "node %u acknowledges in term %" G_GUINT64_FORMAT " after a promise in a later one",
          sn->id, term);
    check_log_acked(sn, gid, term, index);
    p->ack = term > p->ack_term ? index : MAX(p->ack, index);
    p->ack_term = term;
}

enum { REJECT_FLAG = 1, SUSPECT_FLAG = 8 }; /* msg.def.h: of a raft_wire's flags */

static bool is_ask(unsigned type)
{
    return type == RAFT_PREVOTE || type == RAFT_VOTE || type == RAFT_APPEND ||
           type == RAFT_HEARTBEAT;
}

/* The first chunk on a link is empty: it asks where to go on. */
static void note_chunk(struct sim_node *sn, struct bytes body)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct msg_snap_delta m;
    if (dec_snap_delta(body, &a, &m) < 0)
        return;
    if (m.data.n == 0 && !m.last) {
        sn->snap_asked = m.id;
        return;
    }
    sn->sim->counters.snapshots_resumed += sn->snap_asked == m.id && m.offset > 0;
    sn->snap_asked = 0;
}

static void check_message(struct sim_node *sn, unsigned to, const struct raft_wire *m)
{
    CHECK(sn->sim, m->gid < SIM_GROUPS, "node %u speaks of group %u", sn->id, m->gid);
    sn->traffic.asks += is_ask(m->type);
    if (sn->wiped)
        CHECK(sn->sim,
              !(sn->known_to >> to & 1u) ||
                  (m->type != RAFT_VOTE_RESP && m->type != RAFT_APPEND_RESP &&
                   m->type != RAFT_HEARTBEAT_RESP),
              "node %u has lost its data, and node %u hears its answers", sn->id, to);
    if (m->type == RAFT_APPEND && m->flags != WIRE_RELAY_TO) { /* that one has no data */
        check_owner_sent(sn, m);
        check_log_append(sn, m);
    }
    if (m->type == RAFT_TIMEOUT_NOW)
        check_log_order(sn, m->gid, m->term, to);
    if ((m->flags & (SUSPECT_FLAG | REJECT_FLAG)) == SUSPECT_FLAG)
        check_log_suspect_answer(sn, to, m);
    if (m->type == RAFT_VOTE)
        promise_vote(sn, m->gid, m->term, sn->id);
    else if (m->type == RAFT_VOTE_RESP && m->flags == 0)
        promise_vote(sn, m->gid, m->term, to);
    else if (m->type == RAFT_APPEND_RESP && m->flags == 0)
        promise_entries(sn, m->gid, m->term, m->index);
    else if (m->type == RAFT_HEARTBEAT_RESP && m->hint > 0 && !(m->flags & SUSPECT_FLAG))
        promise_entries(sn, m->gid, m->term, m->hint);
}

void check_sent(struct sim_node *sn, unsigned to, struct bytes bytes)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_raft_batch m;
    struct frame f;
    size_t used;
    if (frame_parse(bytes, &f, &used) < 0)
        return;
    if (f.type == MSG_snap_delta) {
        sn->traffic.snap_bytes += bytes.n;
        note_chunk(sn, f.body);
    }
    if (f.type != MSG_raft_batch || dec_raft_batch(f.body, &a, &m) < 0)
        return;
    sn->traffic.frames++;
    sn->traffic.bytes += bytes.n;
    for (uint32_t i = 0; i < m.n_messages; i++) {
        check_message(sn, to, &m.messages[i]);
        if (sn->sim->on_message)
            sn->sim->on_message(sn, to, &m.messages[i]);
    }
}

/* What it says that it has must cover what it has promised. */
static void check_promises(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    struct sim *s = sn->sim;
    struct promises *p = &sn->promised[gid];
    check_suspicion(sn, gid, st);
    if (st->suspect) { /* what it promised it may have forgotten, and it says so */
        s->counters.suspects++;
        *p = (struct promises){.erased = true};
    }
    if (st->last < p->ack && p->ack <= p->flushed && (sn->damaged || sn->tables.present)) {
        p->ack = st->last;
        p->erased = sn->forgot[gid] = true;
    }
    CHECK(s, st->term >= MAX(p->vote_term, p->ack_term),
          "node %u, group %u: starts in term %" G_GUINT64_FORMAT ", it voted in %" G_GUINT64_FORMAT
          " and acknowledged in %" G_GUINT64_FORMAT,
          sn->id, gid, st->term, p->vote_term, p->ack_term);
    CHECK(s, st->term > p->vote_term || st->vote == p->vote,
          "node %u, group %u: starts in term %" G_GUINT64_FORMAT
          " with a vote for node %u, it has voted for node %u",
          sn->id, gid, st->term, st->vote, p->vote);
    CHECK(s, st->term > p->ack_term || st->last >= p->ack,
          "node %u, group %u: starts with entries up to %" G_GUINT64_FORMAT
          ", it has acknowledged %" G_GUINT64_FORMAT,
          sn->id, gid, st->last, p->ack);
}

void check_node_started(struct sim_node *sn)
{
    struct raft_status st;
    memset(sn->seen, 0, sizeof(sn->seen));
    memset(sn->rebuilt, 0, sizeof(sn->rebuilt));
    for (unsigned gid = 0; gid <= sn->sim->profile.groups; gid++) {
        if (!node_group_status(sn->node, gid, &st))
            continue;
        sn->seen[gid].first = st.first;
        sn->seen[gid].last = st.last;
        if (gid == 0)
            check_conf_started(sn);
        check_promises(sn, gid, &st);
    }
}

void check_lead(struct sim_node *sn, bool leading)
{
    CHECK(sn->sim, sn->leading != leading, "node %u is told twice that it %s", sn->id,
          leading ? "leads" : "does not lead");
    sn->leading = leading;
}

/* --- states ----------------------------------------------------------------------------------- */

static uint64_t row_hash(struct bytes key, struct bytes value)
{
    return hash_bytes(hash_bytes(value.n, key), value.p ? value : BYTES_NONE);
}

/* The sum over the rows in [lo, hi). Where pages go bad, a body counts only by its size: a read would
 * find the damage before the node does. */
static uint64_t rows_hash(struct sim *s, struct store *real, struct bytes lo, struct bytes hi)
{
    struct store_iter *it =
        pages_go_bad(s) ? store_names_open(real, lo, hi) : real->ops->iter_open(real, NULL, lo, hi);
    struct bytes key, value;
    uint64_t h = 0;
    while (real->ops->iter_next(it, &key, &value))
        h += row_hash(key, value);
    real->ops->iter_close(it);
    return h;
}

/* The sum over all rows, so that each batch can bring it up to date. */
static uint64_t state_hash(struct sim *s, struct store *real, uint64_t *ret_index)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes row;
    int err = real->ops->get(real, NULL, layout_applied_key(&a), &a, &row);
    *ret_index = err == 0 ? get_le64(row.p) : 0;
    return rows_hash(s, real, BYTES_NONE, BYTES_NONE);
}

static struct applied *applied_at(const struct check_group *c, uint64_t index)
{
    return index > 0 && index <= c->applied->len ? g_ptr_array_index(c->applied, index - 1) : NULL;
}

void check_state(struct sim_node *sn, uint32_t gid)
{
    struct sim *s = sn->sim;
    uint64_t index;
    uint64_t h = sn->state[gid] = state_hash(s, state_real(sn, gid), &index);
    const struct applied *known = applied_at(&s->check->groups[gid], index);
    if (index == 0 || (s->planted == sn->id && gid == 0))
        return;
    CHECK(s, known, "node %u opens a state of entry %" G_GUINT64_FORMAT " that nobody applied",
          sn->id, index);
    CHECK(s, known->state == h,
          "node %u opens a state of entry %" G_GUINT64_FORMAT " that differs from all others'",
          sn->id, index);
}

/* --- batches ---------------------------------------------------------------------------------- */

/* The last entry of a batch: each batch must say it, so that a restart goes on behind it. */
static bool batch_entry(const struct store_write *w, size_t n, uint64_t *ret_index,
                        struct applied *ret)
{
    struct arena a = {0};
    struct bytes applied = layout_applied_key(&a);
    bool found = false;
    for (size_t i = 0; i < n; i++) {
        if (w[i].op != STORE_PUT || !bytes_eq(w[i].key, applied) || w[i].value.n != 24)
            continue;
        found = true;
        *ret_index = get_le64(w[i].value.p);
        ret->term = get_le64(w[i].value.p + 8);
        ret->time = get_le64(w[i].value.p + 16);
    }
    arena_finish(&a);
    return found;
}

static void first_there(struct sim *s, uint32_t gid, uint64_t index, const struct applied *e)
{
    struct check_group *c = &s->check->groups[gid];
    const struct applied *before = NULL;
    for (uint64_t i = MIN(index - 1, c->applied->len); i > 0 && !before; i--)
        before = applied_at(c, i);
    CHECK(s, !before || (before->term <= e->term && before->time < e->time),
          "entry %" G_GUINT64_FORMAT " has a lower term or time than one before it", index);
    if (index > c->applied->len)
        g_ptr_array_set_size(c->applied, (gint)index);
    g_ptr_array_index(c->applied, index - 1) = g_memdup2(e, sizeof(*e));
    trace_mix(s, e->state);
}

/* Other rows than bodies are read past the page store, which refuses what it has listed as damaged. */
uint64_t check_rows(struct sim *s, struct store *real, const struct store_write *w, size_t n)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes value;
    uint64_t h = 0;
    for (size_t i = 0; i < n; i++) {
        if (store_is_editable(w[i].key))
            h += rows_hash(s, real, w[i].key, arena_key_after(&a, w[i].key));
        else if (real->tables->ops->get(real->tables, NULL, w[i].key, &a, &value) == 0)
            h += row_hash(w[i].key, value);
    }
    return h;
}

void check_batch(struct sim_node *sn, uint32_t gid, const struct store_write *w, size_t n,
                 uint64_t change)
{
    struct sim *s = sn->sim;
    struct applied e = {.node = sn->id};
    uint64_t index = 0;
    CHECK(s, batch_entry(w, n, &index, &e) && index > 0,
          "node %u writes a batch without its applied index", sn->id);
    e.state = sn->state[gid] += change;
    if (s->on_batch && gid == 0)
        s->on_batch(sn, index, w, n);
    if (s->planted == sn->id && gid == 0)
        return;
    const struct applied *known = applied_at(&s->check->groups[gid], index);
    if (!known) {
        first_there(s, gid, index, &e);
        return;
    }
    CHECK(s, known->term == e.term && known->time == e.time,
          "entry %" G_GUINT64_FORMAT " is of term %" G_GUINT64_FORMAT
          " on node %u, of term %" G_GUINT64_FORMAT " on node %u",
          index, known->term, known->node, e.term, sn->id);
    CHECK(s, known->state == e.state,
          "after entry %" G_GUINT64_FORMAT " node %u has one state, node %u another one", index,
          known->node, sn->id);
}

/* --- at the end ------------------------------------------------------------------------------- */

bool check_is_replica(const struct sim *s, const struct sim_node *sn)
{
    return check_conf_has(check_conf_committed(s), sn->id) && !sn->wiped;
}

/* The group ends there, too. */
static bool has_replica(struct sim *s, const struct sim_node *sn, uint32_t gid)
{
    if (sim_groups_stay(s) && gid > 0)
        return check_owner_is_replica(s, gid, sn);
    return check_is_replica(s, sn) && sim_has_replica(s, sn->id, gid);
}

static bool group_settled(struct sim *s, uint32_t gid)
{
    uint64_t applied = 0;
    for (unsigned i = 0; i < s->n; i++) {
        struct raft_status st;
        struct sim_node *sn = &s->nodes[i];
        if (!has_replica(s, sn, gid))
            continue;
        if (!sn->node || !node_group_status(sn->node, gid, &st) || st.suspect ||
            group_is_halted(node_group(sn->node, gid)) ||
            st.applied < s->check->groups[gid].applied->len || st.last != st.applied ||
            st.applied == 0 || (applied > 0 && st.applied != applied))
            return false;
        applied = st.applied;
    }
    return true;
}

void check_say_unsettled(struct sim *s)
{
    check_owner_say(s);
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++)
        for (unsigned i = 0; i < s->n; i++) {
            struct raft_status st;
            if (s->nodes[i].node && node_group_status(s->nodes[i].node, gid, &st))
                trace_line(s,
                           "group %u at n%u: term %" G_GUINT64_FORMAT " last %" G_GUINT64_FORMAT
                           " applied %" G_GUINT64_FORMAT "%s, of %u entries",
                           gid, i + 1, st.term, st.last, st.applied, st.leading ? ", leads" : "",
                           s->check->groups[gid].applied->len);
        }
}

bool check_replicas_settled(struct sim *s)
{
    if (!check_conf_settled(s) || !check_owner_settled(s))
        return false;
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++)
        if (!group_settled(s, gid))
            return false;
    return true;
}

static void group_equal(struct sim *s, uint32_t gid)
{
    const struct check_group *c = &s->check->groups[gid];
    for (unsigned i = 0; i < s->n; i++)
        CHECK(s, !has_replica(s, &s->nodes[i], gid) || node_group_store(s->nodes[i].node, gid),
              "node %u cannot write its state", i + 1);
    uint64_t want = c->applied->len;
    for (unsigned i = 0; i < s->n; i++) {
        uint64_t index;
        if (!has_replica(s, &s->nodes[i], gid))
            continue;
        uint64_t h = state_hash(s, state_real(&s->nodes[i], gid), &index);
        CHECK(s, index == want, "node %u ends group %u at entry %" G_GUINT64_FORMAT, i + 1, gid,
              index);
        CHECK(s, h == applied_at(c, index)->state, "node %u ends group %u with another state",
              i + 1, gid);
    }
}

void check_replicas_equal(struct sim *s)
{
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++)
        group_equal(s, gid);
    check_owner_end(s);
}
