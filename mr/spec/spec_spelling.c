/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Other spellings of a value: keywords in any case, and the quotes, lists, booleans and comments of YAML.
 * They count only if the key refuses the value as it is, so what earlier releases accepted means the same.
 * The exceptions are keys that accept anything, and values that cannot have been meant literally.
 */
#include "mr/spec/spec_keys.h"

#include <string.h>

#define BLANKS         " \t\n"
#define NO_BREAK_SPACE "\u00a0"

static bool is_any(const char *word, const char *choices)
{
    g_auto(GStrv) all = g_strsplit(choices, " ", -1);
    return g_strv_contains((const char *const *)all, word);
}

/* --- YAML ------------------------------------------------------------------------------------- */

/* Appends the contents of the quoted scalar at `at`, and returns its end. NULL: there is none. */
static const char *take_scalar(const char *at, GString *to)
{
    const char quote = *at;
    if (quote != '"' && quote != '\'')
        return NULL;
    for (at++; *at; at++) {
        if (quote == '"' ? *at == '\\' && (at[1] == '"' || at[1] == '\\')
                         : *at == quote && at[1] == quote)
            at++;
        else if (*at == quote)
            return at + 1;
        g_string_append_c(to, *at);
    }
    return NULL;
}

static char *without_quotes(const char *value)
{
    g_autoptr(GString) text = g_string_new(NULL);
    const char *end = take_scalar(value, text);
    return g_strdup(end && !*skip_comments(end) ? text->str : value);
}

/* A comment has a blank on both sides of its #, or with `tight` at least before it. */
static char *without_comments(const char *value, bool tight)
{
    GString *text = g_string_new(NULL);
    g_autoptr(GString) ignored = g_string_new(NULL);
    for (const char *at = value; *at;) {
        bool begins = at == value || strchr(BLANKS, at[-1]);
        if (begins && *at == '#' && (tight || strchr(BLANKS, at[1]))) {
            at += strcspn(at, "\n");
            continue;
        }
        const char *end = begins || strchr("[,", at[-1]) ? take_scalar(at, ignored) : NULL;
        gssize n = end ? end - at : 1;
        g_string_append_len(text, at, n);
        at += n;
    }
    return g_strstrip(g_string_free(text, FALSE));
}

/* Of `[a, b]`, or of lines like `- a`. NULL: it is no list, but perhaps a pattern such as [ab]. */
static char **list_items(const char *value, bool of_paths)
{
    if (*value == '[' && g_str_has_suffix(value, "]")) {
        g_autofree char *inner = g_strndup(value + 1, strlen(value) - 2);
        if ((*inner != '\'' && strcspn(inner, "]") < strcspn(inner, "[")) ||
            (of_paths && !strpbrk(inner, "/ .")))
            return NULL;
        return g_regex_split_simple("(?:\"[^\"]*\"|'[^']*')(*SKIP)(*F)|,", inner, G_REGEX_RAW, 0);
    }
    g_auto(GStrv) lines = g_strsplit(value, "\n", -1);
    for (char **line = lines; *line; line++) {
        if (**line && !g_str_has_prefix(*line, "- "))
            return NULL;
        if (**line)
            **line = ' ';
    }
    return TAKE(lines);
}

char **spec_list_items(const char *value)
{
    char **items = list_items(value, false);
    for (char **item = items; item && *item; item++) {
        g_autofree char *written = *item;
        *item = without_quotes(g_strstrip(written));
    }
    return items;
}

static char *without_list(const char *key, const char *value)
{
    bool of_paths = is_any(key, "input files"),
         keeps_quotes = of_paths || is_any(key, "out-columns");
    bool has_list = keeps_quotes || is_any(key, "after ok-exit env where");
    g_auto(GStrv) items = has_list ? list_items(value, of_paths) : NULL;
    if (!items)
        return keeps_quotes ? g_strdup(value) : without_quotes(value);
    const char *between = is_any(key, "where") ? " and " : is_any(key, "out-columns") ? "," : "\n";
    GString *text = g_string_new(NULL);
    for (char **item = items; *item; item++) {
        g_autofree char *plain = without_quotes(g_strstrip(*item));
        const char *quote =
            keeps_quotes && strchr(*item, ' ') && !strpbrk(*item, "\"'") ? "\"" : "";
        if (**item)
            g_string_append_printf(text, "%s%s%s%s", text->len ? between : "", quote,
                                   keeps_quotes ? *item : plain, quote);
    }
    return g_string_free(text, FALSE);
}

/* NAME: value */
static char *env_of_mapping(const char *value)
{
    g_auto(GStrv) lines = g_strsplit(value, "\n", -1);
    for (char **line = lines; *line; line++) {
        int n = (int)strcspn(*line, ":=");
        if (!g_str_has_prefix(*line + n, ": "))
            continue;
        g_autofree char *old = *line, *text = without_quotes(g_strstrip(old + n + 1));
        *line = g_strdup_printf("%.*s=%s", n, old, text);
    }
    return g_strjoinv("\n", lines);
}

/* --- keywords --------------------------------------------------------------------------------- */

/* Only the first word and the names of built-ins: the others may be options, columns or patterns. */
static char *with_lower_names(const char *value)
{
    char *text = g_strdup(value);
    bool has_pattern = g_ascii_strncasecmp(text, "@grep", strlen("@grep")) == 0,
         name = *text != '-';
    for (char *p = text; *p; p++) {
        name =
            !strchr(BLANKS, *p) && (name || (*p == '@' && !has_pattern && strchr(BLANKS, p[-1])));
        if (name)
            *p = g_ascii_tolower(*p);
    }
    return text;
}

static void add_keywords(const char *key, const char *value, GPtrArray *all)
{
    static const struct {
        const char *words, *meaning;
    } synonyms[] = {{"true on", "yes"},
                    {"false off none", "no"},
                    {"true on yes", "auto"},
                    {"false no", "off"},
                    {"ndjson jsonlines", "jsonl"},
                    {"lines", "line"},
                    {"gzip", "gz"},
                    {"zstd", "zst"},
                    {"semicolon", ";"},
                    {"pipe", "|"}};
    g_autofree char *lower = g_ascii_strdown(value, -1);
    g_ptr_array_add(all, is_any(key, "sep")                         ? g_ascii_strup(value, -1)
                         : is_any(key, "map reduce partition sort") ? with_lower_names(value)
                                                                    : g_strdup(lower));
    for (unsigned i = 0; i < ARRAY_LEN(synonyms); i++)
        if (is_any(lower, synonyms[i].words))
            g_ptr_array_add(all, g_strdup(synonyms[i].meaning));
}

/* --- keys that accept anything ---------------------------------------------------------------- */

/* The shell would take all that is in quotes for the name of one program. */
static char *meant_command(const char *key, const char *value)
{
    g_autofree char *inner = without_quotes(value), *word = without_comments(inner, true);
    g_autofree char *lower = g_ascii_strdown(word, -1);
    bool combine = is_any(key, "combine");
    size_t n = strcspn(inner, BLANKS);
    if (!is_any(key, "map") && is_any(lower, combine ? "none no off false" : "none null"))
        return g_strdup("none");
    if (combine && is_any(lower, "auto yes on true"))
        return g_strdup("auto");
    if (g_ascii_strncasecmp(inner, "native:", strlen("native:")) == 0)
        return g_strconcat("native:", inner + strlen("native:"), NULL);
    g_autofree char *bare = without_comments(value, true);
    g_auto(GStrv) items = spec_list_items(bare);
    if (items && *items && **items == '@')
        return g_strjoinv(" ", items);
    if (*value == '#' && *bare == '@')
        return g_strdup(skip_comments(value));
    bool one_name =
        !inner[n] || (strcspn(inner, "/$") < n && !strstr(inner, " -") && !strchr(inner, '|'));
    return *inner == '@' || !one_name ? TAKE(inner) : g_strdup(value);
}

char *spec_meant_value(const char *key, const char *value)
{
    /* Web pages align values with these. */
    while (g_str_has_prefix(value, NO_BREAK_SPACE) && !is_any(key, "null")) {
        value += strlen(NO_BREAK_SPACE);
        value += strspn(value, " ");
    }
    if (is_any(key, "map reduce combine"))
        return meant_command(key, value);
    if (is_any(key, "null") && (*value != '#' || strchr(value, '\n')))
        return without_comments(value, false);
    if (!is_any(key, "input files output out-columns") || (*value == '#' && !strchr(value, '\n')))
        return g_strdup(value);
    g_autofree char *bare = without_comments(value, false);
    return without_list(key, bare);
}

GPtrArray *spec_other_spellings(const char *key, const char *value)
{
    GPtrArray *all = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *bare = without_comments(value, true);
    char *plain = without_list(key, bare);
    if ((!*plain && !is_any(key, "then")) || is_any(key, "null")) {
        g_free(plain);
        return all;
    }
    g_ptr_array_add(all, plain);
    if (is_any(key, "env"))
        g_ptr_array_add(all, env_of_mapping(plain));
    else if (!is_any(key, "where input files output after out-columns comment"))
        add_keywords(key, plain, all);
    return all;
}
