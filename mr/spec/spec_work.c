/* SPDX-License-Identifier: Apache-2.0 */
/* What a job does. */
#include "mr/spec/spec_keys.h"

#include <string.h>
#include "mr/base/record.h"

/* `native: PATH ARGUMENT...`: value is what follows the colon. */
static char *set_library(struct spec_command *c, const char *value)
{
    if (!value[strspn(value, " \t\n")] || !g_shell_parse_argv(value, NULL, &c->args, NULL))
        return g_strdup("native: needs the path of a library (for example native: /lib/x.so)");
    c->library = g_strconcat(*c->args[0] == '/' ? "" : "/", c->args[0], NULL);
    return NULL;
}

static char *set_command(struct spec *s, struct spec_command *c, const char *value)
{
    if (!*value)
        return g_strdup("needs a command or a built-in");
    c->text = g_strdup(value);
    if (g_str_has_prefix(value, "native:"))
        return set_library(c, value + strlen("native:"));
    return *value == '@' ? spec_set_builtin(s, c) : NULL;
}

char *spec_set_map(struct spec *s, const char *value)
{
    return set_command(s, &s->map, value);
}

char *spec_set_reduce(struct spec *s, const char *value)
{
    return strcmp(value, "none") == 0 ? NULL : set_command(s, &s->reduce, value);
}

char *spec_set_combine(struct spec *s, const char *value)
{
    if (strcmp(value, "auto") == 0)
        return NULL;
    s->combine = false;
    if (strcmp(value, "none") == 0)
        return NULL;
    if (g_str_has_prefix(value, "native:"))
        return g_strdup("a native reduce uses its library's combine function (remove this key)");
    if (!*value || *value == '@')
        return g_strdup("needs a command, auto or none (built-ins combine by themselves)");
    s->combiner = g_strdup(value);
    return NULL;
}

char *spec_set_reduces(struct spec *s, const char *value)
{
    s->auto_reduces = strcmp(value, "auto") == 0;
    return s->auto_reduces ? NULL : spec_read_number(value, 1, PARTITIONS_MAX, &s->reduces);
}

char *spec_set_repeat(struct spec *s, const char *value)
{
    if (!s->stage)
        return g_strdup("only a later stage can read its own output (put it after then:)");
    return spec_read_number(value, 1, SPEC_STAGES_MAX - 1, &s->repeat);
}

char *spec_set_mode(struct spec *s, const char *value)
{
    bool keep = strcmp(value, "keep") == 0;
    s->check = strcmp(value, "check") == 0;
    s->in_order = strcmp(value, "local") == 0;
    s->incremental |= keep;
    if (s->check || keep || s->in_order || strcmp(value, "run") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is not run, keep, check or local", value);
}
