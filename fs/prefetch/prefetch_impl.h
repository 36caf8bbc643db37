/* SPDX-License-Identifier: Apache-2.0 */
/* prefetch_impl.h - the state of the prefetcher, and the calls between its files. Times are by clock_boot_ns. */
#pragma once

#include "fs/prefetch/prefetch.h"

#define ROUND_ITEMS    1024
#define ROUND_BYTES    MIB(4)
#define ROUND_REQUESTS 48
#define REST_NS        UINT64_C(10000000000)
#define DEPTH_MAX      32 /* levels above or below a miss; outdated entries may form a cycle */

enum item_kind { ITEM_LISTING, ITEM_INODE, ITEM_CONTENTS, ITEM_XATTRS, ITEM_KINDS };

/* --- history.c: what was used and prefetched lately. All of it is a hint. --- */

struct item_history {
    uint32_t used;    /* history.clock at its last use; 0: never */
    uint32_t entered; /* the same for any item of this kind below the directory */
    uint8_t tries;    /* prefetches since its last use */
    bool in_flight;
};

struct inode_history {
    fs_ino ino;
    fs_ino dir;    /* in which it was looked up last; 0: unknown */
    uint64_t hash; /* of that name */
    uint64_t tried_ns;
    uint64_t missed_ns; /* when a lookup last found its inode invalid */
    uint8_t refusals;   /* successive rounds for this directory's listing that did not extend it */
    bool has_lookup;    /* of a name in this directory */
    bool is_walked;     /* the directory was listed, or two of its names were looked up */
    struct item_history items[ITEM_KINDS];
};

struct use_history {
    GHashTable *young, *old; /* sets of struct inode_history */
    uint32_t clock;          /* counts uses, and wraps around */
};

void use_history_init(struct use_history *h);
void use_history_finish(struct use_history *h);
size_t use_history_bytes(const struct use_history *h);
/* Entries stay valid until use_history_trim, which drops those that were not asked for in a long time. */
struct inode_history *use_history_find(struct use_history *h, fs_ino ino); /* NULL: there is none */
struct inode_history *use_history_get(struct use_history *h, fs_ino ino);
void use_history_trim(struct use_history *h);

struct prefetcher {
    bool enabled[ITEM_KINDS]; /* constant */

    /* Comes before the locks of all lower layers, and is never held during a request. */
    pthread_mutex_t lock;
    struct use_history history;
    unsigned credit[ITEM_KINDS];

    struct group_rest {
        _Atomic uint64_t silent_until_ns; /* no round asks the group */
        _Atomic uint64_t slow_until_ns;   /* only rounds for its own items do */
        _Atomic uint64_t silent_ns; /* the last rest of the first kind; 0 after a good round */
    } groups[GROUPS_MAX + 1];       /* by client_group */
};

/* --- items.c: how each kind is read and cached --- */

struct item {
    fs_ino ino;
    struct cache_ask ask; /* if it needs a promise */
    unsigned reads;       /* that it adds to a request */
    unsigned bytes;       /* of their results, estimated */
    unsigned surcharge;   /* the credit that it costs beyond 1 */
    union {
        struct {
            uint64_t after; /* the hash at which the cached names end; 0: there are none */
            unsigned limit;
        } page;
        struct {
            fs_ino id;
            uint64_t version, size;
        } contents;
        uint64_t row_serial; /* for extended attributes */
    };
};

struct item_ops {
    uint32_t type;      /* of the files that have such an item; 0: any */
    bool needs_promise; /* else that of the inode's row covers it */
    /* Completes an item whose ino is set. False: it is cached already, or cannot be. */
    bool (*prepare)(struct volume *v, uint64_t now_ns, struct item *item);
    void (*add_reads)(struct volume *v, const struct item *item, struct txn *t);
    /* Caches the results of those reads, unless they are outdated or malformed. */
    void (*store)(struct volume *v, const struct item *item, const struct kv_result *results,
                  struct promise promise);
};
extern const struct item_ops item_ops[ITEM_KINDS];

/* --- round.c: the requests of one miss --- */

struct round_request {
    unsigned group, shard; /* of its first item */
    unsigned n, reads, bytes;
    struct item items[TXN_READS_MAX];
    struct txn t;
    bool started;
};

/* Ready when the first three fields are set. Its first item is the one that was missed. */
struct fetch_round {
    struct volume *v;
    enum item_kind kind;
    uint64_t now_ns;
    unsigned n_items, bytes, n_requests;
    bool full, own_group_late;
    struct round_request *requests[ROUND_REQUESTS];
    struct group_set checked, usable;
};

bool fetch_round_add(
    struct fetch_round *r,
    const struct item *item); /* false: it is full, or the group is not to be asked */
void fetch_round_run(struct fetch_round *r); /* without the lock */
void fetch_round_finish(struct fetch_round *r);
static inline UNUSED void fetch_round_finish_p(struct fetch_round *r)
{
    fetch_round_finish(r);
}

/* --- plan.c: with the lock held --- */

/* Fills an empty round for a miss, and pays for it. False: the round is not worth running. */
bool fetch_round_plan(struct fetch_round *r, const struct item *missed);
/* After the run of a planned round. */
void fetch_round_end(const struct fetch_round *r);
