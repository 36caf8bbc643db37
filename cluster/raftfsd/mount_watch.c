/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/mount_watch.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "cluster/base/log.h"
#include "cluster/base/net/refusal_mark.h"
#include "cluster/base/periodic.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/shorten.h"
#include "cluster/setup/mount_table.h"

#define MOUNTS   "/proc/self/mounts"
#define FSTAB_MS 5000  /* no event tells of a change to that file, or of a refusal */
#define PAUSE_MS 100   /* container hosts change their large table all the time */
#define GRACE_MS 60000 /* for a mount that is under way */

struct mount_watch {
    struct periodic thread;
    int mounts_fd, stop_fd;
    uint64_t cluster;
    uint64_t complete_ms; /* when no mount was missing last */
    GHashTable *logged;   /* the mount points that were refused at the last count */
    _Atomic unsigned unsafe, missing, refused;
};

static bool is_unsafe(const GPtrArray *fstab, const struct mount_line *mount)
{
    if (!mount_line_is_raftfs(mount) ||
        (mount_line_has(mount, "nosuid") && mount_line_has(mount, "nodev")))
        return false;
    /* Only fstab tells a private store, which no other machine writes to, from a cluster. */
    return !mount_table_has_raftfs(fstab, mount->target) ||
           mount_table_cluster(fstab, mount_table_find(fstab, mount->target));
}

static bool is_expected(const GPtrArray *fstab, const struct mount_line *line)
{
    const struct mount_line *cluster = mount_table_cluster(fstab, line);
    return cluster && mount_line_has_retries(cluster) && !mount_line_has(cluster, "noauto") &&
           !mount_line_has(line, "noauto") && !mount_line_has(cluster, "x-systemd.idle-timeout") &&
           (line == cluster || !mount_line_has(line, "x-systemd.automount"));
}

/* Only a number reaches `health`, so the log names each mount point, once. */
static unsigned count_refused(struct mount_watch *w, const GPtrArray *mounts)
{
    g_autoptr(GHashTable) before = w->logged;
    w->logged = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (guint i = 0; i < mounts->len; i++) {
        const struct mount_line *mount = mounts->pdata[i];
        if (!mount_line_is_raftfs(mount) || !refusal_mark_exists(w->cluster, mount->target))
            continue;
        g_hash_table_add(w->logged, g_strdup(mount->target));
        if (!before || !g_hash_table_contains(before, mount->target))
            log_event(LOG_WARN, "mount-refused at=%s", SHORT_PATH(mount->target));
    }
    return g_hash_table_size(w->logged);
}

static void count(struct mount_watch *w)
{
    g_autoptr(GPtrArray) fstab = NULL;
    g_autoptr(GPtrArray) mounts = NULL;
    unsigned unsafe = 0, missing = 0;
    if (mount_table_read(MOUNTS, &mounts, NULL) < 0)
        return;
    if (mount_table_read(MOUNT_FSTAB, &fstab, NULL) < 0)
        fstab = mount_table_parse("");
    for (guint i = 0; i < mounts->len; i++)
        unsafe += is_unsafe(fstab, mounts->pdata[i]);
    for (guint i = 0; i < fstab->len; i++) {
        const struct mount_line *line = fstab->pdata[i];
        missing += is_expected(fstab, line) && !mount_table_has_raftfs(mounts, line->target);
    }
    if (missing == 0)
        w->complete_ms = clock_mono_ms();
    w->unsafe = unsafe;
    w->refused = count_refused(w, mounts);
    w->missing = clock_mono_ms() - w->complete_ms >= GRACE_MS ? missing : 0;
}

static unsigned await_change(void *watch)
{
    struct mount_watch *w = watch;
    struct pollfd fds[] = {{.fd = w->mounts_fd, .events = POLLPRI},
                           {.fd = w->stop_fd, .events = POLLIN}};
    (void)poll(fds, ARRAY_LEN(fds), FSTAB_MS);
    count(w);
    return PAUSE_MS;
}

struct mount_watch *mount_watch_create(uint64_t cluster)
{
    struct mount_watch *w = g_new0(struct mount_watch, 1);
    w->cluster = cluster;
    w->mounts_fd = open(MOUNTS, O_RDONLY | O_CLOEXEC);
    w->stop_fd = eventfd(0, EFD_CLOEXEC);
    w->complete_ms = clock_mono_ms();
    count(w);
    if (w->mounts_fd >= 0 && w->stop_fd >= 0 && periodic_start(&w->thread, await_change, w, 0) == 0)
        return w;
    mount_watch_destroy(w);
    return NULL;
}

void mount_watch_destroy(struct mount_watch *w)
{
    if (!w)
        return;
    (void)eventfd_write(w->stop_fd, 1);
    periodic_stop(&w->thread);
    close_fd(&w->mounts_fd);
    close_fd(&w->stop_fd);
    if (w->logged)
        g_hash_table_unref(w->logged);
    g_free(w);
}

void mount_watch_counters(const struct mount_watch *w, struct counter_list *list)
{
    if (w && w->unsafe > 0)
        counter_add(list, COUNTER_mounts_unsafe, w->unsafe);
    if (w && w->missing > 0)
        counter_add(list, COUNTER_mounts_missing, w->missing);
    if (w && w->refused > 0)
        counter_add(list, COUNTER_mounts_refused, w->refused);
}
