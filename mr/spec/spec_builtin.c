/* SPDX-License-Identifier: Apache-2.0 */
/* The maps and reduces that need no command, as a spec names them. */
#include "mr/spec/spec_keys.h"

#include <regex.h>
#include <string.h>
#include "cluster/base/text/nearest.h"
#include "mr/base/pattern.h"

static char *set_words(struct spec *s UNUSED, struct spec_command *c, char **args)
{
    for (; *args; args++) {
        if (strcmp(*args, "-i") != 0)
            return g_strdup_printf("@words: unknown argument \"%s\" (valid: -i)", *args);
        c->fold = true;
    }
    return NULL;
}

static char *check_pattern(const struct spec_command *c)
{
    enum pattern_cost cost = pattern_cost(c->pattern);
    if (cost == PATTERN_LARGE)
        return g_strdup("@grep: the pattern is too large (use grep -E as a command)");
    if (cost == PATTERN_OPEN) /* the tasks will see */
        return NULL;
    regex_t re;
    int rc = regcomp(&re, c->pattern, REG_EXTENDED | REG_NOSUB | (c->fold ? REG_ICASE : 0));
    if (rc) {
        char why[120];
        regerror(rc, &re, why, sizeof why);
        return g_strdup_printf("@grep: bad pattern '%s': %s", c->pattern, why);
    }
    regfree(&re);
    return NULL;
}

/* The words of a built-in are quoted as for a shell, which turns \. into a dot. */
static char *check_quoting(const char *text)
{
    char quote = 0;
    for (const char *p = text; *p; p++) {
        if (*p == quote) {
            quote = 0;
        } else if (!quote && (*p == '\'' || *p == '"')) {
            quote = *p;
        } else if (*p == '\\' && quote != '\'' && p[1]) {
            p++;
            if (quote ? *p == '$' : g_ascii_isalnum(*p) || strchr(".[]()*+?{}|^$<>", *p))
                return g_strdup_printf("@grep: the backslash of \\%c would be lost (put the "
                                       "pattern in single quotes)",
                                       *p);
        }
    }
    return NULL;
}

static char *set_grep(struct spec *s UNUSED, struct spec_command *c, char **args)
{
    for (; *args && **args == '-' && (*args)[1]; args++) {
        if (strcmp(*args, "--") == 0) {
            args++;
            break;
        }
        for (const char *f = *args + 1; *f; f++) {
            if (*f == 'i')
                c->fold = true;
            else if (*f == 'v')
                c->invert = true;
            else if (*f == 'n')
                c->number = true;
            else
                return g_strdup_printf("@grep: unknown option -%c (valid: -n, -i, -v)", *f);
        }
    }
    if (!*args || args[1])
        return g_strdup("@grep: needs exactly one pattern (put it in single quotes)");
    c->pattern = g_strdup(*args);
    char *why = check_quoting(c->text);
    g_autofree char *foreign = why ? NULL : pattern_check_syntax(c->pattern, false);
    if (foreign)
        why = g_strdup_printf("@grep: %s", foreign);
    return why ? why : check_pattern(c);
}

static char *set_nothing(struct spec *s UNUSED, struct spec_command *c UNUSED, char **args)
{
    return *args ? g_strdup_printf("%s takes no argument (found \"%s\")", args[-1], *args) : NULL;
}

static char *set_select(struct spec *s, struct spec_command *c, char **args UNUSED)
{
    return spec_set_select(s, c);
}

/* Takes what the key `sort` does. */
static char *set_sort(struct spec *s, struct spec_command *c, char **args)
{
    return *args ? spec_set_sort(s, c->text + strlen(args[-1])) : NULL;
}

/* Columns have their own quoting, so they are read from the text. args: the words from `skip` on. */
static char *set_aggregates_from(struct spec *s, const char *text, unsigned skip, char **args)
{
    if (!*args || !args[1])
        return spec_set_aggregates(s, *args ? *args : "");
    for (; skip; skip--) {
        text += strcspn(text, " \t\n");
        text += strspn(text, " \t\n");
    }
    return spec_set_aggregates(s, text);
}

static char *set_aggregates(struct spec *s, struct spec_command *c, char **args)
{
    return set_aggregates_from(s, c->text, 0, args - 1);
}

/* N, and perhaps aggregates: else @count. */
static char *set_top(struct spec *s, struct spec_command *c, char **args)
{
    guint64 n;
    if (!*args || !g_ascii_string_to_unsigned(*args, 10, 1, TOP_MAX, &n, NULL))
        return g_strdup_printf("@top needs a number from 1 to %d (for example @top 10)", TOP_MAX);
    c->top = (unsigned)n;
    return set_aggregates_from(s, c->text, 2, args + 1);
}

static const struct {
    const char *name;
    enum builtin code;
    bool map, reduce;
    char *(*set)(struct spec *s, struct spec_command *c, char **args); /* args[-1] is the name */
} builtins[] = {
    {"@words", BUILTIN_WORDS, true, false, set_words},
    {"@grep", BUILTIN_GREP, true, false, set_grep},
    {"@select", BUILTIN_SELECT, true, false, set_select},
    {"@identity", BUILTIN_IDENTITY, true, true, set_nothing},
    {"@sort", BUILTIN_SORT, false, true, set_sort},
    {"@join", BUILTIN_JOIN, false, true, spec_set_join},
    {"@count", BUILTIN_COUNT, false, true, set_aggregates},
    {"@sum", BUILTIN_SUM, false, true, set_aggregates},
    {"@min", BUILTIN_MIN, false, true, set_aggregates},
    {"@max", BUILTIN_MAX, false, true, set_aggregates},
    {"@avg", BUILTIN_AVG, false, true, set_aggregates},
    {"@distinct", BUILTIN_DISTINCT, false, true, set_aggregates},
    {"@uniq", BUILTIN_UNIQ, false, true, set_nothing},
    {"@top", BUILTIN_COUNT, false, true, set_top},
};

static char *unknown(const char *name)
{
    const char *names[ARRAY_LEN(builtins) + 1] = {NULL};
    for (unsigned i = 0; i < ARRAY_LEN(builtins); i++)
        names[i] = builtins[i].name;
    const char *near = nearest_name(name, names);
    if (near)
        return g_strdup_printf("%s: unknown built-in (did you mean \"%s\"?)", name, near);
    char *all = g_strjoinv(" ", (char **)(uintptr_t)names);
    char *why = g_strdup_printf("%s: unknown built-in (valid: %s)", name, all);
    g_free(all);
    return why;
}

static char *set_one(struct spec *s, struct spec_command *c, char **argv)
{
    unsigned i = 0;
    while (i < ARRAY_LEN(builtins) && strcmp(argv[0], builtins[i].name) != 0)
        i++;
    if (i == ARRAY_LEN(builtins))
        return unknown(argv[0]);
    if (c == &s->map && builtins[i].code == BUILTIN_JOIN)
        return g_strdup(
            "@join is a reduce, not a map (write reduce: @join, and process its rows in "
            "another stage, after then:)");
    if (c == &s->map && !builtins[i].map)
        return g_strdup_printf("%s is a reduce, not a map (use @identity or @words here)", argv[0]);
    if (c == &s->reduce && !builtins[i].reduce)
        return g_strdup_printf("%s is a map, not a reduce (use @count, @sum or @identity here)",
                               argv[0]);
    c->builtin = builtins[i].code;
    return builtins[i].set(s, c, argv + 1);
}

char *spec_set_builtin(struct spec *s, struct spec_command *c)
{
    char **argv = NULL;
    GError *err = NULL;
    if (!g_shell_parse_argv(c->text, NULL, &argv, &err)) {
        char *why = g_strdup(err->message);
        g_error_free(err);
        return why;
    }
    char *why = set_one(s, c, argv);
    g_strfreev(argv);
    return why;
}
