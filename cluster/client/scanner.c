/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/scanner.h"

#define STALLS_MAX 3

struct bytes scanner_key_after(struct bytes key, struct arena *a)
{
    uint8_t *p = arena_zalloc(a, key.n + 1);
    size_t n = key.n;
    memcpy(p, key.p, n);
    if (n < KEY_MAX)
        return bytes_of(p, n + 1);
    while (++p[n - 1] == 0 && n > 2)
        n--;
    if (p[n - 1] == 0) /* the carry into the shard's high byte */
        p[0]++;
    return bytes_of(p, n);
}

/* Moves the request past this result. False: the result has made no progress. */
static bool advance(struct scanner *s, const struct kv_result *r)
{
    struct kv_read *scan = s->request.m.reads;
    struct arena *a = &s->request.arena;
    const struct bytes next = !r->more     ? scan->hi
                              : r->n_pairs ? scanner_key_after(r->pairs[r->n_pairs - 1].key, a)
                                           : arena_copy(a, r->value);
    if (r->more && bytes_cmp(next, scan->key) <= 0)
        return false;
    scan->key = next;
    s->done = bytes_cmp(next, scan->hi) >= 0;
    return true;
}

/* It runs a copy of the request, because a run changes its transaction. */
static int run_page(struct scanner *s)
{
    ASSERT(s->request.m.n_reads == 1 && s->stall_error < 0);
    txn_finish(&s->page);
    s->page = s->request;
    s->page.arena = (struct arena){0};
    s->page.cap_reads = 1;
    s->page.m.reads = arena_array(&s->page.arena, 1, sizeof(struct kv_read));
    s->page.m.reads[0] = s->request.m.reads[0];
    s->taken = 0;
    int err = s->run(s->ctx, &s->page);
    return err >= 0 && s->page.reply.n_reads != 1 ? s->stall_error : err;
}

const struct kv_result *scanner_next_page(struct scanner *s)
{
    for (unsigned stalls = 0; !s->done && s->err == 0;) {
        s->err = stalls < STALLS_MAX ? run_page(s) : s->stall_error;
        if (s->err)
            break;
        const struct kv_result *r = s->page.reply.reads;
        stalls = advance(s, r) ? 0 : stalls + 1;
        if (stalls == 0 && (r->n_pairs > 0 || s->done))
            return r;
    }
    return NULL;
}

const struct kv_pair *scanner_next(struct scanner *s)
{
    const struct kv_result *r = s->err ? NULL : s->page.reply.reads;
    if (!r || s->taken == r->n_pairs)
        r = scanner_next_page(s);
    return r && r->n_pairs > 0 ? &r->pairs[s->taken++] : NULL;
}

void scanner_finish(struct scanner *s)
{
    txn_finish(&s->page);
    txn_finish(&s->request);
}
