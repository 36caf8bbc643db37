/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_settle.c - a mount that has failed over waits until its old node has settled its changes, or has lost its
 * session (fs/guest/binding.c). The new node asks the old one, which the guest may be unable to reach. And a node
 * that has restarted does not leave its old session to expire.
 */
#include "cluster/base/limits.h"
#include "cluster/base/msg.h"
#include "cluster/raftfsd/guest_impl.h"

#define FORWARD_MS 2000
#define CLOSE_MS   300

int guest_settle_forward(struct guest_service *s, const struct guest_request *q)
{
    struct {
        struct fuse_in_header head;
        struct guest_settle_in in;
    } request = {.head = {.len = sizeof(request), .opcode = GUEST_SETTLE}};
    struct enc reply CLEANUP(enc_finish) = {0};

    ASSERT(q->wants.n == sizeof(request));
    memcpy(&request.in, q->wants.p + sizeof(request.head), sizeof(request.in));
    if (q->forwarded || request.in.node == s->id)
        return -EAGAIN;
    const int r =
        guest_ask_node(s, request.in.node, bytes_of(&request, sizeof(request)), FORWARD_MS, &reply);
    const bool settled = r == 0 && reply.n == sizeof(struct fuse_out_header) &&
                         get_le32(reply.p + offsetof(struct fuse_out_header, error)) == 0;
    return settled ? 0 : -EAGAIN;
}

/* Only the leader of group 0 accepts it. */
static void close_session(struct client *c, uint64_t session)
{
    struct enc e CLEANUP(enc_finish) = {0};
    uint32_t ids[NODES_MAX];
    const unsigned known = client_nodes(c, ids, NODES_MAX);
    bool closed = false;

    enc_session_close(&e, &(struct msg_session_close){session});
    for (unsigned i = 0; i < known && !closed; i++) {
        struct buf *reply = NULL;
        unsigned type;
        int r =
            client_ask_node(c, ids[i], MSG_session_close, enc_view(&e), CLOSE_MS, &type, &reply);
        closed = r == 0 && type == MSG_session_reply;
        buf_unref(reply);
    }
}

/* A node has one such volume at a time, and its name has the node's id. Session ids ascend. */
void guest_settle_predecessors(struct guest_service *s)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const struct bytes name = bytes_str(client_name(s->client));
    const uint64_t own = client_session(s->client);
    struct counter *live;
    size_t n;

    if (client_sessions(s->client, &a, &live, &n) < 0)
        return;
    for (size_t i = 0; i < n; i++)
        if (live[i].value < own && bytes_eq(live[i].name, name))
            close_session(s->client, live[i].value);
}
