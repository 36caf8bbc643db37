/* SPDX-License-Identifier: Apache-2.0 */
/* session_set.h - the body of a SESSION_SET or SESSION_SETS entry, in one form. Pure. */
#pragma once

#include "cluster/kv/kv.h"

/* The lists are in `a`. -ERR_INVALID, also if one does not ascend, or if a session is in both. */
NODISCARD int session_set_decode(enum kv_command cmd, struct bytes body, struct arena *a,
                                 struct msg_session_sets *ret);
bool session_set_is_live(const struct msg_session_sets *m, uint64_t client);
bool session_set_retains(const struct msg_session_sets *m, uint64_t client);
