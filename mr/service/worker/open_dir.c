/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/open_dir.h"

#include <fcntl.h>
#include <glib.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "cluster/base/defs.h"
#include "mr/base/remove_tree.h"

#define NOTE "open-dir" /* a symbolic link */
#define NAME ".raftfs-jobs-"

/* The deepest directory of a path that all may pass, as they may all above it; g_free. */
static char *open_part(const char *path)
{
    g_auto(GStrv) names = g_strsplit(path + 1, "/", -1);
    char *part = g_strdup("/");
    for (char **name = names; *name; name++) {
        g_autofree char *next = g_build_filename(part, *name, NULL);
        struct stat st;
        if (stat(next, &st) < 0 || !(st.st_mode & S_IXOTH))
            break;
        g_free(part);
        part = TAKE(next);
    }
    return part;
}

static bool runs_programs(const char *dir)
{
    struct statfs fs;
    return statfs(dir, &fs) == 0 && !(fs.f_flags & ST_NOEXEC);
}

/* What tasks write may be larger than the memory. */
static bool is_on_disk(const char *dir)
{
    struct statfs fs;
    return statfs(dir, &fs) == 0 && fs.f_type != TMPFS_MAGIC;
}

static char *create_in(const char *parent, const char *note)
{
    g_autofree char *dir = g_build_filename(parent, NAME "XXXXXX", NULL);
    if (!runs_programs(parent) || !mkdtemp(dir))
        return NULL;
    if (symlink(dir, note) == 0 && chmod(dir, 0711) == 0)
        return TAKE(dir);
    rmdir(dir);
    unlink(note);
    return NULL;
}

static bool share_file_system(const char *a, const char *b)
{
    struct stat x, y;
    return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev;
}

char *open_dir_create(const char *data)
{
    g_autofree char *real = realpath(data, NULL), *note = g_build_filename(data, NOTE, NULL);
    g_autofree char *above = real ? open_part(real) : NULL;
    if (!real || strcmp(above, real) == 0)
        return NULL;
    const char *const places[] = {"/var/tmp", above, "/tmp"};
    char *dir = NULL;
    for (size_t i = 0; i < ARRAY_LEN(places) && !dir; i++)
        if (share_file_system(places[i], data))
            dir = create_in(places[i], note);
    for (size_t i = 0; i < ARRAY_LEN(places) && !dir; i++)
        if (is_on_disk(places[i]))
            dir = create_in(places[i], note);
    return dir;
}

int open_dir_lock(const char *dir)
{
    const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0)
        (void)flock(fd, LOCK_SH | LOCK_NB);
    return fd;
}

/* After a reboot, another user may have taken that name. */
void open_dir_remove_left(const char *data)
{
    g_autofree char *note = g_build_filename(data, NOTE, NULL);
    g_autofree char *dir = g_file_read_link(note, NULL);
    const char *name = dir ? strrchr(dir, '/') : NULL;
    struct stat st;
    if (name && g_str_has_prefix(name + 1, NAME) && lstat(dir, &st) == 0 && st.st_uid == geteuid())
        remove_tree(dir);
    unlink(note);
}
