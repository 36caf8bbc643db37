/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/resolve.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/thread.h"

#define ADDRS_MAX 8

struct resolve_request {
    struct addr addr;
    int done_fd;       /* write end of a pipe; closed when the result is ready */
    _Atomic int refs;  /* the caller and the thread; the last one frees it */
    _Atomic bool done; /* the fields below are valid */
    int n;
    struct addr_sock socks[ADDRS_MAX];
    struct errmsg msg;
};

static _Atomic int pending;

void resolve_end(struct resolve_request *l)
{
    if (l && --l->refs == 0)
        g_free(l);
}

static void *thread_main(void *arg)
{
    struct resolve_request *l = arg;
    l->n = addr_resolve(&l->addr, &l->msg, l->socks, ADDRS_MAX);
    l->done = true;
    pending--;
    close(l->done_fd);
    resolve_end(l);
    return NULL;
}

static int begin(const struct addr *a, struct resolve_request **ret, int *ret_fd)
{
    int fd[2];
    if (pipe2(fd, O_CLOEXEC) < 0)
        return errno;
    struct resolve_request *l = g_new0(struct resolve_request, 1);
    l->addr = *a;
    l->done_fd = fd[1];
    l->refs = 2;
    int no = -thread_start_masked(NULL, thread_main, l);
    if (no != 0) {
        g_free(l);
        close(fd[0]);
        close(fd[1]);
        return no;
    }
    *ret = l;
    *ret_fd = fd[0];
    return 0;
}

int resolve_begin(const struct addr *a, struct errmsg *msg, struct resolve_request **ret,
                  int *ret_fd)
{
    int no = ++pending > RESOLVE_PENDING_MAX ? EBUSY : begin(a, ret, ret_fd);
    if (no == 0)
        return 0;
    pending--;
    if (no == EBUSY)
        return errmsg_set(msg, -ERR_BUSY, "look up %s: %d others wait for the resolver", a->host,
                          RESOLVE_PENDING_MAX);
    return errmsg_set(msg, err_from_errno(no), "look up %s: %s", a->host, strerror(no));
}

int resolve_result(const struct resolve_request *l, struct errmsg *msg, struct addr_sock *ret,
                   int max)
{
    if (!l->done)
        return errmsg_set(msg, -ERR_TIMEOUT, "look up %s: the resolver does not answer",
                          l->addr.host);
    if (l->n < 0)
        return errmsg_set(msg, l->n, "%s", l->msg.text);
    int n = MIN(l->n, max);
    memcpy(ret, l->socks, (size_t)n * sizeof(*ret));
    return n;
}
