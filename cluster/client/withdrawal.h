/* SPDX-License-Identifier: Apache-2.0 */
/*
 * withdrawal.h - cancels an operation only if it certainly has no effect.
 *
 * If its thread goes on to a change (cluster/base/progress.h) although the cancel has fired, the cancel is reset and
 * the operation runs to its end. So no code has to refuse a change half-way.
 */
#pragma once

#include <pthread.h>
#include "cluster/client/client.h"

struct withdrawal {
    struct client_cancel *cancel;
    pthread_mutex_t lock; /* a leaf; guards what follows */
    bool has_changed, forced;
};

/* Around the operation, on its thread. The cancel is borrowed, and is reset first; NULL: nothing can end it. */
void withdrawal_init(struct withdrawal *w, struct client_cancel *cancel);
void withdrawal_finish(struct withdrawal *w);

/* In between, on any thread. */
void withdrawal_try(struct withdrawal *w);
void withdrawal_force(struct withdrawal *w); /* cancels it even if it may take effect */
