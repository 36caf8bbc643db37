/* SPDX-License-Identifier: Apache-2.0 */
/*
 * zones.h - which nodes may fail together: those in one rack, or one room.
 *
 * A node's zone comes from its configuration file. The node publishes it as the record "zone/nID"
 * (cluster/kv/meta/records.h), so that it is known while the node is down. A node without a zone shares
 * one with no other node; but it joins the zone that is named after its host, if a member
 * has that. So a machine gets a second disk without a restart of its first node.
 *
 * Addresses alone never make a zone: NAT lets several machines look like one. Pure.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/limits.h"

#define ZONE_NAME_MAX   32
#define ZONE_NAME_RULE  "1 to 32 letters, digits, '-', '_' and '.'"
#define ZONE_RECORD_MAX 24 /* bytes of a record's name, with the NUL */

/* All zero: no node has a zone. */
struct zones {
    unsigned n;
    uint32_t nodes[NODES_MAX]; /* ascending */
    char names[NODES_MAX][ZONE_NAME_MAX + 1];
    /* The nodes whose address is known, also those without a zone, and the zone_of_host of each. */
    unsigned n_located;
    uint32_t located[NODES_MAX];
    char hosts[NODES_MAX][ZONE_NAME_MAX + 1];
};

bool zone_name_is_valid(struct bytes name);
/* The valid zone name that is made from the host of an address; "localhost" if it has none. */
void zone_of_host(const char *address, char ret[ZONE_NAME_MAX + 1]);
/* The name of the record that has the node's zone; it points into `text`. */
struct bytes zone_record_name(uint32_t node, char text[ZONE_RECORD_MAX]);

/* Adds a node that has no zone in z yet. Ignores an invalid name, and nodes beyond NODES_MAX. */
void zones_add(struct zones *z, uint32_t node, struct bytes name);
const char *zones_name(const struct zones *z, uint32_t node); /* NULL: it has none */
/* How many of `nodes`, other than `node` itself, are in its zone. */
unsigned zones_shared(const struct zones *z, uint32_t node, const uint32_t *nodes, unsigned n);
/* In how many different zones the nodes are. */
unsigned zones_count(const struct zones *z, const uint32_t *nodes, unsigned n);

/* Notes the host of a node that has none in z yet. Ignores nodes beyond NODES_MAX. */
void zones_locate(struct zones *z, uint32_t node, const char *address);
/* Puts each node without a zone into the one that is named after its host, if that exists. */
void zones_join_hosts(struct zones *z);
/* False if the host of either is unknown. */
bool zones_same_host(const struct zones *z, uint32_t a, uint32_t b);
unsigned zones_count_hosts(const struct zones *z);
