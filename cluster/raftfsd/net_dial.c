/* SPDX-License-Identifier: Apache-2.0 */
/* Going out: a name is looked up, then each address is tried in turn. */
#include <errno.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/net/tcp_stall.h"
#include "cluster/raftfsd/net_impl.h"

static void dial_failed(struct uv_conn *c, const char *why)
{
    log_limited(LOG_INFO, "dial", "connect to=\"%s\" error=\"%s\"", c->text, why);
    conn_die(c, -ERR_UNREACHABLE);
}

/* Begins a connect to the next address; false: none is left, errno tells of the last one. */
static bool try_next(struct uv_conn *c)
{
    while (c->next_sock < c->n_socks) {
        const struct addr_sock *s = &c->socks[c->next_sock++];
        int fd = socket(s->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (fd < 0)
            continue;
        if (connect(fd, &s->any, s->len) == 0 || errno == EINPROGRESS) {
            c->stage = STAGE_CONNECT; /* young before and after */
            c->connect_ms = clock_mono_ms();
            conn_attach(c, fd);
            conn_poll(c);
            return true;
        }
        int saved = errno;
        close(fd);
        errno = saved;
    }
    return false;
}

void dial_connected(struct uv_conn *c)
{
    int err = 0;
    socklen_t n = sizeof(err);
    if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &err, &n) < 0)
        err = errno;
    if (err == 0) {
        conn_ready(c, c->socks[0].any.sa_family == AF_UNIX);
        return;
    }
    conn_detach(c);
    errno = err;
    if (!try_next(c))
        dial_failed(c, strerror(errno));
}

void dial_tick(struct uv_conn *c)
{
    if (c->stage != STAGE_CONNECT || clock_mono_ms() - c->connect_ms < TCP_CONNECT_MS)
        return;
    /* The dialer of a forwarded connection cannot see this stall, and has other nodes to try. */
    if ((c->next_sock == c->n_socks && !c->onward) || !tcp_is_stalled(c->fd))
        return;
    conn_detach(c);
    errno = ETIMEDOUT;
    if (!try_next(c))
        dial_failed(c, strerror(errno));
}

/* Each dial begins with another address by chance: silent ones may take all the time that a dial
 * has. */
static void shuffle(struct uv_conn *c)
{
    struct addr_sock socks[DIAL_ADDRESSES_MAX];
    int first = c->n_socks > 1 ? g_random_int_range(0, c->n_socks) : 0;
    memcpy(socks, c->socks, sizeof(socks));
    for (int i = 0; i < c->n_socks; i++)
        c->socks[i] = socks[(first + i) % c->n_socks];
}

/* n: what addr_resolve gave. */
static void take_addresses(struct uv_conn *c, int n, const struct errmsg *msg)
{
    if (n < 0) {
        dial_failed(c, msg->text);
        return;
    }
    c->n_socks = n;
    shuffle(c);
    if (!try_next(c))
        dial_failed(c, strerror(errno));
}

void dial_resolved(struct uv_conn *c)
{
    struct errmsg msg;
    int n = resolve_result(c->lookup, &msg, c->socks, DIAL_ADDRESSES_MAX);
    resolve_end(TAKE(c->lookup));
    conn_detach(c);
    take_addresses(c, n, &msg);
}

static void resolve(struct uv_conn *c, const struct addr *addr)
{
    struct errmsg msg;
    int fd;
    if (addr_is_numeric(addr)) {
        int n = addr_resolve(addr, &msg, c->socks, DIAL_ADDRESSES_MAX);
        take_addresses(c, n, &msg);
    } else if (resolve_begin(addr, &msg, &c->lookup, &fd) < 0) {
        dial_failed(c, msg.text);
    } else {
        conn_attach(c, fd);
        conn_poll(c);
    }
}

struct net_conn *dial_start(struct net *net, const char *address, void *user)
{
    struct net_uv *n = container_of(net, struct net_uv, net);
    struct addr addr;
    struct errmsg msg;
    if (addr_parse(address, &msg, &addr) < 0) {
        log_limited(LOG_WARN, "dial address", "connect error=\"%s\"", msg.text);
        return NULL;
    }
    struct uv_conn *c = conn_create(n, true, STAGE_RESOLVE);
    c->conn.user = user;
    g_strlcpy(c->text, address, sizeof(c->text));
    if (!addr.local && !n->tls) {
        dial_failed(c, "a TCP address needs certificates (ca, cert, key)");
        return &c->conn;
    }
    resolve(c, &addr);
    return &c->conn;
}
