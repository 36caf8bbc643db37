/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/attempt_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "mr/service/legacy_tables.h"
#include "mr/service/worker/confinement.h"
#include "mr/rules.h"

#define REPORT_PAUSE_MS  200
#define REMOVE_MS        2000
#define CONVERSION_TICKS 120

bool attempt_ended(const struct attempt *a)
{
    return a->ended;
}

bool attempt_canceled(const struct attempt *a)
{
    return a->canceled;
}

void attempt_cancel(struct attempt *a)
{
    a->canceled = true;
    client_cancel_fire(&a->cancel);
}

bool attempt_is(const struct attempt *a, const struct running_record *r)
{
    return a->epoch == r->epoch && a->kind == r->kind && bytes_eq(attempt_job(a), r->job) &&
           hand_over_had(a->over, r->task, r->attempt, a->canceled);
}

void attempt_progress(struct attempt *a, struct arena *arena, struct running_record *ret)
{
    pthread_mutex_lock(&a->lock);
    *ret = (struct running_record){
        .job = attempt_job(a),
        .epoch = a->epoch,
        .kind = a->kind,
        .task = a->task,
        .attempt = a->number,
        .bytes_in = a->bytes_in,
        .bytes_total = a->bytes_total,
        .status = bytes_str(arena_strdup(arena, a->status)),
    };
    pthread_mutex_unlock(&a->lock);
}

/* --- preparing -------------------------------------------------------------------------------- */

/* Only a coordinator of 0.7.0 gives out such a task. The attempt counts as lost, so that a node of that
 * version may get it. It waits first, or the task would be lost too often before the coordinator is upgraded. */
static int wait_for_conversion(struct attempt *a)
{
    const char *why = "the job reads tables in an old way (upgrade the other nodes)";
    service_log(a->s, LOG_WARN, "task waits job=%s reason=\"%s\"", a->job, why);
    struct pollfd p = {a->cancel.fd, POLLIN, 0};
    poll(&p, 1, (int)(CONVERSION_TICKS * a->s->o.tick_ms));
    return errmsg_set(&a->msg, -ERR_BUSY, "%s", why);
}

static int attempt_load(struct attempt *a)
{
    uint64_t version;
    if (!job_name_ok(a->job, strlen(a->job))) /* it becomes part of paths */
        return attempt_failed(a, -ERR_INVALID, "not a valid job name");
    int rc = door_enter(a->s, &a->door, &a->msg);
    if (rc == 0)
        rc = state_init(&a->state, a->door->client, &a->cancel);
    if (rc == 0)
        rc = state_job(&a->state, &a->arena, attempt_job(a), &a->rec, &version);
    if (rc == 0 && (a->rec.epoch != a->epoch || a->rec.state != JOB_RUNNING))
        rc = -ERR_CANCELED;
    if (rc < 0)
        return rc;
    if (!service_starts_tasks(a->s))
        return errmsg_set(&a->msg, -ERR_BUSY, "jobs are turned off");
    if (job_has_legacy_tables(&a->rec))
        return wait_for_conversion(a);
    rc = job_parse_stage(&a->rec, stage_of(a->epoch), &a->spec, &a->msg);
    if (rc == 0)
        rc = service_identity(a->s, &a->rec, &a->who, &a->msg);
    if (rc < 0)
        return attempt_failed(a, rc, "%s", a->msg.text);
    return 0;
}

/* Programs such as Python's multiprocessing create sockets in TMPDIR, and the path of a socket has at
 * most 107 bytes. So a long name is replaced by a digest. */
static char *short_job_name(const char *name)
{
    const size_t length = 16;
    if (strlen(name) < length)
        return g_strdup(name);
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, name, -1);
    return g_strndup(digest, length);
}

static int attempt_make_scratch(struct attempt *a)
{
    g_autofree char *job = short_job_name(a->job), *parent = attempt_scratch_parent(a);
    a->scratch = g_strdup_printf("%s/%s.%llu.%s.%u%s", parent, job,
                                 (unsigned long long)a->epoch, a->name, a->number,
                                 a->sampling ? ".sample" : "");
    int no = -attempt_create_scratch(a);
    int rc = no ? 0 : attempt_side_inputs(a);
    if (rc == 0 && !no)
        rc = attempt_extra_dir(a);
    if (rc == 0 && !no)
        rc = attempt_load_journal(a);
    if (rc == 0 && !no)
        rc = attempt_confine(a);
    if (rc == 0 && !no && a->who.change &&
        chown(a->scratch, a->who.reads.uid, a->who.reads.gid) < 0)
        no = errno;
    if (no)
        rc = attempt_failed(a, -ERR_IO, "scratch directory %s: %s", a->scratch, strerror(no));
    return rc;
}

/* Map output that is there already is from this very attempt. It was ended while it told of its win,
 * and that may still be recorded. So the output stays, and the attempt counts as lost. */
static int attempt_open_file(struct attempt *a)
{
    if (a->kind == TASK_MAP && !a->rec.reduces && !a->sampling)
        return 0;
    if (a->kind == TASK_MAP && !a->sampling) {
        char *dir = spill_dir_path(a->s, attempt_job(a), a->epoch);
        (void)mkdir(dir, 0700);
        g_free(dir);
        char *path = spill_path(a->s, attempt_job(a), a->epoch, a->task, a->number);
        a->file_fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (a->file_fd < 0 && errno == EEXIST) {
            g_free(path);
            return -ERR_EXISTS;
        }
        a->spill = path;
    } else {
        char *path = g_strdup_printf("%s.sections", a->scratch);
        a->file_fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        unlink(path);
        g_free(path);
    }
    if (a->file_fd >= 0)
        return 0;
    return attempt_failed(a, err_from_errno(errno), "file for map output: %s", strerror(errno));
}

int attempt_prepare(struct attempt *a)
{
    int rc = attempt_make_scratch(a);
    return rc < 0 ? rc : attempt_open_file(a);
}

void attempt_leave(struct attempt *a)
{
    if (a->scratch)
        remove_tree(a->scratch);
    g_clear_pointer(&a->scratch, g_free);
    attempt_forget_confinement(a);
    close_fd(&a->file_fd);
    attempt_close_map_files(a);
}

/* --- running ---------------------------------------------------------------------------------- */

int attempt_splits(struct attempt *a, uint32_t map, struct split_record **ret, uint32_t *ret_n)
{
    struct bytes v;
    uint64_t version;
    struct bytes key = key_splits(&a->arena, a->state.shards, attempt_job(a), a->epoch, map);
    int rc = state_get(&a->state, &a->arena, key, &v, &version);
    if (rc == 0 && !version)
        rc = -ERR_NOT_FOUND;
    return rc < 0 ? rc : dec_splits(v, &a->arena, ret, ret_n);
}

/* The map task with whose first header the others compare theirs. In an update, task 0 may be new or
 * have no input, so a finished task is preferred: all retained output agrees with it. */
static int find_reference_map(struct attempt *a, uint32_t *ret)
{
    uint32_t found = a->spec->incremental ? a->task : 0;
    for (uint32_t limit = 16; a->spec->incremental; limit *= 16) {
        struct state_task *maps;
        size_t n;
        int rc = state_some_tasks(&a->state, &a->arena, attempt_job(a), a->epoch, TASK_MAP, 0,
                                  limit, &maps, &n);
        if (rc < 0)
            return rc;
        for (uint32_t i = 0; i < n; i++) {
            if (!maps[i].rec.input_bytes)
                continue;
            if (maps[i].rec.winner) {
                *ret = i;
                return 0;
            }
            found = MIN(found, i);
        }
        if (limit >= a->rec.maps)
            break;
    }
    *ret = found;
    return 0;
}

static int attempt_run_map(struct attempt *a)
{
    struct split_record *splits;
    uint32_t n;
    int rc = attempt_splits(a, a->task, &splits, &n);
    if (rc < 0)
        return rc;
    for (uint32_t i = 0; i < n; i++)
        a->bytes_total += splits[i].end - splits[i].start;
    uint32_t reference = a->task;
    if (feed_compares_headers(a->spec) && (rc = find_reference_map(a, &reference)) < 0)
        return rc;
    if (reference != a->task) {
        struct split_record *first;
        uint32_t n_first;
        rc = attempt_splits(a, reference, &first, &n_first);
        if (rc < 0)
            return rc;
        if (n_first)
            splits = feed_prepend_header(&a->arena, first, splits, n++);
    }
    return attempt_process(a, splits, n, NULL);
}

static int attempt_run_reduce(struct attempt *a)
{
    struct state_task *maps, *reduces;
    int rc = state_tasks(&a->state, &a->arena, attempt_job(a), &a->rec, &maps, &reduces);
    if (rc == 0 && spec_passes_header(a->spec))
        rc = attempt_load_header(a, TASK_MAP, &a->map_header);
    if (rc < 0)
        return rc;
    GArray *runs = g_array_new(FALSE, FALSE, sizeof(struct fetched_run));
    rc = attempt_ranks(a) ? attempt_fetch_candidates(a, reduces, runs)
                          : attempt_fetch(a, maps, a->rec.maps, runs);
    if (rc == 0)
        rc = attempt_process(a, NULL, 0, runs);
    g_array_unref(runs);
    if (rc == 0)
        a->end.digest = job_consumed(maps, a->rec.maps);
    /* Outdated candidates make an outdated ranking, which the coordinator runs again. */
    for (uint32_t i = 0; rc == 0 && attempt_ranks(a) && i < a->task; i++)
        if (reduces[i].rec.digest != a->end.digest)
            a->end.digest = 0;
    return rc;
}

static int attempt_run(struct attempt *a)
{
    int rc = attempt_load(a);
    if (rc == 0 && spec_needs_headings(a->spec))
        rc = attempt_headings(a);
    if (rc == 0 && a->kind == TASK_MAP && a->spec->range && a->rec.reduces > 1)
        rc = attempt_range_bounds(a);
    if (rc == 0)
        rc = attempt_prepare(a);
    if (rc == 0)
        rc = a->kind == TASK_MAP ? attempt_run_map(a) : attempt_run_reduce(a);
    if (rc == 0)
        rc = attempt_extra(a);
    return attempt_store_journal(a, rc);
}

/* --- reporting -------------------------------------------------------------------------------- */

/* Tries once to record the outcome by the compare-and-set. *ret_void: the outcome no longer
 * matters. */
static int attempt_report_once(struct attempt *a, bool *ret_void)
{
    struct job_record j;
    struct state_task t, next, *both[] = {&t, &next};
    uint64_t version;
    int rc = a->door ? 0 : door_enter(a->s, &a->door, NULL);
    if (rc == 0 && !a->state.shards)
        rc = state_init(&a->state, a->door->client, &a->cancel);
    if (rc == 0)
        rc = hand_over_remind(a);
    if (rc < 0)
        return rc;
    rc = state_job(&a->state, &a->arena, attempt_job(a), &j, &version);
    if (rc == 0 && a->rec.submitted_ns && j.submitted_ns != a->rec.submitted_ns)
        rc = -ERR_NOT_FOUND; /* another job has its name by now */
    if (rc == 0)
        rc = state_task(&a->state, &a->arena, attempt_job(a), a->epoch, a->kind, a->task, &t);
    /* An earlier try has recorded the win, but its answer was lost. The output may be on its way to
     * `out` by now. */
    if (rc == 0 && a->end.state == ATTEMPT_WON && t.rec.winner == a->number)
        return 0;
    if (rc == -ERR_NOT_FOUND || (rc == 0 && (j.epoch != a->epoch || j.state != JOB_RUNNING))) {
        *ret_void = true;
        return 0;
    }
    if (rc < 0)
        return rc;
    if (task_end(&t.rec, a->number, &a->end) < 0) {
        *ret_void = true;
        return 0;
    }
    bool more = hand_over_offer(a, &next);
    rc = state_put_tasks(&a->state, attempt_job(a), &j, JOB_HEAD_RUN, both, more ? 2 : 1);
    if (more)
        hand_over_settle(a, rc == 0);
    return rc < 0 || more ? rc : state_ring(&a->state); /* there is a free slot */
}

enum reported { REPORT_RECORDED, REPORT_VOID, REPORT_UNKNOWN };

/* Tries until the outcome is recorded or void, or the attempt is stopped. The output is durable by
 * now, so a lost session does no harm: the report is made under the next one. */
static enum reported attempt_report(struct attempt *a)
{
    while (!attempt_stopped(a)) {
        bool is_void = false;
        int rc = attempt_report_once(a, &is_void);
        if (rc == 0)
            return is_void ? REPORT_VOID : REPORT_RECORDED;
        if (rc == -ERR_FAILED)
            continue; /* changed under us: look again */
        if (a->door)
            door_failed(a->door, rc);
        if (a->door && a->door->lost) {
            door_leave(TAKE(a->door));
            a->state = (struct state){0};
        }
        struct pollfd p = {a->cancel.fd, POLLIN, 0};
        poll(&p, 1, REPORT_PAUSE_MS);
    }
    return REPORT_UNKNOWN;
}

/* Waits only a moment for the cluster, for the node may be about to stop. What is not removed here
 * is removed at the end of the job. */
static void attempt_remove_output(struct attempt *a)
{
    struct client_cancel never; /* patience counts only where there is a cancel */
    if (client_cancel_init(&never) < 0)
        return;
    volume_thread_cancel(&never);
    unsigned before = volume_thread_patience(REMOVE_MS);
    if (a->out_name)
        (void)!volume_unlink(a->door->volume, a->rec.work_dir, a->out_name, &a->who.owner);
    attempt_remove_extra(a);
    (void)volume_thread_patience(before);
    volume_thread_cancel(NULL);
    client_cancel_finish(&never);
}

static void attempt_clean_up(struct attempt *a, bool keep)
{
    if (a->end.state == ATTEMPT_WON && a->kind == TASK_MAP)
        attempt_keep_scratch(a);
    attempt_leave(a);
    if (a->spill && (!keep || a->end.state != ATTEMPT_WON))
        unlink(a->spill);
    if (!keep && (a->out_name || a->n_extra) && a->door)
        attempt_remove_output(a);
    door_leave(TAKE(a->door));
}

/* What belongs to one task and not to the slot. */
static void attempt_forget_task(struct attempt *a)
{
    spec_destroy(TAKE(a->spec));
    attempt_forget_journal(a);
    g_array_set_size(a->counters, 0);
    g_ptr_array_set_size(a->missing, 0);
    g_ptr_array_set_size(a->hidden, 0);
    g_byte_array_set_size(a->skipped, 0);
    g_clear_pointer(&a->scratch, g_free);
    g_clear_pointer(&a->spill, g_free);
    g_clear_pointer(&a->out_name, g_free);
    a->bytes_in = a->bytes_total = a->records_in = a->records_out = 0;
    a->has_side = a->has_extra_dir = false;
    a->n_extra = a->n_extra_rows = 0;
    a->bounds = (struct bounds){0};
    a->headings = a->map_header = BYTES_NONE;
    a->msg.text[0] = '\0';
    arena_reset(&a->arena);
}

/* A reason can quote the input, and more people than root may read a node's log. */
static const char *reason_for_log(const struct attempt *a)
{
    struct volume_attr dir;
    const bool open = volume_getattr(a->door->volume, a->rec.dir, &dir) == 0 && dir.mode & S_IROTH;
    return open ? a->msg.text : "(private)";
}

static void attempt_do_task(struct attempt *a)
{
    enum reported reported = REPORT_UNKNOWN;
    task_name(a->name, a->epoch, a->kind, a->task);
    attempt_touch(a);
    a->end = (struct attempt_end){.state = ATTEMPT_RUNNING, .exit_code = -1};
    int rc = attempt_run(a);
    bool fenced = rc < 0 && a->door && a->door->lost;
    if (fenced || (rc < 0 && a->end.state == ATTEMPT_RUNNING)) {
        /* The cluster failed, not the command or this node's disk, so this does not count as a
         * failure. */
        a->end.state = ATTEMPT_LOST;
        if (!a->msg.text[0])
            errmsg_set(&a->msg, rc, "%s", err_text(rc));
    }
    if (rc == 0)
        a->end.state = ATTEMPT_WON;
    else if (!a->end.text.n)
        a->end.text = bytes_str(a->msg.text);
    a->end.now_ns = clock_wall_ns();
    a->end.n_counters = a->counters->len;
    a->end.counters = (struct counter *)(void *)a->counters->data;
    if (!attempt_stopped(a))
        reported = attempt_report(a);
    if (a->end.state == ATTEMPT_FAILED && !attempt_stopped(a))
        service_log(a->s, LOG_INFO, "attempt failed job=%s task=%s attempt=%u reason=\"%s\"",
                    a->job, a->name, a->number, reason_for_log(a));
    /* A win that may have been recorded must keep its files; the end of the job removes them. */
    attempt_clean_up(a, a->journal.saved || (rc == 0 && reported != REPORT_VOID));
    attempt_forget_task(a);
}

static void *attempt_main(void *arg)
{
    struct attempt *a = arg;
    volume_thread_cancel(&a->cancel);
    a->s->n_running++;
    do {
        a->s->n_started++;
        attempt_do_task(a);
    } while (hand_over_take(a));
    attempt_drop_spare_dir(a);
    a->s->n_running--;
    volume_thread_cancel(NULL);
    a->ended = true;
    return NULL;
}

/* --- life ------------------------------------------------------------------------------------- */

int attempt_start(struct mr_service *s, struct fork_server *fork_server,
                  const struct running_record *what, struct attempt **ret)
{
    struct attempt *a = g_new0(struct attempt, 1);
    a->s = s;
    a->fork_server = fork_server;
    a->job = what->job.n ? g_strndup((const char *)what->job.p, what->job.n) : g_strdup("");
    a->epoch = what->epoch;
    a->kind = what->kind;
    a->task = what->task;
    a->number = what->attempt;
    a->file_fd = -1;
    a->cancel.fd = -1;
    a->missing = g_ptr_array_new_with_free_func(g_free);
    a->hidden = g_ptr_array_new_with_free_func(g_free);
    a->skipped = g_byte_array_new();
    a->counters = g_array_new(FALSE, FALSE, sizeof(struct counter));
    pthread_mutex_init(&a->lock, NULL);
    a->over = hand_over_create(a->task, a->number);
    int rc = client_cancel_init(&a->cancel);
    if (rc == 0 && pthread_create(&a->thread, NULL, attempt_main, a) != 0)
        rc = -ERR_NO_MEMORY;
    a->have_thread = rc == 0;
    if (rc < 0)
        attempt_destroy(a);
    else
        *ret = a;
    return rc;
}

void attempt_destroy(struct attempt *a)
{
    if (!a)
        return;
    if (a->have_thread)
        pthread_join(a->thread, NULL);
    client_cancel_finish(&a->cancel);
    arena_finish(&a->arena);
    input_shm_destroy(a->shm);
    g_array_unref(a->counters);
    g_ptr_array_unref(a->missing);
    g_ptr_array_unref(a->hidden);
    g_byte_array_unref(a->skipped);
    hand_over_destroy(a->over);
    g_free(a->job);
    pthread_mutex_destroy(&a->lock);
    g_free(a);
}
