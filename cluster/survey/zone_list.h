/* SPDX-License-Identifier: Apache-2.0 */
/* zone_list.h - the members' zones (base/proto/zones.h), out of the cluster's records. Pure. */
#pragma once

#include "cluster/base/msg.h"
#include "cluster/base/proto/zones.h"

/* `records` may be NULL. */
void zone_list_make(const struct msg_members_reply *members,
                    const struct msg_record_list_reply *records, struct zones *ret);
/* Appends the line "zones rack1: n1, n2; rack2: n3"; nothing if no node has a zone. */
void zone_list_text(const struct zones *z, GString *out);
