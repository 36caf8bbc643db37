/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fresh - changes files through one mount, and looks at once through another
 *
 *   fresh A B [ROUNDS [PLAYERS]]     A and B: one directory of a cluster, over two mounts
 *
 * Each player works in a new directory there, which it removes if all was right. Exit status 1:
 * something old was seen; one line tells what. RAFTFS_SEED=n draws the same changes again.
 * RAFTFS_REPLAY is the command that this line names; without it, this program's.
 */
#include "tests/fresh/fresh.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include "tests/lib/draw.h"

static struct fresh the; /* large */

void wrong(const struct fresh *f, const char *where, const char *seen, const char *expected)
{
    const char *begin = "", *rest = where;

    for (unsigned i = 0; i < 2; i++)
        if (f->tops[i] && g_str_has_prefix(where, f->tops[i])) {
            begin = f->paths[i];
            rest = where + strlen(f->tops[i]);
        }
    printf("round %u, %s: seen %s at %s%s: %s, not %s; replay: %s\n", f->round, change_name(f),
           f->way, begin, rest, seen, expected, f->replay);
    exit(1);
}

static void play(struct fresh *f)
{
    f->changer = (unsigned)rng_below(&f->rng, 2);
    f->kept = -1;
    f->times_kept = false;
    change_draw(f);
    struct looker *l = look_begin(f);
    change_make(f);
    look_again(f, l);
    look_end(l);
    if (f->kept >= 0 && close(f->kept) < 0)
        wrong(f, "the file that was written", strerror(errno), "success");
}

/* A new directory, seen through both mounts. */
static void begin(struct fresh *f, const char *a, const char *b)
{
    f->paths[0] = g_strdup_printf("%s/fresh.XXXXXX", a);
    umask(0);
    if (!mkdtemp(f->paths[0])) {
        fprintf(stderr, "fresh: %s: %s\n", f->paths[0], strerror(errno));
        exit(2);
    }
    f->paths[1] = g_strdup_printf("%s%s", b, strrchr(f->paths[0], '/'));
    f->way = "by path";
    for (unsigned i = 0; i < 2; i++) {
        int fd = open(f->paths[i], O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (fd < 0)
            wrong(f, f->paths[i], strerror(errno), "a directory");
        f->tops[i] = g_strdup_printf("/proc/self/fd/%d/.", fd);
    }
    f->things[0].st = (struct stat){
        .st_mode = S_IFDIR | 0700, .st_nlink = 2, .st_uid = geteuid(), .st_gid = getegid()};
    look_learn(f, (struct place){&f->things[0], 0});
}

static void end(struct fresh *f)
{
    change_clear(f);
    if (chdir("/") < 0 || rmdir(f->paths[!f->changer]) < 0)
        wrong(f, f->paths[!f->changer], strerror(errno), "an empty directory");
}

static void play_all(struct fresh *f, uint64_t seed, const char *a, const char *b, unsigned rounds)
{
    const char *command = getenv("RAFTFS_REPLAY");
    g_autofree char *own = g_strdup_printf("fresh %s %s %u", a, b, rounds);

    f->replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " %s", seed, command ? command : own);
    rng_seed(&f->rng, seed);
    begin(f, a, b);
    for (f->round = 1; f->round <= rounds; f->round++)
        play(f);
    end(f);
}

int main(int argc, char **argv)
{
    const char *given = getenv("RAFTFS_SEED");
    uint64_t seed = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(40);
    unsigned rounds = argc > 3 ? (unsigned)atoi(argv[3]) : 1000;
    unsigned players = argc > 4 ? (unsigned)atoi(argv[4]) : 1;
    int status, failed = 0;

    if (argc < 3 || argc > 5 || rounds == 0 || players == 0) {
        fprintf(stderr, "usage: fresh A B [ROUNDS [PLAYERS]]\n");
        return 2;
    }
    g_autofree char *a = g_canonicalize_filename(argv[1], NULL);
    g_autofree char *b = g_canonicalize_filename(argv[2], NULL);
    for (unsigned i = 0; i < players; i++) {
        pid_t pid = fork();
        ASSERT(pid >= 0);
        if (pid == 0) {
            play_all(&the, seed + i, a, b, rounds);
            return 0;
        }
    }
    while (wait(&status) > 0)
        failed |= status != 0;
    return failed;
}
