/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/activity_report.h"

#include "cluster/client/impl.h"

int client_report_activity(struct client *c, const struct msg_activity_report *m,
                           uint64_t deadline_ns, struct client_cancel *cancel)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_status);

    call_is_small(call);
    FRAME(&call->frame, activity_report, call->ticket.id, m);
    return call_run(c, call, deadline_ns, cancel);
}
