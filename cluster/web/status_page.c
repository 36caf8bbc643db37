/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/web/status_page.h"

#include "cluster/base/periodic.h"
#include "cluster/web/load_samples.h"
#include "cluster/survey/survey.h"

#define LOOK_MS    2000  /* while somebody looks */
#define WATCHED_MS 15000 /* so long after the last question somebody still does */
#define ANSWER_MS  1000  /* waits for a node that long */

static const char html[] =
#include "cluster/web/status.html.h"
    ;
static const char script[] =
#include "cluster/web/status.js.h"
    ;

enum document { STATUS, HEALTH, SESSIONS, JOBS, HISTORY, QUOTAS, KNOWN, DOCUMENTS };
static const char *const paths[DOCUMENTS] = {
    [STATUS] = "/status.json", [HEALTH] = "/health.json",   [SESSIONS] = "/sessions.json",
    [JOBS] = "/jobs.json",     [HISTORY] = "/history.json", [QUOTAS] = "/quotas.json",
    [KNOWN] = "/known.json",
};

struct shown {
    struct page *page;
    struct json json; /* lock; "null" until the cluster was asked */
};

struct page {
    struct page_options o;
    struct client *client;
    struct load_samples *history; /* of the thread */
    char *history_path;
    struct periodic thread;
    pthread_mutex_t lock;
    struct shown shown[DOCUMENTS];
    uint64_t watched_ms; /* lock; when it was asked last, by clock_mono_ns */
};

static bool is_watched(struct page *p)
{
    pthread_mutex_lock(&p->lock);
    const bool watched = p->watched_ms > 0 && clock_mono_ms() - p->watched_ms < WATCHED_MS;
    pthread_mutex_unlock(&p->lock);
    return watched;
}

/* --- the history on disk ---------------------------------------------------------------------- */

/* In place, unsynced, and errors are ignored: the worst that can happen is an empty graph. */
static void save_history(const struct page *p)
{
    struct enc e CLEANUP(enc_finish) = {0};
    load_samples_save(p->history, clock_wall_ns() / 1000000, &e);
    (void)g_file_set_contents_full(p->history_path, (const char *)enc_view(&e).p, (gssize)e.n,
                                   G_FILE_SET_CONTENTS_NONE, 0600, NULL);
}

static void load_history(struct page *p)
{
    g_autofree char *saved = NULL;
    gsize n = 0;
    if (g_file_get_contents(p->history_path, &saved, &n, NULL))
        load_samples_restore(p->history, clock_wall_ns() / 1000000, bytes_of(saved, n));
}

/* --- what the cluster says -------------------------------------------------------------------- */

static void show(struct page *p, enum document which, struct json *j)
{
    pthread_mutex_lock(&p->lock);
    struct json old = p->shown[which].json;
    p->shown[which].json = *j;
    pthread_mutex_unlock(&p->lock);
    json_finish(&old);
}

static bool write_sessions(struct page *p, struct json *j)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct counter *live;
    size_t n = 0;
    bool known = client_sessions(p->client, &a, &live, &n) == 0;
    if (!known)
        n = 0;
    json_open(j, NULL, '{');
    json_open(j, "sessions", '[');
    for (size_t i = 0; i < n; i++) {
        json_open(j, NULL, '{');
        json_number(j, "id", live[i].value);
        json_bytes(j, "name", live[i].name);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
    return known;
}

static void look(struct page *p, bool watched)
{
    struct json docs[DOCUMENTS];
    struct survey s;
    survey_take(p->client, ANSWER_MS, &s);
    if (load_samples_add(p->history, clock_mono_ms(), s.nodes, s.n))
        save_history(p);
    for (int i = 0; i < DOCUMENTS; i++) {
        json_init(&docs[i]);
        docs[i].one_line = true;
    }
    g_autoptr(GArray) findings = findings_new();
    survey_judge(&s, findings);
    findings_json(findings, &docs[HEALTH]);
    survey_json(&s, &docs[STATUS]);
    load_samples_json(p->history, &docs[HISTORY]);
    /* Without a leader these two would wait for one. */
    bool asks = watched && survey_well(&s);
    json_open(&docs[KNOWN], NULL, '{');
    json_bool(&docs[KNOWN], "sessions", asks && write_sessions(p, &docs[SESSIONS]));
    json_bool(&docs[KNOWN], "jobs", asks && p->o.jobs(p->o.ctx, &docs[JOBS]));
    json_bool(&docs[KNOWN], "quotas", asks);
    json_close(&docs[KNOWN], '}');
    if (survey_well(&s))
        p->o.quotas(p->o.quotas_ctx, watched, &docs[QUOTAS]);
    survey_finish(&s);
    for (int i = 0; i < DOCUMENTS; i++)
        if (docs[i].text->len > 0)
            show(p, (enum document)i, &docs[i]);
        else
            json_finish(&docs[i]);
}

static unsigned look_on(void *page)
{
    const uint64_t began = clock_mono_ms();
    const bool watched = is_watched(page);
    const unsigned step_ms = watched ? LOOK_MS : LOAD_STEP_MS;
    look(page, watched);
    const uint64_t took_ms = clock_mono_ms() - began;
    return took_ms < step_ms ? step_ms - (unsigned)took_ms : 0;
}

/* --- pages ------------------------------------------------------------------------------------ */

static void fill(void *ctx, GString *out)
{
    const struct shown *s = ctx;
    struct page *p = s->page;
    const bool was_watched = is_watched(p);
    pthread_mutex_lock(&p->lock);
    p->watched_ms = clock_mono_ms();
    g_string_append_len(out, s->json.text->str, (gssize)s->json.text->len);
    pthread_mutex_unlock(&p->lock);
    /* A person who begins to look does not wait for the next step of the history. */
    if (!was_watched)
        periodic_wake(&p->thread);
}

static void add_pages(struct page *p, struct http *h)
{
    http_add(h, &(struct http_page){.path = "/",
                                    .type = "text/html; charset=utf-8",
                                    .fixed = bytes_of(html, sizeof(html) - 1)});
    http_add(h, &(struct http_page){.path = "/status.js",
                                    .type = "text/javascript; charset=utf-8",
                                    .fixed = bytes_of(script, sizeof(script) - 1)});
    for (int i = 0; i < DOCUMENTS; i++)
        http_add(h, &(struct http_page){.path = paths[i],
                                        .type = "application/json",
                                        .fill = fill,
                                        .ctx = &p->shown[i]});
}

/* --- life ------------------------------------------------------------------------------------- */

void page_destroy(struct page *p)
{
    if (!p)
        return;
    periodic_stop(&p->thread);
    for (int i = 0; i < DOCUMENTS; i++)
        json_finish(&p->shown[i].json);
    pthread_mutex_destroy(&p->lock);
    load_samples_destroy(p->history);
    g_free(p->history_path);
    client_destroy(p->client);
    g_free(p);
}

int page_create(const struct page_options *o, struct http *h, struct page **ret, struct errmsg *msg)
{
    struct client *client;
    const struct client_options co = {.conf = o->conf, .name = "status page", .monitors = true};
    int err = client_create(&co, &client, msg);
    if (err < 0)
        return err;
    struct page *p = g_new0(struct page, 1);
    p->o = *o;
    p->client = client;
    p->history = load_samples_create();
    p->history_path = g_build_filename(o->data_dir, "history", NULL);
    load_history(p);
    pthread_mutex_init(&p->lock, NULL);
    for (int i = 0; i < DOCUMENTS; i++) {
        p->shown[i].page = p;
        json_init(&p->shown[i].json);
        json_null(&p->shown[i].json, NULL);
    }
    if (periodic_start(&p->thread, look_on, p, 0) < 0) {
        page_destroy(p);
        return errmsg_set(msg, -ERR_NO_MEMORY, "cannot start the thread of the status page");
    }
    add_pages(p, h);
    *ret = p;
    return 0;
}
