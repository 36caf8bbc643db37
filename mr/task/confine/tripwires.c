/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/confine/tripwires.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <mntent.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/path_within.h"
#include "mr/task/confine/view.h"

#define LINKS_MAX 8 /* in one path */

struct wire {
    char *path;
    char *link; /* at or above it; several wires may share one */
};

static GArray *wires;        /* of this process; NULL: none */
static GPtrArray *unwatched; /* likewise */
static GArray *in_tmp;       /* wires whose `link` is only a name in /tmp; likewise */
static int tmp_events = -1;  /* inotify's, for what commands create there */

static struct wire *wire_at(guint i)
{
    return &g_array_index(wires, struct wire, i);
}

/* Fails with EAGAIN unless the kernel remembers the answer. */
static int open_cached(const char *path)
{
    const struct open_how how = {.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_CACHED};
    return (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
}

static bool is_known_missing(const char *path)
{
    int fd = open_cached(path);
    const bool is_missing = fd < 0 && errno == ENOENT;
    close_fd(&fd);
    return is_missing;
}

static void add_wire(GArray **all, const char *path, const char *link)
{
    *all = *all ? *all : g_array_new(FALSE, FALSE, sizeof(struct wire));
    g_array_append_vals(*all, &(struct wire){g_strdup(path), g_strdup(link)}, 1);
}

static void add_to(GPtrArray **paths, char *path)
{
    *paths = *paths ? *paths : g_ptr_array_new();
    g_ptr_array_add(*paths, path);
}

/* --- choosing --------------------------------------------------------------------------------- */

static bool is_local(const char *type)
{
    static const char *const types[] = {"ext2",  "ext3",     "ext4",  "xfs",      "btrfs",
                                        "zfs",   "bcachefs", "f2fs",  "vfat",     "overlay",
                                        "tmpfs", "devtmpfs", "erofs", "squashfs", NULL};
    return g_strv_contains(types, type);
}

static bool lookup_may_hang(const char *path)
{
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    if (!mounts)
        return true;
    bool may_hang = false;
    for (const struct mntent *m; !may_hang && (m = getmntent(mounts));)
        may_hang = strcmp(m->mnt_dir, "/") != 0 && path_is_within(path, m->mnt_dir) &&
                   !is_local(m->mnt_type);
    endmntent(mounts);
    return may_hang;
}

/* Replaces the first symbolic link in a path by its target; g_free. NULL if it has none. */
static char *pass_first_link(const char *path)
{
    g_autofree char *part = g_strdup(path);
    int fd;
    while ((fd = view_open(AT_FDCWD, part)) == -ELOOP && strrchr(part, '/') != part)
        *strrchr(part, '/') = '\0';
    g_autofree char *target = fd < 0 ? NULL : g_file_read_link(part, NULL);
    close_fd(&fd);
    if (!target)
        return NULL;
    g_autofree char *dir = g_path_get_dirname(part);
    g_autofree char *rest = g_strconcat(target, path + strlen(part), NULL);
    return g_canonicalize_filename(rest, dir);
}

/* True also if only a file system that may hang could tell. */
static bool may_exist(const char *path, unsigned links)
{
    int fd = open_cached(path);
    if (fd < 0 && errno == EAGAIN) {
        if (lookup_may_hang(path))
            return true;
        g_autofree char *next = pass_first_link(path);
        if (next)
            return links > 0 && may_exist(next, links - 1);
        fd = view_open(AT_FDCWD, path);
    }
    const bool exists = fd >= 0;
    close_fd(&fd);
    return exists;
}

/* Then its way lies in the empty root, and nothing is created among the node's files or the task's. */
static bool is_apart(const GPtrArray *view, const char *link)
{
    for (guint i = 0; i < view->len; i++) {
        const struct view_entry *e = view->pdata[i];
        if (path_is_within(link, e->path) || path_is_within(e->path, link))
            return false;
    }
    return strcmp(link, "/") != 0 && !path_is_within(link, "/proc");
}

/* The entry of the task's /tmp that a lookup of the path would miss; g_free. Or NULL. */
static char *entry_of_tmp(const GPtrArray *view, const char *path)
{
    if (!g_str_has_prefix(path, "/tmp/") && !g_str_has_prefix(path, "/var/tmp/"))
        return NULL;
    const char *name = strstr(path, "/tmp/") + strlen("/tmp/");
    g_autofree char *entry = g_strndup(path, (gsize)(strchrnul(name, '/') - path));
    for (guint i = 0; i < view->len; i++)
        if (path_is_within(((const struct view_entry *)view->pdata[i])->path, entry))
            return NULL;
    return g_steal_pointer(&entry);
}

static void choose(const GPtrArray *view, const char *path, const char *link)
{
    if (!may_exist(path, LINKS_MAX))
        return;
    if (is_apart(view, link)) {
        add_wire(&wires, path, link);
        return;
    }
    add_to(&unwatched, g_strdup(path));
    g_autofree char *entry = entry_of_tmp(view, path);
    if (entry)
        add_wire(&in_tmp, path, entry);
}

void tripwires_choose(const GPtrArray *view, char *const *paths, char *const *unfollowed)
{
    for (; paths && *paths; paths++)
        choose(view, *paths, *paths);
    for (; unfollowed && *unfollowed; unfollowed++) {
        g_autofree char *above = g_path_get_dirname(*unfollowed);
        choose(view, *unfollowed, above);
    }
}

/* --- the task's /tmp -------------------------------------------------------------------------- */

static struct wire *in_tmp_at(guint i)
{
    return &g_array_index(in_tmp, struct wire, i);
}

static void forget_in_tmp(guint i)
{
    g_free(in_tmp_at(i)->path);
    g_free(in_tmp_at(i)->link);
    g_array_remove_index(in_tmp, i);
}

static void forget_all_in_tmp(void)
{
    while (in_tmp && in_tmp->len)
        forget_in_tmp(in_tmp->len - 1);
}

/* The directory may come from an earlier task, with the traces of that one's commands. */
static void watch_tmp(void)
{
    if (!in_tmp)
        return;
    tmp_events = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    for (guint i = in_tmp->len; i-- > 0;) {
        g_autofree char *dir = g_path_get_dirname(in_tmp_at(i)->link);
        if (inotify_add_watch(tmp_events, dir, IN_CREATE | IN_MOVED_TO) < 0 ||
            is_known_missing(in_tmp_at(i)->link))
            forget_in_tmp(i);
    }
}

/* Such a file is the command's own, and removing it leaves the same trace as a failed lookup. */
static void forget_created(void)
{
    alignas(struct inotify_event) char events[4096];
    for (ssize_t n; in_tmp && in_tmp->len && (n = read(tmp_events, events, sizeof events)) > 0;)
        for (const char *at = events; at < events + n;) {
            const struct inotify_event *e = (const void *)at;
            for (guint i = in_tmp->len; i-- > 0;)
                if (!e->len || g_str_equal(e->name, strrchr(in_tmp_at(i)->link, '/') + 1))
                    forget_in_tmp(i); /* without a name: the queue has overflowed */
            at += sizeof *e + e->len;
        }
}

/* --- laying ----------------------------------------------------------------------------------- */

/* A time before that of its creation is updated with `relatime`, too. */
static int reset(const char *link)
{
    const struct timespec times[] = {{0}, {.tv_nsec = UTIME_OMIT}};
    return utimensat(AT_FDCWD, link, times, AT_SYMLINK_NOFOLLOW) < 0 ? -errno : 0;
}

/* The root will be read-only, and record no access. So the link is a writable mount. */
static int lay(const char *link)
{
    g_autofree char *dir = g_path_get_dirname(link);
    if (g_mkdir_with_parents(dir, 0755) < 0 || symlink(TRIPWIRE_TARGET, link) < 0)
        return errno == EEXIST ? 0 : -errno;
    int fd = view_open(AT_FDCWD, link);
    int mount = fd < 0 ? fd : mount_fd_copy(fd, MOUNT_WRITABLE | MOUNT_ALONE);
    const int no = mount < 0 ? mount : mount_fd_attach(mount, fd);
    close_fd(&mount);
    close_fd(&fd);
    return no < 0 ? no : reset(link);
}

/* Nothing can lie below a link. */
static void move_to_highest_link(struct wire *w)
{
    for (guint i = 0; i < wires->len; i++)
        if (path_is_within(w->link, wire_at(i)->link))
            w->link[strlen(wire_at(i)->link)] = '\0';
}

int tripwires_lay(struct errmsg *msg)
{
    for (guint i = 0; wires && i < wires->len; i++) {
        move_to_highest_link(wire_at(i));
        const int no = lay(wire_at(i)->link);
        /* Such a name is text, which may_exist could not rule out. */
        if (no < 0 && no != -ENAMETOOLONG)
            return view_error(msg, wire_at(i)->link, no);
    }
    watch_tmp();
    return 0;
}

/* --- checking --------------------------------------------------------------------------------- */

static bool is_watched(const char *path)
{
    g_autofree char *plain = g_canonicalize_filename(path, "/");
    for (guint i = 0; wires && i < wires->len; i++)
        if (g_str_equal(plain, wire_at(i)->link))
            return true;
    for (guint i = 0; in_tmp && i < in_tmp->len; i++)
        if (g_str_equal(plain, in_tmp_at(i)->link))
            return true;
    return false;
}

/* Each step counts, because ".." leads out of a wire only after it has tripped. */
bool tripwires_lie_on(const char *path)
{
    if (!wires && !in_tmp)
        return false;
    g_autofree char *part = g_strdup(path);
    for (char *slash; (slash = strrchr(part, '/')); *slash = '\0')
        if (is_watched(part))
            return true;
    return false;
}

GPtrArray *tripwires_find_tripped(void)
{
    GPtrArray *paths = NULL;
    for (guint i = 0; wires && i < wires->len; i++) {
        struct stat st;
        if (lstat(wire_at(i)->link, &st) == 0 && st.st_atime != 0)
            add_to(&paths, wire_at(i)->path);
    }
    forget_created();
    for (guint i = 0; in_tmp && i < in_tmp->len; i++)
        if (is_known_missing(in_tmp_at(i)->link))
            add_to(&paths, in_tmp_at(i)->path);
    return paths;
}

const GPtrArray *tripwires_unwatched(void)
{
    return unwatched;
}

void tripwires_reset(void)
{
    for (guint i = 0; wires && i < wires->len; i++)
        (void)reset(wire_at(i)->link);
    forget_all_in_tmp(); /* a failed lookup cannot be undone */
}
