/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/remote/archive.h"

#include <errno.h>
#include <unistd.h>
#include "cluster/ctl/join/subprocess.h"

#define INSTALLER ARCHIVE_PREFIX "/sbin/raftfs-install"

/* Returns the program's output. If it fails: NULL, and the first line of its errors in `msg`. */
static char *output_of(const char *const *argv, struct errmsg *msg)
{
    g_autoptr(GString) output = g_string_new(NULL);
    g_autoptr(GString) errors = g_string_new(NULL);
    const struct subprocess_io io = {.output = output, .errors = errors};
    const int status = subprocess_run_io(argv, &io, msg);
    if (status > 0)
        errmsg_set(msg, 0, "%s", g_strdelimit(g_strchug(errors->str), "\n", '\0'));
    return status == 0 ? g_strdup(g_strchomp(output->str)) : NULL;
}

static char *own_path(struct errmsg *msg)
{
    g_autofree char *program = g_file_read_link("/proc/self/exe", NULL);
    g_autofree char *dir = program ? g_path_get_dirname(program) : NULL;
    g_autofree char *installed = realpath(ARCHIVE_PREFIX "/sbin", NULL);
    if (g_strcmp0(dir, installed) != 0 || access(INSTALLER, X_OK) < 0)
        return errmsg_set(msg, 0, "this raftfsctl was not installed from an archive"), NULL;
    return output_of((const char *[]){INSTALLER, "--archive", NULL}, msg);
}

/* NULL unless the value is a short word, and so fit for messages. */
static char *word_of(char **lines, const char *key)
{
    const char *value = g_environ_getenv(lines, key);
    return value && g_regex_match_simple("^[\\w.+~-]{1,127}$", value, G_REGEX_RAW, 0)
               ? g_strdup(value)
               : NULL;
}

/* tar reads on to the end of the file, where gzip verifies its checksum. */
static int read_build_info(struct archive *a, struct errmsg *msg)
{
    g_autofree char *file =
        g_strconcat("--file=", g_path_is_absolute(a->path) ? "" : "./", a->path, NULL);
    const char *argv[] = {"tar",           "-xzO",        file,
                          "--force-local", "--wildcards", "--no-wildcards-match-slash",
                          "*/build-info",  NULL};
    g_autofree char *text = output_of(argv, msg);
    if (!text)
        return -ERR_FORMAT;
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    g_autofree char *level = word_of(lines, "level");
    const char *packed = g_environ_getenv(lines, "packed");
    guint64 number;
    a->packed = packed ? g_ascii_strtoull(packed, NULL, 10) : 0;
    a->build = word_of(lines, "build");
    a->version = word_of(lines, "version");
    a->arch = word_of(lines, "arch");
    a->glibc = word_of(lines, "glibc");
    if (!a->build || !a->version || !a->arch || !a->glibc || !level ||
        !g_ascii_string_to_unsigned(level, 10, 1, G_MAXUINT, &number, NULL))
        return errmsg_set(msg, -ERR_FORMAT, "its build-info is incomplete");
    a->level = (unsigned)number;
    const char *oldest = g_environ_getenv(lines, "oldest");
    if (oldest && !g_ascii_string_to_unsigned(oldest, 10, 1, a->level, &number, NULL))
        return errmsg_set(msg, -ERR_FORMAT, "its build-info has invalid feature levels");
    a->oldest = oldest ? (unsigned)number : 0;
    return 0;
}

static void archive_destroy(void *p)
{
    struct archive *a = p;
    if (!a)
        return;
    g_free(a->path);
    g_free(a->sha256);
    g_free(a->build);
    g_free(a->version);
    g_free(a->arch);
    g_free(a->glibc);
    g_free(a);
}
DEFINE_CLEANUP(struct archive *, archive_destroy)

GPtrArray *archives_create(void)
{
    return g_ptr_array_new_with_free_func(archive_destroy);
}

const struct archive *archives_find(const GPtrArray *archives, const char *arch)
{
    for (guint i = 0; i < archives->len; i++) {
        const struct archive *a = archives->pdata[i];
        if (g_str_equal(a->arch, arch))
            return a;
    }
    return NULL;
}

int archives_add(GPtrArray *archives, const char *path, struct errmsg *msg)
{
    struct archive *CLEANUP(archive_destroy) a = g_new0(struct archive, 1);
    g_autoptr(GError) error = NULL;
    g_autofree char *data = NULL;
    gsize size;
    struct errmsg why;
    a->path = path[0] ? g_strdup(path) : own_path(msg);
    if (!a->path)
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): CLEANUP frees it */
        return -ERR_NOT_FOUND;
    if (access(a->path, R_OK) < 0)
        return errmsg_set(msg, -ERR_FORMAT, "%s: %s", a->path, strerror(errno));
    if (!g_file_test(a->path, G_FILE_TEST_IS_REGULAR))
        return errmsg_set(msg, -ERR_FORMAT, "%s: expected a file raftfs-VERSION-ARCH.tar.gz",
                          a->path);
    if (read_build_info(a, &why) < 0)
        return errmsg_set(msg, -ERR_FORMAT,
                          "%s is damaged, or not an archive of raftfs (%s): get a new copy",
                          a->path, why.text);
    const struct archive *rival = archives_find(archives, a->arch);
    if (rival)
        return errmsg_set(msg, -ERR_CONFIG, "%s and %s are both for %s: give only one", rival->path,
                          a->path, a->arch);
    if (!g_file_get_contents(a->path, &data, &size, &error))
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    a->sha256 = g_compute_checksum_for_data(G_CHECKSUM_SHA256, (const guchar *)data, size);
    g_ptr_array_add(archives, TAKE(a));
    return 0;
}
