/* SPDX-License-Identifier: Apache-2.0 */
/*
 * own_address.h - whether the other nodes can reach this machine at an address (addr.h).
 *
 * A name counts as its first address, which is the one that a node binds. The functions that take
 * text may wait for the DNS. Any thread.
 */
#pragma once

#include "cluster/base/err.h"
#include "cluster/base/net/addr.h"

/* True for 127.0.0.0/8 and ::1. */
bool address_is_loopback(const struct addr_sock *s);

/* True for the address of an interface, and for loopback and wildcard addresses. */
bool own_address(const char *address);

/* -ERR_CONFIG, with the remedy: `listen` is a name for loopback, as Debian's installer makes the name of
 * each machine, but `peer` is on another machine. */
NODISCARD int own_address_check_name(const char *listen, const char *peer, struct errmsg *msg);
