/* SPDX-License-Identifier: Apache-2.0 */
/*
 * change.h - a change of the configuration, as group join, group leave, shard move and rebalance
 * make it: says what will move and how much that is, asks for it, and waits until it has moved,
 * with a bar on a terminal.
 *
 * A command that is interrupted has changed nothing or everything: the cluster goes on by itself.
 */
#pragma once

#include "cluster/ctl/ctl.h"
#include "cluster/base/text/json.h"

struct change_options {
    gboolean dry_run, no_wait, json;
};

/* For CTL_OPTIONS. */
#define CHANGE_OPTIONS(o)                                                                          \
    CTL_FLAG("dry-run", 0, &(o).dry_run, "Only show what would move"),                             \
        CTL_FLAG("no-wait", 0, &(o).no_wait, "Do not wait for the moves"), CTL_JSON(&(o).json)

/* False: told. */
bool change_parse_gid(const char *what, const char *text, uint32_t *ret);
/* m->num is filled in. A LEAVE of groups that shards are on their way to takes these shards back
 * instead (RECALL), for such a group may be dead. Returns an exit status. With CTL_OK, or if the
 * change was made but not all has moved, the outcome is in the object that is open in j. */
int change_run(struct ctl *ctl, const char *what, struct msg_config_change *m,
               const struct change_options *o, struct json *j);
/* The JSON object of one command. change_end prints it if that was asked for and anything is in it:
 * a change that was refused leaves nothing. Returns `status`. */
void change_begin(struct json *j);
int change_end(struct json *j, const struct change_options *o, int status);
