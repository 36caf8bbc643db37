/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/balance_status.h"

#include <inttypes.h>
#include "cluster/base/text/key_text.h"
#include "cluster/client/query.h"
#include "cluster/survey/leader_query.h"
#include "cluster/survey/health/unready.h"

struct balance_status *balance_status_create(const struct msg_capacity_reply *m)
{
    g_autofree struct balance_status *s = g_new0(struct balance_status, 1);
    if (m->status != 0 || !capacity_decode(m, &s->now))
        return NULL;
    s->automatic = m->automatic != 0;
    s->owns_config = m->owns_config != 0;
    s->phase = m->phase;
    s->subject = m->subject;
    s->moving_bytes = m->moving_bytes;
    s->rate = m->rate;
    s->complete = m->measured && s->now.n_shards > 0;
    s->planned = s->now;
    if (s->complete)
        s->left = planner_run(&s->planned);
    return TAKE(s);
}

/* --- asking ----------------------------------------------------------------------------------- */

struct balance_status *balance_status_of_node(struct client *c, uint32_t node, unsigned timeout_ms)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_capacity_reply reply;
    const int err = CLIENT_QUERY(c, node, timeout_ms, capacity, &(struct msg_capacity){0},
                                 capacity_reply, &a, &reply, NULL);
    return err < 0 ? NULL : balance_status_create(&reply);
}

int balance_status_ask(struct client *c, bool hurry, uint64_t deadline_ns,
                       struct balance_status **s, struct errmsg *msg)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_capacity_reply reply;
    const int err = LEADER_QUERY(c, deadline_ns, capacity, &(struct msg_capacity){.hurry = hurry},
                                 capacity_reply, &a, &reply, msg);
    if (err < 0)
        return err;
    struct balance_status *next = balance_status_create(&reply);
    if (!next)
        return errmsg_set(msg, -ERR_INVALID, "the leader's list of disks cannot be read");
    g_free(*s);
    *s = next;
    return 0;
}

/* --- figures ---------------------------------------------------------------------------------- */

struct remainder {
    uint64_t bytes, seconds; /* seconds 0: unknown */
};

/* What has been copied of the shards in transit, counted for each replica as in `moving_bytes`. */
static uint64_t copied_shard_bytes(const struct status_groups *g)
{
    uint64_t sum = 0;
    for (guint i = 0; i < g->all->len; i++) {
        const struct group_status *s = g_array_index(g->all, struct group_view, i).status;
        for (uint32_t k = 0; k < s->n_takes; k++)
            sum += s->takes[k].bytes * s->n_voters;
    }
    return sum;
}

/* Replicas in transit tell their own progress and rate, which is all there is in the first batch. */
static struct remainder remainder_of(const struct balance_status *s, const struct status_groups *g)
{
    g_autoptr(GArray) all = unready_find(g);
    uint64_t done = copied_shard_bytes(g), rate = 0;
    for (guint i = 0; i < all->len; i++) {
        const struct unready *u = &g_array_index(all, struct unready, i);
        if (u->votes || !u->answers)
            continue;
        done += u->bytes_done;
        rate += u->seconds_left > 0 ? u->bytes_left / u->seconds_left : 0;
    }
    const uint64_t bytes = s->left.bytes + s->moving_bytes - MIN(done, s->moving_bytes);
    rate = s->rate > 0 ? s->rate : rate;
    return (struct remainder){bytes, rate > 0 ? bytes / rate + 1 : 0};
}

static bool is_active(const struct balance_status *s)
{
    return s->phase == BALANCE_MOVING || (s->automatic && balance_steps_left(s) > 0);
}

static bool knows_all_sizes(const struct balance_status *s)
{
    for (unsigned i = 0; i < s->now.n_nodes; i++)
        if (s->now.nodes[i].size == 0 && !s->now.nodes[i].usable)
            return false;
    return s->complete;
}

/* What is on the node now: `now` counts moves as done. False: it does not answer. */
static bool stored_bytes(const struct status_groups *g, uint32_t id, uint64_t *ret)
{
    const struct status_node *n = status_node(g, id);
    if (!n || !n->reply)
        return false;
    *ret = 0;
    for (uint32_t i = 0; i < n->reply->n_groups; i++)
        *ret += MIN(n->reply->groups[i].bytes, CAPACITY_BYTES_MAX);
    return true;
}

/* --- for people ------------------------------------------------------------------------------- */

static void append_phase(const struct balance_status *s, GString *out)
{
    switch (s->phase) {
    case BALANCE_NO_GROUPS:
        g_string_append(out, "balancing begins when group 0 has handed over its shards");
        break;
    case BALANCE_AWAITS_CALM:
        g_string_append(out, "waiting for half a minute without changes of nodes or leader");
        break;
    case BALANCE_AWAITS_MOVES:
        g_string_append(out, "waiting for other moves to end");
        break;
    case BALANCE_AWAITS_NODE:
        g_string_append_printf(out, "waiting for n%" PRIu32 ", which is down or drained",
                               s->subject);
        break;
    case BALANCE_AWAITS_SPACE:
        g_string_append_printf(out, "waiting for space on n%" PRIu32, s->subject);
        break;
    case BALANCE_AWAITS_GROUP:
        g_string_append_printf(out, "waiting for the replicas of group %" PRIu32, s->subject);
        break;
    case BALANCE_AWAITS_SIZES:
        g_string_append(out, "measuring the disks");
        break;
    default:
        g_string_append(out, is_active(s) ? "moving data" : "nothing to move");
    }
}

void balance_status_activity(const struct balance_status *s, const struct status_groups *g,
                             GString *out)
{
    char size[SIZE_TEXT];
    if (!s->automatic) {
        g_string_append(out, is_active(s) ? "cancelling automatic moves"
                                          : "only commands and healing move data");
        return;
    }
    append_phase(s, out);
    if (!is_active(s) || !s->complete)
        return;
    const struct remainder r = remainder_of(s, g);
    g_string_append_printf(out, "; %s to copy", size_text(r.bytes, size));
    if (s->phase == BALANCE_MOVING)
        append_time_left(r.seconds, out);
}

static void append_percent(GString *out, bool known, uint64_t bytes, uint64_t size)
{
    if (known && size > 0)
        g_string_append_printf(out, " %7.0f%%", MIN(100.0 * (double)bytes / (double)size, 100.0));
    else
        g_string_append_printf(out, " %8s", "-");
}

void balance_status_text(const struct balance_status *s, const struct status_groups *g,
                         GString *out)
{
    char a[SIZE_TEXT], b[SIZE_TEXT];
    struct loads now, planned;
    if (!s)
        return;
    capacity_weigh(&s->now, &now);
    capacity_weigh(s->automatic ? &s->planned : &s->now, &planned);
    g_string_append_printf(out, "balance %s: ", s->automatic ? BALANCE_AUTO : BALANCE_MANUAL);
    balance_status_activity(s, g, out);
    g_string_append_printf(out, "\n  %-6s %9s %9s %8s %8s %7s\n", "DISK", "SIZE", "DATA", "USED",
                           "PLANNED", "SHARDS");
    for (unsigned i = 0; i < s->now.n_nodes; i++) {
        const struct capacity_node *n = &s->now.nodes[i];
        uint64_t stored = 0;
        const bool answers = stored_bytes(g, n->id, &stored);
        g_string_append_printf(out, "  n%-5" PRIu32 " %9s %9s", n->id,
                               n->size > 0 ? size_text(n->size, a) : "-",
                               answers ? size_text(stored, b) : "-");
        append_percent(out, answers, stored, n->size);
        append_percent(out, s->complete, planned.nodes[i].bytes, n->size);
        g_string_append_printf(out, " %7u\n", now.nodes[i].shards);
    }
    if (knows_all_sizes(s))
        g_string_append_printf(out, "  capacity %s, of %s that these disks allow\n",
                               size_text(MIN(capacity_usable(&s->now), now.maximum), a),
                               size_text(now.maximum, b));
}

/* --- for programs ----------------------------------------------------------------------------- */

static const char *state_name(const struct balance_status *s)
{
    if (s->phase == BALANCE_MOVING)
        return "moving";
    return !s->automatic || (s->phase == BALANCE_IDLE && !is_active(s)) ? "idle" : "waiting";
}

static void disks_json(const struct balance_status *s, const struct status_groups *g,
                       const struct loads *now, struct json *j)
{
    struct loads planned;
    capacity_weigh(s->automatic ? &s->planned : &s->now, &planned);
    json_open(j, "disks", '[');
    for (unsigned i = 0; i < s->now.n_nodes; i++) {
        const struct capacity_node *n = &s->now.nodes[i];
        uint64_t stored = 0;
        const bool answers = stored_bytes(g, n->id, &stored);
        json_open(j, NULL, '{');
        json_number(j, "node", n->id);
        json_number_or_null(j, "size", n->size > 0, n->size);
        json_number_or_null(j, "bytes", answers, stored);
        json_number_or_null(j, "bytes_planned", s->complete, planned.nodes[i].bytes);
        json_number(j, "shards", now->nodes[i].shards);
        json_close(j, '}');
    }
    json_close(j, ']');
}

void balance_status_json(const struct balance_status *s, const struct status_groups *g,
                         struct json *j)
{
    if (!s) {
        json_null(j, "balance");
        return;
    }
    g_autoptr(GString) activity = g_string_new(NULL);
    const struct remainder r = is_active(s) ? remainder_of(s, g) : (struct remainder){0};
    struct loads now;
    capacity_weigh(&s->now, &now);
    balance_status_activity(s, g, activity);
    json_open(j, "balance", '{');
    json_string(j, "mode", s->automatic ? BALANCE_AUTO : BALANCE_MANUAL);
    json_string(j, "state", state_name(s));
    json_string(j, "text", activity->str);
    json_number_or_null(j, "bytes_left", s->complete, r.bytes);
    json_number_or_null(j, "seconds_left", s->complete && r.seconds > 0, r.seconds);
    json_number_or_null(j, "capacity", knows_all_sizes(s),
                        MIN(capacity_usable(&s->now), now.maximum));
    json_number_or_null(j, "capacity_max", knows_all_sizes(s), now.maximum);
    disks_json(s, g, &now, j);
    json_close(j, '}');
}
