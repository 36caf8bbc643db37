/* SPDX-License-Identifier: Apache-2.0 */
/* A store that has arrived from another node, in memory: what it takes from the local files. */
#include "cluster/store/pages/arrival.h"
#include "tests/unit/store/pages/damaged.h"

static struct store_files real;

TEST(a_store_that_has_arrived_takes_bad_pages_from_the_old_one_and_lists_the_rest)
{
    FIXTURE(f);
    FIXTURE(old);
    fill(old);
    write_at(old, 1, BAD * PAGE_BYTES, 1);
    close_store(f);
    f->dir = "/incoming";
    reopen(f);
    fill(f); /* draws the same bytes */
    flip(f, 0, BAD);
    flip(f, 1, BAD);
    T_OK(pages_verify(&(struct arrival){f->store->pages, old->store->pages}));
    reopen(f);
    assert_int_equal(counts(f).damaged, 1);
    assert_shows(f->store, NULL, 0, f->expected[0]);
    assert_int_equal(page_error(f, 1, BAD), STORE_DAMAGED);
    T_ERR(ERR_CANCELED, pages_verify(&(struct arrival){f->store->pages, .cancel = true}));
}

/* The checkpoint stands for a sender's state: its maps still name the bad place. */
TEST(a_store_that_reuses_a_file_keeps_a_page_that_the_old_one_has_repaired)
{
    FIXTURE(f);
    struct errmsg msg = {""};
    struct store *arrived;
    fill(f);
    T_OK_MSG(f->store->ops->checkpoint(f->store, "/incoming", &msg), &msg);
    flip(f, 0, BAD);
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
    repair(f, 0, f->expected[0], 0);
    T_OK(store_mem_open(f->disk, "/incoming", &arrived));
    T_OK(pages_verify(&(struct arrival){arrived->pages, f->store->pages}));
    assert_shows(arrived, NULL, 0, f->expected[0]);
    arrived->ops->close(arrived);
}

TEST(a_store_that_reuses_a_file_lists_what_the_old_one_knows_to_be_bad)
{
    FIXTURE(f);
    struct errmsg msg = {""};
    struct store *arrived;
    fill(f);
    T_OK_MSG(f->store->ops->checkpoint(f->store, "/incoming", &msg), &msg);
    flip(f, 0, BAD);
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
    T_OK(store_mem_open(f->disk, "/incoming", &arrived));
    T_OK(pages_verify(&(struct arrival){arrived->pages, f->store->pages}));
    assert_int_equal(pages_count_damage(arrived->pages).damaged, 1);
    arrived->ops->close(arrived);
}

static int vouch(void *answer, struct bytes key, size_t size)
{
    return *(const bool *)answer;
}

TEST(a_damaged_plain_value_that_was_written_to_takes_the_old_stores_copy_if_that_is_vouched_for)
{
    FIXTURE(f);
    FIXTURE(old);
    put_value(old, 0, BLOCK);
    put_value(f, 0, BLOCK); /* draws the same bytes */
    set_plain_readable(f, 0, false);
    write_at(f, 0, 10, 10);
    T_OK(pages_verify(&(struct arrival){f->store->pages, old->store->pages, .is_same = vouch,
                                        .arg = &(bool){false}}));
    assert_int_equal(page_error(f, 0, BAD), STORE_DAMAGED);
    T_OK(pages_verify(&(struct arrival){f->store->pages, old->store->pages, .is_same = vouch,
                                        .arg = &(bool){true}}));
    assert_int_equal(counts(f).damaged, 0);
    assert_shows(f->store, NULL, 0, f->expected[0]);
}

/* Opens a checkpoint that lacks all its page files. */
static struct store *open_bare_checkpoint(struct fixture *f)
{
    struct store *s;
    T_OK(f->store->ops->checkpoint(f->store, "/incoming", NULL));
    g_autoptr(GArray) files = page_files(f, "/incoming");
    for (guint i = 0; i < files->len; i++)
        T_OK(f->fs->remove(f->fs, t_path("/incoming", file_list_at(files, i)->name)));
    T_OK(store_mem_open(f->disk, "/incoming", &s));
    return s;
}

TEST(a_checkpoint_goes_without_an_absent_file_and_its_receiver_lists_the_pages)
{
    FIXTURE(f);
    struct store *arrived;
    fill(f);
    T_OK(f->fs->remove(f->fs, locate(f, 0, 0).path));
    T_OK(f->store->ops->checkpoint(f->store, "/incoming", NULL));
    T_OK(store_mem_open(f->disk, "/incoming", &arrived));
    T_OK(pages_verify(&(struct arrival){arrived->pages}));
    assert_int_equal(pages_count_damage(arrived->pages).found, FILE_PAGES);
    arrived->ops->close(arrived);
}

TEST(a_store_that_has_arrived_finds_a_page_in_the_old_ones_garbage)
{
    FIXTURE(f);
    fill(f);
    struct store *arrived = open_bare_checkpoint(f);
    const struct bytes before = keep(f, 0);
    write_at(f, 0, 10, 16);
    T_OK(pages_verify(&(struct arrival){arrived->pages, f->store->pages, {f->dir}}));
    assert_shows(arrived, NULL, 0, before);
    arrived->ops->close(arrived);
}

TEST(a_bad_page_takes_an_old_copy_that_has_only_some_of_its_writes)
{
    FIXTURE(f);
    FIXTURE(old);
    struct store_patch first = {.off = BAD * PAGE_BYTES + 2000, .data = bytes_str("first")};
    fill(old);
    fill_with_bad_page(f); /* draws the same bytes */
    T_OK(try_edit(old, 0, 0, &first));
    T_OK(try_edit(f, 0, 0, &first));
    write_at(f, 0, first.off + 2, 10);
    T_OK(pages_verify(&(struct arrival){f->store->pages, old->store->pages}));
    assert_healed(f);
}

static void write_text(struct fixture *f, uint32_t off, const char *text)
{
    struct store_patch patch = {.off = BAD * PAGE_BYTES + off, .data = bytes_str(text)};
    T_OK(try_edit(f, 0, 0, &patch));
}

static int catch_up_and_vouch(void *old, struct bytes key, size_t size)
{
    write_text(old, 100, "while it is good");
    write_text(old, 200, "while it is bad");
    return 1;
}

TEST(an_old_store_that_is_catching_up_gives_the_copy_that_was_vouched_for)
{
    FIXTURE(f);
    FIXTURE(old);
    fill(old);
    fill(f); /* draws the same bytes */
    write_text(f, 100, "while it is good");
    T_OK(try_flush(f));
    flip(f, 0, BAD);
    write_text(f, 200, "while it is bad");
    T_OK(pages_verify(&(struct arrival){f->store->pages, old->store->pages,
                                        .is_same = catch_up_and_vouch, .arg = old}));
    assert_healed(f);
}

static size_t bytes_read;

static int count_read(struct store_file *file, void *p, size_t n, uint64_t offset,
                      enum file_read how)
{
    bytes_read += n;
    return real.read_at(file, p, n, offset, how);
}

TEST(a_page_that_both_stores_know_to_be_bad_causes_no_search_of_the_old_files)
{
    FIXTURE(f);
    struct store *arrived;
    fill_with_bad_page(f);
    delete_value(f, 1); /* makes garbage */
    T_OK(f->store->ops->checkpoint(f->store, "/incoming", NULL));
    T_OK(store_mem_open(f->disk, "/incoming", &arrived));
    real = *f->fs;
    f->fs->read_at = count_read;
    T_OK(pages_verify(&(struct arrival){arrived->pages, f->store->pages, {f->dir}}));
    f->fs->read_at = real.read_at;
    arrived->ops->close(arrived);
    assert_in_range(bytes_read, 0, BLOCK);
}

static int fail_on_read(struct store_file *file, void *p, size_t n, uint64_t offset,
                        enum file_read how)
{
    fail_msg("a page was read");
    return -ERR_IO;
}

/* Returns how many files the store still needs. */
static unsigned adopt(struct fixture *f, struct store *arrived, struct pages *old)
{
    g_autoptr(GArray) missing = NULL;
    g_autoptr(GArray) gaps = NULL;
    struct arrival a = {arrived->pages, old, {f->dir}};
    uint64_t bytes;
    T_OK(pages_adopt(&a, &bytes));
    T_OK(pages_list_missing(&a, 0, &missing, &gaps));
    assert_audit(arrived);
    return missing->len;
}

TEST(pages_that_the_old_maps_name_are_adopted_without_a_read)
{
    FIXTURE(f);
    fill(f);
    struct store *arrived = open_bare_checkpoint(f);
    real = *f->fs;
    f->fs->read_at = fail_on_read;
    assert_int_equal(adopt(f, arrived, f->store->pages), 0);
    T_OK(pages_verify(&(struct arrival){arrived->pages, f->store->pages}));
    f->fs->read_at = real.read_at;
    arrived->ops->close(arrived);
    T_OK(store_mem_open(f->disk, "/incoming", &arrived));
    assert_values(f, arrived);
    arrived->ops->close(arrived);
}

TEST(without_old_maps_equal_pages_are_adopted_in_different_places)
{
    FIXTURE(f);
    fill(f);
    copy_value(f, 100, 0);
    struct store *arrived = open_bare_checkpoint(f);
    assert_int_equal(adopt(f, arrived, NULL), 0);
    assert_values(f, arrived);
    g_autoptr(GArray) files = page_files(f, "/incoming");
    assert_int_equal(files->len, count_files(f));
    arrived->ops->close(arrived);
}

TEST(a_page_that_is_known_to_be_bad_is_not_adopted)
{
    FIXTURE(f);
    fill(f);
    struct store *arrived = open_bare_checkpoint(f);
    flip(f, 0, BAD);
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
    assert_int_equal(adopt(f, arrived, f->store->pages), 1);
    arrived->ops->close(arrived);
}

/* Returns how many bytes a checkpoint of `sender` takes from the store in /old. */
static uint64_t bytes_adopted(struct fixture *sender, bool has_maps)
{
    struct store *arrived = open_bare_checkpoint(sender), *old;
    uint64_t bytes;
    T_OK(store_mem_open(sender->disk, "/old", &old));
    T_OK(pages_adopt(&(struct arrival){arrived->pages, has_maps ? old->pages : NULL, {"/old"}},
                     &bytes));
    assert_audit(arrived);
    arrived->ops->close(arrived);
    old->ops->close(old);
    return bytes;
}

static void write_bytes(struct fixture *f, unsigned value, uint32_t off, struct bytes data)
{
    T_OK(try_edit(f, value, off > 0 ? value : NOTHING,
                  &(struct store_patch){.off = off, .data = data}));
}

/* A CRC is linear, so adding its polynomial changes the page but not the checksum. */
static struct bytes colliding_page(struct fixture *f, const uint8_t *page)
{
    static const uint8_t polynomial[] = {1, 0xad, 0x93, 0xd2, 0x35, 0x94, 0xc9, 0x35, 0xa9};
    uint8_t *other = memcpy(arena_alloc(&f->arena, PAGE_BYTES), page, PAGE_BYTES);
    for (size_t i = 0; i < sizeof(polynomial); i++)
        other[i] ^= polynomial[i];
    assert_int_equal(page_checksum(other), page_checksum(page));
    return bytes_of(other, PAGE_BYTES);
}

/* The sender has only value 1, whose page BAD has the checksum of that of the local value 0. */
static uint64_t bytes_adopted_of_a_collision(bool has_maps)
{
    FIXTURE(f);
    write_blocks(f, 0, 1);
    T_OK(f->store->ops->checkpoint(f->store, "/old", NULL));
    write_blocks(f, 1, 1);
    write_bytes(f, 1, BAD * PAGE_BYTES, colliding_page(f, f->expected[0].p + BAD * PAGE_BYTES));
    delete_value(f, 0);
    return bytes_adopted(f, has_maps);
}

TEST(a_different_page_with_the_same_checksum_is_not_adopted_from_another_key)
{
    assert_int_equal(bytes_adopted_of_a_collision(true), 0);
}

TEST(without_old_maps_a_page_whose_neighbours_differ_is_not_adopted)
{
    assert_int_equal(bytes_adopted_of_a_collision(false), 0);
}

/* The sender has the first pages of the local value 0 under another key, in another place. */
static uint64_t bytes_adopted_of_a_copy(unsigned pages, bool has_maps)
{
    FIXTURE(f);
    write_blocks(f, 0, 1);
    T_OK(f->store->ops->checkpoint(f->store, "/old", NULL));
    write_bytes(f, 1, 0, bytes_of(keep(f, 0).p, pages * PAGE_BYTES));
    delete_value(f, 0);
    return bytes_adopted(f, has_maps);
}

TEST(pages_that_the_old_maps_have_under_other_keys_are_not_adopted)
{
    assert_int_equal(bytes_adopted_of_a_copy(BLOCK_PAGES, true), 0);
}

TEST(without_old_maps_two_adjacent_pages_are_adopted)
{
    assert_int_equal(bytes_adopted_of_a_copy(2, false), 2 * PAGE_BYTES);
}

TEST(without_old_maps_a_single_page_is_adopted_from_the_place_that_the_sender_names)
{
    FIXTURE(f);
    write_blocks(f, 0, 2);
    write_at(f, 0, BAD * PAGE_BYTES, 1);
    T_OK(f->store->ops->checkpoint(f->store, "/old", NULL));
    assert_int_equal(bytes_adopted(f, false), 2 * BLOCK);
}

/* Returns how many pages the gaps leave out. */
static uint32_t pages_in_gaps(struct store *arrived, unsigned gaps_max)
{
    g_autoptr(GArray) missing = NULL;
    g_autoptr(GArray) gaps = NULL;
    uint32_t pages = 0;
    T_OK(pages_list_missing(&(struct arrival){arrived->pages}, gaps_max, &missing, &gaps));
    assert_true(gaps->len <= gaps_max);
    for (guint i = 0; i < gaps->len; i++)
        pages += g_array_index(gaps, struct file_gap, i).n;
    return pages;
}

TEST(if_there_are_too_many_gaps_the_largest_are_left_out)
{
    FIXTURE(f);
    fill(f);
    write_at(f, 0, PAGE_BYTES, 1);
    delete_value(f, 2);
    struct store *arrived = open_bare_checkpoint(f);
    assert_int_equal(pages_in_gaps(arrived, 2), BLOCK_PAGES + 1);
    assert_int_equal(pages_in_gaps(arrived, 1), BLOCK_PAGES);
    assert_int_equal(pages_in_gaps(arrived, 0), 0);
    arrived->ops->close(arrived);
}

T_MAIN()
