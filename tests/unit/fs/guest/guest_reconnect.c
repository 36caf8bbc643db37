/* SPDX-License-Identifier: Apache-2.0 */
/* A mount abandons a request that its node still has. Both are the real code; the test is the network. */
#include "fs/fuse/relay/failover.h"
#include "fs/guest/impl.h"
#include "tests/unit/fs/guest/guest_t.h"

#define TOP     FUSE_ROOT_ID
#define PENDING 1

static struct node node;
static struct relay_nodes *nodes;
static struct kernel program, bystander; /* on one mount, which has "f" open */
static uint64_t f, fh;

/* --- the network --- */

static int next_error;         /* the next message fails so, and stays in the node's socket */
static struct enc delayed;     /* that message */
static void (*overtake)(void); /* runs before the next message arrives */

static struct buf *deliver(struct bytes message)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc answer CLEANUP(enc_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    struct msg_files m;

    T_OK(dec_files(message, &a, &m));
    serve_as_raftfsd(node.guests, &program, m.mount, m.request, &answer);
    enc_files_reply(&e, &(struct msg_files_reply){.answer = enc_view(&answer)});
    return buf_copy(enc_view(&e));
}

static void deliver_delayed(void)
{
    buf_unref(deliver(enc_view(&delayed)));
}

int client_ask_once(struct client *c UNUSED, struct client_once *o, unsigned *ret_type,
                    struct buf **ret, struct errmsg *msg UNUSED)
{
    const int error = next_error;

    o->sent = true;
    if (error) {
        next_error = 0;
        enc_raw(&delayed, o->body.p, o->body.n);
        return error;
    }
    if (overtake)
        TAKE(overtake)();
    *ret_type = MSG_files_reply;
    *ret = deliver(o->body);
    return 0;
}

const char *client_name(const struct client *c UNUSED)
{
    return "raftfs laptop:/mnt";
}

/* --- the mount --- */

static bool repeats; /* its requests are safe to repeat */

static int relay(struct bytes request, struct enc *ret)
{
    struct enc body CLEANUP(enc_finish) = {0};
    struct client_cancel never = {.fd = -1};
    struct buf *reply;
    struct bytes answer;

    (void)enc_room(&body, RELAY_HEAD);
    enc_raw(&body, request.p, request.n);
    struct relay_ask a = {.body = body.p, .len = request.n, .again = repeats, .cancel = &never};
    int r = relay_nodes_ask(nodes, &a, &reply, &answer);
    if (r < 0)
        return -err_errno(r);
    enc_raw(ret, answer.p, get_le32(answer.p)); /* without the state of the file */
    buf_unref(reply);
    return 0;
}

static int set_up(void **state UNUSED)
{
    node = node_begin();
    nodes = relay_nodes_create(node.m.client, NULL);
    program = bystander = kernel_of(&node, "/home", 11);
    program.relay = bystander.relay = relay;
    repeats = false;
    f = (uint64_t)T_COUNT(k_create(&program, TOP, "f", 0644, &fh));
    return 0;
}

static int tear_down(void **state UNUSED)
{
    relay_nodes_destroy(nodes);
    enc_finish(&delayed);
    kernel_end(&program);
    kernel_end(&bystander);
    node_end(&node);
    return 0;
}

/* --- abandoned requests --- */

static void fail_and_write_again(void)
{
    next_error = -ERR_CLOSED;
    T_ERRNO(EIO, k_write(&program, f, fh, "old"));
    T_OK(k_write(&program, f, fh, "new"));
}

TEST_WITH(a_failed_write_does_not_overwrite_a_newer_one, set_up, tear_down)
{
    fail_and_write_again();
    deliver_delayed();
    assert_string_equal(k_read(&program, f, fh), "new");
}

TEST_WITH(a_cancelled_unlink_does_not_remove_a_newer_file, set_up, tear_down)
{
    next_error = -ERR_CANCELED;
    T_ERRNO(EINTR, ASK_OF(&program, FUSE_UNLINK, TOP, "g"));
    const int64_t g = T_COUNT(k_create(&program, TOP, "g", 0644, &fh));
    deliver_delayed();
    assert_int_equal(k_lookup(&program, TOP, "g"), g);
}

TEST_WITH(a_repeated_close_does_not_release_a_newer_lock, set_up, tear_down)
{
    repeats = true;
    next_error = -ERR_CLOSED;
    T_OK(k_flush(&program, f, fh, 1));
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
    deliver_delayed();
    T_ERRNO(EAGAIN, k_lock(&program, FUSE_SETLK, f, fh, 2, F_WRLCK));
}

/* --- the requests of other programs --- */

TEST_WITH(a_change_that_is_overtaken_by_a_reconnect_succeeds, set_up, tear_down)
{
    overtake = fail_and_write_again;
    const int64_t d = T_COUNT(k_mkdir(&bystander, TOP, "d", 0755));
    assert_int_equal(k_lookup(&bystander, TOP, "d"), d);
}

TEST_WITH(a_stale_inode_is_reported_across_a_reconnect, set_up, tear_down)
{
    overtake = fail_and_write_again;
    T_ERRNO(ESTALE, k_chmod(&bystander, f + 1000, 0600));
}

static _Atomic int result;

static void *wait_for_lock(void *arg UNUSED)
{
    result = k_lock(&bystander, FUSE_SETLKW, f, fh, 2, F_WRLCK);
    return NULL;
}

static bool is_waiting(void)
{
    pthread_mutex_lock(&node.guests->lock);
    const bool is = node.guests->waiting > 0;
    pthread_mutex_unlock(&node.guests->lock);
    return is;
}

TEST_WITH(a_wait_for_a_lock_goes_on_across_a_reconnect, set_up, tear_down)
{
    pthread_t thread;

    result = PENDING;
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
    T_OK(pthread_create(&thread, NULL, wait_for_lock, NULL));
    T_EVENTUALLY(is_waiting());
    fail_and_write_again();
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_UNLCK));
    T_EVENTUALLY(result != PENDING);
    T_OK(pthread_join(thread, NULL));
    assert_int_equal(result, 0);
}

T_MAIN()
