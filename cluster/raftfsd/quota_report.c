/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/quota_report.h"

#include <errno.h>
#include <inttypes.h>
#include "cluster/base/clock.h"
#include "cluster/http/exposition.h"
#include "fs/quota/quota.h"

#define SHOWN_MAX      48
#define PATHS_AT_ONCE  8     /* are read again in one turn: each costs a request for each level */
#define EXPOSED_MS     60000 /* older figures are no metrics */
#define NEARLY_PERCENT 90    /* as in alerts.yml */

enum fullness { ROOMY, NEARLY_FULL, FULL, FULLNESSES };

/* What all may know of a quota. */
struct summary {
    char *name;
    uint64_t used[QUOTA_LIMITS]; /* for the limits of each user: the most that one has */
    uint64_t limit[QUOTA_LIMITS];
    unsigned users[FULLNESSES];
    enum fullness own; /* of the directory as a whole */
    double share;      /* of the limit that is closest */
    bool counting;
};

struct quota_reporter {
    struct volume_view *view;
    struct job_service *jobs;
    GArray *reports; /* of the reader's thread: struct quota_report, or NULL */
    unsigned turn;   /* the same: says whose paths are read again */
    pthread_mutex_t lock;
    GArray *last;     /* struct summary, or NULL; the reader's thread replaces it under the lock */
    uint64_t read_ms; /* lock */
};

static uint64_t now_ms(void)
{
    return clock_boot_ns() / 1000000;
}

/* --- summaries -------------------------------------------------------------------------------- */

static double share_of(uint64_t used, uint64_t limit)
{
    return limit ? (double)used / (double)limit : 0;
}

/* limit: of bytes and of files. */
static enum fullness fullness_of(struct quota_usage used, const uint64_t limit[2])
{
    if ((limit[LIMIT_BYTES] && used.bytes + QUOTA_UNIT > limit[LIMIT_BYTES]) ||
        (limit[LIMIT_FILES] && used.files >= limit[LIMIT_FILES]))
        return FULL;
    const double share =
        MAX(share_of(used.bytes, limit[LIMIT_BYTES]), share_of(used.files, limit[LIMIT_FILES]));
    return share >= NEARLY_PERCENT / 100.0 ? NEARLY_FULL : ROOMY;
}

static struct summary summary_of(const struct quota_report *q)
{
    struct summary s = {
        .name = q->public_path ? g_utf8_make_valid(q->path, -1)
                               : g_strdup_printf("#%" PRIu64, q->record.dir),
        .used = {[LIMIT_BYTES] = q->used.bytes, [LIMIT_FILES] = q->used.files},
        .own = fullness_of(q->used, q->record.limit),
        .counting = q->record.phase != QUOTA_READY,
    };
    for (guint i = 0; i < q->users->len; i++) {
        const struct quota_usage used = g_array_index(q->users, struct quota_user, i).used;
        s.used[LIMIT_USER_BYTES] = MAX(s.used[LIMIT_USER_BYTES], used.bytes);
        s.used[LIMIT_USER_FILES] = MAX(s.used[LIMIT_USER_FILES], used.files);
        s.users[fullness_of(used, &q->record.limit[LIMIT_USER_BYTES])]++;
    }
    for (enum quota_limit l = LIMIT_BYTES; l < QUOTA_LIMITS; l++) {
        s.limit[l] = q->record.limit[l];
        s.share = MAX(s.share, share_of(s.used[l], s.limit[l]));
    }
    return s;
}

static enum fullness worst_of(const struct summary *s)
{
    return MAX(s->own, s->users[FULL] ? FULL : s->users[NEARLY_FULL] ? NEARLY_FULL : ROOMY);
}

static void summary_clear(void *summary)
{
    g_free(((struct summary *)summary)->name);
}

static int fullest_first(const void *p, const void *q)
{
    const struct summary *a = p, *b = q;
    const int worse = (int)worst_of(b) - (int)worst_of(a);
    return worse ? worse : (a->share < b->share) - (a->share > b->share);
}

/* --- reading ---------------------------------------------------------------------------------- */

static void replace(struct quota_reporter *r, GArray *reports, uint64_t read_ms)
{
    g_autoptr(GArray) old_reports = r->reports;
    g_autoptr(GArray) old = r->last;
    GArray *summaries = reports ? g_array_new(FALSE, FALSE, sizeof(struct summary)) : NULL;
    if (summaries)
        g_array_set_clear_func(summaries, summary_clear);
    for (guint i = 0; reports && i < reports->len; i++) {
        const struct summary s = summary_of(&g_array_index(reports, struct quota_report, i));
        g_array_append_val(summaries, s);
    }
    r->reports = reports;
    pthread_mutex_lock(&r->lock);
    r->last = summaries;
    r->read_ms = read_ms;
    pthread_mutex_unlock(&r->lock);
}

/* An old list is better than one that lacks the files of some groups. */
static int read_list(void *reporter, struct volume *v)
{
    struct quota_reporter *r = reporter;
    g_autoptr(GArray) reports = NULL;
    const uint64_t began_ms = now_ms();
    const guint n = r->reports ? r->reports->len : 0;
    bool partial = false;
    r->turn = (r->turn + 1) * PATHS_AT_ONCE < n ? r->turn + 1 : 0;
    for (guint i = 0; i < n; i++) {
        struct quota_report *q = &g_array_index(r->reports, struct quota_report, i);
        const bool was_found = q->path[0] == '/';
        q->keep_path = was_found && i / PATHS_AT_ONCE != r->turn;
    }
    if (quota_list(v, r->reports, &reports, &partial) < 0 || partial)
        return -EIO;
    replace(r, TAKE(reports), began_ms);
    return 0;
}

/* --- JSON ------------------------------------------------------------------------------------- */

static void write_quota(const struct summary *s, struct json *j)
{
    static const char *const keys[QUOTA_LIMITS][2] = {
        [LIMIT_BYTES] = {"bytes", "bytes_limit"},
        [LIMIT_FILES] = {"files", "files_limit"},
        [LIMIT_USER_BYTES] = {"user_bytes_max", "user_bytes_limit"},
        [LIMIT_USER_FILES] = {"user_files_max", "user_files_limit"},
    };
    static const char *const states[FULLNESSES] = {"ok", "nearly full", "full"};
    json_open(j, NULL, '{');
    json_string(j, "directory", s->name);
    for (enum quota_limit l = LIMIT_BYTES; l < QUOTA_LIMITS; l++) {
        json_number(j, keys[l][0], s->used[l]);
        json_number(j, keys[l][1], s->limit[l]);
    }
    json_string(j, "state", states[s->own]);
    json_number(j, "users_nearly_full", s->users[NEARLY_FULL]);
    json_number(j, "users_full", s->users[FULL]);
    json_bool(j, "counting", s->counting);
    json_close(j, '}');
}

static void write_quotas(const GArray *all, guint most, struct json *j)
{
    json_open(j, "quotas", '[');
    for (guint i = 0; all && i < MIN(all->len, most); i++)
        write_quota(&g_array_index(all, struct summary, i), j);
    json_close(j, ']');
}

static void write_fullest(const GArray *all, struct json *j)
{
    g_autoptr(GArray) sorted = g_array_new(FALSE, FALSE, sizeof(struct summary));
    unsigned nearly_full = 0, full = 0;
    if (all)
        g_array_append_vals(sorted, all->data, all->len);
    g_array_sort(sorted, fullest_first);
    for (guint i = 0; i < sorted->len; i++) {
        const enum fullness worst = worst_of(&g_array_index(sorted, struct summary, i));
        nearly_full += worst == NEARLY_FULL;
        full += worst == FULL;
    }
    json_open(j, NULL, '{');
    json_number(j, "count", sorted->len);
    json_number(j, "nearly_full", nearly_full);
    json_number(j, "full", full);
    write_quotas(sorted, SHOWN_MAX, j);
    json_close(j, '}');
}

bool quota_reporter_read(void *reporter, const struct page_visit *visit, struct json *j)
{
    struct quota_reporter *r = reporter;
    if (!visit->watched && !job_service_leads(r->jobs)) {
        replace(r, NULL, 0);
        return false;
    }
    const int no = visit->serving ? volume_view_use(r->view, visit->cancel, read_list, r) : -EAGAIN;
    write_fullest(r->last, j);
    return no == 0 || no == -ENOENT;
}

void quota_reporter_list(struct quota_reporter *r, GString *out)
{
    struct json j;
    json_init(&j);
    j.one_line = true;
    json_open(&j, NULL, '{');
    pthread_mutex_lock(&r->lock);
    json_number_or_null(&j, "age_ms", r->last != NULL, now_ms() - r->read_ms);
    write_quotas(r->last, G_MAXUINT, &j);
    pthread_mutex_unlock(&r->lock);
    json_close(&j, '}');
    g_string_append(out, j.text->str);
    json_finish(&j);
}

/* --- metrics ---------------------------------------------------------------------------------- */

static const struct metric {
    const char *name, *help;
    enum quota_limit which;
    bool is_limit;
} metrics[] = {
    {"raftfs_quota_used_bytes",
     "Size of the files under a quota; reported by the leader of group 0.", LIMIT_BYTES, false},
    {"raftfs_quota_limit_bytes", "The limit of that size, if there is one.", LIMIT_BYTES, true},
    {"raftfs_quota_used_files", "Files and directories under a quota.", LIMIT_FILES, false},
    {"raftfs_quota_limit_files", "The limit of their number, if there is one.", LIMIT_FILES, true},
    {"raftfs_quota_user_max_bytes", "The most that one user has under a limit for each user.",
     LIMIT_USER_BYTES, false},
    {"raftfs_quota_user_limit_bytes", "That limit.", LIMIT_USER_BYTES, true},
    {"raftfs_quota_user_max_files", "The most files that one user has under a limit for each user.",
     LIMIT_USER_FILES, false},
    {"raftfs_quota_user_limit_files", "That limit.", LIMIT_USER_FILES, true},
};

static void expose_metric(const struct metric *m, const GArray *all, struct exposition *e)
{
    const bool of_all = !m->is_limit && m->which < LIMIT_USER_BYTES;
    expose(e, m->name, GAUGE, m->help);
    for (guint i = 0; all && i < all->len; i++) {
        const struct summary *s = &g_array_index(all, struct summary, i);
        if (of_all || s->limit[m->which])
            expose_value(e, (double)(m->is_limit ? s->limit : s->used)[m->which], "directory",
                         s->name, NULL);
    }
}

void quota_reporter_expose(struct quota_reporter *r, struct exposition *e)
{
    const bool leads = job_service_leads(r->jobs);
    pthread_mutex_lock(&r->lock);
    const GArray *all = leads && now_ms() - r->read_ms < EXPOSED_MS ? r->last : NULL;
    for (size_t i = 0; i < ARRAY_LEN(metrics); i++)
        expose_metric(&metrics[i], all, e);
    pthread_mutex_unlock(&r->lock);
}

/* --- life ------------------------------------------------------------------------------------- */

struct quota_reporter *quota_reporter_create(struct volume_view *view, struct job_service *jobs)
{
    struct quota_reporter *r = g_new0(struct quota_reporter, 1);
    r->view = view;
    r->jobs = jobs;
    pthread_mutex_init(&r->lock, NULL);
    return r;
}

void quota_reporter_destroy(struct quota_reporter *r)
{
    if (!r)
        return;
    replace(r, NULL, 0);
    pthread_mutex_destroy(&r->lock);
    g_free(r);
}
