/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reaper.h - kills every process that a task leaves behind, even one that has left its session.
 *
 * The first process of a task is the reaper of those that do the work. It keeps its privileges,
 * so that no command can kill it, and only waits. Orphans are reparented to the nearest reaper
 * (PR_SET_CHILD_SUBREAPER) and are killed there.
 */
#pragma once

/* Forks, and returns 0 in the child, or a negative errno if the fork fails. The parent waits for
 * the child, kills the remaining processes, and exits with the child's status. On SIGTERM, or
 * when the thread that started it ends, it kills them all at once. Single-threaded. cgroup: the
 * control group for the child and its descendants, or NULL. namespaces: CLONE_NEW flags for the child.
 * mounts: a table for raftfs_mounts_follow, which the parent watches and the child closes; or -1. */
int reaper_start(const char *cgroup, int namespaces, int mounts);
/* The same for process 1 of REAPER_NAMESPACES. It must not do the work, because it ignores signals
 * such as SIGXCPU. When it ends, the kernel kills all the others. cgroup: a descriptor of the group,
 * which it closes; or -1. */
int reaper_start_as_init(int cgroup, int mounts);
#define REAPER_NAMESPACES (CLONE_NEWPID | CLONE_NEWIPC)

/* Kills children, and the orphans that they leave, until there are none. Processes may fork
 * faster than they are found, so after `tries` rounds the rest is left to the next reaper above.
 * 0: no limit. */
void reaper_kill_children(unsigned tries);
