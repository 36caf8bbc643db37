/* SPDX-License-Identifier: Apache-2.0 */
/* iter.c - iterates over the table store, and shows each map as its value. */
#include "cluster/store/pages/impl.h"

struct store_iter {
    struct reading reading;
    bool names;
    struct pin pin;
    bool is_pinned;
    struct store_iter *rows; /* of the table store; NULL: closed, and to be opened at `from` */
    struct enc from, hi;     /* the rows that it has not seen yet */
    struct arena arena;      /* of the last row */
    bool has_ended;
    int err;
    /* The last row. */
    struct bytes key;
    size_t size;
};

/* A bound just behind an editable key must lie behind its map, too. */
static void set_bound(struct enc *e, struct bytes bound)
{
    const struct bytes head = bytes_of(bound.p, MIN(bound.n, STORE_EDITABLE_SIZE));
    const bool is_behind = bound.n > head.n && store_is_editable(head);
    enc_reset(e);
    enc_raw(e, bound.p, is_behind ? head.n : bound.n);
    if (is_behind)
        enc_u8(e, 1);
}

/* --- rows ------------------------------------------------------------------------------------- */

static struct store_iter *open_rows(const struct store_iter *it, struct bytes hi)
{
    struct store *t = it->reading.pages->tables;
    struct store_view *view = it->reading.view ? it->reading.view->tables : NULL;
    const struct bytes lo = enc_view(&it->from);
    if (it->reading.no_wait)
        return t->ops->try_open(t, view, lo, hi, it->names);
    return it->names ? store_names_open(t, lo, hi) : t->ops->iter_open(t, view, lo, hi);
}

static bool has_no_row_before(const struct store_iter *it, struct bytes hi)
{
    const struct store_ops *ops = it->reading.pages->tables->ops;
    struct bytes key, value;
    if (bytes_cmp(enc_view(&it->from), hi) >= 0)
        return true;
    struct store_iter *rows = open_rows(it, hi);
    const bool has_row = ops->iter_next(rows, &key, &value);
    return ops->iter_close(rows) == 0 && !has_row;
}

/* The table store's iterator fails at a damaged large value without naming it. This finds its key,
 * and makes sure that the failure was not that of a table before it. */
static bool find_damaged_row(struct store_iter *it, struct bytes *ret_key, struct bytes *ret_value)
{
    struct store *t = it->reading.pages->tables;
    struct store_view *snapshot = it->reading.view ? NULL : t->ops->view_open(t);
    struct bytes key;
    size_t size;
    const bool found = t->ops->first_key(t, snapshot ? snapshot : it->reading.view->tables,
                                         enc_view(&it->from), &it->arena, &key, &size);
    t->ops->view_close(t, snapshot);
    if (!found || size < STORE_LARGE || bytes_cmp(key, enc_view(&it->hi)) >= 0 ||
        !has_no_row_before(it, key))
        return false;
    *ret_key = key;
    *ret_value = bytes_of(NULL, size);
    return true;
}

/* The value's p is NULL if it was not read. */
static bool next_row(struct store_iter *it, struct bytes *ret_key, struct bytes *ret_value)
{
    const struct store_ops *ops = it->reading.pages->tables->ops;
    /* Twice: the value at which it failed may have been replaced since it was opened. */
    for (bool is_last_try = false;; is_last_try = true) {
        if (!it->rows)
            it->rows = open_rows(it, enc_view(&it->hi));
        if (ops->iter_next(it->rows, ret_key, ret_value))
            break;
        int err = ops->iter_close(TAKE(it->rows));
        if (is_read_error(err) && find_damaged_row(it, ret_key, ret_value))
            break;
        if (!is_read_error(err) || is_last_try) {
            it->err = err;
            it->has_ended = true;
            return false;
        }
    }
    enc_reset(&it->from);
    enc_raw(&it->from, ret_key->p, ret_key->n);
    enc_u8(&it->from, 0);
    return true;
}

/* --- values ----------------------------------------------------------------------------------- */

/* The show functions return 0 and the value, -ERR_NOT_FOUND for a row to skip, or another error. */
static int show_map(struct store_iter *it, struct bytes row, struct bytes *ret)
{
    struct page_map m;
    int err = row.p ? page_map_decode(row, &it->arena, &m) : read_map(&it->reading, it->key, &m);
    if (err < 0)
        return err;
    it->size = m.size;
    if (!it->names)
        return read_mapped(&it->reading, it->key, &m, WHOLE_VALUE, ret);
    *ret = bytes_of(NULL, m.size);
    return 0;
}

static int show_plain(struct store_iter *it, struct bytes row, struct bytes *ret)
{
    struct page_map m;
    int err = store_is_editable(it->key) ? read_map(&it->reading, it->key, &m) : -ERR_NOT_FOUND;
    if (err != -ERR_NOT_FOUND)
        return err < 0 ? err : -ERR_NOT_FOUND; /* the base of the map that follows */
    it->size = row.n;
    if (!row.p && row.n > 0 && !it->names)
        return read_plain(&it->reading, it->key, ret);
    *ret = row;
    return 0;
}

bool pages_iter_next(struct store_iter *it, struct bytes *ret_key, struct bytes *ret_value)
{
    struct bytes key, row;
    while (it->err == 0 && !it->has_ended) {
        arena_reset(&it->arena);
        if (!next_row(it, &key, &row))
            break;
        it->key = bytes_of(key.p, key.n - is_map_key(key));
        int err = (is_map_key(key) ? show_map : show_plain)(it, row, ret_value);
        if (err == 0) {
            *ret_key = it->key;
            return true;
        }
        it->err = err == -ERR_NOT_FOUND ? 0 : err;
    }
    return false;
}

bool pages_iter_skip(struct store_iter *it, bool any, struct bytes *ret_key, size_t *ret_size)
{
    if (it->err != STORE_LOST && !(any && it->err == STORE_DAMAGED))
        return false;
    it->err = 0;
    *ret_key = it->key;
    *ret_size = it->size;
    return true;
}

/* --- life ------------------------------------------------------------------------------------- */

struct store_iter *pages_iter_open(struct pages *p, struct store_view *view, struct bytes lo,
                                   struct bytes hi, bool names, bool no_wait)
{
    const struct bytes end = bytes_str(STORE_KEYS_END);
    struct store_iter *it = g_new0(struct store_iter, 1);
    it->reading = (struct reading){p, view, no_wait, &it->arena};
    it->names = names;
    it->is_pinned = !view && !names;
    if (it->is_pinned)
        pin_take(p, &it->pin, false);
    set_bound(&it->from, lo);
    set_bound(&it->hi, hi.n > 0 && bytes_cmp(hi, end) < 0 ? hi : end);
    it->rows = open_rows(it, enc_view(&it->hi));
    return it;
}

int pages_iter_close(struct store_iter *it)
{
    if (!it)
        return 0;
    struct pages *p = it->reading.pages;
    int err = it->rows ? p->tables->ops->iter_close(it->rows) : 0;
    if (it->err < 0)
        err = it->err;
    if (it->is_pinned)
        pin_release(p, &it->pin);
    enc_finish(&it->from);
    enc_finish(&it->hi);
    arena_finish(&it->arena);
    g_free(it);
    return err;
}
