/* SPDX-License-Identifier: Apache-2.0 */
/*
 * marks.h - the files that have lost an acknowledged write, and what programs may do with them.
 *
 * A power failure loses writes, but also ends the programs that knew of them. A mount cannot end
 * programs, so it *marks* the file, and gives errors where the loss would show as data.
 *
 * A loss is *reported* once a call has failed in a way that makes programs recover: an fsync, or a
 * write through a descriptor that is no *updater*. The mark ends when that was MARK_GRACE_NS ago and
 * no updater is open. Neither half is enough: PostgreSQL closes its files all the time, and SQLite
 * ignores the fsync of a checkpoint.
 *
 * A shell goes on after a failed write, too. So the file may not replace another one, even after its
 * mark has ended, until the report is *confirmed*: by an fsync, or by a failed append to a log.
 *
 * The owner counts the updaters, and invalidates the kernel's pages when a mark begins or ends.
 * `flags` are those of open(2), times are by clock_mono_ns, and errors are negative errnos.
 * Thread safe; the lock is a leaf, and is not taken while there are no marks.
 */
#pragma once

#include <fcntl.h>
#include "fs/saved/records.h"

/* In this time a RELEASE arrives, and a database stops its other processes. */
#define MARK_GRACE_NS    UINT64_C(1000000000)
#define MARKED_FILES_MAX 65536
#define MARK_REMEDY      "stop the programs that write to it, and run `sync FILE`"

/* Databases and disk images are opened like this. */
static inline bool is_updater(int flags)
{
    return (flags & (O_ACCMODE | O_APPEND)) == O_RDWR;
}

struct marks;

/* Takes over the marks in `saved`, which is borrowed and may be NULL. */
struct marks *marks_create(struct saved *saved);
void marks_destroy(struct marks *m); /* leaves the records in a saved state */

/* --- events --- */

/* Marks the file, or widens its mark, and logs that. Earlier reports no longer count. */
void marks_add(struct marks *m, uint64_t ino, const struct saved_writes *lost);
/* The file was cut to `size`, which ends a mark that lies beyond. If `revocable`, the old contents
 * may come back, and one of the next two calls follows. */
void marks_truncated(struct marks *m, uint64_t ino, uint64_t size, bool revocable);
void marks_truncation_is_final(struct marks *m, uint64_t ino);
/* The old contents are back, with the mark that they had. The loss of the new ones counts as
 * reported; `lost` is NULL if no descriptor could read them. */
void marks_rolled_back(struct marks *m, uint64_t ino, const struct saved_writes *lost);
/* This mount has raised the file's data version, or may have. */
void marks_committed(struct marks *m, uint64_t ino, uint64_t version);
void marks_skip_version(struct marks *m, uint64_t ino); /* before it does so without reading it */
void marks_appended(struct marks *m, uint64_t ino, uint64_t n); /* n bytes, behind the lost ones */
/* The file has this data version and change time. A later change by another mount is a report. */
void marks_observed(struct marks *m, uint64_t ino, uint64_t version, uint64_t ctime_ns);
/* A write through such a descriptor has failed because of the loss. */
void marks_write_failed(struct marks *m, uint64_t ino, int flags);
/* An fsync through such a descriptor reports the loss. -EIO: it must fail. An updater's always does. */
int marks_fsync(struct marks *m, uint64_t ino, int flags);
void marks_report_all(struct marks *m); /* as an fsync of each file would */
/* No updater is open. True: the mark was due, and has ended. */
bool marks_expire(struct marks *m, uint64_t ino);
void marks_remove(struct marks *m, uint64_t ino); /* the file has no name, and is not open */

/* --- decisions --- */

bool marks_has(struct marks *m, uint64_t ino); /* false: all checks of this file pass */
/* -EIO if a read up to `end` might show the loss. */
NODISCARD int marks_check_read(struct marks *m, uint64_t ino, uint64_t end);
/* For a write over stored data: -EIO for updaters once the fsync of one has failed. ext4 in an image
 * ignores some failed flushes, and its next write would discard the journal that can repair the loss. */
NODISCARD int marks_check_write(struct marks *m, uint64_t ino, int flags);
/* -EIO if the file may not get a new name, by rename or link. */
NODISCARD int marks_check_name(struct marks *m, uint64_t ino, bool replaces);
/* The least size to show, or the kernel would answer "end of file" by itself. 0: it is not marked. */
uint64_t marks_size(struct marks *m, uint64_t ino);
/* From when on marks_expire ends the mark. 0: there is none, or it is not reported. */
uint64_t marks_due_ns(struct marks *m, uint64_t ino);
/* No mark is ever forgotten, so with MARKED_FILES_MAX of them the mount buffers no writes. */
bool marks_are_full(const struct marks *m);
/* The inodes (uint64_t) of marks_has, in no order; or only those that are due. The caller frees it. */
GArray *marks_list(struct marks *m, bool only_due);
