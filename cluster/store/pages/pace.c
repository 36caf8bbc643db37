/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pace.c - keeps overwrites from outrunning the collector.
 *
 * Writers cannot simply wait while there is too much garbage: after a large deletion that would take
 * hours. Instead, each page that replaces another adds to a debt, which the collector pays off step
 * by step, and they wait for that. All amounts are pages.
 */
#include "cluster/store/pages/impl.h"

#define LIMIT_PERCENT 28 /* of the live pages */
/* In files of the usual size, which is at least a quarter of a side file's: */
#define MARGIN_FILES     8  /* for copies whose originals are not removed yet, and for the debt */
#define LIMIT_FILES_MIN  16 /* a burst on a small store does not wait */
#define CREDIT_FILES     4  /* lasts while the collector serves other stores */
#define FAR_BEHIND_FILES 4
/* Nobody waits for a collector that has got nothing done in so many calls of collect. */
#define PATIENCE_COLLECTS 5

static int64_t in_pages(const struct pages *p, unsigned files)
{
    return (int64_t)files * files_pages_each(p);
}

uint64_t pace_limit(const struct pages *p)
{
    const int64_t share = (int64_t)(p->live_pages * LIMIT_PERCENT / 100);
    return (uint64_t)MAX(share - in_pages(p, MARGIN_FILES), in_pages(p, LIMIT_FILES_MIN));
}

static uint64_t collectable(const struct pages *p)
{
    return p->all_pages - MIN(p->live_pages + p->pace.held, p->all_pages);
}

static int64_t debt(const struct pages *p)
{
    const uint64_t garbage = collectable(p), limit = pace_limit(p);
    if (p->n_collects >= p->pace.works_until)
        return 0;
    return MIN(p->pace.debt, (int64_t)(garbage - MIN(garbage, limit)));
}

/* --- the owner's side ------------------------------------------------------------------------- */

void pace_count_write(struct pages *p, uint64_t added, uint64_t freed)
{
    struct pace *pace = &p->pace;
    pthread_mutex_lock(&p->lock);
    const uint64_t unreplaced = pace->unreplaced + freed, replaced = MIN(added, unreplaced);
    pace->unreplaced = MIN(unreplaced - replaced, (uint64_t)in_pages(p, LIMIT_FILES_MIN));
    pace->debt = debt(p) + (int64_t)replaced;
    pace->unannounced += replaced;
    /* The owner's next call of collect may be hundreds of MiB away. But its first one allows
     * collection at all, and on a nearly full disk only the owner knows the room. */
    const bool wakes = pace->unannounced >= files_pages_each(p) &&
                       collectable(p) > pace_limit(p) / 4 * 3 && p->n_collects > 0 &&
                       !p->store.short_of_room;
    if (wakes)
        pace->unannounced = 0;
    pthread_mutex_unlock(&p->lock);
    if (wakes && p->config.has_threads)
        collector_wake(p->collector);
}

static bool owes_more_than(struct pages *p, unsigned files)
{
    pthread_mutex_lock(&p->lock);
    const bool owes = debt(p) > in_pages(p, files);
    pthread_mutex_unlock(&p->lock);
    return owes;
}

bool pages_collector_lags(struct pages *p)
{
    return owes_more_than(p, 0);
}

bool pace_is_far_behind(struct pages *p)
{
    return owes_more_than(p, FAR_BEHIND_FILES);
}

/* --- the collector's side --------------------------------------------------------------------- */

/* Writers get only a part of the gain, so that the garbage returns to its limit. */
void pace_count_gain(struct pages *p, uint64_t gain)
{
    pthread_mutex_lock(&p->lock);
    p->pace.debt = MAX(debt(p) - (int64_t)(gain - gain / 4), -in_pages(p, CREDIT_FILES));
    p->pace.works_until = p->n_collects + PATIENCE_COLLECTS;
    pthread_mutex_unlock(&p->lock);
}

void pace_rest(struct pages *p)
{
    pthread_mutex_lock(&p->lock);
    p->pace.works_until = 0;
    pthread_mutex_unlock(&p->lock);
}

bool pace_must_hurry(struct pages *p)
{
    pthread_mutex_lock(&p->lock);
    const bool hurry = collectable(p) > pace_limit(p) / 16 * 15;
    pthread_mutex_unlock(&p->lock);
    return hurry;
}
