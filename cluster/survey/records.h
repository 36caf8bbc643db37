/* SPDX-License-Identifier: Apache-2.0 */
/* records.h - reads and sets the records of group 0 (cluster/kv/meta/records.h) as a client. */
#pragma once

#include "cluster/client/client.h"

/* Exists while `upgrade roll` is unfinished (cluster/ctl/roll/claim.h). */
#define ROLL_RECORD "upgrade/roll"

/* All records, as this node has applied them; *ret lives in the arena. Errors come with a message. */
NODISCARD int record_list_ask(struct client *c, uint32_t node, unsigned timeout_ms, struct arena *a,
                              struct msg_record_list_reply *ret, struct errmsg *msg);
/* The same from group 0's leader. -ERR_UNREACHABLE: no leader until the deadline. */
NODISCARD int record_list_ask_leader(struct client *c, uint64_t deadline_ns, struct arena *a,
                                     struct msg_record_list_reply *ret, struct errmsg *msg);
/* NULL: it is absent, or `list` is NULL. */
const struct kv_record *record_list_find(const struct msg_record_list_reply *list,
                                         const char *name);

/* Sets a record, whatever it was; an empty value removes it. Needs an administrator's certificate.
 * -ERR_UNREACHABLE: no leader until the deadline. */
NODISCARD int record_put(struct client *c, const char *name, struct bytes value,
                         uint64_t deadline_ns, struct errmsg *msg);
