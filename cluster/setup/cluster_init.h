/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_init.h - makes a new cluster's files: certificates, configurations, data directories.
 *
 * In DIR (made with mode 0700 if absent, else it must be empty):
 *
 *     nK/identity                   data directory of each node, 0700
 *     ca.crt ca.key                 the cluster's certificate authority
 *     nK.crt nK.key  client.crt client.key  admin.crt admin.key
 *     nK.conf  client.conf  admin.conf      for raftfsd, raftfs and raftfsctl (raftfs.conf(5))
 *     machine-nK.crt .key .conf     for mounts on the machine of nK (machine_key.h)
 *
 * An embedded cluster (raftfs's own, all nodes on this machine) listens on Unix sockets DIR/nK.sock
 * and has no certificates. Keys have mode 0600 from their creation. client.conf is written last: if
 * it is there, all is there. A call that fails leaves nothing behind. What an interrupted one left
 * of an embedded cluster is removed by the next.
 *
 * Everything is synced when it returns. Blocks for some 10 ms.
 */
#pragma once

#include "cluster/base/err.h"
#include "cluster/base/limits.h"
#include "cluster/base/proto/zones.h"

#define INIT_UNFINISHED "init.unfinished"
#define INIT_ORIGIN     "init.from"

struct cluster_init_node {
    uint32_t id;
    const char *address; /* where it listens and where the others find it */
    const char *disk;    /* the parent of its data directory (machine.h); NULL: DIR */
    bool is_here;        /* a lookup has shown that it is on this machine */
};

/* Puts data into the directory of each node, before any configuration is there. */
struct cluster_init_fill {
    uint64_t (*incarnation)(void *arg, uint32_t node); /* that the data knows it by; 0: none */
    int (*put)(void *arg, const struct cluster_init_node *nodes, unsigned n, const char *data_dir,
               struct errmsg *msg);
    void (*undo)(const char *data_dir); /* if something fails afterwards */
    void *arg;
    const char *origin; /* identifies the data, and is kept in the file INIT_ORIGIN; may be NULL */
};

struct cluster_init {
    const char *dir;
    const char *name; /* for comments in the files; NULL: the directory's name */
    const struct cluster_init_node *nodes;
    unsigned n_nodes;  /* beyond VOTERS_MAX, some begin as learners; not so with `fill` */
    unsigned embedded; /* not 0: so many nodes on Unix sockets; nodes is not looked at */
    unsigned local;    /* the same on 127.0.0.1, with certificates; n1 listens on `port`, n2 on */
    unsigned port;     /* the next one, and so on */
    unsigned shards;   /* 0: SHARDS_DEFAULT */
    unsigned groups;   /* besides group 0, which has all shards if there are none */
    bool balance_auto; /* it begins with automatic placement */
    bool is_repeatable; /* DIR has the file INIT_UNFINISHED meanwhile, for init_repeat.h */
    const struct zones *zones;            /* NULL: no node has one */
    const struct cluster_init_fill *fill; /* NULL: the cluster begins empty */
};

/* How many groups there should be: one for each node to lead, none if there is one node. */
unsigned cluster_init_groups(unsigned n_nodes, unsigned shards);

/* -ERR_CONFIG: what was asked for is wrong; -ERR_EXISTS: DIR is not empty; -ERR_IO and the like.
 * All with one line for the operator. */
NODISCARD int cluster_init(const struct cluster_init *o, struct errmsg *msg);

/* "n1=127.0.0.1:7001", split in place: ret->address points into text. -ERR_CONFIG. */
NODISCARD int cluster_init_parse_node(char *text, struct cluster_init_node *ret,
                                      struct errmsg *msg);
