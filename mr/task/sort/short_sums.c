/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/sort/short_sums.h"

#define SIZE_FIRST 1024

void short_sums_init(struct short_sums *s)
{
    *s = (struct short_sums){.size = SIZE_FIRST, .at = g_new0(struct short_sum, SIZE_FIRST)};
}

void short_sums_finish(struct short_sums *s)
{
    g_free(s->at);
    *s = (struct short_sums){0};
}

void short_sums_clear(struct short_sums *s)
{
    if (s->used)
        memset(s->at, 0, s->size * sizeof *s->at);
    s->used = 0;
}

static void double_size(struct short_sums *s)
{
    struct short_sums old = *s;
    s->size *= 2;
    s->at = g_new0(struct short_sum, s->size);
    for (size_t i = 0; i < old.size; i++) {
        const struct short_sum *x = &old.at[i];
        struct short_key k = {x->a, x->b, short_hash(x->a, x->b)};
        if (short_sum_is(x))
            *short_sums_find(s, &k) = *x;
    }
    g_free(old.at);
}

void short_sums_put(struct short_sums *s, const struct short_key *k, int64_t n)
{
    *short_sums_find(s, k) = (struct short_sum){k->a, k->b, n};
    if (++s->used * 2 > s->size)
        double_size(s);
}

struct bytes short_sum_key(const struct short_sum *x, uint8_t buf[16])
{
    uint64_t v[2] = {htole64(x->a), htole64(x->b)};
    memcpy(buf, v, 16);
    return bytes_of(buf, buf[15] - 1u);
}
