/* SPDX-License-Identifier: Apache-2.0 */
/* The keys that make the input a table: its header, columns and conditions. */
#include "mr/spec/spec_keys.h"

#include <string.h>
#include "mr/base/converter.h"
#include "mr/base/last_column.h"

#define COMMENT_MAX    32 /* bytes of the mark */
#define SKIP_LINES_MAX 10000

char *spec_set_header(struct spec *s, const char *value)
{
    s->own_header = true;
    s->table.header = strcmp(value, "yes") == 0;
    if (s->table.header || strcmp(value, "no") == 0)
        return NULL;
    g_autofree char *why = spec_read_number(value, 1, TABLE_HEADER_MAX, &s->table.header);
    return why ? g_strdup_printf("\"%s\" is not yes, no or the number of a line up to %d", value,
                                 TABLE_HEADER_MAX)
               : NULL;
}

char *spec_set_where(struct spec *s, const char *value)
{
    return where_parse(value, &s->table.where);
}

static char *unfit_encoding(const char *name)
{
    return g_strdup_printf("\"%s\" is not utf-8, bytes or an extension of ASCII that iconv knows, "
                           "such as windows-1252 (UTF-16 is recognized without this key)",
                           name);
}

/* Files are split at newlines and quotes before they are converted, so these must be ASCII.
 * The escape sequence finds encodings with shift states. */
static bool extends_ascii(const char *encoding)
{
    static const char ascii[] = "\t\n\r\",;|+-~azAZ09\x1b(B";
    gsize n = 0;
    g_autofree char *same = g_convert(ascii, -1, "UTF-8", encoding, NULL, &n, NULL);
    return same && n == strlen(ascii) && strcmp(same, ascii) == 0;
}

/* Every node parses the spec, also one that lacks the module. Only spec_check_encodings refuses an unknown name. */
char *spec_set_encoding(struct spec *s, const char *value)
{
    if (g_ascii_strcasecmp(value, "utf-8") == 0 || g_ascii_strcasecmp(value, "utf8") == 0)
        return NULL;
    s->table.encoding = g_strdup(value);
    if (strcmp(value, "bytes") == 0)
        return NULL;
    const bool is_name = *value && !strchr(value, '/');
    return is_name && (extends_ascii(value) || !converter_exists(value)) ? NULL
                                                                         : unfit_encoding(value);
}

/* A name that is unknown is taken for a mistake, unless this machine lacks a common one of the optional modules, too. */
static char *check_encoding(const char *name)
{
    if (!name || strcmp(name, "bytes") == 0 || converter_exists(name))
        return NULL;
    if (converter_exists("windows-1250"))
        return unfit_encoding(name);
    return g_strdup_printf("%s, which checks the job, lacks the iconv module for %s "
                           "(install " CONVERTER_PACKAGES " there)",
                           g_get_host_name(), name);
}

int spec_check_encodings(const char *file, const char *text, size_t n, struct errmsg *msg)
{
    struct spec *s CLEANUP(spec_destroy) = NULL;
    do {
        struct spec *before CLEANUP(spec_destroy) = TAKE(s);
        const int rc = spec_parse_next(file, text, n, before, &s, msg);
        if (rc < 0)
            return rc;
        g_autofree char *why = check_encoding(s->table.encoding);
        if (why)
            return errmsg_set(msg, -ERR_CONFIG, "%s:%u: encoding: %s", file, s->encoding_line, why);
    } while (!spec_is_last_stage(s));
    return 0;
}

char *spec_set_decimal(struct spec *s, const char *value)
{
    bool comma = strcmp(value, ",") == 0 || g_ascii_strcasecmp(value, "comma") == 0;
    s->table.own_point = true;
    s->table.point = comma ? ',' : '.';
    if (comma || strcmp(value, ".") == 0 || g_ascii_strcasecmp(value, "point") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is not point or comma", value);
}

char *spec_set_comment(struct spec *s, const char *value)
{
    bool plain = *value && strlen(value) <= COMMENT_MAX && (*value != '\'' || !value[1]);
    for (const char *p = value; *p; p++)
        plain &= g_ascii_isgraph(*p) && *p != '"';
    if (!plain)
        return g_strdup_printf("needs what a comment line begins with, such as # or // (up to %d "
                               "ASCII characters, without blanks and quotes)",
                               COMMENT_MAX);
    s->table.comment = g_strdup(value);
    return NULL;
}

char *spec_set_skip_lines(struct spec *s, const char *value)
{
    return spec_read_number(value, 0, SKIP_LINES_MAX, &s->table.skip_lines);
}

char *spec_set_escape(struct spec *s, const char *value)
{
    s->table.backslash = strcmp(value, "backslash") == 0 || strcmp(value, "\\") == 0;
    if (s->table.backslash || strcmp(value, "quote") == 0 || strcmp(value, "\"") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is neither quote nor backslash", value);
}

char *spec_set_trim(struct spec *s, const char *value)
{
    s->table.trim = strcmp(value, "yes") == 0  ? TRIM_YES
                    : strcmp(value, "no") == 0 ? TRIM_NO
                                               : TRIM_BY_HEADER;
    if (s->table.trim || strcmp(value, "auto") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is not auto, yes or no", value);
}

char *spec_set_select(struct spec *s, struct spec_command *c)
{
    g_autofree char *why = selection_parse(c->text + strlen("@select"), &s->select);
    return why ? g_strdup_printf("@select: %s", why) : NULL;
}

char *spec_check_column(const struct spec *s, const struct column *c)
{
    if (s->table.syntax != TABLE_JSON) {
        if (c->number || c->rest || s->table.header)
            return NULL;
        return g_strdup_printf("%s is a name, but the input has none (write %s, or a number)",
                               c->text, *c->text == '.' ? "format: jsonl" : "header: yes");
    }
    if (c->path && !c->rest)
        return NULL;
    return g_strdup_printf("%s is not a path in a JSON record (for example .user.id or .tags[0])",
                           c->text);
}

/* Compared as text, such a word would silently match nothing. */
static char *check_json_word(const char *word)
{
    bool literal = strcmp(word, "true") == 0 || strcmp(word, "false") == 0;
    if (*word == '.')
        return g_strdup_printf("%s is a path (comparing two columns needs a command; or write "
                               "\"%s\" in quotes for that text)",
                               word, word);
    if (!literal && (g_ascii_strcasecmp(word, "true") == 0 ||
                     g_ascii_strcasecmp(word, "false") == 0 || strcmp(word, "None") == 0))
        return g_strdup_printf("JSON has true, false and null (write one of these, or \"%s\" in "
                               "quotes for that text)",
                               word);
    return NULL;
}

static char *check_columns(const struct spec *s, const char **ret_key)
{
    char *why = NULL;
    *ret_key = "map";
    for (unsigned i = 0; i < s->select.n && !why; i++)
        why = spec_check_column(s, &s->select.columns[i]);
    for (unsigned i = 0; i < s->table.where.n && !why; i++) {
        *ret_key = "where";
        const struct condition *c = &s->table.where.conditions[i];
        why = spec_check_column(s, &c->column);
        if (!why && c->null && s->table.syntax != TABLE_JSON)
            why = g_strdup_printf("only JSON has null (write \"\" for an empty field, or \"%s\" in "
                                  "quotes for that text)",
                                  c->constant);
        if (!why && c->word && s->table.syntax == TABLE_JSON)
            why = check_json_word(c->constant);
        bool utf8 = s->table.encoding ? strcmp(s->table.encoding, "bytes") != 0 : s->table.strict;
        if (!why && utf8 && !g_utf8_validate(c->constant, -1, NULL))
            why = g_strdup("a value is not UTF-8, unlike the fields that it is compared with (save "
                           "the specification as UTF-8)");
    }
    return why;
}

static bool calculates(const struct spec *s)
{
    for (unsigned i = 0; i < s->n_aggregates; i++)
        if (s->aggregates[i].kind >= BUILTIN_SUM && s->aggregates[i].kind <= BUILTIN_AVG)
            return true;
    return false;
}

bool spec_reads_numbers(const struct spec *s)
{
    bool numbers = order_is_numeric(&s->sort) || (s->map.builtin && calculates(s));
    for (unsigned i = 0; i < s->table.where.n; i++)
        numbers |= s->table.where.conditions[i].numeric;
    return numbers;
}

/* Only the reader knows how many columns there are. */
static unsigned find_sort_column(const struct spec *s)
{
    if (!s->select.n && !(s->table.header && s->map.builtin == BUILTIN_IDENTITY && !s->blanks))
        return 0;
    return spec_last_sort_field(s);
}

/* The largest number by which the spec names a column; 0: it has none. */
static unsigned last_numbered_column(const struct spec *s)
{
    unsigned last = 0;
    for (unsigned side = 0; side < JOIN_SIDES; side++) {
        const struct selection *list = spec_side_selection(s, side);
        for (unsigned i = 0; i < list->n; i++)
            last = MAX(last, column_is_numbered(&list->columns[i]) ? list->columns[i].number : 0);
    }
    for (unsigned i = 0; i < s->table.where.n; i++)
        last = MAX(last, s->table.where.conditions[i].column.number);
    return last;
}

/* What the reader cleans up, and what it suspects. named: format is tsv or jsonl. */
static void complete_cleaning(struct spec *s, bool named)
{
    struct table_options *t = &s->table;
    t->selects = s->select.n;
    t->by_position = t->header && last_numbered_column(s);
    t->one_order = t->header && !s->select.n &&
                   (spec_runs(&s->map) || (t->same_columns && spec_runs(&s->reduce)));
    t->last_read =
        t->one_order && spec_runs(&s->map)
            ? last_column_of(s->map.text, t->sep, !s->reduce.text && spec_is_last_stage(s))
            : LAST_COLUMN_UNKNOWN;
    t->blank_rows =
        t->syntax == TABLE_CSV || (t->syntax == TABLE_LINES && (named || t->header || s->stage));
    t->first_only = last_numbered_column(s) <= 1 && spec_last_sort_field(s) <= 1 &&
                    s->reduce.builtin != BUILTIN_JOIN && (s->stage || !spec_selects_rest(s)) &&
                    (!t->keyed || s->reduce.builtin == BUILTIN_COUNT);
    t->is_input = !s->stage;
    t->is_sheet = t->blank_rows || (t->syntax == TABLE_LINES && (t->selects || t->where.n));
    t->joins = spec_joins_columns(s);
    t->quotes_blank = s->feeds_files && t->syntax == TABLE_CSV &&
                      (spec_runs(&s->map) ||
                       (s->map.builtin == BUILTIN_IDENTITY && s->records.kind == FORMAT_CSV));
    t->trims_text = t->trim == TRIM_YES || s->feeds_files ||
                    (s->map.builtin == BUILTIN_IDENTITY &&
                     (s->reduce.text ? s->reduce.builtin != BUILTIN_NONE : !spec_is_last_stage(s)));
    if (t->exact)
        t->check_sep = t->check_width = t->check_quotes = false;
}

static char *check_dialect(const struct spec *s, const char **ret_key)
{
    const struct table_options *t = &s->table;
    *ret_key = "escape";
    if (t->backslash && (t->syntax != TABLE_CSV || t->sep == '\\'))
        return g_strdup("applies only to the quotes of format: csv");
    *ret_key = "trim";
    if (t->trim == TRIM_YES && (t->syntax == TABLE_JSON || s->blanks || t->sep == ' '))
        return g_strdup("does not apply to JSON, or to fields between blanks (remove it)");
    *ret_key = "skip-lines";
    if (t->skip_lines && t->header > 1)
        return g_strdup("header already names a line (write header: yes, or remove skip-lines)");
    if (t->skip_lines && s->stage)
        return g_strdup("would skip rows in each part of the previous stage's output (use where)");
    return NULL;
}

char *spec_check_table(struct spec *s, bool own_sep, const char **ret_key)
{
    struct table_options *t = &s->table;
    bool columns = s->select.n || t->where.n;
    bool named = t->syntax != TABLE_NONE; /* format is tsv or jsonl */
    bool asked = t->syntax || t->header || t->encoding || columns || t->comment || t->skip_lines ||
                 t->backslash || t->trim;
    /* A previous stage wrote its records as they are meant. */
    if (s->format.kind == FORMAT_CSV && (asked || input_is_detected(s)))
        t->syntax = TABLE_CSV;
    else if (!t->syntax && asked)
        t->syntax = TABLE_LINES;
    *ret_key = "sep";
    if (s->blanks && (t->syntax != TABLE_LINES || !columns))
        return g_strdup("BLANKS applies only to lines that @select or where reads (write SPACE)");
    if (s->blanks)
        t->syntax = TABLE_BLANKS;
    t->strict = asked && (t->header || t->syntax >= TABLE_CSV);
    t->sep = (char)(own_sep ? s->sep : t->syntax == TABLE_CSV ? ',' : '\t');
    t->keyed =
        s->map.builtin == BUILTIN_IDENTITY && spec_adds_up(s) && s->reduce.builtin != BUILTIN_UNIQ;
    t->check_sep = t->syntax == TABLE_CSV && !own_sep && (asked || t->keyed);
    t->check_width = t->strict && !own_sep && !s->blanks && (columns || t->keyed);
    t->check_quotes = t->syntax == TABLE_LINES && !named && strchr(",;|", t->sep) &&
                      (columns || (t->header && s->map.builtin == BUILTIN_IDENTITY));
    t->sort_column = find_sort_column(s);
    t->same_columns =
        t->header && s->reduce.builtin != BUILTIN_JOIN &&
        (s->map.builtin == BUILTIN_IDENTITY || (s->map.builtin == BUILTIN_GREP && s->reduce.text));
    *ret_key = "format";
    if (asked && s->format.kind != FORMAT_LINE && s->format.kind != FORMAT_CSV)
        return g_strdup("header, where, encoding and @select need line, csv or jsonl");
    *ret_key = "header";
    if (t->header && t->syntax == TABLE_JSON)
        return g_strdup("JSON records name their own members (remove header)");
    *ret_key = "decimal";
    if (t->point == ',' && (t->syntax == TABLE_JSON || (!columns && !spec_reads_numbers(s))))
        return g_strdup("applies only to @select, where, a numeric sort and built-in arithmetic, "
                        "and not to JSON (remove it)");
    *ret_key = "null";
    if (t->nulls && !columns)
        return g_strdup("applies only to @select, @join and where (select the columns)");
    spec_complete_rows(s, own_sep);
    complete_cleaning(s, named);
    char *why = check_dialect(s, ret_key);
    return why ? why : check_columns(s, ret_key);
}

void spec_print_table(const struct spec *s, GString *out)
{
    const struct table_options *t = &s->table;
    if (t->header > 1)
        g_string_append_printf(out, "header     %u\n", t->header);
    else if (t->header || s->command_header)
        g_string_append(out, "header     yes\n");
    if (t->skip_lines)
        g_string_append_printf(out, "skip-lines %u\n", t->skip_lines);
    if (t->comment)
        g_string_append_printf(out, "comment    %s\n", t->comment);
    if (t->backslash)
        g_string_append(out, "escape     backslash\n");
    if (t->trim)
        g_string_append_printf(out, "trim       %s\n", t->trim == TRIM_YES ? "yes" : "no");
    if (t->encoding)
        g_string_append_printf(out, "encoding   %s\n", t->encoding);
    if (t->point == ',')
        g_string_append(out, "decimal    comma\n");
    if (t->nulls)
        spec_print_null(s, out);
}
