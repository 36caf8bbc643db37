/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/snapshot.h"

#include <string.h>
#include "cluster/base/search.h"

/* --- names ------------------------------------------------------------------------------------ */

/* Returns the rule that the name breaks, or NULL if the name is valid. */
static const char *name_defect(struct bytes name)
{
    if (name.n == 0)
        return "must not be empty";
    if (name.n > SNAPSHOT_NAME_MAX)
        return "may have at most " G_STRINGIFY(SNAPSHOT_NAME_MAX) " bytes";
    /* If a name could begin or end with a dot, the range "a...b" could be split in two ways. */
    if (name.p[0] == '.' || name.p[name.n - 1] == '.')
        return "must not begin or end with a dot";
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] == '/' || (name.p[i] == '.' && name.p[i + 1] == '.'))
            return "must not contain \"/\" or \"..\"";
        if (g_ascii_iscntrl(name.p[i]))
            return "must not contain control characters";
    }
    return g_utf8_validate_len((const char *)name.p, name.n, NULL) ? NULL : "must be UTF-8";
}

int snapshot_name_check(struct bytes name, unsigned kind, struct errmsg *msg)
{
    if (kind < SNAPSHOT_MANUAL || kind > SNAPSHOT_JOB)
        return errmsg_set(msg, -ERR_INVALID, "unknown kind of snapshot");
    const char *defect = name_defect(name);
    if (defect)
        return errmsg_set(msg, -ERR_INVALID, "the name of a snapshot %s", defect);
    if (bytes_has_prefix(name, bytes_str(SNAPSHOT_AUTO_PREFIX)) != (kind == SNAPSHOT_SCHEDULED))
        return errmsg_set(msg, -ERR_INVALID,
                          "names that begin with \"" SNAPSHOT_AUTO_PREFIX
                          "\" are reserved for scheduled snapshots");
    return 0;
}

const char *snapshot_kind_name(enum snapshot_kind kind)
{
    return kind == SNAPSHOT_JOB ? "job" : kind == SNAPSHOT_SCHEDULED ? "scheduled" : "manual";
}

const char *snapshot_period_name(enum snapshot_period p)
{
    static const char *const names[PERIODS] = {"hourly", "daily", "weekly", "monthly"};
    return names[p];
}

/* --- records ---------------------------------------------------------------------------------- */

int snapshot_info_decode(struct bytes in, struct snapshot_info *ret)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_snapshot_record m;
    if (dec_snapshot_record(in, &a, &m) < 0 || m.number == 0 ||
        snapshot_name_check(m.name, m.kind, NULL) < 0)
        return -ERR_INVALID;
    *ret = (struct snapshot_info){
        .number = m.number, .time = m.time, .nonce = m.nonce, .kind = (enum snapshot_kind)m.kind};
    memcpy(ret->name, m.name.p, m.name.n);
    return 0;
}

void snapshot_info_encode(struct enc *e, const struct snapshot_info *s)
{
    const struct msg_snapshot_record m = {.number = s->number,
                                          .time = s->time,
                                          .nonce = s->nonce,
                                          .kind = (uint8_t)s->kind,
                                          .name = bytes_str(s->name)};
    enc_snapshot_record(e, &m);
}

unsigned snapshot_schedule_sum(const struct snapshot_schedule *s)
{
    unsigned sum = 0;
    for (unsigned p = 0; p < PERIODS; p++)
        sum += s->keep[p];
    return sum;
}

void snapshot_schedule_encode(struct enc *e, const struct snapshot_schedule *s)
{
    for (unsigned p = 0; p < PERIODS && snapshot_schedule_sum(s) > 0; p++)
        enc_u16(e, (uint16_t)s->keep[p]);
}

static void read_schedule(struct bytes value, struct snapshot_catalog *c)
{
    struct dec d = dec_of(value);
    for (unsigned p = 0; p < PERIODS && value.n == PERIODS * sizeof(uint16_t); p++)
        c->schedule.keep[p] = dec_u16(&d);
}

static void read_failure(struct bytes value, struct snapshot_catalog *c)
{
    if (value.n <= 8)
        return;
    size_t n = MIN(value.n - 8, sizeof(c->failure) - 1);
    c->failing_since_s = get_le64(value.p);
    for (size_t i = 0; i < n; i++) /* it is shown on terminals */
        c->failure[i] = g_ascii_isprint(value.p[8 + i]) ? (char)value.p[8 + i] : '?';
}

void snapshot_catalog_read(const struct kv_record *records, unsigned n,
                           struct snapshot_catalog *ret)
{
    memset(ret, 0, sizeof(*ret));
    ret->next = 1;
    for (unsigned i = 0; i < n; i++) {
        struct bytes name = records[i].name, value = records[i].value;
        if (bytes_has_prefix(name, bytes_str(SNAPSHOT_LIST_RECORDS))) {
            if (ret->n < SNAPSHOTS_MAX && snapshot_info_decode(value, &ret->all[ret->n]) == 0)
                ret->n++;
        } else if (bytes_eq(name, bytes_str(SNAPSHOT_NEXT_RECORD)) && value.n == 16) {
            ret->next = MAX(get_le64(value.p), 1);
            ret->taking = get_le64(value.p + 8);
        } else if (bytes_eq(name, bytes_str(SNAPSHOT_CHANGED_RECORD)) && value.n == 8) {
            ret->changed = get_le64(value.p);
        } else if (bytes_eq(name, bytes_str(SNAPSHOT_SCHEDULE_RECORD))) {
            read_schedule(value, ret);
        } else if (bytes_eq(name, bytes_str(SNAPSHOT_FAILURE_RECORD))) {
            read_failure(value, ret);
        }
    }
    for (unsigned i = 0; i < ret->n; i++)
        if (ret->all[i].kind != SNAPSHOT_JOB)
            ret->changed = MAX(ret->changed, ret->all[i].time);
}

/* --- queries ---------------------------------------------------------------------------------- */

const struct snapshot_info *snapshot_by_name(const struct snapshot_catalog *c, const char *name)
{
    for (unsigned i = 0; i < c->n; i++)
        if (strcmp(c->all[i].name, name) == 0)
            return &c->all[i];
    return NULL;
}

const struct snapshot_info *snapshot_by_number(const struct snapshot_catalog *c, uint64_t number)
{
    unsigned at = LOWER_BOUND(i, c->n, c->all[i].number < number);
    return at < c->n && c->all[at].number == number ? &c->all[at] : NULL;
}

unsigned snapshot_count(const struct snapshot_catalog *c, enum snapshot_kind kind)
{
    unsigned n = 0;
    for (unsigned i = 0; i < c->n; i++)
        n += c->all[i].kind == kind;
    return n;
}

int snapshot_may_add(const struct snapshot_catalog *c, struct bytes name, unsigned kind,
                     struct errmsg *msg)
{
    int err = snapshot_name_check(name, kind, msg);
    if (err < 0)
        return err;
    for (unsigned i = 0; i < c->n; i++)
        if (bytes_eq(bytes_str(c->all[i].name), name))
            return errmsg_set(msg, -ERR_EXISTS, "a snapshot named %s exists already",
                              c->all[i].name);
    if (c->n == SNAPSHOTS_MAX)
        return errmsg_set(msg, -ERR_TOO_BIG,
                          "there are %u snapshots, which is the limit: remove one first", c->n);
    if (kind == SNAPSHOT_JOB && snapshot_count(c, SNAPSHOT_JOB) >= SNAPSHOT_JOBS_MAX)
        return errmsg_set(msg, -ERR_TOO_BIG,
                          "%d jobs have a snapshot, which is the limit: wait until one has ended",
                          SNAPSHOT_JOBS_MAX);
    return 0;
}

bool snapshot_is_gone(const struct snapshot_catalog *c, uint64_t number)
{
    return number < c->next && number != c->taking && !snapshot_by_number(c, number);
}
