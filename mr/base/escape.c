/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/escape.h"

static bool is_safe(gunichar c, bool lines)
{
    if (c == '\t' || (c == '\n' && lines))
        return true;
    return !g_unichar_iscntrl(c) && !(c >= 0x202a && c <= 0x202e) && !(c >= 0x2066 && c <= 0x2069);
}

static void append(GString *s, struct bytes text, bool lines)
{
    while (text.n) {
        gunichar c = g_utf8_get_char_validated((const char *)text.p, (gssize)text.n);
        bool valid = c != (gunichar)-1 && c != (gunichar)-2;
        size_t n = valid && c ? (size_t)g_unichar_to_utf8(c, NULL) : 1;
        if (valid && is_safe(c, lines))
            g_string_append_len(s, (const char *)text.p, (gssize)n);
        else
            for (size_t i = 0; i < n; i++)
                g_string_append_printf(s, "\\x%02x", text.p[i]);
        text.p += n;
        text.n -= n;
    }
}

void escape_line(GString *s, struct bytes text)
{
    append(s, text, false);
}

void escape_lines(GString *s, struct bytes text)
{
    append(s, text, true);
}

void escape_field(GString *s, struct bytes text)
{
    size_t from = 0;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] != '\t' && text.p[i] != '\\')
            continue;
        escape_line(s, bytes_of(text.p + from, i - from));
        g_string_append_printf(s, "\\x%02x", text.p[i]);
        from = i + 1;
    }
    if (from < text.n)
        escape_line(s, bytes_of(text.p + from, text.n - from));
}
