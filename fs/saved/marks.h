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
 * mark has ended, until the report is *confirmed*: by an fsync, or by a failed append to a log. A write
 * that returns EDQUOT confirms its rollback. After ENOSPC the program may write on, and leave a hole.
 *
 * A truncation to 3 bytes ends a mark, too, because SQLite discards its mapped shared-memory file
 * that way. That holds only if the lost writes could be mapped pages, and so end at a
 * multiple of 4 KiB.
 *
 * Ordinary and guest mounts both take their decisions from here. The owner finds out what was lost, counts
 * the file's users, does the waiting, and invalidates the kernel's pages when a mark begins or ends.
 * `flags` are those of open(2), times are by clock_mono_ns, and errors are negative errnos.
 * Thread safe; the lock is a leaf, and is not taken while there are no marks.
 */
#pragma once

#include <fcntl.h>
#include "fs/saved/losses.h"

/* In this time a RELEASE arrives, and a database stops its other processes. */
#define MARK_GRACE_NS    UINT64_C(1000000000)
#define MARKED_FILES_MAX 65536
#define MARK_REMEDY      "stop the programs that write to it, and run `sync -d FILE`"
/* The kernel releases a file some time after close(2), so the next request may arrive first. */
#define RELEASE_WAIT_NS UINT64_C(100000000)

/* Databases and disk images are opened like this. */
static inline bool is_updater(int flags)
{
    return (flags & (O_ACCMODE | O_APPEND)) == O_RDWR;
}

/* The descriptors that the mount has open on one file. */
struct file_users {
    unsigned readers, updaters;
};

static inline void file_users_add(struct file_users *u, int flags)
{
    u->readers += (flags & O_ACCMODE) != O_WRONLY;
    u->updaters += is_updater(flags);
}

struct marks;

/* Takes over the marks in `saved`, which is borrowed and may be NULL. */
struct marks *marks_create(struct saved *saved);
void marks_destroy(struct marks *m); /* leaves the records in a saved state */

/* --- events --- */

/* Marks the file, or widens its mark, and logs that. Earlier reports no longer count. */
void marks_add(struct marks *m, uint64_t ino, const struct saved_writes *lost);
/* The same for n bytes of a mapping at `off`. version: as in saved_writes. */
void marks_lose_page(struct marks *m, uint64_t ino, uint64_t off, uint64_t n, uint64_t version);
/* The file was cut to `size`, which ends a mark that lies beyond. If `revocable`, the old contents
 * may come back, and one of the next two calls follows. */
void marks_truncated(struct marks *m, uint64_t ino, uint64_t size, bool revocable);
void marks_truncation_is_final(struct marks *m, uint64_t ino);
/* The old contents are back, with the mark that they had. The loss of the new ones counts as
 * reported, and reads fail only if one of `users` could expect them. lost.from is ignored. */
void marks_rolled_back(struct marks *m, uint64_t ino, struct saved_writes lost,
                       struct file_users users);
/* A write of the descriptor that had emptied the file has returned this error to its program. */
void marks_rewrite_failed(struct marks *m, uint64_t ino, int error);
/* This mount has raised the file's data version, or may have. */
void marks_committed(struct marks *m, uint64_t ino, uint64_t version);
void marks_skip_version(struct marks *m, uint64_t ino); /* before it does so without reading it */
void marks_appended(struct marks *m, uint64_t ino, uint64_t n); /* n bytes, behind the lost ones */
/* The file has this data version and change time. A later change by another mount is a report.
 * Not for guests, whose marks have no version. */
void marks_observed(struct marks *m, uint64_t ino, uint64_t version, uint64_t ctime_ns);
/* A write through such a descriptor has failed because of the loss. */
void marks_write_failed(struct marks *m, uint64_t ino, int flags);
/* An fsync through such a descriptor reports the loss. -EIO: it must fail. An updater's always does. */
int marks_fsync(struct marks *m, uint64_t ino, int flags);
/* The user accepts all losses, as by an fsync of each file. It empties `losses`. */
void marks_resume(struct marks *m, struct losses *losses);
/* Ends the mark if it is due and no updater is open. True: it has ended now. */
bool marks_expire(struct marks *m, uint64_t ino, struct file_users users);
void marks_remove(struct marks *m, uint64_t ino); /* the file has no name, and is not open */

/* --- decisions --- */

bool marks_has(struct marks *m, uint64_t ino); /* false: all checks of this file pass */
/* -EIO if a read up to `end` might show the loss. */
NODISCARD int marks_check_read(struct marks *m, uint64_t ino, uint64_t end);
/* -EIO if an updater would replace data after the fsync of one has failed. ext4 in an image ignores
 * some failed flushes, and its next write would discard the journal that can repair the loss. A log may go
 * on growing. size: of the file without its lost writes; UINT64_MAX if it is not known. */
NODISCARD int marks_check_write(struct marks *m, uint64_t ino, int flags, uint64_t off,
                                uint64_t size);
/* -EIO if the file may not get a new name, by rename or link. */
NODISCARD int marks_check_name(struct marks *m, uint64_t ino, bool replaces);
/* The least size to show, or the kernel would answer "end of file" by itself. 0: it is not marked. */
uint64_t marks_size(struct marks *m, uint64_t ino);
/* Raises the stored size and the count of 512-byte blocks to what programs are to see. */
void marks_show(struct marks *m, uint64_t ino, uint64_t *size, uint64_t *blocks);
/* stat(2) waits while a mark is about to end, or tar would find the file shorter than stat has said.
 * Ask until it is false, with *until_ns 0 at first. */
bool marks_stat_waits(struct marks *m, uint64_t ino, uint64_t *until_ns);
/* So does open(2), and a little longer for the release of the last updater. Call marks_expire before each try.
 * lock_wait_ns: how long to wait for the release of a lost lock; 0: there is none. */
bool marks_open_waits(struct marks *m, uint64_t ino, int flags, uint64_t lock_wait_ns,
                      uint64_t *until_ns);
/* From when on marks_expire ends the mark. 0: there is none, or it is not reported. */
uint64_t marks_due_ns(struct marks *m, uint64_t ino);
/* No mark is ever forgotten, so with MARKED_FILES_MAX of them the mount buffers no writes. */
bool marks_are_full(const struct marks *m);
/* The inodes (uint64_t) of marks_has, in no order; or only those that are due. The caller frees it. */
GArray *marks_list(struct marks *m, bool only_due);
