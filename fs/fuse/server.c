/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Start: store (embedded: raftfsd processes), client, volume or relay, mount. Stop, in reverse: unmounted or
 * signalled, workers end, buffers are flushed, the session closed, the embedded store stopped.
 */
#include "fs/fuse/server.h"

#include <fcntl.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>
#include <errno.h>
#include "cluster/base/clock.h"
#include "cluster/base/conf.h"
#include "cluster/base/fd.h"
#include "cluster/base/level.h"
#include "cluster/base/log.h"
#include "cluster/base/net.h"
#include "cluster/base/net/refusal_mark.h"
#include "cluster/base/text/shorten.h"
#include "cluster/client/admission.h"
#include "fs/core/core.h"
#include "fs/cache/cache.h"
#include "fs/fuse/base/lock_fence.h"
#include "fs/fuse/base/process_view.h"
#include "fs/fuse/embedded.h"
#include "fs/fuse/handles.h"
#include "fs/fuse/libfuse_log.h"
#include "fs/fuse/mount.h"
#include "fs/fuse/relay/relay.h"
#include "fs/fuse/reporter.h"
#include "fs/fuse/restart/standby.h"
#include "fs/fuse/server_impl.h"
#include "fs/fuse/snapdir/snapdir.h"
#include "fs/fuse/status/metrics.h"
#include "fs/fuse/status/outage_log.h"
#include "fs/lock/lock.h"
#include "mr/jobs/jobs.h"

#define SILENT_MS  3000 /* then it is said what is waited for */
#define PATIENT_MS 12000
#define LONGEST_MS 57000 /* in all; systemd gives a mount 90 s */
#define RETRY_US   200000
#define CHECK_MS   5000

/* --- the cluster --- */

static void on_session_lost(void *ctx)
{
    (void)ctx;
    log_event(LOG_WARN, "session lost: the mount was silent for too long, or was evicted");
}

/* Only if the conf needs it, because that directory may be on a filesystem that hangs. */
static void enter_start_dir(const char *conf_path)
{
    static const char *const keys[] = {"ca", "cert", "key"};
    struct conf *CLEANUP(conf_free) conf = NULL;
    const char *dir = getenv(SERVER_START_DIR);

    if (!dir || conf_load(conf_path, NULL, &conf) < 0)
        return;
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        const char *path = conf_get(conf, keys[i]);
        if (path && path[0] != '/' && chdir(dir) == 0)
            return;
    }
}

static void on_admission(void *server, int refusal)
{
    struct server *s = server;

    if (refusal == 0)
        close_fd(&s->refusal_mark);
    if (refusal == 0 || s->refusal_mark >= 0)
        return;
    s->refusal_mark = refusal_mark_open(s->cluster, s->daemon.mount_point);
    log_limited(LOG_WARN, "mount refused", "refused at=%s why=\"%s\"",
                SHORT_PATH(s->daemon.mount_point),
                refusal == -ERR_REMOVED ? "its certificate was revoked"
                : refusal == -ERR_TLS   ? "a certificate has expired, or is of another authority"
                                        : "its version does not fit the cluster");
}

static int start_client(struct server *s, struct errmsg *msg)
{
    struct daemon *d = &s->daemon;
    char host[64] = "localhost";

    if (s->options.backup)
        return mounted_backup_open(s, msg);
    (void)gethostname(host, sizeof(host) - 1);
    g_autofree char *name = g_strdup_printf("raftfs %s:%s", host, d->mount_point);
    g_free(s->conf);
    s->conf = s->told.flags & IPC_PRIVATE_STORE ? embedded_conf(s->told.store)
                                                : realpath(s->told.store, NULL);
    if (!s->conf)
        return errmsg_set(msg, -ERR_CONFIG, "conf=%s: %s", s->told.store, strerror(errno));
    if (s->takes_over)
        enter_start_dir(s->conf);
    const struct client_options o = {.conf = s->conf,
                                     .name = name,
                                     .on_session_lost = on_session_lost,
                                     .is_change = volume_is_change,
                                     .listener = cache_listener(d->cache),
                                     .reads_locally = true,
                                     .polls = !s->options.sleeps};
    int r = client_create(&o, &d->client, msg);
    if (r < 0)
        return r;
    s->cluster = client_cluster(d->client);
    client_watch_admission(d->client, on_admission, s);
    return 0;
}

static int start_store(struct server *s, struct errmsg *msg)
{
    return s->told.flags & IPC_PRIVATE_STORE ? embedded_start(s->told.store, &s->embedded, msg) : 0;
}

static uint32_t certificate_of(const struct client *c)
{
    struct guest_rights rights = {0};

    if (!client_guest(c, &rights))
        return client_reads_only(c) ? IPC_READ_ONLY : 0;
    return IPC_GUEST | (rights.read_only ? IPC_READ_ONLY : 0U) |
           (rights.one_user && rights.uids.n == 0 ? IPC_ONE_USER : 0U);
}

static void choose_kind(struct server *s, uint32_t certificate)
{
    if (s->options.backup)
        s->kind = server_of_backup();
    else
        s->kind = certificate & IPC_GUEST ? &server_of_guest : &server_of_volume;
    s->options.one_user = certificate & IPC_ONE_USER;
}

static int start_same_client(struct server *s, struct errmsg *msg)
{
    int r = start_client(s, msg);

    if (r < 0)
        return r;
    if (certificate_of(s->daemon.client) != (s->told.flags & IPC_CERTIFICATE) ||
        client_cluster(s->daemon.client) != s->told.cluster)
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s now names another cluster or kind of certificate; unmount and mount "
                          "again",
                          s->conf ? s->conf : s->told.store);
    return 0;
}

/* Reads the configuration again each time: it may be half replaced, or name only nodes that have left. */
static int reach_same_cluster(struct server *s, unsigned ms UNUSED, struct errmsg *msg)
{
    int r = start_same_client(s, msg);

    if (r == 0)
        r = s->kind->contact(s, SILENT_MS, msg);
    if (r == 0)
        return 0;
    client_destroy(TAKE(s->daemon.client));
    g_usleep(RETRY_US);
    return -ERR_UNREACHABLE;
}

struct wait {
    uint64_t began_ms;
    bool has_reported;
    bool for_upgrade; /* stays set, because the other groups elect their leaders only after it */
};

/* The time for a further try to reach the cluster, or 0. A try may take twice its time. */
static unsigned further_try_ms(const struct server *s, const struct wait *w)
{
    if (s->takes_over)
        return s->embedded && embedded_is_failing(s->embedded) ? 0 : PATIENT_MS;
    if (!w->for_upgrade && (!s->options.by_mount || s->embedded))
        return 0;
    const uint64_t spent_ms = clock_mono_ms() - w->began_ms;
    const unsigned ms = spent_ms < LONGEST_MS ? (unsigned)(LONGEST_MS - spent_ms) / 2 : 0;

    return ms >= SILENT_MS ? MIN(ms, PATIENT_MS) : 0;
}

/* Reports the first reason, and the first that is an upgrade: nodes that have just started have no leader yet. */
static void note_failed_try(const struct server *s, struct wait *w, const char *why)
{
    const bool meets_upgrade = !w->for_upgrade && strstr(why, FLOOR_NOTE);

    if (w->has_reported && !meets_upgrade)
        return;
    w->has_reported = true;
    w->for_upgrade = meets_upgrade;
    log_event(LOG_WARN, "waiting for the cluster: %s", why);
    if (!s->options.foreground && !s->takes_over)
        (void)fprintf(stderr, "raftfs: waiting for the cluster: %s\n", why);
}

int server_reach(struct server *s, int (*reach)(struct server *s, unsigned ms, struct errmsg *msg),
                 struct errmsg *msg)
{
    struct wait w = {.began_ms = clock_mono_ms()};
    int r = reach(s, SILENT_MS, msg);

    if (r == -ERR_UNREACHABLE) {
        note_failed_try(s, &w, msg->text);
        for (unsigned ms = PATIENT_MS; ms > 0; ms = further_try_ms(s, &w)) {
            r = reach(s, ms, msg);
            if (r != -ERR_UNREACHABLE)
                break;
            note_failed_try(s, &w, msg->text);
        }
        if (r == 0 && s->takes_over)
            log_event(LOG_INFO, "the wait for the cluster is over");
    }
    if (r < 0 && s->embedded)
        return errmsg_prefix(msg, r, "the private store does not start, see %s/n1.log",
                             s->told.store);
    return r < 0 ? errmsg_prefix(msg, r, "cannot mount the cluster of %s",
                                 s->conf ? s->conf : s->told.store)
                 : 0;
}

/* --- the kernel --- */

static struct fuse_session *_Atomic signalled_session;
static _Atomic bool signalled;

static void on_signal(int number UNUSED)
{
    signalled = true;
    struct fuse_session *session = signalled_session;
    if (session)
        fuse_session_exit(session);
}

/* Not before INIT is answered: libfuse drops the requests of a session that has ended. */
static void end_at_signal(struct fuse_session *session)
{
    signalled_session = session;
    if (signalled)
        fuse_session_exit(session);
}

static void unblock_signals(void)
{
    sigset_t none;

    (void)sigemptyset(&none);
    (void)pthread_sigmask(SIG_SETMASK, &none, NULL);
}

/* Unlike libfuse's, the handlers stay to the end: a signal to all processes comes again from the holder. */
static void catch_signals(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGTERM};
    const struct sigaction action = {.sa_handler = on_signal};
    struct sigaction now;

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (sigaction(numbers[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN)
            (void)sigaction(numbers[i], &action, NULL);
    unblock_signals();
}

static int create_session(struct server *s, struct errmsg *msg)
{
    const struct fuse_lowlevel_ops *ops = s->kind->fuse_ops();

    options_for_libfuse(&s->options, &s->args);
    s->daemon.session = fuse_session_new(&s->args, ops, sizeof(*ops), &s->daemon);
    if (!s->daemon.session)
        return errmsg_set(msg, -ERR_CONFIG, "%s", libfuse_log_cause("libfuse has failed"));
    catch_signals();
    return 0;
}

static int attach_device(struct server *s, const int32_t fds[IPC_FDS], struct errmsg *msg)
{
    g_autofree char *path = g_strdup_printf("/dev/fd/%d", fds[IPC_DEVICE]);

    if (fuse_session_mount(s->daemon.session, path) < 0)
        return errmsg_set(msg, -ERR_IO, "%s", libfuse_log_cause("libfuse refuses the device"));
    if (fds[IPC_GUARD_DEVICE])
        inval_process_attach(fds[IPC_GUARD_DEVICE], fds[IPC_GUARD_WAKE], fds[IPC_GUARD_USERS]);
    s->daemon.slots = slots_create(s->daemon.saved, fds[IPC_DEVICE]);
    int r = s->kind->greet(s, msg);
    end_at_signal(s->daemon.session);
    return r;
}

/* --- start --- */

static int start_first(struct server *s, struct errmsg *msg)
{
    unblock_signals();
    int r = start_store(s, msg);
    if (r == 0)
        r = start_client(s, msg);
    if (r < 0)
        return r;
    struct ipc_message m = {.type = IPC_MOUNT,
                            .flags = certificate_of(s->daemon.client),
                            .cluster = client_cluster(s->daemon.client)};
    if (s->backup)
        g_strlcpy(m.store, mounted_backup_path(s->backup), sizeof(m.store));
    choose_kind(s, m.flags);
    r = s->kind->connect(s, msg);
    if (r == 0)
        r = create_session(s, msg);
    if (r < 0)
        return r;
    ipc_send(SERVER_SOCKET, &m);
    if (!ipc_receive(SERVER_SOCKET, &m))
        return errmsg_set(msg, -ERR_IO, "exited before it was mounted");
    (void)close(m.fds[IPC_STATE]); /* second copies */
    if (m.fds[IPC_LOG])
        (void)close(m.fds[IPC_LOG]);
    return attach_device(s, m.fds, msg);
}

static int take_over(struct server *s, struct errmsg *msg)
{
    struct standby *standby = NULL;

    choose_kind(s, s->told.flags);
    int r = create_session(s, msg);
    if (r == 0)
        r = attach_device(s, s->told.fds, msg);
    if (r == 0)
        r = standby_create(s->daemon.slots, s->daemon.session, &standby);
    if (r == 0)
        r = start_store(s, msg);
    if (r == 0)
        r = s->kind->contact ? server_reach(s, reach_same_cluster, msg) : start_same_client(s, msg);
    if (r == 0)
        r = s->kind->connect(s, msg);
    standby_destroy(standby);
    return r;
}

static int start(struct server *s, struct errmsg *msg)
{
    struct daemon *d = &s->daemon;
    int r = saved_open(s->told.fds[IPC_STATE], &d->saved, msg);

    if (r < 0)
        return r;
    s->record = saved_inherit_one(d->saved, SAVED_SERVER);
    r = s->takes_over ? take_over(s, msg) : start_first(s, msg);
    if (r < 0)
        return r;
    process_view_set_device(mount_device(d->mount_point));
    if (d->lock_owners) /* a guest's relay has its own */
        d->fence = lost_locks_create(d);
    r = s->kind->prepare(s, msg);
    return r < 0 ? r : quiesce_create(d->slots, &s->kind->quiesce, s, &s->quiesce);
}

/* It changes nothing, for the old server is still at work. */
static int check(struct server *s, struct errmsg *msg)
{
    int r = saved_check(s->told.fds[IPC_STATE], msg);

    choose_kind(s, s->told.flags);
    if (r == 0 && (s->told.flags & IPC_PRIVATE_STORE))
        r = embedded_check(s->told.store, msg);
    if (r == 0)
        r = create_session(s, msg);
    if (r == 0)
        r = start_same_client(s, msg);
    if (r < 0)
        return r;
    r = s->kind->probe(s, CHECK_MS, msg);
    return r < 0 && !s->backup ? errmsg_prefix(msg, r, "cannot reach the cluster") : r;
}

static void stop(struct server *s)
{
    struct daemon *d = &s->daemon;

    kcache_stop(d->kcache);
    evictor_destroy(s->evictor);
    kcache_detach(d->kcache);
    signalled_session = NULL;
    if (d->session)
        fuse_session_destroy(d->session);
    ipc_say(SERVER_SOCKET, IPC_UNMOUNT, "");
    handles_close_all();
    metrics_stop(s->metrics);
    outage_log_destroy(s->outage_log);
    reporter_destroy(d->reporter);
    relay_destroy(s->relay);
    jobs_overlay_destroy(s->jobs);
    barrier_stop(d->barrier);
    if (d->volume)
        volume_close(d->volume);
    synth_table_destroy(d->synthetic);
    specs_destroy(d->specs);
    snapdir_destroy(d->snapdir);
    node_ids_destroy(d->nodes);
    threads_destroy(d->threads);
    barrier_destroy(d->barrier);
    lock_fence_destroy(d->fence);
    lock_owners_destroy(d->lock_owners);
    client_destroy(d->client);
    mounted_backup_close(s->backup);
    kcache_destroy(d->kcache);
    cache_destroy(d->cache);
    embedded_stop(s->embedded);
    fuse_opt_free_args(&s->args);
    options_finish(&s->options);
    slots_destroy(d->slots);
    saved_close(d->saved);
    g_free(s->conf);
}

/* Each request of a large file takes half a MiB, which malloc would give back to the kernel after each
 * and have it cleared again for the next: half the work of writing. */
static void keep_memory(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, MIB(4));
    /* Well above what one file's write buffer and its transactions take when the cluster is slow. */
    (void)mallopt(M_TRIM_THRESHOLD, MIB(24));
    /* Workers take turns at filling the cache, and each arena would keep the room that it once had. */
    (void)mallopt(M_ARENA_MAX, 2);
}

static int log_fd_of(const struct server *s)
{
    return s->told.fds[IPC_LOG] ? s->told.fds[IPC_LOG] : -1;
}

/* Paths come from the holder: those of the command line may be relative to a directory that it has left. */
static int configure(struct server *s, struct errmsg *msg)
{
    const struct ipc_message *told = &s->told;
    int r = options_parse(&s->args, &s->options, msg);

    s->takes_over = told->fds[IPC_DEVICE] != 0;
    s->refusal_mark = -1;
    s->daemon = (struct daemon){.mount_point = told->mount_point,
                                .idmap = s->options.idmap,
                                .max_read = s->options.max_read,
                                .readahead_kib = s->options.readahead_kib,
                                .upgrades = told->upgrades,
                                .crashes = told->crashes};
    s->daemon.cache = cache_create(VOLUME_CACHE);
    s->daemon.kcache = kcache_create(cache_changes(s->daemon.cache));
    if (s->options.trust_root)
        caller_trust_hidden_root();
    if (told->type == IPC_CHECK)
        log_init("raftfs", LOG_ERROR);
    if (!s->options.foreground)
        log_to(log_fd_of(s));
    return r;
}

static int serve(struct server *s)
{
    ASSERT(chdir("/") == 0);
    if (!s->options.foreground)
        background_detach(log_fd_of(s));
    slots_catch_crashes();
    ipc_say(SERVER_SOCKET, IPC_READY, "");
    int r = s->kind->run(s);
    quiesce_destroy(s->quiesce);
    inval_process_take_over(); /* the volume may take long to close */
    if (s->daemon.volume && volume_sync(s->daemon.volume) < 0) /* the log file has the details */
        r = -ERR_IO;
    log_event(LOG_INFO, "unmounted at=%s", s->daemon.mount_point);
    return r;
}

int server_main(int argc, char **argv)
{
    struct server s = {.args = FUSE_ARGS_INIT(argc, argv)};
    struct errmsg msg = {"out of memory, threads or file descriptors"};

    if (fcntl(SERVER_SOCKET, F_SETFD, FD_CLOEXEC) < 0 || !ipc_receive(SERVER_SOCKET, &s.told)) {
        (void)fprintf(stderr, SERVER_NAME ": only raftfs starts this\n");
        return 2;
    }
    const bool checks = s.told.type == IPC_CHECK;
    (void)prctl(PR_SET_NAME, checks ? "raftfs-check" : SERVER_NAME);
    keep_memory();
    int r = configure(&s, &msg);
    if (r == 0)
        r = checks ? check(&s, &msg) : start(&s, &msg);
    if (r < 0 || checks)
        ipc_say(SERVER_SOCKET, r < 0 ? IPC_FAILED : IPC_READY, r < 0 ? msg.text : "");
    if (checks || (r < 0 && s.takes_over))
        _exit(r < 0); /* the files and the session are another server's */
    if (r == 0)
        r = serve(&s);
    stop(&s);
    return r < 0;
}
