/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cgroup.h - a control group for each task (cgroups(7), version 2), so that all its processes
 * can be killed at once, however fast they fork.
 *
 * That is its only use. It has no controllers, so limits and accounting are unchanged. Where no
 * group can be created (version 1, a read-only or foreign /sys/fs/cgroup, a kernel before 5.14)
 * it is NULL, which all functions accept. The reaper then kills processes one by one
 * (mr/task/process/reaper.h).
 */
#pragma once

#include <sys/types.h>

/* The group for those of a node's tasks, below our own; g_free. `note` becomes a symbolic link to
 * it, by which the next process that begins with the same note finds and removes what we leave. */
char *cgroup_begin(const char *note);
/* A group in it for one task; g_free. */
char *cgroup_make(const char *all, const char *name);

/* fork(2), but the child is in the group when this returns there; beside it if that is refused. Not
 * with threads. namespaces: CLONE_NEW flags for the child. */
pid_t cgroup_fork(const char *group, int namespaces);

void cgroup_kill(const char *group);
/* Kills all that is in it, removes it, and frees the path. */
void cgroup_remove(char *group);
