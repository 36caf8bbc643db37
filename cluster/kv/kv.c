/* SPDX-License-Identifier: Apache-2.0 */
/* kv.c - what is asked of a state machine: reads, watches, its tables. */
#include "cluster/base/buf.h"
#include "cluster/kv/state.h"
#include "cluster/kv/stored_levels.h"

void kv_applied(const struct kv *kv, uint64_t *ret_index, uint64_t *ret_term, uint64_t *ret_time)
{
    *ret_index = kv->index;
    *ret_term = kv->term;
    *ret_time = kv->time_ns;
}

void kv_hold_rows(struct kv *kv, unsigned rows)
{
    kv->round.rows_max = rows;
}

int kv_settle(struct kv *kv)
{
    return kv->broken ? kv->broken : round_write(&kv->round);
}

struct buf *kv_command(enum kv_command cmd, struct bytes body)
{
    struct buf *b = buf_alloc(1 + body.n);

    b->data[0] = (uint8_t)cmd;
    if (body.n)
        memcpy(b->data + 1, body.p, body.n);
    return b;
}

struct buf *kv_command_in(struct buf *holder, enum kv_command cmd, struct bytes body)
{
    const struct bytes entry = bytes_of((const void *)((uintptr_t)body.p - 1), 1 + body.n);

    return buf_holds(holder, entry) && entry.p[0] == cmd ? buf_share(holder, entry)
                                                         : kv_command(cmd, body);
}

/* --- reading ---------------------------------------------------------------------------------- */

int kv_check(const struct kv *kv, const struct msg_txn *t)
{
    return txn_check(t, kv->shards);
}

int kv_may_read(struct kv *kv, const struct msg_txn *t)
{
    int err = t->n_writes ? -ERR_INVALID : kv_check(kv, t);

    if (kv->broken)
        return kv->broken;
    if (!err && !kv_serves(kv, t))
        err = -ERR_WRONG_GROUP;
    if (!err && kv_blocks(kv, t))
        err = -ERR_BUSY;
    return err;
}

int kv_read(struct kv *kv, const struct msg_txn *t, struct arena *a, struct msg_txn_reply *ret)
{
    int err = kv_may_read(kv, t);

    if (err)
        return err;
    overlay_reset(&kv->read_overlay);
    struct txn_run run = {
        .round = &kv->round,
        .arena = a,
        .overlay = &kv->read_overlay,
        .delegations = &kv->delegations,
        .marks = kv->marks,
        .txn = t,
        .time = kv_date(kv),
    };
    return kv_txn_run(&run, ret);
}

bool kv_result(struct kv *kv, const struct msg_txn *t, struct arena *a, struct bytes *ret_body)
{
    uint16_t shards[VERSIONS_MAX + 1];
    struct bytes row, body;

    if (kv->broken || t->n_writes == 0 || kv_check(kv, t) < 0 ||
        !sessions_find(&kv->sessions, t->client))
        return false;
    txn_shards_written(t, shards);
    if (!shard_served(kv_shard(kv, shards[0])) ||
        results_get(&kv->results, shards[0], t->client, a, &row) < 0 ||
        result_find(row, t->seq, t->acked_below, &body) != RESULT_KEPT)
        return false;
    *ret_body = arena_copy(a, body);
    return true;
}

size_t kv_sessions(const struct kv *kv)
{
    return kv->sessions.live->len;
}

void kv_each_session(const struct kv *kv,
                     void (*each)(void *arg, uint64_t client, struct bytes name), void *arg)
{
    for (unsigned i = 0; i < kv->sessions.live->len; i++) {
        const struct session *s = &g_array_index(kv->sessions.live, struct session, i);

        each(arg, s->client, bytes_of(s->name, s->name_len));
    }
}

bool kv_has_session(const struct kv *kv, uint64_t client)
{
    return sessions_find(&kv->sessions, client) != NULL;
}

unsigned kv_session_silences(const struct kv *kv, uint64_t client)
{
    const struct session *session = sessions_find(&kv->sessions, client);

    return session ? session->silences : 0;
}

/* --- membership ------------------------------------------------------------------------------- */

struct bytes kv_conf(const struct kv *kv, uint64_t *ret_index)
{
    *ret_index = kv->conf_index;
    return enc_view(&kv->conf);
}

const struct kv_node *kv_node(const struct kv *kv, uint32_t id)
{
    return nodes_find(&kv->nodes, id);
}

const struct kv_node *kv_nodes(const struct kv *kv, unsigned *ret_n, uint64_t *ret_index)
{
    *ret_n = kv->nodes.all->len;
    *ret_index = kv->nodes.index;
    return (const struct kv_node *)(void *)kv->nodes.all->data;
}

int kv_node_check(const struct kv *kv, uint32_t id, enum node_state state, struct bytes address)
{
    return MIN(nodes_judge(&kv->nodes, id, state, address), 0);
}

const struct kv_met *kv_met(const struct kv *kv, uint32_t id)
{
    return met_find(&kv->met, id);
}

const struct kv_met *kv_met_all(const struct kv *kv, unsigned *ret_n, uint64_t *ret_index)
{
    *ret_n = kv->met.all->len;
    *ret_index = kv->met.index;
    return (const struct kv_met *)(void *)kv->met.all->data;
}

const struct certs *kv_certs(const struct kv *kv)
{
    return &kv->certs;
}

const struct revoked *kv_revoked(const struct kv *kv)
{
    return &kv->revoked;
}

const struct records *kv_record_table(const struct kv *kv)
{
    return &kv->records;
}

int kv_met_check(const struct kv *kv, uint32_t id, uint64_t incarnation)
{
    return met_judge(&kv->met, id, incarnation);
}

const struct kv_group *kv_group(const struct kv *kv, uint32_t gid)
{
    return groups_find(&kv->groups, gid);
}

const struct kv_group *kv_groups(const struct kv *kv, unsigned *ret_n, uint64_t *ret_index)
{
    *ret_n = kv->groups.all->len;
    *ret_index = kv->groups.index;
    return (const struct kv_group *)(void *)kv->groups.all->data;
}

unsigned kv_groups_max(const struct kv *kv)
{
    uint64_t index;

    return kv_level(kv, &index) >= STORED_LEVEL_PLANNER_GROUPS ? GROUPS_MAX : GROUPS_MANUAL_MAX;
}

int kv_group_check(const struct kv *kv, const struct msg_group_create *m)
{
    struct kv_group g;
    int verdict = groups_judge(&kv->groups, &kv->nodes, m, kv_groups_max(kv), &g);

    return verdict > 0 && m->n_members > HOME_MAX ? -ERR_INVALID : verdict;
}

/* --- shards and configurations ---------------------------------------------------------------- */

static bool serves_key(const struct kv *kv, struct bytes key)
{
    return shard_served(&kv->owned.all[layout_shard(key)]);
}

bool kv_serves(const struct kv *kv, const struct msg_txn *t)
{
    if (kv->owned.unserved == 0)
        return true;
    for (uint32_t i = 0; i < t->n_compares; i++) {
        if (!serves_key(kv, t->compares[i].key))
            return false;
    }
    for (uint32_t i = 0; i < t->n_reads; i++) {
        if (!serves_key(kv, t->reads[i].key))
            return false;
    }
    for (uint32_t i = 0; i < t->n_writes; i++) {
        if (!serves_key(kv, t->writes[i].key))
            return false;
    }
    return true;
}

const struct kv_shard *kv_shard(const struct kv *kv, unsigned shard)
{
    ASSERT(shard < kv->shards);
    return &kv->owned.all[shard];
}

unsigned kv_shards_served(const struct kv *kv)
{
    return kv->shards - kv->owned.unserved;
}

const struct config *kv_config(const struct kv *kv)
{
    return &kv->configs->latest;
}

int kv_config_at(struct kv *kv, uint64_t num, struct config *ret)
{
    struct arena CLEANUP(arena_finish) a = {0};

    return kv->broken ? kv->broken : configs_at(kv->configs, num, &kv->round, &a, ret);
}

int kv_home_check(const struct kv *kv, const struct msg_group_home *m)
{
    struct kv_group g;

    if (m->n_members > HOME_MAX)
        return -ERR_INVALID;
    return groups_judge_home(&kv->groups, &kv->nodes, m, false, &g);
}

uint64_t kv_homes_index(const struct kv *kv)
{
    return kv->groups.home_index;
}

int kv_config_check(const struct kv *kv, const struct msg_config_change *m, struct config *ret)
{
    for (uint32_t i = 0; m->op == CONFIG_JOIN && i < m->n_gids; i++) {
        if (m->gids[i].gid != 0 && !groups_find(&kv->groups, m->gids[i].gid))
            return -ERR_NOT_FOUND;
    }
    return configs_judge(kv->configs, m, kv_groups_max(kv), ret);
}

unsigned kv_config_pending(const struct kv *kv)
{
    return kv->configs->n_pending;
}

bool kv_config_is_pending(const struct kv *kv, unsigned shard, uint32_t *ret_from)
{
    ASSERT(shard < kv->shards);
    if (kv->configs->way[shard] == WAY_NONE)
        return false;
    *ret_from = kv->configs->from[shard];
    return true;
}

unsigned kv_config_recalled(const struct kv *kv)
{
    return kv->configs->n_recalled;
}

enum shard_way kv_config_way(const struct kv *kv, unsigned shard)
{
    ASSERT(shard < kv->shards);
    return (enum shard_way)kv->configs->way[shard];
}

bool kv_config_needs(const struct kv *kv, uint32_t gid)
{
    bool needs = config_has_group(kv_config(kv), gid);
    uint32_t from;

    for (unsigned i = 0; !needs && i < kv->shards && kv->configs->n_pending > 0; i++)
        needs = kv_config_is_pending(kv, i, &from) && from == gid;
    return needs;
}

/* --- transactions over several groups --------------------------------------------------------- */

const struct txn_record *const *kv_records(const struct kv *kv, unsigned *ret_n)
{
    *ret_n = kv->prepared.records->len;
    return (const struct txn_record *const *)(void *)kv->prepared.records->pdata;
}

const struct kv_decision *const *kv_decisions(const struct kv *kv, unsigned *ret_n)
{
    *ret_n = kv->prepared.decisions->len;
    return (const struct kv_decision *const *)(void *)kv->prepared.decisions->pdata;
}

const struct kv_decision *kv_decision(const struct kv *kv, const struct txid *id)
{
    return decision_find(&kv->prepared, id);
}

unsigned kv_prepared(const struct kv *kv)
{
    return kv->prepared.n_prepared;
}

unsigned kv_prepared_on(const struct kv *kv, unsigned shard)
{
    ASSERT(shard < kv->shards);
    return kv->prepared.touching[shard];
}

static const struct txn_record *lock_on_claim(const struct kv *kv, const struct kv_write *take)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct delegation_claim claim;

    if (delegation_claim_decode(take->value, &a, &claim) < 0)
        return NULL;
    return locks_on_claim(&kv->locks, layout_shard(take->key), &claim);
}

bool kv_conflict(const struct kv *kv, const struct msg_txn *t, struct txid *ret_by,
                 struct bytes *ret_key)
{
    const struct txn_record *by = locks_conflict(&kv->locks, t, ret_key);

    if (!by && delegation_is_take(t)) {
        by = lock_on_claim(kv, &t->writes[0]);
        if (by)
            *ret_key = t->writes[0].key;
    }
    if (by)
        *ret_by = by->id;
    return by != NULL;
}

/* --- sessions of several groups --------------------------------------------------------------- */

enum kv_command kv_session_set(const struct kv *kv, struct enc *body)
{
    struct arena CLEANUP(arena_finish) a = {0};
    const GArray *live = kv->sessions.live, *retained = kv->retained.all;
    struct msg_session_sets m = {
        .as_of = kv->index, .n_live = live->len, .n_retained = retained->len};

    m.live = arena_array(&a, m.n_live, sizeof(*m.live));
    for (unsigned i = 0; i < m.n_live; i++)
        m.live[i].client = g_array_index(live, struct session, i).client;
    if (m.n_retained == 0) {
        enc_session_set(
            body, &(struct msg_session_set){.as_of = m.as_of, .n_live = m.n_live, .live = m.live});
        return KV_CMD_SESSION_SET;
    }
    m.retained = arena_array(&a, m.n_retained, sizeof(*m.retained));
    for (unsigned i = 0; i < m.n_retained; i++)
        m.retained[i].client = g_array_index(retained, struct session_event, i).client;
    enc_session_sets(body, &m);
    return KV_CMD_SESSION_SETS;
}

uint64_t kv_sessions_as_of(const struct kv *kv)
{
    return kv->gid == 0 ? kv->index : kv->sessions_as_of;
}

size_t kv_fencing(const struct kv *kv, uint64_t *ret_newest)
{
    *ret_newest = 0;
    for (unsigned i = 0; i < kv->fencing->len; i++)
        *ret_newest = MAX(*ret_newest, g_array_index(kv->fencing, struct kv_fencing, i).index);
    return kv->fencing->len;
}

void kv_each_fencing(const struct kv *kv, void (*each)(void *arg, uint64_t client), void *arg)
{
    for (unsigned i = 0; i < kv->fencing->len; i++)
        each(arg, g_array_index(kv->fencing, struct kv_fencing, i).client);
}

/* --- watching --------------------------------------------------------------------------------- */

void kv_watch(struct kv *kv, struct bytes key)
{
    struct watch probe = {.key = key};
    struct watch *w = g_hash_table_lookup(kv->watches, &probe);

    if (!w) {
        w = g_new(struct watch, 1);
        *w = (struct watch){.key = bytes_of(g_memdup2(key.p, key.n), key.n)};
        g_hash_table_add(kv->watches, w);
    }
    w->count++;
}

void kv_unwatch(struct kv *kv, struct bytes key)
{
    struct watch probe = {.key = key};
    struct watch *w = g_hash_table_lookup(kv->watches, &probe);

    ASSERT(w);
    if (--w->count == 0)
        g_hash_table_remove(kv->watches, w);
}
