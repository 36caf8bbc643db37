/* SPDX-License-Identifier: Apache-2.0 */
/* first_files.h - chooses the files that a job's headings are read from (mr/task/builtin/headings.h). Pure. */
#pragma once

#include "mr/schema.h"
#include "mr/spec/spec.h"

#define FIRST_FILES 4 /* of each side, for some may have no record */

/* {0} is empty. */
struct first_files {
    struct split_record
        splits[JOIN_SIDES * FIRST_FILES]; /* the beginning of each; paths borrowed */
    uint32_t n, of_side[JOIN_SIDES];
    uint32_t round, passed[JOIN_SIDES]; /* the files of earlier rounds are passed over */
};

/* Takes splits in the order of the map tasks. */
void first_files_add(struct first_files *f, const struct spec *s, const struct split_record *splits,
                     size_t n);

/* How many sides have names in these encoded headings? */
unsigned first_files_named_sides(struct bytes headings);
/* After the files were read. True: none of a side had a header, and commands need one, so add the same
 * splits again and read the next files. */
bool first_files_next_round(struct first_files *f, const struct spec *s, struct bytes headings);
