/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/moment.h"
#include "cluster/backup/capture.h"
#include "cluster/base/clock.h"
#include "cluster/base/periodic.h"
#include "cluster/base/text/refusal.h"
#include "cluster/client/await.h"
#include "cluster/client/query.h"

#define PROBE_MS      10000
#define KEEP_MS       15000 /* between two looks at all nodes; they forget after PINNED_VIEW_MS */
#define KEEP_ASK_MS   2000
#define LET_GO_MS     500
#define READ_ASK_MS   10000
#define READ_LIMIT_MS 60000 /* so long may all replicas be out of reach */
#define ABSENCE_MS    10000 /* and so long one that may have a value which the others lack */
#define PAUSE_US      200000
#define PIECE_BYTES   MIB(1)
#define PIECE_ROWS    4096

struct moment {
    struct client *client;
    struct client_cancel *cancel;
    struct rng rng;
    struct periodic keeper;
    pthread_mutex_t lock;             /* of the rest, once it is taken */
    uint64_t silent_since[NODES_MAX]; /* ms, by place; 0: its last read was answered */
    struct capture capture;
};

static bool is_canceled(const struct moment *m)
{
    return m->cancel && __atomic_load_n(&m->cancel->fired, __ATOMIC_ACQUIRE);
}

/* --- taking ----------------------------------------------------------------------------------- */

static void ask(struct moment *m, const struct capture_step *step)
{
    struct buf *CLEANUP(buf_unref) answer = NULL;
    unsigned type = 0;
    int err =
        client_ask_node(m->client, step->node, step->type, step->body, step->ms, &type, &answer);
    capture_reply(&m->capture, err, type, buf_bytes(answer));
}

static int take(struct moment *m, struct errmsg *msg)
{
    struct capture_step step;
    for (;;) {
        capture_next(&m->capture, clock_mono_ms(), &step);
        switch (step.what) {
        case CAPTURE_ASK:
            ask(m, &step);
            break;
        case CAPTURE_PAUSE:
            g_usleep(step.ms * 1000);
            break;
        case CAPTURE_DONE:
            return 0;
        case CAPTURE_FAILED:
            return errmsg_set(msg, step.err, "%s", step.msg.text);
        }
        if (is_canceled(m))
            capture_cancel(&m->capture);
    }
}

/* --- keeping ---------------------------------------------------------------------------------- */

/* Tells a node that the moment is wanted, or no longer, and hears what it has of it. */
static void keep(struct moment *m, unsigned place, bool let_go)
{
    struct arena CLEANUP(arena_finish) a = {0};
    const struct msg_moment_keep ask = {.name = m->capture.name, .let_go = let_go};
    struct msg_moment_views views;
    if (CLIENT_QUERY(m->client, m->capture.nodes[place], let_go ? LET_GO_MS : KEEP_ASK_MS,
                     moment_keep, &ask, moment_views, &a, &views, NULL) < 0)
        return;
    pthread_mutex_lock(&m->lock);
    capture_update_views(&m->capture, place, &views);
    pthread_mutex_unlock(&m->lock);
}

static unsigned keep_all(void *moment)
{
    struct moment *m = moment;
    for (unsigned i = 0; i < m->capture.n_nodes; i++)
        keep(m, i, false);
    return KEEP_MS;
}

static void moment_free(struct moment *m)
{
    capture_finish(&m->capture);
    pthread_mutex_destroy(&m->lock);
    g_free(m);
}

int moment_take(struct client *c, struct client_cancel *cancel, struct moment **ret,
                struct errmsg *msg)
{
    uint32_t nodes[NODES_MAX];
    unsigned n = client_nodes(c, nodes, NODES_MAX);
    int err = client_shards(c) ? 0 : client_probe(c, PROBE_MS, msg);
    if (err < 0)
        return err;
    struct moment *m = g_new0(struct moment, 1);
    m->client = c;
    m->cancel = cancel;
    pthread_mutex_init(&m->lock, NULL);
    rng_seed_os(&m->rng);
    capture_init(&m->capture, nodes, n, client_shards(c), &m->rng, clock_mono_ms());
    err = take(m, msg);
    if (err == 0 && periodic_start(&m->keeper, keep_all, m, 0) < 0)
        err = errmsg_set(msg, -ERR_NO_MEMORY, "cannot start a thread");
    if (err < 0) {
        moment_free(m);
        return err;
    }
    *ret = m;
    return 0;
}

void moment_release(struct moment *m)
{
    if (!m)
        return;
    periodic_stop(&m->keeper);
    for (unsigned i = 0; i < m->capture.n_nodes; i++)
        keep(m, i, true);
    moment_free(m);
}

uint64_t moment_time(const struct moment *m)
{
    return m->capture.time;
}

uint16_t moment_shards(const struct moment *m)
{
    return m->capture.n_shards;
}

uint64_t moment_counter(const struct moment *m, unsigned shard)
{
    return m->capture.shards[shard].counter;
}

/* --- reading ---------------------------------------------------------------------------------- */

/* The places of nodes that have the shard's state, its leader last: it has enough to do. */
static unsigned sources(struct moment *m, unsigned shard, unsigned ret[NODES_MAX])
{
    struct capture *t = &m->capture;
    const struct capture_group *g = &t->groups[t->shards[shard].place];
    unsigned n = 0, leader = NODES_MAX;
    pthread_mutex_lock(&m->lock);
    for (unsigned i = 0; i < t->n_nodes; i++) {
        unsigned place = (i + shard) % t->n_nodes; /* several shards are read at a time */
        if (!(g->pinned_on >> place & 1))
            continue;
        if (t->nodes[place] == g->leader)
            leader = place;
        else
            ret[n++] = place;
    }
    pthread_mutex_unlock(&m->lock);
    if (leader < NODES_MAX)
        ret[n++] = leader;
    return n;
}

/* The node has lost the state. */
static void forget_source(struct moment *m, unsigned shard, unsigned place, int err)
{
    struct capture_group *g = &m->capture.groups[m->capture.shards[shard].place];
    pthread_mutex_lock(&m->lock);
    g->pinned_on &= ~(UINT64_C(1) << place);
    g->given_up |= err == -ERR_NO_SPACE;
    pthread_mutex_unlock(&m->lock);
}

/* What a node has answered: rows, or that it has lost the value of the next one. */
struct piece {
    struct msg_moment_rows rows;
    struct msg_moment_lost lost; /* without a key: it has not */
};

static int ask_rows(struct moment *m, unsigned place, const struct msg_moment_read *read,
                    struct arena *a, struct piece *ret, struct errmsg *msg)
{
    struct enc CLEANUP(enc_finish) e = {0};
    struct buf *CLEANUP(buf_unref) answer = NULL;
    struct msg_status status;
    unsigned type = 0;
    enc_moment_read(&e, read);
    int err = client_ask_node_msg(m->client, m->capture.nodes[place],
                                  read->since == BODY_NAMES ? MSG_moment_bodies : MSG_moment_read,
                                  enc_view(&e), READ_ASK_MS, &type, &answer, msg);
    if (err < 0)
        return err;
    struct bytes body = arena_copy(a, buf_bytes(answer));
    if (type == MSG_moment_rows && dec_moment_rows(body, a, &ret->rows) == 0)
        return 0;
    if (type == MSG_moment_lost && dec_moment_lost(body, a, &ret->lost) == 0 &&
        bytes_cmp(ret->lost.key, read->after) > 0)
        return 0;
    err = -ERR_INVALID;
    if (type == MSG_status && dec_status(body, a, &status) == 0 && status.status)
        err = -(int)status.status;
    return refusal_set(msg, err, m->capture.nodes[place], BYTES_NONE);
}

static int nobody_has_it(const struct moment *m, unsigned shard, struct errmsg *msg)
{
    const struct capture_group *g = &m->capture.groups[m->capture.shards[shard].place];
    if (g->given_up)
        return errmsg_set(
            msg, -ERR_NO_SPACE,
            "the nodes' disks became nearly full, so they dropped the state that was being backed "
            "up: stop the writers or free some space, and run the backup again");
    return errmsg_set(msg, -ERR_NOT_FOUND,
                      "all nodes that held the state being backed up have restarted, or their "
                      "replicas have moved");
}

/* After a read at this node: may a later one have rows? */
static bool is_worth_waiting(struct moment *m, unsigned place, int err)
{
    const bool is_silent = err == -ERR_UNREACHABLE || err == -ERR_TIMEOUT || err == -ERR_CLOSED;
    const uint64_t now = clock_mono_ms();
    pthread_mutex_lock(&m->lock);
    if (!is_silent || m->silent_since[place] == 0)
        m->silent_since[place] = is_silent ? now : 0;
    const uint64_t until = m->silent_since[place] + ABSENCE_MS;
    pthread_mutex_unlock(&m->lock);
    return is_silent ? now < until : err == -ERR_BUSY;
}

/* One answer, from whichever node can give it. A loss counts only if no node has rows, or may soon have. */
static int read_piece(struct moment *m, const struct msg_moment_read *read, struct arena *a,
                      struct piece *ret, struct errmsg *msg)
{
    const uint64_t deadline_ns = clock_deadline(READ_LIMIT_MS);
    for (;;) {
        unsigned places[NODES_MAX], n = sources(m, read->shard, places);
        int err = n > 0 ? -ERR_UNREACHABLE : nobody_has_it(m, read->shard, msg);
        struct piece loss = {0};
        bool any_busy = false;
        for (unsigned i = 0; i < n; i++) {
            struct piece piece = {0};
            if (is_canceled(m))
                return errmsg_set(msg, -ERR_CANCELED, "%s", err_text(ERR_CANCELED));
            err = ask_rows(m, places[i], read, a, &piece, msg);
            any_busy |= is_worth_waiting(m, places[i], err);
            if (err == 0 && piece.lost.key.n == 0) {
                *ret = piece;
                return 0;
            }
            if (err == 0)
                loss = piece;
            if (err == -ERR_NOT_FOUND || err == -ERR_NO_SPACE)
                forget_source(m, read->shard, places[i], err);
        }
        const bool is_lost = loss.lost.key.n > 0;
        if (n > 0 && (!is_lost || any_busy) && await_again(deadline_ns, PAUSE_US))
            continue;
        if (!is_lost)
            return err;
        *ret = loss;
        return 0;
    }
}

static void take_rows(GArray *rows, const struct piece *piece, uint64_t since, size_t *bytes)
{
    const struct moment_row lost = {piece->lost.key, piece->lost.version, .is_lost = true};
    if (lost.key.n > 0)
        g_array_append_val(rows, lost);
    for (uint32_t i = 0; i < piece->rows.n_rows; i++) {
        const struct kv_pair *p = &piece->rows.rows[i];
        struct moment_row row = {p->key, p->version, BYTES_NONE};
        if (p->version > since || since == BODY_NAMES)
            row.value = p->value.n > 0 ? p->value : bytes_of("", 0);
        g_array_append_val(rows, row);
        *bytes += p->key.n + p->value.n;
    }
}

int moment_read(struct moment *m, unsigned shard, uint64_t since, struct bytes after,
                struct arena *a, struct moment_row **ret, size_t *ret_n, bool *ret_end,
                struct errmsg *msg)
{
    g_autoptr(GArray) rows = g_array_new(FALSE, FALSE, sizeof(struct moment_row));
    struct msg_moment_read read = {.gid = m->capture.groups[m->capture.shards[shard].place].gid,
                                   .name = m->capture.name,
                                   .shard = (uint16_t)shard,
                                   .since = since,
                                   .after = after};
    struct piece piece = {0};
    size_t bytes = 0;
    while (!piece.rows.end && bytes < PIECE_BYTES && rows->len < PIECE_ROWS) {
        int err = read_piece(m, &read, a, &piece, msg);
        if (err < 0)
            return err;
        take_rows(rows, &piece, since, &bytes);
        if (rows->len > 0)
            read.after = g_array_index(rows, struct moment_row, rows->len - 1).key;
    }
    struct moment_row *all = arena_array(a, rows->len, sizeof(*all));
    if (rows->len > 0)
        memcpy(all, rows->data, rows->len * sizeof(*all));
    *ret = all;
    *ret_n = rows->len;
    *ret_end = piece.rows.end;
    return 0;
}
