/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_mounts.h"

#include "cluster/base/proto/counters.h"
#include "cluster/survey/health/finding.h"

void health_mounts(const struct health_view *v, GArray *ret)
{
    for (unsigned i = 0; i < v->n; i++) {
        const struct status_node *n = &v->nodes[i];
        if (counter_value(n->reply, COUNTER_mounts_unsafe, 0) > 0)
            findings_add(ret, HEALTH_WELL, "mount-unsafe", n->node,
                         "a mount on the machine of n%u lacks nosuid or nodev, so root on a client "
                         "can become root there; unless it asks for suid or dev, run there: "
                         "raftfsctl fstab update",
                         n->node);
        if (counter_value(n->reply, COUNTER_mounts_missing, 0) > 0)
            findings_add(ret, HEALTH_WELL, "mount-missing", n->node,
                         "a mount of /etc/fstab is missing on the machine of n%u; see there: "
                         "journalctl -b -u '*.mount'",
                         n->node);
        if (counter_value(n->reply, COUNTER_mounts_refused, 0) > 0)
            findings_add(
                ret, HEALTH_WELL, "mount-refused", n->node,
                "a mount on the machine of n%u is refused, probably for a revoked or "
                "expired certificate; the node's log has the mount point, and the mount's "
                "log (its log= file, or else journalctl -t raftfs) the reason; if expired, run "
                "`raftfsctl cert renew NAME` and copy NAME.crt there; if revoked but "
                "still trusted, remove NAME.crt and NAME.key there and run `raftfsctl "
                "cert add NAME --ssh=HOST` with its former restrictions; "
                "see \"A running mount is refused\" in raftfs-troubleshooting(7)",
                n->node);
    }
}
