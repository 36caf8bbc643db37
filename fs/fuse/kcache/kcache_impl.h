/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kcache_impl.h - the entry for each inode, and what the files of this folder share.
 *
 * Lock order: vnode.lock or kcache.names_lock, then bucket.lock, then revalidator.lock, eof_page.lock or the lock of
 * the mount's cache. Change events arrive under vnode.lock, so nothing here calls the volume under
 * bucket.lock, except to check a block lease or a reference count. kcache.device_lock comes after bucket.lock.
 * The lock of inval_process.c comes before bucket.lock. No lock is held while a thread sleeps or asks the cluster.
 */
#pragma once

#include <pthread.h>
#include "fs/coherence.h"
#include "fs/fuse/kcache/kcache.h"

#define BUCKET_BITS    13
#define BUCKETS        (1u << BUCKET_BITS)
#define BUCKET_ENTRIES 8 /* not counting open files */

/* The attributes that replies have carried (attr_cache.c). */
struct cached_attr {
    uint64_t stamp;      /* identifies them (valid_attr.stamp); 0: none */
    uint64_t since_ns;   /* the first reply with them */
    uint64_t counted_ns; /* that one, or the last that counted in `repeats` */
    uint64_t granted_ns; /* the last reply with a timeout */
    uint64_t until_ns;   /* the kernel may use them until then */
    uint8_t repeats;
    uint8_t lookups;  /* saturates */
    bool acl_dropped; /* the kernel has forgotten any ACL that is older than them */
    bool only;        /* the kernel has never had others, and they were never invalidated */
    bool is_dir;
    bool invalidating; /* a thread is notifying the kernel; bucket.changed signals the end */
};

/* The name of a directory (dentry_cache.c). Guarded by kcache.names_lock. */
struct cached_name {
    GList link;          /* in kcache.names */
    _Atomic bool linked; /* keeps the entry from being evicted */
    unsigned replies;    /* with a timeout that are being written */
    fs_ino parent;
    uint64_t hash;
    uint64_t until_ns;          /* the kernel may use it until then */
    uint64_t previous_until_ns; /* the same for the name that the directory had before */
};

/* The pages that the next open may keep (page_cache.c). */
struct cached_pages {
    bool known;
    uint8_t unused_leases;     /* block leases in a row, granted or not, that have served no open */
    uint32_t lease_asked_s;    /* when the last of those was asked for */
    uint64_t version;          /* the pages hold this data version, if the file still has it */
    uint64_t drop_serial;      /* of the open that drops older pages; 0: they are gone */
    struct block_lease *lease; /* of a large file */
};

/* The last reply about a regular file that the kernel was meant to apply (mtime_mask.c). */
struct sent_attr {
    uint64_t mtime_ns, size;
    uint32_t mode; /* 0: none is known */
    uint32_t uid, gid, nlink;
    uint32_t fetched_pages; /* since the kernel last dropped all */
    bool confirmed;         /* the kernel has these values, unless the file is open */
};

/* Whether replies may hide a new mtime from the kernel (mtime_mask.c). */
struct mtime_mask {
    bool written;
    bool forbidden;
    bool drop_is_due;            /* the next new mtime must reach the kernel */
    bool needs_replies;          /* the kernel may have an old mode, owner or link count */
    unsigned direct_writes;      /* in progress */
    uint64_t replies;            /* masked since the last write */
    uint64_t idle_ns;            /* from when the file counts as idle, unless it is written again */
    uint64_t idle_replies;       /* masked since then */
    bool expired;                /* there were too many of those; until the next write */
    uint64_t next_expiry_ns;     /* the earliest time when that may happen again */
    uint64_t size_min, size_max; /* the bounds of the kernel's size */
    uint32_t extender;           /* the thread whose call last raised size_min */
    uint64_t extended_ns;
};

/* The pages of a file while it is open (page_cache.c, invalidate.c, revalidator.c). */
struct open_pages {
    unsigned handles;
    struct eof_page *eof;
    struct mtime_mask mask;
    bool ever_cached;      /* false: the kernel has no page of the file */
    bool ever_mappable;    /* false: no page of it can be dirty */
    bool has_version;      /* false only while the first open is in progress */
    uint64_t version;      /* the pages hold this data version or a newer one */
    uint64_t file_version; /* the newest that the volume has seen */
    uint64_t stale_serial; /* of the last event that left stale pages at any version; 0: none */
    bool rolled_back;      /* one of those events may have changed the size, too */
    bool shrunk;           /* by another mount, since the last GETATTR of a read */
    bool ever_shrunk;
    uint64_t
        size_set_ns; /* the first open, or the last reply that may have lowered the kernel's size */
    uint64_t read_blocks; /* since the last write: a bit for each block number modulo 64 */
    uint32_t reader;      /* the thread that read them; 0: several, or unknown */

    GList link;          /* in revalidator.watched, if link.data is set */
    bool attr_requested; /* since the revalidator's last round */
    bool was_stale;      /* in that round */
    bool invalidating;   /* for the revalidator; bucket.changed signals the end */
};

/* What the kernel caches of one inode. Guarded by the lock of its bucket. */
struct inode_entry {
    struct inode_entry *next;
    fs_ino ino; /* constant */
    struct cached_attr attr;
    struct cached_pages pages;
    struct sent_attr sent;
    struct cached_name *name; /* NULL: it never had a timeout */
    struct open_pages *open;  /* NULL: not open */
};

struct bucket {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct inode_entry *entries; /* most recently used first */
    _Atomic uint64_t changes;    /* see bucket_lock_valid */
    uint64_t serial;             /* numbers events, also across the lifetimes of entries */
};

struct revalidator {
    pthread_t thread;
    bool started;
    uint64_t next_ns; /* the thread's: when the next round begins */

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    GQueue watched; /* the entries of files that were opened for reading */
    bool sleeping, stopping;
    unsigned invalidations; /* threads */
};

struct kcache {
    struct change_bus *bus;
    struct volume *volume;
    struct fuse_session *session;
    bool masks_mtime; /* constant */

    pthread_rwlock_t device_lock;
    int device; /* our own descriptor, since the session's may be closed first; or -1 */

    _Atomic uint64_t suspended_ns;       /* how long the machine was suspended, as last noticed */
    _Atomic unsigned page_invalidations; /* in progress */
    _Atomic uint64_t *cached_until_ns;   /* attr_cache_publish; or NULL */
    _Atomic bool disabled;               /* attr_cache_disable */
    _Atomic uint64_t walk_drained_ns;    /* when the level of new inodes reaches 0 (attr_cache.c) */

    pthread_mutex_t names_lock;
    GQueue names;                   /* struct cached_name that may be in use, oldest grant first */
    uint64_t names_paused_until_ns; /* no name gets a timeout before then */

    struct revalidator revalidator;
    struct bucket buckets[BUCKETS];
};

/* --- inode_table.c --- */

/* These return with the inode's bucket locked. */
struct bucket *bucket_lock(struct kcache *k, fs_ino ino);
/* For a subscriber that is about to look at what a change affects. */
struct bucket *bucket_lock_for_change(struct kcache *k, fs_ino ino);
/* Also gets the attributes, if they are valid (*ret_valid). Their next change will then find whatever
 * the caller records before it unlocks. */
struct bucket *bucket_lock_valid(struct kcache *k, fs_ino ino, bool *ret_valid,
                                 struct valid_attr *ret);
void bucket_unlock(struct bucket *b);

/* With the bucket locked: */
struct inode_entry *entry_find(struct bucket *b, fs_ino ino); /* NULL: there is none */
/* Finds or creates it. NULL: the kernel relies on all entries of the bucket. Never so for an open. */
struct inode_entry *entry_get(struct bucket *b, fs_ino ino, bool for_open);
struct open_pages *entry_find_open(struct bucket *b, fs_ino ino); /* NULL: it is not open */
/* Evicts entries until at most `most` are left, not counting open files. False: it cannot. */
bool bucket_trim(struct bucket *b, unsigned most);
/* Whether so few entries are pinned by timeouts that one more will displace none with pages. */
bool bucket_can_pin(const struct bucket *b);
void entry_destroy(struct inode_entry *e); /* one that is in no bucket any more */

/* --- attr_cache.c --- */

/* -ENOENT: the kernel has no such inode. Otherwise its attributes are invalidated, or nothing is mounted. */
int attr_cache_notify(struct kcache *k, fs_ino ino);
/* With the bucket locked: the next reply with these attributes may have a timeout. The kernel must have their mode,
 * owners and size already, and no older ACL. */
void attr_cache_skip_repeats(struct inode_entry *e, const struct valid_attr *valid);

/* --- mtime_mask.c --- */

bool mtime_mask_is_supported(unsigned version); /* of Linux: LINUX_VERSION */
/* With the bucket locked, for an open file: */
void mtime_mask_init(struct inode_entry *e); /* at its first open */
void mtime_mask_fetched(struct inode_entry *e, uint64_t bytes);
void mtime_mask_dropped(struct inode_entry *e, uint64_t size); /* as in struct page_drop */

/* --- the subscribers --- */

void attr_cache_invalidate(struct kcache *k, fs_ino ino); /* 0: all inodes */
void attr_cache_check_suspend(struct kcache *k);
/* Waits until the kernel no longer uses the name. dir 0, hash 0: any. */
void dentry_cache_expire(struct kcache *k, fs_ino dir, uint64_t hash);
void page_cache_forget(struct kcache *k, fs_ino ino); /* the next open drops the pages */
/* For COMMITTED, OBSERVED and ROLLED_BACK. */
void page_cache_track(struct kcache *k, const struct change *change);

static inline bool pages_are_stale(const struct open_pages *o)
{
    return o->file_version > o->version || o->stale_serial;
}

/* --- revalidator.c --- */

NODISCARD int revalidator_start(struct kcache *k);
void revalidator_stop(struct kcache *k);
/* With the bucket locked, for an open file. Repeated calls do nothing. */
void revalidator_watch(struct revalidator *r, struct inode_entry *e);
void revalidator_unwatch(struct revalidator *r, struct inode_entry *e);
/* What the thread does five times a second. Invalidations may still run when it returns. */
void revalidator_round(struct kcache *k);

/* --- inval_process.c --- */

/* Like inval_process_drop_pages for other messages that may wait for requests: n bytes, each message
 * with its fuse_out_header. */
bool inval_process_notify(struct fuse_session *session, const void *messages, size_t n);
/* For a new thread that will wait in the kernel for this mount: leaves it only the descriptors that
 * fs/fuse/restart/guard.h allows. False: it must not wait, because there is no helper. */
NODISCARD bool inval_process_isolate(void);
/* On such a thread: invalidates a file's pages, which writes the dirty ones back. */
void inval_process_launder(uint64_t ino);

/* --- node_ids.c --- */

/* From now on the names of all files are recorded, not only those of directories. */
void node_ids_keep_file_names(struct node_ids *n);
/* Calls `each` for each ID of the inode, with name NULL, and for each of its known dentries. `each` must
 * not call node_ids. */
typedef void node_name_fn(void *arg, uint64_t id, uint64_t parent, const char *name);
void node_ids_names(struct node_ids *n, fs_ino ino, node_name_fn *each, void *arg);
