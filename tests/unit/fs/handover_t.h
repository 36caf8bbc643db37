/* SPDX-License-Identifier: Apache-2.0 */
/* handover_t.h - a guest's open file and locks on a volume, and the steps that move them (fs/handover.h). */
#pragma once

#include "cluster/base/clock.h"
#include "fs/handover.h"
#include "fs/lock/lock.h"
#include "tests/unit/fs/volume_t.h"

#define HANDLE 7
#define OWNERS 16 /* numbers below this */

struct holder_t {
    struct volume *v;
    struct volume_file *f;
    fs_ino ino;
    uint64_t session;
    uint64_t names; /* an owner's name is its number plus this */
    struct lock_owners *owners;
    GArray *held; /* struct range */
};

/* Takes over f, which may be NULL. */
static inline struct holder_t holder_of(struct volume *v, struct volume_file *f)
{
    static uint64_t names;
    return (struct holder_t){.v = v,
                             .f = f,
                             .ino = f ? volume_file_ino(f) : 0,
                             .session = volume_session(v),
                             .names = __atomic_add_fetch(&names, OWNERS, __ATOMIC_RELAXED),
                             .owners = lock_owners_create(v, OWNERS),
                             .held = g_array_new(FALSE, FALSE, sizeof(struct range))};
}

/* lock.owner is a number. */
static inline int holder_lock(struct holder_t *h, struct volume_lock lock)
{
    lock.owner += h->names;
    const struct range r = {.owner = lock.owner,
                            .start = lock.start,
                            .end = lock.end,
                            .write = lock.type == F_WRLCK,
                            .flock = lock.flock};
    assert_true(lock_owners_set(h->owners, h->ino, &lock, HANDLE));
    const int rc = volume_setlk(h->v, h->ino, &lock, false);
    if (rc == 0)
        ranges_set(h->held, &r, lock.type == F_UNLCK);
    return rc;
}

static inline int holder_unlock(void *v, fs_ino ino, const struct volume_lock *lock)
{
    return volume_setlk(v, ino, lock, false);
}

static inline void holder_end(struct holder_t *h)
{
    lock_owners_release(h->owners, HANDLE, holder_unlock, h->v);
    lock_owners_destroy(h->owners);
    g_array_unref(h->held);
    volume_file_close(h->f);
    *h = (struct holder_t){0};
}

static inline uint64_t in_ms(unsigned ms)
{
    return clock_mono_ns() + ms * UINT64_C(1000000);
}

static inline struct holder_t holder_import(const struct holder_t *old, struct volume *v)
{
    struct volume_file *f;
    T_OK(volume_file_import(v, old->ino, O_RDWR, volume_file_export(old->f), &f));
    return holder_of(v, f);
}

static inline int holder_claim_until(const struct holder_t *old, struct holder_t *next,
                                     uint64_t until_ns)
{
    g_autoptr(GArray) owners = g_array_new(FALSE, FALSE, sizeof(struct moving_owner));
    lock_owners_export(old->owners, old->ino, owners);
    for (guint i = 0; i < owners->len; i++) {
        struct moving_owner *o = &g_array_index(owners, struct moving_owner, i);
        o->new_name = o->old_name - old->names + next->names;
    }
    g_array_unref(next->held);
    next->held = g_array_copy(old->held);
    for (guint i = 0; i < next->held->len; i++)
        g_array_index(next->held, struct range, i).owner += next->names - old->names;
    const struct lock_claim claim = {.ino = old->ino,
                                     .session = old->session,
                                     .owners = (const void *)owners->data,
                                     .n_owners = owners->len,
                                     .held = (const void *)old->held->data,
                                     .n_held = old->held->len,
                                     .until_ns = until_ns};
    return lock_owners_claim(next->owners, &claim);
}

static inline int holder_claim(const struct holder_t *old, struct holder_t *next)
{
    return holder_claim_until(old, next, t_deadline());
}

/* All steps, which must work. */
static inline void holder_move(struct holder_t *h, struct volume *to)
{
    T_OK(volume_fsync(h->f));
    struct holder_t next = holder_import(h, to);
    T_OK(holder_claim(h, &next));
    T_OK(volume_confirm_handover(h->v, h->session, t_deadline()));
    holder_end(h);
    *h = next;
}
