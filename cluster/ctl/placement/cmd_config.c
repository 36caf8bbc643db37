/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl config, shard and rebalance: which group owns which shard, and changes of that. */
#include <stdio.h>
#include "cluster/ctl/commands.h"
#include "cluster/ctl/placement/config_text.h"
#include "cluster/survey/owners.h"
#include "cluster/ctl/placement/rebalance.h"
#include "cluster/ctl/placement/rebalance_auto.h"

static struct change_options given;

static int run_config(struct ctl *ctl, char **args)
{
    struct owners CLEANUP(owners_finish) o = {0};
    struct errmsg msg = {""};
    guint64 num = CONFIG_LATEST;
    if (args[0] && !g_ascii_string_to_unsigned(args[0], 10, 0, UINT64_MAX - 1, &num, NULL))
        return ctl_usage("config: \"%s\" is not a configuration number", args[0]);
    if (!ctl_open(ctl))
        return CTL_FAILED;
    int err = owners_get(ctl->client, num, ctl_deadline(ctl), &o, &msg);
    if (err < 0)
        return ctl_error("config: %s", msg.text[0] ? msg.text : err_text(err));
    g_autoptr(GString) text = g_string_new(NULL);
    struct json j;
    json_init(&j);
    if (given.json)
        config_json(&o.reply, &j);
    else
        config_text(&o.reply, text);
    fputs(given.json ? j.text->str : text->str, stdout);
    if (given.json)
        putchar('\n');
    json_finish(&j);
    return CTL_OK;
}

const struct ctl_command cmd_config = {
    "config", "show which group owns which shard",
    "Shows the latest shard configuration and the moves in progress, or configuration N.",
    CTL_OPTIONS(CTL_JSON(&given.json)),
    CTL_VERBS({NULL, "[N]", 0, 1, run_config}),
};

static int run_move(struct ctl *ctl, char **args)
{
    struct group_id to;
    guint64 shard;
    if (!g_ascii_string_to_unsigned(args[0], 10, 0, SHARDS_MAX - 1, &shard, NULL))
        return ctl_usage("shard move: \"%s\" is not a shard; expected a number from 0 to %d",
                         args[0], SHARDS_MAX - 1);
    if (!change_parse_gid("shard move", args[1], &to.gid))
        return CTL_USAGE;
    struct msg_config_change m = {
        .op = CONFIG_MOVE, .shard = (uint16_t)shard, .n_gids = 1, .gids = &to};
    struct json j;
    change_begin(&j);
    return change_end(&j, &given, change_run(ctl, "shard move", &m, &given, &j));
}

const struct ctl_command cmd_shard = {
    "shard", "move one shard to another group",
    "Returns when it has moved; with --no-wait at once. A later join, leave or rebalance may move\n"
    "it again.",
    CTL_OPTIONS(CHANGE_OPTIONS(given)),
    CTL_VERBS({"move", "SHARD GID", 2, 2, run_move}),
};

static int run_rebalance(struct ctl *ctl, char **args)
{
    struct msg_config_change m = {.op = CONFIG_REBALANCE};
    struct json j;
    change_begin(&j);
    int status = rebalance_auto(ctl, &given, &j);
    if (status != REBALANCE_IS_MANUAL)
        return change_end(&j, &given, status);
    status = change_run(ctl, "rebalance", &m, &given, &j);
    if (status == CTL_OK)
        status = rebalance_replicas(ctl, &given, 0, &j);
    return change_end(&j, &given, status);
}

const struct ctl_command cmd_rebalance = {
    "rebalance", "spread shards over the groups, and replicas over the nodes",
    "Makes as few moves as possible. --dry-run only shows them.\n"
    "For the replicas that it moves, the default --timeout is 60.",
    CTL_OPTIONS(CHANGE_OPTIONS(given)),
    CTL_VERBS({.run = run_rebalance}),
};
