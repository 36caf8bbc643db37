/* SPDX-License-Identifier: Apache-2.0 */
/* How commands get their input: the key `feed`, and files that are not text. */
#include "mr/spec/spec_keys.h"

#include <string.h>

#define INCREMENTAL_SPLIT MIB(64) /* it must not depend on the size of the input */
#define TASK_TEXT_MAX     GIB(1)  /* bounds the work that a failure wastes */

char *spec_set_feed(struct spec *s, const char *value)
{
    s->feeds_files = g_ascii_strcasecmp(value, "files") == 0;
    if (s->feeds_files || g_ascii_strcasecmp(value, "pipe") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is neither pipe nor files", value);
}

/* Sizes are estimates: text may be compressed, and partitions uneven. */
uint64_t spec_files_budget(const struct spec *s)
{
    return MIN(TASK_TEXT_MAX, s->disk / 4);
}

void spec_complete_header(struct spec *s)
{
    s->command_header = s->feeds_files && s->table.header;
    bool makes_rows =
        spec_runs(&s->map) || s->map.builtin == BUILTIN_SELECT || s->records.kind == FORMAT_CSV;
    if (s->feeds_files && s->table.header == 1 && s->table.syntax == TABLE_JSON && makes_rows)
        s->table.header = 0;
}

bool spec_names_in_dir(const char *command)
{
    return g_regex_match_simple("\\b" SPEC_IN_DIR "/", command, G_REGEX_RAW, 0);
}

/* Files of any format can be copied, measured and cut by bytes. */
static bool map_reads_text(const struct spec *s)
{
    static const char by_bytes[] = "^(\\s*(cat|(wc|head|tail) +-c)[^|;&\\n]*+[|;&\\n]*+)+$";
    if (!spec_runs(&s->map) || !pipeline_only_filters(s->map.text))
        return false;
    if (!g_regex_match_simple(by_bytes, s->map.text, G_REGEX_RAW, 0))
        return true;
    return !strstr(s->map.text, " -c") && (s->reduce.text || s->table.syntax);
}

/* Otherwise rows would be partitioned by a first column that the command may not group by. */
static bool chooses_key(const struct spec *s)
{
    bool whole_rows = s->map.builtin == BUILTIN_IDENTITY || s->map.builtin == BUILTIN_GREP;
    return !whole_rows || s->partition_text;
}

static bool map_has_header(const struct spec *s)
{
    return !s->map.library && s->map.builtin != BUILTIN_WORDS && !s->map.number;
}

static bool may_be_engine(const struct spec_command *c)
{
    return spec_runs(c) && !pipeline_only_filters(c->text);
}

bool spec_omits_header(const struct spec *s)
{
    return s->feeds_files && !s->own_header &&
           (may_be_engine(&s->map) || may_be_engine(&s->reduce));
}

static bool makes_rows_of_json(const struct spec *s)
{
    return s->table.syntax == TABLE_JSON && (s->select.n || s->records.kind == FORMAT_CSV) &&
           map_has_header(s);
}

static char *check_commands(const struct spec *s, const char **ret_key)
{
    *ret_key = "feed";
    if (!spec_runs(&s->map) && !spec_runs(&s->reduce))
        return g_strdup("files are for commands, and this stage has none (remove feed)");
    if (s->command_header && spec_runs(&s->reduce) && !map_has_header(s))
        return g_strdup("the reduce needs a header row, which this map does not write (move the "
                        "reduce to another stage, after then:)");
    if (s->reduce.builtin == BUILTIN_JOIN)
        return g_strdup("@join must know the file of each line (join first, and move feed and the "
                        "command to another stage, after then:)");
    if (makes_rows_of_json(s) && spec_omits_header(s))
        return g_strdup(
            "rows that are made of JSON need the key header (write header: yes if the "
            "command reads or prints a header row, as DuckDB does; or else header: no)");
    for (guint i = 0; i < s->files->len; i++) {
        const struct spec_file *f = s->files->pdata[i];
        if (strcmp(f->name, SPEC_IN_DIR) == 0 || g_str_has_prefix(f->name, SPEC_IN_DIR "/"))
            return g_strdup_printf("the name in is needed for the input (write files: %s=NAME)",
                                   f->path);
    }
    *ret_key = "combine";
    if (s->combiner)
        return g_strdup(
            "cannot be a command with feed: files (remove it, or aggregate in the map)");
    return NULL;
}

char *spec_check_feed(struct spec *s, bool own_split, const char **ret_key)
{
    if (spec_gets_files(s, &s->map) && !own_split) {
        s->even_splits = !s->incremental;
        s->pack = MIN(s->incremental ? INCREMENTAL_SPLIT : s->pack, spec_files_budget(s));
        s->split = s->split ? s->pack : 0;
    }
    s->own_split = own_split;
    s->header_unsaid = may_be_engine(&s->map) && spec_omits_header(s);
    s->map_reads_text = map_reads_text(s);
    if (spec_gets_files(s, &s->reduce) && !s->reduces && !s->auto_reduces && !chooses_key(s))
        s->reduces = 1;
    return s->feeds_files ? check_commands(s, ret_key) : NULL;
}

const char *spec_container_remedy(const struct spec *s, const struct container *c)
{
    if (c->is_table && s->header_unsaid)
        return "so the key header must say what the command prints: write header: yes for a header "
               "row, as from DuckDB; or else header: no";
    if (spec_gets_files(s, &s->map) && (c->is_table || !s->pack))
        return s->table.where.n ? "remove where, and filter in the command" : NULL;
    if (spec_runs(&s->map) && !s->feeds_files && !s->table.header && !s->table.where.n &&
        !s->table.encoding)
        return NULL;
    if (c->is_table)
        return "exclude it, or use feed: files and a map command that reads this format";
    return "unpack or exclude it, or use feed: files, split: file and a map command that reads "
           "this format";
}
