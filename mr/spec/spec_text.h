/* SPDX-License-Identifier: Apache-2.0 */
/* spec_text.h - where built-ins change text on its way into or out of a job. */
#pragma once

#include "mr/base/formula.h"
#include "mr/spec/spec.h"

/* Does the map convert UTF-16, and remove a byte order mark, although it reads no table? Such a file is not split. */
static inline bool spec_converts_lines(const struct spec *s)
{
    return (s->map.builtin == BUILTIN_WORDS || s->map.builtin == BUILTIN_GREP) && !s->stage &&
           s->format.kind == FORMAT_LINE && !s->table.syntax && !s->old_rules;
}

/* Is the result a report, in which built-ins guard what would be a formula? */
static inline bool spec_guards_formulas(const struct spec *s)
{
    return spec_is_last_stage(s) && s->out_header && s->records.kind == FORMAT_CSV &&
           s->records.sep != FORMULA_GUARD && !s->out_formulas && !s->old_rules;
}
