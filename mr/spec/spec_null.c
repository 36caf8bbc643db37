/* SPDX-License-Identifier: Apache-2.0 */
/* The key `null`. Any text can stand for an empty field, so brackets and quotes may be meant literally. */
#include "mr/spec/spec_keys.h"

#include <string.h>

#define BLANKS " \t\n"
#define USUAL  "(?:#?n/?a|nan|null|none|nil|\\\\N|-)"
#define PHRASE "(?:\"[^\"\\s]+ [^\"\n]+\"|'[^'\\s]+ [^'\n]+')"

static bool matches(const char *regex, const char *text)
{
    return g_regex_match_simple(regex, text, G_REGEX_RAW | G_REGEX_CASELESS, 0);
}

static void add_meant(GPtrArray *all, const char *word)
{
    if (*word && !g_ptr_array_find_with_equal_func(all, word, g_str_equal, NULL))
        g_ptr_array_add(all, g_strdup(word));
}

/* NULL: the value is no list. A dash is a common word for an empty field, and so is [null]. */
static char **find_items(const char *value)
{
    if (matches("^([\"']?)" USUAL "(?:, *" USUAL ")+\\1$", value) ||
        matches("^([\"'])" USUAL "(?: +" USUAL ")+\\1$", value))
        return g_strsplit_set(value, "\"', ", -1);
    return matches("^\\[[^]]*[,\"' \n]|\n- ", value) ? spec_list_items(value) : NULL;
}

/* In `"NA", NULL` and `[NA]`, a word counts both with and without its punctuation. */
static void add_words(struct spec *s, GPtrArray *all, const char *value)
{
    g_auto(GStrv) words =
        g_regex_split_simple("(?<!\\S)" PHRASE "(*SKIP)(*F)|[" BLANKS "]", value, G_REGEX_RAW, 0);
    for (char **word = words; *word; word++)
        g_ptr_array_add(all, g_strdup(*word));
    for (char **word = words; *word; word++) {
        size_t n = strlen(*word) - (word[1] && g_str_has_suffix(*word, ","));
        size_t marks = (n > 2 && strchr("\"'", **word) && (*word)[n - 1] == **word) ||
                       (!words[1] && matches("^\\[(?!null)" USUAL "]$", *word));
        (*word)[n - marks] = '\0';
        add_meant(all, *word + marks);
    }
}

char *spec_set_null(struct spec *s, const char *value)
{
    g_auto(GStrv) items = find_items(value);
    if (!items && matches("^" PHRASE "$", value))
        return g_strdup_printf("this could be one text or several words (write [%s], or remove the "
                               "quotes)",
                               value);
    GPtrArray *all = g_ptr_array_new();
    for (char **item = items; item && *item; item++)
        add_meant(all, g_strdelimit(*item, "\n", ' '));
    if (!all->len)
        add_words(s, all, value);
    g_ptr_array_add(all, NULL);
    s->table.nulls = (char **)g_ptr_array_free(all, FALSE);
    return *value ? NULL : g_strdup("needs the words that mean an empty field (for example NULL)");
}

void spec_print_null(const struct spec *s, GString *out)
{
    g_autofree char *plain = g_strjoinv(" ", s->table.nulls);
    struct spec again = {0};
    g_autofree char *why = spec_set_null(&again, plain);
    g_auto(GStrv) words = again.table.nulls;
    if (!why && g_strv_equal((const char *const *)words, (const char *const *)s->table.nulls)) {
        g_string_append_printf(out, "null       %s\n", plain);
        return;
    }
    for (char **word = s->table.nulls; *word; word++) {
        g_autoptr(GString) text = g_string_new(*word);
        g_string_replace(text, "'", "''", 0);
        g_string_append_printf(out, "%s'%s'", word == s->table.nulls ? "null       [" : ", ",
                               text->str);
    }
    g_string_append(out, "]\n");
}
