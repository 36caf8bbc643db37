/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What must hold between logs, by what leaders send and what was acknowledged: an entry of an index
 * and term is one entry with one predecessor (log matching, by induction over the predecessors);
 * who is elected has all that was committed in earlier terms (leader completeness); what is
 * committed is on a quorum, and never another entry. All of it in each group. Whose
 * acknowledgements and votes count, group 0's check_conf.c says by what it has followed itself;
 * another group's replica is taken at its word.
 */
#include "cluster/node/replica/group.h"
#include "tests/sim/sim.h"

struct entry_name {
    uint64_t index, term;
};

struct entry_known {
    struct entry_name name;
    uint64_t before, hash; /* term of the entry before */
    unsigned node;         /* that sent it first */
};

struct upto {
    raft_term term;
    raft_index index;
};

struct answers {
    GArray *acked[SIM_NODES + 1]; /* struct upto, by term */
    GArray *votes[SIM_NODES + 1]; /* the same, its index being a node */
};

/* Of one group. */
struct check_log {
    GHashTable *entries;           /* struct entry_known by its name */
    GArray *committed;             /* struct upto, by term: by its leader */
    GArray *terms;                 /* of committed entries, by index; 0: not seen yet */
    struct answers sound, suspect; /* by what the replica was when it answered */
};

static guint name_hash(gconstpointer p)
{
    const struct entry_name *e = p;
    return (guint)hash_u64(e->index, e->term);
}

static gboolean name_equal(gconstpointer a, gconstpointer b)
{
    const struct entry_name *x = a, *y = b;
    return x->index == y->index && x->term == y->term;
}

static void answers_init(struct answers *a)
{
    for (unsigned i = 0; i <= SIM_NODES; i++) {
        a->acked[i] = g_array_new(FALSE, FALSE, sizeof(struct upto));
        a->votes[i] = g_array_new(FALSE, FALSE, sizeof(struct upto));
    }
}

static void answers_finish(struct answers *a)
{
    for (unsigned i = 0; i <= SIM_NODES; i++) {
        g_array_free(a->acked[i], TRUE);
        g_array_free(a->votes[i], TRUE);
    }
}

void check_log_init(struct sim *s)
{
    s->check_log = g_new0(struct check_log, SIM_GROUPS);
    for (struct check_log *c = s->check_log; c < s->check_log + SIM_GROUPS; c++) {
        c->entries = g_hash_table_new_full(name_hash, name_equal, NULL, g_free);
        c->committed = g_array_new(FALSE, FALSE, sizeof(struct upto));
        c->terms = g_array_new(FALSE, TRUE, sizeof(raft_term));
        answers_init(&c->sound);
        answers_init(&c->suspect);
    }
}

void check_log_finish(struct sim *s)
{
    for (struct check_log *c = s->check_log; c < s->check_log + SIM_GROUPS; c++) {
        g_hash_table_destroy(c->entries);
        g_array_free(c->committed, TRUE);
        g_array_free(c->terms, TRUE);
        answers_finish(&c->sound);
        answers_finish(&c->suspect);
    }
    g_free(s->check_log);
}

/* Terms of one list mostly rise, so the place is near its end. */
static void note_upto(GArray *a, raft_term term, raft_index index)
{
    guint i = a->len;
    while (i > 0 && g_array_index(a, struct upto, i - 1).term > term)
        i--;
    struct upto *last = i > 0 ? &g_array_index(a, struct upto, i - 1) : NULL;
    if (last && last->term == term) {
        last->index = MAX(last->index, index);
        return;
    }
    const struct upto u = {term, index};
    g_array_insert_val(a, i, u);
}

static raft_index upto_in(const GArray *a, raft_term term)
{
    for (guint i = a->len; i > 0; i--)
        if (g_array_index(a, struct upto, i - 1).term == term)
            return g_array_index(a, struct upto, i - 1).index;
    return 0;
}

/* --- log matching ----------------------------------------------------------------------------- */

static void check_entry(struct sim_node *sn, uint32_t gid, const struct raft_wire_entry *e,
                        uint64_t before)
{
    struct sim *s = sn->sim;
    GHashTable *entries = s->check_log[gid].entries;
    const struct entry_name name = {e->index, e->term};
    uint64_t hash = hash_bytes(hash_u64(e->type, e->time), e->data);
    struct entry_known *known = g_hash_table_lookup(entries, &name);
    if (!known) {
        known = g_new(struct entry_known, 1);
        *known = (struct entry_known){name, before, hash, sn->id};
        g_hash_table_insert(entries, &known->name, known);
        return;
    }
    CHECK(s, known->hash == hash,
          "entry %" G_GUINT64_FORMAT " of term %" G_GUINT64_FORMAT
          " of group %u is one on node %u, another one on node %u",
          e->index, e->term, gid, known->node, sn->id);
    CHECK(s, known->before == before,
          "entry %" G_GUINT64_FORMAT " of term %" G_GUINT64_FORMAT
          " of group %u follows one of term %" G_GUINT64_FORMAT
          " on node %u, one of term %" G_GUINT64_FORMAT " on node %u",
          e->index, e->term, gid, known->before, known->node, before, sn->id);
}

void check_log_append(struct sim_node *sn, const struct raft_wire *m)
{
    uint64_t before = m->log_term;
    for (uint32_t i = 0; i < m->n_entries; i++) {
        const struct raft_wire_entry *e = &m->entries[i];
        CHECK(sn->sim, e->term >= before && e->index == m->index + 1 + i,
              "node %u sends entries of group %u out of order", sn->id, m->gid);
        check_entry(sn, m->gid, e, before);
        if (m->gid == 0)
            check_conf_entry(sn, e->index, e->term, (enum raft_entry_type)e->type, e->data);
        before = e->term;
    }
}

/* --- majorities ------------------------------------------------------------------------------- */

void check_log_acked(struct sim_node *sn, uint32_t gid, raft_term term, raft_index index)
{
    note_upto(sn->sim->check_log[gid].sound.acked[sn->id], term, index);
}

void check_log_voted(struct sim_node *sn, uint32_t gid, raft_term term, raft_id candidate)
{
    note_upto(sn->sim->check_log[gid].sound.votes[sn->id], term, candidate);
}

void check_log_suspect_answer(struct sim_node *sn, raft_id to, const struct raft_wire *m)
{
    struct answers *a = &sn->sim->check_log[m->gid].suspect;
    if (m->type == RAFT_VOTE_RESP)
        note_upto(a->votes[sn->id], m->term, to);
    else if (m->type == RAFT_APPEND_RESP)
        note_upto(a->acked[sn->id], m->term, m->index);
    else if (m->type == RAFT_HEARTBEAT_RESP)
        note_upto(a->acked[sn->id], m->term, m->hint);
}

/* What is asked of each voter about the leader of a term. */
struct question {
    const struct sim_node *sn;
    const struct check_log *log;
    const struct raft_status *st;
    raft_index index; /* 0: did you vote for him? Else: have you acknowledged this to him? */
};

static bool says_yes(const struct question *q, const struct answers *a, raft_id voter)
{
    if (voter == q->sn->id)
        return q->st->persisted >= q->index;
    return q->index > 0 ? upto_in(a->acked[voter], q->st->term) >= q->index
                        : upto_in(a->votes[voter], q->st->term) == q->sn->id;
}

/* A suspect counts only as one of two voters, beside a sound one (cluster/raft/repair.c). */
static bool half(const raft_id *ids, unsigned n, const struct question *q)
{
    unsigned sound = 0, suspect = 0;
    for (unsigned i = 0; i < n; i++)
        if (says_yes(q, &q->log->sound, ids[i]))
            sound++;
        else if (says_yes(q, &q->log->suspect, ids[i]))
            suspect++;
    return sound > n / 2 || (n == 2 && sound == 1 && suspect == 1);
}

bool check_log_majority(const struct sim_node *sn, uint32_t gid, const struct raft_status *st,
                        raft_index index, const struct raft_conf *conf)
{
    const struct question q = {sn, &sn->sim->check_log[gid], st, index};
    return half(conf->voters, conf->n_voters, &q) &&
           (conf->n_outgoing == 0 || half(conf->outgoing, conf->n_outgoing, &q));
}

/* By its own configuration at the beginning of the call or at its end: which, cannot be seen. */
static bool own_majority(const struct sim_node *sn, uint32_t gid, const struct raft_status *st,
                         raft_index index)
{
    return check_log_majority(sn, gid, st, index, &sn->seen[gid].conf) ||
           check_log_majority(sn, gid, st, index, raft_get_conf(node_group(sn->node, gid)->raft));
}

/* --- elections and commits -------------------------------------------------------------------- */

void check_log_order(struct sim_node *sn, uint32_t gid, raft_term term, raft_id to)
{
    struct raft_status st;
    /* Else it was composed before term or transfer ended, and entries may have come since. */
    if (!node_group_status(sn->node, gid, &st) || st.term != term || st.transfer_to != to)
        return;
    CHECK(
        sn->sim, upto_in(sn->sim->check_log[gid].sound.acked[to], term) >= st.last,
        "node %u orders node %u to take over group %u, which has not got entry %" G_GUINT64_FORMAT,
        sn->id, to, gid, st.last);
    sn->sim->counters.timeouts_now++;
}

void check_log_elected(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    const GArray *committed = sn->sim->check_log[gid].committed;
    for (guint i = 0; i < committed->len; i++) {
        const struct upto *u = &g_array_index(committed, struct upto, i);
        CHECK(sn->sim, u->term >= st->term || u->index <= st->last,
              "node %u is elected in term %" G_GUINT64_FORMAT
              " of group %u with entries up to %" G_GUINT64_FORMAT ", in term %" G_GUINT64_FORMAT
              " %" G_GUINT64_FORMAT " was committed",
              sn->id, st->term, gid, st->last, u->term, u->index);
    }
    if (gid == 0)
        check_conf_elected(sn, st);
    else
        CHECK(sn->sim, own_majority(sn, gid, st, 0),
              "node %u is elected in term %" G_GUINT64_FORMAT " of group %u without a majority",
              sn->id, st->term, gid);
}

void check_log_commit(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    if (gid == 0)
        check_conf_commit(sn, st);
    else
        CHECK(sn->sim, own_majority(sn, gid, st, st->commit),
              "node %u commits %" G_GUINT64_FORMAT " in term %" G_GUINT64_FORMAT
              " of group %u without a majority",
              sn->id, st->commit, st->term, gid);
    note_upto(sn->sim->check_log[gid].committed, st->term, st->commit);
}

/* From where its last life or call has left it, as far as its log holds it. */
void check_log_immutable(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    struct sim *s = sn->sim;
    const struct raft *r = node_group(sn->node, gid)->raft;
    GArray *terms = s->check_log[gid].terms;
    if (terms->len <= st->commit)
        g_array_set_size(terms, (guint)st->commit + 1);
    for (raft_index i = MAX(sn->seen[gid].commit + 1, st->first); i <= st->commit; i++) {
        raft_term *known = &g_array_index(terms, raft_term, i), term = raft_term_at(r, i);
        CHECK(s, *known == 0 || *known == term,
              "entry %" G_GUINT64_FORMAT " of group %u was committed with term %" G_GUINT64_FORMAT
              ", node %u commits one of term %" G_GUINT64_FORMAT,
              i, gid, *known, sn->id, term);
        *known = term;
    }
}
