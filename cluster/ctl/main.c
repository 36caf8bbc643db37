/* SPDX-License-Identifier: Apache-2.0 */
/* main.c - the list of commands, and the options in front of them. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/base/log.h"
#include "cluster/base/text/command_line.h"
#include "cluster/base/text/nearest.h"
#include "cluster/base/version.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/store_hint.h"
#include "cluster/setup/default_conf.h"

#define TIMEOUT_S_DEFAULT 10

static int print_version(struct ctl *ctl, char **args)
{
    printf("raftfsctl %s\n", version_full);
    return CTL_OK;
}

static const struct ctl_command cmd_version = {
    "version", "print the version",
    .verbs = CTL_VERBS({.run = print_version}),
};

/* In the order of raftfsctl(8). */
static const struct ctl_command *const commands[] = {
    &cmd_init, &cmd_bundle, &cmd_join, &cmd_fstab, &cmd_status, &cmd_health, &cmd_config,
    &cmd_version, &cmd_node, &cmd_leader, &cmd_session, &cmd_locks, &cmd_top, &cmd_removed,
    &cmd_cert, &cmd_set, &cmd_group, &cmd_shard, &cmd_rebalance, &cmd_balance, &cmd_get, &cmd_put,
    &cmd_del, &cmd_scan, &cmd_snapshot, &cmd_backup, &cmd_restore, &cmd_check, &cmd_scrub,
    &cmd_dump, &cmd_rescue, &cmd_upgrade,
};

static char *list_commands(void)
{
    GString *s = g_string_new("Commands:\n");
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        g_autofree char *usage = command_usage(commands[i]);
        g_string_append_printf(s, "  %-9s %-16s %s\n", commands[i]->name, usage,
                               commands[i]->summary);
    }
    g_string_append(s, "\nFor details, run raftfsctl COMMAND --help, or see raftfsctl(8).\n");
    return g_string_free(s, FALSE);
}

static void choose_default_conf(struct ctl *ctl, const struct ctl_command *command)
{
    const char *variable = getenv("RAFTFS_CONF");
    ctl->needs_explicit_conf = command->needs_explicit_conf;
    if (ctl->conf || ctl->needs_explicit_conf)
        return;
    ctl->conf = variable && variable[0] ? g_strdup(variable) : default_conf(ROLE_ADMIN);
    if (!ctl->conf)
        ctl->conf = default_conf(ROLE_CLIENT);
}

/* Commands of other systems. */
static const struct {
    const char *name, *advice;
} foreign[] = {
    {"format", "`raftfsctl init` makes a cluster"},
    {"fsck", "`raftfsctl scrub` and `raftfsctl check` verify the data"},
    {"member", "use `raftfsctl node`"},
    {"mount", "use `raftfs CONF DIR`, or `raftfsctl cert add NAME --ssh --mount DIR`"},
    {"peer", "use `raftfsctl node`"},
    {"quota", "setfattr sets one; see \"Set a quota\" in raftfs-tasks(7)"},
    {"volume", "a cluster has one filesystem, so make a directory in it"},
};

static int dispatch(struct ctl *ctl, char **argv)
{
    const char *names[ARRAY_LEN(commands) + 1] = {NULL};
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (strcmp(argv[0], commands[i]->name) == 0) {
            choose_default_conf(ctl, commands[i]);
            return command_run(ctl, commands[i], argv);
        }
        names[i] = commands[i]->name;
    }
    for (size_t i = 0; i < ARRAY_LEN(foreign); i++)
        if (strcmp(argv[0], foreign[i].name) == 0)
            return ctl_usage("unknown command \"%s\": %s", argv[0], foreign[i].advice);
    const char *near = nearest_name(argv[0], names);
    if (near)
        return ctl_usage("unknown command \"%s\": did you mean %s? See raftfsctl --help", argv[0],
                         near);
    return ctl_usage("unknown command \"%s\"; see raftfsctl --help", argv[0]);
}

int main(int argc, char **argv)
{
    struct ctl ctl = {.timeout_s = TIMEOUT_S_DEFAULT};
    gboolean version = FALSE;
    const GOptionEntry *options =
        CTL_OPTIONS(CTL_FLAG("version", 0, &version, "Print the version and exit"));
    g_auto(GStrv) words = g_strdupv(argv);
    int status = CTL_USAGE;
    signal(SIGPIPE, SIG_IGN);
    log_init("raftfsctl", LOG_ERROR);

    g_autofree char *description = list_commands();
    g_autoptr(GOptionContext) context =
        g_option_context_new("COMMAND ... - create and administer a raftfs cluster");
    g_option_context_set_description(context, description);
    g_set_prgname("raftfsctl");
    g_option_context_set_strict_posix(context, TRUE); /* parsing ends at the command */
    store_hint_set_command(argv);
    if (!command_parse_options(&ctl, context, options, &words)) {
        status = CTL_USAGE;
    } else if (version) {
        status = print_version(&ctl, NULL);
    } else if (!words[1]) {
        status = ctl_usage("no command given; see raftfsctl --help");
    } else if (strcmp(words[1], "help") == 0 && words[2]) {
        status = dispatch(&ctl, (char *[]){words[2], (char *)"--help", words[3], NULL});
    } else if (strcmp(words[1], "help") == 0) {
        char **help = (char *[]){argv[0], (char *)"--help", NULL};
        (void)!command_line_parse(context, &(int){2}, &help, NULL); /* prints the help, and exits */
    } else {
        status = dispatch(&ctl, words + 1);
    }
    if (status == CTL_OK && fflush(stdout) != 0)
        status = ctl_error("standard output: write error");
    g_free(ctl.conf);
    return status;
}
