/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_watch.h - the reads of stores' files that wait for the disk just now, in the whole process.
 *
 * It counts single system calls. A busy disk makes a request wait for many of them, and only a disk that
 * hangs makes one of them last. Any thread.
 */
#pragma once

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Around a call that may wait. They keep errno, and do not nest. */
void read_watch_begin(void);
void read_watch_end(void);

/* These two ignore calls of less than a millisecond. */
/* A number that identifies the oldest call under way; 0: there is none. */
uint64_t read_watch_oldest(void);
/* How many calls have ended. */
uint64_t read_watch_ended(void);

#ifdef __cplusplus
}
#endif
