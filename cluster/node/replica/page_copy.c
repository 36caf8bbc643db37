/* SPDX-License-Identifier: Apache-2.0 */
/* The answering member's side of page_repair.h. */
#include "cluster/node/replica/page_repair.h"
#include "cluster/node/link/request.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/damaged_inputs.h"

#define WHOLE_VALUE_PAGES 8

/* A value that was deleted or truncated here counts as lacking: the asker will soon apply that
 * change, too. */
static bool is_lacking(int err)
{
    return store_is_value_damage(err) || err == -ERR_NOT_FOUND;
}

/* `input`: the value, if it is remembered. */
static int read_pages(struct group *g, const struct msg_page_ask *m, struct bytes input,
                      struct msg_page_copy *copy)
{
    struct arena *a = &g->node->scratch;
    const struct page_set *wanted = (const struct page_set *)m->pages.p;
    struct page_set *have = arena_zalloc(a, sizeof(*have));
    uint8_t *to = arena_zalloc(a, (size_t)page_set_count(wanted) * PAGE_BYTES);
    int result = 0;
    /* Many pages are read at once. Only if one of the value's is bad are they read one by one. */
    if (input.n == 0 && page_set_count(wanted) >= WHOLE_VALUE_PAGES &&
        kv_try_row(g->kv, cold_read_prefetch(g), m->key, NULL, a, &input) == STORE_MISS)
        return STORE_MISS;
    for (unsigned i = 0; i < VALUE_PAGES_MAX; i++) {
        const struct store_part part = {i * PAGE_BYTES, PAGE_BYTES};
        struct bytes page = store_part_of(input, part);
        if (!page_set_has(wanted, i))
            continue;
        int err =
            input.n > 0 ? 0 : kv_try_row(g->kv, cold_read_prefetch(g), m->key, &part, a, &page);
        if (err < 0 && !is_lacking(err) && result != STORE_MISS)
            result = err;
        if (page.n == 0)
            continue;
        memcpy(to + (size_t)page_set_count(have) * PAGE_BYTES, page.p, page.n);
        page_set_add(have, i);
    }
    copy->pages = bytes_of(have, sizeof(*have));
    copy->bytes = bytes_of(to, (size_t)page_set_count(have) * PAGE_BYTES);
    return result;
}

static int read_plain(struct group *g, const struct msg_page_ask *m, struct bytes input,
                      struct msg_page_copy *copy)
{
    copy->bytes = input;
    int err = input.n > 0 ? 0
                          : kv_try_row(g->kv, cold_read_prefetch(g), m->key, NULL,
                                       &g->node->scratch, &copy->bytes);
    copy->pages = m->pages;
    return is_lacking(err) ? 0 : err;
}

/* A state that differed in a scrub may be the wrong one, and not every copy can be checked. */
static bool can_answer(const struct group *g, raft_index index)
{
    return g && g->store && !group_is_paused(g) && g->applied >= index && !PARTS_ANY(g, distrusts);
}

int serve_page_ask(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_page_ask m;
    if (dec_page_ask(body, &n->scratch, &m) < 0 || m.pages.n != sizeof(struct page_set))
        return MALFORMED;
    const bool is_plain = page_set_count((const struct page_set *)m.pages.p) == 0;
    if (!is_plain && !store_is_editable(m.key))
        return MALFORMED;
    struct group *g = node_group(n, m.gid);
    if (!can_answer(g, m.index))
        return 0; /* it asks again */
    const struct bytes input = inputs_find(g, m.index, m.key);
    struct msg_page_copy copy = {
        .gid = m.gid, .ticket = m.ticket, .index = input.n > 0 ? m.index : g->applied};
    int err = (is_plain ? read_plain : read_pages)(g, &m, input, &copy);
    if (err == STORE_MISS)
        (void)!cold_read_park_frame(g, c, id, MSG_page_ask, body);
    else if (err < 0)
        (void)!damage_read_failed(g, err);
    else
        CONN_ANSWER(n, c->token, page_copy, 0, &copy);
    return 0;
}
