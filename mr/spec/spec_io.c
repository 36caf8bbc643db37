/* SPDX-License-Identifier: Apache-2.0 */
/* What a job reads and writes, and in which form. */
#include "mr/spec/spec_keys.h"

#include <string.h>
#include "mr/base/record.h"

char *spec_set_input(struct spec *s, const char *value)
{
    GPtrArray *words = g_ptr_array_new_with_free_func(g_free);
    char *why = spec_read_words(value, words);
    if (!why && words->len > SPEC_INPUTS_MAX)
        why = g_strdup_printf("more than %d patterns", SPEC_INPUTS_MAX);
    if (!why && !words->len)
        why = g_strdup("needs at least one file, directory or pattern");
    for (guint i = 0; i < words->len && !why; i++) { /* relative to the mount */
        const char *word = words->pdata[i];
        g_ptr_array_add(s->inputs, g_strconcat(*word == '/' ? "" : "/", word, NULL));
    }
    g_ptr_array_unref(words);
    return why;
}

char *spec_set_files(struct spec *s, const char *value)
{
    GPtrArray *words = g_ptr_array_new_with_free_func(g_free);
    char *why = spec_read_words(value, words);
    if (!why && !words->len)
        why = g_strdup("needs at least one file");
    for (guint i = 0; i < words->len && !why; i++)
        why = spec_add_file(s->files, words->pdata[i]);
    g_ptr_array_unref(words);
    return why;
}

char *spec_set_snapshot(struct spec *s, const char *value)
{
    s->snapshot = strcmp(value, "yes") == 0;
    if (s->snapshot || strcmp(value, "no") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is neither yes nor no (to read a snapshot that exists, write "
                           "input: DIR/.snap/NAME)",
                           value);
}

char *spec_set_split(struct spec *s, const char *value)
{
    if (strcmp(value, "file") == 0) {
        s->split = s->pack = 0;
        return NULL;
    }
    char *why = spec_read_size(s, value, KIB(1), &s->split);
    s->pack = s->split;
    return why;
}

/* Takes the words of one format; the rest begins at *word then. */
static char *read_format(char ***word, struct format *ret)
{
    static const char *const names[] = {"line", "nul", "fixed", "csv"};
    unsigned kind = 0;
    while (kind < ARRAY_LEN(names) && (!**word || strcmp(**word, names[kind]) != 0))
        kind++;
    if (kind == ARRAY_LEN(names))
        return g_strdup_printf(
            "\"%s\" is not line, nul, fixed or csv (input may also be tsv or jsonl)",
            **word ? **word : "");
    ret->kind = (enum format_kind)kind;
    ++*word;
    if (ret->kind != FORMAT_FIXED)
        return NULL;
    g_autofree char *why = spec_read_number(**word ? **word : "", 1, RECORD_MAX, &ret->bytes);
    if (why)
        return g_strdup_printf("fixed needs a number of bytes from 1 to %d (for example fixed 100)",
                               (int)RECORD_MAX);
    ++*word;
    return NULL;
}

char *spec_set_format(struct spec *s, const char *value)
{
    char **words = g_strsplit_set(value, " \t\n", -1), **to = words, **w = words;
    for (char **p = words; *p; p++) { /* without empty ones */
        if (**p)
            *to++ = *p;
        else
            g_free(*p);
    }
    *to = NULL;
    if (*w && (strcmp(*w, "jsonl") == 0 || strcmp(*w, "tsv") == 0)) /* both are lines */
        s->table.syntax = **w == 'j' ? TABLE_JSON : TABLE_LINES;
    w += s->table.syntax != TABLE_NONE;
    char *why = s->table.syntax ? NULL : read_format(&w, &s->format);
    s->records = s->format;
    if (!why && *w && strcmp(*w, "to") == 0) {
        w++;
        why = read_format(&w, &s->records);
    }
    if (!why && *w)
        why = g_strdup_printf("\"%s\" has too many words (for example: csv to line)", *w);
    g_strfreev(words);
    return why;
}

static char *check_map(const struct spec *s)
{
    enum builtin map = s->map.builtin;
    if (map != BUILTIN_NONE && map != BUILTIN_WORDS && map != BUILTIN_SELECT &&
        !format_same(&s->format, &s->records))
        return g_strdup("only a map command, @words or @select can change the format (remove "
                        "\"to\", or name the columns, as in map: @select city amount)");
    if (map == BUILTIN_SELECT && s->records.kind != FORMAT_LINE && s->records.kind != FORMAT_CSV)
        return g_strdup("@select writes line or csv");
    if (s->map.number && s->records.kind >= FORMAT_FIXED)
        return g_strdup(
            "@grep -n would put a prefix before each record, which breaks this format (remove -n)");
    if (map == BUILTIN_WORDS && s->records.kind == FORMAT_FIXED)
        return g_strdup_printf("@words writes lines (write fixed %u to line)", s->records.bytes);
    return NULL;
}

static char *check_reduce(const struct spec *s)
{
    enum builtin reduce = s->reduce.builtin;
    if (reduce == BUILTIN_JOIN && s->records.kind >= FORMAT_FIXED && !spec_joins_columns(s))
        return g_strdup(
            "@join reads lines (convert with a map command, and write for example csv to line)");
    if (spec_adds_up(s) && reduce != BUILTIN_UNIQ && s->records.kind == FORMAT_FIXED)
        return g_strdup_printf(
            "%s writes lines (convert with a map command, and write fixed %u to line)",
            s->reduce.text, s->format.bytes);
    return NULL;
}

/* Earlier releases gave a map whole CSV files, and their commands may rely on that (awk 'NR > 1'). */
static bool splits_csv(const struct spec *s)
{
    return s->table.strict ||
           (s->table.syntax && (s->feeds_files || (s->map.builtin && s->reduce.builtin)));
}

char *spec_check_format(struct spec *s, bool own_sep, bool own_split)
{
    bool csv = s->format.kind == FORMAT_CSV;
    s->format.sep = own_sep ? s->sep : ',';
    if (!own_sep && s->records.kind == FORMAT_CSV)
        s->sep = ',';
    s->records.sep = s->sep;
    if (s->records.kind == FORMAT_FIXED && own_sep)
        return g_strdup("a fixed record has no fields (remove sep; sort: -k1.1,1.10 sorts by the "
                        "first ten bytes)");
    if ((csv || s->records.kind == FORMAT_CSV) && s->sep == '"')
        return g_strdup("a quote cannot separate CSV fields (choose another sep)");
    if (csv && s->split && own_split && !s->table.syntax)
        return g_strdup("this CSV input cannot be split (remove split)");
    if (csv && !own_split && !splits_csv(s))
        s->split = 0;
    char *why = check_map(s);
    return why ? why : check_reduce(s);
}

char *spec_set_out_format(struct spec *s, const char *value)
{
    if (strcmp(value, "line") == 0)
        return NULL;
    s->out_compression = strcmp(value, "gz") == 0    ? COMPRESSION_GZ
                         : strcmp(value, "zst") == 0 ? COMPRESSION_ZST
                                                     : COMPRESSION_NONE;
    return s->out_compression ? NULL : g_strdup_printf("\"%s\" is not line, gz or zst", value);
}

char *spec_set_sep(struct spec *s, const char *value)
{
    s->blanks = strcmp(value, "BLANKS") == 0;
    if (s->blanks || order_parse_separator(value, &s->sep))
        return NULL;
    return g_strdup_printf("\"%s\" is not one byte, TAB, SPACE or COMMA", value);
}
