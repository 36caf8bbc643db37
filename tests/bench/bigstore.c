/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bigstore - three stores with the rows and the page files that a node has for so many GiB of blocks of
 * 64 KiB. The page files are holes, so 1 TiB takes about 3 GB.
 *
 *   bigstore make DIR GIB
 *   bigstore measure DIR GIB
 *
 * measure prints one line, separated by tabs: page files, MB of tables, MB of cache, seconds to open,
 * MB of memory after the gets, us to find a block's pages, ms for which a pass of the collector holds
 * one store's lock.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/rng.h"
#include "cluster/kv/value.h"
#include "cluster/store/pages/impl.h"
#include "cluster/store/state/rocks.h"

#define STORES      3
#define BLOCK       KIB(64)
#define BLOCK_PAGES (BLOCK / PAGE_BYTES)
#define USER_BLOCKS 256  /* of a user's file: 16 MiB */
#define FILE_BLOCKS 1024 /* of a page file */
#define LIST_BLOCKS 8    /* that one entry writes */
#define GETS        200000

static unsigned shard_of(uint64_t block)
{
    return (unsigned)(block / USER_BLOCKS * 37 % 85);
}

/* Shard, kind, inode, block. */
static struct bytes data_key(struct arena *a, uint64_t block)
{
    uint8_t key[19] = {0, (uint8_t)shard_of(block), 'C'};
    put_be64(key + 3, block / USER_BLOCKS);
    put_be64(key + 11, block % USER_BLOCKS);
    return layout_data_key(a, bytes_of(key, sizeof(key)));
}

static struct store *open_store(const char *dir, unsigned i)
{
    g_autofree char *path = g_strdup_printf("%s/%u", dir, i);
    struct store *s = NULL;
    struct errmsg msg;
    if (store_rocks_open(path, &s, &msg) < 0) {
        fprintf(stderr, "bigstore: %s\n", msg.text);
        exit(1);
    }
    return s;
}

/* --- making ----------------------------------------------------------------------------------- */

struct rows {
    struct arena arena;
    GArray *all; /* struct store_write */
    struct rng rng;
};

static void put(struct rows *r, struct bytes key, struct bytes value)
{
    const struct store_write w = {STORE_PUT, key, arena_copy(&r->arena, value)};
    g_array_append_val(r->all, w);
}

/* Returns the key of its body. Checksums are random, for those of real data do not compress. */
static struct bytes put_block(struct rows *r, uint64_t file, uint64_t block)
{
    uint8_t name[BODY_NAME], row[VALUE_HEAD + REFERENCE_SIZE];
    struct page pages[BLOCK_PAGES];
    put_be64(name, block / LIST_BLOCKS);
    put_be32(name + 8, block % LIST_BLOCKS);
    const struct bytes body =
        layout_body_key(&r->arena, shard_of(block), bytes_of(name, BODY_NAME));
    const struct value v =
        value_apart(&r->arena, block / LIST_BLOCKS, BLOCK, bytes_of(name, BODY_NAME));
    value_encode(row, &v);
    put(r, data_key(&r->arena, block), bytes_of(row, sizeof(row)));
    for (unsigned i = 0; i < BLOCK_PAGES; i++)
        pages[i] = (struct page){{file, (uint32_t)(block % FILE_BLOCKS * BLOCK_PAGES + i)},
                                 rng_next(&r->rng)};
    put(r, map_key(&r->arena, body), page_map_encode(&(struct page_map){BLOCK, pages}, &r->arena));
    return body;
}

static void make_file(struct store *s, struct rows *r, uint64_t number)
{
    const uint64_t id = rng_next(&r->rng) | FOREIGN_FILE_BIT;
    CLEANUP(enc_finish) struct enc e = {0};
    for (uint32_t i = 0; i < FILE_BLOCKS; i++) {
        const struct bytes key = put_block(r, id, number * FILE_BLOCKS + i);
        enc_raw(&e, key.p, key.n);
        if ((i + 1) % LIST_BLOCKS > 0)
            continue;
        put(r, list_row_key(&r->arena, id, i / LIST_BLOCKS), enc_view(&e));
        enc_reset(&e);
    }
    enc_u32(&e, FILE_BLOCKS * BLOCK_PAGES); /* struct file_counts */
    enc_u32(&e, FILE_BLOCKS * BLOCK_PAGES);
    enc_u32(&e, FILE_BLOCKS / LIST_BLOCKS);
    put(r, file_row_key(&r->arena, ROW_FILE, id), enc_view(&e));

    g_autofree char *path = file_path(s->pages->config.dir, id);
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ASSERT(fd >= 0 && ftruncate(fd, FILE_BLOCKS * BLOCK) == 0 && close(fd) == 0);
}

/* The rows come thousands of times as fast as a node's, so compactions lag as they never do there.
 * They have ended when the process is idle. */
static void await_compactions(void)
{
    clock_t before;
    do {
        before = clock();
        g_usleep(G_USEC_PER_SEC);
    } while (clock() - before > CLOCKS_PER_SEC / 200);
}

static void make(struct store *s, uint64_t blocks)
{
    struct rows r = {.all = g_array_new(FALSE, FALSE, sizeof(struct store_write))};
    struct store *t = s->tables;
    rng_seed(&r.rng, 1);
    for (uint64_t number = 0; number * FILE_BLOCKS < blocks; number++) {
        make_file(s, &r, number);
        ASSERT(t->ops->write(t, (struct store_write *)(void *)r.all->data, r.all->len) == 0);
        g_array_set_size(r.all, 0);
        arena_reset(&r.arena);
        while (store_is_behind(t))
            g_usleep(10000);
    }
    ASSERT(t->ops->require_pages(t) == 0 && t->ops->flush_now(t) == 0);
    await_compactions();
    g_array_free(r.all, TRUE);
    arena_finish(&r.arena);
}

/* --- measuring -------------------------------------------------------------------------------- */

/* Reads a block's row and its map. Returns the nanoseconds for one. */
static double get_many(struct store *const *stores, uint64_t blocks, struct rng *rng)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const uint64_t began = clock_mono_ns();
    for (unsigned i = 0; i < GETS; i++) {
        struct store *s = stores[i % STORES];
        const uint64_t block = rng_below(rng, blocks);
        struct page_map map;
        struct bytes row;
        struct value v;
        arena_reset(&a);
        ASSERT(s->ops->get(s, NULL, data_key(&a, block), &a, &row) == 0 &&
               value_decode(row, &v) == 0);
        const struct bytes body = layout_body_key(&a, shard_of(block), value_body_name(&v));
        ASSERT(read_map(&(struct reading){.pages = s->pages, .arena = &a}, body, &map) == 0);
    }
    return (double)(clock_mono_ns() - began) / GETS;
}

static void measure(const char *dir, uint64_t blocks)
{
    struct store *stores[STORES];
    struct rng rng;
    struct rusage usage;
    uint64_t tables = 0, files = 0, began = clock_mono_ns();
    for (unsigned i = 0; i < STORES; i++)
        stores[i] = open_store(dir, i);
    const uint64_t open_ns = clock_mono_ns() - began;
    for (unsigned i = 0; i < STORES; i++) {
        stores[i]->ops->collect(stores[i], GIB(1)); /* tunes it for its size */
        tables += stores[i]->tables->ops->approximate_bytes(stores[i]->tables);
        files += g_hash_table_size(stores[i]->pages->files);
    }
    rng_seed(&rng, 1);
    get_many(stores, blocks, &rng); /* fills the cache */
    const double get_ns = get_many(stores, blocks, &rng);
    began = clock_mono_ns();
    for (unsigned i = 0; i < STORES; i++)
        (void)collect_pass(stores[i]->pages);
    const uint64_t pass_ns = (clock_mono_ns() - began) / STORES;
    getrusage(RUSAGE_SELF, &usage);
    printf("%.0f\t%.0f\t%.0f\t%.2f\t%.0f\t%.1f\t%.1f\n", (double)files, (double)tables / 1e6,
           (double)rocks_cache_bytes() / 1e6, (double)open_ns / 1e9,
           (double)usage.ru_maxrss * 1024 / 1e6, get_ns / 1e3, (double)pass_ns / 1e6);
    for (unsigned i = 0; i < STORES; i++)
        stores[i]->ops->close(stores[i]);
}

int main(int argc, char **argv)
{
    const uint64_t blocks = argc == 4 ? GIB(strtoull(argv[3], NULL, 10)) / BLOCK / STORES : 0;
    struct rlimit files;
    if (blocks == 0 || (strcmp(argv[1], "make") != 0 && strcmp(argv[1], "measure") != 0)) {
        fprintf(stderr, "usage: bigstore make|measure DIR GIB\n");
        return 2;
    }
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) { /* as raftfsd does */
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    if (strcmp(argv[1], "measure") == 0) {
        measure(argv[2], blocks);
        return 0;
    }
    for (unsigned i = 0; i < STORES; i++) {
        struct store *s = open_store(argv[2], i);
        make(s, blocks);
        s->ops->close(s);
    }
    return 0;
}
