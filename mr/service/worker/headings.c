/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds the headings of a job (mr/task/builtin/headings.h). As with the bounds of ranges, the first map
 * attempts read them, and the first to store them decides them for the run.
 *
 * If a side has no file yet, they are stored as preliminary, and a later update of an incremental job
 * looks again.
 */
#include "mr/service/worker/attempt_impl.h"

#include <unistd.h>
#include "mr/service/first_files.h"
#include "mr/task/taskio.h"

static struct bytes key_of(struct attempt *a, bool preliminary)
{
    return key_headings(&a->arena, a->state.shards, attempt_job(a), a->epoch, preliminary);
}

/* 1: there are some. */
static int load(struct attempt *a, bool preliminary)
{
    uint64_t version;
    struct bytes v;
    int rc = state_get(&a->state, &a->arena, key_of(a, preliminary), &v, &version);
    if (rc < 0 || !version)
        return rc;
    a->headings = v;
    return 1;
}

/* Appends the splits of all map tasks. An earlier release may have run some without headings, and their
 * output has the order of their own files. So for commands, the splits of finished tasks come first. */
static int list_splits(struct attempt *a, GArray *all)
{
    struct bytes job = attempt_job(a);
    struct state_pair *tasks;
    struct state_task *maps = NULL;
    size_t n = 0, n_maps = 0;
    int rc =
        state_scan(&a->state, &a->arena, key_splits(&a->arena, a->state.shards, job, a->epoch, 0),
                   key_splits(&a->arena, a->state.shards, job, a->epoch, a->rec.maps), &tasks, &n);
    if (rc == 0 && a->spec->table.one_order && a->spec->incremental)
        rc = state_some_tasks(&a->state, &a->arena, job, a->epoch, TASK_MAP, 0, a->rec.maps, &maps,
                              &n_maps);
    for (int finished = 1; finished >= 0; finished--) {
        for (size_t i = 0; i < n && rc == 0; i++) {
            struct split_record *splits;
            uint32_t k;
            if ((i < n_maps && maps[i].rec.winner) != finished)
                continue;
            rc = dec_splits(tasks[i].value, &a->arena, &splits, &k);
            if (rc == 0)
                g_array_append_vals(all, splits, k);
        }
    }
    return rc;
}

static int read_files(struct attempt *a, const struct first_files *files, struct bytes *ret)
{
    a->sampling = a->finds_headings = true;
    int rc = attempt_prepare(a);
    if (rc == 0)
        rc = attempt_process(a, files->splits, files->n, NULL);
    g_autofree uint8_t *p = g_malloc(TASK_HEADINGS_MAX);
    ssize_t n = rc == 0 ? pread(a->file_fd, p, TASK_HEADINGS_MAX, 0) : 0;
    if (n < 0)
        rc = attempt_failed(a, -ERR_IO, "reading the names of the columns failed");
    else if (rc == 0)
        *ret = arena_copy(&a->arena, bytes_of(p, (size_t)n));
    attempt_leave(a);
    a->sampling = a->finds_headings = false;
    a->bytes_in = 0;
    g_array_set_size(a->counters, 0);
    return rc;
}

/* Completes a->headings. *ret_sides: how many sides they now cover. */
static int find(struct attempt *a, unsigned *ret_sides)
{
    g_autoptr(GArray) splits = g_array_new(FALSE, FALSE, sizeof(struct split_record));
    struct first_files files = {0};
    int rc = list_splits(a, splits);
    for (bool more = true; rc == 0 && more;) {
        first_files_add(&files, a->spec, (const void *)splits->data, splits->len);
        rc = read_files(a, &files, &a->headings);
        more = first_files_next_round(&files, a->spec, a->headings);
    }
    if (rc == 0)
        *ret_sides = a->spec->table.one_order
                         ? first_files_named_sides(a->headings)
                         : MIN(files.of_side[JOIN_LEFT], 1) + MIN(files.of_side[JOIN_RIGHT], 1);
    return rc;
}

int attempt_headings(struct attempt *a)
{
    const bool one_order = a->spec->table.one_order,
               joins = a->spec->reduce.builtin == BUILTIN_JOIN;
    unsigned sides = 0;
    int rc = load(a, false);
    /* A side whose rows a command has already got must keep its order. */
    if (rc == 0 && (a->kind == TASK_REDUCE || (one_order && joins)) && (rc = load(a, true)) > 0)
        rc = 0;
    if (rc != 0 || a->kind == TASK_REDUCE || (rc = find(a, &sides)) < 0 || (one_order && !sides))
        return MIN(rc, 0);
    const bool preliminary = sides < (joins ? JOIN_SIDES : 1);
    rc = state_put_once(&a->state, attempt_job(a), &a->rec, key_of(a, preliminary), a->headings);
    if (rc < 0 && rc != -ERR_FAILED)
        return rc;
    rc = load(a, preliminary);
    return rc == 0 ? -ERR_CANCELED : MIN(rc, 0);
}
