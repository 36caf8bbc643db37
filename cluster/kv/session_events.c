/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/session_events.h"

#include "cluster/base/search.h"
#include "cluster/kv/load_table.h"
#include "cluster/kv/session.h"

#define ROW_HEAD 8 /* the time, before the name */

static void clear_event(void *p)
{
    g_free((void *)((const struct session_event *)p)->name.p);
}

void session_events_init(struct session_events *s, enum kv_table table, unsigned max)
{
    *s = (struct session_events){g_array_new(false, false, sizeof(struct session_event)), table,
                                 max};
    g_array_set_clear_func(s->all, clear_event);
}

void session_events_finish(struct session_events *s)
{
    g_array_unref(s->all);
}

const struct session_event *session_events_find(const struct session_events *s, uint64_t client)
{
    return SORTED_FIND(s->all, struct session_event, client, client);
}

static void remember(struct session_events *s, struct session_event event)
{
    event.name.p = g_memdup2(event.name.p, event.name.n);
    g_array_insert_val(s->all, SORTED_PLACE(s->all, struct session_event, client, event.client),
                       event);
}

uint64_t session_events_oldest(const struct session_events *s)
{
    const struct session_event *all = &g_array_index(s->all, struct session_event, 0);
    unsigned oldest = 0;

    for (unsigned i = 1; i < s->all->len; i++) {
        if (all[i].time < all[oldest].time)
            oldest = i;
    }
    return all[oldest].client;
}

void session_events_put(struct session_events *s, const struct session_event *event,
                        struct round *round, struct arena *a)
{
    uint8_t *p = arena_alloc(a, ROW_HEAD + event->name.n);

    session_events_delete(s, event->client, round, a);
    if (s->all->len == s->max)
        session_events_delete(s, session_events_oldest(s), round, a);
    put_le64(p, event->time);
    if (event->name.n > 0)
        memcpy(p + ROW_HEAD, event->name.p, event->name.n);
    round_put(round, layout_session_event_key(a, s->table, event->client),
              bytes_of(p, ROW_HEAD + event->name.n));
    remember(s, *event);
}

void session_events_delete(struct session_events *s, uint64_t client, struct round *round,
                           struct arena *a)
{
    if (!session_events_find(s, client))
        return;
    round_delete(round, layout_session_event_key(a, s->table, client));
    g_array_remove_index(s->all, SORTED_PLACE(s->all, struct session_event, client, client));
}

int session_event_decode(struct bytes key, struct bytes value, struct session_event *ret)
{
    uint64_t client;

    if (layout_id64(key, &client) < 0 || value.n < ROW_HEAD ||
        value.n > ROW_HEAD + SESSION_NAME_MAX)
        return -ERR_CORRUPT;
    *ret = (struct session_event){client, bytes_of(value.p + ROW_HEAD, value.n - ROW_HEAD),
                                  get_le64(value.p)};
    return 0;
}

static int load_event(void *arg, struct bytes key, struct bytes value)
{
    struct session_events *s = arg;
    struct session_event event;

    if (session_event_decode(key, value, &event) < 0 || s->all->len == s->max)
        return -ERR_CORRUPT;
    remember(s, event);
    return 0;
}

int session_events_load(struct session_events *s, struct store *store, struct arena *a)
{
    return load_table(store, a, s->table, load_event, s);
}
