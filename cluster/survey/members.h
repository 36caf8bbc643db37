/* SPDX-License-Identifier: Apache-2.0 */
/*
 * members.h - asks a cluster which nodes belong to it, and asks its leader to change that.
 *
 * Both find the leader themselves: node by node, following the hints. If the deadline has all but passed, they get
 * up to three seconds for one round.
 */
#pragma once

#include "cluster/base/member.h"
#include "cluster/client/client.h"

struct members {
    struct msg_members_reply reply;
    struct arena arena; /* of what is in it */
};
void members_finish(struct members *m);
static inline UNUSED void members_finish_p(struct members *m)
{
    members_finish(m);
}

/* As the leader sees it. -ERR_UNREACHABLE, with a reason, past the deadline. */
NODISCARD int members_ask(struct client *c, uint64_t deadline_ns, struct members *ret,
                          struct errmsg *msg);
/* As this node sees it, now. */
NODISCARD int members_ask_node(struct client *c, uint32_t node, unsigned timeout_ms,
                               struct members *ret, struct errmsg *msg);
/* A string in the arena; "" for a node that is not among them. */
const char *members_address(const struct members *m, uint32_t node);

/* Sends the leader of group 0 a request that is answered by a status. Returns this verdict, with
 * its text. If the answer is lost, the request is sent again. -ERR_UNREACHABLE: no leader until the
 * deadline. */
NODISCARD int members_tell(struct client *c, unsigned type, struct bytes body, uint64_t deadline_ns,
                           struct errmsg *msg);

/* The same for a request that is answered by a message of type `answer`; *ret gets the message's
 * body. */
NODISCARD int members_get(struct client *c, unsigned type, struct bytes body, unsigned answer,
                          uint64_t deadline_ns, struct buf **ret, struct errmsg *msg);

/* Asks the leader for a change and returns its verdict. 0: it is done, or was so already; else an
 * error with text. If the answer is lost, the request is sent again, which is harmless.
 * -ERR_UNREACHABLE: no leader until the deadline. */
NODISCARD int members_change(struct client *c, unsigned op, uint32_t node, const char *address,
                             uint64_t deadline_ns, struct errmsg *msg);
