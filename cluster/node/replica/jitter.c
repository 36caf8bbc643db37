/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/jitter.h"

/* A commit is late by what it takes beyond twice the usual time and this. */
#define SLACK_NS 300000

void jitter_add(struct jitter *j, uint64_t took_ns)
{
    if (j->usual_ns == 0)
        j->usual_ns = MAX(took_ns, 1);
    uint64_t due_ns = 2 * j->usual_ns + SLACK_NS;
    if (took_ns <= due_ns)
        j->credit_ns += JITTER_GAIN_NS;
    else
        j->credit_ns -= (int64_t)MIN(took_ns - due_ns, (uint64_t)JITTER_MEMORY_NS / 4);
    j->credit_ns = CLAMP(j->credit_ns, -JITTER_MEMORY_NS, JITTER_MEMORY_NS);
    /* It falls fast and rises slowly, so it stays with the fast ones. */
    if (took_ns < j->usual_ns)
        j->usual_ns -= (j->usual_ns - took_ns) / 4;
    else
        j->usual_ns += j->usual_ns / 256;
}

bool jitter_is_low(const struct jitter *j)
{
    return j->credit_ns >= 0;
}
