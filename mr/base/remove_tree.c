/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Removes what tasks have left on the node's disk: by descriptors, never through a link or into
 * another file system, with bounded memory however deep it is.
 */
#include "mr/base/remove_tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DEPTH_MAX  64     /* each level takes a descriptor */
#define ROUNDS_MAX 100000 /* an end, should somebody go on making directories */

/* The highest directory that belongs to an owner. Directories that lie too deep below it are moved
 * here, for the next round. */
struct top {
    int fd;
    bool moved;
};

/* Without root's rights only a writable directory can be moved, for its ".." changes. */
static void move_up(int at, const char *name, struct top *top)
{
    char to[24];
    g_snprintf(to, sizeof to, ".%08x%08x", g_random_int(), g_random_int());
    int rc = renameat(at, name, top->fd, to);
    if (rc < 0 && errno == EACCES && fchmodat(at, name, 0700, AT_SYMLINK_NOFOLLOW) == 0)
        rc = renameat(at, name, top->fd, to);
    top->moved |= rc == 0;
}

/* If its owner has taken all rights from a directory, a process without root's rights must give
 * them back first. */
static int open_dir(int at, const char *name)
{
    const int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    int fd = openat(at, name, flags);
    if (fd < 0 && errno == EACCES && fchmodat(at, name, 0700, AT_SYMLINK_NOFOLLOW) == 0)
        fd = openat(at, name, flags);
    return fd;
}

/* Below a user's directory it enters only directories of the same user: others that the user moved
 * there may hold files that the user could not remove. */
static void remove_at(int at, const char *name, dev_t dev, uid_t owner, unsigned depth,
                      struct top *top)
{
    struct stat st;
    struct dirent *e;
    if (unlinkat(at, name, 0) == 0 || errno != EISDIR)
        return;
    if (!depth) {
        move_up(at, name, top);
        return;
    }
    int fd = open_dir(at, name);
    if (fd < 0)
        return;
    bool ours = fstat(fd, &st) == 0 && st.st_dev == dev && (owner == 0 || st.st_uid == owner);
    DIR *d = ours ? fdopendir(fd) : NULL;
    if (!d) {
        close(fd);
        return;
    }
    if (geteuid() != 0)
        (void)fchmod(fd, 0700);
    struct top own = {.fd = fd, .moved = true};
    if (!top || st.st_uid != owner) {
        top = &own;
        depth = DEPTH_MAX;
    }
    for (unsigned i = 0; i < ROUNDS_MAX && own.moved; i++) {
        own.moved = false;
        rewinddir(d);
        while ((e = readdir(d)))
            if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
                remove_at(fd, e->d_name, dev, st.st_uid, depth - 1, top);
    }
    closedir(d);
    unlinkat(at, name, AT_REMOVEDIR);
}

void remove_tree(const char *path)
{
    struct stat st;
    if (lstat(path, &st) == 0)
        remove_at(AT_FDCWD, path, st.st_dev, st.st_uid, DEPTH_MAX, NULL);
}

void remove_tree_in(const char *dir, const char *name)
{
    g_autofree char *path = g_build_filename(dir, name, NULL);
    struct stat st;
    if (lstat(dir, &st) == 0)
        remove_at(AT_FDCWD, path, st.st_dev, st.st_uid, DEPTH_MAX, NULL);
}
