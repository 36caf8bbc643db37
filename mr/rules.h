/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rules.h - which rules a run follows: those of this release, or those of 0.7.0.
 *
 * The two give different results for some specs (raftfs-upgrade(7)), and one result must not mix them. So a run has
 * the old rules until job_record.new_rules is set. That happens only from level 11 on, when no node of 0.7.0 is left:
 * at the submission, or when the run begins, is resumed or maps its input again (service/coord/adopt_rules.h).
 *
 * Code tests spec.old_rules, once for each rule. The next release deletes this file and those tests.
 */
#pragma once

#include "mr/schema.h"
#include "mr/spec/spec.h"

static inline bool level_has_new_rules(unsigned level)
{
    return level >= LEVEL_11;
}

/* As spec_parse_stage, for the spec of a run and with its rules. */
NODISCARD static inline int job_parse_stage(const struct job_record *j, unsigned stage,
                                            struct spec **ret, struct errmsg *msg)
{
    const int rc = spec_parse_stage("spec", (const char *)j->spec.p, j->spec.n, stage, ret, msg);
    if (rc == 0)
        spec_use_old_rules(*ret, !j->new_rules);
    return rc;
}
