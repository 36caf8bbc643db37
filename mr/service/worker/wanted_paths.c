/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/wanted_paths.h"

#include <string.h>
#include "mr/base/path_within.h"

#define WANTED_MAX 64

/* What the C library, shells and interpreters say. */
#define SAYS_WRITE "read-only file system|directory nonexistent|cannot (create|touch)"
#define SAYS_MISSING                                                                               \
    "no such file|(?<!404 )not found|not exist|no module named|"                                   \
    "(cannot|can't|unable to) (open|find|access|locate)"
#define SAYS_NO_PROGRAM "(?m): (command )?not found$|^\\S*env: .*no such file"
#define A_PATH          "(?|'(/[^']+)'|\"(/[^\"]+)\"|(?<![^\\s=(`])(/[^\\s:'\"`,;()]+))"

/* The rest of a URL, and the sockets of bash and gawk. */
#define NO_FILE "^/(/|dev/(tcp|udp)/|inet[46]?/)"
/* What several users or services share, and where the system's programs are. */
#define TOO_WIDE    "^/(tmp|var(/tmp|/lib|/run)?|home|run(/user)?|dev(/shm)?|(proc|sys)(/.*)?)?$"
#define NOT_WRITTEN "^/(usr|etc|s?bin|lib[^/]*|boot|nix|gnu|snap)(/|$)"
/* A path is not widened to one of these just because its neighbours may be needed, too. */
#define PERSONAL "^/(root|(.*/)?(home|users)/[^/]+|run/user/[^/]+|mnt|media|srv)$"
#define SCRIPT   "\\.(py|sh|pl|rb|js|r|jar|so)$"

static bool matches(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_RAW | G_REGEX_CASELESS, 0);
}

bool wanted_path_is_temporary(const struct wanted_path *w)
{
    return path_is_within(w->path, "/tmp") || path_is_within(w->path, "/var/tmp") ||
           path_is_within(w->path, "/dev/shm");
}

/* --- finding ---------------------------------------------------------------------------------- */

static void add(GArray *all, const char *path, struct wanted_path w)
{
    g_autofree char *canonical = g_canonicalize_filename(path, "/");
    bool is_known = g_str_equal(canonical, "/");
    for (guint i = 0; i < all->len && !is_known; i++) {
        struct wanted_path *old = &g_array_index(all, struct wanted_path, i);
        /* mkdir -p names the first directory that it lacks. */
        is_known = g_str_equal(old->path, canonical) ||
                   (w.is_written && path_is_within(old->path, canonical)) ||
                   (old->is_pattern && path_is_within(canonical, old->path));
        old->is_reported |= is_known && w.is_reported;
        old->has_evidence |= is_known && w.has_evidence;
        old->is_written |= is_known && w.is_written;
    }
    if (is_known || all->len == WANTED_MAX)
        return;
    w.path = g_steal_pointer(&canonical);
    g_array_append_val(all, w);
}

char *wanted_path_fixed_part(const char *word)
{
    char *path = g_strndup(word, strcspn(word, "*?[{$"));
    if (strlen(path) < strlen(word))
        strrchr(path, '/')[1] = '\0';
    return path;
}

static void add_word(GArray *all, const struct failed_command *c, const char *word)
{
    g_autofree char *quoted = g_regex_escape_string(word, -1);
    g_autofree char *redirection = g_strdup_printf(">\\s*['\"]?%s", quoted);
    g_autofree char *path = wanted_path_fixed_part(word);
    const bool is_pattern = strlen(path) < strlen(word);
    const bool is_reported = strstr(c->errors, path);
    /* Such as a pattern of awk or sed. */
    if (g_str_has_suffix(word, "/") && !is_reported)
        return;
    const bool is_named = strstr(c->text, word);
    /* The complaint names the link or the script, not what that lacks. */
    const bool has_evidence = !is_named && matches(SAYS_MISSING, c->errors);
    add(all, path,
        (struct wanted_path){.from = is_named ? WANTED_BY_COMMAND : WANTED_BY_PROGRAM,
                             .has_evidence = has_evidence,
                             .is_reported = is_reported,
                             .is_written = matches(redirection, c->text),
                             .is_pattern = is_pattern});
}

static void add_errors(GArray *all, const char *errors)
{
    g_autoptr(GRegex) a_path = g_regex_new(A_PATH, G_REGEX_RAW, 0, NULL);
    g_auto(GStrv) lines = g_strsplit(errors, "\n", 0);
    for (char **line = lines; *line; line++) {
        const bool is_written = matches(SAYS_WRITE, *line);
        if (!is_written && !matches(SAYS_MISSING, *line))
            continue;
        g_autoptr(GMatchInfo) match = NULL;
        g_autofree char *last = NULL;
        /* The program that complains, and the source of a copy, come first. */
        for (g_regex_match(a_path, *line, 0, &match); g_match_info_matches(match);
             g_match_info_next(match, NULL)) {
            g_free(last);
            last = g_match_info_fetch(match, 1);
        }
        if (last && !matches(NO_FILE, last))
            add(all, last,
                (struct wanted_path){.from = WANTED_BY_ERRORS,
                                     .is_reported = true,
                                     .has_evidence = true,
                                     .is_written = is_written});
    }
}

static void add_env(GArray *all, const GPtrArray *env, bool lacks_program)
{
    for (guint i = 0; i < env->len; i++) {
        g_auto(GStrv) parts = g_strsplit_set(env->pdata[i], "=:", 0);
        const bool was_searched = lacks_program && g_str_has_prefix(env->pdata[i], "PATH=");
        for (char **part = parts; *part; part++)
            if (**part == '/' && !matches(NO_FILE, *part))
                add(all, *part,
                    (struct wanted_path){.from = WANTED_BY_ENV, .has_evidence = was_searched});
    }
}

static void clear(void *w)
{
    g_free(((struct wanted_path *)w)->path);
}

GArray *wanted_paths_find(const struct failed_command *c)
{
    GArray *all = g_array_new(FALSE, FALSE, sizeof(struct wanted_path));
    g_array_set_clear_func(all, clear);
    for (guint i = 0; i < c->missing->len; i++) {
        const char *word = c->missing->pdata[i];
        if (word[0] == '/' && !matches(NO_FILE, word) && g_utf8_validate(word, -1, NULL))
            add_word(all, c, word);
    }
    add_errors(all, c->errors);
    if (matches(SAYS_MISSING, c->errors))
        add_env(all, c->env, matches(SAYS_NO_PROGRAM, c->errors));
    for (guint i = 0; i < all->len; i++) {
        struct wanted_path *w = &g_array_index(all, struct wanted_path, i);
        for (guint k = 0; k < c->hidden->len; k++)
            w->has_evidence |= g_str_equal(w->path, c->hidden->pdata[k]);
    }
    return all;
}

/* --- what to allow ---------------------------------------------------------------------------- */

bool wanted_path_is_too_wide(const char *path)
{
    return matches(TOO_WIDE, path);
}

static bool may_widen_to(const char *dir, const char *home)
{
    return !matches(TOO_WIDE, dir) && !matches(PERSONAL, dir) &&
           !(home && path_is_within(home, dir));
}

/* A program in PREFIX/bin needs the rest of PREFIX, unless that is a home or the like. */
static char *installation_of(const char *path, const char *home)
{
    g_autofree char *dir = g_strconcat(path, "/", NULL);
    const char *bin = g_strrstr(dir, "/bin/");
    g_autofree char *prefix = bin && bin > dir ? g_strndup(dir, (gsize)(bin - dir)) : NULL;
    if (!prefix)
        return NULL;
    return may_widen_to(prefix, home) ? g_steal_pointer(&prefix)
                                      : g_strconcat(prefix, "/bin", NULL);
}

char *wanted_path_scope(const struct wanted_path *w, const char *home)
{
    g_autofree char *dir = g_path_get_dirname(w->path);
    if (matches(TOO_WIDE, w->path) || (w->is_written && matches(NOT_WRITTEN, w->path)))
        return NULL;
    if (w->is_written) /* The file need not exist yet. */
        return g_strdup(w->is_pattern || matches(TOO_WIDE, dir) ? w->path : dir);
    char *installation = installation_of(w->path, home);
    if (installation)
        return installation;
    /* A script imports its neighbours, and the next item names another file. */
    const bool has_neighbours = matches(SCRIPT, w->path) || w->from == WANTED_BY_ERRORS;
    return g_strdup(has_neighbours && may_widen_to(dir, home) ? dir : w->path);
}
