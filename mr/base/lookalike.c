/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/lookalike.h"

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

char *lookalike_recoded(const char *text)
{
    if (g_str_is_ascii(text))
        return NULL;
    if (!g_utf8_validate(text, -1, NULL))
        return g_convert(text, -1, "UTF-8", "WINDOWS-1252", NULL, NULL, NULL);
    g_autofree char *other = g_convert(text, -1, "WINDOWS-1252", "UTF-8", NULL, NULL, NULL);
    return other && !g_utf8_validate(other, -1, NULL) ? g_steal_pointer(&other) : NULL;
}
