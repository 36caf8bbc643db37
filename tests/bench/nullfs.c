/* SPDX-License-Identifier: Apache-2.0 */
/*
 * nullfs - a FUSE daemon that keeps its files in memory, and so shows the cost of FUSE itself.
 *
 *   nullfs MOUNTPOINT
 *
 * It lets the kernel cache no names or attributes, and no pages beyond an open. It has directories,
 * regular files and symbolic links, which is what the workloads of fs.sh need.
 *
 * The kernel is the only client. It locks a directory that it changes, and has checked permissions,
 * types and whether the names exist. Requests run on libfuse's threads; one mutex guards all nodes.
 */
#define FUSE_USE_VERSION 312
#include <err.h>
#include <errno.h>
#include <fuse_lowlevel.h>
#include <glib.h>
#include <stdio.h>
#include <string.h>

#define FILE_BYTES_MAX INT32_MAX /* of a GArray */

/* Its address is its FUSE node id. */
struct node {
    uint64_t refs; /* the kernel's lookups, and directory entries */
    struct stat st;
    GHashTable *entries; /* of a directory: name -> struct node */
    GArray *bytes;       /* contents, or the target of a link */
};

static GMutex mutex;
static struct node *root;

static struct node *node_of(fuse_ino_t id)
{
    return id == FUSE_ROOT_ID ? root : (struct node *)(uintptr_t)id;
}

static struct timespec now(void)
{
    gint64 us = g_get_real_time();
    return (struct timespec){us / G_USEC_PER_SEC, us % G_USEC_PER_SEC * 1000};
}

static void touch(struct node *n)
{
    n->st.st_mtim = n->st.st_ctim = now();
}

static struct node *node_create(mode_t mode, uid_t uid, gid_t gid)
{
    static ino_t last_ino;
    struct node *n = g_new0(struct node, 1);
    n->st = (struct stat){.st_ino = ++last_ino, .st_mode = mode, .st_uid = uid, .st_gid = gid};
    n->st.st_blksize = 4096;
    n->bytes = g_array_new(TRUE, TRUE, 1);
    if (S_ISDIR(mode))
        n->entries = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    touch(n);
    return n;
}

static void node_unref(struct node *n, uint64_t count)
{
    if (n == root || (n->refs -= count) > 0)
        return;
    if (n->entries)
        g_hash_table_destroy(n->entries);
    g_array_unref(n->bytes);
    g_free(n);
}

static void resize(struct node *n, off_t size)
{
    g_array_set_size(n->bytes, (guint)size);
    n->st.st_size = size;
    n->st.st_blocks = (size + 511) / 512;
    touch(n);
}

static struct node *find(fuse_ino_t dir, const char *name)
{
    return g_hash_table_lookup(node_of(dir)->entries, name);
}

/* A directory has one link, which tells programs that its subdirectories are not counted. */
static void add_entry(fuse_ino_t dir, const char *name, struct node *n)
{
    g_hash_table_insert(node_of(dir)->entries, g_strdup(name), n);
    n->refs++;
    n->st.st_nlink++;
    touch(node_of(dir));
}

/* Returns 0 or a negative errno. */
static int remove_entry(fuse_ino_t dir, const char *name)
{
    struct node *n = find(dir, name);
    if (!n)
        return -ENOENT;
    if (n->entries && g_hash_table_size(n->entries))
        return -ENOTEMPTY;
    g_hash_table_remove(node_of(dir)->entries, name);
    n->st.st_nlink--;
    node_unref(n, 1);
    touch(node_of(dir));
    return 0;
}

/* Counts a lookup. The mutex is released first, for the reply wakes the caller's next request. */
static void unlock_and_reply_entry(fuse_req_t req, struct node *n, const struct fuse_file_info *fi)
{
    struct fuse_entry_param entry = {.ino = (uintptr_t)n, .attr = n->st};
    n->refs++;
    g_mutex_unlock(&mutex);
    if (fi)
        fuse_reply_create(req, &entry, fi);
    else
        fuse_reply_entry(req, &entry);
}

static void unlock_and_reply_attr(fuse_req_t req, const struct node *n)
{
    struct stat st = n->st;
    g_mutex_unlock(&mutex);
    fuse_reply_attr(req, &st, 0);
}

static void unlock_and_reply_err(fuse_req_t req, int error)
{
    g_mutex_unlock(&mutex);
    fuse_reply_err(req, -error);
}

static void op_lookup(fuse_req_t req, fuse_ino_t dir, const char *name)
{
    g_mutex_lock(&mutex);
    struct node *n = find(dir, name);
    if (n)
        unlock_and_reply_entry(req, n, NULL);
    else
        unlock_and_reply_err(req, -ENOENT);
}

static void op_forget(fuse_req_t req, fuse_ino_t id, uint64_t count)
{
    g_mutex_lock(&mutex);
    node_unref(node_of(id), count);
    g_mutex_unlock(&mutex);
    fuse_reply_none(req);
}

static void op_getattr(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *fi)
{
    g_mutex_lock(&mutex);
    unlock_and_reply_attr(req, node_of(id));
}

static void op_setattr(fuse_req_t req, fuse_ino_t id, struct stat *st, int set,
                       struct fuse_file_info *fi)
{
    if (set & FUSE_SET_ATTR_SIZE && st->st_size > FILE_BYTES_MAX) {
        fuse_reply_err(req, EFBIG);
        return;
    }
    g_mutex_lock(&mutex);
    struct node *n = node_of(id);
    if (set & FUSE_SET_ATTR_MODE)
        n->st.st_mode = st->st_mode;
    if (set & FUSE_SET_ATTR_UID)
        n->st.st_uid = st->st_uid;
    if (set & FUSE_SET_ATTR_GID)
        n->st.st_gid = st->st_gid;
    if (set & FUSE_SET_ATTR_SIZE)
        resize(n, st->st_size);
    if (set & FUSE_SET_ATTR_MTIME)
        n->st.st_mtim = set & FUSE_SET_ATTR_MTIME_NOW ? now() : st->st_mtim;
    n->st.st_ctim = now();
    unlock_and_reply_attr(req, n);
}

static struct node *make(fuse_req_t req, fuse_ino_t dir, const char *name, mode_t mode)
{
    struct node *n = node_create(mode, fuse_req_ctx(req)->uid, fuse_req_ctx(req)->gid);
    add_entry(dir, name, n);
    return n;
}

static void op_create(fuse_req_t req, fuse_ino_t dir, const char *name, mode_t mode,
                      struct fuse_file_info *fi)
{
    g_mutex_lock(&mutex);
    unlock_and_reply_entry(req, make(req, dir, name, S_IFREG | mode), fi);
}

static void op_mkdir(fuse_req_t req, fuse_ino_t dir, const char *name, mode_t mode)
{
    g_mutex_lock(&mutex);
    unlock_and_reply_entry(req, make(req, dir, name, S_IFDIR | mode), NULL);
}

static void op_symlink(fuse_req_t req, const char *target, fuse_ino_t dir, const char *name)
{
    size_t size = strlen(target);
    g_mutex_lock(&mutex);
    struct node *n = make(req, dir, name, S_IFLNK | 0777);
    resize(n, (off_t)size);
    memcpy(n->bytes->data, target, size);
    unlock_and_reply_entry(req, n, NULL);
}

static void op_readlink(fuse_req_t req, fuse_ino_t id)
{
    fuse_reply_readlink(req, node_of(id)->bytes->data); /* which never changes */
}

static void op_link(fuse_req_t req, fuse_ino_t id, fuse_ino_t dir, const char *name)
{
    g_mutex_lock(&mutex);
    add_entry(dir, name, node_of(id));
    unlock_and_reply_entry(req, node_of(id), NULL);
}

static void op_remove(fuse_req_t req, fuse_ino_t dir, const char *name)
{
    g_mutex_lock(&mutex);
    unlock_and_reply_err(req, remove_entry(dir, name));
}

static int move_entry(fuse_ino_t dir, const char *name, fuse_ino_t new_dir, const char *new_name)
{
    struct node *n = find(dir, name);
    if (!n)
        return -ENOENT;
    if (remove_entry(new_dir, new_name) == -ENOTEMPTY)
        return -ENOTEMPTY;
    g_hash_table_remove(node_of(dir)->entries, name);
    g_hash_table_insert(node_of(new_dir)->entries, g_strdup(new_name), n);
    touch(node_of(dir));
    touch(node_of(new_dir));
    return 0;
}

static void op_rename(fuse_req_t req, fuse_ino_t dir, const char *name, fuse_ino_t new_dir,
                      const char *new_name, unsigned flags)
{
    bool is_known = flags == 0 || flags == RENAME_NOREPLACE;
    g_mutex_lock(&mutex);
    unlock_and_reply_err(req, is_known ? move_entry(dir, name, new_dir, new_name) : -EINVAL);
}

static void op_open(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *fi)
{
    if (fi->flags & O_TRUNC) {
        g_mutex_lock(&mutex);
        resize(node_of(id), 0);
        g_mutex_unlock(&mutex);
    }
    fuse_reply_open(req, fi);
}

static void reply_range(fuse_req_t req, const GArray *bytes, size_t size, off_t offset)
{
    size_t from = MIN((size_t)offset, bytes->len);
    fuse_reply_buf(req, bytes->data + from, MIN(size, bytes->len - from));
}

static void op_read(fuse_req_t req, fuse_ino_t id, size_t size, off_t offset,
                    struct fuse_file_info *fi)
{
    g_mutex_lock(&mutex); /* also during the reply: the bytes move when the file grows */
    reply_range(req, node_of(id)->bytes, size, offset);
    g_mutex_unlock(&mutex);
}

static void op_write(fuse_req_t req, fuse_ino_t id, const char *bytes, size_t size, off_t offset,
                     struct fuse_file_info *fi)
{
    if (offset > FILE_BYTES_MAX - (off_t)size) {
        fuse_reply_err(req, EFBIG);
        return;
    }
    g_mutex_lock(&mutex);
    struct node *n = node_of(id);
    resize(n, MAX(n->st.st_size, offset + (off_t)size));
    memcpy(n->bytes->data + offset, bytes, size);
    g_mutex_unlock(&mutex);
    fuse_reply_write(req, size);
}

static void op_fsync(fuse_req_t req, fuse_ino_t id, int data_only, struct fuse_file_info *fi)
{
    fuse_reply_err(req, 0);
}

/* Encodes the whole listing, without "." and "..", so that changes do not shift its offsets. */
static void op_opendir(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *fi)
{
    GArray *listing = g_array_new(TRUE, TRUE, 1);
    GHashTableIter entries;
    void *name, *value;
    g_mutex_lock(&mutex);
    g_hash_table_iter_init(&entries, node_of(id)->entries);
    while (g_hash_table_iter_next(&entries, &name, &value)) {
        const struct node *n = value;
        size_t at = listing->len, size = fuse_add_direntry(req, NULL, 0, name, NULL, 0);
        g_array_set_size(listing, (guint)(at + size));
        fuse_add_direntry(req, listing->data + at, size, name, &n->st, listing->len);
    }
    g_mutex_unlock(&mutex);
    fi->fh = (uintptr_t)listing;
    if (fuse_reply_open(req, fi))
        g_array_unref(listing);
}

/* The kernel ignores a last entry that is cut off, and asks for it again. */
static void op_readdir(fuse_req_t req, fuse_ino_t id, size_t size, off_t offset,
                       struct fuse_file_info *fi)
{
    reply_range(req, (GArray *)(uintptr_t)fi->fh, size, offset);
}

static void op_releasedir(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *fi)
{
    g_array_unref((GArray *)(uintptr_t)fi->fh);
    fuse_reply_err(req, 0);
}

static const struct fuse_lowlevel_ops operations = {
    .lookup = op_lookup,
    .forget = op_forget,
    .getattr = op_getattr,
    .setattr = op_setattr,
    .create = op_create,
    .mkdir = op_mkdir,
    .symlink = op_symlink,
    .readlink = op_readlink,
    .link = op_link,
    .unlink = op_remove,
    .rmdir = op_remove,
    .rename = op_rename,
    .open = op_open,
    .read = op_read,
    .write = op_write,
    .fsync = op_fsync,
    .opendir = op_opendir,
    .readdir = op_readdir,
    .releasedir = op_releasedir,
};

int main(int argc, char **argv)
{
    if (argc != 2)
        errx(2, "usage: nullfs MOUNTPOINT");
    root = node_create(S_IFDIR | 0755, 0, 0);
    root->st.st_nlink = 1;

    char *options[] = {argv[0], "-o", "fsname=nullfs,default_permissions,allow_other", NULL};
    struct fuse_args args = FUSE_ARGS_INIT(3, options);
    struct fuse_session *session = fuse_session_new(&args, &operations, sizeof operations, NULL);
    struct fuse_loop_config *config = fuse_loop_cfg_create();
    if (!session || !config || fuse_set_signal_handlers(session) ||
        fuse_session_mount(session, argv[1]))
        errx(1, "cannot mount %s", argv[1]);
    bool failed = fuse_daemonize(false) || fuse_session_loop_mt(session, config) < 0;
    fuse_session_unmount(session);
    fuse_remove_signal_handlers(session);
    fuse_session_destroy(session);
    fuse_loop_cfg_destroy(config);
    fuse_opt_free_args(&args);
    return failed;
}
