/* SPDX-License-Identifier: Apache-2.0 */
/* synth_text.h - open synthetic files (fs/synth.h) whose whole contents are made at open. */
#pragma once

#include "fs/synth.h"

struct synth_file {
    GString *contents;
};

static inline uint64_t synth_text_size(struct synth_file *f)
{
    return f->contents->len;
}

static inline int64_t synth_text_read(struct synth_file *f, void *p, size_t n, uint64_t off)
{
    if (off >= f->contents->len)
        return 0;
    n = MIN(n, f->contents->len - off);
    memcpy(p, f->contents->str + off, n);
    return (int64_t)n;
}

/* Users choose the names, so none may begin a line or reach the terminal as a control character. */
static inline void synth_text_append_path(GString *out, const char *path)
{
    for (const char *p = path; *p; p++)
        if (g_ascii_iscntrl(*p) || *p == '\\')
            g_string_append_printf(out, "\\%03o", (unsigned)*p);
        else
            g_string_append_c(out, *p);
}
