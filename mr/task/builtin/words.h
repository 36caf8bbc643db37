/* SPDX-License-Identifier: Apache-2.0 */
/*
 * words.h - finds the words of a text, 64 bytes at a time. A word is a longest run of Unicode letters in
 * UTF-8, with the marks that follow them, such as accents.
 *
 *   words_init(&w, text, n, false);
 *   while ((k = words_next(&w)))
 *       word i < k is text[w.edges[2 * i], w.edges[2 * i + 1])
 *
 * With vector instructions where the processor has them. One thread.
 */
#pragma once

#include <glib.h>
#include "cluster/base/bytes.h"

#define WORDS_BATCH 160

struct words {
    const uint8_t *text;
    size_t n, at; /* n is less than 4 GiB; at: not looked at yet */
    bool vectors; /* a test may do without */
    bool inside;  /* text[at - 1] is a letter */
    bool only_ascii;
    uint64_t overhang;   /* the bits of the bytes from `at` on that complete a letter */
    size_t detached_end; /* words that begin from here on have not needed words_compose so far */
    size_t n_edges;
    uint32_t edges[2 * WORDS_BATCH + 8]; /* where words begin and end, in turns */
};

/* Makes its ASCII letters small, and of other ASCII bytes others that are no letters either. True: it has
 * bytes above 127. */
bool words_fold(uint8_t *text, size_t n);
/* Sets ret to the text with the other letters small. False: there is none to change, and ret is empty. */
bool words_fold_beyond_ascii(struct bytes text, GByteArray *ret);

/* The word with its accents joined to their letters (NFC); g_free. NULL: it needs no change. */
char *words_compose(struct bytes word);

/* only_ascii: letters are A-Za-z. */
void words_init(struct words *w, const uint8_t *text, size_t n, bool only_ascii);
/* How many words come next, at most WORDS_BATCH; 0: no more. */
size_t words_next(struct words *w);
