/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/fs/guest/failover_t.h"

#include <sys/mman.h>
#include <unistd.h>
#include "fs/data/data_impl.h"

struct node observer;
struct server servers[NODES + 1];
struct relay_nodes *nodes;
struct kernel program;
uint64_t f, fh;
bool delays, holds_reply, sends_no_states;
void (*before_request)(void);
void (*before_reply)(void);
int (*intercept)(uint32_t node, uint32_t opcode);
struct relay_cache *relay_cache;
struct relay_unsynced *unsynced;
uint64_t messages, received;

static struct saved *records;
static int saved_fd;

/* --- the network --- */

static struct enc delayed; /* the message that stays in the socket of node 1 */

unsigned client_nodes(struct client *c UNUSED, uint32_t *ret_ids, unsigned max UNUSED)
{
    for (unsigned i = 0; i < NODES; i++)
        ret_ids[i] = i + 1;
    return NODES;
}

const char *client_name(const struct client *c UNUSED)
{
    return "raftfs laptop:/mnt";
}

/* As raftfsd does. */
static void forward(struct bytes request, struct enc *answer)
{
    struct guest_settle_in in;

    memcpy(&in, request.p + sizeof(struct fuse_in_header), sizeof(in));
    if (servers[in.node].state == STOPPED)
        return;
    enc_reset(answer);
    guests_serve_forwarded(servers[in.node].guests, request, answer);
}

/* A program that has to wait is interrupted. */
static struct buf *deliver(uint32_t node, struct bytes message, struct client_cancel *cancel)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc answer CLEANUP(enc_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    struct msg_files m;

    T_OK(dec_files(message, &a, &m));
    serve_as_raftfsd(servers[node].guests, &program, m.mount, m.request, &answer);
    if (relay_error_of(enc_view(&answer)) == EREMOTE)
        forward(m.request, &answer);
    if (sends_no_states && answer.n)
        answer.n = get_le32(answer.p);
    messages++;
    received += answer.n;
    const int error = relay_error_of(enc_view(&answer));
    if (cancel && (error == EREMOTE || error == EAGAIN))
        cancel->fired = true;
    enc_files_reply(&e, &(struct msg_files_reply){.answer = enc_view(&answer)});
    return buf_copy(enc_view(&e));
}

int client_ask_once(struct client *c UNUSED, struct client_once *o, unsigned *ret_type,
                    struct buf **ret, struct errmsg *msg UNUSED)
{
    o->sent = servers[o->node].state == UP;
    if (!o->sent)
        return -ERR_UNREACHABLE;
    const uint32_t opcode =
        get_le32(o->body.p + RELAY_HEAD + offsetof(struct fuse_in_header, opcode));
    const int status = intercept ? intercept(o->node, opcode) : 0;
    if (status) {
        struct enc e CLEANUP(enc_finish) = {0};
        const struct fuse_out_header error = {.len = sizeof(error), .error = -status};
        enc_files_reply(
            &e, status < 0 ? &(struct msg_files_reply){.status = (uint16_t)-status}
                           : &(struct msg_files_reply){.answer = bytes_of(&error, sizeof(error))});
        *ret_type = MSG_files_reply;
        *ret = buf_copy(enc_view(&e));
        return 0;
    }
    if (delays) {
        delays = false;
        enc_raw(&delayed, o->body.p, o->body.n);
        return -ERR_CLOSED;
    }
    if (before_request)
        TAKE(before_request)();
    struct buf *reply CLEANUP(buf_unref) = deliver(o->node, o->body, o->cancel);
    if (before_reply)
        TAKE(before_reply)();
    if (holds_reply) {
        holds_reply = false;
        return -ERR_CANCELED;
    }
    *ret_type = MSG_files_reply;
    *ret = TAKE(reply);
    return 0;
}

void deliver_delayed(void)
{
    if (delayed.n)
        buf_unref(deliver(1, enc_view(&delayed), NULL));
}

void resume(void)
{
    deliver_delayed();
    guests_tick(servers[1].guests, UINT64_MAX);
}

/* --- the mount --- */

static int relay(struct bytes request, struct enc *ret)
{
    struct enc body CLEANUP(enc_finish) = {0};
    struct client_cancel cancel = {.fd = -1};
    struct buf *reply;
    struct bytes answer;

    (void)enc_room(&body, RELAY_HEAD);
    enc_raw(&body, request.p, request.n);
    struct relay_ask a = {.body = body.p, .len = request.n, .cancel = &cancel};
    int r = relay_unsynced_ask(unsynced, &a, &reply, &answer);
    if (r < 0)
        return -err_errno(r);
    enc_raw(ret, answer.p, answer.n);
    buf_unref(reply);
    return 0;
}

static void start_process(int fd)
{
    saved_fd = fd;
    T_OK(saved_open(fd, &records, NULL));
    nodes = relay_nodes_create(NULL, records);
    client_nodes(NULL, nodes->named, NODES); /* it searches in this order */
    relay_cache = relay_cache_create(nodes);
    relay_cache_keep_data(relay_cache, GUEST_IO_MAX);
    unsynced = relay_unsynced_create(nodes, relay_cache, records);
}

static void end_process(void)
{
    nodes->node = 0; /* it tells no node */
    relay_unsynced_destroy(unsynced);
    relay_cache_destroy(relay_cache);
    relay_nodes_destroy(nodes);
    saved_close(records);
    (void)close(saved_fd);
}

void restart_process(void)
{
    const int copy = memfd_create("saved", MFD_CLOEXEC);
    char page[4096];
    ssize_t n;

    for (off_t at = 0; (n = pread(saved_fd, page, sizeof(page), at)) > 0; at += n)
        assert_int_equal(write(copy, page, (size_t)n), n);
    end_process();
    start_process(copy);
}

int set_up(void **state UNUSED)
{
    mounts_flush_after_ns = UINT64_C(3600000000000);
    sends_no_states = false;
    intercept = NULL;
    observer = node_begin();
    for (unsigned i = 1; i <= NODES; i++) {
        servers[i].m = mount_on(observer.cluster);
        servers[i].m.v->data->no_marks = true; /* as in raftfsd */
        servers[i].state = UP;
        T_OK(guests_create(servers[i].m.v, &servers[i].guests));
    }
    start_process(memfd_create("saved", MFD_CLOEXEC));
    nodes->last = 1;
    program = kernel_of(&observer, "/home", 11);
    program.relay = relay;
    f = (uint64_t)T_COUNT(k_create(&program, TOP, "f", 0644, &fh));
    return 0;
}

int tear_down(void **state UNUSED)
{
    end_process();
    enc_finish(&delayed);
    kernel_end(&program);
    for (unsigned i = 1; i <= NODES; i++) {
        guests_destroy(servers[i].guests);
        mount_end(&servers[i].m);
    }
    node_end(&observer);
    return 0;
}

void expire(void *arg UNUSED)
{
    fake_expire(servers[1].m.client);
}

char *large_text(char c)
{
    return g_strnfill(KIB(200), c);
}
