/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/counters.h"

#include <inttypes.h>

static constexpr char SENT_PREFIX[] = "sent_";

static const char *const fixed_names[] = {
#define COUNTER_NAME(name, ...) [COUNTER_##name] = #name,
    STATUS_COUNTERS(COUNTER_NAME, COUNTER_NAME)
#undef COUNTER_NAME
};

static const char *const flag_prefixes[] = {
    [PEER_REFUSES] = "refuses_n",
    [PEER_REFUSED_BY] = "refused_by_n",
    [PEER_AWAITS] = "awaits_n",
    [PEER_VOTES_WITHOUT] = "votes_without_n",
};

/* --- composed names, which the caller frees --------------------------------------------------- */

static char *flag_name(enum peer_flag flag, uint32_t peer)
{
    return g_strdup_printf("%s%" PRIu32, flag_prefixes[flag], peer);
}

static char *stage_name(enum write_stage stage, const char *figure)
{
    return g_strdup_printf("stage_%s_%s", write_stage_name(stage), figure);
}

static char *verdict_name(uint32_t peer, enum slow_part part, const char *suffix)
{
    return peer ? g_strdup_printf("n%" PRIu32 "_%s%s", peer, slow_part_name(part), suffix)
                : g_strconcat(slow_part_name(part), suffix, nullptr);
}

static char *file_setting_name(enum setting key)
{
    return g_strdelimit(g_strconcat("file_", setting_name(key), nullptr), "-", '_');
}

/* What follows the prefix; null if the name does not begin with it. */
static char *name_after(const struct counter *c, const char *prefix)
{
    if (!bytes_has_prefix(c->name, bytes_str(prefix)))
        return nullptr;
    return g_strndup((const char *)c->name.p + strlen(prefix), c->name.n - strlen(prefix));
}

/* --- writing ---------------------------------------------------------------------------------- */

static bool has_room(const struct counter_list *l, uint32_t count)
{
    return l->max - l->n >= count;
}

/* Frees the name. */
static void add_composed(struct counter_list *l, char *name, uint64_t value)
{
    if (has_room(l, 1))
        l->all[l->n++] = (struct counter){bytes_str(arena_strdup(l->arena, name)), value};
    g_free(name);
}

void counter_add(struct counter_list *l, enum counter_id id, uint64_t value)
{
    if (has_room(l, 1))
        l->all[l->n++] = (struct counter){bytes_str(fixed_names[id]), value};
}

void counter_add_flag(struct counter_list *l, enum peer_flag flag, uint32_t peer)
{
    add_composed(l, flag_name(flag, peer), 1);
}

void counter_add_stage(struct counter_list *l, enum write_stage stage, struct stage_counters c)
{
    if (!has_room(l, 4))
        return;
    add_composed(l, stage_name(stage, "waiting"), c.waiting);
    add_composed(l, stage_name(stage, "longest_ms"), c.longest_ms);
    add_composed(l, stage_name(stage, "waits"), c.waits);
    add_composed(l, stage_name(stage, "waited_ms"), c.waited_ms);
}

void counter_add_verdict(struct counter_list *l, uint32_t peer, struct slow_verdict v)
{
    if (!has_room(l, 3))
        return;
    add_composed(l, verdict_name(peer, v.part, ""), v.own);
    add_composed(l, verdict_name(peer, v.part, "_others"), v.others);
    add_composed(l, verdict_name(peer, v.part, "_age_s"), v.age_s);
}

void counter_add_setting(struct counter_list *l, enum setting key, uint64_t value)
{
    if (value != setting_default(key))
        add_composed(l, file_setting_name(key), value);
}

void counter_add_sent(struct counter_list *l, const char *type, uint64_t value)
{
    g_autofree char *lower = g_ascii_strdown(type, -1);
    add_composed(l, g_strconcat(SENT_PREFIX, lower, nullptr), value);
}

/* --- reading ---------------------------------------------------------------------------------- */

static uint64_t value_of(const struct msg_node_status_reply *r, const char *name,
                         uint64_t otherwise)
{
    return r ? counters_get(r->counters, r->n_counters, name, otherwise) : otherwise;
}

/* Frees the name. */
static uint64_t composed_value(const struct msg_node_status_reply *r, char *name,
                               uint64_t otherwise)
{
    const uint64_t value = value_of(r, name, otherwise);
    g_free(name);
    return value;
}

uint64_t counter_value(const struct msg_node_status_reply *r, enum counter_id id,
                       uint64_t otherwise)
{
    return value_of(r, fixed_names[id], otherwise);
}

bool counter_flag(const struct msg_node_status_reply *r, enum peer_flag flag, uint32_t peer)
{
    return composed_value(r, flag_name(flag, peer), 0) != 0;
}

unsigned counter_flagged_peers(const struct msg_node_status_reply *r, enum peer_flag flag,
                               uint32_t ret[static NODES_MAX])
{
    unsigned count = 0;
    for (uint32_t i = 0; r && i < r->n_counters && count < NODES_MAX; i++) {
        g_autofree char *peer = name_after(&r->counters[i], flag_prefixes[flag]);
        if (peer)
            ret[count++] = (uint32_t)g_ascii_strtoull(peer, nullptr, 10);
    }
    return count;
}

struct stage_counters counter_stage(const struct msg_node_status_reply *r, enum write_stage stage)
{
    return (struct stage_counters){
        .waiting = composed_value(r, stage_name(stage, "waiting"), 0),
        .longest_ms = composed_value(r, stage_name(stage, "longest_ms"), 0),
        .waits = composed_value(r, stage_name(stage, "waits"), 0),
        .waited_ms = composed_value(r, stage_name(stage, "waited_ms"), 0),
    };
}

struct slow_verdict counter_verdict(const struct msg_node_status_reply *r, uint32_t peer,
                                    enum slow_part part)
{
    return (struct slow_verdict){
        .part = (uint8_t)part,
        .own = composed_value(r, verdict_name(peer, part, ""), 0),
        .others = composed_value(r, verdict_name(peer, part, "_others"), 0),
        .age_s = (uint32_t)composed_value(r, verdict_name(peer, part, "_age_s"), 0),
    };
}

uint64_t counter_setting(const struct msg_node_status_reply *r, enum setting key)
{
    return composed_value(r, file_setting_name(key), setting_default(key));
}

char *counter_sent_type(const struct counter *c)
{
    return name_after(c, SENT_PREFIX);
}
