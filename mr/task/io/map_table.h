/* SPDX-License-Identifier: Apache-2.0 */
/*
 * map_table.h - the input of a map task that is a table (mr/table/reader.h). The rows of @select go
 * straight to the map's output. Other maps get records, without the header and what `where` rejects.
 *
 *     map_table_begin(&t, offset);                   after input_begin
 *     while ((rc = map_table_step(&t)) > 0)          built-ins and functions
 *     while ((rc = map_table_next(&t, &bytes)) > 0)  or a command
 *
 * Errors come with the task's msg.
 */
#pragma once

#include "mr/table/reader.h"
#include "mr/task/builtin/rows.h"
#include "mr/task/io/input.h"

/* Runs a built-in or a function on records. */
typedef int map_table_fn(void *ctx, const struct table_text *text);

struct map_table {
    struct input *input;
    struct row_output rows;
    map_table_fn *map;
    void *ctx;
    struct table_reader *reader;
    bool ended;
    uint64_t bytes_in;
    /* For a command: */
    GByteArray *text;
    bool text_taken;
    uint64_t first, next; /* offsets of its input so far; `first` is PLACE_UNKNOWN after a gap */
};

void map_table_init(struct map_table *t, struct input *input, struct map_out *out,
                    map_table_fn *map, void *ctx);
void map_table_finish(struct map_table *t);
/* table_begin, with the columns and conditions that the spec has for this file. */
void map_table_begin_file(struct table_reader *r, const struct spec *s, const char *path);
/* For table_sink.follows_headers. */
bool map_table_follows_headers(const struct spec *s);
/* offset: of the split in its file. Afterwards table_header(t->reader) is known. */
NODISCARD int map_table_begin(struct map_table *t, uint64_t offset);
NODISCARD int map_table_step(struct map_table *t);
/* *ret is borrowed until the next call. */
NODISCARD int map_table_next(struct map_table *t, struct bytes *ret);
/* Reports what was left out on purpose. */
void map_table_count(const struct map_table *t);
