/* SPDX-License-Identifier: Apache-2.0 */
/*
 * daemon.h - what the files of the FUSE daemon share.
 */
#pragma once

#define FUSE_USE_VERSION 312
#include <fuse_lowlevel.h>
#include <pthread.h>
#include "fs/fuse/base/caller_privilege.h"
#include "fs/fuse/base/threads.h"
#include "fs/fuse/base/unlock_barrier.h"
#include "fs/fuse/base/workers.h"
#include "fs/fuse/kcache/kcache.h"
#include "fs/fuse_attr.h"
#include "fs/synth.h"
#include "fs/volume.h"

#define WAITING_MAX  600 /* of WORKERS_MAX; the rest is for what they wait for: an unlock, say */
#define WAITING_KEPT 100 /* of these, for users who have few */
#define WAITING_FEW  25
#define MAX_IO       KERNEL_IO_MAX
/* With so many background requests the kernel stops reading ahead. Each takes twice MAX_IO here. */
#define READ_AHEADS_MAX 32
/* A reply of READDIR keeps cookies below this for ".", ".." and synthetic names. */
#define COOKIE_FIRST 1024
#define OPEN_EXEC    0x20 /* of OPEN's flags: for execve(2) */

/* These numbers are part of the saved state. */
enum { OVERLAY_JOBS, OVERLAY_STATUS, OVERLAY_DIFFS, OVERLAYS_MAX };

struct daemon {
    const char *mount_point; /* borrowed */
    bool idmap;              /* the option: see request_identify */
    unsigned max_read;       /* the option */
    unsigned readahead_kib;  /* the option */
    uint64_t upgrades, crashes; /* restarts of the serving process so far */
    struct saved *saved;
    struct slots *slots;
    struct volume *volume;
    struct client *client;
    struct cache *cache; /* the volume's */
    struct kcache *kcache;
    struct node_ids *nodes;
    struct lock_owners *lock_owners;
    struct lock_fence *fence;
    struct unlock_barrier *barrier;
    struct threads *threads;
    struct fuse_session *session;
    struct synth_overlay overlays[OVERLAYS_MAX];
    unsigned n_overlays; /* the first ones, which have names in real directories */
    struct synth_table *synthetic;
    struct specs *specs;
    struct snapdir *snapdir;
    struct reporter *reporter; /* NULL: the mount reports no activity */
    uint64_t asked;   /* atomic: requests of the kernel */
    unsigned running; /* atomic: of these, without an answer yet */
};

/* --- lost_locks.c --- */

struct lock_fence *lost_locks_create(struct daemon *d); /* after d->lock_owners */

/* --- request.c --- */

/* workers_run with the handlers. A negative errno also if the device has failed. */
NODISCARD int requests_run(struct daemon *d, bool polls);

/* What an operation may wait for without bound, by its nature: any signal ends it then. */
enum waiting { WAITS_NOT, WAITS_FOR_LOCK, WAITS_FOR_TEXT /* of a synthetic file */ };

/* One operation in progress, on its worker's stack. */
struct request {
    fuse_req_t req; /* only the worker uses it, even if the watcher replies */
    struct worker *worker;
    struct daemon *d;
    struct volume_caller who;
    struct caller_privilege privilege; /* who's source */
    gid_t *groups;                /* who's; freed with the reply */
    struct client_cancel *cancel; /* the worker thread's; NULL: cannot be ended */
    uint64_t began_ns;
    enum waiting waits; /* the pool's lock */
    struct barrier_request barrier;
    bool left_early;       /* a FLUSH that has not waited for its file */
    struct vnode *flushed; /* or NULL; the pool's lock */
    bool lasts;       /* attributes in the answer may have a timeout (attr_cache_grant) */
    fs_ino dir;       /* .. of LOOKUP: and so may the name in it (dentry_cache_grant) */
    uint64_t node;    /* by which the kernel knows the inode that it asks about (kcache.h) */
    const char *name; /* in that, of the inode in the answer; NULL: it gets none */
    enum attr_reply reply; /* what the kernel does with the attributes in the answer */
    bool apart;       /* that is node_entry.apart */
};

/* Every operation is `struct request r; request_begin(&r, req); ... request_xxx(&r, ...)`: exactly
 * one of the reply functions ends it. */
void request_begin(struct request *r, fuse_req_t req);
/* The same for one that base/lock_fence.h may cover. False: it is refused, and has ended. */
NODISCARD bool request_begin_change(struct request *r, fuse_req_t req);
/* Before a request takes effect: stores buffered attributes, which it would overtake. request_begin_change includes
 * this. is_setattr: it takes those of its own file along. 0 or -EINTR. */
NODISCARD int request_keep_order(const struct request *r, bool is_setattr);
NODISCARD bool request_waits(struct request *r, enum waiting what); /* false: too many do */
/* An exiting caller waits while this file's flush advances. The file is borrowed until the reply or the next call.
 * Returns the previous one, or NULL. */
struct vnode *request_flushes(struct request *r, struct vnode *file);
void request_groups(struct request *r); /* fills who.groups: reads /proc, so only where needed */
/* With -o idmap the kernel names a caller only as the owner of a new inode, and never says which mapping it came
 * through. So `who` starts without capabilities, and otherwise with CALLER_NO_ID. This makes it the calling process
 * with its own, unmapped IDs, if /proc shows that. Call it before a decision that the kernel does not make, and
 * never to repeat one that it has made. Without the option it does nothing. */
void request_identify(struct request *r);
/* The caller as the submitter of a job, valid after the request but for its groups. A job is privileged only if it
 * is root's, and root may override permissions and ownership. No ID mapping applies to it. */
struct volume_caller request_submitter(struct request *r);
void request_error(struct request *r, int err);                /* 0 or negative errno */
/* Takes over the caller's reference to the inode (volume_ref). */
void request_entry(struct request *r, int err, const struct volume_attr *a);
/* The same for CREATE. False: the kernel has not got the open file. */
NODISCARD bool request_created(struct request *r, const struct volume_attr *a,
                               const struct fuse_file_info *fi);
/* FORGET. */
void request_forget(struct daemon *d, uint64_t node, uint64_t lookups);
void request_attr(struct request *r, int err, const struct volume_attr *a);
/* Before a fuse_reply_* of one's own; false: the watcher has answered already (EINTR), reply nothing
 * and take back what the reply would have given away. */
NODISCARD bool request_end(struct request *r);
/* MAX_IO bytes, the calling thread's until its operation ends. */
void *request_buffer(void);

/* --- rename_lookup.c --- */

/* After a LOOKUP that found `a`, and has a reference to it. If it is the second one of a rename(2) whose names were
 * never both the file's, r->apart is set; if it may be, -ESTALE makes the kernel look again. Or another errno. *a and
 * the reference become what the name leads to by then. */
NODISCARD int rename_lookup_check(struct request *r, fs_ino dir, const char *name,
                                  struct volume_attr *a);

/* --- link_race.c --- */

void link_race_found(const struct request *r, fs_ino dir, const char *name,
                     const struct volume_attr *a); /* by LOOKUP */
/* Whether a GETATTR is part of a link(2) that has found the file by name. */
bool link_race_is_linking(const struct request *r, fs_ino ino);
/* volume_link for the kernel. *ret may be of a file that has replaced `ino`. */
NODISCARD int link_race_link(struct request *r, fs_ino ino, fs_ino dir, const char *name,
                             struct volume_attr *ret);
/* Before a name is removed or replaced, and after the answer. */
struct unlink *link_race_unlink_begin(const struct request *r, fs_ino dir, const char *name);
void link_race_unlink_end(struct unlink *u);
/* Between reading an inode's attributes and answering with them. */
void link_race_await(const struct request *r, fs_ino ino);

/* --- permission.c --- */

/* The kernel has checked the sticky bit, or cleared a setgid bit that the caller may not set. The volume does so
 * again, in case another mount has changed the file since. If /proc hides the caller, the kernel's word stands. */
void permission_prepare_sticky(struct request *r);
void permission_prepare_setgid(struct request *r);

/* Before the volume is asked to do it. 0, or the errno that the kernel should have given. */
NODISCARD int permission_check_open(struct request *r, fs_ino ino, int flags);
/* For a CREATE that finds a file under its name: the kernel checks nothing then. -ESTALE: only it can tell. */
NODISCARD int permission_check_existing(struct request *r, fs_ino dir, const struct volume_attr *a,
                                        int flags);
/* which, want: as for volume_setattr. Not for ftruncate(2), which its descriptor permits. */
NODISCARD int permission_check_setattr(struct request *r, fs_ino ino, unsigned which,
                                       const struct volume_attr *want);
/* Before an extended attribute changes, if it is an ACL. Reads the caller's groups where setgid depends on them. */
NODISCARD int permission_check_acl(struct request *r, fs_ino ino, const char *xattr);

/* --- synthetic.c --- */

/* It takes over the inodes in daemon.saved. */
NODISCARD int synth_table_create(struct daemon *d, struct synth_table **ret);
void synth_table_destroy(struct synth_table *t);
bool synth_is(fuse_ino_t ino);
/* An overlay's name in a real directory: -ENOENT, or its entry with one lookup counted. */
int synth_lookup(struct daemon *d, fs_ino dir, const char *name, struct fuse_entry_out *ret);
/* The entry of a node that the caller has found by itself, with one lookup counted. The overlay is one of
 * daemon.overlays. */
void synth_enter(struct daemon *d, const struct synth_overlay *overlay, fs_ino dir,
                 const struct synth_node *node, struct fuse_entry_out *ret);
bool synth_exists(struct daemon *d, fs_ino dir, const char *name); /* counts none */
void synth_forget(struct daemon *d, fuse_ino_t ino, uint64_t n);
int synth_getattr(struct request *r, fuse_ino_t ino, struct fuse_attr *ret);
struct synth_handle; /* of an open file */
/* Sets in *fi how the kernel shall cache it. */
int synth_open(struct request *r, fuse_ino_t ino, struct fuse_file_info *fi,
               struct synth_handle **ret);
/* Bytes or a negative errno. A read waits for pending contents (fs/synth.h). repeated: after a restart. */
int64_t synth_read(struct synth_handle *h, const struct fuse_file_info *fi, bool repeated, void *p,
                   size_t n, uint64_t off);
int64_t synth_write(struct synth_handle *h, const void *p, size_t n, uint64_t off,
                    const struct volume_caller *who);
void synth_release(struct synth_handle *h);
void synth_save_as(struct synth_handle *h, uint64_t handle); /* before it is read */
/* What an earlier process had open under this handle, with the same contents; or NULL. */
struct synth_handle *synth_inherit(struct daemon *d, fuse_ino_t ino, int flags, uint64_t handle);
void synth_drop_inherited(struct synth_table *t); /* contents that nobody has asked for */
/* Listed synthetic names of a directory, in a fixed order. */
int synth_list(struct daemon *d, fs_ino dir, GPtrArray *ret_names);

/* --- specs.c --- */

struct specs *
specs_create(struct saved *saved);   /* takes over those in `saved`, which may be NULL */
void specs_destroy(struct specs *s); /* accepts NULL */
/* Specs: a name that an overlay watches is remembered with its inode when it is looked up, until as
 * many lookups are forgotten: where another mount replaced a file the kernel forgets one of the new
 * file's and keeps the next. */
struct spec_name {
    const struct synth_overlay *overlay;
    fs_ino dir;
    char name[FS_NAME_MAX + 1];
};
struct saved_spec_name spec_name_save(const struct daemon *d, const struct spec_name *name);
NODISCARD bool spec_name_load(const struct daemon *d, const struct saved_spec_name *saved,
                              struct spec_name *ret);
void spec_remember(struct daemon *d, fs_ino dir, const char *name, fs_ino ino, unsigned lookups);
bool spec_named(struct daemon *d, fs_ino dir, const char *name); /* is that a spec's name? */
bool spec_find(struct daemon *d, fs_ino ino, struct spec_name *ret);
void spec_forget(struct daemon *d, fs_ino ino, uint64_t n);
/* A rename within or into a watched directory: tells the overlay. */
void spec_renamed(struct daemon *d, fs_ino from_dir, const char *from, fs_ino dir, const char *name,
                  const struct volume_caller *who);

/* --- ops_file.c --- */

void ops_file_fill(struct fuse_lowlevel_ops *ops);
const struct fuse_lowlevel_ops *daemon_ops(void); /* ops.c; called once */

/* --- ops_lock.c --- */

struct unlock_barrier *locks_create_barrier(struct volume *v); /* its callers are requests */
void locks_start_paying(struct daemon *d); /* after handles_restore */
void ops_lock_fill(struct fuse_lowlevel_ops *ops);
/* FLUSH: a descriptor was closed, the locks of its process go. 0 or an errno. */
NODISCARD int locks_closed(struct request *r, fuse_ino_t ino, const struct fuse_file_info *fi);
int locks_release(void *volume, fs_ino ino, const struct volume_lock *unlock); /* for RELEASE */

/* --- channel.c --- */

#define UNNAMED "/" /* CREATE with this name: a file without one, for O_TMPFILE */

struct fuse_in_header;
/* Answers the kernel's first request. No other thread may use the session's descriptor meanwhile. 0 or a
 * negative errno; -EOPNOTSUPP: the kernel cannot allow ID-mapped mounts, and got no answer. */
NODISCARD int channel_greet(struct fuse_session *session, const struct fuse_buf *request,
                            bool idmap);
/* Instead of that in a later process: shows libfuse the same request. features: what the first process got from
 * channel_features, the flags that change the format of requests. */
NODISCARD int channel_resume(struct fuse_session *session, const struct fuse_buf *request,
                             uint64_t features);
uint64_t channel_features(void);
/* Serves any other one, of n bytes, and changes it. */
void channel_serve(const struct daemon *d, struct fuse_in_header *h, size_t n);
/* What the kernel says of CAP_FSETID in the request that this thread handles: whether a write or truncation leaves
 * suid and sgid, and whether a new ACL clears sgid. */
enum fsetid_verdict { FSETID_UNTOLD, FSETID_GRANTED, FSETID_REFUSED };
enum fsetid_verdict channel_fsetid(void);
bool channel_clears_setid(void); /* false: the kernel clears suid and sgid itself, with a SETATTR */
bool channel_may_be_fenced(void); /* lock_fence_covers that request */
const struct fuse_in_header *channel_request(void); /* itself, as the handlers see it */
/* Before this thread answers a GETATTR, which may have been a STATX (fs/statx.h). */
void channel_set_birth(uint64_t birth_ns);
void channel_reply_attr(fuse_req_t req, const struct fuse_attr *attr, uint64_t timeout_ns); /* that answer */
int channel_reply_entry(fuse_req_t req, const struct fuse_entry_out *e);
/* fuse_reply_open and fuse_reply_create for a file of the volume. With O_DIRECT its writes may run in parallel. */
int channel_reply_open(fuse_req_t req, const struct fuse_file_info *fi);
int channel_reply_create(fuse_req_t req, uint64_t node, const struct fuse_attr *attr,
                         const struct fuse_file_info *fi);
/* The node IDs that this request had before they were replaced by the numbers of their inodes (kcache.h). */
struct channel_nodes {
    uint64_t node, new_parent /* of a RENAME */;
};
struct channel_nodes channel_nodes(void);

static inline struct daemon *daemon_of(fuse_req_t req)
{
    return fuse_req_userdata(req);
}
