/* SPDX-License-Identifier: Apache-2.0 */
/*
 * adopt_rules.h - moves a run from the old rules to the new ones (mr/rules.h), at a moment when no result can mix them.
 *
 * - A run that has not begun has nothing to discard.
 * - A job of items keeps the finished ones, in a resume and in an update, because their side effects must not repeat.
 *   For the same reason it keeps its partitions, and begins no update. The next one runs all its reduces.
 * - Any other incremental job does all its work again. Its result stays until the next replaces it.
 * - All other runs end under the old rules.
 *
 * The flag is set last, so another coordinator can repeat an interrupted step. Errors are the codes of err.h.
 */
#pragma once

#include "mr/service/coord/coord_impl.h"

/* True if the job is queued with the old rules, and may change to the new ones now. It has j->spec. */
bool adopt_rules_is_due(const struct coord *c, const struct coord_job *j);
/* Afterwards j is out of date. */
NODISCARD int adopt_rules(struct coord *c, struct coord_job *j);

/* True if the job should not be planned yet, because the level is about to rise. A new cluster begins at the old
 * level, and its first jobs would otherwise run unconfined. */
bool adopt_rules_is_near(const struct coord *c, const struct coord_job *j);
