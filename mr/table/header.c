/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the spec's columns in a file, and says why if that is not possible. */
#include "mr/table/reader_impl.h"

#include <string.h>
#include "cluster/base/text/nearest.h"

/* --- causes ----------------------------------------------------------------------------------- */

/* Takes the next line of the buffer, whatever its quotes. NULL: there is none. */
static char *take_line(const struct table_reader *r, const uint8_t **at)
{
    const uint8_t *from = *at, *end = memchr(from, '\n', (size_t)(r->buffer + r->length - from));
    if (!end)
        return NULL;
    *at = end + 1;
    return g_strndup((const char *)from, (size_t)(end - from));
}

static int unknown_name(const struct table_reader *r, const struct raw_record *first,
                        const struct column *c, struct errmsg *msg)
{
    const char *near = nearest_name(c->name, (const char *const *)r->names);
    g_autofree char *shown = table_excerpt(first->text);
    g_autofree char *hint = advise_title(r, first, c->name);
    if (!hint && r->width == 1 && strstr(r->header, c->name))
        hint = advise_sep(r, first->text);
    if (!hint && !g_utf8_validate(r->header, -1, NULL))
        hint = g_strdup("it is not UTF-8: write for example encoding: windows-1252");
    if (!hint && r->options->syntax == TABLE_LINES && strchr(r->header, '"'))
        hint = g_strdup("it has quotes: write format: csv, and its sep");
    if (!hint && r->options->header_dropped && !near)
        hint = g_strdup("if this is a row, give the previous stage out-columns");
    if (!hint && near) {
        g_autofree char *name = table_excerpt(bytes_str(near));
        hint = g_strdup_printf("did you mean \"%s\"?", name);
    }
    return table_fail(r, msg, -ERR_NOT_FOUND, "the header has no column \"%s\" (%s): %s", c->name,
                      hint ? hint : "use one of its names, or a number", shown);
}

/* The semicolons of a line like `Rome;1,5`; 0 if it has a comma that is no decimal comma. */
static unsigned count_semicolons(const char *line)
{
    unsigned n = 0;
    bool quoted = false;
    for (const char *p = line; *p; p++) {
        quoted ^= *p == '"';
        n += !quoted && *p == ';';
        if (!quoted && *p == ',' &&
            (p == line || !g_ascii_isdigit(p[-1]) || !g_ascii_isdigit(p[1])))
            return 0;
    }
    return n;
}

/* Read with commas, such a file would give plausible nonsense. */
static bool has_semicolons(const struct table_reader *r, const struct raw_record *first)
{
    const uint8_t *at = first->text.p;
    unsigned wanted = 0, lines = 0;
    for (unsigned i = 0; i < LOOK_LINES; i++) {
        g_autofree char *line = take_line(r, &at);
        if (!line)
            break;
        unsigned n = count_semicolons(line);
        if (table_is_comment(r->options->comment, bytes_str(line)) || !*g_strstrip(line))
            continue;
        if (!n || (lines++ && n != wanted))
            return false;
        wanted = n;
    }
    return lines > 1;
}

/* Read with the default separator, each line of such a file would be one field. */
static int check_single_column(const struct table_reader *r, const struct raw_record *first,
                               struct errmsg *msg)
{
    bool csv = r->options->syntax == TABLE_CSV;
    g_autofree char *text = g_strndup((const char *)first->text.p, first->text.n);
    if ((csv && *text == '"') || !strpbrk(text, "\t,;|"))
        return 0;
    g_autofree char *hint = advise_sep(r, first->text);
    g_autofree char *shown = table_excerpt(first->text);
    return table_fail(r, msg, -ERR_NOT_FOUND,
                      "there is only one column (%s; or confirm with sep: %s): %s",
                      hint ? hint : "check format", csv ? "," : "TAB", shown);
}

/* --- names ------------------------------------------------------------------------------------ */

static bool selects_name(const struct table_reader *r, const char *name)
{
    for (unsigned i = 0; r->selection && i < r->selection->n; i++)
        if (g_ascii_strcasecmp(r->selection->columns[i].name, name) == 0)
            return true;
    return false;
}

/* A header with a single name above wider rows is a title, unless the spec knows that name. */
static int check_single_name(const struct table_reader *r, const struct raw_record *first,
                             struct errmsg *msg)
{
    if ((r->options->syntax != TABLE_CSV && !r->selection) || selects_name(r, r->names[0]))
        return 0;
    g_autofree char *title = advise_title(r, first, NULL);
    if (!title)
        return 0;
    for (unsigned i = 0; r->selection && i < r->selection->n; i++) {
        const struct column *c = &r->selection->columns[i];
        char *sure = c->number || c->rest ? NULL : advise_title(r, first, c->name);
        if (sure) {
            g_free(title);
            title = sure;
            break;
        }
    }
    /* Excel may begin a file with `sep=;`. Other titles usually have spaces. */
    bool prose = g_str_has_prefix(r->header, "sep=") || strchr(r->header, ' ');
    g_autofree char *sep = prose ? NULL : advise_sep(r, first->text);
    g_autofree char *shown = table_excerpt(first->text);
    return table_fail(r, msg, -ERR_FORMAT, "the header has only one name (%s): %s",
                      sep ? sep : title, shown);
}

static int read_names(struct table_reader *r, const struct raw_record *first, struct errmsg *msg)
{
    unsigned filled = 0, padded = 0;
    if (memchr(first->text.p, '\0', first->text.n))
        return table_fail(r, msg, -ERR_FORMAT,
                          "the header contains a NUL, so this is not a text file (exclude it)");
    r->header = g_strndup((const char *)first->text.p, first->text.n);
    if (first->lines == 1 && strchr(r->header, '\r'))
        return table_fail(r, msg, -ERR_FORMAT,
                          "some lines end with CR alone (convert them with tr '\\r' '\\n')");
    r->names = g_new0(char *, r->width + 1);
    for (unsigned i = 0; i < r->width; i++) {
        r->name_hashes[header_name_hash(&r->splitter.fields[i])] = true;
        struct bytes field = records_field(r, i);
        r->names[i] = g_strstrip(g_strndup((const char *)field.p, field.n));
        filled += *r->names[i] != '\0';
        padded += strlen(r->names[i]) < field.n;
    }
    if (r->options->exact)
        return 0;
    if (r->width > 1) /* in a single column, a value may well equal its name */
        r->repeat_fields = g_new(struct field, r->width);
    r->padded |= r->options->trim == TRIM_BY_HEADER && padded && padded + 1 >= r->width;
    return filled == 1 && *r->names[0] ? check_single_name(r, first, msg) : 0;
}

static int check_same_names(struct table_reader *r, struct errmsg *msg)
{
    if (!r->first_names) {
        r->first_names = g_strdupv(r->names);
        r->first_path = g_strdup(r->path);
    }
    g_autofree unsigned *from = column_order_find(r, r->first_names);
    bool same = from != NULL;
    for (unsigned i = 0; same && !r->options->one_order && i < r->width; i++)
        same = g_ascii_strcasecmp(r->names[i], r->first_names[i]) == 0;
    if (same)
        return 0;
    return table_fail(r, msg, -ERR_NOT_FOUND,
                      "the columns differ from those of %s (name them with @select)",
                      r->first_path);
}

/* How many columns have the name, exactly or else in another case; *ret is one of them. */
static unsigned find_name(const struct table_reader *r, const char *name, unsigned *ret)
{
    unsigned found = 0;
    for (int exact = 1; exact >= 0 && !found; exact--) {
        for (unsigned i = 0; r->names && i < r->width; i++) {
            if ((exact ? strcmp : g_ascii_strcasecmp)(name, r->names[i]) == 0) {
                *ret = i;
                found++;
            }
        }
    }
    return found;
}

/* --- concatenated files ----------------------------------------------------------------------- */

/* In any case, and without the blanks around it. */
static bool spells(const struct field *f, const char *name)
{
    const uint8_t *p = f->p, *end = p + f->n;
    while (p < end && g_ascii_isspace(*p))
        p++;
    for (; p < end && *name && g_ascii_tolower((char)*p) == g_ascii_tolower(*name); name++)
        p += f->escaped && *p == '"' ? 2 : 1;
    while (p < end && g_ascii_isspace(*p))
        p++;
    return p == end && !*name;
}

int header_check_repeated(struct table_reader *r, const uint8_t *record, struct errmsg *msg)
{
    struct field *fields = r->repeat_fields;
    struct splitter s = {r->options->syntax, r->form.dialect, .fields = fields, .wanted = r->width,
                         .counts = true};
    struct raw_record raw;
    bool moved = false;
    splitter_start(&s, record, (size_t)(r->buffer + r->length - record));
    if (!splitter_next(&s, &raw) || raw.fields != r->width)
        return 0;
    for (unsigned i = 0; i < r->width; i++) {
        unsigned k = i;
        while (k < r->width && !spells(&fields[k], r->names[i]))
            k++;
        if (k == r->width)
            return 0;
        moved |= k > i;
        fields[k] = fields[i]; /* each field counts for one name */
    }
    return errmsg_set(
        msg, moved ? -ERR_NOT_FOUND : -ERR_FORMAT,
        "the header is repeated%s (were files concatenated? name them separately in input%s)",
        moved ? " in another order" : "", moved ? "" : ", or set skip-bad");
}

/* --- columns ---------------------------------------------------------------------------------- */

static int bind_column(struct table_reader *r, const struct raw_record *first, struct binding *b,
                       struct errmsg *msg)
{
    const struct column *c = b->column;
    if (r->options->syntax == TABLE_JSON) {
        b->node = json_paths_add(r, c);
        return 0;
    }
    b->field = c->number - 1;
    unsigned found = c->number ? 1 : find_name(r, c->name, &b->field);
    if (found > 1)
        return table_fail(r, msg, -ERR_NOT_FOUND,
                          "the header has %u columns \"%s\" (use a number, such as %u)", found,
                          c->name, b->field + 1);
    if (!found)
        return unknown_name(r, first, c, msg);
    r->by_name |= !c->number;
    if (!r->options->strict || r->options->syntax == TABLE_BLANKS || b->field < r->width)
        return 0;
    g_autofree char *hint = g_strdup(r->first_advice);
    if (!hint && r->width == 1)
        hint = advise_sep(r, first->text);
    if (!hint && r->width == 1)
        hint = advise_title(r, first, NULL);
    return table_fail(r, msg, -ERR_NOT_FOUND, "there is no column %u, only %u (%s)", c->number,
                      r->width, hint ? hint : "count from 1, and check sep");
}

static int bind_conditions(struct table_reader *r, const struct raw_record *first, GArray *all,
                           struct errmsg *msg)
{
    for (unsigned i = 0; i < r->where->n; i++) {
        const struct condition *c = &r->where->conditions[i];
        struct binding b = {.column = &c->column, .condition = c};
        if (c->word && find_name(r, c->constant, &b.field))
            return table_fail(r, msg, -ERR_NOT_FOUND,
                              "where: %s is the name of a column (comparing two columns needs a "
                              "command; or write \"%s\" in quotes for that text)",
                              c->constant, c->constant);
        int rc = bind_column(r, first, &b, msg);
        if (rc == 0)
            g_array_append_val(all, b);
        else if (!r->allow_missing || c->column.number || find_name(r, c->column.name, &b.field))
            return rc;
    }
    r->n_conditions = all->len;
    return 0;
}

static char *heading_of(const struct table_reader *r, const struct binding *b)
{
    if (r->names && b->field < r->width)
        return g_strdup(r->names[b->field]);
    return b->node ? g_strdup(b->column->name + (*b->column->name == '.'))
                   : g_strdup_printf("%u", b->field + 1);
}

static int bind_selection(struct table_reader *r, const struct raw_record *first, GArray *all,
                          struct errmsg *msg)
{
    const struct selection *s = r->selection;
    g_autofree struct binding *named = g_new0(struct binding, s->n);
    g_autofree bool *taken = g_new0(bool, COLUMNS_MAX);
    for (unsigned i = 0; i < s->n; i++) {
        named[i].column = &s->columns[i];
        int rc = s->columns[i].rest ? 0 : bind_column(r, first, &named[i], msg);
        if (rc < 0)
            return rc;
        taken[named[i].field] |= !s->columns[i].rest && !s->columns[i].from;
    }
    for (unsigned i = 0; i < s->n; i++) {
        if (!s->columns[i].rest)
            g_array_append_val(all, named[i]);
        for (unsigned k = 0; s->columns[i].rest && k < r->width; k++)
            if (!taken[named[i].field = k])
                g_array_append_val(all, named[i]);
        if (all->len - r->n_conditions > COLUMNS_MAX)
            return table_fail(r, msg, -ERR_FORMAT, "more than %d columns are selected",
                              COLUMNS_MAX);
        if (i < s->keys)
            r->row_keys = all->len - r->n_conditions;
        r->splitter.counts |= s->columns[i].rest;
    }
    if (!r->row_keys)
        return table_fail(r, msg, -ERR_NOT_FOUND, "no column is left for the key * (name one)");
    r->headings = g_new0(char *, all->len - r->n_conditions + 1);
    for (guint i = r->n_conditions; i < all->len; i++)
        r->headings[i - r->n_conditions] = heading_of(r, &g_array_index(all, struct binding, i));
    r->batch = g_new(struct bytes, (size_t)ROWS_MAX * (all->len - r->n_conditions));
    return 0;
}

static int check_first(struct table_reader *r, const struct raw_record *first, struct errmsg *msg)
{
    const struct table_options *o = r->options;
    if (o->check_sep && has_semicolons(r, first))
        return table_fail(r, msg, -ERR_FORMAT,
                          "the fields seem to be separated by semicolons (write sep: ; and for "
                          "numbers like 1,5 decimal: comma with @select; or confirm with sep: ,)");
    if (r->width > COLUMNS_MAX && (o->header || r->selection))
        return table_fail(r, msg, -ERR_FORMAT,
                          "more than %d columns (use a command, without header)", COLUMNS_MAX);
    if (first->comment)
        return table_fail(r, msg, -ERR_NOT_FOUND,
                          "the line of the header is a comment (remove header and use column "
                          "numbers; or make comment longer, so that it does not match this line)");
    if (o->header && first->stray) {
        const char *advice = advise_quotes(r, first->text);
        return table_fail(r, msg, -ERR_FORMAT, "text follows a closing quote of the header (%s)",
                          advice ? advice : "check sep and the quotes");
    }
    int rc = o->header ? read_names(r, first, msg) : 0;
    if (rc == 0 && o->check_width && r->width == 1 && o->syntax != TABLE_JSON)
        rc = check_single_column(r, first, msg);
    return rc == 0 && r->names && o->same_columns && !r->selection ? check_same_names(r, msg) : rc;
}

/* A sort by a column that is not there would leave the rows as they are. */
static int check_sort_column(const struct table_reader *r, struct errmsg *msg)
{
    char **names = r->selection ? r->headings : r->names;
    if (!names || r->options->sort_column <= g_strv_length(names))
        return 0;
    g_autoptr(GString) list = g_string_new(NULL);
    for (unsigned i = 0; names[i]; i++) {
        g_autofree char *name = table_excerpt(bytes_str(names[i]));
        g_string_append_printf(list, "%s%u is %s%s", i ? ", " : "", i + 1,
                               r->names || r->options->syntax == TABLE_JSON ? "" : "column ", name);
    }
    return table_fail(
        r, msg, -ERR_NOT_FOUND, "there is no column %u for -k, which counts the %s: %s",
        r->options->sort_column, r->selection ? "selected columns" : "columns", list->str);
}

/* Without a name to find, nothing shows that the header is one, and rows above it would be dropped. */
static int check_title(const struct table_reader *r, const GArray *bindings, struct errmsg *msg)
{
    const struct table_options *o = r->options;
    if (r->by_name || !o->header || (o->comment && o->header > 1))
        return 0;
    if (o->check_header && r->first_is_data)
        table_warn(r, "header",
                   "this line seems to be a row, not a header (name the columns with "
                   "out-columns in the previous stage, and print only rows there)");
    if (r->below_comment && !r->first_advice && !o->comment && r->first_is_data)
        table_warn(r, "header",
                   "this line below the comments seems to be a row, not a header (if it is one, it "
                   "is lost: set comment and remove header)");
    if (r->below_comment && o->comment &&
        (r->first_is_data || (r->width > 1 && r->title_width == r->width)))
        return table_fail(r, msg, -ERR_NOT_FOUND,
                          "this line below the comments seems to be a row, not a header (set "
                          "comment and remove header; if it has the names, select a column by its "
                          "name, or set comment and give header this line's number)");
    if (!bindings->len || r->width <= 1 || r->title_width != r->width)
        return 0;
    return table_fail(r, msg, -ERR_NOT_FOUND,
                      "the lines above the header look like rows, so this file may have no title "
                      "(correct header, or select a column by its name)");
}

/* Between blanks, the last column may be empty or have several words, as in the output of ps. But the
 * names are shifted if they follow a comment mark, or if each row begins with a label, as in R. */
static bool may_be_ragged(const struct table_reader *r)
{
    if (r->options->syntax != TABLE_BLANKS || !r->by_name || r->first_advice || r->sink.bad ||
        r->splitter.wanted >= r->width)
        return false;
    struct splitter s = r->splitter;
    struct raw_record next;
    s.wanted = 0;
    for (unsigned i = 0; i < LOOK_LINES && splitter_next(&s, &next); i++)
        if (next.fields && next.fields != r->width + 1 && next.fields + 1 != r->width)
            return true;
    return false;
}

int header_bind(struct table_reader *r, const struct raw_record *first, struct errmsg *msg)
{
    GArray *all = g_array_new(FALSE, FALSE, sizeof(struct binding));
    r->width = first->fields;
    r->first_line = r->line;
    r->first_is_data = fields_look_like_data(r->splitter.fields, MIN(r->width, r->splitter.wanted));
    r->first_advice = advise_comment(r, first->text);
    r->padded = r->options->trim == TRIM_YES || r->form.dialect.spaces;
    int rc = check_first(r, first, msg);
    r->splitter.counts = false;
    if (rc == 0)
        rc = bind_conditions(r, first, all, msg);
    if (rc == 0 && r->selection)
        rc = bind_selection(r, first, all, msg);
    if (rc == 0)
        rc = check_title(r, all, msg);
    if (rc == 0)
        rc = check_sort_column(r, msg);
    r->n_bindings = all->len;
    r->bindings = (struct binding *)(void *)g_array_free(all, FALSE);
    if (rc == 0 && r->options->by_position)
        rc = positions_check(r, msg);
    if (rc == 0 && r->options->one_order && r->expected)
        rc = column_order_bind(r, msg);
    else if (rc == 0 && r->options->by_position && !r->options->one_order && !r->options->exact)
        rc = column_names_check(r, msg);
    r->bound = rc == 0;
    r->splitter.wanted = r->repeat_fields || (r->options->keyed && r->options->syntax == TABLE_CSV);
    if (r->options->syntax == TABLE_JSON)
        return rc;
    for (unsigned i = 0; i < r->n_bindings; i++)
        r->splitter.wanted = MAX(r->splitter.wanted, r->bindings[i].field + 1);
    r->splitter.counts |=
        r->options->strict && r->n_bindings && (r->options->syntax != TABLE_BLANKS || r->by_name);
    r->ragged = may_be_ragged(r);
    if (r->options->header)
        r->blank.are_rows = r->options->blank_rows && r->width == 1 && r->splitter.wanted <= 1;
    return rc;
}

void header_forget(struct table_reader *r)
{
    column_order_finish(&r->order);
    g_free(TAKE(r->header));
    g_strfreev(TAKE(r->names));
    g_strfreev(TAKE(r->headings));
    g_free(TAKE(r->bindings));
    g_free(TAKE(r->batch));
    g_free(TAKE(r->repeat_fields));
    g_ptr_array_set_size(r->nodes, 0);
    r->bound = r->padded = r->by_name = r->below_comment = false;
    r->blank.are_rows &= !r->options->header; /* none above the header is one */
    r->n_conditions = r->n_bindings = r->row_keys = r->width = r->title_width = 0;
    memset(r->name_hashes, 0, sizeof r->name_hashes);
    r->splitter.counts = r->options->syntax != TABLE_JSON;
    r->splitter.wanted = r->splitter.counts ? COLUMNS_MAX : 0;
}
