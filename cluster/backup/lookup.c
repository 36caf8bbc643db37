/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/lookup.h"

#include <pthread.h>
#include <string.h>
#include "cluster/base/codec.h"

struct backup_lookup {
    struct chain *chain;
    pthread_mutex_t lock; /* for the cache, the seekers, and the rows that they give */
    struct seek_cache *cache;
    unsigned n;
    struct seeker *seekers[CHAIN_MAX]; /* by file, the newest first */
};

struct backup_lookup *backup_lookup_create(struct chain *chain, struct seek_limits limits)
{
    struct backup_lookup *l = g_new0(struct backup_lookup, 1);

    ASSERT(!chain_stream(chain, CHAIN_MAX));
    l->chain = chain;
    pthread_mutex_init(&l->lock, NULL);
    l->cache = seek_cache_create(limits);
    for (; chain_stream(chain, l->n); l->n++)
        l->seekers[l->n] = seeker_create(l->cache, chain_stream(chain, l->n));
    return l;
}

void backup_lookup_destroy(struct backup_lookup *l)
{
    if (!l)
        return;
    for (unsigned i = 0; i < l->n; i++)
        seeker_destroy(l->seekers[i]);
    seek_cache_destroy(l->cache);
    pthread_mutex_destroy(&l->lock);
    chain_destroy(l->chain);
    g_free(l);
}

uint64_t backup_lookup_file_bytes(const struct backup_lookup *l)
{
    uint64_t bytes = 0;

    for (unsigned i = 0; i < l->n; i++)
        bytes += seeker_file_bytes(l->seekers[i]);
    return bytes;
}

int backup_lookup_check_ends(const struct backup_lookup *l, struct errmsg *msg)
{
    for (unsigned i = 0; i < l->n; i++) {
        const struct stream *s = chain_stream(l->chain, i);
        if (seeker_ending(l->seekers[i]) == STREAM_WITH_GAPS)
            return stream_gap_error(s, msg);
        if (seeker_ending(l->seekers[i]) == STREAM_CUT)
            return errmsg_set(msg, -ERR_CORRUPT, "%s is truncated, or damaged at its end",
                              stream_name(s));
    }
    return 0;
}

/* --- values ----------------------------------------------------------------------------------- */

/* The file during whose time the shard's counter reached this version, which is not 0. */
static unsigned file_of_version(const struct backup_lookup *l, unsigned shard, uint64_t version)
{
    unsigned file = 0;

    while (stream_head(chain_stream(l->chain, file))->since[shard] >= version)
        file++; /* a chain ends with a full backup, whose `since` is 0 */
    return file;
}

/* 1: the file does not have the key. */
static int find_row(struct backup_lookup *l, unsigned file, struct bytes key,
                    struct moment_row *ret, struct errmsg *msg)
{
    struct moment_row row;
    int rc = seeker_find(l->seekers[file], key, &row, msg);

    if (rc != 0 || !bytes_eq(row.key, key))
        return rc < 0 ? rc : 1;
    *ret = row;
    return 0;
}

/* The value of a row of this file; it lives as long as a row does. The loop ends, because a copy's source is no copy,
 * and a value that is left out is in an older file. */
static int find_value(struct backup_lookup *l, unsigned file, struct moment_row row,
                      struct bytes *ret, struct errmsg *msg)
{
    uint8_t key[KEY_MAX];

    while (!row.value.p) {
        if (row.is_lost)
            return stream_gap_error(chain_stream(l->chain, file), msg);
        const bool is_copy = row.source.n > 0;
        const uint64_t version = row.version;
        memcpy(key, is_copy ? row.source.p : row.key.p, row.key.n);
        if (!is_copy)
            file = file_of_version(l, get_be16(key), version);
        int rc = find_row(l, file, bytes_of(key, row.key.n), &row, msg);
        if (rc < 0)
            return rc;
        if (rc == 1 || (is_copy ? row.source.n > 0 : row.version != version))
            return errmsg_set(msg, -ERR_CORRUPT, "%s lacks a value that %s builds on",
                              stream_name(chain_stream(l->chain, file)),
                              stream_name(chain_stream(l->chain, 0)));
    }
    *ret = row.value;
    return 0;
}

/* --- reads; `file` is the one that has the shard's keys --------------------------------------- */

static int get(struct backup_lookup *l, unsigned file, const struct kv_read *read, struct arena *a,
               struct kv_result *result, struct errmsg *msg)
{
    struct moment_row row;
    struct bytes value = BYTES_NONE;
    int rc = find_row(l, file, read->key, &row, msg);

    if (rc == 0)
        rc = find_value(l, file, row, &value, msg);
    if (rc != 0)
        return MIN(rc, 0);
    const size_t off = MIN(read->off, value.n), left = value.n - off;
    result->version = row.version;
    result->size = value.n;
    result->value = arena_copy(a, bytes_of(value.p + off, read->len ? MIN(read->len, left) : left));
    return 0;
}

/* The first row of the scan's range at or after `from`. 1: there is none. */
static int next_in_range(struct backup_lookup *l, unsigned file, const struct kv_read *read,
                         struct bytes from, struct moment_row *row, struct errmsg *msg)
{
    int rc = bytes_cmp(from, read->hi) < 0 ? seeker_find(l->seekers[file], from, row, msg) : 1;

    if (rc != 0)
        return rc;
    return bytes_cmp(row->key, read->hi) >= 0 || get_be16(row->key.p) != get_be16(read->key.p);
}

static int scan(struct backup_lookup *l, unsigned file, const struct kv_read *read, struct arena *a,
                struct kv_result *result, struct errmsg *msg)
{
    const uint64_t limit = read->len ? MIN(read->len, SCAN_ENTRIES_MAX) : SCAN_ENTRIES_MAX;
    g_autoptr(GArray) pairs = g_array_new(FALSE, FALSE, sizeof(struct kv_pair));
    struct bytes from = read->key;

    for (size_t bytes = 0;;) {
        struct moment_row row;
        struct bytes value = BYTES_NONE;
        int rc = next_in_range(l, file, read, from, &row, msg);
        /* Damage beyond a full page is left to the scan that continues there. */
        result->more = rc != 1 && (pairs->len == limit || bytes >= SCAN_BYTES_MAX);
        if (rc == 1 || result->more)
            break;
        if (rc < 0)
            return rc;
        struct kv_pair pair = {.key = arena_copy(a, row.key),
                               .version = read->off == KV_SCAN_KEYS ? 0 : row.version};
        if (read->off == KV_SCAN_ALL || (read->off == KV_SCAN_VERSIONS && row.is_lost))
            rc = find_value(l, file, row, &value, msg);
        if (rc < 0)
            return rc;
        pair.value = arena_copy(a, value);
        g_array_append_val(pairs, pair);
        bytes += pair.key.n + value.n;
        from = arena_key_after(a, pair.key);
    }
    result->n_pairs = pairs->len;
    result->pairs = arena_array(a, pairs->len, sizeof(struct kv_pair));
    if (pairs->len > 0)
        memcpy(result->pairs, pairs->data, pairs->len * sizeof(struct kv_pair));
    return 0;
}

int backup_lookup_read(struct backup_lookup *l, const struct kv_read *read, struct arena *a,
                       struct kv_result *ret, struct errmsg *msg)
{
    const struct backup_head *head = chain_head(l->chain);
    const unsigned shard = read->key.n >= 2 ? get_be16(read->key.p) : SHARDS_MAX;
    struct kv_result result = {0};
    int err = 0;

    if (shard >= head->shards || (read->op != KV_GET && read->op != KV_SCAN))
        return errmsg_set(msg, -ERR_INVALID, "a backup cannot answer this read");
    if (head->counter[shard] > 0) { /* else nothing was ever written there */
        const unsigned file = file_of_version(l, shard, head->counter[shard]);
        pthread_mutex_lock(&l->lock);
        err = (read->op == KV_GET ? get : scan)(l, file, read, a, &result, msg);
        pthread_mutex_unlock(&l->lock);
    }
    if (err == 0)
        *ret = result;
    return err;
}
