/* SPDX-License-Identifier: Apache-2.0 */
/*
 * claim.h - the record in group 0 that says which roll is in charge, and which node it may stop.
 *
 * It exists from a roll's first change until one has passed all machines, or `upgrade finish`. README.md has the
 * protocol. Calls with a client block, for about a minute if group 0 has no leader, and their errors come
 * with a message.
 */
#pragma once

#include "cluster/client/client.h"

struct claim {
    uint64_t owner;    /* random for each run; 0: there is no record */
    uint32_t node;     /* 0: none */
    char builds[1024]; /* that the owner installs, separated by commas */
    uint64_t index;    /* of the record when it was read */
};

struct claim claim_find(const struct msg_record_list_reply *records);
NODISCARD int claim_read(struct client *c, struct claim *ret_claim, struct errmsg *msg);
bool claim_has_build(const struct claim *claim, const char *build);

/* Replaces any earlier owner, and inherits its node. */
NODISCARD int claim_take(struct client *c, const char *builds, struct claim *ret_claim,
                         struct errmsg *msg);
/* These return -ERR_LOCKED if the claim was taken over or revoked. */
NODISCARD int claim_set_node(struct client *c, struct claim *own, uint32_t node,
                             struct errmsg *msg);
NODISCARD int claim_confirm(struct client *c, struct claim *own, struct errmsg *msg);
NODISCARD int claim_release(struct client *c, const struct claim *own, struct errmsg *msg);

/* Call it after an administrator has drained the node, so that no roll resumes it. */
NODISCARD int claim_revoke(struct client *c, uint32_t node, struct errmsg *msg);
/* Keeps a claim whose node is drained, because a repetition must resume that. */
NODISCARD int claim_remove_abandoned(struct client *c, struct errmsg *msg);
