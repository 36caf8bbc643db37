/* SPDX-License-Identifier: Apache-2.0 */
/*
 * words.h - finds the words of a text, which are its longest runs of A-Za-z, 64 bytes at a time.
 *
 *   words_init(&w, text, n);
 *   while ((k = words_next(&w)))
 *       word i < k is text[w.edges[2 * i], w.edges[2 * i + 1])
 *
 * With vector instructions where the processor has them. One thread.
 */
#pragma once

#include "cluster/base/bytes.h"

#define WORDS_BATCH 160

struct words {
    const uint8_t *text;
    size_t n, at; /* n is less than 4 GiB; at: not looked at yet */
    bool vectors; /* a test may do without */
    bool inside;  /* text[at - 1] is a letter */
    size_t n_edges;
    uint32_t edges[2 * WORDS_BATCH + 8]; /* where words begin and end, in turns */
};

/* Makes its letters small, and of other bytes others that are no letters either. */
void words_fold(uint8_t *text, size_t n);

void words_init(struct words *w, const uint8_t *text, size_t n);
/* How many words come next, at most WORDS_BATCH; 0: no more. */
size_t words_next(struct words *w);
