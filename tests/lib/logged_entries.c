/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/logged_entries.h"

#include "cluster/store/wal/inspect.h"

struct search {
    GArray *entries;
    struct wal_states states;
    struct batch batch; /* the last one that counts */
    bool counts;        /* the one whose records come */
    uint64_t at;        /* of the next record */
};

static void on_segment(void *ctx UNUSED, const struct wal_segment_seen *s UNUSED)
{
}
static void on_damage(void *ctx UNUSED, const char *text UNUSED)
{
}
static void on_rest(void *ctx UNUSED, const struct wal_rest_seen *r UNUSED)
{
}

static void on_batch(void *ctx, const struct batch *b, enum wal_batch_state state)
{
    struct search *s = ctx;
    s->counts = state == BATCH_WHOLE || state == BATCH_DAMAGED;
    if (s->counts)
        s->batch = *b;
    s->at = b->offset + sizeof(struct wal_batch_head);
}

static void on_record(void *ctx, const struct record *r, const char *fault UNUSED)
{
    struct search *s = ctx;
    if (!r || !s->counts)
        return;
    const struct logged_entry e = {
        .gid = r->gid,
        .index = r->index,
        .batch = s->batch.number,
        .seq = s->batch.seq,
        .offset = s->at + sizeof(struct wal_record_head),
        .bytes = r->data.n,
        .place = r->place,
    };
    if (r->type == WAL_RECORD_ENTRY && e.bytes > 0)
        g_array_append_val(s->entries, e);
    state_apply(states_get(&s->states, r->gid), r);
    s->at += record_bytes(r->data.n);
}

GArray *logged_entries(struct disk *disk, const char *dir)
{
    struct search s = {.entries = g_array_new(FALSE, FALSE, sizeof(struct logged_entry))};
    const struct wal_observer look = {on_segment, on_batch, on_record, on_damage, on_rest, &s};
    struct wal_recovery found = {0};
    struct errmsg msg;
    bool sound = wal_inspect(disk, dir, &look, &found, &msg) == 0 && !found.damaged;
    guint n = 0;
    for (; sound && n < s.entries->len; n++) {
        struct logged_entry *e = &g_array_index(s.entries, struct logged_entry, n);
        if (e->batch == s.batch.number)
            break;
        e->flushed = e->index <= states_get(&s.states, e->gid)->start_index;
    }
    wal_recovery_finish(&found);
    states_finish(&s.states);
    return g_array_set_size(s.entries, n);
}
