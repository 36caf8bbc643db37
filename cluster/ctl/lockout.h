/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lockout.h - what `node remove` and `node replace` do about the keys on the machines that leave.
 *
 * A machine key (cluster/setup/machine_key.h) is revoked unless a remaining node's machine uses it. All other
 * keys are only named, because their revocation would lock others out. It can be repeated after an interruption:
 * a node's HELD_KEYS_RECORD is deleted last.
 */
#pragma once

#include "cluster/ctl/known_certs.h"
#include "cluster/ctl/node_cmd.h"

/* Before c->removed leave: prints the mounts that will lose access. NULL: the error was printed. */
struct lockout *lockout_create(struct node_cmd *c);
/* After they have left, and a replacement runs. Prints what it does, and returns an exit status. */
int lockout_run(struct lockout *l);
void lockout_destroy(struct lockout *l);
DEFINE_CLEANUP(struct lockout *, lockout_destroy)

/* For `cert revoke`: lines that name the mounts and the nodes' machines with this key, and say what to do; g_free
 * them. Ask before the revocation, after which read-only mounts are forgotten. A failure only prints a warning. */
char *lockout_describe_users(struct client *client, const struct known_cert *cert);
