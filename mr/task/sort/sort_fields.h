/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sort_fields.h - notices that a later stage sorts by a field that none of its lines has, which would
 * leave them unsorted. Pure.
 *
 * A task sees only some lines. Those of built-ins are all alike. Those of a command need not be, so they
 * count as wrong only if each has another separator, and no task sees the stage's. A missing field
 * that would only break ties gets a warning.
 */
#pragma once

#include "mr/base/remarks.h"
#include "mr/spec/spec.h"

/* {0} has seen no line. */
struct sort_fields {
    unsigned most;    /* fields of a line */
    unsigned lacking; /* bit i: some line lacks the usual separator i */
};

/* For each line, until `most` has reached spec->sort_fields. */
void sort_fields_add(struct sort_fields *f, struct bytes line, char sep);
/* After the last line. -ERR_CONFIG with msg. */
NODISCARD int sort_fields_check(const struct sort_fields *f, const struct spec *s,
                                struct remarks *remarks, struct errmsg *msg);
