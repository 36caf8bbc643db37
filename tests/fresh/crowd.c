/* SPDX-License-Identifier: Apache-2.0 */
/*
 * crowd - two mounts create, rename, link and remove the same few names of one directory
 *
 *   crowd A B [ROUNDS]     A and B: one directory of a cluster, over two mounts
 *
 * Two processes on each mount, so its own operations meet as well. No rename replaces anything, so
 * each operation that succeeded makes one name more, one less, or moves one: the names that are
 * left are as many as that comes to. They stay, so that the caller can compare them. RAFTFS_SEED=n
 * draws the same operations again, which will meet in another way.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/rng.h"
#include "tests/lib/draw.h"

#define PLAYERS 4
#define NAMES   6

enum what { CREATE, LINK, RENAME, REMOVE, WHATS };

static struct {
    int64_t names; /* made and not removed */
    uint64_t done[WHATS];
} *all; /* of all processes */

static int act(enum what what, const char *from, const char *to)
{
    int fd;

    switch (what) {
    case CREATE:
        fd = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        return fd < 0 ? -1 : close(fd);
    case LINK:
        return link(from, to);
    case RENAME:
        return renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);
    default:
        return unlink(from);
    }
}

static NORETURN void play(const char *dir, uint64_t seed, unsigned rounds)
{
    static const int names[] = {[CREATE] = 1, [LINK] = 1, [RENAME] = 0, [REMOVE] = -1};
    struct rng rng;
    char from[8], to[8];

    rng_seed(&rng, seed);
    if (chdir(dir) < 0) {
        fprintf(stderr, "crowd: %s: %s\n", dir, strerror(errno));
        exit(2);
    }
    for (unsigned i = 0; i < rounds; i++) {
        enum what what = (enum what)rng_below(&rng, WHATS);
        (void)snprintf(from, sizeof(from), "n%u", (unsigned)rng_below(&rng, NAMES));
        (void)snprintf(to, sizeof(to), "n%u", (unsigned)rng_below(&rng, NAMES));
        if (act(what, from, to) == 0) {
            __atomic_add_fetch(&all->names, names[what], __ATOMIC_RELAXED);
            __atomic_add_fetch(&all->done[what], 1, __ATOMIC_RELAXED);
        } else if (errno != ENOENT && errno != EEXIST) {
            printf("%s/%s, operation %d: %s\n", dir, to, (int)what, strerror(errno));
            exit(1);
        }
    }
    exit(0);
}

static int64_t count(const char *dir)
{
    DIR *list = opendir(dir);
    int64_t n = 0;

    while (list && readdir(list))
        n++;
    if (list)
        closedir(list);
    return n - 2;
}

int main(int argc, char **argv)
{
    const char *given = getenv("RAFTFS_SEED");
    uint64_t seed = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(40);
    unsigned rounds = argc > 3 ? (unsigned)atoi(argv[3]) : 500;
    int status, failed = 0;

    if (argc < 3 || argc > 4 || rounds == 0) {
        fprintf(stderr, "usage: crowd A B [ROUNDS]\n");
        return 2;
    }
    all = mmap(NULL, sizeof(*all), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(all != MAP_FAILED);
    for (unsigned i = 0; i < PLAYERS; i++) {
        pid_t pid = fork();
        ASSERT(pid >= 0);
        if (pid == 0)
            play(argv[1 + i % 2], seed + i, rounds);
    }
    while (wait(&status) > 0)
        failed |= status != 0;
    for (unsigned i = 0; i < 2; i++) {
        int64_t left = count(argv[1 + i]);
        failed |= left != all->names;
        printf("%s: %" G_GINT64_FORMAT " names, and should have %" G_GINT64_FORMAT "\n",
               argv[1 + i], left, all->names);
    }
    for (unsigned i = 0; i < WHATS; i++) /* else it showed nothing */
        failed |= all->done[i] == 0;
    if (failed)
        printf("replay: RAFTFS_SEED=%" G_GUINT64_FORMAT " %s %s %s %u\n", seed, argv[0], argv[1],
               argv[2], rounds);
    return failed;
}
