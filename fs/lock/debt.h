/* SPDX-License-Identifier: Apache-2.0 */
/*
 * debt.h - which changes must be stored before another mount may have a lock that was released here.
 *
 * A lock may guard other files than the locked one. Their buffers are the *debt* of its release. It names a time and
 * processes, not files, so it stays small however many unlocks are added to it. fs/fuse/base/unlock_barrier.h finds
 * and pays debts; a delegation keeps them meanwhile (lock.h).
 */
#pragma once

#include <glib.h>
#include <stdbool.h>
#include <stdint.h>

#define DEBT_PROCESSES_MAX 16

/* Whose changes are owed. Each includes those above it. */
enum debt_scope {
    DEBT_NONE,
    DEBT_ABANDONED, /* of processes that have had an early reply */
    DEBT_HOLDERS,   /* of `processes` and their descendants, and of hidden processes */
    DEBT_EVERYONE,
};

/* Zeroed, it is none. */
struct lock_debt {
    enum debt_scope scope;
    uint64_t since_ns, until_ns; /* by clock_mono_ns: the grant, and the release */
    unsigned n_processes;
    uint32_t processes[DEBT_PROCESSES_MAX];
};

static inline void lock_debt_add_process(struct lock_debt *d, uint32_t process)
{
    for (unsigned i = 0; i < d->n_processes; i++)
        if (d->processes[i] == process)
            return;
    if (d->n_processes < DEBT_PROCESSES_MAX)
        d->processes[d->n_processes++] = process;
    else
        d->scope = DEBT_EVERYONE;
}

/* The sum may cover more than both, never less. */
static inline void lock_debt_add(struct lock_debt *sum, const struct lock_debt *d)
{
    sum->since_ns = sum->scope == DEBT_NONE ? d->since_ns : MIN(sum->since_ns, d->since_ns);
    sum->until_ns = MAX(sum->until_ns, d->until_ns);
    sum->scope = MAX(sum->scope, d->scope);
    for (unsigned i = 0; i < d->n_processes; i++)
        lock_debt_add_process(sum, d->processes[i]);
}
