/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/tree_stamp.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include "cluster/base/fd.h"

#define DEPTH_MAX 64 /* each level holds a descriptor */

static uint64_t stamp_at(int parent, const char *name, unsigned depth)
{
    struct stat st;
    if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return 0;
    uint64_t stamp = (uint64_t)st.st_ctim.tv_sec * 1000000000 + (uint64_t)st.st_ctim.tv_nsec +
                     (uint64_t)st.st_size;
    if (!S_ISDIR(st.st_mode) || depth == DEPTH_MAX)
        return stamp;
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir) {
        close_fd(&fd);
        return stamp;
    }
    for (const struct dirent *e; (e = readdir(dir));)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
            stamp += stamp_at(fd, e->d_name, depth + 1);
    closedir(dir);
    return stamp;
}

uint64_t tree_stamp(const char *path)
{
    return stamp_at(AT_FDCWD, path, 0);
}
