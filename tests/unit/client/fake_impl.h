/* SPDX-License-Identifier: Apache-2.0 */
/* fake_impl.h - what the files of the fake share: fake_node.c serves, fake_orders.c is fake_node.h,
 * fake_listen.c tells what changes. */
#pragma once

#include <pthread.h>
#include "cluster/base/level.h"
#include "cluster/base/net/tls.h"
#include "tests/unit/client/fake_node.h"

#define NODES  3
#define GROUPS 4

struct fake_shard {
    uint32_t gid, next;
};

struct held {
    struct fake_conn *conn; /* NULL: it is gone */
    struct buf *body;
    struct buf *rest; /* of an answer that has begun; else body is the request */
    unsigned type;
    uint64_t id;
};

struct script {
    enum fake_step step;
    uint32_t arg;
};

struct fake_node {
    uint32_t id; /* its address in the conf */
    int listener;
    GQueue script;
    uint32_t tell;
    bool tell_set, hang, lags;
    uint64_t hello_cluster;
    struct levels levels;
    bool tells_level;     /* that the cluster has risen: before its next answer */
    uint32_t hello_node, hello_protocol;
    unsigned accepted, closed;
    struct tls_ctx *tls;
};

struct fake_conn {
    struct fake_node *node;
    int fd;
    struct tls_conn *tls; /* NULL over a Unix socket */
    bool ready, greeted, closing;
    bool anywhere; /* its hello wants reads from whichever node */
    GByteArray *in;
};

/* A client that listens to a group, which is parked while conn is not NULL. */
struct fake_listening {
    uint64_t first_late; /* of m; 0: none */
    uint64_t term, last;
    GPtrArray *recalls; /* struct buf; the first has number 1 */
    struct fake_conn *conn;
    uint64_t id;
    struct msg_listen m; /* the last one */
    unsigned n;
};

struct fake {
    pthread_mutex_t lock;
    pthread_t thread;
    int wake;
    bool stop, release, backwards;
    const char *dir, *conf;
    struct fake_node nodes[NODES];
    unsigned n_nodes;
    bool tells;                            /* LOCATE lists the nodes */
    uint32_t leader, led[GROUPS];          /* group 0's; the others', by gid */
    struct fake_shard shards[FAKE_SHARDS]; /* next other than gid: frozen */
    GPtrArray *conns, *held;
    GArray *seen;        /* struct fake_seen */
    GHashTable *results; /* "client.seq" -> struct buf, the request's body */
    uint64_t last_session, live_above;
    struct fake_listening listening[GROUPS]; /* by gid */
    int refused;
    unsigned changed_bytes;
    unsigned n_voters;
};

void *fake_main(void *fake); /* the thread */
void fake_conn_free(struct fake *f, struct fake_conn *c);
void fake_put(struct fake_conn *c, const uint8_t *p, size_t n);

/* fake_listen.c */
void fake_listening_init(struct fake *f);
void fake_listening_finish(struct fake *f);
void fake_hear(struct fake *f, struct fake_conn *c, uint64_t id, struct bytes body);
void fake_deposed(struct fake *f, uint32_t gid, uint32_t leader);
/* Whether this transaction's answer comes with a promise. */
bool fake_promises(const struct fake *f, const struct msg_txn *m, uint32_t gid);
