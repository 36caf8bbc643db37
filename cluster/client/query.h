/* SPDX-License-Identifier: Apache-2.0 */
/* query.h - asks one node a question that has one kind of answer, and decodes that. Any thread. */
#pragma once

#include "cluster/client/client.h"

/* Sends *request, a struct msg_REQUEST, and decodes the node's answer into *ret, a struct msg_ANSWER that lives in
 * `arena`. Errors are those of client_ask_node_msg, and -ERR_INVALID for any other answer. msg may be NULL. */
#define CLIENT_QUERY(c, node, timeout_ms, REQUEST, request, ANSWER, arena, ret, msg)               \
    ({                                                                                             \
        struct enc request_ CLEANUP(enc_finish) = {0};                                             \
        struct bytes body_ = BYTES_NONE;                                                           \
        struct msg_##ANSWER answer_;                                                               \
        enc_##REQUEST(&request_, request);                                                         \
        int err_ = client_query(c, node, timeout_ms, MSG_##REQUEST, enc_view(&request_),           \
                                MSG_##ANSWER, arena, &body_, msg);                                 \
        if (err_ == 0 && dec_##ANSWER(body_, arena, &answer_) == 0)                                \
            *(ret) = answer_;                                                                      \
        else if (err_ == 0)                                                                        \
            err_ = errmsg_set(msg, -ERR_INVALID, "the answer of n%u is malformed", node);          \
        err_;                                                                                      \
    })

/* The same for encoded messages. */
NODISCARD int client_query(struct client *c, uint32_t node, unsigned timeout_ms, unsigned type,
                           struct bytes body, unsigned answer_type, struct arena *a,
                           struct bytes *ret, struct errmsg *msg);
