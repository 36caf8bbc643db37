/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/legacy_tables.h"

#include "mr/spec/spec.h"

bool job_has_legacy_tables(const struct job_record *j)
{
    if (j->exact_tables)
        return false;
    struct spec *s CLEANUP(spec_destroy) = NULL;
    do {
        struct spec *before CLEANUP(spec_destroy) = TAKE(s);
        if (spec_parse_next("spec", (const char *)j->spec.p, j->spec.n, before, &s, NULL) < 0)
            return false;
    } while (!s->table.syntax && !spec_is_last_stage(s));
    return s->table.syntax != TABLE_NONE;
}
