/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes that bypass the log. Each first stops logging on all inodes that it names, also on those that it only
 * compares or that are not delegated yet. Then it waits for the log, so that it lands after all earlier changes.
 */
#include "fs/writeback/writeback_impl.h"

struct direct_write {
    const struct txn *t;   /* NULL: it was abandoned, and may still be applied */
    uint64_t session, seq; /* of an abandoned one */
    bool into_jobs;        /* it names a directory below /jobs */
    struct footprint footprint;
    struct named_inode inodes[];
};

static bool overlaps(const struct footprint *a, const struct footprint *b)
{
    for (unsigned i = 0; i < a->n; i++)
        for (unsigned j = 0; j < b->n; j++)
            if (a->inodes[i].ino == b->inodes[j].ino)
                return true;
    return false;
}

bool direct_conflicts(const struct writeback *wb, const struct footprint *f)
{
    for (const GList *l = wb->direct.head; l; l = l->next)
        if (overlaps(&((const struct direct_write *)l->data)->footprint, f))
            return true;
    return false;
}

/* What was moved or linked into /jobs must not stay delegated. */
static void close_moved(struct writeback *wb, const struct footprint *f)
{
    for (unsigned i = 0; i < f->n; i++)
        if (delegation_covers(delegation_of(wb, f->inodes[i].ino), f->inodes[i].ino))
            delegation_stop(wb, delegation_of(wb, f->inodes[i].ino));
}

static void end_write(struct writeback *wb, GList *link)
{
    struct direct_write *w = link->data;
    delegation_note_xattrs(wb, &w->footprint);
    if (w->into_jobs)
        close_moved(wb, &w->footprint);
    g_queue_delete_link(&wb->direct, link);
    g_free(w);
    pthread_cond_broadcast(&wb->changed);
}

int direct_begin(struct writeback *wb, const struct writeback_caller *caller, const struct txn *t,
                 const struct footprint *f, enum direct_reason reason)
{
    struct direct_write *w = g_malloc(sizeof(*w) + f->n * sizeof(*f->inodes));
    *w = (struct direct_write){.t = t, .into_jobs = reason == DIRECT_JOBS, .footprint = *f};
    w->footprint.inodes = memcpy(w->inodes, f->inodes, f->n * sizeof(*f->inodes));
    pthread_mutex_lock(&wb->order); /* no change is half-way into the log */
    pthread_mutex_lock(&wb->lock);
    g_queue_push_tail(&wb->direct, w);
    pthread_mutex_unlock(&wb->order);
    GList *link = wb->direct.tail;
    int rc = log_drain(wb, caller);
    if (rc > 0)
        rc = f->changes_files ? -ERR_IO : 0;
    if (rc) {
        end_write(wb, link);
    } else {
        wb->stats.direct[reason]++;
        if (f->changes_files && !caller->background)
            policy_note_change(wb);
    }
    pthread_mutex_unlock(&wb->lock);
    return rc;
}

void writeback_sent(struct writeback *wb, const struct txn *t, int rc)
{
    if (t->m.n_writes == 0)
        return;
    bool abandoned = rc && rc != -ERR_FAILED && t->m.client &&
                     !client_settled(wb->o.client, t->m.client, t->m.seq);
    pthread_mutex_lock(&wb->lock);
    if (rc == 0)
        writeback_learn_time(wb, t->reply.time);
    GList *l = wb->direct.head;
    while (l && ((struct direct_write *)l->data)->t != t)
        l = l->next;
    if (l && abandoned) {
        struct direct_write *w = l->data;
        w->t = NULL;
        w->session = t->m.client;
        w->seq = t->m.seq;
    } else if (l) {
        end_write(wb, l);
    }
    pthread_mutex_unlock(&wb->lock);
}

struct request_name {
    uint64_t session, seq;
};

static void end_abandoned(struct writeback *wb, struct request_name name)
{
    pthread_mutex_lock(&wb->lock);
    for (GList *l = wb->direct.head; l; l = l->next) {
        const struct direct_write *w = l->data;
        if (!w->t && w->session == name.session && w->seq == name.seq) {
            end_write(wb, l);
            break;
        }
    }
    pthread_mutex_unlock(&wb->lock);
}

void writeback_settle(struct writeback *wb)
{
    g_autoptr(GArray) names = g_array_new(FALSE, FALSE, sizeof(struct request_name));
    log_check_session(wb);
    pthread_mutex_lock(&wb->lock);
    for (const GList *l = wb->direct.head; l; l = l->next) {
        const struct direct_write *w = l->data;
        const struct request_name name = {w->session, w->seq};
        if (!w->t)
            g_array_append_val(names, name);
    }
    pthread_mutex_unlock(&wb->lock);
    for (guint i = 0; i < names->len; i++) {
        struct request_name name = g_array_index(names, struct request_name, i);
        if (client_settled(wb->o.client, name.session, name.seq))
            end_abandoned(wb, name);
    }
}

void direct_finish(struct writeback *wb)
{
    g_queue_clear_full(&wb->direct, g_free);
}
