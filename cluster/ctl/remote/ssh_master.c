/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/remote/ssh_master.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/fd.h"

/* The idle time after which a master ends by itself, in case the janitor is killed too. */
#define PERSIST "5m"

static const char janitor_script[] =
#include "cluster/ctl/remote/end_masters.sh.h"
    ;

/* A process of its own cleans up, because we may be killed. It waits for the end of a pipe that only we write. */
static struct {
    char *dir; /* of the sockets; NULL: there is no janitor */
    GPid pid;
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

/* A signal from the terminal, or to our process group, must not reach it. */
static void leave_session(void *)
{
    (void)setsid();
}

static void await_janitor(void)
{
    close_fd(&janitor.pipe);
    while (waitpid(janitor.pid, NULL, 0) < 0 && errno == EINTR)
        ;
}

static bool start_janitor(const char *ssh)
{
    g_autofree char *dir = make_directory();
    if (!dir)
        return false;
    const char *argv[] = {"/bin/sh", "-c", janitor_script, "end_masters", dir, ssh, NULL};
    const GSpawnFlags flags = G_SPAWN_DO_NOT_REAP_CHILD | G_SPAWN_CLOEXEC_PIPES |
                              G_SPAWN_STDOUT_TO_DEV_NULL | G_SPAWN_STDERR_TO_DEV_NULL;
    if (!g_spawn_async_with_pipes(NULL, (char **)argv, NULL, flags, leave_session, NULL,
                                  &janitor.pid, &janitor.pipe, NULL, NULL, NULL)) {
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
