/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/snapshot/history.h"

/* 1: found; 0: the key was absent at that counter; -ERR_CORRUPT. */
static int find_old(struct bytes row, uint64_t counter, struct old_value *ret)
{
    int more;

    while ((more = old_value_next(&row, ret)) > 0 && !old_value_is_at(ret, counter))
        ;
    return more;
}

int history_get(struct round *r, struct bytes key, uint64_t counter, struct arena *a,
                struct value *ret)
{
    struct old_value old;
    struct value live;
    struct bytes row;
    int err = round_get(r, key, a, &row);

    if (!err)
        err = value_decode(row, &live);
    if (!err && live.version <= counter) {
        *ret = live;
        return 0;
    }
    if (err && (err != -ERR_NOT_FOUND || counter == HISTORY_NOW))
        return err;
    err = round_get(r, layout_history_key(a, key), a, &row);
    if (err)
        return err;
    int found = find_old(row, counter, &old);
    if (found <= 0)
        return found ? found : -ERR_NOT_FOUND;
    if (old.value.version == VERSION_LOST) /* which a reply could not tell from an absent key */
        return STORE_LOST;
    *ret = old.value;
    return 0;
}

int history_part(struct round *r, unsigned shard, const struct value *v, struct store_part part,
                 struct arena *a, struct bytes *ret)
{
    struct bytes got;

    if (!v->apart || part.len == 0) {
        *ret = store_part_of(v->data, part);
        return 0;
    }
    const struct bytes key = layout_body_key(a, shard, value_body_name(v));
    int err = part.len == value_size(v) ? round_get(r, key, a, &got)
                                        : round_get_part(r, key, part, a, &got);
    err = value_check_body(part.len, err, &got);
    if (!err)
        *ret = got;
    return err;
}

int history_contents(struct round *r, unsigned shard, const struct value *v, struct arena *a,
                     struct bytes *ret)
{
    return history_part(r, shard, v, value_part(v, 0, VALUE_MAX), a, ret);
}

/* --- ranges ----------------------------------------------------------------------------------- */

static struct history_side side_open(struct round *r, struct bytes lo, struct bytes hi)
{
    return (struct history_side){.it = round_iter_open(r, lo, hi), .more = true, .used = true};
}

static struct history_side old_open(struct round *r, struct bytes lo, struct bytes hi,
                                    struct arena *a)
{
    return side_open(r, layout_history_key(a, lo), layout_history_key(a, hi));
}

void history_iter_open(struct history_iter *it, struct round *r, struct bytes lo, struct bytes hi,
                       uint64_t counter, struct arena *a)
{
    *it = (struct history_iter){.counter = counter, .died_by = UINT64_MAX};
    it->live = side_open(r, lo, hi);
    if (counter != HISTORY_NOW)
        it->old = old_open(r, lo, hi, a);
}

void history_changes_open(struct history_iter *it, struct round *r, struct bytes lo,
                          struct bytes hi, uint64_t counter, uint64_t until, struct arena *a)
{
    *it = (struct history_iter){.counter = counter, .died_by = until};
    it->old = old_open(r, lo, hi, a);
}

/* Steps past a used row. That cannot be done earlier, because the caller may read the row until
 * this call. */
static void side_step(struct history_side *s)
{
    if (s->more && s->used)
        s->more = round_iter_next(s->it, &s->key, &s->row);
    s->used = false;
}

static struct bytes after_table(struct bytes key)
{
    return bytes_of(key.p + 3, key.n - 3);
}

/* Finds the value at the iterator's counter among the `used` rows. Returns 1, or 0 if the key had
 * no value then, or -ERR_CORRUPT. */
static int choose(struct history_iter *it, struct value *ret)
{
    struct old_value old;

    if (it->live.used) {
        it->bytes += it->live.row.n;
        if (value_decode(it->live.row, ret) < 0)
            return -ERR_CORRUPT;
        if (ret->version <= it->counter)
            return 1;
    }
    if (!it->old.used)
        return 0;
    it->bytes += it->old.row.n;
    int found = find_old(it->old.row, it->counter, &old);
    if (found <= 0)
        return found;
    *ret = old.value;
    return old.died <= it->died_by;
}

bool history_iter_next(struct history_iter *it, struct bytes *ret_key, struct value *ret)
{
    struct history_side *live = &it->live, *old = &it->old;

    while (!it->err && it->stop.n == 0) {
        side_step(live);
        side_step(old);
        if (!live->more && !old->more)
            break;
        int order = !old->more    ? -1
                    : !live->more ? 1
                                  : bytes_cmp(after_table(live->key), after_table(old->key));
        struct bytes key = order <= 0 ? live->key : old->key;
        if (it->passed >= HISTORY_PASSED_MAX || it->bytes >= HISTORY_BYTES_MAX) {
            it->stop = key;
            break;
        }
        live->used = order <= 0;
        old->used = order >= 0;
        int found = choose(it, ret);
        if (found > 0) {
            *ret_key = key;
            return true;
        }
        it->err = found;
        it->passed++;
    }
    return false;
}

int history_iter_close(struct history_iter *it)
{
    int live = it->live.it ? round_iter_close(it->live.it) : 0;
    int old = it->old.it ? round_iter_close(it->old.it) : 0;

    return it->err ? it->err : live ? live : old;
}
