/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_only_mounts.h - the mounts without a session that this node has heard from: read-only ones, which
 * announce themselves, and the guests that it serves.
 *
 * The list is only for people: it is kept in memory, and nothing depends on it. An entry expires like a
 * session, after SESSION_TIMEOUT_MS of silence. Mounts beyond SESSIONLESS_MAX, or beyond the share of
 * one certificate, are not listed. On the node's thread.
 */
#pragma once

#include "cluster/base/net.h"

struct conn;
struct node;

/* Adds or renews an entry. mount: a number that the mount has drawn. An empty name keeps the known one. */
void read_only_mounts_heard(struct node *n, const struct net_peer *from, uint64_t mount,
                            struct bytes name);
/* key: of its certificate. */
void read_only_mounts_gone(struct node *n, uint64_t key, uint64_t mount);
/* Appends the name and level (struct counter) of each that is older than this node. The names are borrowed. */
void read_only_mounts_list_behind(struct node *n, GArray *ret);
void read_only_mounts_finish(struct node *n);

int serve_mount_announce(struct conn *c, uint64_t id, struct bytes body);
int serve_mount_list(struct conn *c, uint64_t id, struct bytes body);
