/* SPDX-License-Identifier: Apache-2.0 */
/* server_guest.c - starts, runs and quiesces the mount of a guest, which has a relay in place of a volume. */
#include "cluster/base/level.h"
#include "fs/fuse/relay/relay.h"
#include "fs/fuse/server_impl.h"
#include "fs/fuse/status/outage_log.h"
#include "fs/guest/protocol.h"

static const struct fuse_lowlevel_ops *no_ops(void)
{
    static const struct fuse_lowlevel_ops none;

    return &none;
}

static int check_options(const struct options *o, struct errmsg *msg)
{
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
    return 0;
}

static int probe(struct server *s, unsigned ms, struct errmsg *msg)
{
    struct relay *relay = NULL;
    int r = relay_create(s->daemon.client, NULL, false, &relay);

    if (r == 0)
        r = relay_find(relay, ms, msg);
    relay_destroy(relay);
    return r == -ERR_TOO_BIG ? 0 : r; /* the mount that restarts has a place already */
}

/* An empty request for a mount that no node knows does nothing. */
static int contact(struct server *s, unsigned ms, struct errmsg *msg)
{
    uint32_t ids[NODES_MAX];
    const unsigned known = client_nodes(s->daemon.client, ids, NODES_MAX);
    struct enc e CLEANUP(enc_finish) = {0};
    struct buf *reply = NULL;
    unsigned type;
    int r = -ERR_UNREACHABLE;

    enc_files(&e, &(struct msg_files){0});
    for (unsigned i = 0; i < known && r < 0; i++)
        r = client_ask_node_msg(s->daemon.client, ids[i], MSG_files, enc_view(&e), ms, &type,
                                &reply, msg);
    buf_unref(reply);
    return r;
}

static int reach_directory(struct server *s, unsigned ms, struct errmsg *msg)
{
    int r = relay_find(s->relay, ms, msg);

    /* A guest may not ask for a node's status, so it knows no more than that. */
    if (r == -ERR_UNREACHABLE && client_meets_old_stores(s->daemon.client))
        return errmsg_prefix(msg, r, FLOOR_NOTE "on the nodes, where `raftfsctl health` says why");
    if (r == -ERR_TOO_BIG && s->takes_over) /* it has lost its place, and waits for another */
        return -ERR_UNREACHABLE;
    return r == -ERR_NOT_FOUND && s->takes_over ? 0 : r; /* the directory may come back */
}

static int connect_relay(struct server *s, struct errmsg *msg)
{
    struct daemon *d = &s->daemon;
    int r = check_options(&s->options, msg);

    d->nodes = node_ids_create(NULL);
    node_ids_restore(d->nodes, d->saved);
    if (r == 0)
        r = relay_create(d->client, d->saved, s->options.debug, &s->relay);
    if (r == 0)
        r = server_reach(s, reach_directory, msg);
    return r < 0 ? r : outage_log_create(relay_probe, s->relay, RELAY_PROBE_MS, &s->outage_log);
}

static int greet(struct server *s, struct errmsg *msg)
{
    if (s->takes_over)
        return 0;
    return relay_greet(s->daemon.session, options_kernel_checks(&s->options),
                       s->options.readahead_kib, &s->record->features, msg);
}

static int prepare(struct server *s, struct errmsg *msg)
{
    relay_attach(s->relay, s->daemon.session, s->daemon.slots, s->record->features,
                 s->options.readahead_kib);
    if (evictor_create(s->daemon.session, s->daemon.nodes, NULL, &s->evictor) < 0)
        return errmsg_set(msg, -ERR_IO, "cannot start a thread");
    return 0;
}

static int run(struct server *s)
{
    return relay_run(s->relay, s->daemon.nodes, s->evictor, !s->options.sleeps);
}

static void announce(void *ctx, bool on)
{
    const struct server *s = ctx;

    relay_pin(s->relay, on);
}

static int store(void *ctx, bool paused UNUSED, struct errmsg *msg)
{
    const struct server *s = ctx;

    if (!relay_drain(s->relay))
        return errmsg_set(msg, -ERR_BUSY, "the mount is moving to another node; try again");
    return saved_check(s->told.fds[IPC_STATE], msg);
}

static void leave(void *ctx UNUSED)
{
}

const struct server_kind server_of_guest = {.fuse_ops = no_ops,
                                            .probe = probe,
                                            .contact = contact,
                                            .connect = connect_relay,
                                            .greet = greet,
                                            .prepare = prepare,
                                            .run = run,
                                            .quiesce = {announce, store, leave}};
