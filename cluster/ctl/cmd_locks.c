/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl locks: as a mount of this machine tells it. Only mounts know what a file is. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/ctl/commands.h"
#include "cluster/ctl/mounts.h"

#define LIST      "/.raftfs/locks"
#define RECALL_MS 1000

/* The list of the mount that `file` lies in; or with NULL that of the only one. NULL: the error was
 * printed. */
static char *find_list(const struct stat *file, const char *path)
{
    bool several;
    g_autofree char *root = mounts_find(file, &several);
    if (root)
        return g_strconcat(root, LIST, NULL);
    if (file)
        (void)ctl_error("locks: %s is not in a raftfs mount that can list its locks", path);
    else
        (void)ctl_error("locks: %s",
                        several ? "there are several mounts: name a file or directory of one"
                                : "no raftfs is mounted here");
    return NULL;
}

/* A mount that gives out a file's locks by itself writes them down for one that asks for a lock. If it
 * hangs, so does that question, until its session ends. So a child asks, and is not waited for longer
 * than RECALL_MS. Whenever this fails, the list says which mount that is. */
static void call_in(const char *path)
{
    int done[2];
    if (pipe2(done, O_CLOEXEC) < 0)
        return;
    pid_t child = fork();
    if (child == 0) {
        struct flock all = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
        (void)close(STDOUT_FILENO); /* the reader of our output must not wait for it either */
        (void)close(STDERR_FILENO);
        int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
        _exit(fd < 0 || fcntl(fd, F_GETLK, &all) < 0);
    }
    (void)close(done[1]);
    if (child > 0 && poll(&(struct pollfd){.fd = done[0]}, 1, RECALL_MS) == 0)
        (void)kill(child, SIGKILL);
    (void)close(done[0]);
}

/* Each line begins with the number of the file. */
static int print_list(const char *list, const struct stat *file)
{
    g_autofree char *line = NULL;
    size_t size = 0;
    bool first = true;
    FILE *f = fopen(list, "re");
    if (!f)
        return ctl_error("locks: %s: %s", list, strerror(errno));
    while (getline(&line, &size, f) > 0) {
        if (first || !file || !g_ascii_isdigit(line[0]) || strtoull(line, NULL, 10) == file->st_ino)
            (void)fputs(line, stdout);
        first = false;
    }
    int err = ferror(f) ? ctl_error("locks: %s: %s", list, strerror(errno)) : CTL_OK;
    (void)fclose(f);
    return err;
}

/* Others find only their own files in the list. */
static bool may_see(const char *list, const struct stat *file)
{
    struct stat owner;
    return geteuid() == 0 || geteuid() == file->st_uid ||
           (stat(list, &owner) == 0 && owner.st_uid == geteuid());
}

static int run_locks(struct ctl *ctl, char **args)
{
    struct stat file;
    const char *path = args[0];
    if (path && stat(path, &file) < 0)
        return ctl_error("locks: %s: %s", path, strerror(errno));
    g_autofree char *list = find_list(path ? &file : NULL, path);
    if (!list)
        return CTL_FAILED;
    g_autofree char *below = g_strconcat(path ? path : "", LIST, NULL);
    if (!path || access(below, F_OK) == 0) /* the root of a mount */
        return print_list(list, NULL);
    if (!may_see(list, &file))
        return ctl_error("locks: %s is not yours: run this as root to see its locks", path);
    if (S_ISREG(file.st_mode))
        call_in(path);
    return print_list(list, &file);
}

const struct ctl_command cmd_locks = {
    "locks",
    "show who holds and who waits for locks",
    "Shows the locks of PATH, or of all files in this machine's mount. -c is not needed.",
    .verbs = CTL_VERBS({NULL, "[PATH]", 0, 1, run_locks}),
};
