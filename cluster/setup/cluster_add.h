/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_add.h - the files of a node that comes to a cluster later (raftfsctl node).
 *
 * They are made in the directory of cluster_init.h, beside ca.key: the data directory nK with its
 * identity, nK.crt, nK.key, and nK.conf last. What is there already and belongs to this node is
 * kept, so a call that was interrupted is simply repeated.
 */
#pragma once

#include "cluster/base/conf.h"
#include "cluster/setup/cluster_init.h"

struct cluster_add {
    const char *dir; /* absolute */
    uint64_t cluster;
    struct cluster_init_node node;
    const struct cluster_init_node *peers; /* the voters */
    unsigned n_peers;
    unsigned shards;
    unsigned machine_nodes; /* on its machine, itself included; 0: not to be written */
    const char *zone;      /* NULL: none */
    uint64_t heal_after_s; /* 0: never */
    uint32_t job_min_uid;  /* 0: not to be written */
};

/* Could they be made? ca.key is there, and nothing of another node is in their place. Looks only at
 * dir, cluster and node. -ERR_CONFIG, -ERR_NOT_FOUND, -ERR_EXISTS and those of identity.h. */
NODISCARD int cluster_add_check(const struct cluster_add *o, struct errmsg *msg);
NODISCARD int cluster_add(const struct cluster_add *o, struct errmsg *msg);

/* The address in the node's `peer` line, which lives in `conf`; or NULL. */
const char *cluster_conf_address(const struct conf *conf, uint32_t node);
/* The `peer` line of a node in a configuration: put or changed, with address NULL taken out. No
 * error if the file does not exist, for an administrator may keep client.conf elsewhere. A file
 * that would name no peer any more is left as it is. */
NODISCARD int cluster_conf_peer(const char *path, uint32_t node, const char *address,
                                struct errmsg *msg);
/* A client's configuration gets the `peer` lines of the text `from`. That text may be old, so nodes with a
 * higher id than all of its own stay, as do other lines. 1: the file has changed. */
NODISCARD int cluster_conf_copy_peers(const char *path, const char *from, struct errmsg *msg);
/* The node's own file, if it is there, gets the new address: in its peer line, and as what it listens
 * to if that was the old address. 1: that was so; 0: somebody has to look at `listen`. */
NODISCARD int cluster_conf_move(const char *path, uint32_t node, const char *address,
                                struct errmsg *msg);
