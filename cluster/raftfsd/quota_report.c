/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/quota_report.h"

#include <inttypes.h>
#include "cluster/http/exposition.h"
#include "fs/quota/quota.h"

struct quota_reporter {
    struct job_service *jobs;
    pthread_mutex_t lock;
    GArray *last; /* struct quota_report, or NULL; the page's thread replaces it under the lock */
};

struct quota_reporter *quota_reporter_create(struct job_service *jobs)
{
    struct quota_reporter *r = g_new0(struct quota_reporter, 1);
    r->jobs = jobs;
    pthread_mutex_init(&r->lock, NULL);
    return r;
}

static void replace(struct quota_reporter *r, GArray *list)
{
    pthread_mutex_lock(&r->lock);
    if (r->last)
        g_array_unref(r->last);
    r->last = list;
    pthread_mutex_unlock(&r->lock);
}

void quota_reporter_destroy(struct quota_reporter *r)
{
    if (!r)
        return;
    replace(r, NULL);
    pthread_mutex_destroy(&r->lock);
    g_free(r);
}

/* The last complete list is better than one that lacks the files of some groups. */
static void read_list(void *reporter, struct client *c UNUSED, struct volume *v)
{
    struct quota_reporter *r = reporter;
    g_autoptr(GArray) list = NULL;
    bool partial;
    if (quota_list(v, r->last, &list, &partial) == 0 && !partial)
        replace(r, TAKE(list));
}

/* On a loopback address every local user can read the page and the metrics. */
static char *name_of(const struct quota_report *q)
{
    return q->public_path ? g_utf8_make_valid(q->path, -1)
                          : g_strdup_printf("#%" PRIu64, q->record.dir);
}

static void write_quota(const struct quota_report *q, struct json *j)
{
    g_autofree char *name = name_of(q);
    json_open(j, NULL, '{');
    json_string(j, "directory", name);
    json_number(j, "bytes", q->used.bytes);
    json_number(j, "bytes_limit", q->record.limit[LIMIT_BYTES]);
    json_number(j, "files", q->used.files);
    json_number(j, "files_limit", q->record.limit[LIMIT_FILES]);
    json_bool(j, "counting", q->record.phase != QUOTA_READY);
    json_close(j, '}');
}

void quota_reporter_look(void *reporter, bool watched, struct json *j)
{
    struct quota_reporter *r = reporter;
    if (watched || job_service_leads(r->jobs))
        job_service_visit(r->jobs, read_list, r);
    else
        replace(r, NULL);
    json_open(j, NULL, '{');
    json_open(j, "quotas", '[');
    for (guint i = 0; r->last && i < r->last->len; i++)
        write_quota(&g_array_index(r->last, struct quota_report, i), j);
    json_close(j, ']');
    json_close(j, '}');
}

static void expose_each(const GArray *list, struct exposition *e, enum quota_limit which,
                        bool limit)
{
    for (guint i = 0; list && i < list->len; i++) {
        const struct quota_report *q = &g_array_index(list, struct quota_report, i);
        g_autofree char *name = name_of(q);
        uint64_t used = which == LIMIT_BYTES ? q->used.bytes : q->used.files;
        if (!limit || q->record.limit[which])
            expose_value(e, (double)(limit ? q->record.limit[which] : used), "directory", name,
                         NULL);
    }
}

void quota_reporter_expose(struct quota_reporter *r, struct exposition *e)
{
    bool leads = job_service_leads(r->jobs);
    pthread_mutex_lock(&r->lock);
    const GArray *list = leads ? r->last : NULL;
    expose(e, "raftfs_quota_used_bytes", GAUGE,
           "Size of the files under a quota; reported by the leader of group 0.");
    expose_each(list, e, LIMIT_BYTES, false);
    expose(e, "raftfs_quota_limit_bytes", GAUGE, "The limit of that size, if there is one.");
    expose_each(list, e, LIMIT_BYTES, true);
    expose(e, "raftfs_quota_used_files", GAUGE, "Files and directories under a quota.");
    expose_each(list, e, LIMIT_FILES, false);
    expose(e, "raftfs_quota_limit_files", GAUGE, "The limit of their number, if there is one.");
    expose_each(list, e, LIMIT_FILES, true);
    pthread_mutex_unlock(&r->lock);
}
