/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/column_map.h"

#include <inttypes.h>
#include "mr/base/escape.h"

#define PLACE_BYTES 22 /* without name and path */
#define SHOWN_BYTES 60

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

static void remember(struct column_map *m, const char *key, const struct column_place *p)
{
    struct enc *e = &m->encoded;
    bool same_path = e->n && bytes_eq(bytes_of(e->p + m->path_at, m->path_n), p->path);
    /* The other names of very wide files must leave space for those of numbered columns. */
    if (e->n + PLACE_BYTES + p->name.n + p->path.n > COLUMN_MAP_BYTES / (p->numbered ? 1 : 2))
        return;
    enc_u8(e, p->side);
    enc_u8(e, p->numbered);
    enc_u32(e, p->field);
    enc_u64(e, p->line);
    enc_bytes(e, p->name);
    enc_bytes(e, same_path ? BYTES_NONE : p->path);
    if (!same_path) {
        m->path_at = e->n - p->path.n;
        m->path_n = p->path.n;
    }
    const struct first_place first = {m->path_at, m->path_n, p->field, p->numbered};
    g_hash_table_insert(m->first, g_strdup(key), g_memdup2(&first, sizeof first));
}

int column_map_add(struct column_map *m, const struct column_place *p, struct errmsg *msg)
{
    if (!p->name.n)
        return 0;
    if (!m->first)
        m->first = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autofree char *lower = g_ascii_strdown((const char *)p->name.p, (gssize)p->name.n);
    g_autofree char *key = g_strdup_printf("%u %s", p->side, lower);
    const struct first_place *first = g_hash_table_lookup(m->first, key);
    if (!first)
        remember(m, key, p);
    if (!first || first->field == p->field || !(first->numbered || p->numbered))
        return 0;
    g_autoptr(GString) name = g_string_new(NULL);
    escape_line(name, bytes_of(p->name.p, MIN(p->name.n, SHOWN_BYTES)));
    return errmsg_set(
        msg, -ERR_NOT_FOUND,
        "%.*s:%" PRIu64 ": \"%s\" is column %u here, but column %u in %.*s (use names instead of "
        "numbers, as in @select; or to ignore the names, replace header by skip-lines: %" PRIu64
        ")",
        (int)p->path.n, (const char *)p->path.p, p->line, name->str, p->field + 1, first->field + 1,
        (int)first->path_n, (const char *)m->encoded.p + first->path_at, p->line);
}

int column_map_merge(struct column_map *m, struct bytes encoded, struct errmsg *msg)
{
    struct column_place p = {0};
    int rc = 0;
    for (struct dec d = dec_of(encoded); d.n && rc == 0;) {
        p.side = dec_u8(&d);
        p.numbered = dec_u8(&d);
        p.field = dec_u32(&d);
        p.line = dec_u64(&d);
        p.name = dec_bytes(&d);
        struct bytes path = dec_bytes(&d);
        p.path = path.n ? path : p.path;
        if (!dec_ok(&d) || !p.path.n)
            return errmsg_set(msg, -ERR_CORRUPT, "the map of the input's columns is damaged");
        rc = column_map_add(m, &p, msg);
    }
    return rc;
}
