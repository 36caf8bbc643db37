/* SPDX-License-Identifier: Apache-2.0 */
/* node_cmd.h - what the files of `raftfsctl node` share. cmd_node.c owns the struct and all that it points to. */
#pragma once

#include "cluster/ctl/ctl.h"
#include "cluster/ctl/join/deploy.h"
#include "cluster/ctl/placement/homes.h"
#include "cluster/ctl/placement/vacate.h"
#include "cluster/setup/machine.h"

#define RETRY_US 200000
#define ASK_MS   3000
#define ALIAS_MS 10000 /* for all look-ups of one search for other spellings of a host */

struct node_cmd {
    struct ctl *ctl;
    char *conf, *dir; /* admin.conf, absolute, and where it lies */
    struct client *client;
    uint64_t deadline_ns;
    bool learner, force;
    struct node_list added; /* all on one machine */
    uint32_t leaving;       /* the node that is replaced, or 0 */
    char *zone;             /* of those added; NULL: none */
    struct leavers removed; /* by `node remove` or `node replace` */
    enum vacate_mode vacate;
    struct deploy_options ssh; /* borrowed */
    struct deploy *machine; /* of those added, once it has passed its check; NULL without --ssh */
    bool full;              /* the one that was added got no vote: group 0 or its zone has enough */
};

/* The next step gets the whole time limit. */
void node_renew_deadline(struct node_cmd *c);
/* homes_look, repeated if the leader goes away in the middle of it. */
int node_look(struct node_cmd *c, struct homes *now, struct errmsg *msg);
/* A running node keeps this record itself, so a failure here does no harm. zone NULL: removes it. */
void node_record_zone(struct node_cmd *c, uint32_t node, const char *zone);
/* NULL: it has none; else g_free it. */
char *node_recorded_zone(const struct homes *h, uint32_t node);
/* Before a change: prints why a machine may get two copies of the same data, once c->removed are gone and the n nodes
 * of `placed`, new ones or members, are at their addresses. */
void node_warn_of_machines(const struct node_cmd *c, const struct homes *now,
                           const struct cluster_init_node *placed, unsigned n);

/* These three print their errors, and return an exit status. */

/* Asks until the change is done, or refused for good, or time is over. BUSY passes by itself, so
 * its reason is shown meanwhile. */
int node_change(struct node_cmd *c, unsigned op, const struct cluster_init_node *node,
                const char *what);
/* A new node may be the leader soon: a client that starts now should know it. */
int node_tell_clients(struct node_cmd *c, uint32_t node, const char *address);
/* Adds all of c->added, which begins with `first`. */
int node_add(struct node_cmd *c, const struct cluster_init_node *first);
