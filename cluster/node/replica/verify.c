/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/verify.h"
#include "cluster/kv/digest.h"

#define STEP_BYTES MIB(8)
#define STEP_ROWS  20000

struct verify {
    struct store_job job;
    struct node *node;
    struct store *store;
    verify_done_fn *done;
    void *arg;
    struct store_view *view; /* of the step under way; NULL: none is */

    /* The job's, while a step is under way. */
    bool tables_left;
    struct buf *next_table;
    struct digest
        *rows; /* reads as the scrub does; its hash is not used. NULL: only keys are listed */
    struct enc next_key;
    int result; /* 1: all was read; 0: not yet; or an error */
};

static int step_tables(struct verify *v)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct bytes next;
    uint64_t bytes;
    int err = v->store->ops->verify_tables(v->store, buf_bytes(v->next_table), STEP_BYTES, &a,
                                           &next, &bytes);
    if (err < 0)
        return err;
    buf_unref(v->next_table);
    v->next_table = next.n > 0 ? buf_copy(next) : NULL;
    v->tables_left = next.n > 0;
    return 0;
}

static int step_keys(struct verify *v)
{
    struct store_iter *it = store_names_open(v->store, enc_view(&v->next_key), BYTES_NONE);
    struct bytes key, value;
    unsigned n = 0;
    for (; n < STEP_ROWS && v->store->ops->iter_next(it, &key, &value); n++) {
        enc_reset(&v->next_key);
        enc_raw(&v->next_key, key.p, key.n);
        enc_u8(&v->next_key, 0);
    }
    int err = v->store->ops->iter_close(it);
    return err < 0 ? err : n < STEP_ROWS;
}

static void step_work(struct store_job *j)
{
    struct verify *v = container_of(j, struct verify, job);
    v->result = v->tables_left ? step_tables(v)
                : !v->rows     ? step_keys(v)
                               : digest_step(v->rows, v->store, v->view, STEP_ROWS, STEP_BYTES);
}

/* Each step has its own view: one for all would keep hours of garbage alive. */
static void step_begin(struct verify *v)
{
    struct store_maker *stores = v->node->env.stores;
    v->view = v->store->ops->view_open(v->store);
    stores->submit_read(stores, &v->job, false);
}

static void step_done(struct store_job *j)
{
    struct verify *v = container_of(j, struct verify, job);
    v->store->ops->view_close(v->store, TAKE(v->view));
    if (v->node->ending)
        return;
    if (v->result == 0)
        step_begin(v);
    else
        v->done(v->arg, MIN(v->result, 0));
}

static struct verify *start(struct node *n, struct store *store, struct digest *rows,
                            verify_done_fn *done, void *arg)
{
    struct verify *v = g_new(struct verify, 1);
    *v = (struct verify){
        .job = {.work = step_work, .done = step_done},
        .node = n,
        .store = store,
        .done = done,
        .arg = arg,
        .tables_left = store->ops->verify_tables != NULL,
        .rows = rows,
    };
    step_begin(v);
    return v;
}

struct verify *verify_create(struct node *n, struct store *store, verify_done_fn *done, void *arg)
{
    struct digest *rows = digest_create(BYTES_NONE, BYTES_NONE, DIGEST_BOUNDS, 0, NULL, 0);
    digest_skip_damaged(rows); /* those are repaired one by one (page_repair.h) */
    return start(n, store, rows, done, arg);
}

struct verify *verify_tables_create(struct node *n, struct store *store, verify_done_fn *done,
                                    void *arg)
{
    return start(n, store, NULL, done, arg);
}

void verify_destroy(struct verify *v)
{
    if (!v)
        return;
    if (v->view) {
        v->node->env.stores->forget_read(v->node->env.stores, &v->job);
        v->store->ops->view_close(v->store, v->view);
    }
    buf_unref(v->next_table);
    if (v->rows)
        digest_destroy(v->rows);
    enc_finish(&v->next_key);
    g_free(v);
}
