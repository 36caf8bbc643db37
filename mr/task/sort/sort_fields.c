/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/sort/sort_fields.h"

static const struct {
    char c;
    const char *name;
} usual[] = {{';', ";"}, {'|', "|"}, {',', ","}, {' ', "SPACE"}};

void sort_fields_add(struct sort_fields *f, struct bytes line, char sep)
{
    unsigned n = 1;
    for (size_t i = 0; i < line.n; i++)
        n += line.p[i] == (uint8_t)sep;
    f->most = MAX(f->most, n);
    for (unsigned i = 0; i < ARRAY_LEN(usual); i++)
        if (!line.n || !memchr(line.p, usual[i].c, line.n))
            f->lacking |= 1u << i;
}

int sort_fields_check(const struct sort_fields *f, const struct spec *s, struct errmsg *msg)
{
    if (!f->most || f->most >= s->sort_fields)
        return 0;
    bool other_sep = s->rows_in.sep != s->sep;
    if (s->rows_in.sep && (!other_sep || (f->most == 1 && s->rows_in.several)))
        return errmsg_set(
            msg, -ERR_CONFIG,
            "stage %u: there is no field %u for -k: the lines of stage %u have %u (%s)",
            s->stage + 1, s->sort_fields, s->stage, f->most,
            other_sep ? "give both the same sep" : "count the fields of its output");
    for (unsigned i = 0; i < ARRAY_LEN(usual) && f->most == 1 && !s->rows_in.sep; i++)
        if (!(f->lacking >> i & 1))
            return errmsg_set(
                msg, -ERR_CONFIG,
                "stage %u: there is no field %u for -k: the lines of stage %u seem to "
                "have another separator (write sep: %s; or confirm with sep: %s)",
                s->stage + 1, s->sort_fields, s->stage, usual[i].name,
                s->sep == '\t' ? "TAB" : ",");
    return 0;
}
