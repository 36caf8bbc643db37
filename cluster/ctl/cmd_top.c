/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl top: which machines, users and processes make the load. */
#include <inttypes.h>
#include "cluster/activity/tally.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/activity_view.h"
#include "cluster/ctl/commands.h"

#define COLUMNS      7
#define NAME_COLUMNS 4 /* the first ones, which are aligned left */

struct line {
    struct actor who;
    const struct activity_row *row;
    uint32_t interval_ms; /* not 0 */
};

/* Returns struct activity_load by reporter. After an election two nodes have one of the same mount. */
static GHashTable *newest_loads(struct activity_view *v)
{
    GHashTable *loads = g_hash_table_new(g_int64_hash, g_int64_equal);

    for (struct each *e = v->nodes; e < v->nodes + v->n_nodes; e++) {
        struct msg_activity_loads m = {0};
        if (!e->error && dec_activity_loads(buf_bytes(e->body), &v->arena, &m) < 0)
            e->error = errmsg_set(&e->msg, -ERR_INVALID, "malformed reply");
        for (uint32_t i = 0; i < m.n_all; i++) {
            const struct activity_load *other = g_hash_table_lookup(loads, &m.all[i].reporter);
            if (!other || other->age_ms > m.all[i].age_ms)
                g_hash_table_insert(loads, &m.all[i].reporter, &m.all[i]);
        }
    }
    return loads;
}

static void add_lines(void *reporter UNUSED, void *load, void *lines)
{
    const struct activity_load *l = load;

    for (uint32_t i = 0; i < l->n_rows; i++) {
        const struct activity_row *row = &l->rows[i];
        const struct line line = {
            .who = {l->name, l->from, l->guest, row->uid, row->pid, row->command},
            .row = row,
            .interval_ms = MAX(l->interval_ms, 1)};
        g_array_append_val(lines, line);
    }
}

static int heaviest_first(const void *a, const void *b)
{
    const struct line *p = a, *q = b;
    const double x = activity_row_weight(p->row) / p->interval_ms;
    const double y = activity_row_weight(q->row) / q->interval_ms;
    return (x < y) - (x > y);
}

/* Rounded up, so that 0 means none. */
static uint64_t per_second(const struct line *l, uint64_t count)
{
    return (count * 1000 + l->interval_ms - 1) / l->interval_ms;
}

static void print_json(struct activity_view *v, const GArray *lines)
{
    struct json j;

    json_init(&j);
    json_open(&j, NULL, '{');
    json_open(&j, "rows", '[');
    for (guint i = 0; i < lines->len; i++) {
        const struct line *l = &g_array_index(lines, struct line, i);
        json_open(&j, NULL, '{');
        actor_json(&v->arena, &l->who, &j);
        json_number(&j, "interval_ms", l->interval_ms);
        json_number(&j, "calls", l->row->calls);
        json_number(&j, "read_bytes", l->row->read);
        json_number(&j, "written_bytes", l->row->written);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    activity_view_json(v, &j);
    json_close(&j, '}');
    puts(j.text->str);
    json_finish(&j);
}

struct cells {
    const char *text[COLUMNS];
};

static const char *byte_rate(struct arena *a, const struct line *l, uint64_t bytes)
{
    return bytes ? size_text(per_second(l, bytes), arena_alloc(a, SIZE_TEXT)) : "0";
}

static struct cells cells_of(struct arena *a, const struct line *l)
{
    const struct actor *who = &l->who;
    const char *uid = who->uid == ACTIVITY_NO_UID ? "?" : arena_printf(a, "%u", who->uid);
    const char *unnamed = who->pid ? "?" : "(others)";

    return (struct cells){{
        actor_machine(a, who),
        actor_user(a, who) ?: uid,
        who->pid ? arena_printf(a, "%u", who->pid) : "-",
        who->command.n ? escaped_name(a, who->command) : unnamed,
        arena_printf(a, "%" PRIu64, per_second(l, l->row->calls)),
        byte_rate(a, l, l->row->read),
        byte_rate(a, l, l->row->written),
    }};
}

static void print_table(struct activity_view *v, const GArray *lines)
{
    struct cells *table = arena_array(&v->arena, lines->len + 1, sizeof(*table));
    int widths[COLUMNS] = {0};

    table[0] =
        (struct cells){{"MACHINE", "USER", "PID", "COMMAND", "CALLS/S", "READ/S", "WRITTEN/S"}};
    for (guint i = 0; i < lines->len; i++)
        table[i + 1] = cells_of(&v->arena, &g_array_index(lines, struct line, i));
    for (guint i = 0; i <= lines->len; i++)
        for (unsigned k = 0; k < COLUMNS; k++)
            widths[k] = MAX(widths[k], (int)strlen(table[i].text[k]));
    for (guint i = 0; i <= lines->len; i++)
        for (unsigned k = 0; k < COLUMNS; k++)
            printf("%*s%s", k < NAME_COLUMNS ? -widths[k] : widths[k], table[i].text[k],
                   k + 1 < COLUMNS ? "  " : "\n");
    activity_view_warn(v);
}

static gboolean json_given;

static int run_top(struct ctl *ctl, char **args)
{
    struct activity_view *v CLEANUP(activity_view_destroy) = activity_view_create(ctl, "top");
    struct enc question CLEANUP(enc_finish) = {0};
    enc_activity_top(&question, &(struct msg_activity_top){0});
    if (!v || !activity_view_ask(v, MSG_activity_top, enc_view(&question), MSG_activity_loads))
        return CTL_FAILED;
    g_autoptr(GHashTable) loads = newest_loads(v);
    g_autoptr(GArray) lines = g_array_new(FALSE, FALSE, sizeof(struct line));
    g_hash_table_foreach(loads, add_lines, lines);
    g_array_sort(lines, heaviest_first);
    (json_given ? print_json : print_table)(v, lines);
    return CTL_OK;
}

const struct ctl_command cmd_top = {
    "top",
    "show which machines, users and processes make the load",
    "Prints the rates of the last 5 seconds, once. Use watch(1) to repeat it.",
    CTL_OPTIONS(CTL_JSON(&json_given)),
    CTL_VERBS({.run = run_top}),
};
