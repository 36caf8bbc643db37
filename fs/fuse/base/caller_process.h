/* SPDX-License-Identifier: Apache-2.0 */
/*
 * caller_process.h - the process that a request of the kernel is for, to name it in reports. Any thread.
 *
 * It comes from /proc/PID/status, and is cached for a second. `cmdline` is never read: it may have secrets, and
 * reading it may wait for this very mount. The result may be out of date, so it decides no permission.
 */
#pragma once

#include <stdint.h>

/* Reads of /proc in a second, besides those for removals and renames. */
#define CALLER_LOOKUPS_MAX 100

struct caller_process {
    uint32_t pid;     /* the thread's number if the process is unknown */
    uint32_t uid;     /* CALLER_NO_ID if it is */
    char command[16]; /* "" if it is */
};

/* Call it before the request is answered, while the thread surely lives. */
struct caller_process caller_process(uint32_t thread, uint32_t opcode);
