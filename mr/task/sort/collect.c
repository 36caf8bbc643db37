/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/sort/collect.h"

#include <string.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/task/process/scratch.h"
#include "mr/task/sort/merge.h"

#define TICK_RECORDS 1000

struct collector {
    uint32_t partitions, hashed; /* hashed: over so many; 1 if they are ranges */
    GPtrArray *bounds;           /* of GBytes; NULL: they are no ranges */
    enum combine_op op;
    bool plain;
    int out_fd;
    struct combiner table;     /* op != COMBINE_NONE */
    struct sort_buffer buffer; /* op == COMBINE_NONE */
    struct value_reader values;
    struct enc sums[2]; /* scratch */
    /* Runs lie one after another in one unnamed file. */
    int run_fd;
    uint64_t run_end;
    GPtrArray *runs; /* of struct spill_section[partitions] */
    struct collect_stats stats;
    void (*tick)(void *ctx);
    void *tick_ctx;
    collector_combiner *combine; /* NULL: none */
    void *combine_ctx;
    uint64_t merged;
    guint ways; /* runs that are merged at once; each takes up to two blocks of memory */
};

struct collector *collector_create(uint32_t partitions, enum combine_op op, size_t budget,
                                   int out_fd)
{
    static const struct spec_aggregate sum = {.kind = BUILTIN_SUM};
    struct collector *c = g_new0(struct collector, 1);
    c->partitions = c->hashed = partitions;
    c->op = op;
    c->out_fd = out_fd;
    c->run_fd = -1;
    c->ways = (guint)CLAMP(budget / (2 * SPILL_BLOCK), 8, MERGE_WAYS);
    c->runs = g_ptr_array_new_with_free_func(g_free);
    if (op == COMBINE_NONE)
        sort_init(&c->buffer, budget);
    else
        combine_init(&c->table, partitions, budget);
    c->table.by_group = op == COMBINE_KEYS;
    c->values = (struct value_reader){.aggregates = &sum, .n_aggregates = 1, .sep = '\t'};
    return c;
}

void collector_destroy(struct collector *c)
{
    if (!c)
        return;
    if (c->op == COMBINE_NONE)
        sort_finish(&c->buffer);
    else
        combine_finish(&c->table);
    if (c->run_fd >= 0)
        close(c->run_fd);
    g_ptr_array_unref(c->runs);
    if (c->bounds)
        g_ptr_array_unref(c->bounds);
    value_reader_finish(&c->values);
    enc_finish(&c->sums[0]);
    enc_finish(&c->sums[1]);
    g_free(c);
}

void collector_use_ranges(struct collector *c)
{
    c->bounds = g_ptr_array_new_with_free_func((GDestroyNotify)g_bytes_unref);
    c->hashed = c->table.partitions = 1;
}

void collector_add_bound(struct collector *c, struct bytes key)
{
    g_ptr_array_add(c->bounds, g_bytes_new(key.p, key.n));
}

void collector_read_values(struct collector *c, struct value_reader values)
{
    c->values = values;
}

struct value_reader *collector_values(struct collector *c)
{
    return &c->values;
}

void collector_keep_plain(struct collector *c)
{
    c->plain = true;
}

void collector_on_merge(struct collector *c, void (*tick)(void *ctx), void *ctx)
{
    c->tick = tick;
    c->tick_ctx = ctx;
}

void collector_tick(struct collector *c)
{
    if (c->tick)
        c->tick(c->tick_ctx);
}

void collector_combine_by(struct collector *c, collector_combiner *combine, void *ctx)
{
    c->combine = combine;
    c->combine_ctx = ctx;
}

void collector_get_stats(const struct collector *c, struct collect_stats *ret)
{
    *ret = c->stats;
    ret->empty = c->values.empty;
}

static struct spill_writer *create_writer(const struct collector *c, int fd, uint64_t at)
{
    struct spill_writer *w =
        spill_writer_create(fd, at, c->partitions, c->op == COMBINE_NONE ? 0 : SPILL_COMBINED);
    if (c->plain)
        spill_writer_keep_plain(w);
    return w;
}

/* --- runs ------------------------------------------------------------------------------------- */

static struct sort_buffer *buffer_of(struct collector *c)
{
    return c->op == COMBINE_NONE ? &c->buffer : combine_records(&c->table);
}

/* The partition of a key that does not come before those of partition p. */
static uint32_t find_range(const struct collector *c, uint32_t p, struct bytes key)
{
    for (; p < c->bounds->len && p + 1 < c->partitions; p++) {
        gsize n;
        const uint8_t *bound = g_bytes_get_data(c->bounds->pdata[p], &n);
        if (bytes_cmp(key, bytes_of(bound, n)) < 0)
            break;
    }
    return p;
}

/* Makes the record one of all that follow it with the same key. The sum goes to one of `sums`. */
static int fold_equal(const struct sort_buffer *s, size_t *i, struct record *r, struct enc sums[2])
{
    struct record next;
    int rc = 0;
    while (rc == 0 && *i + 1 < s->n_items &&
           bytes_eq((next = sort_record(s, s->items[*i + 1].ref)).key, r->key)) {
        struct enc *sum = &sums[++*i % 2];
        rc = partial_add(r->value, next.value, sum);
        r->value = enc_view(sum);
    }
    return rc;
}

static int write_items(struct collector *c, struct spill_writer *w)
{
    struct sort_buffer *s = buffer_of(c);
    uint32_t p = 0;
    int rc = 0;
    sort_run(s);
    for (size_t i = 0; i < s->n_items && rc == 0; i++) {
        sort_prefetch(s, s->items, i, s->n_items);
        struct record r = sort_record(s, s->items[i].ref);
        p = c->bounds ? find_range(c, p, r.key) : s->items[i].partition;
        if (c->op != COMBINE_NONE)
            rc = fold_equal(s, &i, &r, c->sums);
        if (rc == 0)
            rc = spill_put(w, p, &r);
    }
    return rc;
}

static void clear(struct collector *c)
{
    if (c->op == COMBINE_NONE)
        sort_clear(&c->buffer);
    else
        combine_clear(&c->table);
}

static int put_merged(struct collector *c, struct spill_writer *w, uint32_t partition,
                      const struct record *r)
{
    if (++c->merged % TICK_RECORDS == 0)
        collector_tick(c);
    return spill_put(w, partition, r);
}

static int next_merged(const struct collector *c, struct merge *m, struct record *ret)
{
    return c->op == COMBINE_NONE ? merge_next(m, ret) : merge_next_sum(m, NULL, NULL, ret);
}

/* Merges all runs, partition by partition, into w. */
static int merge_runs(struct collector *c, struct spill_writer *w)
{
    int rc = 0;
    for (uint32_t p = 0; p < c->partitions && rc == 0; p++) {
        struct merge_source src[MERGE_WAYS];
        struct merge *m;
        struct record r;
        for (guint i = 0; i < c->runs->len; i++) {
            const struct spill_section *s = c->runs->pdata[i];
            src[i] = (struct merge_source){c->run_fd, s[p].off, s[p].bytes};
        }
        rc = merge_create(src, c->runs->len, &m);
        if (rc < 0)
            return rc;
        while ((rc = next_merged(c, m, &r)) > 0 && (rc = put_merged(c, w, p, &r)) == 0)
            ;
        merge_destroy(m);
    }
    return rc;
}

static int keep_sections(struct collector *c, struct spill_writer *w)
{
    const struct spill_section *s;
    int rc = spill_sections(w, &s);
    if (rc < 0)
        return rc;
    g_ptr_array_add(c->runs, g_memdup2(s, c->partitions * sizeof *s));
    c->run_end = s[c->partitions - 1].off + s[c->partitions - 1].bytes;
    return 0;
}

static int merge_error(struct errmsg *msg, int rc, const char *what)
{
    if (rc == -ERR_FORMAT)
        return partial_columns_differ(msg);
    return errmsg_set(msg, rc, "%s: %s", what, err_text(rc));
}

/* There are as many runs as can be merged at once: makes them one, in a new file. */
static int compact_runs(struct collector *c, struct errmsg *msg)
{
    int fd = scratch_open(msg);
    if (fd < 0)
        return fd;
    struct spill_writer *w = create_writer(c, fd, 0);
    int rc = merge_runs(c, w);
    if (rc == 0) {
        close(c->run_fd);
        c->run_fd = fd;
        g_ptr_array_set_size(c->runs, 0);
        rc = keep_sections(c, w);
    } else {
        close(fd);
    }
    spill_writer_destroy(w);
    return rc < 0 ? merge_error(msg, rc, "merging sorted runs") : 0;
}

static int write_run(struct collector *c, struct errmsg *msg)
{
    if (c->run_fd < 0) {
        int fd = scratch_open(msg);
        if (fd < 0)
            return fd;
        c->run_fd = fd;
    }
    struct spill_writer *w = create_writer(c, c->run_fd, c->run_end);
    int rc = write_items(c, w);
    if (rc == 0)
        rc = keep_sections(c, w);
    spill_writer_destroy(w);
    if (rc < 0)
        return merge_error(msg, rc, "writing a sorted run");
    c->stats.runs++;
    clear(c);
    return c->runs->len == c->ways ? compact_runs(c, msg) : 0;
}

/* --- collecting ------------------------------------------------------------------------------- */

static int buffer_record(struct collector *c, uint32_t partition, const struct record *r,
                         struct errmsg *msg)
{
    c->stats.records++;
    if (sort_add(&c->buffer, partition, r))
        return 0;
    int rc = write_run(c, msg);
    if (rc == 0 && !sort_add(&c->buffer, partition, r))
        rc = errmsg_set(msg, -ERR_TOO_BIG, "a record of %zu bytes is too large",
                        r->key.n + r->value.n);
    return rc;
}

int collect_hashed(struct collector *c, const struct record *r, uint64_t hash, struct errmsg *msg)
{
    ASSERT(c->op == COMBINE_NONE);
    return buffer_record(c, mr_partition(hash, c->hashed), r, msg);
}

static int buffer_by_key(struct collector *c, const struct record *r, struct errmsg *msg)
{
    return buffer_record(
        c, c->hashed == 1 ? 0 : mr_partition(mr_hash(r->key.p, r->key.n), c->hashed), r, msg);
}

int collect_partial(struct collector *c, struct bytes key, struct bytes partial, struct errmsg *msg)
{
    if (c->op == COMBINE_NONE)
        return buffer_by_key(c, &(struct record){key, partial, true}, msg);
    c->stats.records++;
    int rc = combine_add_partial(&c->table, key, partial);
    if (rc == -ERR_BUSY && (rc = write_run(c, msg)) == 0)
        rc = combine_add_partial(&c->table, key, partial);
    return rc;
}

int collect_record(struct collector *c, const struct record *r, struct errmsg *msg)
{
    static const uint8_t one[AGGREGATE_INTEGER_BYTES] = {1};
    struct bytes partial = bytes_of(one, sizeof one);
    if (c->op == COMBINE_NONE)
        return buffer_by_key(c, r, msg);
    if (c->op != COMBINE_COUNT &&
        values_read(&c->values, r->key, values_split(&c->values, r), &partial, msg) < 0)
        return -ERR_CONFIG;
    return collect_partial(c, r->key, partial, msg);
}

void collect_rows(struct collector *c, const struct rows *rows, const struct bytes *keys,
                  bool *ret_done)
{
    uint8_t *partials[ROWS_MAX];
    size_t done = 0;
    if (c->op != COMBINE_SUM || c->values.comma || !combine_knows_keys(&c->table))
        return;
    combine_find(&c->table, keys, rows->n, values_size(&c->values, rows->width - rows->keys),
                 partials);
    values_add_rows(&c->values, rows, partials);
    for (size_t i = 0, n = rows->n; i < n; i++) {
        ret_done[i] = partials[i] != NULL;
        done += ret_done[i];
    }
    c->stats.records += done;
}

int collect_ones(struct collector *c, const struct bytes *keys, size_t n, const uint8_t *end,
                 struct errmsg *msg)
{
    int rc = 0;
    if (c->op == COMBINE_NONE) {
        for (size_t i = 0; i < n && rc == 0; i++) {
            struct record r = {keys[i], {(const uint8_t *)"1", 1}, true};
            rc = collect_record(c, &r, msg);
        }
        return rc;
    }
    c->stats.records += n;
    while (n && rc == 0) {
        size_t k = combine_ones(&c->table, keys, n, end);
        keys += k;
        n -= k;
        rc = n ? write_run(c, msg) : 0;
    }
    return rc;
}

static int write_all(struct collector *c, struct errmsg *msg)
{
    uint64_t end;
    int rc = 0;
    if (c->runs->len && buffer_of(c)->n_items)
        rc = write_run(c, msg);
    if (rc < 0)
        return rc;
    struct spill_writer *w = create_writer(c, c->out_fd, 0);
    rc = c->runs->len ? merge_runs(c, w) : write_items(c, w);
    if (rc == 0)
        rc = spill_complete(w, &end);
    if (rc == 0) {
        const struct spill_section *s;
        rc = spill_sections(w, &s);
        for (uint32_t p = 0; rc == 0 && p < c->partitions; p++)
            c->stats.spilled += s[p].records;
    }
    spill_writer_destroy(w);
    return rc < 0 ? merge_error(msg, rc, "writing the map output") : 0;
}

static void forget_all(struct collector *c)
{
    clear(c);
    g_ptr_array_set_size(c->runs, 0);
    close_fd(&c->run_fd);
    c->run_end = 0;
}

static int combine_all(struct collector *c, struct errmsg *msg)
{
    struct collect_stats stats = c->stats;
    int out = c->out_fd, fd = scratch_open(msg);
    if (fd < 0)
        return fd;
    c->out_fd = fd;
    int rc = write_all(c, msg);
    c->out_fd = out;
    forget_all(c);
    if (rc == 0)
        rc = c->combine(c->combine_ctx, fd, msg);
    close(fd);
    c->stats = stats;
    return rc;
}

int collector_complete(struct collector *c, struct errmsg *msg)
{
    int rc = c->combine ? combine_all(c, msg) : 0;
    return rc < 0 ? rc : write_all(c, msg);
}
