/* SPDX-License-Identifier: Apache-2.0 */
/* cluster/client/snapshots.h on the fake cluster: real marks, and a catalog in memory. */
#include "tests/unit/fs/fake_snapshot.h"

#include <stdatomic.h>
#include "cluster/client/snapshots.h"
#include "cluster/kv/snapshot/marks.h"
#include "tests/unit/fs/fake_impl.h"

static void (*_Atomic take_hook)(void *arg);
static void *take_arg;
static _Atomic unsigned renewals;

void fake_before_snapshot(void (*hook)(void *arg), void *arg)
{
    take_arg = arg;
    take_hook = hook;
}

unsigned fake_renewals(void)
{
    return renewals;
}

int fake_read_at(struct fake_cluster *k, struct txn *t)
{
    int rc;
    do {
        rc = kv_read_at(k->kv, NULL, t->snapshot, &t->m, &t->arena, &t->reply);
        rc = rc ? rc : -(int)t->reply.status;
    } while (rc == 0 && txn_resume_scans(t));
    return rc;
}

int snapshots_take(struct client *c, const char *name, enum snapshot_kind kind,
                   struct client_cancel *cancel UNUSED, struct snapshot_info *ret,
                   struct errmsg *msg)
{
    struct fake_cluster *k = c->k;
    struct enc e CLEANUP(enc_finish) = {0};
    void (*hook)(void *arg) = atomic_exchange(&take_hook, NULL);
    if (hook)
        hook(take_arg);
    pthread_mutex_lock(&k->lock);
    int err = k->full ? errmsg_set(msg, -ERR_NO_SPACE, "the disk is full")
                      : snapshot_may_add(&k->catalog, bytes_str(name), kind, msg);
    if (err == 0) {
        struct snapshot_info *s = &k->catalog.all[k->catalog.n++];
        *s = (struct snapshot_info){.number = k->catalog.next++, .time = k->time, .kind = kind};
        g_strlcpy(s->name, name, sizeof(s->name));
        enc_mark_set(&e, &(struct msg_mark_set){.snapshot = s->number, .until = k->index});
        buf_unref(fake_apply(k, KV_CMD_MARK, enc_view(&e)));
        if (kind != SNAPSHOT_JOB)
            k->catalog.changed = s->time;
        *ret = *s;
    }
    pthread_mutex_unlock(&k->lock);
    return err;
}

int snapshots_list(struct client *c, unsigned deadline_ms UNUSED,
                   struct client_cancel *cancel UNUSED, struct snapshot_catalog *ret,
                   struct errmsg *msg UNUSED)
{
    pthread_mutex_lock(&c->k->lock);
    *ret = c->k->catalog;
    pthread_mutex_unlock(&c->k->lock);
    return 0;
}

static void drop_and_sweep(struct fake_cluster *k, uint64_t number)
{
    struct enc drop CLEANUP(enc_finish) = {0};
    enc_mark_drop(&drop, &(struct msg_mark_drop){.marks = &(struct mark_id){number}, .n_marks = 1});
    buf_unref(fake_apply(k, KV_CMD_MARK_DROP, enc_view(&drop)));
    for (uint16_t shard = 0; shard < FAKE_SHARDS; shard++) {
        struct enc sweep CLEANUP(enc_finish) = {0};
        enc_sweep(&sweep, &(struct msg_sweep){.shard = shard});
        while (kv_sweep_due(k->kv, shard))
            buf_unref(fake_apply(k, KV_CMD_SWEEP, enc_view(&sweep)));
    }
}

int snapshots_remove(struct client *c, uint64_t number, struct client_cancel *cancel UNUSED,
                     struct errmsg *msg UNUSED)
{
    struct snapshot_catalog *all = &c->k->catalog;
    unsigned kept = 0;
    pthread_mutex_lock(&c->k->lock);
    for (unsigned i = 0; i < all->n; i++)
        if (all->all[i].number != number)
            all->all[kept++] = all->all[i];
    all->n = kept;
    drop_and_sweep(c->k, number);
    pthread_mutex_unlock(&c->k->lock);
    return 0;
}

int snapshots_renew(struct client *c, uint64_t number, struct client_cancel *cancel UNUSED,
                    struct errmsg *msg)
{
    pthread_mutex_lock(&c->k->lock);
    bool exists = snapshot_by_number(&c->k->catalog, number) != NULL;
    pthread_mutex_unlock(&c->k->lock);
    renewals += exists;
    return exists ? 0 : errmsg_set(msg, -ERR_NOT_FOUND, "the snapshot was removed");
}
