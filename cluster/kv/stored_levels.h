/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stored_levels.h - the feature levels (base/level.h) that change what an entry does.
 *
 * No running cluster is below any of them, but a stored log may be. One replica has then applied an entry
 * with the old program, and another applies it with this one. Both must get the same rows, so these checks
 * stay for good. Only group 0 knows the level.
 */
#pragma once

enum stored_level {
    STORED_LEVEL_UNSET = 1,          /* of a state without the row of the level */
    STORED_LEVEL_PLANNER_GROUPS = 7, /* more than GROUPS_MANUAL_MAX groups may exist */
    STORED_LEVEL_CATALOG_TIME = 7,   /* the catalog of snapshots records when it last changed */
    STORED_LEVEL_LOSS_RENEWED = 8,   /* a revocation renews the session's record of a loss */
    STORED_LEVEL_RESULTS_KEPT = 9,   /* a session that times out is retained (retained.h) */
};
