/* SPDX-License-Identifier: Apache-2.0 */
/*
 * volume.h - the file system without the kernel: POSIX operations as mini-transactions on keys.
 * fs/fuse puts libfuse in front of it; mr/ and tests use it directly.
 *
 * Every function returns 0 (or a count) or a negative errno and may be called from any thread.
 * Permission checks are the caller's (the kernel's default_permissions) except where said: the
 * sticky rule and suid/sgid clearing are done here, in the transaction. `who` is the caller's
 * identity: it owns what is created and decides about sgid inheritance. All operations wait for the
 * cluster as long as it takes unless the thread's cancel (volume_thread_cancel) fires: then -EINTR,
 * and the operation may still happen, once.
 *
 * Consistency (README.md has more): names and attributes are linearizable over all mounts, except
 * with volume_caller.is_writer. Data written through a handle sits in the volume's write buffer and is
 * seen by every handle of this volume at once; flush, fsync and close make it durable and visible
 * elsewhere, and report a final error of the flush once per handle.
 *
 * Sessions: the cluster ends that of a volume which it has not heard of for 30 s, and gives its
 * locks to others. Unless it is recovered (volume_options.recovers),
 * - data that was not flushed is lost: each handle of such a file gets -EIO once, at its next write,
 *   fallocate or volume_file_usable, before anything is changed. Each flush until then reports it
 *   too, and so does the next fsync in any case (data/handle.c). As after any loss of data, reads
 *   and renames fail for a while (saved/marks.h);
 * - locks are lost: such a file gives -EIO until its last handle is closed;
 * - a file that was unlinked before this volume had its next session may be reclaimed: its handles
 *   get -EIO for good;
 * - all else goes on under the next session, which is opened by whoever needs it. An operation that
 *   was under way fails with -EIO if it may have been executed.
 *
 * With volume_options.writeback a change is still seen by all mounts once it has returned, but it is durable
 * only after volume_sync, volume_fsync, a synchronous write or an unlock. If the session ends before that, the
 * last changes are lost. From then on every change and sync gives -EIO, as do the handles of those files.
 *
 * A read-only volume (volume_options) has no session, and the cluster knows nothing of it. So it is told of
 * no change, and asks for all that it shows. Each change gives -EROFS, and so does an open for writing. A
 * lock gives -ENOLCK. A file that loses its last name while it is open here gives -ESTALE.
 */
#pragma once

#include <sys/stat.h>
#include <sys/statvfs.h>
#include "cluster/client/client.h"

struct capability_source;
struct volume;
struct volume_file; /* an open file */
typedef uint64_t fs_ino;

/* For large GHashTables whose keys point to inode numbers. g_int64_hash of GLib 2.74 takes the low
 * half, which is the same for the n-th inode of many mounts. */
static inline unsigned ino_hash(const void *key)
{
    return (unsigned)((*(const uint64_t *)key * UINT64_C(0x9e3779b97f4a7c15)) >> 32);
}

#define FS_ROOT         ((fs_ino)1)
#define FS_NAME_MAX     255
#define FS_SYMLINK_MAX  4095
#define FS_BLOCK        KIB(64)
#define FS_INODE_STRIPE KIB(128) /* stripe 0, with the inode */
#define FS_STRIPE       MIB(16)
#define FS_FILE_MAX     (UINT64_C(1) << 46) /* 64 TiB */
#define FS_APPEND_MAX   MIB(1)

/* The gid of a caller that can create files only in setgid directories; elsewhere -EACCES. */
#define VOLUME_NO_GID UINT32_MAX

struct id_ranges;

struct volume_caller {
    uint32_t uid, gid, pid;
    uint32_t umask;
    const uint32_t *groups; /* supplementary, may be NULL */
    unsigned n_groups;
    /* Unless NULL, it is a member of whichever of these groups suit it, and of no other. Then gid is only that of
     * its new files. Borrowed. */
    const struct id_ranges *possible_groups;
    bool may_be_mapped; /* an ID-mapped mount may give it the file permissions of other IDs */
    /* It has buffered data of the file whose attributes it changes. If that file is new and private, owners and
     * times may then be buffered too, and are stored or lost with the data. See data_store_pending_attrs. */
    bool is_writer;
    /* Its privileges. Only the functions of fs/acl/capability.h read these. */
    bool capable; /* all of them: raftfs itself, or root where there is no process to ask */
    uint64_t refused, granted, presumed;
    struct capability_source *source; /* borrowed, may be NULL */
    bool
        for_root; /* acts for root without its privileges, but may enter a .snap that root has named */
};

/* stat(2)'s fields plus birth time and the data version (4.1). */
struct volume_attr {
    fs_ino ino;
    uint32_t mode, uid, gid, nlink, rdev;
    bool has_acl; /* an access ACL: the mode's bits for the group are its mask */
    uint64_t size, blocks;
    uint64_t atime_ns, mtime_ns, ctime_ns, btime_ns;
    uint64_t data_version;
    uint64_t emptied; /* the data version at which it was last cut to nothing */
    /* Regular files: since this data version there were only appends, so the file begins with
     * what it held then. Equal to data_version where nothing is known. */
    uint64_t appended_since;
    fs_ino parent; /* directories */
    uint64_t entries;
};

struct cache;
struct local_reader;
struct saved;

struct volume_options {
    struct client *client; /* borrowed */
    struct cache *cache;   /* borrowed: fs/cache/cache.h; whose listener the client has. NULL: none
                                  does, and the volume keeps hints alone */
    struct local_reader *near; /* borrowed: cluster/base/local_read.h, for pinned files; or NULL */
    uint64_t buffer_inode_max; /* 0: 12 MiB */
    uint64_t buffer_total_max; /* 0: 32 MiB */
    uint64_t flush_after_ns;   /* what nobody flushes is written after so long; 0: 1 s */
    /* Gets the root directory if the volume is made now. NULL: this process. */
    const struct volume_caller *founder;
    bool existing;             /* makes none: a new cluster stays empty, and can be restored */
    bool read_only;            /* writes nothing, ever, not even to open it */
    bool immutable;            /* with read_only: nor does anyone else, so caches never expire */
    bool writeback;            /* changes may return before they are durable; needs `cache` */
    /* A session that times out may keep its buffers and locks (session_recovery.h), and the operations in
     * progress learn their outcomes (core/outcome.c). Not for a node's volumes:
     * guests and jobs rely on the end of their sessions as a fence. */
    bool recovers;
    /* Files that lose writes stay readable (fs/saved/marks.h): for callers that check every flush. */
    bool no_marks;
    /* Borrowed, or NULL. The volume keeps its references, locks, open files and unreported errors there
     * (fs/saved/saved.h), and takes over those of an earlier process, whose session the client has adopted. */
    struct saved *saved;
};

/* Makes the file system's root if the store is empty (or -ENOENT); takes a mount number. -EBUSY: it is
 * being restored from a backup. */
NODISCARD int volume_open(const struct volume_options *o, struct volume **ret, struct errmsg *msg);
void volume_close(struct volume *v); /* flushes, lets go of orphans and locks */
/* Waits until all changes that have returned are durable, except for data that is still buffered. */
NODISCARD int volume_sync(struct volume *v);
/* The calling thread's cancel for the operations it runs from now on (NULL: none). */
void volume_thread_cancel(struct client_cancel *x);
struct client_cancel *volume_cancel(void); /* the calling thread's, for others that wait */
/* How long each request of the calling thread may take from now on, in milliseconds (0, and at
 * first: as long as it takes). Then the operation ends with -ETIMEDOUT, and like a cancelled one
 * may still happen. Counts only where a cancel would. Returns what it was. */
unsigned volume_thread_patience(unsigned ms);
struct client *volume_client(struct volume *v);
/* What was asked of the cluster for this volume's operations so far, flushes included. What its
 * keeper asks (reclaim.c) does not count. */
struct volume_requests {
    uint64_t reads, writes;
};
void volume_get_requests(struct volume *v, struct volume_requests *ret);

/* Names. */
NODISCARD int volume_lookup(struct volume *v, fs_ino dir, const char *name,
                            struct volume_attr *ret);
NODISCARD int volume_getattr(struct volume *v, fs_ino ino, struct volume_attr *ret);
/* The same with times that stay as they are until the next write: what is buffered is flushed, if
 * its groups answer. */
NODISCARD int volume_stat(struct volume *v, fs_ino ino, struct volume_attr *ret);

enum { /* which fields of setattr count */
       VOLUME_MODE = 1,
       VOLUME_UID = 2,
       VOLUME_GID = 4,
       VOLUME_SIZE = 8,
       VOLUME_ATIME = 16,
       VOLUME_MTIME = 32,
       VOLUME_ATIME_NOW = 64,
       VOLUME_MTIME_NOW = 128,
       VOLUME_CTIME = 256,
};
NODISCARD int volume_setattr(struct volume *v, fs_ino ino, const struct volume_caller *who,
                             unsigned which, const struct volume_attr *a, struct volume_attr *ret);
/* Removes setuid, setgid and capabilities as a write by an ordinary user would, and commits that. For callers
 * whose writes must never leave them, even for root (fs/guest). No request if the file is known to have none. */
NODISCARD int volume_drop_privilege(struct volume *v, fs_ino ino);
/* A file, directory, symlink (target) or special file by the type bits of mode. -EEXIST if there.
 */
NODISCARD int volume_mknod(struct volume *v, fs_ino dir, const char *name,
                           const struct volume_caller *who, uint32_t mode, uint32_t rdev,
                           const char *target, struct volume_attr *ret);
NODISCARD int volume_mkdir(struct volume *v, fs_ino dir, const char *name,
                           const struct volume_caller *who, uint32_t mode, struct volume_attr *ret);
NODISCARD int volume_unlink(struct volume *v, fs_ino dir, const char *name,
                            const struct volume_caller *who);
NODISCARD int volume_rmdir(struct volume *v, fs_ino dir, const char *name,
                           const struct volume_caller *who);
NODISCARD int volume_link(struct volume *v, fs_ino ino, fs_ino dir, const char *name,
                          const struct volume_caller *who, struct volume_attr *ret);
/* flags: RENAME_NOREPLACE, RENAME_EXCHANGE, RENAME_WHITEOUT (a character device 0:0 takes the old
 * name); others -EINVAL. */
NODISCARD int volume_rename(struct volume *v, fs_ino from_dir, const char *from, fs_ino to_dir,
                            const char *to, unsigned flags, const struct volume_caller *who);
/* Whether both names lead to the inode `a` at one moment: 0; 1: they do not; or an errno. */
NODISCARD int volume_same(struct volume *v, const struct volume_attr *a, fs_ino dir,
                          const char *name, fs_ino other_dir, const char *other);
/* The target into buf (FS_SYMLINK_MAX + 1 bytes), NUL-terminated. */
NODISCARD int volume_readlink(struct volume *v, fs_ino ino, char *buf);

/* Directory entries after `cookie` (0: from the start); each returns false to stop. "." and ".."
 * are the caller's. A cookie is the name's hash; entries of one hash are never split (4.1). attr is
 * NULL unless with_attr. */
typedef bool volume_entry_fn(void *arg, const char *name, fs_ino ino, uint32_t type,
                             uint64_t cookie, const struct volume_attr *attr);
NODISCARD int volume_readdir(struct volume *v, fs_ino dir, uint64_t cookie, bool with_attr,
                             volume_entry_fn *each, void *arg);

/* References of a kernel, which holds inodes by number without opening them: in its caches, for a call that is
 * under way, as a working directory, a bind mount or an O_PATH descriptor. Count one before the answer that gives it
 * the inode is sent. Until the last one is dropped a file is not reclaimed, and works as ever when it has lost its
 * last name, here or elsewhere; it can be opened, too. A removed directory keeps its attributes, with no links and no
 * entries. Not so for the files of a read-only volume, and for those that lost their name while the volume had no
 * session: -ESTALE. */
NODISCARD int volume_lookup_ref(struct volume *v, fs_ino dir, const char *name,
                                struct volume_attr *ret);
/* For an inode that was made, linked or found in another way. Take the ticket before that operation begins; {0} if it
 * is too late, which may cost a request for a file. The reference counts in any case. False: the file has no name, and
 * may be reclaimed in spite of it. */
struct volume_ticket {
    uint64_t ticket, session;
};
struct volume_ticket volume_ref_begin(struct volume *v);
bool volume_ref(struct volume *v, struct volume_ticket since, const struct volume_attr *a);
void volume_unref(struct volume *v, fs_ino ino, uint64_t count);
bool volume_is_referenced(struct volume *v, fs_ino ino);
/* These files have no name any more, and only references keep their space: the kernel should forget them if no
 * program uses them. It is called again every few seconds while they stay. On a thread of the volume, which it must
 * not hold up; it may call volume_unref. */
typedef void volume_evict_fn(void *ctx, const fs_ino *inos, size_t n);
/* One for each volume. fn NULL: none, from the moment this returns. */
void volume_on_evict(struct volume *v, volume_evict_fn *fn, void *ctx);

/* Files. flags: O_ACCMODE, O_APPEND, O_TRUNC, O_SYNC, O_DIRECT count. create: *ret_attr is the new
 * file's; a name that exists: -EEXIST. -ESTALE: unlinked, and neither open nor referenced here. */
NODISCARD int volume_create(struct volume *v, fs_ino dir, const char *name,
                            const struct volume_caller *who, uint32_t mode, int flags,
                            struct volume_file **ret, struct volume_attr *ret_attr);
/* A file without a name, which is gone after its last close unless volume_link gives it one. */
NODISCARD int volume_tmpfile(struct volume *v, fs_ino dir, const struct volume_caller *who,
                             uint32_t mode, int flags, struct volume_file **ret,
                             struct volume_attr *ret_attr);
NODISCARD int volume_file_open(struct volume *v, fs_ino ino, int flags,
                               const struct volume_caller *who, struct volume_file **ret);
bool volume_is_open(struct volume *v, fs_ino ino); /* on this mount */
NODISCARD int64_t volume_read(struct volume_file *f, void *p, size_t n, uint64_t off);
/* The same, and much faster with `near`, for a caller that has pinned the file: it looks at the data
 * version before the first read and after the last. If the file changed in between, reads may give any
 * mix of its old bytes, its new ones and zeros. One thread at a time for each f. */
NODISCARD int64_t volume_read_pinned(struct volume_file *f, void *p, size_t n, uint64_t off);
/* The first n bytes of a file that is not open, and its attributes, as the cluster has both at one moment. */
struct volume_small_file {
    fs_ino ino;
    uint8_t *p;
    size_t n; /* at most FS_INODE_STRIPE; bytes behind the size mean nothing */
    /* Results: */
    int error; /* -ESTALE: the file has no name any more */
    struct volume_attr attr;
    bool is_near; /* as volume_file_read_near */
};
/* Reads them with few requests. The caller checks the rights. After an error no result is valid.
 * Several files may give -ETIMEDOUT after a second; one alone is awaited like any read. */
NODISCARD int volume_read_small_files(struct volume *v, struct volume_small_file *files, unsigned n);
/* fcntl(2) changes O_APPEND and O_DIRECT of an open file: those of now, before a write. */
void volume_file_set_flags(struct volume_file *f, int flags);
/* who NULL: a page of a mapping comes back. It belongs at `off` under O_APPEND, too, and is flushed at once:
 * its descriptor may be closed already, and then only this write is waited for. */
NODISCARD int64_t volume_write(struct volume_file *f, const void *p, size_t n, uint64_t off,
                               const struct volume_caller *who);
/* The same for a kernel. It splits a system call into several writes, and if a later one fails, the program gets a
 * short count and no error. So a loss that such a write reports is reported again, by the write that continues there or by flush or fsync. */
NODISCARD int64_t volume_write_piece(struct volume_file *f, const void *p, size_t n, uint64_t off,
                                     const struct volume_caller *who);
/* volume_write for the page of a mapping, if the caller will flush the file. */
NODISCARD int64_t volume_buffer_page(struct volume_file *f, const void *p, size_t n, uint64_t off);
NODISCARD int volume_file_usable(struct volume_file *f); /* the error of f that is due (Sessions) */
/* volume_setattr through an open file, as ftruncate(2). After a truncation to 0, by this or by O_TRUNC, a
 * flush that fails with -ENOSPC restores the old contents, if rollback_applies (rollback.h). */
NODISCARD int volume_file_setattr(struct volume_file *f, const struct volume_caller *who,
                                  unsigned which, const struct volume_attr *a,
                                  struct volume_attr *ret);
NODISCARD int volume_flush(struct volume_file *f); /* FLUSH: at each close(2) of a descriptor */
NODISCARD int volume_fsync(struct volume_file *f);
/* Flushes unless that would wait for an outage, and ends no rewrite. False: data of the file is still buffered. */
NODISCARD bool volume_try_flush(struct volume_file *f);
/* The error that the next volume_fsync of f would report for what is lost already, or 0. It is not used up.
 * *ret_count grows with each loss. */
NODISCARD int volume_unreported_loss(struct volume_file *f, uint64_t *ret_count);
/* mode 0, FALLOC_FL_KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE; others -EOPNOTSUPP. */
NODISCARD int volume_fallocate(struct volume_file *f, int mode, uint64_t off, uint64_t len,
                               const struct volume_caller *who);
/* Copies at most n bytes at `off` to the same offset of `to` by sharing their blocks, and returns how many: never 0.
 * `from` is a file of the same volume or of one of its snapshots. -EOPNOTSUPP: the caller must read and write them
 * instead. That is the answer unless `from` is larger than 1 MiB, `off` is a multiple of FS_BLOCK, and `to` is empty
 * or a clone of the same source that ends at or before `off`; and also if the clone fails for any reason but -EDQUOT. */
NODISCARD int64_t volume_clone(struct volume_file *to, struct volume_file *from, uint64_t off,
                               uint64_t n);
/* SEEK_DATA, SEEK_HOLE: where the next data or hole begins at or behind off, by whole blocks; the
 * file ends with a hole. -ENXIO: off is behind the end, or there is no data any more. */
NODISCARD int64_t volume_seek(struct volume_file *f, uint64_t off, int whence);
/* Frees f. What is left is flushed, later if a group is out of reach; its error is lost: callers
 * flush first. */
void volume_file_close(struct volume_file *f);
fs_ino volume_file_ino(const struct volume_file *f);
/* So many of the bytes read through f came from the client's `near` node. */
uint64_t volume_file_read_near(const struct volume_file *f);

/* Nodes, and how many bytes of something their replicas hold. */
struct volume_holders {
    unsigned n;
    struct volume_holder {
        uint32_t node;
        uint64_t bytes;
    } at[NODES_MAX];
};
/* Adds those of the bytes [off, end) of a file. For running work near its data, nothing else: data
 * moves, and holes count, too. */
NODISCARD int volume_add_holders(struct volume *v, fs_ino ino, uint64_t off, uint64_t end,
                                 struct volume_holders *h);

/* Extended attributes: XATTR_CREATE/XATTR_REPLACE; size 0 asks for the length. */
NODISCARD int volume_setxattr(struct volume *v, fs_ino ino, const char *name, const void *value,
                              size_t n, int flags, const struct volume_caller *who);
NODISCARD int64_t volume_getxattr(struct volume *v, fs_ino ino, const char *name, void *value,
                                  size_t n);
NODISCARD int64_t volume_listxattr(struct volume *v, fs_ino ino, char *list, size_t n);
NODISCARD int volume_removexattr(struct volume *v, fs_ino ino, const char *name,
                                 const struct volume_caller *who);

/* Locks over all mounts. owner: the kernel's lock owner; type F_RDLCK F_WRLCK F_UNLCK; wait: until
 * granted or cancelled. flock locks are a whole-file range in a space of their own. */
struct volume_lock {
    bool flock;
    uint64_t owner, start, end; /* end inclusive, UINT64_MAX: to the end */
    int type;
    uint32_t pid;
};
/* *lock becomes the one that stands in its way, with its owner; type F_UNLCK: there is none. */
NODISCARD int volume_getlk(struct volume *v, fs_ino ino, struct volume_lock *lock);
NODISCARD int volume_setlk(struct volume *v, fs_ino ino, const struct volume_lock *lock, bool wait);

NODISCARD int volume_statfs(struct volume *v, struct statvfs *ret);

/*
 * Snapshots (raftfs-snapshots(7)). `v` is the live volume.
 */
#define FS_SNAPDIR ".snap" /* the directory of snapshots, unless a mount has another name for it */
struct snapshot_info;      /* cluster/base/proto/snapshot.h */

/* Flushes this volume's buffers and its write-back log, and takes a snapshot of the whole volume. kind: enum
 * snapshot_kind. -EEXIST; -EMLINK: too many; -EINVAL: a bad name; -EPERM; -EROFS; -ENOSPC; -ETIMEDOUT. */
NODISCARD int volume_take_snapshot(struct volume *v, const char *name, unsigned kind,
                                   struct snapshot_info *ret);
/* -ENOENT; -EPERM: a scheduled one needs the administrator's certificate; -EROFS. */
NODISCARD int volume_remove_snapshot(struct volume *v, const char *name);
/* By name, but not those of jobs. It may find one that another client removed half a second ago, but never once
 * the name has a new one. -ENOENT. */
NODISCARD int volume_find_snapshot(struct volume *v, const char *name, struct snapshot_info *ret);
/* When one was last taken or removed, in ns since 1970; 0: never. It lags by up to half a second, but only while
 * names are being looked up, and never behind what this volume has found or listed. */
NODISCARD int volume_snapshots_changed(struct volume *v, uint64_t *ret_ns);
/* The snapshots with numbers above `after` that contain the directory, oldest first, but not those of jobs.
 * g_free *ret. */
NODISCARD int volume_list_snapshots(struct volume *v, fs_ino dir, uint64_t after,
                                    struct snapshot_info **ret, size_t *ret_n);

/* The volume as it was at a snapshot: read-only, with the same inode numbers, and all calls that read. It sends
 * no request, and calls with one number share one volume and its cache, so it is cheap enough for each operation.
 * Once the snapshot is removed, whatever is not cached gives -ESTALE, and then so does this call. Close its files,
 * then call volume_release, before the live volume is closed. */
NODISCARD int volume_at(struct volume *v, uint64_t number, struct volume **ret);
struct volume *volume_live(struct volume *v); /* v itself, or the volume whose snapshot it is */
void volume_release(struct volume *snapshot); /* accepts NULL */
uint64_t volume_snapshot(const struct volume *v); /* its number; 0: it is the live volume */

/* Whether `who` may enter DIR/.snap, given the attributes that DIR has now: its owner may, and so may everybody who
 * may change DIR, unless that is sticky. 0, -EACCES or another errno. */
NODISCARD int volume_snapdir_access(struct volume *v, const struct volume_attr *dir,
                                    const struct volume_caller *who);
/* Whether `who` could reach `dir` when the snapshot was taken: it could search each directory that was above it.
 * Or else the nearest one that it could not search is still closed to it, and nothing between the two has moved:
 * such a caller has come in through a bind mount. 0, -EACCES, or an error of volume_getattr.
 * Without groups_known, 0 means that this holds whatever its supplementary groups are. With who NULL, it means that
 * all could search them, which never changes. */
NODISCARD int volume_ancestors_access(struct volume *snapshot, fs_ino dir,
                                      const struct volume_caller *who, bool groups_known);
/* The attributes of DIR/.snap, and its extended ones, by which a kernel enforces volume_snapdir_access. */
void volume_snapdir_attr(const struct volume_attr *dir, struct volume_attr *ret);
NODISCARD int64_t volume_snapdir_getxattr(struct volume *v, fs_ino dir, const char *name,
                                          void *value, size_t n);

/* Path convenience for mr/ and tests: resolves from the root, following symlinks; with nofollow not
 * the last one. -EACCES: `who` may not search a directory on the way, which may be one that only a
 * symlink leads to; who NULL may. */
NODISCARD int volume_resolve(struct volume *v, const struct volume_caller *who, const char *path,
                             bool nofollow, struct volume_attr *ret);
/* The same, but a path may lead through DIR/.snap/NAME, by the rules of a mount. `v` may be the volume of a
 * snapshot, here and in volume_at. */
struct volume_location {
    struct volume_attr attr;
    uint64_t snapshot; /* that was entered; 0: it is in `v` */
    bool snapdir;      /* it is DIR/.snap, which `who` may enter; attr.ino is that of DIR */
};
NODISCARD int volume_locate(struct volume *v, const struct volume_caller *who, const char *path,
                            bool nofollow, struct volume_location *ret);
/* Whether `who` may do `mask` (R_OK W_OK X_OK) on the inode of v with these attributes: the kernel's
 * rule, for callers that have no kernel in front (mr/) or check after it. 0 or -EACCES. It reads the ACL
 * if there is one, which can fail like volume_getattr. */
NODISCARD int volume_access(struct volume *v, const struct volume_attr *a,
                            const struct volume_caller *who, int mask);
