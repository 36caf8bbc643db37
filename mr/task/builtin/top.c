/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/top.h"

struct top_key {
    uint64_t number; /* in the order of coming */
    GBytes *key, *result;
};

static struct bytes view(GBytes *b)
{
    gsize n;
    const void *p = g_bytes_get_data(b, &n);
    return bytes_of(p, n);
}

static void free_key(void *key)
{
    g_bytes_unref(((struct top_key *)key)->key);
    g_bytes_unref(((struct top_key *)key)->result);
}

void top_init(struct top *t, unsigned n)
{
    *t = (struct top){.n = n, .best = g_array_new(FALSE, FALSE, sizeof(struct top_key))};
    g_array_set_clear_func(t->best, free_key);
}

void top_finish(struct top *t)
{
    if (t->best)
        g_array_unref(t->best);
    t->best = NULL;
}

static int by_value(const void *a, const void *b)
{
    const struct top_key *x = a, *y = b;
    int c = partial_compare(view(y->result), view(x->result));
    return c ? c : (x->number > y->number) - (x->number < y->number);
}

static int by_key(const void *a, const void *b)
{
    const struct top_key *x = a, *y = b;
    return bytes_cmp(view(x->key), view(y->key));
}

/* Sorts, and forgets all but the first n. */
static void cut(struct top *t)
{
    g_array_sort(t->best, by_value);
    if (t->best->len < t->n)
        return;
    g_array_set_size(t->best, t->n);
    t->least = g_array_index(t->best, struct top_key, t->n - 1).result;
}

void top_add(struct top *t, struct bytes key, struct bytes result)
{
    if (t->least && partial_compare(result, view(t->least)) <= 0)
        return;
    const struct top_key k = {t->seen++, g_bytes_new(key.p, key.n),
                              g_bytes_new(result.p, result.n)};
    g_array_append_val(t->best, k);
    if (t->best->len == 2 * t->n)
        cut(t);
}

void top_each(struct top *t, enum top_order order,
              void (*put)(void *ctx, struct bytes key, struct bytes result), void *ctx)
{
    cut(t);
    if (order == TOP_BY_KEY)
        g_array_sort(t->best, by_key);
    for (guint i = 0; i < t->best->len; i++) {
        const struct top_key *k = &g_array_index(t->best, struct top_key, i);
        put(ctx, view(k->key), view(k->result));
    }
}
