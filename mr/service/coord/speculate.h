/* SPDX-License-Identifier: Apache-2.0 */
/*
 * speculate.h - second attempts of tasks that take too long. Pure.
 *
 * A task may be slow because of its node: a failing disk, another program. When all tasks of a phase
 * have begun and most have ended, one that takes much longer than those begins once more on another
 * node that has nothing else to do. The first attempt to end wins, as always (task_state.h).
 *
 * Times are compared that the clocks of several machines gave. If one is wrong, a task gets a backup
 * too early or none, and no more than that.
 */
#pragma once

#include "mr/service/coord/assign.h"
#include "mr/service/task_state.h"

/* The second one of two running attempts, or NULL. */
struct attempt_record *speculative_attempt(struct task_record *t);

/* Begins backups of a phase's tasks on free slots, as assign_tasks begins first attempts. tries: how
 * often each may fail. */
void speculate_tasks(struct state_task *t, uint32_t n, unsigned tries, struct assign_worker *w,
                     unsigned n_workers, uint64_t now_ns);

/* Ends the attempts that still run though another one has won. */
void speculate_end_losers(struct state_task *t, uint32_t n, uint64_t now_ns);
