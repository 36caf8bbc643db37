/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/record.h"
#include "cluster/base/search.h"

#define HEAD     sizeof(struct wal_record_head)
#define HEAD_CRC offsetof(struct wal_record_head, crc)

static size_t padded(size_t n)
{
    return (n + WAL_RECORD_ALIGN - 1) / WAL_RECORD_ALIGN * WAL_RECORD_ALIGN;
}

size_t record_bytes(size_t data)
{
    return HEAD + padded(data);
}

size_t record_whole_bytes(const struct record *r)
{
    return record_bytes(r->place.pages > 0 ? split_entry_bytes(r->data) : r->data.n);
}

static void add_head(struct enc *e, const struct record *r, bool split, size_t data)
{
    struct wal_record_head h = {.type = split ? WAL_RECORD_SPLIT : (uint8_t)r->type,
                                .kind = r->kind};
    ASSERT(data <= UINT32_MAX - WAL_RECORD_ALIGN);
    put_le32(h.data_bytes, (uint32_t)data);
    put_le32(h.gid, r->gid);
    put_le64(h.term, r->term);
    put_le64(h.index, r->index);
    put_le64(h.time, r->time);
    put_le32(h.vote, r->vote);
    h.crc[0] = r->joined; /* its place is free until the record is sealed */
    enc_raw(e, &h, sizeof(h));
}

static void add_padding(struct enc *e, size_t data)
{
    static const uint8_t zeroes[WAL_RECORD_ALIGN];
    if (padded(data) > data)
        enc_raw(e, zeroes, padded(data) - data);
}

void record_add(struct enc *e, const struct record *r)
{
    add_head(e, r, r->split, r->data.n);
    if (r->data.n > 0)
        enc_raw(e, r->data.p, r->data.n);
    add_padding(e, r->data.n);
}

void record_add_split(struct enc *e, const struct record *r, const struct wal_entry *entry)
{
    const size_t data = split_stored_bytes(entry);
    add_head(e, r, true, data);
    split_encode(e, entry);
    add_padding(e, data);
}

uint32_t record_salt(uint64_t seq, uint64_t number)
{
    uint8_t b[16];
    put_le64(b, seq);
    put_le64(b + 8, number);
    return crc32c(0, b, sizeof(b));
}

static struct record decode(const struct wal_record_head *h)
{
    const bool split = h->type == WAL_RECORD_SPLIT;
    return (struct record){
        .type = split ? WAL_RECORD_ENTRY : (enum wal_record_type)h->type,
        .split = split,
        .kind = h->kind,
        .gid = get_le32(h->gid),
        .vote = get_le32(h->vote),
        .term = get_le64(h->term),
        .index = get_le64(h->index),
        .time = get_le64(h->time),
        .data = bytes_of((const uint8_t *)h + HEAD, get_le32(h->data_bytes)),
    };
}

static void advance(struct bytes *rest, const struct record *r)
{
    size_t n = record_bytes(r->data.n);
    ASSERT(n <= rest->n);
    rest->p += n;
    rest->n -= n;
}

void records_seal(uint8_t *p, size_t n, uint32_t salt)
{
    while (n > 0) {
        struct wal_record_head *h = (struct wal_record_head *)p;
        size_t data = padded(get_le32(h->data_bytes));
        put_le32(h->data_crc, crc32c(salt, p + HEAD, data));
        put_le32(h->crc, crc32c(salt, h, HEAD_CRC));
        p += HEAD + data;
        n -= HEAD + data;
    }
}

/* A log does not end before its start, and its indexes do not wrap. */
static bool is_group_data(struct bytes data)
{
    const struct wal_group_data *d = (const struct wal_group_data *)data.p;
    return data.n == sizeof(*d) && get_le64(d->start_index) <= get_le64(d->last_index) &&
           get_le64(d->last_index) <= INT64_MAX;
}

static bool known_shape(const struct record *r)
{
    switch (r->type) {
    case WAL_RECORD_GROUP:
        return is_group_data(r->data);
    case WAL_RECORD_ENTRY:
        return true;
    case WAL_RECORD_SUSPECT:
        return r->kind ? is_group_data(r->data) : r->data.n == 0;
    case WAL_RECORD_HARD:
    case WAL_RECORD_TRUNCATE:
    case WAL_RECORD_START:
        return r->data.n == 0;
    default:
        return false;
    }
}

const char *record_head_fault(struct bytes rest, uint32_t salt)
{
    const struct wal_record_head *h = (const struct wal_record_head *)rest.p;
    if (rest.n < HEAD)
        return "its header reaches beyond the batch";
    if (get_le32(h->crc) != crc32c(salt, h, HEAD_CRC))
        return "its header has a wrong checksum";
    if (h->reserved[0] || h->reserved[1])
        return "a reserved byte of its header is not zero";
    struct record r = decode(h);
    if (r.data.n > rest.n - HEAD || padded(r.data.n) > rest.n - HEAD)
        return "its data reaches beyond the batch";
    return known_shape(&r) ? NULL : "its type is unknown, or its length is wrong for its type";
}

enum record_verdict record_next(struct bytes *rest, uint32_t salt, struct record *ret)
{
    if (record_head_fault(*rest, salt))
        return RECORD_BAD_HEAD;
    const struct wal_record_head *h = (const struct wal_record_head *)rest->p;
    struct record r = decode(h);
    bool good = get_le32(h->data_crc) == crc32c(salt, r.data.p, padded(r.data.n));
    good = good && (!r.split || split_is_valid(r.data));
    if (good && r.split)
        r.place = split_place(r.data);
    advance(rest, &r);
    *ret = r;
    return good ? RECORD_OK : RECORD_BAD_DATA;
}

bool record_peek(const uint8_t *head, size_t left, uint32_t salt, struct record *ret)
{
    if (record_head_fault(bytes_of(head, left), salt))
        return false;
    *ret = decode((const struct wal_record_head *)head);
    return true;
}

void record_next_own(struct bytes *rest, struct record *ret)
{
    ASSERT(rest->n >= HEAD);
    const struct wal_record_head *h = (const struct wal_record_head *)rest->p;
    *ret = decode(h);
    ret->joined = h->crc[0];
    if (ret->split)
        ret->place = split_place(ret->data);
    advance(rest, ret);
}

/* --- states ----------------------------------------------------------------------------------- */

bool state_allows(const struct wal_state *s, const struct record *r)
{
    switch (r->type) {
    case WAL_RECORD_ENTRY:
        return r->index == s->last_index + 1;
    case WAL_RECORD_TRUNCATE:
        return r->index > s->start_index && r->index <= s->last_index + 1;
    default:
        return true;
    }
}

static void apply_start(struct wal_state *s, const struct record *r)
{
    if (!r->kind && r->index < s->start_index)
        return; /* already cut further */
    s->start_index = r->index;
    s->start_term = r->term;
    s->start_time = r->time;
    if (r->kind || s->last_index < r->index)
        s->last_index = r->index;
}

static void apply_group(struct wal_state *s, const struct record *r)
{
    const struct wal_group_data *d = (const struct wal_group_data *)r->data.p;
    s->term = r->term;
    s->vote = r->vote;
    s->start_index = get_le64(d->start_index);
    s->start_term = get_le64(d->start_term);
    s->start_time = get_le64(d->start_time);
    s->last_index = get_le64(d->last_index);
}

void state_apply(struct wal_state *s, const struct record *r)
{
    switch (r->type) {
    case WAL_RECORD_GROUP:
    case WAL_RECORD_SUSPECT:
        if (r->type == WAL_RECORD_GROUP || r->kind)
            apply_group(s, r);
        s->suspect = r->kind;
        break;
    case WAL_RECORD_ENTRY:
    case WAL_RECORD_SPLIT:
        s->last_index = r->index;
        break;
    case WAL_RECORD_HARD:
        s->term = r->term;
        s->vote = r->vote;
        break;
    case WAL_RECORD_TRUNCATE:
        s->last_index = MIN(s->last_index, r->index - 1);
        break;
    case WAL_RECORD_START:
        apply_start(s, r);
        break;
    }
}

struct record state_record(const struct wal_state *s, struct wal_group_data *data)
{
    put_le64(data->start_index, s->start_index);
    put_le64(data->start_term, s->start_term);
    put_le64(data->start_time, s->start_time);
    put_le64(data->last_index, s->last_index);
    return (struct record){
        .type = WAL_RECORD_GROUP,
        .kind = s->suspect,
        .gid = s->gid,
        .term = s->term,
        .vote = s->vote,
        .data = bytes_of(data, sizeof(*data)),
    };
}

/* Where gid is, or would be. */
static size_t place_of(const struct wal_states *t, uint32_t gid)
{
    return LOWER_BOUND(i, t->n, t->all[i].gid < gid);
}

struct wal_state *states_find(const struct wal_states *t, uint32_t gid)
{
    size_t i = place_of(t, gid);
    return i < t->n && t->all[i].gid == gid ? &t->all[i] : NULL;
}

struct wal_state *states_get(struct wal_states *t, uint32_t gid)
{
    size_t i = place_of(t, gid);
    if (i < t->n && t->all[i].gid == gid)
        return &t->all[i];
    t->all = g_renew(struct wal_state, t->all, t->n + 1);
    memmove(&t->all[i + 1], &t->all[i], (t->n - i) * sizeof(*t->all));
    t->n++;
    t->all[i] = (struct wal_state){.gid = gid};
    return &t->all[i];
}

void states_copy(struct wal_states *to, const struct wal_states *from)
{
    states_finish(to);
    to->n = from->n;
    to->all = g_memdup2(from->all, from->n * sizeof(*from->all));
}

void states_finish(struct wal_states *t)
{
    g_free(t->all);
    *t = (struct wal_states){0};
}
