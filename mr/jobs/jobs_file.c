/* SPDX-License-Identifier: Apache-2.0 */
/* Loads what a synthetic file shows, and implements `wait` and `kill`. */
#include "mr/after.h"
#include "mr/jobs/jobs_impl.h"
#include "mr/base/escape.h"
#include "mr/jobs/text.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "cluster/client/snapshots.h"
#include "fs/acl/acl.h"
#include "mr/journal_rows.h"
#include "mr/own_snapshot.h"
#include "mr/resume.h"
#include "mr/stage.h"
#include "mr/rules.h"
#include "mr/single_reduce.h"

#define WAIT_MS  20000
#define CLEAN_MS 3000 /* that `wait` gives the coordinator to clean up; there may be none */

#define JOURNALS_PER_SCAN 128

static const char readme[] =
    "To run a MapReduce job, copy a file NAME.job into this directory. Manual: raftfs-job(5).\n"
    "\n"
    "Example, wc.job:\n"
    "    input:   /books/*.txt\n"
    "    map:     @words\n"
    "    reduce:  @count\n"
    "\n"
    "    cp wc.job jobs/ || cat jobs/last-error    submit it, or show why it was refused\n"
    "    cat jobs/wc/wait                          wait until it ends, or is refused\n"
    "    cat jobs/wc/out/part-*                    the output; it appears atomically\n"
    "    cat jobs/wc/status jobs/wc/progress       state and progress\n"
    "    cat jobs/wc/error                         why it failed\n"
    "    echo kill > jobs/wc/ctl                   kill it\n"
    "    echo resume > jobs/NAME/ctl               with each: run only the items that are left\n"
    "    echo resume timeout: 1h > jobs/NAME/ctl   the same with a higher limit\n"
    "    raftfs-run wc.job                         test it on this machine\n"
    "\n"
    "Sum by columns of CSV files, sum.job:\n"
    "    input:   /sales/*.csv.gz\n"
    "    format:  csv\n"
    "    header:  yes\n"
    "    where:   amount > 0\n"
    "    map:     @select country,city amount\n"
    "    reduce:  @sum\n"
    "    out-header: yes\n"
    "\n"
    "The ten most requested URLs, top.job:\n"
    "    input:   /logs/access.log*\n"
    "    sep:     BLANKS\n"
    "    where:   7 ~ ^/\n"
    "    map:     @select 7\n"
    "    reduce:  @top 10\n"
    "\n"
    "Count by a JSON field, json.job:\n"
    "    input:   /events/*.jsonl\n"
    "    format:  jsonl\n"
    "    map:     @select .user.country\n"
    "    reduce:  @count\n"
    "\n"
    "Join two tables, join.job:\n"
    "    input:   /users.csv /sales/*.csv.gz\n"
    "    format:  csv\n"
    "    header:  yes\n"
    "    reduce:  @join id=user\n"
    "\n"
    "Distinct users per day, daily.job:\n"
    "    input:   /sales/*.csv.gz\n"
    "    format:  csv\n"
    "    header:  yes\n"
    "    map:     @select time:1-10 user\n"
    "    reduce:  @distinct\n"
    "\n"
    "Requests by status, updated as the logs grow. As CSV, the quoted request is one column\n"
    "however many blanks it has, live.job:\n"
    "    input:   /logs/access.log*\n"
    "    format:  csv\n"
    "    sep:     SPACE\n"
    "    map:     @select 7\n"
    "    reduce:  @count\n"
    "    mode:    keep\n"
    "    output:  /reports/status\n"
    "\n"
    "A map reads and writes lines. A reduce reads them sorted by key, the text before the first\n"
    "TAB. A task may run more than once, but the output of only one attempt is used.\n"
    "\n"
    "Write one `key: value` per line. Indented lines continue a value; nothing needs escaping.\n"
    "Paths are relative to the mount point. Defaults are in parentheses.\n"
    "    input       files, directories or patterns (* ? [] **); .gz and the like are "
    "decompressed\n"
    "                DIR/.snap/NAME/... reads a snapshot\n"
    "    snapshot    yes: read the input as it is at one moment, whatever changes later (no)\n"
    "    map         a shell command, @words [-i], @grep [-n] [-i] [-v] RE, @identity,\n"
    "                @select KEYS [VALUES] (KEYS -: a grand total), or native: LIBRARY\n"
    "    reduce      a shell command, @count, @sum, @min, @max, @avg, @distinct, @uniq, @top N,\n"
    "                @sort, @join, @identity, or native: LIBRARY (none: the map output is the "
    "result)\n"
    "                several aggregates, by column name or number: @min 2 @avg amount @count\n"
    "    combine     pre-aggregate map output: auto, none or a command (auto)\n"
    "    each        file or line: run the map once for each; it is in $1, and $2 is the file's\n"
    "                path in the result: map: gzip <\"$1\" >\"$2.gz\"\n"
    "    feed        files: a command runs once for each task, on in/*.csv or the like (pipe)\n"
    "    then        a line `then:` starts another stage, which reads the output of this one\n"
    "    repeat      how often a later stage runs, each time on its own output (1)\n"
    "    files       scripts and tables for the tasks: files: /a/m.py, then map: ./m.py\n"
    "    env         NAME=value lines for the commands\n"
    "    format      line, csv, tsv, jsonl, nul, fixed N, or a conversion: csv to line (line)\n"
    "    sep         field separator, or BLANKS as in awk (TAB)\n"
    "    header      yes: each file begins with the names of its columns (no)\n"
    "    where       conditions on columns: amount > 0 and city = Rome and url ~ ^/shop\n"
    "    encoding    of a table, such as windows-1252 (utf-8)\n"
    "    decimal     comma: a table has numbers like 1,5 (point)\n"
    "    null        words that mean an empty field, such as NULL\n"
    "    comment     skip the lines that begin with this, such as #\n"
    "    skip-lines  lines to skip at the start of each file (0)\n"
    "    escape      backslash: CSV has \\\" within quotes, as from Spark or Apache (quote)\n"
    "    trim        yes or no: remove spaces around fields; auto: if the header has them (auto)\n"
    "    split       input size of a map task, or file (16M)\n"
    "    reduces     number of reduce tasks, or auto (1 for a command, otherwise auto)\n"
    "    sort        order of the reduce input, as for sort(1): -k1,1 -k2,2nr (-k1,1)\n"
    "    partition   hash, or range for output that is sorted across all parts (hash)\n"
    "    output      a directory where the result is published in addition to out\n"
    "    overwrite   yes: replace an earlier result at output (no)\n"
    "    out-format  gz or zst: compress the output (line)\n"
    "    out-header  a header row in each part: yes; only in part-00000: first (no)\n"
    "    out-columns the names in that row: city,total\n"
    "    out-formulas  yes: no apostrophe before formulas in CSV with a header (no)\n"
    "    mode        run; keep: update the result when the input changes; local: one task at a\n"
    "                time; check: only show the tasks, columns and first records (run)\n"
    "    every       how often mode: keep checks the input (10s)\n"
    "    after       jobs that must be done first\n"
    "    priority    order among your own jobs, highest first (0)\n"
    "    keep        earlier runs to retain in jobs/.history: a number, an age like 30d, or "
    "all (10)\n"
    "    tries       failed attempts of a task before the job fails (4)\n"
    "    ok-exit     exit codes that mean success (0)\n"
    "    pipefail    no: only the last command of a pipeline counts; yes: the option of bash\n"
    "    skip-bad    bad records that may be skipped; they are listed in skipped (0)\n"
    "    backup      auto: start a second attempt of a slow task; or off (auto)\n"
    "    timeout     time without progress before an attempt fails (10m)\n"
    "    memory      memory limit of each process (1G)\n"
    "    disk        size limit of each file that a task writes (10G for commands)\n"
    "    expansion   how many times compressed text may expand beyond 10G, or any (200 or 1000)\n"
    "    cpu         CPU time limit of each process (none)\n";

/* --- texts ------------------------------------------------------------------------------------ */

static struct job_progress progress_of_spec(const struct job_record *j)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    int rc = job_parse_stage(j, stage_of(j->epoch), &spec, NULL);
    if (rc < 0)
        return (struct job_progress){.stages = 1};
    return (struct job_progress){.stages = spec->stages, .reduces_once = spec_reduces_once(spec)};
}

static uint64_t items_of_winner(const struct state_task *t)
{
    const uint64_t all = text_progress_of(t, 1, NULL, 0).items_done;
    return all - MIN(all, counters_get(t->rec.counters, t->rec.n_counters, SKIPPED_PREFIX "records", 0));
}

/* Counts the items whose results a resume would keep. Neighbours without a winner share a scan of their journals. */
static int count_saved_items(struct state *st, struct bytes name, const struct job_record *j,
                             const struct state_task *maps, uint64_t *sum)
{
    int rc = 0;
    for (uint32_t i = 0, end; i < j->maps && rc == 0; i = end) {
        end = i + 1;
        if (maps[i].rec.winner) {
            *sum += items_of_winner(&maps[i]);
        } else if (maps[i].rec.started || j->resumed) {
            while (end < MIN(j->maps, i + JOURNALS_PER_SCAN) && !maps[end].rec.winner)
                end++;
            rc = journal_rows_count_done(st, name, j->epoch, maps + i, end - i, sum);
        }
    }
    return rc;
}

/* The records of a killed or failed job keep their running attempts, and heartbeats count items that were never saved. */
static int settle_progress(struct state *st, struct bytes name, const struct job_record *j,
                           struct job_progress *p)
{
    p->map.waiting += p->map.running;
    p->reduce.waiting += p->reduce.running;
    p->map.running = p->reduce.running = 0;
    if (!resume_has_work(j))
        return 0;
    p->map.items_done = 0;
    return count_saved_items(st, name, j, p->maps, &p->map.items_done);
}

static int load_progress(struct state *st, struct arena *a, struct bytes name,
                         const struct job_record *j, struct job_progress *ret)
{
    struct state_task *maps, *reduces;
    struct state_pair *workers;
    struct bytes lo, hi;
    size_t n;
    *ret = progress_of_spec(j);
    uint64_t now = clock_wall_ns(), verified = now;
    int rc = j->ended_ns && !job_ended(j->state) ? state_verified(st, a, name, j, &verified) : 0;
    ret->age_ns = now - MIN(now, verified);
    if (rc < 0 || j->state < JOB_RUNNING || (!j->maps && !j->reduces))
        return rc;
    rc = state_tasks(st, a, name, j, &maps, &reduces);
    if (rc == 0) {
        key_registry_range(a, 'h', &lo, &hi);
        rc = state_scan(st, a, lo, hi, &workers, &n);
    }
    if (rc < 0)
        return rc;
    GArray *running = g_array_new(FALSE, FALSE, sizeof(struct running_record));
    unsigned drained = 0, slots = 0;
    for (size_t i = 0; i < n; i++) {
        struct worker_record w;
        if (dec_worker_record(workers[i].value, a, &w) < 0)
            continue;
        drained += !w.stopped && !w.slots;
        slots += w.stopped ? 0 : w.slots;
        for (uint32_t k = 0; k < w.n_running; k++)
            if (bytes_eq(w.running[k].job, name) && w.running[k].epoch == j->epoch)
                g_array_append_val(running, w.running[k]);
    }
    ret->drained = drained && !slots;
    ret->maps = maps;
    const struct running_record *r = (const struct running_record *)(void *)running->data;
    ret->map = text_progress_of(maps, j->maps, r, running->len);
    ret->reduce = text_progress_of(reduces, j->reduces, r, running->len);
    g_array_unref(running);
    return j->state == JOB_KILLED || j->state == JOB_FAILED ? settle_progress(st, name, j, ret) : 0;
}

/* The coordinator decides by the same rule. An incremental job has found no change if its result is younger than
 * its interval. */
static int snapshot_text(struct state *st, const struct spec *spec, const struct job_record *j,
                         const struct job_progress *p, GString *out)
{
    if (!spec->snapshot || spec->check || j->state != JOB_QUEUED || stage_of(j->epoch) ||
        (j->ended_ns && p->age_ns / 1000000 <= spec->every_ms))
        return 0;
    g_autofree struct snapshot_catalog *c = g_new(struct snapshot_catalog, 1);
    int rc = snapshots_list(st->client, st->patience_ms, st->cancel, c, NULL);
    if (rc < 0)
        return rc;
    const struct snapshot_share s = own_snapshot_share(c, j->uid);
    if (snapshot_share_waits(s))
        g_string_append_printf(
            out, "waits     for a snapshot: jobs have %u of %u, this user's have %u\n", s.taken,
            s.taken + s.free, s.own);
    return 0;
}

/* Tells what this job waits for: another job, or a snapshot. */
static int waiting_text(struct state *st, struct arena *a, const struct job_record *j,
                        const struct job_progress *p, GString *out)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    struct after x = {0};
    if (spec_parse("spec", (const char *)j->spec.p, j->spec.n, &spec, NULL) < 0)
        return 0;
    int rc = job_has_begun(j) ? 0 : after_look(st, a, spec, j->uid, &x);
    if (rc == 0 && x.name)
        g_string_append_printf(out, "after     %s %s\n", x.name,
                               x.state ? job_state_name(x.state) : "missing");
    return rc < 0 || x.name ? rc : snapshot_text(st, spec, j, p, out);
}

/* One stage. The records of earlier ones still tell how these were planned. */
static int stage_plan(struct state *st, struct arena *a, struct bytes name,
                      const struct job_record *j, const struct spec *spec, GString *out)
{
    struct state_task *maps = NULL, *reduces;
    size_t n_maps = 0, n_reduces = 0;
    struct job_record as = *j;
    unsigned now = stage_of(j->epoch);
    bool planned = spec->stage < now || (spec->stage == now && (j->maps || j->reduces));
    int rc = 0;
    as.epoch = epoch_at(j->epoch, spec->stage);
    if (spec->stage != now || (planned && j->state == JOB_QUEUED)) /* or between two updates */
        as.state = planned ? JOB_RUNNING : JOB_QUEUED;
    if (planned)
        rc = state_some_tasks(st, a, name, as.epoch, TASK_MAP, 0, UINT32_MAX, &maps, &n_maps);
    if (planned && rc == 0)
        rc = state_some_tasks(st, a, name, as.epoch, TASK_REDUCE, 0, UINT32_MAX, &reduces,
                              &n_reduces);
    as.maps = (uint32_t)n_maps;
    as.reduces = (uint32_t)n_reduces;
    if (rc == 0)
        text_plan(out, spec, &as, maps, as.maps);
    return rc;
}

static int plan_text(struct state *st, struct arena *a, struct bytes name,
                     const struct job_record *j, GString *out)
{
    int rc = 0;
    for (unsigned i = 0, n = 1; i < n && rc == 0; i++) {
        struct spec *spec CLEANUP(spec_destroy) = NULL;
        rc = job_parse_stage(j, i, &spec, NULL);
        if (rc < 0)
            break;
        n = spec->stages;
        if (i)
            g_string_append(out, "\nthen\n");
        rc = stage_plan(st, a, name, j, spec, out);
    }
    return rc;
}

static int job_text(struct state *st, struct arena *a, enum jobs_file what, struct bytes name,
                    const struct job_record *j, GString *out)
{
    struct job_progress p;
    if (what == JOBS_CTL) { /* so that cp -r and grep -r of a job's directory just work */
        g_string_append(out, resume_has_work(j) ? "kill\nresume\n" : "kill\n");
        return 0;
    }
    if (what == JOBS_ERROR) {
        g_string_append_len(out, (const char *)j->error.p, (gssize)j->error.n);
        return 0;
    }
    if (what == JOBS_COUNTERS) {
        text_counters(out, j->counters, j->n_counters);
        return 0;
    }
    if (what == JOBS_PLAN)
        return job_is_placeholder(j) ? 0 : plan_text(st, a, name, j, out);
    int rc = load_progress(st, a, name, j, &p);
    if (rc < 0)
        return rc;
    if (what == JOBS_STATUS) {
        text_status(out, name, j, &p);
        rc = waiting_text(st, a, j, &p, out);
    } else {
        text_progress(out, j, &p, clock_wall_ns());
    }
    return rc;
}

int jobs_text(struct state *st, enum jobs_file what, struct bytes name, uint64_t epoch,
              GString *out)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct job_record j;
    uint64_t version;
    if (what == JOBS_README) {
        g_string_append(out, readme);
        return 0;
    }
    int rc = state_job(st, &a, name, &j, &version);
    if (rc == 0 && run_of(j.epoch) != epoch)
        rc = -ERR_NOT_FOUND;
    if (rc < 0)
        return rc;
    GString *text = g_string_new(NULL);
    rc = job_text(st, &a, what, name, &j, text);
    if (rc == 0)
        escape_lines(out, bytes_of(text->str, text->len));
    g_string_free(text, TRUE);
    return rc;
}

int jobs_last_error(struct state *st, uint32_t uid, GString *out)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct bytes v;
    uint64_t version;
    int rc = state_get(st, &a, key_last_error(&a, uid), &v, &version);
    if (rc == 0)
        escape_lines(out, v);
    return rc;
}

/* --- ctl -------------------------------------------------------------------------------------- */

static int wait_change(struct state *st, struct bytes name, uint64_t version)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct txn t CLEANUP(txn_finish) = {0};
    int rc = client_wait_key(st->client, &t, key_job(&a, st->shards, name), version, WAIT_MS,
                             st->cancel);
    return rc == -ERR_TIMEOUT ? 0 : rc;
}

bool jobs_may_control(const struct volume_caller *who, const struct job_record *j)
{
    return who->uid == j->uid || capable_on_inode(who, CAP_KILL, j->uid, j->gid);
}

/* One try. 0 and *ret_done: the run is over, or was killed now. */
static int kill_once(struct state *st, struct bytes name, uint64_t epoch,
                     const struct volume_caller *who, bool *ret_done)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct job_record j;
    uint64_t version;
    int rc = state_job(st, &a, name, &j, &version);
    if (rc < 0)
        return rc;
    if (!jobs_may_control(who, &j))
        return -ERR_DENIED;
    *ret_done = run_of(j.epoch) != epoch || job_ended(j.state);
    if (*ret_done)
        return 0;
    if (j.state == JOB_COMMITTING) /* too late to kill it: it is done in a moment */
        return wait_change(st, name, version);
    j.state = JOB_KILLED;
    j.ended_ns = clock_wall_ns();
    j.error = bytes_str("killed\n");
    resume_advise(&a, name, &j);
    rc = state_put_job(st, name, &j, version);
    if (rc == 0) {
        *ret_done = true;
        rc = state_ring(st);
    }
    return rc == -ERR_FAILED ? 0 : rc;
}

int jobs_control(struct jobs_overlay *o, struct bytes name, uint64_t epoch, const char *verb,
                 const struct volume_caller *who)
{
    struct state st;
    bool done = false;
    const size_t word = strcspn(verb, " \t\n");
    if (bytes_eq(bytes_of(verb, word), bytes_str("resume")))
        return jobs_resume(o, name, epoch, verb + word, who);
    if (strcmp(verb, "kill") != 0)
        return -EINVAL;
    int rc = jobs_state(o, &st);
    while (rc == 0 && !done)
        rc = kill_once(&st, name, epoch, who, &done);
    return jobs_errno(rc);
}

/* The coordinator removes the hidden directories of an ended job and then takes it off the list. Until
 * then `rm -r` or `cp -r` would meet files that vanish. 1: that is under way, and `block` is false. */
static int wait_clean(struct state *st, struct bytes name, bool block)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = key_active(&a, name), value;
    uint64_t version;
    int rc = state_get(st, &a, key, &value, &version);
    if (rc < 0 || !version)
        return rc;
    rc = block ? client_wait_key(st->client, &t, key, version, CLEAN_MS, st->cancel) : 1;
    return rc == -ERR_TIMEOUT ? 0 : rc;
}

/* The line of `wait` for a run that has ended. 1: not yet, as for wait_clean. */
static int end_text(struct state *st, struct bytes name, const struct job_record *j, uint32_t reader,
                    bool block, GString *out)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const bool placeholder = job_is_placeholder(j) && j->state == JOB_FAILED;
    struct bytes reason = placeholder ? j->error : BYTES_NONE;
    int rc = placeholder || block ? 0 : refusal_load(st, &a, name, j, &reason);
    if (reason.n) {
        text_refused(out, j, reader == j->uid ? reason : BYTES_NONE);
        return 0;
    }
    if (rc == 0)
        rc = wait_clean(st, name, block);
    if (rc == 0)
        text_end(out, name, j);
    return rc;
}

int jobs_wait(struct jobs_overlay *o, struct bytes name, uint64_t epoch, uint32_t reader, bool block,
              GString *out)
{
    struct state st;
    int rc = jobs_state(o, &st);
    while (rc == 0) {
        struct arena a CLEANUP(arena_finish) = {0};
        struct job_record j;
        uint64_t version;
        rc = state_job(&st, &a, name, &j, &version);
        if (rc < 0)
            break;
        if (run_of(j.epoch) != epoch) {
            g_string_append(out, "ended, and a newer run has been submitted\n");
            return 0;
        }
        if (job_ended(j.state)) {
            rc = end_text(&st, name, &j, reader, block, out);
            return jobs_errno(MIN(rc, 0));
        }
        if (j.ended_ns && !j.resumed) { /* it has a result that it keeps up to date */
            text_end(out, name, &j);
            return 0;
        }
        if (!block)
            return 0;
        rc = wait_change(&st, name, version);
    }
    return jobs_errno(rc);
}
