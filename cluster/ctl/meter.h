/* SPDX-License-Identifier: Apache-2.0 */
/*
 * meter.h - shows on standard output how far something is (progress.h): on a terminal a bar that is
 * drawn again and again, else a line every five seconds if it says something new.
 */
#pragma once

#include <stdbool.h>
#include "cluster/ctl/placement/progress.h"

struct meter {
    bool silent; /* nothing is shown: a program reads what is printed */
    bool terminal;
    uint64_t began_ns; /* 0: it has not begun */
    uint64_t told_ns;
    char told[128]; /* the last line */
};

void meter_begin(struct meter *m, bool silent);
void meter_show(struct meter *m, const struct progress *p);
/* What is printed next begins a line of its own. */
void meter_end(const struct meter *m);
