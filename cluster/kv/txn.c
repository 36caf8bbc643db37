/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/txn.h"

#include "cluster/kv/scan.h"
#include "cluster/kv/snapshot/history.h"

/* One read's result as encoded, without the bytes. */
#define RESULT_HEAD 32

/* Functions here return 0, a negative error of the store, or a positive status: the transaction's
 * outcome, if it is not OK. */

static uint64_t counter_of(const struct txn_run *r, struct bytes key, uint64_t snapshot)
{
    return shard_marks_find(&r->marks[layout_shard(key)], snapshot)->counter;
}

static int load_value(struct txn_run *r, struct overlay_slot *slot, struct value *ret)
{
    if (r->snapshot)
        return history_get(r->round, slot->key, counter_of(r, slot->key, r->snapshot), r->arena,
                           ret);
    int err = round_get(r->round, slot->key, r->arena, &slot->old);
    slot->knows_old = true;
    return err ? err : value_decode(slot->old, ret);
}

/* The key's slot, with its state loaded; but not its body, if it has one. */
static int load_row(struct txn_run *r, struct bytes client_key, struct overlay_slot **ret)
{
    struct bytes key = layout_data_key(r->arena, client_key);
    struct overlay_slot *slot = overlay_find(r->overlay, key);
    struct value v;

    if (slot) {
        *ret = slot;
        return 0;
    }
    slot = overlay_touch(r->overlay, key);
    int err = load_value(r, slot, &v);
    if (err && err != -ERR_NOT_FOUND)
        return err;
    if (!err) {
        slot->exists = true;
        slot->version = v.version;
        slot->apart = v.apart;
        slot->data = v.data;
    }
    *ret = slot;
    return 0;
}

static struct value value_of(const struct overlay_slot *slot)
{
    return (struct value){slot->version, slot->apart, slot->data};
}

/* The same with the value's bytes. */
static int load(struct txn_run *r, struct bytes client_key, struct overlay_slot **ret)
{
    struct overlay_slot *slot;
    int err = load_row(r, client_key, &slot);

    if (!err && slot->apart) {
        const struct value v = value_of(slot);

        err = history_contents(r->round, layout_shard(client_key), &v, r->arena, &slot->data);
        slot->apart = err != 0;
    }
    if (!err && slot->edit)
        slot->data = body_edit_result(TAKE(slot->edit), slot->data, r->arena);
    if (!err)
        *ret = slot;
    return err;
}

/* The key's slot for a write that does not look at the old value: costs no get. */
static struct overlay_slot *touch(struct txn_run *r, struct bytes client_key)
{
    return overlay_touch(r->overlay, layout_data_key(r->arena, client_key));
}

/* --- compares --------------------------------------------------------------------------------- */

static bool holds_bytes(const struct overlay_slot *slot, uint64_t off, struct bytes want)
{
    if (!slot->exists || off > slot->data.n || want.n > slot->data.n - off)
        return false;
    return want.n == 0 || memcmp(slot->data.p + off, want.p, want.n) == 0;
}

static int compare_range_at_mark(struct txn_run *r, struct bytes lo, struct bytes hi)
{
    struct history_iter it;
    struct bytes key;
    struct value v;

    history_iter_open(&it, r->round, lo, hi, counter_of(r, lo, r->snapshot), r->arena);
    int status = history_iter_next(&it, &key, &v) ? ERR_FAILED : it.stop.n ? ERR_TOO_BIG : 0;
    int err = history_iter_close(&it);
    return err ? err : status;
}

static int compare_range(struct txn_run *r, const struct kv_compare *c)
{
    struct bytes lo, hi, key, value;

    layout_data_range(r->arena, c->key, c->hi, &lo, &hi);
    if (bytes_cmp(lo, hi) >= 0)
        return 0;
    if (r->snapshot)
        return compare_range_at_mark(r, lo, hi);
    struct round_iter *it = round_names_open(r->round, lo, hi);
    bool found = round_iter_next(it, &key, &value);
    int err = round_iter_close(it);
    if (err)
        return err;
    return found ? ERR_FAILED : 0;
}

static int compare_epoch(const struct txn_run *r, const struct kv_compare *c)
{
    const struct kv_delegation *d =
        kv_delegation_find(r->delegations, layout_shard(c->key), r->txn->client);

    return (d ? d->epoch : 0) == c->arg ? 0 : ERR_FAILED;
}

static int compare(struct txn_run *r, const struct kv_compare *c)
{
    struct overlay_slot *slot;
    bool holds = false;

    if (c->op == KV_EMPTY_RANGE)
        return compare_range(r, c);
    if (c->op == KV_DELEGATED)
        return compare_epoch(r, c);
    int err = (c->op == KV_BYTES ? load : load_row)(r, c->key, &slot);
    if (err)
        return err;
    switch (c->op) {
    case KV_ABSENT:
        holds = !slot->exists;
        break;
    case KV_EXISTS:
        holds = slot->exists;
        break;
    case KV_VERSION:
        holds = slot->version == c->arg;
        break;
    case KV_BYTES:
        holds = holds_bytes(slot, c->arg, c->value);
        break;
    }
    return holds ? 0 : ERR_FAILED;
}

/* --- reads ------------------------------------------------------------------------------------ */

static bool take(size_t *left, size_t n)
{
    if (n > *left)
        return false;
    *left -= n;
    return true;
}

static int read_get(struct txn_run *r, const struct kv_read *read, struct kv_result *ret)
{
    struct overlay_slot *slot;
    int err = load_row(r, read->key, &slot);

    if (err || !slot->exists)
        return err;
    const struct value v = value_of(slot);
    const struct store_part part = txn_part_read(read, &v);
    if (!take(&r->reply_left, part.len))
        return ERR_TOO_BIG;
    ret->version = slot->version;
    ret->size = value_size(&v);
    return history_part(r->round, layout_shard(read->key), &v, part, r->arena, &ret->value);
}

static int run_reads(struct txn_run *r)
{
    const struct msg_txn *t = r->txn;
    int err = 0;

    if (t->n_reads == 0)
        return 0;
    r->reply->reads = arena_array(r->arena, t->n_reads, sizeof(struct kv_result));
    r->reply->n_reads = t->n_reads;
    for (uint32_t i = 0; !err && i < t->n_reads; i++) {
        struct kv_result *ret = &r->reply->reads[i];

        err = t->reads[i].op == KV_GET ? read_get(r, &t->reads[i], ret)
                                       : scan_run(r, &t->reads[i], ret);
    }
    return err;
}

/* --- writes ----------------------------------------------------------------------------------- */

/* Makes the slot's value the transaction's own and n bytes long: the old bytes as far as they go,
 * then zeros. Room doubles, so appending in many small writes costs no more than twice the value.
 */
static int own(struct txn_run *r, struct overlay_slot *slot, size_t n, uint8_t **ret)
{
    size_t old = slot->exists ? MIN(slot->data.n, n) : 0;
    uint8_t *p;

    if (slot->room >= n && slot->room > 0) {
        p = (uint8_t *)slot->data.p;
    } else {
        size_t room = slot->room ? MAX(n, MIN(2 * slot->room, VALUE_MAX)) : MAX(n, 1);

        if (!take(&r->work_left, room))
            return ERR_TOO_BIG;
        p = arena_alloc(r->arena, room);
        if (old)
            memcpy(p, slot->data.p, old);
        slot->room = room;
    }
    memset(p + old, 0, n - old);
    slot->data = bytes_of(p, n);
    slot->exists = slot->dirty = true;
    *ret = p;
    return 0;
}

static void replace(struct overlay_slot *slot, struct bytes value)
{
    slot->data = value;
    slot->room = 0;
    slot->edit = NULL;
    slot->apart = false;
    slot->exists = slot->dirty = true;
}

void txn_edit(struct overlay_slot *slot, const struct kv_write *w, struct arena *a)
{
    const struct value v = value_of(slot);
    const bool truncates = w->op == KV_TRUNCATE;

    if (!slot->edit)
        slot->edit = body_edit_create(
            a, layout_body_key(a, layout_shard(w->key), value_body_name(&v)), value_size(&v));
    body_edit_add(slot->edit, a,
                  (struct store_patch){.op = truncates ? PATCH_TRUNCATE : PATCH_WRITE,
                                       .off = (uint32_t)w->arg,
                                       .data = truncates ? BYTES_NONE : w->value});
    slot->dirty = true;
}

/* The work is the body's size, for it may have to be copied, and then what it grows by. */
static int edit_body(struct txn_run *r, struct overlay_slot *slot, const struct kv_write *w)
{
    const size_t before = slot->edit ? slot->edit->size : 0;

    txn_edit(slot, w, r->arena);
    return take(&r->work_left, MAX(slot->edit->size, before) - before) ? 0 : ERR_TOO_BIG;
}

bool txn_covers(const struct kv_write *w, const struct overlay_slot *slot)
{
    const struct value v = value_of(slot);

    if (w->op == KV_TRUNCATE)
        return w->arg == 0;
    return w->arg == 0 && w->value.n >= (slot->edit ? slot->edit->size : value_size(&v));
}

/* WRITE and TRUNCATE. With pages, neither reads a body. So one stays a body however it shrinks. */
static int write_part(struct txn_run *r, const struct kv_write *w)
{
    const bool truncates = w->op == KV_TRUNCATE;
    struct overlay_slot *slot;
    uint8_t *p;
    int err = (r->round->has_pages ? load_row : load)(r, w->key, &slot);

    if (err || (truncates && !slot->exists))
        return err;
    if (r->round->has_pages && txn_covers(w, slot)) {
        replace(slot, truncates ? BYTES_NONE : w->value);
        return 0;
    }
    if (slot->apart)
        return edit_body(r, slot, w);
    if (truncates)
        return own(r, slot, w->arg, &p);
    err = own(r, slot, MAX(slot->exists ? slot->data.n : 0, w->arg + w->value.n), &p);
    if (!err && w->value.n)
        memcpy(p + w->arg, w->value.p, w->value.n);
    return err;
}

/* ADD64, MAX64, TIME64. */
static int write_number(struct txn_run *r, const struct kv_write *w)
{
    struct overlay_slot *slot;
    uint8_t *p;
    int err = load(r, w->key, &slot);

    if (err)
        return err;
    if (!slot->exists || slot->data.n < 8 || w->arg > slot->data.n - 8)
        return ERR_FAILED;
    err = own(r, slot, slot->data.n, &p);
    if (err)
        return err;
    p += w->arg;
    if (w->op == KV_ADD64)
        put_le64(p, get_le64(p) + get_le64(w->value.p));
    else if (w->op == KV_MAX64)
        put_le64(p, MAX(get_le64(p), get_le64(w->value.p)));
    else
        put_le64(p, r->time);
    return 0;
}

static void drop(struct overlay_slot *slot)
{
    replace(slot, BYTES_NONE);
    slot->exists = false;
}

void txn_note_old(struct overlay_slot *slot, const struct shard_marks *marks, struct bytes row,
                  struct arena *a)
{
    bool needed = shard_marks_need_row(marks, row.n);

    slot->knows_old = !needed || row.p;
    slot->old = needed && row.p ? arena_copy(a, row) : BYTES_NONE;
}

/* A prepared part that fits still does at its OUTCOME: until then its shards get no mark, and
 * the rows in its ranges do not grow. */
size_t txn_kept_bytes(const struct shard_marks *marks, struct bytes row)
{
    return marks->n > 0 ? row.n - MIN(row.n, VALUE_HEAD) : 0;
}

/* Both the store's keys and the overlay's, in one order; where both have a key the overlay is
 * right. */
static int drop_range(struct txn_run *r, const struct kv_write *w, struct round_iter *it,
                      uint64_t *ret_count)
{
    const struct shard_marks *marks = &r->marks[layout_shard(w->key)];
    struct bytes key = BYTES_NONE, value;
    bool stored = round_iter_next(it, &key, &value);
    unsigned at = 0;
    uint64_t count = 0;

    while (count < w->arg && (stored || at < r->range->len)) {
        struct overlay_slot *slot = NULL;
        int order = -1;

        if (at < r->range->len) {
            slot = overlay_at(r->overlay, g_array_index(r->range, unsigned, at));
            order = stored ? bytes_cmp(key, slot->key) : 1;
        }
        if (order <= 0 && !take(&r->kept_left, txn_kept_bytes(marks, value)))
            return ERR_TOO_BIG;
        if (order < 0) {
            slot = overlay_touch(r->overlay, arena_copy(r->arena, key));
            txn_note_old(slot, marks, value, r->arena);
        } else {
            at++;
        }
        if (order < 0 || slot->exists) {
            drop(slot);
            count++;
        }
        if (order <= 0)
            stored = round_iter_next(it, &key, &value);
    }
    *ret_count = count;
    return 0;
}

static int write_delete_range(struct txn_run *r, const struct kv_write *w)
{
    struct msg_txn_reply *reply = r->reply;
    uint64_t count = 0;
    struct bytes lo, hi;
    int status = 0, err = 0;

    layout_data_range(r->arena, w->key, w->hi, &lo, &hi);
    if (bytes_cmp(lo, hi) < 0) {
        overlay_range(r->overlay, lo, hi, r->range);
        struct round_iter *it = round_names_open(r->round, lo, hi);
        status = drop_range(r, w, it, &count);
        err = round_iter_close(it);
    }
    reply->deleted[reply->n_deleted++] = (struct counter){.value = count};
    return err ? err : status;
}

static int run_write(struct txn_run *r, const struct kv_write *w)
{
    switch (w->op) {
    case KV_PUT:
        replace(touch(r, w->key), w->value);
        return 0;
    case KV_DELETE:
        drop(touch(r, w->key));
        return 0;
    case KV_DELETE_RANGE:
        return write_delete_range(r, w);
    case KV_WRITE:
    case KV_TRUNCATE:
        return write_part(r, w);
    case KV_CLONE:
        return !w->arg || shard_marks_find(&r->marks[layout_shard(w->key)], w->arg) ? 0
                                                                                    : ERR_FAILED;
    }
    return write_number(r, w);
}

static int run_writes(struct txn_run *r, uint32_t *ret_failed)
{
    const struct msg_txn *t = r->txn;
    unsigned ranges = 0;
    int err = 0;

    for (uint32_t i = 0; i < t->n_writes; i++)
        ranges += t->writes[i].op == KV_DELETE_RANGE;
    if (ranges)
        r->reply->deleted = arena_array(r->arena, ranges, sizeof(struct counter));
    for (uint32_t i = 0; !err && i < t->n_writes; i++) {
        err = run_write(r, &t->writes[i]);
        if (err == ERR_FAILED)
            *ret_failed = t->n_compares + i;
    }
    return err;
}

/* --- the whole -------------------------------------------------------------------------------- */

static int run_all(struct txn_run *r, uint32_t *ret_failed)
{
    const struct msg_txn *t = r->txn;
    int outcome = 0;

    for (uint32_t i = 0; !outcome && i < t->n_compares; i++) {
        outcome = compare(r, &t->compares[i]);
        *ret_failed = i;
    }
    if (outcome < 0)
        return outcome;
    int err = run_reads(r); /* also of a transaction that FAILED: they say why */
    if (err || outcome)
        return err ? err : outcome;
    return run_writes(r, ret_failed);
}

int kv_txn_run(struct txn_run *r, struct msg_txn_reply *ret)
{
    size_t limit = r->txn->n_writes || r->part ? RESULT_BYTES_MAX : READ_BYTES_MAX;
    uint32_t failed = 0;

    *ret = (struct msg_txn_reply){.time = r->time};
    r->reply = ret;
    r->reply_left = limit - REPLY_ROOM - (size_t)r->txn->n_reads * RESULT_HEAD;
    r->work_left = r->is_voted ? SIZE_MAX : TXN_WORK_MAX;
    r->kept_left = TXN_KEPT_MAX;
    int outcome = run_all(r, &failed);
    if (outcome < 0)
        return outcome;
    ret->status = (uint16_t)outcome;
    if (outcome == ERR_FAILED)
        ret->failed = failed;
    if (outcome == ERR_TOO_BIG)
        ret->n_reads = 0;
    if (outcome)
        ret->n_deleted = 0;
    return 0;
}
