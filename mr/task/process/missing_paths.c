/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/missing_paths.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "mr/task/confine/tripwires.h"

#define WORD_ENDS  " \t\n|&;<>()'\"`="
#define LINKS_MAX  8
#define WORDS_MAX  64  /* that are looked up as programs */
#define HEAD_BYTES 256 /* which the kernel reads of a script */

static bool exists(const char *path)
{
    return access(path, F_OK) == 0;
}

/* A path that does not exist, with the dangling links in it followed. */
static char *target_of(const char *path, unsigned links)
{
    g_autofree char *known = g_canonicalize_filename(path, NULL);
    g_autofree char *whole = g_strdup(known);
    struct stat st;
    while (strrchr(known, '/') > known && lstat(known, &st) < 0)
        *strrchr(known, '/') = '\0';
    g_autofree char *link = links && !exists(known) ? g_file_read_link(known, NULL) : NULL;
    if (!link || g_str_equal(link, TRIPWIRE_TARGET))
        return g_steal_pointer(&whole);
    g_autofree char *dir = g_path_get_dirname(known);
    g_autofree char *target = g_canonicalize_filename(link, dir);
    g_autofree char *next = g_strconcat(target, whole + strlen(known), NULL);
    return target_of(next, links - 1);
}

/* NULL: it is no script, or its interpreter exists. */
static char *missing_interpreter(const char *path)
{
    char head[HEAD_BYTES + 1] = "";
    struct stat st;
    const bool is_program = stat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_mode & 0111;
    const int fd = is_program ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
    if (fd < 0)
        return NULL;
    const ssize_t n = read(fd, head, HEAD_BYTES);
    close(fd);
    if (n < 2 || !g_str_has_prefix(head, "#!"))
        return NULL;
    char *name = head + 2 + strspn(head + 2, " \t");
    name[strcspn(name, " \t\r\n")] = '\0';
    return name[0] == '/' && !exists(name) ? target_of(name, LINKS_MAX) : NULL;
}

/* The first entry of that name, even if it is a dangling link; or NULL. */
static char *find_program(const char *word, char *const *dirs)
{
    struct stat st;
    if (strchr(word, '/'))
        return lstat(word, &st) == 0 ? g_strdup(word) : NULL;
    for (; *dirs; dirs++) {
        g_autofree char *path = g_build_filename(*dirs, word, NULL);
        if (lstat(path, &st) == 0)
            return g_steal_pointer(&path);
    }
    return NULL;
}

static char *missing_for_program(const char *word, char *const *dirs)
{
    g_autofree char *path = find_program(word, dirs);
    if (!path)
        return NULL;
    return exists(path) ? missing_interpreter(path) : target_of(path, LINKS_MAX);
}

GPtrArray *missing_paths(const char *command, const char *search_path, unsigned max)
{
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    g_auto(GStrv) words = g_strsplit_set(command, WORD_ENDS, -1);
    g_auto(GStrv) dirs = search_path ? g_strsplit(search_path, ":", -1) : NULL;
    unsigned lookups = 0;
    for (char **w = words; *w && paths->len < max; w++) {
        if (!**w || strlen(*w) >= PATH_MAX)
            continue;
        g_autofree char *brought = g_strconcat(".", *w, NULL);
        char *path = NULL;
        if (**w != '/' || exists(*w)) {
            path = dirs && lookups++ < WORDS_MAX ? missing_for_program(*w, dirs) : NULL;
        } else if (exists(brought)) {
            path = dirs ? missing_interpreter(brought) : NULL;
        } else {
            g_autofree char *target = dirs ? target_of(*w, LINKS_MAX) : NULL;
            g_autofree char *plain = g_canonicalize_filename(*w, "/");
            path = g_strdup(target && !g_str_equal(target, plain) ? target : *w);
        }
        if (path)
            g_ptr_array_add(paths, path);
    }
    return paths;
}
