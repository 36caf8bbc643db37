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

static bool names_resources(const char *command)
{
    return command && (strstr(command, "MR_MEMORY") || strstr(command, "MR_THREADS"));
}

/* It would succeed without output. */
static bool reads_only_stdin(const struct spec_command *c)
{
    return spec_runs(c) && pipeline_only_filters(c->text) && !strstr(c->text, SPEC_IN_DIR "/");
}

static bool map_has_header(const struct spec *s)
{
    return !s->map.library && s->map.builtin != BUILTIN_WORDS && !s->map.number;
}

static char *check_commands(const struct spec *s, const char **ret_key)
{
    *ret_key = "feed";
    if (!spec_runs(&s->map) && !spec_runs(&s->reduce))
        return g_strdup("files are for commands, and this stage has none (remove feed)");
    if (s->table.header && spec_runs(&s->reduce) && !map_has_header(s))
        return g_strdup("the reduce needs a header row, which this map does not write (move the "
                        "reduce to another stage, after then:)");
    if (s->reduce.builtin == BUILTIN_JOIN)
        return g_strdup("@join must know the file of each line (join in another job, or write "
                        "feed: pipe)");
    for (guint i = 0; i < s->files->len; i++) {
        const struct spec_file *f = s->files->pdata[i];
        if (strcmp(f->name, SPEC_IN_DIR) == 0 || g_str_has_prefix(f->name, SPEC_IN_DIR "/"))
            return g_strdup_printf("the name in is needed for the input (write files: %s=NAME)",
                                   f->path);
    }
    *ret_key = "combine";
    if (s->combiner)
        return g_strdup("cannot be a command with feed: files (aggregate in the map)");
    *ret_key = reads_only_stdin(&s->map) ? "map" : "reduce";
    if (reads_only_stdin(&s->map) || reads_only_stdin(&s->reduce))
        return g_strdup("with feed: files, standard input is empty (give the command in/*)");
    return NULL;
}

char *spec_check_feed(struct spec *s, bool own_split, const char **ret_key)
{
    if (names_resources(s->map.text) || names_resources(s->reduce.text) ||
        names_resources(s->combiner))
        spec_needs(s, LEVEL_7);
    if (spec_gets_files(s, &s->map) && !own_split) {
        s->even_splits = !s->incremental;
        s->pack = MIN(s->incremental ? INCREMENTAL_SPLIT : s->pack, spec_files_budget(s));
        s->split = s->split ? s->pack : 0;
    }
    return s->feeds_files ? check_commands(s, ret_key) : NULL;
}

const char *spec_container_remedy(const struct spec *s, const struct container *c)
{
    bool filters = spec_runs(&s->map) && pipeline_only_filters(s->map.text);
    if (spec_gets_files(s, &s->map) && (c->is_table || !s->pack))
        return s->table.where.n ? "remove where, and filter in the command" : NULL;
    if (spec_runs(&s->map) && !s->feeds_files && !filters && !s->table.header &&
        !s->table.where.n && !s->table.encoding)
        return NULL;
    if (c->is_table)
        return "exclude it, or use feed: files and a map command that reads this format";
    return "unpack or exclude it, or use feed: files, split: file and a map command that reads "
           "this format";
}
