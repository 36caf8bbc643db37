/* SPDX-License-Identifier: Apache-2.0 */
/* A checkpoint of RocksDB goes to another node without the files that it has. */
#include "cluster/store/state/delta.h"
#include <fcntl.h>
#include <sys/stat.h>
#include "cluster/base/limits.h"
#include "cluster/store/state/dir.h"
#include "cluster/store/state/file_ids.h"
#include "cluster/store/state/store.h"
#include "tests/lib/files_mem.h"
#include "tests/lib/t.h"

#define VALUE   KIB(100) /* one to a blob file */
#define CHUNK   KIB(32)
#define NO_STOP UINT64_MAX

struct replica {
    uint32_t id;
    const char *dir;
    struct store *store;
};

/* What a transfer did. */
struct outcome {
    unsigned values_sent; /* in whole blob files */
    uint32_t other;
    uint64_t other_bytes;
    bool keeps_other;
};

static void open_replica(struct replica *r)
{
    struct errmsg msg = {0};
    T_OK_MSG(store_rocks_open(r->dir, &r->store, &msg), &msg);
}

static void close_replica(struct replica *r)
{
    r->store->ops->close(r->store);
}

static struct replica replica(uint32_t id)
{
    struct replica r = {.id = id, .dir = t_path(t_tmpdir(), "store")};
    open_replica(&r);
    return r;
}

static void flushed(void *arg UNUSED, int err)
{
    T_OK(err);
}

/* Keys [from, to), each in a blob file of its own. */
static void fill(struct replica *r, uint8_t from, uint8_t to, char letter)
{
    static uint8_t value[VALUE];
    memset(value, letter, sizeof(value));
    for (uint8_t key = from; key < to; key++) {
        const struct store_write w = {STORE_PUT, bytes_of(&key, 1), bytes_of(value, sizeof(value))};
        T_OK(r->store->ops->write(r->store, &w, 1));
        r->store->ops->flush(r->store, flushed, NULL);
    }
}

static void assert_holds(struct replica *r, uint8_t from, uint8_t to, char letter)
{
    CLEANUP(arena_finish) struct arena a = {0};
    for (uint8_t key = from; key < to; key++) {
        struct bytes value;
        T_OK(r->store->ops->get(r->store, NULL, bytes_of(&key, 1), &a, &value));
        assert_int_equal(value.n, VALUE);
        assert_int_equal(value.p[VALUE / 2], letter);
    }
}

static struct delta_offer *offer_of(struct replica *r)
{
    static uint64_t random;
    const char *dir = t_path(t_tmpdir(), "checkpoint");
    struct delta_offer *o;
    struct errmsg msg = {0};
    T_OK_MSG(r->store->ops->checkpoint(r->store, dir, &msg), &msg);
    T_OK(delta_offer_create(store_files_posix(), r->dir, dir, ++random, &o));
    return o;
}

/* The stream from `offset` to `end`; gives the error of the first chunk that is refused. */
static int copy(const struct delta_offer *o, const struct delta_selection *s,
                struct delta_writer *w, uint64_t offset, uint64_t end)
{
    static uint8_t data[CHUNK];
    int err = 0;
    while (err == 0 && offset < end) {
        const struct delta_chunk c = delta_locate(o, s, offset, MIN(CHUNK, end - offset));
        uint32_t crc;
        T_OK(delta_read(o, &c, data, &crc));
        err = delta_write(w, bytes_of(data, c.n), crc);
        offset += c.n;
    }
    return err;
}

static struct delta_selection *negotiate(const struct delta_offer *o, struct delta_writer *w)
{
    struct delta_selection *s;
    T_OK(copy(o, NULL, w, 0, delta_offer_list_size(o)));
    T_OK(delta_select(o, delta_writer_plan(w)->needed, delta_writer_plan(w)->gaps, &s));
    assert_int_equal(delta_selection_size(s), delta_writer_plan(w)->size);
    return s;
}

static const char *new_dir_of(const struct replica *r)
{
    g_autofree char *parent = g_path_get_dirname(r->dir);
    return t_path(parent, "new");
}

static struct delta_writer *writer_of(const struct replica *to, uint32_t sender)
{
    return delta_writer_create(store_files_posix(), to->dir, new_dir_of(to), sender);
}

static void install(struct replica *r)
{
    const char *new_dir = new_dir_of(r);
    close_replica(r);
    T_OK(dir_replace(new_dir, r->dir));
    T_OK(dir_remove(new_dir));
    open_replica(r);
}

/* Breaks off after `stop` bytes of files; installs the state if it gets to the end. */
static struct outcome transfer(struct replica *from, struct replica *to, uint64_t stop)
{
    struct delta_offer *o = offer_of(from);
    struct delta_writer *w = writer_of(to, from->id);
    struct delta_selection *s = negotiate(o, w);
    const struct delta_plan *plan = delta_writer_plan(w);
    const uint64_t begin = delta_offer_list_size(o), bytes = MIN(plan->size - begin, stop);
    const struct outcome outcome = {(unsigned)(bytes / VALUE), plan->other, plan->other_bytes,
                                    plan->keeps_other};
    T_OK(copy(o, s, w, begin, begin + bytes));
    if (stop == NO_STOP) {
        T_OK(delta_finish(w));
        install(to);
    }
    delta_selection_destroy(s);
    delta_writer_destroy(w);
    delta_offer_destroy(o);
    return outcome;
}

static unsigned values_sent(struct replica *from, struct replica *to)
{
    return transfer(from, to, NO_STOP).values_sent;
}

static const char *first_blob(const struct replica *r)
{
    g_autoptr(GArray) files = NULL;
    T_OK(store_files_posix()->list(store_files_posix(), r->dir, &files));
    for (guint i = 0; i < files->len; i++)
        if (g_str_has_suffix(file_list_at(files, i)->name, ".blob"))
            return t_path(r->dir, file_list_at(files, i)->name);
    fail_msg("no blob file in %s", r->dir);
    return NULL;
}

static struct stat stat_of(const char *path)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    return st;
}

/* Node 1 has six values, and nodes 2 and 3 are empty. */
static struct replica one, two, three;

static int set_up(void **state UNUSED)
{
    one = replica(1);
    two = replica(2);
    three = replica(3);
    fill(&one, 0, 6, 'a');
    return 0;
}

static int tear_down(void **state UNUSED)
{
    close_replica(&one);
    close_replica(&two);
    close_replica(&three);
    return 0;
}

TEST_WITH(an_empty_node_gets_all_files, set_up, tear_down)
{
    assert_int_equal(values_sent(&one, &two), 6);
    assert_holds(&two, 0, 6, 'a');
}

TEST_WITH(a_further_round_sends_only_the_new_files, set_up, tear_down)
{
    values_sent(&one, &two);
    fill(&one, 6, 8, 'b');
    assert_int_equal(values_sent(&one, &two), 2);
    assert_holds(&two, 0, 6, 'a');
    assert_holds(&two, 6, 8, 'b');
}

TEST_WITH(a_file_that_is_reused_takes_no_more_space, set_up, tear_down)
{
    values_sent(&one, &two);
    const ino_t before = stat_of(first_blob(&two)).st_ino;
    values_sent(&one, &two);
    assert_int_equal(stat_of(first_blob(&two)).st_ino, before);
    assert_int_equal(stat_of(first_blob(&two)).st_nlink, 1);
}

TEST_WITH(a_restart_of_the_sender_changes_no_identity, set_up, tear_down)
{
    values_sent(&one, &two);
    close_replica(&one);
    open_replica(&one);
    assert_int_equal(values_sent(&one, &two), 0);
}

TEST_WITH(a_transfer_that_broke_off_keeps_the_files_that_were_whole, set_up, tear_down)
{
    transfer(&one, &two, 4 * VALUE + VALUE / 2);
    assert_int_equal(values_sent(&one, &two), 2);
    assert_holds(&two, 0, 6, 'a');
    assert_false(delta_has_partial(store_files_posix(), two.dir));
}

TEST_WITH(files_keep_their_identity_when_they_are_passed_on, set_up, tear_down)
{
    values_sent(&one, &two);
    values_sent(&one, &three);
    fill(&two, 6, 7, 'b');
    assert_int_equal(values_sent(&two, &three), 1);
    assert_int_equal(values_sent(&three, &one), 1);
    assert_holds(&one, 6, 7, 'b');
}

TEST_WITH(a_file_of_another_store_is_not_reused_though_name_size_and_time_agree, set_up, tear_down)
{
    fill(&two, 0, 6, 'b');
    const struct stat st = stat_of(first_blob(&one));
    assert_string_equal(strrchr(first_blob(&one), '/'), strrchr(first_blob(&two), '/'));
    assert_int_equal(stat_of(first_blob(&two)).st_size, st.st_size);
    assert_int_equal(
        utimensat(AT_FDCWD, first_blob(&two), (struct timespec[]){st.st_atim, st.st_mtim}, 0), 0);
    values_sent(&one, &three);
    assert_int_equal(values_sent(&two, &three), 6);
    assert_holds(&three, 0, 6, 'b');
}

/* The worst case: the catalog is newer than the rest, as in a copy that was made file by file. */
TEST_WITH(a_store_that_was_restored_gives_new_identities_to_the_numbers_that_it_uses_again, set_up,
          tear_down)
{
    close_replica(&one);
    t_shell("cp -a %s %s.copy", one.dir, one.dir);
    open_replica(&one);
    fill(&one, 6, 8, 'b');
    values_sent(&one, &two);
    close_replica(&one);
    t_shell("cd %s/.. && cp store/" FILE_IDS_NAME
            " store.copy && rm -r store && mv store.copy store",
            one.dir);
    open_replica(&one);
    fill(&one, 6, 8, 'c');
    assert_int_equal(values_sent(&one, &two), 2);
    assert_holds(&two, 6, 8, 'c');
}

TEST_WITH(a_damaged_catalog_costs_only_a_whole_transfer, set_up, tear_down)
{
    values_sent(&one, &two);
    t_shell("truncate -s -1 %s/" FILE_IDS_NAME, two.dir);
    assert_int_equal(values_sent(&one, &two), 6);
    assert_holds(&two, 0, 6, 'a');
}

TEST_WITH(the_files_of_a_former_sender_are_kept_and_reported, set_up, tear_down)
{
    fill(&two, 0, 6, 'a');
    transfer(&one, &three, 4 * VALUE + VALUE / 2);
    const struct outcome second = transfer(&two, &three, VALUE);
    assert_int_equal(second.other, one.id);
    assert_int_equal(second.other_bytes / VALUE, 4);
    assert_true(second.keeps_other);
    assert_int_equal(values_sent(&one, &three), 2);
}

TEST_WITH(only_the_files_of_one_former_sender_are_kept, set_up, tear_down)
{
    struct replica four = replica(4);
    fill(&two, 0, 6, 'a');
    fill(&four, 0, 6, 'a');
    transfer(&one, &three, 2 * VALUE + VALUE / 2);
    transfer(&two, &three, 4 * VALUE + VALUE / 2);
    assert_int_equal(transfer(&four, &three, 0).other, two.id);
    assert_int_equal(values_sent(&one, &three), 6);
    close_replica(&four);
}

TEST_WITH(a_sender_that_no_longer_has_the_files_is_not_reported_again, set_up, tear_down)
{
    fill(&two, 0, 6, 'a');
    values_sent(&one, &three);
    assert_int_equal(transfer(&two, &three, 0).other, one.id);
    close_replica(&one);
    one = replica(1);
    transfer(&one, &three, 0);
    assert_int_equal(transfer(&two, &three, 0).other, 0);
}

TEST_WITH(what_other_senders_have_left_can_be_discarded_alone, set_up, tear_down)
{
    fill(&two, 0, 6, 'a');
    transfer(&one, &three, 2 * VALUE + VALUE / 2);
    transfer(&two, &three, 4 * VALUE + VALUE / 2);
    T_OK(delta_discard(store_files_posix(), three.dir, two.id));
    assert_false(transfer(&two, &three, 0).keeps_other);
    assert_int_equal(values_sent(&two, &three), 2);
}

TEST_WITH(a_chunk_of_another_file_than_the_receiver_expects_is_refused, set_up, tear_down)
{
    struct delta_offer *o = offer_of(&one);
    struct delta_writer *w = writer_of(&two, one.id);
    struct delta_selection *agreed = negotiate(o, w), *other = NULL;
    const struct bytes needed = delta_writer_plan(w)->needed;
    g_autofree uint8_t *without_first = g_memdup2(needed.p, needed.n);
    /* The list may begin with an empty file, whose absence changes no byte of the stream. */
    for (unsigned i = 0; !other || delta_selection_size(other) == delta_selection_size(agreed);
         i++) {
        assert_true(i < 8);
        without_first[0] &= (uint8_t)~(1u << i);
        delta_selection_destroy(other);
        T_OK(delta_select(o, bytes_of(without_first, needed.n), BYTES_NONE, &other));
    }
    T_ERR(ERR_CORRUPT, copy(o, other, w, delta_offer_list_size(o), delta_offer_list_size(o) + 100));
    delta_selection_destroy(agreed);
    delta_selection_destroy(other);
    delta_writer_destroy(w);
    delta_offer_destroy(o);
}

TEST_WITH(a_stream_that_ends_early_makes_no_store, set_up, tear_down)
{
    struct delta_offer *o = offer_of(&one);
    struct delta_writer *w = writer_of(&two, one.id);
    struct delta_selection *s = negotiate(o, w);
    T_OK(copy(o, s, w, delta_offer_list_size(o), delta_selection_size(s) - 1));
    T_ERR(ERR_CORRUPT, delta_finish(w));
    delta_selection_destroy(s);
    delta_writer_destroy(w);
    delta_offer_destroy(o);
}

TEST(a_list_with_a_name_that_leaves_the_directory_is_refused)
{
    static const char *const names[] = {"../x", "a/b", "..", ""};
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        CLEANUP(enc_finish) struct enc e = {0};
        g_autoptr(GArray) list = file_list_create();
        GArray *decoded;
        g_array_append_vals(list, &(struct listed_file){.name = g_strdup(names[i])}, 1);
        file_list_encode(list, &e);
        T_ERR(ERR_CORRUPT, file_list_decode(enc_view(&e), &decoded));
    }
}

/* 1.5 TiB in blob files of 16 MiB. */
TEST(the_list_may_be_longer_than_any_frame)
{
    enum { FILES = 100000 };
    struct store_files *fs = files_mem_create();
    struct delta_offer *o;
    T_OK(fs->make_dir(fs, "/from"));
    for (unsigned i = 0; i < FILES; i++) {
        g_autofree char *path = g_strdup_printf("/from/%06u.blob", i);
        struct store_file *f;
        T_OK(fs->create(fs, path, &f));
        T_OK(fs->append(f, bytes_str("x")));
        fs->close(f);
    }
    T_OK(delta_offer_create(fs, "/from", "/from", 1, &o));
    assert_true(delta_offer_list_size(o) > FRAME_BODY_MAX);
    struct delta_writer *w = delta_writer_create(fs, "/to", "/new", 1);
    struct delta_selection *s = negotiate(o, w);
    assert_int_equal(delta_selection_size(s), delta_offer_list_size(o) + FILES);
    delta_selection_destroy(s);
    delta_writer_destroy(w);
    delta_offer_destroy(o);
    files_mem_destroy(fs);
}

#define GAPPY "0000000000000001.pages"

/* The sender has one page file of four pages, which are filled with their numbers from 1 on. */
static struct delta_offer *offer_four_pages(struct store_files *fs)
{
    uint8_t page[PAGE_BYTES];
    struct store_file *f;
    struct delta_offer *o;
    T_OK(fs->make_dir(fs, "/from"));
    T_OK(fs->create(fs, "/from/" GAPPY, &f));
    for (int i = 1; i <= 4; i++)
        T_OK(fs->append(f, bytes_of(memset(page, i, sizeof(page)), sizeof(page))));
    T_OK(fs->sync(f));
    fs->close(f);
    T_OK(delta_offer_create(fs, "/from", "/from", 1, &o));
    return o;
}

TEST(a_file_with_gaps_has_holes_there_and_is_not_taken_for_the_senders)
{
    static const struct file_gap outer[] = {{0, 0, 1}, {0, 3, 1}};
    struct store_files *fs = files_mem_create();
    struct delta_offer *o = offer_four_pages(fs);
    struct delta_writer *w = delta_writer_create(fs, "/to", "/new", 1);
    g_autoptr(GArray) wanted = file_list_create();
    g_autoptr(GArray) gaps = g_array_new(FALSE, FALSE, sizeof(struct file_gap));
    struct delta_selection *s;
    g_array_append_vals(wanted, &(struct listed_file){.name = g_strdup(GAPPY)}, 1);
    g_array_append_vals(gaps, outer, ARRAY_LEN(outer));
    delta_writer_defer_pages(w);
    delta_selection_destroy(negotiate(o, w));
    T_OK(delta_finish(w));
    T_OK(delta_ask_deferred(w, wanted, gaps));
    const struct delta_plan *plan = delta_writer_plan(w);
    T_OK(delta_select(o, plan->needed, plan->gaps, &s));
    assert_int_equal(delta_selection_size(s), plan->list_size + 2 * PAGE_BYTES);
    T_OK(copy(o, s, w, plan->list_size, plan->size));
    T_OK(delta_finish(w));
    for (unsigned i = 0; i < 4; i++) {
        uint8_t byte;
        T_OK(fs->read(fs, "/new/" GAPPY, &byte, 1, i * PAGE_BYTES));
        assert_int_equal(byte, i % 3 == 0 ? 0 : i + 1);
    }
    delta_selection_destroy(s);
    delta_writer_destroy(w);

    files_mem_exchange(fs, "/new", "/installed");
    const char *const stores[] = {"/to", "/installed"};
    for (size_t i = 0; i < ARRAY_LEN(stores); i++) {
        w = delta_writer_create(fs, stores[i], "/new", 1);
        delta_selection_destroy(negotiate(o, w));
        assert_int_equal(delta_writer_plan(w)->reused, 0);
        delta_writer_destroy(w);
    }
    assert_non_null(files_mem_find(fs, "/to/partial/" GAPPY));
    delta_offer_destroy(o);
    files_mem_destroy(fs);
}

/* Returns the first byte of the copy that is in partial/ afterwards. */
static uint8_t receive_with_gap(struct store_files *fs, struct delta_offer *o, struct file_gap gap)
{
    struct delta_writer *w = delta_writer_create(fs, "/to", "/new", 1);
    g_autoptr(GArray) wanted = file_list_create();
    g_autoptr(GArray) gaps = g_array_new(FALSE, FALSE, sizeof(struct file_gap));
    struct delta_selection *s;
    uint8_t byte;
    g_array_append_vals(wanted, &(struct listed_file){.name = g_strdup(GAPPY)}, 1);
    g_array_append_val(gaps, gap);
    delta_writer_defer_pages(w);
    delta_selection_destroy(negotiate(o, w));
    T_OK(delta_finish(w));
    T_OK(delta_ask_deferred(w, wanted, gaps));
    const struct delta_plan *plan = delta_writer_plan(w);
    T_OK(delta_select(o, plan->needed, plan->gaps, &s));
    T_OK(copy(o, s, w, plan->list_size, plan->size));
    delta_selection_destroy(s);
    delta_writer_destroy(w);
    T_OK(fs->read(fs, "/to/partial/" GAPPY, &byte, 1, 0));
    return byte;
}

TEST(of_two_copies_with_gaps_the_fuller_one_is_kept)
{
    struct store_files *fs = files_mem_create();
    struct delta_offer *o = offer_four_pages(fs);
    assert_int_equal(receive_with_gap(fs, o, (struct file_gap){0, 0, 3}), 0);
    assert_int_equal(receive_with_gap(fs, o, (struct file_gap){0, 3, 1}), 1);
    assert_int_equal(receive_with_gap(fs, o, (struct file_gap){0, 0, 2}), 1);
    delta_offer_destroy(o);
    files_mem_destroy(fs);
}

TEST(gaps_that_overlap_or_lie_outside_the_needed_files_are_refused)
{
    static const uint32_t wrong[][6] = {
        {0, 0, 2, 0, 1, 1}, {0, 0, 1, 0, 3, 2}, {0, 0, 1, 1, 0, 1}, {0, 0, 1, 0, 2, UINT32_MAX}};
    struct store_files *fs = files_mem_create();
    struct delta_offer *o = offer_four_pages(fs);
    struct delta_selection *s;
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        CLEANUP(enc_finish) struct enc gaps = {0};
        for (size_t k = 0; k < ARRAY_LEN(wrong[i]); k++)
            enc_u32(&gaps, wrong[i][k]);
        T_ERR(ERR_INVALID, delta_select(o, bytes_str("\x01"), enc_view(&gaps), &s));
    }
    delta_offer_destroy(o);
    files_mem_destroy(fs);
}

T_MAIN()
