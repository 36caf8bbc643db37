/* SPDX-License-Identifier: Apache-2.0 */
#include <poll.h>
#include "cluster/base/limits.h"
#include "cluster/base/log.h"
#include "cluster/base/thread.h"
#include "cluster/base/progress.h"
#include "fs/fuse/relay/failover_impl.h"
#include "fs/guest/guest.h"

#define REFUSED_NS 1000000000u
#define FULL_MS    500 /* checks must not crowd out those of the mounts that have a place */
#define TELL_MS    500
#define PARTING_MS 10000 /* the node writes what its open files have */
/* Numbers of our own requests: the kernel's are lower. */
#define OWN (UINT64_C(1) << 63)

struct relay_nodes *relay_nodes_create(struct client *client, struct saved *saved)
{
    struct relay_nodes *n = g_new0(struct relay_nodes, 1);

    n->client = client;
    n->watch_cancel.fd = -1;
    n->mount = (uint64_t)g_random_int() << 32 | g_random_int();
    relay_search_init(n);
    n->record = saved_inherit_one(saved, SAVED_GUEST);
    if (n->record->node) {
        n->mount = n->record->mount;
        n->last = n->record->node;
        n->record->generation++;
        n->served = true;
        n->asked = clock_mono_ns(); /* the node may still have requests of the earlier process */
    }
    relay_binding_init(&n->binding, saved);
    g_queue_init(&n->under_way);
    pthread_mutex_init(&n->lock, NULL);
    pthread_cond_init(&n->changed, NULL);
    return n;
}

/* --- one message to one node --- */

static uint32_t current_generation(const struct relay_nodes *n)
{
    return __atomic_load_n(&n->record->generation, __ATOMIC_SEQ_CST);
}

/* The node may still execute this request. One step fences all requests of its generation. */
static void abandon(struct relay_nodes *n, const uint8_t *request, uint32_t generation)
{
    struct fuse_in_header h;

    memcpy(&h, request, sizeof(h));
    if (guest_has_effect(h.opcode, request + sizeof(h)) ||
        guest_ends_leases(h.opcode, request + sizeof(h)))
        (void)__atomic_compare_exchange_n(&n->record->generation, &generation, generation + 1,
                                          false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
}

/* Fills in what stands before the request in the message, and the request's generation. */
static void write_head(const struct relay_nodes *n, uint8_t *body, size_t len, uint32_t generation)
{
    struct enc e CLEANUP(enc_finish) = {0};
    const struct msg_files m = {.mount = __atomic_load_n(&n->mount, __ATOMIC_RELAXED)};

    enc_files(&e, &m); /* the request is last: its length, and no byte of it */
    ASSERT(e.n == RELAY_HEAD);
    memcpy(body, e.p, e.n);
    put_le32(body + RELAY_HEAD - sizeof(uint32_t), (uint32_t)len);
    guest_set_generation(body + RELAY_HEAD, (uint16_t)generation);
}

/* The node's answer. *ret_status: what it says instead, a negative code. */
static int exchange_once(struct relay_nodes *n, struct client_once *o, int *ret_status,
                         struct buf **ret, struct bytes *ret_answer, struct errmsg *msg)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_files_reply m = {0};
    struct buf *reply;
    unsigned type;

    o->type = o->tail.n ? MSG_files_from : MSG_files;
    int r = client_ask_once(n->client, o, &type, &reply, msg);
    if (r < 0)
        return r;
    struct dec d = dec_of(buf_bytes(reply)); /* each answer begins with a status */
    *ret_status = -(int)dec_u16(&d);
    if (*ret_status == 0 &&
        (type != MSG_files_reply || dec_files_reply(buf_bytes(reply), &a, &m) < 0))
        *ret_status = -ERR_INVALID;
    if (*ret_status < 0) {
        buf_unref(reply);
        return 0;
    }
    *ret = reply;
    *ret_answer = m.answer;
    return 0;
}

/* exchange_once under the current generation, and again if a later one overtakes it. body: the
 * bytes of o->body, whose head it fills in. */
static int exchange(struct relay_nodes *n, struct client_once *o, uint8_t *body, int *ret_status,
                    struct buf **ret, struct bytes *ret_answer, struct errmsg *msg)
{
    for (;;) {
        const uint32_t generation = current_generation(n);
        struct buf *reply = NULL;
        struct bytes answer = BYTES_NONE;

        write_head(n, body, o->body.n - RELAY_HEAD, generation);
        int r = exchange_once(n, o, ret_status, &reply, &answer, msg);
        if (r < 0 && o->sent)
            abandon(n, body + RELAY_HEAD, generation);
        if (r < 0 || *ret_status < 0)
            return r;
        const int error = relay_error_of(answer);
        if (error != GUEST_FENCED && error != EUSERS) {
            *ret = reply;
            *ret_answer = answer;
            return 0;
        }
        buf_unref(reply);
        if (error == EUSERS) {
            *ret_status = -RELAY_FULL;
            return 0;
        }
        if (generation == current_generation(n)) { /* the node would refuse it forever */
            *ret_status = -ERR_IO;
            return 0;
        }
    }
}

/* RELAY_HEAD bytes of space, then the request. Returns its number. */
static uint64_t encode_own(struct relay_nodes *n, unsigned opcode, struct bytes in, struct enc *ret)
{
    const struct fuse_in_header h = {
        .len = (uint32_t)(sizeof(h) + in.n),
        .opcode = opcode,
        .unique = OWN | __atomic_add_fetch(&n->asked, 1, __ATOMIC_RELAXED) << 1,
        .nodeid = FUSE_ROOT_ID};

    (void)enc_room(ret, RELAY_HEAD);
    enc_raw(ret, &h, sizeof(h));
    enc_raw(ret, in.p, in.n);
    return h.unique;
}

/* Returns its errno. */
static int decode_own(struct bytes answer, struct enc *ret_out)
{
    const size_t head = sizeof(struct fuse_out_header);

    if (answer.n > head)
        enc_raw(ret_out, answer.p + head, answer.n - head);
    return relay_error_of(answer);
}

int relay_say(struct relay_nodes *n, uint32_t node, struct relay_own *q, struct errmsg *msg)
{
    struct enc body CLEANUP(enc_finish) = {0};
    struct buf *reply = NULL;
    struct bytes answer = BYTES_NONE;
    int status = 0;

    q->unique = encode_own(n, q->opcode, q->in, &body);
    struct client_once o = {.node = node,
                            .body = enc_view(&body),
                            .waits = q->waits,
                            .small = !q->large,
                            .queues = q->queues,
                            .timeout_ms = q->ms,
                            .cancel = q->cancel};
    int r = exchange(n, &o, body.p, &status, &reply, &answer, msg);
    if (r == 0 && status == -RELAY_FULL)
        r = errmsg_set(msg, status, "node n%u is full", node);
    if (r == 0 && status < 0)
        r = errmsg_set(msg, status, "node n%u: %s", node,
                       status == -ERR_NOT_FOUND
                           ? "the cluster has no files yet: mount all of it with write access first"
                           : err_text(status));
    if (r == 0)
        q->error = decode_own(answer, &q->out);
    buf_unref(reply);
    return r;
}

/* For a request whose answer has no body. */
static int say_briefly(struct relay_nodes *n, uint32_t node, struct relay_own *q,
                       struct errmsg *msg)
{
    int r = relay_say(n, node, q, msg);

    enc_finish(&q->out);
    return r;
}

bool relay_nodes_tell(struct relay_nodes *n, uint32_t node, unsigned opcode, struct bytes in)
{
    struct relay_own q = {.opcode = opcode, .in = in, .ms = TELL_MS};

    pthread_mutex_lock(&n->lock);
    node = node ? node : n->node;
    pthread_mutex_unlock(&n->lock);
    return node && say_briefly(n, node, &q, NULL) == 0;
}

bool relay_nodes_interrupt(struct relay_nodes *n, uint32_t node, uint64_t unique)
{
    const struct fuse_interrupt_in in = {unique};

    return relay_nodes_tell(n, node, FUSE_INTERRUPT, bytes_of(&in, sizeof(in)));
}

/* Does it answer what needs the cluster? One that only lives may be cut off from the others.
 * One whose reads or writes fill the link is not silent, and no other would be quicker. */
int relay_send_check(struct relay_nodes *n, uint32_t node, struct relay_own *q, struct errmsg *msg)
{
    static const struct fuse_getattr_in in = {.getattr_flags = GUEST_WANTS_STATES};

    q->opcode = FUSE_GETATTR;
    q->in = bytes_of(&in, sizeof(in));
    q->queues = true;
    return say_briefly(n, node, q, msg);
}

int relay_check(struct relay_nodes *n, uint32_t node, unsigned ms, struct client_cancel *cancel,
                int *ret_error, struct errmsg *msg)
{
    struct relay_own q = {.ms = ms, .cancel = cancel};
    int r = relay_send_check(n, node, &q, msg);

    if (r == -ERR_TIMEOUT) /* else it would go on, and so would those to come */
        relay_nodes_interrupt(n, node, q.unique);
    if (r == 0)
        *ret_error = q.error;
    return r;
}

/* --- looking for one --- */

static uint64_t bit_of(uint32_t node)
{
    return UINT64_C(1) << node % 64; /* a collision costs only a number */
}

/* Files that were closed meanwhile are still open on a node that has missed that, and their locks would block the mount
 * for as long as it stays. So it returns as a new one. The lock is held, for both. */
static bool is_return(const struct relay_nodes *n, uint32_t node)
{
    return node != n->last && (n->left & bit_of(node));
}

/* The node must be checked again before it gets a request: the mount needs a place, and has to ask for file states. */
static void renumber(struct relay_nodes *n)
{
    n->left = 0;
    n->binding.record->usable = false;
    __atomic_add_fetch(&n->mount, 1, __ATOMIC_RELAXED);
}

/* By the thread that searches. Ending the earlier mount frees its locks, and its place for the new one. */
static int prepare_return(struct relay_nodes *n, struct relay_choice *choice,
                          struct client_cancel *cancel, struct errmsg *msg)
{
    pthread_mutex_lock(&n->lock);
    const bool returns = is_return(n, choice->node);
    pthread_mutex_unlock(&n->lock);
    if (!returns)
        return 0;
    (void)relay_nodes_tell(n, choice->node, FUSE_DESTROY, BYTES_NONE);
    pthread_mutex_lock(&n->lock);
    renumber(n);
    pthread_mutex_unlock(&n->lock);
    const int r = relay_check(n, choice->node, CHECK_MS, cancel, &choice->error, msg);
    return r == 0 || r == -ERR_CANCELED ? r : -ERR_UNREACHABLE;
}

void relay_found(struct relay_nodes *n, uint32_t node, bool moved)
{
    const bool needs_check = is_return(n, node); /* the probe has chosen it */

    if (needs_check)
        renumber(n);
    if (n->served && !moved && node != n->last)
        n->left |= bit_of(n->last);
    if (moved && n->left_behind)
        log_event(LOG_WARN,
                  "served by=n%u instead=n%u: open files go on, except %u with locks or without "
                  "a name",
                  node, n->last, n->left_behind);
    else if (moved)
        log_event(LOG_INFO, "served by=n%u instead=n%u: open files go on", node, n->last);
    else if (n->served && (n->last != node || n->last_stops || n->open_files))
        log_event(LOG_WARN,
                  "served by=n%u instead=n%u: files that were open give EIO, except to readers "
                  "that have lost nothing",
                  node, n->last);
    else if (!n->served)
        log_event(LOG_INFO, "served by=n%u", node);
    g_bytes_unref(TAKE(n->open_files));
    n->served = true;
    n->last = node;
    n->last_stops = false;
    n->node = needs_check ? 0 : node; /* a search begins with the last one */
    n->arrivals++;
    n->record->mount = __atomic_load_n(&n->mount, __ATOMIC_RELAXED);
    saved_order();
    n->record->node = node;
    n->refused = 0;
    n->was_silent = false;
    if (n->watching)
        client_cancel_fire(&n->watch_cancel);
    pthread_cond_broadcast(&n->changed);
}

void relay_pause(struct client_cancel *cancel, int ms)
{
    struct pollfd p = {.fd = cancel ? cancel->fd : -1, .events = POLLIN};

    (void)poll(&p, 1, ms);
}

int relay_search_for_all(struct relay_nodes *n, struct client_cancel *cancel, int *ret_error,
                         struct errmsg *msg)
{
    const bool has_open_files = n->open_files != NULL;
    const bool has_served = n->served;
    struct relay_choice choice = {0};
    struct errmsg why;

    msg = msg ? msg : &why;
    n->searching = true;
    pthread_mutex_unlock(&n->lock);
    int r = relay_search(n, 0, cancel, &choice, msg);
    if (r == 0)
        r = prepare_return(n, &choice, cancel, msg);
    if (r == 0 && has_open_files)
        r = relay_reopen(n, choice.node, cancel, msg);
    if (choice.met_full_node && has_served)
        log_limited(LOG_WARN, "no room", "no node has room: operations wait why=\"%s\"", msg->text);
    if (r == -ERR_UNREACHABLE || r == -RELAY_FULL)
        relay_pause(cancel, choice.met_full_node ? FULL_MS : PAUSE_MS);
    pthread_mutex_lock(&n->lock);
    n->searching = false;
    if (r == 0) {
        relay_found(n, choice.node, has_open_files);
        *ret_error = choice.error;
    }
    n->refused = relay_is_lasting(r) ? r : 0;
    n->refused_ns = clock_mono_ns();
    pthread_cond_broadcast(&n->changed);
    return r;
}

/* After a restart: the node that has the open files may have joined or moved since the conf was written. */
static void learn_nodes(struct relay_nodes *n)
{
    uint32_t ids[NODES_MAX];
    const unsigned known = client_nodes(n->client, ids, NODES_MAX);

    for (unsigned i = 0; i < known && client_learn_nodes(n->client, ids[i], NULL) < 0; i++)
        ;
}

int relay_nodes_find(struct relay_nodes *n, unsigned ms, int *ret_error, struct errmsg *msg)
{
    uint64_t until_ns = clock_mono_ns() + ms * UINT64_C(1000000);
    int r;

    do {
        if (n->served)
            learn_nodes(n);
        pthread_mutex_lock(&n->lock);
        r = relay_search_for_all(n, NULL, ret_error, msg);
        pthread_mutex_unlock(&n->lock);
    } while (r == -ERR_UNREACHABLE && clock_mono_ns() < until_ns);
    return r == -RELAY_FULL ? -ERR_TOO_BIG : r;
}

int relay_need_node(struct relay_nodes *n, struct client_cancel *cancel, uint32_t *ret)
{
    int r = 0, error;

    pthread_mutex_lock(&n->lock);
    while (r == 0 && !n->node) {
        if (relay_is_cancelled(cancel)) {
            r = -ERR_CANCELED;
        } else if (n->refused && clock_mono_ns() - n->refused_ns < REFUSED_NS) {
            r = n->refused;
        } else if (!n->searching) {
            (void)relay_search_for_all(n, cancel, &error, NULL);
        } else {
            cond_wait_until(&n->changed, &n->lock, clock_deadline(PAUSE_MS));
        }
    }
    *ret = n->node;
    pthread_mutex_unlock(&n->lock);
    return r;
}

/* Others that wait for its answer hear by themselves that it is gone, or get it. */
void relay_drop_node(struct relay_nodes *n, uint32_t node)
{
    pthread_mutex_lock(&n->lock);
    if (n->node == node)
        n->node = 0;
    pthread_mutex_unlock(&n->lock);
}

/* --- requests of the kernel --- */

/* False: the node was left meanwhile. */
static bool begin(struct relay_nodes *n, struct relay_ask *a, uint32_t node)
{
    pthread_mutex_lock(&n->lock);
    bool there = n->node == node;
    if (there) {
        __atomic_store_n(&a->node, node, __ATOMIC_RELAXED);
        a->since_ns = clock_mono_ns();
        a->lost = a->moved = false;
        a->link = (GList){.data = a};
        g_queue_push_tail_link(&n->under_way, &a->link);
    }
    pthread_mutex_unlock(&n->lock);
    return there;
}

/* True: the node was given up, and with it the request. */
static bool end(struct relay_nodes *n, struct relay_ask *a)
{
    pthread_mutex_lock(&n->lock);
    g_queue_unlink(&n->under_way, &a->link);
    __atomic_store_n(&a->node, 0, __ATOMIC_RELAXED);
    pthread_mutex_unlock(&n->lock);
    if (a->lost)
        client_cancel_reset(a->cancel);
    return a->lost;
}

int relay_ask_node(struct relay_nodes *n, struct relay_ask *a, uint32_t node, struct buf **ret,
                   struct bytes *ret_answer)
{
    struct client_once o = {.node = node,
                            .body = bytes_of(a->body, RELAY_HEAD + a->len),
                            .tail = a->caller,
                            .waits = a->waits,
                            .small = a->small,
                            .queues = true,
                            .cancel = a->cancel};
    struct buf *reply = NULL;
    struct bytes answer = BYTES_NONE;
    int status = 0;

    if (!a->again)
        progress_begin_change();
    if (!begin(n, a, node))
        return -ERR_BUSY;
    int r = exchange(n, &o, a->body, &status, &reply, &answer, NULL);
    n->answers += r == 0 && status == 0;
    bool lost = end(n, a);
    /* The reply of a node that was just given up may have a handle, which the next one does not know. */
    const bool is_void =
        (lost && !relay_has_effect(a)) || (a->moved && relay_error_of(answer) == EINTR);
    if (r == 0 && status == 0 && is_void) {
        buf_unref(reply);
        return -ERR_BUSY;
    }
    if (r == 0 && status == 0) {
        *ret = reply;
        *ret_answer = answer;
    }
    if (relay_error_of(answer) == ENFILE)
        log_limited(
            LOG_WARN, "open files",
            "too many open files node=n%u: more get ENFILE; a guest may have %d, one "
            "user of a workstation %d, the guests of one certificate %d, and all of a node %d",
            node, HANDLES_MAX, HANDLES_OF_USER, HANDLES_OF_KEY, HANDLES_ALL);
    if (r == 0 && status == -ERR_BUSY)
        relay_pause(a->cancel, PAUSE_MS);
    if (r == 0 && !err_retryable(status) && status != -RELAY_FULL)
        return status;
    if (r == -ERR_CANCELED && !lost)
        return r;
    if (r < 0 || status != -ERR_BUSY)
        relay_drop_node(n, node);
    return r < 0 && o.sent && !a->again ? -ERR_CLOSED : -ERR_BUSY;
}

int relay_nodes_ask(struct relay_nodes *n, struct relay_ask *a, struct buf **ret,
                    struct bytes *ret_answer)
{
    uint32_t node;
    int r;

    do {
        r = relay_need_node(n, a->cancel, &node);
        if (r == 0)
            r = relay_binding_ask(n, a, node, ret, ret_answer);
    } while (r == -ERR_BUSY);
    return r;
}

int relay_query_node(struct relay_nodes *n, uint32_t node, unsigned opcode, struct bytes in,
                     struct client_cancel *cancel, struct enc *ret)
{
    struct enc body CLEANUP(enc_finish) = {0};
    struct buf *reply = NULL;
    struct bytes answer = BYTES_NONE;

    (void)encode_own(n, opcode, in, &body);
    struct relay_ask a = {
        .body = body.p, .len = body.n - RELAY_HEAD, .again = true, .small = true, .cancel = cancel};
    int r = relay_ask_node(n, &a, node, &reply, &answer);
    if (r == 0)
        r = decode_own(answer, ret);
    buf_unref(reply);
    return r;
}

int relay_nodes_query(struct relay_nodes *n, unsigned opcode, struct bytes in,
                      struct client_cancel *cancel, struct enc *ret)
{
    uint32_t node;
    int r;

    do {
        r = relay_need_node(n, cancel, &node);
        if (r == 0)
            r = relay_query_node(n, node, opcode, in, cancel, ret);
    } while (r == -ERR_BUSY);
    return r;
}

void relay_nodes_destroy(struct relay_nodes *n)
{
    if (!n)
        return;
    struct relay_own q = {.opcode = FUSE_DESTROY, .ms = PARTING_MS};

    relay_nodes_unwatch(n);
    if (n->node)
        (void)say_briefly(n, n->node, &q, NULL);
    g_bytes_unref(TAKE(n->open_files));
    relay_binding_finish(&n->binding);
    saved_remove(n->record);
    pthread_cond_destroy(&n->changed);
    pthread_mutex_destroy(&n->lock);
    g_free(n);
}
