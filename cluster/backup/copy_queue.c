/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/copy_queue.h"

#include <string.h>
#include "cluster/base/codec.h"
#include "cluster/store/sorter.h"

struct copy {
    struct bytes key, source;
    bool follows;
    struct key_gap around; /* the keys of the rows before and after it */
};

struct copy_queue {
    struct chain *chain;
    struct sorter *records; /* be64 serial number, and a struct copy; NULL: none */
    uint64_t serial;
    struct enc last_key;
    struct enc record; /* of the last row if that is a copy; it still lacks the next key */
    struct copy next;  /* read, but in no range yet; or without a key */
    struct enc lo, hi, source;
};

struct copy_queue *copy_queue_create(struct chain *chain)
{
    struct copy_queue *q = g_new0(struct copy_queue, 1);
    q->chain = chain;
    return q;
}

void copy_queue_destroy(struct copy_queue *q)
{
    if (!q)
        return;
    sorter_destroy(q->records);
    enc_finish(&q->last_key);
    enc_finish(&q->record);
    enc_finish(&q->lo);
    enc_finish(&q->hi);
    enc_finish(&q->source);
    g_free(q);
}

static void set(struct enc *e, const uint8_t *p, size_t n)
{
    enc_reset(e);
    enc_raw(e, p, n);
}

int copy_queue_add(struct copy_queue *q, const struct moment_row *row, struct errmsg *msg)
{
    const struct bytes key = row ? row->key : bytes_str("\xff\xff");
    int err = 0;
    if (q->record.n > 0) {
        q->records = q->records ? q->records : sorter_create(SORTER_MEMORY);
        enc_bytes(&q->record, key);
        err = sorter_add(q->records, enc_view(&q->record), msg);
        enc_reset(&q->record);
    }
    if (row && row->source.n > 0) {
        put_be64(enc_room(&q->record, 8), q->serial++);
        enc_u8(&q->record, row->follows);
        enc_bytes(&q->record, key);
        enc_bytes(&q->record, row->source);
        enc_bytes(&q->record, enc_view(&q->last_key));
    }
    set(&q->last_key, key.p, key.n);
    return err;
}

static struct copy copy_of(struct bytes record)
{
    struct dec d = dec_of(record);
    (void)dec_u64(&d);
    struct copy c = {.follows = dec_u8(&d) != 0};
    c.key = dec_raw(&d, dec_u32(&d));
    c.source = dec_raw(&d, dec_u32(&d));
    c.around.after = dec_raw(&d, dec_u32(&d));
    c.around.before = dec_raw(&d, dec_u32(&d));
    return c;
}

/* To the next copy whose source was restored. */
static int advance(struct copy_queue *q, struct errmsg *msg)
{
    struct bytes record = BYTES_NONE;
    int rc = 1;
    q->next = (struct copy){0};
    for (bool skipped = false; q->records && (rc = sorter_next(q->records, &record, msg)) == 0;
         skipped = true) {
        const struct copy c = copy_of(record);
        if (!chain_in_gap(q->chain, c.source)) {
            q->next = c;
            q->next.follows &= !skipped;
            return 0;
        }
        chain_add_gap(q->chain, c.around);
    }
    sorter_destroy(TAKE(q->records));
    return rc;
}

/* Key and source are the same from this length on. They do differ. */
static size_t prefix_length(const struct copy *c)
{
    size_t n = c->key.n;
    while (c->key.p[n - 1] == c->source.p[n - 1])
        n--;
    return n;
}

/* Without `follows` the source range might have a key that the target must not get. */
static bool extends_range(const struct copy_queue *q, const struct copy *c)
{
    size_t n = q->source.n;
    return c->follows && prefix_length(c) == n && memcmp(c->key.p, q->lo.p, n) == 0 &&
           memcmp(c->source.p, q->source.p, n) == 0;
}

int copy_queue_next(struct copy_queue *q, struct clone_range *ret, struct errmsg *msg)
{
    uint64_t keys = 0;
    int rc = q->next.key.n > 0 ? 0 : advance(q, msg);
    if (rc != 0)
        return rc;
    set(&q->lo, q->next.key.p, q->next.key.n);
    set(&q->source, q->next.source.p, prefix_length(&q->next));
    do {
        set(&q->hi, q->next.key.p, q->next.key.n);
        keys++;
        rc = advance(q, msg);
    } while (rc == 0 && extends_range(q, &q->next));
    if (rc < 0)
        return rc;
    enc_u8(&q->hi, 0);
    *ret = (struct clone_range){enc_view(&q->lo), enc_view(&q->hi), enc_view(&q->source), keys};
    return 0;
}
