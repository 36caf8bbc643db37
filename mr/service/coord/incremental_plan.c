/* SPDX-License-Identifier: Apache-2.0 */
/* Compares a listing of the inputs with the task records, and starts an update if they differ. */
#include "mr/service/coord/coord_plan.h"
#include "mr/service/coord/incremental.h"

#include <string.h>
#include "cluster/base/clock.h"
#include "mr/resume.h"
#include "mr/service/coord/inherit.h"
#include "mr/service/coord/job_snapshot.h"
#include "mr/service/coord/record_end.h"
#include "mr/service/coord/replan.h"
#include "mr/task/taskio.h"

#define LIST_PAUSE_FACTOR UINT64_C(10) /* listings take at most a tenth of the time */
#define PAUSE_MAX_NS      UINT64_C(600000000000)
#define TASKS_MAX         (2 * PLAN_MAPS_MAX) /* with those that map nothing; the limit of a job's record */

/* --- when ------------------------------------------------------------------------------------- */

void incremental_wait(struct coord *c, uint64_t until_ns)
{
    c->rest.jobs++;
    c->rest.until_ns = MIN(c->rest.until_ns, until_ns);
}

/* A time more than max_ns ahead comes from a wrong clock, perhaps that of another machine, and
 * counts as past. */
static bool is_in_future(uint64_t now, uint64_t at, uint64_t max_ns)
{
    return now < at && at - now <= max_ns;
}

bool incremental_is_due(struct coord *c, const struct coord_job *j, struct incremental *k)
{
    const struct running_record r = {.job = j->name, .epoch = j->rec.epoch};
    if (!k->dropped)
        g_array_append_val(c->jobs, r);
    uint64_t now = clock_wall_ns();
    if (!k->began_ns && !j->rec.resumed &&
        is_in_future(now, k->next_ns, MAX(j->spec->every_ms * 1000000, PAUSE_MAX_NS))) {
        incremental_wait(c, k->next_ns);
        return false;
    }
    if (!k->began_ns || k->began_ns > now)
        k->began_ns = now;
    return true;
}

int incremental_still_listing(struct coord *c, struct coord_job *j, const struct incremental *k)
{
    struct incremental was;
    int rc = incremental_load(c, j, &was);
    incremental_wait(c, clock_wall_ns() + c->s->o.tick_ms * UINT64_C(1000000));
    return rc < 0 || was.began_ns == k->began_ns ? rc : incremental_store(c, j, k, false);
}

/* Slow listings are made less often. */
static void end_list(struct incremental *k, const struct spec *s, uint64_t now)
{
    uint64_t took = now - MIN(now, k->began_ns);
    k->next_ns =
        k->began_ns + MAX(s->every_ms * 1000000, MIN(took * LIST_PAUSE_FACTOR, PAUSE_MAX_NS));
    k->began_ns = 0;
}

/* --- matching tasks to inputs ----------------------------------------------------------------- */

void incremental_first_plan(const struct coord_job *j, const struct volume_caller *who,
                            const struct search_result *found, struct plan *p)
{
    const GArray *files = found->files;
    struct record_end_source source = {found->volume, who, j->spec};
    const struct replan r = {.spec = j->spec,
                             .files = (const struct glob_file *)(void *)files->data,
                             .n_files = files->len,
                             .record_end = record_end_find,
                             .ctx = &source};
    struct plan fresh = *p;
    replan(&r, &fresh, p);
    plan_finish(&fresh);
}

/* --- the records ------------------------------------------------------------------------------ */

struct update {
    struct coord *c;
    struct coord_job *j;
    const struct search_result *found;
    const struct volume_caller *who; /* reads the input */
    struct carry_over *carry;        /* or NULL */
    struct plan p;
    struct bytes *inputs; /* of the plan's tasks, as they are stored */
    struct state_task *maps, *reduces;
    size_t n_maps, n_reduces;  /* that are stored */
    struct bytes *old;         /* the input of each map; BYTES_NONE: it is not done */
    struct state_pair *splits; /* the same, whether it is done or not */
    struct bytes nothing;      /* the input of a task whose files are gone */
    uint32_t tasks;            /* the number of maps after the update */
    uint32_t partitions;       /* and of reduces */
    uint32_t *from;            /* each map's input in the plan, counted from 1; 0: none */
    bool takes_over;           /* Tasks that run again take over finished items (inherit.h). */
    bool old_first;            /* All tasks run again, and the old ones come first. */
    bool retries;              /* Skipped items run again. */
};

static struct bytes encode_splits(struct coord *c, const struct split_record *s, uint32_t n)
{
    struct enc e CLEANUP(enc_finish) = {0};
    enc_splits(&e, s, n);
    return arena_copy(&c->arena, enc_view(&e));
}

static const struct split_record *splits_of(const struct plan *p, uint32_t i, uint32_t *ret_n)
{
    const struct plan_task *t = &g_array_index(p->tasks, struct plan_task, i);
    *ret_n = t->n;
    return &g_array_index(p->splits, struct split_record, t->first);
}

static struct bytes encode_task(struct coord *c, const struct plan *p, uint32_t i)
{
    uint32_t n;
    const struct split_record *s = splits_of(p, i, &n);
    return encode_splits(c, s, n);
}

struct bytes incremental_digest(struct coord *c, const struct coord_job *j,
                                const struct plan *fresh, const struct search_result *found)
{
    struct bytes side = encode_splits(c, found->side, j->spec->files->len);
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    g_checksum_update(sum, side.p, (gssize)side.n);
    for (guint i = 0; i < fresh->tasks->len; i++) {
        struct bytes input = encode_task(c, fresh, i);
        g_checksum_update(sum, input.p, (gssize)input.n);
    }
    return bytes_str(arena_strdup(&c->arena, g_checksum_get_string(sum)));
}

/* Loads all task records, including those that an earlier coordinator wrote without getting to
 * update the job's record. */
static int load_tasks(struct update *u)
{
    struct coord *c = u->c;
    struct bytes name = u->j->name;
    uint64_t epoch = u->j->rec.epoch;
    struct state_pair *splits = NULL;
    size_t n = 0;
    int rc = state_some_tasks(&c->state, &c->arena, name, epoch, TASK_MAP, 0, UINT32_MAX, &u->maps,
                              &u->n_maps);
    if (rc == 0)
        rc = state_some_tasks(&c->state, &c->arena, name, epoch, TASK_REDUCE, 0, UINT32_MAX,
                              &u->reduces, &u->n_reduces);
    if (rc == 0)
        rc = state_scan(
            &c->state, &c->arena, key_splits(&c->arena, c->state.shards, name, epoch, 0),
            key_splits(&c->arena, c->state.shards, name, epoch, UINT32_MAX), &splits, &n);
    if (rc < 0 || n != u->n_maps)
        return rc < 0 ? rc : -ERR_CORRUPT;
    u->old = arena_array(&c->arena, n, sizeof *u->old);
    u->splits = splits;
    for (size_t i = 0; i < n; i++)
        if (u->maps[i].rec.winner && !(u->retries && coord_skipped_by(&u->maps[i].rec)))
            u->old[i] = splits[i].value;
    return 0;
}

/* The files of the first tasks will decide the order of the columns (worker/headings.c). After convert_tables no
 * task is finished and there may be no headings, but the files of the last result must still come before new ones.
 * The plan sees to that, so that it also holds with workers of 0.7.0. */
static int check_old_first(struct update *u)
{
    struct coord *c = u->c;
    const struct coord_job *j = u->j;
    if (!incremental_has_result(j) || !spec_follows_first_file(j->spec))
        return 0;
    for (size_t t = 0; t < u->n_maps; t++)
        if (u->maps[t].rec.winner)
            return 0;
    const struct bytes key = key_headings(&c->arena, c->state.shards, j->name, j->rec.epoch, false);
    struct bytes headings;
    uint64_t version;
    const int rc = state_get(&c->state, &c->arena, key, &headings, &version);
    u->old_first = rc == 0 && !version;
    return rc;
}

/* Attempt numbers continue across a restart, so that a late attempt is rejected and file names
 * stay unique. */
static struct task_record restarted(const struct task_record *t)
{
    return (struct task_record){.kind = t->kind, .index = t->index, .started = t->started};
}

/* Collects records into transactions. */
struct batch {
    struct txn txn;
    unsigned records;
    size_t bytes;
};

static int flush(struct update *u, struct batch *b)
{
    struct coord *c = u->c;
    if (!b->records)
        return 0;
    txn_version(&b->txn, key_job(&c->arena, c->state.shards, u->j->name), u->j->version);
    int rc = txn_run(c->state.client, &b->txn, c->state.patience_ms, c->state.cancel);
    txn_reset(&b->txn);
    b->records = 0;
    b->bytes = 0;
    return rc;
}

static int added(struct update *u, struct batch *b, size_t bytes)
{
    b->bytes += bytes;
    return ++b->records < RECORDS_PER_TXN && b->bytes < BYTES_PER_TXN ? 0 : flush(u, b);
}

/* Such a task must run again. The pinned bytes alone may not show that: they can end with a newline within quotes. */
static bool has_left_out_a_record(const struct task_record *t)
{
    return counters_get(t->counters, t->n_counters, TASK_UNFINISHED_COUNTER, 0) > 0;
}

/* Makes u->p of the fresh plan and the finished tasks. */
static int plan_update(struct update *u, const struct volume_caller *who, const GArray *files,
                       const struct plan *fresh)
{
    struct replan_task *old = arena_array(&u->c->arena, u->n_maps, sizeof *old);
    struct record_end_source source = {u->found->volume, who, u->j->spec};
    struct replan r = {.spec = u->j->spec,
                       .files = (const struct glob_file *)(void *)files->data,
                       .n_files = files->len,
                       .old = old,
                       .n_old = (uint32_t)u->n_maps,
                       .complete = true,
                       .takes_over = u->takes_over,
                       .record_end = record_end_find,
                       .ctx = &source};
    for (size_t t = 0; t < u->n_maps; t++) {
        struct split_record *splits = NULL;
        const struct bytes input = u->takes_over || u->old_first ? u->splits[t].value : u->old[t];
        int rc = input.n ? dec_splits(input, &u->c->arena, &splits, &old[t].n) : 0;
        if (rc < 0)
            return rc;
        if (splits && old[t].n && u->maps[t].rec.items > old[t].n) /* Only their sum is stored. */
            splits->items = u->maps[t].rec.items - (old[t].n - 1);
        old[t].splits = splits;
        if (u->j->spec->table.syntax == TABLE_CSV && has_left_out_a_record(&u->maps[t].rec))
            old[t].n = 0;
        r.complete &= u->old[t].n > 0;
    }
    replan(&r, fresh, &u->p);
    for (guint i = 0; u->old_first && i < u->p.tasks->len; i++)
        g_array_index(u->p.tasks, struct plan_task, i).retained = 0;
    return 0;
}

/* The parts of a resumed job are in the order of the input, like those of a new one. If its tasks cannot keep their
 * places for that, it takes the fresh plan. Returns the numbers of the tasks. */
static uint32_t *restore_order(struct update *u, const struct plan *fresh, uint32_t *numbers)
{
    const GArray *files = u->found->files;
    if (replan_is_in_order(&u->p, numbers, (const struct glob_file *)(void *)files->data,
                           files->len))
        return numbers;
    plan_finish(&u->p);
    u->p = *fresh;
    u->p.splits = g_array_copy(fresh->splits);
    u->p.tasks = g_array_copy(fresh->tasks);
    u->inputs = arena_array(&u->c->arena, u->p.tasks->len, sizeof *u->inputs);
    numbers = arena_array(&u->c->arena, u->p.tasks->len, sizeof *numbers);
    for (uint32_t i = 0; i < u->p.tasks->len; i++) {
        u->inputs[i] = encode_task(u->c, &u->p, i);
        numbers[i] = i;
    }
    return numbers;
}

/* Finds the task for each input of the plan. A task that was not retained may have mapped the very same
 * input: one behind a task of the same file that has failed. */
static int match(struct update *u, const struct plan *fresh)
{
    struct arena *a = &u->c->arena;
    uint32_t n = u->p.tasks->len, *to = arena_array(a, n, sizeof *to);
    g_autoptr(GHashTable) done = g_hash_table_new(bytes_key_hash, bytes_key_equal);
    u->inputs = arena_array(a, n, sizeof *u->inputs);
    for (uint32_t t = 0; t < u->n_maps; t++)
        g_hash_table_insert(done, &u->old[t], GUINT_TO_POINTER(t + 1));
    for (uint32_t i = 0; i < n; i++) {
        uint32_t retained = g_array_index(u->p.tasks, struct plan_task, i).retained;
        u->inputs[i] = encode_task(u->c, &u->p, i);
        if (retained)
            g_hash_table_remove(done, &u->old[retained - 1]);
        else
            retained = GPOINTER_TO_UINT(g_hash_table_lookup(done, &u->inputs[i]));
        to[i] = retained ? retained - 1 : REPLAN_NONE;
    }
    replan_number(&u->p, (uint32_t)u->n_maps, to);
    if (!u->j->spec->incremental)
        to = restore_order(u, fresh, to);
    n = u->p.tasks->len;
    u->tasks = (uint32_t)u->n_maps;
    for (uint32_t i = 0; i < n; i++)
        u->tasks = MAX(u->tasks, to[i] + 1);
    u->from = arena_array(a, u->tasks, sizeof *u->from);
    for (uint32_t i = 0; i < n; i++)
        u->from[to[i]] = i + 1;
    return u->tasks > TASKS_MAX ? -ERR_TOO_BIG : 0;
}

/* A task that takes over items keeps its output only if its input is exactly the same. */
static bool is_retained(const struct update *u, uint32_t t)
{
    return u->from[t] && !u->takes_over &&
           g_array_index(u->p.tasks, struct plan_task, u->from[t] - 1).retained == t + 1;
}

/* Such a task keeps its output, but may have to run again if that is lost. */
static bool is_renamed(const struct update *u, uint32_t t)
{
    return is_retained(u, t) && !bytes_eq(u->old[t], u->inputs[u->from[t] - 1]);
}

/* True if task t has not mapped the input that the plan gives it. */
static bool has_changed(const struct update *u, uint32_t t)
{
    struct bytes want = u->from[t] ? u->inputs[u->from[t] - 1] : u->nothing;
    return t >= u->n_maps || !(is_retained(u, t) || bytes_eq(u->old[t], want));
}

static int change_map(struct update *u, struct batch *b, uint32_t t)
{
    uint32_t n = 0;
    const struct split_record *s = u->from[t] ? splits_of(&u->p, u->from[t] - 1, &n) : NULL;
    struct task_record r = {.kind = TASK_MAP, .index = t};
    if (t < u->n_maps)
        r = is_retained(u, t) ? u->maps[t].rec : restarted(&u->maps[t].rec);
    return added(u, b, plan_put_map(&b->txn, u->c, u->j, &r, s, n, u->found->snapshot.number));
}

static int change_reduce(struct update *u, struct batch *b, uint32_t t)
{
    struct task_record r = {.kind = TASK_REDUCE, .index = t};
    if (t < u->n_reduces)
        r = restarted(&u->reduces[t].rec);
    return added(u, b, plan_put_task(&b->txn, u->c, u->j, &r));
}

static int carry_items(struct update *u)
{
    int rc = 0;
    for (uint32_t t = 0; t < u->n_maps && rc == 0; t++)
        if (has_changed(u, t))
            rc = carry_over_add(u->carry, &u->maps[t].rec, u->splits[t].value);
    return rc < 0 ? rc : carry_over_store(u->carry);
}

static int pass_on_items(struct update *u)
{
    g_autoptr(GArray) targets = g_array_new(FALSE, FALSE, sizeof(struct target_task));
    struct task_record *created = arena_array(&u->c->arena, u->tasks - u->n_maps, sizeof *created);
    for (uint32_t t = 0; t < u->tasks; t++) {
        struct task_record *old = t < u->n_maps ? &u->maps[t].rec : created++;
        struct target_task target = {old};
        old->index = t;
        if (u->from[t])
            target.splits = splits_of(&u->p, u->from[t] - 1, &target.n_splits);
        if (has_changed(u, t))
            g_array_append_val(targets, target);
    }
    const struct inheritance x = {u->c,   u->j,       u->found->volume,
                                  u->who, u->retries, u->carry ? u->carry->items : NULL};
    return inherit_items(&x, (const struct target_task *)(void *)targets->data, targets->len);
}

/* Finished reduce tasks are left alone. They run again later if their input turns out to have
 * changed. */
static int change_records(struct update *u)
{
    struct batch b = {0};
    int rc = plan_begin_records(u->c, u->j);
    if (rc == 0 && u->carry)
        rc = carry_items(u);
    if (rc == 0 && u->takes_over)
        rc = pass_on_items(u);
    for (uint32_t t = 0; t < u->tasks && rc == 0; t++)
        if (has_changed(u, t) || is_renamed(u, t))
            rc = change_map(u, &b, t);
    for (uint32_t t = 0; t < u->partitions && rc == 0; t++)
        if (u->partitions != u->j->rec.reduces || !u->reduces[t].rec.winner)
            rc = change_reduce(u, &b, t);
    if (rc == 0)
        rc = flush(u, &b);
    txn_finish(&b.txn);
    return rc;
}

/* --- an update -------------------------------------------------------------------------------- */

/* Side inputs must not change: the nodes have cached them, and the retained output depends on
 * them. */
static int check_side(struct update *u, struct bytes side, struct errmsg *msg)
{
    struct coord *c = u->c;
    struct bytes v;
    uint64_t version;
    int rc =
        state_get(&c->state, &c->arena,
                  key_side(&c->arena, c->state.shards, u->j->name, u->j->rec.epoch), &v, &version);
    if (rc < 0 || !version || bytes_eq(v, side))
        return rc;
    return errmsg_set(msg, -ERR_CONFIG,
                      "files: one of them has changed (kill the job and submit it again, to "
                      "recompute the whole result)");
}

/* If an unpublished update has already replaced a task's output, the current one is not part of
 * the published result. */
static bool is_replaced(const struct incremental *k, uint32_t task)
{
    for (uint32_t i = 0; i < k->n_replaced; i++)
        if (k->replaced[i].task == task)
            return true;
    return false;
}

static void record_replaced(struct update *u, struct incremental *k)
{
    for (uint32_t t = 0; t < u->n_maps; t++)
        k->stale += has_changed(u, t) ? incremental_weight(u->j, &u->maps[t].rec) : 0;
    k->stale = k->dropped ? 0 : k->stale; /* dropped output takes no space */
    k->dropped = false;
    for (uint32_t t = 0; t < k->maps; t++) {
        if (!has_changed(u, t) || is_replaced(k, t))
            continue;
        if (k->n_replaced == REPLACED_MAX) {
            k->maps = k->n_replaced = 0;
            return;
        }
        k->replaced[k->n_replaced++] = map_output_id_of(&u->maps[t].rec);
    }
}

static int begin_update(struct update *u, struct incremental *k, uint64_t began)
{
    struct coord_job *j = u->j;
    record_replaced(u, k);
    job_snapshot_adopt(u->c, j, &u->found->snapshot);
    k->started[0] = incremental_attempts(u->maps, (uint32_t)u->n_maps);
    k->started[1] = incremental_attempts(u->reduces, (uint32_t)u->n_reduces);
    j->rec.state = JOB_RUNNING;
    j->rec.maps = u->tasks;
    j->rec.reduces = u->partitions;
    j->rec.input_bytes = u->p.bytes;
    j->rec.started_ns = began;
    return incremental_store(u->c, j, k, true);
}

/* A job that began with little input gets more partitions when it has much. All tasks then run again,
 * which is too costly for items. Records that an earlier coordinator wrote for that count, too. */
static uint32_t count_reduces(const struct update *u, uint64_t bytes)
{
    const struct coord_job *j = u->j;
    bool began_small = !plan_update_reduces(j->spec, j->rec.input_bytes);
    return MAX((uint32_t)u->n_reduces,
               began_small && !j->spec->each ? plan_update_reduces(j->spec, bytes) : 0);
}

/* Loads the records, and decides what each task is to map. */
static int prepare(struct update *u, struct incremental *k, const struct volume_caller *who,
                   const struct plan *fresh, const GArray *files)
{
    const struct coord_job *j = u->j;
    u->who = who;
    u->takes_over = spec_is_resumable(j->spec);
    u->retries = j->spec->each && (j->rec.resumed || j->rec.error.n);
    int rc = load_tasks(u);
    if (rc == 0)
        rc = check_old_first(u);
    if (rc < 0)
        return rc;
    u->partitions = count_reduces(u, fresh->bytes);
    if (u->partitions != u->j->rec.reduces)
        k->maps = k->n_replaced = 0;
    if (k->dropped || u->partitions != u->j->rec.reduces)
        for (size_t t = 0; t < u->n_maps; t++)
            u->old[t] = BYTES_NONE;
    rc = plan_update(u, who, files, fresh);
    return rc < 0 ? rc : match(u, fresh);
}

/* Begins an update if a task must run. */
static int apply(struct update *u, struct incremental *k, uint64_t began, bool recounted)
{
    bool begin = u->j->rec.error.n || u->j->rec.resumed, renamed = false;
    for (uint32_t t = 0; t < u->tasks; t++) {
        begin |= has_changed(u, t);
        renamed |= is_renamed(u, t);
    }
    for (size_t t = 0; t < u->n_reduces; t++)
        begin |= !u->reduces[t].rec.winner;
    int rc = begin || renamed ? change_records(u) : 0;
    if (rc < 0)
        return rc;
    k->verified_ns = begin ? 0 : began;
    return begin ? begin_update(u, k, began) : incremental_store(u->c, u->j, k, recounted);
}

static bool is_outdated(const struct coord_job *j, const struct incremental *k, struct bytes inputs)
{
    return !bytes_eq(k->inputs, inputs) || j->rec.resumed ||
           (j->rec.error.n && !is_in_future(clock_wall_ns(), k->retry_ns, PAUSE_MAX_NS));
}

bool incremental_needs_update(struct coord *c, const struct coord_job *j,
                              const struct incremental *k, const struct plan *fresh,
                              const struct search_result *found)
{
    return is_outdated(j, k, incremental_digest(c, j, fresh, found));
}

int incremental_update(struct coord *c, struct coord_job *j, struct incremental *k,
                       const struct volume_caller *who, const struct plan *fresh,
                       const struct search_result *found, struct carry_over *carry,
                       struct errmsg *msg)
{
    struct update u = {
        .c = c, .j = j, .found = found, .carry = carry, .nothing = encode_splits(c, NULL, 0)};
    struct bytes side = encode_splits(c, found->side, j->spec->files->len);
    uint64_t now = clock_wall_ns(), began = k->began_ns;
    struct bytes inputs = incremental_digest(c, j, fresh, found);
    bool failed = j->rec.error.n;
    bool recounted = coord_count_listing(c, j, found->skipped);
    end_list(k, j->spec, now);
    /* With `snapshot: yes`, a live listing comes here only if it has needed no update. */
    if (j->spec->snapshot != found->in_snapshot || !is_outdated(j, k, inputs)) {
        k->verified_ns = failed ? 0 : began;
        incremental_wait(c, k->next_ns);
        return incremental_store(c, j, k, recounted);
    }
    k->inputs = inputs;
    int rc = check_side(&u, side, msg);
    if (rc == 0)
        rc = prepare(&u, k, who, fresh, found->files);
    if (rc == -ERR_CORRUPT && j->rec.resumed)
        rc = errmsg_set(msg, -ERR_CONFIG, RESUME_INCOMPLETE);
    if (rc == -ERR_TOO_BIG)
        errmsg_set(msg, rc, "input: too many map tasks (kill the job and submit it again)");
    if (rc == 0)
        rc = apply(&u, k, began, recounted);
    plan_finish(&u.p);
    return rc;
}
