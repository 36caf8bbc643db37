/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/journal.h"

static void digest(struct bytes b, uint8_t *to, size_t n)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    uint8_t all[32];
    g_checksum_update(sum, b.p, (gssize)b.n);
    g_checksum_get_digest(sum, all, &(gsize){sizeof all});
    memcpy(to, all, n);
}

struct item_key item_key_of(struct bytes path, struct bytes contents)
{
    struct item_key key;
    digest(path, key.path, sizeof key.path);
    digest(contents, key.contents, sizeof key.contents);
    return key;
}

/* --- the format ------------------------------------------------------------------------------- */

static void enc_digest(struct enc *e, const struct content_digest *x)
{
    enc_u64(e, x->size);
    enc_u64(e, x->head);
    enc_u64(e, x->ecma);
    enc_u64(e, x->jones);
}

static void dec_digest(struct dec *d, struct content_digest *ret)
{
    ret->size = dec_u64(d);
    ret->head = dec_u64(d);
    ret->ecma = dec_u64(d);
    ret->jones = dec_u64(d);
}

void enc_journal_entry(struct enc *e, const struct journal_entry *x)
{
    const size_t start = e->n;
    enc_u32(e, 0);
    enc_raw(e, &x->key, sizeof x->key);
    enc_u64(e, x->id);
    enc_u8(e, (uint8_t)x->state);
    enc_u32(e, x->runs);
    enc_bytes(e, x->failed_on);
    enc_bytes(e, x->reason);
    enc_bytes(e, x->message);
    enc_u64(e, x->part);
    enc_u64(e, x->part_version);
    enc_u64(e, x->offset);
    enc_u64(e, x->printed);
    enc_bytes(e, x->counters);
    enc_bytes(e, x->files);
    if (x->has_digest)
        enc_digest(e, &x->digest);
    put_le32(e->p + start, (uint32_t)(e->n - start - sizeof(uint32_t)));
}

bool dec_journal_entry(struct dec *d, struct journal_entry *ret)
{
    struct dec fields = dec_of(dec_bytes(d));
    struct journal_entry x = {0};
    const struct bytes key = dec_raw(&fields, sizeof x.key);
    x.id = dec_u64(&fields);
    x.state = (enum item_state)dec_u8(&fields);
    x.runs = dec_u32(&fields);
    x.failed_on = dec_bytes(&fields);
    x.reason = dec_bytes(&fields);
    x.message = dec_bytes(&fields);
    x.part = dec_u64(&fields);
    x.part_version = dec_u64(&fields);
    x.offset = dec_u64(&fields);
    x.printed = dec_u64(&fields);
    x.counters = dec_bytes(&fields);
    x.files = dec_bytes(&fields);
    x.has_digest = fields.n > 0;
    if (x.has_digest)
        dec_digest(&fields, &x.digest);
    if (!key.p || !dec_done(&fields) || x.state < ITEM_FAILED || x.state > ITEM_DONE)
        return false;
    memcpy(&x.key, key.p, sizeof x.key);
    *ret = x;
    return true;
}

void enc_journal_file(struct enc *e, const struct journal_file *f)
{
    enc_bytes(e, f->name);
    enc_u64(e, f->ino);
    enc_u64(e, f->size);
}

bool dec_journal_file(struct dec *d, struct journal_file *ret)
{
    struct journal_file f;
    f.name = dec_bytes(d);
    f.ino = dec_u64(d);
    f.size = dec_u64(d);
    if (dec_ok(d))
        *ret = f;
    return dec_ok(d);
}

/* --- in memory -------------------------------------------------------------------------------- */

guint item_key_hash(const void *key)
{
    return crc32c(0, key, sizeof(struct item_key));
}

gboolean item_key_equal(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct item_key)) == 0;
}

static void free_queue(void *queue)
{
    g_queue_free(queue);
}

struct journal *journal_create(void)
{
    struct journal *j = g_new(struct journal, 1);
    j->entries = g_ptr_array_new_with_free_func(g_free);
    j->by_id = g_hash_table_new(g_int64_hash, g_int64_equal);
    j->by_key = g_hash_table_new_full(item_key_hash, item_key_equal, NULL, free_queue);
    return j;
}

void journal_destroy(struct journal *j)
{
    if (!j)
        return;
    g_hash_table_unref(j->by_key);
    g_hash_table_unref(j->by_id);
    g_ptr_array_unref(j->entries);
    g_free(j);
}

void journal_add(struct journal *j, const struct journal_entry *x)
{
    struct journal_entry *own = g_hash_table_lookup(j->by_id, &x->id);
    if (own) {
        if (item_key_equal(&own->key, &x->key))
            *own = *x;
        return;
    }
    own = g_memdup2(x, sizeof *x);
    g_ptr_array_add(j->entries, own);
    g_hash_table_insert(j->by_id, &own->id, own);
    if (!g_hash_table_contains(j->by_key, &own->key))
        g_hash_table_insert(j->by_key, &own->key, g_queue_new());
    g_queue_push_tail(g_hash_table_lookup(j->by_key, &own->key), own);
}

void journal_add_encoded(struct journal *j, struct bytes entries)
{
    struct journal_entry x;
    for (struct dec d = dec_of(entries); dec_journal_entry(&d, &x);)
        journal_add(j, &x);
}

const struct journal_entry *journal_find(const struct journal *j, uint64_t id)
{
    return g_hash_table_lookup(j->by_id, &id);
}

const struct journal_entry *journal_claim(struct journal *j, const struct item_key *key)
{
    GQueue *unclaimed = g_hash_table_lookup(j->by_key, key);
    return unclaimed ? g_queue_pop_head(unclaimed) : NULL;
}
