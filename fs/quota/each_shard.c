/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads from all shards, and scans ranges of any length.
 *
 * One request may read up to TXN_READS_MAX shards of one group. If one of them has moved, no group answers
 * it. So a request that takes long is repeated shard by shard, which also corrects the client's map.
 */
#include "fs/quota/quota_impl.h"

#define TOGETHER_MS 300

struct request {
    uint16_t shards[TXN_READS_MAX];
    unsigned n;
};

static unsigned group_of(struct volume *v, unsigned shard)
{
    return client_group(v->client, (uint16_t)shard);
}

/* Until the client has learned where a shard lies, it counts it to the first group. That has no shards
 * if shard 0 lies elsewhere. */
static void plan(struct volume *v, GArray *requests)
{
    guint open[GROUPS_MAX + 1] = {0}; /* by group: 1 + the index of the request that takes more */
    for (unsigned shard = 0; shard < v->shards; shard++) {
        unsigned group = group_of(v, shard);
        if (!open[group]) {
            g_array_set_size(requests, requests->len + 1);
            open[group] = requests->len;
        }
        struct request *r = &g_array_index(requests, struct request, open[group] - 1);
        r->shards[r->n++] = (uint16_t)shard;
        if (r->n == TXN_READS_MAX || (group == 0 && group_of(v, 0) != 0))
            open[group] = 0;
    }
}

static bool is_left_out(struct volume *v, const struct each_shard *e, const struct request *r)
{
    unsigned group = group_of(v, r->shards[0]);
    return group_set_has(&e->skip, group) || group_set_has(&e->silent, group);
}

/* Waits for the reply and passes it on, or appends the requests that replace this one. */
static int finish(struct volume *v, struct each_shard *e, const struct request *r, struct txn *t,
                  uint64_t session, GArray *requests)
{
    unsigned ms = r->n > 1 ? TOGETHER_MS : QUOTA_PATIENCE_MS;
    struct patience before = patience_begin(is_left_out(v, e, r) ? 1 : ms);
    int rc = volume_wait(v, t, session);
    patience_end(before);
    if (rc == -ETIMEDOUT && r->n == 1)
        group_set_add(&e->silent, group_of(v, r->shards[0]));
    for (unsigned i = 0; rc == -ETIMEDOUT && r->n > 1 && i < r->n; i++)
        g_array_append_vals(requests, &(struct request){{r->shards[i]}, 1}, 1);
    if (rc || t->reply.n_reads != r->n)
        return rc == -ETIMEDOUT ? 0 : rc < 0 ? rc : -EIO;
    for (unsigned i = 0; i < r->n && rc == 0; i++)
        rc = e->take(e->ctx, r->shards[i], &t->reply.reads[i]);
    return rc;
}

int each_shard_read(struct volume *v, struct each_shard *e)
{
    g_autoptr(GArray) requests = g_array_new(FALSE, TRUE, sizeof(struct request));
    int rc = 0;
    plan(v, requests);
    for (guint next = 0; next < requests->len && rc == 0;) {
        struct request sent[TXNS_IN_FLIGHT];
        struct txn t[TXNS_IN_FLIGHT] = {0};
        uint64_t session = volume_session(v);
        unsigned n = 0;
        while (n < TXNS_IN_FLIGHT && next < requests->len && rc == 0) {
            sent[n] = g_array_index(requests, struct request, next++);
            if (is_left_out(v, e, &sent[n]))
                continue;
            for (unsigned i = 0; i < sent[n].n; i++)
                e->add_read(e->ctx, &t[n], sent[n].shards[i]);
            rc = volume_start(v, &t[n], session);
            n += rc == 0;
        }
        for (unsigned i = 0; i < n; i++) {
            int err = finish(v, e, &sent[i], &t[i], session, requests);
            rc = rc ? rc : err;
        }
        for (unsigned i = 0; i < TXNS_IN_FLIGHT; i++)
            txn_finish(&t[i]);
    }
    return rc > 0 ? -EIO : rc;
}

int each_row(struct volume *v, struct key lo, struct key hi, bool speculative, row_fn *row,
             void *ctx)
{
    struct scanner s CLEANUP(scanner_finish) = volume_scanner(v);
    s.request.speculative = speculative;
    txn_scan(&s.request, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX, false);
    for (const struct kv_pair *p; (p = scanner_next(&s));)
        s.err = row(ctx, p->key, p->value);
    return s.err;
}
