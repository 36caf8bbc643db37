/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/jobs/text.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>
#include "mr/base/escape.h"
#include "mr/base/remarks.h"
#include "mr/failing_nodes.h"
#include "mr/finished_files.h"
#include "mr/stage.h"
#include "mr/single_reduce.h"

static void time_line(GString *s, const char *key, uint64_t ns)
{
    time_t t = (time_t)(ns / 1000000000);
    struct tm tm;
    char text[40];
    if (!ns || !gmtime_r(&t, &tm))
        return;
    strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &tm);
    g_string_append_printf(s, "%-9s %s\n", key, text);
}

/* 1.2G, 412M, 17K, 5 */
static void size_text(GString *s, uint64_t n)
{
    static const char units[] = "KMGTP";
    if (n < 1024) {
        g_string_append_printf(s, "%" PRIu64, n);
        return;
    }
    double v = (double)n;
    int u = -1;
    for (; v >= 1024 && u < 4; u++)
        v /= 1024;
    g_string_append_printf(s, v < 10 ? "%.1f%c" : "%.0f%c", v, units[u]);
}

/* --- progress --------------------------------------------------------------------------------- */

static bool runs(const struct task_record *t)
{
    for (uint32_t i = 0; i < t->n_attempts; i++)
        if (t->attempts[i].state == ATTEMPT_RUNNING)
            return true;
    return false;
}

/* Of the running attempt, as the last heartbeat said. */
static uint64_t bytes_in(const struct running_record *r, size_t n, const struct task_record *t)
{
    for (size_t i = 0; i < n; i++)
        if (r[i].kind == t->kind && r[i].task == t->index)
            return r[i].bytes_in;
    return 0;
}

/* The plan does not know the lines of a compressed file, but the attempt counts them. */
static void add_items(struct phase_progress *p, const struct task_record *t, uint64_t done)
{
    for (uint32_t i = 0; i < t->n_attempts; i++)
        if (t->attempts[i].number == t->winner)
            done = t->attempts[i].records_in;
    p->items_done += done;
    p->items += t->winner ? done : done > t->items ? done + 1 : t->items;
}

struct phase_progress text_progress_of(const struct state_task *t, uint32_t n,
                                       const struct running_record *running, size_t n_running)
{
    struct phase_progress p = {.all = n};
    for (uint32_t i = 0; i < n; i++) {
        const struct task_record *r = &t[i].rec;
        p.failed += r->failures;
        p.bytes += r->input_bytes;
        if (r->items)
            add_items(&p, r, runs(r) ? bytes_in(running, n_running, r) : 0);
        if (r->winner) {
            p.done++;
            p.bytes_done += r->input_bytes;
        } else if (runs(r)) {
            p.running++;
            p.bytes_done += r->items ? 0 : MIN(bytes_in(running, n_running, r), r->input_bytes);
        }
    }
    p.waiting = p.all - p.done - p.running;
    return p;
}

static bool is_between_updates(const struct job_record *j)
{
    return j->state == JOB_QUEUED && j->ended_ns;
}

/* Between two stages nobody needs to know that the job is planned once more. */
const char *text_state(const struct job_record *j)
{
    if (is_between_updates(j))
        return "kept";
    bool between = j->state == JOB_QUEUED && job_has_begun(j);
    return job_state_name(between ? JOB_RUNNING : j->state);
}

static const char *phase(const struct job_record *j, const struct job_progress *p)
{
    if (job_ended(j->state))
        return "ended";
    if (j->state == JOB_COMMITTING)
        return "commit";
    if (j->state != JOB_RUNNING)
        return "waiting";
    return p->map.done < p->map.all ? "map" : "reduce";
}

static uint64_t counter_of(const struct job_record *j, const char *name)
{
    return counters_get(j->counters, j->n_counters, name, 0);
}

/* Of a result that is kept up to date: how many there were, and what the last one has cost. */
static void text_updates(GString *s, const struct job_record *j)
{
    uint64_t n = counter_of(j, "raftfs\tupdates");
    if (n)
        g_string_append_printf(
            s, "updates   %" PRIu64 " last maps %" PRIu64 " reduces %" PRIu64 "\n", n,
            counter_of(j, "raftfs\tupdate-maps"), counter_of(j, "raftfs\tupdate-reduces"));
}

/* skipped   hidden 2 records 17. Counters of later stages keep their number: 2-records. */
static void text_skipped(GString *s, const struct job_record *j)
{
    bool any = false;
    for (uint32_t i = 0; i < j->n_counters; i++) {
        const struct counter *c = &j->counters[i];
        g_autofree char *name = g_strndup((const char *)c->name.p, c->name.n);
        size_t stage = name ? strspn(name, "0123456789-") : 0;
        if (!name || !c->value || !g_str_has_prefix(name + stage, SKIPPED_PREFIX))
            continue;
        g_string_append_printf(s, "%s %.*s%s %" PRIu64, any ? "" : "skipped  ", (int)stage, name,
                               name + stage + strlen(SKIPPED_PREFIX), c->value);
        any = true;
    }
    g_string_append(s, any ? "\n" : "");
}

/* header    2-reduce city,total */
static void text_headers(GString *s, const struct job_record *j)
{
    for (uint32_t i = 0; i < j->n_counters; i++) {
        g_autofree char *name =
            g_strndup((const char *)j->counters[i].name.p, j->counters[i].name.n);
        size_t stage = name ? strspn(name, "0123456789-") : 0;
        if (name && g_str_has_prefix(name + stage, HEADER_PREFIX))
            g_string_append_printf(s, "header    %.*s%s\n", (int)stage, name,
                                   name + stage + strlen(HEADER_PREFIX));
    }
}

/* warning   stage 2: TEXT */
static void text_remarks(GString *s, const struct job_record *j)
{
    for (uint32_t i = 0; i < j->n_counters; i++) {
        g_autofree char *name =
            g_strndup((const char *)j->counters[i].name.p, j->counters[i].name.n);
        size_t stage = name ? strspn(name, "0123456789-") : 0;
        struct remark x;
        if (!name || !remark_parse(bytes_str(name + stage), &x) || x.kind == REMARK_CLEARED)
            continue;
        g_string_append(s, x.kind == REMARK_NOTE ? "note      " : "warning   ");
        if (stage)
            g_string_append_printf(s, "stage %.*s: ", (int)stage - 1, name);
        escape_line(s, x.text);
        g_string_append_c(s, '\n');
    }
}

/* named: the nodes that have their line. */
static void name_failing_nodes(GString *s, const struct counter *c, uint32_t n, GHashTable *named)
{
    for (uint32_t i = 0; i < n; i++) {
        g_autofree char *name = g_strndup((const char *)c[i].name.p, c[i].name.n);
        const char *own = name ? name + strspn(name, "0123456789-") : "";
        if (!g_str_has_prefix(own, FAILING_NODE_PREFIX))
            continue;
        const unsigned node = (unsigned)g_ascii_strtoull(own + strlen(FAILING_NODE_PREFIX), NULL, 10);
        if (g_hash_table_add(named, GUINT_TO_POINTER(node)))
            g_string_append_printf(s, "warning   items have failed on node %u and succeeded elsewhere "
                                      "(n%u may lack something that the command needs)\n", node, node);
    }
}

/* The job's own counters are complete only at the end of a stage. */
static void text_failing_nodes(GString *s, const struct job_record *j, const struct job_progress *p)
{
    g_autoptr(GHashTable) named = g_hash_table_new(NULL, NULL);
    name_failing_nodes(s, j->counters, j->n_counters, named);
    for (uint32_t i = 0; p->maps && p->map.items && i < p->map.all; i++)
        name_failing_nodes(s, p->maps[i].rec.counters, p->maps[i].rec.n_counters, named);
}

void text_status(GString *s, struct bytes name, const struct job_record *j,
                 const struct job_progress *p)
{
    g_string_append_printf(s, "job       %.*s\n", (int)name.n, (const char *)name.p);
    g_string_append_printf(s, "state     %s\n", text_state(j));
    if (p->stages > 1)
        g_string_append_printf(s, "stage     %u of %u\n", stage_of(j->epoch) + 1, p->stages);
    g_string_append_printf(s, "phase     %s\n", phase(j, p));
    g_string_append_printf(s, "maps      %u done %u running %u waiting %u failed %u\n", p->map.all,
                           p->map.done, p->map.running, p->map.waiting, p->map.failed);
    g_string_append_printf(s, "reduces   %u done %u running %u waiting %u failed %u\n",
                           p->reduce.all, p->reduce.done, p->reduce.running, p->reduce.waiting,
                           p->reduce.failed);
    if (p->map.items)
        g_string_append_printf(s, "items     %" PRIu64 " done %" PRIu64 "\n", p->map.items,
                               p->map.items_done);
    if (p->drained && j->state == JOB_RUNNING && p->map.waiting + p->reduce.waiting > 0)
        g_string_append(s, "waits     all nodes are drained, or jobs are off\n");
    g_string_append_printf(s, "input     %" PRIu64 "\n", j->input_bytes);
    if (j->snapshot_name.n)
        g_string_append_printf(s, "snapshot  %.*s\n", (int)j->snapshot_name.n,
                               (const char *)j->snapshot_name.p);
    text_skipped(s, j);
    text_headers(s, j);
    text_remarks(s, j);
    text_failing_nodes(s, j, p);
    if (p->reduces_once && single_reduce_is_large(j))
        g_string_append(s, "note      " SINGLE_REDUCE_ADVICE "\n");
    uint64_t repeated = counter_of(j, "raftfs\trepeated-files");
    if (repeated)
        g_string_append_printf(s, "repeated  %" PRIu64 " (files read again under another name)\n",
                               repeated);
    const uint64_t deleted = counter_of(j, DELETED_COUNTER);
    if (deleted)
        g_string_append_printf(s, "deleted   %" PRIu64 " (input files whose results are kept)\n", deleted);
    const uint64_t dropped = counter_of(j, DROPPED_FILES_COUNTER);
    if (dropped)
        g_string_append_printf(s, "dropped   %" PRIu64 " (unfinished items whose input file is gone)\n",
                               dropped);
    text_updates(s, j);
    bool kept = j->ended_ns && !job_ended(j->state);
    if (kept)
        g_string_append_printf(s, "age       %" PRIu64 "\n", p->age_ns / 1000000000);
    if (kept && j->error.n)
        g_string_append_printf(s, "error     the last update failed (see /jobs/%.*s/error)\n",
                               (int)name.n, (const char *)name.p);
    time_line(s, "submitted", j->submitted_ns);
    time_line(s, "started", j->started_ns);
    time_line(s, "ended", j->ended_ns);
    g_string_append_printf(s, "uid       %u\n", j->uid);
    g_string_append_printf(s, "run       %" PRIu64 "\n", run_of(j->epoch));
}

static void progress_of_items(GString *s, const struct job_record *j, const struct job_progress *p,
                              uint64_t now_ns)
{
    const uint64_t done = p->map.items_done, all = p->map.items;
    g_string_append_printf(s, "items %" PRIu64 "/%" PRIu64 " %" PRIu64 "%%", done, all,
                           100 * done / all);
    if (p->reduce.all)
        g_string_append_printf(s, "  reduce %u/%u %u%%", p->reduce.done, p->reduce.all,
                               100 * p->reduce.done / p->reduce.all);
    if (!j->ended_ns && !j->resumed && now_ns > j->started_ns && done && done < all && !stage_of(j->epoch))
        g_string_append_printf(s, "  eta %.0fs",
                               (double)(now_ns - j->started_ns) / 1e9 * (double)(all - done) /
                                   (double)done);
    g_string_append_c(s, '\n');
}

void text_progress(GString *s, const struct job_record *j, const struct job_progress *p,
                   uint64_t now_ns)
{
    uint64_t done = p->map.bytes_done, all = p->map.bytes;
    unsigned m = p->map.all ? 100 * p->map.done / p->map.all : 0;
    unsigned r = p->reduce.all ? 100 * p->reduce.done / p->reduce.all : 0;
    g_string_append_printf(s, "%s  ", text_state(j));
    if (p->stages > 1)
        g_string_append_printf(s, "stage %u/%u  ", stage_of(j->epoch) + 1, p->stages);
    if (p->map.items) {
        progress_of_items(s, j, p, now_ns);
        return;
    }
    g_string_append_printf(s, "map %u/%u %u%%  reduce %u/%u %u%%  ", p->map.done, p->map.all, m,
                           p->reduce.done, p->reduce.all, r);
    size_text(s, done);
    g_string_append_c(s, '/');
    size_text(s, all);
    uint64_t end = j->ended_ns ? j->ended_ns : now_ns;
    if (j->started_ns && end > j->started_ns && done && !stage_of(j->epoch)) {
        double secs = (double)(end - j->started_ns) / 1e9, rate = (double)done / secs;
        g_string_append(s, "  ");
        size_text(s, (uint64_t)rate);
        g_string_append(s, "/s");
        if (j->state == JOB_RUNNING && p->map.done < p->map.all && done < all)
            g_string_append_printf(s, "  eta %.0fs", (double)(all - done) / rate);
    }
    if (is_between_updates(j))
        g_string_append(s, "  (between updates)");
    g_string_append_c(s, '\n');
}

void text_end(GString *s, struct bytes name, const struct job_record *j)
{
    bool kept = !job_ended(j->state);
    g_string_append_printf(s, "%s", kept ? "kept" : job_state_name(j->state));
    /* Each update of a result resets started_ns, and the first result adds this counter. */
    bool was_kept = counters_get(j->counters, j->n_counters, "raftfs\tupdates", UINT64_MAX) != UINT64_MAX;
    uint64_t since_ns = was_kept ? j->submitted_ns : j->started_ns;
    if (!kept && since_ns && j->ended_ns > since_ns)
        g_string_append_printf(s, " after %.1f s", (double)(j->ended_ns - since_ns) / 1e9);
    if (j->state == JOB_FAILED)
        g_string_append_printf(s, " (see /jobs/%.*s/error)", (int)name.n, (const char *)name.p);
    if (kept && j->error.n)
        g_string_append_printf(s, " (the last update failed; see /jobs/%.*s/error)", (int)name.n,
                               (const char *)name.p);
    g_string_append_c(s, '\n');
}

void text_refused(GString *s, const struct job_record *j, struct bytes reason)
{
    g_string_append(s, job_is_placeholder(j) ? "failed to start" : "refused (the earlier run stays)");
    if (reason.n) {
        g_string_append(s, ": ");
        escape_line(s, bytes_of(reason.p, reason.n - 1));
    }
    g_string_append_c(s, '\n');
}

static int by_builtin_first(const void *a, const void *b)
{
    struct bytes x = ((const struct counter *)a)->name, y = ((const struct counter *)b)->name;
    bool bx = bytes_has_prefix(x, bytes_str("raftfs\t")),
         by = bytes_has_prefix(y, bytes_str("raftfs\t"));
    return bx != by ? by - bx : bytes_cmp(x, y);
}

void text_counters(GString *s, const struct counter *c, uint32_t n)
{
    struct counter *sorted = g_memdup2(c, n * sizeof *c);
    if (n)
        qsort(sorted, n, sizeof *sorted, by_builtin_first);
    for (uint32_t i = 0; i < n; i++) {
        escape_line(s, sorted[i].name);
        g_string_append_printf(s, "\t%" PRIu64 "\n", sorted[i].value);
    }
    g_free(sorted);
}

void text_plan(GString *s, const struct spec *spec, const struct job_record *j,
               const struct state_task *maps, uint32_t n_maps)
{
    spec_print(spec, s);
    if (j->state < JOB_RUNNING) {
        g_string_append(s, "reduces    not planned yet\n");
        return;
    }
    const bool once = spec_reduces_once(spec) && j->reduces == 1;
    if (j->reduces)
        g_string_append_printf(s, "reduces    %u%s\n", j->reduces, spec->reduces || once ? "" : " (auto)");
    if (once && single_reduce_is_large(j))
        g_string_append(s, "note       " SINGLE_REDUCE_ADVICE "\n");
    g_string_append_printf(s, "maps       %u\n", j->maps);
    for (uint32_t i = 0; i < n_maps; i++) {
        const struct task_record *t = &maps[i].rec;
        char name[TASK_NAME_MAX];
        task_name(name, j->epoch, TASK_MAP, t->index);
        g_string_append_printf(s, "%s    ", name);
        escape_line(s, t->input);
        for (uint32_t k = 0; k < t->n_near; k++)
            g_string_append_printf(s, "%s n%u", k ? "" : "  near", t->near[k]);
        g_string_append_c(s, '\n');
    }
}
