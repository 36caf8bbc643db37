/* SPDX-License-Identifier: Apache-2.0 */
/*
 * legacy_tables.h - stored runs whose tasks have read tables in another way than ours do.
 *
 * A run that was submitted to a cluster with programs before 0.4.0 lacks job_record.exact_tables. All versions up to
 * 0.7.0 read its blank lines, padding and escapes as those programs did. One result must not mix both ways. So our
 * workers run no task of such a job, and our coordinator converts it (coord/convert_tables.h).
 */
#pragma once

#include "cluster/base/arena.h"
#include "mr/schema.h"

/* True if the record lacks `exact_tables`, and some stage of its spec reads a table. Pure. */
bool job_has_legacy_tables(const struct job_record *j);
/* Those programs kept the quotes of a CSV name that follows a space, as in `"id", "price"`. Returns the stored headings
 * (mr/task/builtin/headings.h) without such quotes; damaged ones stay as they are. */
struct bytes legacy_headings_unquote(struct bytes headings, struct arena *a);
