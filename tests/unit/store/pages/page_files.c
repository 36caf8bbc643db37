/* SPDX-License-Identifier: Apache-2.0 */
/* Page files in memory: what edits cost, what a crash leaves, and when a file is removed. */
#include "tests/lib/pages_audit.h"
#include "tests/unit/store/pages/fixture.h"

/* --- watching the file system ----------------------------------------------------------------- */

static struct watch {
    struct fixture *f;
    struct store_files real;
    uint64_t read, written;
    uint64_t capacity;                     /* of the page files; 0: no limit */
    void (*before_read)(struct fixture *); /* these two are called once */
    void (*before_link)(struct fixture *);
} watched;

static int watched_read_at(struct store_file *file, void *p, size_t n, uint64_t offset,
                           enum file_read how)
{
    if (watched.before_read)
        TAKE(watched.before_read)(watched.f);
    watched.read += n;
    return watched.real.read_at(file, p, n, offset, how);
}

static int watched_append(struct store_file *file, struct bytes data)
{
    if (watched.capacity > 0 && files_bytes(watched.f) + data.n > watched.capacity)
        return -ERR_NO_SPACE;
    watched.written += data.n;
    return watched.real.append(file, data);
}

static int watched_link(struct store_files *fs, const char *from, const char *to)
{
    if (watched.before_link && g_str_has_suffix(from, PAGE_FILE_SUFFIX))
        TAKE(watched.before_link)(watched.f);
    return watched.real.link(fs, from, to);
}

static void watch(struct fixture *f)
{
    watched = (struct watch){f, *f->fs};
    f->fs->read_at = watched_read_at;
    f->fs->append = watched_append;
    f->fs->link = watched_link;
}

/* So many flushed files, each with FILE_BLOCKS values. The last one is still open. */
static void fill_files(struct fixture *f, unsigned n)
{
    write_blocks(f, 0, n * FILE_BLOCKS);
    T_OK(try_flush(f));
}

static void delete_all(struct fixture *f)
{
    for (unsigned i = 0; i < VALUES; i++)
        if (f->expected[i].p)
            delete_value(f, i);
}

static void delete_every_other(struct fixture *f)
{
    for (unsigned i = 1; i < VALUES; i += 2)
        if (f->expected[i].p)
            delete_value(f, i);
}

/* --- edits ------------------------------------------------------------------------------------ */

TEST(a_write_of_one_page_reads_nothing_and_writes_that_page)
{
    FIXTURE(f);
    fill_files(f, 2);
    watch(f);
    write_at(f, 0, 3 * PAGE_BYTES, PAGE_BYTES);
    T_OK(try_flush(f));
    assert_int_equal(watched.read, 0);
    assert_int_equal(watched.written, PAGE_BYTES);
    assert_values(f, f->store);
}

TEST(a_write_reads_only_the_pages_that_it_covers_in_part)
{
    FIXTURE(f);
    fill_files(f, 2);
    watch(f);
    write_at(f, 0, 100, 5 * PAGE_BYTES);
    assert_int_equal(watched.read, 2 * PAGE_BYTES);
    assert_values(f, f->store);
}

TEST(a_value_that_is_cut_and_grows_again_has_zeros_between)
{
    FIXTURE(f);
    write_blocks(f, 0, 1);
    T_OK(try_edit(f, 0, 0, &(struct store_patch){.op = PATCH_TRUNCATE, .off = 5000}));
    write_at(f, 0, VALUE_MAX - 1, 1);
    assert_values(f, f->store);
}

TEST(a_plain_value_that_is_edited_leaves_no_plain_row)
{
    FIXTURE(f);
    struct bytes row;
    put_value(f, 0, BLOCK);
    write_at(f, 0, 7, 7);
    assert_values(f, f->store);
    struct store *t = f->store->tables;
    T_ERR(ERR_NOT_FOUND, t->ops->get(t, NULL, key_of(0), &f->arena, &row));
}

static bool edit_at_second_lookup(void *f)
{
    static unsigned n_lookups;
    if (++n_lookups == 2)
        write_at(f, 0, 7, 7);
    return false;
}

TEST(a_read_finds_a_plain_value_that_becomes_a_map_meanwhile)
{
    FIXTURE(f);
    struct bytes got;
    put_value(f, 0, BLOCK);
    write_blocks(f, 1, 1);
    store_mem_disk_set_misses(f->disk, edit_at_second_lookup, f);
    T_OK(f->store->ops->try_get(f->store, NULL, key_of(0), &f->arena, &got));
    assert_bytes(got, f->expected[0]);
}

/* --- crashes ---------------------------------------------------------------------------------- */

TEST(a_file_is_not_continued_after_a_restart)
{
    FIXTURE(f);
    write_blocks(f, 0, 1);
    T_OK(try_flush(f));
    reopen(f);
    write_blocks(f, 1, 1);
    T_OK(try_flush(f));
    assert_string_not_equal(locate(f, 0, 0).path, locate(f, 1, 0).path);
    assert_values(f, f->store);
}

TEST(flushed_pages_survive_a_power_loss)
{
    FIXTURE(f);
    write_blocks(f, 0, FILE_BLOCKS + 1);
    T_OK(try_flush(f));
    reopen(f);
    assert_values(f, f->store);
}

TEST(a_batch_that_survives_without_a_flush_has_its_pages)
{
    FIXTURE(f);
    write_blocks(f, 0, FILE_BLOCKS + 1);
    store_mem_crash(TAKE(f->store), SIZE_MAX);
    reopen(f);
    assert_values(f, f->store);
}

static int fail_sync(struct store_file *file)
{
    return -ERR_IO;
}

TEST(a_failed_sync_fails_every_later_flush)
{
    FIXTURE(f);
    const struct store_files real = *f->fs;
    write_blocks(f, 0, 1);
    f->fs->sync = fail_sync;
    T_ERR(ERR_IO, try_flush(f));
    *f->fs = real;
    T_ERR(ERR_IO, f->store->tables->ops->flush_now(f->store->tables));
    T_ERR(ERR_IO, try_edit(f, 1, 0, NULL));
}

TEST(files_that_a_crash_leaves_unused_are_removed_by_collection_and_not_by_the_opening)
{
    FIXTURE(f);
    write_blocks(f, 0, 3 * FILE_BLOCKS);
    reopen(f);
    assert_int_equal(count_files(f), 2);
    collect(f);
    assert_int_equal(count_files(f), 0);
}

/* --- removing files --------------------------------------------------------------------------- */

TEST(an_emptied_file_stays_until_that_is_flushed)
{
    FIXTURE(f);
    fill_files(f, 3);
    const struct bytes before = keep(f, 0);
    delete_all(f);
    f->store->ops->collect(f->store, 0); /* no room for a flush */
    reopen(f);
    assert_shows(f->store, NULL, 0, before);
}

TEST(emptied_files_go_although_the_owner_never_flushes)
{
    FIXTURE(f);
    fill_files(f, 100);
    delete_all(f);
    collect(f);
    assert_int_equal(count_files(f), 0);
    assert_int_equal(f->store->usage.bytes, 0);
    assert_int_equal(f->store->usage.freed, 100 * FILE_BYTES);
}

TEST(a_file_that_a_map_needs_stays_although_its_count_is_0)
{
    FIXTURE(f);
    const uint8_t counts[12] = {0, 0, 0, 0, FILE_PAGES, 0, 0, 0, FILE_BLOCKS};
    fill_files(f, 1);
    const struct store_write w = {STORE_PUT, file_row_key(&f->arena, ROW_FILE, 1),
                                  bytes_of(counts, sizeof(counts))};
    T_OK(f->store->tables->ops->write(f->store->tables, &w, 1));
    T_OK(try_flush(f));
    reopen(f);
    collect(f);
    assert_values(f, f->store);
    T_ERR(ERR_CORRUPT, pages_audit(f->store->pages, NULL));
    close_store(f);
}

TEST(a_view_keeps_its_files_and_no_newer_ones)
{
    FIXTURE(f);
    fill_files(f, 1);
    const struct bytes before = keep(f, 0);
    struct store_view *view = f->store->ops->view_open(f->store);
    fill_files(f, 3);
    delete_all(f);
    T_OK(try_flush(f));
    collect(f);
    assert_shows(f->store, view, 0, before);
    assert_int_equal(count_files(f), 1);
    f->store->ops->view_close(f->store, view);
    collect(f);
    assert_int_equal(count_files(f), 0);
}

TEST(an_iterator_keeps_its_files)
{
    FIXTURE(f);
    struct bytes key, value;
    fill_files(f, 2);
    const struct bytes before = keep(f, 0);
    struct store_iter *it = f->store->ops->iter_open(f->store, NULL, BYTES_NONE, BYTES_NONE);
    delete_all(f);
    collect(f);
    assert_true(f->store->ops->iter_next(it, &key, &value));
    assert_bytes(value, before);
    T_OK(f->store->ops->iter_close(it));
}

static void delete_and_collect(struct fixture *f)
{
    delete_all(f);
    T_OK(try_flush(f));
    collect(f);
}

TEST(a_read_keeps_the_files_that_it_has_yet_to_open)
{
    FIXTURE(f);
    fill_files(f, 2);
    write_at(f, 0, PAGE_BYTES, PAGE_BYTES);
    T_OK(try_flush(f));
    reopen(f);
    watch(f);
    watched.before_read = delete_and_collect;
    assert_shows(f->store, NULL, 0, keep(f, 0));
    assert_null(watched.before_read);
}

/* --- checkpoints ------------------------------------------------------------------------------ */

static void assert_checkpoint_shows(struct fixture *f, unsigned value, struct bytes want)
{
    struct store *s;
    T_OK(store_mem_open(f->disk, "/checkpoint", &s));
    assert_shows(s, NULL, value, want);
    assert_audit(s);
    s->ops->close(s);
}

TEST(a_checkpoint_outlives_the_files_of_its_store)
{
    FIXTURE(f);
    write_blocks(f, 0, FILE_BLOCKS + 1);
    const struct bytes last = keep(f, FILE_BLOCKS);
    T_OK(f->store->ops->checkpoint(f->store, "/checkpoint", NULL));
    delete_and_collect(f);
    assert_int_equal(count_files(f), 0);
    assert_checkpoint_shows(f, FILE_BLOCKS, last);
}

TEST(a_checkpoint_that_is_being_made_keeps_its_files)
{
    FIXTURE(f);
    fill_files(f, 3);
    const struct bytes before = keep(f, FILE_BLOCKS);
    watch(f);
    watched.before_link = delete_and_collect;
    T_OK(f->store->ops->checkpoint(f->store, "/checkpoint", NULL));
    assert_checkpoint_shows(f, FILE_BLOCKS, before);
}

TEST(the_files_of_a_checkpoint_never_grow)
{
    FIXTURE(f);
    write_blocks(f, 0, 1);
    T_OK(f->store->ops->checkpoint(f->store, "/checkpoint", NULL));
    write_blocks(f, 1, 1);
    T_OK(try_flush(f));
    g_autoptr(GArray) files = page_files(f, "/checkpoint");
    assert_int_equal(file_list_at(files, 0)->size, BLOCK);
}

/* --- copying ---------------------------------------------------------------------------------- */

static void overwrite_first_page(struct fixture *f)
{
    write_at(f, 0, 0, PAGE_BYTES);
}

TEST(the_collector_keeps_a_write_that_overtakes_it)
{
    FIXTURE(f);
    fill_files(f, 2);
    for (unsigned i = 1; i < FILE_BLOCKS; i++)
        delete_value(f, i);
    const char *victim = locate(f, 0, 0).path;
    watch(f);
    watched.before_read = overwrite_first_page;
    collect(f);
    assert_false(file_exists(f, victim));
    assert_values(f, f->store);
}

TEST(files_that_a_checkpoint_links_are_not_copied)
{
    FIXTURE(f);
    fill_files(f, 100);
    T_OK(f->store->ops->checkpoint(f->store, "/checkpoint", NULL));
    delete_every_other(f);
    watch(f);
    f->store->ops->collect(f->store, GIB(1));
    assert_int_equal(watched.written, 0);
    T_OK(f->fs->remove_dir(f->fs, "/checkpoint"));
    collect(f);
    assert_true(files_bytes(f) < 70 * FILE_BYTES);
}

TEST(pages_that_were_copied_do_not_count_as_freed)
{
    FIXTURE(f);
    fill_files(f, 20);
    delete_every_other(f);
    collect(f);
    assert_int_equal(f->store->usage.freed, 20 * FILE_BYTES - files_bytes(f));
}

TEST(many_small_files_are_joined)
{
    FIXTURE(f);
    for (unsigned i = 0; i < 20; i++) {
        write_at(f, i, 0, PAGE_BYTES);
        T_OK(try_flush(f));
        reopen(f);
    }
    collect(f);
    assert_int_equal(count_files(f), 1);
    assert_values(f, f->store);
}

/* Returns the bytes that reach the disk for each 100 that are written. */
static uint64_t overwrite_at_random(uint32_t n)
{
    FIXTURE(f);
    const unsigned n_values = 256, n_writes = n_values * (BLOCK / n);
    const uint64_t data = (uint64_t)n_values * BLOCK;
    uint64_t peak = 0;
    write_blocks(f, 0, n_values);
    watch(f);
    for (unsigned i = 0; i < 3 * n_writes; i++) {
        if (i == n_writes)
            watched.written = 0;
        write_at(f, (unsigned)rng_below(&f->rng, n_values),
                 (uint32_t)rng_below(&f->rng, BLOCK / n) * n, n);
        if (i % (FILE_BYTES / n) > 0)
            continue;
        peak = MAX(peak, files_bytes(f));
        f->store->ops->collect(f->store, GIB(1));
    }
    const uint64_t cost = watched.written * 100 / (2 * data);
    print_message("files: %u%% of the data at most; written: %u%%\n", (unsigned)(peak * 100 / data),
                  (unsigned)cost);
    assert_true(peak * 10 < data * 13);
    assert_values(f, f->store);
    assert_int_equal(pages_count_damage(f->store->pages).found, 0);
    return cost;
}

TEST(random_overwrites_of_4_kib_take_less_than_1_3_times_the_data)
{
    assert_true(overwrite_at_random(PAGE_BYTES) < 450);
}

TEST(random_overwrites_of_64_kib_take_less_than_1_3_times_the_data)
{
    assert_true(overwrite_at_random(BLOCK) < 250);
}

/* --- pages that the log has written ----------------------------------------------------------- */

#define LOG_FILE "/wal/side.pages"

/* Writes a block by an offer of these pages of the log's file. */
static void write_offered(struct fixture *f, struct store_file *log, unsigned value)
{
    struct store_patch patch = {.data = draw_bytes(f, &f->arena, BLOCK)};
    T_OK(watched.real.append(log, patch.data));
    T_OK(f->fs->sync(log));
    pages_offer(f->store->pages, &(struct page_offer){patch.data.p, BLOCK_PAGES, LOG_FILE,
                                                      FOREIGN_FILE_BIT | 7, value * BLOCK_PAGES});
    T_OK(try_edit(f, value, NOTHING, &patch));
    pages_withdraw_offers(f->store->pages);
}

static struct store_file *begin_log(struct fixture *f)
{
    struct store_file *log = NULL;
    write_blocks(f, 100, 1);
    T_OK(try_flush(f));
    T_OK(f->fs->make_dir(f->fs, "/wal"));
    T_OK(f->fs->create(f->fs, LOG_FILE, &log));
    watch(f);
    return log;
}

TEST(offered_pages_are_not_written_again_and_outlive_the_log)
{
    FIXTURE(f);
    struct store_file *log = begin_log(f);
    write_offered(f, log, 0);
    write_offered(f, log, 1);
    f->fs->close(log);
    T_OK(try_flush(f));
    T_OK(f->fs->remove(f->fs, LOG_FILE));
    reopen(f);
    assert_int_equal(watched.written, 0);
    assert_values(f, f->store);
}

TEST(an_offered_file_that_was_emptied_and_removed_can_be_linked_again)
{
    FIXTURE(f);
    struct store_file *log = begin_log(f);
    write_offered(f, log, 0);
    const char *path = locate(f, 0, 0).path;
    delete_value(f, 0);
    T_OK(try_flush(f));
    collect(f);
    assert_false(file_exists(f, path));
    write_offered(f, log, 1);
    f->fs->close(log);
    assert_string_equal(locate(f, 1, 0).path, path);
    assert_values(f, f->store);
}

TEST(the_logs_file_is_collected_as_soon_as_the_log_lets_go_of_it)
{
    FIXTURE(f);
    struct store_file *log = begin_log(f);
    write_offered(f, log, 0);
    write_offered(f, log, 1);
    f->fs->close(log);
    const char *path = locate(f, 0, 0).path;
    delete_value(f, 0);
    f->store->ops->collect(f->store, GIB(1));
    assert_true(file_exists(f, path));
    T_OK(f->fs->remove(f->fs, LOG_FILE));
    f->store->ops->collect(f->store, GIB(1));
    assert_false(file_exists(f, path));
}

static struct {
    struct fixture *f;
    struct store_file *log;
} overtaking;

static int offer_and_remove(struct store_files *fs, const char *path)
{
    fs->remove = watched.real.remove;
    write_offered(overtaking.f, overtaking.log, 1);
    return fs->remove(fs, path);
}

TEST(an_offered_file_that_is_being_removed_takes_no_more_pages)
{
    FIXTURE(f);
    overtaking.f = f;
    overtaking.log = begin_log(f);
    write_offered(f, overtaking.log, 0);
    delete_value(f, 0);
    T_OK(try_flush(f));
    f->fs->remove = offer_and_remove;
    collect(f);
    f->fs->close(overtaking.log);
    assert_int_equal(f->expected[1].n, BLOCK);
    assert_values(f, f->store);
}

/* --- a full disk ------------------------------------------------------------------------------ */

TEST(a_nearly_full_disk_gets_its_garbage_back_within_the_room_that_it_has)
{
    FIXTURE(f);
    fill_files(f, 20);
    watch(f);
    watched.capacity = files_bytes(f) + 2 * FILE_BYTES;
    f->store->short_of_room = true;
    delete_every_other(f);
    for (unsigned i = 0; i < 20; i++)
        f->store->ops->collect(f->store, watched.capacity - files_bytes(f));
    T_OK(try_flush(f));
    assert_int_equal(files_bytes(f), 10 * FILE_BYTES);
    assert_values(f, f->store);
}

TEST(a_disk_without_room_for_a_page_gets_emptied_files_back)
{
    FIXTURE(f);
    fill_files(f, 4);
    watch(f);
    watched.capacity = files_bytes(f);
    f->store->short_of_room = true;
    delete_all(f);
    f->store->ops->collect(f->store, KIB(300)); /* for the tables */
    assert_int_equal(count_files(f), 0);
}

TEST(a_store_that_takes_no_batch_still_removes_what_was_emptied_and_flushed)
{
    FIXTURE(f);
    fill_files(f, 3);
    for (unsigned i = 0; i < FILE_BLOCKS; i++)
        delete_value(f, i);
    T_OK(try_flush(f));
    const struct bytes unflushed = keep(f, FILE_BLOCKS);
    delete_all(f);
    store_mem_disk_set_room(f->disk, STORE_MEM_FULL);
    collect(f);
    assert_int_equal(count_files(f), 2);
    assert_int_equal(f->store->usage.bytes, 2 * FILE_BYTES);
    store_mem_disk_set_room(f->disk, STORE_MEM_ROOM);
    reopen(f);
    assert_shows(f->store, NULL, FILE_BLOCKS, unflushed);
}

TEST(pages_that_found_no_room_can_still_be_read)
{
    FIXTURE(f);
    watch(f);
    watched.capacity = 1;
    write_blocks(f, 0, 2);
    T_ERR(ERR_NO_SPACE, try_flush(f));
    T_ERR(ERR_NO_SPACE, try_edit(f, 2, 0, NULL));
    assert_values(f, f->store);
}

TEST(a_store_keeps_few_files_open_if_the_process_has_few_descriptors)
{
    FIXTURE(f);
    f->store->pages->config.descriptors = 400;
    write_blocks(f, 0, 100 * FILE_BLOCKS);
    T_OK(try_flush(f));
    assert_values(f, f->store);
    assert_in_range(f->store->pages->readers.length, 40, 50);
}

T_MAIN()
