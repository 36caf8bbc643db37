/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/read_set.h"

#include "cluster/kv/apply.h"
#include "cluster/kv/scan.h"
#include "cluster/kv/snapshot/history.h"
#include "cluster/kv/retained.h"
#include "cluster/kv/session_set.h"

/* Keeps the first error for read_set_verify. Other callers ignore errors, which the real read will
 * meet. */
static int note(struct kv *kv, int err)
{
    if (!kv->forecast_err && err != -ERR_NOT_FOUND)
        kv->forecast_err = err;
    return err;
}

/* Values get an arena each, for they may be large. */
static void want_row(struct kv *kv, struct bytes key)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes value;

    note(kv, round_get(&kv->round, key, &a, &value));
}

static void want_result(struct kv *kv, unsigned shard, uint64_t client)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes row;

    if (shard_served(kv_shard(kv, shard)))
        note(kv, results_get(&kv->results, shard, client, &a, &row));
}

static void want_counter(struct kv *kv, struct arena *a, unsigned shard)
{
    if (kv->counters[shard].value == COUNTER_UNKNOWN)
        want_row(kv, layout_counter_key(a, shard));
}

static void want_range(struct kv *kv, const struct fetch_range *range)
{
    note(kv, prefetch_range(kv->round.prefetch, &kv->round.source, range));
}

/* --- transactions ----------------------------------------------------------------------------- */

/* A DECIDE has the keys of other groups, too. */
static bool is_here(const struct kv *kv, struct bytes key)
{
    return shard_served(kv_shard(kv, layout_shard(key)));
}

/* Prefetches the key's row and, once the row is cached, the part of its body that `read` asks for.
 * `counter` is that of a mark, or HISTORY_NOW. */
static void want_read(struct kv *kv, struct bytes key, uint64_t counter, const struct kv_read *read)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes part;
    struct value v;

    if (is_here(kv, key) &&
        note(kv, history_get(&kv->round, layout_data_key(&a, key), counter, &a, &v)) == 0 && read)
        note(kv,
             history_part(&kv->round, layout_shard(key), &v, txn_part_read(read, &v), &a, &part));
}

static void want_key(struct kv *kv, struct bytes key, uint64_t counter, bool body)
{
    want_read(kv, key, counter, body ? &(struct kv_read){0} : NULL);
}

static void want_keys(struct kv *kv, struct arena *a, struct bytes lo, struct bytes hi,
                      struct fetch_range range)
{
    layout_data_range(a, lo, hi, &range.lo, &range.hi);
    if (is_here(kv, lo))
        want_range(kv, &range);
}

static struct fetch_range names(size_t rows)
{
    return (struct fetch_range){.names = true, .rows = rows, .bytes = SIZE_MAX};
}

/* A scan looks at one row more than it returns. */
static struct fetch_range range_of_scan(const struct kv_read *scan)
{
    return (struct fetch_range){
        .names = scan->off == KV_SCAN_KEYS,
        .rows = (scan->len ? MIN(scan->len, SCAN_ENTRIES_MAX) : SCAN_ENTRIES_MAX) + 1,
        .bytes = scan->off == KV_SCAN_ALL ? SCAN_BYTES_MAX : SIZE_MAX,
    };
}

static void want_keys_at(struct kv *kv, struct arena *a, struct bytes lo, struct bytes hi,
                         size_t rows, uint64_t counter)
{
    struct fetch_range range = {.rows = rows, .bytes = HISTORY_BYTES_MAX};

    if (counter != HISTORY_NOW)
        range.rows += HISTORY_PASSED_MAX;
    layout_data_range(a, lo, hi, &range.lo, &range.hi);
    want_range(kv, &range);
    range.lo = layout_history_key(a, range.lo);
    range.hi = layout_history_key(a, range.hi);
    if (counter != HISTORY_NOW)
        want_range(kv, &range);
}

void read_set_at_mark(struct kv *kv, uint64_t snapshot, const struct msg_txn *t)
{
    struct arena CLEANUP(arena_finish) a = {0};

    for (uint32_t i = 0; i < t->n_compares; i++) {
        const struct kv_compare *c = &t->compares[i];
        uint64_t counter = kv_mark(kv, layout_shard(c->key), snapshot)->counter;

        if (c->op == KV_EMPTY_RANGE)
            want_keys_at(kv, &a, c->key, c->hi, 1, counter);
        else
            want_key(kv, c->key, counter, c->op == KV_BYTES);
    }
    for (uint32_t i = 0; i < t->n_reads; i++) {
        const struct kv_read *r = &t->reads[i];
        uint64_t counter = kv_mark(kv, layout_shard(r->key), snapshot)->counter;

        if (r->op == KV_GET)
            want_read(kv, r->key, counter, r);
        else
            want_keys_at(kv, &a, r->key, r->hi, range_of_scan(r).rows, counter);
    }
}

static bool edits_body(const struct kv *kv, const struct kv_write *w)
{
    return kv->round.has_pages && (w->op == KV_WRITE || w->op == KV_TRUNCATE);
}

/* The key's slot after the write, as far as that decides what cow_write reads. */
static struct overlay_slot slot_after(struct kv *kv, const struct kv_write *w, struct arena *a)
{
    const struct overlay_slot gone = {.key = layout_data_key(a, w->key)};
    struct value v;

    if (!edits_body(kv, w) || history_get(&kv->round, gone.key, HISTORY_NOW, a, &v) < 0 || !v.apart)
        return gone;
    struct overlay_slot slot = {.key = gone.key, .data = v.data, .exists = true, .apart = true};
    if (txn_covers(w, &slot))
        return gone;
    txn_edit(&slot, w, a);
    return slot;
}

/* What retiring the old values of a write reads: a dry run of cow_write finds that out. */
static void want_old_values(struct kv *kv, struct arena *bounds, const struct kv_write *w)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct cow e CLEANUP(cow_finish);
    const struct shard_marks *marks = &kv->marks[layout_shard(w->key)];
    struct bytes lo, hi, key, row;
    const bool clones = w->op == KV_CLONE;
    size_t kept = 0;

    cow_init(&e, &kv->round, kv->marks, &a);
    if (w->op != KV_DELETE_RANGE && !clones) {
        struct overlay_slot slot = slot_after(kv, w, &a);

        cow_write(&e, &slot, HISTORY_NOW);
        note(kv, e.err);
        return;
    }
    layout_data_range(bounds, w->key, w->hi, &lo, &hi);
    if (bytes_cmp(lo, hi) >= 0)
        return;
    struct round_iter *it = round_names_open(&kv->round, lo, hi);
    for (uint64_t n = 0; n < (clones ? CLONE_KEYS_MAX : w->arg) && round_iter_next(it, &key, &row);
         n++) {
        struct overlay_slot slot = {.key = key};

        kept += txn_kept_bytes(marks, row);
        if (kept > (clones ? CLONE_BYTES_MAX + VALUE_MAX : TXN_KEPT_MAX))
            break;
        txn_note_old(&slot, marks, row, &a);
        cow_write(&e, &slot, HISTORY_NOW);
        note(kv, e.err);
        cow_reset(&e);
        arena_reset(&a);
    }
    note(kv, round_iter_close(it));
}

/* The ranges. The attempt itself then collects the reference counts and history rows. */
static void want_clone(struct kv *kv, struct arena *a, const struct kv_write *w)
{
    const struct kv_mark *mark = kv_mark(kv, layout_shard(w->key), w->arg);
    struct clone_source source;

    clone_source(w, &source);
    want_keys_at(kv, a, source.lo, source.hi, CLONE_KEYS_MAX + 1,
                 mark ? mark->counter : HISTORY_NOW);
    want_keys(kv, a, w->key, w->hi, names(CLONE_KEYS_MAX + 1));
}

static void want_write(struct kv *kv, struct arena *a, const struct kv_write *w)
{
    unsigned shard = layout_shard(w->key);

    if (w->op == KV_CLONE)
        want_clone(kv, a, w);
    else if (w->op == KV_DELETE_RANGE)
        want_keys(kv, a, w->key, w->hi, names(w->arg + 1));
    else if (w->op != KV_PUT && w->op != KV_DELETE && !delegation_is_op(w->op))
        want_key(kv, w->key, HISTORY_NOW, !edits_body(kv, w));
    if (kv->marks[shard].bodies && w->op != KV_CLONE && !delegation_is_op(w->op))
        want_old_values(kv, a, w);
    want_counter(kv, a, shard);
}

void read_set_of_txn(struct kv *kv, const struct msg_txn *t)
{
    struct arena CLEANUP(arena_finish) a = {0};

    for (uint32_t i = 0; i < t->n_compares; i++) {
        const struct kv_compare *c = &t->compares[i];

        if (c->op == KV_EMPTY_RANGE)
            want_keys(kv, &a, c->key, c->hi, names(1));
        else if (c->op != KV_DELEGATED)
            want_key(kv, c->key, HISTORY_NOW, c->op == KV_BYTES);
    }
    for (uint32_t i = 0; i < t->n_reads; i++) {
        const struct kv_read *r = &t->reads[i];

        if (r->op == KV_GET)
            want_read(kv, r->key, HISTORY_NOW, r);
        else
            want_keys(kv, &a, r->key, r->hi, range_of_scan(r));
    }
    for (uint32_t i = 0; i < t->n_writes; i++) {
        if (is_here(kv, t->writes[i].key))
            want_write(kv, &a, &t->writes[i]);
    }
}

int read_set_verify(struct kv *kv, const struct msg_txn *t)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct txn_run run = {
        .round = &kv->round, .arena = &a, .marks = kv->marks, .reply_left = RESULT_BYTES_MAX};
    uint16_t shards[VERSIONS_MAX + 1];

    kv->forecast_err = 0;
    read_set_of_txn(kv, t);
    if (txn_shards_written(t, shards) > 0)
        want_result(kv, shards[0], t->client);
    if (clone_write(t) && is_here(kv, clone_write(t)->key))
        want_old_values(kv, &a, clone_write(t));
    for (uint32_t i = 0; i < t->n_reads; i++) {
        if (t->reads[i].op != KV_GET && is_here(kv, t->reads[i].key))
            note(kv, scan_run(&run, &t->reads[i], &(struct kv_result){0}));
    }
    return kv->forecast_err;
}

static bool may_be_body(const struct kv *kv, struct bytes key)
{
    const uint8_t head[] = {key.p[0], key.p[1], TABLE_DATA, key.n > 2 ? key.p[2] : 0};

    return tag_set_has(&kv->marks[layout_shard(key)].tags, bytes_of(head, sizeof(head)));
}

bool read_set_may_have_body(const struct kv *kv, const struct msg_txn *t)
{
    bool may = false;

    for (uint32_t i = 0; i < t->n_compares; i++)
        may |= t->compares[i].op == KV_BYTES && may_be_body(kv, t->compares[i].key);
    for (uint32_t i = 0; i < t->n_reads; i++) {
        const struct kv_read *r = &t->reads[i];

        may |=
            r->op == KV_GET ? may_be_body(kv, r->key) : r->op != KV_SCAN || r->off == KV_SCAN_ALL;
    }
    for (uint32_t i = 0; i < t->n_writes; i++) {
        const unsigned op = t->writes[i].op;

        may |= (op == KV_ADD64 || op == KV_MAX64 || op == KV_TIME64) &&
               may_be_body(kv, t->writes[i].key);
    }
    return may;
}

/* `whole`: the request itself, whose kept result is looked for; else a part of it. */
static void want_encoded(struct kv *kv, struct arena *a, struct bytes in, bool whole)
{
    uint16_t shards[VERSIONS_MAX + 1];
    struct msg_txn t;

    if (dec_txn(in, a, &t) < 0 || kv_check(kv, &t) < 0)
        return;
    if (whole && txn_shards_written(&t, shards) > 0)
        want_result(kv, shards[0], t.client);
    read_set_of_txn(kv, &t);
}

/* The stored part, and once that is there the writes in it. */
static void want_prepared(struct kv *kv, struct arena *a, const struct txid *id, bool commit)
{
    const struct txn_record *t = prepared_find(&kv->prepared, id);
    struct msg_txn part;
    struct bytes vote;

    if (!t || t->fate != FATE_PREPARED ||
        prepared_get(&kv->prepared, id, &kv->round, a, &vote, &part) < 0 || !commit)
        return;
    part.n_compares = part.n_reads = 0;
    read_set_of_txn(kv, &part);
}

static void want_prepare(struct kv *kv, struct arena *a, struct bytes in)
{
    struct msg_prepare m;

    if (dec_prepare(in, a, &m) < 0)
        return;
    want_prepared(kv, a, &(struct txid){m.gid, m.term, m.n}, false);
    want_encoded(kv, a, m.part, false);
}

static void want_decide(struct kv *kv, struct arena *a, struct bytes in)
{
    struct msg_decide m;

    if (dec_decide(in, a, &m) == 0)
        want_encoded(kv, a, m.txn, true);
}

static void want_outcome(struct kv *kv, struct arena *a, struct bytes in)
{
    struct msg_outcome m;

    if (dec_outcome(in, a, &m) == 0)
        want_prepared(kv, a, &(struct txid){m.gid, m.term, m.n}, m.commit);
}

/* --- sessions --------------------------------------------------------------------------------- */

/* Prefetches the traces of the clients `first` to `last`. */
static void want_traces(struct kv *kv, struct arena *a, uint64_t first, uint64_t last)
{
    struct fetch_range range = {.rows = SIZE_MAX, .bytes = SIZE_MAX};
    struct bytes unused;

    layout_trace_range(a, first, &range.lo, &unused);
    layout_trace_range(a, last, &unused, &range.hi);
    want_range(kv, &range);
}

static void want_session_close(struct kv *kv, struct arena *a, struct bytes in)
{
    struct msg_session_close m;

    if (dec_session_close(in, a, &m) < 0)
        return;
    if (kv_has_session(kv, m.client) || kv_retains(kv, m.client))
        want_traces(kv, a, m.client, m.client);
    if (kv->retained.all->len == RETAINED_MAX) {
        const uint64_t oldest = session_events_oldest(&kv->retained);

        want_traces(kv, a, oldest, oldest);
    }
}

static void want_eviction(struct kv *kv, struct arena *a, struct bytes in)
{
    struct msg_eviction m;

    if (dec_eviction(in, a, &m) == 0 && m.op == EVICTION_RECORD)
        want_traces(kv, a, m.client, m.client);
}

/* The traces, and once they are there the results that they name. */
static void want_session_release(struct kv *kv, struct arena *a, struct bytes in)
{
    struct msg_session_release m;
    struct bytes lo, hi, key, value;
    unsigned shard;

    if (dec_session_release(in, a, &m) < 0 || !kv_has_session(kv, m.client))
        return;
    want_traces(kv, a, m.client, m.client);
    layout_trace_range(a, m.client, &lo, &hi);
    struct round_iter *it = round_iter_open(&kv->round, lo, hi);
    while (round_iter_next(it, &key, &value) && layout_trace_shard(key, &shard) == 0)
        want_result(kv, shard, m.client);
    (void)!round_iter_close(it);
}

static void want_ended_sessions(struct kv *kv, struct arena *a, enum kv_command cmd,
                                struct bytes in)
{
    struct msg_session_sets m;

    if (session_set_decode(cmd, in, a, &m) < 0 || m.as_of <= kv->sessions_as_of)
        return;
    want_traces(kv, a, kv->sessions_as_of + 1, m.as_of);
    for (unsigned i = 0; i < kv->sessions.live->len; i++) {
        uint64_t client = g_array_index(kv->sessions.live, struct session, i).client;

        if (!session_set_is_live(&m, client))
            want_traces(kv, a, client, client);
    }
    for (unsigned i = 0; i < kv->retained.all->len; i++) {
        uint64_t client = g_array_index(kv->retained.all, struct session_event, i).client;

        if (!session_set_retains(&m, client))
            want_traces(kv, a, client, client);
    }
}

static void want_session_set(struct kv *kv, struct arena *a, struct bytes in)
{
    want_ended_sessions(kv, a, KV_CMD_SESSION_SET, in);
}

static void want_session_sets(struct kv *kv, struct arena *a, struct bytes in)
{
    want_ended_sessions(kv, a, KV_CMD_SESSION_SETS, in);
}

/* --- shards that move ------------------------------------------------------------------------- */

static void want_move_delete(struct kv *kv, struct arena *a, struct bytes in)
{
    struct fetch_range range = {.names = true, .rows = DELETE_ROWS, .bytes = DELETE_BYTES};
    struct msg_shard_move m;

    if (dec_shard_move(in, a, &m) < 0 || m.shard >= kv->shards)
        return;
    const struct kv_shard *s = kv_shard(kv, m.shard);
    range.lo = layout_row_key(a, m.shard, s->state == SHARD_DELETING ? s->cursor : BYTES_NONE);
    layout_shard_bounds(a, m.shard + 1u, 0, &range.hi);
    want_range(kv, &range);
}

static void want_move_stage(struct kv *kv, struct arena *a, struct bytes in)
{
    struct msg_shard_stage m;

    if (dec_shard_stage(in, a, &m) < 0)
        return;
    for (uint32_t i = 0; i < m.n_rows; i++) {
        const struct shard_row *row = &m.rows[i];
        const struct bytes key = layout_row_key(a, m.shard, row->key);
        const bool goes_on = i == 0 && row->at > 0;

        if (goes_on)
            want_range(kv, &(struct fetch_range){.lo = key,
                                                 .hi = arena_key_after(a, key),
                                                 .names = true,
                                                 .rows = 1,
                                                 .bytes = SIZE_MAX});
        if (kv->round.has_pages && store_is_editable(key))
            (void)!round_warm(&kv->round, key, (struct store_part){row->at - goes_on, goes_on});
        else if (goes_on)
            want_row(kv, key);
    }
}

static void want_move_install(struct kv *kv, struct arena *a, struct bytes in)
{
    struct fetch_range range = {.rows = SIZE_MAX, .bytes = SIZE_MAX};
    struct msg_shard_install m;

    if (dec_shard_install(in, a, &m) < 0 || m.shard >= kv->shards)
        return;
    shard_marks_bounds(a, m.shard, &range.lo, &range.hi);
    want_range(kv, &range);
}

/* --- marks ------------------------------------------------------------------------------------ */

static void want_mark(struct kv *kv, struct arena *a, struct bytes in UNUSED)
{
    for (unsigned i = 0; i < kv->shards; i++) {
        if (shard_served(kv_shard(kv, i)))
            want_counter(kv, a, i);
    }
}

struct fetch_range read_set_of_sweep(struct arena *a, unsigned shard, struct bytes cursor)
{
    struct fetch_range range = {.rows = SWEEP_VALUES + 1, .bytes = MIB(1)};
    uint8_t *p = arena_alloc(a, 3 + cursor.n);

    put_be16(p, (uint16_t)shard);
    p[2] = TABLE_HISTORY;
    if (cursor.n)
        memcpy(p + 3, cursor.p, cursor.n);
    range.lo = bytes_of(p, 3 + cursor.n);
    layout_shard_bounds(a, shard, TABLE_HISTORY + 1, &range.hi);
    return range;
}

static void want_sweep(struct kv *kv, struct arena *a, struct bytes in)
{
    struct msg_sweep m;

    if (dec_sweep(in, a, &m) < 0 || m.shard >= kv->shards || !kv_sweep_due(kv, m.shard))
        return;
    const struct fetch_range range = read_set_of_sweep(a, m.shard, kv->marks[m.shard].cursor);
    want_range(kv, &range);
}

/* --- entries ---------------------------------------------------------------------------------- */

static void want_txn(struct kv *kv, struct arena *a, struct bytes in)
{
    want_encoded(kv, a, in, true);
}

/* Other commands read only what is in memory. */
static void (*const wants[])(struct kv *kv, struct arena *a, struct bytes in) = {
    [KV_CMD_TXN] = want_txn,
    [KV_CMD_PREPARE] = want_prepare,
    [KV_CMD_DECIDE] = want_decide,
    [KV_CMD_OUTCOME] = want_outcome,
    [KV_CMD_SESSION_CLOSE] = want_session_close,
    [KV_CMD_SESSION_TIME_OUT] = want_session_close,
    [KV_CMD_EVICTION] = want_eviction,
    [KV_CMD_SESSION_RELEASE] = want_session_release,
    [KV_CMD_SESSION_SET] = want_session_set,
    [KV_CMD_SESSION_SETS] = want_session_sets,
    [KV_CMD_MOVE_DELETE] = want_move_delete,
    [KV_CMD_MOVE_DROP] = want_move_delete,
    [KV_CMD_MOVE_STAGE] = want_move_stage,
    [KV_CMD_MOVE_INSTALL] = want_move_install,
    [KV_CMD_MARK] = want_mark,
    [KV_CMD_SWEEP] = want_sweep,
};

void read_set_of_entry(struct kv *kv, const struct kv_entry *e)
{
    struct arena CLEANUP(arena_finish) a = {0};

    if (!e->conf && e->data.n > 0 && e->data.p[0] < ARRAY_LEN(wants) && wants[e->data.p[0]])
        wants[e->data.p[0]](kv, &a, bytes_of(e->data.p + 1, e->data.n - 1));
}
