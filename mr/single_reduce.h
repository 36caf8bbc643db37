/* SPDX-License-Identifier: Apache-2.0 */
/*
 * single_reduce.h - a reduce command runs once, unless the spec has `reduces` or `partition`.
 *
 * Otherwise the result of `wc -l` or `sort | head` would depend on the size of the input. Only the author knows
 * whether a command groups by key, so messages suggest `reduces: auto` where it would help.
 */
#pragma once

#include "mr/schema.h"
#include "mr/spec/spec.h"

#define REDUCE_INPUT_BYTES MIB(64) /* for which `reduces: auto` makes one task */
#define SINGLE_REDUCE_ADVICE                                                                       \
    "one task reduces all input (if the command treats each key by itself, write reduces: auto)"

/* Under the new rules. `sort: -u` can imply `partition: range`, which then says nothing about the command. */
static inline bool spec_reduces_once(const struct spec *s)
{
    return spec_runs(&s->reduce) && !s->reduces && !s->auto_reduces &&
           (!s->partition_text || (s->range && s->sort.unique));
}

/* Of the present stage, if spec_reduces_once. */
static inline bool single_reduce_is_large(const struct job_record *j)
{
    return j->reduces == 1 && j->input_bytes > REDUCE_INPUT_BYTES;
}
