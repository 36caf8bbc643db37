/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/places.h"

#include "cluster/client/query.h"

int places_ask(struct client *c, uint32_t node, unsigned timeout_ms, struct arena *a,
               struct msg_groups_reply *ret, struct errmsg *msg)
{
    return CLIENT_QUERY(c, node, timeout_ms, groups, &(struct msg_groups){0}, groups_reply, a, ret,
                        msg);
}
