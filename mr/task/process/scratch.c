/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/scratch.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <grp.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/fd.h"

int scratch_open(struct errmsg *msg)
{
    int fd = open(".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) {
        char name[] = "run-XXXXXX";
        fd = mkostemp(name, O_CLOEXEC);
        if (fd >= 0)
            unlink(name);
    }
    if (fd < 0)
        return errmsg_set(msg, err_from_errno(errno), "scratch file: %s", strerror(errno));
    return fd;
}

/* Finds the first directory on the way that the user may not pass. Returns the length of its path;
 * 0: there is none. */
static size_t find_closed(const char *dir, const struct sandbox *user)
{
    size_t n = 0;
    (void)!setgroups(user->n_groups, user->groups); /* the sandbox sets them again */
    (void)setfsgid(user->gid);
    (void)setfsuid(user->uid); /* without the rights of root */
    for (const char *p = dir; !n && (p = strchr(p + 1, '/'));) {
        char *at = g_strdup_printf("%.*s/.", (int)(p - dir), dir);
        struct stat st;
        if (stat(at, &st) < 0)
            n = (size_t)(p - dir);
        g_free(at);
    }
    (void)setfsuid(0);
    (void)setfsgid(getegid());
    return n;
}

/* Unmounts the raftfs mounts that lie below the directory `below`, or whose device the mountinfo text
 * `original` lacks. Either may be NULL. */
static void leave_raftfs(const char *below, const char *original)
{
    char *text = NULL;
    if (!g_file_get_contents("/proc/self/mountinfo", &text, NULL, NULL))
        return;
    char **lines = g_strsplit(text, "\n", -1);
    for (char **l = lines; *l; l++) {
        char *type = strstr(*l, " - ");
        if (!type || !g_str_has_prefix(type, " - fuse.raftfs "))
            continue;
        *type = '\0';
        char **fields = g_strsplit(*l, " ", -1), *at = g_strcompress(fields[4]);
        g_autofree char *device = g_strdup_printf(" %s /", fields[2]);
        if ((below && g_str_has_prefix(at, below)) || (original && !strstr(original, device)))
            (void)umount2(at, MNT_DETACH | UMOUNT_NOFOLLOW);
        g_free(at);
        g_strfreev(fields);
    }
    g_strfreev(lines);
    g_free(text);
}

void scratch_follow_unmounts(int original)
{
    g_autoptr(GString) text = g_string_new(NULL);
    char buf[4096];
    ssize_t k;
    while ((k = pread(original, buf, sizeof buf, (off_t)text->len)) > 0)
        g_string_append_len(text, buf, k);
    if (k == 0)
        leave_raftfs(NULL, text->str);
}

int scratch_open_way(const char *dir, const struct sandbox *user)
{
    size_t closed = find_closed(dir, user);
    int original = closed ? open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC) : -1;
    if (original < 0 || unshare(CLONE_NEWNS) < 0) {
        close_fd(&original);
        return -1;
    }
    int fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC); /* opened before its path is covered */
    char *cover = g_strndup(dir, closed + 1), *from = g_strdup_printf("/proc/self/fd/%d", fd);
    umask(066); /* the sandbox sets its own */
    /* An unmount outside also takes effect here. What we mount or unmount takes effect only
     * here. */
    bool own = mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0;
    if (own) /* Mounts under the cover could not be unmounted later. */
        leave_raftfs(cover, NULL);
    if (fd >= 0 && own &&
        mount("raftfs-task", cover, "tmpfs", MS_NOSUID | MS_NODEV, "mode=711,size=64k") == 0 &&
        (g_mkdir_with_parents(dir, 0711) < 0 || mount(from, dir, NULL, MS_BIND, NULL) < 0))
        (void)umount2(cover, MNT_DETACH);
    if (fd >= 0)
        close(fd);
    g_free(cover);
    g_free(from);
    return original;
}
