/* SPDX-License-Identifier: Apache-2.0 */
/* block_lease.c - promises for the blocks of a large file whose pages the kernel keeps. */
#include "fs/coherence.h"

#include "cluster/base/clock.h"
#include "fs/data/data_impl.h"

#define PATIENCE_MS 100 /* an open must not wait long for an optimization */
#define LEASE_TRIES 50  /* of a millisecond each */

struct block_lease {
    struct content content;
    struct cache_ask ask;
    GArray *promises; /* struct promise; those of one group may repeat */
};

/* The shards that are still to be asked. */
struct shard_queue {
    bool wanted[SHARDS_MAX];
    unsigned left;
    bool alone; /* each gets a request of its own */
};

/* Moves shards of one group from q into t. The client counts those that it has not located as group 0, which is
 * wrong unless shard 0 is there, too. A read of any block, even a missing one, gets a promise for all blocks that the
 * file has in that shard. */
static void fill_request(struct volume *v, fs_ino content_id, struct shard_queue *q, struct txn *t)
{
    uint16_t first = 0;
    while (!q->wanted[first])
        first++;
    const unsigned group = client_group(v->client, first);
    const bool alone = q->alone || (group == 0 && client_group(v->client, 0) != 0);
    const unsigned end = alone ? first + 1U : v->shards;
    for (unsigned shard = first; shard < end && t->m.n_reads < TXN_READS_MAX; shard++) {
        if (!q->wanted[shard] ||
            (shard > first && client_group(v->client, (uint16_t)shard) != group))
            continue;
        txn_block_size(t, KEY(key_block(shard, content_id, BLOCKS_WITH_INODE)));
        q->wanted[shard] = false;
        q->left--;
    }
    t->keep = t->leased = true;
}

/* One round of parallel requests. */
static int ask(struct volume *v, struct block_lease *lease, struct shard_queue *q)
{
    struct txn t[TXNS_IN_FLIGHT] = {0};
    uint64_t session = volume_session(v);
    unsigned started = 0;
    int rc = 0;
    while (started < TXNS_IN_FLIGHT && q->left > 0 && rc == 0) {
        fill_request(v, lease->content.id, q, &t[started]);
        rc = volume_start(v, &t[started], session);
        started += rc == 0;
    }
    for (unsigned i = 0; i < started; i++) {
        int got = volume_wait(v, &t[i], session);
        rc = rc ? rc : got;
        g_array_append_val(lease->promises, t[i].promise);
    }
    for (unsigned i = 0; i < TXNS_IN_FLIGHT; i++)
        txn_finish(&t[i]);
    return rc;
}

static bool is_good_at(struct volume *v, const struct block_lease *lease, uint64_t now_ns)
{
    bool good = true;
    for (unsigned i = 0; i < lease->promises->len && good; i++)
        good = cache_data_is_valid(v->cache, lease->ask,
                                   g_array_index(lease->promises, struct promise, i), now_ns,
                                   lease->content.id);
    return good;
}

/* A mount that was idle has no lease. It gets one shortly after the reply. */
static bool wait_for_leases(struct volume *v, const struct block_lease *lease)
{
    const struct timespec wait = {.tv_nsec = 1000000};
    for (unsigned i = 0;
         i < LEASE_TRIES && !block_lease_is_valid(v, lease) && is_good_at(v, lease, 0); i++)
        (void)nanosleep(&wait, NULL);
    return block_lease_is_valid(v, lease);
}

/* A request for several shards times out if one of them has moved, and the client learns of that only from a
 * request for that shard alone. So the attempt after a failure asks each by itself. */
static int ask_all(struct volume *v, struct block_lease *lease, uint64_t size)
{
    g_autoptr(GArray) ranges =
        data_ranges(v, lease->content, BLOCKS_WITH_INODE, (size + FS_BLOCK - 1) / FS_BLOCK);
    struct shard_queue q = {0};
    int rc = 0;
    for (unsigned i = 0; i < ranges->len; i++) {
        const unsigned shard = g_array_index(ranges, struct block_range, i).shard;
        q.left += !q.wanted[shard];
        q.wanted[shard] = true;
    }
    q.alone = q.left <= TXNS_IN_FLIGHT ||
              __atomic_exchange_n(&v->data->lease_alone, false, __ATOMIC_RELAXED);
    lease->ask = cache_ask_data(v->cache, lease->content.id);
    while (q.left > 0 && rc == 0)
        rc = ask(v, lease, &q);
    if (rc && !q.alone)
        __atomic_store_n(&v->data->lease_alone, true, __ATOMIC_RELAXED);
    return rc;
}

struct block_lease *block_lease_create(struct volume *v, fs_ino ino, uint64_t size)
{
    struct block_lease *lease = g_new0(struct block_lease, 1);
    struct patience before = patience_begin(PATIENCE_MS);
    struct inode n;
    int rc = inode_get(v, ino, NULL, &n);
    lease->promises = g_array_new(FALSE, FALSE, sizeof(struct promise));
    if (rc == 0 && !v->immutable) { /* blocks that never change need no promises */
        lease->content = inode_content(&n);
        rc = ask_all(v, lease, size);
    }
    patience_end(before);
    if (rc == 0 && wait_for_leases(v, lease))
        return lease;
    block_lease_destroy(lease);
    return NULL;
}

void block_lease_destroy(struct block_lease *lease)
{
    if (!lease)
        return;
    g_array_free(lease->promises, TRUE);
    g_free(lease);
}

bool block_lease_is_valid(struct volume *v, const struct block_lease *lease)
{
    return is_good_at(v, lease, clock_boot_ns());
}
