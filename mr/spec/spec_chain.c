/* SPDX-License-Identifier: Apache-2.0 */
/* What ties the stages of a job to each other, and the job to others: which come first, which of its own
 * earlier runs stay, and where its result goes. */
#include "mr/spec/spec_keys.h"

#include <limits.h>
#include <string.h>

static bool is_below(const char *path, const char *dir)
{
    size_t n = strlen(dir);
    return strncmp(path, dir, n) == 0 && (path[n] == '/' || !path[n]);
}

/* Without doubled slashes and one at the end. */
static char *clean_path(const char *value)
{
    GString *s = g_string_new(NULL);
    char **parts = spec_path_components(value);
    for (char **p = parts; *p; p++)
        g_string_append_printf(s, "/%s", *p);
    g_strfreev(parts);
    return g_string_free(s, FALSE);
}

char *spec_set_then(struct spec *s, const char *value)
{
    if (*value)
        return g_strdup("takes no value; the keys of the next stage follow without indentation");
    if (s->stages++ == SPEC_STAGES_MAX)
        return g_strdup_printf("more than %d stages", SPEC_STAGES_MAX);
    return NULL;
}

char *spec_set_output(struct spec *s, const char *value)
{
    char *path = clean_path(value);
    const char *why = NULL;
    if (!*path || strpbrk(path, "\n") || g_str_has_suffix(path, "/.") ||
        g_str_has_suffix(path, "/.."))
        why = "needs the path of a directory for the job to create";
    else if (is_below(path, "/jobs"))
        why = "/jobs is reserved for the directories of jobs (choose a path outside it)";
    if (why)
        g_free(path);
    else
        s->output = path;
    return g_strdup(why);
}

char *spec_set_overwrite(struct spec *s, const char *value)
{
    s->overwrite = strcmp(value, "yes") == 0;
    if (s->overwrite || strcmp(value, "no") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is neither yes nor no", value);
}

char *spec_set_after(struct spec *s, const char *value)
{
    char **names = g_strsplit_set(value, " \t\n", -1), *why = NULL;
    for (char **n = names; *n && !why; n++) {
        if (!**n)
            continue;
        if (!job_name_ok(*n, strlen(*n)))
            why = g_strdup_printf("%s is not a valid job name", *n);
        else if (g_str_has_suffix(*n, ".job"))
            why = g_strdup_printf("write the name without .job: %.*s", (int)strlen(*n) - 4, *n);
        else
            g_ptr_array_add(s->after, g_strdup(*n));
    }
    g_strfreev(names);
    if (!why && !s->after->len)
        why = g_strdup("needs the name of a job");
    if (!why && s->after->len > SPEC_AFTER_MAX)
        why = g_strdup_printf("more than %d jobs", SPEC_AFTER_MAX);
    return why;
}

char *spec_set_keep(struct spec *s, const char *value)
{
    char *end;
    uint64_t n = g_ascii_strtoull(value, &end, 10);
    bool is_number = g_ascii_isdigit(*value) && n <= 1000000;
    if (strcmp(value, "all") == 0)
        s->keep_runs = UINT_MAX;
    else if (is_number && !*end)
        s->keep_runs = (unsigned)n;
    else if (is_number && n && (strcmp(end, "d") == 0 || strcmp(end, "h") == 0))
        s->keep_s = n * (*end == 'd' ? 86400 : 3600);
    else
        return g_strdup_printf(
            "\"%s\" is neither a number of runs nor an age like 30d or 12h, nor all", value);
    return NULL;
}

char *spec_set_every(struct spec *s, const char *value)
{
    uint64_t ms;
    char *why = spec_read_time(s, value, &ms);
    if (!why && ms < 100)
        why = g_strdup_printf("%s is too short (at least 100ms)", value);
    if (why)
        return why;
    s->incremental = true;
    s->every_ms = ms;
    return NULL;
}
