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
    bool has_pages;              /* also what was changed through mappings of the locked file */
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

/* Only the locked file's pages, as of now. */
static inline struct lock_debt lock_debt_of_pages(uint64_t now_ns)
{
    return (struct lock_debt){
        .scope = DEBT_ABANDONED, .has_pages = true, .since_ns = now_ns, .until_ns = now_ns};
}

/* Of a sum and what has become of it, to which processes are only added. */
static inline bool lock_debt_equal(const struct lock_debt *a, const struct lock_debt *b)
{
    return a->scope == b->scope && a->has_pages == b->has_pages && a->since_ns == b->since_ns &&
           a->until_ns == b->until_ns && a->n_processes == b->n_processes;
}

/* The sum may cover more than both, never less. */
static inline void lock_debt_add(struct lock_debt *sum, const struct lock_debt *d)
{
    sum->since_ns = sum->scope == DEBT_NONE ? d->since_ns : MIN(sum->since_ns, d->since_ns);
    sum->until_ns = MAX(sum->until_ns, d->until_ns);
    sum->scope = MAX(sum->scope, d->scope);
    sum->has_pages |= d->has_pages;
    for (unsigned i = 0; i < d->n_processes; i++)
        lock_debt_add_process(sum, d->processes[i]);
}
