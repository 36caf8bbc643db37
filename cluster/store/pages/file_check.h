/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_check.h - finds all bad pages of a page file that is absent, short or unreadable.
 *
 * A file becomes *suspect* if the opening or a listing of the directory finds it absent or short, or if
 * a read finds a bad page in it. A check reads all its live pages, and puts the bad ones on the list of
 * damaged values (damage.h). Suspicion is not stored: the next opening or read raises it again.
 *
 * Any thread. What is marked (job) waits for the disk, and only one such call may run at a time.
 */
#pragma once

#include "cluster/store/pages/pages.h"

unsigned pages_count_files(struct pages *p);
/* Absent or short files that are going to be checked. */
unsigned pages_count_short_files(struct pages *p);
/* (job) Lists the directory, and suspects the files that have gone or shrunk. */
NODISCARD int pages_find_short_files(struct pages *p);

/* Is there a suspect, and has the repair of the values on the list got far enough to add more? */
bool pages_check_is_due(struct pages *p);
/* (job) Checks some values of a suspect. If this step begins with a file that is absent or short, `note`
 * gets a sentence that names it. Errors are those of the table store and of lack.h; the next call
 * repeats the step. */
NODISCARD int pages_check_step(struct pages *p, struct errmsg *note);
