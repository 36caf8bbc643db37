/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ctl.h - what the commands of raftfsctl share (raftfsctl(8)).
 *
 * A command gets its own arguments (argv[0] is its name), prints its result on stdout and one line
 * per error on stderr, and returns the exit status: 0 done, 1 failed, 2 wrong usage.
 */
#pragma once

#include "cluster/base/err.h"
#include "cluster/client/client.h"

enum { CTL_OK = 0, CTL_FAILED = 1, CTL_USAGE = 2 };

struct ctl {
    char *conf; /* -c FILE or its default; NULL: there is none */
    bool needs_explicit_conf; /* the command has no default for -c */
    bool timeout_given;
    unsigned timeout_s; /* how long to look for a leader and to wait for an answer */
};

struct ctl_command;
typedef int ctl_run_fn(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv);

struct ctl_command {
    const char *name;
    const char *arguments, *summary; /* for --help */
    const char *description;         /* more of it; may be NULL */
    ctl_run_fn *run;
};

int ctl_error(const char *fmt, ...) PRINTF_LIKE(1, 2); /* CTL_FAILED */
int ctl_usage(const char *fmt, ...) PRINTF_LIKE(1, 2); /* CTL_USAGE */

/* Parses a command's options (NULL: none of its own; -c and --timeout always work) out of
 * argc/argv, and checks that lo..hi arguments are left behind argv[0]. False: told, return
 * CTL_USAGE. */
bool ctl_parse(struct ctl *ctl, const struct ctl_command *self, const GOptionEntry *entries,
               int *argc, char ***argv, int lo, int hi);

/* The part of ctl_parse that main needs, too: the options that always work, and `entries`. self
 * NULL: these stand in front of the command, and parsing ends at the first word. False: the error
 * was printed. */
bool ctl_parse_common(struct ctl *ctl, const struct ctl_command *self, GOptionContext *context,
                      const GOptionEntry *entries, int *argc, char ***argv);

/* False: there is no configuration, and that was printed. */
bool ctl_has_conf(const struct ctl *ctl);
/* The real path of its directory; free it. NULL: the error was printed. */
char *ctl_cluster_dir(const struct ctl *ctl);

/* A client for -c; with `probe` it also finds a leader. NULL: the error was printed, return
 * CTL_FAILED. */
struct client *ctl_connect(struct ctl *ctl, bool probe);
DEFINE_CLEANUP(struct client *, client_destroy)
/* False: the cluster is below this level, and that was printed. `what` begins that line. It waits for the timeout,
 * because a new cluster needs a moment to reach its level. */
bool ctl_has_level(const struct ctl *ctl, struct client *c, unsigned level, const char *what);
