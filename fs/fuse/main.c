/* SPDX-License-Identifier: Apache-2.0 */
/*
 * main.c - raftfs: options, start-up and shut-down of the FUSE daemon. raftfs(1) is its manual.
 *
 * Start: mount point, background, store (embedded: raftfsd processes), client, volume, overlays,
 * mount, ready. The certificate of a guest has no volume: there a relay takes its place (relay.h).
 * Stop, in reverse: unmounted or signalled, workers end, buffers are flushed, the
 * session closed, the embedded store stopped. All threads are started after the fork.
 */
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <stdarg.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <unistd.h>
#include "cluster/base/log.h"
#include "cluster/base/net.h"
#include "cluster/base/version.h"
#include "fs/cache/cache.h"
#include "fs/fuse/status/status_dir.h"
#include "fs/fuse/daemon.h"
#include "fs/fuse/embedded.h"
#include "fs/fuse/status/metrics.h"
#include "fs/fuse/mount.h"
#include "fs/fuse/options.h"
#include "fs/fuse/status/outage_log.h"
#include "fs/fuse/relay/relay.h"
#include "fs/fuse/snapdir/snapdir.h"
#include "fs/fuse/umount_helper.h"
#include "fs/fuse/workers.h"
#include "fs/guest/protocol.h"
#include "fs/lock/lock.h"
#include "mr/jobs/jobs.h"

#define SILENT_MS  3000 /* then it is said what is waited for */
#define PATIENT_MS 12000
#define AGAIN_MS   1000
#define LOOK_MS    5000 /* at whether the cluster is in reach */

struct program {
    struct options options;
    struct fuse_args args; /* what is for libfuse */
    struct embedded *embedded;
    struct jobs_overlay *jobs;
    struct outage_log *outage_log;
    struct evictor *evictor;
    struct metrics *metrics; /* NULL: nobody wants them */
    struct daemon daemon;
    struct relay *relay; /* a guest's; then the daemon has but a client and a session */
    void (*init)(void *userdata, struct fuse_conn_info *conn); /* the daemon's */
    char *mount_point;
    bool mounted, handlers;
    int ready_fd; /* -1: in the foreground */
    bool logs;    /* in the background, elsewhere than on stderr: */
    int log_fd;   /* a file, or -1: syslog */
};

static void usage(void)
{
    (void)printf(
        "usage: raftfs [options] [SOURCE] MOUNTPOINT\n"
        "\n"
        "Mounts a replicated file system, with a /jobs directory that runs MapReduce jobs.\n"
        "Without SOURCE or conf=, the files are kept in a private store on this machine.\n"
        "\n"
        "  SOURCE             same as conf=SOURCE, for mount(8) and fstab\n"
        "  -o conf=FILE       mount the cluster of FILE, the client.conf from raftfsctl init\n"
        "  -o data=DIR        directory of the private store [$XDG_DATA_HOME/raftfs]\n"
        "  -o replicas=N      number of raftfsd processes of the private store [1]\n"
        "  -o log=FILE        log file in the background [syslog, or raftfs.log in DIR]\n"
        "  -o http=HOST:PORT  serve Prometheus metrics there, e.g. 127.0.0.1:7081 [off]\n"
        "  -o writeback       return from changes before they are durable; much faster over a\n"
        "                     network, but a crash loses up to a second of them [off]\n"
        "  -o snapdir=NAME    name of the hidden directory of snapshots; empty: none [.snap]\n"
        "  -o idmap           allow ID-mapped bind mounts, for containers (Linux 6.12) [off]\n"
        "  -o trust_root      root has all capabilities if /proc does not show its process [off]\n"
        "  -o busy_poll=no    never poll; saves processor time, but each call takes longer [yes]\n"
        "  -o OPTION,...      mount options such as ro, noexec, allow_other and auto_unmount;\n"
        "                     see raftfs(1)\n"
        "  -f                 stay in the foreground\n"
        "  -d                 stay in the foreground and print every request\n"
        "  -h, --help         show this help\n"
        "  -V, --version      show the version\n"
        "\n"
        "unmount with: umount MOUNTPOINT, or fusermount3 -u MOUNTPOINT\n");
}

/* 0 to go on; else the exit status plus one. */
static int parse(struct program *p, struct errmsg *msg)
{
    struct options *o = &p->options;

    if (options_parse(&p->args, o, msg) < 0) {
        (void)fprintf(stderr, "raftfs: %s\n", msg->text);
        return 2 + 1;
    }
    if (o->help)
        usage();
    if (o->version)
        (void)printf("raftfs %s (libfuse %s)\n", version_full, fuse_pkgversion());
    if (o->help || o->version || o->fake)
        return 0 + 1;
    if (o->trust_root)
        caller_trust_hidden_root();
    if (o->remount && mount_remount(o->mount_point, o->flags, msg) < 0) {
        (void)fprintf(stderr, "raftfs: %s\n", msg->text);
        return 1 + 1;
    }
    return o->remount ? 0 + 1 : 0;
}

/* --- what it says --- */

static char libfuse_said[200];  /* its first line: the cause, if it does not mount */
static bool libfuse_line_ended; /* a line may come in several calls */

static void on_libfuse_log(enum fuse_log_level level, const char *fmt, va_list ap)
    __attribute__((format(printf, 2, 0)));

static void on_libfuse_log(enum fuse_log_level level, const char *fmt, va_list ap)
{
    char text[sizeof(libfuse_said)];

    if (level == FUSE_LOG_DEBUG) { /* -d */
        (void)vfprintf(stderr, fmt, ap);
        return;
    }
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    char *end = strchr(text, '\n');
    if (end)
        *end = '\0';
    log_limited(LOG_WARN, "libfuse", "libfuse: \"%s\"", text);
    if (!libfuse_line_ended) {
        (void)g_strlcat(libfuse_said, text, sizeof(libfuse_said));
        libfuse_line_ended = end != NULL;
    }
}

/* To the person who waits, and to the log. */
static void say_waiting(const struct program *p, const char *why)
{
    log_event(LOG_WARN, "waiting for the cluster: %s", why);
    if (p->ready_fd >= 0)
        (void)fprintf(stderr, "raftfs: waiting for the cluster: %s\n", why);
}

/* In the background: log=FILE, else syslog for a cluster and a file beside a private store. A
 * relative name counts from where we were called. */
static int open_log(struct program *p, struct errmsg *msg)
{
    const struct options *o = &p->options;
    char *path =
        o->log ? g_strdup(o->log) : g_build_filename(o->data ? o->data : "", "raftfs.log", NULL);
    int r = 0;

    if (p->ready_fd >= 0 && (o->log || !o->conf)) {
        p->log_fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
        if (p->log_fd < 0)
            r = errmsg_set(msg, -ERR_IO, "log %s: %s", path, strerror(errno));
    }
    g_free(path);
    if (p->ready_fd >= 0 && r == 0) {
        log_to(p->log_fd);
        p->logs = true;
    }
    return r;
}

/* --- start --- */

/* $XDG_DATA_HOME/raftfs, ~/.local/share/raftfs; root: /var/lib/raftfs. */
static char *default_data_dir(void)
{
    const char *xdg = getenv("XDG_DATA_HOME"), *home = getenv("HOME");

    if (xdg && *xdg == '/')
        return g_build_filename(xdg, "raftfs", NULL);
    if (geteuid() == 0)
        return g_strdup("/var/lib/raftfs");
    if (!home || *home != '/') { /* or each directory would have a store of its own */
        struct passwd *pw = getpwuid(geteuid());
        home = pw ? pw->pw_dir : "/";
    }
    return g_build_filename(home, ".local/share/raftfs", NULL);
}

static void on_session_lost(void *ctx)
{
    (void)ctx;
    log_event(LOG_WARN, "session lost: open files with unwritten data now return EIO");
}

static int start_store(struct program *p, const char **ret_conf, struct errmsg *msg)
{
    struct options *o = &p->options;

    if (o->conf) {
        int r = open_log(p, msg);
        char *conf = realpath(o->conf, NULL);
        if (r == 0 && !conf)
            r = errmsg_set(msg, -ERR_CONFIG, "conf=%s: %s", o->conf, strerror(errno));
        if (r < 0) {
            free(conf);
            return r;
        }
        free(o->conf);
        *ret_conf = o->conf = conf;
        return 0;
    }
    char *dir = o->data ? g_canonicalize_filename(o->data, NULL) : default_data_dir();
    free(o->data);
    o->data = dir;
    int r = mount_check_data_dir(p->mount_point, dir, msg);
    if (r == 0)
        r = embedded_start(dir, o->replicas, &p->embedded, ret_conf, msg);
    return r < 0 ? r : open_log(p, msg);
}

static int open_volume(struct program *p, unsigned ms, struct errmsg *msg)
{
    struct daemon *d = &p->daemon;
    struct volume_options vo = {.client = d->client,
                                .cache = d->cache,
                                .read_only = client_reads_only(d->client),
                                .writeback = p->options.writeback};
    struct client_cancel never;
    int r = client_cancel_init(&never);

    if (r < 0)
        return errmsg_set(msg, r, "eventfd: %s", err_text(r));
    volume_thread_cancel(&never); /* patience counts only with one */
    (void)volume_thread_patience(ms);
    r = d->volume ? 0 : volume_open(&vo, &d->volume, msg); /* the second time it may be there */
    if (r == 0)
        r = status_dir_create(d, &d->overlays[1], msg);
    if (r == 0)
        r = jobs_overlay_create(d->volume, &p->jobs, &d->overlays[0], msg);
    (void)volume_thread_patience(0);
    volume_thread_cancel(NULL);
    client_cancel_finish(&never);
    return r;
}

/* -ERR_UNREACHABLE: not within this time, and msg says why. */
static int reach_volume(struct program *p, unsigned ms, struct errmsg *msg)
{
    struct client *c = p->daemon.client;
    int r = client_probe(c, ms, msg);

    if (r == 0)
        r = open_volume(p, ms, msg);
    if (r != -ETIMEDOUT)
        return r;
    /* The node that led when we asked does not any more, or leads group 0 alone. */
    r = client_probe(c, AGAIN_MS, msg);
    return r < 0 ? r : errmsg_set(msg, -ERR_UNREACHABLE, "some of its groups have no leader");
}

static char *session_name(const struct program *p)
{
    char host[64] = "localhost";

    (void)gethostname(host, sizeof(host) - 1);
    return g_strdup_printf("raftfs %s:%s", host, p->mount_point);
}

static int start_client(struct program *p, const char *conf, struct errmsg *msg)
{
    struct daemon *d = &p->daemon;
    char *name = session_name(p);
    d->cache = cache_create(VOLUME_CACHE);
    d->kcache = kcache_create(cache_changes(d->cache));
    struct client_options co = {.conf = conf,
                                .name = name,
                                .on_session_lost = on_session_lost,
                                .listener = cache_listener(d->cache),
                                .polls = !p->options.sleeps};
    int r = client_create(&co, &d->client, msg);

    g_free(name);
    return r;
}

static int reach_directory(struct program *p, unsigned ms, struct errmsg *msg)
{
    return relay_find(p->relay, ms, msg);
}

/* Says what it waits for if that takes long. */
static int reach_cluster(struct program *p, const char *conf,
                         int (*reach)(struct program *p, unsigned ms, struct errmsg *msg),
                         struct errmsg *msg)
{
    int r = reach(p, SILENT_MS, msg);

    if (r == -ERR_UNREACHABLE) {
        say_waiting(p, msg->text);
        r = reach(p, PATIENT_MS, msg);
    }
    if (r < 0 && p->embedded)
        return errmsg_prefix(msg, r, "the private store does not start, see %s/n1.log",
                             p->options.data);
    return r < 0 ? errmsg_prefix(msg, r, "cannot mount the cluster of %s", conf) : 0;
}

static int probe_client(void *client, unsigned ms, struct errmsg *msg)
{
    int r = client_probe(client, ms, msg);

    if (r == 0 && client_reads_only(client))
        client_announce(client);
    return r;
}

static int start_volume(struct program *p, const char *conf, struct errmsg *msg)
{
    struct daemon *d = &p->daemon;

    if (client_reads_only(d->client))
        p->options.flags |= MS_RDONLY;
    int r = reach_cluster(p, conf, reach_volume, msg);
    if (r < 0)
        return r;
    if (client_reads_only(d->client))
        client_announce(d->client);
    if (p->embedded) {
        g_autofree char *name = session_name(p);
        embedded_await_level(d->client);
        embedded_end_predecessors(d->client, name);
    }
    d->n_overlays = 2;
    d->nodes = node_ids_create(d->volume);
    d->threads = threads_create();
    d->lock_owners = lock_owners_create(d->volume, UINT_MAX);
    r = synth_table_create(d, &d->synthetic);
    if (r == 0)
        r = request_watch_create(&d->watch);
    return r < 0 ? r : outage_log_create(probe_client, d->client, LOOK_MS, &p->outage_log);
}

static int start_relay(struct program *p, const struct guest_rights *rights, const char *conf,
                       struct errmsg *msg)
{
    struct options *o = &p->options;

    if (o->http)
        return errmsg_set(msg, -ERR_CONFIG,
                          "http=%s: a guest's mount has no metrics; use those of the nodes",
                          o->http);
    if (o->writeback)
        return errmsg_set(msg, -ERR_CONFIG,
                          "writeback: a guest's mount cannot use it; leave it out, or use a "
                          "client's certificate");
    if (o->idmap)
        return errmsg_set(msg, -ERR_CONFIG,
                          "idmap: a guest's mount cannot use it, because the node must know each "
                          "caller; leave it out, or use a client's certificate");
    if (o->snapdir && *o->snapdir)
        return errmsg_set(msg, -ERR_CONFIG,
                          "snapdir=%s: a guest's mount shows no snapshots; leave it out, or use a "
                          "client's certificate",
                          o->snapdir);
    if (!GUEST_ARCHITECTURE_FITS)
        return errmsg_set(msg, -ERR_CONFIG,
                          "a guest cannot mount on this architecture; use a client's certificate");
    if (rights->read_only)
        o->flags |= MS_RDONLY;
    o->one_user = rights->one_user;
    p->daemon.nodes = node_ids_create(NULL);
    int r = relay_create(p->daemon.client, o->debug, &p->relay);
    if (r == 0)
        r = reach_cluster(p, conf, reach_directory, msg);
    return r < 0 ? r : outage_log_create(relay_probe, p->relay, RELAY_PROBE_MS, &p->outage_log);
}

/* libfuse wants max_read= to be said twice. */
static void on_init(void *userdata, struct fuse_conn_info *conn)
{
    struct program *p = container_of(userdata, struct program, daemon);

    p->init(userdata, conn);
    conn->max_read = p->options.max_read;
}

/* The kernel's first request is INIT. Only when that is answered well there is a mount, and not an
 * empty directory. */
static int greet_kernel(struct program *p, struct errmsg *msg)
{
    struct fuse_session *s = p->daemon.session;
    struct fuse_buf buf = {0};
    int r;

    do
        r = fuse_session_receive_buf(s, &buf);
    while (r == -EINTR && !fuse_session_exited(s));
    r = r > 0 ? channel_greet(s, &buf, p->options.idmap) : -EIO;
    free(buf.mem);
    if (r == -EOPNOTSUPP)
        return errmsg_set(msg, -ERR_CONFIG,
                          "idmap: this kernel has no ID-mapped FUSE mounts; they need Linux 6.12");
    if (r == 0 && !fuse_session_exited(s))
        return 0;
    return errmsg_set(msg, -ERR_IO, "cannot mount on %s: %s", p->mount_point,
                      libfuse_said[0] ? libfuse_said : "exited before it was mounted");
}

#define NOT_OF_LIBFUSE (MS_NODIRATIME | MS_STRICTATIME | MS_LAZYTIME | MS_NOSYMFOLLOW)

static int mount_session(struct program *p, const struct fuse_lowlevel_ops *ops, struct errmsg *msg)
{
    struct daemon *d = &p->daemon;

    options_for_libfuse(&p->options, &p->args);
    d->session = fuse_session_new(&p->args, ops, sizeof(*ops), d);
    if (!d->session)
        return errmsg_set(msg, -ERR_CONFIG, "%s", libfuse_said);
    if (fuse_set_signal_handlers(d->session) < 0)
        return errmsg_set(msg, -ERR_IO, "cannot install signal handlers");
    p->handlers = true;
    if (fuse_session_mount(d->session, p->mount_point) < 0)
        return errmsg_set(
            msg, -ERR_IO, "cannot mount on %s: %s", p->mount_point,
            libfuse_said[0]
                ? libfuse_said
                : "check that /dev/fuse exists and that you can write to the directory");
    p->mounted = true;
    return 0;
}

static int mount_volume(struct program *p, struct errmsg *msg)
{
    struct daemon *d = &p->daemon;
    struct fuse_lowlevel_ops ops = *daemon_ops();

    d->mount_point = p->mount_point;
    d->idmap = p->options.idmap;
    p->init = ops.init;
    ops.init = on_init;
    int r = mount_session(p, &ops, msg);
    if (r < 0)
        return r;
    r = greet_kernel(p, msg);
    if (r < 0)
        return r;
    int device = fuse_session_fd(d->session);
    if (intake_create(device, !p->options.sleeps, &d->intake) < 0 ||
        kcache_attach(d->kcache, d->volume, device) < 0)
        return errmsg_set(msg, -ERR_IO, "out of file descriptors");
    if (evictor_create(d->session, d->nodes, d->volume, &p->evictor) < 0 ||
        kcache_start(d->kcache, d->session) < 0)
        return errmsg_set(msg, -ERR_IO, "cannot start a thread");
    d->snapdir = snapdir_create(d, p->options.snapdir ? p->options.snapdir : FS_SNAPDIR, p->evictor);
    return 0;
}

static int mount_relay(struct program *p, struct errmsg *msg)
{
    const struct fuse_lowlevel_ops none = {0};
    int r = mount_session(p, &none, msg);

    if (r == 0)
        r = relay_greet(p->relay, p->daemon.session, options_kernel_checks(&p->options), msg);
    if (r == 0 && evictor_create(p->daemon.session, p->daemon.nodes, NULL, &p->evictor) < 0)
        return errmsg_set(msg, -ERR_IO, "cannot start a thread");
    return r;
}

static int start_mount(struct program *p, struct errmsg *msg)
{
    int r = p->relay ? mount_relay(p, msg) : mount_volume(p, msg);

    if (r < 0)
        return r;
    mount_read_ahead(p->mount_point);
    umount_helper_register(p->mount_point, fuse_session_fd(p->daemon.session),
                           p->options.writeback);
    if (p->options.flags & NOT_OF_LIBFUSE)
        r = mount_set_flags(p->mount_point, p->options.flags, msg);
    return r;
}

static int program_run(struct program *p)
{
    if (p->relay)
        return relay_run(p->relay, p->daemon.nodes, p->evictor);
    int r = workers_run(&p->daemon);
    /* The volume may take long to close. */
    inval_process_take_over();
    return r;
}

static void program_stop(struct program *p)
{
    struct daemon *d = &p->daemon;

    kcache_stop(d->kcache);
    evictor_destroy(p->evictor);
    if (p->mounted)
        fuse_session_unmount(d->session);
    if (p->handlers)
        fuse_remove_signal_handlers(d->session);
    kcache_detach(d->kcache);
    handles_close_all();
    if (d->session)
        fuse_session_destroy(d->session);
    intake_destroy(d->intake);
    metrics_stop(p->metrics);
    outage_log_destroy(p->outage_log);
    relay_destroy(p->relay);
    request_watch_destroy(d->watch);
    jobs_overlay_destroy(p->jobs);
    if (d->volume)
        volume_close(d->volume);
    synth_table_destroy(d->synthetic);
    snapdir_destroy(d->snapdir);
    node_ids_destroy(d->nodes);
    threads_destroy(d->threads);
    lock_owners_destroy(d->lock_owners);
    client_destroy(d->client);
    kcache_destroy(d->kcache);
    cache_destroy(d->cache);
    embedded_stop(p->embedded);
    fuse_opt_free_args(&p->args);
    g_free(p->mount_point);
    options_finish(&p->options);
}

static int program_start(struct program *p, struct errmsg *msg)
{
    const char *conf = NULL;
    struct guest_rights rights;
    int r = start_store(p, &conf, msg);

    if (r == 0)
        r = start_client(p, conf, msg);
    if (r == 0)
        r = client_guest(p->daemon.client, &rights) ? start_relay(p, &rights, conf, msg)
                                                    : start_volume(p, conf, msg);
    if (r == 0 && p->options.http)
        r = metrics_start(p->options.http, conf, &p->daemon, p->outage_log, &p->metrics, msg);
    if (r == 0)
        r = start_mount(p, msg);
    return r;
}

/* Each worker has one for its cancel. Were they used up while a thousand wait for a cluster that is
 * down, no connection could be opened when it is back. */
static void take_descriptors(void)
{
    struct rlimit r;
    if (getrlimit(RLIMIT_NOFILE, &r) == 0 && r.rlim_cur < r.rlim_max) {
        r.rlim_cur = r.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &r);
    }
}

static void start_failed(struct program *p, const char *why)
{
    if (p->ready_fd < 0) {
        (void)fprintf(stderr, "raftfs: %s\n", why);
        return;
    }
    if (p->logs)
        log_event(LOG_ERROR, "not mounted: %s", why);
    background_failed(p->ready_fd, why);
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

int main(int argc, char **argv)
{
    struct program p = {.args = FUSE_ARGS_INIT(argc, argv), .ready_fd = -1, .log_fd = -1};
    struct errmsg msg = {0};

    if (argc == 1 && strcmp(argv[0], INVAL_PROCESS_NAME) == 0)
        return inval_process_main();
    if (strcmp(program_invocation_short_name, UMOUNT_HELPER_NAME) == 0)
        return umount_helper_main(argc, argv);
    int r = parse(&p, &msg);

    if (r) {
        program_stop(&p);
        return r - 1;
    }
    keep_memory();
    log_init("raftfs", LOG_INFO);
    fuse_set_log_func(on_libfuse_log);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGCHLD, SIG_DFL); /* ignored, as some leave it, no end of a raftfsd is told */
    take_descriptors();
    if (!p.options.foreground)
        closefrom(STDERR_FILENO + 1); /* whoever called us may wait for their end, or hold a lock */
    r = mount_point_prepare(p.options.mount_point, &p.mount_point, &msg);
    if (r == 0 && !p.options.foreground)
        r = background_begin(&p.ready_fd, &msg);
    if (r == 0)
        r = program_start(&p, &msg);
    if (r < 0) {
        start_failed(&p, msg.text);
        program_stop(&p);
        return 1;
    }
    ASSERT(chdir("/") == 0);
    if (p.ready_fd >= 0)
        background_ready(p.ready_fd, p.log_fd);
    log_event(LOG_INFO, "mounted at=%s%s", p.mount_point,
              client_reads_only(p.daemon.client) ? " read-only, because its certificate is" : "");
    r = program_run(&p);
    if (p.daemon.volume && volume_sync(p.daemon.volume) < 0) /* the log file has the details */
        r = -ERR_IO;
    log_event(LOG_INFO, "unmounted at=%s", p.mount_point);
    program_stop(&p);
    return r == 0 ? 0 : 1;
}
