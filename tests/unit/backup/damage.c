/* SPDX-License-Identifier: Apache-2.0 */
/* Backups that are damaged: what can still be read of them, and what verifying them finds and costs. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/backup/verify.h"
#include "cluster/base/codec.h"
#include "tests/unit/backup/made.h"

#define SHARDS 4
#define KEYS   24 /* of a shard; the values fill some sections */
#define ROWS   (SHARDS * KEYS)
#define VALUE  KIB(64)
#define SECTOR 4096

/* Row i has version 1 in the full backup; in the one on top every third has version 2. */
static uint64_t version_of(unsigned row, bool top)
{
    return top && row % 3 == 0 ? 2 : 1;
}

static struct bytes value_of(unsigned row, uint64_t version)
{
    static uint8_t value[VALUE];
    struct rng r;
    rng_seed(&r, row * 2 + version);
    for (size_t i = 0; i < VALUE; i += 8)
        put_le64(value + i, rng_next(&r));
    return bytes_of(value, VALUE);
}

static void write_backup(const char *path, uint64_t id)
{
    const bool top = id > 1;
    struct backup_head h = {
        .level = 5, .cluster = 1, .id = id, .time_ns = id, .base = top, .shards = SHARDS};
    for (unsigned s = 0; s < SHARDS; s++) {
        h.counter[s] = 1u + top;
        h.since[s] = top;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    struct stream_writer *w = writer_create(fd, &h, t_key());
    for (unsigned i = 0; i < ROWS; i++) {
        uint8_t key[3];
        struct moment_row row = {made_key(i / KEYS, i % KEYS, key), version_of(i, top)};
        if (row.version > top)
            row.value = value_of(i, row.version);
        T_OK(writer_add(w, &row));
    }
    T_OK(writer_end(w));
    writer_destroy(w);
    close(fd);
}

static uint64_t size_of(const char *path)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    return (uint64_t)st.st_size;
}

static void overwrite(const char *path, uint64_t at, struct bytes b)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, b.p, b.n, (off_t)at), b.n);
    close(fd);
}

static struct backup_dir *open_backups(const char *dir)
{
    struct backup_dir *s;
    struct errmsg msg = {""};
    T_OK_MSG(backup_dir_open(dir, t_key(), NULL, &s, &msg), &msg);
    return s;
}

static void count_damage(void *ctx, unsigned stream UNUSED, const char *text UNUSED)
{
    ++*(unsigned *)ctx;
}

static bool is_in_gap(const struct chain *c, struct bytes key)
{
    size_t n;
    const struct key_gap *gaps = chain_gaps(c, &n);
    for (size_t i = 0; i < n; i++)
        if (bytes_cmp(gaps[i].after, key) < 0 && bytes_cmp(key, gaps[i].before) < 0)
            return true;
    return false;
}

/* Each row comes with its newest value, or lies in a gap. Returns how many came. */
static unsigned read_past_damage(const char *dir, bool top)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups(dir);
    struct chain *CLEANUP(chain_destroy) c = NULL;
    struct errmsg msg = {""};
    struct moment_row row;
    bool came[ROWS] = {false};
    unsigned damages = 0, n = 0;
    backup_dir_accept_cut(s);
    T_OK_MSG(backup_dir_chain(s, backup_dir_newest(s, NULL, 0), &c, &msg), &msg);
    chain_skip_damage(c, count_damage, &damages);
    for (int rc; (rc = chain_next(c, &row, &msg)) != 1; n++) {
        T_OK(rc);
        unsigned i = (unsigned)get_be16(row.key.p) * KEYS + row.key.p[2];
        assert_true(bytes_eq(row.value, value_of(i, version_of(i, top))));
        came[i] = true;
    }
    for (unsigned i = 0; i < ROWS; i++) {
        uint8_t key[3];
        assert_int_equal(is_in_gap(c, made_key(i / KEYS, i % KEYS, key)), !came[i]);
    }
    assert_true(damages > 0);
    return n;
}

TEST(past_damage_each_row_is_right_or_in_a_gap)
{
    const char *dir = t_tmpdir(), *paths[] = {t_path(dir, "a.full"), t_path(dir, "b.part")};
    struct rng r = t_rng();
    for (unsigned round = 0; round < 20; round++) {
        write_backup(paths[0], 1);
        write_backup(paths[1], 2);
        for (uint64_t n = 1 + rng_below(&r, 3); n > 0; n--) {
            const char *path = paths[rng_below(&r, 2)];
            uint64_t at = 256 + rng_below(&r, size_of(path) - 256); /* behind the head */
            if (rng_chance(&r, 200000))
                assert_int_equal(truncate(path, (off_t)at + 1), 0);
            overwrite(path, at, bytes_str("some other bytes"));
        }
        (void)read_past_damage(dir, true);
    }
}

TEST(a_damaged_place_costs_one_section_though_its_header_is_gone)
{
    const char *dir = t_tmpdir(), *path = t_path(dir, "a.full");
    static const uint8_t zeros[SECTOR];
    write_backup(path, 1);
    overwrite(path, 256, bytes_of(zeros, 100)); /* within the first one */
    const unsigned left = read_past_damage(dir, false);
    assert_in_range(ROWS - left, 1, MIB(1) / VALUE);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    uint8_t head[8];
    assert_int_equal(read(fd, head, sizeof(head)), sizeof(head));
    close(fd);
    overwrite(path, 24 + get_le32(head + 4), bytes_of(zeros, sizeof(zeros)));
    assert_int_equal(read_past_damage(dir, false), left);
}

TEST(sections_of_another_backup_within_the_damage_are_passed_over)
{
    const char *dir = t_tmpdir(), *path = t_path(dir, "a.full"), *other = t_path(dir, "other");
    g_autofree char *text = NULL;
    gsize n;
    write_backup(path, 1);
    write_backup(other, 2);
    assert_true(g_file_get_contents(other, &text, &n, NULL));
    overwrite(path, 256, bytes_of(text, n));
    assert_true(read_past_damage(dir, false) > 0);
}

/* Not 0: the sector at this offset of any file cannot be read. The linker puts this in front of read(2). */
static off_t bad_sector;
ssize_t __real_read(int fd, void *p, size_t n); /* NOLINT: the linker's name */
ssize_t __wrap_read(int fd, void *p, size_t n); /* NOLINT: the linker's name */
ssize_t __wrap_read(int fd, void *p, size_t n)  /* NOLINT: the linker's name */
{
    off_t at = bad_sector ? lseek(fd, 0, SEEK_CUR) : -1;
    if (at >= bad_sector && at < bad_sector + SECTOR)
        return errno = EIO, -1;
    return __real_read(fd, p, at >= 0 && at < bad_sector ? MIN(n, (size_t)(bad_sector - at)) : n);
}

TEST(a_sector_that_cannot_be_read_costs_one_section)
{
    const char *dir = t_tmpdir();
    write_backup(t_path(dir, "a.full"), 1);
    bad_sector = MIB(1) + KIB(512);
    const unsigned left = read_past_damage(dir, false);
    bad_sector = 0;
    assert_in_range(ROWS - left, 1, MIB(1) / VALUE);
}

/* By this process, as the kernel counts. */
static uint64_t bytes_read(void)
{
    g_autofree char *text = NULL;
    if (!g_file_get_contents("/proc/self/io", &text, NULL, NULL))
        skip();
    return g_ascii_strtoull(text + strlen("rchar: "), NULL, 10);
}

TEST(verifying_reads_each_file_once_and_finds_the_damage_of_each)
{
    const char *dir = t_tmpdir();
    const char *paths[] = {t_path(dir, "a.full"), t_path(dir, "b.part"), t_path(dir, "c.part")};
    uint64_t bytes = 0;
    for (unsigned i = 0; i < 3; i++) { /* both of the others build on the first */
        write_backup(paths[i], i + 1);
        bytes += size_of(paths[i]);
    }
    overwrite(paths[0], size_of(paths[0]) - 1000, bytes_str("some other bytes"));
    overwrite(paths[1], size_of(paths[1]) - 1000, bytes_str("some other bytes"));
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups(dir);
    struct backup_file **files = (struct backup_file **)s->files->pdata;
    const uint64_t before = bytes_read();
    assert_ptr_equal(verify_backup(s, files[1], NULL), files[1]);
    assert_ptr_equal(verify_backup(s, files[2], NULL), files[0]);
    assert_ptr_equal(verify_backup(s, files[0], NULL), files[0]);
    assert_true(bytes_read() - before < bytes + KIB(64));
    T_CONTAINS(files[0]->damage, "a.full is damaged");
}

TEST(a_backup_whose_base_is_missing_does_not_verify)
{
    const char *dir = t_tmpdir();
    write_backup(t_path(dir, "b.part"), 2);
    struct backup_dir *CLEANUP(backup_dir_close) s = open_backups(dir);
    const struct backup_file *faulty = verify_backup(s, s->files->pdata[0], NULL);
    assert_non_null(faulty);
    T_CONTAINS(faulty->damage, "builds on a backup that is missing");
}

T_MAIN()
