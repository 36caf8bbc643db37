/* SPDX-License-Identifier: Apache-2.0 */
/* What tests do to the fake cluster, and what they ask it. */
#include "cluster/kv/layout.h"
#include "cluster/store/state/store.h"
#include "tests/unit/fs/fake_impl.h"

static void hook_write(struct client *c, unsigned n, struct hook h)
{
    fake_prepare(c, true);
    pthread_mutex_lock(&c->k->lock);
    c->hook_in = n;
    c->hook = h;
    pthread_mutex_unlock(&c->k->lock);
}

void fake_before_write(struct client *c, unsigned n, void (*hook)(void *arg), void *arg)
{
    hook_write(c, n, (struct hook){.run = hook, .arg = arg});
}

void fake_before_write_by(struct client *c, pthread_t writer, void (*hook)(void *arg), void *arg)
{
    hook_write(c, 1, (struct hook){.run = hook, .arg = arg, .picky = true, .writer = writer});
}

void fake_after_write_by(struct client *c, pthread_t writer, void (*hook)(void *arg), void *arg)
{
    hook_write(
        c, 1,
        (struct hook){.run = hook, .arg = arg, .picky = true, .writer = writer, .after = true});
}

void fake_after_read(struct client *c, void (*hook)(void *arg), void *arg)
{
    pthread_mutex_lock(&c->k->lock);
    c->after_read = (struct hook){.run = hook, .arg = arg};
    pthread_mutex_unlock(&c->k->lock);
}

void fake_shuffle(struct fake_cluster *k, bool on)
{
    k->shuffle = on;
}

void fake_silence(struct fake_cluster *k, bool on)
{
    if (on)
        fake_prepare_all(k, true);
    pthread_mutex_lock(&k->lock);
    k->silent = on;
    pthread_cond_broadcast(&k->changed);
    pthread_mutex_unlock(&k->lock);
}

void fake_full(struct fake_cluster *k, bool on)
{
    pthread_mutex_lock(&k->lock);
    k->full = on;
    k->left = 0;
    if (on)
        fake_recall_delegations(k);
    pthread_mutex_unlock(&k->lock);
}

void fake_nearly_full(struct fake_cluster *k, uint64_t left)
{
    pthread_mutex_lock(&k->lock);
    k->full = true;
    k->left = left;
    fake_recall_delegations(k);
    pthread_mutex_unlock(&k->lock);
}

void fake_refuse_blocks(struct fake_cluster *k, bool on)
{
    pthread_mutex_lock(&k->lock);
    k->refuses_blocks = on;
    pthread_mutex_unlock(&k->lock);
}

static void fail_nth(struct client *c, unsigned n, int err, bool late)
{
    fake_prepare(c, true);
    pthread_mutex_lock(&c->k->lock);
    c->fail_in = n;
    c->fail_err = err;
    c->fail_late = late;
    pthread_mutex_unlock(&c->k->lock);
}

void fake_fail_write(struct client *c, unsigned n, int err)
{
    fail_nth(c, n, err, false);
}

void fake_mute(struct client *c, struct bytes prefix)
{
    pthread_mutex_lock(&c->k->lock);
    c->silent = prefix;
    pthread_mutex_unlock(&c->k->lock);
}

void fake_fail_sessions(struct client *c)
{
    c->fail_sessions = true;
}

void fake_refuse_session(struct client *c, bool on)
{
    c->refused = on;
}

void fake_fail_scan(struct client *c)
{
    c->fail_scan = true;
}

void fake_fail_answer(struct client *c, unsigned n, int err)
{
    fail_nth(c, n, err, true);
}

unsigned fake_reads(const struct client *c)
{
    return c->reads;
}

unsigned fake_rounds(const struct client *c)
{
    return c->rounds;
}

unsigned fake_writes(const struct client *c)
{
    return c->writes;
}

unsigned fake_written_behind(struct client *c)
{
    pthread_mutex_lock(&c->k->lock);
    unsigned n = c->written_behind;
    pthread_mutex_unlock(&c->k->lock);
    return n;
}

unsigned fake_read_behind(struct client *c, char tag)
{
    pthread_mutex_lock(&c->k->lock);
    unsigned n = c->read_behind[(uint8_t)tag];
    pthread_mutex_unlock(&c->k->lock);
    return n;
}

unsigned fake_count_keys(struct fake_cluster *k, char tag)
{
    unsigned n = 0;
    fake_prepare_all(k, false);
    pthread_mutex_lock(&k->lock);
    struct store_iter *it = k->store->ops->iter_open(k->store, NULL, BYTES_NONE, BYTES_NONE);
    struct bytes key, value;
    while (k->store->ops->iter_next(it, &key, &value)) /* shard, table, then the client's tag */
        n += key.n > 3 && key.p[2] == TABLE_DATA && key.p[3] == (uint8_t)tag;
    T_OK(k->store->ops->iter_close(it));
    pthread_mutex_unlock(&k->lock);
    return n;
}

unsigned fake_count_blocks(struct fake_cluster *k, uint64_t text, uint64_t end)
{
    unsigned n = 0;
    fake_prepare_all(k, false);
    pthread_mutex_lock(&k->lock);
    struct store_iter *it = k->store->ops->iter_open(k->store, NULL, BYTES_NONE, BYTES_NONE);
    struct bytes key, value;
    while (k->store->ops->iter_next(it, &key, &value))
        n += key.n == 16 && key.p[2] == TABLE_DATA && key.p[3] == 'C' &&
             get_be64(key.p + 4) == text && get_be32(key.p + 12) < end;
    T_OK(k->store->ops->iter_close(it));
    pthread_mutex_unlock(&k->lock);
    return n;
}

void fake_lose_blocks(struct fake_cluster *k, bool on)
{
    pthread_mutex_lock(&k->lock);
    k->blocks_lost = on;
    pthread_mutex_unlock(&k->lock);
}

void fake_lose_inline(struct fake_cluster *k, struct bytes key)
{
    pthread_mutex_lock(&k->lock);
    k->lost_inline = key;
    pthread_mutex_unlock(&k->lock);
}
