/* SPDX-License-Identifier: Apache-2.0 */
/* Enters the header of each file into the reader's column map (mr/base/column_map.h). */
#include "mr/table/reader_impl.h"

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
    r->expected = headings;
    r->side_width = headings ? g_strv_length((char **)(uintptr_t)headings) : 0;
}

void table_begin_side(struct table_reader *r, unsigned side)
{
    r->side = (uint8_t)side;
}

struct bytes table_column_map(const struct table_reader *r)
{
    return enc_view(&r->columns.encoded);
}

static bool is_numbered(const struct table_reader *r, unsigned field)
{
    unsigned n = selects_rest(r) ? r->n_conditions : r->n_bindings;
    for (unsigned i = 0; i < n; i++)
        if (r->bindings[i].field == field && column_is_numbered(r->bindings[i].column))
            return true;
    return false;
}

/* Sets ret[i] if the header has the name of field i more than once, and one of these is numbered. Another
 * file may then have renamed either of them. */
static void find_ambiguous(const struct table_reader *r, bool *ret)
{
    struct name_use {
        unsigned first, count; /* count and numbered are kept at the first field with the name */
        bool numbered;
    };
    g_autofree struct name_use *uses = g_new0(struct name_use, r->width);
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (unsigned i = 0; i < r->width; i++) {
        char *name = g_ascii_strdown(r->names[i], -1);
        struct name_use *use = g_hash_table_lookup(seen, name);
        use = use ? use : &uses[i];
        g_hash_table_insert(seen, name, use);
        use->count++;
        use->numbered |= is_numbered(r, i);
        uses[i].first = (unsigned)(use - uses);
    }
    for (unsigned i = 0; i < r->width; i++)
        ret[i] = uses[uses[i].first].count > 1 && uses[uses[i].first].numbered;
}

int positions_check(struct table_reader *r, struct errmsg *msg)
{
    bool ambiguous[COLUMNS_MAX] = {0}, numbered = false;
    int rc = 0;
    for (unsigned i = 0; i < r->n_bindings && !numbered; i++)
        numbered = is_numbered(r, r->bindings[i].field);
    find_ambiguous(r, ambiguous);
    for (unsigned i = 0; numbered && i < r->width && rc == 0; i++) {
        const struct column_place p = {
            bytes_str(r->names[i]), bytes_str(r->path), r->line, i, r->side, is_numbered(r, i)};
        rc = ambiguous[i] ? 0 : column_map_add(&r->columns, &p, msg);
    }
    return rc;
}
