/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/confine/raftfs_mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/path_within.h"

#define MOUNTINFO "/proc/self/mountinfo"

int raftfs_mounts_open_table(void)
{
    const int fd = open(MOUNTINFO, O_RDONLY | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

/* The whole text, or NULL; free. Not with libmount: its libraries would slow down each fork of a task. */
static char *read_table(int table)
{
    int copy = lseek(table, 0, SEEK_SET) == 0 ? fcntl(table, F_DUPFD_CLOEXEC, 0) : -1;
    FILE *file = copy < 0 ? NULL : fdopen(copy, "r");
    if (!file) {
        close_fd(&copy);
        return NULL;
    }
    char *text = NULL;
    if (getdelim(&text, &(size_t){0}, '\0', file) < 0 || ferror(file))
        g_clear_pointer(&text, free);
    (void)fclose(file);
    return text;
}

/* Unmounts those that lie within `dir`, or whose device the table `original` lacks. Either may be NULL. */
static void unmount_some(const char *dir, const char *original)
{
    enum { DEVICE = 2, TARGET = 4 }; /* Spaces within fields are escaped. */
    int table = raftfs_mounts_open_table();
    g_autofree char *text = read_table(table);
    close_fd(&table);
    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        if (!strstr(line, " - fuse.raftfs "))
            continue;
        g_auto(GStrv) fields = g_strsplit(line, " ", -1);
        g_autofree char *at = g_strcompress(fields[TARGET]);
        g_autofree char *device = g_strdup_printf(" %s /", fields[DEVICE]);
        if ((dir && path_is_within(at, dir)) || (original && !strstr(original, device)))
            (void)umount2(at, MNT_DETACH | UMOUNT_NOFOLLOW);
    }
}

void raftfs_mounts_leave(const char *dir)
{
    unmount_some(dir, NULL);
}

void raftfs_mounts_follow(int original)
{
    g_autofree char *text = read_table(original);
    unmount_some(NULL, text);
}
