/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/snapshot/copy_on_write.h"

void cow_init(struct cow *e, struct round *round, const struct shard_marks *marks, struct arena *a)
{
    *e = (struct cow){.round = round, .marks = marks, .arena = a};
    overlay_init(&e->rows);
}

void cow_finish(struct cow *e)
{
    overlay_finish(&e->rows);
}

void cow_reset(struct cow *e)
{
    overlay_reset(&e->rows);
    e->n_shards = e->n_bodies = 0;
    e->copied = 0;
    e->err = 0;
}

void cow_fail(struct cow *e, int err)
{
    if (!e->err)
        e->err = err;
}

static struct cow_shard *find_shard(struct cow *e, unsigned shard)
{
    for (unsigned i = 0; i < e->n_shards; i++) {
        if (e->shards[i].shard == shard)
            return &e->shards[i];
    }
    return NULL;
}

struct cow_shard *cow_shard(struct cow *e, unsigned shard)
{
    const struct shard_marks *m = &e->marks[shard];
    struct cow_shard *s = find_shard(e, shard);

    if (s)
        return s;
    ASSERT(e->n_shards < ARRAY_LEN(e->shards));
    s = &e->shards[e->n_shards++];
    *s = (struct cow_shard){shard, m->history_bytes, m->n_shared, m->tags};
    return s;
}

/* --- rows ------------------------------------------------------------------------------------- */

/* Empty if it is absent: no row that is read here is empty. */
static struct bytes get(struct cow *e, struct bytes key)
{
    const struct overlay_slot *slot = overlay_find(&e->rows, key);
    struct bytes row;

    if (slot)
        return slot->data;
    int err = round_get(e->round, key, e->arena, &row);
    if (err != -ERR_NOT_FOUND)
        cow_fail(e, err == 0 && row.n == 0 ? -ERR_CORRUPT : err);
    return err ? BYTES_NONE : row;
}

/* Both are borrowed. An empty row is deleted. */
static void set(struct cow *e, struct bytes key, struct bytes row)
{
    struct overlay_slot *slot = overlay_touch(&e->rows, key);

    slot->data = row;
    slot->exists = row.n > 0;
    slot->edit = NULL;
}

/* --- bodies ----------------------------------------------------------------------------------- */

/* No other transaction has this version, not even one that has reserved it. */
static struct bytes new_name(struct cow *e, uint64_t version)
{
    uint8_t *p = arena_alloc(e->arena, BODY_NAME);

    put_be64(p, version);
    put_be32(p + 8, e->n_bodies++);
    return bytes_of(p, BODY_NAME);
}

static void warm(struct cow *e, struct bytes key, uint32_t off, uint32_t len)
{
    if (e->round->has_pages)
        cow_fail(e, round_warm(e->round, key, (struct store_part){off, len}));
}

/* What the store will read for it: what is left of a body that is copied, else the pages that are
 * written in part. A byte beyond the end stands for what it reads besides. */
static void warm_edit(struct cow *e, const struct body_edit *edit, bool copies)
{
    const struct bytes from = edit->edit.from;

    warm(e, from, copies ? 0 : edit->old_size, copies ? edit->size : 1);
    for (const struct store_patch *p = edit->edit.patches; p && !copies; p = p->next) {
        const uint32_t end = p->off + (uint32_t)p->data.n;

        if (p->off % PAGE_BYTES > 0)
            warm(e, from, p->off - p->off % PAGE_BYTES, 1);
        if (end % PAGE_BYTES > 0 && end < edit->old_size)
            warm(e, from, end - end % PAGE_BYTES, 1);
    }
}

/* Both return the reference. `name`: of a body that this entry has deleted; empty: it gets a new one. */
static struct value edit_body(struct cow *e, unsigned shard, struct body_edit *edit,
                              uint64_t version, struct bytes name)
{
    edit->edit.is_new = name.n == 0;
    if (edit->edit.is_new)
        name = new_name(e, version);
    if (edit->edit.from.n > 0)
        warm_edit(e, edit, edit->edit.is_new);
    overlay_touch(&e->rows, layout_body_key(e->arena, shard, name))->edit = edit;
    return value_apart(e->arena, version, edit->size, name);
}

static struct value put_body(struct cow *e, unsigned shard, struct bytes data, uint64_t version,
                             struct bytes name)
{
    if (e->round->has_pages && data.n >= BODY_MIN)
        return edit_body(e, shard, body_edit_of(e->arena, data), version, name);
    if (name.n == 0)
        name = new_name(e, version);
    const struct bytes key = layout_body_key(e->arena, shard, name);
    warm(e, key, 0, 0);
    set(e, key, data);
    return value_apart(e->arena, version, data.n, name);
}

/* The same value, in a new body. `version`: the transaction's. */
static struct value set_apart(struct cow *e, unsigned shard, const struct value *v,
                              uint64_t version)
{
    return (struct value){v->version, true, put_body(e, shard, v->data, version, BYTES_NONE).data};
}

/* References to the body of v beyond the first. */
static uint64_t get_shared(struct cow *e, unsigned shard, const struct value *v)
{
    struct bytes key = layout_shared_key(e->arena, shard, value_body_name(v));

    if (e->marks[shard].n_shared == 0 && !overlay_find(&e->rows, key))
        return 0;
    struct bytes row = get(e, key);
    if (row.n != 0 && row.n != 8)
        cow_fail(e, -ERR_CORRUPT);
    return row.n == 8 ? get_le64(row.p) : 0;
}

static void set_shared(struct cow *e, unsigned shard, const struct value *v, uint64_t from,
                       uint64_t to)
{
    struct cow_shard *s = cow_shard(e, shard);
    uint8_t *p = arena_alloc(e->arena, 8);

    put_le64(p, to);
    set(e, layout_shared_key(e->arena, shard, value_body_name(v)), bytes_of(p, to ? 8 : 0));
    s->n_shared += from == 0;
    s->n_shared -= to == 0;
}

void cow_share(struct cow *e, unsigned shard, const struct value *v)
{
    uint64_t others = get_shared(e, shard, v);

    set_shared(e, shard, v, others, others + 1);
}

/* True: that was the last reference, and the body is deleted. */
static bool release(struct cow *e, unsigned shard, const struct value *v)
{
    if (!v->apart)
        return false;
    uint64_t others = get_shared(e, shard, v);
    if (others > 0) {
        set_shared(e, shard, v, others, others - 1);
        return false;
    }
    const struct bytes key = layout_body_key(e->arena, shard, value_body_name(v));
    warm(e, key, 0, 0);
    set(e, key, BYTES_NONE);
    return true;
}

static void set_reference(struct cow *e, struct bytes key, const struct value *apart)
{
    uint8_t *p = arena_alloc(e->arena, VALUE_HEAD + REFERENCE_SIZE);

    tag_set_add(&cow_shard(e, layout_shard(key))->tags, key);
    value_encode(p, apart);
    set(e, key, bytes_of(p, VALUE_HEAD + REFERENCE_SIZE));
}

struct value cow_move_apart(struct cow *e, struct bytes key, const struct value *v,
                            uint64_t version)
{
    const struct value apart = set_apart(e, layout_shard(key), v, version);

    set_reference(e, key, &apart);
    return apart;
}

/* --- history ---------------------------------------------------------------------------------- */

/* The row without the old values that no mark sees, and with `last` at its end. */
static struct bytes prune(struct cow *e, unsigned shard, struct bytes row, struct bytes last,
                          unsigned *ret_count)
{
    uint8_t *p = arena_alloc(e->arena, row.n + last.n);
    struct old_value old;
    size_t n = 0;
    int more;

    for (*ret_count = 0; (more = old_value_next(&row, &old)) > 0; ++*ret_count) {
        if (shard_marks_see(&e->marks[shard], &old)) {
            memcpy(p + n, old.encoded.p, old.encoded.n);
            n += old.encoded.n;
            continue;
        }
        (void)release(e, shard, &old.value);
        cow_shard(e, shard)->history_bytes -= old_value_bytes(&old.value);
    }
    cow_fail(e, more);
    if (last.n)
        memcpy(p + n, last.p, last.n);
    return bytes_of(p, n + last.n);
}

unsigned cow_sweep_row(struct cow *e, struct bytes key, struct bytes row)
{
    unsigned count;
    struct bytes rest = prune(e, layout_shard(key), row, BYTES_NONE, &count);

    if (rest.n < row.n)
        set(e, arena_copy(e->arena, key), rest);
    return count;
}

/* The reference passes from the live row to history. Pruning here bounds a row by MARKS_MAX old
 * values, however far the sweep lags. */
static void keep(struct cow *e, struct bytes data_key, struct value v, uint64_t died)
{
    struct bytes key = layout_history_key(e->arena, data_key);
    unsigned shard = layout_shard(key), count;

    e->copied += v.apart ? 0 : v.data.n;
    if (!v.apart && v.data.n > HISTORY_INLINE_MAX)
        v = set_apart(e, shard, &v, died);
    set(e, key, prune(e, shard, get(e, key), old_value_encode(e->arena, &v, died), &count));
    cow_shard(e, shard)->history_bytes += old_value_bytes(&v);
}

/* --- writes ----------------------------------------------------------------------------------- */

/* The row that a blind write replaces. Without marks only a reference matters, so a large value that
 * cannot be read counts as absent: the result is that of an intact replica. */
static struct bytes get_replaced(struct cow *e, struct bytes key)
{
    bool had_error = e->err != 0;
    struct bytes row = get(e, key);

    if (had_error || !store_is_value_damage(e->err) || e->marks[layout_shard(key)].n > 0)
        return row;
    e->err = 0;
    return BYTES_NONE;
}

/* Returns the name of the old value's body if that was deleted, else nothing. */
static struct bytes retire(struct cow *e, const struct overlay_slot *slot, uint64_t version)
{
    unsigned shard = layout_shard(slot->key);
    struct value old;

    if (e->marks[shard].n == 0 && !tag_set_has(&e->marks[shard].tags, slot->key))
        return BYTES_NONE;
    struct bytes stored = slot->knows_old ? slot->old : get_replaced(e, slot->key);
    if (stored.n == 0)
        return BYTES_NONE;
    if (value_decode(stored, &old) < 0)
        cow_fail(e, -ERR_CORRUPT);
    else if (shard_marks_keep(&e->marks[shard], old.version))
        keep(e, slot->key, old, version);
    else if (release(e, shard, &old))
        return value_body_name(&old);
    return BYTES_NONE;
}

void cow_write(struct cow *e, struct overlay_slot *slot, uint64_t version)
{
    unsigned shard = layout_shard(slot->key);

    if (!e->marks[shard].bodies && !find_shard(e, shard))
        return;
    struct bytes name = retire(e, slot, version);
    if (!slot->exists || (!slot->apart && slot->data.n < BODY_MIN))
        return;
    tag_set_add(&cow_shard(e, shard)->tags, slot->key);
    /* With the old name, a block that is appended to replaces one row, and leaves no tombstones. */
    if (slot->edit)
        slot->data = edit_body(e, shard, slot->edit, version, name).data;
    else if (!slot->apart)
        slot->data = put_body(e, shard, slot->data, version, name).data;
    slot->apart = true;
}

void cow_abandon(struct cow *e, struct bytes key, uint32_t size, uint64_t version)
{
    const unsigned shard = layout_shard(key);
    struct body_edit *edit = body_edit_create(e->arena, BYTES_NONE, 0);

    body_edit_add(edit, e->arena, (struct store_patch){.op = PATCH_TRUNCATE, .off = size});
    for (uint32_t off = 0; off < size; off += PAGE_BYTES)
        body_edit_add(edit, e->arena, (struct store_patch){.op = PATCH_LOSE, .off = off});
    const struct value lost = edit_body(e, shard, edit, version, BYTES_NONE);
    set_reference(e, key, &lost);
    if (e->marks[shard].n == 0)
        return;
    cow_share(e, shard, &lost);
    keep(e, key, (struct value){VERSION_LOST, true, lost.data}, version);
}
