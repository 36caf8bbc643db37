/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/lock/range.h"

#include <errno.h>
#include "cluster/base/codec.h"

enum { READ, WRITE, DELEGATED }; /* as stored */

static struct range *at(const GArray *list, unsigned i)
{
    return &g_array_index((GArray *)list, struct range, i);
}

int ranges_decode(struct bytes value, GArray *ret)
{
    if (value.n % LOCK_RECORD != 0)
        return -EIO;
    g_array_set_size(ret, 0);
    for (size_t i = 0; i < value.n; i += LOCK_RECORD) {
        const uint8_t *p = value.p + i;
        struct range r = {
            .session = get_le64(p),
            .owner = get_le64(p + 8),
            .start = get_le64(p + 16),
            .end = get_le64(p + 24),
            .pid = get_le32(p + 32),
            .write = p[36] != READ,
            .flock = p[36] != DELEGATED && p[37] == 1,
            .delegated = p[36] == DELEGATED,
            .asked = p[36] == DELEGATED && p[37] == 1,
        };
        if (r.start > r.end || p[36] > DELEGATED || p[37] > 1)
            return -EIO;
        g_array_append_val(ret, r);
    }
    return 0;
}

void ranges_encode(const GArray *list, struct enc *e)
{
    for (unsigned i = 0; i < list->len; i++) {
        const struct range *r = at(list, i);
        enc_u64(e, r->session);
        enc_u64(e, r->owner);
        enc_u64(e, r->start);
        enc_u64(e, r->end);
        enc_u32(e, r->pid);
        enc_u8(e, r->delegated ? DELEGATED : r->write ? WRITE : READ);
        enc_u8(e, r->flock || r->asked);
        enc_u16(e, 0);
    }
}

static bool same_owner(const struct range *a, const struct range *b)
{
    return a->flock == b->flock && a->delegated == b->delegated && a->session == b->session &&
           a->owner == b->owner;
}

static struct range *find_delegated(const GArray *list)
{
    struct range *found = NULL;
    for (unsigned i = 0; i < list->len && !found; i++)
        found = at(list, i)->delegated ? at(list, i) : NULL;
    return found;
}

bool range_excludes(const struct range *a, const struct range *b)
{
    return a->flock == b->flock && !same_owner(a, b) && (a->write || b->write) &&
           a->start <= b->end && b->start <= a->end;
}

const struct range *ranges_conflict(const GArray *list, const struct range *want)
{
    const struct range *d = find_delegated(list); /* the others may be old then */
    if (d && d->session != want->session)
        return d;
    const struct range *lowest = NULL;
    for (unsigned i = 0; i < list->len; i++) {
        const struct range *r = at(list, i);
        if (!r->delegated && range_excludes(r, want) && (!lowest || r->start < lowest->start))
            lowest = r;
    }
    return lowest;
}

/* Whether two ranges of one owner and type become one: they overlap or touch. */
static bool joins(const struct range *a, const struct range *b)
{
    bool behind = a->end != UINT64_MAX && a->end + 1 < b->start;
    bool before = b->end != UINT64_MAX && b->end + 1 < a->start;
    return a->write == b->write && !behind && !before;
}

void ranges_set(GArray *list, const struct range *set, bool unlock)
{
    struct range merged = *set;
    GArray *out = g_array_new(FALSE, FALSE, sizeof(struct range));
    for (unsigned i = 0; i < list->len; i++) {
        struct range r = *at(list, i);
        if (!same_owner(&r, set)) {
            g_array_append_val(out, r);
            continue;
        }
        if (!unlock && joins(&r, set)) {
            merged.start = MIN(merged.start, r.start);
            merged.end = MAX(merged.end, r.end);
            continue;
        }
        if (r.start > set->end || r.end < set->start) {
            g_array_append_val(out, r);
            continue;
        }
        if (r.start < set->start) {
            struct range left = r;
            left.end = set->start - 1;
            g_array_append_val(out, left);
        }
        if (r.end > set->end) {
            struct range right = r;
            right.start = set->end + 1;
            g_array_append_val(out, right);
        }
    }
    if (!unlock)
        g_array_append_val(out, merged);
    g_array_set_size(list, 0);
    if (out->len)
        g_array_append_vals(list, out->data, out->len);
    g_array_free(out, TRUE);
}

bool ranges_have_owner(const GArray *list, const struct range *of)
{
    bool found = false;
    for (unsigned i = 0; i < list->len && !found; i++)
        found = same_owner(at(list, i), of);
    return found;
}

bool ranges_only_of(const GArray *list, uint64_t session)
{
    bool only = true;
    for (unsigned i = 0; i < list->len && only; i++)
        only = at(list, i)->session == session;
    return only;
}

void ranges_remove_session(GArray *list, uint64_t session)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < list->len; i++)
        if (at(list, i)->session != session)
            *at(list, kept++) = *at(list, i);
    g_array_set_size(list, kept);
}

bool ranges_are_delegated(const GArray *list)
{
    return find_delegated(list) != NULL;
}

void ranges_delegate(GArray *list, uint64_t session)
{
    const struct range r = {
        .session = session, .end = UINT64_MAX, .write = true, .delegated = true};
    g_array_append_val(list, r);
}

bool ranges_undelegate(GArray *list, uint64_t session)
{
    const struct range *r = find_delegated(list);
    if (!r || r->session != session)
        return false;
    g_array_remove_index(list, (guint)(r - at(list, 0)));
    return true;
}

bool ranges_ask(GArray *list)
{
    struct range *r = find_delegated(list);
    bool first = r && !r->asked;
    if (first)
        r->asked = true;
    return first;
}
