/* SPDX-License-Identifier: Apache-2.0 */
/* lease.h - whether a group is in contact with this client, and recalls that take time. Any thread; nothing here sends
 * a request. */
#pragma once

#include <stdint.h>

struct client;

/* Whether the lease of the shard's group is valid now. A hint for optional work: it may end at any moment. */
bool client_has_lease(struct client *c, uint16_t shard);
/* client_keep_lease, and whether the group's leader is renewing the lease, so that it waits for recalls unless the link
 * has just failed. Unlike the lease, that has no gaps on a slow link. The listener has been told what was recalled before
 * the last renewal. A client with a listener waits for contact until clock_mono_ns reaches until_ns. */
bool client_await_contact(struct client *c, uint16_t shard, uint64_t until_ns);

/* Zeroed: none. */
struct late_recall {
    unsigned group; /* as client_group */
    uint64_t serial;
};

/* Within client_listener.recall: the change that has caused this recall goes on waiting after the return, until
 * client_finish_recall or the end of the lease that this client had. Other recalls and new leases are not held up, unless
 * more than CALLBACK_LATE of a group are late. One recall may be delayed several times. Elsewhere it returns none. */
struct late_recall client_delay_recall(struct client *c);
void client_finish_recall(struct client *c, struct late_recall recall);
