/* SPDX-License-Identifier: Apache-2.0 */
/* The page store on RocksDB and a real disk: formats, kills, damaged blobs, and threads. */
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/store/pages/arrival.h"
#include "cluster/store/pages/file_check.h"
#include "tests/lib/pages_audit.h"
#include "tests/unit/store/pages/fixture.h"

/* NOLINTBEGIN(bugprone-macro-parentheses): it declares f */
#define ROCKS(f, has_threads)                                                                      \
    CLEANUP(fixture_destroy)                                                                       \
    struct fixture *f = fixture_create_rocks(t_path(t_tmpdir(), "store"), has_threads)
/* NOLINTEND(bugprone-macro-parentheses) */

static struct store *open_to_read(const char *dir)
{
    struct store *s = NULL;
    struct errmsg msg = {""};
    T_OK_MSG(store_rocks_open_read(dir, &s, &msg), &msg);
    return s;
}

static const char *checkpoint(struct fixture *f)
{
    const char *dir = t_path(t_tmpdir(), "checkpoint");
    struct errmsg msg = {""};
    T_OK_MSG(f->store->ops->checkpoint(f->store, dir, &msg), &msg);
    return dir;
}

static void flip_on_disk(const char *path, uint64_t offset)
{
    int fd = (int)T_COUNT(open(path, O_RDWR | O_CLOEXEC));
    uint8_t byte;
    assert_int_equal(pread(fd, &byte, 1, (off_t)offset), 1);
    byte ^= 1;
    assert_int_equal(pwrite(fd, &byte, 1, (off_t)offset), 1);
    close(fd);
}

/* --- formats ---------------------------------------------------------------------------------- */

static void assert_format(const char *dir, unsigned version)
{
    g_autofree char *text = NULL, *want = g_strdup_printf("raftfs store %u\n", version);
    assert_true(g_file_get_contents(t_path(dir, "FORMAT"), &text, NULL, NULL));
    assert_string_equal(text, want);
}

TEST(a_store_and_its_checkpoints_have_format_1_until_the_first_page_file)
{
    ROCKS(f, false);
    put_value(f, 0, BLOCK);
    collect(f);
    assert_format(checkpoint(f), 1);
    assert_format(f->dir, 1);
    write_at(f, 0, 1, 1);
    assert_format(checkpoint(f), 2);
    assert_format(f->dir, 2);
    reopen(f);
    assert_format(checkpoint(f), 2);
    assert_values(f, f->store);
}

TEST(the_store_of_a_release_opens_with_the_same_rows_and_format)
{
    CLEANUP(fixture_destroy)
    struct fixture *f = fixture_create_rocks(t_unpack("state-v2.tar.gz"), false);
    struct store *before = open_to_read(t_unpack("state-v2.tar.gz"));
    struct store *stores[] = {before->tables, f->store->tables, f->store};
    struct enc rows[ARRAY_LEN(stores)] = {0};
    collect(f);
    T_OK(try_flush(f));
    for (size_t i = 0; i < ARRAY_LEN(stores); i++) {
        const struct store_ops *ops = stores[i]->ops;
        struct store_iter *it = ops->iter_open(stores[i], NULL, BYTES_NONE, BYTES_NONE);
        for (struct bytes key, value; ops->iter_next(it, &key, &value);) {
            enc_bytes(&rows[i], key);
            enc_bytes(&rows[i], value);
        }
        T_OK(ops->iter_close(it));
        assert_bytes(enc_view(&rows[i]), enc_view(&rows[0]));
    }
    assert_true(rows[0].n > 0);
    assert_format(f->dir, 1);
    for (size_t i = 0; i < ARRAY_LEN(stores); i++)
        enc_finish(&rows[i]);
    before->ops->close(before);
}

/* What the image holds: a map of three runs, a plain value, and a bad page that was written to. */
static void write_format_2(struct fixture *f)
{
    rng_seed(&f->rng, 2);
    write_at(f, 0, 0, 2 * PAGE_BYTES + 100);
    write_at(f, 0, PAGE_BYTES + 5, 5);
    put_value(f, 1, 100);
    write_at(f, 2, 0, 100);
    T_OK(try_flush(f));
    const struct location at = locate(f, 2, 0);
    flip_on_disk(at.path, at.offset);
    write_at(f, 2, 10, 10);
    flip_on_disk(at.path, at.offset);
}

TEST(the_image_of_format_2_still_opens_and_goes_on)
{
    ROCKS(f, false);
    write_format_2(f);
    f->dir = t_unpack("store-v2.tar.gz");
    reopen(f);
    assert_format(f->dir, 2);
    assert_int_equal(read_error(f, NULL, 2), STORE_DAMAGED);
    T_OK(pages_reread(f->store->pages, key_of(2)));
    write_at(f, 0, 1, 1);
    assert_values(f, f->store);
}

/* --- files that are absent or short ----------------------------------------------------------- */

TEST(a_short_file_costs_only_the_pages_that_it_lacks)
{
    ROCKS(f, false);
    struct errmsg msg = {""};
    write_blocks(f, 0, 2);
    T_OK(try_flush(f));
    const char *path = locate(f, 1, 0).path;
    close_store(f);
    T_OK(truncate(path, 2 * BLOCK - 1));
    T_OK(try_open(f, &msg));
    T_OK(pages_check_step(f->store->pages, &msg));
    T_CONTAINS(msg.text, path);
    assert_int_equal(pages_count_damage(f->store->pages).found, 1);
    close_store(f);
    f->store = open_to_read(f->dir);
    assert_shows(f->store, NULL, 0, f->expected[0]);
    assert_int_equal(page_error(f, 1, BLOCK_PAGES - 1), STORE_LOST);
}

TEST(a_store_that_is_opened_to_read_changes_no_file)
{
    ROCKS(f, false);
    write_blocks(f, 0, 1);
    T_OK(try_flush(f));
    close_store(f);
    t_write_file(t_path(f->dir, "00000000000000ff.pages"), "unused", 6);
    f->store = open_to_read(f->dir);
    collect(f);
    T_ERR(ERR_IO, try_edit(f, 1, 0, NULL));
    T_OK(appender_sync(f->store->pages));
    assert_int_equal(files_bytes(f), BLOCK + 6);
}

/* --- damage ----------------------------------------------------------------------------------- */

static void damage_the_blob_file(struct fixture *f)
{
    g_autoptr(GArray) files = NULL;
    T_OK(try_flush(f));
    T_OK(f->fs->list(f->fs, f->dir, &files));
    for (guint i = 0; i < files->len; i++)
        if (g_str_has_suffix(file_list_at(files, i)->name, ".blob"))
            flip_on_disk(t_path(f->dir, file_list_at(files, i)->name), BLOCK / 2);
}

/* Value 0 ends the iterator with this status, and value 1 follows. */
static void assert_scan_skips(struct fixture *f, struct store_view *view, int status)
{
    const struct store_ops *ops = f->store->ops;
    struct store_iter *it = ops->iter_open(f->store, view, BYTES_NONE, BYTES_NONE);
    struct bytes key, value;
    assert_int_equal(read_error(f, view, 0), status);
    assert_false(ops->iter_next(it, &key, &value));
    assert_true(ops->iter_skip(it, status == STORE_DAMAGED, &key, &value.n));
    assert_bytes(key, key_of(0));
    assert_int_equal(value.n, BLOCK);
    assert_true(ops->iter_next(it, &key, &value));
    assert_bytes(value, f->expected[1]);
    T_OK(ops->iter_close(it));
}

TEST(a_damaged_blob_costs_its_value_and_no_other)
{
    ROCKS(f, false);
    put_value(f, 0, BLOCK);
    put_value(f, 1, BLOCK);
    damage_the_blob_file(f);
    assert_scan_skips(f, NULL, STORE_DAMAGED);
    write_at(f, 0, 10, 10);
    assert_scan_skips(f, NULL, STORE_DAMAGED);
    repair(f, 0, f->expected[0], serial_of(f, 0));
    assert_values(f, f->store);
}

TEST(a_damaged_blob_that_only_a_view_has_is_lost_and_no_damage_to_the_store)
{
    ROCKS(f, false);
    put_value(f, 0, BLOCK);
    put_value(f, 1, BLOCK);
    damage_the_blob_file(f);
    struct store_view *view = f->store->ops->view_open(f->store);
    assert_scan_skips(f, view, STORE_DAMAGED);
    put_value(f, 0, BLOCK);
    assert_scan_skips(f, view, STORE_LOST);
    delete_value(f, 0);
    assert_scan_skips(f, view, STORE_LOST);
    assert_int_equal(pages_count_damage(f->store->pages).damaged, 0);
    f->store->ops->view_close(f->store, view);
}

static int vouch(void *arg, struct bytes key, size_t size)
{
    return true;
}

/* The checkpoint stands for a sender's state: its tables still name the bad blob. */
TEST(a_store_that_reuses_a_blob_file_keeps_a_value_that_the_old_one_has_repaired)
{
    ROCKS(f, false);
    struct errmsg msg = {""};
    const char *dir = arena_printf(&f->arena, "%s.recv", f->dir);
    put_value(f, 0, BLOCK);
    put_value(f, 1, BLOCK);
    T_OK(try_flush(f));
    T_OK_MSG(f->store->ops->checkpoint(f->store, dir, &msg), &msg);
    damage_the_blob_file(f);
    pages_store_list(f->store->pages);
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
    const struct value_copy copy = {
        .key = key_of(0), .serial = serial_of(f, 0), .bytes = f->expected[0]};
    T_OK(pages_repair(f->store->pages, &copy));
    assert_shows(f->store, NULL, 0, f->expected[0]);
    CLEANUP(fixture_destroy) struct fixture *arrived = fixture_create_rocks(dir, false);
    T_OK(pages_verify(
        &(struct arrival){arrived->store->pages, f->store->pages, .is_same = vouch, .arg = NULL}));
    assert_shows(arrived->store, NULL, 0, f->expected[0]);
}

TEST(an_older_program_finds_no_list_of_damaged_values)
{
    ROCKS(f, false);
    put_value(f, 0, BLOCK);
    damage_the_blob_file(f);
    for (size_t is_stored = 0; is_stored <= 1; is_stored++) {
        if (is_stored)
            pages_store_list(f->store->pages);
        assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
        T_OK(try_flush(f));
        reopen(f);
        assert_int_equal(pages_count_damage(f->store->pages).damaged, is_stored);
    }
}

/* --- the barrier ------------------------------------------------------------------------------ */

#define CHILD        "--overflow-the-memtable" /* DIR WHEN */
#define CHILD_VALUES 40u

static int kill_in_sync(struct store_file *file)
{
    return raise(SIGKILL);
}

/* Never asks for a flush. It is a program of its own: RocksDB's threads do not survive a fork. */
static NORETURN void overflow_the_memtable(const char *dir, const char *when)
{
    struct fixture *f = fixture_create_rocks(dir, true);
    const struct bytes filler = bytes_of(arena_zalloc(&f->arena, MIB(1)), MIB(1));
    char byte;
    rng_seed(&f->rng, 1);
    if (strcmp(when, "in the barrier") == 0)
        f->fs->sync = kill_in_sync;
    for (unsigned i = 0; i < CHILD_VALUES; i++) {
        write_at(f, i, 0, PAGE_BYTES);
        T_OK(f->store->ops->write(f->store,
                                  &(struct store_write){STORE_PUT, bytes_str("x"), filler}, 1));
    }
    _exit((int)read(STDIN_FILENO, &byte, 1)); /* when the parent is gone */
}

static bool has_flushed(const char *dir)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct store *s;
    struct bytes value;
    if (store_rocks_open_read(dir, &s, NULL) < 0)
        return false;
    int err = s->ops->get(s, NULL, bytes_str("x"), &a, &value);
    s->ops->close(s);
    return err == 0;
}

/* Returns how many values have survived. */
static unsigned kill_child(const char *when)
{
    ROCKS(f, false);
    const char *argv[] = {"/proc/self/exe", CHILD, f->dir, when, NULL};
    int status, input;
    unsigned n = 0;
    GPid child;
    close_store(f);
    assert_true(g_spawn_async_with_pipes(NULL, (char **)argv, NULL, G_SPAWN_DO_NOT_REAP_CHILD, NULL,
                                         NULL, &child, &input, NULL, NULL, NULL));
    if (strcmp(when, "after the flush") == 0) {
        T_EVENTUALLY(has_flushed(f->dir));
        kill(child, SIGKILL);
    }
    T_EVENTUALLY(waitpid(child, &status, WNOHANG) == child);
    close(input);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    reopen(f);
    rng_seed(&f->rng, 1);
    for (; read_error(f, NULL, n) != -ERR_NOT_FOUND; n++)
        expect(f, n, draw_bytes(f, &f->arena, PAGE_BYTES));
    assert_values(f, f->store);
    return n;
}

TEST(a_flush_that_rocksdb_begins_by_itself_has_its_pages_after_a_kill)
{
    assert_in_range(kill_child("after the flush"), 1, CHILD_VALUES);
}

TEST(a_kill_in_the_barrier_leaves_no_map)
{
    assert_int_equal(kill_child("in the barrier"), 0);
}

static int fail_sync(struct store_file *file)
{
    return -ERR_NO_SPACE;
}

TEST(a_failed_barrier_fails_the_table)
{
    ROCKS(f, false);
    write_blocks(f, 0, 1);
    f->fs->sync = fail_sync;
    T_ERR(ERR_NO_SPACE, try_flush(f));
    assert_values(f, f->store);
    reopen(f);
    T_ERR(ERR_NOT_FOUND, read_error(f, NULL, 0));
}

/* The batch may be waiting for that flush. */
TEST(the_barrier_does_not_wait_for_a_batch)
{
    ROCKS(f, true);
    write_blocks(f, 0, 1);
    CLEANUP(batch_finish) struct batch b;
    batch_init(&b, f->store->pages);
    T_OK(f->store->tables->ops->flush_now(f->store->tables));
}

/* --- threads ---------------------------------------------------------------------------------- */

#define SHARED_VALUES 24u

#ifdef __SANITIZE_THREAD__
/* RocksDB is not instrumented, so TSan does not see the atomics that order its own accesses. */
const char *__tsan_default_suppressions(void);
const char *__tsan_default_suppressions(void)
{
    return "race:librocksdb.so\n";
}
#endif

struct crowd {
    struct fixture *f;
    _Atomic bool stop;
    _Atomic unsigned n_reads, n_checkpoints;
};

/* Each page repeats one word, which names its value and its number. */
static struct bytes stamped(struct fixture *f, struct arena *a, unsigned value, unsigned first,
                            unsigned n)
{
    uint8_t *p = arena_alloc(a, (size_t)n * PAGE_BYTES);
    const uint64_t version = rng_next(&f->rng) << 16;
    for (size_t at = 0; at < (size_t)n * PAGE_BYTES; at += 8)
        put_le64(p + at, version | value << 8 | (first + at / PAGE_BYTES));
    return bytes_of(p, (size_t)n * PAGE_BYTES);
}

/* cmocka's checks are for the main thread. */
static void check_stamps(unsigned value, struct bytes bytes)
{
    for (size_t at = 0; at < bytes.n; at += PAGE_BYTES)
        ASSERT((uint16_t)get_le64(bytes.p + at) == (value << 8 | at / PAGE_BYTES) &&
               memcmp(bytes.p + at, bytes.p + at + 8, PAGE_BYTES - 8) == 0);
}

static void check_scan(struct store *s, struct store_view *view)
{
    struct store_iter *it = s->ops->iter_open(s, view, BYTES_NONE, BYTES_NONE);
    unsigned n = 0;
    for (struct bytes key, value; s->ops->iter_next(it, &key, &value);)
        check_stamps(n++, value);
    ASSERT(s->ops->iter_close(it) == 0 && n == SHARED_VALUES);
}

static void *read_until_stopped(void *arg)
{
    struct crowd *c = arg;
    struct store *s = c->f->store;
    while (!c->stop) {
        CLEANUP(arena_finish) struct arena a = {0};
        const unsigned n = c->n_reads++, value = n % SHARED_VALUES;
        struct bytes got;
        ASSERT(s->ops->get(s, NULL, key_of(value), &a, &got) == 0);
        check_stamps(value, got);
        g_thread_yield();
        if (n % 100 > 0)
            continue;
        struct store_view *view = s->ops->view_open(s);
        check_scan(s, view);
        s->ops->view_close(s, view);
    }
    return NULL;
}

static void *make_checkpoints(void *arg)
{
    struct crowd *c = arg;
    g_autofree char *dir = g_strconcat(c->f->dir, ".checkpoint", NULL);
    for (struct store *copy; c->n_checkpoints < 3; c->n_checkpoints++) {
        ASSERT(c->f->store->ops->checkpoint(c->f->store, dir, NULL) == 0);
        ASSERT(store_rocks_open(dir, &copy, NULL) == 0);
        check_scan(copy, NULL);
        ASSERT(pages_audit(copy->pages, NULL) == 0);
        copy->ops->close(copy);
        ASSERT(c->f->fs->remove_dir(c->f->fs, dir) == 0);
    }
    return NULL;
}

/* Now and then the value becomes a plain one. */
static void write_stamped(struct fixture *f, unsigned value)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const bool is_whole = f->expected[value].n < BLOCK;
    const unsigned page = is_whole ? 0 : (unsigned)rng_below(&f->rng, BLOCK_PAGES);
    struct store_patch patch = {.off = page * PAGE_BYTES};
    patch.data = stamped(f, &a, value, page, is_whole ? BLOCK_PAGES : 1);
    if (is_whole || page > 0) {
        T_OK(try_edit(f, value, is_whole ? NOTHING : value, &patch));
        return;
    }
    T_OK(f->store->ops->write(f->store, &(struct store_write){STORE_PUT, key_of(value), patch.data},
                              1));
    expect(f, value, patch.data);
}

static bool has_collected_all(struct fixture *f)
{
    f->store->ops->collect(f->store, GIB(1));
    return files_bytes(f) < SHARED_VALUES * BLOCK * 3 / 2;
}

TEST(threads_read_collect_and_make_checkpoints_beside_writes)
{
    ROCKS(f, true);
    struct crowd c = {f};
    for (unsigned i = 0; i < SHARED_VALUES; i++)
        write_stamped(f, i);
    GThread *threads[] = {g_thread_new("reader", read_until_stopped, &c),
                          g_thread_new("reader", read_until_stopped, &c),
                          g_thread_new("checkpoints", make_checkpoints, &c)};
    for (unsigned i = 0; i < 1000 || c.n_checkpoints < 3 || c.n_reads < 1000; i++) {
        write_stamped(f, (unsigned)rng_below(&f->rng, SHARED_VALUES));
        if (i % 20 == 0)
            f->store->ops->collect(f->store, GIB(1));
        if (i % 100 == 0)
            T_OK(try_flush(f));
    }
    c.stop = true;
    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        g_thread_join(threads[i]);
    T_OK(try_flush(f));
    assert_int_equal(pages_count_damage(f->store->pages).found, 0);
    reopen(f);
    f->store->short_of_room = true;
    T_EVENTUALLY(has_collected_all(f));
    assert_values(f, f->store);
}

int main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], CHILD) == 0)
        overflow_the_memtable(argv[2], argv[3]);
    return t_run(argc, argv, NULL, 0);
}
