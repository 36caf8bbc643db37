/* SPDX-License-Identifier: Apache-2.0 */
/*
 * spec.h - a job's specification: text in, checked values out. Pure; raftfs-job(5) is the manual.
 *
 * `key: value` lines; `#` in column 1 starts a comment; lines that begin with a blank continue the
 * value, verbatim minus their common indent. Every error names file, line, key and what to do:
 * `wc.job:3: reducer: unknown key (did you mean "reduce"?)`.
 *
 * A line `then:` begins another stage of the job: a map and a reduce of its own for what the stage
 * before has made. A struct spec is about one stage. Keys of the whole job say the same in each.
 * A stage with `repeat: N` counts as N stages.
 */
#pragma once

#include "cluster/base/err.h"
#include "cluster/base/level.h"
#include "mr/base/format.h"
#include "mr/base/formula.h"
#include "mr/base/order.h"
#include "mr/base/compression.h"
#include "mr/base/container.h"
#include "mr/base/table_options.h"
#include "mr/base/pipeline.h"

#define SPEC_BYTES_MAX  KIB(64)
#define SPEC_INPUTS_MAX 256
#define SPEC_FILES_MAX  100
#define JOB_NAME_MAX    100
#define SPEC_AFTER_MAX  16
#define SPEC_KEEP       10 /* earlier runs, if the key `keep` does not say */
#define SPEC_TRIES_MAX  100
#define SPEC_SKIP_MAX   10000
#define SPEC_STAGES_MAX 100
#define PRIORITY_MAX    1000
#define TOP_MAX         100000
#define SPEC_IN_DIR     "in" /* where `feed: files` puts the input */
#define SPLIT_DEFAULT   MIB(16)
#define EVERY_MS        10000 /* if the key `every` does not say */

enum builtin {
    BUILTIN_NONE,
    BUILTIN_WORDS,
    BUILTIN_GREP,
    BUILTIN_SELECT,
    BUILTIN_IDENTITY,
    BUILTIN_SORT,
    BUILTIN_JOIN,
    BUILTIN_COUNT, /* this and the following: spec_adds_up */
    BUILTIN_SUM,
    BUILTIN_MIN,
    BUILTIN_MAX,
    BUILTIN_AVG,
    BUILTIN_DISTINCT,
    BUILTIN_AGGREGATES, /* several of those six, or one with a column */
    BUILTIN_UNIQ
};

enum join_side { JOIN_LEFT, JOIN_RIGHT };
#define JOIN_SIDES 2

/* Which parts of the result begin with a header row. */
enum out_header { OUT_HEADER_NONE, OUT_HEADER_ALL, OUT_HEADER_FIRST };

/* What the map command runs once for: an item. */
enum each { EACH_NONE, EACH_FILE, EACH_LINE };

struct spec_command {
    char *text;           /* as written; NULL: the key was not given (reduce: a map-only job) */
    enum builtin builtin; /* BUILTIN_NONE: text is for /bin/sh -c, or: */
    char *library;        /* the path of a library whose function it is (raftfs/mapreduce.h) */
    char **args;          /* the library and what follows it */
    bool fold;            /* @words -i, @grep -i */
    bool invert, number;  /* @grep -v, -n */
    char *pattern;        /* @grep */
    unsigned top;         /* @top: so many of the keys; 0: all */
    bool alone[2];        /* @join: lines of the first and the other inputs that have no partner */
    bool no_pairs;        /* @join: and only those */
};

#define SPEC_AGGREGATES_MAX 1000

/* One aggregate of a reduce. Without a column @count counts rows, and others read each value column. */
struct spec_aggregate {
    enum builtin kind;    /* BUILTIN_COUNT to BUILTIN_DISTINCT */
    unsigned value;       /* the first value column of the map's records that it reads, from 0 */
    bool repeats;         /* an earlier aggregate reads the same */
    struct column column; /* as written; text NULL: none */
};

const char *spec_aggregate_name(enum builtin kind); /* with its @ */
static inline bool spec_counts_rows(const struct spec_aggregate *a)
{
    return a->kind == BUILTIN_COUNT && !a->column.text;
}
/* Its columns in the result, if records have so many value columns. */
static inline unsigned spec_aggregate_width(const struct spec_aggregate *a, unsigned values)
{
    return a->column.text || a->kind == BUILTIN_COUNT ? 1 : values;
}

/* A file of the file system that tasks find in their directory. */
struct spec_file {
    char *path;
    char *name; /* in the directory */
    /* A command names it by its path, and not the key `files`. It may be absent, and is brought if the
     * command begins with the path of one that is not. */
    bool in_command;
};

/* What is known of the output of a stage. {0}: nothing, as after a command. */
struct stage_rows {
    char sep;        /* built-ins wrote it between the fields, of which each row has as many */
    bool selected;   /* the fields come from @select */
    bool escaped;    /* by row_append_field */
    bool several;    /* there is more than one */
    bool has_values; /* after the key */
};

struct spec {
    /* That nodes must speak to read this text (cluster/base/level.h). No result may depend on it. */
    unsigned level;
    const char *below_level; /* what to write instead, if that is above LEVEL_OLDEST; static */
    bool old_rules; /* the run follows those of 0.7.0 (mr/rules.h); the parser leaves it false */
    unsigned stage;    /* the one that this is about: 0, 1, ... */
    unsigned stages;   /* of the job */
    unsigned repeat;   /* stages that have the same text; 0: the key is not given */
    bool check;        /* the job ends once it is planned */
    bool in_order;     /* one task at a time, for debugging */
    GPtrArray *inputs; /* of char *: globs or directories; of later stages: none */
    unsigned input_line;
    bool snapshot;    /* inputs and side inputs are read from a snapshot of its own */
    GPtrArray *files; /* of struct spec_file, names differ; those of `files` first */
    unsigned files_line, encoding_line;
    struct spec_command map, reduce;
    enum each each; /* with EACH_FILE, `split` and `pack` are 0 */
    bool names_item; /* the text of the map refers to its arguments, or to MR_INPUT */
    /* Of the reduce. Their columns are added to `select`, which may make the map BUILTIN_SELECT. */
    struct spec_aggregate *aggregates;
    unsigned n_aggregates;
    bool has_distinct; /* one of them is @distinct */
    bool combine;      /* fold values of equal keys in the map tasks; no reduce that is a command */
    char *combiner;    /* a command that gets the output of each map task first; NULL: none */
    unsigned reduces;  /* 0: to be chosen at planning */
    uint64_t split;    /* bytes of a map task's input; 0: no file is cut */
    uint64_t pack;     /* small files share a task up to so many bytes; 0: one task per file */
    bool feeds_files;  /* commands find their input in SPEC_IN_DIR */
    bool job_has_feed; /* some stage has the key `feed` */
    bool command_header; /* with that, `header`: they print one, even if the input is JSON */
    bool own_header;     /* the key `header` is given */
    bool header_unsaid;  /* the map may be an engine that prints one, and the key is missing */
    bool after_rows;     /* the previous stage is known to write no header */
    bool owes_header;    /* the next stage takes the first row of a piped script for one */
    bool map_reads_text; /* the map is made of standard filters that work on lines; line_filter_check */
    bool own_split;      /* the key `split` is given */
    bool auto_reduces;   /* `reduces: auto` is written */
    bool even_splits;  /* their size is chosen at planning, from about `pack` up */
    struct format format;  /* of what the map gets */
    struct format records; /* of what it makes, and of all that is made of that */
    char sep;
    bool blanks;                /* sep: BLANKS; results are then separated by TABs */
    struct table_options table; /* how the input is read as a table, if it is one */
    struct selection select;    /* of @select */
    bool after_select;          /* an earlier stage has @select */
    struct stage_rows rows_in;  /* of the previous stage */
    bool omits_sep;             /* so each of these rows is a single field here */
    unsigned sort_fields;       /* that its lines need for `sort` and `partition`; 0: not checked */
    struct order sort;          /* of what reduces get */
    /* Partitions are ranges in the order of `parts`, which are the first keys of `sort`; or else by the
     * hash of their fields. */
    bool range;
    struct order parts;
    bool whole_lines;         /* a line is all key, whatever it has in it */
    bool own_sort, own_parts; /* other than -k1,1, the order and the hash of records' keys */
    char *sort_text, *partition_text; /* as written; NULL: not given */
    enum compression out_compression;
    enum out_header out_header;
    bool out_formulas;            /* a report has them without guards (mr/base/formula.h) */
    struct selection out_columns; /* the names in it; none: those of the selected columns */
    /* Of a @join of columns; otherwise empty. Its map is then BUILTIN_SELECT, whatever its text. */
    struct selection join_columns[JOIN_SIDES];
    unsigned tries;
    unsigned skip_bad;   /* records that may be left out */
    bool backup;         /* a late task may begin once more while it runs */
    int priority;        /* among the jobs of its user; the highest comes first */
    bool pipefail;       /* a pipeline fails with any of its parts */
    bool own_pipefail;   /* the key is given */
    uint8_t ok_exit[32]; /* bit n: exit code n means success */
    uint64_t timeout_ms; /* without progress */
    uint64_t memory;     /* that each of the commands' processes may use */
    uint64_t cpu_s;      /* 0: no limit */
    uint64_t disk;       /* the largest file a command may write */
    bool own_disk;       /* the spec sets that, so it holds for all that a task writes */
    uint32_t expansion;  /* the ratio of mr/base/expansion.h; 0: that of the format */
    GPtrArray *env;      /* of char *: NAME=value */
    char *output;        /* where the result goes besides /jobs/NAME/out; NULL: nowhere */
    unsigned output_line;
    bool overwrite;   /* it replaces an earlier result there */
    GPtrArray *after; /* of char *: jobs that must be done first */
    unsigned after_line;
    unsigned keep_runs; /* earlier runs with a result that stay, and as many without */
    uint64_t keep_s;    /* not 0: instead, all that ended less long ago */
    bool incremental;   /* mode: keep */
    uint64_t every_ms;  /* at most so often; 0: it is not kept */
};

/* Gives a key a value of one line, in the text of a valid spec with one stage. Returns NULL, or what is wrong with the
 * value (g_free); the text is unchanged then. */
char *spec_rewrite_key(GString *text, const char *name, const char *value);

/* Checks all stages, and gives the first. file: the name errors begin with. -ERR_CONFIG with msg. */
NODISCARD int spec_parse(const char *file, const char *text, size_t n, struct spec **ret,
                         struct errmsg *msg);
/* For a new job, after spec_parse: refuses an encoding that this machine does not know. -ERR_CONFIG with msg. */
NODISCARD int spec_check_encodings(const char *file, const char *text, size_t n,
                                   struct errmsg *msg);
/* One stage of a text that was checked. This parses those before it, too. */
NODISCARD int spec_parse_stage(const char *file, const char *text, size_t n, unsigned stage,
                               struct spec **ret, struct errmsg *msg);
/* The stage after `before`, or the first after NULL. */
NODISCARD int spec_parse_next(const char *file, const char *text, size_t n,
                              const struct spec *before, struct spec **ret, struct errmsg *msg);
void spec_destroy(struct spec *s);
DEFINE_CLEANUP(struct spec *, spec_destroy)

/* Those that are not empty; g_strfreev. */
char **spec_path_components(const char *path);
/* Whether this input pattern selects a file with that path, by the rules of mr/glob.h. */
bool spec_input_matches(const char *input, const char *file);
/* NULL, or why the map of `each: file` would write outside the result. The parser cannot refuse that, because
 * earlier releases have run it. */
const char *spec_check_item_path(const struct spec *s);
/* The path of an input file below the fixed part of its pattern, without `.` and `..`; g_free. */
char *spec_item_name(const struct spec *s, const char *path);

/* Of struct spec_file. */
GPtrArray *spec_files_create(void);
/* Adds the paths among the words of a command that begins with a path: `/a/m.py -x /b/stop` has
 * two. Other commands have none, as a path in them may be anything, such as a pattern of grep. */
void spec_add_command_files(GPtrArray *files, const char *command);
/* The absolute paths that any command spells out, as in `sh /a/m.sh --table=/b/t`, except where it redirects its
 * output. Of char *; g_ptr_array_unref. */
GPtrArray *spec_command_paths(const char *command);
/* Adds those, and the quoted strings within a word that begin with a slash, which may be only the end of a path. */
void spec_add_possible_paths(GPtrArray *paths, const char *command);
/* Adds the library of a command, if it has one. NULL, or what is wrong; g_free. */
char *spec_add_library(GPtrArray *files, const struct spec_command *c);
/* The same command with a dot before those of its words that are in `paths` (of char *). NULL: the
 * first is not. */
char *spec_command_here(const char *command, const GPtrArray *paths);

/* Every key with its final value, one per line, for `plan`. */
void spec_print(const struct spec *s, GString *out);

/* What this stage makes is the result of the job. */
static inline bool spec_is_last_stage(const struct spec *s)
{
    return s->stage == s->stages - 1;
}

/* Its commands have $MR_OUT, for files of the result. With `skip-bad` each run gets an empty one, so the
 * splits of a task could not append to the same file. */
static inline bool spec_has_out_dir(const struct spec *s)
{
    return spec_is_last_stage(s) && (!s->skip_bad || s->each || !s->pack);
}

/* Is it a command for the shell? */
static inline bool spec_runs(const struct spec_command *c)
{
    return c->text && c->builtin == BUILTIN_NONE && !c->library;
}

/* Its reduce makes one line of all that have the same key. */
static inline bool spec_adds_up(const struct spec *s)
{
    return s->reduce.builtin >= BUILTIN_COUNT;
}

/* It does so with columns: those of keys and values are without quotes, and joined by CSV_FLAT. */
static inline bool spec_has_flat_keys(const struct spec *s)
{
    return spec_adds_up(s) && !s->whole_lines && (s->select.n || s->records.kind == FORMAT_CSV);
}

/* Of a file that is one of the inputs: the left side is what the first pattern names. */
enum join_side join_side(const struct spec *s, const char *path);
/* Of all input files (of char *): has the first pattern left files to the others? NULL, or what is
 * wrong; g_free. */
char *spec_check_join_files(const struct spec *s, const GPtrArray *paths);

static inline bool spec_joins_columns(const struct spec *s)
{
    return s->join_columns[JOIN_LEFT].n > 0;
}
/* `where` filters before the join, so with -a or -v it must not take the partners from rows that stay.
 * Bit i of has[side]: condition i applies to that side. NULL, or what is wrong; g_free. */
char *spec_check_join_where(const struct spec *s, const uint64_t has[JOIN_SIDES]);
/* With -v, the result has no columns of a side whose rows are not wanted. */
static inline bool spec_join_writes(const struct spec *s, enum join_side side)
{
    return !s->reduce.no_pairs || s->reduce.alone[side];
}
/* The columns to read from a file are those of its side. Without such a join all are on the left. */
static inline enum join_side spec_side(const struct spec *s, const char *path)
{
    return spec_joins_columns(s) ? join_side(s, path) : JOIN_LEFT;
}
/* The files of each side of any join have their own headers. */
static inline enum join_side spec_header_side(const struct spec *s, const char *path)
{
    return s->reduce.builtin == BUILTIN_JOIN ? join_side(s, path) : JOIN_LEFT;
}
static inline const struct selection *spec_side_selection(const struct spec *s, enum join_side side)
{
    return side == JOIN_LEFT ? &s->select : &s->join_columns[side];
}
/* Is one of them `*`? */
bool spec_selects_rest(const struct spec *s);
/* Does the first file decide the order of the columns? */
static inline bool spec_follows_first_file(const struct spec *s)
{
    return s->table.one_order || spec_selects_rest(s);
}
/* Do its tasks need the names of the columns of the first input files (mr/task/builtin/headings.h)? */
bool spec_needs_headings(const struct spec *s);
static inline bool spec_part_has_header(const struct spec *s, bool first_part)
{
    return s->out_header == OUT_HEADER_ALL || (s->out_header == OUT_HEADER_FIRST && first_part);
}

/* c: its map or its reduce. */
static inline bool spec_gets_files(const struct spec *s, const struct spec_command *c)
{
    return s->feeds_files && spec_runs(c);
}
/* Does the command have a path in SPEC_IN_DIR? */
bool spec_names_in_dir(const char *command);
/* The bytes of input to plan for such a command, at most. */
uint64_t spec_files_budget(const struct spec *s);
/* Do reduce tasks get the header row of the map output (mr/service/header_row.h)? */
static inline bool spec_passes_header(const struct spec *s)
{
    return s->command_header && s->reduce.text;
}
/* Does a command print the header row of what the stage makes? */
static inline bool spec_prints_header(const struct spec *s)
{
    return s->command_header && spec_gets_files(s, s->reduce.text ? &s->reduce : &s->map);
}
static inline bool spec_part_has_printed_header(const struct spec *s, bool first_part)
{
    return spec_prints_header(s) && spec_part_has_header(s, first_part) && !s->out_columns.n;
}
/* What to do about a command that should print a header row, and does not. */
const char *spec_header_remedy(const struct spec *s);
/* Do its aggregates get the names of their columns from the header row that the map command prints? */
static inline bool spec_aggregates_printed(const struct spec *s)
{
    return s->n_aggregates && s->command_header && spec_gets_files(s, &s->map);
}
/* Then this finds the columns among those names. NULL, or what is wrong; g_free. */
char *spec_bind_aggregates(struct spec *s, char **names);
/* NULL if the map gets such a file, whole and unchanged. Otherwise what the user can do. */
const char *spec_container_remedy(const struct spec *s, const struct container *c);

/* `split: file` gives a command each file as it is. */
static inline bool input_is_verbatim(const struct spec *s)
{
    return s->pack == 0 && spec_runs(&s->map) && !s->table.syntax;
}
/* Otherwise only binary files reach it so (mr/base/binary.h), unless keys say that the input is text. */
static inline bool input_may_be_binary(const struct spec *s)
{
    return s->format.kind == FORMAT_LINE && spec_runs(&s->map) && !s->table.syntax &&
           !s->each && !input_is_verbatim(s);
}
/* Selected fields may contain what separates fields and records of the result (row_append_field). */
static inline bool spec_escapes_fields(const struct spec *s)
{
    return s->table.syntax >= TABLE_CSV || s->table.escaped;
}
/* What is to be undone before the map gets a file. */
static inline enum compression input_compression(const struct spec *s, struct bytes path)
{
    return input_is_verbatim(s) ? COMPRESSION_NONE : compression_of(path);
}

/* True if a file's first bytes decide whether it is compressed. Otherwise only its name does. */
static inline bool input_is_detected(const struct spec *s)
{
    return !s->stage && s->format.kind != FORMAT_FIXED && !input_is_verbatim(s) &&
           !(spec_runs(&s->map) && !s->each && pipeline_decompresses(s->map.text));
}

/* True if they decide whether it is a container (mr/base/container.h). */
static inline bool input_is_examined(const struct spec *s)
{
    if (s->format.kind == FORMAT_FIXED)
        return false;
    return s->feeds_files || (s->stage ? !input_is_verbatim(s) : input_is_detected(s));
}

/* Can a compressed file be split between its members? Quotes and titles need the text before them. */
static inline bool spec_splits_members(const struct spec *s)
{
    return s->format.kind != FORMAT_CSV && table_first_line(&s->table) == 1 &&
           !(s->table.header && s->table.comment);
}

/* The table reader knows only its options, so those have a copy. */
static inline void spec_use_old_rules(struct spec *s, bool old)
{
    s->old_rules = s->table.old_rules = old;
}

/* Does the map convert UTF-16, and remove a byte order mark, although it reads no table? Such a file is not split. */
static inline bool spec_converts_lines(const struct spec *s)
{
    return (s->map.builtin == BUILTIN_WORDS || s->map.builtin == BUILTIN_GREP) && !s->stage &&
           s->format.kind == FORMAT_LINE && !s->table.syntax && !s->old_rules;
}

/* Is the result a report, in which built-ins guard what would be a formula? */
static inline bool spec_guards_formulas(const struct spec *s)
{
    return spec_is_last_stage(s) && s->out_header && s->records.kind == FORMAT_CSV &&
           s->records.sep != FORMULA_GUARD && !s->out_formulas && !s->old_rules;
}

static inline bool spec_exit_ok(const struct spec *s, int code)
{
    return code >= 0 && code < 256 && (s->ok_exit[code / 8] & (1u << (code % 8)));
}

/* Letters, digits and ._+@-; not first a dot; at most JOB_NAME_MAX bytes; not a reserved name. */
bool job_name_ok(const char *name, size_t n);
/* "wc.job" -> "wc" in g_malloc'd memory; NULL if the file name is no job's. */
char *job_name_of_file(const char *file);
