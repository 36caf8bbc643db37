/* SPDX-License-Identifier: Apache-2.0 */
/* Backups of a model whose keys share values, restored into a cluster in this process. */
#include <fcntl.h>
#include <unistd.h>
#include "cluster/backup/directory.h"
#include "cluster/backup/restore.h"
#include "cluster/backup/save.h"
#include "cluster/backup/snapshot_source.h"
#include "cluster/base/codec.h"
#include "cluster/base/level.h"
#include "tests/unit/fs/fake_client.h"
#include "tests/unit/backup/keyed.h"

#define SHARDS 3 /* that are used */
#define FILES  6
#define BLOCKS 8
#define KEYS   (FILES * BLOCKS)
#define BLOCK  KIB(48)

static struct model {
    struct block {
        uint64_t version, body; /* 0: absent. The body's number determines the bytes */
    } blocks[FAKE_SHARDS][KEYS];
    uint64_t counter[FAKE_SHARDS], bodies, time;
    struct rng rng;
    const char *dir;
    bool hides_sharing; /* as from a backup in format 1 of a cluster with clones */
} m;

static struct bytes key_of(unsigned shard, unsigned i, struct arena *a)
{
    const uint8_t key[] = {0, (uint8_t)shard, (uint8_t)('a' + i / BLOCKS), (uint8_t)(i % BLOCKS)};
    return arena_copy(a, bytes_of(key, sizeof(key)));
}

static struct bytes value_of(uint64_t body, struct arena *a)
{
    uint8_t *p = arena_alloc(a, BLOCK);
    for (size_t i = 0; i < BLOCK; i += 8) {
        body = body * UINT64_C(6364136223846793005) + 1;
        put_le64(p + i, body);
    }
    return bytes_of(p, BLOCK);
}

/* --- the model as the source of save.c, with short pages -------------------------------------- */

uint64_t client_cluster(struct client *c)
{
    return 1;
}

int moment_take(struct client *c, struct client_cancel *cancel, struct moment **ret,
                struct errmsg *msg)
{
    *ret = (struct moment *)&m;
    return 0;
}

void moment_release(struct moment *moment)
{
}

uint64_t moment_time(const struct moment *moment)
{
    return ++m.time * 1000000000;
}

uint16_t moment_shards(const struct moment *moment)
{
    return FAKE_SHARDS;
}

uint64_t moment_counter(const struct moment *moment, unsigned shard)
{
    return m.counter[shard];
}

int moment_read(struct moment *moment, unsigned shard, uint64_t since, struct bytes after,
                struct arena *a, struct moment_row **ret, size_t *ret_n, bool *ret_end,
                struct errmsg *msg)
{
    size_t most = 1 + rng_below(&m.rng, 9), n = 0;
    unsigned i = 0;
    *ret = arena_array(a, most, sizeof(**ret));
    for (; i < KEYS && n < most; i++) {
        const struct block *b = &m.blocks[shard][i];
        struct moment_row row = {key_of(shard, i, a), b->version};
        if (b->body == 0 || bytes_cmp(row.key, after) <= 0 ||
            (since == BODY_NAMES && m.hides_sharing))
            continue;
        if (since == BODY_NAMES)
            row.value = arena_copy(a, bytes_of(&b->body, sizeof(b->body)));
        else if (b->version > since)
            row.value = value_of(b->body, a);
        (*ret)[n++] = row;
    }
    *ret_n = n;
    *ret_end = i == KEYS;
    return 0;
}

int snapshot_source_counters(struct client *c, const struct snapshot_info *snapshot,
                             uint64_t *counters, struct errmsg *msg)
{
    return -ERR_INVALID;
}

int snapshot_source_read(struct client *c, const struct snapshot_info *snapshot, unsigned shard,
                         uint64_t since, struct bytes after, struct arena *a,
                         struct moment_row **ret, size_t *ret_n, bool *ret_end, struct errmsg *msg)
{
    return -ERR_INVALID;
}

/* --- changes ---------------------------------------------------------------------------------- */

static void set_block(unsigned shard, unsigned i, uint64_t body)
{
    m.blocks[shard][i] = (struct block){++m.counter[shard], body};
}

static void clone_blocks(unsigned shard, unsigned from, unsigned to, unsigned n)
{
    for (unsigned i = 0; i < n && MAX(from, to) + i < KEYS; i++)
        set_block(shard, to + i, m.blocks[shard][from + i].body);
}

/* Files 1 and 3 of each shard are written. */
static void begin(void)
{
    m = (struct model){.rng = t_rng(), .dir = t_tmpdir()};
    for (unsigned shard = 0; shard < SHARDS; shard++)
        for (unsigned i = 0; i < BLOCKS; i++) {
            set_block(shard, BLOCKS + i, ++m.bodies);
            set_block(shard, 3 * BLOCKS + i, ++m.bodies);
        }
}

static void change(unsigned times)
{
    while (times-- > 0) {
        unsigned shard = (unsigned)rng_below(&m.rng, SHARDS), what = (unsigned)rng_below(&m.rng, 5);
        unsigned from = (unsigned)rng_below(&m.rng, KEYS), to = (unsigned)rng_below(&m.rng, KEYS);
        if (what < 2)
            clone_blocks(shard, from - from % BLOCKS, to - to % BLOCKS, BLOCKS);
        else if (what == 2)
            clone_blocks(shard, from, to, 3);
        else
            set_block(shard, to, what == 3 ? ++m.bodies : 0);
    }
}

static uint64_t distinct_bytes(void)
{
    g_autofree bool *seen = g_new0(bool, m.bodies + 1);
    uint64_t n = 0;
    for (unsigned i = 0; i < SHARDS * KEYS; i++) {
        uint64_t body = m.blocks[i / KEYS][i % KEYS].body;
        n += body > 0 && !seen[body];
        seen[body] = true;
    }
    return n * BLOCK;
}

/* --- backup and restore ----------------------------------------------------------------------- */

static struct backup_dir *open_backups(void)
{
    struct backup_dir *s = NULL;
    T_OK(backup_dir_open(m.dir, t_key(), NULL, &s, NULL));
    return s;
}

/* Builds on the newest one, and is given so many of its files. Returns the bytes of its values. */
static uint64_t back_up_with(unsigned files)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups();
    struct fake_cluster *k = fake_cluster_create();
    struct client *c = fake_client_create(k);
    const char *paths[CHAIN_MAX + 1] = {NULL};
    struct errmsg msg = {""};
    struct save_progress p;
    struct backup_head h;
    g_autofree char *name = NULL;
    int fd;
    T_OK(backup_dir_lock(s, &msg));
    const struct backup_file *f = backup_dir_newest(s, NULL, 0);
    const struct save_options o = {
        .base = f ? &f->head : NULL, .base_paths = paths, .key = t_key()};
    for (unsigned i = 0; f && i < files; f = backup_dir_base(s, f))
        paths[i++] = t_path(m.dir, f->name);
    T_OK(backup_dir_begin(s, &fd, &msg));
    T_OK_MSG(save_run(c, fd, &o, &h, &p, &msg), &msg);
    T_OK(backup_dir_end(s, fd, &h, &name, &msg));
    close(fd);
    client_destroy(c);
    fake_cluster_destroy(k);
    return p.totals.bytes;
}

static uint64_t back_up(void)
{
    return back_up_with(CHAIN_MAX);
}

static struct chain *open_chain(void)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups();
    struct chain *chain = NULL;
    T_OK(backup_dir_chain(s, backup_dir_newest(s, NULL, 0), &chain, NULL));
    return chain;
}

/* The cluster has the model's keys, except for exactly those in the gaps. */
static void compare(struct client *c, const struct chain *chain)
{
    for (unsigned i = 0; i < SHARDS * KEYS; i++) {
        struct txn CLEANUP(txn_finish) t = {0};
        struct arena CLEANUP(arena_finish) a = {0};
        const struct bytes key = key_of(i / KEYS, i % KEYS, &a);
        uint64_t body = chain_in_gap(chain, key) ? 0 : m.blocks[i / KEYS][i % KEYS].body;
        txn_get(&t, key);
        T_OK(txn_run(c, &t, 0, NULL));
        assert_true(bytes_eq(t.reply.reads[0].value, body ? value_of(body, &a) : BYTES_NONE));
    }
}

static void ignore_damage(void *ctx, unsigned stream, const char *text)
{
}

/* Fails at this write (0: never), or has the model's keys. */
static int restore_into(struct fake_cluster *k, unsigned failing, bool damaged,
                        struct restore_progress *p)
{
    const struct restore_options o = {.timeout_ms = 60000};
    struct chain *CLEANUP(chain_destroy) chain = open_chain();
    struct client *c = fake_client_create(k);
    struct errmsg msg = {""};
    if (damaged)
        chain_skip_damage(chain, ignore_damage, NULL);
    fake_fail_write(c, failing, -ERR_TIMEOUT);
    int err = restore_run(c, chain, &o, p, &msg);
    if (failing == 0)
        T_OK_MSG(err, &msg);
    if (err == 0)
        compare(c, chain);
    client_destroy(c);
    return err;
}

/* Returns the bytes that it has written. */
static uint64_t restore(bool damaged)
{
    struct fake_cluster *k = fake_cluster_create();
    struct restore_progress p;
    T_OK(restore_into(k, 0, damaged, &p));
    fake_cluster_destroy(k);
    return p.bytes;
}

/* --- tests ------------------------------------------------------------------------------------ */

TEST(a_shared_value_is_saved_and_restored_once)
{
    begin();
    change(40);
    assert_int_equal(back_up(), distinct_bytes());
    assert_int_equal(restore(false), distinct_bytes());
}

TEST(clones_of_what_the_base_has_add_no_data)
{
    begin();
    (void)back_up();
    for (unsigned file = 0; file < FILES; file += 2) {
        clone_blocks(1, BLOCKS, file * BLOCKS, BLOCKS);
        assert_int_equal(back_up(), 0);
    }
    assert_int_equal(restore(false), distinct_bytes());
}

TEST(a_clone_outlives_its_source_also_if_the_base_is_out_of_reach)
{
    for (unsigned files = 0; files <= 2; files++) {
        begin();
        clone_blocks(1, BLOCKS, 0, BLOCKS);
        (void)back_up();
        set_block(0, 0, ++m.bodies);
        (void)back_up();
        clone_blocks(1, 5 * BLOCKS, BLOCKS, BLOCKS); /* of a hole */
        assert_int_equal(back_up_with(files), BLOCK * BLOCKS * (files < 2 ? 2U : 1U));
        assert_int_equal(restore(false), distinct_bytes());
    }
}

TEST(a_clone_does_not_get_a_block_that_its_source_got_later)
{
    begin();
    set_block(1, BLOCKS + 4, 0);
    clone_blocks(1, BLOCKS, 0, BLOCKS);
    set_block(1, BLOCKS + 4, ++m.bodies);
    (void)back_up();
    (void)restore(false);
}

TEST(a_backup_that_has_clones_in_full_can_be_built_on)
{
    begin();
    clone_blocks(1, BLOCKS, 0, BLOCKS);
    m.hides_sharing = true;
    assert_int_equal(back_up(), distinct_bytes() + BLOCKS * BLOCK);
    m.hides_sharing = false;
    set_block(1, KEYS - 1, ++m.bodies);
    assert_int_equal(back_up(), BLOCK);
    assert_int_equal(restore(false), distinct_bytes());
}

TEST(a_backup_is_not_restored_into_a_cluster_of_a_lower_level)
{
    struct fake_cluster *k = fake_cluster_create();
    struct client *c = fake_client_create(k);
    struct restore_progress p;
    struct errmsg msg = {""};
    begin();
    (void)back_up();
    struct chain *CLEANUP(chain_destroy) chain = open_chain();
    fake_level(k, LEVEL_OLDEST);
    T_ERR(ERR_FORMAT, restore_run(c, chain, &(struct restore_options){0}, &p, &msg));
    assert_int_equal(p.bytes, 0);
    client_destroy(c);
    fake_cluster_destroy(k);
}

TEST(each_backup_of_a_random_chain_restores_with_all_sharing)
{
    begin();
    for (unsigned i = 0; i < 30; i++) {
        change(1 + (unsigned)rng_below(&m.rng, 8));
        (void)back_up();
        assert_int_equal(restore(false), distinct_bytes());
    }
}

TEST(a_restore_with_clones_can_be_repeated_after_any_write)
{
    begin();
    change(15);
    (void)back_up();
    for (unsigned n = 1, done = 0; !done; n++) {
        struct fake_cluster *k = fake_cluster_create();
        struct restore_progress p;
        done = restore_into(k, n, false, &p) == 0;
        if (!done)
            T_OK(restore_into(k, 0, false, &p));
        fake_cluster_destroy(k);
    }
}

TEST(damage_costs_the_copies_of_what_is_lost_and_puts_them_in_gaps)
{
    begin();
    change(20);
    (void)back_up();
    change(20);
    (void)back_up();
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups();
    for (unsigned i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i];
        int fd = open(t_path(m.dir, f->name), O_RDWR | O_CLOEXEC);
        for (off_t at = 500; at < (off_t)f->bytes - 100; at += (off_t)KIB(700)) {
            uint8_t byte;
            assert_int_equal(pread(fd, &byte, 1, at), 1);
            assert_int_equal(pwrite(fd, &(uint8_t){byte ^ 1}, 1, at), 1);
            (void)restore(true);
            assert_int_equal(pwrite(fd, &byte, 1, at), 1);
        }
        close(fd);
    }
}

T_MAIN()
