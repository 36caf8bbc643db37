/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds the headings of a job (mr/task/builtin/headings.h). As with the bounds of ranges, the first map
 * attempts read them, and the first to store them decides them for the run. The worker does not look
 * into them.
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

static int find_files(struct attempt *a, struct first_files *ret)
{
    struct bytes job = attempt_job(a);
    struct state_pair *tasks;
    size_t n = 0;
    int rc =
        state_scan(&a->state, &a->arena, key_splits(&a->arena, a->state.shards, job, a->epoch, 0),
                   key_splits(&a->arena, a->state.shards, job, a->epoch, a->rec.maps), &tasks, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        struct split_record *splits;
        uint32_t k;
        rc = dec_splits(tasks[i].value, &a->arena, &splits, &k);
        if (rc == 0)
            first_files_add(ret, a->spec, splits, k);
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

int attempt_headings(struct attempt *a)
{
    struct first_files files = {0};
    struct bytes found = BYTES_NONE;
    int rc = load(a, false);
    if (rc == 0 && a->kind == TASK_REDUCE)
        rc = load(a, true);
    if (rc != 0 || a->kind == TASK_REDUCE || (rc = find_files(a, &files)) < 0)
        return MIN(rc, 0);
    bool preliminary =
        !files.of_side[JOIN_LEFT] || (spec_joins_columns(a->spec) && !files.of_side[JOIN_RIGHT]);
    rc = read_files(a, &files, &found);
    if (rc == 0)
        rc = state_put_once(&a->state, attempt_job(a), &a->rec, key_of(a, preliminary), found);
    if (rc < 0 && (rc != -ERR_FAILED || !found.n))
        return rc;
    rc = load(a, preliminary);
    return rc == 0 ? -ERR_CANCELED : MIN(rc, 0);
}
