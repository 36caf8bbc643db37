/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A volume on a backup of 10 TB, whose bytes are computed when they are read. Each section has one large row that
 * fills it, and before that those rows of a small tree that belong there.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>
#include "cluster/client/source.h"
#include "fs/volume.h"
#include "fs/schema/schema.h"
#include "tests/unit/backup/sections.h"

#define SHARDS        256
#define PER_SHARD     UINT64_C(37300) /* sections */
#define METADATA      UINT64_C(64)    /* of them have names, and as many have inodes */
#define SECTIONS      (SHARDS * PER_SHARD)
#define SECTION_BYTES (SECTION_HEAD + SECTION_FULL)
#define ID            77
#define DEPTH         5
#define TEXT          "the thesis"
#define MB            UINT64_C(1000000)

static struct computed {
    struct arena arena;
    GArray *tree; /* struct moment_row, sorted */
    uint64_t head_bytes, bytes_read;
    uint64_t bad_from, bad_to; /* these sections are zeros, */
    bool bad_gives_eio;        /* or cannot be read */
    struct enc rows, section;
    uint64_t index; /* of that section */
    struct backup_lookup *lookup;
} computed;

/* The last key of a section. */
static struct key filler_key(uint64_t index)
{
    const unsigned shard = (unsigned)(index / PER_SHARD);
    const uint64_t i = index % PER_SHARD, left = PER_SHARD - 1 - i;
    if (left == 0)
        return key_xattr(ino_make(shard, 1, 0), "filler");
    if (left <= METADATA)
        return key_inode(ino_make(shard, 1, 2 * (METADATA - left)));
    if (left <= 2 * METADATA)
        return key_dentry(ino_make(shard, 1, 2 * (2 * METADATA - left)), 0, "filler");
    return key_block(shard, ino_make(shard, 1, 2 * i), 0);
}

static void compute_section(uint64_t index)
{
    static uint8_t zeros[SECTION_FULL];
    const struct key after = index ? filler_key(index - 1) : (struct key){0};
    const struct key last = filler_key(index);
    struct enc *rows = &computed.rows;

    computed.index = index;
    enc_reset(rows);
    enc_reset(&computed.section);
    if (index == SECTIONS) {
        append_end(&computed.section, ID, SECTIONS + 1, (struct backup_totals){0});
        return;
    }
    for (guint i = 0; i < computed.tree->len; i++) {
        const struct moment_row *r = &g_array_index(computed.tree, struct moment_row, i);
        if (bytes_cmp(key_view(&after), r->key) < 0 && bytes_cmp(r->key, key_view(&last)) < 0)
            append_row(rows, r);
    }
    const size_t room = SECTION_FULL - rows->n - (2U + last.n + 8 + 4);
    append_row(rows, &(struct moment_row){key_view(&last), 1, bytes_of(zeros, room)});
    append_section(&computed.section, ID,
                   (struct section){.kind = 'R', .number = (uint32_t)index + 1}, enc_view(rows));
}

/* NOLINTNEXTLINE(bugprone-reserved-identifier): the linker's name */
ssize_t __wrap_pread64(int fd, void *p, size_t n, off_t off);
ssize_t __wrap_pread64(int fd UNUSED, void *p, size_t n, off_t off)
{
    const uint64_t at = (uint64_t)off - computed.head_bytes, index = at / SECTION_BYTES;
    const bool is_bad = index >= computed.bad_from && index < computed.bad_to;

    if (is_bad && computed.bad_gives_eio) {
        errno = EIO;
        return -1;
    }
    n = MIN(n, SECTION_BYTES - at % SECTION_BYTES);
    if (!is_bad && index != computed.index)
        compute_section(index);
    if (is_bad)
        memset(p, 0, n);
    else
        memcpy(p, computed.section.p + at % SECTION_BYTES, n);
    computed.bytes_read += n;
    return (ssize_t)n;
}

/* --- the tree --- */

static void add_row(struct key key, const void *value, size_t n)
{
    const struct moment_row row = {arena_copy(&computed.arena, key_view(&key)), 1,
                                   arena_copy(&computed.arena, bytes_of(value, n))};
    g_array_append_val(computed.tree, row);
}

static void add_inode(const struct inode *n)
{
    uint8_t value[INODE_SIZE];
    inode_encode(n, value);
    add_row(key_inode(n->ino), value, sizeof(value));
}

static int by_key(const void *a, const void *b)
{
    return bytes_cmp(((const struct moment_row *)a)->key, ((const struct moment_row *)b)->key);
}

/* The file /x/x/x/x/x/x. Each of these inodes is in another shard. */
static void add_tree(void)
{
    const struct superblock super = {.format = FS_FORMAT, .shards = SHARDS};
    struct inode n = {.ino = FS_ROOT, .mode = S_IFDIR | 0755, .nlink = 2, .entries = 1};
    uint8_t superblock[SUPERBLOCK_SIZE], dentry[DENTRY_SIZE];

    superblock_encode(&super, superblock);
    add_row(key_super(), superblock, sizeof(superblock));
    for (unsigned depth = 0; depth <= DEPTH; depth++) {
        const fs_ino child = ino_make(41 * (depth + 1), 1, 20 * depth + 11);
        add_inode(&n);
        dentry_encode(child, depth < DEPTH ? S_IFDIR : S_IFREG, dentry);
        add_row(key_dentry(n.ino, schema_name_hash(&super.name_key, "x"), "x"), dentry,
                sizeof(dentry));
        n.ino = child;
    }
    add_inode(&(struct inode){
        .ino = n.ino, .mode = S_IFREG | 0644, .nlink = 1, .size = sizeof(TEXT), .hi = FS_BLOCK});
    add_row(key_block(ino_shard(n.ino), n.ino, 0), TEXT, sizeof(TEXT));
    g_array_sort(computed.tree, by_key);
}

static void open_backup(void)
{
    struct backup_head head = {.level = 7, .id = ID, .shards = SHARDS};
    struct enc file CLEANUP(enc_finish) = {0};
    struct stream *stream = NULL;
    struct chain *chain = NULL;

    for (unsigned i = 0; i < SHARDS; i++)
        head.counter[i] = 1;
    append_head(&file, &head);
    computed = (struct computed){.tree = g_array_new(FALSE, FALSE, sizeof(struct moment_row)),
                                 .head_bytes = file.n,
                                 .index = UINT64_MAX};
    add_tree();
    int fd = memory_file(enc_view(&file));
    T_OK(ftruncate(fd, (off_t)(file.n + SECTIONS * SECTION_BYTES + SECTION_HEAD + END_BYTES)));
    T_OK(stream_open("computed", fd, NULL, &stream, NULL));
    T_OK(chain_create(&stream, 1, &chain, NULL));
    computed.lookup = backup_lookup_create(chain, BACKUP_LOOKUP_LIMITS);
    T_OK(backup_lookup_check_ends(computed.lookup, NULL));
    assert_true(backup_lookup_file_bytes(computed.lookup) > 10 * MB * MB);
}

static void close_backup(void)
{
    print_message("read %" PRIu64 " MB\n", computed.bytes_read / MB);
    backup_lookup_destroy(computed.lookup);
    g_array_unref(computed.tree);
    enc_finish(&computed.rows);
    enc_finish(&computed.section);
    arena_finish(&computed.arena);
}

static int read_backup(void *ctx UNUSED, const struct kv_read *read, struct arena *a,
                       struct kv_result *ret)
{
    return backup_lookup_read(computed.lookup, read, a, ret, NULL);
}

static int read_section(uint64_t index)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const struct kv_read read = {.op = KV_GET, .key = KEY(filler_key(index)), .len = 1};
    struct kv_result result;
    int err = read_backup(NULL, &read, &a, &result);
    assert_true(err < 0 || result.version == 1);
    return err;
}

/* --- tests --- */

TEST(a_small_file_five_levels_deep_costs_under_600_mb_of_reading)
{
    const struct client_source source = {.shards = SHARDS, .level = 7, .read = read_backup};
    struct volume_options o = {.read_only = true, .immutable = true};
    struct volume_attr a = {.ino = FS_ROOT};
    struct errmsg msg = {""};
    struct volume *v = NULL;
    struct volume_file *f = NULL;
    char text[100];

    open_backup();
    T_OK(client_create_for_source(&source, &o.client));
    T_OK_MSG(volume_open(&o, &v, &msg), &msg);
    T_OK(volume_getattr(v, FS_ROOT, &a));
    for (unsigned depth = 0; depth <= DEPTH; depth++)
        T_OK(volume_lookup(v, a.ino, "x", &a));
    T_OK(volume_file_open(v, a.ino, O_RDONLY, &(struct volume_caller){0}, &f));
    assert_int_equal(volume_read(f, text, sizeof(text), 0), sizeof(TEXT));
    assert_string_equal(text, TEXT);
    assert_in_range(computed.bytes_read, 1, 600 * MB);
    volume_file_close(f);
    volume_close(v);
    client_destroy(o.client);
    close_backup();
}

TEST(keys_in_order_cost_under_one_and_a_half_times_their_size)
{
    open_backup();
    T_OK(read_section(1000));
    computed.bytes_read = 0;
    for (uint64_t i = 1; i <= 100; i++)
        T_OK(read_section(1000 + i));
    assert_in_range(computed.bytes_read, 1, 150 * SECTION_BYTES);
    close_backup();
}

TEST(keys_beside_a_terabyte_of_zeros_are_found_without_reading_that)
{
    open_backup();
    computed.bad_from = SECTIONS / 2 - 500000;
    computed.bad_to = SECTIONS / 2 + 500000;
    T_OK(read_section(computed.bad_from - 10000));
    T_OK(read_section(computed.bad_to + 10000));
    assert_in_range(computed.bytes_read, 1, 600 * MB);
    close_backup();
}

TEST(unreadable_sectors_fail_their_keys_until_they_can_be_read_again)
{
    open_backup();
    computed.bad_from = 1000;
    computed.bad_to = 1001;
    computed.bad_gives_eio = true;
    T_ERR(ERR_IO, read_section(1000));
    T_OK(read_section(999));
    T_OK(read_section(1002)); /* 1001 begins in a bad sector */
    computed.bad_to = 0;
    T_OK(read_section(1000));
    close_backup();
}

TEST(the_caches_stay_under_150_mb)
{
    struct rusage usage;

    open_backup();
    for (uint64_t i = 1; i < 20; i++)
        T_OK(read_section(i * (SECTIONS / 20) + 7));
    T_OK(getrusage(RUSAGE_SELF, &usage));
    print_message("memory %ld KiB\n", usage.ru_maxrss);
    assert_in_range(usage.ru_maxrss, 1, 150 * MB / 1024);
    close_backup();
}

T_MAIN()
