/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/sorter.h"

#include <errno.h>
#include "cluster/base/codec.h"
#include "cluster/store/state/files.h"

#define LENGTH_BYTES   2 /* before each record in the file */
#define WRITE_BYTES    KIB(256)
#define READ_BYTES_MIN KIB(16) /* of a run's buffer */
#define READ_BYTES_MAX MIB(1)
#define SHORT_RUNS     1024
#define LONG_RUN_TIMES 3 /* the memory; more would keep one call sorting for too long */
static_assert(LENGTH_BYTES + SORTER_RECORD_MAX <= READ_BYTES_MIN, "a buffer holds any record");

/* A record in memory. */
struct entry {
    uint64_t
        prefix[2]; /* its first bytes, padded with zeros, spare most comparisons a cache miss */
    uint32_t offset, n;
};

/* Sorted records in the file. */
struct run {
    uint64_t offset, end;
};

/* Reads one run. */
struct cursor {
    struct bytes record; /* at which it stands; empty at the end */
    struct bytes rest;   /* what follows that in the buffer */
    struct run unread;
    uint8_t buffer[];
};

/* Reads all runs as one. */
struct merge {
    size_t buffer_bytes;
    struct cursor **heap; /* those that have records left, the lowest first */
    size_t n;
    bool has_given; /* the record of heap[0] */
};

struct sorter {
    struct store_files *fs;
    char *dir;
    const char *remedy; /* ends the text of an error */
    size_t memory;
    struct enc records; /* those in memory, in the order of their arrival */
    GArray *entries;
    guint next; /* of the entries, if there is no file */
    bool is_reading;

    struct store_file *file; /* NULL: all fits the memory */
    uint64_t size;           /* of the file, with `unwritten` */
    struct enc unwritten;
    GArray *runs;
    struct merge merge;
};

/* --- in memory -------------------------------------------------------------------------------- */

static void keep_record(struct sorter *s, struct bytes record)
{
    uint8_t first[2 * sizeof(uint64_t)] = {0};
    memcpy(first, record.p, MIN(record.n, sizeof(first)));
    const struct entry e = {{get_be64(first), get_be64(first + sizeof(uint64_t))},
                            (uint32_t)s->records.n,
                            (uint32_t)record.n};
    g_array_append_val(s->entries, e);
    enc_raw(&s->records, record.p, record.n);
}

static struct bytes record_of(const struct sorter *s, const struct entry *e)
{
    return bytes_of(s->records.p + e->offset, e->n);
}

static bool is_before(const struct sorter *s, const struct entry *a, const struct entry *b)
{
    if (a->prefix[0] != b->prefix[0])
        return a->prefix[0] < b->prefix[0];
    if (a->prefix[1] != b->prefix[1])
        return a->prefix[1] < b->prefix[1];
    return bytes_cmp(record_of(s, a), record_of(s, b)) < 0;
}

/* `spare` has room for n / 2 entries. */
static void merge_sort(const struct sorter *s, struct entry *e, size_t n, struct entry *spare)
{
    const size_t half = n / 2;
    if (half == 0)
        return;
    merge_sort(s, e, half, spare);
    merge_sort(s, e + half, n - half, spare);
    memcpy(spare, e, half * sizeof(*e));
    for (size_t left = 0, right = half, to = 0; left < half; to++)
        e[to] = right < n && is_before(s, &e[right], &spare[left]) ? e[right++] : spare[left++];
}

/* Not g_array_sort, which is slower: it calls a function for each comparison, and copies word by word. */
static void sort_entries(struct sorter *s)
{
    g_autofree struct entry *spare = g_new(struct entry, s->entries->len / 2);
    merge_sort(s, (void *)s->entries->data, s->entries->len, spare);
}

/* --- writing runs ----------------------------------------------------------------------------- */

static int flush(struct sorter *s)
{
    const int err = s->fs->append(s->file, enc_view(&s->unwritten));
    enc_reset(&s->unwritten);
    return err;
}

static int write_record(struct sorter *s, struct bytes record)
{
    const int err = s->unwritten.n + LENGTH_BYTES + record.n > WRITE_BYTES ? flush(s) : 0;
    uint8_t *p = enc_room(&s->unwritten, LENGTH_BYTES + record.n);
    put_be16(p, (uint16_t)record.n);
    memcpy(p + LENGTH_BYTES, record.p, record.n);
    s->size += LENGTH_BYTES + record.n;
    return err;
}

/* Turns the records in memory into a run. */
static int spill(struct sorter *s)
{
    const uint64_t offset = s->size;
    sort_entries(s);
    int err = s->file ? 0 : s->fs->create_temporary(s->fs, s->dir, &s->file);
    for (guint i = 0; err == 0 && i < s->entries->len; i++)
        err = write_record(s, record_of(s, &g_array_index(s->entries, struct entry, i)));
    g_array_append_val(s->runs, ((struct run){offset, s->size}));
    g_array_set_size(s->entries, 0);
    enc_reset(&s->records);
    return err < 0 ? err : flush(s);
}

/* --- merging runs ----------------------------------------------------------------------------- */

static bool has_record(struct bytes b)
{
    return b.n >= LENGTH_BYTES && b.n - LENGTH_BYTES >= get_be16(b.p);
}

static int refill(const struct sorter *s, struct cursor *c)
{
    const size_t kept = c->rest.n;
    const size_t n = MIN(c->unread.end - c->unread.offset, s->merge.buffer_bytes - kept);
    memmove(c->buffer, c->rest.p, kept);
    c->rest = bytes_of(c->buffer, kept + n);
    c->unread.offset += n;
    return s->fs->read_at(s->file, c->buffer + kept, n, c->unread.offset - n, FILE_READ_ANY);
}

static int advance(const struct sorter *s, struct cursor *c)
{
    const int err = has_record(c->rest) || c->unread.offset == c->unread.end ? 0 : refill(s, c);
    c->record = BYTES_NONE;
    if (err < 0 || c->rest.n == 0)
        return err;
    const size_t n = has_record(c->rest) ? get_be16(c->rest.p) : 0;
    if (n == 0 || n > SORTER_RECORD_MAX)
        return -ERR_CORRUPT;
    c->record = bytes_of(c->rest.p + LENGTH_BYTES, n);
    c->rest = bytes_of(c->record.p + n, c->rest.n - LENGTH_BYTES - n);
    return 0;
}

static void sift_down(struct merge *m, size_t i)
{
    struct cursor **heap = m->heap;
    for (size_t child; (child = 2 * i + 1) < m->n; i = child) {
        /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): the heap has m->n cursors */
        if (child + 1 < m->n && bytes_cmp(heap[child + 1]->record, heap[child]->record) < 0)
            child++;
        struct cursor *parent = heap[i];
        if (bytes_cmp(parent->record, heap[child]->record) <= 0)
            return;
        heap[i] = heap[child];
        heap[child] = parent;
    }
}

static int begin_merge(struct sorter *s)
{
    struct merge *m = &s->merge;
    int err = s->entries->len > 0 ? spill(s) : 0;
    const size_t n = s->runs->len;
    g_free(g_array_steal(s->entries, NULL)); /* the buffers take the place of both */
    enc_finish(&s->records);
    m->buffer_bytes = CLAMP(s->memory / n, READ_BYTES_MIN, READ_BYTES_MAX);
    m->heap = g_new(struct cursor *, n);
    while (err == 0 && m->n < n) {
        struct cursor *c = g_malloc(sizeof(*c) + m->buffer_bytes);
        *c = (struct cursor){.rest = {c->buffer},
                             .unread = g_array_index(s->runs, struct run, m->n)};
        m->heap[m->n++] = c;
        err = advance(s, c);
    }
    for (size_t i = n / 2; err == 0 && i-- > 0;)
        sift_down(m, i);
    return err;
}

/* As sorter_next. */
static int merge_next(struct sorter *s, struct bytes *ret)
{
    struct merge *m = &s->merge;
    if (m->has_given) {
        const int err = advance(s, m->heap[0]);
        if (err < 0)
            return err;
        if (m->heap[0]->record.n == 0) {
            g_free(m->heap[0]);
            m->heap[0] = m->heap[--m->n];
        }
        sift_down(m, 0);
    }
    m->has_given = m->n > 0;
    if (m->n == 0)
        return 1;
    *ret = m->heap[0]->record;
    return 0;
}

/* --- the sorter ------------------------------------------------------------------------------- */

struct sorter *sorter_create_in(struct store_files *fs, const char *dir, size_t memory)
{
    ASSERT(memory <= UINT32_MAX / LONG_RUN_TIMES);
    struct sorter *s = g_new(struct sorter, 1);
    *s = (struct sorter){.fs = fs,
                         .dir = g_strdup(dir),
                         .remedy = "",
                         .memory = memory,
                         .entries = g_array_new(FALSE, FALSE, sizeof(struct entry)),
                         .runs = g_array_new(FALSE, FALSE, sizeof(struct run))};
    return s;
}

struct sorter *sorter_create(size_t memory)
{
    const char *dir = g_getenv("TMPDIR");
    struct sorter *s =
        sorter_create_in(store_files_posix(), dir && dir[0] ? dir : "/var/tmp", memory);
    s->remedy = "; set TMPDIR to another directory";
    return s;
}

void sorter_destroy(struct sorter *s)
{
    if (!s)
        return;
    if (s->file)
        s->fs->close(s->file);
    for (size_t i = 0; i < s->merge.n; i++)
        g_free(s->merge.heap[i]);
    g_free(s->merge.heap);
    g_array_unref(s->runs);
    enc_finish(&s->unwritten);
    g_array_unref(s->entries);
    enc_finish(&s->records);
    g_free(s->dir);
    g_free(s);
}

/* The real file system leaves an errno, which says more than the code. */
static int failed(const struct sorter *s, int err, struct errmsg *msg)
{
    const char *why = err_from_errno(errno) == err ? strerror(errno) : err_text(err);
    /* A damaged file must not pass for damage to the caller's own data. */
    return errmsg_set(msg, err == -ERR_CORRUPT ? -ERR_IO : err, "a temporary file in %s: %s%s",
                      s->dir, why, s->remedy);
}

int sorter_add(struct sorter *s, struct bytes record, struct errmsg *msg)
{
    ASSERT(!s->is_reading && record.n > 0 && record.n <= SORTER_RECORD_MAX);
    keep_record(s, record);
    const size_t used = s->records.n + s->entries->len * sizeof(struct entry);
    const size_t most = s->runs->len < SHORT_RUNS ? s->memory : LONG_RUN_TIMES * s->memory;
    const int err = used < most ? 0 : spill(s);
    return err < 0 ? failed(s, err, msg) : 0;
}

int sorter_next(struct sorter *s, struct bytes *ret, struct errmsg *msg)
{
    int rc = 0;
    if (!s->is_reading && s->file)
        rc = begin_merge(s);
    else if (!s->is_reading)
        sort_entries(s);
    s->is_reading = true;
    if (s->next < s->entries->len)
        *ret = record_of(s, &g_array_index(s->entries, struct entry, s->next++));
    else if (rc == 0)
        rc = merge_next(s, ret);
    return rc < 0 ? failed(s, rc, msg) : rc;
}
