/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/copy_finder.h"

#include <string.h>
#include "cluster/base/codec.h"
#include "cluster/base/limits.h"
#include "cluster/store/sorter.h"

#define NAME_BYTES_MAX 64 /* far more than a node's names have */

/* Keys are numbered in their order. Numbers in records are big endian, so that they sort. */
struct copy_finder {
    struct sorter
        *by_body;          /* name with its length, version, number, key; NULL once it is used up */
    struct sorter *by_key; /* number, version, the source's number, key, source */
    struct enc record;
    uint64_t keys;
    uint64_t number, source_number; /* of the last copy; 0: none */
};

struct copy_finder *copy_finder_create(void)
{
    struct copy_finder *f = g_new0(struct copy_finder, 1);
    f->by_body = sorter_create(SORTER_MEMORY);
    f->by_key = sorter_create(SORTER_MEMORY);
    return f;
}

void copy_finder_destroy(struct copy_finder *f)
{
    if (!f)
        return;
    sorter_destroy(f->by_body);
    sorter_destroy(f->by_key);
    enc_finish(&f->record);
    g_free(f);
}

static void enc_number(struct enc *e, uint64_t n)
{
    put_be64(enc_room(e, 8), n);
}

static uint64_t dec_number(struct dec *d)
{
    const uint8_t *p = dec_take(d, 8);
    ASSERT(p);
    return get_be64(p);
}

int copy_finder_add(struct copy_finder *f, const struct moment_row *row, struct errmsg *msg)
{
    f->keys++;
    /* A restore names a copy by a range, whose end is one byte longer. */
    if (row->value.n == 0 || row->value.n > NAME_BYTES_MAX || row->key.n >= KEY_MAX)
        return 0;
    enc_reset(&f->record);
    enc_bytes(&f->record, row->value);
    enc_number(&f->record, row->version);
    enc_number(&f->record, f->keys);
    enc_raw(&f->record, row->key.p, row->key.n);
    return sorter_add(f->by_body, enc_view(&f->record), msg);
}

struct reference {
    struct bytes body, key;
    uint64_t version, number;
};

static struct reference reference_of(struct bytes record)
{
    struct dec d = dec_of(record);
    struct reference r = {.body = dec_raw(&d, dec_u32(&d))};
    r.version = dec_number(&d);
    r.number = dec_number(&d);
    r.key = dec_raw(&d, d.n);
    return r;
}

/* Moves all but the first key of each body to by_key. */
static int find_copies(struct copy_finder *f, struct errmsg *msg)
{
    struct sorter *CLEANUP(sorter_destroy) by_body = TAKE(f->by_body);
    struct arena CLEANUP(arena_finish) a = {0};
    struct reference source = {0};
    struct bytes record;
    int rc;
    while ((rc = sorter_next(by_body, &record, msg)) == 0) {
        const struct reference r = reference_of(record);
        if (!bytes_eq(r.body, source.body) || r.key.n != source.key.n) {
            arena_reset(&a);
            source = reference_of(arena_copy(&a, record));
            continue;
        }
        enc_reset(&f->record);
        enc_number(&f->record, r.number);
        enc_number(&f->record, r.version);
        enc_number(&f->record, source.number);
        enc_raw(&f->record, r.key.p, r.key.n);
        enc_raw(&f->record, source.key.p, source.key.n);
        rc = sorter_add(f->by_key, enc_view(&f->record), msg);
        if (rc < 0)
            break;
    }
    return MIN(rc, 0);
}

int copy_finder_next(struct copy_finder *f, struct found_copy *ret, struct errmsg *msg)
{
    struct bytes record = BYTES_NONE;
    int rc = f->by_body ? find_copies(f, msg) : 0;
    if (rc == 0)
        rc = sorter_next(f->by_key, &record, msg);
    if (rc != 0)
        return rc;
    struct dec d = dec_of(record);
    uint64_t number = dec_number(&d), version = dec_number(&d), source_number = dec_number(&d);
    *ret = (struct found_copy){.row = {.key = dec_raw(&d, d.n / 2), .version = version},
                               .adjacent = f->number > 0 && number == f->number + 1};
    ret->row.source = dec_raw(&d, d.n);
    ret->row.follows = ret->adjacent && source_number == f->source_number + 1;
    f->number = number;
    f->source_number = source_number;
    return 0;
}
