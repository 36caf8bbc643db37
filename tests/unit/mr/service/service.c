/* SPDX-License-Identifier: Apache-2.0 */
/* A node's service where it touches the node's own disk. */
#include "mr/service/service_impl.h"
#include "tests/lib/t.h"

#include <pthread.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILES 500

struct swap {
    int seen; /* inotify: something in `dir` was removed */
    const char *dir, *aside, *other;
};

/* What a process that outlived its task may do: once files of `dir` are being removed, the name is
 * that of a link to another directory. */
static void *swap_main(void *arg)
{
    struct swap *s = arg;
    char event[4096];
    (void)T_COUNT(read(s->seen, event, sizeof event));
    if (rename(s->dir, s->aside) == 0)
        T_OK(symlink(s->other, s->dir));
    return NULL;
}

TEST(a_scratch_directory_that_changes_while_it_is_removed_leads_nowhere_else)
{
    const char *tmp = t_tmpdir(), *scratch = t_path(tmp, "scratch"), *other = t_path(tmp, "other");
    struct swap s = {
        .dir = t_path(scratch, "d"), .aside = t_path(scratch, "aside"), .other = other};
    t_shell("mkdir %s && cd %s && seq %d | xargs touch", other, other, FILES);
    for (int i = 0; i < 10; i++) { /* the swap may come too late: then nothing is shown */
        pthread_t thread;
        t_shell("mkdir -p %s && cd %s && seq %d | xargs touch", s.dir, s.dir, FILES);
        s.seen = inotify_init1(IN_CLOEXEC);
        assert_true(inotify_add_watch(s.seen, s.dir, IN_DELETE) >= 0);
        T_OK(pthread_create(&thread, NULL, swap_main, &s));
        remove_tree(scratch);
        T_OK(pthread_join(thread, NULL));
        close(s.seen);
        remove_tree(scratch);
        assert_int_equal(access(scratch, F_OK), -1);
        t_shell("test $(ls %s | wc -l) -eq %d", other, FILES);
    }
}

TEST(directories_of_others_in_a_scratch_directory_stay)
{
    const char *tmp = t_tmpdir(), *scratch = t_path(tmp, "scratch");
    if (geteuid() != 0)
        skip(); /* they could not be removed anyhow */
    t_shell("mkdir -p %s/mine/theirs %s/mine/more && cd %s/mine && touch file more/file "
            "theirs/file && chown -R 1000 %s && chown 1001 theirs",
            scratch, scratch, scratch, scratch);
    remove_tree_in(t_path(scratch, "mine"), "theirs");
    remove_tree(tmp);
    t_shell("cd %s/mine && test -e theirs/file && test $(ls | wc -l) = 1", scratch);
}

TEST(a_directory_is_removed_however_deep_it_is)
{
    const char *scratch = t_path(t_tmpdir(), "scratch");
    T_OK(mkdir(scratch, 0700));
    int fd = open(scratch, O_RDONLY | O_DIRECTORY);
    for (int i = 0; i < 3000; i++) {
        T_OK(mkdirat(fd, "d", 0700));
        T_OK(mkdirat(fd, "e", 0500));
        int next = openat(fd, "d", O_RDONLY | O_DIRECTORY);
        close(fd);
        fd = next;
    }
    close(fd);
    remove_tree(scratch);
    assert_int_equal(access(scratch, F_OK), -1);
}

T_MAIN(T(a_scratch_directory_that_changes_while_it_is_removed_leads_nowhere_else),
       T(directories_of_others_in_a_scratch_directory_stay),
       T(a_directory_is_removed_however_deep_it_is))
