/* SPDX-License-Identifier: Apache-2.0 */
/* server_volume.c - starts, runs and quiesces a mount that has a volume: any but a guest's. */
#include <errno.h>
#include <inttypes.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "cluster/base/text/shorten.h"
#include "fs/data/data.h"
#include "fs/fuse/base/mount_unit.h"
#include "fs/fuse/embedded.h"
#include "fs/fuse/handles.h"
#include "fs/fuse/libfuse_log.h"
#include "fs/fuse/reporter.h"
#include "fs/fuse/server_impl.h"
#include "fs/fuse/snapdir/snapdir.h"
#include "fs/fuse/status/metrics.h"
#include "fs/fuse/status/outage_log.h"
#include "fs/fuse/status/status_dir.h"
#include "fs/lock/lock.h"
#include "mr/jobs/jobs.h"

#define PROBES   16
#define AGAIN_MS 1000
#define LOOK_MS  5000 /* at whether the cluster is in reach */

/* --- the cluster --- */

static int probe(struct server *s, unsigned ms, struct errmsg *msg)
{
    return client_probe(s->daemon.client, ms, msg);
}

/* A takeover may need any group, and would stop the whole mount for one that is down. */
static int probe_shards(struct server *s, unsigned ms, struct errmsg *msg)
{
    struct client *c = s->daemon.client;
    int r = probe(s, ms, msg);

    for (unsigned first = 0, n; r == 0 && first < client_shards(c); first += n) {
        struct txn reads[PROBES] = {0};
        int started[PROBES];
        n = MIN(PROBES, client_shards(c) - first);
        for (unsigned i = 0; i < n; i++) {
            txn_get(&reads[i], KEY(key_orphan(ino_make(first + i, 0, 0))));
            started[i] = txn_start(c, &reads[i]);
        }
        for (unsigned i = 0; i < n; i++) {
            const int err = started[i] < 0 ? started[i] : txn_wait(c, &reads[i], r ? 1 : ms, NULL);
            if (r == 0 && err < 0)
                r = errmsg_set(msg, err, "shard %u: %s; see `raftfsctl health`", first + i,
                               err_text(err));
            txn_finish(&reads[i]);
        }
    }
    return r;
}

/* Returns 0 or a negative errno. */
static int open_volume(struct server *s, unsigned ms, struct errmsg *msg)
{
    struct daemon *d = &s->daemon;
    struct volume_options vo = {.client = d->client,
                                .cache = d->cache,
                                .saved = d->saved,
                                .read_only = client_reads_only(d->client),
                                .recovers = true,
                                .writeback = s->options.writeback};
    struct client_cancel never;
    int r = client_cancel_init(&never);

    if (r < 0)
        return errmsg_set(msg, -err_errno(r), "eventfd: %s", err_text(r));
    volume_thread_cancel(&never); /* patience counts only with one */
    (void)volume_thread_patience(ms);
    r = d->volume ? 0 : volume_open(&vo, &d->volume, msg); /* the second time it may be there */
    if (r == 0)
        r = status_dir_create(d, &d->overlays[OVERLAY_STATUS], msg);
    if (r == 0)
        r = jobs_overlay_create(d->volume, &s->jobs, &d->overlays[OVERLAY_JOBS], msg);
    (void)volume_thread_patience(0);
    volume_thread_cancel(NULL);
    client_cancel_finish(&never);
    return r;
}

/* At boot, services would hang on a group that is not back, and so would systemd for a bind mount. */
static bool needs_every_group(const struct server *s)
{
    g_autofree char *cgroups = NULL;

    return s->options.by_mount && !s->takes_over &&
           g_file_get_contents("/proc/self/cgroup", &cgroups, NULL, NULL) &&
           is_in_mount_unit(cgroups);
}

/* -ERR_UNREACHABLE: not within this time, and msg says why. */
static int reach_volume(struct server *s, unsigned ms, struct errmsg *msg)
{
    struct client *c = s->daemon.client;
    int r = client_probe(c, ms, msg);

    if (r == 0 && needs_every_group(s) && probe_shards(s, ms, msg) == -ERR_TIMEOUT)
        return -ERR_UNREACHABLE;
    if (r < 0)
        return r;
    const int no = open_volume(s, ms, msg);
    if (no == -ENOSPC && s->takes_over) { /* a node that is alone cannot even log; that may pass */
        g_usleep(AGAIN_MS * G_TIME_SPAN_MILLISECOND);
        return -ERR_UNREACHABLE;
    }
    if (no != -ETIMEDOUT)
        return err_from_errno(-no);
    /* The node that led when we asked does not any more, or leads group 0 alone. */
    r = client_probe(c, AGAIN_MS, msg);
    return r < 0 ? r : errmsg_set(msg, -ERR_UNREACHABLE, "some of its groups have no leader");
}

static int probe_client(void *client, unsigned ms, struct errmsg *msg)
{
    int r = client_probe(client, ms, msg);

    if (r == 0 && client_reads_only(client))
        client_announce(client);
    return r;
}

/* Only the process that has let the kernel cache attributes can invalidate them. Until they expire, other mounts
 * wait for its lease, which the next process would end by listening. */
static void await_kernel_caches(const struct server *s)
{
    const struct timespec until = clock_timespec(s->record->cached_until_ns);

    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL) == EINTR)
        ;
}

static int start_metrics(struct server *s, struct errmsg *msg)
{
    int r = metrics_start(s->options.http, s->conf, &s->daemon, s->outage_log, &s->metrics, msg);

    if (r < 0 && s->takes_over)
        log_event(LOG_ERROR, "no metrics until the next restart: %s", msg->text);
    return s->takes_over ? 0 : r;
}

int server_create_tables(struct server *s)
{
    struct daemon *d = &s->daemon;

    d->nodes = node_ids_create(d->volume);
    node_ids_restore(d->nodes, d->saved);
    d->threads = threads_create();
    d->lock_owners = lock_owners_create(d->volume, UINT_MAX);
    lock_owners_restore(d->lock_owners, d->saved);
    d->barrier = locks_create_barrier(d->volume);
    d->specs = specs_create(d->saved);
    return err_from_errno(-synth_table_create(d, &d->synthetic));
}

static int adopt_session(const struct daemon *d)
{
    struct client_journal *journal = saved_inherit_one(d->saved, SAVED_CLIENT);
    const GPtrArray *receipts = d->slots ? slots_receipts(d->slots) : &(GPtrArray){0};

    return client_adopt(d->client, journal,
                        saved_tail(journal, sizeof(*journal), sizeof(struct batch_receipts)),
                        (struct receipt *const *)receipts->pdata, receipts->len);
}

static int connect_volume(struct server *s, struct errmsg *msg)
{
    struct daemon *d = &s->daemon;

    await_kernel_caches(s);
    int r = adopt_session(d);
    if (r == 0)
        r = server_reach(s, reach_volume, msg);
    if (r < 0)
        return r;
    if (client_reads_only(d->client))
        client_announce(d->client);
    if (s->embedded) {
        embedded_end_predecessors(d->client, client_name(d->client));
        embedded_await_level(d->client); /* their sessions may have held it back */
    }
    d->overlays[OVERLAY_DIFFS] = snapdir_diff_overlay(d->volume);
    d->n_overlays = OVERLAY_DIFFS;
    r = server_create_tables(s);
    if (r == 0)
        r = reporter_create(d, !s->embedded, &d->reporter);
    if (r == 0)
        r = outage_log_create(probe_client, d->client, LOOK_MS, &s->outage_log);
    return r == 0 && s->options.http ? start_metrics(s, msg) : r;
}

/* --- the kernel --- */

/* The kernel's first request is INIT. Only when that is answered well there is a mount, and not an
 * empty directory. */
static int answer_init(struct server *s)
{
    struct fuse_session *session = s->daemon.session;
    struct fuse_buf buf = {0};
    int r;

    do
        r = fuse_session_receive_buf(session, &buf);
    while (r == -EINTR && !fuse_session_exited(session));
    r = r > 0 ? channel_greet(session, &buf, s->options.idmap) : -EIO;
    if (r == 0) {
        s->record->features = channel_features();
        s->record->init_size = MIN(buf.size, sizeof(s->record->init));
        memcpy(s->record->init, buf.mem, s->record->init_size);
    }
    free(buf.mem);
    return r == 0 && fuse_session_exited(session) ? -EINTR : r;
}

static int greet(struct server *s, struct errmsg *msg)
{
    const struct fuse_buf init = {.mem = s->record->init, .size = s->record->init_size};
    int r = s->takes_over ? channel_resume(s->daemon.session, &init, s->record->features)
                          : answer_init(s);

    if (r == -EOPNOTSUPP)
        return errmsg_set(msg, -ERR_CONFIG,
                          "idmap: this kernel has no ID-mapped FUSE mounts; they need Linux 6.12");
    if (r < 0)
        return errmsg_set(msg, -ERR_IO, "cannot mount on %s: %s", SHORT_PATH(s->daemon.mount_point),
                          libfuse_log_cause("exited before it was mounted"));
    return 0;
}

static int prepare(struct server *s, struct errmsg *msg)
{
    struct daemon *d = &s->daemon;

    if (kcache_attach(d->kcache, d->volume, fuse_session_fd(d->session)) < 0)
        return errmsg_set(msg, -ERR_IO, "out of file descriptors");
    attr_cache_publish(d->kcache, &s->record->cached_until_ns);
    handles_restore(d);
    locks_start_paying(d);
    if (evictor_create(d->session, d->nodes, d->volume, &s->evictor) < 0 ||
        kcache_start(d->kcache, d->session) < 0)
        return errmsg_set(msg, -ERR_IO, "cannot start a thread");
    d->snapdir =
        snapdir_create(d, s->options.snapdir ? s->options.snapdir : FS_SNAPDIR, s->evictor);
    return 0;
}

static int run(struct server *s)
{
    return err_from_errno(-requests_run(&s->daemon, !s->options.sleeps));
}

/* --- before an upgrade --- */

static void announce(void *ctx, bool on)
{
    const struct server *s = ctx;

    attr_cache_disable(s->daemon.kcache, on);
}

static int store(void *ctx, bool paused, struct errmsg *msg)
{
    const struct server *s = ctx;

    await_kernel_caches(s);
    const fs_ino left = data_drain(s->daemon.volume);
    if (paused && left)
        return errmsg_set(msg, -ERR_NO_SPACE,
                          "the file with inode number %" PRIu64 " is being rewritten on a full "
                          "disk; free some space, or try again when it is closed",
                          left);
    return saved_check(s->told.fds[IPC_STATE], msg);
}

static void leave(void *ctx)
{
    struct server *s = ctx;

    reporter_stop(s->daemon.reporter);
    core_leave(s->daemon.volume);
    embedded_stop(s->embedded);
}

const struct server_kind server_of_volume = {.fuse_ops = daemon_ops,
                                             .probe = probe_shards,
                                             .contact = probe,
                                             .connect = connect_volume,
                                             .greet = greet,
                                             .prepare = prepare,
                                             .run = run,
                                             .quiesce = {announce, store, leave}};
