/* SPDX-License-Identifier: Apache-2.0 */
/* barrier_t.h - a barrier, with stand-ins for /proc, the clock and the volume. One file of a test includes it. */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/caller_privilege.h"
#include "fs/fuse/base/unlock_barrier.h"
#include "tests/lib/t.h"

/* Each is its own lock owner. SHELL is the parent of HOLDER and STRANGER. */
enum { HIDDEN, SHELL, HOLDER, CHILD, OTHER_CHILD, GRANDCHILD, STRANGER, PROCESSES };
enum { LOCK_FILE = 2, OUTPUT, OTHER_OUTPUT, FILES }; /* each is its own handle */

#define LONG_NS UINT64_C(2000000000)
#define UPLOAD  (BARRIER_UPLOAD_BYTES + 1)

static struct world {
    struct unlock_barrier *barrier;
    uint32_t parents[PROCESSES];
    bool is_torn_down[PROCESSES];
    bool has_memory[PROCESSES];
    void (*on_look)(pid_t pid); /* within caller_state */
    uint64_t teardown_ns;       /* passes with each look at one */
    _Atomic unsigned proc_reads;
    uint64_t buffered[FILES];
    bool hangs; /* each flush does */
    sem_t started_ahead;
    enum barrier_store how; /* of the last flush */
    bool is_delegated, was_large;
    struct lock_debt deferred;
} w;
static _Atomic uint64_t now_ns = LONG_NS;

uint64_t __wrap_clock_mono_ns(void); /* NOLINT: the linker's name */
uint64_t __wrap_clock_mono_ns(void)  /* NOLINT */
{
    return ++now_ns;
}

char *caller_status(pid_t pid)
{
    w.proc_reads++;
    return pid == HIDDEN ? NULL
                         : g_strdup_printf("Name:\tx\nPPid:\t%u\n%s", w.parents[pid],
                                           w.has_memory[pid] ? "VmSize:\t4 kB\n" : "");
}

enum caller_state caller_state(pid_t pid)
{
    const enum caller_state state = w.is_torn_down[pid] ? CALLER_KILLED : CALLER_LIVES;

    w.proc_reads++;
    if (w.on_look)
        w.on_look(pid);
    return state;
}

bool caller_exists(pid_t process UNUSED)
{
    return true;
}

enum caller_teardown caller_teardown(pid_t process)
{
    w.proc_reads++;
    now_ns += w.teardown_ns;
    return w.is_torn_down[process] ? TEARDOWN_WAITS_FOR_IO : TEARDOWN_NONE;
}

pid_t caller_thread_group(pid_t pid)
{
    return pid;
}

static uint64_t unstored(void *mount UNUSED, uint64_t ino, uint64_t written_ns UNUSED)
{
    return w.buffered[ino];
}

static int store(void *mount UNUSED, void *caller UNUSED, uint64_t ino, uint64_t handle UNUSED,
                 enum barrier_store how)
{
    if (how == STORE_AHEAD)
        return sem_post(&w.started_ahead);
    if (w.hangs)
        return -EINTR;
    w.buffered[ino] = 0;
    w.how = how;
    return 0;
}

static bool defer(void *mount UNUSED, uint64_t ino UNUSED, const struct lock_debt *debt,
                  bool is_large)
{
    w.was_large = is_large;
    if (w.is_delegated)
        lock_debt_add(&w.deferred, debt);
    return w.is_delegated;
}

static struct lock_debt deferred(void *mount UNUSED, uint64_t ino)
{
    return ino == LOCK_FILE ? w.deferred : (struct lock_debt){0};
}

/* So a request that would wait for another one returns -EINTR. */
static bool is_cancelled(void *caller UNUSED)
{
    return true;
}

struct call {
    struct fuse_in_header h;
    union {
        struct fuse_lk_in lock;
        struct fuse_flush_in flush;
        struct fuse_write_in write;
        struct fuse_open_in open;
        struct fuse_rename_in rename;
        char bytes[128];
    };
    uint64_t file; /* that it finds or opens */
    struct barrier_request request;
};

static struct call call_of(uint32_t opcode, uint32_t pid, uint64_t file)
{
    struct call c = {.h = {.opcode = opcode, .pid = pid, .nodeid = file}, .file = file};

    if (opcode != FUSE_OPEN)
        c.lock.fh = file;
    if (opcode == FUSE_FLUSH)
        c.flush.lock_owner = pid;
    return c;
}

static enum request_kind kind_of(const struct call *c)
{
    switch (c->h.opcode) {
    case FUSE_FLUSH:
        return REQUEST_FLUSHES;
    case FUSE_LOOKUP:
    case FUSE_OPEN:
    case FUSE_RELEASE:
        return REQUEST_READS;
    default:
        return REQUEST_CHANGES;
    }
}

static int start(struct call *c)
{
    barrier_begin(w.barrier, &c->request, &c->h, kind_of(c));
    return barrier_wait(&c->request, NULL);
}

static int run(struct call c)
{
    const int r = start(&c);

    if (r == 0 && (c.h.opcode == FUSE_OPEN || c.h.opcode == FUSE_CREATE))
        barrier_note_open(&c.request, c.file, c.file);
    else if (r == 0)
        barrier_note_entry(&c.request, c.file);
    barrier_end(&c.request, false);
    return r;
}

static struct call lock_call(uint32_t type, uint64_t start, uint64_t end)
{
    struct call c = call_of(FUSE_SETLK, HOLDER, LOCK_FILE);

    c.lock.owner = HOLDER;
    c.lock.lk = (struct fuse_file_lock){.type = type, .start = start, .end = end, .pid = HOLDER};
    return c;
}

static int lock(uint32_t type)
{
    return run(lock_call(type, 0, INT64_MAX));
}

static void open_file(uint32_t pid, uint64_t file, uint32_t flags)
{
    struct call c = call_of(FUSE_OPEN, pid, file);

    c.open.flags = flags;
    T_OK(run(c));
}

static void write_to(uint64_t file, uint32_t pid, uint64_t bytes)
{
    struct call c = call_of(FUSE_WRITE, pid, file);

    T_OK(start(&c));
    w.buffered[file] += bytes;
    barrier_end(&c.request, false);
}

static void begin_after_restart(void)
{
    static const struct barrier_ops ops = {unstored, store, defer, deferred, is_cancelled};

    barrier_destroy(w.barrier);
    now_ns += LONG_NS;
    w = (struct world){.barrier = barrier_create(&ops, NULL, 1),
                       .parents = {[HOLDER] = SHELL,
                                   [CHILD] = HOLDER,
                                   [OTHER_CHILD] = HOLDER,
                                   [GRANDCHILD] = CHILD,
                                   [STRANGER] = SHELL}};
    T_OK(sem_init(&w.started_ahead, 0, 0));
}

static void begin(void)
{
    begin_after_restart();
    open_file(HOLDER, LOCK_FILE, O_WRONLY);
    open_file(SHELL, OUTPUT, O_WRONLY);
}

static void write_under_lock(uint32_t pid)
{
    begin();
    T_OK(lock(F_WRLCK));
    write_to(OUTPUT, pid, 1);
}

/* r: the result of a request. */
static bool stores_output(int r)
{
    T_OK(r);
    return w.buffered[OUTPUT] == 0;
}
