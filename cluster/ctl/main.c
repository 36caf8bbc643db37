/* SPDX-License-Identifier: Apache-2.0 */
/* main.c - the table of commands, and the options in front of them. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/base/log.h"
#include "cluster/base/nearest.h"
#include "cluster/ctl/commands.h"

#define TIMEOUT_S_DEFAULT 10

static int cmd_version(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv)
{
    if (!ctl_parse(ctl, self, NULL, &argc, &argv, 0, 0))
        return CTL_USAGE;
    printf("raftfsctl %s\n", RAFTFS_VERSION);
    return CTL_OK;
}

#define KEY_SYNTAX                                                                                 \
    "KEY is SHARD:REST, e.g. 7:hello; \\xNN stands for any byte, \\\\ for a backslash."

/* In the order of raftfsctl(8). */
static const struct ctl_command commands[] = {
    {"init", "DIR", "make a new cluster's certificates, configurations and data directories",
     "DIR must be empty or absent. Nodes are given as --node nID=HOST:PORT, once for each; or, to\n"
     "try it on this machine, as --nodes N. With --from STORE it begins with the files of a "
     "private\n"
     "store.",
     cmd_init},
    {"status", "", "show members, leader, terms, indexes and lag",
     "Asks each node. The exit status is 0 only if there is a leader with a quorum.", cmd_status},
    {"health", "[--wait[=LIMIT]]", "tell what is wrong, and what to do",
     "The exit status is 0 if all is well, 1 if something needs care, 2 if files cannot be used.\n"
     "Well means that any one node may fail now. With --wait it is 0 as soon as every replica\n"
     "counts again, also if something else needs care.",
     cmd_health},
    {"config", "[N]", "show which group owns which shard",
     "The latest configuration and what is on its way to it; with N the one of that number.",
     cmd_config},
    {"version", "", "print the version", NULL, cmd_version},
    {"node", "VERB ...", "add, remove, replace or drain a node while the cluster serves",
     "node add nID=HOST:PORT [--learner]    a new node; a voter once it has caught up\n"
     "node promote nID                      a learner that has caught up becomes a voter\n"
     "node remove nID                       for good: its id is not used again\n"
     "node replace nOLD nNEW=HOST:PORT      add the new one, then remove the old one;\n"
     "                                      at the old one's address: a new disk in that machine\n"
     "node drain nID [--force]              it leads nothing; returns when it can be stopped\n"
     "node resume nID                       it may lead again\n"
     "node address nID HOST:PORT            it moves: stop it, run this, start it at that address\n"
     "An interrupted command is given again and goes on. --timeout is 60 if not given.",
     cmd_node},
    {"leader", "move NODE", "let another node lead",
     "NODE is nID, e.g. n2. Returns when it leads; nothing is lost and no election is waited for.",
     cmd_leader},
    {"session", "list | evict ID|NAME", "who mounts the cluster; end the session of one of them",
     "session list [--json]    since when, from where, and whether changes wait for it\n"
     "session evict ID|NAME    its locks are free at once; what it has not written yet is lost",
     cmd_session},
    {"locks", "[PATH]", "show who holds and who waits for locks",
     "Of a file, or of all files in the mount of this machine. -c is not needed.", cmd_locks},
    {"cert", "list | add NAME | renew NAME... | revoke NAME | replace NAME | rotate",
     "certificates: which there are, further ones, new ones",
     "In the directory of admin.conf, where ca.key is. NAME is that of a file: n1 is n1.crt.\n"
     "cert add NAME [--read-only] [--subtree DIR] [--uid UID[:GID]] [--privileged]\n"
     "                               for a further mount: certificate, key and configuration\n"
     "cert add NAME --admin          the same for a further administrator\n"
     "cert renew NAME... | --all     valid for ten years from now; the key stays\n"
     "cert revoke NAME               it opens nothing any more\n"
     "cert replace NAME              a new key; the old one is revoked, also your own\n"
     "cert rotate [--finish]         another authority, in steps while the cluster serves",
     cmd_cert},
    {"group", "create [...] | join GID... | leave GID...", "make groups, and let them own shards",
     "group create [--gid N] [--count N] [--members LIST]\n"
     "    Returns when they are made and led. Members are 3 nodes with the fewest replicas if not\n"
     "    given. A gid is not used again. They own nothing until they join.\n"
     "group join GID... | group leave GID...\n"
     "    Shards move until those that have joined own as many each; files stay in use meanwhile.\n"
     "    Returns when they have moved; with --no-wait at once, with --dry-run nothing is done.",
     cmd_group},
    {"shard", "move SHARD GID", "give one shard to a group",
     "Returns when it has moved; with --no-wait at once. A later join, leave or rebalance may "
     "move\n"
     "it again.",
     cmd_shard},
    {"rebalance", "", "spread shards over the groups, and replicas over the nodes",
     "Moves as few as that needs. --dry-run only says which.", cmd_rebalance},
    {"get", "KEY", "print the value of a key", KEY_SYNTAX, cmd_get},
    {"put", "KEY VALUE", "set the value of a key",
     KEY_SYNTAX "\nVALUE is taken as it is; - reads it from standard input.", cmd_put},
    {"del", "KEY", "delete a key", KEY_SYNTAX, cmd_del},
    {"scan", "[PREFIX]", "list keys and values in order",
     "PREFIX is the beginning of a KEY, at least SHARD: of it; without it all shards are listed.",
     cmd_scan},
    {"backup", "DIR|-", "save all files as of one moment",
     "The first backup in DIR has everything, each further one what has changed since; it "
     "verifies\n"
     "what it builds on. DIR is made if it is missing. - is standard output.\n"
     "backup list DIR               which there are, and what each builds on\n"
     "backup verify DIR|FILE|-      reads and checks everything\n"
     "backup prune --keep N DIR     verifies the newest N and what they build on, and removes the "
     "rest",
     cmd_backup},
    {"restore", "DIR|-", "fill a new cluster with a backup",
     "The cluster must never have been mounted. An interrupted command is given again and goes "
     "on.\n"
     "--timeout is 60 if not given.",
     cmd_restore},
    {"check", "", "compare the replicas while they serve",
     "Each replica hashes its state as of one log entry. A difference names replica and keys.\n"
     "The exit status is 0 only if all were checked and hold the same.",
     cmd_check},
    {"scrub", "[status]", "read all stored data now, and repair a damaged replica",
     "The nodes do that by themselves every scrub-period. This starts a scrub, unless one is\n"
     "running, and waits for it. The exit status is 0 if all replicas are intact or were repaired.\n"
     "scrub status    only shows the last result, and how far a running scrub is",
     cmd_scrub},
    {"dump", "wal|state DIR", "print a stopped node's files",
     "DIR is the node's data directory, or wal/ or groups/0/ in it. Nothing in it is changed.",
     cmd_dump},
    {"rescue", "DATA DIR", "make a new cluster of what one node has, if most others are lost",
     "DATA is the data directory of a stopped node, which stays as it is; DIR must be empty or\n"
     "absent. Without --give-up the command only tells what the node has.",
     cmd_rescue},
};

/* --- main ------------------------------------------------------------------------------------- */

static char *list_commands(void)
{
    GString *s = g_string_new("Commands:\n");
    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        g_string_append_printf(s, "  %-9s %-14s %s\n", commands[i].name, commands[i].arguments,
                               commands[i].summary);
    g_string_append(s, "\nraftfsctl COMMAND --help tells more.\n");
    return g_string_free(s, FALSE);
}

static int dispatch(struct ctl *ctl, int argc, char **argv)
{
    const char *names[ARRAY_LEN(commands) + 1] = {NULL};
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (strcmp(argv[0], commands[i].name) == 0)
            return commands[i].run(ctl, &commands[i], argc, argv);
        names[i] = commands[i].name;
    }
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
        g_option_context_new("COMMAND ... - set up and look after a raftfs cluster");
    g_option_context_set_description(context, description);
    g_set_prgname("raftfsctl");
    if (!ctl_parse_common(&ctl, NULL, context, entries, &argc, &argv)) {
        status = CTL_USAGE;
    } else if (version) {
        printf("raftfsctl %s\n", RAFTFS_VERSION);
        status = CTL_OK;
    } else if (argc < 2) {
        status = ctl_usage("no command given; see raftfsctl --help");
    } else {
        status = dispatch(&ctl, argc - 1, argv + 1);
    }
    if (status == CTL_OK && fflush(stdout) != 0)
        status = ctl_error("standard output: write error");
    g_free(ctl.conf);
    return status;
}
