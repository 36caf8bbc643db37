/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/reducer.h"

#include "mr/task/builtin/join.h"
#include "mr/task/builtin/row_text.h"
#include "mr/task/builtin/top.h"
#include "mr/task/sort/sort_key.h"

struct reducer {
    const struct spec *spec;
    struct merge *merge;
    const struct skipper *skipper;
    struct outbuf *out;
    struct spill_writer *candidates; /* if set, it is written instead */
    int candidates_error;
    bool ranks;                      /* the input is candidates */
    struct value_reader values;      /* if the maps do not combine */
    struct distinct_reader distinct; /* of @distinct */
    struct top top;                  /* of @top */
    int columns;                     /* of the results so far; 0 */
    struct enc result, key_text, value_text;
    struct reduce_stats stats;
    struct errmsg *msg;
};

static int merge_failed(struct reducer *r, int rc)
{
    return errmsg_set(r->msg, rc, "merging: %s", err_text(rc));
}

int reduce_next(const struct spec *s, struct merge *m, struct record *ret)
{
    return s->sort.unique ? merge_next_unique(m, ret) : merge_next(m, ret);
}

static int reduce_identity(struct reducer *r)
{
    struct record rec;
    int rc;
    while ((rc = reduce_next(r->spec, r->merge, &rec)) > 0 && !r->out->error) {
        rec = sort_key_strip(r->spec, &rec);
        outbuf_record(r->out, &rec, r->spec->sep);
        r->stats.records++;
    }
    return rc < 0 ? merge_failed(r, rc) : 0;
}

/* --- one line for each key -------------------------------------------------------------------- */

/* Of a record that the map has not combined. */
static int read_partial(void *reducer, const struct record *rec, struct bytes *ret)
{
    static const uint8_t one[AGGREGATE_INTEGER_BYTES] = {1};
    struct reducer *r = reducer;
    r->stats.records++;
    if (combine_op_of(r->spec) == COMBINE_COUNT) {
        *ret = bytes_of(one, sizeof one);
        return 1;
    }
    struct record line = sort_key_strip(r->spec, rec);
    int rc = values_read(&r->values, line.key, values_split(&r->values, &line), ret, r->msg);
    return rc < 0 ? skip_if_bad(r->skipper, rc, &line, r->msg) : 1;
}

static int next_key(struct reducer *r, struct record *ret)
{
    if (r->ranks)
        return merge_next(r->merge, ret);
    if (r->spec->has_distinct)
        return distinct_next(&r->distinct, r->merge, ret);
    return merge_next_sum(r->merge, maps_write_partials(r->spec) ? NULL : read_partial, r, ret);
}

static void write_result(void *reducer, struct bytes key, struct bytes result)
{
    struct reducer *r = reducer;
    const struct spec *s = r->spec;
    bool comma = s->table.point == ',';
    if (partial_write(result, s->sep, comma, &r->value_text) && spec_has_flat_keys(s)) {
        partial_write(result, CSV_FLAT, comma, &r->key_text); /* a time may contain the separator */
        r->value_text.n = 0;
        row_text_append_flat(s, enc_view(&r->key_text), &r->value_text);
    }
    struct record line = {key, enc_view(&r->value_text), true};
    if (s->select.total) { /* a blank line is no record of CSV */
        bool blank = !line.value.n && s->records.kind == FORMAT_CSV;
        line = (struct record){.key = blank ? bytes_str("\"\"") : line.value};
    } else if (spec_has_flat_keys(s)) {
        r->key_text.n = 0;
        row_text_append_flat(s, key, &r->key_text);
        line.key = enc_view(&r->key_text);
    }
    outbuf_record(r->out, &line, s->sep);
}

static void write_candidate(void *reducer, struct bytes key, struct bytes result)
{
    struct reducer *r = reducer;
    if (!r->candidates_error)
        r->candidates_error = spill_put(r->candidates, 0, &(struct record){key, result, true});
}

/* Of no rows there is no sum, but there is a number. */
static void write_empty_total(struct reducer *r)
{
    const struct spec *s = r->spec;
    struct enc *row = &r->value_text;
    bool any = false;
    for (const struct spec_aggregate *a = s->aggregates; a < s->aggregates + s->n_aggregates; a++) {
        bool counts = a->kind == BUILTIN_COUNT || a->kind == BUILTIN_DISTINCT;
        for (unsigned n = spec_aggregate_width(a, s->select.n - 1); n; n--) {
            enc_raw(row, "0", counts);
            enc_u8(row, (uint8_t)s->sep);
            any |= counts;
        }
    }
    if (any)
        outbuf_record(r->out, &(struct record){.key = {row->p, row->n - 1}}, s->sep);
}

static int not_comparable(struct reducer *r, struct bytes key, struct bytes values)
{
    g_autofree char *shown = excerpt(key);
    return errmsg_set(r->msg, -ERR_CONFIG,
                      "key \"%s\" has the values %.*s, which @min and @max cannot compare (list "
                      "one in null, or exclude its record with where)",
                      shown, (int)values.n, (const char *)values.p);
}

static int put_key(struct reducer *r, struct bytes key, struct bytes partial)
{
    r->stats.groups++;
    if (r->spec->reduce.builtin == BUILTIN_UNIQ) {
        outbuf_record(r->out, &(struct record){.key = key}, r->spec->sep);
        return 0;
    }
    int columns = partial_complete(partial, &r->result);
    if (columns == -ERR_CONFIG)
        return not_comparable(r, key, enc_view(&r->result));
    if (columns < 0 || (r->columns && columns != r->columns))
        return columns < 0 ? columns : -ERR_FORMAT;
    r->columns = columns;
    if (r->spec->reduce.top)
        top_add(&r->top, key, enc_view(&r->result));
    else
        write_result(r, key, enc_view(&r->result));
    return 0;
}

static int reduce_aggregates(struct reducer *r)
{
    struct record rec;
    int rc = 0;
    r->values = value_reader_of(r->spec);
    top_init(&r->top, r->spec->reduce.top);
    while (rc == 0 && !r->out->error && (rc = next_key(r, &rec)) > 0)
        rc = rec.has_value ? put_key(r, sort_key_strip(r->spec, &rec).key, rec.value) : 0;
    if (r->candidates)
        top_each(&r->top, TOP_BY_KEY, write_candidate, r);
    else if (r->spec->reduce.top)
        top_each(&r->top, TOP_LARGEST_FIRST, write_result, r);
    else if (r->spec->select.total && !r->stats.groups)
        write_empty_total(r);
    rc = rc < 0 ? rc : r->candidates_error;
    top_finish(&r->top);
    if (r->distinct.records || maps_write_partials(r->spec))
        r->stats.records = MAX(r->distinct.records, r->stats.groups);
    r->stats.empty = r->values.empty;
    if (rc == -ERR_FORMAT)
        return partial_columns_differ(r->msg);
    /* These two have their message already. */
    return rc < 0 && rc != -ERR_CONFIG && rc != -ERR_FAILED ? merge_failed(r, rc) : rc;
}

static void reducer_finish(struct reducer *r)
{
    distinct_reader_finish(&r->distinct);
    value_reader_finish(&r->values);
    enc_finish(&r->result);
    enc_finish(&r->key_text);
    enc_finish(&r->value_text);
}

int reduce_candidates(const struct spec *s, struct merge *m, const struct skipper *skipper,
                      struct spill_writer *out, struct reduce_stats *ret, struct errmsg *msg)
{
    struct outbuf unused = {0};
    struct reducer r = {
        .spec = s, .merge = m, .skipper = skipper, .out = &unused, .candidates = out, .msg = msg};
    int rc = reduce_aggregates(&r);
    reducer_finish(&r);
    *ret = r.stats;
    return rc;
}

int reduce_ranking(const struct spec *s, struct merge *m, struct outbuf *out, struct errmsg *msg)
{
    struct reducer r = {.spec = s, .merge = m, .out = out, .ranks = true, .msg = msg};
    int rc = reduce_aggregates(&r);
    reducer_finish(&r);
    return rc;
}

int reduce_builtin(const struct spec *s, const struct headings *h, struct merge *m,
                   const struct skipper *skipper, struct outbuf *out, struct reduce_stats *ret,
                   struct errmsg *msg)
{
    struct reducer r = {.spec = s, .merge = m, .skipper = skipper, .out = out, .msg = msg};
    int rc = spec_adds_up(s)                     ? reduce_aggregates(&r)
             : s->reduce.builtin == BUILTIN_JOIN ? join_reduce(s, h, m, out, &r.stats.records, msg)
                                                 : reduce_identity(&r);
    reducer_finish(&r);
    *ret = r.stats;
    return rc;
}
