/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/replay.h"

#include <stdarg.h>
#include <stdio.h>
#include "cluster/base/lack.h"
#include "cluster/base/search.h"
#include "cluster/store/wal/side_file.h"

static void drop_entry(gpointer p)
{
    struct wal_entry *e = p;
    buf_unref(e->data);
}

static void destroy_group(gpointer p)
{
    struct replay_group *g = p;
    g_array_free(g->entries, TRUE);
    g_array_free(g->bad, TRUE);
    g_free(g);
}

void replay_init(struct replay *r)
{
    *r = (struct replay){.groups = g_ptr_array_new_with_free_func(destroy_group)};
}

void replay_finish(struct replay *r)
{
    if (r->groups)
        g_ptr_array_free(r->groups, TRUE);
    r->groups = NULL;
}

static struct replay_group *find_group(const struct replay *r, uint32_t gid)
{
    for (guint i = 0; i < r->groups->len; i++) {
        struct replay_group *g = g_ptr_array_index(r->groups, i);
        if (g->state.gid == gid)
            return g;
    }
    return NULL;
}

static struct replay_group *add_group(struct replay *r, uint32_t gid)
{
    struct replay_group *g = g_new0(struct replay_group, 1);
    g->state.gid = gid;
    g->first = 1;
    g->damaged = r->all_damaged;
    g->partial = r->partial;
    g->entries = g_array_new(FALSE, FALSE, sizeof(struct wal_entry));
    g_array_set_clear_func(g->entries, drop_entry);
    g->bad = g_array_new(FALSE, FALSE, sizeof(struct bad_entry));
    guint at = 0;
    while (at < r->groups->len &&
           ((struct replay_group *)g_ptr_array_index(r->groups, at))->state.gid < gid)
        at++;
    g_ptr_array_insert(r->groups, (gint)at, g);
    return g;
}

/* --- damage ----------------------------------------------------------------------------------- */

void replay_damage(struct replay *r, const char *fmt, ...)
{
    char text[sizeof(r->text)];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    if (!r->damaged)
        g_strlcpy(r->text, text, sizeof(r->text));
    r->damaged = true;
    if (r->on_damage)
        r->on_damage(r->ctx, text);
}

void replay_bad_data(struct replay *r, const char *text)
{
    if (!r->damaged && !r->bad_data)
        g_strlcpy(r->text, text, sizeof(r->text));
    r->bad_data = true;
    if (r->on_damage)
        r->on_damage(r->ctx, text);
}

void replay_damaged(struct replay *r, uint32_t gid)
{
    struct replay_group *g = find_group(r, gid);
    if (!g)
        g = add_group(r, gid);
    g->damaged = true;
}

void replay_damaged_all(struct replay *r)
{
    r->all_damaged = true;
    for (guint i = 0; i < r->groups->len; i++)
        ((struct replay_group *)g_ptr_array_index(r->groups, i))->damaged = true;
}

void replay_damaged_in(struct replay *r, uint64_t seq)
{
    r->lost_in = MAX(r->lost_in, seq);
    replay_damaged_all(r);
}

/* --- records ---------------------------------------------------------------------------------- */

static const struct wal_entry *entry_at(const struct replay_group *g, uint64_t index)
{
    return &g_array_index(g->entries, struct wal_entry, index - g->first);
}

/* The first entry that is worth keeping, of those up to start_index (wal.h). */
static uint64_t first_wanted(const struct replay_group *g)
{
    uint64_t at = g->state.start_index + 1, bytes = 0;
    if (entry_at(g, at - 1)->term != g->state.start_term)
        return at; /* another history */
    while (at > g->first && g->state.start_index + 1 - at < WAL_OLD_ENTRIES) {
        const struct wal_entry *e = entry_at(g, at - 1);
        bytes += e->n_ranges ? split_entry_bytes(buf_bytes(e->data)) : buf_bytes(e->data).n;
        if (bytes > WAL_OLD_BYTES)
            break;
        at--;
    }
    return at;
}

static void drop_until(struct replay_group *g, uint64_t first)
{
    if (first > g->first)
        g_array_remove_range(g->entries, 0, (guint)(first - g->first));
    g->first = first;
}

static const struct bad_entry *bad_at(const struct replay_group *g, guint i)
{
    return &g_array_index(g->bad, struct bad_entry, i);
}

/* Forgets the bad entries that are no longer among the entries. */
static void trim_bad(struct replay_group *g)
{
    const uint64_t end = g->first + g->entries->len;
    g_array_set_size(g->bad, LOWER_BOUND(i, g->bad->len, bad_at(g, i)->index < end));
    guint gone = LOWER_BOUND(i, g->bad->len, bad_at(g, i)->index < g->first);
    if (gone > 0)
        g_array_remove_range(g->bad, 0, gone);
}

/* Makes the entries agree with the state: none beyond last_index; up to start_index the last few,
 * if they go on without a gap. */
static void trim(struct replay_group *g)
{
    const struct wal_state *s = &g->state;
    uint64_t end = g->first + g->entries->len; /* one past the last entry held */
    if (end > s->last_index + 1) {
        uint64_t keep = s->last_index + 1 > g->first ? s->last_index + 1 - g->first : 0;
        g_array_set_size(g->entries, (guint)keep);
    }
    end = g->first + g->entries->len;
    if (g->first <= s->start_index)
        drop_until(g, end > s->start_index ? first_wanted(g) : end);
    if (g->entries->len == 0)
        g->first = s->last_index + 1;
    trim_bad(g);
}

void replay_partial(struct replay *r)
{
    r->partial = true;
}

void replay_skip(struct replay *r)
{
    replay_partial(r);
    for (guint i = 0; i < r->groups->len; i++) {
        struct replay_group *g = g_ptr_array_index(r->groups, i);
        g->state = (struct wal_state){.gid = g->state.gid};
        g->partial = true;
        trim(g);
    }
}

/* What must have been so before this record, of a group whose beginning was not seen. */
static void suppose(struct replay_group *g, const struct record *rec)
{
    bool is_entry = rec->type == WAL_RECORD_ENTRY && g->entries->len == 0;
    bool is_cut = rec->type == WAL_RECORD_TRUNCATE && rec->index > g->state.last_index;
    if (!is_entry && !is_cut)
        return;
    g->state.last_index = rec->index - 1;
    trim(g);
}

/* Does the state that a segment begins with follow from what stands before it? */
static bool agrees(const struct replay_group *g, const struct wal_state *was)
{
    const struct wal_state *now = &g->state;
    if (g->partial)
        return g->entries->len == 0 || was->last_index == now->last_index;
    return was->term == now->term && was->vote == now->vote &&
           was->start_index == now->start_index && was->last_index == now->last_index &&
           was->suspect == now->suspect;
}

static void replay_group_record(struct replay *r, const struct record *rec)
{
    r->partial = false;
    struct replay_group *g = find_group(r, rec->gid);
    bool known = g != NULL;
    if (!known)
        g = add_group(r, rec->gid);
    const struct wal_state was = g->state;
    state_apply(&g->state, rec);
    if (known && !agrees(g, &was)) {
        replay_damage(r, "records of group %u are missing before a segment", rec->gid);
        g->damaged = true;
        /* What was found and what was lost cannot be put together. */
        if (r->keeps_early)
            g->state.last_index = CLAMP(was.last_index, g->state.start_index, g->state.last_index);
        if (was.last_index < g->state.last_index)
            g_array_set_size(g->entries, 0);
    }
    g->partial = false;
    trim(g);
}

bool replay_record(struct replay *r, const struct record *rec)
{
    if (rec->type == WAL_RECORD_GROUP) {
        replay_group_record(r, rec);
        return true;
    }
    struct replay_group *g = find_group(r, rec->gid);
    if (!g)
        g = add_group(r, rec->gid);
    if (g->partial)
        suppose(g, rec);
    if (!state_allows(&g->state, rec)) {
        replay_damage(r, "records of group %u are missing before index %" G_GUINT64_FORMAT,
                      rec->gid, rec->index);
        g->damaged = true;
        return false;
    }
    state_apply(&g->state, rec);
    if (record_restates(rec) && r->seq > r->lost_in)
        g->damaged = false; /* it is known, and what may be missing is not relied upon */
    if (rec->type == WAL_RECORD_ENTRY) {
        struct wal_entry e = {
            .term = rec->term,
            .index = rec->index,
            .time_ns = rec->time,
            .type = rec->kind,
            .data = rec->data.n > 0 ? buf_copy(rec->data) : NULL,
            .n_ranges = rec->split,
        };
        g_array_append_val(g->entries, e);
        return true;
    }
    if (record_forgets(rec))
        g_array_set_size(g->entries, 0);
    trim(g);
    return true;
}

void replay_bad_entry(struct replay *r, const struct record *rec, const struct bad_entry *bad)
{
    struct record head = *rec;
    head.data = BYTES_NONE;
    head.split = false;
    if (replay_record(r, &head))
        g_array_append_val(find_group(r, rec->gid)->bad, *bad);
}

/* --- the result ------------------------------------------------------------------------------- */

void replay_states(const struct replay *r, struct wal_states *ret)
{
    states_finish(ret);
    for (guint i = 0; i < r->groups->len; i++) {
        const struct replay_group *g = g_ptr_array_index(r->groups, i);
        *states_get(ret, g->state.gid) = g->state;
    }
}

static void check_whole(struct replay *r, struct replay_group *g)
{
    if (g->partial) {
        replay_damage(r, "no record gives the state of group %u", g->state.gid);
        g->damaged = true;
    }
    if (g->first <= g->state.start_index + 1)
        return;
    replay_damage(r, "entries %" G_GUINT64_FORMAT "..%" G_GUINT64_FORMAT " of group %u are missing",
                  g->state.start_index + 1, g->first - 1, g->state.gid);
    g->damaged = true;
    g_array_set_size(g->entries, 0);
}

/* Leaves no entry that lacks its data, except as the first: of that, `begin` uses only the head. */
static void check_data(struct replay *r, struct replay_group *g)
{
    const guint old = LOWER_BOUND(i, g->bad->len, bad_at(g, i)->index <= g->state.start_index);
    if (old > 0)
        drop_until(g, bad_at(g, old - 1)->index);
    if (old == g->bad->len)
        return;
    if (!r->damaged)
        g_strlcpy(r->text, bad_at(g, old)->text, sizeof(r->text));
    r->damaged = g->damaged = true;
    g_array_set_size(g->entries, (guint)(bad_at(g, old)->index - g->first));
    for (guint i = old; i < g->bad->len; i++)
        if (bad_at(g, i)->unreadable)
            r->unreadable_in = bad_at(g, i)->seq;
}

void replay_check(struct replay *r)
{
    for (guint i = 0; i < r->groups->len; i++) {
        check_data(r, g_ptr_array_index(r->groups, i));
        check_whole(r, g_ptr_array_index(r->groups, i));
    }
}

bool replay_is_whole(const struct replay *r)
{
    for (guint i = 0; i < r->groups->len; i++)
        if (((const struct replay_group *)g_ptr_array_index(r->groups, i))->damaged)
            return false;
    return !r->partial;
}

struct join {
    struct disk *disk;
    const char *dir;
    char text[200]; /* of the last failure */
};

static int join_entry(struct join *j, struct replay_group *g, uint64_t index)
{
    struct wal_entry *e = &g_array_index(g->entries, struct wal_entry, index - g->first);
    struct buf *whole;
    if (!e->n_ranges)
        return 0;
    int err = side_read(j->disk, j->dir, buf_bytes(e->data), &whole);
    if (err < 0) {
        g_snprintf(j->text, sizeof(j->text),
                   "side file %016" G_GINT64_MODIFIER "x" WAL_SIDE_SUFFIX
                   ", with entry %" G_GUINT64_FORMAT " of group %u, %s",
                   split_place(buf_bytes(e->data)).file, index, g->state.gid, side_fault(err));
        return err;
    }
    buf_unref(e->data);
    e->data = whole;
    e->n_ranges = 0;
    return 0;
}

/* As in check_data, the first one is left without its data. */
static int join_old(struct replay *r, struct join *j, struct replay_group *g)
{
    for (uint64_t index = g->state.start_index; index > g->first; index--) {
        int err = join_entry(j, g, index);
        if (err == 0)
            continue;
        if (err_is_lack(err))
            return err;
        if (err != -ERR_NOT_FOUND) /* else the file was freed */
            replay_bad_data(r, j->text);
        drop_until(g, index);
    }
    return 0;
}

static int join_needed(struct replay *r, struct join *j, struct replay_group *g)
{
    for (guint i = 0; i < g->entries->len; i++) {
        int err = g->first + i > g->state.start_index ? join_entry(j, g, g->first + i) : 0;
        if (err == 0)
            continue;
        if (err != -ERR_NOT_FOUND && err != -ERR_CORRUPT)
            return err; /* it may pass, so nothing is given up for it */
        replay_damage(r, "%s", j->text);
        g->damaged = true;
        g_array_set_size(g->entries, i);
    }
    return 0;
}

int replay_join(struct replay *r, struct disk *disk, const char *dir, struct errmsg *msg)
{
    struct join j = {.disk = disk, .dir = dir};
    for (guint i = 0; i < r->groups->len; i++) {
        struct replay_group *g = g_ptr_array_index(r->groups, i);
        int err = join_old(r, &j, g);
        if (err == 0)
            err = join_needed(r, &j, g);
        if (err < 0)
            return errmsg_set(msg, err, "in %s, %s: %s", dir, j.text, err_text(err));
    }
    return 0;
}

bool replay_is_damaged(const struct replay *r, uint32_t gid)
{
    const struct replay_group *g = find_group(r, gid);
    return g && g->damaged;
}

/* The log begins with the oldest entry that is there. Of a damaged one only what is needed counts.
 */
static void begin(struct replay_group *g)
{
    struct wal_state *s = &g->state;
    if (g->first > s->start_index || g->entries->len == 0)
        return;
    if (g->damaged || s->suspect) {
        drop_until(g, s->start_index + 1);
        return;
    }
    const struct wal_entry *e = entry_at(g, g->first);
    s->start_index = e->index;
    s->start_term = e->term;
    s->start_time = e->time_ns;
    drop_until(g, e->index + 1);
}

void replay_result(struct replay *r, struct wal_recovery *ret)
{
    size_t n = r->groups->len;
    ret->groups = g_new0(struct wal_group, n + 1);
    ret->n_groups = n;
    for (size_t i = 0; i < n; i++) {
        struct replay_group *g = g_ptr_array_index(r->groups, i);
        struct wal_group *out = &ret->groups[i];
        begin(g);
        *out = (struct wal_group){
            .gid = g->state.gid,
            .term = g->state.term,
            .vote = g->state.vote,
            .start_index = g->state.start_index,
            .start_term = g->state.start_term,
            .start_time = g->state.start_time,
            .n_entries = g->entries->len,
            .damaged = g->damaged,
            .suspect = g->state.suspect,
        };
        g_array_set_clear_func(g->entries, NULL); /* the references move */
        out->entries = (struct wal_entry *)(void *)g_array_free(g->entries, FALSE);
        g->entries = g_array_new(FALSE, FALSE, sizeof(struct wal_entry));
    }
    ret->damaged = r->damaged;
    ret->bad_data = r->bad_data;
    ret->all_damaged = r->all_damaged;
    g_strlcpy(ret->text, r->text, sizeof(ret->text));
}
