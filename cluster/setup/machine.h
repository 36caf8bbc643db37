/* SPDX-License-Identifier: Apache-2.0 */
/*
 * machine.h - a machine with several disks runs one node for each, and is one zone.
 *
 * "n4=10.0.0.4:7001,/a,/b" stands for n4 on port 7001 with its data in /a/n4, and n5 on port 7002 with
 * its data in /b/n5. Nodes are on the same machine if their addresses spell the host alike.
 */
#pragma once

#include "cluster/base/arena.h"
#include "cluster/base/net/addr.h"
#include "cluster/setup/cluster_init.h"

#define MACHINE_IPS_MAX 8

struct node_list {
    unsigned n;
    struct cluster_init_node nodes[NODES_MAX];
    struct arena arena; /* of their strings */
};

/* Appends the nodes of "nID=HOST:PORT[,DIR...]". -ERR_CONFIG. */
NODISCARD int machine_parse(const char *text, struct node_list *list, struct errmsg *msg);

/* These take the addresses of nodes. */
bool machine_is_same(const char *a, const char *b);
/* The host is an address of this machine, or its name. Nothing is looked up. */
bool machine_is_here(const char *address);

/* A node's address, to be compared with others. The functions below wait for the DNS until the deadline; a name that
 * is not resolved by then is nobody's alias. */
struct machine_host {
    const char *address; /* borrowed */
    uint64_t deadline_ns;
    int n_ips; /* or an error */
    struct addr_sock ips[MACHINE_IPS_MAX];
};

struct machine_host machine_look_up(const char *address, uint64_t deadline_ns);
/* The hosts are spelled differently, but have an IP address in common. */
bool machine_is_alias(const struct machine_host *h, const char *address);
/* The same port of the same host, or of an alias. */
bool machine_is_same_port(const struct machine_host *h, const char *address);

/* Where the node's data directory is created: on its disk if that is here, or else in the cluster's
 * directory `dir`, from where it has to be copied. g_free it. */
char *machine_data_dir(const char *dir, const struct cluster_init_node *node);
/* -ERR_CONFIG: the node's disk should be here, and is no directory. */
NODISCARD int machine_check_disk(const struct cluster_init_node *node, struct errmsg *msg);
/* Appends the shell commands, to be run in `dir`, that copy the node's files to its machine. */
void machine_copy_commands(const char *dir, const struct cluster_init_node *node, GString *out);
