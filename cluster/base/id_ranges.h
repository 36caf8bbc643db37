/* SPDX-License-Identifier: Apache-2.0 */
/* id_ranges.h - the user or group IDs that a workstation's certificate names. */
#pragma once

#include <stdint.h>

#define ID_RANGES_MAX 8
#define ID_NOBODY     65534

struct id_ranges {
    unsigned n;
    struct id_range {
        uint32_t first, last;
    } at[ID_RANGES_MAX];
};

/* Nobody is in no range, since all workstations share that ID. */
static inline bool id_ranges_contain(const struct id_ranges *r, uint32_t id)
{
    for (unsigned i = 0; i < r->n && id != ID_NOBODY; i++)
        if (r->at[i].first <= id && id <= r->at[i].last)
            return true;
    return false;
}
