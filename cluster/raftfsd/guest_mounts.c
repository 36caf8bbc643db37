/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_mounts.c - the mounts of guests at this node, for the log, the session list and the volume's life.
 *
 * A mount keeps one GUEST_WATCH parked here, which takes no thread. So it hears at once that the node stops, and
 * within a tick that it is drained.
 */
#include "cluster/activity/activity.h"
#include "cluster/activity/collector.h"
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "cluster/base/text/id_list.h"
#include "cluster/node/read_only_mounts.h"
#include "cluster/raftfsd/guest_impl.h"

#define WATCH_NS UINT64_C(500000000) /* a watch is answered by the first tick after so long */
#define ALIVE_NS                                                                                   \
    UINT64_C(3000000000) /* a mount that has not renewed it for so long is not waited for */
/* The list also has nodes that forward requests, and mounts that look for a node. */
#define LISTED_MAX (2 * GUESTS_MAX)

struct mount {
    uint64_t key, number;
    uint64_t heard_ns;
    char *text; /* what the log says of it; NULL: it has only asked whether this node works */
    struct guest_request *watch; /* parked; or NULL */
    uint64_t watched_ns;         /* when the last one came, or the first is due; 0: neither */
    bool parks;                  /* as its last watch has announced */
    uint64_t awaited_until_ns;   /* by a node that ends, so that it can park; or 0 */
    struct activity *activity;
    struct collector *collector;
    char *from;
    char name[ACTIVITY_NAME_MAX + 1]; /* as it calls itself; "": it has not said */
};

static void mount_free(gpointer p)
{
    struct mount *m = p;
    ASSERT(!m->watch);
    activity_flush(m->activity, m->name);
    activity_destroy(m->activity);
    g_free(m->from);
    g_free(m->text);
    g_free(m);
}

GPtrArray *guest_mounts_create(void)
{
    return g_ptr_array_new_with_free_func(mount_free);
}

static struct mount *find_mount(const struct guest_service *s, uint64_t key, uint64_t number)
{
    for (guint i = 0; i < s->mounts->len; i++) {
        struct mount *m = s->mounts->pdata[i];
        if (m->key == key && m->number == number)
            return m;
    }
    return NULL;
}

static char *describe(const struct net_peer *from)
{
    const struct guest_rights *r = &from->guest;
    const struct id_list uids = id_list_of(&r->uids), gids = id_list_of(&r->gids);
    g_autofree char *user = r->uids.n > 0
                                ? g_strdup_printf(" uids=%s gids=%s", uids.text, gids.text)
                            : r->one_user ? g_strdup_printf(" uid=%u gid=%u", r->uid, r->gid)
                                          : NULL;
    return g_strdup_printf("from=\"%s\" directory=\"%s\"%s%s%s", from->text, r->directory,
                           user ? user : "", r->read_only ? " read-only" : "",
                           r->privileged ? " privileged" : "");
}

static int collect(void *mount, const struct msg_activity_report *report)
{
    const struct mount *m = mount;
    return collector_add(m->collector, report, m->from, true);
}

/* A mount that looks for a node asks several whether they work: that is no visit. */
void guest_mounts_note(struct guest_service *s, const struct guest_request *q,
                       const struct net_peer *from)
{
    struct mount *m = find_mount(s, q->key, q->mount);
    uint64_t now = clock_mono_ns();
    if (!m && s->mounts->len < LISTED_MAX && !guest_request_is_farewell(q)) {
        m = g_new0(struct mount, 1);
        m->key = q->key;
        m->number = q->mount;
        m->activity = activity_create(collect, m);
        m->collector = s->collector;
        m->from = g_strdup(from->text);
        g_ptr_array_add(s->mounts, m);
    }
    if (!m)
        return;
    m->heard_ns = now;
    if (q->head.opcode == GUEST_RESUME) { /* it has locks here before its first watch */
        m->watched_ns = clock_deadline(GUEST_PARKED_MS);
        m->parks = true;
    }
    bool comes = !m->text && q->lane != MOUNTS;
    if (comes) {
        m->text = describe(from);
        log_limited(LOG_INFO, "guest comes", "guest comes %s", m->text);
    }
    /* Every mount checks its node every few seconds. */
    if (comes || (m->text && q->lane == MOUNTS))
        read_only_mounts_heard(s->node, from, m->number, BYTES_NONE);
}

/* --- activity ----------------------------------------------------------------------------------- */

static struct activity *activity_of(const struct guest_request *q)
{
    const struct mount *m = find_mount(q->s, q->key, q->mount);
    return m ? m->activity : NULL;
}

static void count_call(void *request, const struct activity_row *add)
{
    const struct guest_request *q = request;
    pthread_mutex_lock(&q->s->lock);
    activity_count(activity_of(q), *add);
    pthread_mutex_unlock(&q->s->lock);
}

static void record_removal(void *request, const struct removed_name *r)
{
    const struct guest_request *q = request;
    pthread_mutex_lock(&q->s->lock);
    activity_record(activity_of(q), *r);
    pthread_mutex_unlock(&q->s->lock);
}

static char *origin_of(void *request)
{
    const struct guest_request *q = request;
    pthread_mutex_lock(&q->s->lock);
    const struct mount *m = find_mount(q->s, q->key, q->mount);
    char *from = m ? g_strdup(m->from) : NULL;
    pthread_mutex_unlock(&q->s->lock);
    return from;
}

struct guest_observer guest_mounts_observer(struct guest_request *q, uint32_t pid,
                                            struct bytes command)
{
    return (struct guest_observer){pid, command, count_call, record_removal, origin_of, q};
}

void guest_mounts_report(struct guest_service *s)
{
    for (guint i = 0; i < s->mounts->len; i++) {
        const struct mount *m = s->mounts->pdata[i];
        if (activity_is_due(m->activity))
            activity_report(m->activity, m->name);
    }
}

/* --- watches ------------------------------------------------------------------------------------ */

static enum guest_advice advice_of(const struct guest_service *s)
{
    return s->handing_over ? GUEST_STOPPING : node_drained(s->node) ? GUEST_DRAINED : GUEST_STAY;
}

static void answer_watch(struct guest_service *s, struct guest_request *q, bool with_evictions)
{
    const struct guest_watch_out out = {.advice = advice_of(s), .wants_callers = 1};
    struct enc e CLEANUP(enc_finish) = {0};
    enc_raw(&e, &out, sizeof(out));
    if (with_evictions && s->state == OPEN)
        guests_take_evictions(s->guests, q->key, q->mount, &e);
    guest_request_answer(q, enc_view(&e));
}

int guest_mounts_watch(struct guest_service *s, struct guest_request *q,
                       const struct net_peer *from)
{
    const size_t fixed = sizeof(q->head) + sizeof(struct guest_watch_in);
    struct guest_watch_in in;
    if (q->wants.n < fixed)
        return -ERR_INVALID;
    memcpy(&in, q->wants.p + sizeof(q->head), sizeof(in));
    /* It does not bring back a mount that has left or was unmounted a moment ago. */
    struct mount *m = in.wait ? find_mount(s, q->key, q->mount) : NULL;
    if (m) {
        guest_mounts_note(s, q, from);
        read_only_mounts_heard(s->node, from, m->number,
                               bytes_of(q->wants.p + fixed, q->wants.n - fixed));
        const size_t length = MIN(q->wants.n - fixed, ACTIVITY_NAME_MAX);
        memcpy(m->name, q->wants.p + fixed, length);
        m->name[length] = '\0';
        m->watched_ns = clock_mono_ns();
        m->parks = in.parks == 1;
        if (s->state == OPEN)
            guests_note_parking(s->guests, q->key, q->mount, m->parks);
        if (m->watch)
            answer_watch(s, TAKE(m->watch), false);
    }
    if (m && s->state == OPEN && advice_of(s) == GUEST_STAY)
        m->watch = q;
    else
        answer_watch(s, q, m != NULL);
    return 0;
}

void guest_mounts_advise(struct guest_service *s)
{
    uint64_t now = clock_mono_ns();
    for (guint i = 0; i < s->mounts->len; i++) {
        struct mount *m = s->mounts->pdata[i];
        if (m->watch && (advice_of(s) != GUEST_STAY || now >= m->watched_ns + WATCH_NS))
            answer_watch(s, TAKE(m->watch), true);
    }
}

/* --- leaving ------------------------------------------------------------------------------------ */

static bool is_alive(const struct mount *m)
{
    return m->watched_ns && clock_mono_ns() < m->watched_ns + ALIVE_NS;
}

static bool is_early(const struct guest_service *s)
{
    return clock_mono_ns() < s->handing_over_ns + HAND_OVER_MS * UINT64_C(1000000);
}

static bool is_awaited(const struct guest_service *s, const struct mount *m)
{
    return clock_mono_ns() < m->awaited_until_ns && !node_is_alone(s->node);
}

/* Over a full link a mount needs seconds to finish its requests, and sends no watch meanwhile. Those that arrive later
 * get less time, or the mounts of a cluster that stops as a whole would keep it running. */
void guest_mounts_begin_hand_over(struct guest_service *s)
{
    const bool moves_locks = s->state == OPEN && guests_can_park(s->guests);
    s->handing_over = true;
    s->handing_over_ns = clock_mono_ns();
    for (guint i = 0; i < s->mounts->len; i++) {
        struct mount *m = s->mounts->pdata[i];
        if (m->watch) /* a busy keeper may have left it waiting */
            m->watched_ns = s->handing_over_ns;
        if (moves_locks && m->parks && is_alive(m))
            m->awaited_until_ns = clock_deadline(PARK_BY_MS);
    }
    guest_mounts_advise(s);
}

bool guest_mounts_may_leave(const struct guest_service *s)
{
    for (guint i = 0; i < s->mounts->len; i++) {
        const struct mount *m = s->mounts->pdata[i];
        if ((is_alive(m) && is_early(s)) || is_awaited(s, m))
            return true;
    }
    return false;
}

int guest_mounts_admit_park(struct guest_service *s, const struct guest_request *q)
{
    struct mount *m = find_mount(s, q->key, q->mount);
    if (advice_of(s) == GUEST_STAY)
        return -EAGAIN;
    if (s->handing_over && (node_is_alone(s->node) || !(is_early(s) || (m && is_awaited(s, m)))))
        return -ENOSYS; /* the node will be gone before the files are fetched */
    if (m)
        m->awaited_until_ns = clock_deadline(PARK_BY_MS);
    return 0;
}

bool guest_mounts_has(const struct guest_service *s, uint64_t key, uint64_t number)
{
    const struct mount *m = find_mount(s, key, number);
    return m && m->text;
}

/* --- the end of mounts -------------------------------------------------------------------------- */

static void drop_mount(struct guest_service *s, struct mount *m, const char *why)
{
    if (m->text)
        log_limited(LOG_INFO, "guest goes", "guest goes %s why=\"%s\"", m->text, why);
    if (m->watch)
        answer_watch(s, TAKE(m->watch), false);
    g_ptr_array_remove_fast(s->mounts, m);
    if (s->handing_over)
        pthread_cond_broadcast(&s->changed);
}

void guest_mounts_drop(struct guest_service *s, uint64_t key, uint64_t number, const char *why)
{
    struct mount *m = find_mount(s, key, number);
    if (m)
        drop_mount(s, m, why);
}

void guest_mounts_drop_silent(struct guest_service *s)
{
    uint64_t now = clock_mono_ns(), silence = GUEST_SILENCE_MS * UINT64_C(1000000);
    for (guint i = s->mounts->len; i-- > 0;) {
        struct mount *m = s->mounts->pdata[i];
        if (m->heard_ns + silence <= now)
            drop_mount(s, m, "it is silent");
    }
}

bool guest_mounts_take_revoked(struct guest_service *s, uint64_t *ret_key, uint64_t *ret_number)
{
    for (guint i = 0; i < s->mounts->len; i++) {
        struct mount *m = s->mounts->pdata[i];
        if (!node_revoked(s->node, m->key))
            continue;
        *ret_key = m->key;
        *ret_number = m->number;
        drop_mount(s, m, "its certificate was revoked");
        return true;
    }
    return false;
}
