/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wal.h - the write-ahead log of a node, shared by all its groups. Its bytes: format.h.
 *
 * Preallocated, recycled 64 MiB segments; one write and one sync per round for everything that is
 * waiting. Appending only queues; wal_submit hands all that is queued to the disk and `done` is
 * called once it is durable, maybe before wal_submit returns. One submit is under way at a time:
 * what is queued meanwhile goes with the next one. A failed write or sync ends in done(err < 0) and
 * the log refuses everything after; the host ends the process.
 *
 * Recovery reads every segment: torn tail (cut, silently) and damage before it are told apart, see
 * format.h for the rule. Damage is reported in `struct wal_recovery` with the groups it touches.
 * Who goes on with such a log says wal_suspect of each of them before the first submit; else the
 * next opening finds the damage again. Bad data of an entry that is no longer needed is no damage.
 * Nor is a part that the disk cannot read: it is skipped if nothing in it is needed, and else opening
 * fails and changes nothing.
 *
 * Each segment begins with the hard state of all groups (term, vote, log start), so a segment is
 * recycled once every group's log start has passed its last entry and a later segment's header is
 * durable. Truncations are logged, so replay never brings back what was overwritten. A
 * segment that other members may still need goes to the archive first (archive.h).
 *
 * Threads: one; the disk may use more for side files. Memory: queued entries are copied into the write
 * buffer, except for their ranges; nothing else is kept per entry (the raft core keeps the entries it
 * may need again).
 */
#pragma once

#include "cluster/base/disk.h"
#include "cluster/base/buf.h"
#include "cluster/base/err.h"

struct archive;
struct rng;
struct wal;

#define WAL_PAGE 4096u

/* Whole pages within an entry's data, from byte `off` on. */
struct wal_range {
    uint32_t off, pages;
};

struct wal_entry {
    uint64_t term, index, time_ns;
    uint8_t type;
    struct buf *data; /* may be NULL */
    /* A wish to have these pages in a side file: ascending, disjoint, none empty (asserted). Copied
     * by wal_append, which may keep a reference to `data`. Never set by recovery. */
    const struct wal_range *ranges;
    unsigned n_ranges;
};

/* Where the ranges of an entry went: one after another, from `page` of side file `file` on. */
struct wal_placement {
    uint32_t gid;
    uint64_t index, term;
    uint64_t file; /* 0: the entry was written whole */
    uint32_t page;
};

/* What recovery found for one group. Its log may begin before what wal_start said last, as far as
 * older entries are still there and intact: so many at most, of so many bytes. A member that was away for a
 * moment needs no more than these, and without them the whole state. */
#define WAL_OLD_ENTRIES 4096
#define WAL_OLD_BYTES   MIB(8)
struct wal_group {
    uint32_t gid;
    uint64_t term;
    uint32_t vote;
    uint64_t start_index, start_term; /* entries <= start_index are not in the log */
    uint64_t start_time;
    struct wal_entry *entries; /* start_index+1 .. in order, each holding a buf */
    size_t n_entries;
    bool damaged; /* by what was found now: may miss entries, or a vote it once promised */
    bool suspect; /* wal_suspect was said of it, in an earlier life, and wal_repaired not yet */
};

struct wal_recovery {
    struct wal_group *groups;
    size_t n_groups;
    bool torn_tail;   /* the beginning of a batch was found at the end, and cut */
    bool damaged;     /* something that may be needed is bad or missing; text says where */
    bool bad_data;    /* an entry's data is bad, needed or not, or batches were skipped; see text */
    bool all_damaged; /* it cannot be named: also groups of which nothing was found */
    char text[400];
};

struct wal_options {
    uint64_t segment_bytes;   /* 0: 64 MiB; tests use small ones */
    uint64_t side_file_bytes; /* 0: 64 MiB */
    /* Borrowed, for the ids of side files. It must differ between nodes, and between the lives of a
     * node. NULL: there are no side files. */
    struct rng *rng;
    /* Called for each entry that had ranges, in order, once its batch is durable and before `done`;
     * also if it has been truncated since. It may call only wal_side_path. May be NULL. */
    void (*placed)(void *arg, const struct wal_placement *p);
    void *arg;
};

typedef void wal_done_fn(void *arg, int err);

/* Opens the log in `dir` (made if absent), recovers, and makes a new segment ready, which the first
 * submit begins. ret_recovery is freed with wal_recovery_finish. -ERR_FORMAT: newer version;
 * -ERR_IO; -ERR_NO_SPACE, with text. Damage is no error here: see ret_recovery.
 *
 * Nothing that was recovered may be promised to anyone before the first submit is done: the last
 * batch found may have reached only the page cache (the process was killed, or its sync failed), so
 * it is queued again. wal_queued_bytes(w) > 0 after opening tells. Entries' data of length 0 come
 * back as NULL. */
NODISCARD int wal_open(struct disk *disk, const char *dir, const struct wal_options *options,
                       struct wal **ret, struct wal_recovery *ret_recovery, struct errmsg *msg);
void wal_recovery_finish(struct wal_recovery *r);
void wal_close(struct wal *w); /* no flush: shutdown and crash are one path */

/* Queue, in the order in which they shall be found again. A log has no holes: an entry's index is
 * the group's last + 1, a truncation lies within its log (asserted). An unknown gid makes a group.
 */
void wal_hard(struct wal *w, uint32_t gid, uint64_t term, uint32_t vote);
void wal_append(struct wal *w, uint32_t gid, const struct wal_entry *e, size_t n);
void wal_truncate(struct wal *w, uint32_t gid, uint64_t from_index); /* forget entries >= it */
/* Entries <= index are no longer needed (they are in a flushed state store, or replaced by a
 * snapshot, in which case reset forgets everything else too). Needs no sync of its own. */
void wal_start(struct wal *w, uint32_t gid, uint64_t index, uint64_t term, uint64_t time,
               bool reset);

/* The group may have forgotten something: this is its state now, its log begins anew after `index`,
 * whatever was recovered of it. Remembered until wal_repaired, over restarts. */
void wal_suspect(struct wal *w, uint32_t gid, uint64_t term, uint32_t vote, uint64_t index,
                 uint64_t index_term, uint64_t time);
void wal_repaired(struct wal *w, uint32_t gid);

/* Off at first. While it is on, a batch with a start also restates all groups, so that recovery can skip
 * unreadable batches before it in the same segment. */
void wal_restate_groups(struct wal *w, bool restate);

/* What is queued from wal_join to wal_joined is found again as a whole or not at all. */
void wal_join(struct wal *w);
void wal_joined(struct wal *w);

/* The number of batches that have become durable since the log was made. Opening does not raise it. Once
 * a submit is done, no crash lowers it. */
uint64_t wal_count(const struct wal *w);

size_t wal_queued_bytes(const struct wal *w);
/* done(arg, -ERR_NO_SPACE) is the one error that may be retried: no segment could be allocated,
 * what was acknowledged is untouched and what was not written is still queued; submit again when
 * wal_reserve succeeds. Any other error is final. done must not close the log. */
void wal_submit(struct wal *w, wal_done_fn *done, void *arg);

/*
 * Space. The next segment is allocated as soon as the present one is begun, so a full disk is seen
 * one segment before it hurts: wal_space is what can still be written without a new allocation.
 * When it is below one segment (wal_reserve fails), refuse what clients write (ERR_NO_SPACE), go on
 * with raft, flush the stores and wal_start, which frees segments for reuse, and call wal_reserve
 * again each second or so: it tries to allocate, and gives 0 when a next segment is ready, or when
 * the spare one can take all that is queued and that frees another: then submit.
 */
uint64_t wal_space(const struct wal *w);
NODISCARD int wal_reserve(struct wal *w); /* 0, -ERR_NO_SPACE, -ERR_IO (final) */

/*
 * Side files. The ranges of an entry may go to `<id>.pages`, a file of its group, where others can
 * link them. Such a file is only appended to, in whole pages, and never recycled or continued after
 * a restart. Placed bytes never change, and the size never covers bytes that are still to be
 * written. An id is random, with its top bit set. The name stays at least until the entry is
 * flushed or truncated, and then goes soon.
 *
 * The log may always write an entry whole instead, and does so for the first ones of a group. To
 * free side files it may queue a record of its own, so look at wal_queued_bytes after wal_trim.
 */
/* Off at first. Until it is on and used, nothing of format 3 is written. */
void wal_use_side_files(struct wal *w, bool use);
/* To be called each second: closes the side files that were idle for 10 calls. */
void wal_house(struct wal *w);
/* The group's present side file grows by no further batch. */
void wal_end_side_file(struct wal *w, uint32_t gid);
char *wal_side_path(const struct wal *w, uint64_t file); /* to be freed with g_free */
/* Bytes that are allocated ahead. The log allocates only what leaves so many bytes of the disk free
 * as wal_side_leave said last (at first 0). */
uint64_t wal_side_reserved(const struct wal *w);
void wal_side_leave(struct wal *w, uint64_t free_bytes);

/* Old segments, and the way to read entries back. Lives as long as the log. */
struct archive *wal_archive(const struct wal *w);
/* To be called often: frees the side files and one segment that are due, though nothing is written. */
void wal_trim(struct wal *w);

uint64_t wal_segment_bytes(const struct wal *w); /* in use or not, but without the archive */
/* Bytes of segments and side files in use. And the group that pins the oldest closed segment, or else
 * the oldest closed side file, with the bytes of such files that it holds (flush it; 0 bytes: none). */
uint64_t wal_bytes(const struct wal *w);
uint32_t wal_pinning_group(const struct wal *w, uint64_t *ret_bytes);
