/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/wal.h"

#include "cluster/store/wal/recover.h"
#include "cluster/store/wal/side_find.h"
#include "cluster/store/wal/wal_private.h"

#define SEGMENT_BYTES_DEFAULT   MIB(64)
#define SIDE_FILE_BYTES_DEFAULT MIB(64)
/* A batch must fit with some room for heads; smaller ones make no sense even in tests. */
#define SEGMENT_BYTES_MIN KIB(8)

/* --- opening and closing ---------------------------------------------------------------------- */

/* Also what is in it is durable then. A process may have ended between the rename of a segment and
 * the sync of that; were it renamed again before, a power loss could keep the later one alone, and
 * the file would have two names. */
static int make_dir(struct disk *d, const char *dir, struct errmsg *msg)
{
    char *parent = g_path_get_dirname(dir);
    int err = d->ops->make_dir(d, dir);
    /* A segment that is used again must find its room there, also on a full disk. */
    if (err == 0 && d->ops->overwrites)
        d->ops->overwrites(d, dir);
    if (err == 0)
        err = d->ops->sync_dir(d, parent);
    if (err == 0)
        err = d->ops->sync_dir(d, dir);
    if (err < 0)
        err = errmsg_set(msg, err, "make %s: %s", dir, err_text(err));
    g_free(parent);
    return err;
}

/* A process may have ended while it allocated it. */
static int find_size(struct wal *w, struct segment *s)
{
    struct disk *d = w->pool.disk;
    char *path = segment_path(w->pool.dir, s->seq);
    int err = d->ops->open(d, path, DISK_READ, &s->file);
    g_free(path);
    return err < 0 ? err : d->ops->size(s->file, &s->size);
}

/* Files that hold nothing become ready segments, under new numbers: a batch that was torn in one of
 * them must not meet its own number again. */
static int reuse_files(struct wal *w, const GArray *unused)
{
    for (guint i = 0; i < unused->len; i++) {
        struct segment *s = segment_create(g_array_index(unused, uint64_t, i));
        int err = find_size(w, s);
        if (err < 0) {
            segment_destroy(s);
            return err;
        }
        err = segment_pool_recycle(&w->pool, s);
        if (err < 0)
            return err;
    }
    return 0;
}

static int open_pool(struct wal *w, struct recovered *found, struct errmsg *msg)
{
    w->written = found->states;
    found->states = (struct wal_states){0};
    w->number = found->number;
    w->count = found->last_number;
    w->version = found->version;
    w->queue = found->again;
    found->again = (struct enc){0};
    states_copy(&w->queued, &w->written);
    struct bytes rest = enc_view(&w->queue);
    while (rest.n > 0) {
        struct record r;
        record_next_own(&rest, &r);
        state_apply(states_get(&w->queued, r.gid), &r);
    }
    int err = side_find(&w->pool, &w->written, &w->sides, w->archive);
    if (err < 0)
        return errmsg_set(msg, err, "list %s: %s", w->pool.dir, err_text(err));
    err = reuse_files(w, found->unused);
    if (err == 0 && w->pool.ready.length == 0)
        err = wal_make_ready(w, 0);
    if (err < 0)
        return errmsg_set(msg, err,
                          "allocate a log segment of %" G_GUINT64_FORMAT " bytes in %s: %s",
                          w->pool.segment_bytes, w->pool.dir, err_text(err));
    return 0;
}

int wal_open(struct disk *disk, const char *dir, const struct wal_options *options,
             struct wal **ret, struct wal_recovery *ret_recovery, struct errmsg *msg)
{
    uint64_t segment_bytes =
        options && options->segment_bytes > 0 ? options->segment_bytes : SEGMENT_BYTES_DEFAULT;
    int err = make_dir(disk, dir, msg);
    if (err < 0)
        return err;
    struct wal *w = g_new0(struct wal, 1);
    struct wal_recovery recovery = {0};
    struct recovered found = {0};
    w->options = options ? *options : (struct wal_options){0};
    w->cuts = g_array_new(FALSE, FALSE, sizeof(struct segment_mark));
    segment_pool_init(&w->pool, disk, dir, MAX(segment_bytes, SEGMENT_BYTES_MIN));
    pending_writes_init(&w->pending);
    background_jobs_init(&w->jobs, disk, w->pool.dir);
    side_files_init(&w->sides, &w->jobs, w->options.rng,
                    w->options.side_file_bytes > 0 ? w->options.side_file_bytes
                                                   : SIDE_FILE_BYTES_DEFAULT);
    err = wal_recover(&w->pool, NULL, RECOVER_EXACT, &recovery, &found, msg);
    if (err == 0) {
        w->archive = archive_open(&w->pool, &w->jobs, &found.index,
                                  recovery.damaged || found.skipped);
        err = open_pool(w, &found, msg);
    }
    recovered_finish(&found);
    if (err < 0) {
        wal_recovery_finish(&recovery);
        wal_close(w);
        return err;
    }
    *ret = w;
    *ret_recovery = recovery;
    return 0;
}

void wal_recovery_finish(struct wal_recovery *r)
{
    for (size_t i = 0; i < r->n_groups; i++) {
        for (size_t k = 0; k < r->groups[i].n_entries; k++)
            buf_unref(r->groups[i].entries[k].data);
        g_free(r->groups[i].entries);
    }
    g_free(r->groups);
    *r = (struct wal_recovery){0};
}

void wal_close(struct wal *w)
{
    if (!w)
        return;
    side_files_finish(&w->sides);
    background_jobs_finish(&w->jobs);
    pending_writes_finish(&w->pending);
    archive_close(w->archive);
    segment_pool_finish(&w->pool);
    states_finish(&w->queued);
    states_finish(&w->written);
    enc_finish(&w->queue);
    enc_finish(&w->sealed);
    enc_finish(&w->groups);
    g_array_free(w->cuts, TRUE);
    g_free(w);
}

/* --- queueing --------------------------------------------------------------------------------- */

static void follow(struct wal *w, const struct record *r)
{
    struct wal_state *s = states_get(&w->queued, r->gid);
    ASSERT(state_allows(s, r));
    state_apply(s, r);
}

static void add(struct wal *w, const struct record *r)
{
    struct record own = *r;
    follow(w, r);
    own.joined = w->joining && w->queue.n > w->join_at;
    record_add(&w->queue, &own);
}

void wal_restate_groups(struct wal *w, bool restate)
{
    w->restates = restate;
}

void wal_join(struct wal *w)
{
    ASSERT(!w->joining);
    w->joining = true;
    w->join_at = w->queue.n;
}

void wal_joined(struct wal *w)
{
    w->joining = false;
}

void wal_hard(struct wal *w, uint32_t gid, uint64_t term, uint32_t vote)
{
    const struct record r = {.type = WAL_RECORD_HARD, .gid = gid, .term = term, .vote = vote};
    add(w, &r);
}

/* Joined records stay whole. Their batch may be longer than a segment, and recovery must be able to
 * write it again, with all its pages, in no more room than it had. */
static void add_with_ranges(struct wal *w, const struct record *r, const struct wal_entry *e)
{
    const bool split = w->sides.use && !w->joining;
    pending_writes_add(&w->pending, r->gid, e, w->position + wal_sealed_rest(w).n + w->queue.n, split);
    if (!split) {
        add(w, r);
        return;
    }
    follow(w, r);
    record_add_split(&w->queue, r, e);
    side_files_want(&w->sides, r->gid);
    w->version = WAL_VERSION;
}

void wal_append(struct wal *w, uint32_t gid, const struct wal_entry *e, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct record r = {
            .type = WAL_RECORD_ENTRY,
            .kind = e[i].type,
            .gid = gid,
            .term = e[i].term,
            .index = e[i].index,
            .time = e[i].time_ns,
            .data = buf_bytes(e[i].data),
        };
        if (e[i].n_ranges > 0)
            add_with_ranges(w, &r, &e[i]);
        else
            add(w, &r);
    }
}

void wal_truncate(struct wal *w, uint32_t gid, uint64_t from_index)
{
    const struct record r = {.type = WAL_RECORD_TRUNCATE, .gid = gid, .index = from_index};
    add(w, &r);
}

void wal_start(struct wal *w, uint32_t gid, uint64_t index, uint64_t term, uint64_t time,
               bool reset)
{
    const struct wal_state *s = states_find(&w->queued, gid);
    if (!reset && s && index <= s->start_index)
        return;
    const struct record r = {.type = WAL_RECORD_START,
                             .kind = reset,
                             .gid = gid,
                             .term = term,
                             .index = index,
                             .time = time};
    add(w, &r);
}

void wal_suspect(struct wal *w, uint32_t gid, uint64_t term, uint32_t vote, uint64_t index,
                 uint64_t index_term, uint64_t time)
{
    const struct wal_state s = {
        .gid = gid,
        .vote = vote,
        .term = term,
        .start_index = index,
        .start_term = index_term,
        .start_time = time,
        .last_index = index,
        .suspect = true,
    };
    struct wal_group_data data;
    struct record r = state_record(&s, &data);
    r.type = WAL_RECORD_SUSPECT;
    add(w, &r);
}

void wal_repaired(struct wal *w, uint32_t gid)
{
    const struct record r = {.type = WAL_RECORD_SUSPECT, .gid = gid};
    add(w, &r);
}

uint64_t wal_count(const struct wal *w)
{
    return w->count;
}

size_t wal_queued_bytes(const struct wal *w)
{
    const size_t sealed = wal_sealed_rest(w).n;
    const size_t all = sealed + w->queue.n + (size_t)w->pending.page_bytes;
    return w->busy ? all - sealed - (size_t)pending_writes_page_bytes(&w->pending, w->position + sealed)
                   : all;
}
