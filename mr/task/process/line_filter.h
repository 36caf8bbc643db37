/* SPDX-License-Identifier: Apache-2.0 */
/* line_filter.h - keeps archives and other containers from a map of standard filters, such as grep. */
#pragma once

#include "mr/task/io/input.h"

/* After input_examine. -ERR_FORMAT with the task's msg: the map would read this container as lines. */
NODISCARD int line_filter_check(const struct input *in);
