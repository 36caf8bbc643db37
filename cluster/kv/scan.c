/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/scan.h"

#include "cluster/kv/snapshot/history.h"

#define PAIR_HEAD 16 /* as encoded, without the bytes */

struct scan {
    struct txn_run *run;
    const struct kv_read *read;
    struct kv_result *result;
    GArray *pairs; /* struct kv_pair */
    size_t bytes;
    int err; /* after STORE_MISS it goes on, so that all bodies are fetched at once */
};

static bool is_keys_only(const struct kv_read *read)
{
    return read->op == KV_SCAN && read->off == KV_SCAN_KEYS;
}

static bool wants_value(const struct kv_read *read, const struct value *v)
{
    if (read->op == KV_SCAN_SINCE)
        return v->version > read->off;
    return read->op == KV_SCAN && read->off == KV_SCAN_ALL;
}

/* False: the scan ends before this key. */
static bool add_pair(struct scan *s, struct bytes key, const struct value *v)
{
    struct txn_run *r = s->run;
    uint64_t limit = s->read->len ? MIN(s->read->len, SCAN_ENTRIES_MAX) : SCAN_ENTRIES_MAX;
    bool with_value = wants_value(s->read, v);
    struct bytes name = s->read->op == KV_SCAN_BODIES && v->apart ? value_body_name(v) : BYTES_NONE;
    size_t cost = PAIR_HEAD + key.n + (with_value ? VALUE_HEAD + value_size(v) : name.n);

    s->result->more = s->pairs->len == limit || s->bytes >= SCAN_BYTES_MAX || cost > r->reply_left;
    if (s->result->more)
        return false;
    r->reply_left -= cost;
    s->bytes += cost;
    struct kv_pair pair = {
        .key = layout_client_key(r->arena, key),
        .version = is_keys_only(s->read) ? 0 : v->version,
    };
    if (with_value && v->apart) {
        int err = history_contents(r->round, layout_shard(key), v, r->arena, &pair.value);
        s->err = err ? err : s->err;
    } else if (with_value) {
        pair.value = arena_copy(r->arena, v->data);
    } else if (name.n > 0) {
        pair.value = arena_copy(r->arena, name);
    }
    g_array_append_val(s->pairs, pair);
    return !s->err || s->err == STORE_MISS;
}

static int scan_live(struct scan *s, struct bytes lo, struct bytes hi)
{
    bool keys_only = is_keys_only(s->read);
    struct round_iter *it = (keys_only ? round_names_open : round_iter_open)(s->run->round, lo, hi);
    struct bytes key, stored;
    struct value v = {0};
    int err = 0;

    while (round_iter_next(it, &key, &stored)) {
        err = keys_only ? 0 : value_decode(stored, &v);
        if (err || !add_pair(s, key, &v))
            break;
    }
    int broken = round_iter_close(it);
    return err ? err : broken;
}

static int scan_at_mark(struct scan *s, struct bytes lo, struct bytes hi)
{
    struct txn_run *r = s->run;
    const struct shard_marks *marks = &r->marks[layout_shard(lo)];
    struct history_iter it;
    struct bytes key;
    struct value v;

    if (s->read->op == KV_SCAN_CHANGED)
        history_changes_open(&it, r->round, lo, hi, shard_marks_find(marks, s->read->off)->counter,
                             s->result->version, r->arena);
    else
        history_iter_open(&it, r->round, lo, hi, s->result->version, r->arena);
    while (history_iter_next(&it, &key, &v) && add_pair(s, key, &v))
        ;
    if (it.stop.n > 0)
        s->result->more = true;
    if (it.stop.n > 0 && it.stop.n <= r->reply_left) {
        r->reply_left -= it.stop.n;
        s->result->value = layout_client_key(r->arena, it.stop);
    }
    return history_iter_close(&it);
}

int scan_run(struct txn_run *r, const struct kv_read *read, struct kv_result *ret)
{
    struct bytes lo, hi;

    layout_data_range(r->arena, read->key, read->hi, &lo, &hi);
    if (r->snapshot)
        ret->version = shard_marks_find(&r->marks[layout_shard(lo)], r->snapshot)->counter;
    if (bytes_cmp(lo, hi) >= 0 ||
        (read->op == KV_SCAN_BODIES && r->marks[layout_shard(lo)].n_shared == 0))
        return 0;
    struct scan s = {r, read, ret, g_array_new(false, false, sizeof(struct kv_pair))};
    int err = r->snapshot ? scan_at_mark(&s, lo, hi) : scan_live(&s, lo, hi);
    ret->n_pairs = s.pairs->len;
    ret->pairs = arena_array(r->arena, s.pairs->len, sizeof(struct kv_pair));
    if (s.pairs->len)
        memcpy(ret->pairs, s.pairs->data, s.pairs->len * sizeof(struct kv_pair));
    g_array_free(s.pairs, true);
    return err ? err : s.err;
}
