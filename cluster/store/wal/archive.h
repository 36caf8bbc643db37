/* SPDX-License-Identifier: Apache-2.0 */
/*
 * archive.h - old segments of the log, kept for members that lag; and reading entries back.
 *
 * A segment that this node no longer needs is recycled, unless another member may still need an
 * entry of it. Then it is renamed to `<seq>.old` and described in the TOC (archive_toc.h). Recovery
 * looks at neither, so damage in them costs at most a state transfer, a start reads only the TOC, and
 * programs that do not know the archive ignore it. Its files may be removed at any time.
 *
 * The archive is a row of segments without a hole that ends where the log in use begins. A start
 * trusts only as much of it as the TOC shows to be such a row. The oldest segment goes when
 * nobody needs it, when the archive is over its limit, and when the log finds the disk full.
 *
 * A side file that the log lets go of is renamed to `<id>.pages.old` while a member may need it, also
 * if its segments are still in use. It counts fully against the limit. When one goes, the index no
 * longer finds the entries of its group up to the file's last.
 *
 * Threads: the log's.
 */
#pragma once

#include "cluster/store/wal/background_jobs.h"
#include "cluster/store/wal/segment.h"
#include "cluster/store/wal/span_read.h"

struct archive;

/* --- for the log's owner (wal_archive) --- */

/* The first entry of the group that some member may still need. UINT64_MAX: none. */
typedef uint64_t archive_needed_fn(void *ctx, uint32_t gid);
/* Until this is called nothing is added, and what a start has found stays unless the disk is full.
 */
void archive_configure(struct archive *a, uint64_t limit_bytes, archive_needed_fn *needed,
                       void *ctx);
uint64_t archive_limit(const struct archive *a);
uint64_t archive_bytes(const struct archive *a);
/* The part of them that would become free: not the side files that have another link. */
uint64_t archive_free_bytes(const struct archive *a);
/* Of the archive and the segments in use, as far as they are written. */
const struct log_index *archive_index(const struct archive *a);
/* About how many bytes were written to the log since this segment. */
uint64_t archive_bytes_since(const struct archive *a, uint64_t seq);

/* Opens the files of a span that the index has just given; then span_read_run. The segment is not
 * recycled before archive_read_end, which must precede wal_close, and leaves the entries to
 * span_read_finish. -ERR_NOT_FOUND, -ERR_IO. */
NODISCARD int archive_read_begin(struct archive *a, uint32_t gid, const struct log_span *span,
                                 struct span_read *ret);
void archive_read_end(struct archive *a, struct span_read *r);

/* --- for the log --- */

/* After recovery, which has filled the pool and the index `live`. The pool and the jobs are
 * borrowed; the caller runs those that the archive adds. */
struct archive *archive_open(struct segment_pool *pool, struct background_jobs *jobs,
                             const struct log_index *live, bool damaged);
void archive_close(struct archive *a); /* NULL is fine */
/* An ENTRY record goes into the next batch of the current segment. */
void archive_note_entry(struct archive *a, const struct wal_state *before, const struct record *r);
/* The oldest closed segment is no longer needed here: archives or recycles it. `full`: the log needs
 * its space. 1: done. 0: not yet, ask again. An error is final for the log. */
NODISCARD int archive_retire(struct archive *a, bool full);
/* Gives up the side files that are due, and the oldest segment if it is. If `full`, the oldest file
 * of either kind goes at once. 1: that one went, or a segment. 0: none. Errors as above. */
NODISCARD int archive_trim(struct archive *a, bool full);

/* Takes a side file that the log has let go of: archives or removes it. `states` are the log's. */
void archive_retire_side(struct archive *a, struct side_file *f, const struct wal_states *states,
                         bool full);
/* For a start: takes a file that has the archive's name; and learns that one is absent which had
 * entries up to `last`. */
void archive_adopt_side(struct archive *a, struct side_file *f, const struct wal_states *states);
void archive_side_is_gone(struct archive *a, uint32_t gid, uint64_t last,
                          const struct wal_states *states);
/* The archived segments and those in use, oldest first. */
void archive_each_segment(const struct archive *a, void (*each)(void *arg, const struct segment *s),
                          void *arg);
/* Each second: keeps archive_free_bytes up to date. */
void archive_house(struct archive *a);
