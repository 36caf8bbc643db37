/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/job_access.h"

#include <string.h>

#define BLANKS  " \t"
#define EXAMPLE "'network /apps ~/miniforge3 /scratch:rw'"

void job_access_finish(struct job_access *a)
{
    for (unsigned i = 0; i < a->n_paths; i++)
        g_free(a->paths[i].path);
    g_free(a->paths);
    *a = (struct job_access){0};
}

/* --- paths ------------------------------------------------------------------------------------ */

static bool is_printable(const char *text)
{
    if (!g_utf8_validate(text, -1, NULL))
        return false;
    for (const char *p = text; *p; p = g_utf8_next_char(p))
        if (g_unichar_iscntrl(g_utf8_get_char(p)))
            return false;
    return true;
}

/* Appends the path as struct job_path has it. Returns NULL, or what is wrong with it. */
static const char *normalize(const char *path, GString *out)
{
    const bool at_home = path[0] == '~';
    if (!is_printable(path))
        return "has a control character, or is not UTF-8; name a directory above it";
    if (at_home && path[1] && path[1] != '/')
        return "is not supported: ~ is the home of each job's own user; write out any other";
    if (!at_home && path[0] != '/')
        return "is neither network nor a path that begins with / or ~; expected none, all, or a "
               "list such as " EXAMPLE;
    g_auto(GStrv) names = g_strsplit(path + at_home, "/", 0);
    g_string_append(out, at_home ? "~" : "");
    for (char **name = names; *name; name++) {
        if (g_str_equal(*name, ".."))
            return "has \"..\"; write the path without it";
        if (**name && !g_str_equal(*name, "."))
            g_string_append_printf(out, "/%s", *name);
    }
    return out->len > 0 ? NULL : "is the whole node; name directories in it, or set all";
}

static void insert(struct job_access *a, const char *path, bool writable)
{
    unsigned i = 0;
    while (i < a->n_paths && strcmp(a->paths[i].path, path) < 0)
        i++;
    if (i == a->n_paths || !g_str_equal(a->paths[i].path, path)) {
        a->paths = g_renew(struct job_path, a->paths, a->n_paths + 1);
        memmove(a->paths + i + 1, a->paths + i, (a->n_paths++ - i) * sizeof(*a->paths));
        a->paths[i] = (struct job_path){.path = g_strdup(path)};
    }
    a->paths[i].writable |= writable;
}

bool job_access_add(struct job_access *a, const char *path, bool writable)
{
    g_autoptr(GString) normal = g_string_new(NULL);
    if (normalize(path, normal))
        return false;
    insert(a, normal->str, writable);
    return true;
}

/* --- parsing ---------------------------------------------------------------------------------- */

struct word {
    GString *text;   /* without its backslashes */
    size_t colon;    /* the offset of the last one that had no backslash; 0: there is none */
    bool has_commas; /* as a list of paths would */
};

/* Reads the word at *at, and moves *at to the next one. */
static void take_word(const char **at, struct word *w)
{
    const char *p = *at;
    *w = (struct word){.text = g_string_truncate(w->text, 0)};
    for (; *p && !strchr(BLANKS, *p); p++) {
        if (*p == '\\' && p[1])
            p++;
        else if (*p == ':')
            w->colon = w->text->len;
        else if (*p == ',' && (!p[1] || strchr("/~" BLANKS, p[1])))
            w->has_commas = true;
        g_string_append_c(w->text, *p);
    }
    *at = p + strspn(p, BLANKS);
}

/* Device names have colons too, so only what resembles a mode or a PATH is taken for a mistake. */
static bool is_mistyped_mode(const char *suffix)
{
    return !suffix[strspn(suffix, "rwxoRWXO")] || suffix[0] == '/' || suffix[0] == '~';
}

/* Returns NULL, or what is wrong with the word. */
static const char *add_word(struct job_access *a, const struct word *w)
{
    const char *text = w->text->str, *suffix = w->colon ? text + w->colon + 1 : NULL;
    if (g_str_equal(text, "network")) {
        a->network = true;
        return NULL;
    }
    if (g_str_equal(text, "all") || g_str_equal(text, "none"))
        return "must be the only word";
    if (w->has_commas)
        return "has a comma; separate the words by blanks, as in " EXAMPLE;
    const bool writable = g_strcmp0(suffix, "rw") == 0;
    const bool has_mode = writable || g_strcmp0(suffix, "ro") == 0;
    g_autofree char *path = g_strndup(text, has_mode ? w->colon : w->text->len);
    g_autoptr(GString) normal = g_string_new(NULL);
    const char *wrong = normalize(path, normal);
    if (!wrong && suffix && !has_mode && is_mistyped_mode(suffix))
        wrong =
            "has a colon, but not :rw or :ro; separate paths by blanks, and write \\: in a name";
    if (!wrong)
        insert(a, normal->str, writable);
    return wrong;
}

int job_access_parse(struct bytes text, struct job_access *ret, struct errmsg *msg)
{
    if (text.n > JOB_ACCESS_TEXT_MAX)
        return errmsg_set(msg, -ERR_INVALID,
                          "job-access: the list has over %u bytes; name fewer directories, which "
                          "contain the others",
                          (unsigned)JOB_ACCESS_TEXT_MAX);
    if (text.n > 0 && memchr(text.p, '\0', text.n))
        return errmsg_set(msg, -ERR_INVALID, "job-access: the list has a zero byte");
    g_autofree char *string = g_strstrip(g_strndup(text.n ? (const char *)text.p : "", text.n));
    struct job_access a = {.all = g_str_equal(string, "all")};
    g_autoptr(GString) buffer = g_string_new(NULL);
    struct word w = {.text = buffer};
    for (const char *at = a.all || g_str_equal(string, "none") ? "" : string; *at;) {
        take_word(&at, &w);
        const char *wrong = add_word(&a, &w);
        if (wrong) {
            g_autofree char *shown = g_strescape(buffer->str, "\\");
            job_access_finish(&a);
            return errmsg_set(msg, -ERR_INVALID, "job-access: \"%.200s\" %s",
                              is_printable(buffer->str) ? buffer->str : shown, wrong);
        }
    }
    *ret = a;
    return 0;
}

/* --- printing --------------------------------------------------------------------------------- */

static void append_path(GString *s, const struct job_path *p)
{
    for (const char *c = p->path; *c; c++) {
        if (strchr(" \\:,", *c))
            g_string_append_c(s, '\\');
        g_string_append_c(s, *c);
    }
    /* A text loses its last blanks, in a node's file too. */
    g_string_append(s, p->writable ? ":rw" : g_str_has_suffix(p->path, " ") ? ":ro" : "");
}

char *job_access_text(const struct job_access *a)
{
    if (a->all || (!a->network && a->n_paths == 0))
        return g_strdup(a->all ? "all" : "none");
    GString *s = g_string_new(a->network ? "network" : "");
    for (unsigned i = 0; i < a->n_paths; i++) {
        g_string_append(s, s->len > 0 ? " " : "");
        append_path(s, &a->paths[i]);
    }
    return g_string_free(s, FALSE);
}

char *job_access_command(const struct job_access *a)
{
    g_autofree char *text = job_access_text(a);
    g_autofree char *quoted = g_shell_quote(text);
    return g_strconcat("raftfsctl set job-access ", a->n_paths > 0 ? quoted : text, NULL);
}
