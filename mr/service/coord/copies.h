/* SPDX-License-Identifier: Apache-2.0 */
/*
 * copies.h - finds the new files that have the contents of finished inputs which are gone, as after `cp a b; rm a`
 * or `gzip a`. It reads files (file_digest.h).
 *
 * A file is read only if it has the size of such an input, or if it is compressed and such an input was not. Reading
 * stops after the head unless that, or the name, matches. How often a file is read does not depend on the number of
 * inputs that it could match. A new file stands for at most one input: if several have its contents, one with its name
 * is preferred.
 */
#pragma once

#include "mr/finished_files.h"
#include "mr/service/coord/file_digest.h"

#define COPIES_HOURS_MAX 1 /* Other resumes may be waiting for it. */

/* gone: of struct finished_file; fresh: of struct listed_file. Sets ret[i] to the copy of gone[i], or to NULL.
 * -ERR_CONFIG with msg: a name suggests a copy, and the contents cannot be compared; or the time is up.
 * Others are codes of err.h. */
NODISCARD int copies_find(const struct digest_reader *r, const struct input_survey *s,
                          const GPtrArray *gone, const GPtrArray *fresh,
                          const struct listed_file **ret, struct errmsg *msg);
