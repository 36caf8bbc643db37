/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scanner.h - iterates over a range of keys of any length. Each page is a transaction of its own, so
 * only the pages of a snapshot show one moment. A scanner belongs to one thread.
 *
 *   struct scanner s CLEANUP(scanner_finish) = {run, ctx, -ERR_INVALID};
 *   txn_scan(&s.request, lo, hi, SCAN_ENTRIES_MAX, false);
 *   for (const struct kv_pair *p; (p = scanner_next(&s));)
 *       use(p);
 *   return s.err;
 *
 * A reply may have `more` and no pairs. That is not the end: the scan continues at the key that the
 * reply names, or asks again.
 */
#pragma once

#include "cluster/client/client.h"

struct scanner {
    int (*run)(void *ctx, struct txn *t); /* returns 0 or a negative error */
    void *ctx;
    int stall_error; /* for three replies in a row without progress; of the same family as run's */
    struct txn request; /* one scan of any kind, and the options for each page */
    struct txn page;    /* the transaction that ran last */
    uint32_t taken;     /* of its pairs, by scanner_next */
    bool done;          /* no page follows */
    int err;            /* ends the scan; the caller may set it, too */
};

/* Use one of the two. They return NULL at the end or after an error. A result is valid until the next
 * call. There is at least one page, and only the last can be empty. */
const struct kv_result *scanner_next_page(struct scanner *s);
const struct kv_pair *scanner_next(struct scanner *s);
void scanner_finish(struct scanner *s);
#define scanner_finish_p scanner_finish

/* The lowest valid key above this one; after a shard's highest, the next shard's start. */
struct bytes scanner_key_after(struct bytes key, struct arena *a);
