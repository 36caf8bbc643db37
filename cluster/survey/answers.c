/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/answers.h"

#include "cluster/survey/each.h"

static void decode(struct answer *a)
{
    if (a->error)
        return;
    int err = dec_readiness_reply(buf_bytes(a->buf), &a->arena, &a->readiness);
    if (err == 0)
        err = dec_node_status_reply(a->readiness.node_status, &a->arena, &a->reply);
    if (err == 0)
        return;
    a->error = errmsg_set(&a->msg, -ERR_INVALID, "unexpected reply to a status request");
    a->reply = (struct msg_node_status_reply){0};
}

void answers_ask(struct client *c, unsigned timeout_ms, struct answers *ret)
{
    struct enc CLEANUP(enc_finish) e = {0};
    struct each each[NODES_MAX];
    answers_finish(ret);
    enc_readiness(&e, &(struct msg_readiness){0});
    ret->n = each_ask(c, MSG_readiness, enc_view(&e), MSG_readiness_reply, timeout_ms, each);
    for (unsigned i = 0; i < ret->n; i++) {
        ret->all[i] = (struct answer){
            .node = each[i].node,
            .error = each[i].error,
            .msg = each[i].msg,
            .buf = each[i].body,
        };
        decode(&ret->all[i]);
    }
}

void answers_finish(struct answers *a)
{
    for (unsigned i = 0; i < a->n; i++) {
        arena_finish(&a->all[i].arena);
        buf_unref(a->all[i].buf);
    }
    *a = (struct answers){0};
}

unsigned answers_nodes(const struct answers *a, struct status_node ret[NODES_MAX])
{
    for (unsigned i = 0; i < a->n; i++) {
        const struct answer *one = &a->all[i];
        ret[i] = (struct status_node){.node = one->node,
                                      .reply = one->error == 0 ? &one->reply : NULL,
                                      .readiness = one->error == 0 ? &one->readiness : NULL,
                                      .error = one->error};
    }
    return a->n;
}
