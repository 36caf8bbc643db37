/* SPDX-License-Identifier: Apache-2.0 */
/* The journals of items, which a task reports as the job's user, and the compressed parts that they refer to. */
#include "mr/base/journal.h"
#include "mr/service/worker/compress.h"
#include "tests/fuzz/fuzz.h"

/* What was accepted is encoded to the same bytes, and each entry can be claimed exactly once. */
static void read_journal(struct bytes in)
{
    struct journal *j CLEANUP(journal_destroy) = journal_create();
    struct enc again CLEANUP(enc_finish) = {0};
    struct journal_entry x;
    struct journal_file f;
    for (struct dec d = dec_of(in); dec_journal_entry(&d, &x);) {
        enc_journal_entry(&again, &x);
        for (struct dec files = dec_of(x.files); dec_journal_file(&files, &f);)
            ASSERT(f.name.n < x.files.n);
    }
    ASSERT(!again.n || bytes_has_prefix(in, enc_view(&again)));
    journal_add_encoded(j, in);
    for (guint i = 0; i < j->entries->len; i++) {
        const struct journal_entry *own = j->entries->pdata[i];
        ASSERT(journal_find(j, own->id) == own && journal_claim(j, &own->key) == own);
    }
}

static void discard(void *ctx UNUSED, const uint8_t *p UNUSED, size_t n UNUSED)
{
}

static void read_part(enum compression how, struct bytes in)
{
    struct expander *x = expander_create(how, discard, NULL);
    for (size_t at = 0; at < in.n && expander_write(x, in.p + at, MIN(in.n - at, 700)) == 0;)
        at += 700;
    expander_destroy(x);
}

void fuzz_one(struct bytes in)
{
    read_journal(in);
    in.n = MIN(in.n, KIB(4)); /* That may expand to 128 MiB. */
    read_part(COMPRESSION_GZ, in);
    read_part(COMPRESSION_ZST, in);
}

static void append(void *enc, const uint8_t *p, size_t n)
{
    enc_raw(enc, p, n);
}

static void seed_part(enum compression how)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct compressor *k = compressor_create(how, append, &e);
    compressor_write(k, (const uint8_t *)"ant\nant\nbee\n", 12);
    compressor_close(k);
    fuzz_seed(enc_view(&e));
}

void fuzz_seeds(void)
{
    struct enc e CLEANUP(enc_finish) = {0}, files CLEANUP(enc_finish) = {0};
    enc_journal_file(&files, &(struct journal_file){bytes_str("a/b.gz"), 7, 100});
    for (enum item_state state = ITEM_FAILED; state <= ITEM_DONE; state++) {
        const struct journal_entry x = {.key = item_key_of(bytes_str("/in"), bytes_str("line")),
                                        .id = state / 2,
                                        .state = state,
                                        .reason = bytes_str("exit status 1"),
                                        .files = enc_view(&files),
                                        .has_digest = state == ITEM_DONE};
        enc_journal_entry(&e, &x);
    }
    fuzz_seed(enc_view(&e));
    seed_part(COMPRESSION_GZ);
    seed_part(COMPRESSION_ZST);
}
