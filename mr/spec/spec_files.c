/* SPDX-License-Identifier: Apache-2.0 */
/* The files that tasks find in their directory, as a spec names them. */
#include "mr/spec/spec_keys.h"

#include <string.h>

#define NAME_MAX_ 255

static void free_file(void *file)
{
    struct spec_file *f = file;
    g_free(f->path);
    g_free(f->name);
    g_free(f);
}

GPtrArray *spec_files_create(void)
{
    return g_ptr_array_new_with_free_func(free_file);
}

/* Takes path and name. */
static void add(GPtrArray *files, char *path, char *name, bool in_command)
{
    struct spec_file *f = g_new(struct spec_file, 1);
    *f = (struct spec_file){.path = path, .name = name, .in_command = in_command};
    g_ptr_array_add(files, f);
}

static const struct spec_file *find_name(const GPtrArray *files, const char *name)
{
    for (guint i = 0; i < files->len; i++) {
        const struct spec_file *f = files->pdata[i];
        if (strcmp(f->name, name) == 0)
            return f;
    }
    return NULL;
}

/* --- the key `files` -------------------------------------------------------------------------- */

static bool is_name(const char *s)
{
    return *s && strlen(s) <= NAME_MAX_ && !strchr(s, '/') && strcmp(s, ".") != 0 &&
           strcmp(s, "..") != 0;
}

char *spec_add_file(GPtrArray *files, const char *word)
{
    const char *base = strrchr(word, '/');
    const char *equals =
        strrchr(base ? base : word, '='); /* a directory may have one in its name */
    size_t n = equals ? (size_t)(equals - word) : strlen(word);
    const char *name = equals ? equals + 1 : base ? base + 1 : word;
    if (!n || !is_name(name))
        return g_strdup_printf("%s is not PATH or PATH=NAME of a file", word);
    const struct spec_file *same = find_name(files, name);
    if (same)
        return g_strdup_printf("%s and %.*s would both be %s in the task's directory (rename one: "
                               "PATH=NAME)",
                               same->path, (int)n, word, name);
    if (files->len == SPEC_FILES_MAX)
        return g_strdup_printf("more than %d files", SPEC_FILES_MAX);
    add(files, g_strdup_printf("%s%.*s", *word == '/' ? "" : "/", (int)n, word), g_strdup(name),
        false);
    return NULL;
}

/* --- libraries -------------------------------------------------------------------------------- */

/* The path becomes one below the task's directory, and must not lead out of there. */
static bool leads_down(const char *path)
{
    char **names = g_strsplit(path + 1, "/", -1);
    bool ok = *names;
    for (char **n = names; *n && ok; n++)
        ok = is_name(*n);
    g_strfreev(names);
    return ok;
}

char *spec_add_library(GPtrArray *files, const struct spec_command *c)
{
    const struct spec_file *same = c->library ? find_name(files, c->library + 1) : NULL;
    if (!c->library || (same && strcmp(same->path, c->library) == 0))
        return NULL;
    if (!leads_down(c->library))
        return g_strdup_printf("native: %s is not the plain path of a library", c->library);
    if (same)
        return g_strdup_printf("native: %s and %s would both be %s in the task's directory (rename "
                               "one)",
                               c->library, same->path, same->name);
    add(files, g_strdup(c->library), g_strdup(c->library + 1), false);
    return NULL;
}

/* --- commands --------------------------------------------------------------------------------- */

/* The length of a word of a shell command, with its quotes; 0: the simple command ends. */
static size_t word_length(const char *s)
{
    size_t n = 0;
    char quote = '\0';
    for (; s[n] && (quote || !strchr(" \t\n|&;<>()", s[n])); n++) {
        if (s[n] == quote)
            quote = '\0';
        else if (!quote && (s[n] == '\'' || s[n] == '"'))
            quote = s[n];
        else if (s[n] == '\\' && quote != '\'' && s[n + 1])
            n++;
    }
    return n;
}

/* An absolute path that means itself to the shell, and leads nowhere but down. */
static bool is_plain_path(const char *s, size_t n)
{
    if (n < 2 || *s != '/' || s[n - 1] == '/')
        return false;
    for (size_t i = 0; i < n; i++) {
        if (!g_ascii_isalnum(s[i]) && (uint8_t)s[i] < 0x80 && !strchr("/._+-,:@%=", s[i]))
            return false;
        if (s[i] == '/' && (s[i + 1] == '/' || s[i + 1] == '.')) /* names with a dot are no loss */
            return false;
    }
    return true;
}

void spec_add_command_files(GPtrArray *files, const char *command)
{
    const char *s = command + strspn(command, " \t\n");
    size_t n = word_length(s);
    if (!is_plain_path(s, n))
        return;
    for (; n; s += n, s += strspn(s, " \t"), n = word_length(s)) {
        char *path = g_strndup(s, n);
        if (is_plain_path(s, n) && !find_name(files, path + 1) && files->len < 2 * SPEC_FILES_MAX)
            add(files, path, g_strdup(path + 1), true);
        else
            g_free(path);
    }
}

/* Unquoting joins a string of another language to its neighbours, as in open("/a", "r"). */
static void add_strings(GPtrArray *paths, const char *quoted)
{
    for (const char *open = quoted, *close; (open = strpbrk(open, "'\"")); open = close + 1) {
        if (!(close = strchr(open + 1, *open)))
            return;
        const bool is_word = open == quoted && !close[1], goes_on = close[1] == '/';
        if (open[1] == '/' && close > open + 2 && !is_word && !goes_on)
            g_ptr_array_add(paths, g_strndup(open + 1, (gsize)(close - open - 1)));
    }
}

/* As in /a, --in=/a, -f/a and @/a; or NULL. A slash alone after an option is a separator, as in `cut -d/`. */
static const char *path_in_word(const char *word)
{
    const char *value = strstr(word, "=/");
    if (*word == '/')
        return word;
    if (value)
        return value + 1;
    if (*word != '-' && *word != '@')
        return NULL;
    value = word + 1 + strspn(word + 1, G_CSET_a_2_z G_CSET_A_2_Z);
    return value[0] == '/' && value[1] ? value : NULL;
}

/* A quoted word may itself be a command, as after `sh -c`; those are followed `levels` deep. */
static void add_paths(GPtrArray *paths, const char *s, bool with_strings, unsigned levels)
{
    bool is_output = false;
    while (*s) {
        if (*s == '#' && !*(s += strcspn(s, "\n"))) /* A comment may have an odd quote. */
            break;
        const size_t n = word_length(s);
        if (!n) {
            is_output = *s == '>' || (is_output && strchr(" \t", *s));
            s++;
            continue;
        }
        g_autofree char *quoted = g_strndup(s, n);
        g_autofree char *word = is_output ? NULL : g_shell_unquote(quoted, NULL);
        s += n;
        is_output = false;
        if (!word)
            continue;
        const char *path = path_in_word(word);
        if (path)
            g_ptr_array_add(paths, g_strdup(path));
        if (with_strings)
            add_strings(paths, quoted);
        if (levels && word[word_length(word)])
            add_paths(paths, word, with_strings, levels - 1);
    }
}

GPtrArray *spec_command_paths(const char *command)
{
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    add_paths(paths, command, false, 2);
    return paths;
}

void spec_add_possible_paths(GPtrArray *paths, const char *command)
{
    add_paths(paths, command, true, 2);
}

static bool is_in(const GPtrArray *paths, const char *s, size_t n)
{
    for (guint i = 0; i < paths->len; i++)
        if (strlen(paths->pdata[i]) == n && memcmp(paths->pdata[i], s, n) == 0)
            return true;
    return false;
}

char *spec_command_here(const char *command, const GPtrArray *paths)
{
    const char *s = command + strspn(command, " \t\n");
    if (!is_in(paths, s, word_length(s)))
        return NULL;
    GString *out = g_string_new(NULL);
    g_string_append_len(out, command, s - command);
    for (size_t n; (n = word_length(s)) > 0;) {
        if (is_in(paths, s, n))
            g_string_append_c(out, '.');
        n += strspn(s + n, " \t");
        g_string_append_len(out, s, (gssize)n);
        s += n;
    }
    g_string_append(out, s);
    return g_string_free(out, FALSE);
}
