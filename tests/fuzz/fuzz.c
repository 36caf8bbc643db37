/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/fuzz/fuzz.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static char *dir;

void fuzz_write(const char *path, struct bytes content)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    ASSERT(fd >= 0 && write(fd, content.p, content.n) == (ssize_t)content.n && close(fd) == 0);
}

static void remove_dir(void)
{
    (void)rmdir(dir);
}

const char *fuzz_dir(void)
{
    if (!dir) {
        dir = g_strdup_printf("%s/raftfs-fuzz-XXXXXX",
                              access("/dev/shm", W_OK) == 0 ? "/dev/shm" : g_get_tmp_dir());
        ASSERT(mkdtemp(dir));
        (void)atexit(remove_dir);
    }
    return dir;
}
