/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/save.h"

#include <string.h>
#include "cluster/backup/base_copies.h"
#include "cluster/backup/copy_finder.h"
#include "cluster/backup/pace.h"
#include "cluster/backup/snapshot_source.h"
#include "cluster/base/codec.h"
#include "cluster/base/proto/restoring.h"
#include "cluster/base/rng.h"

struct save {
    struct client *client;
    struct moment *moment; /* NULL: it saves a snapshot */
    struct stream_writer *out;
    const struct save_options *o;
    struct save_progress *p;
    struct pace pace;
    struct base_copies *base_copies; /* NULL: a full backup */
};

/* Where the reading of a shard stands. */
struct cursor {
    unsigned shard;
    struct enc after; /* the last key that was handled */
    bool end;
    struct arena page; /* of the rows */
    struct moment_row *rows;
    size_t n;
};

struct shard_save {
    struct cursor at;
    uint64_t since;
    bool reads_old; /* the next page is read with the values up to `since`, too */
    struct copy_finder *finder;
    struct found_copy copy; /* the next one; without a key if there is none */
    bool after_copy;        /* the last row was one */
};

static void cursor_finish(struct cursor *c)
{
    enc_finish(&c->after);
    arena_finish(&c->page);
}

static void cursor_pass(struct cursor *c, struct bytes key)
{
    enc_reset(&c->after);
    enc_raw(&c->after, key.p, key.n);
}

static bool is_from_move_or_restart(int err)
{
    return err == -ERR_NOT_FOUND || err == -ERR_UNREACHABLE || err == -ERR_TIMEOUT ||
           err == -ERR_CLOSED || err == -ERR_STOPPED || err == -ERR_BUSY;
}

static int read_page(struct save *s, struct cursor *c, uint64_t since, struct errmsg *msg)
{
    arena_reset(&c->page);
    if (!s->moment)
        return snapshot_source_read(s->client, s->o->snapshot, c->shard, since, enc_view(&c->after),
                                    &c->page, &c->rows, &c->n, &c->end, msg);
    int err = moment_read(s->moment, c->shard, since, enc_view(&c->after), &c->page, &c->rows,
                          &c->n, &c->end, msg);
    s->p->needs_snapshot = is_from_move_or_restart(err);
    return err;
}

/* --- the head --------------------------------------------------------------------------------- */

/* A cluster that was rescued from one node may lack its last writes; then its counters say nothing
 * about what has changed since. Nor do those of a snapshot that is older than the base. */
static bool can_build_on(const struct backup_head *now, const struct backup_head *base)
{
    if (!base || base->cluster != now->cluster || base->shards != now->shards)
        return false;
    for (unsigned i = 0; i < now->shards; i++)
        if (base->counter[i] > now->counter[i])
            return false;
    return true;
}

/* Sets the head's level, time, shards and counters. */
static int open_source(struct save *s, struct backup_head *h, struct errmsg *msg)
{
    const struct snapshot_info *snapshot = s->o->snapshot;
    if (snapshot) {
        h->level = client_level(s->client);
        h->time_ns = snapshot->time;
        h->shards = client_shards(s->client);
        return snapshot_source_counters(s->client, snapshot, h->counter, msg);
    }
    int err = moment_take(s->client, NULL, &s->moment, msg);
    s->p->needs_snapshot = err == -ERR_MOVING;
    if (err < 0)
        return err;
    h->level = client_level(s->client);
    h->time_ns = moment_time(s->moment);
    h->shards = moment_shards(s->moment);
    for (unsigned i = 0; i < h->shards; i++)
        h->counter[i] = moment_counter(s->moment, i);
    return 0;
}

static int find_sharing(struct save *s, struct backup_head *h, struct errmsg *msg)
{
    int err = 0;
    for (unsigned i = 0; i < h->shards && err == 0; i++) {
        struct cursor c = {.shard = i};
        if (head_has(h, i))
            err = read_page(s, &c, BODY_NAMES, msg);
        h->shares[i] = head_has(h, i) ? c.n > 0 : h->base && s->o->base->shares[i];
        cursor_finish(&c);
    }
    return err;
}

static int make_head(struct save *s, struct backup_head *h, struct errmsg *msg)
{
    const struct backup_head *base = s->o->base;
    struct rng r;
    rng_seed_os(&r);
    *h = (struct backup_head){.cluster = client_cluster(s->client), .id = rng_next(&r) | 1};
    int err = open_source(s, h, msg);
    if (err < 0)
        return err;
    if (can_build_on(h, base) && (!s->o->previous || can_build_on(h, s->o->previous))) {
        h->base = base->id;
        h->base_time_ns = base->time_ns;
        memcpy(h->since, base->counter, sizeof(h->since));
    }
    return find_sharing(s, h, msg);
}

/* --- rows ------------------------------------------------------------------------------------- */

static int add_row(struct save *s, const struct moment_row *row, struct errmsg *msg)
{
    if (bytes_eq(row->key, restoring_key()) && restoring_state(row->value) == RESTORING)
        return errmsg_set(msg, -ERR_LOCKED,
                          "this cluster is being restored, so its files are incomplete; let "
                          "raftfsctl restore finish first");
    if (row->is_lost && s->o->on_lost)
        s->o->on_lost(s->o->ctx, row->key);
    int err = writer_add(s->out, row);
    return err < 0 ? errmsg_set(msg, err, "write the backup: %s", err_text(err)) : 0;
}

static int next_copy(struct shard_save *sh, struct errmsg *msg)
{
    sh->copy = (struct found_copy){0};
    int rc = copy_finder_next(sh->finder, &sh->copy, msg);
    return MIN(rc, 0);
}

static int find_copies(struct save *s, struct shard_save *sh, struct errmsg *msg)
{
    struct cursor c = {.shard = sh->at.shard};
    int err = 0;
    sh->finder = copy_finder_create();
    while (err == 0 && !c.end) {
        err = read_page(s, &c, BODY_NAMES, msg);
        for (size_t i = 0; err == 0 && i < c.n; i++) {
            err = copy_finder_add(sh->finder, &c.rows[i], msg);
            cursor_pass(&c, c.rows[i].key);
        }
    }
    cursor_finish(&c);
    return err < 0 ? err : next_copy(sh, msg);
}

static int add_copy(struct save *s, struct shard_save *sh, struct errmsg *msg)
{
    int err = add_row(s, &sh->copy.row, msg);
    cursor_pass(&sh->at, sh->copy.row.key);
    sh->after_copy = true;
    return err < 0 ? err : next_copy(sh, msg);
}

/* Stops early at a value that the page leaves out although the base lacks it. Such values come in runs,
 * so the following pages are read whole until one has none. */
static int add_page(struct save *s, struct shard_save *sh, struct errmsg *msg)
{
    int err = 0;
    sh->reads_old = false;
    for (size_t i = 0; err == 0 && i < sh->at.n; i++) {
        struct moment_row row = sh->at.rows[i];
        if (bytes_eq(row.key, sh->copy.row.key)) {
            err = add_copy(s, sh, msg);
            continue;
        }
        bool is_old = row.version > 0 && row.version <= sh->since;
        bool in_base = is_old && !base_copies_may_have(s->base_copies, row.key);
        sh->reads_old |= is_old && !in_base;
        if (in_base) {
            row.value = BYTES_NONE;
            row.is_lost = false;
        } else if (!row.value.p && !row.is_lost) {
            sh->at.end = false;
            break;
        }
        err = add_row(s, &row, msg);
        cursor_pass(&sh->at, row.key);
        sh->after_copy = false;
    }
    return err;
}

static int save_shard(struct save *s, const struct backup_head *h, unsigned shard,
                      struct errmsg *msg)
{
    struct shard_save sh = {.at = {.shard = shard}, .since = h->since[shard]};
    int err = h->shares[shard] ? find_copies(s, &sh, msg) : 0;
    while (err == 0 && !sh.at.end) {
        uint64_t bytes = 0;
        err = read_page(s, &sh.at, sh.reads_old ? 0 : sh.since, msg);
        for (size_t i = 0; err == 0 && i < sh.at.n; i++)
            bytes += sh.at.rows[i].value.n;
        if (err == 0)
            err = add_page(s, &sh, msg);
        /* The rest of a cloned file need not be read. */
        while (err == 0 && sh.after_copy && sh.copy.adjacent)
            err = add_copy(s, &sh, msg);
        if (err < 0)
            break;
        s->p->totals = *writer_totals(s->out);
        s->p->stream_bytes = writer_bytes(s->out);
        pace_add(&s->pace, bytes);
        if (s->o->tell)
            s->o->tell(s->o->ctx, s->p);
    }
    copy_finder_destroy(sh.finder);
    cursor_finish(&sh.at);
    return err;
}

int save_run(struct client *c, int fd, const struct save_options *o, struct backup_head *ret_head,
             struct save_progress *ret, struct errmsg *msg)
{
    struct save s = {.client = c, .o = o, .p = ret, .pace = {.rate = o->rate}};
    *ret = (struct save_progress){0};
    int err = make_head(&s, ret_head, msg);
    if (err < 0) {
        moment_release(s.moment);
        return err;
    }
    for (unsigned i = 0; i < ret_head->shards; i++)
        ret->shards += head_has(ret_head, i);
    s.base_copies = ret_head->base ? base_copies_create(o->base, o->base_paths, o->key) : NULL;
    s.out = writer_create(fd, ret_head, o->key);
    for (unsigned i = 0; i < ret_head->shards && err == 0; i++)
        if (head_has(ret_head, i)) {
            err = save_shard(&s, ret_head, i, msg);
            ret->shard++;
        }
    if (err == 0 && (err = writer_end(s.out)) < 0)
        (void)errmsg_set(msg, err, "write the backup: %s", err_text(err));
    ret->stream_bytes = writer_bytes(s.out);
    writer_destroy(s.out);
    base_copies_destroy(s.base_copies);
    moment_release(s.moment);
    return err;
}
