/* SPDX-License-Identifier: Apache-2.0 */
/*
 * spec_keys.h - the keys of a specification, for the files spec_*.c.
 *
 * To add a key: one entry here, and its function in the file of its kind. The function changes the spec, and
 * gives NULL or what is wrong with the value, in memory of g_malloc. spec.c puts the place before it.
 */
#pragma once

#include "mr/spec/spec.h"

typedef char *spec_set_fn(struct spec *s, const char *value);

/* Name and function. The function of a key that not all supported levels have calls spec_needs. */
#define SPEC_KEYS(KEY)                                                                             \
    /* spec_io.c: what is read and written */                                                      \
    KEY("input", spec_set_input)                                                                   \
    KEY("files", spec_set_files)                                                                   \
    KEY("split", spec_set_split)                                                                   \
    KEY("format", spec_set_format)                                                                 \
    KEY("sep", spec_set_sep)                                                                       \
    /* spec_table.c: the input as a table */                                                       \
    KEY("header", spec_set_header)                                                                 \
    KEY("where", spec_set_where)                                                                   \
    KEY("encoding", spec_set_encoding)                                                             \
    KEY("decimal", spec_set_decimal)                                                               \
    KEY("null", spec_set_null)                                                                     \
    KEY("comment", spec_set_comment)                                                               \
    KEY("skip-lines", spec_set_skip_lines)                                                         \
    KEY("escape", spec_set_escape)                                                                 \
    KEY("trim", spec_set_trim)                                                                     \
    /* spec_out_header.c: the header row of the result */                                          \
    KEY("out-header", spec_set_out_header)                                                         \
    KEY("out-columns", spec_set_out_columns)                                                       \
    /* spec_work.c: what is done */                                                                \
    KEY("map", spec_set_map)                                                                       \
    KEY("reduce", spec_set_reduce)                                                                 \
    KEY("combine", spec_set_combine)                                                               \
    KEY("reduces", spec_set_reduces)                                                               \
    KEY("repeat", spec_set_repeat)                                                                 \
    /* spec_feed.c: how commands get their input */                                                \
    KEY("feed", spec_set_feed)                                                                     \
    /* spec_each.c: one command for each item */                                                   \
    KEY("each", spec_set_each)                                                                     \
    /* spec_order.c: in which order */                                                             \
    KEY("sort", spec_set_sort)                                                                     \
    KEY("partition", spec_set_partition)                                                           \
    /* spec_limits.c: how tasks run */                                                             \
    KEY("ok-exit", spec_set_ok_exit)                                                               \
    KEY("skip-bad", spec_set_skip_bad)                                                             \
    KEY("pipefail", spec_set_pipefail)                                                             \
    KEY("tries", spec_set_tries)                                                                   \
    KEY("backup", spec_set_backup)                                                                 \
    KEY("timeout", spec_set_timeout)                                                               \
    KEY("memory", spec_set_memory)                                                                 \
    KEY("cpu", spec_set_cpu)                                                                       \
    KEY("disk", spec_set_disk)                                                                     \
    KEY("expansion", spec_set_expansion)                                                           \
    KEY("env", spec_set_env)                                                                       \
    /* spec_keys.c: no keys */                                                                     \
    KEY("native", spec_set_native)                                                                 \
    KEY("input-list", spec_set_unsupported)                                                        \
    KEY("net", spec_set_unsupported)                                                               \
    KEY("notify", spec_set_unsupported)                                                            \
    KEY("reduce-each", spec_set_unsupported)

/* The same, of keys that are about the whole job, whatever its stages. */
#define SPEC_WHOLE_KEYS(KEY)                                                                       \
    KEY("then", spec_set_then)                                                                     \
    /* spec_work.c */                                                                              \
    KEY("mode", spec_set_mode)                                                                     \
    /* spec_limits.c */                                                                            \
    KEY("priority", spec_set_priority)                                                             \
    /* spec_io.c */                                                                                \
    KEY("snapshot", spec_set_snapshot)                                                             \
    KEY("out-format", spec_set_out_format)                                                         \
    /* spec_out_header.c */                                                                        \
    KEY("out-formulas", spec_set_out_formulas)                                                     \
    /* spec_chain.c: other jobs, other runs */                                                     \
    KEY("output", spec_set_output)                                                                 \
    KEY("overwrite", spec_set_overwrite)                                                           \
    KEY("after", spec_set_after)                                                                   \
    KEY("keep", spec_set_keep)                                                                     \
    KEY("every", spec_set_every)

#define SPEC_DECLARE(name, set) spec_set_fn set;
SPEC_KEYS(SPEC_DECLARE)
SPEC_WHOLE_KEYS(SPEC_DECLARE)
#undef SPEC_DECLARE

struct spec_key {
    const char *name;
    spec_set_fn *set;
    bool whole; /* it is about the whole job */
};
/* In any case of its letters. NULL: there is no such key, and *ret_why is what to say. */
const struct spec_key *spec_find_key(const char *name, char **ret_why);

/* Nodes must speak this level to read the text. instead: static; tells the user how to do without. */
static inline void spec_needs(struct spec *s, unsigned level, const char *instead)
{
    if (level <= s->level)
        return;
    s->level = level;
    s->below_level = instead;
}

/* spec_spelling.c. The value itself, unless it cannot be meant literally; g_free. */
char *spec_meant_value(const char *key, const char *value);
/* What to try, in this order, if the key refuses that. Of char *. */
GPtrArray *spec_other_spellings(const char *key, const char *value);
/* The items of `[a, b]` or of lines like `- a`, without quotes; g_strfreev. NULL: it is no list. */
char **spec_list_items(const char *value);

/* spec_null.c. Only if the key is given. */
void spec_print_null(const struct spec *s, GString *out);

/* spec_rows.c. Of a stage that is complete. */
struct stage_rows spec_rows_written(const struct spec *s);
/* For spec_check_table: completes what depends on `rows_in`. */
void spec_complete_rows(struct spec *s, bool own_sep);
/* The last field, from 1, at which a key of `sort` or `partition` begins; 0: -t makes other fields. */
unsigned spec_last_sort_field(const struct spec *s);

/* spec_values.c. NULL, or what is wrong; *ret stays then. */
char *spec_read_number(const char *value, unsigned lo, unsigned hi, unsigned *ret);
char *spec_read_signed(const char *value, unsigned hi, int *ret); /* from -hi */
char *spec_read_size(struct spec *s, const char *value, uint64_t lo, uint64_t *ret);
char *spec_read_time(struct spec *s, const char *value, uint64_t *ret_ms);

/* spec_paths.c. Appends the words (char *) of a list of paths: "a b", 'a b' and a\ b are one. */
char *spec_read_words(const char *value, GPtrArray *ret);

/* spec_files.c. Of struct spec_file. Adds what a word of `files` says: PATH or PATH=NAME. */
char *spec_add_file(GPtrArray *files, const char *word);

/* spec_builtin.c. Reads the text of one of the spec's commands, which begins with @. */
char *spec_set_builtin(struct spec *s, struct spec_command *c);

/* spec_aggregate.c. Reads the aggregates of the reduce; an empty text means @count. */
char *spec_set_aggregates(struct spec *s, const char *at);
/* Before spec_complete_result: finds their columns. */
char *spec_complete_aggregates(struct spec *s);

/* spec_io.c. Completes the formats; are the keys `sep` and `split` given? */
char *spec_check_format(struct spec *s, bool own_sep, bool own_split);

/* spec_table.c. Reads the columns of @select. */
char *spec_set_select(struct spec *s, struct spec_command *c);
/* Completes `table`, before the formats are; *ret_key is the one that is wrong. */
char *spec_check_table(struct spec *s, bool own_sep, const char **ret_key);
/* After that: can the input have such a column? */
char *spec_check_column(const struct spec *s, const struct column *c);
/* Does the stage sort, compare or calculate with numbers? */
bool spec_reads_numbers(const struct spec *s);
void spec_print_table(const struct spec *s, GString *out);

/* spec_join.c. Reads the options and columns of @join. */
char *spec_set_join(struct spec *s, struct spec_command *c, char **args);
/* Makes the map select the first column as key, and all others. */
void spec_select_all(struct spec *s);
/* Before spec_check_table: completes `join_columns`. After it: can the input have them? */
char *spec_complete_join(struct spec *s);
char *spec_check_join_columns(const struct spec *s);

/* spec_out_header.c. Between spec_complete_join and spec_check_table; *ret_key is the one that is wrong. */
char *spec_complete_result(struct spec *s, bool own_out_header, const char **ret_key);
/* Is its output known to have no header? */
bool spec_writes_only_rows(const struct spec *s);
/* Must a piped command that gets no header print one, whose absence the next stage would not notice? */
bool spec_owes_header(const struct spec *s, const struct spec *next);
/* Does a stage expect a header if and only if the one before writes one? */
char *spec_check_header_passed(const struct spec *before, const struct spec *s);
void spec_print_result(const struct spec *s, GString *out);

/* spec_feed.c. Once the formats and the side inputs are known; *ret_key is the one that is wrong. */
char *spec_check_feed(struct spec *s, bool own_split, const char **ret_key);
/* For rows that are made of JSON, no input file shows whether they have a header, and an engine may expect
 * and print one. So does the stage run such a command on files without the key `header`? */
bool spec_omits_header(const struct spec *s);
/* Decides what `header` applies to, before anything depends on that. */
void spec_complete_header(struct spec *s);

/* spec_order.c. Once all else is known; *ret_key is the one that is wrong. */
char *spec_check_order(struct spec *s, const char **ret_key);
