/* SPDX-License-Identifier: Apache-2.0 */
/* named_paths.h - asks for tripwires (mr/task/confine/tripwires.h) at the hidden paths that a spec spells out. */
#pragma once

#include <glib.h>

struct attempt;

/* Adds to the arguments of a confined attempt's process. It looks up no path. */
void attempt_pass_named_paths(const struct attempt *a, GPtrArray *argv);
