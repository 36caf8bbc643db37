/* SPDX-License-Identifier: Apache-2.0 */
/*
 * deploy.h - --ssh and its options: has one machine join, by ssh or, if it is this one, directly.
 *
 * A command checks the machine with a plan before it creates or changes anything. Only a machine that has
 * passed gets keys, or has raftfs installed. All functions print their progress and errors.
 */
#pragma once

#include "cluster/setup/bundle.h"
#include "cluster/setup/cluster_init.h"

struct deploy_options {
    char *ssh; /* "[USER@][HOST]"; NULL: not given */
    char *mount;
    char **install; /* archives, "" for our own; NULL: not given */
};

/* Their GOptionEntry rows. Each command has its own help for --ssh. */
/* clang-format off */
#define DEPLOY_OPTION_ENTRIES(o, ssh_help, ssh_value)                                              \
    {"ssh", 0, G_OPTION_FLAG_OPTIONAL_ARG, G_OPTION_ARG_FILENAME, &(o)->ssh, ssh_help, ssh_value}, \
    {"mount", 0, 0, G_OPTION_ARG_FILENAME, &(o)->mount,                                            \
     "With --ssh: mount the cluster there", "DIR"},                                                \
    {"install", 0, G_OPTION_FLAG_OPTIONAL_ARG, G_OPTION_ARG_FILENAME_ARRAY, &(o)->install,         \
     "With --ssh: install or replace raftfs there; without a value, from this machine's archive",  \
     "ARCHIVE"}
/* clang-format on */

/* False: wrong usage of `command`. */
bool deploy_options_check(const struct deploy_options *o, const char *command);
bool deploy_options_name_host(const struct deploy_options *o);

struct deploy {
    struct bundle *plan;
    char *destination; /* for ssh, and in front of each line of progress */
    bool is_here;
    struct remote_join *remote; /* unless is_here */
    const char *holder;         /* of the certificate, if the plan has no nodes; borrowed */
    bool with_ca;
    enum { DEPLOY_UNCHECKED, DEPLOY_READY, DEPLOY_UNREACHABLE, DEPLOY_REFUSED } state;
};

/* The options must have passed their check. `dir` is the cluster's directory, as a real path. Both return
 * NULL for a wrong name, address or archive. The second takes those of `nodes` that are on the machine of the
 * first, and sets their is_here. */
struct deploy *deploy_create_client(const struct deploy_options *o, const char *dir,
                                    const char *holder);
struct deploy *deploy_create_nodes(const struct deploy_options *o, const char *dir,
                                   struct cluster_init_node *nodes, unsigned n);
void deploy_destroy(struct deploy *d);
DEFINE_CLEANUP(struct deploy *, deploy_destroy)

/* Sets d->state, and returns whether the machine is ready. conf: a configuration of the cluster, or NULL if
 * that is still to be made. */
bool deploy_check(struct deploy *d, const char *conf);
/* Has a machine that is ready join, with the files that exist by now. */
bool deploy_join(struct deploy *d);
