/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsd: wires the node to sockets, disks and clocks (raftfsd(8)). */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "cluster/base/lack.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/command_line.h"
#include "cluster/base/identity.h"
#include "cluster/base/msg.h"
#include "cluster/base/net/own_address.h"
#include "cluster/base/net/tls.h"
#include "cluster/base/version.h"
#include "cluster/node/member/quarantine.h"
#include "cluster/node/replica/ballast.h"
#include "cluster/raftfsd/activity_service.h"
#include "cluster/raftfsd/guest_service.h"
#include "cluster/raftfsd/held_keys.h"
#include "cluster/raftfsd/job_service.h"
#include "cluster/raftfsd/log_gate.h"
#include "cluster/raftfsd/mount_watch.h"
#include "cluster/raftfsd/start_check.h"
#include "cluster/raftfsd/systemd.h"
#include "cluster/raftfsd/web_service.h"

#define EXIT_USAGE 2
/* The time for the jobs to end in order. For that they must reach a leader of the cluster. All
 * nodes of a private store stop together, so soon it has no leader. */
#define JOBS_STOP_MS         3000
#define PRIVATE_JOBS_STOP_MS 200
/* A private store (no TLS: Unix sockets only) is mounted and unmounted often. Recovery reads one or
 * two segments in full, whatever is in them: 64 MiB take 0.1 s each. */
#define PRIVATE_SEGMENT_BYTES MIB(16)

struct options {
    char *conf;
    int parent_fd; /* -1: none */
    gboolean check, version;
    uint32_t vote_without[NODES_MAX];
    unsigned n_vote_without;
};

struct daemon {
    char *conf_path;
    struct daemon_conf conf;
    struct identity identity;
    int lock_fd;
    struct tls_ctx *tls;
    struct held_keys keys;
    struct rng rng;
    struct log_gate *gate;
    struct host *host;
    struct disk *disk;
    struct store_maker *stores;
    struct node *node;
    struct job_service *jobs; /* NULL: it has not started, or is being stopped */
    struct job_service *jobs_stopping;
    struct guest_service *guests;
    struct activity_service *activity;
    struct web_service *pages; /* NULL: none are wanted */
    struct metrics *metrics;
    struct mount_watch *mounts;
    _Atomic bool jobs_stopped;
    unsigned leads; /* so many groups */
    bool hand_over; /* hands over what this node leads before the end */
};

/* Prints one line, whatever is quoted in it. "<3>" tells the journal that it is an error. */
static void tell(const char *text)
{
    g_autofree char *line = g_strdup(text);
    for (char *p = line; *p; p++)
        if (g_ascii_iscntrl(*p))
            *p = '?';
    fprintf(stderr, "%sraftfsd: %s\n", systemd_logs_stderr() ? "<3>" : "", line);
    systemd_notify("STATUS=%s", line);
}

/* systemctl status shows it. */
static void tell_status(const struct daemon *d, const char *event)
{
    systemd_notify("%sSTATUS=n%u serves, and leads %u %s", event, d->conf.node, d->leads,
                   d->leads == 1 ? "group" : "groups");
}

/* --- what the node asks of its host ----------------------------------------------------------- */

/* This clock goes on while the machine sleeps: a leader that wakes up has no lease any more. */
static uint64_t boot_ns(void *ctx)
{
    return clock_boot_ns();
}

static uint64_t wall_ns(void *ctx)
{
    return clock_wall_ns();
}

static void certificate_ends(void *ctx, uint64_t *ret_own, uint64_t *ret_authority)
{
    const struct daemon *d = ctx;
    if (d->tls)
        tls_ctx_ends(d->tls, ret_own, ret_authority);
}

static void more_counters(void *ctx, struct counter_list *list)
{
    const struct daemon *d = ctx;
    counter_add(list, COUNTER_job_min_uid, d->conf.job_min_uid);
    mount_watch_counters(d->mounts, list);
    guest_service_counters(d->guests, list);
    if (d->jobs)
        job_service_counters(d->jobs, list);
}

/* Nothing is put in order: the next start copes with a crash. */
NORETURN static void on_fatal(void *ctx, int err, const char *text)
{
    log_event(LOG_ERROR, "fatal error=%s text=\"%s%s\"", err_name(err), text, lack_remedy(err));
    systemd_notify("STATUS=%s", text);
    _exit(EXIT_FAILURE);
}

/* Ends the process at once: nothing has to be put in order, and there is no cluster to end sessions
 * with. */
static void on_removed(void *ctx, const char *text)
{
    const struct daemon *d = ctx;
    struct errmsg msg;
    if (quarantine_set_aside(d->disk, d->conf.data, d->identity.incarnation, &msg) < 0)
        tell(msg.text);
    tell(text);
    _exit(EXIT_FAILURE);
}

static void on_log(void *ctx, int level, const char *text)
{
    struct daemon *d = ctx;
    uint64_t suppressed;
    if (level > (int)d->conf.log_level ||
        !log_gate_pass(d->gate, clock_mono_ms(), (enum log_level)level, text, &suppressed))
        return;
    if (suppressed > 0)
        log_event((enum log_level)level, "%s suppressed=%" PRIu64, text, suppressed);
    else
        log_event((enum log_level)level, "%s", text);
}

static const struct msg_held_keys *held_keys(void *ctx)
{
    struct daemon *d = ctx;
    return d->tls ? held_keys_look(&d->keys, d->conf_path, d->conf.cluster) : NULL;
}

static void on_lead(void *ctx, uint32_t gid, bool leading)
{
    struct daemon *d = ctx;
    if (leading)
        d->leads++;
    else
        d->leads--;
    if (!d->jobs) /* this node is about to end */
        return;
    tell_status(d, "");
    job_service_lead(d->jobs, gid, leading);
}

static void on_other(void *ctx, struct net_conn *c, const struct net_peer *from, unsigned type,
                     uint64_t id, struct bytes body)
{
    struct daemon *d = ctx;
    if (activity_service_serve(d->activity, c, from, type, id, body))
        return;
    if (guest_service_serve(d->guests, c, from, type, id, body))
        return;
    if (d->jobs && job_service_serve(d->jobs, c, type, id, body))
        return;
    struct enc CLEANUP(enc_finish) e = {0};
    const struct msg_status m = {
        .status = d->jobs_stopping ? ERR_BUSY : ERR_INVALID,
        .detail = bytes_str("this node does not support this request"),
    };
    FRAME(&e, status, id, &m);
    node_answer(d->node, node_conn_token(d->node, c), enc_view(&e));
}

/* --- start ------------------------------------------------------------------------------------ */

static int load_tls(struct daemon *d, struct errmsg *msg)
{
    const struct daemon_conf *c = &d->conf;
    if (!c->ca)
        return 0;
    int err = tls_ctx_create(c->cert, c->key, c->ca, msg, &d->tls);
    if (err < 0)
        return err;
    const struct tls_peer *self = tls_ctx_self(d->tls);
    if (self->cluster != c->cluster)
        return errmsg_set(msg, -ERR_CONFIG,
                          "certificate %s is of cluster %016" PRIx64 ", %s says %016" PRIx64
                          ": correct \"cert\" or \"cluster\"",
                          c->cert, self->cluster, d->conf_path, c->cluster);
    if (self->role != ROLE_NODE || self->node != c->node)
        return errmsg_set(msg, -ERR_CONFIG,
                          "certificate %s is for \"%s\", %s says node n%u: correct \"cert\" or "
                          "\"node\"",
                          c->cert, self->name, d->conf_path, c->node);
    return 0;
}

/* The data directory must belong to this node, and to a cluster with these members. */
static int check_identity(struct daemon *d, struct errmsg *msg)
{
    const struct daemon_conf *c = &d->conf;
    uint32_t voters[VOTERS_MAX] = {0};
    unsigned n_voters = MIN(c->n_peers, VOTERS_MAX); /* further peers begin as learners */
    for (unsigned i = 0; i < n_voters && !c->join; i++)
        voters[i] = c->peers[i].id;
    int err = identity_read(c->data, &d->identity, msg);
    if (err == 0)
        err = identity_check(c->data, &d->identity, c->cluster, c->node, msg);
    if (err == 0)
        err = identity_check_voters(c->data, &d->identity, voters, c->join ? 1 : n_voters, msg);
    if (err == 0) {
        struct disk *disk = disk_posix_create();
        err = quarantine_check(disk, c->data, c->node, msg);
        disk_posix_destroy(disk);
    }
    return err;
}

static int daemon_load(struct daemon *d, const char *path, struct errmsg *msg)
{
    d->conf_path = realpath(path, NULL);
    if (!d->conf_path)
        return errmsg_set(msg, -ERR_CONFIG, "configuration %s: %s", path, strerror(errno));
    int err = daemon_conf_load(d->conf_path, &d->conf, msg);
    if (err == 0)
        err = load_tls(d, msg);
    if (err == 0)
        err = check_identity(d, msg);
    return err == 0 ? start_check_readable(&d->conf, msg) : err;
}

static int start_node(struct daemon *d, const struct options *o, struct errmsg *msg)
{
    const struct daemon_conf *c = &d->conf;
    struct node_config config = {
        .cluster = c->cluster,
        .id = c->node,
        .incarnation = d->identity.incarnation,
        .data_dir = c->data,
        .shards = c->shards,
        .groups = c->groups,
        .balance_auto = c->balance_auto,
        .peers = c->peers,
        .n_peers = c->n_peers,
        .join = c->join,
        .zone = c->zone,
        .heal_after_s = c->heal_after_s,
        .election_ticks = c->election_ticks,
        .heartbeat_ticks = c->heartbeat_ticks,
        .lease = c->lease_reads,
        .lease_drift_ticks = c->lease_drift_ticks,
        .scrub_period_s = c->scrub_period_s,
        .scrub_rate = c->scrub_rate,
        .scrub_max_age_s = c->scrub_max_age_s,
        .backup_max_age_s = c->backup_max_age_s,
        .job_access = c->job_access,
        .log_share = c->log_share,
        .write_once_bytes = c->write_once ? WRITE_ONCE_BYTES : 0,
        .snapshot_tick_bytes = c->snapshot_tick_bytes,
        .segment_bytes = c->ca ? 0 : PRIVATE_SEGMENT_BYTES,
        .n_vote_without = o->n_vote_without,
    };
    memcpy(config.vote_without, o->vote_without, sizeof(config.vote_without));
    const struct node_env env = {
        .disk = d->disk,
        .net = net_uv_net(host_net(d->host)),
        .stores = d->stores,
        .rng = &d->rng,
        .mono_ns = boot_ns,
        .wall_ns = wall_ns,
        .fatal = on_fatal,
        .log = on_log,
        .on_lead = on_lead,
        .on_other = on_other,
        .on_removed = on_removed,
        .certificate_ends = certificate_ends,
        .held_keys = held_keys,
        .more_counters = more_counters,
        .ctx = d,
    };
    return node_create(&config, &env, &d->node, msg);
}

/* This is no error, because a tunnel may lead to the loopback address. */
static void warn_of_loopback(const struct daemon_conf *c)
{
    struct errmsg msg;
    for (unsigned i = 0; i < c->n_peers && c->n_listen == 1; i++)
        if (own_address_check_name(c->listen[0], c->peers[i].address, &msg) < 0) {
            log_event(LOG_WARN, "listen: %s", msg.text);
            return;
        }
}

/* After a power cut, DHCP or the DNS may come back long after this machine. The unit counts as started
 * meanwhile, because logins wait for it. Nothing is open yet, so a signal may simply end the process. */
static void await_addresses(const struct daemon_conf *c)
{
    struct errmsg why, told = {""};
    for (; start_check_lacks_address(c, &why); g_usleep(G_USEC_PER_SEC)) {
        if (g_str_equal(why.text, told.text))
            continue;
        log_event(LOG_WARN, "waiting for the network: %s", why.text);
        systemd_notify("READY=1\nSTATUS=n%u waits for the network: %s", c->node, why.text);
        told = why;
    }
}

/* Binds before it opens the node, so that a busy port is noticed first, and listens after that, so
 * that nobody can connect before the node is there. */
static int daemon_start(struct daemon *d, const struct options *o, struct errmsg *msg)
{
    if (chdir("/") < 0)
        return errmsg_set(msg, err_from_errno(errno), "chdir /: %s", strerror(errno));
    int err = identity_lock(d->conf.data, &d->lock_fd, msg);
    if (err < 0)
        return err;
    if (d->tls)
        await_addresses(&d->conf);
    fd_raise_limit(); /* connections and RocksDB's tables want more than the usual 1024 */
    rng_seed_os(&d->rng);
    d->gate = log_gate_create();
    d->host = host_create(d->tls);
    d->disk = host_disk(d->host, disk_posix_create());
    g_autofree char *removed = ballast_make_way(d->disk, d->conf.data);
    if (removed)
        log_event(LOG_WARN, "disk-full: removed %s to free space", removed);
    store_rocks_set_cache(MIB(d->conf.store_cache_mib));
    d->stores = store_rocks_maker_create();
    d->stores->wake = host_wake;
    d->stores->wake_arg = d->host;
    if (o->parent_fd >= 0)
        err = host_watch_parent(d->host, o->parent_fd, msg);
    warn_of_loopback(&d->conf);
    for (unsigned i = 0; i < d->conf.n_listen && err == 0; i++)
        err = net_uv_bind(host_net(d->host), d->conf.listen[i], msg);
    if (err == 0 && d->tls) /* The directories of a private store are only copied together. */
        err = identity_start(d->conf.data, rng_next(&d->rng) | 1, &d->identity, msg);
    if (err == 0)
        err = start_node(d, o, msg);
    if (err == 0)
        err = activity_service_create(&d->conf, d->host, d->node, &d->activity, msg);
    if (err == 0)
        d->guests = guest_service_create(&d->conf, d->conf_path, d->host, d->node,
                                         activity_service_collector(d->activity));
    if (err == 0)
        err = job_service_start(&d->conf, d->conf_path, d->host, d->node,
                                activity_service_jobs(d->activity), &d->jobs, msg);
    if (err == 0 && d->conf.http) {
        d->metrics = metrics_create(d->host, d->node);
        err =
            web_service_start(&d->conf, d->conf_path, d->node, d->jobs, d->metrics, &d->pages, msg);
    }
    if (err == 0 && d->tls)
        d->mounts = mount_watch_create(d->conf.cluster);
    if (err == 0)
        err = net_uv_listen(host_net(d->host), msg);
    return err;
}

static void on_left(void *ctx)
{
    struct daemon *d = ctx;
    host_stop(d->host);
}

static void daemon_leave(void *arg)
{
    struct daemon *d = arg;
    node_leave(d->node, on_left, d);
}

static void *stop_jobs(void *arg)
{
    struct daemon *d = arg;
    web_service_stop(d->pages);
    guest_service_stop(d->guests);
    job_service_stop(d->jobs_stopping);
    d->jobs_stopped = true;
    if (d->hand_over)
        host_post(d->host, daemon_leave, d);
    else
        host_stop(d->host);
    return NULL;
}

/* The loop goes on until the jobs have stopped and leadership is handed over, or time is over, or a
 * second signal comes. Then the process ends at once: that is always safe, crash and shutdown are
 * one path, and whatever tasks are still running end with it. */
static void run_until_jobs_stopped(struct daemon *d)
{
    pthread_t thread;
    d->jobs_stopping = d->jobs;
    d->jobs = NULL;
    if (pthread_create(&thread, NULL, stop_jobs, d) != 0) {
        stop_jobs(d);
        return;
    }
    host_stop_within(d->host, d->tls ? JOBS_STOP_MS : PRIVATE_JOBS_STOP_MS);
    (void)host_run(d->host, d->node);
    if (!d->jobs_stopped) {
        log_event(LOG_INFO, "end without waiting for jobs");
        _exit(EXIT_SUCCESS);
    }
    (void)pthread_join(thread, NULL);
}

static void daemon_finish(struct daemon *d)
{
    if (d->jobs) { /* the start failed */
        web_service_stop(d->pages);
        job_service_stop(d->jobs);
    }
    metrics_destroy(d->metrics);
    guest_service_destroy(d->guests);
    activity_service_destroy(d->activity);
    node_destroy(d->node);
    mount_watch_destroy(d->mounts);
    store_maker_destroy(d->stores);
    disk_posix_destroy(d->disk);
    host_destroy(d->host);
    log_gate_destroy(d->gate);
    tls_ctx_destroy(d->tls);
    held_keys_finish(&d->keys);
    daemon_conf_finish(&d->conf);
    if (d->lock_fd >= 0)
        close(d->lock_fd);
    free(d->conf_path);
}

static int daemon_run(const struct options *o)
{
    struct daemon d = {.lock_fd = -1};
    struct errmsg msg = {""};
    int err = daemon_load(&d, o->conf, &msg);
    if (err == 0 && o->check) {
        struct errmsg warning = {""};
        err = start_check_rest(&d.conf, &warning, &msg);
        if (warning.text[0])
            tell(warning.text);
        for (unsigned i = 0; i < d.conf.n_warnings; i++) {
            errmsg_prefix(&d.conf.warnings[i], 0, "warning");
            tell(d.conf.warnings[i].text);
        }
    } else if (err == 0) {
        log_init("raftfsd", d.conf.log_level);
        if (systemd_logs_stderr())
            log_to(-1); /* syslog(3) leads there, too, with levels */
        for (unsigned i = 0; i < d.conf.n_warnings; i++)
            log_event(LOG_WARN, "%s", d.conf.warnings[i].text);
        err = daemon_start(&d, o, &msg);
    }
    if (err < 0) {
        errmsg_set(&msg, err, "%s%s", msg.text[0] ? msg.text : err_text(err), lack_remedy(err));
        tell(msg.text);
    } else if (o->check) {
        printf("ok: node n%u of cluster %016" PRIx64 ", data in %s\n", d.conf.node, d.conf.cluster,
               d.conf.data);
    } else {
        log_event(LOG_INFO, "start node=n%u cluster=%016" PRIx64 " listen=\"%s\" data=\"%s\"",
                  d.conf.node, d.conf.cluster, d.conf.listen[0], d.conf.data);
        tell_status(&d, "READY=1\n");
        int number = host_run(d.host, d.node);
        systemd_notify("STOPPING=1");
        log_event(LOG_INFO, "stop why=\"%s\"", number ? strsignal(number) : "the parent ended");
        d.hand_over = number != 0 && d.tls; /* a private store's other nodes end, too */
        run_until_jobs_stopped(&d);
    }
    daemon_finish(&d);
    return err < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* --- options ---------------------------------------------------------------------------------- */

static int usage(const char *text)
{
    g_autofree char *line = g_strdup_printf("%s; see raftfsd --help", text);
    tell(line);
    return EXIT_USAGE;
}

int main(int argc, char **argv)
{
    struct options o = {.parent_fd = -1};
    g_autofree char *vote_without = NULL;
    const GOptionEntry entries[] = {
        {"conf", 'c', 0, G_OPTION_ARG_FILENAME, &o.conf, "Configuration of this node", "FILE"},
        {"check", 0, 0, G_OPTION_ARG_NONE, &o.check,
         "Check configuration, certificates and data directory, then exit", NULL},
        {"parent-fd", 0, 0, G_OPTION_ARG_INT, &o.parent_fd,
         "Exit when the pipe on this descriptor is closed", "N"},
        {"vote-without", 0, 0, G_OPTION_ARG_FILENAME, &vote_without,
         "After going back in time, do not wait for these lost nodes", "nID,..."},
        {"version", 0, 0, G_OPTION_ARG_NONE, &o.version, "Print the version and exit", NULL},
        {NULL},
    };
    signal(SIGPIPE, SIG_IGN);
    umask(077);
    log_init("raftfsd", LOG_INFO);

    g_autoptr(GOptionContext) context = g_option_context_new("- run a node of a raftfs cluster");
    g_autoptr(GError) error = NULL;
    g_option_context_add_main_entries(context, entries, NULL);
    if (!command_line_parse(context, &argc, &argv, &error))
        return usage(error->message);
    if (o.version) {
        printf("raftfsd %s\n", version_full);
        return EXIT_SUCCESS;
    }
    if (argc > 1) {
        g_autofree char *text = g_strdup_printf("unexpected argument \"%s\"", argv[1]);
        return usage(text);
    }
    if (vote_without && !daemon_conf_parse_nodes(vote_without, o.vote_without, &o.n_vote_without))
        return usage("--vote-without: expected names of nodes, e.g. n2,n3");
    if (!o.conf)
        return usage("no configuration given: raftfsd -c FILE");
    int status = daemon_run(&o);
    g_free(o.conf);
    return status;
}
