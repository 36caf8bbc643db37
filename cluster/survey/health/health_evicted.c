/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_evicted.h"

#include "cluster/base/text/key_text.h"
#include "cluster/survey/health/age.h"
#include "cluster/survey/health/finding.h"

void health_evicted(const struct health_view *v, GArray *ret)
{
    struct arena a CLEANUP(arena_finish) = {0};
    for (uint32_t i = 0; v->evicted && i < v->evicted->n_all; i++) {
        const struct session_event *mount = &v->evicted->all[i];
        char age[AGE_TEXT_MAX];
        findings_add(
            ret, HEALTH_WELL, "evicted-mount", 0,
            "%s was evicted %s ago, and refuses all changes; to end that, " EVICTION_REMEDY,
            printable_text(&a, mount->name),
            age_text(age_of(mount->time / 1000000000, v->now_s), age));
    }
}
