/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The logs of marks_play.h on three replicas, each with other bad pages. They answer as a sound one
 * does, never show a wrong byte, and are equal once they have repaired each other.
 *
 * Replica 1 is spared the even pages of all values, and replica 2 the odd ones.
 */
#include "cluster/store/pages/damage.h"
#include "tests/lib/page_damage.h"
#include "tests/lib/pages_audit.h"
#include "tests/unit/kv/paged.h"
#include "tests/unit/kv/snapshot/marks_play.h"

#define RUNS     4
#define REPLICAS 3

struct replica {
    struct store_mem_disk *disk; /* NULL: the sound one, on a ram_store */
    struct store *store;
    struct kv *kv;
    GByteArray *replies; /* to the last entries */
};

struct replay {
    struct rng *rng;
    struct replica sound, at[REPLICAS];
};

/* --- a replica -------------------------------------------------------------------------------- */

static void replica_init(struct replica *r, uint32_t gid, struct store_mem_disk *disk)
{
    *r = (struct replica){.disk = disk, .replies = g_byte_array_new()};
    if (disk)
        T_OK(store_mem_open(disk, PAGED_DIR, &r->store));
    else
        r->store = ram_store_create();
    T_OK(kv_open(r->store, gid, KVT_SHARDS, &r->kv, NULL));
}

static void replica_finish(struct replica *r)
{
    kv_close(r->kv);
    r->store->ops->close(r->store);
    store_mem_disk_destroy(r->disk);
    g_byte_array_unref(r->replies);
}

static void on_reply(void *ctx, uint64_t index, unsigned msg_type, struct bytes body, bool kept)
{
    g_byte_array_append(ctx, body.p, (guint)body.n);
}

static struct bytes replies_to(struct replica *r, const struct kv_entry *entries, size_t n)
{
    g_byte_array_set_size(r->replies, 0);
    T_OK(kv_apply(r->kv, entries, n, &(struct kv_sink){.reply = on_reply, .ctx = r->replies}));
    T_OK(kv_settle(r->kv));
    return bytes_of(r->replies->data, r->replies->len);
}

/* The keys of its bodies, as struct bytes in the arena. */
static GArray *bodies_of(struct store *s, size_t least, struct arena *a)
{
    GArray *keys = g_array_new(false, false, sizeof(struct bytes));
    struct store_iter *it = store_names_open(s, BYTES_NONE, BYTES_NONE);
    struct bytes key, value;

    while (s->ops->iter_next(it, &key, &value)) {
        if (!store_is_editable(key) || value.n < least)
            continue;
        key = arena_copy(a, key);
        g_array_append_val(keys, key);
    }
    T_OK(s->ops->iter_close(it));
    return keys;
}

/* --- damage ----------------------------------------------------------------------------------- */

static void damage_page(struct replay *p, unsigned i)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct replica *r = &p->at[i];
    struct page_damage d;

    store_flush_now(r->store);
    if (page_damage_draw(r->store, p->rng, &a, &d) && i != 1 + d.off / PAGE_BYTES % 2)
        (void)page_damage_plant(r->disk, PAGED_DIR, r->store, d);
}

/* A body from before PAGES is damaged as a whole. */
static void damage_plain(struct replay *p, struct replica *r)
{
    struct arena CLEANUP(arena_finish) a = {0};
    g_autoptr(GArray) keys = bodies_of(r->store, STORE_LARGE, &a);

    if (keys->len > 0 && kv_has_pages(r->kv))
        store_mem_disk_set_readable(
            r->disk, g_array_index(keys, struct bytes, rng_below(p->rng, keys->len)), false);
}

/* --- repair ----------------------------------------------------------------------------------- */

/* False: the replica's copy of that part is damaged. Else it is the right one. */
static bool read_part(struct replay *p, struct replica *r, struct bytes key, struct store_part part,
                      struct arena *a, struct bytes *ret)
{
    struct bytes right;
    int err = store_read(r->store, NULL, key, &part, false, a, ret);

    if (err == STORE_DAMAGED)
        return false;
    T_OK(err);
    T_OK(store_read(p->sound.store, NULL, key, &part, false, a, &right));
    assert_true(bytes_eq(*ret, right));
    return true;
}

static void repair_value(struct replay *p, struct replica *r, const struct damaged_value *v)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct value_copy copy = {v->key, v->pages, .serial = v->serial};
    const bool is_plain = page_set_count(&v->pages) == 0;
    struct bytes whole, page;

    T_OK(store_read(p->sound.store, NULL, v->key, NULL, false, &a, &whole));
    uint8_t *to = arena_zalloc(&a, whole.n + PAGE_BYTES);
    copy.bytes.p = to;
    for (uint32_t off = 0; off < whole.n; off += PAGE_BYTES) {
        if (!is_plain && !page_set_has(&v->pages, off / PAGE_BYTES))
            continue;
        assert_true(read_part(p, &p->at[1 + off / PAGE_BYTES % 2], v->key,
                              (struct store_part){off, PAGE_BYTES}, &a, &page));
        memcpy(to + copy.bytes.n, page.p, page.n);
        copy.bytes.n += is_plain ? page.n : PAGE_BYTES;
    }
    T_OK(pages_repair(r->store->pages, &copy));
}

/* Reads its bodies, each with a chance of one in so many, and repairs what that finds. */
static void scrub(struct replay *p, struct replica *r, unsigned one_in)
{
    struct arena CLEANUP(arena_finish) a = {0};
    g_autoptr(GArray) keys = bodies_of(r->store, 0, &a);
    const struct store_part whole = {0, VALUE_MAX};
    struct damaged_value v;
    struct bytes value;

    for (guint i = 0; i < keys->len; i++) {
        const struct bytes key = g_array_index(keys, struct bytes, i);

        if (rng_below(p->rng, one_in) > 0 || read_part(p, r, key, whole, &a, &value))
            continue;
        assert_true(pages_find_damage(r->store->pages, key, &a, &v) && bytes_eq(v.key, key));
        repair_value(p, r, &v);
        assert_true(read_part(p, r, key, whole, &a, &value));
    }
}

/* --- a run ------------------------------------------------------------------------------------ */

static void step(struct replay *p, const struct kv_entry *entries, size_t n)
{
    const struct bytes right = replies_to(&p->sound, entries, n);

    for (unsigned i = 0; i < REPLICAS; i++)
        assert_true(bytes_eq(replies_to(&p->at[i], entries, n), right));
    for (unsigned i = 0; i < REPLICAS; i++) {
        struct store *s = p->at[i].store;

        damage_page(p, i);
        if (rng_below(p->rng, 4) == 0)
            s->ops->collect(s, GIB(1));
        if (rng_below(p->rng, 8) == 0)
            scrub(p, &p->at[i], 3);
    }
    damage_plain(p, &p->at[0]);
}

/* Returns how many pages were repaired. */
static uint64_t replay(struct kvc_group *g, struct rng *rng)
{
    struct replay p = {rng};
    uint64_t repaired = 0;
    size_t n;

    replica_init(&p.sound, g->gid, NULL);
    for (unsigned i = 0; i < REPLICAS; i++)
        replica_init(&p.at[i], g->gid, store_mem_disk_create());
    for (const struct kv_entry *e; e = marks_rest_of_log(g, p.sound.kv, &n), n > 0;)
        step(&p, e, rng_between(rng, 1, MIN(n, 4)));
    for (struct replica *r = p.at; r < p.at + REPLICAS; r++) {
        struct errmsg msg = {""};

        scrub(&p, r, 1);
        assert_int_equal(pages_count_damage(r->store->pages).damaged, 0);
        T_OK_MSG(pages_audit(r->store->pages, &msg), &msg);
        marks_check_same(g, r->kv, r->store);
        repaired += pages_count_damage(r->store->pages).repaired;
    }
    for (unsigned i = 0; i < REPLICAS; i++)
        replica_finish(&p.at[i]);
    replica_finish(&p.sound);
    return repaired;
}

TEST(replicas_with_other_bad_pages_answer_alike_and_are_equal_after_their_repair)
{
    struct rng rng = t_rng();
    uint64_t repaired = 0;

    for (unsigned run = 0; run < RUNS || repaired == 0; run++) {
        struct world *w = marks_play(rng_next(&rng));

        assert_true(run < 10 * RUNS);
        for (unsigned i = 0; i < GROUPS; i++)
            repaired += replay(&w->c->g[i], &rng);
        marks_world_destroy(w);
    }
    print_message("%" G_GUINT64_FORMAT " pages repaired\n", repaired);
}

T_MAIN()
