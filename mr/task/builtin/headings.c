/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/headings.h"

#include "mr/task/builtin/aggregate.h"
#include "mr/task/builtin/row_text.h"

void headings_finish(struct headings *h)
{
    for (unsigned side = 0; side < JOIN_SIDES; side++)
        g_strfreev(h->names[side]);
    *h = (struct headings){0};
}

static unsigned count(char *const *names)
{
    return names ? g_strv_length((char **)(uintptr_t)names) : 0;
}

void headings_encode(const struct headings *h, struct enc *e)
{
    for (unsigned side = 0; side < JOIN_SIDES; side++) {
        unsigned n = count(h->names[side]);
        enc_u64(e, h->foreign[side]);
        enc_u32(e, n);
        for (unsigned i = 0; i < n; i++)
            enc_bytes(e, bytes_str(h->names[side][i]));
    }
}

int headings_decode(struct bytes in, struct headings *ret)
{
    struct headings h = {0};
    struct dec d = dec_of(in);
    bool ok = true;
    for (unsigned side = 0; side < JOIN_SIDES && in.n && ok; side++) {
        h.foreign[side] = dec_u64(&d);
        uint32_t n = dec_u32(&d);
        ok = n <= COLUMNS_MAX;
        h.names[side] = n && ok ? g_new0(char *, n + 1) : NULL;
        for (uint32_t i = 0; i < n && ok; i++) {
            struct bytes name = dec_bytes(&d);
            h.names[side][i] = g_strndup(name.n ? (const char *)name.p : "", name.n);
        }
    }
    if (!ok || !dec_ok(&d) || d.n) {
        headings_finish(&h);
        return -ERR_CORRUPT;
    }
    *ret = h;
    return 0;
}

int headings_of_printed(struct headings *h, struct spec *s, struct bytes row, struct errmsg *msg)
{
    headings_finish(h);
    h->names[JOIN_LEFT] = row_fields(&s->records, row);
    g_autofree char *why = spec_bind_aggregates(s, h->names[JOIN_LEFT]);
    return why ? errmsg_set(msg, -ERR_NOT_FOUND, "%s", why) : 0;
}

/* --- columns ---------------------------------------------------------------------------------- */

/* Of a side without records, only what the spec names. */
static GPtrArray *names_of(const struct headings *h, const struct spec *s, enum join_side side)
{
    const struct selection *columns = spec_side_selection(s, side);
    GPtrArray *names = g_ptr_array_new();
    for (char **name = h->names[side]; name && *name; name++)
        g_ptr_array_add(names, *name);
    for (unsigned i = 0; !h->names[side] && i < columns->n; i++) {
        char *name = columns->columns[i].name;
        if (!columns->columns[i].rest)
            g_ptr_array_add(names, name + (s->table.syntax == TABLE_JSON && *name == '.'));
    }
    return names;
}

unsigned headings_values(const struct headings *h, const struct spec *s, enum join_side side)
{
    g_autoptr(GPtrArray) names = names_of(h, s, side);
    return names->len - MIN(names->len, s->select.keys);
}

static int columns_differ(const char *path, const char *what, const char *name, struct errmsg *msg)
{
    g_autofree char *shown = excerpt(bytes_str(name));
    return errmsg_set(msg, -ERR_FORMAT,
                      "%s %s column \"%s\", unlike the first file (list the columns that you need)",
                      path, what, shown);
}

int headings_order(const struct headings *h, enum join_side side, char *const *names,
                   const char *path, unsigned *ret, struct errmsg *msg)
{
    unsigned n = count(names), unused = 0;
    g_autofree bool *used = g_new0(bool, n + 1);
    for (unsigned i = 0; h->names[side][i]; i++) {
        unsigned k = unused;
        while (k < n && (used[k] || g_ascii_strcasecmp(names[k], h->names[side][i]) != 0))
            k++;
        if (k == n)
            return columns_differ(path, "has no", h->names[side][i], msg);
        used[k] = true;
        ret[i] = k;
        while (used[unused])
            unused++;
    }
    return unused < n ? columns_differ(path, "has a", names[unused], msg) : 0;
}

/* --- the header row --------------------------------------------------------------------------- */

/* The number of key columns; a `*` among them stands for all that are not values. */
static unsigned count_keys(const struct selection *s, unsigned columns)
{
    for (unsigned i = 0; i < s->keys; i++)
        if (s->columns[i].rest)
            return columns - MIN(columns, s->n - s->keys);
    return MIN(MAX(s->keys, 1), columns);
}

/* selected: the names of the keys and values. */
static void add_aggregate_names(const struct spec_aggregate *a, const GPtrArray *selected,
                                unsigned keys, GPtrArray *row)
{
    const char *name = spec_aggregate_name(a->kind) + 1;
    unsigned first = keys + a->value, end = first + spec_aggregate_width(a, selected->len - keys);
    if (spec_counts_rows(a))
        g_ptr_array_add(row, g_strdup(name));
    else
        for (unsigned i = first; i < MIN(end, selected->len); i++)
            g_ptr_array_add(row, g_strconcat(name, "_", selected->pdata[i], NULL));
}

static GPtrArray *result_names(const struct headings *h, const struct spec *s)
{
    g_autoptr(GPtrArray) left = names_of(h, s, JOIN_LEFT);
    g_autoptr(GPtrArray) right = names_of(h, s, JOIN_RIGHT);
    GPtrArray *row = g_ptr_array_new_with_free_func(g_free);
    unsigned keys = count_keys(&s->select, left->len);
    bool has_left = !spec_joins_columns(s) || spec_join_writes(s, JOIN_LEFT);
    for (unsigned i = s->select.total; i < (s->n_aggregates || !has_left ? keys : left->len); i++) {
        const char *name = (has_left || i >= right->len ? left : right)->pdata[i];
        g_ptr_array_add(row, g_strdup(name));
    }
    for (unsigned i = 0; i < s->n_aggregates; i++)
        add_aggregate_names(&s->aggregates[i], left, keys, row);
    if (!spec_joins_columns(s) || !spec_join_writes(s, JOIN_RIGHT))
        return row;
    for (unsigned i = keys; i < right->len; i++) {
        bool taken = g_ptr_array_find_with_equal_func(row, right->pdata[i], g_str_equal, NULL);
        g_ptr_array_add(row, g_strconcat(right->pdata[i], taken ? "_2" : "", NULL));
    }
    return row;
}

int headings_row(const struct headings *h, const struct spec *s, struct enc *to, struct errmsg *msg)
{
    g_autoptr(GPtrArray) row = result_names(h, s);
    const struct selection *own = &s->out_columns;
    bool known = s->select.n && (!s->reduce.text || s->reduce.builtin != BUILTIN_NONE) &&
                 !spec_selects_rest(s);
    if (own->n && known && own->n != row->len)
        return errmsg_set(msg, -ERR_CONFIG,
                          "out-columns has %u names, but the result has %u columns", own->n,
                          row->len);
    for (unsigned i = 0; i < (own->n ? own->n : row->len); i++) {
        if (i)
            enc_u8(to, (uint8_t)s->sep);
        row_text_append_flat(s, bytes_str(own->n ? own->columns[i].name : row->pdata[i]), to);
    }
    return 0;
}
