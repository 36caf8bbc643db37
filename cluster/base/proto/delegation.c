/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/delegation.h"

#include <stdlib.h>
#include "cluster/base/search.h"

#define TAG_AT      2
#define ID_AT       3
#define RANGE_BYTES 16

/* --- claims ----------------------------------------------------------------------------------- */

struct bytes delegation_claim_encode(const struct delegation_claim *c, struct arena *a)
{
    if (c->n_ids == 0 && c->first == c->end)
        return BYTES_NONE;
    ASSERT(c->tags.n > 0 && c->tags.n <= DELEGATION_TAGS_MAX);
    size_t n = 1 + c->tags.n + RANGE_BYTES;
    uint8_t *p = arena_alloc(a, n + 8 * c->n_ids);
    uint64_t *ids = g_memdup2(c->ids, c->n_ids * sizeof(*ids));

    p[0] = (uint8_t)c->tags.n;
    memcpy(p + 1, c->tags.p, c->tags.n);
    put_le64(p + n - RANGE_BYTES, c->first);
    put_le64(p + n - 8, c->end);
    if (c->n_ids > 0)
        qsort(ids, c->n_ids, sizeof(*ids), compare_u64);
    for (size_t i = 0; i < c->n_ids; i++) {
        if (i > 0 && ids[i] == ids[i - 1])
            continue;
        put_le64(p + n, ids[i]);
        n += 8;
    }
    g_free(ids);
    return bytes_of(p, n);
}

int delegation_claim_check(struct bytes in)
{
    if (in.n == 0)
        return 0;
    size_t tags = in.p[0], head = 1 + tags + RANGE_BYTES;

    if (tags == 0 || tags > DELEGATION_TAGS_MAX || in.n < head || (in.n - head) % 8 != 0 ||
        memchr(in.p + 1, DELEGATION_RECALL_TAG, tags))
        return -ERR_INVALID;
    if ((in.n - head) / 8 > DELEGATION_IDS_MAX)
        return -ERR_TOO_BIG;
    uint64_t first = get_le64(in.p + head - RANGE_BYTES), end = get_le64(in.p + head - 8);
    if (first > end || (first == end && in.n == head))
        return -ERR_INVALID;
    for (size_t at = head + 8; at < in.n; at += 8) {
        if (get_le64(in.p + at - 8) >= get_le64(in.p + at))
            return -ERR_INVALID;
    }
    return 0;
}

int delegation_claim_decode(struct bytes in, struct arena *a, struct delegation_claim *ret)
{
    int err = delegation_claim_check(in);

    if (err)
        return err;
    *ret = (struct delegation_claim){0};
    if (in.n == 0)
        return 0;
    size_t head = 1 + (size_t)in.p[0] + RANGE_BYTES, n = (in.n - head) / 8;
    uint64_t *ids = arena_array(a, n, sizeof(*ids));
    for (size_t i = 0; i < n; i++)
        ids[i] = get_le64(in.p + head + 8 * i);
    *ret = (struct delegation_claim){
        .tags = bytes_of(in.p + 1, in.p[0]),
        .ids = ids,
        .n_ids = n,
        .first = get_le64(in.p + head - RANGE_BYTES),
        .end = get_le64(in.p + head - 8),
    };
    return 0;
}

/* --- what a claim covers ---------------------------------------------------------------------- */

bool delegation_claim_find(const struct delegation_claim *c, uint64_t lo, uint64_t hi,
                           uint64_t *ret_id)
{
    size_t at = LOWER_BOUND(i, c->n_ids, c->ids[i] < lo);
    uint64_t from = MAX(lo, c->first);
    bool listed = at < c->n_ids && c->ids[at] <= hi, in_range = from < c->end && from <= hi;

    if (listed || in_range)
        *ret_id = listed && (!in_range || c->ids[at] < from) ? c->ids[at] : from;
    return listed || in_range;
}

/* The id of a key, with zeros for the bytes that a short key lacks. */
static uint64_t id_of(struct bytes key)
{
    uint8_t p[8] = {0};

    memcpy(p, key.p + ID_AT, MIN(key.n - ID_AT, sizeof(p)));
    return get_be64(p);
}

static bool covers_range(const struct delegation_claim *c, uint8_t tag, struct bytes lo,
                         struct bytes hi, uint64_t *ret_id)
{
    bool to_end = get_be16(hi.p) != get_be16(lo.p);
    uint64_t first = 0, last = UINT64_MAX;

    if (lo.n > TAG_AT && lo.p[TAG_AT] > tag)
        return false;
    if (lo.n > TAG_AT && lo.p[TAG_AT] == tag)
        first = id_of(lo);
    if (!to_end && (hi.n <= TAG_AT || hi.p[TAG_AT] < tag))
        return false;
    if (!to_end && hi.p[TAG_AT] == tag) {
        bool reaches_in = hi.n > DELEGATION_KEY; /* else all keys of hi's id lie behind it */
        if (!reaches_in && id_of(hi) == 0)
            return false;
        last = id_of(hi) - !reaches_in;
    }
    return delegation_claim_find(c, first, last, ret_id);
}

bool delegation_claim_covers(const struct delegation_claim *c, struct bytes key, struct bytes hi,
                             uint64_t *ret_id)
{
    for (size_t i = 0; i < c->tags.n; i++) {
        if (hi.n > 0 && covers_range(c, c->tags.p[i], key, hi, ret_id))
            return true;
        if (hi.n == 0 && key.n >= DELEGATION_KEY && key.p[TAG_AT] == c->tags.p[i])
            return delegation_claim_find(c, id_of(key), id_of(key), ret_id);
    }
    return false;
}

/* --- transactions and recalls ----------------------------------------------------------------- */

bool delegation_is_used(const struct msg_txn *t)
{
    for (uint32_t i = 0; t->n_writes > 0 && i < t->n_compares; i++) {
        if (t->compares[i].op == KV_DELEGATED)
            return true;
    }
    return delegation_write(t) != NULL;
}

struct bytes delegation_key(uint8_t space[DELEGATION_KEY], uint16_t shard, uint8_t tag, uint64_t id)
{
    put_be16(space, shard);
    space[TAG_AT] = tag;
    put_be64(space + ID_AT, id);
    return bytes_of(space, DELEGATION_KEY);
}

struct bytes delegation_recall_key(uint8_t space[DELEGATION_KEY], uint16_t shard, uint64_t id)
{
    return delegation_key(space, shard, DELEGATION_RECALL_TAG, id);
}

bool delegation_recall_parse(struct bytes key, uint16_t *ret_shard, uint64_t *ret_id)
{
    if (key.n != DELEGATION_KEY || key.p[TAG_AT] != DELEGATION_RECALL_TAG)
        return false;
    *ret_shard = get_be16(key.p);
    *ret_id = id_of(key);
    return true;
}
