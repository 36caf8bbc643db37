/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The whole protocol of leases: three mounts with a cache each (fs/cache/cache.h), and leaders that keep
 * callbacks (cluster/node/callback/callbacks.h), on an inode and two names of a directory. Leaders
 * change, the shard moves to other groups, sessions end. Messages are late at will, or sent again;
 * mounts are cut off for longer than a lease. No look at a key may show less than what had been
 * seen of it anywhere before it began.
 *
 * Times are microseconds. What a key leads to (size, inode number) says how often it was changed.
 */
#include "tests/unit/fs/cache/cache_model.h"

#define RUNS 3000

struct world w;
struct seen seen;

struct event {
    uint64_t at, n;
    void (*run)(void *what);
    void *what;
    struct leader *confirms; /* runs only if a majority said then that it leads */
    uint64_t confirmed;
};

/* --- chance and time -------------------------------------------------------------------------- */

uint64_t any(uint64_t lo_us, uint64_t hi_us)
{
    return rng_between(&w.r, lo_us, hi_us);
}

static int by_time(const void *a, const void *b, void *ctx UNUSED)
{
    const struct event *x = a, *y = b;
    return x->at != y->at ? (x->at < y->at ? -1 : 1) : x->n < y->n ? -1 : 1;
}

static void add_event(uint64_t us, struct event e)
{
    e.at = w.now + us;
    e.n = ++w.n;
    g_sequence_insert_sorted(w.events, g_memdup2(&e, sizeof(e)), by_time, NULL);
}

void after(uint64_t us, void (*run)(void *what), void *what)
{
    add_event(us, (struct event){.run = run, .what = what});
}

/* A majority confirms that l leads, and l hears of that late. */
void confirm(struct leader *l, void (*run)(void *what), void *what)
{
    uint64_t us = any(0, 3 * MS);
    add_event(us + any(0, ONE_OF(1 * MS, 5 * MS, 40 * MS, 400 * MS)),
              (struct event){.run = run, .what = what, .confirms = l, .confirmed = w.now + us});
}

void *keep(size_t size)
{
    void *p = g_malloc0(size);
    g_ptr_array_add(w.rubbish, p);
    return p;
}

/* A way to the leader or from it; sometimes the mount is stopped or cut off. */
uint64_t net(struct mount *m)
{
    if (PERCENT(1))
        m->off = w.now + ONE_OF(200 * MS, 1500 * MS, 3000 * MS);
    uint64_t cut = m->off > w.now ? m->off - w.now : 0;
    return cut + (PERCENT(5) ? 30 * MS : ONE_OF(100, 200, 300, 1000));
}

/* --- the three keys --------------------------------------------------------------------------- */

static const char *const names[KEYS] = {NULL, "x", "y"};

struct key key_of(unsigned key)
{
    return key ? key_dentry(DIR, key, names[key]) : key_inode(INO);
}

static struct inode inode_of(uint64_t value)
{
    return (struct inode){.ino = INO, .mode = S_IFREG, .nlink = 1, .size = value};
}

static struct cache_name name_of(unsigned key, uint64_t value)
{
    return (struct cache_name){key, names[key], value, 8};
}

static bool is_sure(struct mount *m, unsigned key, uint64_t *ret_value)
{
    struct inode n = {0};
    uint32_t type;
    if (key)
        return cache_name(m->cache, w.now, DIR, key, names[key], ret_value, &type) == CACHED_VALID;
    bool sure = cache_inode(m->cache, w.now, INO, NULL, &n) == CACHED_VALID;
    *ret_value = n.size;
    return sure;
}

static void see(unsigned key, uint64_t value)
{
    w.seen[key] = MAX(w.seen[key], value);
}

/* --- a mount listens -------------------------------------------------------------------------- */

static void listen(void *what)
{
    struct mount *m = what;
    struct listen *s = NEW(struct listen);
    s->m = m;
    s->l = m->l;
    s->done = m->done;
    s->sent = w.now;
    m->idle = m->term && PERCENT(5);
    s->request = (struct callbacks_listen){.client = m->client,
                                           .term = m->term,
                                           .want = m->idle ? CALLBACKS_TELL : CALLBACKS_LEASE,
                                           .conn = ++m->listens};
    seen.idle += m->idle;
    after(net(m), listen_comes, s);
    if (PERCENT(2)) { /* the connection breaks */
        after(any(0, 400 * MS), listen, m);
        seen.again++;
    }
}

static void find_leader(struct mount *m)
{
    if (m->l == newest())
        return;
    m->l = newest();
    m->term = m->done = 0;
    listen(m);
}

static void forget_keys(struct listen *s)
{
    if (s->keys)
        g_ptr_array_unref(TAKE(s->keys));
}

/* Recalls first, then the lease. */
void answered(void *what)
{
    struct listen *s = what;
    struct mount *m = s->m;
    if (s->request.conn == m->listens && s->err == 0) {
        if (s->all) {
            cache_forget_group(m->cache, s->l->gid);
            seen.forgot_all++;
        }
        for (guint i = 0; i < s->keys->len; i++) {
            size_t n;
            const void *p = g_bytes_get_data(s->keys->pdata[i], &n);
            if (n == CALLBACK_SHARD)
                cache_recall_shard(m->cache, SHARD);
            else
                cache_recall(m->cache, bytes_of(p, n));
        }
        m->done = s->last;
        m->term = s->term;
        if (s->request.want == CALLBACKS_LEASE)
            cache_lease(m->cache, (struct promise){s->l->gid, s->term}, s->sent + OURS_US);
        listen(m);
    } else if (s->request.conn == m->listens && s->err == -ERR_NOT_LEADER) {
        find_leader(m);
    }
    forget_keys(s);
}

static void hears_of_leader(void *what)
{
    find_leader(what);
}

void mounts_hear(void)
{
    for (unsigned i = 0; i < MOUNTS; i++)
        after(ONE_OF(1 * MS, 3 * MS, 300 * MS, 2500 * MS), hears_of_leader, &w.mounts[i]);
}

static void begins_session(void *what)
{
    struct mount *m = what;
    m->client = w.live[m->i] = ++w.sessions;
    m->term = m->done = 0;
    cache_forget_group(m->cache, m->l->gid);
    listen(m);
}

static void session_ends(void *what UNUSED)
{
    unsigned i = (unsigned)rng_below(&w.r, MOUNTS);
    if (w.live[i] == 0)
        return;
    w.live[i] = 0;
    if (PERCENT(50))
        after(any(5 * MS, 800 * MS), elects, NULL);
    after(any(1500 * MS, 4000 * MS), begins_session, &w.mounts[i]);
    seen.ended++;
}

/* --- a mount looks ---------------------------------------------------------------------------- */

static void looks_again(void *what);

static void end_look(void *what)
{
    struct look *k = what;
    if (k->value < k->floor)
        fail_msg("mount %u at %u us: key %u is %u, but %u was seen before it looked", k->m->i,
                 (unsigned)w.now, k->key, (unsigned)k->value, (unsigned)k->floor);
    see(k->key, k->value);
}

static void read_answered(void *what)
{
    struct look *k = what;
    if (k->ended)
        return;
    k->ended = true;
    if (k->key) {
        struct cache_name n = name_of(k->key, k->value);
        cache_put_name(k->m->cache, k->ask, k->promise, w.now, DIR, &n);
    } else {
        struct inode n = inode_of(k->value);
        cache_put_inode(k->m->cache, k->ask, k->promise, w.now, &n);
    }
    after(ONE_OF(20, 100, 20 * MS), end_look, k);
}

static void read_served(void *what)
{
    struct look *k = what;
    struct leader *l = k->l;
    if (l->yielded || l->frozen)
        return; /* not here: it asks again */
    const struct key key = key_of(k->key);
    const struct bytes view = key_view(&key);
    k->value = l->value[k->key];
    k->promise = (struct promise){l->gid, 0};
    if (callbacks_promise(l->callbacks, k->m->client, l->applied, &view, 1))
        k->promise.term = l->term;
    after(net(k->m), read_answered, k);
}

static void read_comes(void *what)
{
    confirm(((struct look *)what)->l, read_served, what);
}

static void look(struct look *k)
{
    struct mount *m = k->m;
    if (is_sure(m, k->key, &k->value)) {
        seen.from_cache++;
        after(ONE_OF(10, 100, 40 * MS), end_look, k);
        return;
    }
    if (m->idle)
        listen(m);
    k->ask = k->key ? cache_ask_name(m->cache, DIR, k->key) : cache_ask_inode(m->cache, INO);
    k->l = m->l;
    after(net(m), read_comes, k);
    after(500 * MS, looks_again, k);
}

static void looks_again(void *what)
{
    struct look *k = what, *next;
    if (k->ended)
        return;
    k->ended = true;
    find_leader(k->m);
    next = NEW(struct look);
    *next = (struct look){.m = k->m, .key = k->key, .floor = k->floor};
    look(next);
}

static void begins_look(void *what)
{
    struct look *k = NEW(struct look);
    k->m = what;
    k->key = (unsigned)rng_below(&w.r, KEYS);
    k->floor = w.seen[k->key];
    look(k);
}

/* --- a mount writes --------------------------------------------------------------------------- */

struct result {
    struct write *x;
    uint64_t value;
    struct promise promise;
};

static void hears_of_write(void *what)
{
    const struct result *r = what;
    struct write *x = r->x;
    uint64_t now;
    if (x->key) {
        struct cache_name n = name_of(x->key, r->value);
        cache_written_name(x->m->cache, &x->w, r->promise, w.now, &n);
    } else {
        struct inode n = inode_of(r->value);
        cache_written_inode(x->m->cache, &x->w, r->promise, w.now, &n);
    }
    if (is_sure(x->m, x->key, &now))
        (r->promise.term ? &seen.own_promised : &seen.own_kept)[0]++;
    if (!x->given_up)
        see(x->key, r->value);
}

void written(struct write *x, uint64_t value, struct promise p)
{
    struct result *r = NEW(struct result);
    *r = (struct result){x, value, p};
    after(net(x->m), hears_of_write, r);
}

static void begins_write(void *what)
{
    struct write *x = NEW(struct write);
    struct inode was;
    x->m = what;
    x->l = x->m->l;
    x->client = x->m->client;
    x->key = (unsigned)rng_below(&w.r, KEYS);
    x->given_up = PERCENT(10);
    if (x->key)
        cache_write_name(x->m->cache, w.now, DIR, x->key, names[x->key], &x->w);
    else
        cache_write_inode(x->m->cache, w.now, INO, NULL, &was, &x->w);
    after(net(x->m) + (x->given_up ? ONE_OF(0, 0, 300 * MS) : 0), write_comes, x);
}

/* --- runs ------------------------------------------------------------------------------------- */

static void some(uint64_t n, void (*run)(void *what))
{
    while (n-- > 0)
        after(any(200 * MS, RUN_US * 3 / 4), run, NULL);
}

static void begin_run(uint64_t seed)
{
    w = (struct world){0};
    rng_seed(&w.r, seed);
    w.events = g_sequence_new(g_free);
    w.leaders = g_ptr_array_new_with_free_func(leader_free);
    w.rubbish = g_ptr_array_new_with_free_func(g_free);
    w.rows = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    add_leader(1, 1, NULL);
    for (unsigned i = 0; i < MOUNTS; i++) {
        w.mounts[i] = (struct mount){.i = i, .l = newest(), .cache = cache_create(MIB(1))};
        begins_session(&w.mounts[i]);
    }
    for (uint64_t t = 100 * MS; t < RUN_US * 3 / 4;) {
        t += ONE_OF(100, 300, 1 * MS, 5 * MS, 30 * MS, 200 * MS);
        after(t, PERCENT(8) ? begins_write : begins_look, &w.mounts[rng_below(&w.r, MOUNTS)]);
    }
    some(ONE_OF(0, 1, 2, 4), elects);
    some(ONE_OF(0, 1, 2), moves);
    some(ONE_OF(0, 1, 2), session_ends);
}

static void end_run(void)
{
    for (unsigned i = 0; i < MOUNTS; i++)
        cache_destroy(w.mounts[i].cache);
    g_ptr_array_free(w.leaders, TRUE);
    for (GSequenceIter *i = g_sequence_get_begin_iter(w.events); !g_sequence_iter_is_end(i);
         i = g_sequence_iter_next(i)) {
        const struct event *e = g_sequence_get(i);
        if (e->run == answered)
            forget_keys(e->what);
    }
    g_sequence_free(w.events);
    g_ptr_array_free(w.rubbish, TRUE);
    g_array_free(w.rows, TRUE);
}

TEST(no_mount_sees_less_than_was_seen_before)
{
    struct rng seeds = t_rng();
    for (unsigned i = 0; i < RUNS; i++) {
        begin_run(rng_next(&seeds));
        while (!g_sequence_is_empty(w.events) && w.now < RUN_US) {
            GSequenceIter *first = g_sequence_get_begin_iter(w.events);
            const struct event e = *(struct event *)g_sequence_get(first);
            g_sequence_remove(first);
            w.now = e.at;
            if (!e.confirms || !e.confirms->deposed || e.confirms->deposed > e.confirmed)
                e.run(e.what);
        }
        end_run();
    }
    const unsigned *counts = (const unsigned *)&seen;
    print_message("%u looks from caches, %u recalls, %u writes waited, %u until a lease ended, "
                  "%u elections, %u moves, %u not after all, %u sessions ended, %u rows gone, "
                  "%u and %u own writes kept, %u idle, %u refused, %u forgot all, %u again\n",
                  seen.from_cache, seen.recalls, seen.waited, seen.waited_out, seen.elections,
                  seen.moves, seen.kept, seen.ended, seen.rows_gone, seen.own_kept,
                  seen.own_promised, seen.idle, seen.refused, seen.forgot_all, seen.again);
    for (size_t i = 0; i < sizeof(seen) / sizeof(*counts); i++)
        assert_int_not_equal(counts[i], 0);
}

T_MAIN()
