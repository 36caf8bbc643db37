/* SPDX-License-Identifier: Apache-2.0 */
/* The defaults and checks of a stage that involve several keys. */
#include "mr/spec/spec_parser.h"

#include <string.h>

static int check_input(struct parser *p)
{
    if (!p->spec->stage && !p->spec->inputs->len)
        return spec_fail(p, "input",
                         "missing (say which files to read, for example input: /books/*.txt)");
    if (!p->spec->stage || !p->spec->inputs->len)
        return 0;
    p->line = p->spec->input_line;
    return spec_fail(
        p, "input",
        "only allowed in the first stage; later stages read the output of the previous one");
}

static int check_out(struct parser *p, const char *key, const char *command)
{
    if (!command || !strstr(command, "MR_OUT") || spec_has_out_dir(p->spec))
        return 0;
    /* Without the variable, "$MR_OUT/a" would be a path in the node's root directory. But a comment, a
     * longer name and ${MR_OUT:-.} do no harm. */
    if (!g_regex_match_simple("(?<!\\S)#.*(*SKIP)(*F)|\\bMR_OUT\\b(?!:?[-+])", command, G_REGEX_RAW,
                              0))
        return 0;
    if (spec_is_last_stage(p->spec)) {
        p->line = line_of(p, "skip-bad");
        return spec_fail(p, "skip-bad",
                         "can be used with MR_OUT only if the command gets one file or line "
                         "(write each: file, each: line or split: file)");
    }
    p->line = line_of(p, key);
    return spec_fail(p, key, "only the last stage has MR_OUT");
}

/* What is wrong with the file itself comes out where those of `files` are looked for. */
static int add_library(struct parser *p, const char *key, const struct spec_command *c)
{
    char *why = spec_add_library(p->spec->files, c);
    p->line = line_of(p, key);
    if (c->library && !p->spec->files_line)
        p->spec->files_line = p->line;
    return spec_fail_with(p, key, why);
}

/* Between the runs of a repeated stage, and from a command that prints one, a header is passed on if
 * the next stage reads it. */
static void pass_header(struct parser *p)
{
    struct spec *s = p->spec;
    const struct spec_command *last = s->reduce.text ? &s->reduce : &s->map;
    bool known = spec_prints_header(s) || last->builtin || s->out_columns.n;
    if (p->runs_again && !p->next_header) {
        selection_finish(&s->out_columns);
        s->out_columns = (struct selection){0};
    }
    if (p->runs_again || (spec_prints_header(s) && !line_of(p, "out-header")))
        s->out_header = p->next_header && known ? OUT_HEADER_ALL : OUT_HEADER_NONE;
}

static int check_formats(struct parser *p)
{
    bool own_sep = line_of(p, "sep") && !p->spec->blanks;
    const char *key = "reduce";
    char *why = spec_complete_join(p->spec);
    if (!why)
        why = spec_complete_aggregates(p->spec);
    if (!why)
        why = spec_complete_result(p->spec, line_of(p, "out-header"), &key);
    if (!why)
        why = spec_check_table(p->spec, own_sep, &key);
    if (why && !line_of(p, key) &&
        strcmp(key, "map") == 0) /* the columns of a map that is not given come from @join */
        key = "reduce";
    if (!why) {
        key = "reduce";
        why = spec_check_join_columns(p->spec);
    }
    if (!why) {
        key = "format";
        why = spec_check_format(p->spec, own_sep, line_of(p, "split"));
    }
    if (why && line_of(p, key))
        p->line = line_of(p, key);
    return spec_fail_with(p, key, why);
}

int spec_check_stage(struct parser *p, unsigned lines)
{
    struct spec *s = p->spec;
    s->input_line = line_of(p, "input");
    s->files_line = line_of(p, "files");
    s->encoding_line = line_of(p, "encoding");
    s->output_line = line_of(p, "output");
    s->after_line = line_of(p, "after");
    p->line = p->end ? p->end : lines;
    int rc = check_input(p);
    if (rc < 0)
        return rc;
    if (!s->map.text && !s->reduce.text)
        return spec_fail(p, "map", "missing (a job needs map or reduce, for example map: @words)");
    if (!s->map.text) {
        s->map.text = g_strdup("@identity");
        s->map.builtin = BUILTIN_IDENTITY;
    }
    if ((rc = spec_check_each(p)) < 0)
        return rc;
    if (s->map.number && line_of(p, "split") && s->split) {
        p->line = line_of(p, "map");
        return spec_fail(p, "map", "@grep -n needs whole files to count lines (remove split)");
    }
    if (s->map.number)
        s->split = 0;
    if (s->combiner && !spec_runs(&s->reduce)) {
        p->line = line_of(p, "combine");
        return spec_fail(p, "combine", "a combine command needs a reduce that is a command");
    }
    if (s->incremental && (s->check || s->stages > 1)) {
        const char *key = line_of(p, "every") ? "every" : "mode";
        p->line = line_of(p, key);
        return spec_fail(p, key, "%s",
                         s->check ? "cannot be used with mode: check"
                                  : "an incremental job can have only one stage (write a job for "
                                    "each; the second has input: /jobs/FIRST/out)");
    }
    if (s->incremental && !s->every_ms)
        s->every_ms = EVERY_MS;
    if (!spec_adds_up(s) && !s->reduce.library)
        s->combine = false;
    spec_complete_header(s);
    pass_header(p);
    if ((rc = check_formats(p)) < 0)
        return rc;
    if ((rc = add_library(p, "map", &s->map)) < 0 ||
        (rc = add_library(p, "reduce", &s->reduce)) < 0)
        return rc;
    spec_add_command_files(s->files, s->map.text);
    if (s->reduce.text)
        spec_add_command_files(s->files, s->reduce.text);
    if (s->stage && s->reduce.builtin == BUILTIN_JOIN) {
        p->line = line_of(p, "reduce");
        return spec_fail(p, "reduce", "@join needs two inputs, and a later stage has only one");
    }
    if ((rc = check_out(p, "map", s->map.text)) < 0 ||
        (rc = check_out(p, "reduce", s->reduce.text)) < 0)
        return rc;
    if (s->in_order) {
        s->reduces = 1;
        s->backup = false;
    }
    if (!spec_is_last_stage(s)) /* only the result is compressed */
        s->out_compression = COMPRESSION_NONE;
    const char *key;
    char *why = spec_check_order(s, &key);
    if (!why)
        why = spec_check_feed(s, line_of(p, "split"), &key);
    if (!why)
        return spec_check_each_order(p);
    p->line = line_of(p, key);
    return spec_fail_with(p, key, why);
}
