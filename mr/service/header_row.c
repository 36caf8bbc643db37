/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/header_row.h"

#include "mr/base/escape.h"

#define SHOWN_BYTES 100

static struct bytes without_end(struct bytes row)
{
    return bytes_of(row.p, row.n - (row.n > 0));
}

/* Names are compared as a table's reader does: without quotes, and in any case. */
static GByteArray *names_of(const struct spec *s, struct bytes row)
{
    GByteArray *names = g_byte_array_new();
    if (s->records.kind == FORMAT_CSV)
        csv_flatten(s->sep, without_end(row), names);
    else
        g_byte_array_append(names, row.p, (guint)row.n);
    for (guint i = 0; i < names->len; i++)
        names->data[i] = (uint8_t)g_ascii_tolower((char)names->data[i]);
    return names;
}

static char *excerpt_of(struct bytes row)
{
    GString *s = g_string_new(NULL);
    escape_line(s, bytes_of(row.p, MIN(without_end(row).n, SHOWN_BYTES)));
    return g_string_free(s, FALSE);
}

int header_row_check(const struct spec *s, enum task_kind kind, struct bytes first,
                     struct bytes own, struct errmsg *msg)
{
    bool is_result = spec_is_last_stage(s) && (kind == TASK_REDUCE || !s->reduce.text);
    g_autoptr(GByteArray) a = names_of(s, first), b = names_of(s, own);
    if ((is_result && spec_part_has_printed_header(s, false)) ||
        bytes_eq(bytes_of(a->data, a->len), bytes_of(b->data, b->len)))
        return 0;
    g_autofree char *ours = excerpt_of(own), *theirs = excerpt_of(first);
    return errmsg_set(
        msg, -ERR_FORMAT,
        "the header of the output is \"%s\", but \"%s\" in another task (with header, "
        "a command must first print the same names in each task%s)",
        ours, theirs, s->incremental ? "; for other columns, submit the job again" : "");
}
