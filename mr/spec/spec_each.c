/* SPDX-License-Identifier: Apache-2.0 */
/* The key `each`: the map command runs once for each file or line. */
#include "mr/spec/spec_parser.h"

#include <string.h>

char *spec_set_each(struct spec *s, const char *value)
{
    s->each = strcmp(value, "file") == 0   ? EACH_FILE
              : strcmp(value, "line") == 0 ? EACH_LINE
                                           : EACH_NONE;
    return s->each ? NULL : g_strdup_printf("\"%s\" is neither file nor line", value);
}

static int refuse(struct parser *p, const char *key, const char *why)
{
    p->line = line_of(p, key);
    return spec_fail(p, key, "%s", why);
}

static int check_input_keys(struct parser *p)
{
    static const char *const of_tables[] = {"header",     "where",  "encoding", "comment",
                                            "skip-lines", "escape", "trim"};
    const struct spec *s = p->spec;
    if (line_of(p, "split") || line_of(p, "feed"))
        return refuse(p, line_of(p, "split") ? "split" : "feed",
                      "cannot be used with each, which gives the command one item in $1 "
                      "(remove it)");
    for (unsigned i = 0; i < ARRAY_LEN(of_tables); i++)
        if (line_of(p, of_tables[i]))
            return refuse(p, of_tables[i],
                          s->each == EACH_FILE
                              ? "cannot be used with each: file, which leaves files unchanged "
                                "(remove it)"
                              : "cannot be used with each: line (read the table with map: "
                                "@identity, and move each and the command after then:)");
    if (s->table.syntax || (s->each == EACH_LINE && s->format.kind >= FORMAT_FIXED))
        return refuse(p, "format",
                      "each does not read this format (remove it; for a command that prints CSV, "
                      "write line to csv)");
    return 0;
}

/* The author of a script expects $1 and $2 there. */
static bool is_path_of_program(const char *command)
{
    return strchr(command, '/') && !strpbrk(command, " \t\n$`|&;<>()=");
}

int spec_check_each(struct parser *p)
{
    struct spec *s = p->spec;
    if (!s->each)
        return 0;
    if (!spec_runs(&s->map))
        return refuse(p, "each", "needs a map that is a command (for example map: wc -c \"$1\")");
    if (s->each == EACH_FILE && s->stage)
        return refuse(p, "each", "a later stage gets lines, not files (write each: line)");
    if (s->each == EACH_FILE)
        s->split = s->pack = 0;
    if (is_path_of_program(s->map.text)) {
        g_autofree char *program = s->map.text;
        s->map.text = g_strconcat(program, " \"$@\"", NULL);
    }
    s->names_item = g_regex_match_simple("\\$\\{?#?[1@*]|MR_INPUT", s->map.text, G_REGEX_RAW, 0);
    /* Items differ in their duration, so a late task is no sign of a slow node. */
    if (!line_of(p, "backup"))
        s->backup = false;
    return check_input_keys(p);
}

int spec_check_each_order(struct parser *p)
{
    struct spec *s = p->spec;
    if (!s->each || !s->range)
        return 0;
    if (s->reduces > 1)
        return refuse(p, "reduces",
                      "ranges need a sample, for which items would run twice (move the reduce to "
                      "another stage, after then:)");
    s->reduces = 1;
    return 0;
}

const char *spec_check_item_path(const struct spec *s)
{
    /* With only wildcards after it, the dot of a directory matches, too. But [jJ][pP] spells a suffix. */
    static const char cut[] = "\\$\\{2%%\\.(?!(?:\\[\\w\\w\\]){2})(?:\\?|\\[[^]]*+\\])*+\\*";
    if (s->each != EACH_FILE || !g_regex_match_simple(cut, s->map.text, G_REGEX_RAW, 0))
        return NULL;
    return "${2%%.*} is outside the result, whose directory has dots (write one percent sign; to "
           "remove all suffixes, n=${2##*/} and then \"${2%/*}/${n%%.*}\"; if it is meant, copy $2 "
           "to a variable first)";
}

/* The number of components before the first wildcard, in the first pattern that names the file. */
static guint fixed_components(const struct spec *s, const char *path)
{
    for (guint i = 0; i < s->inputs->len; i++) {
        if (!spec_input_matches(s->inputs->pdata[i], path))
            continue;
        g_auto(GStrv) pattern = spec_path_components(s->inputs->pdata[i]);
        guint n = 0;
        while (pattern[n] && !strpbrk(pattern[n], "*?["))
            n++;
        return n;
    }
    return 0;
}

char *spec_item_name(const struct spec *s, const char *path)
{
    g_auto(GStrv) parts = spec_path_components(path);
    const guint n = g_strv_length(parts), fixed = fixed_components(s, path);
    g_autofree char *rest = g_strjoinv("/", parts + (n ? MIN(fixed, n - 1) : 0));
    g_autofree char *rooted = g_canonicalize_filename(rest, "/"); /* A pattern may have `..`. */
    return g_strdup(rooted + 1);
}
