/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/remote/ssh_master.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "cluster/base/spawn.h"

/* The idle time after which a master ends by itself, in case the janitor is killed too. */
#define PERSIST "5m"

static const char janitor_script[] =
#include "cluster/ctl/remote/end_masters.sh.h"
    ;

/* A process of its own cleans up, because we may be killed. It waits for the end of a pipe that only we write. */
static struct {
    char *dir; /* of the sockets; NULL: there is no janitor */
    pid_t pid;
    int pipe;
    unsigned n_sockets;
} janitor;

/* Not $TMPDIR: the path of a socket has at most 107 bytes, ssh expands some characters in it, and it may be on the
 * very mount that a command restarts. The mode is 700. */
static char *make_directory(void)
{
    static const char *const templates[] = {"/run/raftfs-ssh.XXXXXX", "/tmp/raftfs-ssh.XXXXXX"};
    for (size_t i = 0; i < ARRAY_LEN(templates); i++) {
        g_autofree char *path = g_strdup(templates[i]);
        if (mkdtemp(path))
            return TAKE(path);
    }
    return NULL;
}

static void await_janitor(void)
{
    close_fd(&janitor.pipe);
    (void)spawn_wait(janitor.pid);
}

static bool start_janitor(const char *ssh)
{
    g_autofree char *dir = make_directory();
    if (!dir)
        return false;
    const char *argv[] = {"/bin/sh", "-c", janitor_script, "end_masters", dir, ssh, NULL};
    int ends[2] = {-1, -1};
    (void)!pipe2(ends, O_CLOEXEC); /* without it, the start fails */
    const int fds[] = {ends[0], SPAWN_DEV_NULL, SPAWN_DEV_NULL};
    janitor.pid = spawn_start(&(struct spawn){argv[0], argv, .fds = fds, .n_fds = ARRAY_LEN(fds),
                                              .closes_other_fds = true, .has_own_session = true,
                                              .signals = SPAWN_SIGNALS_UNBLOCKED});
    janitor.pipe = ends[1];
    close_fd(&ends[0]);
    if (janitor.pid < 0) {
        close_fd(&janitor.pipe);
        (void)rmdir(dir);
        return false;
    }
    janitor.dir = TAKE(dir);
    (void)atexit(await_janitor);
    return true;
}

void ssh_master_add_options(const char *ssh, GStrvBuilder *options)
{
    if (!janitor.dir && !start_janitor(ssh))
        return;
    g_autofree char *path =
        g_strdup_printf("-oControlPath=%s/%u", janitor.dir, ++janitor.n_sockets);
    g_strv_builder_add_many(options, path, "-oControlMaster=auto", "-oControlPersist=" PERSIST,
                            NULL);
}
