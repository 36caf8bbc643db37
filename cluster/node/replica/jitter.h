/* SPDX-License-Identifier: Apache-2.0 */
/*
 * jitter.h - whether a leader's commits take so even a time that it can be thrifty (raft_be_thrifty).
 *
 * A thrifty leader waits for one certain follower, not for the faster of two. That costs more than it
 * saves where followers wait for a processor, a disk or the network now and then. So an account is kept:
 * a commit in the usual time earns JITTER_GAIN_NS, and a late one costs what it was late. Pure.
 */
#pragma once

#include "cluster/base/defs.h"

#define JITTER_GAIN_NS   INT64_C(50000)
#define JITTER_MEMORY_NS INT64_C(20000000) /* the most that is saved up, or owed */
/* Larger entries take longer by their nature, and tell nothing. */
#define JITTER_ENTRY_MAX KIB(16)

/* Begins as zeroes. */
struct jitter {
    uint64_t usual_ns; /* what fast commits take */
    int64_t credit_ns;
};

/* Of a small entry that waited behind no other. */
void jitter_add(struct jitter *j, uint64_t took_ns);
bool jitter_is_low(const struct jitter *j);
