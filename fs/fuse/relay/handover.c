/* SPDX-License-Identifier: Apache-2.0 */
/*
 * handover.c - a guest's mount follows the cluster: it learns addresses, and leaves a node that is drained
 * or shutting down.
 *
 * To leave, it holds back new requests and waits for those in flight. The node then flushes the open files, lists
 * them, and parks those that are locked or unlinked (GUEST_PARK). The next node opens the listed ones under the same
 * handles, and takes over the parked ones (GUEST_RESUME), before it gets any other request. A cluster that cannot park
 * moves only the former (GUEST_LEAVE, GUEST_REOPEN). If a step fails, the files are unknown there and return EIO.
 */
#include "cluster/base/thread.h"
#include "fs/fuse/relay/failover_impl.h"

#define WATCH_MS    30000 /* a node answers within two seconds, unless it waits for the cluster */
#define ROUND_MS    200   /* from one watch to the next, at least */
#define RETRY_MS    1000
#define QUIET_MS    8000 /* for the requests that are under way, which may fill a slow link */
#define STUCK_MS    3000 /* .. if they make no progress, and the mount can try again */
#define LOCKS_NS    UINT64_C(2000000000) /* a drain waits so long for a moment without locks */
#define LOOK_MS     20
#define TRANSFER_MS 30000
#define SEARCH_MS   2000 /* after a round in vain, before the parked files are given up */

/* Its advice, or an error. */
static int watch(struct relay_nodes *n, uint32_t node, bool wait, struct client_cancel *cancel)
{
    const struct guest_watch_in in = {.wait = wait, .parks = 1};
    const char *name = client_name(n->client);
    struct enc e CLEANUP(enc_finish) = {0};
    struct guest_watch_out out;

    enc_raw(&e, &in, sizeof(in));
    enc_raw(&e, name, strlen(name));
    struct relay_own q = {.opcode = GUEST_WATCH,
                          .in = enc_view(&e),
                          .ms = wait ? WATCH_MS : CHECK_MS,
                          .waits = wait,
                          .cancel = cancel};
    int r = relay_say(n, node, &q, NULL);
    if (r == 0 && (q.error || q.out.n < sizeof(out)))
        r = -ERR_INVALID;
    if (r == 0) {
        size_t evictions = (q.out.n - sizeof(out)) / sizeof(uint64_t);
        memcpy(&out, q.out.p, sizeof(out));
        r = (int)MIN(out.advice, GUEST_STOPPING);
        if (wait && evictions) /* aligned as malloc's memory is */
            n->evict(n->evict_ctx, (const uint64_t *)(const void *)(q.out.p + sizeof(out)),
                     evictions);
    }
    enc_finish(&q.out);
    return r;
}

enum relay_rank relay_rank_of(struct relay_nodes *n, uint32_t node, struct client_cancel *cancel)
{
    int advice = watch(n, node, false, cancel);

    if (advice >= 0) /* the mount may need them before its first watch is answered */
        (void)!client_learn_nodes(n->client, node, cancel);
    switch (advice) {
    case GUEST_STAY:
        return RANK_STAYS;
    case GUEST_DRAINED:
        return RANK_DRAINED;
    default:
        return RANK_STOPS;
    }
}

/* relay_say. A node accepts only a few of these requests from one certificate at once, and all its mounts move
 * together. */
static int say_in_turn(struct relay_nodes *n, uint32_t node, struct relay_own *q,
                       struct errmsg *msg)
{
    const uint64_t until_ns = clock_deadline(q->ms);
    int r;

    while ((r = relay_say(n, node, q, msg)) == -ERR_BUSY && clock_mono_ns() < until_ns)
        relay_pause(q->cancel, LOOK_MS);
    return r;
}

/* --- arriving --- */

static void adopt_resumed(struct relay_nodes *n, struct bytes reply)
{
    struct dec d = dec_of(reply);
    struct guest_resumed resumed;

    for (const uint8_t *p; (p = dec_take(&d, sizeof(resumed)));) {
        memcpy(&resumed, p, sizeof(resumed));
        n->left_behind -= n->left_behind > 0;
        if (n->resumed)
            n->resumed(n->stored_ctx, &resumed);
    }
}

int relay_reopen(struct relay_nodes *n, uint32_t node, struct client_cancel *cancel,
                 struct errmsg *msg)
{
    const bool resumes = n->parking.ticket != 0;
    struct enc in CLEANUP(enc_finish) = {0};

    if (resumes)
        enc_raw(&in, &n->parking, sizeof(n->parking));
    enc_raw(&in, g_bytes_get_data(n->open_files, NULL), g_bytes_get_size(n->open_files));
    struct relay_own q = {.opcode = resumes ? GUEST_RESUME : GUEST_REOPEN,
                          .in = enc_view(&in),
                          .ms = TRANSFER_MS,
                          .large = true,
                          .cancel = cancel};
    const int r = say_in_turn(n, node, &q, msg);
    struct enc out CLEANUP(enc_finish) = q.out;

    if (r == 0 && q.error == 0) {
        adopt_resumed(n, enc_view(&out));
        n->parking.ticket = 0;
        return 0;
    }
    /* Else it might keep the mount's place and its locks for a minute. */
    (void)relay_nodes_tell(n, node, FUSE_DESTROY, BYTES_NONE);
    /* The node may have opened them. Should the mount come back to it after losing another node, they must not work
     * again, as if no data or lock had been lost there. */
    __atomic_add_fetch(&n->mount, 1, __ATOMIC_RELAXED);
    return r ? -ERR_UNREACHABLE
             : errmsg_set(msg, -ERR_UNREACHABLE, "node n%u did not accept the open files: %s", node,
                          strerror(q.error));
}

/* This thread searches for as long as files are parked, since a program's signal would cancel GUEST_RESUME. Then it
 * drops them, because a stopping node waits for that. The lock is held, but not meanwhile. */
static void find_next(struct relay_nodes *n, uint32_t left)
{
    uint32_t ids[NODES_MAX];
    const bool has_others = client_nodes(n->client, ids, NODES_MAX) > 1;
    uint64_t until_ns = 0;
    int error;

    while (relay_search_for_all(n, &n->watch_cancel, &error, NULL) < 0 && n->parking.ticket &&
           has_others && !n->refused && !n->ending) {
        until_ns = until_ns ?: clock_deadline(SEARCH_MS);
        if (clock_mono_ns() >= until_ns)
            break;
    }
    const struct guest_parking parking = n->parking;
    struct relay_own q = {
        .opcode = GUEST_UNPARK, .in = bytes_of(&parking, sizeof(parking)), .ms = CHECK_MS};
    if (!parking.ticket)
        return;
    n->parking.ticket = 0;
    pthread_mutex_unlock(&n->lock);
    (void)say_in_turn(n, left, &q, NULL);
    enc_finish(&q.out);
    pthread_mutex_lock(&n->lock);
}

/* --- leaving --- */

/* Whether no request is at the node. Those that wait for a lock are interrupted, again and again, since an interrupt
 * may overtake its request. The lock is held, but not meanwhile. */
static bool is_quiet(struct relay_nodes *n, uint32_t node)
{
    bool quiet = true, has_waiters = false;

    for (GList *l = n->under_way.head; l; l = l->next) {
        struct relay_ask *a = l->data;
        if (a->node != node)
            continue;
        quiet = false;
        a->moved = a->waits;
        has_waiters |= a->waits;
    }
    if (has_waiters) {
        pthread_mutex_unlock(&n->lock);
        relay_nodes_interrupt(n, node, GUEST_ALL_WAITERS);
        pthread_mutex_lock(&n->lock);
    }
    return quiet;
}

/* Large requests share a slow link, so none of them may be answered for seconds. The lock is held, for both. */
static bool may_be_transferring(const struct relay_nodes *n)
{
    for (const GList *l = n->under_way.head; l; l = l->next) {
        const struct relay_ask *a = l->data;
        if (!a->small && clock_mono_ns() - a->since_ns < QUIET_MS * UINT64_C(1000000))
            return true;
    }
    return false;
}

/* All other calls wait meanwhile. So it gives up early on a request that is stuck, unless this is its last chance. */
static bool await_quiet(struct relay_nodes *n, uint32_t node, bool stops)
{
    const uint64_t until_ns = clock_deadline(QUIET_MS);
    uint64_t stuck_ns = clock_deadline(STUCK_MS), answers = n->answers;

    while (!is_quiet(n, node)) {
        if (answers != n->answers) {
            answers = n->answers;
            stuck_ns = clock_deadline(STUCK_MS);
        }
        const bool is_stuck = clock_mono_ns() >= stuck_ns && !may_be_transferring(n);
        if (n->ending || clock_mono_ns() >= until_ns || (is_stuck && !stops))
            return false;
        cond_wait_until(&n->changed, &n->lock, clock_deadline(LOOK_MS));
    }
    return true;
}

/* GUEST_PARK, or GUEST_LEAVE if the cluster cannot park. Only that one has a reason to wait for locks. */
static int say_farewell(struct relay_nodes *n, uint32_t node, bool force, struct relay_own *ret)
{
    struct guest_leave_in in = {.force = true};

    *ret = (struct relay_own){.opcode = GUEST_PARK,
                              .in = bytes_of(&in, sizeof(in)),
                              .ms = TRANSFER_MS,
                              .large = true,
                              .cancel = &n->watch_cancel};
    int r = say_in_turn(n, node, ret, NULL);
    if (r == 0 && ret->error == ENOSYS) {
        ret->opcode = GUEST_LEAVE;
        in.force = force;
        r = say_in_turn(n, node, ret, NULL);
    }
    ret->in = BYTES_NONE;
    return r;
}

/* Keeps the reply for the next node. A node of 0.7.0 lists an unlinked file as if it could move. The lock is held. */
static void take_files(struct relay_nodes *n, uint32_t node, const struct relay_own *q)
{
    struct dec d = dec_of(enc_view(&q->out));
    const uint8_t *p = q->opcode == GUEST_PARK ? dec_take(&d, sizeof(n->parking)) : NULL;
    struct guest_open_file file;

    if (p)
        memcpy(&n->parking, p, sizeof(n->parking));
    n->open_files = g_bytes_new(d.p, d.n);
    n->left_behind = 0;
    while ((p = dec_take(&d, sizeof(file)))) {
        memcpy(&file, p, sizeof(file));
        n->left_behind += file.ino == 0;
        relay_binding_stored(n, node, file.handle);
        (void)dec_take(&d, file.name_len);
    }
}

bool relay_try_to_leave(struct relay_nodes *n, uint32_t node, enum relay_urgency urgency)
{
    struct relay_own q = {0};

    pthread_mutex_lock(&n->lock);
    n->last_stops |= urgency == LEAVE_STOPPING && node == n->last;
    /* After a reconnection the watch begins again. Its cancel would hit a farewell that is on its way. */
    if (n->node != node || n->ending || n->pinned || relay_is_cancelled(&n->watch_cancel)) {
        pthread_mutex_unlock(&n->lock);
        return true;
    }
    n->node = 0;
    n->searching = n->moves = true;
    bool quiet = await_quiet(n, node, urgency == LEAVE_STOPPING);
    pthread_mutex_unlock(&n->lock);
    if (quiet && n->leaving)
        n->leaving(n->leaving_ctx, node);
    int r = quiet ? say_farewell(n, node, urgency != LEAVE_GENTLY, &q) : -ERR_BUSY;
    pthread_mutex_lock(&n->lock);
    n->searching = false;
    bool stays = r == -ERR_BUSY || (r == 0 && q.error);
    if (stays)
        n->node = node;
    else if (r == 0)
        take_files(n, node, &q);
    if (!stays) {
        n->record->node = 0; /* a crash from here on loses the open files */
        find_next(n, node);
    }
    n->moves = false;
    pthread_cond_broadcast(&n->changed);
    pthread_mutex_unlock(&n->lock);
    enc_finish(&q.out);
    return !stays;
}

/* A drained node still works, so the mount stays unless there is a better one. */
static void leave_drained(struct relay_nodes *n, uint32_t node)
{
    struct relay_choice other;

    if (relay_search(n, node, &n->watch_cancel, &other, NULL) == 0 && other.rank == RANK_STAYS) {
        uint64_t until_ns = clock_mono_ns() + LOCKS_NS;
        /* One that has begun to stop cannot wait. */
        while (clock_mono_ns() < until_ns &&
               watch(n, node, false, &n->watch_cancel) == GUEST_DRAINED) {
            if (relay_try_to_leave(n, node, LEAVE_GENTLY))
                return;
            relay_pause(&n->watch_cancel, LOOK_MS);
        }
        int advice = watch(n, node, false, &n->watch_cancel);
        if (advice == GUEST_DRAINED || advice == GUEST_STOPPING)
            (void)relay_try_to_leave(n, node,
                                     advice == GUEST_DRAINED ? LEAVE_DRAINED : LEAVE_STOPPING);
    }
}

/* --- the thread --- */

/* Returns how long to pause. */
static int follow(struct relay_nodes *n, uint32_t node)
{
    const uint64_t began_ns = clock_mono_ns();
    int advice = watch(n, node, true, &n->watch_cancel);

    if (advice < 0)
        return RETRY_MS;
    if (advice != GUEST_STOPPING) /* which waits only briefly */
        (void)!client_learn_nodes(n->client, node, &n->watch_cancel);
    if (advice == GUEST_DRAINED)
        leave_drained(n, node);
    else if (advice == GUEST_STOPPING)
        (void)relay_try_to_leave(n, node, LEAVE_STOPPING);
    else
        relay_binding_resolve(n, node, &n->watch_cancel);
    return clock_mono_ns() - began_ns < ROUND_MS * UINT64_C(1000000) ? ROUND_MS : 0;
}

static void *watcher_main(void *arg)
{
    struct relay_nodes *n = arg;

    pthread_mutex_lock(&n->lock);
    while (!n->ending) {
        uint32_t node = n->node;
        client_cancel_reset(&n->watch_cancel);
        pthread_mutex_unlock(&n->lock);
        relay_pause(&n->watch_cancel, node ? follow(n, node) : RETRY_MS);
        pthread_mutex_lock(&n->lock);
    }
    pthread_mutex_unlock(&n->lock);
    return NULL;
}

int relay_nodes_watch(struct relay_nodes *n, relay_evict_fn *evict, void *ctx)
{
    int r = client_cancel_init(&n->watch_cancel);

    if (r < 0)
        return r;
    n->evict = evict;
    n->evict_ctx = ctx;
    pthread_mutex_lock(&n->lock);
    n->watching = pthread_create(&n->watcher, NULL, watcher_main, n) == 0;
    pthread_mutex_unlock(&n->lock);
    if (!n->watching)
        client_cancel_finish(&n->watch_cancel);
    return n->watching ? 0 : -ERR_NO_MEMORY;
}

void relay_nodes_unwatch(struct relay_nodes *n)
{
    if (!n->watching)
        return;
    pthread_mutex_lock(&n->lock);
    n->ending = true;
    client_cancel_fire(&n->watch_cancel);
    pthread_mutex_unlock(&n->lock);
    (void)pthread_join(n->watcher, NULL);
    pthread_mutex_lock(&n->lock);
    n->watching = false;
    pthread_mutex_unlock(&n->lock);
    client_cancel_finish(&n->watch_cancel);
}

void relay_nodes_pin(struct relay_nodes *n, bool on)
{
    pthread_mutex_lock(&n->lock);
    n->pinned = on;
    pthread_mutex_unlock(&n->lock);
}

uint32_t relay_nodes_current(struct relay_nodes *n)
{
    pthread_mutex_lock(&n->lock);
    const uint32_t node = n->node;
    pthread_mutex_unlock(&n->lock);
    return node;
}
