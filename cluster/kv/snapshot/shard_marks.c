/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/snapshot/shard_marks.h"

#include "cluster/base/search.h"

#define TAGS_AT  16
#define SWEEP_AT (TAGS_AT + sizeof(struct tag_set))
#define ROW_HEAD (SWEEP_AT + 1)

static unsigned tag_of(struct bytes key)
{
    return key.n > 3 ? key.p[3] : 0;
}

void tag_set_add(struct tag_set *s, struct bytes key)
{
    s->bits[tag_of(key) / 8] |= (uint8_t)(1u << tag_of(key) % 8);
}

bool tag_set_has(const struct tag_set *s, struct bytes key)
{
    return s->bits[tag_of(key) / 8] >> tag_of(key) % 8 & 1;
}

void shard_marks_finish(struct shard_marks *m)
{
    g_free((void *)m->cursor.p);
    g_free(m->all);
    memset(m, 0, sizeof(*m));
}

static unsigned place_of(const struct shard_marks *m, uint64_t snapshot)
{
    return LOWER_BOUND(i, m->n, m->all[i].snapshot < snapshot);
}

const struct kv_mark *shard_marks_find(const struct shard_marks *m, uint64_t snapshot)
{
    unsigned at = place_of(m, snapshot);

    return at < m->n && m->all[at].snapshot == snapshot ? &m->all[at] : NULL;
}

bool shard_marks_see(const struct shard_marks *m, const struct old_value *old)
{
    for (unsigned i = 0; i < m->n; i++) {
        if (old_value_is_at(old, m->all[i].counter))
            return true;
    }
    return false;
}

void shard_marks_add(struct shard_marks *m, struct kv_mark mark)
{
    unsigned at = place_of(m, mark.snapshot);

    m->all = g_renew(struct kv_mark, m->all, m->n + 1);
    memmove(&m->all[at + 1], &m->all[at], (m->n - at) * sizeof(*m->all));
    m->all[at] = mark;
    m->n++;
    m->newest = MAX(m->newest, mark.counter);
}

bool shard_marks_remove(struct shard_marks *m, uint64_t snapshot)
{
    unsigned at = place_of(m, snapshot);

    if (at == m->n || m->all[at].snapshot != snapshot)
        return false;
    m->n--;
    memmove(&m->all[at], &m->all[at + 1], (m->n - at) * sizeof(*m->all));
    m->newest = 0;
    for (unsigned i = 0; i < m->n; i++)
        m->newest = MAX(m->newest, m->all[i].counter);
    return true;
}

void shard_marks_set_sweep(struct shard_marks *m, enum sweep_state sweep, struct bytes cursor)
{
    const struct bytes copy = bytes_of(g_memdup2(cursor.p, cursor.n), cursor.n);

    g_free((void *)m->cursor.p);
    m->sweep = sweep;
    m->cursor = copy;
}

/* --- rows ------------------------------------------------------------------------------------- */

struct bytes shard_marks_encode(const struct shard_marks *m, struct arena *a)
{
    uint8_t *p = arena_alloc(a, ROW_HEAD + m->cursor.n);

    put_le64(p, m->history_bytes);
    put_le64(p + 8, m->n_shared);
    memcpy(p + TAGS_AT, m->tags.bits, sizeof(m->tags.bits));
    p[SWEEP_AT] = (uint8_t)m->sweep;
    if (m->cursor.n)
        memcpy(p + ROW_HEAD, m->cursor.p, m->cursor.n);
    return bytes_of(p, ROW_HEAD + m->cursor.n);
}

int shard_marks_decode_shared(struct bytes row, uint64_t *ret)
{
    if (row.n < ROW_HEAD)
        return -ERR_CORRUPT;
    *ret = get_le64(row.p + 8);
    return 0;
}

void shard_marks_bounds(struct arena *a, unsigned shard, struct bytes *ret_lo, struct bytes *ret_hi)
{
    *ret_lo = layout_bodies_key(a, shard);
    layout_shard_bounds(a, shard, TABLE_MARK + 1, ret_hi);
}

static int load_row(struct shard_marks *m, struct bytes key, struct bytes v)
{
    if (key.p[2] == TABLE_MARK) {
        if (key.n != 11 || v.n != 8 || !m->bodies)
            return -ERR_CORRUPT;
        shard_marks_add(m, (struct kv_mark){get_be64(key.p + 3), get_le64(v.p)});
        return 0;
    }
    if (key.n != 4 || key.p[3] != 'b' || v.n < ROW_HEAD || v.p[SWEEP_AT] > SWEEP_TWICE)
        return -ERR_CORRUPT;
    m->bodies = true;
    m->history_bytes = get_le64(v.p);
    m->n_shared = get_le64(v.p + 8);
    memcpy(m->tags.bits, v.p + TAGS_AT, sizeof(m->tags.bits));
    shard_marks_set_sweep(m, (enum sweep_state)v.p[SWEEP_AT],
                          bytes_of(v.p + ROW_HEAD, v.n - ROW_HEAD));
    return 0;
}

int shard_marks_load(struct shard_marks *m, unsigned shard, struct round *r, struct arena *a)
{
    struct bytes lo, hi, key, value;
    int err = 0;

    shard_marks_finish(m);
    shard_marks_bounds(a, shard, &lo, &hi);
    struct round_iter *it = round_iter_open(r, lo, hi);
    while (!err && round_iter_next(it, &key, &value))
        err = load_row(m, key, value);
    int broken = round_iter_close(it);
    if (err || broken)
        shard_marks_finish(m);
    return err ? err : broken;
}
