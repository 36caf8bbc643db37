/* SPDX-License-Identifier: Apache-2.0 */
/*
 * combine_command.h - the command of `combine`: gets the output of a map task as a reduce would, and
 * what it writes is the output instead.
 */
#pragma once

#include "mr/task/sort/sort_key.h"

/* A collector_combiner (collect.h) whose ctx is a struct sort_key_builder. */
NODISCARD int combine_command(void *sort_key_builder, int spill, struct errmsg *msg);
