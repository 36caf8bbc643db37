/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/nearest.h"

#include <string.h>
#include "cluster/base/defs.h"

#define LENGTH_MAX 63 /* longer names are not compared */
#define PREFIX_MIN 3

/* Edit distance in which a swap of neighbours counts one (optimal string alignment). Three rows of
 * the table are enough: the one being filled, and two above it. */
static size_t distance(const char *a, size_t na, const char *b, size_t nb)
{
    size_t rows[3][LENGTH_MAX + 1];
    for (size_t j = 0; j <= nb; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= na; i++) {
        size_t *row = rows[i % 3], *above = rows[(i - 1) % 3], *before = rows[(i + 1) % 3];
        row[0] = i;
        for (size_t j = 1; j <= nb; j++) {
            size_t replaced = above[j - 1] + (a[i - 1] != b[j - 1]);
            row[j] = MIN(replaced, MIN(above[j], row[j - 1]) + 1);
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = MIN(row[j], before[j - 2] + 1);
        }
    }
    return rows[na % 3][nb];
}

const char *nearest_name(const char *word, const char *const names[])
{
    const char *found = NULL;
    size_t n = strlen(word), best = SIZE_MAX;
    for (; *names && n <= LENGTH_MAX; names++) {
        size_t length = strlen(*names), shorter = MIN(n, length);
        if (length > LENGTH_MAX)
            continue;
        size_t d = distance(word, n, *names, length);
        if (shorter >= PREFIX_MIN && memcmp(word, *names, shorter) == 0)
            d = MIN(d, 1);
        const size_t rank = 2 * d + (strncmp(word, *names, n) != 0);
        if (rank < best && d <= MAX((MAX(n, length) + 1) / 3, 1)) {
            best = rank;
            found = *names;
        }
    }
    return found;
}

bool is_one_typo_from(const char *word, const char *name)
{
    return strlen(name) <= LENGTH_MAX && distance(word, strlen(word), name, strlen(name)) == 1;
}
