/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/lineage.h"

#include <pthread.h>
#include <stdlib.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller_privilege.h"

#define CACHE_NS UINT64_C(1000000000)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards these two */
static GHashTable *parents;                              /* process -> the result of read_parent */
static uint64_t expires_ns;                              /* all of them */

/* 0: it has none that our PID namespace shows; NO_PROCESS: it is hidden. */
static uint32_t read_parent(uint32_t process)
{
    g_autofree char *status = caller_status((pid_t)process);
    const char *line = status ? strstr(status, "\nPPid:") : NULL;

    return line ? (uint32_t)strtoul(line + strlen("\nPPid:"), NULL, 10) : NO_PROCESS;
}

static void lock_fresh_cache(void)
{
    const uint64_t now = clock_mono_ns();

    pthread_mutex_lock(&lock);
    if (now < expires_ns)
        return;
    if (parents)
        g_hash_table_remove_all(parents);
    else
        parents = g_hash_table_new(NULL, NULL);
    expires_ns = now + CACHE_NS;
}

/* The lock is held, but not while /proc is read. */
static uint32_t cached_parent(uint32_t process)
{
    void *known;

    if (g_hash_table_lookup_extended(parents, GUINT_TO_POINTER(process), NULL, &known))
        return GPOINTER_TO_UINT(known);
    pthread_mutex_unlock(&lock);
    const uint32_t parent = read_parent(process);
    pthread_mutex_lock(&lock);
    g_hash_table_insert(parents, GUINT_TO_POINTER(process), GUINT_TO_POINTER(parent));
    return parent;
}

uint32_t lineage_parent(uint32_t process)
{
    lock_fresh_cache();
    const uint32_t parent = cached_parent(process);
    pthread_mutex_unlock(&lock);
    return parent ? parent : NO_PROCESS;
}

void lineage_read(uint32_t process, struct lineage *ret)
{
    ret->n = 0;
    lock_fresh_cache();
    do {
        ret->processes[ret->n++] = process;
        process = cached_parent(process);
    } while (process != 0 && process != NO_PROCESS && ret->n < LINEAGE_MAX);
    pthread_mutex_unlock(&lock);
    ret->is_unknown = process == NO_PROCESS ? ret->n == 1 : process != 0;
}
