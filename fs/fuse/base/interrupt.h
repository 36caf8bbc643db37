/* SPDX-License-Identifier: Apache-2.0 */
/*
 * interrupt.h - when a signal or an exit ends the wait for a request. ../README.md has the rule. Any thread.
 *
 * Programs take EINTR to mean that nothing was done, and few expect it from a file at all. The kernel sends one
 * INTERRUPT, for any signal, and none at an exit. So ask repeatedly: all else is seen only in /proc.
 */
#pragma once

#include <linux/fuse.h>
#include <stdint.h>
#include <sys/types.h>

#define INTERRUPT_PATIENCE_NS UINT64_C(1000000000)
#define EXIT_STALL_NS         UINT64_C(30000000000)
#define LEAVING_MS            25 /* for each unlock of a thread that has been let go */

enum request_kind {
    REQUEST_READS,
    REQUEST_CHANGES,
    REQUEST_COMPLETES, /* an earlier change: an fsync, an unlock, the rest of an open that has created a file */
    REQUEST_FLUSHES, /* the same for a close or an exit */
};
/* Call it once for each request, because the kind may depend on the thread's previous one. */
enum request_kind interrupt_classify(const struct fuse_in_header *h);
/* Whether the kernel sends it for itself, and never again: a release, or the WRITE of mapped pages. It may name the
 * thread that has set it off, but must not end with that. */
bool interrupt_is_kernels_own(const struct fuse_in_header *h);

/* A request without a reply yet. */
struct caller_wait {
    pid_t pid; /* as in caller.h */
    enum request_kind kind;
    uint64_t ns;         /* so far */
    uint64_t stalled_ns; /* of a flush: since it has last advanced */
    bool is_kernels_own;
    bool unbounded;   /* by its nature: for a lock, or a job */
    bool attempts;    /* but just now it waits for the cluster, not for a lock's holder */
    bool interrupted; /* its INTERRUPT has come */
    bool unread;      /* all threads are busy, so none would read that */
    bool crowded;     /* most are */
    bool unmounting;  /* no more requests are read, not even the unlock that it needs */
};

enum verdict {
    VERDICT_WAIT,
    VERDICT_WITHDRAW, /* end it only if it certainly has no effect */
    VERDICT_ABORT,
    VERDICT_LEAVE, /* a flush of a thread that has been let go: reply at once */
};
enum verdict interrupt_judge(const struct caller_wait *w);

/* Whether the thread is ending and has been let go, so that its other files need no flush before their RELEASE. */
bool interrupt_is_leaving(pid_t pid);
/* Forgets such threads once they are gone; call it every second. True: some remain, so judge every LEAVING_MS. */
bool interrupt_sweep(void);
/* Logs a file whose flush the thread does not wait for. */
void interrupt_log_file(pid_t pid, uint64_t ino);
