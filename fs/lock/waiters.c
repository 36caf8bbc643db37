/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/lock/waiters.h"

#include <errno.h>
#include "cluster/base/codec.h"

enum { AT_TICKET = 32, AT_TYPE = 36, AT_FLOCK = 37, AT_DUE = 38 };
enum { WAITS_TO_READ = 3, WAITS_TO_WRITE = 4 };

static bool is_waiter(const uint8_t *p)
{
    return (p[AT_TYPE] == WAITS_TO_READ || p[AT_TYPE] == WAITS_TO_WRITE) && p[AT_FLOCK] <= 1 &&
           p[AT_DUE] <= 1 && get_le64(p + 16) <= get_le64(p + 24) && get_le32(p + AT_TICKET) != 0;
}

/* A malformed record stays in the row, where ranges_decode rejects it. */
int waiters_decode(struct bytes *row, struct waiters *ret)
{
    size_t first = row->n;
    while (first >= LOCK_RECORD && is_waiter(row->p + first - LOCK_RECORD))
        first -= LOCK_RECORD;
    if (row->n % LOCK_RECORD != 0 || (row->n - first) / LOCK_RECORD > WAITERS_MAX)
        return -EIO;
    ret->n = 0;
    for (size_t i = first; i < row->n; i += LOCK_RECORD) {
        const uint8_t *p = row->p + i;
        ret->at[ret->n++] = (struct lock_waiter){
            .want = {.session = get_le64(p),
                     .owner = get_le64(p + 8),
                     .start = get_le64(p + 16),
                     .end = get_le64(p + 24),
                     .write = p[AT_TYPE] == WAITS_TO_WRITE,
                     .flock = p[AT_FLOCK]},
            .ticket = get_le32(p + AT_TICKET),
            .due = p[AT_DUE],
        };
    }
    row->n = first;
    return 0;
}

void waiters_encode(const struct waiters *all, struct enc *e)
{
    for (unsigned i = 0; i < all->n; i++) {
        const struct lock_waiter *w = &all->at[i];
        enc_u64(e, w->want.session);
        enc_u64(e, w->want.owner);
        enc_u64(e, w->want.start);
        enc_u64(e, w->want.end);
        enc_u32(e, w->ticket);
        enc_u8(e, w->want.write ? WAITS_TO_WRITE : WAITS_TO_READ);
        enc_u8(e, w->want.flock);
        enc_u8(e, w->due);
        enc_u8(e, 0);
    }
}

const struct lock_waiter *waiters_find(const struct waiters *all, uint32_t ticket)
{
    for (unsigned i = 0; i < all->n; i++)
        if (all->at[i].ticket == ticket)
            return &all->at[i];
    return NULL;
}

void waiters_remove(struct waiters *all, uint32_t ticket)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < all->n; i++)
        if (all->at[i].ticket != ticket)
            all->at[kept++] = all->at[i];
    all->n = kept;
}

void waiters_remove_session(struct waiters *all, uint64_t session)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < all->n; i++)
        if (all->at[i].want.session != session)
            all->at[kept++] = all->at[i];
    all->n = kept;
}

void waiters_mark_due(struct waiters *all, const GArray *locks)
{
    for (unsigned i = 0; i < all->n; i++) {
        struct lock_waiter *w = &all->at[i];
        w->due =
            !ranges_conflict(locks, &w->want) && !waiters_go_first(all, locks, &w->want, w->ticket);
    }
}

bool waiters_go_first(const struct waiters *all, const GArray *locks, const struct range *want,
                      uint32_t ticket)
{
    for (unsigned i = 0; i < all->n && all->at[i].ticket != ticket; i++)
        if (all->at[i].due && range_excludes(&all->at[i].want, want))
            return !ranges_have_owner(locks, want);
    return false;
}
