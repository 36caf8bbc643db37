/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/volume_view.h"

#include <errno.h>
#include <pthread.h>
#include "cluster/base/clock.h"
#include "mr/jobs/overview.h"

#define PATIENCE_MS 2000

struct volume_view {
    struct client *client;
    pthread_mutex_t lock;
    struct volume *volume;      /* lock; NULL until it could be opened */
    struct jobs_overview *jobs; /* of the reader's thread; NULL while nobody watches */
};

struct volume_view *volume_view_create(struct client *c)
{
    struct volume_view *view = g_new0(struct volume_view, 1);
    view->client = c;
    pthread_mutex_init(&view->lock, NULL);
    return view;
}

void volume_view_destroy(struct volume_view *view)
{
    jobs_overview_destroy(view->jobs);
    volume_close(view->volume);
    pthread_mutex_destroy(&view->lock);
    g_free(view);
}

static int open_volume(struct volume_view *view, struct volume **ret)
{
    const struct volume_options o = {.client = view->client, .existing = true, .read_only = true};
    struct errmsg msg;
    pthread_mutex_lock(&view->lock);
    const int no = view->volume ? 0 : volume_open(&o, &view->volume, &msg);
    *ret = view->volume;
    pthread_mutex_unlock(&view->lock);
    return no;
}

int volume_view_use(struct volume_view *view, struct client_cancel *cancel,
                    int (*read)(void *ctx, struct volume *v), void *ctx)
{
    struct volume *v;
    volume_thread_cancel(cancel);
    const unsigned patience = volume_thread_patience(PATIENCE_MS);
    int no = open_volume(view, &v);
    if (no == 0)
        no = read(ctx, v);
    (void)volume_thread_patience(patience);
    volume_thread_cancel(NULL);
    return no;
}

static int update_jobs(void *jobs, struct volume *v)
{
    return jobs_overview_update(jobs, v, clock_boot_ns() / 1000000) < 0 ? -EIO : 0;
}

bool volume_view_read_jobs(void *ctx, const struct page_visit *visit, struct json *j)
{
    struct volume_view *view = ctx;
    if (!page_visit_is_wanted(visit)) {
        jobs_overview_destroy(TAKE(view->jobs));
        return false;
    }
    if (!view->jobs)
        view->jobs = jobs_overview_create(view->client);
    const int no = volume_view_use(view, visit->cancel, update_jobs, view->jobs);
    jobs_overview_json(view->jobs, j);
    return no == 0 || no == -ENOENT;
}
