/* SPDX-License-Identifier: Apache-2.0 */
/* The aggregates of a reduce, such as `@sum amount @count`, and the columns that they read. */
#include "mr/spec/spec_keys.h"

#include <string.h>

#define SEPARATORS " \t\n,"

const char *spec_aggregate_name(enum builtin kind)
{
    static const char *const names[] = {"@count", "@sum", "@min", "@max", "@avg", "@distinct"};
    ASSERT(kind >= BUILTIN_COUNT && kind <= BUILTIN_DISTINCT);
    return names[kind - BUILTIN_COUNT];
}

/* --- parsing ---------------------------------------------------------------------------------- */

static enum builtin find_kind(const char *word)
{
    for (enum builtin kind = BUILTIN_COUNT; kind <= BUILTIN_DISTINCT; kind++)
        if (g_ascii_strcasecmp(word, spec_aggregate_name(kind)) == 0)
            return kind;
    return BUILTIN_NONE;
}

static struct spec_aggregate *append(struct spec *s, enum builtin kind)
{
    s->aggregates = g_renew(struct spec_aggregate, s->aggregates, s->n_aggregates + 1);
    s->aggregates[s->n_aggregates] = (struct spec_aggregate){.kind = kind};
    s->has_distinct |= kind == BUILTIN_DISTINCT;
    return &s->aggregates[s->n_aggregates++];
}

static char *take_kind(struct spec *s, const char **at)
{
    g_autofree char *word = g_strndup(*at, strcspn(*at, SEPARATORS));
    enum builtin kind = find_kind(word);
    if (kind == BUILTIN_NONE && !s->n_aggregates)
        return g_strdup(
            "@top: only @count, @sum, @min, @max, @avg or @distinct may follow the number");
    if (kind == BUILTIN_NONE)
        return g_strdup_printf("%s is not @count, @sum, @min, @max, @avg or @distinct (if it is a "
                               "column, put it in quotes)",
                               word);
    append(s, kind);
    *at += strlen(word);
    return NULL;
}

static char *take_column(struct spec *s, const char **at)
{
    struct spec_aggregate *a = &s->aggregates[s->n_aggregates - 1];
    if (g_ascii_strncasecmp(*at, "as ", 3) == 0 && (*at)[3] != '@')
        return g_strdup("there is no \"as\" (name all columns of the result with out-columns; if "
                        "it is a column, put it in quotes)");
    if (a->column.text)
        a = append(s, a->kind);
    char *why = column_parse(at, SEPARATORS "=", &a->column);
    if (!why && a->column.rest)
        return g_strdup_printf("%s takes no * (remove it)", spec_aggregate_name(a->kind));
    return why;
}

static bool names_columns(const struct spec *s)
{
    for (unsigned i = 0; i < s->n_aggregates; i++)
        if (s->aggregates[i].column.text)
            return true;
    return false;
}

char *spec_set_aggregates(struct spec *s, const char *at)
{
    while (*(at = skip_comments(at + strspn(at, SEPARATORS)))) {
        char *why = *at == '@' || !s->n_aggregates ? take_kind(s, &at) : take_column(s, &at);
        if (why)
            return why;
        if (s->n_aggregates > SPEC_AGGREGATES_MAX)
            return g_strdup_printf("more than %d aggregates", SPEC_AGGREGATES_MAX);
    }
    if (!s->n_aggregates)
        append(s, BUILTIN_COUNT);
    bool named = names_columns(s), list = named || s->n_aggregates > 1;
    for (unsigned i = 0; i < s->n_aggregates && named; i++)
        if (!s->aggregates[i].column.text && s->aggregates[i].kind != BUILTIN_COUNT)
            return g_strdup_printf("%s needs a column, too (for example @min 2 @max 2)",
                                   spec_aggregate_name(s->aggregates[i].kind));
    s->reduce.builtin = list ? BUILTIN_AGGREGATES : s->aggregates[0].kind;
    return NULL;
}

/* --- columns ---------------------------------------------------------------------------------- */

/* The map is no @select, so its first field is the key. */
static char *bind_field(const struct spec *s, struct spec_aggregate *a)
{
    if (spec_aggregates_printed(s) && !a->column.number && !a->column.from)
        return NULL;
    if (a->column.number < 2 || a->column.from)
        return g_strdup("the values of this map have only numbers, from 2 on (write one of these, "
                        "or use map: @select)");
    a->value = a->column.number - 2;
    return NULL;
}

/* Finds a column among the values of the selection, or adds it. `time` is ambiguous if only
 * `time:1-10` is among the first `listed` columns. */
static char *select_value(struct selection *s, unsigned listed, struct column c, unsigned *ret)
{
    unsigned found = s->n;
    for (unsigned i = s->keys; i < s->n; i++) {
        const struct column *value = &s->columns[i];
        bool part = i < listed && value->from && !c.from && !c.number && !value->number &&
                    strcmp(value->name, c.name) == 0;
        if (strcmp(value->text, c.text) == 0 || (part && found == s->n))
            found = i;
    }
    if (found < s->n && strcmp(s->columns[found].text, c.text) != 0)
        return g_strdup_printf("@select has only %s (write that here; or for the whole column, "
                               "remove it from @select)",
                               s->columns[found].text);
    char *why = found == s->n ? selection_add_list(s, &(const char *){c.text}) : NULL;
    if (!why)
        *ret = found - s->keys;
    return why;
}

/* countable: the columns that @select lists before a `*`. */
static char *bind_position(struct selection *s, unsigned countable, struct spec_aggregate *a)
{
    unsigned i = a->column.number - 1 + s->total;
    if (i >= countable || a->column.from)
        return g_strdup_printf("a number counts the whole columns that @select lists, from 1 to %u "
                               "(to count those of the input, give @select only the keys)",
                               countable - s->total);
    return select_value(s, 0, s->columns[i], &a->value);
}

/* After `@select 1 3,2`, the aggregates `@min 2 @max 3` make sense with either way of counting. */
static bool numbers_are_ambiguous(const struct spec *s)
{
    bool differ = false;
    for (unsigned i = 0; i < s->n_aggregates; i++) {
        unsigned number = s->aggregates[i].column.number, k = s->select.keys;
        if (!number)
            continue;
        while (k < s->select.n && s->select.columns[k].number != number)
            k++;
        unsigned position = number - 1 + s->select.total;
        if (k == s->select.n || position >= s->select.n)
            return false;
        differ |= s->select.columns[position].number != number;
    }
    return differ;
}

/* The values of `*` would have no fixed places, and the aggregates select what they need. */
static void remove_rest_from_values(struct selection *s)
{
    unsigned n = s->keys;
    for (unsigned i = s->keys; i < s->n; i++) {
        if (s->columns[i].rest)
            column_finish(&s->columns[i]);
        else
            s->columns[n++] = s->columns[i];
    }
    s->n = n;
}

static char *bind_columns(struct spec *s)
{
    struct selection *select = &s->select;
    bool lists_values = select->n > select->keys;
    unsigned countable = 0;
    if (numbers_are_ambiguous(s))
        return g_strdup("the numbers could count the selected columns or those of the input (give "
                        "@select only the keys, and count those of the input)");
    while (countable < select->n && !select->columns[countable].rest)
        countable++;
    remove_rest_from_values(select);
    for (unsigned i = 0, listed = select->n; i < s->n_aggregates; i++) {
        struct spec_aggregate *a = &s->aggregates[i];
        g_autofree char *why = NULL;
        if (!a->column.text)
            continue;
        if (!listed)
            why = bind_field(s, a);
        else if (a->column.number && lists_values)
            why = bind_position(select, countable, a);
        else
            why = select_value(select, listed, a->column, &a->value);
        if (why)
            return g_strdup_printf("%s %s: %s", spec_aggregate_name(a->kind), a->column.text, why);
    }
    return NULL;
}

static void mark_repeats(struct spec *s)
{
    for (struct spec_aggregate *a = s->aggregates; a < s->aggregates + s->n_aggregates; a++) {
        a->repeats = false;
        for (const struct spec_aggregate *before = s->aggregates; before < a; before++)
            a->repeats |= !spec_counts_rows(before) && before->value == a->value;
    }
}

/* How many values have the column's name, exactly or else in another case. */
static unsigned bind_name(struct spec_aggregate *a, char **names)
{
    unsigned found = 0;
    for (int exact = 1; exact >= 0 && !found; exact--) {
        for (unsigned i = 1; names[i]; i++) {
            if ((exact ? strcmp : g_ascii_strcasecmp)(a->column.name, names[i]) == 0) {
                a->value = i - 1;
                found++;
            }
        }
    }
    return found;
}

char *spec_bind_aggregates(struct spec *s, char **names)
{
    for (struct spec_aggregate *a = s->aggregates; a < s->aggregates + s->n_aggregates; a++) {
        unsigned found = a->column.text && !a->column.number ? bind_name(a, names) : 1;
        if (found == 1)
            continue;
        g_autofree char *all = g_strjoinv(",", names);
        return g_strdup_printf("%s %s: the map prints %s column of that name after its key (use a "
                               "number, or another name): %s",
                               spec_aggregate_name(a->kind), a->column.text,
                               found ? "more than one" : "no", all);
    }
    mark_repeats(s);
    return NULL;
}

char *spec_complete_aggregates(struct spec *s)
{
    if (s->reduce.builtin != BUILTIN_AGGREGATES)
        return NULL;
    bool named = names_columns(s);
    if (named && s->map.builtin == BUILTIN_IDENTITY &&
        (s->format.kind == FORMAT_LINE || s->format.kind == FORMAT_CSV)) {
        if (s->table.syntax == TABLE_JSON)
            return g_strdup("JSON records have no first column to be the key (write for example "
                            "map: @select .city, or for a grand total map: @select -)");
        ASSERT(selection_parse("1", &s->select) == NULL);
        s->map.builtin = BUILTIN_SELECT;
    }
    char *why = named ? bind_columns(s) : NULL;
    mark_repeats(s);
    return why;
}
