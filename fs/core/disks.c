/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/core/disks.h"

#include "cluster/base/proto/counters.h"
#include "cluster/base/search.h"
#include "cluster/base/thread.h"

#define ASK_MS       1000
#define ASK_NS       (ASK_MS * UINT64_C(1000000))
#define STRAGGLER_NS UINT64_C(50000000)
#define BYTES_MAX    (UINT64_C(1) << 52) /* of a disk or a replica: no sum or product overflows */

struct question {
    struct disks *disks;
    uint32_t node;
    bool open;       /* it is under way */
    bool failed;     /* the last one */
    bool silent;     /* and that took long */
    bool has_thread; /* which has yet to be joined */
    pthread_t thread;
};

struct disks {
    struct client *client;
    pthread_mutex_t lock; /* for all below */
    pthread_cond_t answered;
    bool known;
    struct space space;
    unsigned n; /* both arrays are in the order of client_nodes */
    struct question questions[NODES_MAX];
    struct disk_report reports[NODES_MAX];
};

/* --- the figures ------------------------------------------------------------------------------ */

/* Keeps the most advanced replica of each group. */
static void merge_replica(struct disk_report *groups, const struct replica_size *r)
{
    unsigned i = 0;
    while (i < groups->n_replicas && groups->replicas[i].gid != r->gid)
        i++;
    if (i < ARRAY_LEN(groups->replicas) && r->applied >= groups->replicas[i].applied) {
        groups->replicas[i] = *r;
        groups->n_replicas = MAX(groups->n_replicas, i + 1);
    }
}

/* New data spreads evenly over the shards, so a node with a third of them gets a third of it. */
bool disks_combine(const struct disk_report *reports, unsigned n, unsigned shards, uint64_t now_ns,
                   struct space *ret)
{
    struct disk_report groups = {0};
    struct space s = {.available = UINT64_MAX, .left = UINT64_MAX};
    for (const struct disk_report *r = reports; r < reports + n; r++) {
        unsigned held = 0;
        if (r->at_ns == 0 || (!r->answers && now_ns - r->at_ns > DISK_REPORT_LIFE_NS))
            continue;
        for (unsigned i = 0; i < r->n_replicas; i++) {
            held += r->replicas[i].shards;
            merge_replica(&groups, &r->replicas[i]);
        }
        if (held == 0)
            continue;
        s.left = MIN(s.left, r->room);
        s.available = MIN(s.available, r->room * MAX(shards, held) / held);
    }
    if (s.left == UINT64_MAX)
        return false;
    for (unsigned i = 0; i < groups.n_replicas; i++)
        s.used += groups.replicas[i].bytes;
    *ret = s;
    return true;
}

bool disks_space(struct disks *d, struct space *ret)
{
    unsigned shards = client_shards(d->client);
    pthread_mutex_lock(&d->lock);
    d->known |= disks_combine(d->reports, d->n, shards, clock_mono_ns(), &d->space);
    bool known = d->known;
    *ret = d->space;
    pthread_mutex_unlock(&d->lock);
    return known;
}

/* --- one node --------------------------------------------------------------------------------- */

/* A client hears of an added node only when it needs it as a leader. */
static bool names_unknown_node(struct client *c, const struct msg_node_status_reply *s)
{
    uint32_t ids[NODES_MAX];
    unsigned n = client_nodes(c, ids, NODES_MAX);
    for (uint32_t i = 0; i < s->n_groups; i++) {
        const struct group_status *g = &s->groups[i];
        if (g->leader && !ids_have(ids, n, g->leader))
            return true;
        for (uint32_t k = 0; k < g->n_members; k++)
            if (!ids_have(ids, n, g->members[k].node))
                return true;
    }
    return false;
}

static int read_status(const struct msg_node_status_reply *s, struct disk_report *ret)
{
    uint64_t room = counter_value(s, COUNTER_disk_room, 0);
    if (s->disk_free == 0 && counter_value(s, COUNTER_disk_total, 0) == 0)
        return -ERR_NOT_FOUND; /* its disk does not tell */
    room = MIN(room, s->disk_free);
    *ret = (struct disk_report){.at_ns = clock_mono_ns(),
                                .room = MIN(room, BYTES_MAX),
                                .n_replicas = MIN(s->n_groups, ARRAY_LEN(ret->replicas))};
    for (unsigned i = 0; i < ret->n_replicas; i++) {
        const struct group_status *g = &s->groups[i];
        ret->replicas[i] =
            (struct replica_size){g->gid, g->shards, g->applied, MIN(g->bytes, BYTES_MAX)};
    }
    return 0;
}

static int ask_node(struct client *c, uint32_t id, struct disk_report *ret)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct arena a CLEANUP(arena_finish) = {0};
    struct buf *reply CLEANUP(buf_unref) = NULL;
    struct msg_node_status ask = {0};
    struct msg_node_status_reply status;
    unsigned type;
    enc_node_status(&e, &ask);
    int err = client_ask_node(c, id, MSG_node_status, enc_view(&e), ASK_MS, &type, &reply);
    if (err < 0)
        return err;
    if (type != MSG_node_status_reply || dec_node_status_reply(buf_bytes(reply), &a, &status) ||
        status.status)
        return -ERR_INVALID;
    if (names_unknown_node(c, &status))
        (void)!client_learn_nodes(c, id, NULL);
    return read_status(&status, ret);
}

static void *question_main(void *question)
{
    struct question *q = question;
    struct disks *d = q->disks;
    struct disk_report report;
    uint64_t began_ns = clock_mono_ns();
    int err = ask_node(d->client, q->node, &report);
    pthread_mutex_lock(&d->lock);
    if (err == 0)
        d->reports[q - d->questions] = report;
    d->reports[q - d->questions].answers = err == 0;
    q->failed = err < 0;
    q->silent = q->failed && clock_mono_ns() - began_ns > STRAGGLER_NS;
    q->open = false;
    pthread_cond_broadcast(&d->answered);
    pthread_mutex_unlock(&d->lock);
    return NULL;
}

/* --- all nodes; the lock is held -------------------------------------------------------------- */

/* Asks the nodes from the first-th on, except those that have yet to answer. */
static void start_questions(struct disks *d, unsigned first)
{
    uint32_t ids[NODES_MAX];
    d->n = client_nodes(d->client, ids, NODES_MAX);
    for (unsigned i = first; i < d->n; i++) {
        struct question *q = &d->questions[i];
        if (q->open)
            continue;
        if (q->has_thread) /* it has taken its last step */
            pthread_join(q->thread, NULL);
        if (q->node != ids[i]) {
            *q = (struct question){.disks = d, .node = ids[i]};
            d->reports[i].at_ns = 0;
        }
        q->open = q->has_thread = thread_start_masked(&q->thread, question_main, q) == 0;
    }
}

static void await_answers(struct disks *d, enum disks_wait wait)
{
    uint64_t until_ns = clock_mono_ns() + ASK_NS;
    unsigned awaited;
    do {
        unsigned answered = 0;
        awaited = 0;
        start_questions(d, d->n); /* nodes that an answer has named */
        for (const struct question *q = d->questions; q < d->questions + d->n; q++) {
            awaited += q->open && !q->silent;
            answered += !q->open && !q->failed;
        }
        uint64_t soon_ns = clock_mono_ns() + STRAGGLER_NS;
        if (wait == DISKS_WAIT_MOST && answered >= awaited)
            until_ns = MIN(until_ns, soon_ns);
    } while (awaited > 0 && cond_wait_until(&d->answered, &d->lock, until_ns));
}

/* --- the interface ---------------------------------------------------------------------------- */

void disks_ask(struct disks *d, enum disks_wait wait)
{
    pthread_mutex_lock(&d->lock);
    start_questions(d, 0);
    await_answers(d, wait);
    pthread_mutex_unlock(&d->lock);
}

struct disks *disks_create(struct client *c)
{
    struct disks *d = g_new0(struct disks, 1);
    d->client = c;
    pthread_mutex_init(&d->lock, NULL);
    pthread_cond_init(&d->answered, NULL);
    return d;
}

void disks_destroy(struct disks *d)
{
    if (!d)
        return;
    for (unsigned i = 0; i < NODES_MAX; i++)
        if (d->questions[i].has_thread)
            pthread_join(d->questions[i].thread, NULL);
    pthread_cond_destroy(&d->answered);
    pthread_mutex_destroy(&d->lock);
    g_free(d);
}
