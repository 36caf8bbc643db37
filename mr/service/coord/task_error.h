/* SPDX-License-Identifier: Apache-2.0 */
/* task_error.h - why a task, and so its job, failed: the text of the file `error`. Pure. */
#pragma once

#include <glib.h>
#include "mr/schema.h"
#include "mr/spec/spec.h"

/* Command, exit, input, stderr, what to try. */
void task_error_text(GString *s, struct bytes name, const struct spec *spec,
                     const struct job_record *j, const struct task_record *t);
