/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/meta/snapshot_catalog.h"

#include <inttypes.h>
#include "cluster/kv/apply.h"
#include "cluster/kv/stored_levels.h"

void kv_snapshot_catalog(const struct kv *kv, struct snapshot_catalog *ret)
{
    const struct kv_record *first = NULL;
    unsigned n = records_with_prefix(&kv->records, bytes_str(SNAPSHOT_RECORDS), &first);
    snapshot_catalog_read(first, n, ret);
}

/* Numbers need a record, and so does each snapshot. */
static bool has_space_for_record(const struct kv *kv)
{
    return kv->records.all->len < RECORDS_MAX;
}

static int put_next(struct kv *kv, const struct kv_entry *e, uint64_t next, uint64_t taking)
{
    struct bytes name = bytes_str(SNAPSHOT_NEXT_RECORD);
    uint8_t value[16];
    if (!records_find(&kv->records, name) && !has_space_for_record(kv))
        return -ERR_TOO_BIG;
    put_le64(value, next);
    put_le64(value + 8, taking);
    apply_put_record(kv, e, name, bytes_of(value, sizeof(value)));
    return 0;
}

/* Writes the record of a snapshot. An empty value removes the record. */
static void put_snapshot(struct kv *kv, const struct kv_entry *e, uint64_t number,
                         struct bytes value)
{
    char name[RECORD_NAME_MAX];
    g_snprintf(name, sizeof(name), SNAPSHOT_LIST_RECORDS "%016" PRIx64, number);
    apply_put_record(kv, e, bytes_str(name), value);
}

/* `s` is added to `c`, or removed from it. The time rises even if the clock does not. */
static void put_changed(struct kv *kv, const struct kv_entry *e, const struct snapshot_catalog *c,
                        const struct snapshot_info *s)
{
    struct bytes name = bytes_str(SNAPSHOT_CHANGED_RECORD);
    uint8_t value[8];
    uint64_t index;
    if (s->kind == SNAPSHOT_JOB || kv_level(kv, &index) < STORED_LEVEL_CATALOG_TIME ||
        (!records_find(&kv->records, name) && !has_space_for_record(kv)))
        return;
    put_le64(value, MAX(MAX(e->time_ns, s->time), c->changed + 1));
    apply_put_record(kv, e, name, bytes_of(value, sizeof(value)));
}

static void remove_listed(struct kv *kv, const struct kv_entry *e, const struct snapshot_catalog *c,
                          uint64_t number)
{
    const struct snapshot_info *s = snapshot_by_number(c, number);
    if (!s)
        return;
    put_snapshot(kv, e, number, BYTES_NONE);
    put_changed(kv, e, c, s);
}

static int complete(struct kv *kv, const struct kv_entry *e, const struct snapshot_catalog *c,
                    const struct msg_snapshot_change *m)
{
    struct snapshot_info s;
    if (snapshot_info_decode(m->record, &s) < 0 || s.number != m->number)
        return -ERR_INVALID;
    if (s.number != c->taking)
        return -ERR_STALE;
    int err = snapshot_may_add(c, bytes_str(s.name), s.kind, NULL);
    if (err < 0)
        return err;
    if (!has_space_for_record(kv))
        return -ERR_TOO_BIG;
    put_snapshot(kv, e, s.number, m->record);
    put_changed(kv, e, c, &s);
    return put_next(kv, e, c->next, 0);
}

static int change(struct kv *kv, const struct kv_entry *e, const struct msg_snapshot_change *m)
{
    struct snapshot_catalog *c = arena_alloc(&kv->arena, sizeof(*c));
    kv_snapshot_catalog(kv, c);
    switch (m->op) {
    case SNAPSHOT_OP_BEGIN:
        return m->number == c->next ? put_next(kv, e, c->next + 1, c->next) : -ERR_STALE;
    case SNAPSHOT_OP_COMPLETE:
        return complete(kv, e, c, m);
    case SNAPSHOT_OP_REMOVE:
        remove_listed(kv, e, c, m->number);
        return 0;
    case SNAPSHOT_OP_SKIP:
        return put_next(kv, e, MAX(c->next, m->number), 0);
    default:
        return -ERR_INVALID;
    }
}

int apply_snapshot(struct kv *kv, const struct kv_entry *e, struct bytes in,
                   const struct kv_sink *sink)
{
    struct msg_snapshot_change m;
    if (kv->gid != 0 || dec_snapshot_change(in, &kv->arena, &m) < 0 || m.number == 0 ||
        m.number == UINT64_MAX)
        return apply_status(kv, e, sink, -ERR_INVALID);
    return apply_status(kv, e, sink, change(kv, e, &m));
}
