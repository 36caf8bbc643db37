/* SPDX-License-Identifier: Apache-2.0 */
/* search.h - searches in lists: linear in a few ids, binary in sorted lists of any type. */
#pragma once

#include "cluster/base/defs.h"

static inline bool ids_have(const uint32_t *ids, unsigned n, uint32_t id)
{
    for (unsigned i = 0; i < n; i++)
        if (ids[i] == id)
            return true;
    return false;
}

/* For qsort and the like. */
static inline int compare_u64(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* The place of the first of N elements that is not BELOW; N: there is none. BELOW is an expression
 * of the place I, and holds for all elements before that one. */
/* NOLINTBEGIN(bugprone-macro-parentheses): I is a name */
#define LOWER_BOUND(I, N, BELOW)                                                                   \
    ({                                                                                             \
        __typeof__((N) + 0) lo_ = 0, hi_ = (N);                                                    \
        while (lo_ < hi_) {                                                                        \
            __typeof__(lo_) I = lo_ + (hi_ - lo_) / 2;                                             \
            if (BELOW)                                                                             \
                lo_ = I + 1;                                                                       \
            else                                                                                   \
                hi_ = I;                                                                           \
        }                                                                                          \
        lo_;                                                                                       \
    })

/* In a GArray of TYPE that is sorted by FIELD: the place of KEY, and its element or NULL. */
#define SORTED_PLACE(ARRAY, TYPE, FIELD, KEY)                                                      \
    LOWER_BOUND(i_, (ARRAY)->len, g_array_index(ARRAY, TYPE, i_).FIELD < (KEY))
#define SORTED_FIND(ARRAY, TYPE, FIELD, KEY)                                                       \
    ({                                                                                             \
        const guint at_ = SORTED_PLACE(ARRAY, TYPE, FIELD, KEY);                                   \
        TYPE *found_ = at_ < (ARRAY)->len ? &g_array_index(ARRAY, TYPE, at_) : NULL;               \
        found_ && found_->FIELD == (KEY) ? found_ : NULL;                                          \
    })
/* NOLINTEND(bugprone-macro-parentheses) */
