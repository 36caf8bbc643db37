/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/cluster_mounts.h"

#include <fcntl.h>
#include <inttypes.h>
#include <libmount.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "mr/service/worker/ask.h"
#include "mr/service/worker/late_mounts.h"

#define MOUNTINFO "/proc/self/mountinfo"
#define ANSWER_MS 5000
#define AGAIN_MS  100  /* for a mount that has not answered the last time */
#define PAUSE_MS  5000 /* before a silent mount is asked again */

/* One raftfs, which may be mounted in several places. */
struct raftfs {
    dev_t device;
    GPtrArray *paths;
    const char *top; /* the one that shows its top directory, or NULL */
    bool is_known, is_ours, is_silent;
    uint64_t due_ms;           /* when to ask it; UINT64_MAX: it has answered */
    struct question *question; /* whose process has not ended; or NULL */
    bool is_awaited;
};

struct cluster_mounts {
    pthread_mutex_t lock;
    char *heading; /* of the answers of our mounts; or NULL */
    int changes;   /* the open mount table; -1 before it is read */
    GPtrArray *all;
    struct late_mounts *late;
};

static void forget_question(struct raftfs *r)
{
    if (r->question)
        ask_finish(r->question);
    g_free(TAKE(r->question));
}

static void free_raftfs(void *raftfs)
{
    struct raftfs *r = raftfs;
    forget_question(r);
    g_ptr_array_unref(r->paths);
    g_free(r);
}

struct cluster_mounts *cluster_mounts_create(uint64_t cluster)
{
    struct cluster_mounts *m = g_new0(struct cluster_mounts, 1);
    pthread_mutex_init(&m->lock, NULL);
    m->heading = cluster ? g_strdup_printf("cluster %016" PRIx64, cluster) : NULL;
    m->changes = -1;
    m->all = g_ptr_array_new_with_free_func(free_raftfs);
    m->late = late_mounts_create();
    return m;
}

void cluster_mounts_destroy(struct cluster_mounts *m)
{
    g_ptr_array_unref(m->all);
    late_mounts_destroy(m->late);
    close_fd(&m->changes);
    g_free(m->heading);
    pthread_mutex_destroy(&m->lock);
    g_free(m);
}

/* --- the table -------------------------------------------------------------------------------- */

static bool may_count(struct libmnt_table *table, struct libmnt_fs *fs)
{
    char *owner;
    if (g_strcmp0(mnt_fs_get_fstype(fs), "fuse.raftfs") != 0 ||
        mnt_fs_get_option(fs, "user_id", &owner, NULL) != 0 || !owner)
        return false;
    const uid_t uid = (uid_t)strtoul(owner, NULL, 10);
    const bool is_covered = mnt_table_over_fs(table, fs, NULL) == 0;
    return (uid == 0 || uid == geteuid()) && !is_covered;
}

static struct raftfs *find_or_add(struct cluster_mounts *m, dev_t device)
{
    for (guint i = 0; i < m->all->len; i++)
        if (((struct raftfs *)m->all->pdata[i])->device == device)
            return m->all->pdata[i];
    struct raftfs *r = g_new(struct raftfs, 1);
    *r = (struct raftfs){.device = device, .paths = g_ptr_array_new_with_free_func(g_free)};
    g_ptr_array_add(m->all, r);
    return r;
}

static bool keeps_a_place(const struct raftfs *r, struct libmnt_table *table,
                          struct libmnt_iter *iter)
{
    bool found = false;
    for (struct libmnt_fs *fs; !found && mnt_table_next_fs(table, iter, &fs) == 0;)
        found =
            mnt_fs_get_devno(fs) == r->device &&
            g_ptr_array_find_with_equal_func(r->paths, mnt_fs_get_target(fs), g_str_equal, NULL);
    mnt_reset_iter(iter, MNT_ITER_FORWARD);
    return found;
}

/* Device numbers are reused, so all are due again. Until it answers, one counts as before if it has not moved. */
static void take_table(struct cluster_mounts *m, struct libmnt_table *table,
                       struct libmnt_iter *iter)
{
    for (guint i = 0; i < m->all->len; i++) {
        struct raftfs *r = m->all->pdata[i];
        r->is_known = r->is_known && keeps_a_place(r, table, iter);
        r->is_ours = r->is_ours && r->is_known;
        g_ptr_array_set_size(r->paths, 0);
        r->top = NULL;
        r->due_ms = 0;
    }
    for (struct libmnt_fs *fs; mnt_table_next_fs(table, iter, &fs) == 0;) {
        if (!may_count(table, fs))
            continue;
        struct raftfs *r = find_or_add(m, mnt_fs_get_devno(fs));
        char *path = g_strdup(mnt_fs_get_target(fs));
        g_ptr_array_add(r->paths, path);
        if (!r->top && g_strcmp0(mnt_fs_get_root(fs), "/") == 0)
            r->top = path;
    }
    for (guint i = m->all->len; i-- > 0;)
        if (!((struct raftfs *)m->all->pdata[i])->paths->len)
            g_ptr_array_remove_index(m->all, i);
    late_mounts_take_table(m->late, table);
}

static void follow_table(struct cluster_mounts *m)
{
    struct pollfd p = {m->changes, POLLPRI, 0};
    if (m->changes < 0)
        m->changes = open(MOUNTINFO, O_RDONLY | O_CLOEXEC);
    else if (poll(&p, 1, 0) == 0)
        return;
    struct libmnt_table *table = mnt_new_table_from_file(MOUNTINFO);
    struct libmnt_iter *iter = mnt_new_iter(MNT_ITER_FORWARD);
    if (table && iter)
        take_table(m, table, iter);
    else
        close_fd(&m->changes); /* so that the next call tries again */
    mnt_free_iter(iter);
    mnt_unref_table(table);
}

/* --- asking ----------------------------------------------------------------------------------- */

static void begin_question(struct raftfs *r, struct fork_server *server, uint64_t now)
{
    if (r->question && ask_has_ended(r->question))
        forget_question(r);
    if (r->question || !r->top || now < r->due_ms)
        return;
    r->question = g_new(struct question, 1);
    ask_init(r->question, TASK_ASK_CLUSTER);
    g_ptr_array_add(r->question->argv, g_strconcat("--directory=", r->top, NULL));
    r->is_awaited = ask_begin(r->question, server) == 0;
}

static void await_answer(struct raftfs *r, const char *heading, uint64_t began)
{
    const int rc = ask_wait(r->question, began + (r->is_silent ? AGAIN_MS : ANSWER_MS));
    if (rc == 0)
        r->is_ours = g_str_has_prefix(r->question->text.text, heading);
    r->is_known |= rc == 0 || rc == -ERR_DENIED; /* such as a guest: waiting would not help */
    r->due_ms = rc == 0 ? UINT64_MAX : clock_mono_ms() + PAUSE_MS;
    r->is_silent = rc == -ERR_TIMEOUT;
    r->is_awaited = false;
}

/* A mount that is waited for gets the whole time for its next answer, since the machine may only be busy. */
static const char *find_late(struct cluster_mounts *m, const char *commands)
{
    const uint64_t now = clock_mono_ms();
    const char *late = late_mounts_find_missing(m->late, commands, now);
    for (guint i = 0; i < m->all->len; i++) {
        struct raftfs *r = m->all->pdata[i];
        for (guint k = 0; r->top && k < r->paths->len; k++) {
            const char *path = r->paths->pdata[k];
            if (r->is_known) {
                late_mounts_forget(m->late, path);
            } else if (late_mounts_awaits_answer(m->late, path, commands, now)) {
                r->is_silent = false;
                late = path;
            }
        }
    }
    return late;
}

char *cluster_mounts_list(struct cluster_mounts *m, struct fork_server *server,
                          const char *commands, GPtrArray *paths)
{
    if (!m->heading)
        return NULL;
    pthread_mutex_lock(&m->lock);
    follow_table(m);
    for (guint i = 0; i < m->all->len; i++)
        begin_question(m->all->pdata[i], server, clock_mono_ms());
    const uint64_t began = clock_mono_ms();
    for (guint i = 0; i < m->all->len; i++) {
        struct raftfs *r = m->all->pdata[i];
        if (r->is_awaited)
            await_answer(r, m->heading, began);
    }
    char *late = g_strdup(find_late(m, commands));
    for (guint i = 0; i < m->all->len && !late; i++) {
        const struct raftfs *r = m->all->pdata[i];
        for (guint k = 0; r->is_ours && k < r->paths->len; k++)
            g_ptr_array_add(paths, g_strdup(r->paths->pdata[k]));
    }
    pthread_mutex_unlock(&m->lock);
    return late;
}
