/* SPDX-License-Identifier: Apache-2.0 */
/* commands.h - the commands that main.c lists, each in its cmd_*.c. */
#pragma once

#include "cluster/ctl/command.h"

extern const struct ctl_command cmd_init, cmd_bundle, cmd_join, cmd_fstab;
extern const struct ctl_command cmd_status, cmd_health, cmd_config;
extern const struct ctl_command cmd_node, cmd_leader, cmd_cert;
extern const struct ctl_command cmd_session, cmd_locks, cmd_top, cmd_removed;
extern const struct ctl_command cmd_group, cmd_shard, cmd_rebalance, cmd_balance;
extern const struct ctl_command cmd_set, cmd_upgrade;
extern const struct ctl_command cmd_get, cmd_put, cmd_del, cmd_scan;
extern const struct ctl_command cmd_snapshot, cmd_backup, cmd_restore;
extern const struct ctl_command cmd_check, cmd_scrub, cmd_dump, cmd_rescue;

struct deploy_options;

/* `node add MACHINE --ssh` as a step of another command. zone may be NULL. Returns an exit status. */
int cmd_node_add(struct ctl *ctl, const char *machine, const char *zone,
                 const struct deploy_options *ssh);
/* `health --wait`, as the last step of another command: CTL_OK or CTL_FAILED. limit_s 0: its default. */
int cmd_health_wait(struct ctl *ctl, unsigned limit_s);
/* `upgrade hold` as a step of another command. It prints only warnings. */
NODISCARD int cmd_upgrade_hold(const struct ctl *ctl, struct client *c, struct errmsg *msg);
