/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The threads that write back what nobody flushed, 1 s after the first dirty byte.
 *
 * One is at work at a time. But a flush is never given up (flush.c), and groups of the cluster may
 * be out of reach for minutes or for good. So when a flush takes long, another thread goes on. Files
 * that would wait for the same groups are laid aside until that flush has ended. So a group that is
 * out of reach holds up one thread, or a few if the files lie in other groups, too. What is laid
 * aside has a memory limit of its own, or it would stop the writers of all other files.
 *
 * A file that is written without a pause is flushed without one. Its writer fills the next buffer
 * meanwhile, and waits only until the flusher takes that.
 */
#include "fs/data/data_impl.h"

#include "cluster/base/thread.h"

#define TOGETHER_NS   UINT64_C(50000000) /* one wake-up for what becomes due within so long */
#define LONG_FLUSH_NS UINT64_C(1000000000)
#define RELEASE_NS UINT64_C(4000000000) /* a queued file that is removed keeps its space so long */

/* --- groups ----------------------------------------------------------------------------------- */

static void add_group(struct volume *v, struct group_set *s, unsigned shard)
{
    group_set_add(s, client_group(v->client, (uint16_t)shard));
}

static void add_groups(struct vnode *vn, struct group_set *s, const struct buffer *b)
{
    uint64_t from = b->tail ? vn->last.size : 0;
    for (unsigned i = 0; i < buffer_count(b); i++)
        add_group(vn->v, s,
                  schema_block_shard(vnode_content(vn), (from + buffer_at(b, i)->off) / FS_BLOCK,
                                     vn->v->shards));
}

/* Those of a gap before or within b that is cleaned before the size is raised over it (truncate.c).
 */
static void add_gap(struct vnode *vn, struct group_set *s, const struct buffer *b)
{
    uint64_t from = vn->last.size, end = MIN(buffer_end(b), vn->last.hi), lo, hi;
    if (from >= end || !buffer_gap(b, from, end, &lo, &hi))
        return;
    GArray *ranges =
        data_ranges(vn->v, vnode_content(vn), from / FS_BLOCK, (end + FS_BLOCK - 1) / FS_BLOCK);
    for (unsigned i = 0; i < ranges->len; i++)
        add_group(vn->v, s, g_array_index(ranges, struct block_range, i).shard);
    g_array_free(ranges, TRUE);
}

/* Those that a flush of vn needs, as far as is known. vnode.lock is held. */
static struct group_set groups_of(struct vnode *vn)
{
    struct group_set s = {0};
    add_group(vn->v, &s, ino_shard(vn->ino));
    add_groups(vn, &s, &vn->dirty);
    add_groups(vn, &s, &vn->flushing);
    add_gap(vn, &s, &vn->dirty);
    add_gap(vn, &s, &vn->flushing);
    return s;
}

static bool has_all(const struct group_set *s, const struct group_set *of)
{
    uint64_t missing = 0;
    for (unsigned i = 0; i < ARRAY_LEN(s->bits); i++)
        missing |= of->bits[i] & ~s->bits[i];
    return missing == 0;
}

/* --- the queue -------------------------------------------------------------------------------- */

void vnode_mark_dirty(struct vnode *vn, bool urgent)
{
    struct volume *v = vn->v;
    vn->is_marked = true;
    pthread_mutex_lock(&v->lock);
    if (!vn->queued) {
        vn->queued = true;
        vn->refs++;
        vn->dirty_since = clock_mono_ns();
        g_queue_push_tail(&v->data->dirty, vn);
        if (v->data->dirty.length == 1)
            pthread_cond_broadcast(&v->data->flusher_wake); /* one works, the next one watches it */
    }
    if (urgent && vn->dirty_since) {
        vn->dirty_since = 0; /* due at once */
        g_queue_remove(&v->data->dirty, vn);
        g_queue_push_head(&v->data->dirty, vn);
        pthread_cond_signal(&v->data->flusher_wake);
    }
    pthread_mutex_unlock(&v->lock);
}

bool flushers_hurry(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    bool some = v->data->dirty.length > 0;
    pthread_cond_signal(&v->data->flusher_wake);
    pthread_mutex_unlock(&v->lock);
    return some;
}

bool flushers_crowded(const struct volume *v)
{
    return __atomic_load_n(&v->data->dirty_bytes, __ATOMIC_RELAXED) > v->data->buffer_total_max / 2;
}

/* When the first vnode may be taken; UINT64_MAX: there is none. volume.lock is held. */
static uint64_t next_ns(struct volume *v)
{
    const struct vnode *first = g_queue_peek_head(&v->data->dirty);
    if (!first)
        return UINT64_MAX;
    uint64_t at = first->dirty_since ? first->dirty_since + v->data->flush_after_ns : 0;
    if (flushers_crowded(v) || v->stopping)
        at = 0;
    for (unsigned i = 0; i < v->data->n_flushers; i++)
        if (v->data->flushers[i].since_ns)
            at = MAX(at, v->data->flushers[i].since_ns + LONG_FLUSH_NS);
    return at;
}

/* Waits for the first vnode that is due; NULL: all are flushed, and it is time to stop. The queue's
 * reference goes to the caller; until `queued` is false nobody puts it there again. */
static struct vnode *next_due(struct flusher *f)
{
    struct volume *v = f->v;
    struct vnode *vn = NULL;
    pthread_mutex_lock(&v->lock);
    while (!vn) {
        uint64_t at = next_ns(v), now = clock_mono_ns();
        if (at <= now) {
            vn = g_queue_pop_head(&v->data->dirty);
            vn->dirty_since = 0;
            f->since_ns = now;
            f->vn = vn;
        } else if (at < UINT64_MAX) {
            cond_wait_until(&v->data->flusher_wake, &v->lock, at + TOGETHER_NS);
        } else if (!v->stopping) {
            pthread_cond_wait(&v->data->flusher_wake, &v->lock);
        } else {
            break;
        }
    }
    pthread_mutex_unlock(&v->lock);
    return vn;
}

/* --- what is laid aside ----------------------------------------------------------------------- */

uint64_t *vnode_bytes(const struct vnode *vn)
{
    return __atomic_load_n(&vn->aside, __ATOMIC_RELAXED) ? &vn->v->data->aside_bytes
                                                         : &vn->v->data->dirty_bytes;
}

/* Sets under which limit its buffers count. If the limit of what is laid aside is used up, they go on
 * counting for the other one. vnode.lock is held. */
static void count_aside(struct vnode *vn, bool aside)
{
    struct volume *v = vn->v;
    uint64_t bytes = vn->dirty.bytes + vn->flushing.bytes;
    if (aside && __atomic_load_n(&v->data->aside_bytes, __ATOMIC_RELAXED) + bytes >
                     v->data->buffer_total_max)
        return;
    __atomic_sub_fetch(vnode_bytes(vn), bytes, __ATOMIC_RELAXED);
    __atomic_store_n(&vn->aside, aside, __ATOMIC_RELAXED);
    __atomic_add_fetch(vnode_bytes(vn), bytes, __ATOMIC_RELAXED);
}

/* A flush that has taken so long and waits for none but these groups; NULL: there is none. is_stuck: the time counts
 * from its last progress. volume.lock is held. */
static struct flusher *long_flush(struct volume *v, const struct group_set *groups, uint64_t ns, bool is_stuck)
{
    uint64_t now = clock_mono_ns();
    for (unsigned i = 0; i < v->data->n_flushers; i++) {
        struct flusher *f = &v->data->flushers[i];
        if (!f->since_ns || !has_all(groups, &f->groups))
            continue;
        const uint64_t advanced_ns = is_stuck ? f->vn->progress : 0;
        if (now >= MAX(f->since_ns, advanced_ns) + ns)
            return f;
    }
    return NULL;
}

static bool meets_outage(struct vnode *vn, bool is_stuck)
{
    pthread_mutex_lock(&vn->lock);
    struct group_set groups = groups_of(vn);
    pthread_mutex_lock(&vn->v->lock);
    bool waits = long_flush(vn->v, &groups, OUTAGE_NS, is_stuck) != NULL;
    pthread_mutex_unlock(&vn->v->lock);
    pthread_mutex_unlock(&vn->lock);
    return waits;
}

bool flush_would_wait(struct vnode *vn)
{
    return meets_outage(vn, false);
}

bool flush_would_hang(struct vnode *vn)
{
    return meets_outage(vn, true);
}

/* What a flush of vn waits for. If another thread has the flush slot now, that may wait for any
 * group: for that of the blocks which it cuts off, say. */
static struct group_set waited_for(const struct vnode *vn, const struct group_set *groups)
{
    struct group_set s = *groups;
    if (vn->claimed && buffer_empty(&vn->flushing))
        memset(&s, 0xff, sizeof(s));
    return s;
}

/* Another thread has flushed it meanwhile. Such a file is let go at once and not laid aside: if it
 * was removed, its space is free only then, and a flush may wait for just that. vnode.lock is held.
 */
static bool is_clean(const struct vnode *vn)
{
    return !vn->claimed && buffer_empty(&vn->dirty) && buffer_empty(&vn->flushing);
}

/* Writers see to the file themselves again. vnode.lock is held. */
static void end_stream(struct vnode *vn)
{
    vn->streams = false;
    pthread_cond_broadcast(&vn->changed);
}

/* Whether vn waits for the end of another flush; if not, f is to flush it. */
static bool lay_aside(struct flusher *f, struct vnode *vn)
{
    struct volume *v = f->v;
    pthread_mutex_lock(&vn->lock);
    struct group_set groups = groups_of(vn);
    pthread_mutex_lock(&v->lock);
    struct flusher *other = is_clean(vn) ? NULL : long_flush(v, &groups, LONG_FLUSH_NS, false);
    if (other) {
        g_queue_push_tail(&other->aside, vn);
        count_aside(vn, true);
        end_stream(vn);
    } else {
        vn->streams = true;
        f->groups = waited_for(vn, &groups);
        vn->queued = false;
    }
    pthread_mutex_unlock(&v->lock);
    pthread_mutex_unlock(&vn->lock);
    return other != NULL;
}

/* f has ended its flush: what waited for that goes back to the head of the queue, in its order. */
static void take_back(struct flusher *f)
{
    struct volume *v = f->v;
    struct vnode *vn;
    pthread_mutex_lock(&v->lock);
    f->since_ns = 0;
    while ((vn = g_queue_pop_tail(&f->aside))) {
        pthread_mutex_unlock(&v->lock);
        pthread_mutex_lock(&vn->lock);
        count_aside(vn, false);
        pthread_mutex_lock(&v->lock);
        g_queue_push_head(&v->data->dirty, vn);
        pthread_cond_broadcast(&v->data->flusher_wake);
        pthread_mutex_unlock(&vn->lock);
    }
    pthread_mutex_unlock(&v->lock);
}

/* --- a file that is written without a pause --------------------------------------------------- */

/* Another file that is due comes before the next flush of this one. */
static bool gives_way(struct volume *v, struct vnode *vn)
{
    pthread_mutex_lock(&v->lock);
    uint64_t now = clock_mono_ns();
    bool is_first = g_queue_peek_head(&v->data->dirty) == vn;
    const struct vnode *other = g_queue_peek_nth(&v->data->dirty, is_first);
    bool due =
        other && (!other->dirty_since || other->dirty_since + v->data->flush_after_ns <= now);
    if (due && is_first) {
        g_queue_push_tail(&v->data->dirty, g_queue_pop_head(&v->data->dirty));
        vn->dirty_since = now;
    }
    pthread_mutex_unlock(&v->lock);
    return due;
}

/* After a flush: if the buffer has filled meanwhile, the next one follows at once. */
static void go_on(struct vnode *vn)
{
    bool later = gives_way(vn->v, vn);
    pthread_mutex_lock(&vn->lock);
    bool more = vn->dirty.bytes >= vn->v->data->buffer_inode_max / 2 &&
                vn->rollback.state != ROLLBACK_DEFERRED;
    if (more && !later)
        vnode_mark_dirty(vn, true);
    else
        end_stream(vn);
    pthread_mutex_unlock(&vn->lock);
}

/* With volume.lock held. A file that its writer has flushed stays queued, and needs a flusher only to release it. */
static bool others_wait(struct volume *v, const struct vnode *vn)
{
    const uint64_t now = clock_mono_ns();
    for (const GList *l = v->data->dirty.head; l; l = l->next) {
        const struct vnode *other = l->data;
        if (other != vn && (other->is_marked || now > other->dirty_since + RELEASE_NS))
            return true;
    }
    return false;
}

bool flusher_may_continue(struct vnode *vn)
{
    struct volume *v = vn->v;
    struct flusher *self = NULL;
    if (vn->claimants > 0)
        return false;
    const struct group_set groups = groups_of(vn);
    pthread_mutex_lock(&v->lock);
    for (unsigned i = 0; i < v->data->n_flushers; i++)
        if (pthread_equal(v->data->flushers[i].thread, pthread_self()))
            self = &v->data->flushers[i];
    const bool may = self && !others_wait(v, vn) && self->aside.length == 0;
    if (may) { /* it counts as a new flush */
        self->since_ns = clock_mono_ns();
        self->groups = groups;
    }
    pthread_mutex_unlock(&v->lock);
    return may;
}

/* No writer waits for the flush of another file: if nobody takes this one soon, it does so itself. */
bool flusher_will_drain(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    bool idle = !vn->claimed;
    uint64_t drops = vn->drops;
    bool goes = vn->streams && vnode_wait(vn) == 0;
    if (goes && idle && !vn->claimed && vn->drops == drops)
        end_stream(vn);
    pthread_mutex_unlock(&vn->lock);
    return goes;
}

/* --- the threads ------------------------------------------------------------------------------ */

/* So that there is a thread to go on if this flush takes long. */
static void start_spare(struct volume *v)
{
    unsigned busy = 0;
    pthread_mutex_lock(&v->lock);
    for (unsigned i = 0; i < v->data->n_flushers; i++)
        busy += v->data->flushers[i].since_ns != 0;
    if (busy == v->data->n_flushers)
        (void)!flusher_start(v); /* the next flush tries again */
    pthread_mutex_unlock(&v->lock);
}

static void *flusher_main(void *arg)
{
    struct flusher *f = arg;
    struct vnode *vn;
    while ((vn = next_due(f))) {
        bool aside = lay_aside(f, vn);
        if (!aside) {
            start_spare(f->v);
            /* The error waits in the vnode for its handles. */
            (void)!vnode_flush(vn, vnode_opens(vn) ? FLUSH_TIMER : FLUSH_TIMER_CLOSED);
        }
        take_back(f);
        if (!aside) {
            go_on(vn);
            vnode_put(vn);
        }
    }
    return NULL;
}

int flusher_start(struct volume *v)
{
    if (v->data->n_flushers == FLUSHERS_MAX)
        return -EAGAIN;
    struct flusher *f = &v->data->flushers[v->data->n_flushers];
    f->v = v;
    if (pthread_create(&f->thread, NULL, flusher_main, f))
        return -EAGAIN;
    v->data->n_flushers++;
    return 0;
}

/* Only a flusher starts another one: once the last is gone there are no more. */
void flushers_stop(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    pthread_cond_broadcast(&v->data->flusher_wake);
    for (unsigned i = 0; i < v->data->n_flushers; i++) {
        pthread_mutex_unlock(&v->lock);
        pthread_join(v->data->flushers[i].thread, NULL);
        pthread_mutex_lock(&v->lock);
    }
    pthread_mutex_unlock(&v->lock);
}
