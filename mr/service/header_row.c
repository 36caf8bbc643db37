/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/header_row.h"

#include "mr/base/escape.h"

#define SHOWN_BYTES 100

static struct bytes without_end(struct bytes row)
{
    return bytes_of(row.p, row.n - (row.n > 0));
}

/* Names are compared as a table's reader does: without quotes, and in any case. */
static bool agree(const struct spec *s, struct bytes first, struct bytes own)
{
    g_auto(GStrv) a = row_fields(&s->records, without_end(first));
    g_auto(GStrv) b = row_fields(&s->records, without_end(own));
    unsigned same = 0;
    while (a[same] && b[same] && g_ascii_strcasecmp(a[same], b[same]) == 0)
        same++;
    return !a[same] && !b[same];
}

static char *excerpt_of(struct bytes row)
{
    GString *s = g_string_new(NULL);
    escape_line(s, bytes_of(row.p, MIN(without_end(row).n, SHOWN_BYTES)));
    return g_string_free(s, FALSE);
}

char *header_row_counter(enum task_kind kind, struct bytes row)
{
    g_autofree char *shown = g_strdelimit(excerpt_of(row), "\t", ' ');
    return g_strconcat(HEADER_PREFIX, kind == TASK_MAP ? "map " : "reduce ", shown, NULL);
}

int header_row_check(const struct spec *s, enum task_kind kind, struct bytes first,
                     struct bytes own, struct errmsg *msg)
{
    bool is_result = spec_is_last_stage(s) && (kind == TASK_REDUCE || !s->reduce.text);
    if ((is_result && spec_part_has_printed_header(s, false)) || agree(s, first, own))
        return 0;
    g_autofree char *ours = excerpt_of(own), *theirs = excerpt_of(first);
    return errmsg_set(msg, -ERR_FORMAT,
                      "the header of the output is \"%s\", but \"%s\" in another task (it must be "
                      "the same: select the same columns in one order; %s%s)",
                      ours, theirs, spec_header_remedy(s),
                      s->incremental ? "; for other columns, submit the job again" : "");
}
