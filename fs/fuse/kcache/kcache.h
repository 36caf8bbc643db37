/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kcache.h - keeps the kernel's caches (attributes, dentries, pages, inodes) coherent with the cluster.
 *
 * The kernel uses what it has cached without asking. A struct kcache records what that is, in one
 * entry for each inode, and subscribes to the mount's change events (fs/change/change.h). The request
 * handlers ask it what a reply may let the kernel cache. README.md has the rules; each section below
 * is implemented by the file of its name.
 *
 * The mount of a guest has no struct kcache, and uses only dirty_pages.h, eof_page.h and the sections from node_ids.c on.
 *
 * Any thread may call, unless a function says otherwise. Times are in nanoseconds of clock_mono_ns.
 */
#pragma once

#include "fs/change/change.h"
#include "fs/fuse/kcache/dirty_pages.h"
#include "fs/fuse/kcache/eof_page.h"
#include "fs/volume.h"

/* We assume that a request is read, and that the calling process applies a reply, within this time. */
#define KERNEL_DELAY_NS UINT64_C(150000000)
#define KERNEL_IO_MAX   MIB(1) /* the largest READ or WRITE */

struct fuse_session;
struct kcache;

/* --- kcache.c: for the main thread, in this order ----------------------------------------------- */

/* Before anything is published on the bus, which must outlive it. */
struct kcache *kcache_create(struct change_bus *bus);
/* Before the first request. v is borrowed; device (/dev/fuse) is duplicated. 0 or a negative errno. */
NODISCARD int kcache_attach(struct kcache *k, struct volume *v, int device);
/* Starts the revalidator. session is borrowed until kcache_stop. 0 or a negative errno. */
NODISCARD int kcache_start(struct kcache *k, struct fuse_session *session);
/* After inval_process_take_over, and before the unmount. This and the next two accept NULL. */
void kcache_stop(struct kcache *k);
/* After the unmount: closes the device. */
void kcache_detach(struct kcache *k);
/* When all files are closed. */
void kcache_destroy(struct kcache *k);

/* --- attr_cache.c ------------------------------------------------------------------------------- */

#define ATTR_TIMEOUT_NS UINT64_C(700000000)

/* Permission for the kernel to cache the attributes in one reply. Zeroed: none. */
struct attr_grant {
    fs_ino ino;
    uint64_t began_ns;
    uint64_t timeout_ns;
    bool settled; /* there is a timeout, and the inode is in long or heavy use */
};
/* Call these right before and right after a reply to LOOKUP or GETATTR is written. No other reply may
 * carry a timeout: the kernel applies those to LINK, CREATE, MKDIR and (before Linux 6.17) SETATTR
 * even if the inode was invalidated meanwhile. *a may be updated to the valid attributes. */
struct attr_grant attr_cache_grant(struct kcache *k, struct volume_attr *a); /* GETATTR */
/* The reply's reference is counted already. */
struct attr_grant attr_cache_grant_lookup(struct kcache *k, struct volume_attr *a);
void attr_cache_sent(struct kcache *k, const struct attr_grant *grant);
/* Before the reply to a MKDIR, so that the next reply about the directory may have a timeout. */
void attr_cache_mkdir(struct kcache *k, const struct volume_attr *dir);
/* Before the first request. From then on no timeout of attributes or names outlasts *until_ns. A process that
 * takes over the mount cannot invalidate them, and so waits until then. */
void attr_cache_publish(struct kcache *k, _Atomic uint64_t *until_ns);
/* While this is on, no reply gets a timeout. */
void attr_cache_disable(struct kcache *k, bool on);
/* Whether the kernel may be using cached attributes of the inode now. An early timeout does not count. */
bool attr_cache_has(struct kcache *k, fs_ino ino);

/* --- dentry_cache.c ----------------------------------------------------------------------------- */

#define DENTRY_TIMEOUT_NS UINT64_C(50000000)
#define DENTRY_PAUSE_NS   UINT64_C(10000000000) /* without timeouts, after a change had to wait */

/* Permission for the kernel to cache the name in one reply. Zeroed: none. */
struct dentry_grant {
    struct cached_name *name;
    uint64_t timeout_ns;
};
/* Call these right before and right after a reply to LOOKUP is written, in which `name` in dir leads
 * to the directory ino, and whose attr_grant is settled. */
struct dentry_grant dentry_cache_grant(struct kcache *k, fs_ino dir, const char *name, fs_ino ino);
void dentry_cache_sent(struct kcache *k, const struct dentry_grant *grant);
/* Whether the kernel had the directory ino cached under another name at at_ns. */
bool dentry_cache_moved(struct kcache *k, fs_ino dir, const char *name, fs_ino ino, uint64_t at_ns);

/* --- page_cache.c ------------------------------------------------------------------------------- */

/* Part of a file handle; the fields are private. Zeroed: not open. */
struct page_handle {
    struct kcache *kcache;
    struct inode_entry *entry;
    struct eof_page *eof;
    uint64_t drop_serial;
};
/* After the volume has opened or created the file, before the reply. readable: not O_WRONLY; sendfile(2)
 * reads through the page cache even with FOPEN_DIRECT_IO. */
void page_cache_open(struct kcache *k, fs_ino ino, bool readable, struct page_handle *ret);
/* The same for a file that an earlier process had opened. Its pages count as stale. */
void page_cache_inherit(struct kcache *k, fs_ino ino, bool readable, struct page_handle *ret);
/* Before the volume closes the file. Does nothing if h is not open. */
void page_cache_close(struct page_handle *h);
/* Whether the open needs FOPEN_DIRECT_IO: another mount has shortened a file that is written here too.
 * The kernel may have missed the new size, and would read zeros up to the old one. */
bool page_cache_must_bypass(const struct page_handle *h);
/* Whether the open may have FOPEN_KEEP_CACHE. For a large file this may wait 0.2 s for the cluster. */
bool page_cache_may_keep(struct page_handle *h);
/* The open has O_RDWR, so it allows a writable mapping. */
void page_cache_allow_mapping(struct page_handle *h);
/* As dirty_pages_possible_fn asks. */
bool page_cache_may_be_dirty(struct kcache *k, fs_ino ino);
/* A FLUSH has arrived. */
void page_cache_flush(struct page_handle *h);
/* Call these before a READ into the page cache is executed, and before its reply. thread: the caller's, or 0
 * if unknown. done: a count or a negative errno. */
void page_cache_read_begin(struct page_handle *h, struct eof_io *io, uint32_t thread, uint64_t off,
                           uint64_t n);
void page_cache_read_end(struct page_handle *h, struct eof_io *io, int64_t done);
/* The same for a direct WRITE. The second call may wait, as eof_page_write_end does. */
void page_cache_direct_begin(struct page_handle *h, struct eof_io *io, uint64_t off, uint64_t n);
void page_cache_direct_end(struct page_handle *h, struct eof_io *io, int64_t done, bool appended);
/* A write(2) through the page cache was executed and is about to be answered. True: it raced with a read, so
 * call invalidate_stale_pages after the reply. */
bool page_cache_wrote(struct page_handle *h, uint32_t thread, uint64_t off, uint64_t n);

/* --- mtime_mask.c ------------------------------------------------------------------------------- */

enum attr_reply {
    REPLY_OTHER,
    REPLY_UNSEEN, /* LOOKUP, or GETATTR with a handle: no program sees the attributes */
    REPLY_STAT,   /* GETATTR or STATX without a handle */
    REPLY_SETATTR,
};
/* Before a reply with *a, except for an alias. thread: the caller's, or 0 if unknown. True: the kernel will keep its
 * old mtime and its pages. Send *a as it is now, without a timeout. */
NODISCARD bool mtime_mask_apply(struct kcache *k, enum attr_reply kind, uint32_t thread,
                                struct volume_attr *a);
/* Before every other reply with attributes. node: the inode's ID in that reply. */
void mtime_mask_record(struct kcache *k, uint64_t node, enum attr_reply kind,
                       const struct volume_attr *a);
/* Before the reply to the open of an existing file. */
void mtime_mask_opened(struct page_handle *h, bool keeps_pages, bool truncates);
/* Before the reply to a change that the pages follow, after which the kernel's size is at least off + n. */
void mtime_mask_wrote(struct page_handle *h, uint32_t thread, uint64_t off, uint64_t n);
/* For any other change of the contents, such as a failed one: no reply is masked until the last close. */
void mtime_mask_forbid(struct kcache *k, fs_ino ino);

/* --- invalidate.c ------------------------------------------------------------------------------- */

/* Drops the pages of an open file if they are stale, as far as the volume knows. It waits for READs of the
 * file, so hold no lock. It gives up if too many workers do so already. */
void invalidate_stale_pages(struct kcache *k, fs_ino ino);
/* The same before a lock is granted, because its owner then reads what other mounts have written. It never gives up,
 * so park the request (fs/fuse/base/slots.h) if it is due. */
bool invalidate_is_due(struct kcache *k, fs_ino ino);
void invalidate_for_lock(struct kcache *k, fs_ino ino);
/* The same before the GETATTR of a read(2) is answered with *a. False: *a was altered for this read,
 * and must not get a timeout. */
NODISCARD bool invalidate_before_read(struct kcache *k, struct volume_attr *a);
/* Before any LOOKUP or GETATTR is answered with *a, so that a larger size exposes no padding (eof_page.h).
 * Not for SETATTR, during which the kernel cannot write back a dirty page in order to drop it. */
void invalidate_before_growth(struct kcache *k, const struct volume_attr *a);
/* Before a truncating open or any SETATTR is answered: the kernel takes that size whatever it had, even from a chmod(2).
 * No drop raises it to an older one afterwards. Waits as inval_process_await_raises does. */
void invalidate_before_size_is_set(struct kcache *k, fs_ino ino, uint64_t size);

/* --- notify.c ----------------------------------------------------------------------------------- */

/* Messages to the kernel, for the inode with this node ID. device: a descriptor of /dev/fuse. */

/* Invalidates the attributes only, which never blocks. 0; -ENOENT: the kernel has no such inode; or
 * another negative errno. */
int notify_inval_attr(int device, uint64_t id);
/* Also the pages with the n bytes from `from` on; n 0: with all from there. Waits for those that are being read or
 * written, so see inval_process_drop_pages. */
int notify_inval_pages(int device, uint64_t id, uint64_t from, uint64_t n);
/* Raises the size that the kernel knows, and then waits for the last page. */
void notify_grow(int device, uint64_t id, uint64_t size);

/* --- node_ids.c --------------------------------------------------------------------------------- */

/* The node IDs by which the kernel knows inodes, and the names under which it has them. An ID is the
 * inode number, or an alias for it. In this section `pid` is the thread that a request is for. */
struct node_ids;

/* v holds the kernel's references (volume_ref). NULL on the mount of a guest, which calls
 * node_ids_drop_names instead. */
struct node_ids *node_ids_create(struct volume *v);
/* Before any other call: takes over the nodes in `saved`, and keeps them there from now on. */
void node_ids_restore(struct node_ids *n, struct saved *saved);
void node_ids_destroy(struct node_ids *n); /* accepts NULL */

/* The inode of the node that a request names. Call it for each request except FORGET: a request also
 * shows what became of the earlier replies to its thread. */
fs_ino node_ids_resolve(struct node_ids *n, uint32_t pid, uint64_t id);

/* A reply that gives the kernel an inode. */
struct node_entry {
    uint32_t pid;
    uint64_t parent;  /* a node ID; if name is NULL, the ID that was asked for, or 0 for any */
    const char *name; /* NULL: the kernel creates no dentry */
    fs_ino ino;
    bool is_dir;
    bool apart; /* for rename(2): the ID must differ from that of the inode's other names */
};
/* Before the reply is sent: returns its ID, and counts one lookup. *ret_cacheable: false for an alias,
 * whose name and attributes must get no timeout because they would not be invalidated. */
uint64_t node_ids_enter(struct node_ids *n, const struct node_entry *e, bool *ret_cacheable);
/* Subtracts lookups, and drops as many references to the inode (volume_unref). Returns the inode. */
fs_ino node_ids_forget(struct node_ids *n, uint64_t id, uint64_t lookups);

/* Before the reply that says so: a LOOKUP found nothing; the name was removed; it was renamed. */
void node_ids_absent(struct node_ids *n, uint32_t pid, uint64_t parent, const char *name);
void node_ids_removed(struct node_ids *n, uint64_t parent, const char *name);
void node_ids_renamed(struct node_ids *n, uint64_t parent, const char *name, uint64_t new_parent,
                      const char *new_name, bool exchange);
/* The kernel has forgotten the inode. */
void node_ids_drop_names(struct node_ids *n, fs_ino ino);
/* Prepends the path under which the kernel has a directory. False: not all of it is known, or fits. */
struct path_builder;
bool node_ids_prepend_path(struct node_ids *n, uint64_t id, struct path_builder *b);

/* --- evict.c ------------------------------------------------------------------------------------ */

/* A thread that evicts removed files from the kernel's inode cache, so that their space is freed. Files
 * that a program still uses stay. */
struct evictor;

/* After the reply to INIT and before any other. All are borrowed; v is NULL on the mount of a guest.
 * 0 or a negative errno. */
NODISCARD int evictor_create(struct fuse_session *session, struct node_ids *ids, struct volume *v,
                             struct evictor **ret);
/* Queues inodes and never blocks. The volume calls it (volume_on_evict), or else the relay. */
void evictor_add(void *evictor, const uint64_t *inos, size_t n);
/* Before the unmount, and after inval_process_take_over if requests were served. Accepts NULL. */
void evictor_destroy(struct evictor *e);

/* --- inval_process.c ---------------------------------------------------------------------------- */

/* A helper process keeps invalidations from hanging when raftfs exits (fs/fuse/restart/guard.h). This takes its
 * descriptors, before the first notification. Without it, none is sent that may wait. */
void inval_process_attach(int second_device, int wake_pipe, int users_pipe);
struct page_drop {
    uint64_t ino;
    uint64_t from;       /* the pages before the one with this byte stay */
    uint64_t n;          /* so do those after this many bytes from there; 0: none */
    uint64_t size;       /* the size that the kernel knows is raised to this */
    uint64_t timeout_ns; /* 0: none */
    /* Called just before the size is raised. False: the kernel may have been told of a truncation since size_ns, when
     * the size was asked for. It runs on another thread, and may only take a lock. NULL: the caller rules that out. */
    bool (*is_size_current)(const struct page_drop *drop);
    void *owner;
    uint64_t size_ns;
};
/* Drops the kernel's pages of a file. Waits for READs of the file. False: it may not have happened, because
 * there is no helper, raftfs is exiting, or the timeout has passed. With a timeout it fails at once while an
 * earlier drop of the file is overdue. */
bool inval_process_drop_pages(struct fuse_session *session, struct page_drop drop);
/* Before the reply to a truncation, and after is_size_current has turned false: waits for the drops that are past that
 * call with a larger size, or lseek(2) would return theirs. A second at most; hold no lock. */
void inval_process_await_raises(uint64_t ino, uint64_t size);
/* No worker reads requests any more: from now on the helper fails them. */
void inval_process_take_over(void);

/* --- read_order.c ------------------------------------------------------------------------------- */

/* Orders the replies to the READs of a file that is shorter than the kernel thinks. The first short reply
 * sets the kernel's size, and it ignores the other short ones in flight. If the first is the empty reply
 * to a readahead far past the end, the zeros up to there become contents. So such a reply waits for the
 * one that contains the end. Ready when zeroed. */
struct read_order {
    _Atomic unsigned reading;
    _Atomic uint64_t end_ns; /* when a reply last contained the end of the file */
};

static inline void read_order_begin(struct read_order *o)
{
    o->reading++;
}
/* After the reply. had_end: it was short. */
void read_order_end(struct read_order *o, bool had_end);
/* Instead of that, before the reply to a READ past the end. Waits a second at most. */
void read_order_yield(struct read_order *o, uint64_t began_ns);
