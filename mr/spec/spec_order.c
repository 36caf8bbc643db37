/* SPDX-License-Identifier: Apache-2.0 */
/* The order and the partitions of what reduces get, as a spec says them. */
#include "mr/spec/spec_keys.h"

#include <string.h>

char *spec_set_sort(struct spec *s, const char *value)
{
    char *why =
        s->sort_text ? g_strdup("the order is already given") : order_parse(value, &s->sort);
    if (!why)
        s->sort_text = g_strdup(value);
    return why;
}

char *spec_set_partition(struct spec *s, const char *value)
{
    size_t n = strcspn(value, " \t\n");
    const char *keys = value + n + strspn(value + n, " \t\n");
    s->range = n == 5 && memcmp(value, "range", n) == 0;
    if (!s->range && (n != 4 || memcmp(value, "hash", n) != 0))
        return g_strdup_printf("\"%s\" is neither hash nor range", value);
    if (s->range)
        s->parts.n = 0;
    char *why = *keys ? order_parse(keys, &s->parts) : NULL;
    for (unsigned i = 0; !why && !s->range && i < s->parts.n; i++)
        if (s->parts.keys[i].options)
            why = g_strdup("hash takes no sort options (write -k1,1 without options)");
    if (!why && s->parts.unique)
        why = g_strdup("-u belongs in sort");
    if (!why)
        s->partition_text = g_strdup(value);
    return why;
}

/* Without keys of its own it goes by the first one of `sort`. */
static bool is_range_of_sort(struct spec *s)
{
    if (!s->parts.n) {
        s->parts = s->sort;
        s->parts.n = 1;
        s->parts.unique = false;
    }
    return order_begins_with(&s->sort, &s->parts);
}

/* Do lines that are equal in all keys of `sort` have the same hash? */
static bool hash_follows_sort(const struct spec *s)
{
    unsigned found = 0;
    for (unsigned i = 0; i < s->parts.n; i++) {
        bool is_key = false;
        for (unsigned k = 0; k < s->sort.n; k++) {
            struct order_key key = s->sort.keys[k];
            key.options &= ~(unsigned)ORDER_REVERSE;
            is_key |= memcmp(&key, &s->parts.keys[i], sizeof key) == 0;
        }
        found += is_key;
    }
    return found == s->parts.n && (!s->parts.sep || s->parts.sep == s->sort.sep);
}

/* A reduce that gets lines finds those with equal key columns of @select next to each other. */
static void sort_by_key_columns(struct spec *s)
{
    g_autoptr(GString) keys = g_string_new("-k1,1");
    for (unsigned i = 2; i <= MIN(s->select.keys, ORDER_KEYS_MAX); i++)
        g_string_append_printf(keys, " -k%u,%u", i, i);
    g_free(spec_set_sort(s, keys->str));
}

/* @sort without keys goes by whole lines, and its output is sorted as a whole. */
static void complete_builtin(struct spec *s)
{
    enum builtin b = s->reduce.builtin;
    s->whole_lines = b == BUILTIN_UNIQ || (b == BUILTIN_SORT && !s->sort_text) ||
                     s->records.kind == FORMAT_FIXED;
    if (s->select.keys > 1 && s->reduce.text && !s->sort_text &&
        (b == BUILTIN_NONE || b == BUILTIN_IDENTITY))
        sort_by_key_columns(s);
    if (!s->partition_text && (b == BUILTIN_SORT || (s->sort.unique && !hash_follows_sort(s))))
        g_free(spec_set_partition(s, "range"));
    if (s->reduce.top || s->select.total)
        s->reduces = 1;
}

static char *check_join(struct spec *s)
{
    if (s->own_sort || s->own_parts || s->range)
        return g_strdup("@join sets its own order and partitions (remove sort and partition)");
    s->own_sort = true; /* by key, but the first input before the others */
    if (!s->sort_text)
        s->sort_text = g_strdup("-k1,1");
    return NULL;
}

/* Other records than lines have other fields, and perhaps newlines in them. */
static char *use_format(struct spec *s)
{
    struct order *orders[] = {&s->sort, &s->parts};
    bool csv = s->records.kind == FORMAT_CSV;
    for (unsigned i = 0; i < ARRAY_LEN(orders); i++) {
        if (csv && orders[i]->sep != s->sep)
            return g_strdup("CSV fields are separated by sep (remove -t)");
        orders[i]->binary = s->records.kind != FORMAT_LINE;
        orders[i]->comma = s->table.point == ',';
        orders[i]->exponents = s->select.n || s->after_select || s->table.strict;
        /* What a command or a plain line has in its fields is left to the rules of sort(1). */
        orders[i]->checked = orders[i]->exponents && order_is_numeric(orders[i]) &&
                             s->map.builtin && (s->select.n || !s->blanks);
        orders[i]->one_field = s->records.kind == FORMAT_FIXED;
        orders[i]->binary |= spec_has_flat_keys(s);
        if (csv || spec_has_flat_keys(s))
            orders[i]->sep = CSV_FLAT;
    }
    if (csv && s->reduce.text && !spec_adds_up(s) && !s->whole_lines && !s->own_sort) {
        s->own_sort = true; /* a key is not what its record begins with */
        g_free(s->sort_text);
        s->sort_text = g_strdup("-k1,1");
    }
    return NULL;
}

static char *check_order(struct spec *s, const char **ret_key)
{
    const char *reduce = s->reduce.text;
    *ret_key = "reduces";
    if (s->reduce.top && s->reduces > 1)
        return g_strdup("@top needs all keys in one reduce task (remove reduces)");
    *ret_key = "map";
    if (s->select.total && (!spec_adds_up(s) || s->reduce.builtin == BUILTIN_UNIQ || s->reduce.top))
        return g_strdup("@select - makes one total, so it needs the reduce @count, @sum, @min, "
                        "@max, @avg or @distinct (for a command, remove the - and write "
                        "reduces: 1; put a column that is named - in quotes)");
    complete_builtin(s);
    if (!s->sort.sep)
        s->sort.sep = s->sep;
    if (!s->parts.sep)
        s->parts.sep = s->sort.sep;
    s->own_sort = !order_is_first(&s->sort, s->sep);
    s->own_parts = !s->range && !order_is_first(&s->parts, s->sep);
    *ret_key = "reduce";
    if (s->reduce.builtin == BUILTIN_JOIN)
        return check_join(s);
    if (spec_adds_up(s) && s->reduce.builtin != BUILTIN_COUNT && !s->whole_lines && s->select.n &&
        s->select.n == s->select.keys)
        return g_strdup_printf(
            "%s needs a value column after the keys of @select (for example "
            "@select country,city amount; or for a grand total @select - amount)",
            reduce);
    *ret_key = "sort";
    if (s->sort.unique && spec_adds_up(s))
        return g_strdup_printf("-u does not apply to %s (remove it, or use @sort -u)", reduce);
    *ret_key = "partition";
    if (s->sort.unique && !s->range && !hash_follows_sort(s))
        return g_strdup("sort -u needs equal lines in one partition (write range, or hash by keys "
                        "of sort)");
    if (s->range && !is_range_of_sort(s))
        return g_strdup("range takes the first keys of sort with their options, or none");
    if (!s->own_sort && !s->own_parts && !s->range)
        return NULL;
    *ret_key = s->own_sort ? "sort" : "partition";
    if (!reduce)
        return g_strdup("only the input of a reduce is sorted (write reduce: @identity)");
    if (!spec_adds_up(s))
        return NULL;
    if (!s->whole_lines &&
        (order_last_field(&s->sort) >= MAX(s->select.keys, 1) || s->sort.sep != s->sep))
        return g_strdup_printf("%s gives a line for each key, so only -k1,1 with options can order "
                               "them (sort its output in another stage, after then:)",
                               reduce);
    *ret_key = "partition";
    if (s->own_parts)
        return g_strdup_printf(
            "%s needs all values of a key in one partition (write hash or range; for a key of "
            "several columns use @select city,year amount, after then: if a command prints them)",
            reduce);
    return NULL;
}

char *spec_check_order(struct spec *s, const char **ret_key)
{
    char *why = check_order(s, ret_key);
    if (why)
        return why;
    *ret_key = "sort";
    return use_format(s);
}
