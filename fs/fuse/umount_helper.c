/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/umount_helper.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <libmount/libmount.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "cluster/base/proc.h"
#include "cluster/base/spawn.h"
#include "fs/fuse/mount.h"

#define TYPE      "fuse.raftfs"
#define UMOUNT    "/bin/umount"
#define UTAB      "/run/mount/utab"
#define SILENT_MS 3000  /* then the helper says what it waits for */
#define UNSURE_MS 15000 /* the longest wait for a daemon that may still serve other mounts */

/*
 * The offset of a daemon's lock: the minor device number of its mount, then the milliseconds since
 * boot at which it mounted. The kernel reuses a device number at once, while the previous daemon may
 * still run, so the latest lock counts.
 */
#define TIME_BITS 42
/* A mount with `-o writeback` takes a second lock, with this added to its minor number of 20 bits. */
#define WRITEBACK_MINOR (1u << 20)

static off_t first_offset(unsigned minor)
{
    return (off_t)minor << TIME_BITS;
}

/* --- the daemon's side ------------------------------------------------------------------------ */

/* The offset, or a negative errno. */
static off_t lock_device(const char *mount_point, int device, unsigned added)
{
    struct statx st;

    /* Sends no request: nobody would answer yet. */
    if (statx(AT_FDCWD, mount_point, AT_STATX_DONT_SYNC, 0, &st) < 0)
        return -errno;
    struct flock lock = {.l_type = F_RDLCK,
                         .l_whence = SEEK_SET,
                         .l_start = first_offset(st.stx_dev_minor + added) +
                                    (off_t)(clock_boot_ns() / 1000000),
                         .l_len = 1};
    return fcntl(device, F_SETLK, &lock) < 0 ? -errno : lock.l_start;
}

static bool is_in_utab(const char *mount_point)
{
    struct libmnt_table *utab = mnt_new_table_from_file(UTAB);
    bool found = utab && mnt_table_find_target(utab, mount_point, MNT_ITER_BACKWARD);

    mnt_unref_table(utab);
    return found;
}

/*
 * For root, umount(8) takes the type of an absolute path from statfs(2), which says "fuse", and so
 * misses the helper. It reads the mount table only if libmount's utab has an entry for the path.
 * Ours has a source of its own, or mount(8) would leave out the one with the options from fstab.
 * umount(8) removes the entry; one that fusermount3 leaves does no harm, and is used again.
 */
static int add_to_utab(const char *mount_point)
{
    struct libmnt_fs *fs = mnt_new_fs();
    struct libmnt_update *update = mnt_new_update();
    int r = fs && update ? mnt_fs_set_source(fs, UMOUNT_HELPER_NAME) : -ENOMEM;

    if (r == 0)
        r = mnt_fs_set_target(fs, mount_point);
    if (r == 0)
        r = mnt_fs_set_options(fs, "x-raftfs");
    if (r == 0)
        r = mnt_update_set_fs(update, 0, NULL, fs);
    if (r == 0)
        r = mnt_update_table(update, NULL);
    mnt_free_update(update);
    mnt_unref_fs(fs);
    return r;
}

off_t umount_helper_register(const char *mount_point, int device, bool writeback)
{
    const off_t offset = lock_device(mount_point, device, 0);
    const off_t last =
        offset >= 0 && writeback ? lock_device(mount_point, device, WRITEBACK_MINOR) : offset;
    int r = (int)MIN(last, 0);

    if (r < 0)
        log_event(LOG_WARN, "umount will not wait for raftfs: cannot lock /dev/fuse: %s",
                  strerror(-r));
    if (geteuid() != 0 || access("/sbin/" UMOUNT_HELPER_NAME, X_OK) < 0 || is_in_utab(mount_point))
        return MAX(offset, -1);
    r = add_to_utab(mount_point);
    if (r < 0)
        log_event(LOG_WARN, "only `umount -c` will wait for raftfs: " UTAB ": %s", strerror(-r));
    return MAX(offset, -1);
}

/* --- finding the daemon ----------------------------------------------------------------------- */

struct mounted {
    unsigned minor;
    uid_t owner;
};

/* False: the mount on top at `target` is no raftfs. */
static bool find_mount(const char *target, struct mounted *ret)
{
    struct libmnt_table *table = mnt_new_table_from_file("/proc/self/mountinfo");
    struct libmnt_fs *fs = table ? mnt_table_find_target(table, target, MNT_ITER_BACKWARD) : NULL;
    char *owner = NULL;
    size_t n;
    bool found = fs && g_strcmp0(mnt_fs_get_fstype(fs), TYPE) == 0 &&
                 mnt_fs_get_option(fs, "user_id", &owner, &n) == 0 && owner;

    if (found)
        *ret = (struct mounted){minor(mnt_fs_get_devno(fs)), (uid_t)strtoul(owner, NULL, 10)};
    mnt_unref_table(table);
    return found;
}

static bool runs_as(pid_t pid, uid_t uid)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/status", (int)proc_number(pid));
    g_autofree char *line = g_strdup_printf("\nUid:\t%u\t", (unsigned)uid);
    g_autofree char *status = NULL;

    return g_file_get_contents(path, &status, NULL, NULL) && strstr(status, line);
}

/* pid 0: there is none. Any user can lock /dev/fuse, so only processes of the mount's owner count. */
static struct mount_holder find_daemon(const struct mounted *m)
{
    int device = open("/dev/fuse", O_RDONLY | O_CLOEXEC);
    off_t from = first_offset(m->minor), end = first_offset(m->minor + 1);
    struct mount_holder found = {0};

    if (device < 0)
        return found;
    while (from < end) {
        struct flock lock = {
            .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = from, .l_len = end - from};
        if (fcntl(device, F_GETLK, &lock) < 0 || lock.l_type == F_UNLCK || lock.l_len != 1)
            break;
        if (runs_as(lock.l_pid, m->owner))
            found = (struct mount_holder){lock.l_pid, lock.l_start};
        from = lock.l_start + 1;
    }
    (void)close(device);
    return found;
}

int umount_helper_find(const char *absolute_path, struct mount_holder *ret, struct errmsg *msg)
{
    struct mounted m;

    if (!find_mount(absolute_path, &m))
        return errmsg_set(msg, -ERR_NOT_FOUND, "no raftfs is mounted there");
    if (geteuid() != 0 && geteuid() != m.owner)
        return errmsg_set(msg, -ERR_DENIED, "run this as root, or as user %u, who has mounted it",
                          (unsigned)m.owner);
    const struct mount_holder found = find_daemon(&m);
    if (!found.pid)
        return errmsg_set(
            msg, -ERR_NOT_FOUND,
            "its raftfs has ended, is older than 0.4.0, or runs in another container; "
            "unmount and mount again");
    *ret = found;
    return 0;
}

/* --- the helper ------------------------------------------------------------------------------- */

/* umount(8) itself knows all the options, the messages and who may unmount what. */
static int run_umount(int argc, char **argv)
{
    g_autofree const char **args = g_new0(const char *, (size_t)argc + 2);

    args[0] = "umount";
    /* umount(8) has resolved the path, but does not pass -c on, which only root may give. Without it, a
     * stat(2) of a bind mount would wait for the cluster, also at shutdown. */
    args[1] = getuid() == 0 && argv[1][0] == '/' ? "-ic" : "-i";
    memcpy(args + 2, argv + 1, (size_t)(argc - 1) * sizeof(*args));
    (void)signal(SIGCHLD, SIG_DFL);
    const pid_t pid = spawn_start(&(struct spawn){UMOUNT, args});
    const int status = pid < 0 ? pid : spawn_wait(pid);
    if (status < 0) {
        (void)fprintf(stderr, UMOUNT_HELPER_NAME ": " UMOUNT ": %s\n", strerror(-status));
        return MNT_EX_SYSERR;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : MNT_EX_FAIL;
}

/* -l and -f are for mounts that hang; with -N the mount is not in our table. */
static bool may_wait(int argc, char **argv)
{
    for (int i = 2; i < argc; i++)
        if (g_strv_contains((const char *const[]){"-l", "-f", "-N", NULL}, argv[i]))
            return false;
    return true;
}

/* The kernel removes this directory with the last mount of the file system. -1: there is no /sys. */
static int open_backing_device(const struct mounted *m)
{
    g_autofree char *path = g_strdup_printf("/sys/class/bdi/0:%u", m->minor);

    return open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
}

static void advise_giving_up(pid_t pid)
{
    (void)fprintf(stderr,
                  "umount: raftfs needs the cluster and a valid key to store its buffered data; to "
                  "discard that data instead, run `kill -KILL %d`\n",
                  (int)pid);
}

/* `ms` is negative for no limit. */
static void await_exit(int pidfd, pid_t pid, const char *target, int ms)
{
    struct pollfd ended = {.fd = pidfd, .events = POLLIN};

    if (poll(&ended, 1, SILENT_MS) > 0)
        return;
    (void)fprintf(stderr, "umount: %s: unmounted; waiting for raftfs (process %d) to finish\n",
                  target, (int)pid);
    advise_giving_up(pid);
    (void)poll(&ended, 1, ms);
}

/* The kernel keeps root out of a user's mount: then the daemon drains its log unasked. 0 or an errno. */
static int sync_directory(const char *target)
{
    int fd = open(target, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int err = fd >= 0 && fsync(fd) < 0 ? errno : 0;

    if (fd >= 0)
        (void)close(fd);
    return err;
}

struct syncing {
    const char *target;
    int err;
};

static void *sync_main(void *arg)
{
    struct syncing *s = arg;

    s->err = sync_directory(s->target);
    return NULL;
}

/* False: changes are lost. */
static bool drain_log(const char *target, pid_t pid)
{
    const struct timespec until = clock_timespec(clock_wall_ns() + SILENT_MS * UINT64_C(1000000));
    struct syncing s = {.target = target};
    pthread_t thread;

    if (pthread_create(&thread, NULL, sync_main, &s) != 0) {
        s.err = sync_directory(target);
    } else if (pthread_timedjoin_np(thread, NULL, &until) != 0) {
        (void)fprintf(stderr, "umount: %s: waiting for the cluster to store the last changes\n",
                      target);
        advise_giving_up(pid);
        (void)pthread_join(thread, NULL);
    }
    if (s.err)
        (void)fprintf(stderr, "umount: %s: the last changes are lost (%s); see the log of raftfs\n",
                      target, strerror(s.err));
    return s.err == 0;
}

int umount_helper_main(int argc, char **argv)
{
    struct mounted m;

    if (argc < 2 || argv[1][0] == '-') {
        (void)fprintf(stderr, "usage: umount MOUNTPOINT, which runs " UMOUNT_HELPER_NAME "\n");
        return MNT_EX_USAGE;
    }
    g_autofree char *target = may_wait(argc, argv) ? mount_absolute(argv[1]) : NULL;
    pid_t pid = target && find_mount(target, &m) ? find_daemon(&m).pid : 0;
    int pidfd = pid ? (int)syscall(SYS_pidfd_open, pid, 0) : -1;
    if (pidfd < 0)
        return run_umount(argc, argv);

    argv[1] = target;
    bool writeback = find_daemon(&(struct mounted){m.minor + WRITEBACK_MINOR, m.owner}).pid == pid;
    bool stored = !writeback || drain_log(argv[1], pid);
    int backing = open_backing_device(&m), status = run_umount(argc, argv);
    /* After a bind mount, or in another mount namespace, the daemon goes on serving. */
    bool serves = backing >= 0 && faccessat(backing, "read_ahead_kb", F_OK, 0) == 0;
    if (status == 0 && !serves)
        await_exit(pidfd, pid, argv[1], backing >= 0 ? -1 : UNSURE_MS);
    if (backing >= 0)
        (void)close(backing);
    (void)close(pidfd);
    return status == 0 && !stored ? MNT_EX_FAIL : status;
}
