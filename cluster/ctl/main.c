/* SPDX-License-Identifier: Apache-2.0 */
/* main.c - the table of commands, and the options in front of them. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/base/log.h"
#include "cluster/base/text/command_line.h"
#include "cluster/base/text/nearest.h"
#include "cluster/base/version.h"
#include "cluster/ctl/commands.h"
#include "cluster/setup/default_conf.h"

#define TIMEOUT_S_DEFAULT 10

static int cmd_version(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv)
{
    if (!ctl_parse(ctl, self, NULL, &argc, &argv, 0, 0))
        return CTL_USAGE;
    printf("raftfsctl %s\n", version_full);
    return CTL_OK;
}

#define KEY_SYNTAX                                                                                 \
    "KEY is SHARD:REST, e.g. 7:hello; \\xNN stands for any byte, \\\\ for a backslash."

/* In the order of raftfsctl(8). */
static const struct ctl_command commands[] = {
    {"init", "DIR", "create a new cluster",
     "DIR must be empty or not exist. Give --node nID=HOST:PORT once for each node, or --nodes N\n"
     "for a trial on this machine. --from STORE starts with the files of a private store.\n"
     "With --ssh it also sets up and starts all machines; run it again after an interruption.",
     cmd_init},
    {"bundle", "NAME...", "print what a machine needs to join, for use without --ssh",
     "NAME is a node or a certificate. The output has private keys:\n"
     "raftfsctl bundle n2 | ssh root@10.0.0.2 raftfsctl join",
     cmd_bundle},
    {"join", "", "set this machine up from a bundle on standard input",
     "Writes the missing files, and starts the bundle's nodes and mount, now and at each boot.\n"
     "In existing files it only updates a client's list of nodes. It can be repeated.",
     cmd_join},
    {"fstab", "update|remove DIR", "secure or remove this machine's mounts in /etc/fstab",
     "fstab update        add nosuid,nodev, protect the mount points, and start what is missing\n"
     "fstab remove DIR    unmount it and its bind mounts, and undo their lines and protection",
     cmd_fstab},
    {"status", "", "show members, leader, terms, indexes and lag",
     "Queries every node. The exit status is 0 only if each group has a leader with a quorum.",
     cmd_status},
    {"health", "[--wait[=LIMIT]]", "report problems and what to do about them",
     "Exit status: 0 well, 1 degraded (something needs attention), 2 not serving.\n"
     "Well means that any one node may fail now. With --wait the status is 0 as soon as that\n"
     "holds, even if something else needs attention.",
     cmd_health},
    {"config", "[N]", "show which group owns which shard",
     "Shows the latest shard configuration and the moves in progress, or configuration N.",
     cmd_config},
    {"version", "", "print the version", NULL, cmd_version},
    {"node", "VERB ...", "list, add, remove, replace or drain nodes",
     "node list                             show each node's address, role and zone\n"
     "node add nID=HOST:PORT [--learner]    add a node; it votes once it has caught up\n"
     "node add nID=HOST:PORT,DIR,DIR...     add a machine, with a node for each disk\n"
     "node promote nID                      make a learner that has caught up a voter\n"
     "node remove nID... [--force]          remove nodes permanently; an id is never reused\n"
     "node replace nOLD nNEW=HOST:PORT      add the new node and remove the old one;\n"
     "                                      for a new disk, give the old node's address\n"
     "node drain nID [--force]              prepare for maintenance; returns when it can stop\n"
     "node resume nID                       end the maintenance\n"
     "node address nID HOST:PORT            change its address: stop it, run this, start it\n"
     "Run an interrupted command again to continue. The default --timeout is 60.",
     cmd_node},
    {"leader", "move NODE", "transfer leadership to another node",
     "NODE is nID, e.g. n2. Returns when that node leads. Clients see no error.", cmd_leader},
    {"session", "VERB ...", "list mounts, or end the session of one",
     "session list [--json]    show each session's start, address and name, and if it is slow\n"
     "session list --timed-out show those that have timed out, which evict can still fence\n"
     "session evict ID|NAME    fence a mount: it loses its locks and unflushed writes, and\n"
     "                         refuses changes until it is resumed, unless --continue is given\n"
     "session dismiss          end health's reports that a write-back mount may have lost changes",
     cmd_session},
    {"locks", "[PATH]", "show who holds and who waits for locks",
     "Shows the locks of PATH, or of all files in this machine's mount. -c is not needed.",
     cmd_locks},
    {"top", "", "show which machines, users and processes make the load",
     "Prints the rates of the last 5 seconds, once. Use watch(1) to repeat it.", cmd_top},
    {"removed", "PATH", "show who removed or renamed a file or directory",
     "PATH starts at the filesystem's root, without the mount point. Its parents are found too.\n"
     "The exit status is 0 only if a record was found.",
     cmd_removed},
    {"cert", "VERB ...", "list, add, renew and revoke certificates",
     "Signing needs ca.key beside admin.conf. NAME is a file name without .crt, e.g. n1.\n"
     "cert list                      show roles and expiry dates\n"
     "cert add NAME [--read-only] [--subtree DIR] [--uid UID[:GID]] [--privileged]\n"
     "                               create certificate, key and configuration for a client\n"
     "cert add NAME --uids RANGES [--gids RANGES] [--subtree DIR] [--read-only]\n"
     "                               the same for a workstation: root and other users are nobody\n"
     "cert add NAME --admin          the same for an administrator\n"
     "cert add NAME --ssh=[USER@]HOST [--mount DIR] [--with-ca]\n"
     "                               also set up that machine\n"
     "cert renew NAME... | --all     extend to ten years from now, with the same key\n"
     "cert revoke NAME | KEY         refuse it from now on\n"
     "cert replace NAME              create a new key and revoke the old one, even your own\n"
     "cert rotate [--finish]         replace the CA, in steps, without downtime",
     cmd_cert},
    {"set", "[KEY [VALUE]]", "show the settings, or change one on all nodes",
     "A setting applies at once, and overrides the nodes' files. The VALUE default removes it.\n"
     "set jobs all|off|USER,@GROUP...    who may run jobs, and so commands on the nodes\n"
     "set job-access none|all|network|'LIST'\n"
     "                                   what commands may use there: 'network /apps /scratch:rw'\n"
     "set heal-after DURATION|never      when the replicas of a node that is down are rebuilt\n"
     "set snapshot-rate SIZE|auto        bandwidth of repairs and moves, per second\n"
     "set scrub-period DURATION|never    how often all data is verified\n"
     "set scrub-rate SIZE                disk bandwidth of a scrub, per second\n"
     "set scrub-max-age DURATION|never   health is degraded if the last good scrub is older\n"
     "set backup-max-age DURATION|never  the same for the last good backup\n"
     "set removed-keep DURATION|0        how long removals stay on record",
     cmd_set},
    {"group", "VERB ...", "create Raft groups, and move shards to or from them",
     "group create [--gid N] [--count N] [--members LIST]\n"
     "    Returns when the groups have leaders. By default the members are the 3 nodes with the\n"
     "    fewest replicas. A gid is never reused. A group owns no shards until it joins.\n"
     "group join GID...\n"
     "group leave GID...\n"
     "    Moves shards until all joined groups own equal shares; files stay available.\n"
     "    Returns when they have moved, or at once with --no-wait. --dry-run only shows the plan.",
     cmd_group},
    {"shard", "move SHARD GID", "move one shard to another group",
     "Returns when it has moved; with --no-wait at once. A later join, leave or rebalance may "
     "move\n"
     "it again.",
     cmd_shard},
    {"rebalance", "", "spread shards over the groups, and replicas over the nodes",
     "Makes as few moves as possible. --dry-run only shows them.", cmd_rebalance},
    {"balance", "[auto|manual]", "show how full the disks are, or choose who places the data",
     "auto: the cluster moves data by itself, so that all disks fill evenly.\n"
     "manual: only commands and healing move data. group and shard commands switch to it.",
     cmd_balance},
    {"get", "KEY", "print the value of a key", KEY_SYNTAX, cmd_get},
    {"put", "KEY VALUE", "set the value of a key",
     KEY_SYNTAX "\nVALUE is taken as it is; - reads it from standard input.", cmd_put},
    {"del", "KEY", "delete a key", KEY_SYNTAX, cmd_del},
    {"scan", "[PREFIX]", "list keys and values in order",
     "PREFIX is the beginning of a KEY, at least \"SHARD:\". Without it, all shards are listed.",
     cmd_scan},
    {"snapshot", "VERB ...", "take, list, remove and schedule snapshots",
     "snapshot take NAME                    of all files; users find it in DIR/.snap/NAME\n"
     "snapshot list                         also shows how much space they hold together\n"
     "snapshot usage                        whose removed or overwritten data they hold\n"
     "snapshot remove [--dry-run] NAME...   --dry-run only shows how much that would free\n"
     "snapshot schedule [PERIOD=N... | off] show the schedule, or keep the last N hourly, daily,\n"
     "                                      weekly or monthly snapshots; e.g. hourly=24 daily=30",
     cmd_snapshot},
    {"backup", "DIR|-", "back up all files as of one point in time",
     "The first backup in DIR is full. Later ones are incremental, and verify the backups that\n"
     "they build on. DIR is created if necessary. - is standard output.\n"
     "backup status                 show how the last backup ended, and whether one is overdue\n"
     "backup list DIR               list the backups, and what each builds on\n"
     "backup verify DIR|FILE|-      read everything and verify the checksums\n"
     "backup prune --keep N DIR     verify the newest N and what they build on; delete the rest\n"
     "backup newkey FILE|-          make a key for --key, which encrypts backups",
     cmd_backup},
    {"restore", "DIR|-", "restore a backup into a new cluster",
     "The cluster must never have been mounted. Run an interrupted command again to continue.\n"
     "The default --timeout is 60.",
     cmd_restore},
    {"check", "", "compare the replicas of a running cluster",
     "Each replica hashes its state as of one log entry. The report names replicas and keys.\n"
     "The exit status is 0 only if all replicas were checked and are identical.",
     cmd_check},
    {"scrub", "[status]", "read all stored data now, and repair a damaged replica",
     "The nodes scrub automatically every scrub-period. This starts a scrub, unless one is\n"
     "running, and waits for it. The exit status is 0 if all replicas are intact or repaired.\n"
     "scrub status    only show the last result, and the progress of a running scrub",
     cmd_scrub},
    {"dump", "wal|state DIR", "print a stopped node's log or state",
     "DIR is the node's data directory, or wal/ or groups/0/ in it. Nothing in it is changed.\n"
     "See raftfsctl-dump(8).",
     cmd_dump},
    {"rescue", "DATA DIR", "create a new cluster from one node, if a majority is lost",
     "DATA is the data directory of a stopped node, and is not changed. DIR must be empty or not\n"
     "exist. Without --give-up the command only reports what the node has.\n"
     "See raftfsctl-rescue(8).",
     cmd_rescue},
    {"upgrade", "[VERB]", "upgrade the nodes, and keep a way back or end that",
     "Without a verb, shows the feature level and what keeps it from rising.\n"
     "upgrade roll --ssh[=USER@] [--install=ARCHIVE]\n"
     "                  install an archive on all nodes' machines, and restart one node at a time;\n"
     "                  run it again after an interruption\n"
     "upgrade hold      keep the level; best before the first node is upgraded\n"
     "upgrade finish    let it rise, and wait for that; the default --timeout is 60",
     cmd_upgrade},
};

/* --- main ------------------------------------------------------------------------------------- */

static char *list_commands(void)
{
    GString *s = g_string_new("Commands:\n");
    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        g_string_append_printf(s, "  %-9s %-16s %s\n", commands[i].name, commands[i].arguments,
                               commands[i].summary);
    g_string_append(s, "\nFor details, run raftfsctl COMMAND --help, or see raftfsctl(8).\n");
    return g_string_free(s, FALSE);
}

/* Commands that write raw data must not reach this machine's cluster because -c was forgotten. */
static void choose_default_conf(struct ctl *ctl, const char *command)
{
    const char *variable = getenv("RAFTFS_CONF");
    ctl->needs_explicit_conf =
        g_strv_contains((const char *const[]){"restore", "put", "del", NULL}, command);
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

static int dispatch(struct ctl *ctl, int argc, char **argv)
{
    const char *names[ARRAY_LEN(commands) + 1] = {NULL};
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (strcmp(argv[0], commands[i].name) == 0)
            return commands[i].run(ctl, &commands[i], argc, argv);
        names[i] = commands[i].name;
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
    const GOptionEntry entries[] = {
        {"version", 0, 0, G_OPTION_ARG_NONE, &version, "Print the version and exit", NULL},
        {NULL},
    };
    int status = CTL_USAGE;
    signal(SIGPIPE, SIG_IGN);
    log_init("raftfsctl", LOG_ERROR);

    g_autofree char *description = list_commands();
    g_autoptr(GOptionContext) context =
        g_option_context_new("COMMAND ... - create and administer a raftfs cluster");
    g_option_context_set_description(context, description);
    g_set_prgname("raftfsctl");
    if (!ctl_parse_common(&ctl, NULL, context, entries, &argc, &argv)) {
        status = CTL_USAGE;
    } else if (version) {
        printf("raftfsctl %s\n", version_full);
        status = CTL_OK;
    } else if (argc < 2) {
        status = ctl_usage("no command given; see raftfsctl --help");
    } else if (strcmp(argv[1], "help") == 0 && argc > 2) {
        choose_default_conf(&ctl, argv[2]);
        status = dispatch(&ctl, 2, (char *[]){argv[2], (char *)"--help", NULL});
    } else if (strcmp(argv[1], "help") == 0) {
        char **words = (char *[]){argv[0], (char *)"--help", NULL};
        (void)!command_line_parse(context, &argc, &words, NULL); /* prints the help, and exits */
    } else {
        choose_default_conf(&ctl, argv[1]);
        status = dispatch(&ctl, argc - 1, argv + 1);
    }
    if (status == CTL_OK && fflush(stdout) != 0)
        status = ctl_error("standard output: write error");
    g_free(ctl.conf);
    return status;
}
