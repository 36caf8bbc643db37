/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/fuzz/fuzz.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "tests/lib/network.h"

/* What libFuzzer calls. */
int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static const char *seeds; /* directory */
static unsigned n_seeds;
static char *dir;

void fuzz_write(const char *path, struct bytes content)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    ASSERT(fd >= 0 && write(fd, content.p, content.n) == (ssize_t)content.n && close(fd) == 0);
}

void fuzz_seed(struct bytes in)
{
    char *path = g_strdup_printf("%s/%04u", seeds, n_seeds++);

    fuzz_write(path, in);
    g_free(path);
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

/* `TARGET --seeds DIR` writes them there, and that is all. */
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    network_isolate();
    if (*argc == 3 && strcmp((*argv)[1], "--seeds") == 0) {
        seeds = (*argv)[2];
        fuzz_seeds();
        exit(0);
    }
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    fuzz_one(bytes_of(p, n));
    return 0;
}
