/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/input_privacy.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>
#include "mr/job_acl.h"
#include "mr/location.h"

/* What comes before an ending, if it is no mount point: a directory of the system, or a part of a list. */
#define NO_MOUNT_POINT                                                                             \
    "^/(usr|var(/lib)?|etc|dev|run)$|"                                                             \
    "^((/usr)?/(s?bin|lib(32|64|exec)?|include)|/proc|/sys)(/|$)|[:;](/|$)"
/* A cluster may be mounted on /usr/local, but these paths are in almost every PATH. */
#define LOCAL_PROGRAMS "^/usr/local/s?bin([:;]|$)"

void input_privacy_finish(struct input_privacy *p)
{
    if (p->acls)
        g_hash_table_unref(TAKE(p->acls));
}

/* Who may not search the root cannot reach /jobs either. */
static unsigned rights_of_all(const struct acl *acl, fs_ino ino)
{
    unsigned rights = R_OK | X_OK;
    for (unsigned i = 1; i < acl->n; i++)
        if (ino != FS_ROOT || acl->entries[i].perm & X_OK)
            rights &= acl->entries[i].perm;
    return rights;
}

static unsigned rights_by_acl(struct input_privacy *p, fs_ino ino)
{
    struct acl acl = {0};
    gpointer known;
    if (!p->acls)
        p->acls = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    if (g_hash_table_lookup_extended(p->acls, &ino, NULL, &known))
        return GPOINTER_TO_UINT(known);
    if (g_hash_table_size(p->acls) == PRIVACY_ACLS_MAX)
        return 0;
    const int no = job_acl_read(p->volume, ino, ACL_XATTR_ACCESS, &acl);
    if (no != -ENOENT && no != -ESTALE) /* what is gone cannot be read */
        p->error = no;
    const unsigned rights = rights_of_all(&acl, ino);
    g_hash_table_insert(p->acls, g_memdup2(&ino, sizeof ino), GUINT_TO_POINTER(rights));
    return rights;
}

/* Only those who may change a directory can enter its .snap. */
static void needs(void *privacy, const struct volume_location *at, int mask)
{
    struct input_privacy *p = privacy;
    const unsigned wanted = (unsigned)mask;
    struct acl mode;
    if (p->closed || p->error)
        return;
    acl_from_mode(at->attr.mode, &mode);
    p->closed = at->snapshot || at->snapdir || (wanted & ~rights_of_all(&mode, at->attr.ino)) ||
                (at->attr.has_acl && (wanted & ~rights_by_acl(p, at->attr.ino)));
}

struct glob_observer input_privacy_observer(struct input_privacy *p)
{
    return (struct glob_observer){needs, p};
}

/* Ends a word at each of the separators, unless the host of a URL follows; g_free. */
static char *cut_at(const char *command, const char *separators)
{
    char *apart = g_strdup(command);
    for (char *at = apart; (at = strpbrk(at, separators)); at++)
        if (!g_str_has_prefix(at, "://") || at[3] == '/')
            *at = ';';
    return apart;
}

/* A word with a colon or comma may be one path, or a list such as PATH, whose first member need not be a path. */
static void add_named(GPtrArray *paths, const char *command)
{
    g_autofree char *by_colons = cut_at(command, ":");
    g_autofree char *by_all = cut_at(by_colons, ",`");
    spec_add_possible_paths(paths, command);
    if (strcmp(by_colons, command) != 0)
        spec_add_possible_paths(paths, by_colons);
    if (strcmp(by_all, by_colons) != 0)
        spec_add_possible_paths(paths, by_all);
}

/* The members of a quoted list may have blanks, at which add_named has cut them. */
static void add_members(GPtrArray *paths)
{
    for (guint i = 0, n = paths->len; i < n; i++) {
        g_auto(GStrv) members = g_strsplit(paths->pdata[i], ":", 0);
        for (char **member = members; *member && members[1]; member++)
            if (**member == '/')
                g_ptr_array_add(paths, g_strdup(*member));
    }
}

GPtrArray *input_privacy_command_paths(const struct spec *s)
{
    const char *const commands[] = {s->map.text, s->reduce.text, s->combiner};
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        if (commands[i] && *commands[i] != '@')
            add_named(paths, commands[i]);
    for (guint i = 0; i < s->env->len; i++) {
        g_autofree char *word = g_shell_quote(s->env->pdata[i]); /* one path, or several words */
        add_named(paths, s->env->pdata[i]);
        add_named(paths, word);
    }
    add_members(paths);
    return paths;
}

GPtrArray *input_privacy_paths(const struct spec *s)
{
    GPtrArray *paths = input_privacy_command_paths(s);
    for (guint i = 0; i < s->files->len; i++)
        g_ptr_array_add(paths, g_strdup(((const struct spec_file *)s->files->pdata[i])->path));
    return paths;
}

bool input_privacy_finds_nothing(int no)
{
    return no == -ENOENT || no == -ENOTDIR || no == -EACCES || no == -ELOOP || no == -ENAMETOOLONG;
}

static void passes(void *privacy, const struct volume_location *dir)
{
    needs(privacy, dir, X_OK);
}

/* Does a command reach a path through a mount? */
enum mounted { IN_NO_MOUNT, PERHAPS_IN_MOUNT, IN_MOUNT };

/* False: there is nothing that `who` can read, so the way there does not count. */
static bool add_path(struct input_privacy *p, const struct volume_caller *who, const char *path,
                     enum mounted mounted)
{
    struct volume_location at = {0};
    int no = location_follow(p->volume, who, path, passes, p, &at);
    const int mask = S_ISDIR(at.attr.mode) ? X_OK : R_OK;
    if (no == 0)
        no = location_access(p->volume, &at, bytes_str(path), who, mask);
    if (no == 0)
        needs(p, &at, mask | R_OK);
    else if (input_privacy_finds_nothing(no))
        p->closed = false;
    else
        p->error = no;
    /* Which files below it a command reads is not known.
     * But the root is an ending of any path that ends in a slash. */
    if (no == 0 && S_ISDIR(at.attr.mode))
        p->closed |= mounted == IN_MOUNT || (mounted == PERHAPS_IN_MOUNT && at.attr.ino != FS_ROOT);
    return no == 0;
}

/* A path with a wildcard or a variable stands for the directory before that; g_free. */
static char *fixed_part(const char *path)
{
    g_autofree char *head = g_strndup(path, strcspn(path, "*?[{$"));
    return path[strlen(head)] ? g_path_get_dirname(head) : TAKE(head);
}

/* False: no ending names more than the root. */
static bool add_endings(struct input_privacy *p, const struct volume_caller *who, const char *path)
{
    const bool is_of_system = g_regex_match_simple(LOCAL_PROGRAMS, path, G_REGEX_RAW, 0);
    const char *ending = path;
    for (; ending && !p->error && !p->closed; ending = strchr(ending + 1, '/')) {
        g_autofree char *before = g_strndup(path, (gsize)(ending - path));
        if (is_of_system || g_regex_match_simple(NO_MOUNT_POINT, before, G_REGEX_RAW, 0))
            (void)add_path(p, who, ending, IN_NO_MOUNT); /* What is closed itself still counts. */
        else if (add_path(p, who, ending, ending == path ? IN_NO_MOUNT : PERHAPS_IN_MOUNT))
            break;
    }
    return ending && ending[1];
}

void input_privacy_add_paths(struct input_privacy *p, const struct volume_caller *who,
                             const GPtrArray *paths)
{
    for (guint i = 0; i < paths->len && !p->closed; i++) {
        g_autofree char *fixed = fixed_part(paths->pdata[i]);
        if (!add_endings(p, who, paths->pdata[i]) && strcmp(fixed, paths->pdata[i]) != 0)
            (void)add_endings(p, who, fixed);
    }
}

bool input_privacy_add_exact(struct input_privacy *p, const struct volume_caller *who,
                             const char *path)
{
    g_autofree char *fixed = fixed_part(path);
    if (p->closed || p->error || add_path(p, who, path, IN_MOUNT))
        return true;
    return strcmp(fixed, path) != 0 && add_path(p, who, fixed, IN_MOUNT);
}
