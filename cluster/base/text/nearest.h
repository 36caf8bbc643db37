/* SPDX-License-Identifier: Apache-2.0 */
/*
 * nearest.h - "did you mean": the known name that is nearest to a mistyped word. Pure.
 *
 * A letter that is missing, added or wrong counts one, and so do two neighbours that changed
 * places; a third of the letters may be wrong. The beginning of a name counts as one mistake,
 * and wins a tie.
 */
#pragma once

/* One of the names, which end with NULL; the first of several that are equally near; NULL if none
 * is near. */
const char *nearest_name(const char *word, const char *const names[]);
/* True if they differ by exactly one letter or swap. A beginning gets no discount here. */
bool is_one_typo_from(const char *word, const char *name);
