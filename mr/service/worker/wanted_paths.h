/* SPDX-License-Identifier: Apache-2.0 */
/* wanted_paths.h - which paths of the node a failed command has probably wanted, and what to allow for each. Pure. */
#pragma once

#include <glib.h>

enum wanted_from {
    WANTED_BY_COMMAND, /* it names the path */
    WANTED_BY_PROGRAM, /* it runs a link to it, or a script of that interpreter */
    WANTED_BY_ERRORS,  /* only its standard error does */
    WANTED_BY_ENV,     /* a variable has it, and something was not found */
};

struct wanted_path {
    char *path; /* absolute and canonical */
    enum wanted_from from;
    bool is_reported; /* standard error names it */
    /* An access has failed, or the node has the path and hides it. Otherwise it may be mere text. */
    bool has_evidence;
    bool is_written;
    bool is_pattern; /* the command names files in it by a wildcard or a variable */
};

struct failed_command {
    const char *text;
    const GPtrArray *missing; /* the paths that it names, and its task has not found */
    const GPtrArray *hidden;  /* canonical; see TASK_HIDDEN */
    const GPtrArray *env;     /* of the spec: NAME=VALUE */
    const char *errors;
};

/* Of struct wanted_path, each path once; g_array_unref. Some may be visible to the command. */
GArray *wanted_paths_find(const struct failed_command *c);
/* The path itself or a directory above it, for `job-access`; g_free. NULL: that would open too much, such as /tmp.
 * `home` is that of the job's user, or NULL. */
char *wanted_path_scope(const struct wanted_path *w, const char *home);
/* Each attempt has such a directory of its own. */
bool wanted_path_is_temporary(const struct wanted_path *w);
/* No advice opens this canonical path as a whole. */
bool wanted_path_is_too_wide(const char *path);
/* An absolute path of a command, up to the directory in which a wildcard or a variable begins; g_free. */
char *wanted_path_fixed_part(const char *word);
