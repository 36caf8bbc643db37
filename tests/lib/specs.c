/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/specs.h"

#include <inttypes.h>
#include <string.h>

#define VALUE_COLUMN 11 /* of a plan */

void specs_of_release(const char *release, void (*each)(const char *spec, const char *plan))
{
    g_autofree char *path = g_strconcat(DATA_DIR "/specs-", release, NULL);
    g_autofree char *contents = NULL;
    ASSERT(g_file_get_contents(path, &contents, NULL, NULL));
    g_auto(GStrv) entries = g_strsplit(contents, "====\n", -1);
    ASSERT(g_strv_length(entries) > 1);
    for (char **e = entries + 1; *e; e++) {
        g_auto(GStrv) parts = g_strsplit(*e, "----\n", 2);
        each(parts[0], parts[1]);
    }
}

static struct spec *stage_of_spec(struct bytes spec, unsigned stage)
{
    struct spec *s;
    ASSERT(spec_parse_stage("spec", (const char *)spec.p, spec.n, stage, &s, NULL) == 0);
    return s;
}

char *specs_plan(struct bytes spec)
{
    GString *plan = g_string_new(NULL);
    for (unsigned i = 0, n = 1; i < n; i++) {
        struct spec *s CLEANUP(spec_destroy) = stage_of_spec(spec, i);
        n = s->stages;
        g_string_append(plan, i ? "then\n" : "");
        spec_print(s, plan);
    }
    return g_string_free(plan, FALSE);
}

/* --- a plan as a spec ------------------------------------------------------------------------- */

/* Always as a block and with CR LF, so that blanks and a CR at the end of a line survive. */
static void write_key(GString *out, const char *key, const char *value)
{
    g_auto(GStrv) lines = g_strsplit(value, "\n", -1);
    g_string_append_printf(out, "%s:\n", key);
    for (char **l = lines; *l; l++)
        g_string_append_printf(out, " %s\r\n", *l);
}

static void add_path(GString *list, const char *path)
{
    const char *quote = !strchr(path, '"') ? "\"" : !strchr(path, '\'') ? "'" : "";
    g_string_append_printf(list, "%s%s", list->len ? " " : "", quote);
    for (const char *p = path; *p; p++)
        g_string_append_printf(list, "%s%c", !*quote && strchr(" \t\n", *p) ? "\\" : "", *p);
    g_string_append(list, quote);
}

/* Without quotes, a path loses the blanks at its end and what looks like a comment. */
static void quote_scalar(GString *value)
{
    g_string_replace(value, "'", "''", 0);
    g_string_prepend_c(value, '\'');
    g_string_append_c(value, '\'');
}

/* A plan has one unit for each time, but a spec allows only six digits. */
static void use_largest_unit(GString *time)
{
    static const struct {
        const char *from, *to;
        uint64_t factor;
    } steps[] = {{"ms", "s", 1000}, {"s", "m", 60}, {"m", "h", 60}, {"h", "d", 24}};
    for (unsigned i = 0; i < ARRAY_LEN(steps); i++) {
        char *unit;
        uint64_t n = g_ascii_strtoull(time->str, &unit, 10);
        if (n >= 1000000 && strcmp(unit, steps[i].from) == 0)
            g_string_printf(time, "%" PRIu64 "%s", n / steps[i].factor, steps[i].to);
    }
}

static bool remove_suffix(GString *s, const char *suffix)
{
    bool found = g_str_has_suffix(s->str, suffix);
    if (found)
        g_string_truncate(s, s->len - strlen(suffix));
    return found;
}

static bool is_one_of(const char *key, const char *keys)
{
    g_auto(GStrv) list = g_strsplit(keys, " ", -1);
    return g_strv_contains((const char *const *)list, key);
}

/* A plan also shows values that follow from others, where a spec must not state them. */
static bool is_implied(const struct spec *s, const char *key)
{
    if (strcmp(key, "split") == 0)
        return s->even_splits || (s->pack && !s->split);
    if (strcmp(key, "sep") == 0)
        return s->records.kind == FORMAT_FIXED;
    return strcmp(key, "sort") == 0 && s->reduce.builtin == BUILTIN_SORT &&
           g_str_has_suffix(s->reduce.text, s->sort_text);
}

/* Libraries follow the other files, under names that the key `files` could not give them. */
static unsigned listed_files(const struct spec *s)
{
    unsigned n = 0;
    while (n < s->files->len && !strpbrk(((struct spec_file *)s->files->pdata[n])->name, "/="))
        n++;
    return n;
}

/* Takes a line of a plan and the block below it; returns its key. */
static char *take_entry(char ***line, GString *value)
{
    const char *first = *(*line)++;
    if (strlen(first) > VALUE_COLUMN)
        g_string_append(value, first + VALUE_COLUMN);
    for (bool more = false; **line && ***line == ' '; more = true)
        g_string_append_printf(value, "%s%s", more ? "\n" : "", *(*line)++ + strlen("    "));
    return g_strndup(first, strcspn(first, " "));
}

static void write_stage(const struct spec *s, GString *out)
{
    static const char *const lists[] = {"input", "files", "after", "env"}; /* a line per item */
    GString *items[ARRAY_LEN(lists)];
    unsigned files = 0;
    g_autoptr(GString) plan = g_string_new(NULL);
    spec_print(s, plan);
    g_auto(GStrv) lines = g_strsplit(plan->str, "\n", -1);
    for (unsigned i = 0; i < ARRAY_LEN(lists); i++)
        items[i] = g_string_new(NULL);
    for (char **l = lines; **l;) {
        g_autoptr(GString) value = g_string_new(NULL);
        g_autofree char *key = take_entry(&l, value);
        unsigned list = 0;
        while (list < ARRAY_LEN(lists) && strcmp(key, lists[list]) != 0)
            list++;
        if (is_one_of(key, "timeout cpu every keep"))
            use_largest_unit(value);
        if (strcmp(key, "sep") == 0 && *value->str == ' ')
            g_string_assign(value, "SPACE");
        if (strcmp(key, "output") == 0 && remove_suffix(value, " (replaces an earlier one)"))
            write_key(out, "overwrite", "yes");
        if (strcmp(key, "output") == 0)
            quote_scalar(value);
        if (strcmp(key, "files") == 0 && files++ >= listed_files(s))
            continue;
        if (is_one_of(key, "input files"))
            add_path(items[list], value->str);
        else if (list < ARRAY_LEN(lists))
            g_string_append_printf(items[list], "%s\n", value->str);
        else if (!is_implied(s, key))
            write_key(out, key, value->str);
    }
    for (unsigned i = 0; i < ARRAY_LEN(lists); i++) {
        if (items[i]->len)
            write_key(out, lists[i], items[i]->str);
        g_string_free(items[i], TRUE);
    }
}

/* --- the comparison --------------------------------------------------------------------------- */

static bool same_order(const struct order *a, const struct order *b)
{
    return a->n == b->n && order_begins_with(a, b);
}

/* Values that a plan does not show, because they follow from those that it does. */
static bool same_consequences(struct bytes spec, struct bytes again)
{
    bool same = true;
    for (unsigned i = 0, n = 1; i < n && same; i++) {
        struct spec *a CLEANUP(spec_destroy) = stage_of_spec(spec, i);
        struct spec *b CLEANUP(spec_destroy) = stage_of_spec(again, i);
        n = a->stages;
        same = same_order(&a->sort, &b->sort) && same_order(&a->parts, &b->parts) &&
               a->range == b->range && a->whole_lines == b->whole_lines &&
               a->incremental == b->incremental && a->map.builtin == b->map.builtin &&
               a->reduce.builtin == b->reduce.builtin;
    }
    return same;
}

/* write_key cannot express such a command, because a block loses the indentation that all its lines share. */
static bool is_all_indented(const char *command)
{
    return command && !g_regex_match_simple("(^|\n)[^ \t\n]", command, G_REGEX_RAW, 0);
}

char *specs_round_trip(struct bytes spec)
{
    struct spec *parsed CLEANUP(spec_destroy) = NULL;
    g_autoptr(GString) out = g_string_new(NULL);
    struct errmsg msg;
    for (unsigned i = 0, n = 1; i < n; i++) {
        struct spec *s CLEANUP(spec_destroy) = stage_of_spec(spec, i);
        n = s->stages;
        if (is_all_indented(s->map.text) || is_all_indented(s->reduce.text) ||
            is_all_indented(s->combiner))
            return NULL;
        g_string_append(out, i ? "then:\n" : "");
        write_stage(s, out);
    }
    if (out->len > SPEC_BYTES_MAX)
        return NULL;
    if (spec_parse("again", out->str, out->len, &parsed, &msg) < 0)
        return g_strdup_printf("%s, in:\n%s", msg.text, out->str);
    struct bytes again = bytes_of(out->str, out->len);
    g_autofree char *before = specs_plan(spec);
    g_autofree char *after = specs_plan(again);
    if (strcmp(before, after) != 0 || !same_consequences(spec, again))
        return g_strdup_printf("the plan\n%sled to another job:\n%s", before, after);
    return NULL;
}
