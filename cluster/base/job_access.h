/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_access.h - the value of the setting `job-access`: what the commands of jobs may use on a node,
 * besides what they always see. Pure; any thread.
 *
 *   none | all | WORD...      WORD is `network`, /PATH or ~/PATH; a path may end in :rw or :ro
 *
 * Blanks separate the words. A backslash makes the next character part of a path.
 */
#pragma once

#include <glib.h>
#include "cluster/base/bytes.h"
#include "cluster/base/err.h"
#include "cluster/base/limits.h"

#define JOB_ACCESS_TEXT_MAX RECORD_VALUE_MAX /* bytes, without the zero */

struct job_path {
    /* "/a/b", "~" or "~/a", where ~ is the home of the job's user. Never "/"; it has no "." or "..",
     * and no slash is doubled or last. It need not exist. */
    char *path;
    bool writable;
};

/* Zeroed, it allows nothing. */
struct job_access {
    bool all; /* commands are not confined; the rest is empty */
    bool network;
    struct job_path *paths; /* each once, and sorted, so a directory comes before what is in it */
    unsigned n_paths;
};

/* An empty text is `none`. -ERR_INVALID, and msg says what would be right. */
NODISCARD int job_access_parse(struct bytes text, struct job_access *ret, struct errmsg *msg);
void job_access_finish(struct job_access *a);
static inline UNUSED void job_access_finish_p(struct job_access *a)
{
    job_access_finish(a);
}

/* Adds a path, or makes it writable. False, and nothing changes: the setting cannot name that path. */
bool job_access_add(struct job_access *a, const char *path, bool writable);
/* What job_access_parse reads back, unless it exceeds JOB_ACCESS_TEXT_MAX. g_free the result. */
char *job_access_text(const struct job_access *a);
/* "raftfsctl set job-access ...", quoted for a shell. g_free the result. */
char *job_access_command(const struct job_access *a);
