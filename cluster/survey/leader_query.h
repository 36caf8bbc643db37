/* SPDX-License-Identifier: Apache-2.0 */
/*
 * leader_query.h - sends the leader of group 0 a request, and decodes its answer.
 *
 * They find the leader as members_tell does. If the answer is lost, the request is sent again. Errors come with a
 * message: the leader's refusal, or -ERR_UNREACHABLE if there is no leader until the deadline.
 */
#pragma once

#include "cluster/survey/members.h"

/* The twin of CLIENT_QUERY. Sends *request, a struct msg_REQUEST, and decodes the answer into *ret, a struct
 * msg_ANSWER that lives in `arena`. An answer whose `status` is not 0 is a refusal. An error leaves *ret as it is. */
#define LEADER_QUERY(c, deadline_ns, REQUEST, request, ANSWER, arena, ret, msg)                    \
    ({                                                                                             \
        struct enc request_ CLEANUP(enc_finish) = {0};                                             \
        struct bytes body_ = BYTES_NONE;                                                           \
        struct msg_##ANSWER answer_;                                                               \
        static_assert(offsetof(struct msg_##ANSWER, status) == 0 && sizeof(answer_.status) == 2);  \
        enc_##REQUEST(&request_, request);                                                         \
        int err_ = leader_query(c, deadline_ns, MSG_##REQUEST, enc_view(&request_), MSG_##ANSWER,  \
                                arena, &body_, msg);                                               \
        if (err_ >= 0 && dec_##ANSWER(body_, arena, &answer_) < 0) {                               \
            err_ = -ERR_INVALID;                                                                   \
            (void)errmsg_set(msg, err_, "the answer of the leader is malformed");                  \
        }                                                                                          \
        if (err_ >= 0)                                                                             \
            *(ret) = answer_;                                                                      \
        err_;                                                                                      \
    })

/* The same for a request that is answered by a mere status. */
#define LEADER_TELL(c, deadline_ns, REQUEST, request, msg)                                         \
    ({                                                                                             \
        struct enc request_ CLEANUP(enc_finish) = {0};                                             \
        enc_##REQUEST(&request_, request);                                                         \
        members_tell(c, MSG_##REQUEST, enc_view(&request_), deadline_ns, msg);                     \
    })

/* LEADER_QUERY for encoded messages. */
NODISCARD int leader_query(struct client *c, uint64_t deadline_ns, unsigned type, struct bytes body,
                           unsigned answer_type, struct arena *a, struct bytes *ret,
                           struct errmsg *msg);
