/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lineage.h - the ancestors of a process, as /proc shows them. Any thread.
 *
 * A process gets another parent when its own ends. So read a lineage while the process waits for a reply, and keep it.
 * Each parent is cached for up to a second, which is too short for Linux to use its number again.
 */
#pragma once

#include <stdint.h>

#define LINEAGE_MAX 32
#define NO_PROCESS  UINT32_MAX

struct lineage {
    bool is_unknown;                 /* the process is hidden, or has too many ancestors */
    unsigned n;                      /* 0: it has not been read */
    uint32_t processes[LINEAGE_MAX]; /* the process itself, its parent, and so on */
};

/* It ends with the first ancestor that /proc hides. */
void lineage_read(uint32_t process, struct lineage *ret);
/* NO_PROCESS: it has none, or is hidden. */
uint32_t lineage_parent(uint32_t process);

static inline bool lineage_has(const struct lineage *l, uint32_t process)
{
    for (unsigned i = 0; i < l->n; i++)
        if (l->processes[i] == process)
            return true;
    return false;
}
