/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_watch.h - keeps looking up the name that a server listens on.
 *
 * The first answer may not last: while a machine has no address, systemd-resolved and nss-myhostname(8) give its own
 * name a loopback or link-local one. To wait for a better one would stop servers that are meant to be on loopback.
 *
 * Nothing here waits for the resolver. One thread at a time.
 */
#pragma once

#include "cluster/base/net/addr.h"

#define NAME_ADDRESSES_MAX 8

struct name_addresses {
    struct addr_sock all[NAME_ADDRESSES_MAX];
    int n; /* at least 1 */
};

struct name_watch;

/* NULL if the address cannot change, or has port 0. The others accept that. */
struct name_watch *name_watch_create(const char *address);
void name_watch_destroy(struct name_watch *w);
/* To be called about once a second or more. True: a lookup has just succeeded. */
bool name_watch_poll(struct name_watch *w, struct name_addresses *ret);

/* The index of `s`, or -1. */
int name_addresses_find(const struct name_addresses *a, const struct addr_sock *s);
/* Is it a loopback or link-local address? */
bool name_address_is_provisional(const struct addr_sock *s);
