/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/named_paths.h"

#include <limits.h>
#include <string.h>
#include "mr/base/path_within.h"
#include "mr/service/worker/access_advice.h"
#include "mr/service/worker/attempt_impl.h"
#include "mr/service/worker/confinement.h"
#include "mr/service/worker/wanted_paths.h"

#define NAMED_MAX 256 /* paths of an attempt */

/* These may match too much: a wire that nothing looks for does no harm. */
#define BARE_PATH   "(?:(?<![\\w./~}])|(?<=\\s-\\w))/[^\\s:'\"`,;()|&<>\\\\]+"
#define QUOTED_PATH "(?<=['\"])/[^'\"\\n]*[ :,;()&][^'\"\\n]*(?=['\"])"
#define A_PROGRAM   "(?<![^\\s|&;(`])\\w[\\w.+-]*(?![^\\s|&;)`<>])"
/* The text before an argument of these. */
#define FOLLOWS_NO_LINK "(?<![^\\s|&;(`/])(find|du|stat)\\s[^|&;\\n]*\\z"
#define IN_SEARCH_PATH  "\\bPATH=\\S*\\z"

struct naming {
    const struct attempt *a;
    const char *commands;
    GPtrArray *argv;
    guint first; /* of our arguments */
};

/* raftfs-task itself looks for such a path. */
static bool is_side_input(const struct spec *spec, const char *path)
{
    for (guint i = 0; i < spec->files->len; i++)
        if (path_is_within(((const struct spec_file *)spec->files->pdata[i])->path, path))
            return true;
    return false;
}

static void add(struct naming *n, const char *option, const char *name)
{
    g_autofree char *path = g_canonicalize_filename(name, "/");
    if (n->argv->len - n->first == NAMED_MAX || strlen(path) >= PATH_MAX ||
        attempt_shows(n->a, path) != SHOWN_NOT || !attempt_may_be_allowed(n->a, path) ||
        is_side_input(n->a->spec, path))
        return;
    g_autofree char *argument = g_strconcat(option, path, NULL);
    if (!g_ptr_array_find_with_equal_func(n->argv, argument, g_str_equal, NULL))
        g_ptr_array_add(n->argv, TAKE(argument));
}

/* The shell searches it for each program, so only those count that it has. */
static void add_programs(struct naming *n, const char *dir)
{
    g_autoptr(GRegex) regex = g_regex_new(A_PROGRAM, G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    for (g_regex_match(regex, n->commands, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_autofree char *word = g_match_info_fetch(match, 0);
        g_autofree char *path = g_build_filename(dir, word, NULL);
        add(n, "--tripwire=", path);
    }
}

static void add_word(struct naming *n, const char *before, const char *word)
{
    g_autofree char *path = wanted_path_fixed_part(word);
    if (g_regex_match_simple(IN_SEARCH_PATH, before, G_REGEX_RAW, 0))
        add_programs(n, path);
    else if (g_regex_match_simple(FOLLOWS_NO_LINK, before, G_REGEX_RAW, 0))
        add(n, "--tripwire-above=", path);
    else
        add(n, "--tripwire=", path);
}

static void add_matches(struct naming *n, const char *pattern, const char *text)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    for (g_regex_match(regex, text, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        int start = 0;
        g_match_info_fetch_pos(match, 0, &start, NULL);
        g_autofree char *before = g_strndup(text, (gsize)start);
        g_autofree char *word = g_match_info_fetch(match, 0);
        add_word(n, before, word);
    }
}

static void add_text(struct naming *n, const char *text)
{
    if (!strchr(text, '/'))
        return;
    add_matches(n, BARE_PATH, text);
    add_matches(n, QUOTED_PATH, text);
}

void attempt_pass_named_paths(const struct attempt *a, GPtrArray *argv)
{
    const struct spec *s = a->spec;
    const char *command = a->kind == TASK_MAP ? s->map.text : s->reduce.text;
    g_autofree char *commands = g_strjoin("\n", command ? command : "", s->combiner, NULL);
    struct naming n = {a, commands, argv, argv->len};
    add_text(&n, commands);
    for (guint i = 0; i < s->env->len; i++)
        add_text(&n, s->env->pdata[i]);
}
