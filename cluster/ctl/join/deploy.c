/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/deploy.h"

#include <errno.h>
#include <stdio.h>
#include "cluster/base/fd.h"
#include "cluster/base/net/addr.h"
#include "cluster/base/net/own_address.h"
#include "cluster/ctl/ctl.h"
#include "cluster/ctl/join/join.h"
#include "cluster/ctl/join/remote_join.h"
#include "cluster/setup/bundle_pack.h"
#include "cluster/setup/machine.h"

#define CONNECT_S     5
#define ADDRESSES_MAX 4

/* --- options ---------------------------------------------------------------------------------- */

bool deploy_options_check(const struct deploy_options *o, const char *command)
{
    struct bundle *CLEANUP(bundle_destroy) trial = bundle_create("/");
    struct errmsg msg;
    if (o->install && !o->ssh)
        return ctl_usage("%s: --install needs --ssh", command), false;
    if (o->mount && !o->ssh)
        return ctl_usage("%s: --mount needs --ssh; without ssh, give it to `bundle`", command),
               false;
    if (o->mount && bundle_set_mount(trial, o->mount, "client", &msg) < 0)
        return ctl_usage("%s: %s", command, msg.text), false;
    return true;
}

bool deploy_options_name_host(const struct deploy_options *o)
{
    return o->ssh[0] && !g_str_has_suffix(o->ssh, "@");
}

/* --- plans ------------------------------------------------------------------------------------ */

static struct deploy *create(const struct deploy_options *o, const char *dir, const char *host,
                             const char *holder, bool is_here)
{
    struct deploy *CLEANUP(deploy_destroy) d = g_new0(struct deploy, 1);
    struct errmsg msg;
    d->plan = bundle_create(dir);
    d->holder = holder;
    d->is_here = is_here;
    /* Nobody logs in here, so messages name no user. */
    d->destination =
        g_strconcat(is_here ? "" : o->ssh, deploy_options_name_host(o) ? "" : host, NULL);
    int err = o->mount ? bundle_set_mount(d->plan, o->mount, holder, &msg) : 0;
    if (err == 0 && !is_here)
        err = remote_join_create(d->destination, o->install, &d->remote, &msg);
    if (err < 0)
        return ctl_error("%s", msg.text), NULL;
    if (is_here && o->install)
        printf("%s: --install does not apply to this machine; see raftfs-install(8)\n", host);
    return TAKE(d);
}

struct deploy *deploy_create_client(const struct deploy_options *o, const char *dir,
                                    const char *holder)
{
    return create(o, dir, holder, holder, false);
}

struct deploy *deploy_create_nodes(const struct deploy_options *o, const char *dir,
                                   struct cluster_init_node *nodes, unsigned n)
{
    const char *first = nodes[0].address;
    struct addr a;
    if (addr_parse(first, NULL, &a) < 0 || a.local || a.port == 0)
        return ctl_error("node n%u: %s: expected HOST:PORT, e.g. 10.0.0.1:7001", nodes[0].id,
                         first),
               NULL;
    const bool is_own = own_address(first);
    struct deploy *d = create(o, dir, a.host, "client", is_own && !deploy_options_name_host(o));
    if (!d)
        return NULL;
    struct bundle *plan = d->plan;
    for (struct cluster_init_node *node = nodes; node < nodes + n; node++) {
        if (!machine_is_same(node->address, first))
            continue;
        g_autofree char *data = g_strdup_printf("%s/n%u", node->disk ? node->disk : dir, node->id);
        node->is_here = is_own;
        plan->nodes[plan->n_nodes++] =
            (struct bundle_node){.id = node->id,
                                 .listen = arena_strdup(&plan->arena, node->address),
                                 .data = arena_strdup(&plan->arena, data),
                                 .is_new = !bundle_has_joined(dir, node->id)};
    }
    return d;
}

void deploy_destroy(struct deploy *d)
{
    if (!d)
        return;
    remote_join_destroy(d->remote);
    bundle_destroy(d->plan);
    g_free(d->destination);
    g_free(d);
}

/* --- running join ----------------------------------------------------------------------------- */

/* Returns 0 or an errno. */
static int try_to_connect(const struct addr_sock *s)
{
    const struct timeval limit = {.tv_sec = CONNECT_S};
    int fd = socket(s->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool connects = fd >= 0 &&
                          setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
                          connect(fd, &s->any, s->len) == 0;
    const int no = connects ? 0 : errno == EINPROGRESS ? ETIMEDOUT : errno;
    close_fd(&fd);
    return no;
}

/* Only now is it known that the node listens. To `health`, a firewall may look like a node that does not run. */
static void warn_if_blocked(const struct deploy *d, const struct bundle_node *n)
{
    struct addr a;
    struct addr_sock all[ADDRESSES_MAX];
    int no = 0;
    const int count =
        addr_parse(n->listen, NULL, &a) < 0 ? 0 : addr_resolve(&a, NULL, all, ADDRESSES_MAX);
    for (int i = 0; i < count; i++)
        if ((no = try_to_connect(&all[i])) == 0)
            return;
    if (no != 0)
        (void)ctl_error("warning: %s: n%u runs, but %s cannot be reached from here (%s). Open that "
                        "port in the firewall of each node's machine, as by `ufw allow %u/tcp`, or "
                        "`firewall-cmd --permanent --add-port=%u/tcp && firewall-cmd --reload`",
                        d->destination, n->id, n->listen, strerror(no), a.port, a.port);
}

static void check_ports(const struct deploy *d, const char *report)
{
    for (const struct bundle_node *n = d->plan->nodes; n < d->plan->nodes + d->plan->n_nodes; n++) {
        g_autofree char *line = g_strdup_printf(JOIN_NODE_RUNS, n->id);
        if (strstr(report, line))
            warn_if_blocked(d, n);
    }
}

static int run_join(const struct deploy *d, const struct bundle *b, enum join_mode mode,
                    struct errmsg *msg)
{
    g_autoptr(GString) report = g_string_new(NULL);
    const int err = d->is_here           ? join_machine(b, mode, report, msg)
                    : mode == JOIN_CHECK ? remote_join_check(d->remote, b, report, msg)
                                         : remote_join_start(d->remote, b, report, msg);
    for (char *p = report->str; *p; p++)
        if (g_ascii_iscntrl(*p) && *p != '\n')
            *p = '?';
    g_autofree char *lines = g_strdup(report->str);
    for (char *rest = lines; rest && rest[0];)
        printf("%s: %s\n", d->destination, strsep(&rest, "\n"));
    (void)fflush(stdout);
    check_ports(d, report->str);
    return err;
}

bool deploy_check(struct deploy *d, const char *conf)
{
    struct errmsg msg;
    int err = conf ? bundle_pack_cluster(d->plan, conf, &msg) : 0;
    if (err == 0)
        err = run_join(d, d->plan, JOIN_CHECK, &msg);
    if (err < 0)
        (void)ctl_error("%s: %s", d->destination, msg.text);
    d->state = err == 0                  ? DEPLOY_READY
               : err == -ERR_UNREACHABLE ? DEPLOY_UNREACHABLE
                                         : DEPLOY_REFUSED;
    return err == 0;
}

static int pack(const struct deploy *d, struct bundle *b, struct errmsg *msg)
{
    const struct bundle *plan = d->plan;
    int err = plan->n_nodes == 0 ? bundle_pack(b, d->holder, msg) : 0;
    b->mount = plan->mount;
    b->mount_conf = plan->mount_conf;
    for (const struct bundle_node *n = plan->nodes; n < plan->nodes + plan->n_nodes && err == 0;
         n++) {
        g_autofree char *name = g_strdup_printf("n%u", n->id);
        /* A local node's data directory is already in place, and may be in use. */
        if (d->is_here)
            err = bundle_note_joined(b->dir, n->id, msg);
        if (err == 0)
            err = bundle_pack(b, name, msg);
    }
    return err == 0 && d->with_ca ? bundle_pack_ca(b, msg) : err;
}

bool deploy_join(struct deploy *d)
{
    struct bundle *CLEANUP(bundle_destroy) b = bundle_create(d->plan->dir);
    struct errmsg msg;
    ASSERT(d->state == DEPLOY_READY);
    int err = pack(d, b, &msg);
    if (err == 0)
        err = run_join(d, b, JOIN_START, &msg);
    for (unsigned i = 0; i < b->n_nodes && err == 0; i++)
        err = bundle_note_joined(b->dir, b->nodes[i].id, &msg);
    if (err < 0)
        (void)ctl_error("%s: %s; then run the same command again", d->destination, msg.text);
    return err == 0;
}
