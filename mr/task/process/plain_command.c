/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/plain_command.h"

#include <glib.h>
#include <string.h>
#include <unistd.h>

/* Does a shell only cut the text at blanks and take the quotes away? */
static bool is_plain(const char *text)
{
    bool quoted = false;
    for (const char *p = text; *p; p++) {
        if (*p == '\'')
            quoted = !quoted;
        else if (!quoted && strchr("|&;<>()$`\\\"*?[]{}!#~\n", *p))
            return false;
    }
    return !quoted;
}

/* Shells have these built in, or read them as a part of their language, and there are programs of the
 * same name that may do something else. */
static bool means_a_program(const char *word)
{
    static const char *const not[] = {"echo", "false", "kill", "printf", "pwd",
                                      "test", "time",  "true", NULL};
    return *word && !strchr(word, '=') && !g_strv_contains(not, word);
}

static char *find_program(const char *name, char **env)
{
    if (strchr(name, '/'))
        return g_strdup(name);
    const char *path = g_environ_getenv(env, "PATH");
    char **dirs = g_strsplit(path ? path : "", ":", -1), *found = NULL;
    for (char **d = dirs; *d && !found; d++) {
        char *file = g_build_filename(**d ? *d : ".", name, NULL);
        if (g_file_test(file, G_FILE_TEST_IS_REGULAR) && access(file, X_OK) == 0)
            found = g_steal_pointer(&file);
        g_free(file);
    }
    g_strfreev(dirs);
    return found;
}

void plain_command_init(struct plain_command *c, const char *text, char **env)
{
    *c = (struct plain_command){0};
    if (!is_plain(text) || !g_shell_parse_argv(text, NULL, &c->argv, NULL))
        return;
    if (means_a_program(c->argv[0]))
        c->path = find_program(c->argv[0], env);
    char *dir = g_get_current_dir();
    c->env = g_environ_setenv(g_strdupv(env), "PWD", dir, TRUE); /* as shells do */
    g_free(dir);
}

void plain_command_finish(struct plain_command *c)
{
    g_free(c->path);
    g_strfreev(c->argv);
    g_strfreev(c->env);
}
