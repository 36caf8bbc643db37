/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/column_map.h"

#include <inttypes.h>
#include "mr/base/escape.h"

#define PLACE_BYTES 22      /* without name and path */
#define NAME_BYTES  KIB(64) /* of a name are compared, so that a place fits a piece */
#define PIECE_BYTES KIB(512)
#define SHOWN_BYTES 60
#define REMEDY                                                                                     \
    " (use names instead of numbers, as in @select; or to ignore the names, replace header by "    \
    "skip-lines: %" PRIu64 ")"

struct first_place {
    size_t path_at, path_n; /* in the encoded map */
    uint32_t field;
    bool numbered;
};

void column_map_finish(struct column_map *m)
{
    if (m->first)
        g_hash_table_unref(m->first);
    enc_finish(&m->encoded);
    *m = (struct column_map){0};
}

static int remember(struct column_map *m, const char *key, const struct column_place *p,
                    struct errmsg *msg)
{
    struct enc *e = &m->encoded;
    bool same_path = e->n && bytes_eq(bytes_of(e->p + m->path_at, m->path_n), p->path);
    struct bytes name = bytes_of(p->name.p, MIN(p->name.n, NAME_BYTES));
    if (e->n + PLACE_BYTES + name.n + p->path.n > COLUMN_MAP_BYTES)
        return errmsg_set(
            msg, -ERR_NOT_FOUND,
            "%.*s:%" PRIu64
            ": the headers have too many different names to check that no column has moved" REMEDY,
            (int)p->path.n, (const char *)p->path.p, p->line, p->line);
    enc_u8(e, p->side);
    enc_u8(e, p->numbered);
    enc_u32(e, p->field);
    enc_u64(e, p->line);
    enc_bytes(e, name);
    enc_bytes(e, same_path ? BYTES_NONE : p->path);
    if (!same_path) {
        m->path_at = e->n - p->path.n;
        m->path_n = p->path.n;
    }
    const struct first_place first = {m->path_at, m->path_n, p->field, p->numbered};
    g_hash_table_insert(m->first, g_strdup(key), g_memdup2(&first, sizeof first));
    return 0;
}

int column_map_add(struct column_map *m, const struct column_place *p, struct errmsg *msg)
{
    if (!p->name.n)
        return 0;
    if (!m->first)
        m->first = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autofree char *lower =
        g_ascii_strdown((const char *)p->name.p, (gssize)MIN(p->name.n, NAME_BYTES));
    g_autofree char *key = g_strdup_printf("%u %s", p->side, lower);
    const struct first_place *first = g_hash_table_lookup(m->first, key);
    if (!first)
        return remember(m, key, p, msg);
    if (first->field == p->field || !(first->numbered || p->numbered))
        return 0;
    g_autoptr(GString) name = g_string_new(NULL);
    escape_line(name, bytes_of(p->name.p, MIN(p->name.n, SHOWN_BYTES)));
    return errmsg_set(msg, -ERR_NOT_FOUND,
                      "%.*s:%" PRIu64 ": \"%s\" is column %u here, but column %u in %.*s" REMEDY,
                      (int)p->path.n, (const char *)p->path.p, p->line, name->str, p->field + 1,
                      first->field + 1, (int)first->path_n,
                      (const char *)m->encoded.p + first->path_at, p->line);
}

/* *p is the previous place, whose path may be kept. */
static void dec_place(struct dec *d, struct column_place *p)
{
    p->side = dec_u8(d);
    p->numbered = dec_u8(d);
    p->field = dec_u32(d);
    p->line = dec_u64(d);
    p->name = dec_bytes(d);
    struct bytes path = dec_bytes(d);
    p->path = path.n ? path : p->path;
}

struct bytes column_map_piece(const struct column_map *m, size_t at)
{
    const struct bytes rest = bytes_of(m->encoded.p + at, m->encoded.n - at);
    struct column_place p = {0};
    struct dec d = dec_of(rest);
    while (d.n && dec_ok(&d) && rest.n - d.n < PIECE_BYTES)
        dec_place(&d, &p);
    ASSERT(dec_ok(&d));
    return bytes_of(rest.p, rest.n - d.n);
}

int column_map_merge(struct column_map *m, struct bytes encoded, struct errmsg *msg)
{
    struct column_place p = {0};
    int rc = 0;
    for (struct dec d = dec_of(encoded); d.n && rc == 0;) {
        dec_place(&d, &p);
        if (!dec_ok(&d) || !p.path.n)
            return errmsg_set(msg, -ERR_CORRUPT, "the map of the input's columns is damaged");
        rc = column_map_add(m, &p, msg);
    }
    return rc;
}
