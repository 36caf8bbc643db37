/* SPDX-License-Identifier: Apache-2.0 */
/* Advice for a command that has failed because a program or a file is not where its author expects it. */
#include "mr/service/worker/attempt_impl.h"
#include "mr/side_inputs.h"

#include <string.h>

#define WORD_ENDS      " \t\n|&;<>()'\"`="
#define EXIT_NO_EXEC   126
#define EXIT_NOT_FOUND 127
#define LOOKUPS_MAX    20

/* Would the command be valid with an @ before it? */
static bool is_builtin_without_at(const char *key, const char *command)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    g_autofree char *text = g_strdup_printf("input: /in\n%s: @%s\n", key, command);
    return spec_parse("spec", text, strlen(text), &spec, NULL) == 0;
}

/* Does a line of standard error say that `name` is missing? Interpreters may print its whole path. The
 * first word of a line is the program that complains. */
static bool is_reported_missing(const char *errors, const char *name)
{
    g_autofree char *quoted = g_regex_escape_string(name, -1);
    g_autofree char *pattern =
        g_strdup_printf("^(?=.*(not found|No such file)).*[ /'\"`]%s([:'\"]| \\(| for |$)", quoted);
    return g_regex_match_simple(pattern, errors, G_REGEX_RAW | G_REGEX_MULTILINE, 0);
}

static bool is_side_input(const struct spec *spec, const char *name)
{
    for (guint i = 0; i < spec->files->len; i++)
        if (strcmp(((const struct spec_file *)spec->files->pdata[i])->name, name) == 0)
            return true;
    return false;
}

/* word: a relative path or a program. name: the same without "./". */
static char *advise_word(struct attempt *a, const char *word, const char *name)
{
    const bool is_program = a->end.exit_code == EXIT_NOT_FOUND;
    if (*word == '@' && is_program)
        return g_strdup(
            "a built-in cannot be part of a shell command: make it the whole map or reduce");
    if (is_side_input(a->spec, name)) {
        if (!is_program)
            return NULL;
        return word == name
                   ? g_strdup_printf("write ./%s in the command", name)
                   : g_strdup_printf("the node may lack the interpreter in the first line of "
                                     "%s, or that line ends with CR LF",
                                     name);
    }
    g_autofree char *path = g_strconcat("/", name, NULL);
    const char *found = side_input_path(a->door->volume, &a->who.reads, path);
    if (!found && !strchr(word, '.'))
        return NULL;
    const char *base = strrchr(path, '/');
    return g_strdup_printf(
        "commands run in a directory of their own: %swrite \"files: %s%s\", and .%s in "
        "the command",
        found ? "" : "to bring a file from this file system, ", found ? "" : "/DIR",
        found ? found : base, base);
}

/* The shell expands it, and then complains of a path in the task's directory. */
static bool is_missing_in_home(const char *word, const char *errors)
{
    const char *rest = strchr(word, '/');
    return (g_str_has_prefix(word, "~/") || g_str_has_prefix(word, "$HOME/") ||
            g_str_has_prefix(word, "${HOME}/")) &&
           rest[1] && g_utf8_validate(rest, -1, NULL) && is_reported_missing(errors, rest + 1);
}

static char *advise_relative(struct attempt *a, const char *command, const char *errors)
{
    g_auto(GStrv) words = g_strsplit_set(command, WORD_ENDS, -1);
    char *advice = NULL;
    unsigned lookups = 0;
    for (char **w = words; *w && !advice && lookups < LOOKUPS_MAX; w++) {
        if (is_missing_in_home(*w, errors))
            return g_strdup("~ and $HOME are the task's own directory, not your home: list the "
                            "file in \"files\", or write its whole path");
        const char *name = g_str_has_prefix(*w, "./") ? *w + 2 : *w;
        if (!name[strspn(name, ".")] || *name == '/' || !g_utf8_validate(name, -1, NULL) ||
            !is_reported_missing(errors, name))
            continue;
        lookups++;
        advice = advise_word(a, *w, name);
    }
    return advice;
}

static char *advise_chmod(const struct spec *spec, const char *errors)
{
    for (guint i = 0; i < spec->files->len; i++) {
        const struct spec_file *f = spec->files->pdata[i];
        g_autofree char *denied = g_strdup_printf("./%s: Permission denied", f->name);
        if (strstr(errors, denied))
            return g_strdup_printf("make %s executable with chmod +x", f->path);
    }
    return NULL;
}

static char *advise(struct attempt *a, const char *errors)
{
    for (guint i = 0; i < a->missing->len; i++) {
        const char *path = a->missing->pdata[i];
        const char *found = side_input_path(a->door->volume, &a->who.reads, path);
        if (found)
            return g_strdup_printf(
                "the node has no %s: write \"files: %s\", and .%s in the command", path, found,
                strrchr(found, '/'));
    }
    const char *key = a->kind == TASK_MAP ? "map" : "reduce";
    const char *command = a->kind == TASK_MAP ? a->spec->map.text : a->spec->reduce.text;
    if (!command || a->end.exit_code <= 0)
        return NULL;
    if (a->end.exit_code == EXIT_NO_EXEC)
        return advise_chmod(a->spec, errors);
    /* Most nodes have a top(1), but no job means it. */
    if ((a->end.exit_code == EXIT_NOT_FOUND || g_str_has_prefix(command, "top ")) &&
        is_builtin_without_at(key, command))
        return g_strdup_printf("for the built-in, write \"%s: @%s\"", key, command);
    return advise_relative(a, command, errors);
}

void attempt_hint(struct attempt *a, const char *errors)
{
    g_autofree char *advice = advise(a, errors);
    const size_t at = strlen(a->msg.text);
    if (advice)
        g_snprintf(a->msg.text + at, sizeof a->msg.text - at, "; %s", advice);
}
