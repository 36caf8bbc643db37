/* SPDX-License-Identifier: Apache-2.0 */
/* clone.h - KV_CLONE: cluster/client/client.h (txn_clone) has the contract. */
#pragma once

#include "cluster/base/msg.h"

/* One entry ends with so many keys, or once it has copied so many bytes. Part of the format. */
#define CLONE_KEYS_MAX  1024
#define CLONE_BYTES_MAX MIB(1)

struct cow;
struct overlay;

/* The transaction's KV_CLONE; NULL: it is another kind. */
static inline const struct kv_write *clone_write(const struct msg_txn *t)
{
    return t->n_writes == 1 && t->writes[0].op == KV_CLONE ? &t->writes[0] : NULL;
}

/* Does it write [key, hi), and not one key? */
static inline bool write_is_range(const struct kv_write *w)
{
    return w->op == KV_DELETE_RANGE || w->op == KV_CLONE;
}

/* The range that a clone reads, as client keys in `space`; kv_check has accepted w. */
struct clone_source {
    struct bytes lo, hi;
    uint8_t space[2][KEY_MAX];
};
void clone_source(const struct kv_write *w, struct clone_source *ret);

/* Puts the next keys of the target into `slots`, counts their references in `cow`, and fills
 * reply->deleted. The source's mark exists. Errors go to `cow`. */
void clone_run(struct cow *e, const struct kv_write *w, uint64_t version, struct overlay *slots,
               struct msg_txn_reply *reply);
