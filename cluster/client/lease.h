/* SPDX-License-Identifier: Apache-2.0 */
/* lease.h - whether a group is in contact with this client. Any thread; nothing here sends a request. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct client;

/* Whether the lease of the shard's group is valid now. A hint for optional work: it may end at any moment. */
bool client_has_lease(struct client *c, uint16_t shard);
