/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/sorter.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/arena.h"

#define MERGE_RUNS 16 /* so many runs of one level become one of the next */

/* A file of sorted records, each after its length. */
struct run {
    FILE *file;
    unsigned level;
    uint16_t n; /* of the record at which it stands; 0: at its end */
    uint8_t record[SORTER_RECORD_MAX];
};

struct sorter {
    size_t memory, used;
    struct arena arena;
    GArray *records; /* struct bytes: those in memory */
    GPtrArray *runs; /* the highest level first */
    bool reading;
    unsigned next;     /* in `records`, if there are no runs */
    struct run *given; /* its record was returned last */
};

static const char *temp_dir(void)
{
    const char *dir = g_getenv("TMPDIR");
    return dir && dir[0] ? dir : "/var/tmp";
}

static int failed(struct errmsg *msg)
{
    int code = errno ? errno : EIO;
    return errmsg_set(msg, err_from_errno(code),
                      "a temporary file in %s: %s; set TMPDIR to another directory", temp_dir(),
                      strerror(code));
}

/* --- runs: false is an error, with errno ------------------------------------------------------ */

static void run_destroy(void *p)
{
    struct run *r = p;
    (void)fclose(r->file);
    g_free(r);
}

static struct run *run_create(unsigned level)
{
    g_autofree char *path = g_build_filename(temp_dir(), "raftfs-XXXXXX", NULL);
    int fd = g_mkstemp_full(path, O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0)
        return NULL;
    FILE *file = unlink(path) == 0 ? fdopen(fd, "w+") : NULL;
    if (!file) {
        close(fd);
        return NULL;
    }
    struct run *r = g_new0(struct run, 1);
    r->file = file;
    r->level = level;
    return r;
}

static struct bytes run_record(const struct run *r)
{
    return bytes_of(r->record, r->n);
}

static bool run_write(struct run *r, struct bytes record)
{
    uint16_t n = (uint16_t)record.n;
    return fwrite(&n, sizeof(n), 1, r->file) == 1 &&
           (n == 0 || fwrite(record.p, n, 1, r->file) == 1);
}

static bool run_advance(struct run *r)
{
    errno = 0;
    return fread(&r->n, sizeof(r->n), 1, r->file) == 1 && r->n <= sizeof(r->record) &&
           (r->n == 0 || fread(r->record, r->n, 1, r->file) == 1);
}

/* Marks the end, so that a short file is an error, and goes to the first record. */
static bool run_end(struct run *r)
{
    return run_write(r, BYTES_NONE) && fflush(r->file) == 0 && fseek(r->file, 0, SEEK_SET) == 0 &&
           run_advance(r);
}

/* Of the runs from this index on, the one with the lowest record; NULL: all have ended. */
static struct run *find_lowest(const struct sorter *s, unsigned first)
{
    struct run *lowest = NULL;
    for (unsigned i = first; i < s->runs->len; i++) {
        struct run *r = s->runs->pdata[i];
        if (r->n > 0 && (!lowest || bytes_cmp(run_record(r), run_record(lowest)) < 0))
            lowest = r;
    }
    return lowest;
}

static unsigned level_at(const struct sorter *s, unsigned i)
{
    return ((const struct run *)s->runs->pdata[i])->level;
}

static bool merge_runs(struct sorter *s)
{
    while (s->runs->len >= MERGE_RUNS &&
           level_at(s, s->runs->len - MERGE_RUNS) == level_at(s, s->runs->len - 1)) {
        unsigned first = s->runs->len - MERGE_RUNS;
        struct run *merged = run_create(level_at(s, first) + 1);
        if (!merged)
            return false;
        g_ptr_array_insert(s->runs, (int)first++, merged);
        for (struct run *r; (r = find_lowest(s, first));)
            if (!run_write(merged, run_record(r)) || !run_advance(r))
                return false;
        g_ptr_array_set_size(s->runs, (int)first);
        if (!run_end(merged))
            return false;
    }
    return true;
}

static int compare_records(const void *a, const void *b)
{
    return bytes_cmp(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Turns the records in memory into a run. */
static bool spill(struct sorter *s)
{
    struct run *r = run_create(0);
    if (!r)
        return false;
    g_ptr_array_add(s->runs, r);
    g_array_sort(s->records, compare_records);
    for (unsigned i = 0; i < s->records->len; i++)
        if (!run_write(r, g_array_index(s->records, struct bytes, i)))
            return false;
    g_array_set_size(s->records, 0);
    arena_reset(&s->arena);
    s->used = 0;
    return run_end(r) && merge_runs(s);
}

/* --- the sorter ------------------------------------------------------------------------------- */

struct sorter *sorter_create(size_t memory)
{
    struct sorter *s = g_new0(struct sorter, 1);
    s->memory = memory;
    s->records = g_array_new(FALSE, FALSE, sizeof(struct bytes));
    s->runs = g_ptr_array_new_with_free_func(run_destroy);
    return s;
}

void sorter_destroy(struct sorter *s)
{
    if (!s)
        return;
    g_ptr_array_unref(s->runs);
    g_array_unref(s->records);
    arena_finish(&s->arena);
    g_free(s);
}

int sorter_add(struct sorter *s, struct bytes record, struct errmsg *msg)
{
    ASSERT(!s->reading && record.n > 0 && record.n <= SORTER_RECORD_MAX);
    const struct bytes copy = arena_copy(&s->arena, record);
    g_array_append_val(s->records, copy);
    s->used += sizeof(copy) + copy.n;
    return s->used < s->memory || spill(s) ? 0 : failed(msg);
}

int sorter_next(struct sorter *s, struct bytes *ret, struct errmsg *msg)
{
    if (!s->reading && s->runs->len == 0)
        g_array_sort(s->records, compare_records);
    else if (!s->reading && !spill(s))
        return failed(msg);
    s->reading = true;
    if (s->next < s->records->len) {
        *ret = g_array_index(s->records, struct bytes, s->next++);
        return 0;
    }
    if (s->given && !run_advance(s->given))
        return failed(msg);
    s->given = find_lowest(s, 0);
    if (!s->given)
        return 1;
    *ret = run_record(s->given);
    return 0;
}
