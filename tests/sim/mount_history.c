/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/mount_history.h"
#include "tests/sim/serial.h"

/* --- recording -------------------------------------------------------------------------------- */

static void op_free(void *p)
{
    struct mount_op *op = p;
    for (unsigned i = 0; i < op->n_seen; i++)
        g_bytes_unref(op->seen[i].value);
    g_free(op);
}

void mount_history_init(struct mount_history *h, struct sim *s)
{
    *h = (struct mount_history){.sim = s, .ops = g_ptr_array_new_with_free_func(op_free)};
}

void mount_history_finish(struct mount_history *h)
{
    g_ptr_array_free(h->ops, TRUE);
}

struct mount_op *mount_op_begin(struct mount_history *h, unsigned mount, enum op_kind kind)
{
    struct mount_op *op = g_new0(struct mount_op, 1);
    *op = (struct mount_op){.number = h->ops->len + 1,
                            .mount = mount,
                            .kind = kind,
                            .began = ++h->stamp,
                            .began_at = h->sim->now};
    g_ptr_array_add(h->ops, op);
    return op;
}

void mount_op_saw(struct mount_op *op, unsigned inode, struct bytes value)
{
    ASSERT(op->n_seen < OP_INODES);
    op->seen[op->n_seen].inode = inode;
    op->seen[op->n_seen++].value = g_bytes_new(value.p, value.n);
}

static struct bytes list_of(struct bytes value)
{
    return value.n > LIST_START ? bytes_of(value.p + LIST_START, value.n - LIST_START) : BYTES_NONE;
}

static void describe(const struct mount_op *op, GString *text)
{
    static const char *const kinds[] = {"read", "write", "fsync"};
    g_string_append_printf(text, "mount %u #%" G_GUINT64_FORMAT " %s since %.6f%s", op->mount,
                           op->number, kinds[op->kind], (double)op->began_at / 1e9,
                           op->session   ? ", logged"
                           : op->applied ? ", direct"
                                         : "");
    for (unsigned i = 0; i < op->n_seen; i++) {
        const struct bytes value = bytes_in(op->seen[i].value);
        g_string_append_printf(text, ", inode %u had #%" G_GUINT64_FORMAT "%s", op->seen[i].inode,
                               value.n ? get_le64(value.p) : 0,
                               op->applied && op->writes >> op->seen[i].inode & 1 ? " (written)"
                                                                                  : "");
    }
}

void mount_op_end(struct mount_history *h, struct mount_op *op)
{
    op->ended = ++h->stamp;
    op->ended_at = h->sim->now;
    h->sim->counters.ops++;
    if (!h->sim->trace.verbose)
        return;
    g_autoptr(GString) text = g_string_new("");
    describe(op, text);
    trace_line(h->sim, "%s", text->str);
}

/* --- losses ----------------------------------------------------------------------------------- */

struct verdict {
    struct mount_history *history;
    bool *stored; /* by number: it is in some final value */
};

static const struct mount_op *op_at(const struct verdict *v, uint64_t number)
{
    CHECK(v->history->sim, number > 0 && number <= v->history->ops->len,
          "an inode lists operation %" G_GUINT64_FORMAT ", which nobody began", number);
    return g_ptr_array_index(v->history->ops, number - 1);
}

static bool is_lost(const struct verdict *v, const struct mount_op *op)
{
    return op->applied && !v->stored[op->number];
}

static NORETURN void fail(const struct verdict *v, const char *what, const struct mount_op *lost,
                          const struct mount_op *later)
{
    GString *text = g_string_new("  lost: ");
    describe(lost, text);
    if (later) {
        g_string_append(text, "\n  later: ");
        describe(later, text);
    }
    sim_fail(v->history->sim, "%s:\n%s", what, text->str);
}

static bool lists(struct bytes list, uint64_t number)
{
    for (size_t at = 0; at < list.n; at += 8)
        if (get_le64(list.p + at) == number)
            return true;
    return false;
}

static bool misses(const struct mount_op *op, const struct mount_op *write)
{
    for (unsigned i = 0; i < op->n_seen; i++)
        if (write->writes >> op->seen[i].inode & 1 &&
            !lists(list_of(bytes_in(op->seen[i].value)), write->number))
            return true;
    return false;
}

static void check_lost(const struct verdict *v, const struct mount_op *lost,
                       struct mount_fate *fate)
{
    v->history->sim->counters.ops_lost++;
    fate->lost_session = lost->session;
    if (lost->session == 0)
        fail(v, "a direct write is lost", lost, NULL);
    if (!fate->crashed && !fate->noticed_loss)
        fail(v, "a mount has not noticed its loss", lost, NULL);
    for (uint64_t number = 1; number <= v->history->ops->len; number++) {
        const struct mount_op *op = op_at(v, number);
        if (op->mount != lost->mount)
            continue;
        if (is_lost(v, op) && op->ended_at > lost->ended_at + LOG_AGE_MAX)
            fail(v, "more than a second is lost", lost, op);
        if (op->began < lost->ended)
            continue;
        if (v->stored[number])
            fail(v, "what is lost is no suffix", lost, op);
        if (op->kind == OP_FSYNC && op->ended)
            fail(v, "an fsync has succeeded after a lost change", lost, op);
        if (!op->after_loss && misses(op, lost))
            fail(v, "a mount does not see its own change", lost, op);
    }
}

/* --- the order -------------------------------------------------------------------------------- */

/* A mount may have seen its own lost operations. Any other stays in the list, and is a violation. */
static void add_read(const struct verdict *v, struct serial *serial, const struct mount_op *op,
                     unsigned i)
{
    struct bytes list = list_of(bytes_in(op->seen[i].value));
    while (list.n > 0) {
        const struct mount_op *last = op_at(v, get_le64(list.p + list.n - 8));
        if (last->mount != op->mount || !is_lost(v, last))
            break;
        list.n -= 8;
    }
    serial_read(serial, op->number, op->seen[i].inode, list);
}

static void check_order(const struct verdict *v, const struct bytes final[MOUNT_INODES])
{
    struct serial *serial = serial_create();
    g_autoptr(GString) text = g_string_new("");
    for (uint64_t number = 1; number <= v->history->ops->len; number++) {
        const struct mount_op *op = op_at(v, number);
        serial_begin(serial, op->writes, op->began_at);
        for (unsigned i = 0; i < op->n_seen; i++)
            add_read(v, serial, op, i);
        if (op->ended)
            serial_end(serial, number, op->ended_at, op->applied && !is_lost(v, op));
    }
    for (unsigned inode = 0; inode < MOUNT_INODES; inode++)
        serial_final(serial, inode, list_of(final[inode]));
    CHECK(v->history->sim, serial_holds(serial, text),
          "the mounts' operations are not linearizable (a list is an inode):\n%s", text->str);
    serial_destroy(serial);
}

void mount_history_check(struct mount_history *h, const struct bytes final[MOUNT_INODES],
                         struct mount_fate *fates)
{
    const struct verdict v = {h, g_new0(bool, h->ops->len + 1)};
    for (unsigned inode = 0; inode < MOUNT_INODES; inode++) {
        const struct bytes list = list_of(final[inode]);
        for (size_t at = 0; at < list.n; at += 8)
            v.stored[op_at(&v, get_le64(list.p + at))->number] = true;
    }
    for (uint64_t number = 1; number <= h->ops->len; number++) {
        const struct mount_op *op = op_at(&v, number);
        if (is_lost(&v, op))
            check_lost(&v, op, &fates[op->mount]);
    }
    check_order(&v, final);
    g_free(v.stored);
}

/* --- snapshots -------------------------------------------------------------------------------- */

static NORETURN void fail_snapshot(const struct verdict *v, const char *what,
                                   const struct mount_op *op, const struct mount_op *other)
{
    GString *text = g_string_new("  ");
    describe(op, text);
    if (other) {
        g_string_append(text, "\n  ");
        describe(other, text);
    }
    sim_fail(v->history->sim, "a snapshot %s:\n%s", what, text->str);
}

/* `op` is in the snapshot, or had ended before it was asked for. A write-back mount sees its own
 * operations before they are stored, so these count only in the first case. */
static void check_seen_writes(const struct verdict *v, const struct mount_op *op)
{
    for (unsigned i = 0; i < op->n_seen; i++) {
        const struct bytes list = list_of(bytes_in(op->seen[i].value));
        for (size_t at = 0; at < list.n; at += 8) {
            const struct mount_op *write = op_at(v, get_le64(list.p + at));
            if (!v->stored[write->number] && (v->stored[op->number] || write->mount != op->mount))
                fail_snapshot(v, "lacks a write that had been seen", write, op);
        }
    }
}

/* `missing` has returned successfully, and is not in the snapshot. */
static void check_missing(const struct verdict *v, const struct mount_op *missing,
                          uint64_t asked_at)
{
    if (missing->session == 0 && missing->ended_at < asked_at)
        fail_snapshot(v, "lacks an earlier direct write", missing, NULL);
    for (uint64_t number = missing->number + 1; number <= v->history->ops->len; number++) {
        const struct mount_op *op = op_at(v, number);
        if (op->mount != missing->mount || op->began < missing->ended)
            continue;
        if (v->stored[number])
            fail_snapshot(v, "has no prefix of a mount's operations", missing, op);
        if (op->kind == OP_FSYNC && op->ended && op->ended_at < asked_at)
            fail_snapshot(v, "lacks a write that was synced", missing, op);
    }
}

void mount_history_check_snapshot(struct mount_history *h, const struct bytes final[MOUNT_INODES],
                                  const struct bytes values[MOUNT_INODES], uint64_t asked_at,
                                  uint64_t answered_at)
{
    const struct verdict v = {h, g_new0(bool, h->ops->len + 1)};
    uint32_t *inodes = g_new0(uint32_t, h->ops->len + 1); /* that list the operation */
    for (unsigned inode = 0; inode < MOUNT_INODES; inode++) {
        const struct bytes list = list_of(values[inode]), all = list_of(final[inode]);
        CHECK(h->sim, list.n <= all.n && bytes_eq(list, bytes_of(all.p, list.n)),
              "a snapshot has a value that inode %u never had", inode);
        for (size_t at = 0; at < list.n; at += 8) {
            uint64_t number = op_at(&v, get_le64(list.p + at))->number;
            v.stored[number] = true;
            inodes[number] |= UINT32_C(1) << inode;
        }
    }
    for (uint64_t number = 1; number <= h->ops->len; number++) {
        const struct mount_op *op = op_at(&v, number);
        if (v.stored[number] && inodes[number] != op->writes)
            fail_snapshot(&v, "has half an operation", op, NULL);
        if (v.stored[number] && op->began_at > answered_at)
            fail_snapshot(&v, "has a later write", op, NULL);
        if (v.stored[number] || (op->ended && op->ended_at < asked_at))
            check_seen_writes(&v, op);
        if (!v.stored[number] && op->applied)
            check_missing(&v, op, asked_at);
    }
    g_free(inodes);
    g_free(v.stored);
}
