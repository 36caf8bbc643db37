/* SPDX-License-Identifier: Apache-2.0 */
/* commands.h - the commands in main.c's table, each in its cmd_*.c. */
#pragma once

#include "cluster/ctl/ctl.h"

ctl_run_fn cmd_init, cmd_bundle, cmd_join, cmd_fstab;
ctl_run_fn cmd_status, cmd_health, cmd_config;
ctl_run_fn cmd_node, cmd_leader, cmd_cert;
ctl_run_fn cmd_session, cmd_locks, cmd_top, cmd_removed;
ctl_run_fn cmd_group, cmd_shard, cmd_rebalance, cmd_balance;
ctl_run_fn cmd_set, cmd_upgrade;
ctl_run_fn cmd_get, cmd_put, cmd_del, cmd_scan;
ctl_run_fn cmd_snapshot, cmd_backup, cmd_restore;
ctl_run_fn cmd_check, cmd_scrub, cmd_dump, cmd_rescue;

/* `health --wait`, as the last step of another command: CTL_OK or CTL_FAILED. limit_s 0: its default. */
int cmd_health_wait(struct ctl *ctl, unsigned limit_s);
/* `upgrade hold` as a step of another command. It prints only warnings. */
NODISCARD int cmd_upgrade_hold(const struct ctl *ctl, struct client *c, struct errmsg *msg);
