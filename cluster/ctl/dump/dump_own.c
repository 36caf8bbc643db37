/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/dump/dump_own.h"

#include <inttypes.h>
#include "cluster/ctl/placement/config_text.h"
#include "cluster/base/text/key_text.h"
#include "cluster/kv/meta/config.h"
#include "cluster/kv/delegations.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/two_phase/prepared.h"

static const char *config_row(GString *s, struct bytes v)
{
    struct config c;
    if (config_decode(v, &c) < 0)
        return NULL;
    g_string_append_printf(s, "configuration %" PRIu64, c.num);
    for (unsigned g = 0; g < c.n_groups; g++) {
        struct shard_set set = {0};
        for (unsigned i = 0; i < c.n_shards; i++)
            if (c.owner[i] == c.groups[g])
                shard_set_add(&set, i);
        g_string_append_printf(s, "; group %" PRIu32 ": ", c.groups[g]);
        shard_set_text(&set, s);
    }
    return "configuration";
}

/* A transaction that is prepared, with what it asks for; or how one has ended. */
static const char *prepared_row(GString *s, struct bytes key, struct bytes v)
{
    static const char *const fates[] = {
        [FATE_PREPARED] = "prepared", [FATE_COMMITTED] = "committed", [FATE_ABORTED] = "aborted"};
    struct txid id;
    struct dec d = dec_of(v);
    uint8_t fate = dec_u8(&d);
    if (layout_prepared_id(key, &id.gid, &id.term, &id.n) < 0 || fate < FATE_PREPARED ||
        fate > FATE_ABORTED)
        return NULL;
    g_string_append_printf(s, "%s gid=%" PRIu32 " term=%" PRIu64 " n=%" PRIu64, fates[fate], id.gid,
                           id.term, id.n);
    if (fate == FATE_PREPARED) {
        uint64_t index = dec_u64(&d);
        (void)dec_bytes(&d); /* the vote */
        struct bytes part = dec_bytes(&d);
        g_string_append_printf(s, " index=%" PRIu64 ": ", index);
        if (!dec_ok(&d) || !msg_print(s, MSG_txn, part))
            return NULL;
    }
    return dec_done(&d) ? fates[fate] : NULL;
}

static const char *decision_row(GString *s, struct bytes key, struct bytes v)
{
    uint64_t term, n;
    if (layout_decision_id(key, &term, &n) < 0 || v.n < 8 || v.n % 4 != 0)
        return NULL;
    g_string_append_printf(s, "decision term=%" PRIu64 " n=%" PRIu64 " time=", term, n);
    append_time(s, get_le64(v.p));
    g_string_append(s, " to_be_told=");
    for (size_t at = 8; at < v.n; at += 4)
        g_string_append_printf(s, "%s%" PRIu32, at > 8 ? "," : "", get_le32(v.p + at));
    return "decision";
}

static const char *delegation_row(GString *s, struct bytes key, struct bytes v)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct kv_delegation d;
    if (kv_delegation_decode(key, v, &a, &d) < 0)
        return NULL;
    g_string_append_printf(s,
                           "delegation shard=%u client=%" PRIu64 " epoch=%" PRIu64
                           " %s ids=%zu range=%" PRIu64 "-%" PRIu64 " tags=",
                           d.shard, d.client, d.epoch, d.dirty ? "dirty" : "clean", d.claim.n_ids,
                           d.claim.first, d.claim.end);
    escape_bytes(s, d.claim.tags);
    return "delegation";
}

static const char *event_row(GString *s, const char *kind, struct bytes key, struct bytes v)
{
    struct session_event event;
    if (session_event_decode(key, v, &event) < 0)
        return NULL;
    g_string_append_printf(s, "%s client=%" PRIu64 " time=", kind, event.client);
    append_time(s, event.time);
    g_string_append(s, " name=");
    escape_bytes(s, event.name);
    return kind;
}

bool own_row_known(struct bytes key)
{
    return key.n >= 3 && get_be16(key.p) == GROUP_SHARD &&
           (key.p[2] == TABLE_CONFIG || key.p[2] == TABLE_PREPARED || key.p[2] == TABLE_DECISION ||
            key.p[2] == TABLE_DELEGATION || key.p[2] == TABLE_LOSS || key.p[2] == TABLE_TIMED_OUT ||
            key.p[2] == TABLE_RETAINED || key.p[2] == TABLE_EVICTED);
}

const char *own_row_text(GString *s, struct bytes key, struct bytes value)
{
    if (!own_row_known(key))
        return NULL;
    return key.p[2] == TABLE_CONFIG       ? config_row(s, value)
           : key.p[2] == TABLE_PREPARED   ? prepared_row(s, key, value)
           : key.p[2] == TABLE_DELEGATION ? delegation_row(s, key, value)
           : key.p[2] == TABLE_LOSS       ? event_row(s, "loss", key, value)
           : key.p[2] == TABLE_TIMED_OUT  ? event_row(s, "timed-out", key, value)
           : key.p[2] == TABLE_RETAINED   ? event_row(s, "retained", key, value)
           : key.p[2] == TABLE_EVICTED    ? event_row(s, "evicted", key, value)
                                          : decision_row(s, key, value);
}
