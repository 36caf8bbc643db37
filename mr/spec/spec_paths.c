/* SPDX-License-Identifier: Apache-2.0 */
/* Lists of paths in a spec, and the files that its patterns match. */
#include "mr/spec/spec_keys.h"

#include <fnmatch.h>
#include <string.h>

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\n';
}

/* Takes the text between two quotes; NULL: the second one is not there, or more follows it. */
static const char *take_quoted(const char *at, GString *word)
{
    const char *end = strchr(at + 1, *at);
    if (!end || (end[1] && !is_blank(end[1])))
        return NULL;
    g_string_append_len(word, at + 1, end - at - 1);
    return end + 1;
}

/* Until a blank that has no backslash before it. */
static const char *take_plain(const char *at, GString *word)
{
    for (; *at && !is_blank(*at); at++) {
        if (*at == '\\' && is_blank(at[1]))
            at++;
        g_string_append_c(word, *at);
    }
    return at;
}

/* What is written out of habit, and would be the name of a file. */
static char *refuse_habit(const char *word)
{
    if (strcmp(word, "-") == 0)
        return g_strdup("this is not a YAML list (remove the dashes)");
    if (strcmp(word, "#") == 0)
        return g_strdup("a comment needs a line of its own");
    return NULL;
}

char *spec_read_words(const char *value, GPtrArray *ret)
{
    for (const char *at = value; *at;) {
        if (is_blank(*at)) {
            at++;
            continue;
        }
        GString *word = g_string_new(NULL);
        bool quoted = *at == '"' || *at == '\'';
        const char *next = quoted ? take_quoted(at, word) : take_plain(at, word);
        if (!next || !word->len) {
            g_string_free(word, TRUE);
            return g_strdup_printf("unterminated quote: %s", at);
        }
        char *why = quoted ? NULL : refuse_habit(word->str);
        if (why) {
            g_string_free(word, TRUE);
            return why;
        }
        g_ptr_array_add(ret, g_string_free(word, FALSE));
        at = next;
    }
    return NULL;
}

char **spec_path_components(const char *path)
{
    char **all = g_strsplit(path, "/", -1), **to = all;
    for (char **p = all; *p; p++) {
        if (**p)
            *to++ = *p;
        else
            g_free(*p);
    }
    *to = NULL;
    return all;
}

static bool is_stars(const char *part)
{
    return part && strcmp(part, "**") == 0;
}

static bool name_matches(const char *part, const char *name)
{
    return (strpbrk(part, "*?[") ? fnmatch(part, name, FNM_PERIOD) : strcmp(part, name)) == 0;
}

/* True if the pattern matches the first n components of the path. at[i]: the first i components
 * of the pattern match the path so far. */
static bool matches(char **pattern, char **path, guint n)
{
    const guint len = g_strv_length(pattern);
    g_autofree bool *at = g_new0(bool, len + 1);
    at[0] = true;
    for (guint k = 0; k <= n; k++) {
        for (guint i = 0; i < len; i++) /* ** also matches nothing */
            at[i + 1] |= at[i] && is_stars(pattern[i]);
        const char *name = k < n ? path[k] : NULL;
        for (guint i = len + 1; name && i-- > 0;)
            at[i] =
                (at[i] && is_stars(pattern[i]) && *name != '.') ||
                (i && at[i - 1] && !is_stars(pattern[i - 1]) && name_matches(pattern[i - 1], name));
    }
    return at[len];
}

bool spec_input_matches(const char *input, const char *file)
{
    g_auto(GStrv) pattern = spec_path_components(input);
    g_auto(GStrv) path = spec_path_components(file);
    const guint n = g_strv_length(path);
    if (matches(pattern, path, n))
        return true;
    /* Without a star it may name the file's directory. */
    return n > 0 && !strchr(input, '*') && *path[n - 1] != '.' && matches(pattern, path, n - 1);
}
