/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/age.h"

#include <inttypes.h>

const char *age_text(uint64_t s, char text[AGE_TEXT_MAX])
{
    static const struct {
        uint64_t seconds;
        const char *name;
    } units[] = {{86400, "day"}, {3600, "hour"}, {60, "minute"}, {1, "second"}};
    size_t i = 0;
    while (i + 1 < ARRAY_LEN(units) && s < 2 * units[i].seconds)
        i++;
    g_snprintf(text, AGE_TEXT_MAX, "%" PRIu64 " %s%s", s / units[i].seconds, units[i].name,
               s == 1 ? "" : "s");
    return text;
}

uint64_t age_limit(const struct health_view *v, enum counter_id counter)
{
    uint64_t least = 0;
    for (unsigned i = 0; i < v->n; i++) {
        uint64_t limit = counter_value(v->nodes[i].reply, counter, 0);
        if (limit > 0 && (least == 0 || limit < least))
            least = limit;
    }
    return least;
}
