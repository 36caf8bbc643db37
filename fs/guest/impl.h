/* SPDX-License-Identifier: Apache-2.0 */
/*
 * impl.h - the private state of fs/guest, and the calls between its files.
 *
 * Numbers that a guest's kernel holds are either valid on every node or invalid: an inode number is
 * the volume's (1 is the guest's directory), and file handles start at a random number.
 */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include "cluster/base/rng.h"
#include "fs/acl/acl.h"
#include "fs/guest/content_tags.h"
#include "fs/guest/guest.h"
#include "fs/guest/lease_table.h"
#include "fs/guest/move.h"
#include "fs/guest/stamps.h"
#include "fs/handover.h"
#include "fs/lock/lock.h"
#include "fs/schema/schema.h"

#define INODES_MAX 16384 /* of one mount; the kernel looks evicted ones up again */
#define MS_NS      UINT64_C(1000000)
/* The flags of open(2) that the volume uses. */
#define VOLUME_OPEN_FLAGS (O_ACCMODE | O_APPEND | O_TRUNC | O_SYNC | O_DSYNC | O_DIRECT)

struct guests {
    struct volume *volume;
    struct lease_table *leases;
    struct content_tags *tags;
    struct stamps *stamps;
    struct guest_peers peers;
    pthread_mutex_t lock; /* guards the rest and each guest's tables; before volume.lock */
    GPtrArray *mounts;    /* struct guest */
    GPtrArray *parked;    /* parking.c */
    GSList *lingering;    /* those that have ended, but must keep their locks for now */
    GPtrArray *running;   /* struct op */
    struct rng rng;
    unsigned handles, waiting;
    _Atomic unsigned helpers; /* spread.c */
    _Atomic uint64_t end_ns;  /* of guests_note_end, or 0 */
    bool cancelled, closing;
    pthread_cond_t op_ended; /* or has given up a claim */
    unsigned fenced;         /* requests that wait for that */
};

/* One mount. */
struct guest {
    struct guests *all;
    uint64_t key, mount;
    uint64_t id;     /* for stamps.h; random and odd */
    unsigned refs;   /* one for the list of mounts, one for each request */
    bool ended;      /* no longer listed */
    bool has_stayed; /* it has asked for more than whether this node works */
    bool parks;      /* it has announced GUEST_PARK */
    bool has_generation;
    uint16_t generation; /* the newest that a request had */
    uint16_t epoch;      /* of the binding; 0: there is none */
    struct guest_binding binding;
    uint64_t *renames;  /* NULL, or a ring: the numbers of the last RENAMEs that have succeeded, */
    uint64_t n_renames; /* of so many */
    bool wants_states;  /* GUEST_WANTS_STATES, in this generation: */
    uint16_t states_generation;
    uint64_t heard_ns;
    struct guest_rights rights; /* of its first request, for the sweep; owns the directory */
    GHashTable *inodes;         /* struct known */
    bool has_evictions;         /* some may be pending */
    uint64_t claims_due_ns;     /* no unclaimed lookup expires earlier; 0: there is none */
    uint64_t lru_clock;         /* a clock for LRU: ticks with each use of an inode */
    GHashTable *handles;        /* struct handle */
    uint64_t last_handle;
    GHashTable *links; /* links.c */
    unsigned exclusive_claims;
    struct lock_owners *lockers;
    GHashTable *held;          /* locks.c */
    _Atomic uint64_t aborts;   /* counts the changes that have ended with -EINTR */
    struct siphash_key owners; /* maps lock owners to ids that no other mount has */
    struct lease_holder holder;
};

union op_args { /* the fixed part of a request */
    struct fuse_forget_in forget;
    struct fuse_batch_forget_in forgets;
    struct fuse_getattr_in getattr;
    struct fuse_setattr_in setattr;
    struct fuse_mknod_in mknod;
    struct fuse_mkdir_in mkdir;
    struct fuse_rename_in rename;
    struct fuse_rename2_in rename2;
    struct fuse_link_in link;
    struct fuse_open_in open;
    struct fuse_create_in create;
    struct fuse_read_in read;
    struct fuse_write_in write;
    struct fuse_flush_in flush;
    struct fuse_release_in release;
    struct fuse_fsync_in fsync;
    struct fuse_setxattr_in setxattr; /* its first half: the long form is not negotiated */
    struct fuse_getxattr_in getxattr;
    struct fuse_access_in access;
    struct fuse_lk_in lk;
    struct fuse_fallocate_in fallocate;
    struct fuse_lseek_in lseek;
    struct fuse_interrupt_in interrupt;
    uint8_t statx[24]; /* struct fuse_statx_in: nothing in it matters */
    struct guest_leave_in leave;
    struct guest_bind_in bind;
    struct guest_settle_in settle;
    struct guest_lease_in lease;
    struct guest_walk_in walk;
    struct guest_renamed_in renamed;
    struct guest_parking parking;
    struct move_request move;
};

/* A request's hold on a file (claims.c). */
struct claim {
    fs_ino ino;
    bool exclusive;
};
#define NO_CLAIM ((struct claim){0})

/* One request, on its thread's stack. */
struct op {
    const struct op_kind *kind; /* NULL: it is not known */
    struct guest *guest;
    struct volume *volume;
    const struct guest_rights *rights;
    const struct guest_observer *observer; /* or NULL */
    struct fuse_in_header head;
    union op_args in;
    const char *name, *other;   /* its strings, in order */
    struct bytes data;          /* what follows them */
    fs_ino ino;                 /* what head.nodeid means; 0 if the request is not about an inode */
    fs_ino root;                /* subtree.c: the guest's directory; 0: not looked up yet */
    long searched;              /* .. the directory entries that it has read */
    struct volume_ticket since; /* taken when it began, for volume_ref */
    struct volume_caller who;
    uint64_t ticket;                      /* guests.lock: of the binding that it runs under, or 0 */
    struct guest_file_state before_write; /* of a WRITE that has succeeded */
    uint32_t read_ahead;                  /* the bytes of files in the reply to a GUEST_WALK */
    struct claim claim;                   /* guests.lock; only its own thread changes it */
    struct enc *answer;
    struct client_cancel cancel;
    bool cancels;   /* `cancel` is initialized */
    bool is_waiter; /* guests.lock: waiter_admit has admitted it */
};

/* --- request.c --- */

enum {                 /* of a request */
       OP_CHANGES = 1, /* refused if the guest may only read */
       OP_NO_INODE = 2,
       OP_SILENT = 4,      /* no answer, not even an error */
       OP_HANDLE = 8,      /* about an open file: -EIO where others get -ESTALE */
       OP_FLUSHES = 16,    /* .. and only completes earlier requests, wherever the file is by now */
       OP_FORWARDED = 32,  /* a node may send it; op.guest is then unlisted, and has no tables */
       OP_NODES_ONLY = 64, /* .. and a guest may not */
};
struct op_kind {
    uint8_t fixed;       /* bytes before the strings */
    const char *strings; /* one letter each: n file name, x xattr name, t anything */
    bool data;           /* bytes follow */
    uint8_t flags;
    int (*run)(
        struct op *r); /* 0 or a negative errno; adds to the answer what follows its header */
};
/* Fills head, kind, in, the strings and data, in this order. -ENOSYS: unknown opcode. The strings
 * point into the request. */
NODISCARD int op_parse(struct op *r, struct bytes request);
/* Whether it is one component of a path. */
NODISCARD int name_check(const char *s);
/* Takes the next NUL-terminated string of d, and checks it. what: as in op_kind.strings. */
NODISCARD int op_take_string(struct dec *d, char what, const char **ret);

/* --- guest.c --- */

void guest_unref(struct guest *g);
/* With the lock held, for a mount that is unmounted or has expired: unlists it and cancels its
 * running requests. The caller drops the list's reference. */
void guest_end(struct guest *g);
/* Between these the request can be cancelled, and its thread may use the volume. */
void op_begin(struct op *r);
void op_end(struct op *r);
bool op_is_cancelled(const struct op *r);
/* With the lock held: waits briefly for op_ended. -EINTR: the request is cancelled. */
NODISCARD int op_await_others(struct op *r);

/* --- spread.c --- */

/* Calls `run` once for each i below n, in order but many at a time, and waits for all. A call gets r, or a request that
 * has only r's mount and rights. */
typedef void spread_fn(struct op *r, void *ctx, unsigned i);
void op_spread(struct op *r, unsigned n, spread_fn *run, void *ctx);

/* --- caller.c --- */

static inline bool op_from_workstation(const struct op *r)
{
    return r->rights->uids.n > 0;
}
/* Sets r->who to what the certificate makes of a user whom the guest names. */
void op_act_as(struct op *r, struct guest_user named);
/* Checks `mask` on a directory for all who can use the certificate. -EACCES: none of them may. */
NODISCARD int op_anybody_may(const struct op *r, const struct volume_attr *dir, int mask);
/* After a request has failed with EACCES: logs it if the certificate lacks the caller's group. */
void op_explain_refusal(const struct op *r);

/* --- claims.c --- */

/* Gives up the request's claim, and waits for this one. -EINTR: it has none. */
NODISCARD int claim_take(struct op *r, struct claim claim);
/* to: NO_CLAIM, or a shared one on the same file. Never waits. */
void claim_lower(struct op *r, struct claim to);

/* --- fence.c --- */

/* For a request in `running`: waits until no change of an earlier generation of its mount is
 * running. -GUEST_FENCED: the mount has a later generation; -EINTR. */
NODISCARD int fence_pass(struct op *r);
/* Whether a later generation has cancelled this request, a wait for a lock. */
bool fence_has_cancelled(const struct op *r);

/* --- binding.c --- */

/* Runs the request's function, under its binding if it names one. -GUEST_UNBOUND. */
NODISCARD int binding_run(struct op *r);
int op_bind(struct op *r);
int op_settle(struct op *r);

/* --- waiters.c --- */

/* Whether the request may wait for a lock. If so, waiter_leave must follow. */
NODISCARD bool waiter_admit(struct op *r);
void waiter_leave(struct op *r);

/* --- file_state.c --- */

struct guest_file_state file_state_of(const struct op *r, fs_ino ino);
/* After the reply, which starts at `begin` in r->answer, is complete. */
void file_state_append(struct op *r, size_t begin);

/* --- observe.c --- */

void observe_call(const struct op *r, int rc, size_t answer_bytes);
/* r->name is gone from r->ino. to_dir: the directory of r->other after a rename, else 0. */
void observe_removal(const struct op *r, enum removed_kind kind, fs_ino to_dir);

/* --- inodes.c --- */

/* A name of a file. dir 0: none is known. */
struct location {
    fs_ino dir;
    char name[FS_NAME_MAX + 1];
};
struct location location_of(fs_ino dir, const char *name); /* name NULL: none */
bool location_equal(const struct location *a, const struct location *b);

void inodes_init(struct guest *g);
void inodes_free(struct guest *g);
/* Maps the kernel's node id to an inode. -ESTALE unless that is below the guest's directory now. */
NODISCARD int inode_find(struct op *r, uint64_t nodeid, fs_ino *ret);
/* The same for one that was open at another node; `at` is what the guest says. */
NODISCARD int inode_adopt(struct op *r, fs_ino ino, const struct location *at);
/* The same for a file that a node has reported as unlinked there, and which is open here. -ESTALE: it has links. */
NODISCARD int inode_adopt_unlinked(struct op *r, fs_ino ino);
/* Records an inode that the reply names as r->name. Takes over a reference (volume_ref). */
void inode_found(struct op *r, const struct volume_attr *a);
/* The same for GUEST_WALK: the lookup expires unless the mount claims it (guest_return). */
void inode_found_ahead(struct op *r, const struct volume_attr *a);
void inode_settle_lookup(struct guest *g, fs_ino ino, bool is_claimed);
void inodes_drop_unclaimed(struct guest *g, uint64_t now_ns);
void inode_moved(struct guest *g, fs_ino ino, const struct location *to);
struct location inode_location(struct guest *g, fs_ino ino);
/* Prepends the names by which the mount came from `top` to `dir`. False: not all are known, or fit. */
bool inode_prepend_path(struct guest *g, fs_ino top, fs_ino dir, struct path_builder *b);
bool inode_is_open(struct guest *g, fs_ino ino);
bool inode_has_handles(const struct guest *g, fs_ino ino); /* the same with the lock held */
uint64_t inode_opening(struct guest *g, fs_ino ino);       /* as in guest_file_state */
void inode_forget(struct guest *g, uint64_t nodeid, uint64_t lookups);
/* The mount has asked for the file's stamp, so its kernel has it open. */
void inode_note_poll(struct guest *g, fs_ino ino);
uint64_t inode_polled_ns(const struct guest *g, fs_ino ino); /* with the lock held; 0: never */
void inode_opened(struct guest *g, fs_ino ino);              /* with the lock held, all three */
void inode_renew_opening(struct guest *g, fs_ino ino);
void inode_closed(struct guest *g, fs_ino ino);
/* With the lock held, both. Marks an unlinked file that only references keep alive, and collects
 * the marked ones. */
void inode_evict(struct guest *g, fs_ino ino);
void inodes_take_evictions(struct guest *g, struct enc *ret);
/* Closes open files that have left the guest's directory, so that their locks do not wait for a request. */
void inodes_sweep(struct op *r, uint64_t now_ns);

/* --- links.c --- */

GHashTable *links_create_table(void);
/* With the lock held, both: an open file has had this name; its last handle is closed. */
void links_remember(struct guest *g, fs_ino ino, const struct location *at);
void links_forget(struct guest *g, fs_ino ino);
bool links_is_detached(const struct guest *g, fs_ino ino); /* the same */
/* False: the next node should not search for this detached file, since the whole mount would wait.
 * A full search has failed already, or it has only readers, which reopen it later. */
bool links_allow_handover(struct guest *g, fs_ino ino);
/* subtree_check for an open file. -ENOENT: it is detached, and the request would link it. A request
 * that changes the file keeps a claim until links_end_request. */
NODISCARD int links_check(struct op *r, fs_ino ino, struct location *at, struct volume_attr *ret);
void links_end_request(struct op *r);

struct link_removal {
    struct location at;
    uint32_t nlink; /* before it; 0: the name is not one of several links */
};
/* These enclose an unlink of this name, or a rename over it. -EINTR. */
NODISCARD int links_removal_begin(struct op *r, fs_ino dir, const char *name,
                                  struct link_removal *ret);
void links_removal_end(struct op *r, const struct link_removal *removal, int result);

/* --- subtree.c --- */

enum { INSIDE, OUTSIDE };

/* The guest's directory by its path, without following symlinks. */
NODISCARD int subtree_root(struct op *r, fs_ino *ret);
/* INSIDE: the inode is below it, or was removed there; OUTSIDE; or an errno. seen: the mount has
 * reached it before, so search permission on the path is not required. *at: in, where a file is
 * expected; out, where it is. */
NODISCARD int subtree_check(struct op *r, fs_ino ino, bool seen, struct location *at,
                            struct volume_attr *ret);
/* The same without a search, for a file that the mount has seen. -ENOENT: this name does not decide it. */
NODISCARD int subtree_check_name(struct op *r, fs_ino ino, const struct location *at,
                                 struct volume_attr *ret);
/* The request's further searches read at most so many directory entries. */
void subtree_limit_search(struct op *r, long entries);
/* Whether a name is hidden from guests. */
bool name_hidden(fs_ino dir, const char *name);

/* --- privilege.c: each gives 0 at once for a privileged guest; -EPERM --- */

NODISCARD int privilege_may_make(const struct op *r, uint32_t mode, uint32_t rdev);
NODISCARD int privilege_may_set(struct op *r, unsigned which, const struct volume_attr *want);
NODISCARD int privilege_may_xattr(struct op *r, bool remove);
NODISCARD int privilege_may_name(struct op *r, const struct volume_attr *a); /* link, rename */
/* Before the contents of the request's file change. */
NODISCARD int privilege_drop(struct op *r);

/* --- parking.c --- */

/* With the lock held: the i-th parked mount. NULL: there are no more. */
struct guest *parking_guest_at(const struct guests *all, guint i);
void parking_cancel(struct guests *all, uint64_t key, uint64_t ticket); /* GUEST_UNPARK */
void parking_tick(struct guests *all, uint64_t now_ns);
void move_log_loss(const struct guest *g, fs_ino ino, const char *why);

/* --- handles.c --- */

struct handle {
    struct guest *guest; /* not a reference: the user of the handle holds one */
    uint64_t number;
    unsigned refs;
    fs_ino ino;
    int flags;                /* of open(2) */
    struct guest_user opener; /* r->who of handle_add; op_act_as gives that caller again */
    struct volume_file *file; /* NULL: a directory */
    uint64_t failed_sync;     /* guests.lock, all three: the last FSYNC that failed */
    int error;        /* of that, or of a later request that was interrupted; 0 after a success */
    bool unreported;  /* the program may have got EINTR instead */
    uint64_t told_by; /* guests.lock, both: the FLUSH that has last told of a loss, or 0 */
    uint64_t told_count;       /* of the file's losses then */
    _Atomic uint64_t ahead_ns; /* since when it awaits a claim or a request (guest_return); or 0 */
};
void handles_init(struct guest *g);
void handles_free(struct guest *g);
/* For a request that would create or truncate the file before handle_add can refuse it. -ENFILE. */
NODISCARD int handle_may_add(struct op *r);
/* Takes ownership of the file, even on failure. *number: 0 to allocate one, or the number that it
 * had on another node. -ENFILE: too many handles; -EEXIST. */
NODISCARD int handle_add(struct op *r, fs_ino ino, int flags, struct volume_file *file,
                         uint64_t *number);
/* Whether files may be opened ahead of programs: less than half of each limit is in use. */
bool handles_are_plentiful(const struct op *r);
/* handle_add for such a file or directory, which is open for reading. */
NODISCARD int handle_add_ahead(struct op *r, fs_ino ino, struct volume_file *file,
                               uint64_t *number);
void handle_claim(struct guest *g, uint64_t number);
/* Closes those of them that the mount seems not to know (guest_entry). */
void handles_close_unclaimed(struct op *r, uint64_t now_ns);
/* All open handles. The array holds a reference on each. */
GPtrArray *handles_list(struct guest *g);
bool handles_can_write(struct guest *g, fs_ino ino); /* whether any of this file can */
/* Closes it and releases its locks, as RELEASE does. */
void handle_close(struct op *r, uint64_t number);
/* The same against the mount's will. If the file is locked, that ends the mount's binding. */
void handle_revoke(struct op *r, struct handle *h);
/* Finds a handle of the request's inode and takes a reference. -EIO: it was lost or never existed; locks_lost.
 * access: O_RDONLY, O_WRONLY, or O_PATH for any; -EBADF if the handle does not allow it. */
NODISCARD int handle_find(struct op *r, uint64_t number, int access, struct handle **ret);
void handle_unref(struct handle *h);
DEFINE_CLEANUP(struct handle *, handle_unref)

/* --- names.c, attr.c, files.c, locks.c, handover.c, leases.c, walk.c: the table's functions --- */

int op_lookup(struct op *r);
int op_forget(struct op *r);
int op_forget_many(struct op *r);
int op_mknod(struct op *r);
int op_mkdir(struct op *r);
int op_symlink(struct op *r);
int op_unlink(struct op *r);
int op_rmdir(struct op *r);
int op_rename(struct op *r);
int op_rename2(struct op *r);
int op_renamed(struct op *r);
int op_link(struct op *r);
int op_relink(struct op *r);
int op_opendir(struct op *r);
int op_readdir(struct op *r);
int op_nothing(struct op *r);

int op_getattr(struct op *r);
int op_statx(struct op *r);
int op_stamps(struct op *r);
int op_setattr(struct op *r);
int op_readlink(struct op *r);
int op_access(struct op *r);
int op_statfs(struct op *r);
int op_setxattr(struct op *r);
int op_getxattr(struct op *r);
int op_listxattr(struct op *r);
int op_removexattr(struct op *r);

int op_open(struct op *r);
int op_create(struct op *r);
int op_tmpfile(struct op *r);
int op_read(struct op *r);
int op_write(struct op *r);
int op_flush(struct op *r);
int op_progress(struct op *r);
int op_release(struct op *r);
/* Returns rc, the result of a call that reports lost data only once. If the request was interrupted,
 * each FLUSH repeats such an error, until an FSYNC has. */
NODISCARD int handle_keep_loss(const struct op *r, struct handle *h, int rc);
/* volume_fsync, but it repeats an error that may not have reached the program. */
NODISCARD int handle_sync(struct op *r, struct handle *h);
int op_fsync(struct op *r);
int op_fallocate(struct op *r);
int op_lseek(struct op *r);

int op_leave(struct op *r);
int op_reopen(struct op *r);
int op_park(struct op *r);
int op_fetch(struct op *r);
int op_confirm(struct op *r);
int op_resume(struct op *r);
/* Flushes a handle, and answers with its guest_open_file. False: it has a loss to report, and is not listed. */
bool handover_list(struct op *r, struct handle *h);
int handover_flags(uint32_t listed); /* those to open it with */
uint32_t handover_encode_flags(const struct handle *h);
/* handle_add for a handle that another node has listed with these flags. */
NODISCARD int handover_add(struct op *r, fs_ino ino, uint32_t listed, struct volume_file *file,
                           uint64_t number);
NODISCARD int handover_may_reopen(const struct op *r, const struct volume_attr *a, int flags);

int op_lease(struct op *r);
int op_walk(struct op *r);

void lockers_init(struct guest *g);
/* Whether the mount holds a lock of this file; ino 0: of any. */
bool locks_held(struct guest *g, fs_ino ino);
/* Whether it believes that it holds a lock of this file which has ended with the node's session. That lasts until it
 * releases the lock's handle. */
bool locks_lost(struct guest *g, fs_ino ino);
/* For a mount that has ended, both. False: not yet, because its changes could arrive under the locks' next holders. */
bool locks_may_pass(struct guest *g);
bool locks_release_all(struct op *r);
void lockers_free(struct op *r);
unsigned locks_count_files(struct guest *g);
unsigned locks_count_ranges(struct guest *g, fs_ino ino);
/* Appends the mount's locks of a file (struct range) and their owners (struct moved_owner). */
void locks_describe(struct guest *g, fs_ino ino, GArray *ret_owners, GArray *ret_ranges);
/* After another mount has claimed those. */
void locks_disown(struct guest *g, fs_ino ino);
/* lock_owners_claim for what locks_describe has given on another node; it sets claim.owners. After an error the
 * owners' handles must be closed. */
NODISCARD int locks_adopt(struct guest *g, struct lock_claim claim,
                          const struct moved_owner *owners);
/* For FLUSH: releases the locks of the process that closed a descriptor. 0 or an errno. */
NODISCARD int locks_closed(struct op *r, uint64_t owner);
/* For RELEASE: releases the locks that belong to the open file. */
void locks_released(struct op *r, const struct handle *h);
int op_getlk(struct op *r);
int op_setlk(struct op *r);
int op_setlkw(struct op *r);
int op_interrupt(struct op *r);
int op_destroy(struct op *r);

void op_answer(struct op *r, const void *p, size_t n);
void op_answer_entry(struct op *r, const struct volume_attr *a); /* takes over a reference */
void op_answer_made(struct op *r, const struct volume_attr *a);  /* .. takes one */
/* Checks `mask` (R_OK, W_OK, X_OK) on the inode. Always 0 without one_user: the guest's kernel has
 * checked. */
NODISCARD int op_may(struct op *r, fs_ino ino, int mask);
/* volume_lookup_ref in the request's directory, without the hidden names. The caller checks the permission. */
NODISCARD int op_find_name(struct op *r, const char *name, struct volume_attr *ret);
NODISCARD int op_may_list(struct op *r, fs_ino dir);
/* Appends the result of a READDIR. 1: more entries follow. */
NODISCARD int op_answer_listing(struct op *r, fs_ino dir, uint64_t offset, size_t size);
/* What the guest's kernel has found of a capability, or of a check that the capability would override. With one
 * user it can only take the capability away. */
void op_take_verdict(struct op *r, int capability, bool has);
/* Before a create: checks the permissions of the directory, and that the name is not hidden. */
NODISCARD int op_may_make(struct op *r, uint32_t mode, uint32_t umask);
