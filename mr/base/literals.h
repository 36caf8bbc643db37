/* SPDX-License-Identifier: Apache-2.0 */
/*
 * literals.h - the texts that every match of a regular expression has in it: `the` and `of` in `the.*of`.
 *
 * To look for a text is much faster than to match, and most lines lack it. Expressions are extended ones, as
 * regcomp(3) has them, by bytes or in UTF-8. Where one is not clear, it has no literals.
 */
#pragma once

#include "cluster/base/bytes.h"

#define LITERALS_MAX 8

struct literals {
    char *text;
    struct bytes at[LITERALS_MAX]; /* in their order, and not over each other; none is empty */
    unsigned n, longest;
    bool all; /* what has them matches */
};

void literals_init(struct literals *l, const char *re);
void literals_finish(struct literals *l);
/* The next place that has the longest of them; the end: there is none. */
const uint8_t *literals_seek(const struct literals *l, const uint8_t *p, const uint8_t *end);
/* Are they in b, one behind the other? Of a pattern of which they are all; its `.` matches no NUL. */
bool literals_in(const struct literals *l, struct bytes b);
