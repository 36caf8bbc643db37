/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/withdrawal.h"

#include "cluster/base/progress.h"

static void on_change(void *withdrawal)
{
    struct withdrawal *w = withdrawal;

    pthread_mutex_lock(&w->lock);
    w->has_changed = true;
    if (!w->forced)
        client_cancel_reset(w->cancel);
    pthread_mutex_unlock(&w->lock);
}

void withdrawal_init(struct withdrawal *w, struct client_cancel *cancel)
{
    *w = (struct withdrawal){.cancel = cancel, .lock = PTHREAD_MUTEX_INITIALIZER};
    if (!cancel)
        return;
    client_cancel_reset(cancel);
    progress_on_change(on_change, w);
}

void withdrawal_finish(struct withdrawal *w)
{
    progress_on_change(NULL, NULL);
    pthread_mutex_destroy(&w->lock);
}

static void fire(struct withdrawal *w, bool forces)
{
    pthread_mutex_lock(&w->lock);
    w->forced |= forces;
    if (w->cancel && (forces || !w->has_changed))
        client_cancel_fire(w->cancel);
    pthread_mutex_unlock(&w->lock);
}

void withdrawal_try(struct withdrawal *w)
{
    fire(w, false);
}

void withdrawal_force(struct withdrawal *w)
{
    fire(w, true);
}
