/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/id_list.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>

#define ID_LAST (UINT32_MAX - 1) /* the next one means "none" to chown(2) */

static bool parse_id(const char *text, uint32_t *ret)
{
    guint64 id;
    if (!text || !g_ascii_string_to_unsigned(text, 10, 0, ID_LAST, &id, NULL))
        return false;
    *ret = (uint32_t)id;
    return true;
}

static int parse_range(const char *text, struct id_range *ret, struct errmsg *msg)
{
    g_auto(GStrv) ends = g_strsplit(text, "-", 2);
    if (!parse_id(ends[0], &ret->first) || !parse_id(ends[1] ? ends[1] : ends[0], &ret->last))
        return errmsg_set(msg, -ERR_CONFIG,
                          "expected numbers up to %u or ranges of them, such as 100,1000-1999, "
                          "not \"%s\"",
                          ID_LAST, text);
    if (ret->first > ret->last)
        return errmsg_set(msg, -ERR_CONFIG, "the range %s is empty: give the lower ID first", text);
    if (ret->first == 0)
        return errmsg_set(msg, -ERR_CONFIG, "ID 0 is root's, who always counts as nobody");
    if (ret->first == ID_NOBODY && ret->last == ID_NOBODY)
        return errmsg_set(msg, -ERR_CONFIG, "ID %u is nobody's, and need not be named", ID_NOBODY);
    return 0;
}

/* Joins `new` with the ranges that it overlaps or touches. False: there is no room. */
static bool insert(struct id_ranges *r, struct id_range new)
{
    unsigned from = 0, to;
    while (from < r->n && r->at[from].last + 1 < new.first)
        from++;
    for (to = from; to < r->n && r->at[to].first <= new.last + 1; to++)
        new = (struct id_range){MIN(new.first, r->at[to].first), MAX(new.last, r->at[to].last)};
    if (to == from && r->n == ID_RANGES_MAX)
        return false;
    memmove(r->at + from + 1, r->at + to, (r->n - to) * sizeof(new));
    r->at[from] = new;
    r->n = r->n + 1 - (to - from);
    return true;
}

int id_list_add(struct id_ranges *r, const char *text, struct errmsg *msg)
{
    g_auto(GStrv) parts = g_strsplit(text, ",", -1);
    struct id_range range = {0};
    if (!parts[0])
        return parse_range(text, &range, msg);
    for (char **part = parts; *part; part++) {
        const int err = parse_range(*part, &range, msg);
        if (err < 0)
            return err;
        if (!insert(r, range))
            return errmsg_set(msg, -ERR_CONFIG, "at most %d ranges are possible: join some",
                              ID_RANGES_MAX);
    }
    return 0;
}

struct id_list id_list_of(const struct id_ranges *r)
{
    struct id_list l = {""};
    size_t n = 0;
    for (const struct id_range *at = r->at; at < r->at + r->n; at++) {
        n += (size_t)snprintf(l.text + n, sizeof(l.text) - n, "%s%u", n ? "," : "", at->first);
        if (at->last != at->first)
            n += (size_t)snprintf(l.text + n, sizeof(l.text) - n, "-%u", at->last);
    }
    return l;
}
