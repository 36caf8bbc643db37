/* SPDX-License-Identifier: Apache-2.0 */
/* The workers as the coordinator knows them: which of them live, and what their inboxes say. */
#include "mr/service/coord/coord_impl.h"

#include <string.h>
#include "cluster/base/clock.h"

/* --- life ------------------------------------------------------------------------------------- */

struct coord_worker *coord_worker_of(const struct coord *c, uint32_t node)
{
    for (guint i = 0; i < c->workers->len; i++) {
        struct coord_worker *w = c->workers->pdata[i];
        if (w->node == node)
            return w;
    }
    return NULL;
}

/* Counts until we last asked, not until now: a turn may take long, and heartbeats are read only at
 * its start. */
uint64_t coord_silent_ms(const struct coord *c, const struct coord_worker *w)
{
    return c->asked_ms - MIN(c->asked_ms, w->seen_ms);
}

/* Judges by our own clock: for how long has its record not changed though we asked for
 * heartbeats? */
enum worker_life coord_worker_life(const struct coord *c, const struct coord_worker *w)
{
    if (w->stopped)
        return WORKER_DEAD;
    if (coord_silent_ms(c, w) > c->s->o.lease_ms)
        return WORKER_DEAD;
    return w->fresh ? WORKER_ALIVE : WORKER_UNKNOWN;
}

unsigned coord_live(const struct coord *c, unsigned *ret_slots)
{
    unsigned n = 0, slots = 0;
    for (guint i = 0; i < c->workers->len; i++) {
        const struct coord_worker *w = c->workers->pdata[i];
        if (coord_worker_life(c, w) == WORKER_DEAD)
            continue;
        n++;
        slots += w->slots;
    }
    if (ret_slots)
        *ret_slots = slots;
    return n;
}

void coord_free_worker(void *p)
{
    struct coord_worker *w = p;
    if (w->inbox)
        g_byte_array_unref(w->inbox);
    g_free(w);
}

static void see_worker(struct coord *c, uint32_t node, const struct worker_record *r)
{
    struct coord_worker *w = coord_worker_of(c, node);
    if (!w) {
        w = g_new0(struct coord_worker, 1);
        w->node = node;
        w->beat = r->beat;
        w->incarnation = r->incarnation;
        w->seen_ms = clock_mono_ms();
        g_ptr_array_add(c->workers, w);
    } else if (w->beat != r->beat || w->incarnation != r->incarnation) {
        w->beat = r->beat;
        w->incarnation = r->incarnation;
        w->seen_ms = clock_mono_ms();
        w->fresh = true;
    }
    w->slots = r->slots;
    /* After an orderly restart, our own worker may not have replaced its last record yet. */
    w->stopped = r->stopped && !(node == c->s->o.node && r->incarnation == c->s->incarnation);
}

/* While we could not read the records, perhaps no worker could write its own. So such a time counts
 * as half a lease, however long it was. */
static void ask_again(struct coord *c)
{
    uint64_t now = clock_mono_ms(), away = now - c->asked_ms, most = c->s->o.lease_ms / 2;
    for (guint i = 0; i < c->workers->len && away > most; i++)
        ((struct coord_worker *)c->workers->pdata[i])->seen_ms += away - most;
    c->asked_ms = now;
}

int coord_see_workers(struct coord *c)
{
    struct bytes lo, hi;
    struct state_pair *p;
    size_t n;
    key_registry_range(&c->arena, 'h', &lo, &hi);
    ask_again(c);
    int rc = state_scan(&c->state, &c->arena, lo, hi, &p, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        struct worker_record r;
        if (p[i].key.n != KEY_REGISTRY_HEAD + 4 || dec_worker_record(p[i].value, &c->arena, &r) < 0)
            continue; /* the record of a newer program: we cannot use it */
        see_worker(c, get_be32(p[i].key.p + KEY_REGISTRY_HEAD), &r);
    }
    return rc;
}

void coord_wake_workers(struct coord *c)
{
    for (guint i = 0; i < c->workers->len; i++) {
        struct coord_worker *w = c->workers->pdata[i];
        w->seen_ms = clock_mono_ms();
        w->fresh = false;
    }
}

/* --- inboxes ---------------------------------------------------------------------------------- */

void coord_note_attempt(struct coord *c, const struct coord_job *j, const struct task_record *t,
                        const struct attempt_record *a)
{
    if (!a)
        return;
    struct coord_attempt x = {a->node,
                              {.job = j->name,
                               .epoch = j->rec.epoch,
                               .kind = t->kind,
                               .task = t->index,
                               .attempt = a->number}};
    g_array_append_val(c->attempts, x);
}

static int read_inbox(struct coord *c, struct coord_worker *w)
{
    struct bytes v;
    struct inbox_record x;
    int rc = state_get(&c->state, &c->arena, key_inbox(&c->arena, w->node), &v, &w->inbox_version);
    if (rc < 0)
        return rc;
    if (v.n && dec_inbox_record(v, &c->arena, &x) == 0 && x.coordinator > c->number) {
        c->deposed = true;
        return -ERR_FAILED;
    }
    if (!w->inbox)
        w->inbox = g_byte_array_new();
    g_byte_array_set_size(w->inbox, 0);
    g_byte_array_append(w->inbox, v.p, (guint)v.n);
    return 0;
}

static int write_inbox(struct coord *c, struct coord_worker *w)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct inbox_record x = {
        .coordinator = c->number,
        .incarnation = w->incarnation,
        .awake = c->active,
        .n_jobs = c->jobs->len,
        .jobs = (struct running_record *)(void *)c->jobs->data,
    };
    x.attempts = arena_array(&c->arena, c->attempts->len, sizeof *x.attempts);
    for (guint i = 0; i < c->attempts->len; i++) {
        const struct coord_attempt *a = &g_array_index(c->attempts, struct coord_attempt, i);
        if (a->node == w->node)
            x.attempts[x.n_attempts++] = a->what;
    }
    int rc = w->inbox ? 0 : read_inbox(c, w);
    if (rc < 0)
        return rc;
    if (!w->inbox->len && !c->active)
        return 0;
    enc_inbox_record(&e, &x);
    if (w->inbox->len == e.n && memcmp(w->inbox->data, e.p, e.n) == 0)
        return 0;
    rc = state_replace(&c->state, key_inbox(&c->arena, w->node), w->inbox_version, enc_view(&e));
    if (rc < 0 && rc != -ERR_FAILED)
        return rc;
    /* Whether the write succeeded or not, the inbox and its version are read before the next
     * one. */
    int err = read_inbox(c, w);
    return err < 0 ? err : rc;
}

int coord_write_inboxes(struct coord *c)
{
    int rc = 0;
    for (guint i = 0; i < c->workers->len && rc == 0; i++) {
        struct coord_worker *w = c->workers->pdata[i];
        if (!w->stopped)
            rc = write_inbox(c, w);
    }
    return rc;
}

int coord_leave_job(struct coord *c, struct bytes name)
{
    bool noted = false;
    for (guint i = 0; i < c->workers->len; i++) {
        struct coord_worker *w = c->workers->pdata[i];
        struct inbox_record x = {0};
        int rc = w->inbox ? 0 : read_inbox(c, w);
        if (rc < 0)
            return rc;
        struct bytes told = arena_copy(&c->arena, bytes_of(w->inbox->data, w->inbox->len));
        if (!told.n || dec_inbox_record(told, &c->arena, &x) < 0)
            continue;
        for (uint32_t k = 0; k < x.n_jobs && !noted; k++)
            if ((noted = bytes_eq(x.jobs[k].job, name)))
                g_array_append_val(c->jobs, x.jobs[k]);
        for (uint32_t k = 0; k < x.n_attempts && x.incarnation == w->incarnation; k++) {
            struct coord_attempt a = {w->node, x.attempts[k]};
            if (bytes_eq(a.what.job, name))
                g_array_append_val(c->attempts, a);
        }
    }
    return 0;
}
