/* SPDX-License-Identifier: Apache-2.0 */
/* guest_service.c - requests of guests: from the loop to a thread, and the answer back. */
#include "cluster/base/msg.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/thread.h"
#include "cluster/node/read_only_mounts.h"
#include "cluster/raftfsd/guest_impl.h"

#define STOP_GRACE_MS 500  /* when the node ends and its mounts have left: for what is under way */
#define LOOK_MS       250  /* .. until then, whether they still can */
#define AFTERWARDS_MS 1500 /* for the rest of its stop, after HAND_OVER_MS or a longer wait */
#define LINGER_MS     (PARK_BY_MS + GUEST_PARKED_MS)
/* Bytes of requests that are here: of one certificate, of all. */
#define HELD_EACH ((int64_t)MIB(64))
#define HELD_ALL  ((int64_t)MIB(256))
/* Threads beyond those that may wait for locks, so that fs/guest can refuse further requests. */
#define SPARE_EACH 16
#define SPARE_ALL  32

static const struct fair_pool_options pool_options = {
    .lanes = {[NOTES] = {.threads = 4, .threads_each = 2, .queued_each = 1024},
              [MOUNTS] = {.threads = 32, .threads_each = 4, .queued_each = 16},
              [FILES] = {.threads = 64, .threads_each = 32, .queued_each = 256}},
    .idle_ms = 10000,
};

/* What is here of one certificate's requests. */
struct held {
    uint64_t key;
    int64_t bytes;
};

static bool is_from_next_node(const struct guest_request *q)
{
    return q->head.opcode == GUEST_FETCH || q->head.opcode == GUEST_CONFIRM;
}

static bool is_departure(const struct guest_request *q)
{
    return q->head.opcode == GUEST_LEAVE || q->head.opcode == GUEST_PARK;
}

bool guest_request_is_farewell(const struct guest_request *q)
{
    return q->lane == NOTES || q->head.opcode == FUSE_DESTROY || is_departure(q) ||
           q->head.opcode == GUEST_UNPARK || is_from_next_node(q);
}

/* --- requests ----------------------------------------------------------------------------------- */

/* Takes n bytes of a certificate in, or lets go of them (n < 0). False: they are too many. */
static bool hold(struct guest_service *s, uint64_t key, int64_t n)
{
    struct held *h = g_hash_table_lookup(s->held, &key);
    if (!h) {
        h = g_new0(struct held, 1);
        h->key = key;
        g_hash_table_insert(s->held, &h->key, h);
    }
    if (n > 0 && (h->bytes + n > HELD_EACH || s->held_all + n > HELD_ALL))
        return false;
    h->bytes += n;
    s->held_all += n;
    return true;
}

static void request_free(struct guest_request *q)
{
    g_free((char *)q->rights.directory);
    buf_unref(q->body);
    enc_finish(&q->answer);
    g_free(q);
}

static void answer(void *arg) /* on the loop's thread */
{
    struct guest_request *q = arg;
    node_answer(q->s->node, q->conn_token, enc_view(&q->answer));
    if (q->ends_mount && !q->has_parked)
        read_only_mounts_gone(q->s->node, q->key, q->mount);
    if (q->held)
        (void)hold(q->s, q->key, -q->held);
    request_free(q);
}

static void refuse(struct guest_request *q, int err)
{
    const struct msg_files_reply m = {.status = (uint16_t)-err};
    enc_reset(&q->answer);
    FRAME(&q->answer, files_reply, q->id, &m);
}

/* Of the answer whose header is at `at`. */
static int error_of(const struct guest_request *q, size_t at)
{
    struct fuse_out_header h = {0};
    if (q->answer.n >= at + sizeof(h))
        memcpy(&h, q->answer.p + at, sizeof(h));
    return h.error;
}

static void set_error(struct guest_request *q, size_t at, int error)
{
    put_le32(q->answer.p + at + offsetof(struct fuse_out_header, error), (uint32_t)error);
}

/* Ended because the node ends. A lock that was waited for is not held; of anything else nobody knows. */
static int ended(struct guest_request *q, size_t at)
{
    if (error_of(q, at) != -EINTR)
        return 0;
    if (q->lane == LOCKS)
        return -ERR_STOPPED;
    set_error(q, at, -EIO);
    return 0;
}

static void carry_out(struct guest_request *q)
{
    struct guest_service *s = q->s;
    const struct msg_files_reply m = {0};
    size_t begin = frame_begin(&q->answer);
    enc_files_reply(&q->answer, &m); /* the answer is last: its length, and no byte of it */
    size_t at = q->answer.n;
    if (q->forwarded)
        guests_serve_forwarded(s->guests, q->wants, &q->answer);
    else
        guests_serve_observed(s->guests, q->key, q->mount, &q->rights, q->wants, &q->observer,
                              &q->answer);
    if (q->head.opcode == GUEST_SETTLE && error_of(q, at) == -EREMOTE)
        set_error(q, at, guest_settle_forward(s, q));
    q->ends_mount |= is_departure(q) && error_of(q, at) == 0;
    q->has_parked = q->head.opcode == GUEST_PARK && error_of(q, at) == 0 &&
                    get_le64(q->answer.p + at + sizeof(struct fuse_out_header)) != 0;
    if (q->head.opcode == GUEST_CONFIRM || q->head.opcode == GUEST_RESUME)
        guest_moves_wake(s);
    q->ends_mount |= error_of(q, at) == -EUSERS; /* it has no place here */
    int r = guest_volume_leave(s, q->lane) ? ended(q, at) : 0;
    if (r < 0) {
        refuse(q, r);
        return;
    }
    put_le32(q->answer.p + at - sizeof(uint32_t), (uint32_t)(q->answer.n - at));
    frame_end(&q->answer, begin, MSG_files_reply, q->id);
}

/* Answers a request that is not executed. NOTES want nothing, and the others a head. */
static void confirm(struct guest_request *q)
{
    const int error = q->refusal ?: is_from_next_node(q) ? -ENOENT : 0;
    const size_t n = q->head.opcode == GUEST_PARK && !error ? sizeof(struct guest_parking) : 0;
    const struct {
        struct fuse_out_header head;
        struct guest_parking nothing;
    } out = {{.len = (uint32_t)(sizeof(out.head) + n), .error = error, .unique = q->head.unique}};
    const struct msg_files_reply m = {.answer =
                                          bytes_of(&out, q->lane == NOTES ? 0 : out.head.len)};
    FRAME(&q->answer, files_reply, q->id, &m);
}

void guest_request_answer(struct guest_request *q, struct bytes body)
{
    const struct fuse_out_header h = {.len = (uint32_t)(sizeof(h) + body.n),
                                      .unique = q->head.unique};
    struct enc e CLEANUP(enc_finish) = {0};
    enc_raw(&e, &h, sizeof(h));
    enc_raw(&e, body.p, body.n);
    const struct msg_files_reply m = {.answer = enc_view(&e)};
    FRAME(&q->answer, files_reply, q->id, &m);
    host_post(q->s->host, answer, q);
}

static void run(void *ctx, void *job)
{
    struct guest_service *s = ctx;
    struct guest_request *q = job;
    int r = node_revoked(s->node, q->key) ? -ERR_DENIED : q->refusal ? 1 : guest_volume_enter(s, q);
    if (r < 0)
        refuse(q, r);
    else if (r > 0)
        confirm(q);
    else
        carry_out(q);
    q->ends_mount |= q->head.opcode == FUSE_DESTROY;
    if (q->ends_mount) {
        pthread_mutex_lock(&s->lock);
        guest_mounts_drop(s, q->key, q->mount,
                          q->head.opcode == FUSE_DESTROY ? "unmounted"
                                                         : "it moves to another node");
        pthread_mutex_unlock(&s->lock);
    }
    host_post(s->host, answer, q);
}

static bool is_unlock(struct bytes setlk)
{
    const size_t at = sizeof(struct fuse_in_header) + offsetof(struct fuse_lk_in, lk.type);
    return setlk.n >= at + sizeof(uint32_t) && get_le32(setlk.p + at) == F_UNLCK;
}

static unsigned lane_of(const struct guest_request *q)
{
    const struct fuse_in_header *h = &q->head;
    switch (h->opcode) {
    case 0: /* it only says that the mount is there */
    case FUSE_INTERRUPT:
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
        return NOTES;
    case FUSE_DESTROY:
    case GUEST_LEAVE:
    case GUEST_PARK:
    case GUEST_UNPARK:
        return MOUNTS;
    case FUSE_SETLKW:
        return is_unlock(q->wants) ? FILES : LOCKS;
    default:
        return guest_checks_root(h) ? MOUNTS : FILES;
    }
}

static int decode(unsigned type, struct bytes body, struct msg_files_from *ret)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_files m;
    if (type == MSG_files_from)
        return dec_files_from(body, &a, ret);
    int r = dec_files(body, &a, &m);
    if (r == 0)
        *ret = (struct msg_files_from){.mount = m.mount, .request = m.request};
    return r;
}

/* False: it does not decode, or a node has sent what only a guest may. */
static bool read_request(struct guest_request *q, const struct net_peer *from, unsigned type,
                         struct bytes body)
{
    struct msg_files_from m;
    q->body = buf_copy(body);
    if (decode(type, buf_bytes(q->body), &m) < 0)
        return false;
    q->key = from->key;
    q->mount = m.mount;
    q->wants = m.request;
    q->observer = guest_mounts_observer(q, m.pid, m.command);
    if (m.request.n >= sizeof(q->head))
        memcpy(&q->head, m.request.p, sizeof(q->head));
    q->forwarded = from->role != ROLE_GUEST;
    q->lane = q->forwarded ? MOUNTS : lane_of(q);
    q->rights =
        q->forwarded ? (struct guest_rights){.directory = "/", .read_only = true} : from->guest;
    q->rights.directory = g_strdup(q->rights.directory);
    return !q->forwarded || q->head.opcode == GUEST_SETTLE || is_from_next_node(q);
}

/* Takes q over if it returns 0. With the lock. */
static int accept_request(struct guest_service *s, struct guest_request *q,
                          const struct net_peer *from)
{
    /* A ticket works once, and this node might end before it could pass the files on. */
    if (s->stopping || (s->handing_over && q->head.opcode == GUEST_RESUME))
        return -ERR_STOPPED;
    if (q->head.opcode == GUEST_WATCH)
        return guest_mounts_watch(s, q, from);
    guest_mounts_note(s, q, from);
    if (q->head.opcode == GUEST_PARK)
        q->refusal = guest_mounts_admit_park(s, q);
    return fair_pool_put(s->pool, q->lane, q->key, q);
}

bool guest_service_serve(struct guest_service *s, struct net_conn *c, const struct net_peer *from,
                         unsigned type, uint64_t id, struct bytes body)
{
    if (type != MSG_files && type != MSG_files_from)
        return false;
    struct guest_request *q = g_new0(struct guest_request, 1);
    *q = (struct guest_request){.s = s, .conn_token = node_conn_token(s->node, c), .id = id};
    int r = read_request(q, from, type, body) ? 0 : -ERR_INVALID;
    if (r == 0 && !hold(s, q->key, (int64_t)body.n))
        r = -ERR_BUSY;
    if (r == 0) {
        q->held = (int64_t)body.n;
        pthread_mutex_lock(&s->lock);
        r = accept_request(s, q, from);
        pthread_mutex_unlock(&s->lock);
    }
    if (r < 0) {
        refuse(q, r);
        answer(q);
    }
    return true;
}

/* --- life --------------------------------------------------------------------------------------- */

struct guest_service *guest_service_create(const struct daemon_conf *conf, const char *conf_path,
                                           struct host *host, struct node *node,
                                           struct collector *collector)
{
    struct guest_service *s = g_new0(struct guest_service, 1);
    struct fair_pool_options o = pool_options;
    s->conf_path = conf_path;
    s->host = host;
    s->node = node;
    s->collector = collector;
    s->id = conf->node;
    s->held = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, g_free);
    s->mounts = guest_mounts_create();
    pthread_mutex_init(&s->lock, NULL);
    pthread_cond_init(&s->changed, NULL);
    const struct waiter_limits waiters = guests_waiter_limits();
    o.lanes[LOCKS] = (struct fair_pool_lane){.threads = waiters.all + SPARE_ALL,
                                             .threads_each = waiters.of_key + SPARE_EACH};
    o.run = run;
    o.ctx = s;
    s->pool = fair_pool_create(&o);
    return s;
}

void guest_service_counters(const struct guest_service *s, struct counter_list *list)
{
    const unsigned n = s ? s->n_locking : 0;
    if (n > 0)
        counter_add(list, COUNTER_guests_locking, n);
}

static void postpone_end(void *host) /* on the loop's thread, as the next one */
{
    host_stop_within(host, LINGER_MS + LOOK_MS + AFTERWARDS_MS);
}

static void limit_end(void *service)
{
    const struct guest_service *s = service;
    const uint64_t waited_ms = (clock_mono_ns() - s->handing_over_ns) / 1000000;
    host_stop_within(s->host,
                     AFTERWARDS_MS + HAND_OVER_MS - (unsigned)MIN(waited_ms, HAND_OVER_MS));
}

/* With the lock, as the next one. */
static bool awaits_guests(const struct guest_service *s)
{
    return guest_mounts_may_leave(s) || (guest_moves_are_pending(s) && !node_is_alone(s->node));
}

/* The end is postponed for the whole wait, or a slow sync on the loop's thread would cut that short. */
static void hand_over(struct guest_service *s)
{
    const uint64_t until_ns = clock_deadline(LINGER_MS);
    guest_mounts_begin_hand_over(s);
    if (!awaits_guests(s))
        return;
    if (s->state == OPEN)
        guests_note_end(s->guests, until_ns);
    host_post(s->host, postpone_end, s->host);
    while (clock_mono_ns() < until_ns && awaits_guests(s))
        cond_wait_until(&s->changed, &s->lock, clock_deadline(LOOK_MS));
    host_post(s->host, limit_end, s);
}

void guest_service_stop(struct guest_service *s)
{
    pthread_mutex_lock(&s->lock);
    hand_over(s);
    uint64_t until_ns = clock_mono_ns() + STOP_GRACE_MS * UINT64_C(1000000);
    s->stopping = true;
    pthread_cond_broadcast(&s->changed);
    while (s->inside[FILES] > 0 && clock_mono_ns() < until_ns)
        cond_wait_until(&s->changed, &s->lock, until_ns);
    s->canceled = true;
    if (s->state == OPEN)
        guests_cancel(s->guests);
    pthread_mutex_unlock(&s->lock);
    fair_pool_finish(s->pool);
    if (s->has_keeper)
        (void)pthread_join(s->keeper, NULL);
    s->has_keeper = false;
}

void guest_service_destroy(struct guest_service *s)
{
    if (!s)
        return;
    ASSERT(!s->has_keeper);
    fair_pool_destroy(s->pool);
    g_ptr_array_unref(s->mounts);
    g_hash_table_destroy(s->held);
    pthread_cond_destroy(&s->changed);
    pthread_mutex_destroy(&s->lock);
    g_free(s);
}
