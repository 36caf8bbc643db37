/* SPDX-License-Identifier: Apache-2.0 */
/* Lists of paths in a spec. */
#include "mr/spec/spec_keys.h"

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
static const char *take_plain(const char *at, GString *word, bool *ret_escaped)
{
    for (; *at && !is_blank(*at); at++) {
        if (*at == '\\' && is_blank(at[1])) {
            *ret_escaped = true;
            at++;
        }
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

char *spec_read_words(struct spec *s, const char *value, GPtrArray *ret)
{
    bool escaped = false;
    for (const char *at = value; *at;) {
        if (is_blank(*at)) {
            at++;
            continue;
        }
        GString *word = g_string_new(NULL);
        bool quoted = *at == '"' || *at == '\'';
        const char *next = quoted ? take_quoted(at, word) : take_plain(at, word, &escaped);
        if (!next || !word->len) {
            g_string_free(word, TRUE);
            return g_strdup_printf("unterminated quote: %s", at);
        }
        char *why = quoted ? NULL : refuse_habit(word->str);
        if (why) {
            g_string_free(word, TRUE);
            return why;
        }
        if (quoted || escaped)
            spec_needs(s, LEVEL_4);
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
