/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fork_server.h - `raftfs-task start`: a process that only forks tasks.
 *
 * It has already loaded its libraries, so a fork takes a fraction of the time of an exec. Each
 * worker has one (mr/service/worker/fork_server.h). Tasks become children of the worker, not of
 * this process.
 */
#pragma once

/* Returns true in each forked task, with its arguments, environment and descriptors. Returns
 * false in the server once the worker is gone. */
bool fork_server_run(int *ret_argc, char ***ret_argv);
