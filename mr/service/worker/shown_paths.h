/* SPDX-License-Identifier: Apache-2.0 */
/* shown_paths.h - the paths of the node that a confined task sees. */
#pragma once

#include "cluster/base/job_access.h"
#include "mr/service/service.h"

enum shown { SHOWN_NOT, SHOWN_READ_ONLY, SHOWN_WRITABLE };

/* The arrays own their strings. */
struct shown_paths {
    GPtrArray *read_only, *writable, *covered;
};

/* Those of the system, and those that `access` allows for this user. The node's secrets are covered. */
void shown_paths_init(struct shown_paths *p, const struct mr_service_options *node,
                      const struct job_access *access, uint32_t uid);
void shown_paths_finish(struct shown_paths *p);
/* Judges by the text of an absolute path, without following links. */
enum shown shown_paths_find(const struct shown_paths *p, const char *path);
/* Adds them to the arguments of raftfs-task. */
void shown_paths_add_arguments(const struct shown_paths *p, GPtrArray *argv);
/* Replaces the ~ that `path` begins with; g_free. NULL if the user has no home on this node. */
char *shown_paths_expand_home(const char *path, uint32_t uid);
