/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/refusal.h"

#include <inttypes.h>

#define DETAIL_MAX 500u

static const char *advice(int code)
{
    switch (code) {
    case ERR_DENIED:
        return "use the cluster's admin.conf";
    case ERR_NO_SPACE:
        return "remove files or make its disk larger; raftfsctl health names the full ones";
    case ERR_BUSY:
    case ERR_STALE:
    case ERR_NO_SESSION:
    case ERR_CONFIG_NUM:
    case ERR_STOPPED:
    case ERR_CLOSED:
        return "try again in a moment";
    case ERR_NOT_LEADER:
    case ERR_WRONG_GROUP:
    case ERR_TIMEOUT:
    case ERR_UNREACHABLE:
        return "is there a quorum? See raftfsctl status";
    case ERR_MOVING:
        return "try again when raftfsctl status shows that nothing moves";
    case ERR_NOT_FOUND:
    case ERR_EXISTS:
    case ERR_REMOVED:
    case ERR_NO_OWNER:
        return "raftfsctl status lists the nodes and groups";
    case ERR_FORMAT:
    case ERR_INVALID:
        return "the versions may differ: upgrade all nodes, mounts and raftfsctl";
    case ERR_TOO_BIG:
        return "raftfsctl(8) names the limits";
    case ERR_TLS:
    case ERR_WRONG_CLUSTER:
        return "check that the configuration and its certificates are those of this cluster";
    default:
        return "see raftfsctl health, and the log of the node";
    }
}

int refusal_set(struct errmsg *msg, int err, uint32_t node, struct bytes detail)
{
    int code = ABS(err);
    if (detail.n > 0)
        return errmsg_set(msg, -code, "%.*s", (int)MIN(detail.n, DETAIL_MAX),
                          (const char *)detail.p);
    (void)errmsg_set(msg, -code, "%s; %s", err_text(code), advice(code));
    return node ? errmsg_prefix(msg, -code, "n%" PRIu32 " answers", node) : -code;
}
