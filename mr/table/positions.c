/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Compares the headers of files whose columns the spec selects by number. A column may have another
 * name in each file. It has moved if a name has that number in one file and another one elsewhere.
 */
#include "mr/table/reader_impl.h"

#define POSITIONS_MAX (4 * COLUMNS_MAX)

/* Where a name was first seen. */
struct position {
    unsigned field;
    char path[];
};

/* Each side of a join has its own selection, and its own names. */
static char *key_of(const struct table_reader *r, const char *name)
{
    g_autofree char *lower = g_ascii_strdown(name, -1);
    return g_strdup_printf("%p %s", (const void *)r->selection, lower);
}

/* Returns the earlier position, if there is one. */
static const struct position *remember(struct table_reader *r, const char *name, unsigned field,
                                       const char *path)
{
    g_autofree char *key = key_of(r, name);
    if (!r->positions)
        r->positions = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    const struct position *known = g_hash_table_lookup(r->positions, key);
    if (known || !*name || g_hash_table_size(r->positions) == POSITIONS_MAX)
        return known;
    struct position *p = g_malloc(sizeof *p + strlen(path) + 1);
    p->field = field;
    memcpy(p->path, path, strlen(path) + 1);
    g_hash_table_insert(r->positions, TAKE(key), p);
    return NULL;
}

/* Then the task orders all selected columns by their names. */
static bool selects_rest(const struct table_reader *r)
{
    for (unsigned i = 0; r->selection && i < r->selection->n; i++)
        if (r->selection->columns[i].rest)
            return true;
    return false;
}

void table_expect_headings(struct table_reader *r, char *const *headings)
{
    const struct selection *s = r->selection;
    r->side_width = headings ? g_strv_length((char **)(uintptr_t)headings) : 0;
    if (!headings || !s || !r->options->by_position || selects_rest(r))
        return;
    for (unsigned i = 0; i < s->n && headings[i]; i++)
        if (column_is_numbered(&s->columns[i]))
            (void)remember(r, headings[i], s->columns[i].number - 1, "the first file");
}

static bool is_numbered(const struct table_reader *r, unsigned field)
{
    unsigned n = selects_rest(r) ? r->n_conditions : r->n_bindings;
    for (unsigned i = 0; i < n; i++)
        if (r->bindings[i].field == field && column_is_numbered(r->bindings[i].column))
            return true;
    return false;
}

int positions_check(struct table_reader *r, struct errmsg *msg)
{
    for (unsigned i = 0; i < r->width; i++) {
        const struct position *p = remember(r, r->names[i], i, r->path);
        if (!p ||
            (p->field < r->width && g_ascii_strcasecmp(r->names[p->field], r->names[i]) == 0) ||
            !(is_numbered(r, i) || is_numbered(r, p->field)))
            continue;
        g_autofree char *name = table_excerpt(bytes_str(r->names[i]));
        return table_fail(
            r, msg, -ERR_NOT_FOUND,
            "\"%s\" is column %u here, but column %u in %s (use names instead of "
            "numbers; or to ignore the names, replace header by skip-lines: %" G_GUINT64_FORMAT ")",
            name, i + 1, p->field + 1, p->path, r->line);
    }
    return 0;
}
