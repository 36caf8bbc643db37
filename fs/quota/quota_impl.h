/* SPDX-License-Identifier: Apache-2.0 */
/* quota_impl.h - the private state of fs/quota, and the calls between its files. */
#pragma once

#include "fs/quota/quota.h"

#define QUOTA_PATIENCE_MS 3000 /* longer than it takes to replace a leader */

/* Starts when it is first woken. */
struct quota_thread {
    struct volume *v;
    void (*work)(struct volume *v);
    bool woken;
    pthread_cond_t wake;
    struct core_thread thread;
};

struct quota_state {
    pthread_mutex_t lock; /* a leaf; guards all of this and the accounts */
    bool stopping;
    struct quota_thread refresher, walker;
    GHashTable *accounts;     /* usage_id -> struct account (enforce.c) */
    uint64_t tickets;         /* orders the reads of accounts */
    uint64_t valid_ns;        /* how long an allowance lasts; tests change it */
    bool walks;               /* tests stop the walker from starting */
    _Atomic unsigned holders; /* quota_note_holders */
};

/* --- quota.c --- */
void quota_thread_wake(struct volume *v, struct quota_thread *t); /* with the lock held */

/* --- enforce.c --- */
GHashTable *accounts_create(void);
void accounts_refresh_wanted(struct volume *v);            /* the refresher's work */
void account_invalidate(struct volume *v, uint32_t quota); /* its limits or its tree have changed */
/* The record, and the usage including this mount's buffers. ret_record->which 0: there is no such quota. */
NODISCARD int account_read(struct volume *v, usage_id id, struct quota_record *ret_record,
                           struct quota_usage *ret_used);
bool account_is_complete(struct volume *v,
                         usage_id id); /* all groups have answered its last read */

/* --- each_shard.c --- */
/* One read in every shard. */
struct each_shard {
    void (*add_read)(void *ctx, struct txn *t, unsigned shard);
    int (*take)(void *ctx, unsigned shard, const struct kv_result *r); /* 0 or an errno */
    void *ctx;
    struct group_set skip;   /* groups that are not asked */
    struct group_set silent; /* result: those that did not answer in time */
};
/* Asks each group for many shards at once. A group that does not answer is no error. */
NODISCARD int each_shard_read(struct volume *v, struct each_shard *e);
/* Calls `row` for each key of [lo, hi), until that returns an error. speculative: as txn.speculative. */
typedef int row_fn(void *ctx, struct bytes key, struct bytes value);
NODISCARD int each_row(struct volume *v, struct key lo, struct key hi, bool speculative,
                       row_fn *row, void *ctx);

/* --- record.c --- */
/* If there is none, *ret has only the number, and QUOTA_REMOVED. */
NODISCARD int record_read(struct volume *v, uint32_t quota, struct quota_record *ret,
                          bool *ret_exists);
NODISCARD int quota_records_read(struct volume *v, GArray *ret); /* appends struct quota_record */
/* Also asks for a walk, if its phase needs one. */
void txn_put_record(struct txn *t, const struct quota_record *r);
void txn_same_record(struct txn *t, const struct quota_record *r);
/* Gives a directory another quota number, or other flags of quotas. Compares what that depends on. */
void txn_mark_dir(struct txn *t, const struct inode *dir, uint32_t quota, uint8_t flags);

/* --- walker.c --- */
void walker_run(struct volume *v); /* the walker's work */

/* --- count_xattr_bytes.c --- */
/* Counts n's extended attributes, if it has uncounted ones, and updates n->xattrs. No limit refuses that. */
NODISCARD int xattrs_count(struct volume *v, struct inode *n);
/* For a transaction that gives n to a quota: compares that it has no uncounted ones. */
void txn_xattrs_counted(struct txn *t, const struct inode *n);

/* --- walk.c --- */
/* Gives all inodes below `top` its quota number, except for the trees that have a quota of their own.
 * everything: also below directories that are not marked as pending. The calling thread takes part, as a background
 * thread that is bound to the session. */
NODISCARD int walk_tree(struct volume *v, uint64_t session, fs_ino top, bool everything);
