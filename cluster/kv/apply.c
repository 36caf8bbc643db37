/* SPDX-License-Identifier: Apache-2.0 */
/*
 * apply.c - one entry after another: decide, then put rows into the round; then the watchers and
 * the answers. A full round is written before its last entries are answered.
 */
#include "cluster/kv/apply.h"

#include "cluster/kv/nowait.h"
#include "cluster/kv/read_set.h"

/* With so much to say it is said, so that memory stays bounded. */
#define NOTICES_BYTES_MAX MIB(1)
/* Behind an entry that misses, so many are looked at, or until so many fetches are collected. */
#define LOOK_AHEAD_ENTRIES 256
#define LOOK_AHEAD_FETCHES 64
/* Small entries may write much: clones, sweeps, deletions under a mark. After so many bytes
 * kv_try_apply lets the node serve others. A row counts ROW_COST more than its size. */
#define WRITTEN_BYTES_MAX MIB(8)
#define ROW_COST          256

/* --- transactions ----------------------------------------------------------------------------- */

/* A request that is to be executed; `row` holds the client's results in shards[0] so far. */
static int execute(struct kv *kv, const struct kv_entry *e, const struct msg_txn *t,
                   const uint16_t *shards, unsigned n_shards, struct bytes row,
                   const struct kv_sink *sink)
{
    struct txn_run run = {
        .round = &kv->round,
        .arena = &kv->arena,
        .overlay = &kv->overlay,
        .delegations = &kv->delegations,
        .marks = kv->marks,
        .txn = t,
        .time = n_shards ? apply_time_peek(kv, e) : e->time_ns,
        .range = kv->range,
    };
    struct msg_txn_reply reply;
    struct kv_delegation taken;
    int err = delegation_write(t) ? apply_delegation_run(kv, &run, &reply, &taken)
                                  : kv_txn_run(&run, &reply);

    if (!err && reply.status == 0)
        err = apply_step_counters(kv, shards, n_shards, &reply);
    if (!err && reply.status == 0 && clone_write(t))
        clone_run(&kv->cow, clone_write(t), reply.versions[0].version, &kv->overlay, &reply);
    if (!err && reply.status == 0)
        err = apply_edit_overlay(kv, &reply);
    if (err)
        return err; /* nothing is changed up to here, so a miss can be tried again */
    if (n_shards)
        (void)apply_time(kv, e);
    enc_reset(&kv->reply);
    enc_txn_reply(&kv->reply, &reply);
    if (reply.status == 0) {
        apply_put_counters(kv, &reply);
        apply_put_overlay(kv, &reply, sink);
        if (delegation_write(t))
            apply_delegation_write(kv, t, reply.versions[0].version, &taken);
    }
    if (n_shards)
        apply_put_result(kv, t, shards[0], row);
    return apply_answer(kv, e, sink, MSG_txn_reply, enc_view(&kv->reply));
}

static int apply_txn(struct kv *kv, const struct kv_entry *e, struct bytes in,
                     const struct kv_sink *sink)
{
    uint16_t shards[VERSIONS_MAX + 1];
    struct bytes row = BYTES_NONE, body;
    struct msg_txn t;

    if (dec_txn(in, &kv->arena, &t) < 0)
        return apply_refuse(kv, e, sink, ERR_INVALID);
    int err = kv_check(kv, &t);
    if (err)
        return apply_refuse(kv, e, sink, -err);
    if (!kv_serves(kv, &t))
        return apply_refuse(kv, e, sink, ERR_WRONG_GROUP);
    unsigned n = txn_shards_written(&t, shards);
    if (n == 0)
        return kv_blocks(kv, &t) ? apply_refuse(kv, e, sink, ERR_BUSY)
                                 : execute(kv, e, &t, shards, 0, row, sink);
    err = apply_session_judge(kv, t.client);
    if (err)
        return apply_refuse(kv, e, sink, -err);
    err = results_get(&kv->results, shards[0], t.client, &kv->arena, &row);
    if (err)
        return err;
    switch (result_find(row, t.seq, t.acked_below, &body)) {
    case RESULT_NEW:
        if (!delegation_write(&t) && kv_blocks(kv, &t))
            return apply_refuse(kv, e, sink, ERR_BUSY);
        return execute(kv, e, &t, shards, n, row, sink);
    case RESULT_KEPT:
        return apply_answer_kept(kv, e, sink, body);
    case RESULT_STALE:
        return apply_refuse(kv, e, sink, ERR_STALE);
    case RESULT_FULL:
        return apply_refuse(kv, e, sink, ERR_BUSY);
    }
    return -ERR_CORRUPT;
}

/* --- checks ----------------------------------------------------------------------------------- */

/* The store has to have all rows for a view of it to show this state. */
static int apply_check(struct kv *kv, const struct kv_entry *e, const struct kv_sink *sink)
{
    struct msg_check_started reply = {.index = e->index};

    apply_done(kv, e);
    int err = round_write(&kv->round);
    if (err)
        return err;
    if (sink && sink->check)
        sink->check(sink->ctx, e->index);
    enc_reset(&kv->reply);
    enc_check_started(&kv->reply, &reply);
    apply_tell_reply(kv, e, sink, MSG_check_started, enc_view(&kv->reply));
    return 0;
}

static int apply_moment(struct kv *kv, const struct kv_entry *e, struct bytes in,
                        const struct kv_sink *sink)
{
    struct msg_moment_entry m;
    int verdict = dec_moment_entry(in, &kv->arena, &m);

    apply_status(kv, e, sink, verdict < 0 ? -ERR_INVALID : 0);
    if (verdict < 0 || !sink || !sink->moment)
        return 0;
    int err = round_write(&kv->round);
    if (!err)
        sink->moment(sink->ctx, &m);
    return err;
}

static int apply_scrub(struct kv *kv, const struct kv_entry *e, struct bytes in UNUSED,
                       const struct kv_sink *sink)
{
    apply_status(kv, e, sink, 0);
    if (!sink || !sink->scrub)
        return 0;
    int err = round_write(&kv->round);
    if (!err)
        sink->scrub(sink->ctx, e);
    return err;
}

/* --- nodes and groups ------------------------------------------------------------------------- */

/* Not understood here: the consensus core does. It is kept in the batch that says that it was
 * applied, so that a start and a snapshot find the one that belongs to the state. */
static void apply_conf(struct kv *kv, const struct kv_entry *e)
{
    enc_reset(&kv->conf);
    enc_u64(&kv->conf, e->index);
    enc_raw(&kv->conf, e->data.p, e->data.n);
    round_put(&kv->round, layout_conf_key(&kv->arena), enc_view(&kv->conf));
    enc_reset(&kv->conf);
    enc_raw(&kv->conf, e->data.p, e->data.n);
    kv->conf_index = e->index;
    apply_done(kv, e);
}

static void put_home(struct kv *kv, struct kv_group *g, uint64_t index)
{
    g->home_index = index;
    apply_format(kv, LAYOUT_FORMAT_GROUPS);
    round_put(&kv->round, layout_home_key(&kv->arena, g->gid), home_value(&kv->arena, g));
    groups_set_home(&kv->groups, g);
}

/* Those of groups that could not move before a node was removed (node/member/replicas.h). */
static void leave_homes(struct kv *kv, uint64_t index)
{
    for (guint i = 0; i < kv->groups.all->len; i++) {
        struct kv_group g = g_array_index(kv->groups.all, struct kv_group, i);
        if (groups_leave_removed(&kv->nodes, &g))
            put_home(kv, &g, index);
    }
}

typedef int judge_fn(const struct nodes *s, uint32_t id, unsigned state, struct bytes address);

/* Its outcome is not kept: a repeated request is answered with how it stands. */
static int apply_node(struct kv *kv, const struct kv_entry *e, struct bytes in, judge_fn *judge,
                      const struct kv_sink *sink)
{
    struct msg_node_record m;
    int verdict = dec_node_record(in, &kv->arena, &m) < 0
                      ? -ERR_INVALID
                      : judge(&kv->nodes, m.node, m.state, m.address);

    if (verdict > 0) {
        enum node_state state = (enum node_state)m.state;

        round_put(&kv->round, layout_node_key(&kv->arena, m.node),
                  node_value(&kv->arena, state, e->index, m.address));
        nodes_set(&kv->nodes, m.node, state, e->index, m.address);
        if (state == NODE_REMOVED)
            leave_homes(kv, e->index);
    }
    return apply_status(kv, e, sink, verdict);
}

static int apply_group(struct kv *kv, const struct kv_entry *e, struct bytes in,
                       const struct kv_sink *sink)
{
    struct msg_group_create m;
    struct kv_group g;
    int verdict = dec_group_create(in, &kv->arena, &m) < 0
                      ? -ERR_INVALID
                      : groups_judge(&kv->groups, &kv->nodes, &m, kv_groups_max(kv), &g);

    if (verdict > 0) {
        g.index = e->index;
        round_put(&kv->round, layout_group_key(&kv->arena, g.gid), group_value(&kv->arena, &g));
        groups_set(&kv->groups, &g);
    }
    return apply_status(kv, e, sink, verdict);
}

static int apply_home_row(struct kv *kv, const struct kv_entry *e, struct bytes in, bool held,
                          const struct kv_sink *sink)
{
    struct msg_group_home m;
    struct kv_group g;
    int verdict = kv->gid != 0 || dec_group_home(in, &kv->arena, &m) < 0
                      ? -ERR_INVALID
                      : groups_judge_home(&kv->groups, &kv->nodes, &m, held, &g);

    if (verdict > 0)
        put_home(kv, &g, e->index);
    return apply_status(kv, e, sink, verdict);
}

static int apply_home(struct kv *kv, const struct kv_entry *e, struct bytes in,
                      const struct kv_sink *sink)
{
    return apply_home_row(kv, e, in, false, sink);
}

static int apply_held(struct kv *kv, const struct kv_entry *e, struct bytes in,
                      const struct kv_sink *sink)
{
    return apply_home_row(kv, e, in, true, sink);
}

/* --- configurations of shards ----------------------------------------------------------------- */

static int apply_config(struct kv *kv, const struct kv_entry *e, struct bytes in,
                        const struct kv_sink *sink)
{
    struct config *next = arena_alloc(&kv->arena, sizeof(*next));
    struct msg_config_change m;

    if (kv->gid != 0 || dec_config_change(in, &kv->arena, &m) < 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    int err = kv_config_check(kv, &m, next);
    if (!err && m.op == CONFIG_RECALL)
        configs_recall(kv->configs, &m, &kv->round, &kv->arena);
    else if (!err)
        configs_put(kv->configs, next, &kv->round, &kv->arena);
    return apply_status(kv, e, sink, err);
}

static int judge_assign(const struct kv *kv, const struct msg_config_assign *m, struct config *ret)
{
    if (m->num != kv_config(kv)->num)
        return -ERR_CONFIG_NUM;
    for (uint32_t i = 0; i < m->n_joins; i++) {
        if (m->joins[i].gid != 0 && !kv_group(kv, m->joins[i].gid))
            return -ERR_NOT_FOUND;
    }
    return kv_config_pending(kv) ? -ERR_MOVING : config_assign(kv_config(kv), m, ret);
}

static int apply_assign(struct kv *kv, const struct kv_entry *e, struct bytes in,
                        const struct kv_sink *sink)
{
    struct config *next = arena_alloc(&kv->arena, sizeof(*next));
    struct msg_config_assign m;

    if (kv->gid != 0 || dec_config_assign(in, &kv->arena, &m) < 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    int err = judge_assign(kv, &m, next);
    if (!err)
        configs_put(kv->configs, next, &kv->round, &kv->arena);
    return apply_status(kv, e, sink, err);
}

static int apply_moved_or_kept(struct kv *kv, const struct kv_entry *e, struct bytes in, bool kept,
                               const struct kv_sink *sink)
{
    struct msg_config_moved m;

    if (kv->gid != 0 || dec_config_moved(in, &kv->arena, &m) < 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    return apply_status(kv, e, sink, configs_moved(kv->configs, &m, kept, &kv->round, &kv->arena));
}

static int apply_moved(struct kv *kv, const struct kv_entry *e, struct bytes in,
                       const struct kv_sink *sink)
{
    return apply_moved_or_kept(kv, e, in, false, sink);
}

static int apply_kept(struct kv *kv, const struct kv_entry *e, struct bytes in,
                      const struct kv_sink *sink)
{
    return apply_moved_or_kept(kv, e, in, true, sink);
}

static int apply_met(struct kv *kv, const struct kv_entry *e, struct bytes in,
                     const struct kv_sink *sink)
{
    struct msg_node_met m;
    int verdict = dec_node_met(in, &kv->arena, &m) < 0 ? -ERR_INVALID
                                                       : met_judge(&kv->met, m.node, m.incarnation);

    if (verdict > 0) {
        const struct kv_met met = {m.node, m.incarnation, e->index};

        round_put(&kv->round, layout_met_key(&kv->arena, met.id), met_value(&kv->arena, &met));
        met_set(&kv->met, &met);
    }
    return apply_status(kv, e, sink, verdict);
}

static void unlist_cert(struct kv *kv, uint64_t key)
{
    if (certs_remove(&kv->certs, key))
        round_delete(&kv->round, layout_cert_key(&kv->arena, key));
}

static int apply_certs(struct kv *kv, const struct kv_entry *e, struct bytes in,
                       const struct kv_sink *sink)
{
    struct msg_cert_register m;
    int status = 0;
    if (kv->gid != 0 || dec_cert_register(in, &kv->arena, &m) < 0)
        return apply_status(kv, e, sink, -ERR_INVALID);

    for (uint32_t i = 0; i < m.n_certs; i++) {
        const struct client_cert *c = &m.certs[i];
        if (c->role == ROLE_NONE || revoked_has(&kv->revoked, c->key)) {
            unlist_cert(kv, c->key);
            continue;
        }
        const int verdict = certs_judge(&kv->certs, c);
        if (verdict < 0)
            status = verdict;
        if (verdict > 0) {
            round_put(&kv->round, layout_cert_key(&kv->arena, c->key), cert_value(&kv->arena, *c));
            certs_set(&kv->certs, c);
        }
    }
    return apply_status(kv, e, sink, status);
}

static int apply_revoke(struct kv *kv, const struct kv_entry *e, struct bytes in,
                        const struct kv_sink *sink)
{
    struct msg_cert_revoke m;
    int verdict =
        dec_cert_revoke(in, &kv->arena, &m) < 0 ? -ERR_INVALID : revoked_judge(&kv->revoked, m.key);

    if (verdict > 0) {
        round_put(&kv->round, layout_revoked_key(&kv->arena, m.key),
                  revoked_value(&kv->arena, e->index, m.name));
        revoked_add(&kv->revoked, m.key, e->index);
        unlist_cert(kv, m.key);
    }
    return apply_status(kv, e, sink, verdict);
}

void apply_put_record(struct kv *kv, const struct kv_entry *e, struct bytes name,
                      struct bytes value)
{
    const struct kv_record record = {.name = name, .index = e->index, .value = value};
    struct bytes key = layout_record_key(&kv->arena, name);

    if (value.n > 0)
        round_put(&kv->round, key, record_value(&kv->arena, &record));
    else
        round_delete(&kv->round, key);
    records_set(&kv->records, &record);
}

static int apply_record(struct kv *kv, const struct kv_entry *e, struct bytes in,
                        const struct kv_sink *sink)
{
    struct msg_record_set m;
    if (kv->gid != 0 || dec_record_set(in, &kv->arena, &m) < 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    int verdict = records_judge(&kv->records, &m);

    if (verdict > 0)
        apply_put_record(kv, e, m.name, m.value);
    return apply_status(kv, e, sink, verdict);
}

/* --- entries ---------------------------------------------------------------------------------- */

/* Commands whose rows older programs do not know. */
static apply_fn *const of_format_2[] = {
    [KV_CMD_PREPARE] = apply_prepare,
    [KV_CMD_DECIDE] = apply_decide,
    [KV_CMD_OUTCOME] = apply_outcome,
    [KV_CMD_FORGET] = apply_forget,
    [KV_CMD_MOVE_BEGIN] = apply_move_begin,
    [KV_CMD_MOVE_CLOSE] = apply_move_close,
    [KV_CMD_MOVE_FREEZE] = apply_move_freeze,
    [KV_CMD_MOVE_DELETE] = apply_move_delete,
    [KV_CMD_MOVE_STAGE] = apply_move_stage,
    [KV_CMD_MOVE_INSTALL] = apply_move_install,
    [KV_CMD_MOVE_KEEP] = apply_move_keep,
    [KV_CMD_MOVE_DROP] = apply_move_drop,
    [KV_CMD_SESSION_SET] = apply_session_set,
    [KV_CMD_SESSION_SETS] = apply_session_set,
    [KV_CMD_SESSIONS_FENCED] = apply_sessions_fenced,
    [KV_CMD_HOME] = apply_home,
    [KV_CMD_HELD] = apply_held,
    [KV_CMD_CONFIG] = apply_config,
    [KV_CMD_ASSIGN] = apply_assign,
    [KV_CMD_MOVED] = apply_moved,
    [KV_CMD_SESSION_SILENT] = apply_session_silent,
    [KV_CMD_KEPT] = apply_kept,
    [KV_CMD_MOMENT] = apply_moment,
    [KV_CMD_SCRUB] = apply_scrub,
    [KV_CMD_SCRUB_REPAIR] = apply_scrub,
    [KV_CMD_BODIES] = apply_bodies,
    [KV_CMD_PAGES] = apply_pages,
    [KV_CMD_ABANDON] = apply_abandon,
    [KV_CMD_MARK] = apply_mark,
    [KV_CMD_MARK_DROP] = apply_mark_drop,
};

static int apply_of_format_2(struct kv *kv, const struct kv_entry *e, struct bytes body,
                             const struct kv_sink *sink)
{
    unsigned command = e->data.p[0];

    if (command >= ARRAY_LEN(of_format_2) || !of_format_2[command])
        return apply_refuse(kv, e, sink, ERR_INVALID);
    apply_format(kv, LAYOUT_FORMAT_GROUPS);
    return of_format_2[command](kv, e, body, sink);
}

static int apply_one(struct kv *kv, const struct kv_entry *e, const struct kv_sink *sink)
{
    ASSERT(e->index == kv->index + 1);
    arena_reset(&kv->arena);
    overlay_reset(&kv->overlay);
    cow_reset(&kv->cow);
    if (e->conf) {
        apply_conf(kv, e);
        return 0;
    }
    if (e->data.n == 0) {
        apply_done(kv, e);
        return 0;
    }
    struct bytes body = bytes_of(e->data.p + 1, e->data.n - 1);
    switch (e->data.p[0]) {
    case KV_CMD_TXN:
        return apply_txn(kv, e, body, sink);
    case KV_CMD_SESSION_OPEN:
        return apply_session_open(kv, e, body, sink);
    case KV_CMD_SESSION_CLOSE:
    case KV_CMD_SESSION_TIME_OUT:
        return apply_session_close(kv, e, body, sink);
    case KV_CMD_EVICTION:
        return apply_eviction(kv, e, body, sink);
    case KV_CMD_SESSION_RELEASE: /* leaves rows as older programs know them */
        return apply_session_release(kv, e, body, sink);
    case KV_CMD_CHECK:
        return body.n ? apply_refuse(kv, e, sink, ERR_INVALID) : apply_check(kv, e, sink);
    case KV_CMD_NODE:
        return apply_node(kv, e, body, nodes_judge, sink);
    case KV_CMD_MEMBER:
        return apply_node(kv, e, body, nodes_judge_member, sink);
    case KV_CMD_GROUP:
        return apply_group(kv, e, body, sink);
    case KV_CMD_MET:
        return apply_met(kv, e, body, sink);
    case KV_CMD_REVOKE:
        return apply_revoke(kv, e, body, sink);
    case KV_CMD_CERTS:
        return apply_certs(kv, e, body, sink);
    case KV_CMD_RECORD:
        return apply_record(kv, e, body, sink);
    case KV_CMD_SNAPSHOT:
        return apply_snapshot(kv, e, body, sink);
    case KV_CMD_LEVEL:
        return apply_level(kv, e, body, sink);
    case KV_CMD_CLOCK:
        return apply_clock(kv, e, body, sink);
    case KV_CMD_LISTENER:
        return apply_listener(kv, e, body, sink);
    case KV_CMD_DELEGATION_REVOKE:
        return apply_delegation_revoke(kv, e, body, sink);
    case KV_CMD_LOSS_REPORT:
        return apply_loss_report(kv, e, body, sink);
    case KV_CMD_SWEEP:
        return apply_sweep(kv, e, body, sink);
    }
    return apply_of_format_2(kv, e, body, sink);
}

static unsigned command_of(const struct kv_entry *e)
{
    return !e->conf && e->data.n > 0 ? e->data.p[0] : 0;
}

/* What these change before their last read, a second attempt would change in the same way. */
static bool can_await_repair(const struct kv_entry *e)
{
    const unsigned c = command_of(e);

    return c == KV_CMD_TXN || c == KV_CMD_SWEEP || c == KV_CMD_PREPARE || c == KV_CMD_DECIDE ||
           c == KV_CMD_OUTCOME;
}

/* Prepared parts are left out: each large write across groups has one, for a moment. */
static void tell_input(struct round *r, struct bytes key, struct bytes row)
{
    const struct kv *kv = container_of(r, struct kv, round);

    if (layout_shard(key) != GROUP_SHARD)
        kv->sink->input(kv->sink->ctx, kv->index, key, row);
}

static int apply_and_tell_inputs(struct kv *kv, const struct kv_entry *e,
                                 const struct kv_sink *sink)
{
    kv->sink = sink;
    kv->round.on_large_row = sink && sink->input && can_await_repair(e) ? tell_input : NULL;
    int err = apply_one(kv, e, sink);
    kv->round.on_large_row = NULL;
    return err;
}

/* A transaction or a sweep reads all that it needs before it changes anything, so it is simply
 * tried. Other commands cannot be stopped halfway: what they will read is looked up first. */
static int apply_if_cached(struct kv *kv, struct prefetch *p, const struct kv_entry *e,
                           const struct kv_sink *sink)
{
    unsigned command = command_of(e);
    bool reads_first = command == KV_CMD_TXN || command == KV_CMD_SWEEP;

    round_try_begin(&kv->round, p);
    int err = reads_first ? apply_and_tell_inputs(kv, e, sink) : STORE_MISS;
    if (err == STORE_MISS) {
        read_set_of_entry(kv, e);
        if (round_try_may_wait(&kv->round))
            err = apply_and_tell_inputs(kv, e, sink);
    }
    round_try_end(&kv->round);
    return err;
}

/* entries[at] has missed. The disk shall work for those behind it at the same time. */
static void look_ahead(struct kv *kv, struct prefetch *p, const struct kv_entry *entries, size_t n,
                       size_t at)
{
    size_t end = MIN(n, at + LOOK_AHEAD_ENTRIES);

    round_try_begin(&kv->round, p);
    for (size_t i = at + 1; i < end && p->n_pending < LOOK_AHEAD_FETCHES; i++)
        read_set_of_entry(kv, &entries[i]);
    round_try_end(&kv->round);
    if (at > 0) /* not for the same entry again: it would never have all that it needs */
        prefetch_drop_finished(p);
}

int kv_apply(struct kv *kv, const struct kv_entry *entries, size_t n, const struct kv_sink *sink)
{
    return kv_try_apply(kv, NULL, entries, n, sink);
}

int kv_try_apply(struct kv *kv, struct prefetch *p, const struct kv_entry *entries, size_t n,
                 const struct kv_sink *sink)
{
    size_t written = 0;

    for (size_t i = 0; i < n && !kv->broken; i++) {
        if (p && written >= WRITTEN_BYTES_MAX) {
            prefetch_drop_finished(p);
            apply_tell_all(kv, sink);
            return STORE_MISS;
        }
        struct kv_entry e = entries[i];
        kv->entry_time = e.time_ns;
        e.time_ns = date_of(kv, e.time_ns);
        int err = p ? apply_if_cached(kv, p, &e, sink) : apply_one(kv, &e, sink);
        if (err == STORE_MISS) {
            look_ahead(kv, p, entries, n, i);
            apply_tell_all(kv, sink);
            return err;
        }
        if (p && store_is_value_damage(err) && can_await_repair(&e)) {
            prefetch_clear(p);
            apply_tell_all(kv, sink);
            return STORE_DAMAGED;
        }
        kv->broken = store_is_value_damage(err) ? -ERR_CORRUPT : err;
        if (!kv->broken && round_full(&kv->round)) {
            written += kv->round.bytes + (size_t)kv->round.rows.slots->len * ROW_COST;
            kv->broken = round_write(&kv->round);
        }
        if (!kv->broken && (i + 1 == n || kv->notices_bytes >= NOTICES_BYTES_MAX))
            apply_tell_all(kv, sink);
    }
    return kv->broken;
}
