/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sort_key.h - builds the shuffle key and the partition of a record, for jobs that need more
 * than the default order: `sort`, `partition`, CSV, `combine` commands and most built-in
 * reduces.
 *
 * Collecting, spilling and merging only compare keys as bytes. For another order, a record gets
 * a binary sort key (mr/base/order.h):
 *
 *     sort key                               -> the line
 *     sort key, key, u32 length of the key   -> the value, for a reduce that aggregates
 *
 * The second form keeps equal keys adjacent in any order, so that they can be combined.
 */
#pragma once

#include "mr/spec/spec.h"
#include "mr/task/builtin/distinct.h"
#include "mr/task/sort/sort_fields.h"

struct sort_key_builder {
    const struct spec *spec;
    struct sort_fields fields;
    struct enc key;
    GByteArray *flat; /* the fields of a CSV record */
    GByteArray *line; /* a line built from a key and a value */
    struct distinct_writer distinct;
    enum join_side side;         /* @join: of the present file */
    struct collector *collector; /* has the spec's combiner; NULL: none yet */
};

static inline bool sort_key_needed(const struct spec *s)
{
    return s->records.kind == FORMAT_CSV || s->own_sort || s->own_parts || s->whole_lines ||
           s->combiner || s->reduce.builtin > BUILTIN_SUM || s->select.n;
}
/* For a reduce that aggregates: what its combiner keeps. */
enum combine_op combine_op_of(const struct spec *s);
/* Or the values as text? Earlier releases do that for a single aggregate with `combine: none`. */
static inline bool maps_write_partials(const struct spec *s)
{
    return s->combine || s->has_distinct || s->reduce.builtin == BUILTIN_AGGREGATES;
}

void sort_key_init(struct sort_key_builder *a, const struct spec *s);
void sort_key_finish(struct sort_key_builder *a);
void sort_key_begin_file(struct sort_key_builder *a, const char *path);
/* As collect_record, with a whole line. */
NODISCARD int sort_key_collect_line(struct sort_key_builder *a, struct collector *c,
                                    struct bytes line, struct errmsg *msg);
/* The same for a key and a value, which are joined to a line. */
NODISCARD int sort_key_collect_record(struct sort_key_builder *a, struct collector *c,
                                      const struct record *r, struct errmsg *msg);

/* The same for a reduce that aggregates. The order is taken from `fields`. */
NODISCARD int sort_key_add_up(struct sort_key_builder *a, struct collector *c,
                              const struct record *line, struct bytes fields, struct errmsg *msg);
/* The same for a record that is split already, if maps_write_partials. */
NODISCARD int sort_key_add_values(struct sort_key_builder *a, struct collector *c, struct bytes key,
                                  struct values values, struct errmsg *msg);

/* Removes the sort key from a merged record. The result may be a line that is all key. */
struct record sort_key_strip(const struct spec *s, const struct record *r);
/* The same, with the line split into key and value. flat: a buffer for a CSV key. */
struct record sort_key_strip_fields(const struct spec *s, const struct record *r, GByteArray *flat);
