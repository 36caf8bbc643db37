/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_adopt.h - lets a new process go on with the session of one that has exited or crashed.
 *
 * A client keeps what that needs in a journal, which its caller has placed in memory that outlives the process.
 * The layout is read by the next release (fs/saved/records.h). The nodes know nothing of this.
 */
#pragma once

#include "cluster/base/err.h"
#include "cluster/base/limits.h"
#include "cluster/client/receipt.h"

struct client;

/* All zero: there was no client before. */
struct client_journal {
    uint64_t session, next_seq;
    uint64_t time;         /* the newest that the client has seen */
    uint64_t announced_as; /* of a read-only mount */
    struct journal_shard {
        uint64_t unanswered;                 /* writes whose result this shard keeps */
        uint64_t epoch;                      /* of the session's write delegation; 0: it has none */
        uint64_t take_seq, take_acked_below; /* of an unanswered TAKE that may create one; or 0 */
    } shards[SHARDS_MAX];
};

/* Adopts the journal's session, if it has one, and keeps the journal current from now on. Call it before any
 * transaction, when the earlier process can send nothing more and nothing that was promised to it is still used.
 *
 * It waits for the cluster without a limit. Afterwards each earlier write has been applied or never will be, and
 * the session has no write delegations. If the session has ended, that shows as usual (client.h). The journal and
 * `batches` are borrowed until client_destroy.
 *
 * It completes the n receipts of earlier processes: none stays RECEIPT_BATCHED, and one stays RECEIPT_SENT only if the
 * cluster has forgotten the result. */
NODISCARD int client_adopt(struct client *c, struct client_journal *journal,
                           struct batch_receipts *batches, struct receipt *const *receipts,
                           size_t n);
