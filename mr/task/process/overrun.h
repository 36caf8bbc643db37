/* SPDX-License-Identifier: Apache-2.0 */
/*
 * overrun.h - finds out whether any process of a command has exceeded `cpu` or `disk`.
 *
 * The exit status does not tell: a script goes on after one of its commands was killed. So the kernel's
 * limits lie one second and one byte beyond ours, and we look for what is in between.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <time.h>

/* Has a live process of the group used so much CPU time? */
bool overrun_cpu(pid_t group, uint64_t cpu_s);
/* How often to ask, in order not to miss that second. */
unsigned overrun_cpu_interval_ms(void);

/* Removes the files below the current directory that the kernel has cut off since that time, so that
 * they do not count against the next command. True if there were any. */
bool overrun_remove_files(uint64_t disk, time_t since);
