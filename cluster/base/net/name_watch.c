/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/name_watch.h"

#include <string.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "cluster/base/net/own_address.h"
#include "cluster/base/net/resolve.h"

#define EAGER_MS       1000
#define SETTLED_MS     5000
#define LINK_LOCAL_NET 0xa9fe /* 169.254 */

struct name_watch {
    struct addr name;
    struct resolve_request *lookup; /* NULL until due_ms */
    uint64_t due_ms;
};

struct name_watch *name_watch_create(const char *address)
{
    struct name_watch w = {0};
    if (addr_parse(address, NULL, &w.name) < 0 || addr_is_numeric(&w.name) || w.name.port == 0 ||
        g_str_equal(w.name.host, "localhost"))
        return NULL;
    return g_memdup2(&w, sizeof(w));
}

void name_watch_destroy(struct name_watch *w)
{
    if (w)
        resolve_end(w->lookup);
    g_free(w);
}

bool name_watch_poll(struct name_watch *w, struct name_addresses *ret)
{
    if (!w || clock_mono_ms() < w->due_ms)
        return false;
    if (!w->lookup) {
        int done_fd;
        if (resolve_begin(&w->name, NULL, &w->lookup, &done_fd) == 0)
            close_fd(&done_fd);
        return false;
    }
    const int n = resolve_result(w->lookup, NULL, ret->all, NAME_ADDRESSES_MAX);
    if (n == -ERR_TIMEOUT)
        return false;
    resolve_end(TAKE(w->lookup));
    const bool is_settled = n > 0 && !name_address_is_provisional(&ret->all[0]);
    w->due_ms = clock_mono_ms() + (is_settled ? SETTLED_MS : EAGER_MS);
    if (n > 0)
        ret->n = n;
    return n > 0;
}

int name_addresses_find(const struct name_addresses *a, const struct addr_sock *s)
{
    for (int i = 0; i < a->n; i++)
        if (a->all[i].len == s->len && memcmp(&a->all[i].any, &s->any, s->len) == 0)
            return i;
    return -1;
}

bool name_address_is_provisional(const struct addr_sock *s)
{
    if (address_is_loopback(s))
        return true;
    if (s->any.sa_family == AF_INET6)
        return IN6_IS_ADDR_LINKLOCAL(&s->v6.sin6_addr);
    return ntohl(s->v4.sin_addr.s_addr) >> 16 == LINK_LOCAL_NET;
}
