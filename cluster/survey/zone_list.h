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
/* If z->located[i] is the first of several nodes that share a host but not a zone, says so and what to
 * do; else NULL. g_free it. deliberate: also if each of them was given a zone. */
char *zone_list_split_host(const struct zones *z, unsigned i, bool deliberate);
/* Appends a line for each reason why a machine may get two copies of the same data. A cluster on one
 * host is a trial, and gets none. */
void zone_list_warnings(const struct zones *z, GString *out);
