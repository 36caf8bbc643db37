/* SPDX-License-Identifier: Apache-2.0 */
/*
 * workers.h - the request loop of every mount: the threads that serve the kernel, and the one that watches them.
 *
 * A worker serves one request from start to end. Another one starts when none is left to read. The watcher ends
 * requests as interrupt.h says. A back end supplies the rest: ../request.c for a volume, ../relay for a guest.
 *
 * libfuse's own loop would do for a volume, but requests must pass ../channel.c first, and from 3.18.3 on libfuse has
 * no hook for that.
 */
#pragma once

#include <semaphore.h>
#include "cluster/base/periodic.h"
#include "cluster/client/withdrawal.h"
#include "fs/fuse/base/heap_trim.h"
#include "fs/fuse/base/slots.h"

#define WORKERS_MAX 1000

/* A thread, and the request that it serves. */
struct worker {
    struct workers *pool;
    struct client_cancel cancel; /* fd -1: there was no descriptor for it */
    struct fuse_in_header *h;
    /* The pool's lock guards what follows. */
    GList link;
    bool interrupted;
    void *request; /* the back end's, while it is watched; or NULL */
    /* These begin again with worker_watch. */
    struct withdrawal withdrawal;
    bool is_kernels_own;
    enum request_kind kind;
    bool unbounded;        /* as in struct caller_wait, */
    _Atomic bool attempts; /* .. and without the lock */
    bool answered;         /* early, by the back end */
    uint64_t began_ns;
    uint64_t aborted_ns; /* by the back end; 0: not yet */
    uint64_t progress,
        advanced_ns; /* of the file that a flush waits for, and when that last changed */
};

struct back_end {
    void (*serve)(struct worker *w); /* w->h, which is no INTERRUPT; on that thread */
    /* On the watcher, with the lock, for each watched request: acts on worker_judge. */
    void (*look)(struct worker *w);
    /* After that, without the lock; or NULL. True: it has freed much memory. */
    bool (*tend)(void *ctx);
    unsigned look_ms;  /* the watcher's interval while some request is being ended */
    bool forgets_wait; /* else a burst of FORGETs starts no workers */
    bool needs_cancel; /* no worker starts without one */
};

/* The back end sets the first group of fields and zeroes the others. All pointers are borrowed. */
struct workers {
    const struct back_end *back_end;
    void *ctx;
    struct fuse_session *session;
    struct slots *slots;
    struct unlock_barrier *barrier;
    unsigned max; /* not counting parked workers (slots.h) */
    bool polls;   /* as in intake.h */

    struct intake *intake;
    struct periodic watcher;
    sem_t over;           /* unlike a condition, a signal ends the wait for it */
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t gone;  /* the last worker */
    GQueue busy;          /* struct worker */
    unsigned count, idle, parked;
    uint64_t needed_ms; /* when the last idle worker was last taken */
    struct heap_trim trim;
    int error; /* 0, or the negative errno with which the device has failed */
};

/* For the main thread, after INIT was answered. Returns when the session has ended, by an unmount, a signal or a
 * failure of the device, and no thread is left. A negative errno: it could not start. */
NODISCARD int workers_run(struct workers *p);

/* In back_end.serve, without the lock. */
struct worker *worker_self(void);
void worker_watch(struct worker *w, void *request);
void worker_unwatch(struct worker *w); /* the watcher leaves its fields alone from then on */

/* With the lock. */
void worker_note_progress(struct worker *w, uint64_t progress);
enum verdict worker_judge(struct worker *w); /* it carries out VERDICT_WITHDRAW itself */
