/* SPDX-License-Identifier: Apache-2.0 */
/*
 * progress.h - lets a thread that watches another one see how far that one's work has come.
 *
 * The layers in between need not pass anything on. All functions concern the calling thread. Those that report do
 * nothing unless somebody has asked for it.
 */
#pragma once

#include <stdint.h>

/* When some work last advanced, by clock_mono_ns; 0: never. Any thread may read it. */
typedef _Atomic uint64_t progress_counter;

/* From now on progress_step sets this counter, which is borrowed; NULL: none. Returns the one before. */
progress_counter *progress_count_in(progress_counter *counter);
void progress_step(void);

/* The next progress_begin_change calls fn, which may take only a leaf lock; NULL: nothing. */
typedef void progress_change_fn(void *ctx);
void progress_on_change(progress_change_fn *fn, void *ctx);
/* Before a change is sent, logged or buffered. From then on it may take effect even if the thread stops waiting. */
void progress_begin_change(void);
