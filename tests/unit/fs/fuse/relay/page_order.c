/* SPDX-License-Identifier: Apache-2.0 */
/* Which requests for a file's pages wait for a direct WRITE, which get its bytes, and when it has pages dropped. */
#include "fs/fuse/relay/page_order.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/fuse.h>
#include <pthread.h>
#include "cluster/client/client.h"
#include "tests/lib/t.h"

#define PAGE ((uint64_t)PAGE_ORDER_UNIT)
#define INO  7

struct request {
    struct fuse_in_header h;
    struct fuse_write_in in;
    uint8_t data[2 * PAGE];
    struct page_turn turn;
};

static struct page_order *order;
static const struct client_cancel fired = {.fired = 1};

static int set_up(void **state UNUSED)
{
    order = page_order_create();
    return 0;
}

static int tear_down(void **state UNUSED)
{
    page_order_destroy(order);
    return 0;
}

static struct request page_read(uint64_t off, uint32_t n)
{
    return (struct request){.h = {.opcode = FUSE_READ, .nodeid = INO},
                            .in = {.offset = off, .size = n}};
}

static struct request write_of(uint64_t off, uint32_t n, uint32_t flags, int byte)
{
    struct request r = {.h = {.opcode = FUSE_WRITE, .nodeid = INO},
                        .in = {.offset = off, .size = n, .write_flags = flags}};

    memset(r.data, byte, n);
    return r;
}

static struct request page_write(uint64_t off, uint32_t n)
{
    return write_of(off, n, FUSE_WRITE_CACHE, 'p');
}

static struct request direct_write(uint64_t off, uint32_t n)
{
    return write_of(off, n, FUSE_WRITE_LOCKOWNER, 'd');
}

/* False: it would have to wait. */
static bool begin(struct request *r)
{
    return page_order_begin(order, &r->turn, &r->h, &fired) == 0;
}

/* True: pages are to be dropped. */
static bool execute(struct request *r)
{
    return page_order_executed(order, &r->turn, r->in.size);
}

static void end(struct request *r)
{
    page_order_end(order, &r->turn);
}

static bool serve(struct request r)
{
    assert_true(begin(&r));
    const bool drops = execute(&r);
    end(&r);
    return drops;
}

static bool waits_for(struct request first, struct request second)
{
    assert_true(begin(&first));
    const bool waits = !begin(&second);
    end(&second);
    end(&first);
    return waits;
}

/* It has the direct WRITE's bytes from `from` up to `to`, and its own elsewhere. */
static void assert_patched(const struct request *pages, uint64_t from, uint64_t to)
{
    for (uint64_t i = 0; i < pages->in.size; i++)
        assert_int_equal(pages->data[i], from <= i && i < to ? 'd' : 'p');
}

/* --- turns --- */

TEST_WITH(a_page_is_read_after_a_write_to_it, set_up, tear_down)
{
    assert_true(waits_for(direct_write(PAGE - 1, 1), page_read(0, PAGE)));
}

TEST_WITH(a_write_waits_for_its_page_to_be_read, set_up, tear_down)
{
    assert_true(waits_for(page_read(0, PAGE), direct_write(10, 1)));
}

TEST_WITH(a_write_waits_for_its_page_to_be_stored, set_up, tear_down)
{
    assert_true(waits_for(page_write(0, PAGE), direct_write(10, 1)));
}

TEST_WITH(another_page_does_not_wait, set_up, tear_down)
{
    assert_false(waits_for(direct_write(0, PAGE), page_read(PAGE, PAGE)));
}

TEST_WITH(another_file_does_not_wait, set_up, tear_down)
{
    struct request other = page_read(0, PAGE);

    other.h.nodeid++;
    assert_false(waits_for(direct_write(0, PAGE), other));
}

TEST_WITH(nothing_waits_for_an_append, set_up, tear_down)
{
    struct request append = direct_write(10, 1);

    append.in.flags = O_APPEND;
    assert_false(waits_for(append, page_read(0, PAGE)));
}

/* --- stale pages --- */

TEST_WITH(a_stale_page_gets_the_bytes_of_the_write, set_up, tear_down)
{
    struct request write = direct_write(PAGE - 3, 8), pages = page_write(0, 2 * PAGE);

    assert_true(begin(&write));
    (void)execute(&write);
    assert_true(begin(&pages));
    assert_patched(&pages, PAGE - 3, PAGE + 5);
    end(&pages);
    end(&write);
}

static void *begin_on_a_thread(void *request)
{
    return begin(request) ? request : NULL;
}

/* Nothing else shows from outside that a request is queued. */
static bool is_queued(struct request *earlier)
{
    struct request probe = direct_write(earlier->in.offset, 1);
    const bool waits = !begin(&probe);

    end(&probe);
    return waits;
}

TEST_WITH(a_page_that_comes_early_waits_for_those_bytes, set_up, tear_down)
{
    struct request write = direct_write(10, 8), page = page_write(0, PAGE);
    pthread_t thread;
    void *has_begun;

    assert_true(begin(&write));
    T_OK(pthread_create(&thread, NULL, begin_on_a_thread, &page));
    T_EVENTUALLY(is_queued(&page));
    (void)execute(&write);
    T_OK(pthread_join(thread, &has_begun));
    assert_non_null(has_begun);
    assert_patched(&page, 10, 18);
    end(&page);
    end(&write);
}

TEST_WITH(a_page_gets_only_what_the_node_has_written, set_up, tear_down)
{
    for (int64_t done = -1; done < 8; done++) {
        struct request write = direct_write(0, 8), page = page_write(0, PAGE);

        assert_true(begin(&write));
        (void)!page_order_executed(order, &write.turn, done);
        assert_true(begin(&page));
        assert_patched(&page, 0, (uint64_t)MAX(done, 0));
        end(&page);
        end(&write);
    }
}

TEST_WITH(a_page_that_was_read_again_is_not_patched, set_up, tear_down)
{
    struct request write = direct_write(PAGE - 3, 8), pages = page_write(0, 2 * PAGE);

    assert_true(begin(&write));
    (void)execute(&write);
    (void)serve(page_read(PAGE, PAGE));
    assert_true(begin(&pages));
    assert_patched(&pages, PAGE - 3, PAGE);
    end(&pages);
    end(&write);
}

/* --- pages that are stored after the reply --- */

static void write_beside_a_page(void)
{
    (void)serve(page_read(0, PAGE));
    (void)serve(direct_write(10, 8));
}

static void assert_next_store_is_patched(uint64_t from, uint64_t to)
{
    struct request page = page_write(0, PAGE);

    assert_true(begin(&page));
    assert_patched(&page, from, to);
    end(&page);
}

TEST_WITH(a_page_that_comes_late_gets_the_bytes_of_the_write, set_up, tear_down)
{
    write_beside_a_page();
    assert_next_store_is_patched(10, 18);
}

TEST_WITH(a_page_that_was_read_after_the_reply_is_not_patched, set_up, tear_down)
{
    write_beside_a_page();
    (void)serve(page_read(0, PAGE));
    assert_next_store_is_patched(0, 0);
}

TEST_WITH(a_page_that_a_buffered_write_has_filled_is_not_patched, set_up, tear_down)
{
    write_beside_a_page();
    (void)serve(write_of(0, PAGE, 0, 'p'));
    assert_next_store_is_patched(0, 0);
}

TEST_WITH(the_writes_of_a_closed_file_are_not_kept, set_up, tear_down)
{
    write_beside_a_page();
    page_order_forget(order, INO);
    assert_next_store_is_patched(0, 0);
}

TEST_WITH(only_the_latest_writes_are_kept, set_up, tear_down)
{
    write_beside_a_page();
    for (unsigned i = 0; i < 10000; i++)
        (void)serve(direct_write(PAGE, 1));
    assert_next_store_is_patched(0, 0);
}

/* --- drops --- */

TEST_WITH(a_write_drops_a_page_that_was_read, set_up, tear_down)
{
    (void)serve(page_read(PAGE, PAGE));
    assert_true(serve(direct_write(PAGE, 1)));
}

TEST_WITH(a_write_elsewhere_drops_nothing, set_up, tear_down)
{
    (void)serve(page_read(PAGE, PAGE));
    assert_false(serve(direct_write(0, PAGE)));
}

TEST_WITH(a_page_from_before_the_previous_write_is_left_to_the_kernel, set_up, tear_down)
{
    (void)serve(page_read(PAGE, PAGE));
    (void)serve(direct_write(0, 1));
    assert_false(serve(direct_write(PAGE, 1)));
}

/* Whether a write drops a page that was read before `count` adjacent writes of n bytes, which end at that page. */
static bool drops_after_writes(unsigned count, uint32_t n)
{
    g_autofree struct fuse_in_header *h = g_malloc0(offsetof(struct request, data) + n);
    struct fuse_write_in *in = (void *)(h + 1);
    const uint64_t page = (uint64_t)count * n;
    struct page_turn turn;

    (void)serve(page_read(page, PAGE));
    *h = (struct fuse_in_header){.opcode = FUSE_WRITE, .nodeid = INO};
    for (uint64_t at = 0; at < page; at += n) {
        *in = (struct fuse_write_in){.offset = at, .size = n, .write_flags = FUSE_WRITE_LOCKOWNER};
        T_OK(page_order_begin(order, &turn, h, &fired));
        assert_false(page_order_executed(order, &turn, n));
        page_order_end(order, &turn);
    }
    return serve(direct_write(page, 1));
}

TEST_WITH(large_adjacent_writes_count_as_one_call, set_up, tear_down)
{
    assert_true(drops_after_writes(20, GUEST_IO_MAX));
}

TEST_WITH(so_do_the_short_parts_of_a_writev, set_up, tear_down)
{
    assert_true(drops_after_writes(16, PAGE));
}

TEST_WITH(more_short_writes_than_a_call_can_have_do_not, set_up, tear_down)
{
    assert_false(drops_after_writes(IOV_MAX + 1, PAGE));
}

TEST_WITH(short_writes_before_the_read_are_not_counted, set_up, tear_down)
{
    (void)drops_after_writes(IOV_MAX + 1, PAGE);
    assert_true(drops_after_writes(16, PAGE));
}

TEST_WITH(after_a_restart_any_page_may_be_stale, set_up, tear_down)
{
    page_order_assume(order, INO);
    assert_true(serve(direct_write(100 * PAGE, 1)));
}

TEST_WITH(a_closed_file_has_no_stale_pages, set_up, tear_down)
{
    (void)serve(page_read(0, PAGE));
    page_order_forget(order, INO);
    assert_false(serve(direct_write(0, 1)));
}

T_MAIN()
