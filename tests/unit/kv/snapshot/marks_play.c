/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/kv/snapshot/marks_play.h"

#define STEPS 400

static unsigned pick(struct world *w, unsigned n)
{
    return (unsigned)rng_below(&w->rng, n);
}

static struct kv *kv_of(struct world *w, const struct shard *s)
{
    return w->c->g[s->owner].kv;
}

bool marks_is_served(struct world *w, const struct shard *s)
{
    return shard_served(kv_shard(kv_of(w, s), s->number));
}

static struct bytes block_key(struct world *w, const struct shard *s, unsigned file, unsigned block)
{
    const uint8_t key[] = {0, (uint8_t)s->number, (uint8_t)file, (uint8_t)block};

    return arena_copy(&w->c->arena, bytes_of(key, sizeof(key)));
}

struct bytes marks_key(struct world *w, const struct shard *s, unsigned k)
{
    return block_key(w, s, k / BLOCKS, k % BLOCKS);
}

static unsigned index_of(struct bytes key)
{
    return key.p[2] * (unsigned)BLOCKS + key.p[3];
}

static struct frozen *find_mark(struct shard *s, uint64_t snapshot)
{
    for (unsigned i = 0; i < SNAPSHOTS; i++) {
        if (s->marks[i].snapshot == snapshot)
            return &s->marks[i];
    }
    return NULL;
}

/* --- the model -------------------------------------------------------------------------------- */

static uint8_t *resize(struct world *w, struct cell *c, size_t n, uint64_t version)
{
    uint8_t *p = arena_zalloc(&w->c->arena, n + 1);

    if (c->data.n)
        memcpy(p, c->data.p, MIN(n, c->data.n));
    *c = (struct cell){version, bytes_of(p, n)};
    return p;
}

static void model_clone(struct shard *s, const struct kv_write *op, uint64_t version,
                        const struct msg_txn_reply *reply)
{
    const struct map from = op->arg ? find_mark(s, op->arg)->map : s->live;
    unsigned keys = 0, old_keys = 0;

    for (unsigned k = index_of(op->key); k < index_of(op->hi); k++) {
        const struct cell *source = &from.at[op->value.p[2] * BLOCKS + k % BLOCKS];

        keys += source->version != 0;
        old_keys += s->live.at[k].version != 0;
        s->live.at[k] = source->version ? (struct cell){version, source->data} : (struct cell){0};
    }
    assert_int_equal(reply->deleted[0].name.n, 0);
    assert_int_equal(reply->deleted[0].value, keys);
    assert_int_equal(reply->deleted[1].value, old_keys);
}

static void model_write(struct world *w, struct shard *s, const struct kv_write *op,
                        uint64_t version)
{
    struct cell *c = &s->live.at[index_of(op->key)];
    uint8_t *p;

    switch (op->op) {
    case KV_PUT:
        *c = (struct cell){version, op->value};
        break;
    case KV_DELETE:
        *c = (struct cell){0};
        break;
    case KV_DELETE_RANGE:
        for (unsigned k = index_of(op->key); k < index_of(op->hi); k++)
            s->live.at[k] = (struct cell){0};
        break;
    case KV_WRITE:
        p = resize(w, c, MAX(c->data.n, op->arg + op->value.n), version);
        memcpy(p + op->arg, op->value.p, op->value.n);
        break;
    case KV_TRUNCATE:
        if (c->version)
            resize(w, c, op->arg, version);
        break;
    default:
        p = resize(w, c, 8, version);
        put_le64(p, get_le64(p) + get_le64(op->value.p));
    }
}

static void model_txn(struct world *w, struct shard *s, const struct msg_txn *t, uint64_t version)
{
    for (uint32_t i = 0; i < t->n_writes; i++) {
        if (layout_shard(t->writes[i].key) == s->number)
            model_write(w, s, &t->writes[i], version);
    }
}

/* --- transactions ----------------------------------------------------------------------------- */

static size_t draw_size(struct world *w)
{
    static const size_t sizes[] = {
        0,        9,      HISTORY_INLINE_MAX, HISTORY_INLINE_MAX + 1, BODY_MIN - 1, BODY_MIN,
        BODY_MIN, LARGEST};

    return pick(w, 4) ? sizes[pick(w, ARRAY_LEN(sizes))] : pick(w, LARGEST);
}

static struct kv_write draw_patch(struct world *w, struct bytes key, const uint8_t *noise)
{
    static const size_t sizes[] = {8, 8, PAGE_BYTES, PAGE_BYTES + 1000, BODY_MIN};
    const size_t n = sizes[pick(w, ARRAY_LEN(sizes))];
    const size_t off = pick(w, 3) ? draw_size(w) : (size_t)pick(w, 6) * PAGE_BYTES;

    return (struct kv_write){KV_WRITE, key, .arg = MIN(off, LARGEST - n),
                             .value = bytes_of(noise, n)};
}

static struct kv_write draw_write(struct world *w, const struct shard *s)
{
    unsigned k = pick(w, COUNTER);
    struct bytes key = marks_key(w, s, k), some = bytes_of(w->noise + pick(w, LARGEST), 8);

    switch (pick(w, 10)) {
    case 0:
        return del(key);
    case 1:
        return del_range(key, marks_key(w, s, k + 1 + pick(w, COUNTER - k)), KEYS);
    case 2:
    case 5:
    case 6:
        return draw_patch(w, key, some.p);
    case 3:
        return trunc_to(key, draw_size(w));
    case 4:
        return (struct kv_write){KV_ADD64, marks_key(w, s, COUNTER), .value = some};
    }
    return put_bytes(key, bytes_of(some.p, draw_size(w)));
}

static struct msg_txn *new_txn(struct world *w)
{
    struct kv_write *writes = arena_array(&w->c->arena, 8, sizeof(*writes));

    return kvc_named(w->c, w->client, ++w->seq, (struct msg_txn){.writes = writes});
}

/* A compare makes it load a row that a write may then replace. */
static struct msg_txn *draw_txn(struct world *w, const struct shard *s)
{
    struct msg_txn *t = new_txn(w);
    unsigned k = pick(w, COUNTER);

    for (unsigned n = 1 + pick(w, 2) * pick(w, 4); n > 0; n--)
        t->writes[t->n_writes++] = draw_write(w, s);
    t->compares = arena_alloc(&w->c->arena, sizeof(*t->compares));
    t->compares[0] = version(marks_key(w, s, k), s->live.at[k].version);
    t->n_compares = pick(w, 2);
    return t;
}

static bool succeeded(struct world *w, const struct shard *s, const struct msg_txn_reply *r)
{
    if (r->status != ERR_BUSY)
        assert_int_equal(r->status, marks_is_served(w, s) ? 0 : ERR_WRONG_GROUP);
    return r->status == 0;
}

static void act_write(struct world *w, struct shard *s)
{
    struct msg_txn *t = draw_txn(w, s);
    struct msg_txn_reply *r = kvc_txn(w->c, s->owner, t);

    if (succeeded(w, s, r))
        model_txn(w, s, t, r->versions[0].version);
}

static bool is_locked(const struct world *w, const struct shard *s, unsigned lo, unsigned hi)
{
    for (unsigned i = 0; i < PENDING; i++) {
        const struct pending *p = &w->pending[i];

        for (uint32_t k = 0; p->shard == s && k < p->txn->n_writes; k++) {
            const struct kv_write *op = &p->txn->writes[k];
            unsigned first = index_of(op->key), end = op->hi.n ? index_of(op->hi) : first + 1;

            if (first < hi && lo < end)
                return true;
        }
    }
    return false;
}

static void act_clone(struct world *w, struct shard *s)
{
    struct msg_txn *t = new_txn(w);
    unsigned to = pick(w, FILES), from = pick(w, FILES);
    unsigned lo = pick(w, BLOCKS), hi = lo + 1 + pick(w, BLOCKS - lo);
    uint64_t snapshot = s->marks[pick(w, SNAPSHOTS)].snapshot;

    t->writes[t->n_writes++] = clone_of(block_key(w, s, to, lo), block_key(w, s, to, hi),
                                        bytes_of(block_key(w, s, from, 0).p, 3), snapshot);
    struct msg_txn_reply *r = kvc_txn(w->c, s->owner, t);
    if (!succeeded(w, s, r))
        return;
    assert_false(is_locked(w, s, to * BLOCKS + lo, to * BLOCKS + hi));
    assert_false(!snapshot && is_locked(w, s, from * BLOCKS + lo, from * BLOCKS + hi));
    model_clone(s, &t->writes[0], r->versions[0].version, r);
}

/* Of a coordinator that is not one of the groups. */
static void act_prepare(struct world *w, struct shard *s)
{
    struct pending *p = &w->pending[pick(w, PENDING)];

    if (p->shard)
        return;
    *p = (struct pending){{GROUPS, 1, ++w->last_txid}, NULL, s->owner, draw_txn(w, s)};
    struct msg_txn_reply *r = kvc_prepare(w->c, s->owner, p->id, p->txn);
    if (succeeded(w, s, r)) {
        p->shard = s;
        p->version = r->versions[0].version;
    }
}

static void act_outcome(struct world *w, struct shard *s UNUSED)
{
    for (struct pending *p = w->pending; p < w->pending + PENDING; p++) {
        bool commit = pick(w, 5) > 0;

        if (!p->shard || pick(w, 3) == 0)
            continue;
        assert_int_equal(kvc_outcome(w->c, p->group, p->id, commit, 0), 0);
        if (commit)
            model_txn(w, p->shard, p->txn, p->version);
        p->shard = NULL;
    }
}

static void act_decide(struct world *w, struct shard *unused UNUSED)
{
    struct shard *own = &w->shards[0], *other = &w->shards[1];

    if (own->owner == other->owner || !marks_is_served(w, own) || !marks_is_served(w, other))
        return;
    struct msg_txn *t = draw_txn(w, own);
    const struct txid id = {own->owner, w->c->g[own->owner].term, ++w->last_txid};
    t->writes[t->n_writes++] = draw_write(w, other);
    struct msg_txn_reply *vote =
        kvc_prepare(w->c, other->owner, id, kvc_part(w->c, other->owner, t));
    if (!succeeded(w, other, vote))
        return;
    struct msg_decided *d = kvc_decide(w->c, own->owner, id, t, &other->owner, &vote, 1);
    struct msg_txn_reply *r = kvc_reply(w->c, d->reply);
    assert_int_equal(kvc_outcome(w->c, other->owner, id, d->commit, r->time), 0);
    for (unsigned i = 0; d->commit && i < SHARDS; i++)
        model_txn(w, &w->shards[i], t, r->versions[i].version);
}

/* --- marks ------------------------------------------------------------------------------------ */

static void drop(struct world *w, unsigned group, uint64_t snapshot)
{
    struct enc e = {0};

    enc_mark_drop(&e, &(struct msg_mark_drop){1, &(struct mark_id){snapshot}});
    assert_int_equal(kvc_status(w->c, group, KV_CMD_MARK_DROP, &e), 0);
    for (struct shard *s = w->shards; s < w->shards + SHARDS; s++) {
        if (s->owner == group && marks_is_served(w, s) && find_mark(s, snapshot))
            find_mark(s, snapshot)->snapshot = 0;
    }
}

static void act_drop(struct world *w, struct shard *s)
{
    drop(w, s->owner, s->marks[pick(w, SNAPSHOTS)].snapshot);
}

static void act_mark(struct world *w, struct shard *at)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct kvc_group *g = &w->c->g[at->owner];
    struct msg_marked marked;

    if (!find_mark(&w->shards[0], 0) || !find_mark(&w->shards[1], 0))
        return;
    enc_mark_set(&e, &(struct msg_mark_set){++w->last_snapshot, g->log->len});
    kvc_entry(w->c, at->owner, KV_CMD_MARK, enc_view(&e));
    T_OK(dec_marked(g->reply, &w->c->arena, &marked));
    for (struct shard *s = w->shards; s < w->shards + SHARDS; s++) {
        bool named = false;

        for (uint32_t i = 0; i < marked.n_shards; i++)
            named |= marked.shards[i].shard == s->number;
        assert_int_equal(named, s->owner == at->owner && marks_is_served(w, s) &&
                                    !is_locked(w, s, 0, KEYS));
        if (named)
            *find_mark(s, 0) = (struct frozen){w->last_snapshot, s->live};
    }
}

static void act_sweep(struct world *w, struct shard *s)
{
    struct enc e = {0};

    enc_sweep(&e, &(struct msg_sweep){(uint16_t)s->number});
    assert_int_equal(kvc_status(w->c, s->owner, KV_CMD_SWEEP, &e),
                     marks_is_served(w, s) ? 0 : ERR_WRONG_GROUP);
}

static void act_bodies(struct world *w, struct shard *s)
{
    assert_int_equal(kvc_status(w->c, s->owner, KV_CMD_BODIES, &(struct enc){0}), 0);
}

/* Seldom, so that shards move between groups with and without them. */
static void act_pages(struct world *w, struct shard *s UNUSED)
{
    if (pick(w, 2) == 0)
        assert_int_equal(kvc_status(w->c, pick(w, GROUPS), KV_CMD_PAGES, &(struct enc){0}), 0);
}

/* --- moves and restarts ----------------------------------------------------------------------- */

static unsigned step(struct world *w, struct shard *s, enum kv_command cmd)
{
    return kvc_step(w->c, s->owner, cmd, s->number, s->num, s->to);
}

static void act_move(struct world *w, struct shard *s)
{
    if (!s->num) {
        s->num = ++w->last_num;
        s->to = (s->owner + 1 + pick(w, GROUPS - 1)) % GROUPS;
        assert_int_equal(step(w, s, KV_CMD_MOVE_BEGIN), 0);
        return;
    }
    w->c->piece = pick(w, 2) ? KIB(9) : KIB(200); /* the first cuts bodies */
    T_OK(kvc_stage(w->c, s->owner, s->to, s->number, s->num));
    if (w->c->ends_pass && pick(w, 2)) {
        assert_int_equal(step(w, s, KV_CMD_MOVE_CLOSE), 0);
        (void)step(w, s, KV_CMD_MOVE_FREEZE); /* BUSY while a part is prepared */
    }
    if (kv_shard(w->c->g[s->to].kv, s->number)->cursor.n > 0)
        return;
    assert_int_equal(kvc_install(w->c, s->to, s->number, s->num), 0);
    kvc_delete(w->c, s->owner, s->to, s->number, s->num);
    s->owner = s->to;
    s->num = 0;
}

static void act_restart(struct world *w, struct shard *s)
{
    w->c->g[s->owner].rows = 1 + pick(w, 40);
    kvc_restart(w->c, s->owner);
}

/* --- checks ----------------------------------------------------------------------------------- */

static struct kv_result read_one(struct kv *kv, uint64_t snapshot, struct kv_read read,
                                 struct arena *a)
{
    const struct msg_txn t = {READ(read)};
    struct msg_txn_reply r;

    T_OK(snapshot ? kv_read_at(kv, NULL, snapshot, &t, a, &r) : kv_read(kv, &t, a, &r));
    assert_int_equal(r.status, 0);
    return r.reads[0];
}

static void check_map(struct world *w, struct shard *s, uint64_t snapshot, const struct map *m)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct kv_read all = scan(marks_key(w, s, 0), marks_key(w, s, KEYS), 0);
    const struct kv_result scanned = read_one(kv_of(w, s), snapshot, all, &a);
    unsigned n = 0;

    for (unsigned k = 0; k < KEYS; k++) {
        const struct cell *c = &m->at[k];
        const struct kv_result got = read_one(kv_of(w, s), snapshot, get(marks_key(w, s, k)), &a);

        assert_int_equal(got.version, c->version);
        const struct store_part part = {pick(w, LARGEST), 1 + pick(w, 2 * PAGE_BYTES)};
        const struct kv_read some = get_part(marks_key(w, s, k), part.off, part.len);
        assert_true(bytes_eq(got.value, c->data));
        assert_true(bytes_eq(read_one(kv_of(w, s), snapshot, some, &a).value,
                             store_part_of(c->data, part)));
        if (!c->version)
            continue;
        assert_true(n < scanned.n_pairs);
        assert_int_equal(index_of(scanned.pairs[n].key), k);
        assert_int_equal(scanned.pairs[n].version, c->version);
        assert_true(bytes_eq(scanned.pairs[n++].value, c->data));
    }
    assert_int_equal(n, scanned.n_pairs);
}

static void check_changes(struct world *w, struct shard *s, const struct frozen *older,
                          const struct frozen *newer)
{
    struct arena CLEANUP(arena_finish) a = {0};
    const struct kv_read read = {KV_SCAN_CHANGED, marks_key(w, s, 0), marks_key(w, s, KEYS),
                                 older->snapshot};
    const struct kv_result got = read_one(kv_of(w, s), newer->snapshot, read, &a);
    unsigned want = 0, listed = 0;

    for (unsigned k = 0; k < KEYS; k++) {
        if (older->map.at[k].version && older->map.at[k].version != newer->map.at[k].version)
            want |= 1u << k;
    }
    for (uint32_t i = 0; i < got.n_pairs; i++)
        listed |= 1u << index_of(got.pairs[i].key);
    assert_int_equal(listed, want);
}

static void check_shard(struct world *w, struct shard *s)
{
    unsigned n = 0, stored;

    if (!marks_is_served(w, s))
        return;
    kvt_audit(kv_of(w, s), s->number);
    if (!is_locked(w, s, 0, KEYS))
        check_map(w, s, 0, &s->live);
    for (const struct frozen *m = s->marks; m < s->marks + SNAPSHOTS; m++) {
        const struct frozen *older = &s->marks[pick(w, SNAPSHOTS)];

        if (!m->snapshot)
            continue;
        n++;
        check_map(w, s, m->snapshot, &m->map);
        if (older->snapshot && older->snapshot <= m->snapshot)
            check_changes(w, s, older, m);
    }
    (void)kv_marks(kv_of(w, s), s->number, &stored);
    assert_int_equal(stored, n);
}

/* --- a run ------------------------------------------------------------------------------------ */

static void (*const acts[])(struct world *w, struct shard *s) = {
    act_write,   act_write,   act_write,   act_write,   act_write,  act_clone,
    act_clone,   act_prepare, act_outcome, act_outcome, act_decide, act_mark,
    act_mark,    act_drop,    act_sweep,   act_move,    act_move,   act_move,
    act_restart, act_bodies,  check_shard, act_pages,
};

struct world *marks_play(uint64_t seed)
{
    struct world *w = g_new0(struct world, 1);

    rng_seed(&w->rng, seed);
    for (size_t i = 0; i < sizeof(w->noise); i++)
        w->noise[i] = (uint8_t)rng_next(&w->rng);
    w->c = kvc_create(GROUPS);
    w->client = kvc_session(w->c);
    for (unsigned i = 0; i < SHARDS; i++) {
        struct shard *s = &w->shards[i];
        struct msg_txn *t = new_txn(w);

        s->number = i + 1;
        t->writes[t->n_writes++] = put_bytes(marks_key(w, s, COUNTER), bytes_of(w->noise, 8));
        model_txn(w, s, t, kvc_txn(w->c, 0, t)->versions[0].version);
        for (unsigned k = 0; k < 12; k++) /* values from before bodies */
            act_write(w, s);
    }
    for (unsigned i = 0; i < STEPS; i++)
        acts[pick(w, ARRAY_LEN(acts))](w, &w->shards[pick(w, SHARDS)]);
    return w;
}

void marks_world_destroy(struct world *w)
{
    kvc_destroy(w->c);
    g_free(w);
}

void marks_empty(struct world *w, struct shard *s)
{
    while (is_locked(w, s, 0, KEYS))
        act_outcome(w, s);
    while (s->num)
        act_move(w, s);
    check_shard(w, s);
    for (unsigned i = 0; i < SNAPSHOTS; i++)
        drop(w, s->owner, s->marks[i].snapshot);
    act_sweep(w, s);
    check_shard(w, s);
    struct msg_txn *t = new_txn(w);
    t->writes[t->n_writes++] = del_range(marks_key(w, s, 0), marks_key(w, s, KEYS), KEYS);
    assert_int_equal(kvc_txn(w->c, s->owner, t)->status, 0);
}

/* --- other replicas --------------------------------------------------------------------------- */

void marks_check_same(struct kvc_group *g, struct kv *kv, struct store *store)
{
    T_OK(kv_settle(kv));
    T_OK(kv_settle(g->kv));
    g_autoptr(GByteArray) a = store_dump(store);
    g_autoptr(GByteArray) b = store_dump(g->store);
    assert_true(bytes_eq(bytes_of(a->data, a->len), bytes_of(b->data, b->len)));
}

const struct kv_entry *marks_rest_of_log(struct kvc_group *g, struct kv *kv, size_t *ret_n)
{
    uint64_t index, term, time;

    kv_applied(kv, &index, &term, &time);
    *ret_n = g->log->len - index;
    return &g_array_index(g->log, struct kv_entry, index);
}
