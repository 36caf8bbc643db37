/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/confine/view.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/path_within.h"

#define LINKS_MAX 40 /* in one path, as for Linux */

static void free_entry(void *entry)
{
    struct view_entry *e = entry;
    close_fd(&e->source);
    close_fd(&e->mount);
    g_free(e->path);
    g_free(e->target);
    g_free(e);
}

GPtrArray *view_create(void)
{
    return g_ptr_array_new_with_free_func(free_entry);
}

int view_error(struct errmsg *msg, const char *path, int no)
{
    return errmsg_set(msg, -ERR_FAILED, "%s: %s", path, strerror(-no));
}

int view_open(int dir, const char *path)
{
    const struct open_how how = {.flags = O_PATH | O_NOFOLLOW | O_CLOEXEC,
                                 .resolve = RESOLVE_NO_SYMLINKS};
    const long fd = syscall(SYS_openat2, dir, path, &how, sizeof how);
    return fd < 0 ? -errno : (int)fd;
}

/* --- adding ----------------------------------------------------------------------------------- */

static struct view_entry *add_entry(GPtrArray *view, enum view_kind kind, const char *path)
{
    struct view_entry *e = g_new(struct view_entry, 1);
    *e = (struct view_entry){.kind = kind, .path = g_strdup(path), .source = -1, .mount = -1};
    g_ptr_array_add(view, e);
    return e;
}

int view_add_own(GPtrArray *view, const char *path, int mount, struct errmsg *msg)
{
    if (mount < 0)
        return view_error(msg, path, mount);
    struct view_entry *e = add_entry(view, VIEW_OWN, path);
    e->mount = mount;
    e->is_dir = true;
    return 0;
}

void view_add_link(GPtrArray *view, const char *path, const char *target)
{
    add_entry(view, VIEW_LINK, path)->target = g_strdup(target);
}

/* As view_open. The attributes are those that the kernel remembers, since the file system may hang. */
static int open_and_stat(const char *path, struct statx *ret)
{
    int fd = view_open(AT_FDCWD, path);
    if (fd < 0 ||
        statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_UID, ret) == 0)
        return fd;
    if (errno == EACCES) { /* A user's FUSE mount tells root nothing, whatever its fsuid. */
        *ret = (struct statx){.stx_mode = S_IFDIR};
        return fd;
    }
    const int no = -errno;
    close(fd);
    return no;
}

/* Opens `path`, or else the first symbolic link on its way. *ret_length is that of what it has opened. */
static int open_to_link(const char *path, struct statx *ret, size_t *ret_length)
{
    g_autofree char *part = g_strdup(path);
    int fd;
    while ((fd = open_and_stat(part, ret)) == -ELOOP && strrchr(part, '/') != part)
        *strrchr(part, '/') = '\0';
    *ret_length = strlen(part);
    return fd;
}

/* A node that is not root runs only its own jobs, and in its user namespace all others look alike. */
static bool may_follow(const struct statx *link)
{
    return geteuid() == 0 ? link->stx_uid == 0 : link->stx_uid != geteuid();
}

/* Adds the link that the first `length` bytes of `path` name. Returns where the path leads then, or NULL. */
static char *pass_link(GPtrArray *view, const char *path, size_t length, int link)
{
    char target[PATH_MAX] = "";
    if (readlinkat(link, "", target, sizeof target - 1) <= 0)
        return NULL;
    g_autofree char *name = g_strndup(path, length), *dir = g_path_get_dirname(name);
    g_autofree char *rest = g_strconcat(target, path + length, NULL);
    view_add_link(view, name, target);
    return g_canonicalize_filename(rest, dir);
}

/* Takes over `source`. */
static void add_node(GPtrArray *view, const char *path, int source, mode_t type, bool writable)
{
    const bool devices = S_ISCHR(type) || S_ISBLK(type) || path_is_within(path, "/dev");
    struct view_entry *e = add_entry(view, VIEW_NODE, path);
    e->source = source;
    e->is_dir = S_ISDIR(type);
    e->flags = (writable ? MOUNT_WRITABLE : 0) | (devices ? MOUNT_DEVICES : 0);
}

/* The node's /proc would lead to the roots of its processes. */
static bool may_show(const char *path)
{
    return strcmp(path, "/") != 0 && !path_is_within(path, "/proc");
}

static bool is_own_fault(int no)
{
    return no == -ENOMEM || no == -EMFILE || no == -ENFILE || no == -ENOSYS;
}

int view_add_path(GPtrArray *view, const char *path, bool writable, struct errmsg *msg)
{
    g_autofree char *at = g_strdup(path);
    for (unsigned links = 0; at && may_show(at) && links < LINKS_MAX; links++) {
        struct statx st;
        size_t length;
        const int fd = open_to_link(at, &st, &length);
        if (fd < 0)
            return is_own_fault(fd) ? view_error(msg, at, fd) : 0;
        if (!S_ISLNK(st.stx_mode) && !at[length]) {
            add_node(view, at, fd, st.stx_mode, writable);
            return 0;
        }
        g_autofree char *next = pass_link(view, at, length, fd);
        close(fd);
        g_free(at);
        at = may_follow(&st) ? TAKE(next) : NULL;
    }
    return 0;
}

int view_add_cover(GPtrArray *view, const char *path, struct errmsg *msg)
{
    struct statx st;
    int fd = open_and_stat(path, &st);
    if (fd < 0)
        return is_own_fault(fd) ? view_error(msg, path, fd) : 0;
    close(fd);
    struct view_entry *e = add_entry(view, VIEW_COVER, path);
    e->is_dir = S_ISDIR(st.stx_mode);
    if (e->is_dir)
        return 0;
    e->source = view_open(AT_FDCWD, "/dev/null"); /* Without MOUNT_DEVICES nobody can open it. */
    return e->source < 0 ? view_error(msg, path, e->source) : 0;
}

/* --- settling --------------------------------------------------------------------------------- */

static int compare_paths(const void *a, const void *b)
{
    return strcmp((*(struct view_entry *const *)a)->path, (*(struct view_entry *const *)b)->path);
}

/* The entry that decides what is at the path of entry i, before that is attached; or NULL. */
static const struct view_entry *find_above(const GPtrArray *view, guint i)
{
    const struct view_entry *e = view->pdata[i];
    while (i-- > 0) {
        const struct view_entry *above = view->pdata[i];
        if (path_is_within(e->path, above->path))
            return above;
    }
    return NULL;
}

static bool changes_nothing(const struct view_entry *e, const struct view_entry *above)
{
    const bool is_shown = above && above->kind == VIEW_NODE;
    switch (e->kind) {
    case VIEW_NODE:
        return is_shown && above->flags == e->flags;
    case VIEW_LINK:
        return is_shown || (above && strcmp(above->path, e->path) == 0);
    case VIEW_COVER:
        return !is_shown;
    case VIEW_OWN:
        break;
    }
    return false;
}

int view_settle(GPtrArray *view, struct errmsg *msg)
{
    g_ptr_array_sort(view, compare_paths); /* it is stable */
    for (guint i = 0; i < view->len;) {
        struct view_entry *e = view->pdata[i];
        if (changes_nothing(e, find_above(view, i))) {
            g_ptr_array_remove_index(view, i);
            continue;
        }
        if (e->source >= 0 && (e->mount = mount_fd_copy(e->source, e->flags)) < 0)
            return view_error(msg, e->path, e->mount);
        close_fd(&e->source);
        i++;
    }
    return 0;
}
