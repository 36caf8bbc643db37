/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/confine/root.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/task/confine/raftfs_mounts.h"

#define HOSTS     "/etc/hosts"
#define OWN_HOSTS "/.hosts"

static int create_empty(void)
{
    return mount_fd_create("tmpfs", "mode=755", MOUNT_WRITABLE);
}

/* `mount` may be a negative errno, which is returned. */
static int attach_at(int mount, const char *path)
{
    int target = mount < 0 ? mount : view_open(AT_FDCWD, path);
    const int no = target < 0 ? target : mount_fd_attach(mount, target);
    close_fd(&target);
    return no;
}

/* --- the empty root --------------------------------------------------------------------------- */

/* The working directory is the new root, and lies on top of the old. */
static int leave_old_root(void)
{
    if (syscall(SYS_pivot_root, ".", ".") == 0)
        return umount2(".", MNT_DETACH) < 0 ? -errno : 0;
    /* Some container runtimes refuse that. Then the old mounts stay, out of sight. */
    raftfs_mounts_leave("/");
    return chroot(".") < 0 ? -errno : 0;
}

int root_replace(struct errmsg *msg)
{
    /* A user namespace gets a new /proc only while it has an old one, of which nothing is covered. */
    int proc = mount_fd_create_proc();
    if (proc < 0)
        return errmsg_set(msg, proc == -EPERM ? -ERR_DENIED : -ERR_FAILED, "a new /proc: %s",
                          strerror(-proc));
    int root = create_empty();
    int no = attach_at(root, "/");
    if (no == 0)
        no = fchdir(root) < 0 ? -errno : leave_old_root();
    if (no == 0)
        no = mkdir("/proc", 0755) < 0 ? -errno : attach_at(proc, "/proc");
    close_fd(&root);
    close_fd(&proc);
    return no < 0 ? view_error(msg, "a new root", no) : 0;
}

int root_seal(struct errmsg *msg)
{
    int root = view_open(AT_FDCWD, "/");
    const int no = root < 0 ? root : mount_fd_seal(root);
    close_fd(&root);
    return no < 0 ? view_error(msg, "/", no) : 0;
}

/* --- attaching -------------------------------------------------------------------------------- */

struct builder {
    const struct sandbox *user;
    GArray *covers; /* their mounts, which stay writable until all is attached */
};

/* A raftfs below a new mount could not be unmounted later. */
static void clear_dir(const struct builder *b, const char *path)
{
    sandbox_act_as_node(b->user);
    raftfs_mounts_leave(path);
    sandbox_act_as_user(b->user);
}

static int attach_empty(struct builder *b, const char *path)
{
    const int cover = create_empty();
    if (cover >= 0)
        g_array_append_val(b->covers, cover);
    return attach_at(cover, path);
}

static int cover_dir(struct builder *b, const char *path)
{
    clear_dir(b, path);
    return attach_empty(b, path);
}

/* The way through /tmp would lie on the disk, where it is slow to make, and slow to pass when /tmp is emptied. */
static bool is_in_tmp(const char *path)
{
    g_autofree char *parent = g_path_get_dirname(path);
    return strcmp(parent, "/tmp") == 0 || strcmp(parent, "/var/tmp") == 0;
}

/* -EEXIST if there is something, also in a read-only mount. */
static int create_name(int dir, const char *path, bool is_dir)
{
    const char *name = strrchr(path, '/') + 1;
    const int rc = is_dir ? mkdirat(dir, name, 0755) : mknodat(dir, name, S_IFREG | 0644, 0);
    return rc < 0 ? -errno : 0;
}

/* Opens the directory above `path`. Makes what is missing on the way, and covers what is closed. */
static int open_parent(struct builder *b, const char *path)
{
    g_autofree char *parent = g_path_get_dirname(path);
    g_autofree char *inside = g_build_filename(parent, ".", NULL);
    const int dir = view_open(AT_FDCWD, inside);
    if ((dir != -ENOENT && dir != -EACCES) || strcmp(parent, "/") == 0)
        return dir;
    int above = open_parent(b, parent);
    int no = above < 0 ? above : create_name(above, parent, true);
    close_fd(&above);
    if (no == -EEXIST)
        no = cover_dir(b, parent);
    else if (no == 0 && is_in_tmp(parent))
        no = attach_empty(b, parent);
    return no < 0 ? no : view_open(AT_FDCWD, inside);
}

static int attach_in(struct builder *b, int parent, const struct view_entry *e)
{
    if (e->kind == VIEW_LINK)
        return symlinkat(e->target, parent, strrchr(e->path, '/') + 1) < 0 ? -errno : 0;
    if (e->kind == VIEW_COVER && e->is_dir)
        return cover_dir(b, e->path);
    int there = view_open(parent, strrchr(e->path, '/') + 1);
    const bool exists = there >= 0;
    close_fd(&there);
    if (exists && e->is_dir)
        clear_dir(b, e->path);
    const int no = exists ? 0 : create_name(parent, e->path, e->is_dir);
    return no < 0 ? no : attach_at(e->mount, e->path);
}

static int attach_entry(struct builder *b, const struct view_entry *e)
{
    int parent = open_parent(b, e->path);
    const int no = parent < 0 ? parent : attach_in(b, parent, e);
    close_fd(&parent);
    return no;
}

int root_attach(const GPtrArray *view, const struct sandbox *user, struct errmsg *msg)
{
    g_autoptr(GArray) covers = g_array_new(FALSE, FALSE, sizeof(int));
    struct builder b = {user, covers};
    int rc = 0;
    for (guint i = 0; i < view->len && rc == 0; i++) {
        const struct view_entry *e = view->pdata[i];
        const int no = attach_entry(&b, e);
        rc = no < 0 ? view_error(msg, e->path, no) : 0;
    }
    for (guint i = 0; i < covers->len; i++) {
        const int cover = g_array_index(covers, int, i), no = mount_fd_seal(cover);
        close(cover);
        if (rc == 0 && no < 0)
            rc = view_error(msg, "a covered directory", no);
    }
    return rc;
}

/* --- /etc/hosts ------------------------------------------------------------------------------- */

int root_add_host_name(struct errmsg *msg)
{
    g_autofree char *old = NULL, *hosts = realpath(HOSTS, NULL);
    if (!hosts || !g_file_get_contents(hosts, &old, NULL, NULL))
        return 0;
    g_autofree char *text =
        g_strdup_printf("127.0.0.1 localhost\n127.0.0.1 %s\n%s", g_get_host_name(), old);
    int file = open(OWN_HOSTS, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    int no = file < 0 ? -errno : fd_write_all(file, bytes_str(text));
    int mount = no < 0 ? no : mount_fd_copy(file, MOUNT_ALONE);
    no = attach_at(mount, hosts);
    close_fd(&mount);
    close_fd(&file);
    return no < 0 ? view_error(msg, HOSTS, no) : 0;
}
