/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/delay_window.h"
#include "tests/lib/t.h"

#define MS    UINT64_C(1000000)
#define PIECE 100000
#define MOST  1000

struct path {
    struct delay_window window;
    uint64_t now_ns;
};

static struct path new_path(void)
{
    return (struct path){.window = {.most = (uint64_t)MOST * PIECE, .target_ns = 50 * MS}};
}

/* Sends for a minute, at most `offered` pieces at a time, over a link that takes piece_ms for each. Returns
 * the pieces in the window. */
static uint64_t run(struct path *p, uint64_t round_trip_ms, uint64_t piece_ms, uint64_t offered)
{
    struct {
        uint64_t began_ns, in_flight;
    } ring[MOST] = {0};
    const uint64_t end_ns = p->now_ns + 60000 * MS;
    for (uint64_t sent = 0, done = 0; p->now_ns < end_ns; done++) {
        while (sent - done < offered && delay_window_is_open(&p->window, (sent - done) * PIECE)) {
            ring[sent % MOST].began_ns = p->now_ns;
            ring[sent % MOST].in_flight = (sent + 1 - done) * PIECE;
            sent++;
        }
        const uint64_t began_ns = ring[done % MOST].began_ns;
        p->now_ns = MAX(p->now_ns, began_ns + round_trip_ms * MS) + piece_ms * MS;
        delay_window_sample(&p->window, PIECE, ring[done % MOST].in_flight, began_ns, p->now_ns);
    }
    return p->window.size / PIECE;
}

TEST(a_window_fills_a_long_link)
{
    struct path p = new_path();
    assert_in_range(run(&p, 100, 2, MOST), 50, 130);
}

TEST(lasting_load_does_not_let_the_queue_grow_without_end)
{
    struct path p = new_path();
    for (unsigned minute = 0; minute < 10; minute++)
        assert_in_range(run(&p, 1, 10, MOST), 2, 17);
}

TEST(a_window_shrinks_when_the_link_gets_slower)
{
    struct path p = new_path();
    assert_true(run(&p, 1, 1, MOST) > 40);
    assert_true(run(&p, 1, 100, MOST) <= 2);
}

TEST(a_window_that_is_not_used_does_not_grow)
{
    struct path p = new_path();
    assert_true(run(&p, 1, 1, 2) <= 5);
}

T_MAIN()
