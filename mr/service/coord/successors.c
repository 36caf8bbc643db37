/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/successors.h"

#include "mr/service/coord/carry_over.h"
#include "mr/service/coord/coord_plan.h"
#include "mr/service/coord/inherit.h"
#include "mr/service/task_state.h"

/* --- in memory -------------------------------------------------------------------------------- */

void successors_init(struct successors *s)
{
    *s = (struct successors){g_hash_table_new(item_key_hash, item_key_equal)};
}

void successors_finish(struct successors *s)
{
    if (s->by_key)
        g_hash_table_unref(s->by_key);
}

void successors_set(struct successors *s, struct arena *a, const struct split_record *old,
                    const struct split_record *successor)
{
    struct item_key *key = arena_array(a, 1, sizeof *key);
    *key = item_key_of_file(old);
    g_hash_table_insert(s->by_key, key, (void *)(uintptr_t)successor);
}

bool successors_get(const struct successors *s, const struct split_record *old,
                    const struct split_record **ret)
{
    const struct item_key key = item_key_of_file(old);
    void *successor = NULL;
    const bool found = g_hash_table_lookup_extended(s->by_key, &key, NULL, &successor);
    *ret = successor;
    return found;
}

static void add_path(void *key UNUSED, void *successor, void *paths)
{
    if (successor)
        g_hash_table_add(paths, &((struct split_record *)successor)->path);
}

GHashTable *successors_paths(const struct successors *s)
{
    GHashTable *paths = g_hash_table_new(bytes_key_hash, bytes_key_equal);
    g_hash_table_foreach(s->by_key, add_path, paths);
    return paths;
}

/* --- the rows --------------------------------------------------------------------------------- */

static struct bytes key_of(const struct batch_run *r, uint32_t n)
{
    return key_carried(r->arena, r->state->shards, r->name, r->epoch, SUCCESSORS_TRY, n);
}

static int apply_row(struct arena *a, struct bytes row, struct successors *to)
{
    for (struct dec d = dec_of(row); !dec_done(&d);) {
        void *key = (void *)(uintptr_t)dec_raw(&d, sizeof(struct item_key)).p;
        const struct bytes splits = dec_bytes(&d);
        struct split_record *successor;
        uint32_t n;
        if (!dec_ok(&d) || dec_splits(splits, a, &successor, &n) < 0)
            return -ERR_CORRUPT;
        if (n)
            g_hash_table_insert(to->by_key, key, successor);
        else
            g_hash_table_remove(to->by_key, key);
    }
    return 0;
}

int successors_load(const struct batch_run *r, struct successors *to)
{
    struct state_pair *rows;
    size_t n = 0;
    int rc = state_scan(r->state, r->arena, key_of(r, 0), key_of(r, UINT32_MAX), &rows, &n);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = apply_row(r->arena, rows[i].value, to);
    to->rows = (uint32_t)n;
    return rc;
}

static int commit(struct coord *c, const struct coord_job *j, struct txn *t)
{
    txn_version(t, key_job(&c->arena, c->state.shards, j->name), j->version);
    return txn_run(c->state.client, t, c->state.patience_ms, c->state.cancel);
}

struct log_writer {
    struct coord *c;
    const struct coord_job *j;
    uint32_t rows;
    struct enc row;
};

static int end_row(struct log_writer *w)
{
    struct txn t CLEANUP(txn_finish) = {0};
    const struct batch_run run = carry_over_run(w->c, w->j);
    txn_put(&t, key_of(&run, w->rows++), enc_view(&w->row));
    const int rc = commit(w->c, w->j, &t);
    enc_reset(&w->row);
    return rc;
}

static int add_record(struct log_writer *w, const struct item_key *key,
                      const struct split_record *successor)
{
    struct enc splits CLEANUP(enc_finish) = {0};
    enc_splits(&splits, successor, successor != NULL);
    enc_raw(&w->row, key, sizeof *key);
    enc_bytes(&w->row, enc_view(&splits));
    return w->row.n < JOURNAL_ROW_BYTES ? 0 : end_row(w);
}

static bool is_same_item(const struct split_record *a, const struct split_record *b)
{
    return a && b && split_same_version(a, b) && bytes_eq(a->path, b->path);
}

/* The first row also replaces one of an earlier try that has arrived since the rows were loaded. */
int successors_store(struct coord *c, const struct coord_job *j, const struct successors *stored,
                     const struct successors *now)
{
    struct log_writer w = {c, j, stored->rows};
    GHashTableIter it;
    void *key, *successor;
    int rc = 0;
    g_hash_table_iter_init(&it, stored->by_key);
    while (rc == 0 && g_hash_table_iter_next(&it, &key, NULL))
        if (!g_hash_table_lookup(now->by_key, key))
            rc = add_record(&w, key, NULL);
    g_hash_table_iter_init(&it, now->by_key);
    while (rc == 0 && g_hash_table_iter_next(&it, &key, &successor))
        if (successor && !is_same_item(successor, g_hash_table_lookup(stored->by_key, key)))
            rc = add_record(&w, key, successor);
    if (rc == 0)
        rc = end_row(&w);
    enc_finish(&w.row);
    return rc;
}

/* --- dropping the old names ------------------------------------------------------------------- */

struct takeover {
    struct coord *c;
    struct coord_job *j;
    struct successors pairs;
    struct state_pair *splits;
    GHashTable *succeeded; /* the keys of such successors */
    GArray *targets;       /* of struct target_task: those that lose items */
};

/* paths: of the successors. */
static int find_succeeded(struct takeover *x, uint32_t task, GHashTable *paths)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const struct batch_run run = {&x->c->state, &a, x->j->name, x->j->rec.epoch};
    struct split_record *inputs;
    uint32_t n = 0, i = 0;
    int rc = dec_splits(x->splits[task].value, &a, &inputs, &n);
    while (i < n && !g_hash_table_contains(paths, &inputs[i].path))
        i++;
    if (i == n)
        return rc;
    g_autoptr(GArray) finished = g_array_new(FALSE, FALSE, sizeof(struct finished_file));
    g_autoptr(GArray) skipped = g_array_new(FALSE, FALSE, sizeof(struct unfinished_file));
    rc = finished_files_of_task(&run, &x->j->maps[task].rec, x->splits[task].value, finished,
                                skipped);
    for (guint k = 0; k < finished->len; k++) {
        const struct item_key key =
            item_key_of_file(&g_array_index(finished, struct finished_file, k).input);
        g_hash_table_add(x->succeeded, g_memdup2(&key, sizeof key));
    }
    return rc;
}

static bool is_replaced(const struct takeover *x, const struct split_record *input)
{
    const struct split_record *successor;
    if (!successors_get(&x->pairs, input, &successor))
        return false;
    const struct item_key key = item_key_of_file(successor);
    return g_hash_table_contains(x->succeeded, &key);
}

static int find_target(struct takeover *x, uint32_t task)
{
    struct split_record *inputs = NULL;
    uint32_t n = 0, left = 0;
    const int rc = dec_splits(x->splits[task].value, &x->c->arena, &inputs, &n);
    for (uint32_t i = 0; i < n; i++)
        if (!is_replaced(x, &inputs[i]))
            inputs[left++] = inputs[i];
    if (left < n)
        g_array_append_vals(x->targets, &(struct target_task){&x->j->maps[task].rec, inputs, left},
                            1);
    return rc;
}

/* Returns the bytes that it adds to the transaction. */
static size_t shrink_task(struct takeover *x, struct txn *t, const struct target_task *target)
{
    struct job_record *job = &x->j->rec;
    struct task_record r = *target->old;
    task_restart(&r);
    const size_t bytes = plan_put_map(t, x->c, x->j, &r, target->splits, target->n_splits, 0);
    job->input_bytes -= MIN(job->input_bytes, target->old->input_bytes - r.input_bytes);
    for (struct counter *k = job->counters; k < job->counters + job->n_counters; k++) {
        if (!bytes_eq(k->name, bytes_str(DELETED_COUNTER)))
            continue;
        k->value -= MIN(k->value, target->old->items - r.items);
        if (!k->value)
            memmove(k, k + 1, (size_t)(job->counters + --job->n_counters - k) * sizeof *k);
        break;
    }
    return bytes;
}

/* Each transaction has the job's record, so its counter stays right if this is interrupted. */
static int shrink_tasks(struct takeover *x)
{
    struct coord *c = x->c;
    const struct target_task *targets = (const struct target_task *)(void *)x->targets->data;
    int rc = inherit_items(&(struct inheritance){c, x->j}, targets, x->targets->len);
    for (guint i = 0; i < x->targets->len && rc == 0;) {
        struct txn t CLEANUP(txn_finish) = {0};
        struct enc record CLEANUP(enc_finish) = {0};
        size_t bytes = 0;
        for (int k = 0; i < x->targets->len && k < RECORDS_PER_TXN && bytes < BYTES_PER_TXN; k++)
            bytes += shrink_task(x, &t, &targets[i++]);
        enc_job_record(&record, &x->j->rec);
        txn_put(&t, key_job(&c->arena, c->state.shards, x->j->name), enc_view(&record));
        rc = commit(c, x->j, &t);
        if (rc == 0)
            x->j->version = t.reply.n_versions ? t.reply.versions[0].version : 0;
    }
    return rc < 0 ? rc : -ERR_FAILED;
}

static int take_over(struct takeover *x)
{
    const struct batch_run run = carry_over_run(x->c, x->j);
    size_t n;
    int rc = successors_load(&run, &x->pairs);
    if (rc < 0 || !g_hash_table_size(x->pairs.by_key))
        return rc;
    rc = finished_files_load_splits(&run, &x->splits, &n);
    if (rc < 0 || n < x->j->rec.maps)
        return rc < 0 ? rc : -ERR_CORRUPT;
    g_autoptr(GHashTable) paths = successors_paths(&x->pairs);
    for (uint32_t t = 0; t < x->j->rec.maps && rc == 0; t++)
        rc = find_succeeded(x, t, paths);
    for (uint32_t t = 0; t < x->j->rec.maps && rc == 0; t++)
        rc = find_target(x, t);
    return rc == 0 && x->targets->len ? shrink_tasks(x) : rc;
}

int successors_take_over(struct coord *c, struct coord_job *j)
{
    if (!carry_over_applies(j) ||
        !counters_get(j->rec.counters, j->rec.n_counters, DELETED_COUNTER, 0))
        return 0;
    g_autoptr(GHashTable) succeeded =
        g_hash_table_new_full(item_key_hash, item_key_equal, g_free, NULL);
    g_autoptr(GArray) targets = g_array_new(FALSE, FALSE, sizeof(struct target_task));
    struct takeover x = {c, j, .succeeded = succeeded, .targets = targets};
    successors_init(&x.pairs);
    int rc = take_over(&x);
    successors_finish(&x.pairs);
    if (rc == -ERR_CORRUPT && (rc = coord_fail(c, j, RESUME_INCOMPLETE)) == 0)
        return -ERR_FAILED;
    return rc;
}
