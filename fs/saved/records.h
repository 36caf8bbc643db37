/* SPDX-License-Identifier: Apache-2.0 */
/*
 * records.h - the format of the saved state: each kind of record, under the file that owns it.
 *
 * The next release must read these. So never change a struct or the number of a kind: add a kind, raise
 * SAVED_VERSION, and let the owner convert the old records. Flags are bytes, 0 or 1; errors are negative errnos.
 */
#pragma once

#include "cluster/client/session_adopt.h"
#include "fs/saved/saved.h"

/* 0.7.0 gives its state version 1 while that has no SAVED_MARK. */
#define SAVED_VERSION_OLDEST 1
#define SAVED_VERSION        2

/* X(kind, its struct, the size of that), numbered from 1. SAVED_CLIENT has a struct batch_receipts as its tail. */
#define SAVED_KINDS(X)                                                                             \
    X(SAVED_SERVER, saved_server, 280)                                                             \
    X(SAVED_CLIENT, client_journal, 32800)                                                         \
    X(SAVED_REQUEST, saved_request, 64)                                                            \
    X(SAVED_SESSION, saved_number, 8)                                                              \
    X(SAVED_LOG, saved_log, 16)                                                                    \
    X(SAVED_LOGGED_INODE, saved_number, 8)                                                         \
    X(SAVED_VNODE, saved_vnode, 72)                                                                \
    X(SAVED_LOSS, saved_loss, 16)                                                                  \
    X(SAVED_ROLLBACK, saved_rollback, 168)                                                         \
    X(SAVED_FILE, saved_file, 64)                                                                  \
    X(SAVED_REF, saved_ref, 24)                                                                    \
    X(SAVED_DIRECTORY, saved_directory, 32)                                                        \
    X(SAVED_SCANS, saved_scans, 8192)                                                              \
    X(SAVED_LOCKER, saved_lock_owner, 32)                                                          \
    X(SAVED_LOCK_OWNER, saved_lock_owner, 32)                                                      \
    X(SAVED_LOCK_LIST, saved_lock_list, 16)                                                        \
    X(SAVED_NODE, id_node, 64)                                                                     \
    X(SAVED_NODE_NAME, node_name, 24)                                                              \
    X(SAVED_LAST_HANDLE, saved_number, 8)                                                          \
    X(SAVED_HANDLE, saved_handle, 48)                                                              \
    X(SAVED_SYNTH, saved_synth, 16)                                                                \
    X(SAVED_SYNTH_INODE, saved_synth_inode, 88)                                                    \
    X(SAVED_SYNTH_TEXT, saved_synth_text, 8)                                                       \
    X(SAVED_SPEC, saved_spec, 288)                                                                 \
    X(SAVED_SNAPDIR, saved_snapdir, 2056)                                                          \
    X(SAVED_SNAPDIR_SERIAL, saved_number, 8)                                                       \
    X(SAVED_SNAPDIR_NODE, saved_snapdir_node, 48)                                                  \
    X(SAVED_GUEST, saved_guest, 16)                                                                \
    X(SAVED_GUEST_FILE, saved_count, 16)                                                           \
    X(SAVED_GUEST_LOOKUPS, saved_count, 16)                                                        \
    X(SAVED_GUEST_BINDING, saved_binding, 24)                                                      \
    X(SAVED_GUEST_WRITER, saved_guest_handle, 112)                                                 \
    X(SAVED_MARK, saved_mark, 56)

#define SAVED_KIND_NAME(kind, type, size) kind,
enum saved_kind { SAVED_FREE, SAVED_KINDS(SAVED_KIND_NAME) SAVED_KIND_END };

struct saved_number {
    uint64_t value;
};

/* --- fuse/server.c --- */

struct saved_server {
    _Atomic uint64_t cached_until_ns; /* the kernel may use attributes and names until then */
    uint64_t features;                /* flags of the reply to INIT that change later messages */
    uint64_t init_size, init[32];     /* the INIT request, for libfuse */
};

/* --- fuse/base/slots.c --- */

struct saved_request {
    uint16_t started;     /* it may have had an effect */
    uint16_t owes_unlock; /* a FLUSH that must run even if it is answered */
    uint32_t crashes;     /* of a thread that was serving it */
    uint8_t headroom[16];
    uint64_t
        header[5]; /* struct fuse_in_header, with unique 0 if there is none; the rest follows */
};

/* --- writeback/log.c --- */

struct saved_log {
    uint64_t pending, lost; /* changes in the log; lost ones that the user has not acknowledged */
};

/* --- saved/marks.c --- */

/* Acknowledged writes to one file that are not stored. */
struct saved_writes {
    uint64_t from;       /* their lowest offset */
    uint64_t size;       /* of the file with them; 0: there are none */
    uint64_t version;    /* the highest data version that this mount may have given the file */
    uint64_t written_ns; /* wall time of the last one */
};

struct saved_mark {
    uint64_t ino;
    struct saved_writes lost; /* none: the mark has ended, but its report is not confirmed */
    uint64_t reported_ns;     /* 0: it is not reported */
    uint8_t confirmed;
    uint8_t sealed;    /* the fsync of an updater has failed */
    uint8_t truncated; /* it counts only if a rollback restores the file's old contents */
    uint8_t padding[5];
};

/* --- data/restart.c: the fields are those of data.h and rollback.h --- */

struct saved_vnode {
    uint64_t ino, session, errors;
    int32_t error;
    uint8_t unsynced, lost, unnamed, written;
    uint8_t buffered; /* a write has returned whose data is only in memory */
    uint8_t lock_lost;
    uint8_t misses_uid,
        misses_gid; /* a chown has returned whose change is only in memory, or lost */
    uint8_t padding[4];
    struct saved_writes writes;
};

struct saved_loss {
    uint64_t ino;
    int32_t error, padding;
};

struct saved_rollback {
    uint64_t ino, version;
    uint64_t holder; /* 0: the old contents were restored */
    uint64_t session, since_ns;
    uint8_t row[128];
};

struct saved_file {
    uint64_t handle, ino, errors_seen, errors_synced, trail_end, trail_n;
    int32_t flags, page_error, trail_error;
    uint8_t wrote, truncated, padding[2];
};

/* --- orphan/refs.c, orphan/removed_dir.c --- */

struct saved_ref {
    uint64_t ino, count;
    uint64_t session; /* under which it is known to protect; 0: none; UINT64_MAX: it is lost */
};

struct saved_directory {
    uint64_t ino, changed_ns;
    uint32_t mode, uid, gid, padding;
};

struct saved_scans {
    uint64_t session[SHARDS_MAX]; /* under which a shard's orphans were last scanned */
};

/* --- lock/ --- */

struct saved_lock_owner {
    uint64_t ino, id;
    uint64_t handle; /* 0 in a SAVED_LOCKER */
    uint8_t flock;
    uint8_t holds_none; /* of a SAVED_LOCKER */
    uint8_t exclusive;  /* of a SAVED_LOCK_OWNER: `pid` has asked for a write lock */
    uint8_t padding;
    uint32_t pid;
};

/* May follow a SAVED_LOCK_OWNER or a SAVED_GUEST_WRITER. */
struct saved_lock_time {
    uint64_t boot_ns; /* when `pid` last asked for a write lock */
};

/* size: of the struct that it follows. UINT64_MAX: the record has none. */
static inline uint64_t saved_lock_time(const void *record, size_t size)
{
    const struct saved_lock_time *t = (const void *)((const char *)record + size);

    return saved_size(record) >= size + sizeof(*t) ? t->boot_ns : UINT64_MAX;
}

static inline void saved_set_lock_time(void *record, size_t size, uint64_t boot_ns)
{
    struct saved_lock_time *t = (void *)((char *)record + size);

    if (saved_size(record) >= size + sizeof(*t))
        t->boot_ns = boot_ns;
}

struct saved_lock_list {
    uint64_t ino, session;
    uint8_t ranges[]; /* encoded as in the file's lock row */
};

/* --- fuse/base/lock_fence.c --- */

/* 0.7.0 refuses a state with a new kind. So each type of mount uses one that only the other type reads. */
#define SAVED_VOLUME_DEPENDANT SAVED_GUEST_FILE
#define SAVED_GUEST_DEPENDANT  SAVED_LOCK_LIST

/* A process that descends from the holder of a lost lock. */
struct saved_dependant {
    uint64_t ino;
    uint64_t seen_ns; /* CLOCK_BOOTTIME; a process that has started later is another one */
    int32_t pid, holder;
    int32_t session; /* the holder's */
    uint32_t padding;
};

/* --- fuse/kcache/node_ids.c, node_names.c. Each process sets `next` again. --- */

struct id_node {
    uint64_t id, ino, lookups;
    _Alignas(8) struct id_node *next; /* of the same inode, and older */
    _Alignas(8) uint64_t rank;        /* higher than that of `next` */
    uint64_t parent;                  /* the node that has its entry; 0: none does */
    uint64_t moved_ns; /* when `parent` last changed, if that may have been a return; or 0 */
    uint32_t moves;    /* how often it has changed */
    uint8_t uncertain; /* the kernel may have it under another parent */
    uint8_t temporary;
    uint8_t dead; /* the kernel considers it removed, and looks up nothing in it */
};

struct node_name {
    uint64_t id, parent;
    struct node_name *next; /* with the same id */
    _Alignas(8) char name[];
};

/* --- fuse/synthetic.c, fuse/specs.c. `overlay` is an index into daemon.overlays. --- */

struct saved_synth {
    uint64_t last_ino, last_st_ino;
};

struct saved_synth_inode {
    uint64_t ino, lookups, st_ino, dir, id, birth_ns, mtime_ns;
    uint32_t overlay, mode, uid, gid;
    uint32_t discards;      /* replies to GETATTR that the kernel was made to discard */
    uint32_t read_discards; /* their number when the last READ for the page cache began */
    uint8_t slow, padding[7];
};

struct saved_synth_text {
    uint64_t handle;
    char text[];
};

struct saved_spec_name {
    uint64_t dir, overlay;
    char name[256];
};

struct saved_spec {
    uint64_t ino;
    uint64_t lookups; /* under such a name, of those that the kernel will forget */
    struct saved_spec_name name;
};

/* --- fuse/handles.c --- */

struct saved_handle {
    uint64_t number;  /* the kernel's `fh` */
    uint64_t request; /* that opens it: the kernel has the handle once that is answered */
    uint64_t node;
    uint64_t snapshot, ino; /* of a file in a snapshot; or 0 */
    int32_t flags;
    _Atomic uint8_t wrote;
    _Atomic uint8_t checked; /* the overlay has the text of a spec, and must not read it again */
    uint8_t padding[2];
};

/* Follows the saved_handle of a spec. */
struct saved_submitter {
    struct saved_spec_name spec;
    uint32_t uid, gid, pid, privileged;
    uint32_t groups[];
};

/* --- fuse/snapdir/ --- */

struct saved_snapdir {
    uint64_t generation;            /* makes the file handles of an earlier mount stale */
    _Atomic uint64_t deleters[256]; /* deleter_mark, by thread ID; the latest wins */
};

struct saved_snapdir_node {
    uint64_t id, lookups, root, snapshot, ino, top;
};

/* --- fuse/relay/ --- */

struct saved_guest {
    uint64_t mount;
    uint32_t node;       /* that has the open files; 0: none */
    uint32_t generation; /* fs/guest/protocol.h */
};

struct saved_binding {
    uint64_t session, ticket; /* fs/guest/protocol.h */
    uint32_t node;
    uint16_t epoch;      /* of the last GUEST_BIND that was sent */
    uint8_t usable;      /* changes may be sent under it */
    uint8_t outstanding; /* the node may yet store one of them */
};

struct saved_writer {
    uint64_t handle, ino;
    uint64_t written; /* relay_unsynced.clock, when its last write was answered */
    /* The same, when a FLUSH or FSYNC was abandoned; 0: a later one was answered, or none was. */
    uint64_t unanswered;
};

/* One for each open file. */
struct saved_guest_handle {
    struct saved_writer writer; /* `written` is 0 if the outcome of all writes is known */
    uint64_t from, size;        /* of the other writes, as in saved_writes */
    uint64_t described;         /* the last `written`; else 0.7.0 distrusts `from` and `opening` */
    uint64_t opening, losses;   /* of the last guest_file_state that applied to it; or 0 */
    uint64_t request;           /* that has opened it; 0: a server of 0.4.0 has done that */
    uint64_t locked;            /* when it was last granted a lock; 0: the file has none now */
    uint64_t rewrites;          /* when it has emptied the file; 0: no rollback can undo that */
    int32_t flags;
    uint8_t lock_lost;
    uint8_t page_lost;                 /* of a mapping of the file, since its last fsync */
    uint8_t saw_loss;                  /* the file has lost writes since it was opened */
    uint8_t failed_write, failed_sync; /* since the last write, and without a node's reply */
    uint8_t exclusive;                 /* `pid` was granted a write lock through it */
    /* These two are never cleared. */
    uint8_t reopened;  /* several nodes may have it open */
    uint8_t no_reopen; /* that has failed, or its file has lost a lock or a rewrite */
    uint32_t pid;
};

/* May follow the saved_lock_time of a SAVED_GUEST_WRITER. */
struct saved_opener {
    uint32_t uid, gid;
};
#define SAVED_OPENER_AT (sizeof(struct saved_guest_handle) + sizeof(struct saved_lock_time))

/* NULL: the record has none. */
static inline struct saved_opener *saved_opener(struct saved_guest_handle *h)
{
    return saved_size(h) >= SAVED_OPENER_AT + sizeof(struct saved_opener)
               ? (void *)((char *)h + SAVED_OPENER_AT)
               : NULL;
}

struct saved_count {
    uint64_t ino, count;
};

#define SAVED_KIND_CHECK(kind, type, size)                                                         \
    static_assert(sizeof(struct type) == (size), "the format of " #kind " is fixed");
SAVED_KINDS(SAVED_KIND_CHECK)
