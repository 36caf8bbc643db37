/* SPDX-License-Identifier: Apache-2.0 */
/*
 * targets.h - the machines of a roll, and the archive for each.
 *
 * The calls block and print their progress. Messages of the targets_ functions name the machine.
 */
#pragma once

#include "cluster/ctl/remote/installation.h"
#include "cluster/survey/survey.h"

struct target {
    char *name;        /* for messages */
    char *destination; /* as in remote/ssh.h */
    uint32_t nodes[NODES_MAX];
    bool runs_build[NODES_MAX]; /* for each of `nodes`, when it was last seen */
    unsigned n_nodes;           /* 0 only for this machine */
    struct installation found;
    const struct archive *archive;
    bool is_staged;
};

struct targets {
    GPtrArray *archives; /* at least one; of one version, and of different architectures */
    GPtrArray *all;      /* struct target; this machine comes first */
    bool replace;        /* --install was given */
    bool has_work;       /* some node does not run its build */
};

/* `install` has the values of --install, with "" for the installed archive, or is NULL. Call targets_finish even after
 * an error; it discards what is still staged. */
NODISCARD int targets_init(struct targets *ts, char *const *install, struct errmsg *msg);
void targets_finish(struct targets *ts);

/* Finds the machines of the members, and checks their installations and units. `user` is "USER@" or "". The unit of
 * the node `claimed` may be in any state. Changes nothing. */
NODISCARD int targets_probe(struct targets *ts, const struct survey *s, const char *user,
                            uint32_t claimed, struct errmsg *msg);
/* Sends the archives to the machines that lack them, whose installers check them. */
NODISCARD int targets_stage(struct targets *ts, struct errmsg *msg);
NODISCARD int targets_install(const struct targets *ts, struct target *t, struct errmsg *msg);

/* Verifies that its build is still installed, and deletes unused ones. */
NODISCARD int target_prune(const struct target *t, struct errmsg *msg);
/* As of the last probe or installation. */
bool target_is_installed(const struct target *t);
/* Puts the machine's name before the message if `err` is an error, and returns `err`. */
int target_error(const struct target *t, int err, struct errmsg *msg);
