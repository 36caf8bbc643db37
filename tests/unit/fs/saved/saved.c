/* SPDX-License-Identifier: Apache-2.0 */
/* The file of the saved state: what the next process finds in it, also after a kill or damage. */
#include "fs/saved/records.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/rng.h"
#include "tests/lib/t.h"

#define FIRST_CHUNK 65536

static struct saved *open_state(int fd)
{
    struct saved *s = NULL;
    struct errmsg msg;
    T_OK_MSG(saved_open(fd, &s, &msg), &msg);
    return s;
}

/* Its contents follow from its size. */
static void *add_text(struct saved *s, size_t n)
{
    struct saved_synth_text *r = saved_prepare(s, sizeof(*r) + n);
    r->handle = n;
    memset(r->text, (int)(n % 251) + 1, n);
    saved_commit(r, SAVED_SYNTH_TEXT);
    return r;
}

static guint count_whole_texts(int fd)
{
    struct saved *s = open_state(fd);
    g_autoptr(GPtrArray) all = saved_inherit(s, SAVED_SYNTH_TEXT);
    for (guint i = 0; i < all->len; i++) {
        const struct saved_synth_text *r = all->pdata[i];
        g_autofree char *text = g_strnfill(r->handle, (char)(r->handle % 251 + 1));
        assert_int_equal(saved_size(r), sizeof(*r) + r->handle);
        assert_true(memcmp(r->text, text, r->handle) == 0);
    }
    saved_close(s);
    return all->len;
}

static void change_at_random(struct saved *s, GPtrArray *live, struct rng *rng)
{
    if (rng_below(rng, 200) < live->len)
        saved_remove(g_ptr_array_steal_index_fast(live, (guint)rng_below(rng, live->len)));
    else
        g_ptr_array_add(live, add_text(s, rng_below(rng, UINT64_C(1) << rng_below(rng, 20))));
}

TEST(the_next_process_finds_the_committed_records_and_no_others)
{
    const int fd = memfd_create("state", 0);
    struct rng rng = t_rng();
    for (int process = 0; process < 10; process++) {
        struct saved *s = open_state(fd);
        g_autoptr(GPtrArray) live = saved_inherit(s, SAVED_SYNTH_TEXT);
        for (int i = 0; i < 300; i++)
            change_at_random(s, live, &rng);
        (void)saved_prepare(s, 100);
        saved_close(s);
        assert_int_equal(count_whole_texts(fd), live->len);
    }
    close(fd);
}

TEST(a_kill_at_any_moment_leaves_only_whole_records)
{
    const int fd = memfd_create("state", 0);
    struct rng rng = t_rng();
    saved_close(open_state(fd));
    for (int process = 0; process < 50; process++) {
        const useconds_t life_us = 1 + (useconds_t)rng_below(&rng, 3000);
        const pid_t pid = fork();
        int status;
        if (pid == 0) {
            (void)signal(SIGALRM, SIG_DFL);
            ualarm(life_us, 0);
            struct saved *s = open_state(fd);
            for (GPtrArray *live = saved_inherit(s, SAVED_SYNTH_TEXT);;)
                change_at_random(s, live, &rng);
        }
        assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_int_equal(status, SIGALRM);
        (void)count_whole_texts(fd);
    }
    close(fd);
}

TEST(a_tail_is_added_as_zeros_and_then_kept)
{
    const int fd = memfd_create("state", 0);
    for (uint64_t process = 0; process < 2; process++) {
        struct saved *s = open_state(fd);
        struct client_journal *record = saved_inherit_one(s, SAVED_CLIENT);
        uint64_t *tail = saved_tail(record, sizeof(*record), sizeof(*tail));
        assert_int_equal((*tail)++, process);
        saved_close(s);
    }
    close(fd);
}

TEST(removed_records_give_their_memory_back)
{
    const int fd = memfd_create("state", 0);
    struct saved *s = open_state(fd);
    GPtrArray *all = g_ptr_array_new_with_free_func(saved_remove);
    struct stat full, empty;
    for (int i = 0; i < 100000; i++)
        g_ptr_array_add(all, add_text(s, 100));
    T_OK(fstat(fd, &full));
    g_ptr_array_unref(all);
    T_OK(fstat(fd, &empty));
    assert_true(empty.st_blocks < full.st_blocks / 5);
    saved_close(s);
    close(fd);
}

TEST(a_file_that_cannot_grow_still_gives_records_but_is_not_opened_again)
{
    const int fd = memfd_create("state", 0);
    struct saved *s = open_state(fd);
    struct rlimit usual;
    T_OK(getrlimit(RLIMIT_FSIZE, &usual));
    T_OK(setrlimit(RLIMIT_FSIZE, &(struct rlimit){FIRST_CHUNK, usual.rlim_max}));
    saved_remove(add_text(s, 10));
    T_OK(setrlimit(RLIMIT_FSIZE, &usual));
    saved_close(s);
    assert_int_equal(saved_open(fd, &s, NULL), -ERR_FORMAT);
    close(fd);
}

/* One chunk of 32-byte cells: a free one, and 3 references to inode 7 under session 9. */
static const uint32_t header_1[] = {0x74666172, 0x76737366, 1, 0, 0x120000, 0};
static const uint32_t chunk_1[] = {5, 2, 0,      0,  0x1000, 0, 0, 0, 0, 0,
                                   0, 0, 0x300b, 24, 7,      0, 3, 0, 9, 0};

static int file_of_version_1(void)
{
    const int fd = memfd_create("state", 0);
    T_OK(ftruncate(fd, header_1[4]));
    assert_int_equal(pwrite(fd, header_1, sizeof(header_1), 0), sizeof(header_1));
    assert_int_equal(pwrite(fd, chunk_1, sizeof(chunk_1), FIRST_CHUNK), sizeof(chunk_1));
    return fd;
}

TEST(version_1_is_read)
{
    const int fd = file_of_version_1();
    struct saved *s = open_state(fd);
    const struct saved_ref expected = {.ino = 7, .count = 3, .session = 9};
    assert_memory_equal(saved_inherit_one(s, SAVED_REF), &expected, sizeof(expected));
    saved_close(s);
    close(fd);
}

TEST(a_later_version_is_refused)
{
    const int fd = file_of_version_1();
    struct errmsg msg;
    assert_int_equal(pwrite(fd, &(uint32_t){SAVED_VERSION + 1}, 4, 8), 4);
    assert_int_equal(saved_check(fd, &msg), -ERR_FORMAT);
    assert_non_null(strstr(msg.text, "version"));
    close(fd);
}

TEST(a_short_record_is_refused_with_advice_and_stays_for_the_program_that_wrote_it)
{
    const int fd = file_of_version_1();
    const off_t size_at = FIRST_CHUNK + 13 * sizeof(uint32_t);
    struct saved *s = NULL;
    struct errmsg msg;
    assert_int_equal(pwrite(fd, &(uint32_t){sizeof(struct saved_ref) - 1}, 4, size_at), 4);
    assert_int_equal(saved_open(fd, &s, &msg), -ERR_FORMAT);
    assert_non_null(strstr(msg.text, "unmount and mount again"));
    assert_int_equal(pwrite(fd, &(uint32_t){sizeof(struct saved_ref)}, 4, size_at), 4);
    s = open_state(fd);
    assert_int_equal(((struct saved_ref *)saved_inherit_one(s, SAVED_REF))->count, 3);
    saved_close(s);
    close(fd);
}

TEST(with_any_bit_flipped_the_file_is_refused_or_its_records_can_be_used)
{
    for (size_t bit = 0; bit < 8 * (sizeof(header_1) + sizeof(chunk_1)); bit++) {
        const size_t i = bit / 8;
        const off_t at = (off_t)(i < sizeof(header_1) ? i : i - sizeof(header_1) + FIRST_CHUNK);
        const int fd = file_of_version_1();
        struct saved *s = NULL;
        uint8_t byte;
        assert_int_equal(pread(fd, &byte, 1, at), 1);
        byte ^= (uint8_t)(1U << bit % 8);
        assert_int_equal(pwrite(fd, &byte, 1, at), 1);
        const bool opens = saved_open(fd, &s, NULL) == 0;
        for (unsigned kind = SAVED_FREE + 1; opens && kind < SAVED_KIND_END; kind++) {
            void *record = saved_inherit_one(s, kind);
            saved_remove(memset(record, 1, saved_size(record)));
        }
        saved_close(s);
        close(fd);
    }
}

T_MAIN()
