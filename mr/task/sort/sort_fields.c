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

/* With another separator the first field is the whole line, which a plain later key would sort alike. */
static bool changes_order(const struct sort_fields *f, const struct spec *s)
{
    for (unsigned i = 0; i < s->sort.n; i++)
        if (s->sort.keys[i].from >= f->most &&
            (!i || (s->rows_in.sep != s->sep && s->sort.keys[i].options)))
            return true;
    return false;
}

/* What is wrong with the lines, or NULL; g_free. */
static char *find_fault(const struct sort_fields *f, const struct spec *s)
{
    bool other_sep = s->rows_in.sep != s->sep;
    if (f->most >= s->sort_fields)
        return NULL;
    if (s->rows_in.sep && (!other_sep || (f->most == 1 && s->rows_in.several)))
        return g_strdup_printf("have %u (%s)", f->most,
                               other_sep ? "give both the same sep"
                                         : "count the fields of its output");
    for (unsigned i = 0; i < ARRAY_LEN(usual) && f->most == 1 && !s->rows_in.sep; i++)
        if (!(f->lacking >> i & 1))
            return g_strdup_printf(
                "seem to have another separator (write sep: %s; or confirm with sep: %s)",
                usual[i].name, s->sep == '\t' ? "TAB" : ",");
    return NULL;
}

int sort_fields_check(const struct sort_fields *f, const struct spec *s, struct remarks *remarks,
                      struct errmsg *msg)
{
    if (!f->most || s->sort_fields <= 1)
        return 0;
    g_autofree char *fault = find_fault(f, s);
    if (!fault) {
        if (f->most > 1 && !s->rows_in.sep)
            remarks_clear_doubt(remarks, "sort");
        return 0;
    }
    g_autofree char *text = g_strdup_printf("there is no field %u for -k: the lines of stage %u %s",
                                            s->sort_fields, s->stage, fault);
    /* The rows never have that field, and the reduce may rely on its order, as for the best of each key. */
    if (!changes_order(f, s) && s->rows_in.sep == s->sep && s->reduce.text && !s->reduce.builtin)
        return remarks_object(remarks, msg, -ERR_CONFIG, "sort",
                              "%s; if no order is needed there, remove that key", text);
    if (!changes_order(f, s))
        remarks_add(remarks, REMARK_WARNING, "sort", "%s", text);
    else if (!s->rows_in.sep)
        remarks_add(remarks, REMARK_DOUBT, "sort", "%s", text);
    else
        return errmsg_set(msg, -ERR_CONFIG, "stage %u: %s", s->stage + 1, text);
    return 0;
}
