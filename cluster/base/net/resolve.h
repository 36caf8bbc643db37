/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resolve.h - asynchronous host name resolution, for callers with a deadline. getaddrinfo(3) has no
 * timeout, and blocks for half a minute if the DNS server is unreachable.
 *
 * Each request runs on a detached thread. The caller polls a descriptor, and may abandon the
 * request; the thread then exits when getaddrinfo returns. A process may have RESOLVE_PENDING_MAX
 * requests pending, including abandoned ones.
 *
 * Callable from any thread; each request belongs to one thread.
 */
#pragma once

#include "cluster/base/net/addr.h"

#define RESOLVE_PENDING_MAX 32

struct resolve_request;

/* *ret_fd becomes readable when the result is ready; the caller closes it. -ERR_BUSY: too many
 * requests are pending. */
NODISCARD int resolve_begin(const struct addr *a, struct errmsg *msg, struct resolve_request **ret,
                            int *ret_fd);
/* Returns what addr_resolve does, or -ERR_TIMEOUT if there is no result yet. */
NODISCARD int resolve_result(const struct resolve_request *l, struct errmsg *msg,
                             struct addr_sock *ret, int max);
void resolve_end(struct resolve_request *l); /* at any time; accepts NULL */
DEFINE_CLEANUP(struct resolve_request *, resolve_end)
