/* SPDX-License-Identifier: Apache-2.0 */
/*
 * convert_tables.h - makes a job with legacy tables (mr/service/legacy_tables.h) do all its work again.
 *
 * It first discards what the tasks have done, and sets `exact_tables` last. So after a crash at any point, a
 * coordinator of 0.7.0 finds a job that is all of one kind, and one of ours goes on with the conversion. The run
 * keeps its number, which mounts and readers of `wait` know. A published result stays until the next replaces it.
 */
#pragma once

#include "mr/service/coord/coord_impl.h"

/* Does the next step, for a job that is queued or running and has j->spec. Afterwards j is out of date.
 * Errors are the codes of err.h. */
NODISCARD int convert_tables(struct coord *c, struct coord_job *j);
