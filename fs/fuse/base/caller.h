/* SPDX-License-Identifier: Apache-2.0 */
/*
 * caller.h - what /proc tells of the thread that a request of the kernel is for.
 *
 * The kernel says its number, or 0 if it lives in a PID namespace that ours does not see. Any thread.
 */
#pragma once

#include <stdint.h>
#include <sys/types.h>

/* What becomes of it after its request. Blocked signals do not count. */
enum caller_state {
    CALLER_LIVES,
    CALLER_HAS_SIGINT, /* which it or its debugger handles */
    CALLER_KILLED,     /* a signal ends it, or will before its system call returns */
    CALLER_EXITS,      /* normally; Linux drops all signals to it */
    CALLER_GONE,
    CALLER_HIDDEN,
};
enum caller_state caller_state(pid_t pid);
/* Is it in the foreground process group of a terminal? Ask only while it waits for a request that is no FLUSH: in the
 * middle of an execve(2), /proc would wait for our reply. */
bool caller_is_in_foreground(pid_t pid);
/* Of a whole process: whether it has not been reaped yet; what the threads do that are ending. */
bool caller_exists(pid_t process);
enum caller_teardown { TEARDOWN_NONE, TEARDOWN_RUNS, TEARDOWN_WAITS_FOR_IO };
enum caller_teardown caller_teardown(pid_t process);
/* The ID of its process; its own if /proc hides that. Usually one system call. */
pid_t caller_thread_group(pid_t pid);
/* Does /proc show it, and with this user for files? Not so while the kernel acts for another one in its thread. */
bool caller_acts_as(pid_t pid, uid_t uid);
/* Is it running, or waiting for a processor? Not if nobody can tell. */
bool caller_is_runnable(pid_t pid);
/* May it have an answer of ours still to take? Not if it is gone, or sleeps for something else.
 * Takes at most 0.1 s. */
bool caller_may_await_answer(pid_t pid);

/* The system call in which it waits for our answer. */
struct caller_call {
    enum {
        CALL_UNKNOWN, /* we may not trace it; it is a thread of the kernel, or of a 32-bit program */
        CALL_RENAMES,
        CALL_CREATES, /* mkdir, mknod, link, symlink, bind: ESTALE for their new name is not tried again */
        CALL_OTHER,
    } kind;
    uint64_t
        id; /* the same all through one call, and for another with the same arguments; 0: unknown */
};
struct caller_call caller_call(pid_t pid);
uint64_t caller_hidden_calls(void); /* how often that was CALL_UNKNOWN */
/* The first argument of that call, as a descriptor. Negative if it cannot be told. */
int caller_descriptor(pid_t pid);
