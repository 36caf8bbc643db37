/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/lookalike.h"

#include <stdint.h>
#include <string.h>

#define MINUS_SIGN 0x2212
#define APOSTROPHE 0x2019

static bool is_invisible(const char *text, const char *at)
{
    gunichar c = g_utf8_get_char(at);
    if (c == ' ' || c == '\t' || c == '\n')
        return false;
    if (at > text && (at[-1] == '[' || (at[-1] & *g_utf8_next_char(at) & 0x80)))
        return false;
    return g_unichar_isspace(c) || g_unichar_iscntrl(c) || g_unichar_type(c) == G_UNICODE_FORMAT;
}

gunichar lookalike_find_invisible(const char *text)
{
    if (!g_utf8_validate(text, -1, NULL))
        return *text == '\xa0' ? 0xa0 : 0;
    for (const char *p = text; *p; p = g_utf8_next_char(p))
        if (is_invisible(text, p))
            return g_utf8_get_char(p);
    return 0;
}

char *lookalike_typed(const char *text, bool punctuation)
{
    if (!g_utf8_validate(text, -1, NULL))
        return NULL;
    g_autoptr(GString) plain = g_string_new(NULL);
    for (const char *p = text; *p; p = g_utf8_next_char(p)) {
        gunichar c = g_utf8_get_char(p);
        if (is_invisible(text, p))
            g_string_append(plain,
                            g_unichar_isspace(c) && p > text && *g_utf8_next_char(p) ? " " : "");
        else if (punctuation &&
                 (c == MINUS_SIGN || g_unichar_type(c) == G_UNICODE_DASH_PUNCTUATION))
            g_string_append_c(plain, '-');
        else
            g_string_append_unichar(plain, punctuation && c == APOSTROPHE ? '\'' : c);
    }
    g_autofree char *typed = g_utf8_normalize(plain->str, -1, G_NORMALIZE_NFC);
    return *typed && strcmp(typed, text) != 0 ? g_steal_pointer(&typed) : NULL;
}

/* 0: that byte is undefined. This does without iconv, so that a job has the same result on a node without its modules. */
static gunichar windows_1252_char(uint8_t byte)
{
    static const uint16_t unlike_latin1[] = {
        0x20ac, 0,      0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
        0x2039, 0x0152, 0,      0x017d, 0,      0,      0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
        0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0,      0x017e, 0x0178};
    return byte >= 0x80 && byte < 0xa0 ? unlike_latin1[byte - 0x80] : byte;
}

static char *from_windows_1252(const char *text)
{
    g_autoptr(GString) out = g_string_new(NULL);
    for (const char *p = text; *p; p++) {
        const gunichar c = windows_1252_char((uint8_t)*p);
        if (!c)
            return NULL;
        g_string_append_unichar(out, c);
    }
    return g_strdup(out->str);
}

static char *to_windows_1252(const char *text)
{
    g_autoptr(GString) out = g_string_new(NULL);
    for (const char *p = text; *p; p = g_utf8_next_char(p)) {
        uint8_t byte = UINT8_MAX;
        while (byte && windows_1252_char(byte) != g_utf8_get_char(p))
            byte--;
        if (!byte)
            return NULL;
        g_string_append_c(out, (char)byte);
    }
    return g_strdup(out->str);
}

char *lookalike_recoded(const char *text)
{
    if (g_str_is_ascii(text))
        return NULL;
    if (!g_utf8_validate(text, -1, NULL))
        return from_windows_1252(text);
    g_autofree char *other = to_windows_1252(text);
    return other && !g_utf8_validate(other, -1, NULL) ? g_steal_pointer(&other) : NULL;
}
