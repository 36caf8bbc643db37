/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/former_headings.h"

#include <string.h>
#include "cluster/base/codec.h"
#include "mr/spec/spec.h"

/* The names of the next side, after its conditions. */
static GPtrArray *dec_names(struct dec *d)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    for (uint32_t n = dec_u32(d); n > 0 && dec_ok(d); n--) {
        const struct bytes name = dec_bytes(d);
        g_ptr_array_add(names, g_strndup(name.n ? (const char *)name.p : "", name.n));
    }
    return names;
}

bool former_headings_are_quoted(struct bytes former)
{
    struct dec d = dec_of(former);
    for (unsigned side = 0; side < JOIN_SIDES; side++) {
        (void)dec_u64(&d);
        g_autoptr(GPtrArray) names = dec_names(&d);
        for (guint i = 0; i < names->len; i++)
            if (*(const char *)names->pdata[i] == '"')
                return true;
    }
    return false;
}

static char *unquote(const char *name)
{
    const size_t n = strlen(name);
    if (n < 2 || name[0] != '"' || name[n - 1] != '"')
        return g_strdup(name);
    GString *s = g_string_new_len(name + 1, (gssize)n - 2);
    g_string_replace(s, "\"\"", "\"", 0);
    return g_strstrip(g_string_free(s, FALSE));
}

static gboolean is_same_name(gconstpointer a, gconstpointer b)
{
    return g_ascii_strcasecmp(a, b) == 0;
}

/* Moves the name that was read as `former` from `names` to `to`. False: there is none. */
static bool move_name(GPtrArray *names, const char *former, struct enc *to)
{
    g_autofree char *bare = unquote(former);
    guint at;
    if (!g_ptr_array_find_with_equal_func(names, former, is_same_name, &at) &&
        !g_ptr_array_find_with_equal_func(names, bare, is_same_name, &at))
        return false;
    enc_bytes(to, bytes_str(names->pdata[at]));
    g_ptr_array_remove_index(names, at);
    return true;
}

int former_headings_apply(struct bytes former, struct arena *a, struct bytes *headings)
{
    struct dec was = dec_of(former), is = dec_of(*headings);
    struct enc e CLEANUP(enc_finish) = {0};
    for (unsigned side = 0; side < JOIN_SIDES; side++) {
        (void)dec_u64(&was);
        enc_u64(&e, dec_u64(&is));
        g_autoptr(GPtrArray) order = dec_names(&was);
        g_autoptr(GPtrArray) names = dec_names(&is);
        const guint n = names->len;
        if (!dec_ok(&was) || !dec_ok(&is))
            return -ERR_CORRUPT;
        if (n && order->len && order->len != n)
            return -ERR_FORMAT;
        enc_u32(&e, n);
        for (guint i = 0; i < n; i++)
            if (!move_name(names, order->len ? order->pdata[i] : names->pdata[0], &e))
                return -ERR_FORMAT;
    }
    *headings = arena_copy(a, enc_view(&e));
    return 0;
}
