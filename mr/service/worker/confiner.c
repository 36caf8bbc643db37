/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/confiner.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/service/worker/ask.h"
#include "mr/service/worker/open_dir.h"

void confiner_add_arguments(GPtrArray *argv, const struct shown_paths *paths, int network,
                            uint64_t shm_bytes)
{
    g_ptr_array_add(argv, g_strdup("--confine"));
    g_ptr_array_add(argv, g_strdup_printf("--network=%d", network));
    g_ptr_array_add(argv, g_strdup_printf("--shm-bytes=%" PRIu64, shm_bytes));
    shown_paths_add_arguments(paths, argv);
}

/* --- trying ----------------------------------------------------------------------------------- */

static int try_mounts(struct fork_server *server, struct errmsg *msg)
{
    struct question q CLEANUP(ask_finish);
    ask_init(&q, TASK_ASK_MOUNTS);
    const int rc = ask(&q, server);
    *msg = q.text;
    return rc;
}

static int try_in_dir(const struct mr_service *s, struct fork_server *server, const char *dir,
                      const struct job_network *network, struct errmsg *msg)
{
    struct question q CLEANUP(ask_finish);
    struct shown_paths paths;
    ask_init(&q, TASK_ASK_CONFINE);
    q.fd = network ? job_network_fd(network) : -1;
    g_ptr_array_add(q.argv, g_strconcat("--directory=", dir, NULL));
    shown_paths_init(&paths, &s->o, &(struct job_access){0}, s->own_uid);
    confiner_add_arguments(q.argv, &paths, network ? ASK_FD : 0, MIB(1));
    shown_paths_finish(&paths);
    const int rc = ask(&q, server);
    *msg = q.text;
    return rc;
}

/* -ERR_DENIED: the system refuses mounts, or a new /proc. */
static int try_confining(const struct mr_service *s, struct fork_server *server,
                         bool needs_own_network, struct errmsg *msg)
{
    struct job_network *network = NULL;
    g_autofree char *data = realpath(s->o.data, NULL);
    g_autofree char *dir = g_build_filename(data ? data : s->o.data, "tmp", ".trial-XXXXXX", NULL);
    if (!mkdtemp(dir))
        return errmsg_set(msg, -ERR_IO, "%s: %s", dir, strerror(errno));
    g_autofree char *tmp = g_build_filename(dir, TASK_TMP_DIR, NULL);
    int rc = mkdir(tmp, 0700) < 0 ? errmsg_set(msg, -ERR_IO, "%s: %s", tmp, strerror(errno)) : 0;
    if (rc == 0 && s->own_uid == 0)
        rc = try_mounts(server, msg);
    if (rc == 0 && needs_own_network)
        rc = job_network_create(server, &network, msg);
    if (rc == 0)
        rc = try_in_dir(s, server, dir, network, msg);
    job_network_unref(network);
    remove_tree(dir);
    return rc;
}

int confiner_try_again(struct mr_service *s, struct fork_server *server, bool needs_own_network,
                       struct errmsg *msg)
{
    struct errmsg cause;
    const int rc = try_confining(s, server, needs_own_network, &cause);
    if (rc == 0 && needs_own_network)
        s->confiner->state = MR_CONFINES;
    if (rc == 0)
        return 0;
    const char *remedy = s->own_uid == 0     ? "allow raftfsd to make namespaces and mounts"
                         : rc == -ERR_DENIED ? "add ProtectKernelTunables=no to the node's unit"
                                             : "allow the node's user to make user namespaces";
    return errmsg_set(msg, rc,
                      "node %u cannot confine commands (%.300s); an administrator can %s, or let "
                      "commands use the whole node: raftfsctl set job-access all",
                      s->o.node, cause.text, remedy);
}

/* --- life ------------------------------------------------------------------------------------- */

/* A hardened unit refuses mounts too, but leaves the node among the machine's processes. Linux gives their
 * namespace a fixed inode (PROC_PID_INIT_INO). */
static bool is_in_container(void)
{
    const ino_t of_machine = 0xEFFFFFFC;
    struct stat st;
    return stat("/proc/self/ns/pid", &st) == 0 && st.st_ino != of_machine;
}

static enum mr_confinement find_state(const struct mr_service *s, struct errmsg *cause)
{
    if (s->o.private_store && s->own_uid != 0) /* It runs only its user's jobs. */
        return MR_CONFINES;
    struct fork_server *server = fork_server_create();
    fork_server_launch(server, s->o.task_path);
    const int rc = try_confining(s, server, true, cause);
    fork_server_destroy(server);
    if (rc == 0)
        return MR_CONFINES;
    return rc == -ERR_DENIED && s->own_uid == 0 && is_in_container() ? MR_IN_CONTAINER
                                                                     : MR_CANNOT_CONFINE;
}

struct confiner *confiner_create(struct mr_service *s)
{
    struct confiner *c = g_new0(struct confiner, 1);
    c->networks = job_networks_create();
    c->mounts = cluster_mounts_create(s->o.cluster);
    c->state = find_state(s, &c->cause);
    open_dir_remove_left(s->o.data);
    if (c->state == MR_IN_CONTAINER) {
        c->open_dir = open_dir_create(s->o.data);
        service_log(s, LOG_INFO, "commands are not confined reason=\"%s\"", c->cause.text);
    } else if (c->state == MR_CANNOT_CONFINE) {
        service_log(s, LOG_WARN, "commands cannot be confined reason=\"%s\"", c->cause.text);
    }
    c->open_dir_lock = c->open_dir ? open_dir_lock(c->open_dir) : -1;
    return c;
}

void confiner_destroy(struct confiner *c)
{
    if (c->open_dir)
        remove_tree(c->open_dir);
    close_fd(&c->open_dir_lock);
    g_free(c->open_dir);
    job_networks_destroy(c->networks);
    cluster_mounts_destroy(c->mounts);
    g_free(c);
}

enum mr_confinement mr_service_confinement(const struct mr_service *s, const char **ret_cause)
{
    *ret_cause = s->confiner->cause.text;
    return s->confiner->state;
}
