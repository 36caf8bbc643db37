/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/lock/lock_row.h"

#include "cluster/base/clock.h"

/* A row and its copy in a wake key stay below what a full disk accepts. */
#define ROW_COPY_MAX KIB(4)

int locks_decode(struct bytes row, uint64_t version, struct locks *ret)
{
    const int rc = waiters_decode(&row, &ret->waiters);
    if (rc)
        return rc;
    ret->version = version;
    ret->n_woken = 0;
    for (unsigned i = 0; i < ret->waiters.n; i++)
        if (ret->waiters.at[i].due)
            ret->woken[ret->n_woken++] = ret->waiters.at[i].ticket;
    return ranges_decode(row, ret->list);
}

static int read_row(struct volume *v, fs_ino ino, bool in_turn, struct locks *ret)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, KEY(key_lock(ino)));
    if (in_turn)
        turn_ask(v, &t, TURN_OF_LOCK);
    const int rc = volume_run_reads(v, &t);
    return rc ? rc : locks_decode(t.reply.reads[0].value, t.reply.reads[0].version, ret);
}

int locks_read(struct volume *v, fs_ino ino, struct locks *ret)
{
    return read_row(v, ino, false, ret);
}

int locks_read_in_turn(struct volume *v, fs_ino ino, struct locks *ret)
{
    const int rc = read_row(v, ino, true, ret);
    if (rc)
        turn_give_up();
    return rc;
}

static bool was_woken(const struct locks *l, uint32_t ticket)
{
    for (unsigned i = 0; i < l->n_woken; i++)
        if (l->woken[i] == ticket)
            return true;
    return false;
}

/* A wake key gets the same version as the row. So a waiter that finds a copy of the row there can lock without a read.
 * Only one can win that compare, and so only one gets a copy. */
static void update_wake_keys(struct txn *t, fs_ino ino, const struct locks *l, struct bytes row)
{
    struct bytes copy = row.n <= ROW_COPY_MAX ? row : BYTES_NONE;
    for (unsigned i = 0; i < l->n_woken; i++) {
        const struct lock_waiter *w = waiters_find(&l->waiters, l->woken[i]);
        if (!w || !w->due)
            txn_delete(t, KEY(key_wake(ino, l->woken[i])));
    }
    for (unsigned i = 0; i < l->waiters.n; i++) {
        const struct lock_waiter *w = &l->waiters.at[i];
        if (w->due && !was_woken(l, w->ticket)) {
            txn_put(t, KEY(key_wake(ino, w->ticket)), copy);
            copy = BYTES_NONE;
        }
    }
}

/* An empty row is kept until the inode is reclaimed. Otherwise it would have version 0 again, and an abandoned request
 * could pass its compare. */
static int write_row(struct volume *v, struct txn *t, fs_ino ino, struct locks *l, uint64_t session)
{
    struct enc e CLEANUP(enc_finish) = {0};
    const struct bytes key = KEY(key_lock(ino));
    txn_version(t, key, l->version);
    const unsigned exists = txn_exists(t, KEY(key_inode(ino)));
    waiters_mark_due(&l->waiters, l->list);
    ranges_encode(l->list, &e);
    waiters_encode(&l->waiters, &e);
    txn_renew(t, key, enc_view(&e));
    update_wake_keys(t, ino, l, enc_view(&e));
    const int rc = volume_run_under(v, t, session);
    return rc > 0 && t->reply.failed == exists ? -ESTALE : rc;
}

int locks_write(struct volume *v, fs_ino ino, struct locks *l, uint64_t session,
                struct promise *ret_promise)
{
    struct txn t CLEANUP(txn_finish) = {0};
    const int rc = write_row(v, &t, ino, l, session);
    if (rc == 0 && ret_promise)
        *ret_promise = t.promise;
    return rc;
}

int locks_grant(struct volume *v, fs_ino ino, struct locks *l, uint64_t session)
{
    struct txn t CLEANUP(txn_finish) = {0};
    const struct cache_ask ask = cache_ask_inode(v->cache, ino);
    struct inode n;
    if (cache_inode(v->cache, clock_boot_ns(), ino, NULL, &n) != CACHED_VALID)
        txn_get(&t, KEY(key_inode(ino)));
    const int rc = write_row(v, &t, ino, l, session);
    if (rc == 0 && t.reply.n_reads == 1 && inode_decode(ino, t.reply.reads[0].value, &n) == 0)
        cache_offer_inode(v->cache, ask, t.promise, clock_boot_ns(), &n);
    return rc;
}

/* 1: the version differs, and t has the value; 0: not within this time. */
static int await_key(struct volume *v, struct txn *t, struct bytes key, uint64_t version,
                     unsigned ms)
{
    const uint64_t session = volume_session(v);
    turn_give_up();
    int rc = client_wait_key(v->client, t, key, version, ms, volume_cancel());
    if (rc == -ERR_TIMEOUT)
        return 0;
    rc = volume_outcome(v, rc, session);
    if (rc < 0)
        return rc;
    return rc == 0 && t->reply.n_reads == 1 ? 1 : -EIO;
}

int locks_await_change(struct volume *v, fs_ino ino, uint64_t version, unsigned ms)
{
    struct txn t CLEANUP(txn_finish) = {0};
    return await_key(v, &t, KEY(key_lock(ino)), version, ms);
}

int locks_await_due(struct volume *v, fs_ino ino, uint32_t ticket, unsigned ms, struct locks *ret)
{
    struct txn t CLEANUP(txn_finish) = {0};
    int rc = await_key(v, &t, KEY(key_wake(ino, ticket)), 0, ms);
    if (rc <= 0)
        return rc ? rc : WAKEUP_NONE;
    const struct kv_result *wake = &t.reply.reads[0];
    if (wake->value.n == 0)
        return WAKEUP_DUE;
    rc = locks_decode(wake->value, wake->version, ret);
    return rc ? rc : WAKEUP_WITH_ROW;
}
