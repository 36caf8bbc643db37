/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command.h - a command of raftfsctl as a table with a row for each verb, and how it is run.
 *
 * The rows alone decide which command lines are accepted. The lists of verbs in --help and in
 * errors come from them, and bash completion reads --help. So a new verb is a row and a function.
 */
#pragma once

#include "cluster/ctl/ctl.h"

enum ctl_connection {
    CTL_NOT_CONNECTED, /* It needs no cluster, or checks its arguments first and then connects. */
    CTL_ANY_NODE,      /* ctl->client is set, but no node may be up. */
    CTL_LEADER,        /* ctl->client has found a leader. */
};

struct ctl_verb {
    const char *name;      /* NULL: the command without a verb */
    const char *arguments; /* for --help and errors; NULL: none */
    unsigned least, most;  /* how many */
    /* `args` are the words behind the verb, and end with NULL. Returns the exit status. */
    int (*run)(struct ctl *ctl, char **args);
    enum ctl_connection connection;
    const char *options; /* such as "--json --dry-run"; a command's only row takes all */
    const char *help;    /* of a verb with a name; may have several lines */
    const char *surplus; /* advice for one who gives too many arguments; may be NULL */
};

struct ctl_command {
    const char *name, *summary;
    const char *description; /* may be NULL */
    /* Those of all verbs, apart from -c and --timeout; may be NULL. They point to static variables,
     * whose values are never freed. With G_OPTION_FLAG_OPTIONAL_ARG, a text must follow "=", and is
     * empty without that. */
    const GOptionEntry *options;
    const struct ctl_verb *verbs;
    /* It writes raw data, so it must not reach this machine's cluster because -c was forgotten. */
    bool needs_explicit_conf;
    /* Do these words belong to the row without a name, although the first is a verb? May be NULL. */
    bool (*is_no_verb)(char **words);
};

#define CTL_VERBS(...)   ((const struct ctl_verb[]){__VA_ARGS__, {}})
#define CTL_OPTIONS(...) ((const GOptionEntry[]){__VA_ARGS__, {}})

/* The usual kinds of options. */
/* clang-format off */
#define CTL_FLAG(name, letter, to, help)          {name, letter, 0, G_OPTION_ARG_NONE, to, help}
#define CTL_NUMBER(name, letter, to, value, help) {name, letter, 0, G_OPTION_ARG_INT, to, help, value}
#define CTL_TEXT(name, letter, to, value, help)   {name, letter, 0, G_OPTION_ARG_FILENAME, to, help, value}
#define CTL_TEXTS(name, letter, to, value, help)  {name, letter, 0, G_OPTION_ARG_FILENAME_ARRAY, to, help, value}
#define CTL_JSON(to)                              CTL_FLAG("json", 'j', to, "Print one JSON object")
/* clang-format on */

/* Parses the command line, which begins with the command's name and ends with NULL; connects; and
 * runs the verb. Returns the exit status, or exits after --help. */
int command_run(struct ctl *ctl, const struct ctl_command *command, char **line);

/* What follows the command's name in a usage, such as "VERB ..."; g_free it. */
char *command_usage(const struct ctl_command *command);

/* Takes -c, --timeout and `options` out of *words, a vector for g_strfreev. False: the error was
 * printed. */
bool command_parse_options(struct ctl *ctl, GOptionContext *context, const GOptionEntry *options,
                           char ***words);
