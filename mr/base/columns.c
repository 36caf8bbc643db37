/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/columns.h"

#include <limits.h>
#include <string.h>

#define BLANKS     " \t\n"
#define PATH_STEPS 64

/* --- one column ------------------------------------------------------------------------------- */

static bool is_quote(char c)
{
    return c == '"' || c == '\'';
}

/* Appends the text between the quote at *at and its partner. Two quotes in a row stand for one. */
static bool take_quoted(const char **at, GString *to)
{
    const char quote = **at;
    for (const char *p = *at + 1; *p; p++) {
        if (*p == quote && *++p != quote) {
            *at = p;
            return true;
        }
        g_string_append_c(to, *p);
    }
    return false;
}

/* Appends text up to an unquoted byte of `stops`. A quote counts at the start and after a dot. */
static bool take_name(const char **at, const char *stops, GString *to)
{
    const char *p = *at;
    while (*p && !strchr(stops, *p)) {
        if (!is_quote(*p) || (p > *at && p[-1] != '.'))
            g_string_append_c(to, *p++);
        else if (!take_quoted(&p, to))
            return false;
    }
    *at = p;
    return true;
}

static bool take_number(const char **at, unsigned *ret)
{
    size_t n = strspn(*at, "0123456789");
    if (!n || n > 9)
        return false;
    *ret = (unsigned)g_ascii_strtoull(*at, NULL, 10);
    *at += n;
    return true;
}

/* Removes `:FROM-TO` from the end of the text, if it is there. */
static char *take_range(char *text, struct column *c)
{
    char *colon = strrchr(text, ':');
    const char *p = colon ? colon + 1 : "";
    unsigned from, to = UINT_MAX;
    if (!take_number(&p, &from) || *p++ != '-' || (*p && !take_number(&p, &to)) || *p)
        return NULL;
    if (!from || to < from)
        return g_strdup_printf("%s: characters count from 1 (for example date:1-10)", text);
    *colon = '\0';
    c->from = from;
    c->to = to;
    return NULL;
}

static void clear_step(void *step)
{
    g_free(((struct path_step *)step)->member);
}

static bool take_step(const char **at, bool first, struct path_step *ret)
{
    if (**at == '.' && (*at)[1] == '[')
        ++*at;
    if (**at == '[') {
        ++*at;
        return take_number(at, &ret->index) && *(*at)++ == ']';
    }
    if (**at == '.')
        ++*at;
    else if (!first)
        return false;
    const char *start = *at;
    GString *member = g_string_new(NULL);
    bool ok = take_name(at, ".[", member) && *at > start;
    ret->member = g_string_free(member, FALSE);
    return ok;
}

/* NULL: the text is no path, though it may be a name. */
static GArray *parse_path(const char *text)
{
    GArray *path = g_array_new(FALSE, TRUE, sizeof(struct path_step));
    g_array_set_clear_func(path, clear_step);
    for (const char *p = text; *p || !path->len;) {
        g_array_set_size(path, path->len + 1);
        if (path->len > PATH_STEPS ||
            !take_step(&p, p == text, &g_array_index(path, struct path_step, path->len - 1))) {
            g_array_unref(path);
            return NULL;
        }
    }
    return path;
}

static char *describe(char *bare, struct column *c)
{
    char *why = take_range(bare, c);
    const char *p = bare;
    size_t n = strlen(bare);
    if (why)
        return why;
    if (!n)
        return g_strdup("a column is missing (write for example city,country amount)");
    c->optional = *bare == '.' && bare[n - 1] == '?';
    bare[n - c->optional] = '\0';
    GString *name = g_string_new(NULL);
    (void)take_name(&p, "", name);
    c->name = g_string_free(name, FALSE);
    c->rest = strcmp(c->text, "*") == 0;
    if (strspn(bare, "0123456789") != n) {
        c->path = parse_path(bare);
        return NULL;
    }
    p = bare;
    if (take_number(&p, &c->number) && c->number && c->number <= COLUMNS_MAX)
        return NULL;
    return g_strdup_printf("%s: columns have numbers from 1 to %d (put a name in quotes)", bare,
                           COLUMNS_MAX);
}

char *column_parse(const char **at, const char *stops, struct column *ret)
{
    g_autoptr(GString) ignored = g_string_new(NULL);
    const char *end = *at;
    if (!take_name(&end, stops, ignored))
        return g_strdup_printf("unterminated quote: %s", *at);
    struct column c = {.text = g_strndup(*at, (size_t)(end - *at))};
    g_autofree char *bare = g_strdup(c.text);
    char *why = describe(bare, &c);
    if (why) {
        column_finish(&c);
        return why;
    }
    *at = end;
    *ret = c;
    return NULL;
}

void column_finish(struct column *c)
{
    g_free(c->text);
    g_free(c->name);
    if (c->path)
        g_array_unref(c->path);
    *c = (struct column){0};
}

static size_t skip_characters(struct bytes b, size_t at, unsigned n)
{
    for (; n && at < b.n; n--)
        for (at++; at < b.n && (b.p[at] & 0xc0) == 0x80;)
            at++;
    return at;
}

struct bytes column_cut(const struct column *c, struct bytes field)
{
    if (!c->from || !field.n)
        return field;
    size_t from = skip_characters(field, 0, c->from - 1);
    return bytes_of(field.p + from, skip_characters(field, from, c->to - c->from + 1) - from);
}

/* --- lists ------------------------------------------------------------------------------------ */

const char *skip_comments(const char *at)
{
    for (at += strspn(at, BLANKS); *at == '#'; at += strspn(at, BLANKS))
        at += strcspn(at, "\n");
    return at;
}

char *selection_add_list(struct selection *s, const char **at)
{
    for (;;) {
        struct column c;
        char *why = s->n < COLUMNS_MAX ? column_parse(at, BLANKS ",=", &c)
                                       : g_strdup_printf("more than %d columns", COLUMNS_MAX);
        if (why)
            return why;
        s->columns = g_renew(struct column, s->columns, s->n + 1);
        s->columns[s->n++] = c;
        if (**at != ',')
            return NULL;
        *at += 1 + strspn(*at + 1, BLANKS);
    }
}

/* No characters of the first column, or of the whole JSON record. */
static void add_empty_key(struct selection *s)
{
    s->columns = g_new(struct column, 1);
    s->columns[s->n++] = (struct column){.text = g_strdup("-"),
                                         .name = g_strdup("-"),
                                         .number = 1,
                                         .path = g_array_new(FALSE, TRUE, sizeof(struct path_step)),
                                         .optional = true,
                                         .from = UINT_MAX,
                                         .to = UINT_MAX};
}

char *selection_parse(const char *text, struct selection *ret)
{
    const char *at = text + strspn(text, BLANKS);
    ret->total = strcspn(at, BLANKS) == 1 && *at == '-';
    char *why = ret->total ? NULL : selection_add_list(ret, &at);
    if (ret->total) {
        add_empty_key(ret);
        at++;
    }
    ret->keys = ret->n;
    at = skip_comments(at);
    if (!why && *at)
        why = selection_add_list(ret, &at);
    at = skip_comments(at);
    if (!why && *at)
        return g_strdup_printf("\"%s\" follows the keys and the values (put commas between the "
                               "columns of a list, and quotes around a name with blanks)",
                               at);
    return why;
}

void selection_finish(struct selection *s)
{
    for (unsigned i = 0; i < s->n; i++)
        column_finish(&s->columns[i]);
    g_free(s->columns);
    *s = (struct selection){0};
}
