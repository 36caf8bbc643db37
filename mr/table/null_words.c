/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Words of the key `null` that have an invisible character, as after copying from a web page.
 *
 * "NULL", a no-break space and "NA" are one word, which matches neither. So a field that is a visible part of
 * such a word raises a doubt, and a field that is the word itself clears it.
 */
#include "mr/table/reader_impl.h"

#include <string.h>
#include "mr/base/lookalike.h"

#define TOPIC "null"

/* 0: it has none, or nothing else. */
static gunichar find_invisible(const char *word)
{
    const gunichar c = lookalike_find_invisible(word);
    return c && strlen(word) > (size_t)g_unichar_to_utf8(c, NULL) ? c : 0;
}

static void add_parts(GPtrArray *parts, const char *word, gunichar invisible)
{
    char mark[8] = {0};
    g_unichar_to_utf8(invisible, mark);
    g_auto(GStrv) pieces = g_strsplit(word, mark, -1);
    for (char **p = pieces; *p; p++)
        if (**p)
            g_ptr_array_add(parts, g_strdup(*p));
    g_ptr_array_add(parts, g_strjoinv(" ", pieces));
    g_ptr_array_add(parts, g_strjoinv("", pieces));
}

void null_words_examine(struct table_reader *r)
{
    for (char *const *word = r->options->nulls; word && *word; word++) {
        const gunichar invisible = find_invisible(*word);
        if (!invisible || !r->sink.remarks)
            continue;
        remarks_add(r->sink.remarks, REMARK_WARNING, TOPIC,
                    "null: a word has the invisible character U+%04X", invisible);
        if (r->sink.remarks->old_rules)
            continue;
        if (!r->null_parts)
            r->null_parts = g_ptr_array_new_with_free_func(g_free);
        add_parts(r->null_parts, *word, invisible);
    }
}

static void check_null(struct table_reader *r, const char *word)
{
    if (!find_invisible(word))
        return;
    remarks_clear_doubt(r->sink.remarks, TOPIC);
    g_ptr_array_unref(TAKE(r->null_parts));
}

static void check_value(struct table_reader *r, struct bytes field)
{
    for (guint i = 0; i < r->null_parts->len; i++) {
        if (!bytes_eq(field, bytes_str(r->null_parts->pdata[i])))
            continue;
        remarks_add(r->sink.remarks, REMARK_DOUBT, TOPIC,
                    "null: a word has an invisible character, so it matches no field, not even "
                    "\"%s\" (type the words again, or remove that one)",
                    (const char *)r->null_parts->pdata[i]);
        g_ptr_array_set_size(r->null_parts, 0);
    }
}

bool null_words_match(struct table_reader *r, struct bytes field)
{
    char *const *word = r->options->nulls;
    while (*word && !bytes_eq(field, bytes_str(*word)))
        word++;
    if (r->null_parts && *word)
        check_null(r, *word);
    else if (r->null_parts)
        check_value(r, field);
    return *word != NULL;
}
