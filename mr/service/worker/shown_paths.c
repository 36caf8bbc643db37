/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/shown_paths.h"

#include <fnmatch.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include "mr/base/path_within.h"

#define PASSWD_BYTES KIB(16)

/* Those that a node lacks are left out. */
static const char *const system_paths[] = {
    /* programs and their settings */
    "/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32", "/etc", "/opt", "/sys", "/snap",
    "/nix", "/gnu", "/run/current-system", "/run/opengl-driver",
    /* links that lead out of these on some systems */
    "/usr/local", "/etc/hosts",
    /* what packages generate when they are installed */
    "/var/cache/fontconfig", "/var/lib/aspell", "/var/lib/ca-certificates", "/var/lib/gems",
    "/var/lib/ghc", "/var/lib/ghostscript", "/var/lib/ispell", "/var/lib/sgml-base",
    "/var/lib/texmf",
    /* the names of users and groups */
    "/var/run/nscd", "/run/systemd/userdb", "/var/lib/sss/mc", "/var/lib/sss/pipes/nss",
    /* harmless devices, and GPUs */
    "/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty", "/dev/dri",
    "/dev/kfd", "/dev/accel"};

/* With the network. The first is often a link into /run. */
static const char *const resolver_paths[] = {"/etc/resolv.conf",
                                             "/run/systemd/resolve/io.systemd.Resolve"};

static void add_all(GPtrArray *to, const char *const *paths, size_t n)
{
    for (size_t i = 0; i < n; i++)
        g_ptr_array_add(to, g_strdup(paths[i]));
}

static void add_matches(GPtrArray *to, const char *path, const char *pattern)
{
    g_autoptr(GDir) dir = g_dir_open(path, 0, NULL);
    for (const char *name; dir && (name = g_dir_read_name(dir));)
        if (fnmatch(pattern, name, 0) == 0)
            g_ptr_array_add(to, g_build_filename(path, name, NULL));
}

/* Accounts without a home often name "/". */
char *shown_paths_expand_home(const char *path, uint32_t uid)
{
    struct passwd pw, *found = NULL;
    char buf[PASSWD_BYTES];
    getpwuid_r(uid, &pw, buf, sizeof buf, &found);
    if (!found || *pw.pw_dir != '/')
        return NULL;
    g_autofree char *home = g_canonicalize_filename(pw.pw_dir, NULL);
    return home[strspn(home, "/")] ? g_strconcat(home, path + 1, NULL) : NULL;
}

static void add_allowed(struct shown_paths *p, const struct job_path *allowed, uint32_t uid)
{
    char *path = *allowed->path == '~' ? shown_paths_expand_home(allowed->path, uid)
                                       : g_strdup(allowed->path);
    if (path)
        g_ptr_array_add(allowed->writable ? p->writable : p->read_only, path);
}

static bool has_path(GPtrArray *paths, const char *path)
{
    return g_ptr_array_find_with_equal_func(paths, path, g_str_equal, NULL);
}

/* The directory of the keys may be one that must be shown, such as /etc or a home. */
static void cover_secrets(struct shown_paths *p, const struct mr_service_options *node)
{
    for (const char *const *secret = node->secrets; secret && *secret; secret++)
        if (has_path(p->read_only, *secret) || has_path(p->writable, *secret))
            add_matches(p->covered, *secret, "*.key");
        else
            g_ptr_array_add(p->covered, g_strdup(*secret));
}

void shown_paths_init(struct shown_paths *p, const struct mr_service_options *node,
                      const struct job_access *access, uint32_t uid)
{
    *p = (struct shown_paths){g_ptr_array_new_with_free_func(g_free),
                              g_ptr_array_new_with_free_func(g_free),
                              g_ptr_array_new_with_free_func(g_free)};
    add_all(p->read_only, system_paths, ARRAY_LEN(system_paths));
    add_all(p->read_only, resolver_paths, access->network ? ARRAY_LEN(resolver_paths) : 0);
    add_matches(p->read_only, "/dev", "nvidia*");
    for (unsigned i = 0; i < access->n_paths; i++)
        add_allowed(p, &access->paths[i], uid);
    cover_secrets(p, node);
}

void shown_paths_finish(struct shown_paths *p)
{
    g_ptr_array_unref(p->read_only);
    g_ptr_array_unref(p->writable);
    g_ptr_array_unref(p->covered);
}

/* The length of the longest that contains `path`; 0: none does. */
static size_t nearest(const GPtrArray *paths, const char *path)
{
    size_t n = 0;
    for (guint i = 0; i < paths->len; i++)
        if (path_is_within(path, paths->pdata[i]))
            n = MAX(n, strlen(paths->pdata[i]));
    return n;
}

enum shown shown_paths_find(const struct shown_paths *p, const char *path)
{
    g_autofree char *plain = g_canonicalize_filename(path, "/");
    const size_t read_only = nearest(p->read_only, plain), writable = nearest(p->writable, plain);
    if (nearest(p->covered, plain) >= MAX(read_only, writable))
        return SHOWN_NOT;
    return writable >= read_only ? SHOWN_WRITABLE : SHOWN_READ_ONLY;
}

static void add_arguments(GPtrArray *argv, const char *option, const GPtrArray *paths)
{
    for (guint i = 0; i < paths->len; i++)
        g_ptr_array_add(argv, g_strconcat(option, paths->pdata[i], NULL));
}

void shown_paths_add_arguments(const struct shown_paths *p, GPtrArray *argv)
{
    add_arguments(argv, "--show=", p->read_only);
    add_arguments(argv, "--show-writable=", p->writable);
    add_arguments(argv, "--cover=", p->covered);
}
