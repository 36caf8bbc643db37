/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_volume.c - the volume that all guests of this node share.
 *
 * Its life: SHUT -> OPENING -> OPEN -> SHUT. All of it is done by the keeper, a thread that lives as long as there
 * are mounts of guests. Threads with a request wait for OPEN.
 */
#include "cluster/base/log.h"
#include "cluster/base/thread.h"
#include "cluster/raftfsd/guest_impl.h"
#include "fs/cache/cache.h"

#define TICK_S      1
#define REACH_MS    4000 /* a node that hangs takes a second of it */
#define PROBE_MS    1000
#define OPEN_WAIT_S 5 /* a request's for the volume; then the guest asks again, or another node */

static void close_volume(struct guest_service *s)
{
    if (s->guests)
        guests_cancel(s->guests);
    guests_destroy(TAKE(s->guests));
    volume_close(TAKE(s->volume));
    client_destroy(TAKE(s->client));
    cache_destroy(TAKE(s->cache));
}

/* Groups may have no leader yet: then -ETIMEDOUT, and the keeper looks whether it is still needed. */
static int open_files(struct guest_service *s, struct errmsg *msg)
{
    const struct volume_caller founder = {.uid = s->founder_uid, .gid = s->founder_gid};
    const struct volume_options o = {.client = s->client,
                                     .cache = s->cache,
                                     .founder = &founder,
                                     .existing = !s->may_found,
                                     .no_marks = true /* each guest keeps its own */};
    struct client_cancel never; /* patience counts only with one */
    int r = client_cancel_init(&never);
    if (r < 0)
        return errmsg_set(msg, -EMFILE, "eventfd: %s", err_text(r));
    volume_thread_cancel(&never);
    (void)volume_thread_patience(PROBE_MS);
    r = volume_open(&o, &s->volume, msg);
    (void)volume_thread_patience(0);
    volume_thread_cancel(NULL);
    client_cancel_finish(&never);
    if (r == 0)
        r = guests_create(s->volume, &s->guests);
    if (r == 0)
        guest_moves_connect(s);
    return r;
}

static int open_volume(struct guest_service *s, struct errmsg *msg)
{
    g_autofree char *name = g_strdup_printf("raftfsd guests on node %u", s->id);
    if (!GUEST_ARCHITECTURE_FITS)
        return errmsg_set(msg, -ERR_FORMAT, "a node of this architecture cannot serve guests");
    s->cache = cache_create(VOLUME_CACHE);
    const struct client_options co = {
        .conf = s->conf_path, .name = name, .near = s->id, .listener = cache_listener(s->cache)};
    int r = client_create(&co, &s->client, msg);
    if (r == 0)
        r = client_probe(s->client, REACH_MS, msg);
    int no = r == 0 ? open_files(s, msg) : 0;
    if (no < 0)
        r = no == -ENOENT ? -ERR_NOT_FOUND : -ERR_BUSY;
    if (r < 0)
        close_volume(s);
    else
        guest_settle_predecessors(s);
    return r;
}

/* Requests with a revoked certificate come no more; its locks and open files end here. With the lock,
 * which it lets go meanwhile. */
static void end_revoked(struct guest_service *s)
{
    const struct fuse_in_header end = {.len = sizeof(end), .opcode = FUSE_DESTROY};
    const struct guest_rights none = {.directory = "/"};
    CLEANUP(enc_finish) struct enc e = {0};
    uint64_t key, number;
    while (guest_mounts_take_revoked(s, &key, &number)) {
        pthread_mutex_unlock(&s->lock);
        guests_serve(s->guests, key, number, &none, bytes_of(&end, sizeof(end)), &e);
        pthread_mutex_lock(&s->lock);
    }
}

static unsigned count_inside(const struct guest_service *s)
{
    unsigned n = 0;
    for (unsigned i = 0; i < FAIR_POOL_LANES; i++)
        n += s->inside[i];
    return n;
}

/* With the lock, which it lets go meanwhile. */
static void keep(struct guest_service *s)
{
    s->state = OPEN;
    pthread_cond_broadcast(&s->changed);
    while (count_inside(s) > 0 ||
           ((s->mounts->len > 0 || guest_moves_are_pending(s)) && !s->stopping)) {
        cond_wait_until(&s->changed, &s->lock, clock_mono_ns() + TICK_S * UINT64_C(1000000000));
        guest_mounts_drop_silent(s);
        guest_mounts_advise(s);
        guest_mounts_report(s);
        end_revoked(s);
        pthread_mutex_unlock(&s->lock);
        guests_tick(s->guests, clock_mono_ns());
        s->n_locking = guests_count_locking(s->guests, clock_mono_ns() - UINT64_C(1000000000),
                                            !node_is_alone(s->node));
        pthread_mutex_lock(&s->lock);
    }
    s->n_locking = 0;
}

static void *keeper_main(void *arg)
{
    struct guest_service *s = arg;
    struct errmsg msg = {""};
    int r;
    do {
        r = open_volume(s, &msg);
        if (r < 0)
            log_limited(LOG_WARN, "guests wait", "guests wait why=\"%s\"",
                        msg.text[0] ? msg.text : err_text(r));
        pthread_mutex_lock(&s->lock);
        guest_mounts_drop_silent(s);
        bool again =
            (r == -ERR_UNREACHABLE || r == -ERR_BUSY) && s->mounts->len > 0 && !s->stopping;
        if (again)
            cond_wait_until(&s->changed, &s->lock, clock_mono_ns() + TICK_S * UINT64_C(1000000000));
        else if (r == 0)
            keep(s);
        if (!again)
            break;
        pthread_mutex_unlock(&s->lock);
    } while (true);
    /* Whoever comes now waits until it is shut, and opens it again. */
    s->state = OPENING;
    pthread_mutex_unlock(&s->lock);
    close_volume(s);
    pthread_mutex_lock(&s->lock);
    s->refused = r;
    s->state = SHUT;
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    return NULL;
}

/* In a new cluster a guest makes the volume only if it may change all files. The root directory is
 * then its user's or root's, because the user of this process means nothing to the guest. */
static int start_keeper(struct guest_service *s, const struct guest_rights *first)
{
    if (s->has_keeper)
        (void)pthread_join(s->keeper, NULL); /* it has let go of the lock, and returns */
    s->may_found = !first->read_only && first->uids.n == 0 && strcmp(first->directory, "/") == 0;
    s->founder_uid = first->one_user ? first->uid : 0;
    s->founder_gid = first->one_user ? first->gid : 0;
    s->has_keeper = pthread_create(&s->keeper, NULL, keeper_main, s) == 0;
    if (!s->has_keeper)
        return -ERR_BUSY;
    s->state = OPENING;
    s->refused = 0;
    return 0;
}

int guest_volume_enter(struct guest_service *s, const struct guest_request *q)
{
    uint64_t until_ns = clock_mono_ns() + OPEN_WAIT_S * UINT64_C(1000000000);
    int r = 0;
    bool started = false;
    pthread_mutex_lock(&s->lock);
    while (r == 0 && s->state != OPEN) {
        if (s->stopping)
            r = -ERR_STOPPED;
        else if (guest_request_is_farewell(q))
            r = 1;
        else if (clock_mono_ns() >= until_ns)
            r = -ERR_BUSY;
        else if (s->state == SHUT && started && s->refused < 0)
            r = s->refused;
        else if (s->state == SHUT)
            r = start_keeper(s, &q->rights);
        else
            cond_wait_until(&s->changed, &s->lock, until_ns);
        started = true;
    }
    if (r == 0)
        s->inside[q->lane]++;
    pthread_mutex_unlock(&s->lock);
    return r;
}

bool guest_volume_leave(struct guest_service *s, unsigned lane)
{
    pthread_mutex_lock(&s->lock);
    s->inside[lane]--;
    bool canceled = s->canceled;
    if (s->stopping)
        pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    return canceled;
}
