/* SPDX-License-Identifier: Apache-2.0 */
/* setting_list.h - reads and writes the cluster's settings (cluster/base/settings.h) as a client. */
#pragma once

#include "cluster/base/settings.h"
#include "cluster/client/client.h"

struct setting_list {
    struct bytes values[SETTINGS]; /* as stored, and not checked; empty: it is not set */
};

/* Borrows from `records`, which may be NULL. */
struct setting_list setting_list_of(const struct msg_record_list_reply *records);
/* As group 0's leader has them; the values live in the arena.
 * -ERR_UNREACHABLE: no leader until the deadline. */
NODISCARD int setting_list_ask(struct client *c, uint64_t deadline_ns, struct arena *a,
                               struct setting_list *ret, struct errmsg *msg);

/* Checks and stores a value; an empty one removes the setting. Needs an administrator's certificate.
 * -ERR_INVALID: a wrong value. -ERR_UNREACHABLE. */
NODISCARD int setting_put(struct client *c, enum setting key, struct bytes value,
                          uint64_t deadline_ns, struct errmsg *msg);
