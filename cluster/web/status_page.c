/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/web/status_page.h"

#include <inttypes.h>
#include <stdatomic.h>
#include "cluster/base/periodic.h"
#include "cluster/web/load_samples.h"
#include "cluster/web/mount_overview.h"
#include "cluster/survey/survey.h"

#define LOOK_MS    2000  /* while somebody looks */
#define QUOTAS_MS  5000  /* the same for the quotas, which are in every shard */
#define REST_MS    500   /* at least, between two readings */
#define WATCHED_MS 30000 /* so long after the last question somebody still does */
#define ANSWER_MS  1000  /* waits for a node that long */
#define CONFIRM_MS 2000  /* and that long before it reports an outage */

static const char html[] =
#include "cluster/web/status.html.h"
    ;
static const struct {
    const char *path, *text;
} scripts[] = {
    {
        "/status.js",
#include "cluster/web/status.js.h"
    },
    {
        "/sections.js",
#include "cluster/web/sections.js.h"
    },
    {
        "/dom.js",
#include "cluster/web/dom.js.h"
    },
    {
        "/format.js",
#include "cluster/web/format.js.h"
    },
};

enum document { STATUS, HEALTH, HISTORY, MOUNTS, JOBS, QUOTAS, DOCUMENTS };
static const struct {
    const char *name;
    const char *path; /* NULL: it is only in /page.json */
    enum page_part part;
} documents[DOCUMENTS] = {
    [STATUS] = {"status", "/status.json", PAGE_SURVEY},
    [HEALTH] = {"health", "/health.json", PAGE_SURVEY},
    [HISTORY] = {"history", "/history.json", PAGE_SURVEY},
    [MOUNTS] = {"mounts", "/mounts.json", PAGE_MOUNTS},
    [JOBS] = {"jobs", "/jobs.json", PAGE_JOBS},
    [QUOTAS] = {"quotas", NULL, PAGE_QUOTAS},
};

struct shown {
    struct page *page;
    enum page_part part;
    GString *text;    /* lock; an object, or NULL */
    uint64_t read_ms; /* lock; by now_ms */
};

struct part {
    struct page *page;
    struct page_reader reader; /* none for the survey, which has three documents */
    enum document document;
    unsigned step_ms; /* while it is watched */
    struct periodic thread;
    struct client_cancel cancel;
    _Atomic uint64_t watched_until_ms; /* by now_ms */
};

struct page {
    struct page_options o;
    struct load_samples *history; /* of the survey's thread */
    char *history_path;
    _Atomic bool serving, ending;
    struct part parts[PAGE_PARTS];
    pthread_mutex_t lock;
    struct shown shown[DOCUMENTS];
};

/* Figures also age while the machine sleeps. */
static uint64_t now_ms(void)
{
    return clock_boot_ns() / 1000000;
}

static bool is_watched(const struct part *part)
{
    return now_ms() < part->watched_until_ms;
}

void page_watch(struct page *p, enum page_part part)
{
    const uint64_t now = now_ms();
    /* A person who begins to look does not wait for the next step of the history. */
    if (atomic_exchange(&p->parts[part].watched_until_ms, now + WATCHED_MS) <= now)
        periodic_wake(&p->parts[part].thread);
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

static void begin_document(struct json *j)
{
    json_init(j);
    j->one_line = true;
}

/* With the lock. j: NULL if it is unknown. */
static void show(struct shown *s, const struct json *j, uint64_t read_ms)
{
    if (s->text)
        g_string_free(s->text, TRUE);
    s->text = j ? g_string_new_len(j->text->str, (gssize)j->text->len) : NULL;
    s->read_ms = read_ms;
}

/* A leader that is busy for a second is no outage. */
static void take_survey(struct page *p, struct survey *ret)
{
    survey_take(p->o.client, ANSWER_MS, ret);
    if (p->serving && !survey_serves(ret) && !p->ending) {
        survey_finish(ret);
        survey_take(p->o.client, CONFIRM_MS, ret);
    }
    p->serving = survey_serves(ret);
}

static void read_survey(struct page *p, uint64_t began_ms)
{
    struct json docs[HISTORY + 1];
    struct survey s;
    g_autoptr(GArray) findings = findings_new();
    take_survey(p, &s);
    if (load_samples_add(p->history, clock_mono_ms(), s.nodes, s.n))
        save_history(p);
    for (size_t i = 0; i < ARRAY_LEN(docs); i++)
        begin_document(&docs[i]);
    survey_judge(&s, findings);
    findings_json(findings, &docs[HEALTH]);
    survey_members_json(&s, &docs[STATUS]);
    load_samples_json(p->history, &docs[HISTORY]);
    survey_finish(&s);
    pthread_mutex_lock(&p->lock);
    for (size_t i = 0; i < ARRAY_LEN(docs); i++) {
        show(&p->shown[i], &docs[i], began_ms);
        json_finish(&docs[i]);
    }
    pthread_mutex_unlock(&p->lock);
}

/* After a failure the last document stays, and ages. It goes in an outage, and when nobody watches, for it may
 * become private. */
static void read_part(struct part *part, bool watched, uint64_t began_ms)
{
    struct page *p = part->page;
    struct json j;
    const struct page_visit visit = {&part->cancel, watched, p->serving};
    begin_document(&j);
    const bool known = part->reader.read(part->reader.ctx, &visit, &j);
    pthread_mutex_lock(&p->lock);
    if (known || !page_visit_is_wanted(&visit))
        show(&p->shown[part->document], known ? &j : NULL, began_ms);
    pthread_mutex_unlock(&p->lock);
    json_finish(&j);
}

static unsigned look_on(void *ctx)
{
    struct part *part = ctx;
    const uint64_t began_ms = now_ms();
    const bool watched = is_watched(part);
    if (part->page->ending)
        return PERIODIC_IDLE;
    if (part->reader.read)
        read_part(part, watched, began_ms);
    else
        read_survey(part->page, began_ms);
    const unsigned step_ms = watched ? part->step_ms : LOAD_STEP_MS;
    return step_ms - (unsigned)MIN(now_ms() - began_ms, step_ms - REST_MS);
}

/* --- pages ------------------------------------------------------------------------------------ */

/* With the lock. */
static void append_document(const struct shown *s, GString *out)
{
    page_watch(s->page, s->part);
    if (!s->text) {
        g_string_append(out, "null");
        return;
    }
    g_string_append_printf(out, "{\"age_ms\":%" PRIu64 ",", now_ms() - s->read_ms);
    g_string_append_len(out, s->text->str + 1, (gssize)s->text->len - 1);
}

static void fill_one(void *shown, GString *out)
{
    const struct shown *s = shown;
    pthread_mutex_lock(&s->page->lock);
    append_document(s, out);
    pthread_mutex_unlock(&s->page->lock);
}

/* The script takes the time of day from here, because a browser's clock may be wrong. */
static void fill_all(void *page, GString *out)
{
    struct page *p = page;
    g_string_append_printf(out, "{\"node\":%" PRIu32 ",\"now_ms\":%" PRIu64, p->o.node,
                           clock_wall_ns() / 1000000);
    pthread_mutex_lock(&p->lock);
    for (enum document i = STATUS; i < DOCUMENTS; i++) {
        g_string_append_printf(out, ",\"%s\":", documents[i].name);
        append_document(&p->shown[i], out);
    }
    pthread_mutex_unlock(&p->lock);
    g_string_append(out, "}\n");
}

static void add_pages(struct page *p, struct http *h)
{
    http_add(h, &(struct http_page){.path = "/",
                                    .type = "text/html; charset=utf-8",
                                    .fixed = bytes_of(html, sizeof(html) - 1)});
    for (size_t i = 0; i < ARRAY_LEN(scripts); i++)
        http_add(h, &(struct http_page){.path = scripts[i].path,
                                        .type = "text/javascript; charset=utf-8",
                                        .fixed = bytes_str(scripts[i].text)});
    http_add(h, &(struct http_page){
                    .path = "/page.json", .type = "application/json", .fill = fill_all, .ctx = p});
    for (enum document i = STATUS; i < DOCUMENTS; i++)
        if (documents[i].path)
            http_add(h, &(struct http_page){.path = documents[i].path,
                                            .type = "application/json",
                                            .fill = fill_one,
                                            .ctx = &p->shown[i]});
}

/* --- life ------------------------------------------------------------------------------------- */

static int start_part(struct page *p, struct part *part)
{
    part->page = p;
    int err = client_cancel_init(&part->cancel);
    if (err < 0)
        return err;
    err = periodic_start(&part->thread, look_on, part, 0);
    if (err < 0)
        client_cancel_finish(&part->cancel);
    return err;
}

void page_destroy(struct page *p)
{
    if (!p)
        return;
    p->ending = true;
    for (struct part *part = p->parts; part < p->parts + PAGE_PARTS && part->thread.started;
         part++) {
        client_cancel_fire(&part->cancel);
        periodic_stop(&part->thread);
        client_cancel_finish(&part->cancel);
    }
    for (enum document i = STATUS; i < DOCUMENTS; i++)
        show(&p->shown[i], NULL, 0);
    pthread_mutex_destroy(&p->lock);
    load_samples_destroy(p->history);
    g_free(p->history_path);
    g_free(p);
}

int page_create(const struct page_options *o, struct http *h, struct page **ret, struct errmsg *msg)
{
    struct page *p = g_new(struct page, 1);
    *p = (struct page){
        .o = *o,
        .history = load_samples_create(),
        .history_path = g_build_filename(o->data_dir, "history", NULL),
        .parts[PAGE_SURVEY] = {.step_ms = LOOK_MS},
        .parts[PAGE_MOUNTS] = {.reader = {mount_overview_read, o->client},
                               .document = MOUNTS,
                               .step_ms = LOOK_MS},
        .parts[PAGE_JOBS] = {.reader = o->jobs, .document = JOBS, .step_ms = LOOK_MS},
        .parts[PAGE_QUOTAS] = {.reader = o->quotas, .document = QUOTAS, .step_ms = QUOTAS_MS},
    };
    load_history(p);
    pthread_mutex_init(&p->lock, NULL);
    for (enum document i = STATUS; i < DOCUMENTS; i++)
        p->shown[i] = (struct shown){.page = p, .part = documents[i].part};
    for (enum page_part i = PAGE_SURVEY; i < PAGE_PARTS; i++)
        if (start_part(p, &p->parts[i]) < 0) {
            page_destroy(p);
            return errmsg_set(msg, -ERR_NO_MEMORY, "cannot start the threads of the status page");
        }
    add_pages(p, h);
    *ret = p;
    return 0;
}
