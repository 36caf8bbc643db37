/* SPDX-License-Identifier: Apache-2.0 */
/* When an entry of the cache is valid, and what ends that. `cache_model` plays whole clusters with it. */
#include "fs/cache/cache.h"
#include "tests/lib/t.h"

#define FILE_1 ino_make(5, 1, 1)
#define FILE_2 ino_make(6, 1, 2)
#define DIR    ino_make(5, 1, 3)
#define UNTIL  1000

static const struct promise ours = {.gid = 2, .term = 7}, none;

static struct cache *begin(void)
{
    struct cache *c = cache_create(MIB(64));
    cache_lease(c, ours, UNTIL);
    return c;
}

static struct inode inode_of(fs_ino ino, uint64_t size)
{
    return (struct inode){.ino = ino, .mode = S_IFREG, .nlink = 1, .size = size};
}

static void learn(struct cache *c, struct promise p, fs_ino ino, uint64_t size)
{
    struct inode n = inode_of(ino, size);
    cache_put_inode(c, cache_ask_inode(c, ino), p, 0, &n);
}

static enum cached how(struct cache *c, uint64_t now, fs_ino ino)
{
    struct inode n;
    return cache_inode(c, now, ino, NULL, &n);
}

/* --- inodes ----------------------------------------------------------------------------------- */

TEST(a_promised_value_is_valid_until_the_lease_expires)
{
    struct cache *c = begin();
    assert_int_equal(how(c, 0, FILE_1), CACHED_NOT);
    learn(c, ours, FILE_1, 1);
    assert_int_equal(how(c, UNTIL - 1, FILE_1), CACHED_VALID);
    assert_int_equal(how(c, UNTIL, FILE_1), CACHED_HINT);
    cache_lease(c, ours, 2 * UNTIL);
    assert_int_equal(how(c, UNTIL, FILE_1), CACHED_VALID);
    cache_destroy(c);
}

TEST(a_value_without_a_promise_is_a_hint_and_replaces_no_valid_one)
{
    struct cache *c = begin();
    struct inode n;
    learn(c, none, FILE_1, 1);
    assert_int_equal(how(c, 0, FILE_1), CACHED_HINT);
    learn(c, ours, FILE_1, 2);
    learn(c, none, FILE_1, 3);
    assert_int_equal(cache_inode(c, 0, FILE_1, NULL, &n), CACHED_VALID);
    assert_int_equal(n.size, 2);
    cache_destroy(c);
}

TEST(what_was_asked_before_the_lease_was_known_is_a_hint)
{
    struct cache *c = cache_create(MIB(1));
    struct inode n = inode_of(FILE_1, 1);
    struct cache_ask ask = cache_ask_inode(c, FILE_1);
    cache_lease(c, ours, UNTIL);
    cache_put_inode(c, ask, ours, 0, &n);
    assert_int_equal(how(c, 0, FILE_1), CACHED_HINT);
    cache_destroy(c);
}

TEST(another_term_ends_the_promises_of_its_group_and_no_others)
{
    const struct promise theirs = {.gid = 3, .term = 7}, next = {.gid = 2, .term = 8};
    struct cache *c = begin();
    cache_lease(c, theirs, UNTIL);
    learn(c, ours, FILE_1, 1);
    learn(c, theirs, FILE_2, 1);
    cache_lease(c, next, UNTIL);
    assert_int_equal(how(c, 0, FILE_1), CACHED_HINT);
    assert_int_equal(how(c, 0, FILE_2), CACHED_VALID);
    learn(c, ours, FILE_1, 1); /* it comes late */
    assert_int_equal(how(c, 0, FILE_1), CACHED_HINT);
    cache_forget_group(c, theirs.gid);
    cache_lease(c, theirs, UNTIL);
    assert_int_equal(how(c, 0, FILE_2), CACHED_HINT);
    cache_destroy(c);
}

TEST(a_recall_is_for_what_is_here_and_for_answers_on_their_way)
{
    struct cache *c = begin();
    struct inode n = inode_of(FILE_1, 1);
    learn(c, ours, FILE_1, 1);
    struct cache_ask ask = cache_ask_inode(c, FILE_1);
    cache_recall(c, KEY(key_inode(FILE_1)));
    assert_int_equal(how(c, 0, FILE_1), CACHED_HINT);
    cache_put_inode(c, ask, ours, 0, &n);
    assert_int_equal(how(c, 0, FILE_1), CACHED_HINT);
    cache_put_inode(c, cache_ask_inode(c, FILE_1), ours, 0, &n);
    assert_int_equal(how(c, 0, FILE_1), CACHED_VALID);
    cache_destroy(c);
}

TEST(the_recall_of_a_shard_leaves_the_others)
{
    struct cache *c = begin();
    learn(c, ours, FILE_1, 1);
    learn(c, ours, FILE_2, 1);
    cache_recall_shard(c, 5);
    assert_int_equal(how(c, 0, FILE_1), CACHED_HINT);
    assert_int_equal(how(c, 0, FILE_2), CACHED_VALID);
    cache_destroy(c);
}

TEST(a_write_that_was_given_up_leaves_its_inode_in_doubt_until_it_is_settled)
{
    struct cache *c = begin();
    struct cache_write given_up, w;
    struct inode n = inode_of(FILE_1, 2), was;
    learn(c, ours, FILE_1, 1);
    cache_write_inode(c, 0, FILE_1, NULL, &was, &given_up);
    learn(c, ours, FILE_1, 1);
    assert_int_equal(how(c, 0, FILE_1), CACHED_HINT);
    cache_write_inode(c, 0, FILE_1, NULL, &was, &w);
    cache_written_inode(c, &w, ours, 0, &n);
    assert_int_equal(how(c, 0, FILE_1), CACHED_HINT);
    cache_written_inode(c, &given_up, none, 0, NULL);
    learn(c, ours, FILE_1, 2);
    assert_int_equal(how(c, 0, FILE_1), CACHED_VALID);
    cache_destroy(c);
}

TEST(a_valid_value_is_valid_again_after_an_own_write)
{
    struct cache *c = begin();
    struct cache_write w;
    struct inode n = inode_of(FILE_1, 2), was, got;
    learn(c, ours, FILE_1, 1);
    cache_write_inode(c, 0, FILE_1, NULL, &was, &w);
    cache_written_inode(c, &w, none, 0, &n);
    assert_int_equal(cache_inode(c, 0, FILE_1, NULL, &got), CACHED_VALID);
    assert_int_equal(got.size, 2);
    cache_destroy(c);
}

static uint64_t stamp_of(struct cache *c, fs_ino ino)
{
    struct inode n;
    uint64_t stamp = 0;
    assert_int_equal(cache_valid_until(c, 0, ino, &n, &stamp), UNTIL);
    return stamp;
}

/* This mount makes `after` of `before`; recalled: another mount has written in between. */
static bool keeps_stamp(struct inode before, struct inode after, bool recalled)
{
    struct cache *c = begin();
    struct cache_write w;
    struct inode was;
    before.ino = after.ino = DIR;
    cache_put_inode(c, cache_ask_inode(c, DIR), ours, 0, &before);
    uint64_t stamp = stamp_of(c, DIR);
    if (recalled)
        cache_recall(c, KEY(key_inode(DIR)));
    cache_write_inode(c, 0, DIR, NULL, &was, &w);
    cache_written_inode(c, &w, ours, 0, &after);
    bool same = stamp_of(c, DIR) == stamp;
    cache_destroy(c);
    return same;
}

TEST(a_directory_keeps_its_stamp_only_over_own_writes_that_leave_its_permissions)
{
    const struct inode dir = {.mode = S_IFDIR}, file = {.mode = S_IFREG};
    assert_true(keeps_stamp(dir, (struct inode){.mode = S_IFDIR, .entries = 1, .mtime = 2}, false));
    assert_false(keeps_stamp(dir, (struct inode){.mode = S_IFDIR | 0700}, false));
    assert_false(keeps_stamp(dir, (struct inode){.mode = S_IFDIR, .uid = 1}, false));
    assert_false(keeps_stamp(dir, (struct inode){.mode = S_IFDIR, .gid = 1}, false));
    assert_false(keeps_stamp(dir, dir, true));
    assert_false(keeps_stamp(file, file, false));
}

TEST(a_symlink_keeps_its_target)
{
    struct cache *c = begin();
    struct arena a CLEANUP(arena_finish) = {0};
    char target[] = "over/there";
    struct inode n = inode_of(FILE_1, 10), got;
    n.tail = bytes_str(target);
    cache_put_inode(c, cache_ask_inode(c, FILE_1), ours, 0, &n);
    memset(target, 'x', 10);
    assert_int_equal(cache_inode(c, 0, FILE_1, &a, &got), CACHED_VALID);
    assert_memory_equal(got.tail.p, "over/there", 10);
    cache_destroy(c);
}

TEST(what_was_not_used_for_longest_goes_first)
{
    struct cache *c = cache_create(KIB(64));
    cache_lease(c, ours, UNTIL);
    for (uint64_t i = 1; i <= 10000; i++) {
        learn(c, ours, ino_make(5, 1, i), i);
        assert_int_equal(how(c, 0, FILE_1), CACHED_VALID);
    }
    assert_int_equal(how(c, 0, ino_make(5, 1, 2)), CACHED_NOT);
    assert_in_range(cache_bytes(c), KIB(32), KIB(64));
    cache_destroy(c);
}

/* --- names ------------------------------------------------------------------------------------ */

#define NAMES 12 /* two of each hash */

static const char *const texts[NAMES] = {"a", "b", "c", "d", "e", "f",
                                         "g", "h", "i", "j", "k", "l"};

static struct cache_name name_of(unsigned i, const fs_ino there[NAMES])
{
    return (struct cache_name){
        .hash = 16 + i / 2, .name = texts[i], .ino = there[i], .type = there[i] ? S_IFREG : 0};
}

/* Hashes behind `after`, up to `last`. */
static void list(struct cache *c, struct cache_ask ask, const fs_ino there[NAMES], uint64_t after,
                 uint64_t last)
{
    struct cache_name names[NAMES];
    size_t n = 0;
    for (unsigned i = 0; i < NAMES; i++)
        if (there[i] && 16 + i / 2 > after && 16 + i / 2 <= last)
            names[n++] = name_of(i, there);
    cache_put_page(c, ask, ours, 0, DIR, &(struct cache_page){after, last, names, n});
}

static void list_all(struct cache *c, struct cache_ask ask, const fs_ino there[NAMES])
{
    list(c, ask, there, 0, UINT64_MAX);
}

static enum cached look_up(struct cache *c, unsigned i, fs_ino *ret)
{
    uint32_t type;
    *ret = 0;
    enum cached how = cache_name(c, 0, DIR, 16 + i / 2, texts[i], ret, &type);
    if (*ret)
        assert_int_equal(cache_name_until(c, 0, DIR, 16 + i / 2, texts[i], *ret),
                         how == CACHED_VALID ? UNTIL : 0);
    assert_int_equal(cache_name_until(c, 0, DIR, 16 + i / 2, texts[i], *ret + 1), 0);
    return how;
}

TEST(a_directory_that_was_listed_knows_what_is_not_there)
{
    const fs_ino there[NAMES] = {[2] = 102, [5] = 105};
    struct cache *c = begin();
    fs_ino ino;
    list_all(c, cache_ask_list(c, DIR), there);
    assert_int_equal(look_up(c, 2, &ino), CACHED_VALID);
    assert_int_equal(ino, 102);
    assert_int_equal(look_up(c, 3, &ino), CACHED_VALID);
    assert_int_equal(ino, 0);
    cache_recall(c, KEY(key_dentry(DIR, 17, texts[3])));
    assert_int_equal(look_up(c, 3, &ino), CACHED_NOT);
    assert_int_equal(look_up(c, 4, &ino), CACHED_VALID);
    cache_recall(c, bytes_of(key_dentry(DIR, 17, "").p, 11));
    assert_int_equal(look_up(c, 4, &ino), CACHED_NOT);
    assert_int_equal(look_up(c, 2, &ino), CACHED_HINT);
    cache_destroy(c);
}

TEST(blocks_are_valid_until_one_of_the_file_or_their_shard_is_recalled)
{
    const struct promise next = {.gid = 2, .term = 8};
    struct cache *c = begin();
    struct cache_ask ask = cache_ask_data(c, FILE_1);
    cache_recall(c, KEY(key_block(9, FILE_2, 2)));
    cache_recall(c, bytes_of(key_dentry(DIR, 17, "").p, 11));
    assert_true(cache_data_is_valid(c, ask, ours, 0, FILE_1));
    assert_false(cache_data_is_valid(c, ask, ours, UNTIL, FILE_1));
    cache_recall(c, KEY(key_block(9, FILE_1, 2)));
    assert_false(cache_data_is_valid(c, ask, ours, 0, FILE_1));
    ask = cache_ask_data(c, FILE_1);
    assert_true(cache_data_is_valid(c, ask, ours, 0, FILE_1));
    cache_recall_shard(c, 9);
    assert_false(cache_data_is_valid(c, ask, ours, 0, FILE_1));
    ask = cache_ask_data(c, FILE_1);
    cache_lease(c, next, UNTIL);
    assert_false(cache_data_is_valid(c, ask, ours, 0, FILE_1));
    assert_false(cache_data_is_valid(c, ask, next, 0, FILE_1));
    cache_destroy(c);
}

static void on_write_name(void *ctx, const struct change *change)
{
    fs_ino ino;
    assert_int_equal(change->ino, DIR);
    assert_int_equal(change->hash, 17);
    assert_int_equal(look_up(ctx, 2, &ino), CACHED_HINT);
}

TEST(when_a_write_of_a_name_is_told_nothing_is_sure_of_it)
{
    const fs_ino there[NAMES] = {[2] = 102};
    struct cache *c = begin();
    struct cache_write w;
    fs_ino ino;
    change_subscribe(cache_changes(c), CHANGE_NAME, on_write_name, c);
    list_all(c, cache_ask_list(c, DIR), there);
    cache_write_name(c, 0, DIR, 17, texts[2], &w);
    cache_written_name(c, &w, none, 0, &(struct cache_name){17, texts[2], 7, S_IFDIR});
    assert_int_equal(look_up(c, 2, &ino), CACHED_VALID);
    assert_int_equal(ino, 7);
    cache_destroy(c);
}

/* Another mount creates files there, and this one does nothing. */
TEST(recalls_do_not_make_the_cache_larger_than_it_may_be)
{
    struct cache *c = cache_create(KIB(64));
    char name[16];
    cache_lease(c, ours, UNTIL);
    cache_put_page(c, cache_ask_list(c, DIR), ours, 0, DIR,
                   &(struct cache_page){.last = UINT64_MAX});
    for (unsigned i = 0; i < 10000; i++) {
        g_snprintf(name, sizeof(name), "%u", i);
        cache_recall(c, KEY(key_dentry(DIR, 16 + i, name)));
        assert_in_range(cache_bytes(c), 0, KIB(64));
    }
    cache_destroy(c);
}

TEST(a_list_comes_in_pages_of_whole_hashes)
{
    const fs_ino there[NAMES] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12};
    struct arena a CLEANUP(arena_finish) = {0};
    struct cache *c = begin();
    struct cache_name *names;
    bool more = true;
    size_t n;
    uint64_t after = 0;
    list_all(c, cache_ask_list(c, DIR), there);
    for (unsigned at = 0; at < NAMES; at += 4) {
        assert_true(more);
        assert_true(cache_list(c, 0, DIR, after, 3, &a, &names, &n, &more));
        assert_int_equal(n, 4);
        assert_string_equal(names[0].name, texts[at]);
        after = names[3].hash;
    }
    assert_false(more);
    cache_recall(c, KEY(key_dentry(DIR, 16, texts[0])));
    assert_false(cache_list(c, 0, DIR, 0, 3, &a, &names, &n, &more));
    assert_true(cache_list(c, 0, DIR, 17, 3, &a, &names, &n, &more));
    cache_destroy(c);
}

static void list_thousand(struct cache *c, unsigned i)
{
    struct cache_name names[1000];
    uint64_t first = 16 + i * UINT64_C(1000);
    for (unsigned k = 0; k < 1000; k++)
        names[k] = (struct cache_name){first + k, "name", first + k, S_IFREG};
    cache_put_page(c, cache_ask_list(c, DIR), ours, 0, DIR,
                   &(struct cache_page){i ? first - 1 : 0, first + 999, names, 1000});
}

static enum cached name_in_order(struct cache *c, uint64_t i)
{
    fs_ino ino;
    uint32_t type;
    return cache_name(c, 0, DIR, 16 + i, "name", &ino, &type);
}

TEST(of_a_directory_with_too_many_names_those_are_known_that_were_read_last)
{
    struct cache *c = cache_create(MIB(64));
    cache_lease(c, ours, UNTIL);
    const unsigned thousands = CACHE_NAMES_MAX / 1000 + 10;
    for (unsigned i = 0; i < thousands; i++)
        list_thousand(c, i);
    assert_int_equal(name_in_order(c, thousands * 1000 - 1), CACHED_VALID);
    assert_int_equal(name_in_order(c, thousands * 1000 - CACHE_NAMES_MAX), CACHED_VALID);
    assert_int_equal(name_in_order(c, thousands * 1000 - CACHE_NAMES_MAX - 1), CACHED_NOT);
    assert_int_equal(name_in_order(c, 0), CACHED_NOT);
    cache_destroy(c);
}

TEST(an_offered_inode_does_not_replace_a_valid_one)
{
    const fs_ino ino = ino_make(5, 1, 1);
    struct cache *c = begin();
    struct inode n;
    uint64_t before, after;
    learn(c, ours, ino, 1);
    assert_true(cache_valid_until(c, 0, ino, &n, &before));
    cache_offer_inode(c, cache_ask_inode(c, ino), ours, 0, &n);
    assert_true(cache_valid_until(c, 0, ino, &n, &after));
    assert_int_equal(after, before);
    cache_destroy(c);
}

TEST(the_absence_of_xattrs_is_cached_only_if_the_row_stayed_valid_since_the_ask)
{
    const fs_ino ino = ino_make(5, 1, 1);
    struct cache *c = begin();
    assert_int_equal(cache_ask_xattrs(c, 0, ino), 0);
    learn(c, ours, ino, 1);
    const uint64_t overtaken = cache_ask_xattrs(c, 0, ino);
    cache_recall(c, KEY(key_inode(ino)));
    learn(c, ours, ino, 1);
    cache_put_xattrs(c, overtaken, 0, ino, false);
    assert_false(cache_has_no_xattrs(c, 0, ino));
    cache_put_xattrs(c, cache_ask_xattrs(c, 0, ino), 0, ino, false);
    assert_true(cache_has_no_xattrs(c, 0, ino));
    assert_false(cache_has_no_xattrs(c, UNTIL, ino));
    cache_destroy(c);
}

/* Questions whose answers are under way, and writes; each answer is that of the moment in between
 * at which the cluster gave it. */
struct pending {
    unsigned what; /* a name; NAMES: these hashes of the list */
    uint64_t after, last;
    bool write, served;
    struct cache_ask ask;
    struct cache_write w;
    fs_ino there[NAMES];
};

static void ask_or_write(struct cache *c, struct rng *r, struct pending *p)
{
    p->served = false;
    p->what = (unsigned)rng_below(r, NAMES + 1);
    p->write = p->what < NAMES && rng_chance(r, 300000);
    p->after = rng_below(r, 2) ? 0 : rng_between(r, 15, 19);
    p->last = rng_below(r, 2) ? UINT64_MAX : rng_between(r, p->after + 1, 21);
    if (p->write)
        cache_write_name(c, 0, DIR, 16 + p->what / 2, texts[p->what], &p->w);
    else
        p->ask =
            p->what < NAMES ? cache_ask_name(c, DIR, 16 + p->what / 2) : cache_ask_list(c, DIR);
}

static void serve(struct rng *r, struct pending *p, fs_ino there[NAMES])
{
    p->served = true;
    if (p->write)
        there[p->what] = rng_below(r, 2) ? rng_between(r, 1, 1000) : 0;
    memcpy(p->there, there, sizeof(p->there));
}

static void hear(struct cache *c, const struct pending *p)
{
    struct cache_name name = name_of(p->what % NAMES, p->there);
    if (p->write)
        cache_written_name(c, &p->w, none, 0, &name);
    else if (p->what < NAMES)
        cache_put_name(c, p->ask, ours, 0, DIR, &name);
    else
        list(c, p->ask, p->there, p->after, p->last);
}

/* What the cache says of the directory's pages. */
static void check_list(struct cache *c, uint64_t after, const fs_ino there[NAMES])
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct cache_name *names;
    size_t n, k = 0;
    bool more;
    if (!cache_list(c, 0, DIR, after, 3, &a, &names, &n, &more))
        return;
    assert_true(n || !more);
    uint64_t last = more ? names[n - 1].hash : UINT64_MAX;
    for (unsigned i = 0; i < NAMES; i++) {
        if (!there[i] || 16 + i / 2 <= after || 16 + i / 2 > last)
            continue;
        assert_true(k < n);
        assert_string_equal(names[k].name, texts[i]);
        assert_int_equal(names[k++].ino, there[i]);
    }
    assert_int_equal(k, n);
}

static void check(struct cache *c, const struct pending *p, size_t n, const fs_ino there[NAMES])
{
    fs_ino ino;
    for (unsigned i = 0; i < NAMES; i++) {
        bool written = false;
        for (size_t k = 0; k < n; k++)
            written |= p[k].write && p[k].what == i;
        if (look_up(c, i, &ino) == CACHED_VALID) {
            assert_false(written);
            assert_int_equal(ino, there[i]);
        }
    }
}

TEST(a_valid_name_is_current_whatever_is_in_flight)
{
    enum { PENDING = 3 };
    struct rng r = t_rng();
    struct cache *c = begin();
    struct pending p[PENDING];
    fs_ino there[NAMES] = {0}, ino;
    unsigned sure = 0;
    for (unsigned i = 0; i < PENDING; i++)
        ask_or_write(c, &r, &p[i]);
    for (unsigned i = 0; i < 200000; i++) {
        struct pending *one = &p[rng_below(&r, PENDING)];
        if (rng_chance(&r, 50000)) { /* another mount changes a name */
            unsigned at = (unsigned)rng_below(&r, NAMES);
            cache_recall(c, KEY(key_dentry(DIR, 16 + at / 2, texts[at])));
            there[at] = rng_below(&r, 2) ? rng_between(&r, 1, 1000) : 0;
        } else if (!one->served) {
            serve(&r, one, there);
        } else {
            hear(c, one);
            ask_or_write(c, &r, one);
        }
        check(c, p, PENDING, there);
        check_list(c, rng_below(&r, 2) ? 0 : rng_between(&r, 16, 21), there);
        sure += look_up(c, 0, &ino) == CACHED_VALID;
    }
    assert_true(sure > 1000);
    cache_destroy(c);
}

T_MAIN()
