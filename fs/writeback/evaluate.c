/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/writeback/evaluate.h"

#include "cluster/base/codec.h"

enum outcome { HOLDS, FAILS, UNDECIDED };

struct run {
    const struct msg_txn *t;
    const struct evaluate_source *source;
    uint64_t time;
    struct arena *a;
    struct evaluation out;
};

static bool is_arithmetic(const struct kv_write *w)
{
    return w->op == KV_ADD64 || w->op == KV_MAX64 || w->op == KV_TIME64;
}

bool evaluate_supports(const struct msg_txn *t)
{
    for (uint32_t i = 0; i < t->n_compares; i++) {
        unsigned op = t->compares[i].op;
        if (op != KV_ABSENT && op != KV_EXISTS && op != KV_BYTES && op != KV_EMPTY_RANGE)
            return false;
    }
    for (uint32_t i = 0; i < t->n_writes; i++) {
        unsigned op = t->writes[i].op;
        if (op != KV_PUT && op != KV_DELETE && op != KV_WRITE && op != KV_TRUNCATE &&
            !is_arithmetic(&t->writes[i]))
            return false;
    }
    return true;
}

/* --- compares and reads ----------------------------------------------------------------------- */

static struct known_value get(const struct run *r, struct bytes key)
{
    return r->source->get(r->source->ctx, key, r->a);
}

static bool holds_bytes(struct known_value v, uint64_t off, struct bytes want)
{
    if (v.state != VALUE_PRESENT || off > v.data.n || want.n > v.data.n - off)
        return false;
    return want.n == 0 || memcmp(v.data.p + off, want.p, want.n) == 0;
}

static enum outcome compare(const struct run *r, const struct kv_compare *c)
{
    struct known_value v = {0};
    if (c->op == KV_EMPTY_RANGE)
        v.state = r->source->range(r->source->ctx, c->key, c->hi);
    else
        v = get(r, c->key);
    if (v.state == VALUE_UNKNOWN)
        return UNDECIDED;
    if (c->op == KV_BYTES)
        return holds_bytes(v, c->arg, c->value) ? HOLDS : FAILS;
    return (v.state == VALUE_PRESENT) == (c->op == KV_EXISTS) ? HOLDS : FAILS;
}

/* A scan is answered only if it finds nothing. */
static bool read_one(const struct run *r, const struct kv_read *read, struct kv_result *ret)
{
    if (read->op == KV_SCAN)
        return r->source->range(r->source->ctx, read->key, read->hi) == VALUE_ABSENT;
    struct known_value v = get(r, read->key);
    if (v.state == VALUE_PRESENT) {
        uint64_t off = MIN(read->off, v.data.n), len = v.data.n - off;
        len = read->len ? MIN(read->len, len) : len;
        ret->version = EVALUATED_VERSION;
        ret->size = v.data.n;
        ret->value = len ? bytes_of(v.data.p + off, len) : BYTES_NONE;
    }
    return v.state != VALUE_UNKNOWN;
}

static bool read_all(struct run *r)
{
    struct msg_txn_reply *reply = &r->out.reply;
    reply->n_reads = r->t->n_reads;
    if (reply->n_reads)
        reply->reads = arena_array(r->a, reply->n_reads, sizeof(*reply->reads));
    for (uint32_t i = 0; i < reply->n_reads; i++)
        if (!read_one(r, &r->t->reads[i], &reply->reads[i]))
            return false;
    return true;
}

/* --- writes ----------------------------------------------------------------------------------- */

/* Replaces the value by a copy of n bytes, cut or extended with zeros. */
static uint8_t *resize(struct known_value *v, size_t n, struct arena *a)
{
    uint8_t *p = arena_alloc(a, MAX(n, 1));
    size_t kept = MIN(v->data.n, n);
    if (kept)
        memcpy(p, v->data.p, kept);
    memset(p + kept, 0, n - kept);
    *v = (struct known_value){VALUE_PRESENT, bytes_of(p, n)};
    return p;
}

static bool write_number(const struct kv_write *w, uint64_t time, struct arena *a,
                         struct known_value *v)
{
    if (v->data.n < 8 || w->arg > v->data.n - 8)
        return false;
    uint8_t *p = resize(v, v->data.n, a) + w->arg;
    if (w->op == KV_ADD64)
        put_le64(p, get_le64(p) + get_le64(w->value.p));
    else if (w->op == KV_MAX64)
        put_le64(p, MAX(get_le64(p), get_le64(w->value.p)));
    else
        put_le64(p, time);
    return true;
}

bool evaluate_write(const struct kv_write *w, uint64_t time, struct arena *a,
                    struct known_value *value)
{
    if (w->op == KV_PUT) {
        *value = (struct known_value){VALUE_PRESENT, w->value};
    } else if (w->op == KV_DELETE) {
        *value = (struct known_value){VALUE_ABSENT, BYTES_NONE};
    } else if (value->state == VALUE_UNKNOWN) {
        return true;
    } else if (w->op == KV_WRITE) {
        uint8_t *p = resize(value, MAX(value->data.n, w->arg + w->value.n), a);
        if (w->value.n)
            memcpy(p + w->arg, w->value.p, w->value.n);
    } else if (w->op == KV_TRUNCATE) {
        if (value->state == VALUE_PRESENT)
            (void)resize(value, w->arg, a);
    } else if (is_arithmetic(w)) {
        return write_number(w, time, a, value);
    } else {
        *value = (struct known_value){VALUE_UNKNOWN, BYTES_NONE};
    }
    return true;
}

/* A key that the transaction writes. */
struct written {
    struct bytes key;
    struct known_value value;
    uint64_t
        extended; /* to this length at least, by an empty WRITE that only ADD64s have followed */
};

static struct written *find_written(struct written *all, uint32_t n, struct bytes key)
{
    while (n--)
        if (bytes_eq(all[n].key, key))
            return &all[n];
    return NULL;
}

static void emit_writes(struct run *r, struct written *keys, uint32_t n)
{
    struct evaluation *out = &r->out;
    out->writes = arena_array(r->a, r->t->n_writes, sizeof(*out->writes));
    for (uint32_t i = 0; i < n; i++)
        if (keys[i].value.state != VALUE_UNKNOWN)
            out->writes[out->n_writes++] =
                (struct kv_write){.op = keys[i].value.state == VALUE_PRESENT ? KV_PUT : KV_DELETE,
                                  .key = keys[i].key,
                                  .value = keys[i].value.data};
    for (uint32_t i = 0; i < r->t->n_writes; i++)
        if (find_written(keys, n, r->t->writes[i].key)->value.state == VALUE_UNKNOWN)
            out->writes[out->n_writes++] = r->t->writes[i];
}

static enum outcome write_all(struct run *r)
{
    const struct msg_txn *t = r->t;
    struct written *keys = arena_array(r->a, t->n_writes, sizeof(*keys));
    uint32_t n = 0;
    for (uint32_t i = 0; i < t->n_writes; i++) {
        const struct kv_write *w = &t->writes[i];
        struct written *k = find_written(keys, n, w->key);
        if (!k) {
            k = &keys[n++];
            k->key = w->key;
            if (w->op != KV_PUT && w->op != KV_DELETE)
                k->value = get(r, w->key);
        }
        if (w->op != KV_ADD64)
            k->extended = w->op == KV_WRITE && w->value.n == 0 ? w->arg : 0;
        if (is_arithmetic(w) && k->value.state == VALUE_UNKNOWN && w->arg + 8 > k->extended)
            return UNDECIDED;
        if (!evaluate_write(w, r->time, r->a, &k->value)) {
            r->out.reply.failed = t->n_compares + i;
            return FAILS;
        }
    }
    emit_writes(r, keys, n);
    return HOLDS;
}

bool evaluate(const struct msg_txn *t, const struct evaluate_source *source, uint64_t time,
              struct arena *a, struct evaluation *ret)
{
    struct run r = {t, source, time, a, {.reply.time = t->n_writes ? time : 0}};
    enum outcome outcome = evaluate_supports(t) ? HOLDS : UNDECIDED;
    for (uint32_t i = 0; i < t->n_compares && outcome == HOLDS; i++) {
        outcome = compare(&r, &t->compares[i]);
        if (outcome == FAILS)
            r.out.reply.failed = i;
    }
    if (outcome == UNDECIDED || !read_all(&r)) /* a failed transaction answers its reads, too */
        return false;
    if (outcome == HOLDS && t->n_writes)
        outcome = write_all(&r);
    if (outcome == UNDECIDED)
        return false;
    r.out.reply.status = outcome == FAILS ? ERR_FAILED : 0;
    *ret = r.out;
    return true;
}
