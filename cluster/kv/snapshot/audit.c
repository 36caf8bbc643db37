/* SPDX-License-Identifier: Apache-2.0 */
/* audit.c - counts the references of a whole shard: to check them, or to repair a lost shard. */
#include <inttypes.h>
#include "cluster/base/search.h"
#include "cluster/kv/apply.h"
#include "cluster/kv/shard/rescue.h"

struct body {
    uint8_t name[BODY_NAME];
    size_t size;
    uint64_t references, shared; /* as counted; as stored */
};

struct census {
    struct kv *kv;
    unsigned shard;
    struct errmsg *msg;
    struct arena arena;
    GArray *bodies;   /* struct body, by name */
    uint64_t highest; /* version */
    uint64_t history_bytes, n_shared;
    struct tag_set tags; /* of the repair */
};

typedef int row_fn(struct census *c, struct bytes key, struct bytes row);

static void census_finish_p(struct census *c)
{
    g_array_free(c->bodies, true);
    arena_finish(&c->arena);
}

static int each_row(struct census *c, enum kv_table table, row_fn *each)
{
    struct bytes lo, hi, key, row;
    int err = 0;

    layout_shard_bounds(&c->arena, c->shard, table, &lo);
    layout_shard_bounds(&c->arena, c->shard, table + 1, &hi);
    struct round_iter *it =
        (table == TABLE_BODY ? round_names_open : round_iter_open)(&c->kv->round, lo, hi);
    while (!err && round_iter_next(it, &key, &row))
        err = each(c, key, row);
    int broken = round_iter_close(it);
    return err ? err : broken;
}

static int wrong(const struct census *c, const char *what)
{
    return errmsg_set(c->msg, -ERR_CORRUPT, "shard %u: %s", c->shard, what);
}

static struct body *body_at(const struct census *c, unsigned i)
{
    return &g_array_index(c->bodies, struct body, i);
}

static struct body *find_body(const struct census *c, const uint8_t *name)
{
    unsigned at = LOWER_BOUND(i, c->bodies->len, memcmp(body_at(c, i)->name, name, BODY_NAME) < 0);

    return at < c->bodies->len && memcmp(body_at(c, at)->name, name, BODY_NAME) == 0
               ? body_at(c, at)
               : NULL;
}

static int list_body(struct census *c, struct bytes key, struct bytes row)
{
    struct body body = {.size = row.n};

    if (key.n != 3 + BODY_NAME)
        return wrong(c, "the name of a body is damaged");
    memcpy(body.name, key.p + 3, BODY_NAME);
    g_array_append_val(c->bodies, body);
    c->highest = MAX(c->highest, get_be64(body.name));
    return 0;
}

/* Counts the value's reference to its body. Returns false if the body is missing or has another
 * size. */
static bool count_value(struct census *c, const struct value *v)
{
    struct body *body = v->apart ? find_body(c, value_body_name(v).p) : NULL;

    c->highest = MAX(c->highest, v->version);
    if (!body || body->size != value_size(v))
        return !v->apart;
    body->references++;
    return true;
}

/* --- the audit -------------------------------------------------------------------------------- */

static int check_live(struct census *c, struct bytes key, struct bytes row)
{
    struct value v;

    if (value_decode(row, &v) < 0)
        return wrong(c, "a value is damaged");
    if (v.apart && !tag_set_has(&c->kv->marks[c->shard].tags, key))
        return wrong(c, "a key has a body, but its tag is not recorded");
    return count_value(c, &v) ? 0 : wrong(c, "a key lacks its body");
}

static int check_history(struct census *c, struct bytes key UNUSED, struct bytes row)
{
    const struct shard_marks *m = &c->kv->marks[c->shard];
    struct old_value old;

    do {
        if (old_value_next(&row, &old) <= 0)
            return wrong(c, "a history row is damaged");
        if (!count_value(c, &old.value))
            return wrong(c, "an old value lacks its body");
        if (m->sweep == SWEEP_NONE && !shard_marks_see(m, &old))
            return wrong(c, "no mark sees an old value, and no sweep is due");
        c->history_bytes += old_value_bytes(&old.value);
    } while (row.n > 0);
    return 0;
}

static int check_shared(struct census *c, struct bytes key, struct bytes row)
{
    struct body *body = key.n == 3 + BODY_NAME ? find_body(c, key.p + 3) : NULL;

    if (!body || row.n != 8 || get_le64(row.p) == 0)
        return wrong(c, "a reference count is damaged, or lacks its body");
    body->shared = get_le64(row.p);
    c->n_shared++;
    return 0;
}

static int check_totals(struct census *c)
{
    const struct shard_marks *m = &c->kv->marks[c->shard];
    uint64_t counter;
    int err = apply_counter(c->kv, c->shard, &counter);

    if (err)
        return err;
    for (unsigned i = 0; i < c->bodies->len; i++) {
        const struct body *body = body_at(c, i);

        if (body->references != body->shared + 1)
            return errmsg_set(c->msg, -ERR_CORRUPT,
                              "shard %u: a body has %" PRIu64 " references, but counts %" PRIu64,
                              c->shard, body->references, body->shared + 1);
    }
    if (c->bodies->len > 0 && !m->bodies)
        return wrong(c, "it has bodies, but does not record that");
    if (c->history_bytes != m->history_bytes || c->n_shared != m->n_shared)
        return wrong(c, "its totals differ from its rows");
    return MAX(c->highest, m->newest) <= counter ? 0 : wrong(c, "a version is above the counter");
}

int kv_audit(struct kv *kv, unsigned shard, struct errmsg *msg)
{
    struct census c CLEANUP(census_finish) = {
        kv, shard, msg, .bodies = g_array_new(false, false, sizeof(struct body))};

    ASSERT(shard_served(kv_shard(kv, shard)));
    int err = kv->broken ? kv->broken : each_row(&c, TABLE_BODY, list_body);
    if (!err)
        err = each_row(&c, TABLE_DATA, check_live);
    if (!err)
        err = each_row(&c, TABLE_HISTORY, check_history);
    if (!err)
        err = each_row(&c, TABLE_SHARED, check_shared);
    return err ? err : check_totals(&c);
}

/* --- the repair ------------------------------------------------------------------------------- */

static int delete_row(struct census *c, struct bytes key, struct bytes row UNUSED)
{
    round_delete(&c->kv->round, key);
    return 0;
}

static int repair_live(struct census *c, struct bytes key, struct bytes row)
{
    struct value v;

    if (value_decode(row, &v) < 0 || !count_value(c, &v))
        return delete_row(c, key, row);
    if (v.apart)
        tag_set_add(&c->tags, key);
    return 0;
}

static void repair_bodies(struct census *c)
{
    for (unsigned i = 0; i < c->bodies->len; i++) {
        const struct body *body = body_at(c, i);
        struct bytes name = bytes_of(body->name, BODY_NAME);

        if (body->references == 0)
            round_delete(&c->kv->round, layout_body_key(&c->arena, c->shard, name));
        if (body->references > 1) {
            round_put_le64(&c->kv->round, layout_shared_key(&c->arena, c->shard, name),
                           body->references - 1);
            c->n_shared++;
        }
    }
}

/* The row 'b' is only written where it is needed: the store may be from before KV_CMD_BODIES. */
static int repair_totals(struct census *c)
{
    struct kv *kv = c->kv;
    uint64_t counter;

    shard_marks_finish(&kv->marks[c->shard]);
    kv->marks[c->shard].n_shared = c->n_shared;
    kv->marks[c->shard].tags = c->tags;
    if (c->bodies->len > 0)
        apply_put_marks_row(kv, c->shard);
    else
        round_delete(&kv->round, layout_bodies_key(&c->arena, c->shard));
    kv->counters[c->shard].value = COUNTER_UNKNOWN;
    int err = apply_counter(kv, c->shard, &counter);
    if (!err && counter < c->highest) {
        round_put_le64(&c->kv->round, layout_counter_key(&c->arena, c->shard), c->highest);
        kv->counters[c->shard].value = c->highest;
    }
    return err;
}

int kv_rescue_lost_shard(struct kv *kv, unsigned shard)
{
    static const enum kv_table dropped[] = {TABLE_MARK, TABLE_HISTORY, TABLE_SHARED};
    struct census c CLEANUP(census_finish) = {
        kv, shard, .bodies = g_array_new(false, false, sizeof(struct body))};
    int err = kv->broken;

    for (size_t i = 0; !err && i < ARRAY_LEN(dropped); i++)
        err = each_row(&c, dropped[i], delete_row);
    if (!err)
        err = each_row(&c, TABLE_BODY, list_body);
    if (!err)
        err = each_row(&c, TABLE_DATA, repair_live);
    if (err)
        return err;
    repair_bodies(&c);
    err = repair_totals(&c);
    return err ? err : kv_settle(kv);
}
