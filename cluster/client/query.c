/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/query.h"

int client_query(struct client *c, uint32_t node, unsigned timeout_ms, unsigned type,
                 struct bytes body, unsigned answer_type, struct arena *a, struct bytes *ret,
                 struct errmsg *msg)
{
    struct buf *answer CLEANUP(buf_unref) = NULL;
    unsigned got = 0;
    int err = client_ask_node_msg(c, node, type, body, timeout_ms, &got, &answer, msg);

    if (err < 0)
        return err;
    if (got != answer_type)
        return errmsg_set(msg, -ERR_INVALID, "n%u refuses the request %s", node, msg_name(type));
    *ret = arena_copy(a, buf_bytes(answer));
    return 0;
}
