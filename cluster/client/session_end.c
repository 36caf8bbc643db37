/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/session_end.h"

#include "cluster/client/impl.h"

int client_session_end(struct client *c, uint64_t session, enum session_end *ret)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_session_end_reply);
    struct arena a CLEANUP(arena_finish) = {0};
    const struct msg_session_end m = {session};
    struct msg_session_end_reply reply;

    call_is_small(call);
    FRAME(&call->frame, session_end, call->ticket.id, &m);
    int r = call_run(c, call, deadline_in(UNASKED_MS), NULL);
    if (r < 0)
        return r;
    if (call_status(call) != 0)
        return -(int)call_status(call);
    if (call->reply_type != MSG_session_end_reply ||
        dec_session_end_reply(buf_bytes(call->reply), &a, &reply) < 0)
        return -ERR_INVALID;
    *ret = reply.listed      ? SESSION_END_PENDING
           : reply.timed_out ? SESSION_END_TIMED_OUT
                             : SESSION_END_FENCED;
    return 0;
}
