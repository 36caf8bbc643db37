/* SPDX-License-Identifier: Apache-2.0 */
/* Judges a header that has other names than an earlier one, where columns are read by their places. */
#include "mr/table/reader_impl.h"

#include <string.h>

/* A header to compare the present one with. */
struct other {
    char *const *names;
    unsigned width;
    const char *path;
};

struct comparison {
    bool shares_name;
    bool moved;            /* a name whose place matters has another one: */
    unsigned ours, theirs; /* from 0 */
};

static bool agree_at(const struct table_reader *r, const struct other *o, unsigned i)
{
    return i < MIN(r->width, o->width) && g_ascii_strcasecmp(r->names[i], o->names[i]) == 0;
}

static struct comparison compare(const struct table_reader *r, const struct other *o)
{
    struct comparison c = {0};
    g_autoptr(GHashTable) places = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (unsigned k = o->width; k-- > 0;) {
        if (agree_at(r, o, k))
            c.shares_name |= *o->names[k] != '\0';
        else if (*o->names[k])
            g_hash_table_insert(places, g_ascii_strdown(o->names[k], -1), GUINT_TO_POINTER(k + 1));
    }
    for (unsigned i = 0; i < r->width && !c.moved; i++) {
        g_autofree char *name = g_ascii_strdown(r->names[i], -1);
        const unsigned place = GPOINTER_TO_UINT(g_hash_table_lookup(places, name));
        if (place && !agree_at(r, o, i))
            c = (struct comparison){true, MIN(i + 1, place) <= r->options->last_read, i, place - 1};
    }
    return c;
}

static bool look_like_data(char *const *names)
{
    for (; *names; names++) {
        const struct field f = {.p = (const uint8_t *)*names, .n = (uint32_t)strlen(*names)};
        if (fields_look_like_data(&f, 1))
            return true;
    }
    return false;
}

static bool map_follows_headers(struct table_reader *r)
{
    if (!r->asked_sink)
        r->follows_headers = r->sink.follows_headers && r->sink.follows_headers(r->sink.ctx);
    r->asked_sink = true;
    return r->follows_headers;
}

static int refuse_moved(const struct table_reader *r, const struct other *o,
                        const struct comparison *c, struct errmsg *msg)
{
    g_autofree char *name = table_excerpt(bytes_str(r->names[c->ours]));
    return table_object(r, msg, "columns",
                        "\"%s\" is column %u here, but column %u in %s (take the columns by name "
                        "with @select%s)",
                        name, c->ours + 1, c->theirs + 1, o->path,
                        r->options->same_columns
                            ? ""
                            : ", or find them in $MR_HEADER; if the command is right as it is, "
                              "end it with the comment # MR_HEADER");
}

/* One of the two lines has numbers where the other has none, and they have nothing in common. */
static int refuse_row(const struct table_reader *r, const struct other *o, struct errmsg *msg)
{
    return table_object(r, msg, "columns",
                        "%s seems to begin with a row, not a header like that of %s (give each "
                        "file a header, as out-header: yes does; if it has one, replace header by "
                        "skip-lines)",
                        look_like_data(r->names) ? r->path : o->path,
                        look_like_data(r->names) ? o->path : r->path);
}

/* A single empty name stands for unknown ones. */
static bool are_known(char *const *names)
{
    return names && (*names[0] || names[1]);
}

static int check_against(struct table_reader *r, char *const *names, const char *path,
                         struct errmsg *msg)
{
    if (!are_known(names))
        return 0;
    const struct other o = {names, g_strv_length((char **)(uintptr_t)names), path};
    const struct comparison c = compare(r, &o);
    /* The numbers of the spec itself are checked by positions_check. */
    if (c.moved && r->options->one_order && !map_follows_headers(r))
        return refuse_moved(r, &o, &c, msg);
    const bool is_row =
        !c.shares_name && o.width == r->width && look_like_data(names) != look_like_data(r->names);
    return is_row && !map_follows_headers(r) ? refuse_row(r, &o, msg) : 0;
}

/* Columns that the first file lacks may move between any two files, so all tasks compare their places. Renamed
 * ones are left out: a name for each file would fill the map. */
static int map_added(struct table_reader *r, struct errmsg *msg)
{
    const unsigned first_width = r->side_width, last_read = r->options->last_read;
    if (r->options->old_rules || r->width <= first_width || last_read <= first_width ||
        map_follows_headers(r))
        return 0;
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GHashTable) twice = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (unsigned i = 0; i < r->width; i++)
        if (!g_hash_table_add(seen, g_ascii_strdown(r->names[i], -1)))
            g_hash_table_add(twice, g_ascii_strdown(r->names[i], -1));
    int rc = 0;
    for (unsigned i = first_width; i < r->width && rc == 0; i++) {
        g_autofree char *name = g_ascii_strdown(r->names[i], -1);
        const struct column_place p = {
            bytes_str(r->names[i]), bytes_str(r->path), r->line, i, r->side, i < last_read};
        rc = g_hash_table_contains(twice, name) ? 0 : column_map_add(&r->columns, &p, msg);
    }
    return rc;
}

int column_names_check(struct table_reader *r, struct errmsg *msg)
{
    struct earlier_header *e = &r->earlier[r->side];
    int rc = r->options->one_order ? check_against(r, r->expected, "the first file", msg) : 0;
    if (rc == 0)
        rc = check_against(r, e->names, e->path, msg);
    if (rc == 0 && r->options->one_order && are_known(r->expected))
        rc = map_added(r, msg);
    if (rc == 0 && !e->names)
        *e = (struct earlier_header){g_strdupv(r->names), g_strdup(r->path)};
    return rc;
}

void column_names_finish(struct table_reader *r)
{
    for (unsigned i = 0; i < ARRAY_LEN(r->earlier); i++) {
        g_strfreev(r->earlier[i].names);
        g_free(r->earlier[i].path);
    }
}
