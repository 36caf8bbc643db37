/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ctl.h - what the commands of raftfsctl share (raftfsctl(8)).
 *
 * A command prints its result on stdout and one line per error on stderr, and returns the exit
 * status: 0 done, 1 failed, 2 wrong usage.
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
    struct client *client; /* of the running verb, which does not destroy it; or NULL */
};

int ctl_error(const char *fmt, ...) PRINTF_LIKE(1, 2); /* CTL_FAILED */
int ctl_usage(const char *fmt, ...) PRINTF_LIKE(1, 2); /* CTL_USAGE */

/* What clock_mono_ns will be after the timeout. */
uint64_t ctl_deadline(const struct ctl *ctl);

/* False: there is no configuration, and that was printed. */
bool ctl_has_conf(const struct ctl *ctl);
/* The real path of its directory; free it. NULL: the error was printed. */
char *ctl_cluster_dir(const struct ctl *ctl);

/* A client for -c; with `probe` it also finds a leader. NULL: the error was printed, return
 * CTL_FAILED. */
struct client *ctl_connect(struct ctl *ctl, bool probe);
DEFINE_CLEANUP(struct client *, client_destroy)
/* The same with `probe`, into ctl->client. */
bool ctl_open(struct ctl *ctl);
/* False: the cluster is below this level, and that was printed. `what` begins that line. It waits for the timeout,
 * because a new cluster needs a moment to reach its level. */
bool ctl_has_level(const struct ctl *ctl, struct client *c, unsigned level, const char *what);
