/* SPDX-License-Identifier: Apache-2.0 */
/*
 * near.h - reads values out of the replica in this very process, for the jobs that a node runs.
 *
 * Through a client the bytes of a value are copied nine times, and half of that by the node's one
 * thread. Here the thread that wants them reads the state store itself. It sees what a transaction
 * with these reads would see.
 */
#pragma once

#include "cluster/base/bytes.h"

struct near_read {
    struct bytes key;
    size_t off, len; /* of the value */
    uint8_t *to;     /* room for len bytes */
    size_t got;      /* fewer than len: the value ends before, or is not there */
};

struct near {
    /* Any thread. At most TXN_READS_MAX keys of one shard, as of one moment. False: that cannot be done
     * here and now, and `to` may hold anything. Then a transaction reads them, or tells what is wrong. */
    bool (*read)(struct near *near, struct near_read *reads, unsigned n);
};
