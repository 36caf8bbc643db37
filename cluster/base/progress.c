/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/progress.h"

#include <stddef.h>
#include "cluster/base/clock.h"

static _Thread_local progress_counter *current;
static _Thread_local progress_change_fn *on_change;
static _Thread_local void *on_change_ctx;

progress_counter *progress_count_in(progress_counter *counter)
{
    progress_counter *before = current;

    current = counter;
    return before;
}

void progress_step(void)
{
    if (current)
        *current = clock_mono_ns();
}

void progress_on_change(progress_change_fn *fn, void *ctx)
{
    on_change = fn;
    on_change_ctx = ctx;
}

void progress_begin_change(void)
{
    if (on_change)
        on_change(on_change_ctx);
    on_change = NULL;
}
