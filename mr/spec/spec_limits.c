/* SPDX-License-Identifier: Apache-2.0 */
/* How the tasks of a job run, and what they may take. */
#include "mr/spec/spec_keys.h"

#include <string.h>
#include "mr/base/expansion.h"

char *spec_set_ok_exit(struct spec *s, const char *value)
{
    char **words = g_strsplit_set(value, " \t\n,", -1), *why = NULL;
    memset(s->ok_exit, 0, sizeof s->ok_exit);
    for (char **w = words; *w && !why; w++) {
        unsigned code = 0;
        if (**w && !(why = spec_read_number(*w, 0, 255, &code)))
            s->ok_exit[code / 8] |= (uint8_t)(1u << (code % 8));
    }
    g_strfreev(words);
    return why;
}

char *spec_set_pipefail(struct spec *s, const char *value)
{
    s->own_pipefail = true;
    s->pipefail = strcmp(value, "yes") == 0;
    if (s->pipefail || strcmp(value, "no") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is neither yes nor no", value);
}

char *spec_set_skip_bad(struct spec *s, const char *value)
{
    return spec_read_number(value, 0, SPEC_SKIP_MAX, &s->skip_bad);
}

char *spec_set_tries(struct spec *s, const char *value)
{
    return spec_read_number(value, 1, SPEC_TRIES_MAX, &s->tries);
}

char *spec_set_backup(struct spec *s, const char *value)
{
    s->backup = strcmp(value, "off") != 0;
    if (!s->backup || strcmp(value, "auto") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is neither auto nor off", value);
}

char *spec_set_priority(struct spec *s, const char *value)
{
    return spec_read_signed(value, PRIORITY_MAX, &s->priority);
}

char *spec_set_timeout(struct spec *s, const char *value)
{
    return spec_read_time(s, value, &s->timeout_ms);
}

char *spec_set_memory(struct spec *s, const char *value)
{
    return spec_read_size(s, value, MIB(16), &s->memory);
}

char *spec_set_disk(struct spec *s, const char *value)
{
    s->own_disk = true;
    return spec_read_size(s, value, MIB(1), &s->disk);
}

char *spec_set_expansion(struct spec *s, const char *value)
{
    guint64 ratio = EXPANSION_ANY;
    if (strcmp(value, "any") != 0 &&
        !g_ascii_string_to_unsigned(value, 10, 1, EXPANSION_ANY, &ratio, NULL))
        return g_strdup_printf("\"%s\" is neither a ratio such as 5000 nor any", value);
    s->expansion = (uint32_t)ratio;
    spec_needs(s, LEVEL_11, "remove the key expansion, whose limit does not apply yet");
    return NULL;
}

char *spec_set_cpu(struct spec *s, const char *value)
{
    uint64_t ms = 0;
    char *why = spec_read_time(s, value, &ms);
    s->cpu_s = (ms + 999) / 1000;
    return why;
}

char *spec_set_env(struct spec *s, const char *value)
{
    char **lines = g_strsplit(value, "\n", -1), *why = NULL;
    for (char **l = lines; *l && !why; l++) {
        size_t n = strspn(*l, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_");
        if (!**l)
            continue;
        if (!n || (*l)[n] != '=' || g_ascii_isdigit(**l))
            why = g_strdup_printf("\"%s\" is not NAME=value", *l);
        else if (g_str_has_prefix(*l, "MR_") || g_str_has_prefix(*l, "LD_"))
            why = g_strdup_printf("names that begin with %.3s cannot be set", *l);
        else
            g_ptr_array_add(s->env, g_strdup(*l));
    }
    g_strfreev(lines);
    return why;
}
