/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/table/text_form.h"

#include <string.h>
#include "mr/base/record.h"

static const struct {
    const char *mark;
    unsigned n;
    const char *wide;
} marks[] = {
    {"\xef\xbb\xbf", 3, NULL},   {"\xff\xfe\0\0", 4, "UTF-32LE"}, {"\0\0\xfe\xff", 4, "UTF-32BE"},
    {"\xff\xfe", 2, "UTF-16LE"}, {"\xfe\xff", 2, "UTF-16BE"},
};

/* UTF-16 without a mark: the first characters are ASCII, each with a NUL on one side. */
static bool has_nul_at_each(struct bytes head, unsigned side)
{
    size_t n = MIN(head.n, 8);
    for (size_t i = 0; i < n; i++)
        if ((head.p[i] == 0) != (i % 2 == side))
            return false;
    return n >= 4;
}

static bool ends_lines_with_returns(const struct table_options *o, struct bytes head)
{
    bool quoted = false, found = false;
    for (size_t i = 0, lines = 0; i < head.n; i++) {
        lines += head.p[i] == '\r';
        quoted ^= head.p[i] == '"' && o->syntax == TABLE_CSV && lines >= o->skip_lines;
        if (head.p[i] == '\n' && (!quoted || !found))
            return false;
        found |= head.p[i] == '\r' && !quoted;
    }
    return found;
}

/* Empty if there is none. */
static struct bytes find_header(const struct table_options *o, const struct text_form *f,
                                struct bytes head)
{
    const char line_end = f->returns ? '\r' : '\n';
    struct record rest = {.value = head};
    for (unsigned line = 1; o->header && rest.value.n; line++) {
        rest = record_of_line(rest.value.p, rest.value.n, line_end);
        bool empty = !rest.key.n || *rest.key.p == '\r' || (line == 1 && f->named_sep);
        if (line >= table_first_line(o) && !empty && !table_is_comment(o->comment, rest.key))
            return rest.key;
    }
    return BYTES_NONE;
}

static bool has_space_after_each(char sep, struct bytes line)
{
    bool quoted = false, found = false;
    for (size_t i = 0; i < line.n; i++) {
        quoted ^= line.p[i] == '"';
        if (quoted || line.p[i] != (uint8_t)sep)
            continue;
        if (i + 1 == line.n || line.p[i + 1] != ' ')
            return false;
        found = true;
    }
    return found;
}

/* The line may be in quotes, and a spreadsheet that saves it again fills it up with separators. */
static char find_named_sep(struct bytes line)
{
    const size_t quotes = line.n && *line.p == '"', name = quotes + strlen("sep=");
    if (line.n <= name || g_ascii_strncasecmp((const char *)line.p + quotes, "sep=", 4) != 0)
        return 0;
    const bool spelled_tab =
        bytes_has_prefix(bytes_of(line.p + name, line.n - name), bytes_str("\\t"));
    const char sep = (char)(spelled_tab ? '\t' : line.p[name]);
    size_t at = name + 1 + spelled_tab;
    if (quotes && (at == line.n || line.p[at++] != '"'))
        return 0;
    while (at < line.n && line.p[at] == (uint8_t)sep)
        at++;
    return (char)(at == line.n && sep != '"' && (g_ascii_ispunct(sep) || sep == '\t' || sep == ' ')
                      ? sep
                      : 0);
}

static void examine_first_line(struct text_form *f, struct bytes head)
{
    struct bytes line = record_of_line(head.p, head.n, f->returns ? '\r' : '\n').key;
    f->crlf = line.n && line.n < head.n && line.p[line.n - 1] == '\r';
    while (line.n && line.p[line.n - 1] == '\r')
        line.n--;
    f->named_sep = find_named_sep(line);
}

void text_form_examine(struct text_form *f, const struct table_options *o, struct bytes head)
{
    f->returns = ends_lines_with_returns(o, head);
    if (table_from_spreadsheet(o) && head.n)
        examine_first_line(f, head);
    if (o->syntax != TABLE_CSV || o->sep == ' ' || o->trim == TRIM_NO)
        return;
    f->dialect.spaces =
        o->trim == TRIM_YES || has_space_after_each(o->sep, find_header(o, f, head));
}

struct text_form text_form_encoding(struct bytes head, bool guess)
{
    for (unsigned i = 0; i < ARRAY_LEN(marks); i++)
        if (head.n >= marks[i].n && memcmp(head.p, marks[i].mark, marks[i].n) == 0)
            return (struct text_form){marks[i].n, marks[i].wide};
    return (struct text_form){.wide = !guess                     ? NULL
                                      : has_nul_at_each(head, 1) ? "UTF-16LE"
                                      : has_nul_at_each(head, 0) ? "UTF-16BE"
                                                                 : NULL};
}

struct text_form text_form_of(const struct table_options *o, struct bytes head)
{
    struct text_form f = o->exact ? (struct text_form){0} : text_form_encoding(head, o->strict);
    f.dialect = (struct dialect){o->sep, .backslash = o->backslash, .comment = o->comment};
    if (o->exact || !head.n)
        return f;
    if (!f.wide)
        text_form_examine(&f, o, bytes_of(head.p + f.mark_bytes, head.n - f.mark_bytes));
    return f;
}

size_t text_form_title_end(const struct text_form *f, const struct table_options *o,
                           struct bytes head)
{
    size_t at = f->mark_bytes;
    for (unsigned lines = 0; lines < o->skip_lines && at < head.n; at++)
        lines += head.p[at] == '\n';
    return at;
}

size_t utf8_probe_feed(struct utf8_probe *p, struct bytes text)
{
    size_t first = text.n;
    for (size_t i = 0; i < text.n && !p->invalid; i++) {
        uint8_t c = text.p[i];
        if (p->missing) {
            p->invalid = (c & 0xc0) != 0x80;
            if (--p->missing == 0 && !p->found) {
                p->found = true;
                first = i;
            }
        } else if (c >= 0x80) {
            p->invalid = c < 0xc2 || c > 0xf4;
            p->missing = c < 0xe0 ? 1 : c < 0xf0 ? 2 : 3;
        }
    }
    return first;
}
