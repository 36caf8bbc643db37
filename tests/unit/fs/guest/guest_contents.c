/* SPDX-License-Identifier: Apache-2.0 */
/* A guest keeps pages and reads ahead: it fetches less, and still reads what the node would answer. */
#include "cluster/base/rng.h"
#include "fs/guest/lease_table.h"
#include "tests/unit/fs/guest/failover_t.h"
#include "tests/unit/fs/guest/lease_clock.h"

#define SIZE  (MIB(8) + 100)
#define PIECE KIB(8)
#define NEXT  KIB(256) /* where begin_reading stops, within a window */

enum how { PAGES, READ };

static struct volume *elsewhere;
static fs_ino file;
static uint64_t reader;
static uint8_t *contents; /* what the file should hold; twice SIZE */
static size_t size;

static void write_through(struct volume_file *to, uint64_t offset, size_t n)
{
    static struct rng rng;

    if (offset == 0 && size == 0)
        rng_seed(&rng, 1);
    for (size_t i = 0; i < n; i++)
        contents[offset + i] = (uint8_t)rng_next(&rng);
    size = MAX(size, offset + n);
    assert_int_equal(volume_write(to, contents + offset, n, offset, &root), n);
}

static void write_elsewhere(uint64_t offset, size_t n)
{
    struct volume_file *to = open_file(elsewhere, file, O_WRONLY);

    write_through(to, offset, n);
    T_OK(volume_flush(to));
    volume_file_close(to);
}

static void put_block_without_commit(void)
{
    const uint32_t block = NEXT / FS_BLOCK;
    const unsigned shard =
        schema_block_shard(content_of(elsewhere, file), block, elsewhere->shards);
    struct txn t CLEANUP(txn_finish) = {0};

    memset(contents + NEXT, 'x', FS_BLOCK);
    txn_put(&t, KEY(key_block(shard, file, block)), bytes_of(contents + NEXT, FS_BLOCK));
    T_OK(volume_run(elsewhere, &t));
}

static int ask_read(uint64_t handle, enum how how, uint64_t offset, size_t n)
{
    const struct fuse_read_in in = {.fh = handle,
                                    .offset = offset,
                                    .size = (uint32_t)n,
                                    .read_flags = how == READ ? FUSE_READ_LOCKOWNER : 0};

    return ASK(&program, FUSE_READ, file, &in, NULL);
}

/* Returns the number of bytes. */
static size_t check_read(uint64_t handle, enum how how, uint64_t offset, size_t n)
{
    T_OK(ask_read(handle, how, offset, n));
    const struct bytes got = answer_of(&program);
    assert_int_equal(got.n, MIN(n, size - MIN(offset, size)));
    assert_true(got.n == 0 || memcmp(got.p, contents + offset, got.n) == 0);
    return got.n;
}

static void check_range(enum how how, uint64_t from, uint64_t to)
{
    for (uint64_t at = from; at < to; at += PIECE)
        (void)check_read(reader, how, at, PIECE);
}

static int set_up_file(void **state)
{
    (void)set_up(state);
    elsewhere = observer.m.v;
    file = make_file(elsewhere, observer.home, "file");
    contents = g_malloc0(2 * SIZE);
    size = 0;
    write_elsewhere(0, SIZE);
    assert_int_equal(k_lookup(&program, TOP, "file"), file);
    T_OK(k_open(&program, file, O_RDONLY, &reader));
    messages = received = 0;
    return 0;
}

static int tear_down_file(void **state)
{
    g_free(contents);
    return tear_down(state);
}

/* Afterwards the mount has the data at NEXT both as a page and in a window, under a lease. */
static int begin_reading(void **state)
{
    (void)set_up_file(state);
    check_range(PAGES, NEXT, NEXT + PIECE);
    check_range(READ, 0, NEXT);
    messages = received = 0;
    (void)check_read(reader, PAGES, NEXT, PIECE);
    (void)check_read(reader, READ, NEXT, 1);
    assert_int_equal(messages, 0);
    (void)take_slept_ns();
    return 0;
}

static void check_next(void)
{
    (void)check_read(reader, READ, NEXT + 1, PIECE);
    (void)check_read(reader, PAGES, NEXT, PIECE);
}

#define OPENED(name)  TEST_WITH(name, set_up_file, tear_down_file)
#define READING(name) TEST_WITH(name, begin_reading, tear_down_file)

/* --- what it saves --- */

OPENED(reading_8_mib_in_small_pieces_takes_few_messages)
{
    check_range(READ, 0, SIZE + PIECE);
    assert_in_range(messages, 1, 30);
    assert_in_range(received, SIZE, SIZE + KIB(8));
}

OPENED(a_programs_second_start_fetches_no_page_again)
{
    check_range(PAGES, SIZE - 100 - MIB(1), SIZE);
    T_OK(k_release(&program, file, reader));
    pass_time(60000 * MS);
    T_OK(k_open(&program, file, O_RDONLY, &reader));
    received = 0;
    check_range(PAGES, SIZE - 100 - MIB(1), SIZE);
    assert_in_range(received, 1, 1000);
}

static void spoil_one_request(void *arg UNUSED)
{
    put_block_without_commit();
}

OPENED(pages_are_kept_although_the_nodes_first_request_for_promises_fails)
{
    fake_after_read(servers[1].m.client, spoil_one_request, NULL);
    check_range(PAGES, 0, PIECE);
    messages = 0;
    check_range(PAGES, 0, PIECE);
    assert_int_equal(messages, 0);
}

OPENED(pages_are_freed_when_they_have_been_unused_for_ten_minutes)
{
    check_range(PAGES, 0, PIECE);
    assert_false(relay_cache_expire(relay_cache));
    pass_time(600000 * MS);
    assert_true(relay_cache_expire(relay_cache));
}

READING(a_window_is_freed_when_its_reader_has_been_idle_for_ten_seconds)
{
    assert_false(relay_cache_expire(relay_cache));
    pass_time(10000 * MS);
    assert_true(relay_cache_expire(relay_cache));
}

OPENED(the_oldest_pages_make_room)
{
    resize(elsewhere, file, RELAY_PAGES_BYTES + MIB(1));
    for (uint64_t at = 0; at <= RELAY_PAGES_BYTES; at += MIB(1))
        T_OK(ask_read(reader, PAGES, at, MIB(1)));
    received = 0;
    T_OK(ask_read(reader, PAGES, RELAY_PAGES_BYTES, MIB(1)));
    assert_int_equal(received, 0);
    (void)check_read(reader, PAGES, 0, MIB(1));
    assert_true(received > MIB(1));
}

/* --- changes show at once --- */

READING(another_mounts_overwrite_shows_at_once)
{
    write_elsewhere(NEXT, PIECE);
    check_next();
}

READING(its_truncation_shows_at_once)
{
    size = NEXT + 100;
    resize(elsewhere, file, size);
    check_next();
}

OPENED(its_append_shows_at_once)
{
    check_range(PAGES, SIZE - 100, SIZE);
    check_range(READ, SIZE - 100 - NEXT, SIZE - 100);
    write_elsewhere(SIZE, 100);
    check_range(READ, SIZE - 100, SIZE);
    check_range(PAGES, SIZE - 100, SIZE);
}

READING(a_write_that_is_buffered_on_the_node_shows_at_once)
{
    struct volume_file *neighbour = open_file(servers[1].m.v, file, O_WRONLY);

    write_through(neighbour, NEXT, PIECE);
    check_next();
    volume_file_close(neighbour);
}

READING(such_a_write_is_gone_once_it_is_lost)
{
    struct volume_file *neighbour = open_file(servers[1].m.v, file, O_WRONLY);

    put_many(neighbour, 'x', PIECE, NEXT + PIECE);
    T_OK(ask_read(reader, PAGES, NEXT + PIECE, PIECE));
    fake_refuse_blocks(observer.cluster, true);
    T_ERRNO(ENOSPC, volume_fsync(neighbour));
    volume_file_close(neighbour);
    check_range(PAGES, NEXT + PIECE, NEXT + 2 * PIECE);
}

READING(the_block_of_a_writer_that_has_died_before_its_commit_shows_when_the_lease_is_over)
{
    put_block_without_commit();
    pass_time(GUEST_LEASE_NS);
    (void)check_read(reader, PAGES, NEXT, PIECE);
}

READING(a_change_shows_after_a_failover)
{
    servers[1].state = HIDDEN;
    write_elsewhere(NEXT, PIECE);
    check_next();
    check_next();
}

READING(a_write_that_another_node_has_lost_is_gone_after_a_return_to_the_first)
{
    struct volume_file *neighbour = open_file(servers[2].m.v, file, O_WRONLY);

    put_many(neighbour, 'x', PIECE, 0);
    servers[1].state = servers[3].state = HIDDEN;
    T_OK(ask_read(reader, PAGES, 0, PIECE));
    assert_int_equal(answer_of(&program).p[0], 'x');
    servers[1].state = UP;
    servers[2].state = HIDDEN;
    pass_time(GUEST_LEASE_NS);
    check_range(PAGES, 0, PIECE);
    check_range(PAGES, 0, PIECE);
    volume_file_close(neighbour);
}

READING(the_mounts_own_write_shows_at_once_and_does_not_wait)
{
    uint64_t writer;

    T_OK(k_open(&program, file, O_WRONLY, &writer));
    check_next();
    const struct fuse_write_in in = {.fh = writer, .offset = NEXT, .size = 100};
    memset(contents + NEXT, 'x', in.size);
    T_OK(ASK(&program, FUSE_WRITE, file, &in, .data = bytes_of(contents + NEXT, in.size)));
    check_next();
    assert_int_equal(take_slept_ns(), 0);
}

READING(a_file_that_is_moved_out_gives_an_error_at_once)
{
    T_OK(volume_rename(elsewhere, observer.home, "file", FS_ROOT, "file", 0, &root));
    T_ERRNO(EIO, ask_read(reader, READ, NEXT + 1, PIECE));
    T_ERRNO(EIO, ask_read(reader, PAGES, NEXT, PIECE));
}

READING(a_read_with_o_direct_goes_to_the_node)
{
    const struct fuse_read_in in = {.fh = reader,
                                    .offset = NEXT + 1,
                                    .size = PIECE,
                                    .read_flags = FUSE_READ_LOCKOWNER,
                                    .flags = GUEST_O_DIRECT};

    T_OK(ASK(&program, FUSE_READ, file, &in, NULL));
    assert_int_equal(messages, 1);
}

READING(so_does_the_read_of_a_locked_file)
{
    T_OK(k_lock(&program, FUSE_SETLK, file, reader, 1, F_RDLCK));
    messages = 0;
    check_next();
    assert_int_equal(messages, 2);
}

OPENED(any_mix_of_reads_and_changes_gives_the_files_contents)
{
    struct rng rng = t_rng();
    uint64_t next = 0;

    for (unsigned i = 0; i < 3000; i++) {
        const uint64_t step = rng_below(&rng, 100);
        if (step < 2)
            write_elsewhere(MIN(next + rng_below(&rng, KIB(200)), SIZE),
                            1 + rng_below(&rng, PIECE));
        else if (step < 4)
            next = rng_below(&rng, 2) ? rng_below(&rng, MIB(1)) : SIZE - rng_below(&rng, MIB(1));
        else if (step < 6)
            pass_time(rng_below(&rng, 2) ? LEASE_BAR_NS : rng_below(&rng, LEASE_HOLD_NS));
        else if (step < 40)
            (void)check_read(reader, PAGES, next / KIB(128) * KIB(128),
                             KIB(4) << rng_below(&rng, 6));
        else
            next += check_read(reader, READ, next, 1 + rng_below(&rng, KIB(40)));
    }
}

/* --- what it wastes --- */

OPENED(random_reads_fetch_no_more_than_they_ask_for)
{
    for (uint64_t i = 1; i <= 100; i++)
        (void)check_read(reader, READ, i * 37 % 101 * KIB(80), KIB(64));
    assert_int_equal(messages, 100);
    assert_true(received < 100 * KIB(65));
}

OPENED(short_runs_fetch_at_most_a_fifth_more)
{
    for (uint64_t i = 1; i <= 100; i++)
        check_range(READ, i * 37 % 101 * KIB(80), i * 37 % 101 * KIB(80) + KIB(72));
    assert_true(received < 100 * KIB(72) * 6 / 5);
}

OPENED(so_do_200_slow_readers)
{
    uint64_t handles[200], total = 0;

    for (size_t i = 0; i < ARRAY_LEN(handles); i++)
        T_OK(k_open(&program, file, O_RDONLY, &handles[i]));
    for (uint64_t at = 0; at < KIB(512); at += KIB(32)) {
        for (size_t i = 0; i < ARRAY_LEN(handles); i++)
            total += check_read(handles[i], READ, at, KIB(32));
        pass_time(1000 * MS);
        (void)relay_cache_expire(relay_cache);
    }
    assert_true(received < total * 6 / 5);
}

OPENED(so_does_the_reader_of_a_growing_file)
{
    for (uint64_t at = 0; at < SIZE; at += KIB(128)) {
        check_range(READ, at, at + KIB(128));
        pass_time(LEASE_BAR_NS); /* so that leases are still granted */
        write_elsewhere(size, 100);
    }
    assert_true(received < SIZE * 6 / 5);
}

OPENED(a_mapped_file_that_keeps_changing_takes_few_more_messages)
{
    for (unsigned i = 0; i < 200; i++) {
        write_elsewhere(0, 1);
        check_range(PAGES, 0, PIECE);
    }
    assert_in_range(messages, 200, 220);
}

OPENED(so_does_a_reader_that_gets_no_lease)
{
    check_range(READ, 0, NEXT);
    write_elsewhere(0, 1);
    messages = 0;
    check_range(READ, NEXT, NEXT + 400 * PIECE);
    assert_in_range(messages, 400, 420);
}

/* The node's requests to the cluster for one GUEST_LEASE. */
static unsigned reads_for_lease(unsigned node, enum guest_lease_subject subject)
{
    struct kernel direct = kernel_of(&observer, "/home", nodes->mount);
    const struct guest_lease_in in = {.wants_leases = true, .subject = subject};
    const struct guest_lease_item item[2] = {{.nodeid = file}};
    const unsigned before = fake_reads(servers[node].m.client);

    direct.guests = servers[node].guests;
    T_OK(ASK(&direct, GUEST_LEASE, file, &in, .data = bytes_of(item, sizeof(*item) + 1)));
    kernel_end(&direct);
    return fake_reads(servers[node].m.client) - before;
}

static void spoil_block_lease(void *arg UNUSED)
{
    pass_time(100 * MS);
    put_block_without_commit();
}

OPENED(a_block_lease_that_keeps_failing_takes_a_hundredth_of_the_time)
{
    for (unsigned i = 0; i < 2; i++) {
        fake_after_read(servers[1].m.client, spoil_block_lease, NULL);
        assert_true(reads_for_lease(1, GUEST_FILE) > 0);
    }
    pass_time(9800 * MS);
    assert_int_equal(reads_for_lease(1, GUEST_FILE), 0);
    pass_time(100 * MS);
    assert_true(reads_for_lease(1, GUEST_FILE) > 0);
}

OPENED(after_a_failed_attempt_no_reader_waits_for_retries)
{
    fake_after_read(servers[1].m.client, spoil_block_lease, NULL);
    (void)reads_for_lease(1, GUEST_FILE);
    (void)take_slept_ns();
    fake_after_read(servers[1].m.client, spoil_one_request, NULL);
    assert_true(reads_for_lease(1, GUEST_FILE) > 0);
    assert_int_equal(take_slept_ns(), 0);
}

READING(a_reader_that_can_get_no_lease_causes_no_block_lease)
{
    write_elsewhere(NEXT, 1);
    assert_int_equal(reads_for_lease(1, GUEST_FILE_IF_LEASED), 0);
}

OPENED(a_node_does_not_search_for_a_file_that_is_not_open_there)
{
    (void)find(servers[2].m.v, FS_ROOT, "home");
    assert_int_equal(reads_for_lease(2, GUEST_FILE), 0);
}

static void take_half_a_second(void)
{
    pass_time(500 * MS);
}

OPENED(on_a_slow_link_the_window_stays_small)
{
    check_range(READ, 0, KIB(192));
    before_reply = take_half_a_second;
    check_range(READ, KIB(192), KIB(192) + KIB(384));
    received = 0;
    check_range(READ, KIB(576), KIB(576) + PIECE);
    assert_in_range(received, 2 * PIECE, KIB(384) * 200 / 500);
}

T_MAIN()
