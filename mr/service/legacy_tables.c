/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/legacy_tables.h"

#include "cluster/base/codec.h"
#include "mr/spec/spec.h"

bool job_has_legacy_tables(const struct job_record *j)
{
    if (j->exact_tables)
        return false;
    struct spec *s CLEANUP(spec_destroy) = NULL;
    do {
        struct spec *before CLEANUP(spec_destroy) = TAKE(s);
        if (spec_parse_next("spec", (const char *)j->spec.p, j->spec.n, before, &s, NULL) < 0)
            return false;
    } while (!s->table.syntax && !spec_is_last_stage(s));
    return s->table.syntax != TABLE_NONE;
}

static void enc_unquoted(struct enc *e, struct bytes name)
{
    if (name.n < 2 || name.p[0] != '"' || name.p[name.n - 1] != '"') {
        enc_bytes(e, name);
        return;
    }
    g_autoptr(GString) s = g_string_new_len((const char *)name.p + 1, (gssize)name.n - 2);
    g_string_replace(s, "\"\"", "\"", 0);
    enc_bytes(e, bytes_str(g_strstrip(s->str)));
}

struct bytes legacy_headings_unquote(struct bytes headings, struct arena *a)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct dec d = dec_of(headings);
    for (unsigned side = 0; side < JOIN_SIDES; side++) {
        enc_u64(&e, dec_u64(&d));
        const uint32_t n = dec_u32(&d);
        enc_u32(&e, n);
        for (uint32_t i = 0; i < n && dec_ok(&d); i++)
            enc_unquoted(&e, dec_bytes(&d));
    }
    return dec_ok(&d) ? arena_copy(a, enc_view(&e)) : headings;
}
