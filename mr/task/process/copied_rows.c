/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/copied_rows.h"

#include <string.h>
#include "mr/base/columns.h"

/* What a record with these fields contains literally, however it is quoted. */
static struct bytes longest_literal(char **fields)
{
    struct bytes longest = BYTES_NONE;
    for (; *fields; fields++) {
        const char *from = *fields + strspn(*fields, "\"");
        size_t n = strcspn(from, "\"");
        if (n > longest.n)
            longest = bytes_of(from, n);
    }
    return longest;
}

static const uint8_t *find_word(const uint8_t *from, const uint8_t *end, struct bytes word)
{
    for (const uint8_t *p = from; (p = memmem(p, (size_t)(end - p), word.p, word.n)); p++)
        if ((p == from || !g_ascii_isalnum(p[-1])) &&
            (p + word.n == end || !g_ascii_isalnum(p[word.n])))
            return p;
    return NULL;
}

/* columns[i]: where the record must have fields[i], from 1. Those that are 0 are set if it has all. */
static bool has_fields(char **record, char **fields, unsigned *columns)
{
    unsigned found[COLUMNS_MAX], i;
    for (i = 0; i < COLUMNS_MAX && fields[i]; i++) {
        found[i] = 0;
        for (unsigned k = 0; *fields[i] && record[k] && !found[i]; k++)
            if ((!columns[i] || columns[i] == k + 1) && strcmp(record[k], fields[i]) == 0)
                found[i] = k + 1;
        if (*fields[i] && !found[i])
            return false;
    }
    memcpy(columns, found, i * sizeof *found);
    return true;
}

/* A real header is rarely anywhere in the text, so it costs one memmem and no parsing. */
static bool text_has_row(const struct format *f, struct bytes text, char **fields,
                         unsigned *columns)
{
    const struct bytes word = longest_literal(fields);
    const uint8_t *hit = NULL;
    for (size_t at = 0, n; word.n && at < text.n; at += n + 1) {
        if (!hit && !(hit = find_word(text.p + at, text.p + text.n, word)))
            break;
        n = format_first(f, text.p + at, text.n - at);
        if (hit >= text.p + at + n)
            continue;
        g_auto(GStrv) record = row_fields(f, bytes_of(text.p + at, n));
        if (has_fields(record, fields, columns))
            return true;
        hit = NULL;
    }
    return false;
}

static bool has_row(const struct input_texts *input, char **fields, unsigned *columns)
{
    for (unsigned i = 0; i < input->n; i++)
        if (text_has_row(&input->format, input->texts[i], fields, columns))
            return true;
    return false;
}

bool rows_are_copied(const struct first_rows *rows, const struct input_texts *input)
{
    unsigned columns[COLUMNS_MAX] = {0};
    g_auto(GStrv) first = row_fields(&rows->format, rows->first);
    g_auto(GStrv) second = row_fields(&rows->format, rows->second);
    return has_row(input, first, columns) && (!*second || has_row(input, second, columns));
}
