/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/activity/tally.h"

#define BYTES_PER_CALL 65536.0 /* A block costs the cluster about as much as a call. */

static_assert(2 * TALLY_REPORTED + 1 <= ACTIVITY_ROWS_MAX, "all rows fit a report");

struct entry {
    struct activity_row row; /* command.p is not set, because entries move */
    uint8_t command[ACTIVITY_COMMAND_MAX];
};

struct tally {
    GArray *processes, *users; /* struct entry */
    struct entry rest;
};

struct tally *tally_create(void)
{
    struct tally *t = g_new0(struct tally, 1);
    t->processes = g_array_new(FALSE, FALSE, sizeof(struct entry));
    t->users = g_array_new(FALSE, FALSE, sizeof(struct entry));
    t->rest.row.uid = ACTIVITY_NO_UID;
    return t;
}

void tally_destroy(struct tally *t)
{
    g_array_unref(t->processes);
    g_array_unref(t->users);
    g_free(t);
}

static struct entry *entry_at(const GArray *all, guint i)
{
    return &g_array_index(all, struct entry, i);
}

static struct bytes command_of(const struct entry *e)
{
    return bytes_of(e->command, e->row.command.n);
}

/* Jobs have no pid, and differ in their commands. NULL: the table is full. */
static struct entry *find_or_add(GArray *all, guint max, const struct activity_row *who)
{
    for (guint i = all->len; i-- > 0;) {
        struct entry *e = entry_at(all, i);
        if (e->row.pid == who->pid && e->row.uid == who->uid &&
            (who->pid || bytes_eq(command_of(e), who->command)))
            return e;
    }
    if (all->len == max)
        return NULL;
    const struct entry fresh = {.row = {.uid = who->uid, .pid = who->pid}};
    g_array_append_val(all, fresh);
    return entry_at(all, all->len - 1);
}

static struct entry *user_entry(struct tally *t, uint32_t uid)
{
    if (uid == ACTIVITY_NO_UID)
        return &t->rest;
    return find_or_add(t->users, TALLY_USERS, &(struct activity_row){.uid = uid}) ?: &t->rest;
}

static void add_counts(struct entry *to, const struct activity_row *add)
{
    to->row.calls += add->calls;
    to->row.read += add->read;
    to->row.written += add->written;
}

void tally_add(struct tally *t, const struct activity_row *add)
{
    ASSERT(add->command.n <= ACTIVITY_COMMAND_MAX);
    struct entry *e =
        add->pid || add->command.n ? find_or_add(t->processes, TALLY_PROCESSES, add) : NULL;
    if (e && add->command.n) {
        memcpy(e->command, add->command.p, add->command.n);
        e->row.command.n = add->command.n;
    }
    add_counts(e ?: user_entry(t, add->uid), add);
}

double activity_row_weight(const struct activity_row *row)
{
    return (double)row->calls + ((double)row->read + (double)row->written) / BYTES_PER_CALL;
}

static int heaviest_first(const void *a, const void *b)
{
    const double x = activity_row_weight(&((const struct entry *)a)->row);
    const double y = activity_row_weight(&((const struct entry *)b)->row);
    return (x < y) - (x > y);
}

static void append_row(const struct entry *e, struct arena *a, struct msg_activity_report *m)
{
    if (!e->row.calls && !e->row.read && !e->row.written)
        return;
    m->rows[m->n_rows] = e->row;
    m->rows[m->n_rows++].command = arena_copy(a, command_of(e));
}

static void take_table(struct tally *t, GArray *all, struct arena *a, struct msg_activity_report *m)
{
    g_array_sort(all, heaviest_first);
    for (guint i = 0; i < all->len; i++) {
        const struct entry *e = entry_at(all, i);
        if (i < TALLY_REPORTED)
            append_row(e, a, m);
        else
            add_counts(all == t->users ? &t->rest : user_entry(t, e->row.uid), &e->row);
    }
    g_array_set_size(all, 0);
}

void tally_take(struct tally *t, struct arena *a, struct msg_activity_report *ret)
{
    ret->rows = arena_array(a, ACTIVITY_ROWS_MAX, sizeof(*ret->rows));
    ret->n_rows = 0;
    take_table(t, t->processes, a, ret);
    take_table(t, t->users, a, ret);
    append_row(&t->rest, a, ret);
    t->rest.row = (struct activity_row){.uid = ACTIVITY_NO_UID};
}
