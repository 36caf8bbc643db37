/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/process_view.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/proc.h"
#include "cluster/base/thread.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/caller_privilege.h"

#define STAT_WAIT_US G_TIME_SPAN_SECOND
#define PATH_SIZE    64
#define HINTS        16381 /* a prime */

/* Fields of /proc/PID/stat, as proc(5) numbers them. */
enum { STAT_STATE = 3, STAT_TERMINAL = 7, STAT_START_TIME = 22 };

static dev_t own_device;

void process_view_set_device(dev_t device)
{
    own_device = device;
}

/* The first number after the label; 0 if there is none. */
static uint64_t number_after(const char *text, const char *label, int base)
{
    const char *at = strstr(text, label);

    return at ? strtoull(at + strlen(label), NULL, base) : 0;
}

/* --- the processes --- */

GArray *process_list(void)
{
    g_autoptr(GDir) dir = proc_is_ours() ? g_dir_open("/proc", 0, NULL) : NULL;
    GArray *all = g_array_new(FALSE, FALSE, sizeof(pid_t));

    for (const char *name; dir && (name = g_dir_read_name(dir));) {
        const pid_t process = (pid_t)strtol(name, NULL, 10);
        if (process > 0)
            g_array_append_val(all, process);
    }
    return all;
}

uint64_t process_last_created(void)
{
    g_autofree char *text = NULL;

    return g_file_get_contents("/proc/sys/kernel/ns_last_pid", &text, NULL, NULL)
               ? strtoull(text, NULL, 10)
               : 0;
}

/* The directory gets a new inode number whenever the kernel builds it, and goes with its process. */
uint64_t process_identity(pid_t process)
{
    char path[PATH_SIZE];
    struct stat st;

    (void)snprintf(path, sizeof(path), "/proc/%d", (int)process);
    return proc_is_ours() && stat(path, &st) == 0 ? st.st_ino : 0;
}

/* Only setsid(2) takes a process out of its parent's session, and it makes it a leader. */
static pid_t elder_of(pid_t process, const char *status, pid_t session)
{
    const pid_t parent = (pid_t)number_after(status, "\nPPid:", 10);
    const pid_t leaders[] = {(pid_t)number_after(status, "\nNSpgid:", 10), session};
    const bool is_orphan = parent == 1 || (session != process && getsid(parent) != session);

    for (size_t i = 0; is_orphan && i < G_N_ELEMENTS(leaders); i++)
        if (leaders[i] > 1 && leaders[i] != process && getsid(leaders[i]) == session)
            return leaders[i];
    return parent > 1 ? parent : 0;
}

bool process_kin(pid_t process, struct process_kin *ret)
{
    g_autofree char *status = caller_status(process);

    *ret = (struct process_kin){0};
    if (!status || !g_str_has_prefix(status, "Name:\t"))
        return false;
    ret->session = (pid_t)number_after(status, "\nNSsid:", 10);
    ret->elder = elder_of(process, status, ret->session);
    const char *name = status + strlen("Name:\t");
    g_autofree char *raw = g_strndup(name, strcspn(name, "\n"));
    g_autofree char *printable = g_strescape(raw, "\\");
    g_strlcpy(ret->name, printable, sizeof(ret->name));
    return true;
}

/* --- stat, which is read by a thread that can be left behind --- */

struct stat_read {
    pid_t process;
    unsigned field;
    bool is_known;
    uint64_t value;
};

static void *read_stat(void *shared)
{
    struct stat_read *r = shared;
    g_autofree char *path = g_strdup_printf("/proc/%d/stat", (int)r->process);
    g_autofree char *text = NULL;
    const bool is_shown = proc_is_ours() && g_file_get_contents(path, &text, NULL, NULL);
    const char *name_end = is_shown ? strrchr(text, ')') : NULL;
    g_auto(GStrv) fields = g_strsplit(name_end ? name_end + strlen(") ") : "", " ", 0);

    r->is_known = g_strv_length(fields) > r->field - STAT_STATE;
    if (r->is_known)
        r->value = strtoull(fields[r->field - STAT_STATE], NULL, 10);
    g_atomic_rc_box_release(r);
    return NULL;
}

static uint64_t stat_field(pid_t process, unsigned field, uint64_t otherwise)
{
    const int64_t until_us = g_get_real_time() + STAT_WAIT_US;
    const struct timespec until = clock_timespec((uint64_t)until_us * 1000);
    struct stat_read *r = g_atomic_rc_box_new0(struct stat_read);
    uint64_t value = otherwise;
    pthread_t reader;

    *r = (struct stat_read){.process = process, .field = field};
    if (thread_start_masked(&reader, read_stat, g_atomic_rc_box_acquire(r)) < 0)
        g_atomic_rc_box_release(r);
    else if (pthread_timedjoin_np(reader, NULL, &until) != 0)
        (void)pthread_detach(reader);
    else if (r->is_known)
        value = r->value;
    g_atomic_rc_box_release(r);
    return value;
}

bool process_had_started(pid_t process, uint64_t boot_ns)
{
    const uint64_t tick_ns = UINT64_C(1000000000) / (uint64_t)sysconf(_SC_CLK_TCK);

    return stat_field(process, STAT_START_TIME, 0) <= boot_ns / tick_ns;
}

bool process_has_terminal(pid_t process)
{
    return stat_field(process, STAT_TERMINAL, 0) != 0;
}

/* --- open files --- */

struct descriptor {
    uint64_t ino, mount;
    bool is_writable, is_only_path;
};

static GDir *list_descriptors(pid_t process)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/fdinfo", (int)process);

    return proc_is_ours() ? g_dir_open(path, 0, NULL) : NULL;
}

/* The lines that all kinds of files have come first. */
static bool read_descriptor(pid_t process, const char *number, struct descriptor *ret)
{
    char path[PATH_SIZE], text[256];

    (void)snprintf(path, sizeof(path), "/proc/%d/fdinfo/%s", (int)process, number);
    const int fd = proc_is_ours() ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return false;
    const ssize_t n = read(fd, text, sizeof(text) - 1);
    (void)close(fd);
    text[MAX(n, 0)] = '\0';
    const uint64_t flags = number_after(text, "\nflags:", 8);
    *ret = (struct descriptor){.ino = number_after(text, "\nino:", 10),
                               .mount = number_after(text, "\nmnt_id:", 10),
                               .is_writable = flags & O_ACCMODE,
                               .is_only_path = flags & O_PATH};
    return ret->ino != 0;
}

enum whose { MOUNT_UNLISTED, MOUNT_OURS, MOUNT_FOREIGN };

static enum whose look_up_mount(pid_t process, uint64_t mount)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/mountinfo", (int)process);
    g_autofree char *text = NULL;
    char *rest = NULL;

    if (!g_file_get_contents(path, &text, NULL, NULL))
        return MOUNT_UNLISTED;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        unsigned id, major, minor;
        if (sscanf(line, "%u %*u %u:%u", &id, &major, &minor) != 3 || id != mount)
            continue;
        const bool is_ours = own_device ? makedev(major, minor) == own_device
                                        : strstr(line, " - fuse.raftfs ") != NULL;
        return is_ours ? MOUNT_OURS : MOUNT_FOREIGN;
    }
    return MOUNT_UNLISTED;
}

/* Another mount of the cluster has the same inode numbers. A process does not list the mount of a file that it has opened
 * before a chroot(2) or unshare(2), and nobody lists one that is detached. */
static bool is_on_our_mount(pid_t process, const struct descriptor *d)
{
    const enum whose whose = look_up_mount(process, d->mount) ?: look_up_mount(getpid(), d->mount);

    return whose != MOUNT_FOREIGN;
}

bool process_find_file(pid_t process, process_file_fn *matches, const void *ctx, uint64_t *ret_ino)
{
    g_autoptr(GDir) dir = list_descriptors(process);
    uint64_t our_mount = 0;
    bool is_shown = false;
    struct descriptor d;

    *ret_ino = 0;
    for (const char *number; dir && (number = g_dir_read_name(dir));) {
        if (!read_descriptor(process, number, &d))
            continue;
        is_shown = true;
        if (!d.is_only_path && matches(ctx, d.ino, d.is_writable) &&
            (d.mount == our_mount || is_on_our_mount(process, &d))) {
            our_mount = d.mount;
            *ret_ino = d.ino;
        }
    }
    return is_shown;
}

bool process_has_as_stderr(pid_t thread, uint64_t ino)
{
    struct descriptor d;

    return read_descriptor(thread, "2", &d) && d.ino == ino && is_on_our_mount(thread, &d);
}

/* --- duplicates --- */

/* By inode: the number under which some process had it open. So one search serves all files of a server. */
static _Atomic int hints[HINTS];

static bool opens_our_file(pid_t process, const struct descriptor *d, uint64_t ino)
{
    static _Atomic uint64_t our_mount; /* the last one that was looked up */

    if (d->ino != ino || d->is_only_path || (d->mount != our_mount && !is_on_our_mount(process, d)))
        return false;
    our_mount = d->mount;
    return true;
}

static int find_by_hint(pid_t process, uint64_t ino, int hint)
{
    g_autofree char *number = g_strdup_printf("%d", hint);
    struct descriptor d;

    return read_descriptor(process, number, &d) && opens_our_file(process, &d, ino) ? hint : -1;
}

static int find_by_search(pid_t process, uint64_t ino)
{
    g_autoptr(GDir) dir = list_descriptors(process);
    struct descriptor d;
    int found = -1;

    for (const char *name; dir && (name = g_dir_read_name(dir));) {
        const int number = (int)strtol(name, NULL, 10);
        if (!read_descriptor(process, name, &d))
            continue;
        hints[d.ino % HINTS] = number;
        if (opens_our_file(process, &d, ino))
            found = number;
    }
    if (found >= 0)
        hints[ino % HINTS] = found;
    return found;
}

int process_duplicate_fd(pid_t process, pid_t waiter, uint64_t ino, bool may_reopen)
{
    static pthread_mutex_t searching = PTHREAD_MUTEX_INITIALIZER;
    const _Atomic int *hint = &hints[ino % HINTS];
    int number = find_by_hint(process, ino, *hint);

    if (number < 0 && waiter)
        number = find_by_hint(process, ino, caller_descriptor(waiter));
    if (number < 0) {
        pthread_mutex_lock(&searching);
        number = find_by_hint(process, ino, *hint); /* another search may just have found it */
        number = number < 0 ? find_by_search(process, ino) : number;
        pthread_mutex_unlock(&searching);
    }
    if (number < 0)
        return -ENOENT;
    const int pidfd = (int)syscall(SYS_pidfd_open, process, 0U);
    if (pidfd < 0)
        return -errno;
    const int fd = (int)syscall(SYS_pidfd_getfd, pidfd, number, 0U);
    const int r = fd < 0 ? -errno : fd;
    (void)close(pidfd);
    if (r >= 0 || !may_reopen)
        return r;
    /* Yama forbids that to a user's own mount. Opening the file again is allowed, but costs requests. */
    g_autofree char *path = g_strdup_printf("/proc/%d/fd/%d", (int)process, number);
    const int reopened = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    return reopened < 0 ? -errno : reopened;
}
