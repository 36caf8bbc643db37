/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_events.h - a bounded table of sessions to which something has happened, with the time and the
 * session's name. It outlives the sessions. TABLE_LOSS and TABLE_TIMED_OUT, for example, are such tables.
 *
 * It is kept whole in memory. One thread. Pointers into it are borrowed until the next change.
 */
#pragma once

#include "cluster/base/msg.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/round.h"

struct session_events {
    GArray *all; /* struct session_event, by client; they own their names */
    enum kv_table table;
    unsigned max;
};

void session_events_init(struct session_events *s, enum kv_table table, unsigned max);
void session_events_finish(struct session_events *s);
/* -ERR_IO, -ERR_CORRUPT. */
NODISCARD int session_events_load(struct session_events *s, struct store *store, struct arena *a);

/* NULL: the session has none. */
const struct session_event *session_events_find(const struct session_events *s, uint64_t client);
/* The session that a full table would drop next. The table is not empty. */
uint64_t session_events_oldest(const struct session_events *s);

/* Changes, with their rows. Put copies the event and replaces that of the same session; in a full table it drops
 * the oldest. Delete does nothing if there is none. */
void session_events_put(struct session_events *s, const struct session_event *event,
                        struct round *round, struct arena *a);
void session_events_delete(struct session_events *s, uint64_t client, struct round *round,
                           struct arena *a);

/* A row, by its internal key. The name points into `value`. -ERR_CORRUPT. */
NODISCARD int session_event_decode(struct bytes key, struct bytes value, struct session_event *ret);
