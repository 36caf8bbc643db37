/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/confine/confine.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/net_counters.h"
#include "mr/base/remove_tree.h"
#include "mr/task/confine/keyrings.h"
#include "mr/task/confine/namespaces.h"
#include "mr/task/confine/raftfs_mounts.h"
#include "mr/task/confine/root.h"
#include "mr/task/confine/tripwires.h"
#include "mr/task/process/reaper.h"
#include "mr/task/taskio.h"

#define SHM             "/dev/shm"
#define SHM_INODE_BYTES KIB(4) /* what a file counts as, at least */

/* What holds for this process. */
static struct {
    bool is_confined, lacks_network;
    dev_t shm; /* `job-access` may put the node's in its place */
} self;

const char *confine_network_hint(void)
{
    if (!self.lacks_network)
        return "";
    int snmp = open("/proc/net/snmp", O_RDONLY | O_CLOEXEC);
    int snmp6 = open("/proc/net/snmp6", O_RDONLY | O_CLOEXEC);
    const bool has_tried = net_counters_show_attempt(snmp, snmp6);
    close_fd(&snmp);
    close_fd(&snmp6);
    return has_tried ? " (it had no network)" : "";
}

static void empty_dir(const char *path)
{
    g_autoptr(GDir) dir = g_dir_open(path, 0, NULL);
    for (const char *name; dir && (name = g_dir_read_name(dir));)
        remove_tree_in(path, name);
}

/* Under its name in the task's directory, /tmp has none of the mounts that lie in it. Those in /dev/shm
 * are of other file systems. */
void confine_empty_temporary(void)
{
    struct stat st;
    if (!self.is_confined)
        return;
    if (lstat(TASK_TMP_DIR, &st) == 0 && S_ISDIR(st.st_mode))
        empty_dir(TASK_TMP_DIR);
    if (lstat(SHM, &st) == 0 && st.st_dev == self.shm)
        empty_dir(SHM);
}

/* --- the view --------------------------------------------------------------------------------- */

static int add_dir(GPtrArray *view, const char *source, const char *path, struct errmsg *msg)
{
    int dir = view_open(AT_FDCWD, source);
    const int mount = dir < 0 ? dir : mount_fd_copy(dir, MOUNT_WRITABLE | MOUNT_ALONE);
    close_fd(&dir);
    return view_add_own(view, path, mount, msg);
}

static int add_task_dirs(GPtrArray *view, const char *dir, struct errmsg *msg)
{
    g_autofree char *tmp = g_build_filename(dir, TASK_TMP_DIR, NULL);
    int rc = add_dir(view, dir, dir, msg);
    if (rc == 0)
        rc = add_dir(view, tmp, "/tmp", msg);
    return rc < 0 ? rc : add_dir(view, tmp, "/var/tmp", msg);
}

static int add_dev(GPtrArray *view, uint64_t shm_bytes, struct errmsg *msg)
{
    view_add_link(view, "/dev/fd", "/proc/self/fd");
    view_add_link(view, "/dev/stdin", "/proc/self/fd/0");
    view_add_link(view, "/dev/stdout", "/proc/self/fd/1");
    view_add_link(view, "/dev/stderr", "/proc/self/fd/2");
    view_add_link(view, "/dev/ptmx", "pts/ptmx");
    g_autofree char *options = g_strdup_printf("mode=1777,size=%" PRIu64 ",nr_inodes=%" PRIu64,
                                               shm_bytes, shm_bytes / SHM_INODE_BYTES);
    struct stat st;
    const int shm = mount_fd_create("tmpfs", options, MOUNT_WRITABLE);
    if (shm >= 0 && fstat(shm, &st) == 0)
        self.shm = st.st_dev;
    const int rc = view_add_own(view, SHM, shm, msg);
    if (rc < 0)
        return rc;
    const int pts = mount_fd_create("devpts", "ptmxmode=666", MOUNT_WRITABLE | MOUNT_DEVICES);
    return view_add_own(view, "/dev/pts", pts, msg);
}

static int add_node_paths(GPtrArray *view, const struct confinement *c, struct errmsg *msg)
{
    int rc = 0;
    for (char **p = c->read_only; rc == 0 && p && *p; p++)
        rc = view_add_path(view, *p, false, msg);
    for (char **p = c->writable; rc == 0 && p && *p; p++)
        rc = view_add_path(view, *p, true, msg);
    for (char **p = c->covered; rc == 0 && p && *p; p++)
        rc = view_add_cover(view, *p, msg);
    return rc;
}

static int build_root(const struct confinement *c, const char *dir, const struct sandbox *user,
                      struct errmsg *msg)
{
    g_autoptr(GPtrArray) view = view_create();
    int rc = add_task_dirs(view, dir, msg);
    if (rc == 0)
        rc = add_dev(view, (uint64_t)c->shm_bytes, msg);
    sandbox_act_as_user(user);
    if (rc == 0)
        rc = add_node_paths(view, c, msg);
    if (rc == 0)
        rc = view_settle(view, msg);
    if (rc == 0) {
        tripwires_choose(view, c->tripwires, c->tripwires_above);
        rc = root_replace(msg);
    }
    if (rc == 0)
        rc = root_attach(view, user, msg);
    if (rc == 0 && c->network)
        rc = root_add_host_name(msg);
    if (rc == 0)
        rc = tripwires_lay(msg);
    if (rc == 0)
        rc = root_seal(msg);
    sandbox_act_as_node(user);
    return rc;
}

/* --- starting --------------------------------------------------------------------------------- */

/* Else $$ would be the same in all tasks, and scripts name files in shared directories by it. The numbers
 * that successive reapers have on the node, multiplied by the golden ratio, lie far apart. */
static void spread_process_numbers(const char *reaper)
{
    g_autofree char *max = NULL;
    if (!reaper || !g_file_get_contents("/proc/sys/kernel/pid_max", &max, NULL, NULL))
        return;
    const uint32_t fraction = (uint32_t)strtoul(reaper, NULL, 10) * UINT32_C(2654435769);
    g_autofree char *last =
        g_strdup_printf("%" PRIu64, (uint64_t)fraction * strtoul(max, NULL, 10) >> 32);
    int fd = open("/proc/sys/kernel/ns_last_pid", O_WRONLY | O_CLOEXEC);
    if (fd >= 0)
        (void)!fd_write_all(fd, bytes_str(last));
    close_fd(&fd);
}

static int join_network(const struct confinement *c, struct errmsg *msg)
{
    if (!c->network) {
        const int no = geteuid() == 0 ? 0 : namespaces_own_user();
        return no < 0 ? view_error(msg, "a user namespace", no) : 0;
    }
    const int no = namespaces_join_network(c->network);
    close(c->network);
    return no < 0 ? view_error(msg, "the job's network namespace", no) : 0;
}

static int start_confined(const struct confinement *c, const char *dir, const char *cgroup,
                          const struct sandbox *user, struct errmsg *msg)
{
    int rc = join_network(c, msg);
    if (rc < 0)
        return rc;
    int no = getpid() == 1 ? 0 : reaper_start(NULL, REAPER_NAMESPACES, -1);
    if (no < 0)
        return view_error(msg, "a PID namespace", no);
    /* This is process 1 now. */
    g_autofree char *reaper = g_file_read_link("/proc/self", NULL);
    const int group = cgroup ? open(cgroup, O_PATH | O_CLOEXEC) : -1;
    const int original = raftfs_mounts_open_table();
    no = original < 0 ? original : namespaces_own_mounts(true);
    rc = no < 0 ? view_error(msg, "a mount namespace", no) : build_root(c, dir, user, msg);
    if (rc < 0)
        return rc;
    spread_process_numbers(reaper);
    no = reaper_start_as_init(group, original);
    self.is_confined = true;
    self.lacks_network = c->network != 0;
    return no < 0 ? view_error(msg, "the task's process", no) : 0;
}

static bool is_closed(const char *dir, const struct sandbox *user)
{
    struct stat st;
    sandbox_act_as_user(user);
    const bool closed = stat(dir, &st) < 0;
    sandbox_act_as_node(user);
    return closed;
}

/* Keeps the node's root, and attaches only the task's directory. Where the system does not allow
 * that, the task has only relative paths. Returns the table of the original namespace, or -1. */
static int attach_dir_only(const char *dir, const struct sandbox *user)
{
    g_autoptr(GPtrArray) view = view_create();
    struct errmsg ignored;
    int original = raftfs_mounts_open_table();
    if (original < 0 || namespaces_own_mounts(true) < 0 || add_dir(view, dir, dir, &ignored) < 0) {
        close_fd(&original);
        return -1;
    }
    sandbox_act_as_user(user);
    (void)!root_attach(view, user, &ignored);
    sandbox_act_as_node(user);
    return original;
}

int confine_start(const struct confinement *c, const char *dir, const char *cgroup,
                  const struct sandbox *user, struct errmsg *msg)
{
    umask(0); /* The sandbox sets its own. */
    if (c->is_on) {
        const int rc = dir ? start_confined(c, dir, cgroup, user, msg)
                           : view_error(msg, "its directory", -ENOENT);
        return rc < 0 ? errmsg_prefix(msg, rc, "confining the task") : 0;
    }
    const bool needs_way = dir && user->change_identity && is_closed(dir, user);
    const int no = reaper_start(cgroup, 0, needs_way ? attach_dir_only(dir, user) : -1);
    return no < 0 ? view_error(msg, "fork", no) : 0;
}

int confine_complete(struct errmsg *msg)
{
    if (!self.is_confined)
        return 0;
    int no = keyrings_close();
    if (no == 0)
        no = namespaces_drop_capabilities();
    return no < 0 ? view_error(msg, "confining the task: giving up rights", no) : 0;
}
