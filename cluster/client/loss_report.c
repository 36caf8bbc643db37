/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/loss_report.h"

#include "cluster/client/impl.h"

int client_report_loss(struct client *c)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_status);
    const struct msg_loss_report m = {client_session(c)};

    call_is_small(call);
    FRAME(&call->frame, loss_report, call->ticket.id, &m);
    int r = call_run(c, call, 0, NULL);
    return r < 0 ? r : -(int)call_status(call);
}
