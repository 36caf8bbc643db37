/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/restart/resources.h"

#include <errno.h>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <poll.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <unistd.h>
#include "cluster/base/log.h"
#include "cluster/base/text/shorten.h"
#include "cluster/setup/default_conf.h"
#include "fs/fuse/embedded.h"
#include "fs/fuse/libfuse_log.h"
#include "fs/fuse/mount.h"
#include "fs/fuse/restart/command.h"
#include "fs/fuse/umount_helper.h"

#define NOT_OF_LIBFUSE (MS_NODIRATIME | MS_STRICTATIME | MS_LAZYTIME | MS_NOSYMFOLLOW)

/* In the background: log=FILE, else a file beside a private store, else syslog. A relative name counts
 * from where we were called. */
static int open_log(struct resources *res, struct errmsg *msg)
{
    const struct options *o = res->options;
    g_autofree char *path =
        o->log ? g_strdup(o->log) : g_build_filename(res->told.store, "raftfs.log", NULL);
    int fd = -1;

    if (o->foreground)
        return 0;
    if (o->log || (res->told.flags & IPC_PRIVATE_STORE)) {
        fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
        if (fd < 0)
            return errmsg_set(msg, -ERR_IO, "log %s: %s", path, strerror(errno));
        res->told.fds[IPC_LOG] = fd;
    }
    log_to(fd);
    res->logs = true;
    return 0;
}

/* A server that entered a directory under the mount would wait for itself. */
static void remember_start_dir(const char *mount_point)
{
    g_autofree char *cwd = getcwd(NULL, 0), *dir = g_strconcat(cwd ? cwd : "", "/", NULL);
    g_autofree char *covered = g_strconcat(mount_point, "/", NULL);

    (void)setenv(SERVER_START_DIR, g_str_has_prefix(dir, covered) ? "/" : dir, 1);
}

/* Symbolic links stay in the path, because a new configuration may come by switching one. Not so if the path leads
 * through our working directory or descriptors, which may go away. */
static int find_cluster(struct resources *res, struct errmsg *msg)
{
    const char *conf = res->options->conf;
    g_autofree char *path = g_canonicalize_filename(conf, NULL);
    int r = open_log(res, msg);

    remember_start_dir(res->told.mount_point);
    if (r == 0 && !realpath(conf, res->told.store))
        return errmsg_set(msg, -ERR_CONFIG, "conf=%s: %s", conf, strerror(errno));
    if (!strstr(conf, "../") && !g_str_has_prefix(path, "/dev/") &&
        !g_str_has_prefix(path, "/proc/"))
        g_strlcpy(res->told.store, path, sizeof(res->told.store));
    return r;
}

/* Each server reads the file again, so that the holder never has the key. A mistaken value may be the key itself, and is
 * not shown. */
static int find_key(const struct resources *res, struct errmsg *msg)
{
    g_autofree char *path = realpath(res->options->key, NULL);

    if (!path)
        return errmsg_set(msg, -ERR_CONFIG, "the file of key=: %s", strerror(errno));
    if (!g_file_test(path, G_FILE_TEST_IS_REGULAR))
        return errmsg_set(msg, -ERR_CONFIG,
                          "key=%s must be a regular file: a restart reads it again", path);
    if (mount_covers(res->told.mount_point, path))
        return errmsg_set(msg, -ERR_CONFIG,
                          "key=%s is under the mount point: mount it somewhere else", path);
    return setenv(OPTIONS_KEY_PATH, path, 1) < 0 ? errmsg_set(msg, -ERR_NO_MEMORY, "out of memory")
                                                 : 0;
}

static int find_backups(struct resources *res, struct errmsg *msg)
{
    const char *dir = res->options->backup;

    if (!realpath(dir, res->told.store))
        return errmsg_set(msg, -ERR_CONFIG, "backup=%s: %s", dir, strerror(errno));
    if (!g_file_test(dir, G_FILE_TEST_IS_DIR))
        return errmsg_set(msg, -ERR_CONFIG,
                          "backup=%s is a file: give its directory, and its name with at=", dir);
    if (mount_covers(res->told.mount_point, res->told.store)) /* a restart would wait for itself */
        return errmsg_set(msg, -ERR_CONFIG,
                          "backup=%s is under the mount point: mount it somewhere else", dir);
    const int r = res->options->key ? find_key(res, msg) : 0;
    return r < 0 ? r : open_log(res, msg);
}

static int lock_private_store(struct resources *res, struct errmsg *msg)
{
    const struct options *o = res->options;
    g_autofree char *dir = o->data ? g_canonicalize_filename(o->data, NULL) : default_store_dir();
    int r = mount_check_data_dir(res->told.mount_point, dir, msg);

    if (r == 0)
        r = embedded_prepare(dir, o->replicas, msg);
    g_strlcpy(res->told.store, dir, sizeof(res->told.store));
    res->told.flags |= IPC_PRIVATE_STORE;
    return r < 0 ? r : open_log(res, msg);
}

int resources_init(struct resources *res, struct options *o, struct fuse_args *args,
                   struct errmsg *msg)
{
    g_autofree char *mount_point = NULL;

    *res = (struct resources){.options = o, .args = args, .ready_fd = -1, .listener = -1};
    if (o->foreground)
        (void)close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
    else
        closefrom(STDERR_FILENO + 1); /* whoever called us may wait for their end, or hold a lock */
    int r = mount_point_prepare(o->mount_point, &mount_point, msg);
    if (r == 0 && !o->foreground)
        r = background_begin(&res->ready_fd, msg);
    if (r < 0)
        return r;
    g_strlcpy(res->told.mount_point, mount_point, sizeof(res->told.mount_point));
    res->told.fds[IPC_STATE] = memfd_create("raftfs-state", MFD_CLOEXEC);
    if (res->told.fds[IPC_STATE] < 0)
        return errmsg_set(msg, -ERR_IO, "memfd_create: %s", strerror(errno));
    if (o->backup)
        return find_backups(res, msg);
    return o->conf ? find_cluster(res, msg) : lock_private_store(res, msg);
}

int resources_mount(struct resources *res, uint32_t certificate, struct errmsg *msg)
{
    const struct fuse_lowlevel_ops none = {0};

    res->told.flags |= certificate & IPC_CERTIFICATE;
    res->options->flags |= certificate & IPC_READ_ONLY ? MS_RDONLY : 0;
    res->options->one_user = certificate & IPC_ONE_USER;
    options_for_libfuse(res->options, res->args);
    res->session = fuse_session_new(res->args, &none, sizeof(none), NULL);
    if (!res->session)
        return errmsg_set(msg, -ERR_CONFIG, "%s", libfuse_log_cause("libfuse has failed"));
    if (fuse_session_mount(res->session, res->told.mount_point) < 0) {
        fuse_session_destroy(TAKE(res->session));
        return errmsg_set(
            msg, -ERR_IO, "cannot mount on %s: %s", SHORT_PATH(res->told.mount_point),
            libfuse_log_cause(
                "check that /dev/fuse exists and that you can write to the directory"));
    }
    const int device = fuse_session_fd(res->session);
    (void)fcntl(device, F_SETFD, FD_CLOEXEC);
    guard_start(&res->guard, device);
    res->told.fds[IPC_DEVICE] = device;
    res->told.fds[IPC_GUARD_DEVICE] = res->guard.device;
    res->told.fds[IPC_GUARD_WAKE] = res->guard.wake;
    res->told.fds[IPC_GUARD_USERS] = res->guard.users;
    return 0;
}

int resources_announce(struct resources *res, struct errmsg *msg)
{
    const char *at = res->told.mount_point;
    const int log_fd = res->told.fds[IPC_LOG];
    const unsigned kib = res->options->readahead_kib;

    if (!mount_read_ahead(at, kib) && res->options->has_readahead && kib > KERNEL_READAHEAD_KIB)
        log_event(LOG_WARN, "readahead=%u is cut to %d: more needs root and a writable /sys", kib,
                  KERNEL_READAHEAD_KIB);
    const off_t lock =
        umount_helper_register(at, res->told.fds[IPC_DEVICE], res->options->writeback);
    int r =
        res->options->flags & NOT_OF_LIBFUSE ? mount_set_flags(at, res->options->flags, msg) : 0;
    if (r < 0)
        return r;
    res->listener = lock < 0 ? -1 : restart_listen(lock);
    ASSERT(chdir("/") == 0);
    log_event(LOG_INFO, "mounted at=%s%s", at,
              (res->told.flags & IPC_READ_ONLY) && !res->options->backup
                  ? " read-only, because its certificate is"
                  : "");
    if (res->ready_fd >= 0)
        background_ready(res->ready_fd, log_fd ? log_fd : -1);
    res->ready_fd = -1;
    return 0;
}

void resources_report_failure(const struct resources *res, const char *why)
{
    if (res->logs)
        log_event(LOG_ERROR, "not mounted: %s", why);
    if (res->ready_fd >= 0)
        background_failed(res->ready_fd, why);
    else
        (void)fprintf(stderr, "raftfs: %s\n", why);
}

bool resources_are_connected(const struct resources *res)
{
    return res->session && poll(&(struct pollfd){.fd = fuse_session_fd(res->session)}, 1, 0) == 0;
}

void resources_release(struct resources *res, bool unmount)
{
    if (!res->session)
        return;
    guard_wake(&res->guard);
    if (unmount)
        fuse_session_unmount(res->session);
    fuse_session_destroy(TAKE(res->session));
    res->told.fds[IPC_DEVICE] = 0;
}
