/* SPDX-License-Identifier: Apache-2.0 */
/* How long a stopping node waits for its guests, and which moves it admits. The node, its loop, the volume and the clock
 * are stand-ins; time passes only while the service waits. */
#include "cluster/base/msg.h"
#include "cluster/base/thread.h"
#include "cluster/node/read_only_mounts.h"
#include "cluster/raftfsd/guest_impl.h"
#include "tests/lib/t.h"

#define MS_NS    UINT64_C(1000000)
#define USUAL_MS 3000 /* the limit that main.c sets */

struct post {
    host_fn *fn;
    void *arg;
};

static struct guest_service *service;
static GAsyncQueue *posts;
static struct world {
    uint64_t now_ms, limit_ms;        /* limit: when the process ends */
    uint64_t parked_until_ms;         /* a mount is parked so long */
    uint64_t announced_end_ms;        /* to the nodes that fetch one */
    uint64_t stall_from_ms, stall_ms; /* the loop hangs, and then looks at its limit first */
    bool is_alone, is_drained, is_too_old, is_cut_short;
    int status, error; /* of the last reply */
} w;
static const struct net_peer guest = {.role = ROLE_GUEST, .text = "", .guest.directory = "/"};

/* --- stand-ins --- */

uint64_t clock_mono_ns(void)
{
    return w.now_ms * MS_NS;
}

void host_post(struct host *h UNUSED, host_fn *fn, void *arg)
{
    const struct post p = {fn, arg};

    g_async_queue_push(posts, g_memdup2(&p, sizeof(p)));
}

void host_stop_within(struct host *h UNUSED, unsigned ms)
{
    w.limit_ms = w.now_ms + ms;
}

static void run_post(struct post *p)
{
    p->fn(p->arg);
    g_free(p);
}

static void run_posts(void)
{
    for (struct post *p; (p = g_async_queue_try_pop(posts));)
        run_post(p);
}

bool cond_wait_until(pthread_cond_t *c UNUSED, pthread_mutex_t *m UNUSED, uint64_t until_ns)
{
    if (w.now_ms < w.stall_from_ms || w.now_ms >= w.stall_from_ms + w.stall_ms)
        run_posts();
    w.now_ms = until_ns / MS_NS;
    w.is_cut_short |= w.now_ms >= w.limit_ms;
    return false;
}

uint64_t node_conn_token(struct node *n UNUSED, struct net_conn *c UNUSED)
{
    return 1;
}

void node_answer(struct node *n UNUSED, uint64_t conn_token UNUSED, struct bytes frame)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_files_reply m;
    struct fuse_out_header out = {0};

    T_OK(dec_files_reply(bytes_of(frame.p + FRAME_HEAD, frame.n - FRAME_HEAD), &a, &m));
    if (m.answer.n >= sizeof(out))
        memcpy(&out, m.answer.p, sizeof(out));
    w.status = m.status;
    w.error = out.error;
}

bool node_drained(const struct node *n UNUSED)
{
    return w.is_drained;
}

bool node_is_alone(const struct node *n UNUSED)
{
    return w.is_alone;
}

bool node_revoked(const struct node *n UNUSED, uint64_t key UNUSED)
{
    return false;
}

void read_only_mounts_heard(struct node *n UNUSED, const struct net_peer *from UNUSED,
                            uint64_t mount UNUSED, struct bytes name UNUSED)
{
}

bool guests_can_park(const struct guests *g UNUSED)
{
    return !w.is_too_old;
}

unsigned guests_count_parked(struct guests *g UNUSED)
{
    return w.now_ms < w.parked_until_ms;
}

void guests_note_end(struct guests *g UNUSED, uint64_t end_ns)
{
    w.announced_end_ms = end_ns / MS_NS;
}

void guests_cancel(struct guests *g UNUSED)
{
}

void guests_note_parking(struct guests *g UNUSED, uint64_t key UNUSED, uint64_t mount UNUSED,
                         bool parks UNUSED)
{
}

void guests_take_evictions(struct guests *g UNUSED, uint64_t key UNUSED, uint64_t mount UNUSED,
                           struct enc *ret UNUSED)
{
}

/* --- one guest --- */

static int set_up(void **state UNUSED)
{
    static const struct daemon_conf conf = {.node = 1};

    w = (struct world){.now_ms = 1000};
    posts = g_async_queue_new();
    service = guest_service_create(&conf, "", NULL, NULL, NULL);
    service->state = OPEN;
    return 0;
}

/* Returns how long it has waited for guests. */
static uint64_t stop(void)
{
    const uint64_t began_ms = w.now_ms;

    w.limit_ms = began_ms + USUAL_MS;
    guest_service_stop(service);
    run_posts();
    assert_false(w.is_cut_short);
    assert_int_equal(w.limit_ms, MAX(began_ms + USUAL_MS, w.now_ms + USUAL_MS - HAND_OVER_MS));
    return w.now_ms - began_ms;
}

static int tear_down(void **state UNUSED)
{
    if (!service->stopping)
        guest_service_stop(service);
    run_posts();
    guest_service_destroy(service);
    g_async_queue_unref(posts);
    return 0;
}

#define STOP_TEST(name) TEST_WITH(name, set_up, tear_down)

/* The service notes a request, but does not execute it. */
static void hear(uint32_t opcode)
{
    const struct guest_request q = {.head.opcode = opcode, .lane = FILES};

    guest_mounts_note(service, &q, &guest);
}

static void send_request(uint32_t opcode, struct bytes in)
{
    const struct fuse_in_header h = {.len = (uint32_t)(sizeof(h) + in.n), .opcode = opcode};
    struct enc request CLEANUP(enc_finish) = {0}, e CLEANUP(enc_finish) = {0};

    enc_raw(&request, &h, sizeof(h));
    enc_raw(&request, in.p, in.n);
    enc_files(&e, &(struct msg_files){.request = enc_view(&request)});
    assert_true(guest_service_serve(service, NULL, &guest, MSG_files, 1, enc_view(&e)));
}

/* The guest comes, sends a watch, and nothing after that. */
static void watch(bool parks)
{
    const struct guest_watch_in in = {.wait = 1, .parks = parks};

    hear(FUSE_LOOKUP);
    send_request(GUEST_WATCH, bytes_of(&in, sizeof(in)));
}

static int refusal_of_park(void)
{
    send_request(GUEST_PARK, BYTES_NONE);
    run_post(g_async_queue_pop(posts));
    return w.error;
}

/* --- how long it waits --- */

STOP_TEST(a_node_without_guests_does_not_wait)
{
    assert_int_equal(stop(), 0);
}

STOP_TEST(a_guest_that_can_park_gets_more_time)
{
    watch(true);
    assert_int_equal(stop(), PARK_BY_MS);
}

STOP_TEST(a_guest_that_cannot_park_gets_the_usual_time)
{
    watch(false);
    assert_int_equal(stop(), HAND_OVER_MS);
}

STOP_TEST(below_the_level_a_guest_gets_the_usual_time)
{
    w.is_too_old = true;
    watch(true);
    assert_int_equal(stop(), HAND_OVER_MS);
}

STOP_TEST(a_node_that_is_alone_waits_the_usual_time)
{
    w.is_alone = true;
    w.parked_until_ms = UINT64_MAX;
    watch(true);
    assert_int_equal(stop(), HAND_OVER_MS);
}

STOP_TEST(a_suspended_guest_is_not_waited_for)
{
    watch(true);
    w.now_ms += 1000;
    guest_mounts_advise(service);
    w.now_ms += 5000;
    assert_int_equal(stop(), 0);
}

STOP_TEST(a_guest_whose_watch_the_node_has_kept_is_waited_for)
{
    watch(true);
    w.now_ms += 6000;
    assert_int_equal(stop(), PARK_BY_MS);
}

STOP_TEST(a_guest_whose_files_are_still_arriving_is_waited_for)
{
    hear(GUEST_RESUME);
    w.now_ms += GUEST_PARKED_MS;
    assert_int_equal(stop(), PARK_BY_MS);
}

STOP_TEST(a_parked_mount_postpones_the_end_until_it_is_gone)
{
    w.parked_until_ms = w.now_ms + 7000;
    assert_int_equal(stop(), 7000);
}

STOP_TEST(parked_mounts_postpone_the_end_only_so_long)
{
    w.parked_until_ms = UINT64_MAX;
    assert_int_equal(stop(), PARK_BY_MS + GUEST_PARKED_MS);
}

STOP_TEST(the_next_nodes_learn_when_the_wait_ends)
{
    const uint64_t began_ms = w.now_ms;

    w.parked_until_ms = UINT64_MAX;
    const uint64_t waited_ms = stop();
    assert_int_equal(w.announced_end_ms, began_ms + waited_ms);
}

STOP_TEST(a_stall_of_the_loop_does_not_end_the_wait)
{
    w.parked_until_ms = w.now_ms + 7000;
    w.stall_from_ms = w.now_ms + 1000;
    w.stall_ms = 4000;
    assert_int_equal(stop(), 7000);
}

/* --- what it admits --- */

STOP_TEST(a_node_that_stays_refuses_to_park)
{
    assert_int_equal(refusal_of_park(), -EAGAIN);
}

STOP_TEST(a_stopping_node_refuses_to_park_for_a_guest_that_comes_late)
{
    guest_mounts_begin_hand_over(service);
    w.now_ms += HAND_OVER_MS;
    assert_int_equal(refusal_of_park(), -ENOSYS);
}

STOP_TEST(a_stopping_node_leaves_a_ticket_to_another_one)
{
    service->state = SHUT; /* so that a request that gets through is not executed */
    guest_mounts_begin_hand_over(service);
    send_request(GUEST_RESUME, BYTES_NONE);
    assert_int_equal(w.status, ERR_STOPPED);
}

T_MAIN()
