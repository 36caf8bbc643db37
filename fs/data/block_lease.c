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

/* Asks about one block of each range, all at once. A group promises all blocks that the shard has. */
static int ask(struct volume *v, struct block_lease *lease, const struct block_range *ranges,
               unsigned n)
{
    struct txn t[TXNS_IN_FLIGHT] = {0};
    uint64_t session = volume_session(v);
    unsigned started = 0;
    int rc = 0;
    while (started < n && rc == 0) {
        const struct block_range *r = &ranges[started];
        txn_block_size(&t[started], KEY(key_block(r->shard, lease->content.id, (uint32_t)r->from)));
        t[started].keep = t[started].leased = true;
        rc = volume_start(v, &t[started], session);
        started += rc == 0;
    }
    for (unsigned i = 0; i < started; i++) {
        int got = volume_wait(v, &t[i], session);
        rc = rc ? rc : got;
        g_array_append_val(lease->promises, t[i].promise);
    }
    for (unsigned i = 0; i < n; i++)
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

static int ask_all(struct volume *v, struct block_lease *lease, uint64_t size)
{
    GArray *ranges =
        data_ranges(v, lease->content, BLOCKS_WITH_INODE, (size + FS_BLOCK - 1) / FS_BLOCK);
    int rc = 0;
    lease->ask = cache_ask_data(v->cache, lease->content.id);
    for (unsigned i = 0; i < ranges->len && rc == 0; i += TXNS_IN_FLIGHT)
        rc = ask(v, lease, &g_array_index(ranges, struct block_range, i),
                 MIN(ranges->len - i, TXNS_IN_FLIGHT));
    g_array_free(ranges, TRUE);
    return rc;
}

struct block_lease *block_lease_create(struct volume *v, fs_ino ino, uint64_t size)
{
    struct block_lease *lease = g_new0(struct block_lease, 1);
    struct patience before = patience_begin(PATIENCE_MS);
    struct inode n;
    int rc = inode_get(v, ino, NULL, &n);
    lease->promises = g_array_new(FALSE, FALSE, sizeof(struct promise));
    if (rc == 0) {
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
