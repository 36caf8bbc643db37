/* SPDX-License-Identifier: Apache-2.0 */
/* One flipped bit in the metadata of a store's files, where RocksDB parses before it verifies, or
 * has no checksum. The tier long tries each bit, the others a sample. */
#include "tests/lib/t.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
#include "cluster/store/state/rocks.h"
#include "cluster/store/state/rocks_files.h"
#include "tests/unit/store/state/disk_store.h"

#define ROWS   100
#define SAMPLE 100 /* bits */

#define TAIL_BYTES    1536 /* of a table: filter, index, properties, metaindex and footer */
#define FOOTER_BYTES  53
#define TRAILER_BYTES 5 /* behind each block */

/* A store with one table and one blob file, and the file that is damaged. */
struct scene {
    const char *dir;
    struct store *open; /* before the damage */
    rocksdb_t *db;      /* likewise */
    uint64_t number, size;
    int fd;
};

/* 0 if all that it read was right, or an error. */
typedef int reader_fn(const struct scene *c);

static struct bytes key_of(unsigned row, char room[static 16])
{
    snprintf(room, 16, "%08u", row);
    return bytes_str(room);
}

static struct bytes value_of(unsigned row)
{
    static const uint8_t text[ROCKS_BLOB_MIN] = "compressible";
    return bytes_of(text, row == 0 ? sizeof(text) : row);
}

static struct scene scene_with(const char *pattern)
{
    struct scene c = {.dir = t_tmpdir(), .fd = -1};
    struct store *s = open_store(c.dir);
    char key[16];
    for (unsigned i = 0; i < ROWS; i++)
        T_OK(s->ops->write(s, &(struct store_write){STORE_PUT, key_of(i, key), value_of(i)}, 1));
    T_OK(flush(s));
    s->ops->close(s);

    g_autoptr(GDir) d = g_dir_open(c.dir, 0, NULL);
    const char *name = g_dir_read_name(d);
    while (name && !g_pattern_match_simple(pattern, name))
        name = g_dir_read_name(d);
    assert_non_null(name);
    c.number = g_ascii_strtoull(name, NULL, 10);
    c.fd = (int)T_COUNT(open(t_path(c.dir, name), O_RDWR | O_CLOEXEC));
    c.size = (uint64_t)T_COUNT(lseek(c.fd, 0, SEEK_END));
    return c;
}

static uint8_t byte_at(const struct scene *c, uint64_t offset)
{
    uint8_t byte;
    assert_int_equal(pread(c->fd, &byte, 1, (off_t)offset), 1);
    return byte;
}

static void flip(const struct scene *c, uint64_t bit)
{
    const uint8_t byte = byte_at(c, bit / 8) ^ (uint8_t)(1u << bit % 8);
    assert_int_equal(pwrite(c->fd, &byte, 1, (off_t)(bit / 8)), 1);
}

static int read_flipped(const struct scene *c, uint64_t bit, reader_fn *reader)
{
    flip(c, bit);
    const int err = reader(c);
    flip(c, bit);
    return err;
}

/* Flips the bits of the bytes [from, to), one at a time. */
static void flip_bits(const struct scene *c, uint64_t from, uint64_t to, reader_fn *reader)
{
    const bool all = g_strcmp0(getenv("RAFTFS_TIER"), "long") == 0;
    const uint64_t bits = 8 * (to - from);
    struct rng rng = t_rng();
    for (uint64_t i = 0; i < (all ? bits : SAMPLE); i++) {
        const uint64_t bit = 8 * from + (all ? i : rng_below(&rng, bits));
        const int err = read_flipped(c, bit, reader);
        if (err != 0 && err != -ERR_CORRUPT)
            fail_msg("bit %" G_GUINT64_FORMAT ": %s", bit, err_name(err));
    }
    T_OK(reader(c));
}

/* The highest bit of the properties, which lie before the metaindex, announces a hash index. */
static uint64_t hash_index_bit(const struct scene *c)
{
    uint64_t at = c->size - FOOTER_BYTES + 1, metaindex = 0;
    for (unsigned shift = 0; shift == 0 || byte_at(c, at - 1) >= 0x80; shift += 7)
        metaindex |= (uint64_t)(byte_at(c, at++) & 0x7f) << shift;
    return 8 * (metaindex - TRAILER_BYTES) - 1;
}

/* In the type of the manifest's last record. Each has a header of 7 bytes, with its length at 4. */
static uint64_t recycled_bit(const struct scene *c)
{
    uint64_t last = 0;
    for (uint64_t at = 0; at < c->size; at += 7 + byte_at(c, at + 4) + 256u * byte_at(c, at + 5))
        last = at;
    return 8 * (last + 6) + 2;
}

static void flip_tail(const struct scene *c, reader_fn *reader)
{
    T_ERR(ERR_CORRUPT, read_flipped(c, hash_index_bit(c), reader));
    flip_bits(c, c->size - MIN(c->size, TAIL_BYTES), c->size - FOOTER_BYTES, reader);
    flip_bits(c, c->size - FOOTER_BYTES, c->size, reader);
}

/* --- readers ---------------------------------------------------------------------------------- */

static int open_and_get(const struct scene *c)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct store *s;
    int err = store_rocks_open_read(c->dir, &s, NULL);
    if (err < 0)
        return err;
    for (unsigned i = 0; i < ROWS && err == 0; i++) {
        struct bytes value;
        char key[16];
        err = s->ops->get(s, NULL, key_of(i, key), &a, &value);
        assert_true(err < 0 || bytes_eq(value, value_of(i)));
    }
    s->ops->close(s);
    return store_is_value_damage(err) ? -ERR_CORRUPT : err;
}

/* A record whose length is too great looks like one that a crash has torn. The store is then as of
 * an earlier flush, here empty, and the node compares that with its log (node/replica/damage.h). */
static int open_any_flush(const struct scene *c)
{
    const int err = open_and_get(c);
    return err == -ERR_NOT_FOUND ? 0 : err;
}

static int scrub(const struct scene *c)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes next;
    uint64_t bytes;
    return c->open->ops->verify_tables(c->open, BYTES_NONE, 1, &a, &next, &bytes);
}

static int count_references(const struct scene *c)
{
    struct rocks_counts counts;
    if (!rocks_table_counts(c->db, c->number, &counts))
        return -ERR_CORRUPT;
    assert_int_equal(counts.references, 1);
    return 0;
}

/* --- tests ------------------------------------------------------------------------------------ */

TEST(a_flip_in_a_tables_tail_is_damage_or_harmless_at_opening)
{
    const struct scene c = scene_with("*.sst");
    flip_tail(&c, open_and_get);
    close(c.fd);
}

TEST(a_flip_in_a_tables_tail_is_damage_or_harmless_to_the_scrub)
{
    struct scene c = scene_with("*.sst");
    T_OK(store_rocks_open_read(c.dir, &c.open, NULL));
    flip_tail(&c, scrub);
    c.open->ops->close(c.open);
    close(c.fd);
}

TEST(a_flip_in_a_tables_tail_is_damage_or_harmless_to_the_collector)
{
    struct scene c = scene_with("*.sst");
    rocksdb_options_t *o = rocks_options();
    char *text = NULL;
    c.db = rocksdb_open_for_read_only(o, c.dir, 0, &text);
    assert_null(text);
    flip_tail(&c, count_references);
    rocksdb_close(c.db);
    rocksdb_options_destroy(o);
    close(c.fd);
}

TEST(a_flip_around_a_blob_is_damage_or_harmless)
{
    const uint64_t header = 30 + 32 + 8, footer = 32; /* with the record's header and key */
    const struct scene c = scene_with("*.blob");
    flip_bits(&c, 0, header, open_and_get);
    flip_bits(&c, c.size - footer, c.size, open_and_get);
    close(c.fd);
}

TEST(a_flip_in_the_manifest_is_damage_or_a_torn_record)
{
    const struct scene c = scene_with("MANIFEST-*");
    T_ERR(ERR_CORRUPT, read_flipped(&c, recycled_bit(&c), open_any_flush));
    flip_bits(&c, 0, c.size, open_any_flush);
    close(c.fd);
}

T_MAIN()
