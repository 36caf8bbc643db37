/* SPDX-License-Identifier: Apache-2.0 */
/* The state of incremental jobs' results, as the coordinator last saw it: for metrics and health. */
#include "mr/service/service_impl.h"

void service_note_result(struct mr_service *s, const struct mr_result *r)
{
    struct mr_result *copy = g_memdup2(r, sizeof *r);
    pthread_mutex_lock(&s->results_lock);
    g_hash_table_replace(s->results, copy->job, copy);
    pthread_mutex_unlock(&s->results_lock);
}

void service_forget_result(struct mr_service *s, struct bytes job)
{
    g_autofree char *name = g_strndup((const char *)job.p, job.n);
    pthread_mutex_lock(&s->results_lock);
    if (job.n)
        g_hash_table_remove(s->results, name);
    else
        g_hash_table_remove_all(s->results);
    pthread_mutex_unlock(&s->results_lock);
}

GArray *mr_service_results(struct mr_service *s)
{
    GArray *all = g_array_new(FALSE, FALSE, sizeof(struct mr_result));
    GHashTableIter it;
    gpointer r;
    pthread_mutex_lock(&s->results_lock);
    g_hash_table_iter_init(&it, s->results);
    while (g_hash_table_iter_next(&it, NULL, &r))
        g_array_append_vals(all, r, 1);
    pthread_mutex_unlock(&s->results_lock);
    return all;
}
