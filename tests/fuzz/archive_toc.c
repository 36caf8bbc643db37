/* SPDX-License-Identifier: Apache-2.0 */
/* DIR/wal/catalog, and the index that is built from it. */
#include "cluster/store/wal/archive_toc.h"
#include "tests/fuzz/fuzz.h"

static void ask_for_all(const struct log_index *x, const struct log_group *g)
{
    const struct log_span *last = &g_array_index(g->spans, struct log_span, g->spans->len - 1);
    for (guint i = 0; i < MIN(g->spans->len, 64); i++) {
        const struct log_span *s = &g_array_index(g->spans, struct log_span, i);
        const struct log_query q = {g->gid, s->first - 1, s->term, last->last, last->term};
        struct log_span found;
        uint64_t bytes;
        if (log_index_find(x, &q, &found))
            ASSERT(found.first <= s->first && found.first <= found.last);
        ASSERT(log_index_count(x, g->gid, q.after, q.upto, &bytes) <= q.upto - q.after);
    }
}

void fuzz_one(struct bytes in)
{
    struct log_index x;
    struct toc_item item;
    log_index_init(&x, KIB(4));
    while (toc_next(&in, &item))
        toc_add_spans(&item, &x);
    for (size_t i = 0; i < x.n_groups; i++)
        ask_for_all(&x, &x.groups[i]);
    log_index_finish(&x);
}

void fuzz_seeds(void)
{
    struct log_index x;
    struct enc e = {0};
    log_index_init(&x, KIB(4));
    for (uint64_t seq = 1; seq <= 3; seq++) {
        const struct log_span span = {
            .first = seq * 10, .last = seq * 10 + 9, .term = seq, .seq = seq, .bytes = 1000};
        log_index_add_span(&x, 1, &span);
        toc_put(&e, &(struct toc_item){.seq = seq, .next_seq = seq + 1}, NULL, &x);
    }
    fuzz_seed(enc_view(&e));
    enc_finish(&e);
    log_index_finish(&x);
}
