/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/restore.h"

#include <string.h>
#include "cluster/backup/copy_queue.h"
#include "cluster/backup/pace.h"
#include "cluster/base/codec.h"
#include "cluster/base/proto/restoring.h"
#include "cluster/client/await.h"

#define TXNS        8 /* under way at a time: enough for a disk, and little memory */
#define TXN_BYTES   KIB(768)
#define NOTE_NS     UINT64_C(2000000000) /* between two notes of how far it is */
#define TELL_NS     UINT64_C(200000000)
#define SESSION_S   (SESSION_TIMEOUT_MS / 1000 + 10)
#define POLL_US     200000
#define GIVE_UP_MS  1
#define DELETE_STEP 1024

/* A transaction, and the memory of its values. */
struct slot {
    struct txn t;
    struct arena values;
    size_t bytes;
    bool under_way;
    struct clone_range clone; /* in `values`; no keys: the slot has puts */
};

struct restore {
    struct client *c;
    struct chain *chain;
    const struct restore_options *o;
    struct restore_progress *p;
    uint64_t backup, session;
    uint64_t note;    /* the version of the row that tells how far it is */
    uint64_t note_ns; /* when it was written */
    uint64_t tell_ns;
    struct pace pace;
    unsigned done; /* shards that a call before has filled */
    bool resumed;  /* that call may have written to the other shards, too */
    struct copy_queue *copies;
    unsigned at; /* the slot that is being filled */
    struct slot slots[TXNS];
};

static void tell(struct restore *r, bool now)
{
    uint64_t ns = clock_mono_ns();
    if (!r->o->tell || (!now && ns - r->tell_ns < TELL_NS))
        return;
    r->o->tell(r->o->ctx, r->p);
    r->tell_ns = ns;
}

static int failed(int err, struct errmsg *msg)
{
    if (err == -ERR_NO_SESSION || err == -ERR_TIMEOUT || err == -ERR_UNREACHABLE)
        return errmsg_set(msg, err,
                          "the cluster does not answer: %s; run the command again to continue",
                          err_text(err));
    if (err == -ERR_FAILED)
        return errmsg_set(msg, -ERR_LOCKED, "another restore has taken over this cluster");
    if (err == -ERR_NO_SPACE)
        return errmsg_set(msg, err,
                          "the disks of the cluster are full: enlarge them, and run the command "
                          "again to continue");
    if (err == -ERR_DENIED)
        return errmsg_set(msg, err, "this certificate may not write: use admin.conf");
    return errmsg_set(msg, err, "write to the cluster: %s", err_text(err));
}

static int in_use(struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_EXISTS,
                      "the cluster holds files or other keys: restore into a new one "
                      "(raftfsctl init) that was never mounted");
}

static int run(struct restore *r, struct txn *t, struct errmsg *msg)
{
    t->session = t->m.n_writes ? r->session : 0;
    int err = txn_run(r->c, t, r->o->timeout_ms, NULL);
    return err < 0 ? failed(err, msg) : 0;
}

/* --- the row that tells how far it is --------------------------------------------------------- */

/* u8 state, u64 backup, u64 session, u16 shards that are done */
static int write_note(struct restore *r, enum restoring state, unsigned done, struct errmsg *msg)
{
    struct txn CLEANUP(txn_finish) t = {0};
    struct enc CLEANUP(enc_finish) e = {0};
    enc_u8(&e, (uint8_t)state);
    enc_u64(&e, r->backup);
    enc_u64(&e, r->session);
    enc_u16(&e, (uint16_t)done);
    txn_version(&t, restoring_key(), r->note);
    if (r->note == 0)
        txn_empty_range(&t, bytes_of("\0\0", 2), bytes_of("\0\1", 2));
    txn_put(&t, restoring_key(), enc_view(&e));
    int err = run(r, &t, msg);
    if (err == -ERR_LOCKED && r->note == 0)
        return in_use(msg);
    if (err == 0 && t.reply.n_versions != 1)
        err = errmsg_set(msg, -ERR_INVALID, "the node's reply has no version");
    if (err == 0)
        r->note = t.reply.versions[0].version;
    r->note_ns = clock_mono_ns();
    return err;
}

struct note {
    enum restoring state;
    uint64_t version, backup, session;
    unsigned done;
    bool empty; /* there is no row in the shard of the note */
};

static int read_note(struct restore *r, struct note *ret, struct errmsg *msg)
{
    struct txn CLEANUP(txn_finish) t = {0};
    txn_get(&t, restoring_key());
    txn_keys(&t, bytes_of("\0\0", 2), bytes_of("\0\1", 2), 1);
    int err = run(r, &t, msg);
    if (err < 0)
        return err;
    const struct kv_result *row = &t.reply.reads[0];
    struct dec d = dec_of(row->value);
    *ret = (struct note){.state = restoring_state(row->value),
                         .version = row->version,
                         .empty = row[1].n_pairs == 0};
    (void)dec_u8(&d);
    ret->backup = dec_u64(&d);
    ret->session = dec_u64(&d);
    ret->done = dec_u16(&d);
    return 0;
}

/* --- taking the cluster ----------------------------------------------------------------------- */

static int is_alive(struct restore *r, uint64_t session, bool *ret, struct errmsg *msg)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct counter *live;
    size_t n;
    int err = client_sessions(r->c, &a, &live, &n);
    if (err < 0)
        return failed(err, msg);
    *ret = false;
    for (size_t i = 0; i < n; i++)
        *ret |= live[i].value == session;
    return 0;
}

/* Waits for the end of an earlier restore's session, after which none of its requests can be
 * executed. */
static int outlive(struct restore *r, uint64_t session, struct errmsg *msg)
{
    uint64_t until = clock_mono_ns() + SESSION_S * UINT64_C(1000000000);
    bool alive = true;
    int err;
    while ((err = is_alive(r, session, &alive, msg)) == 0 && alive) {
        r->p->waits = true;
        tell(r, false);
        if (!await_again(until, POLL_US))
            return errmsg_set(msg, -ERR_LOCKED, "another restore is filling this cluster");
    }
    r->p->waits = false;
    return err;
}

/* Whether a shard other than that of the note holds a key. */
static int find_keys(struct restore *r, bool *ret, struct errmsg *msg)
{
    unsigned shards = client_shards(r->c);
    *ret = false;
    for (unsigned i = 1; i < shards && !*ret; i++) {
        struct txn CLEANUP(txn_finish) t = {0};
        uint8_t lo[2], hi[2];
        put_be16(lo, (uint16_t)i);
        put_be16(hi, (uint16_t)(i + 1));
        txn_keys(&t, bytes_of(lo, 2), bytes_of(hi, 2), 1);
        int err = run(r, &t, msg);
        if (err < 0)
            return err;
        *ret = t.reply.reads[0].n_pairs > 0;
    }
    return 0;
}

/* Whoever mounts it meanwhile writes to the shard of the note, and that is compared. */
static int begin_new(struct restore *r, struct errmsg *msg)
{
    bool found = false;
    int err = find_keys(r, &found, msg);
    if (err < 0 || found)
        return err < 0 ? err : in_use(msg);
    return write_note(r, RESTORING, 0, msg);
}

static int delete_range(struct restore *r, struct bytes lo, struct bytes hi, struct errmsg *msg)
{
    for (uint64_t n = DELETE_STEP; n == DELETE_STEP;) {
        struct txn CLEANUP(txn_finish) t = {0};
        txn_delete_range(&t, lo, hi, DELETE_STEP);
        int err = run(r, &t, msg);
        if (err < 0)
            return err;
        n = t.reply.n_deleted ? t.reply.deleted[0].value : 0;
    }
    return 0;
}

/* All but the note. */
static int delete_shard(struct restore *r, unsigned shard, struct errmsg *msg)
{
    uint8_t lo[2], hi[2];
    put_be16(lo, (uint16_t)shard);
    put_be16(hi, (uint16_t)(shard + 1));
    if (shard > 0)
        return delete_range(r, bytes_of(lo, 2), bytes_of(hi, 2), msg);
    int err = delete_range(r, bytes_of(lo, 2), restoring_key(), msg);
    return err < 0 ? err : delete_range(r, bytes_of("\0\0R\0", 4), bytes_of(hi, 2), msg);
}

static int delete_all(struct restore *r, struct errmsg *msg)
{
    int err = 0;
    for (unsigned i = 0; i < client_shards(r->c) && err == 0; i++) {
        err = delete_shard(r, i, msg);
        tell(r, false);
    }
    return err;
}

/* A restore before has begun. It may get to its end while this one waits. */
static int go_on(struct restore *r, struct note *n, struct errmsg *msg)
{
    int err = outlive(r, n->session, msg);
    if (err == 0)
        err = read_note(r, n, msg);
    if (err == 0 && n->state != RESTORING)
        return in_use(msg);
    if (err < 0)
        return err;
    r->note = n->version;
    if (n->backup == r->backup) {
        r->done = n->done;
        r->resumed = true;
        return write_note(r, RESTORING, r->done, msg);
    }
    /* The note names no backup until all old rows are deleted. Otherwise a restore that is
     * interrupted here would later be resumed on top of them. */
    uint64_t backup = r->backup;
    r->backup = 0;
    err = write_note(r, RESTORING, 0, msg);
    if (err == 0)
        err = delete_all(r, msg);
    r->backup = backup;
    return err < 0 ? err : write_note(r, RESTORING, 0, msg);
}

static int take_cluster(struct restore *r, struct errmsg *msg)
{
    struct note n;
    int err = client_new_session(r->c);
    if (err < 0)
        return failed(err, msg);
    r->session = client_session(r->c);
    err = read_note(r, &n, msg);
    if (err < 0)
        return err;
    if (n.state == RESTORING)
        return go_on(r, &n, msg);
    return n.empty ? begin_new(r, msg) : in_use(msg);
}

/* --- filling it ------------------------------------------------------------------------------- */

/* One transaction may do only a part of the range. */
static int finish_clone(struct restore *r, struct slot *s, struct errmsg *msg)
{
    struct txn_cloned part;
    uint64_t keys = 0;
    for (;;) {
        if (txn_cloned(&s->t, &part) < 0)
            return failed(-ERR_INVALID, msg);
        keys += part.keys;
        if (part.next.n == 0)
            break;
        const struct bytes lo = arena_copy(&s->values, part.next);
        txn_reset(&s->t);
        txn_clone(&s->t, lo, s->clone.hi, s->clone.source, 0);
        int err = run(r, &s->t, msg);
        if (err < 0)
            return err;
    }
    if (keys != s->clone.keys)
        return errmsg_set(msg, -ERR_INVALID, "the backup is inconsistent: it lacks a shared value");
    return 0;
}

static int finish_slot(struct restore *r, struct slot *s, unsigned timeout_ms, struct errmsg *msg)
{
    int err = s->under_way ? txn_wait(r->c, &s->t, timeout_ms, NULL) : 0;
    if (err < 0)
        err = failed(err, msg);
    else if (s->under_way && s->clone.keys > 0 && timeout_ms != GIVE_UP_MS)
        err = finish_clone(r, s, msg);
    s->under_way = false;
    s->clone.keys = 0;
    txn_reset(&s->t);
    arena_reset(&s->values);
    s->bytes = 0;
    return err;
}

/* Sends what was gathered, and makes room for more. */
static int send_slot(struct restore *r, struct errmsg *msg)
{
    struct slot *s = &r->slots[r->at];
    if (s->t.m.n_writes == 0)
        return 0;
    s->t.session = r->session;
    int err = txn_start(r->c, &s->t);
    if (err < 0)
        return failed(err, msg);
    s->under_way = true;
    pace_add(&r->pace, s->bytes);
    r->at = (r->at + 1) % TXNS;
    tell(r, false);
    return finish_slot(r, &r->slots[r->at], r->o->timeout_ms, msg);
}

/* err: of what was before. After an error the others are given up, or each might wait in vain in its turn. */
static int finish_all(struct restore *r, int err, struct errmsg *msg)
{
    if (err == 0)
        err = send_slot(r, msg);
    for (unsigned i = 0; i < TXNS; i++) {
        int rc = finish_slot(r, &r->slots[i], err < 0 ? GIVE_UP_MS : r->o->timeout_ms,
                             err < 0 ? NULL : msg);
        err = err < 0 ? err : rc;
    }
    return err;
}

static bool has_gaps(const struct restore *r)
{
    size_t n;
    (void)chain_gaps(r->chain, &n);
    return n > 0;
}

static int send_clone(struct restore *r, const struct clone_range *range, struct errmsg *msg)
{
    struct slot *s = &r->slots[r->at];
    s->clone =
        (struct clone_range){arena_copy(&s->values, range->lo), arena_copy(&s->values, range->hi),
                             arena_copy(&s->values, range->source), range->keys};
    txn_clone(&s->t, s->clone.lo, s->clone.hi, s->clone.source, 0);
    r->p->rows += range->keys;
    return send_slot(r, msg);
}

/* Sends the rest of a shard: a transaction with one shard needs no second group. */
static int end_shard(struct restore *r, struct errmsg *msg)
{
    struct clone_range range;
    int rc = send_slot(r, msg);
    for (bool first = true; rc == 0 && (rc = copy_queue_next(r->copies, &range, msg)) == 0;
         first = false) {
        if (first) /* the sources must be there */
            rc = finish_all(r, 0, msg);
        if (rc == 0)
            rc = send_clone(r, &range, msg);
    }
    return MIN(rc, 0);
}

/* Keeps shared values from being stored twice for a while. The copies of an interrupted restore would
 * hold on to them when their sources are written again. And a new cluster may not store bodies yet, so
 * that the first clone would move them; an empty clone makes the shard do so. */
static int prepare_sharing(struct restore *r, unsigned shard, struct errmsg *msg)
{
    struct txn CLEANUP(txn_finish) t = {0};
    uint8_t start[2];
    put_be16(start, (uint16_t)shard);
    txn_clone(&t, bytes_of(start, 2), bytes_of(start, 2), bytes_of(start, 2), 0);
    int err = r->resumed ? delete_shard(r, shard, msg) : 0;
    return err < 0 ? err : run(r, &t, msg);
}

/* A shard with a gap is never noted as done: the next call may have an intact copy of the backup, and would
 * not know what is missing. */
static int begin_shard(struct restore *r, unsigned shard, struct errmsg *msg)
{
    int err = 0;
    r->p->shard = shard;
    if (shard >= r->done && chain_head(r->chain)->shares[shard])
        err = prepare_sharing(r, shard, msg);
    if (err < 0 || shard <= r->done || clock_mono_ns() - r->note_ns < NOTE_NS || has_gaps(r))
        return err;
    err = finish_all(r, 0, msg);
    return err < 0 ? err : write_note(r, RESTORING, shard, msg);
}

static int add_row(struct restore *r, const struct moment_row *row, struct errmsg *msg)
{
    struct slot *s = &r->slots[r->at];
    if (s->t.m.n_writes == TXN_WRITES_MAX ||
        (s->bytes > 0 && s->bytes + row->key.n + row->value.n > TXN_BYTES)) {
        int err = send_slot(r, msg);
        if (err < 0)
            return err;
        s = &r->slots[r->at];
    }
    txn_put(&s->t, row->key, arena_copy(&s->values, row->value));
    s->bytes += row->key.n + row->value.n;
    r->p->rows++;
    r->p->bytes += row->value.n;
    return 0;
}

static int take_row(struct restore *r, const struct moment_row *row, bool first, struct errmsg *msg)
{
    unsigned shard = get_be16(row->key.p);
    struct moment_row queued = *row;
    if (shard < r->done)
        queued.source = BYTES_NONE;
    int err = copy_queue_add(r->copies, &queued, msg);
    if (err == 0 && (first || shard != r->p->shard)) {
        err = end_shard(r, msg);
        if (err == 0)
            err = begin_shard(r, shard, msg);
    }
    /* The note of the old cluster: it was restored, too, and not mounted since. */
    if (err < 0 || shard < r->done || row->source.n > 0 || bytes_eq(row->key, restoring_key()))
        return err;
    return add_row(r, row, msg);
}

static int fill(struct restore *r, struct errmsg *msg)
{
    struct moment_row row;
    int rc = 0;
    for (bool first = true; rc == 0 && (rc = chain_next(r->chain, &row, msg)) == 0; first = false)
        rc = take_row(r, &row, first, msg);
    if (rc == 1)
        rc = copy_queue_add(r->copies, NULL, msg);
    if (rc == 0)
        rc = end_shard(r, msg);
    return finish_all(r, rc, msg);
}

/* The repair changes rows of all shards, so from here on the note names no backup to go on with. */
static int repair(struct restore *r, struct errmsg *msg)
{
    r->backup = 0;
    int err = write_note(r, RESTORING, 0, msg);
    return err < 0 ? err : r->o->repair(r->o->ctx, r->session, msg);
}

/* --- all of it -------------------------------------------------------------------------------- */

static int check_fits(struct client *c, const struct backup_head *h,
                      const struct restore_options *o, struct errmsg *msg)
{
    uint64_t until = clock_mono_ns() + o->timeout_ms * UINT64_C(1000000);
    if (client_shards(c) != h->shards)
        return errmsg_set(
            msg, -ERR_INVALID,
            "the backup is of a cluster with %u shards, this one has %u: make a new one "
            "with raftfsctl init --shards %u",
            h->shards, client_shards(c), h->shards);
    /* No program may meet rows that are too new for it. A new cluster is at the newest level after
     * some seconds. */
    while (client_level(c) < h->level) {
        int err = client_probe(c, o->timeout_ms, msg);
        if (err < 0)
            return err;
        if (client_level(c) < h->level && !await_again(until, POLL_US))
            return errmsg_set(
                msg, -ERR_FORMAT,
                "the cluster's feature level is %u, the backup needs %u; raftfsctl upgrade shows "
                "what keeps it from rising",
                client_level(c), h->level);
    }
    return 0;
}

int restore_run(struct client *c, struct chain *chain, const struct restore_options *o,
                struct restore_progress *ret, struct errmsg *msg)
{
    const struct backup_head *h = chain_head(chain);
    *ret = (struct restore_progress){.shards = h->shards};
    int err = check_fits(c, h, o, msg);
    if (err < 0)
        return err;
    struct restore *r = g_new0(struct restore, 1);
    *r = (struct restore){
        .c = c, .chain = chain, .o = o, .p = ret, .backup = h->id, .pace = {.rate = o->rate}};
    r->copies = copy_queue_create(chain);
    err = take_cluster(r, msg);
    if (err == 0 && o->prepare)
        err = o->prepare(o->ctx, msg);
    if (err == 0)
        err = fill(r, msg);
    if (err == 0 && o->repair && has_gaps(r))
        err = repair(r, msg);
    if (err == 0)
        err = write_note(r, RESTORED, h->shards, msg);
    ret->shard = err == 0 ? h->shards : ret->shard;
    for (unsigned i = 0; i < TXNS; i++) {
        txn_finish(&r->slots[i].t);
        arena_finish(&r->slots[i].values);
    }
    copy_queue_destroy(r->copies);
    g_free(r);
    return err;
}
