/* SPDX-License-Identifier: Apache-2.0 */
/*
 * member.h - constants for the messages about members (msg.def.h), and looking one up.
 *
 * A drained node leads nothing until it is resumed (cluster/node/member/drain.h).
 */
#pragma once

#include "cluster/base/msg.h"

/* Of MEMBER_CHANGE, after those of enum member_op. */
enum member_op_5 {
    MEMBER_DRAIN = 4,
    MEMBER_RESUME = 5,
    MEMBER_ADDRESS = 6, /* it is at this address from now on */
};

/* Of MEMBERS_REPLY, on top of enum member_roles. */
enum member_roles_5 { MEMBER_DRAINED = 8 };

/* NULL: the reply does not list this node. */
static inline const struct member *member_find(const struct msg_members_reply *r, uint32_t node)
{
    for (uint32_t i = 0; i < r->n_members; i++)
        if (r->members[i].node == node)
            return &r->members[i];
    return NULL;
}

/* 0 also for a node that is not listed. */
static inline unsigned member_roles(const struct msg_members_reply *r, uint32_t node)
{
    const struct member *m = member_find(r, node);
    return m ? m->roles : 0;
}
