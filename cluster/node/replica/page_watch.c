/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/page_watch.h"
#include "cluster/node/replica/damage.h"
#include "cluster/store/pages/file_check.h"

/* Between two listings of the store's directory: at least; for each page file. */
#define LIST_MS      10000u
#define LIST_FILE_MS UINT64_C(10)
#define RETRY_MS     5000

static void watch_work(struct store_job *j)
{
    struct page_watch *w = container_of(j, struct page_watch, job);
    w->note.text[0] = '\0';
    if (w->lists)
        (void)!pages_find_short_files(w->store); /* the next listing may succeed */
    w->err = pages_check_step(w->store, &w->note);
}

static void watch_done(struct store_job *j)
{
    struct page_watch *w = container_of(j, struct page_watch, job);
    struct group *g = TAKE(w->group);
    if (g->node->ending)
        return;
    if (w->note.text[0])
        node_log(g->node, LOG_ERROR, "page-file gid=%u: %s; %s", g->gid, w->note.text,
                 damage_is_alone(g) ? "put it back if you have a copy"
                                    : "its pages are repaired from the other members");
    if (w->err < 0)
        w->retry_at = g->node->now + TICKS(RETRY_MS);
    if (damage_shows(w->err))
        damage_found(g, w->err, "the check of a page file");
}

void page_watch_tick(struct page_watch *w, struct group *g)
{
    struct node *n = g->node;
    if (w->group || group_is_full(g) || n->now < w->retry_at)
        return;
    w->store = g->store->pages;
    const unsigned files = pages_count_files(w->store);
    w->lists = files > 0 && n->now - w->listed_at >= TICKS(MAX(LIST_MS, files * LIST_FILE_MS));
    if (w->lists)
        w->listed_at = n->now;
    else if (!pages_check_is_due(w->store))
        return;
    w->group = g;
    w->job = (struct store_job){.work = watch_work, .done = watch_done};
    n->env.stores->submit_read(n->env.stores, &w->job, false);
}

void page_watch_finish(struct page_watch *w)
{
    const struct group *g = TAKE(w->group);
    if (g)
        g->node->env.stores->forget_read(g->node->env.stores, &w->job);
}
