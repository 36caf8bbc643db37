/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/in_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "cluster/base/fd.h"

#define SUFFIX_BYTES G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "."
#define SUFFIX_MAX   32

#define PREALLOCATE_MIN KIB(256)

/* --- suffixes --------------------------------------------------------------------------------- */

static const char *suffix_of(const struct format *f, enum table_syntax syntax)
{
    if (f->kind != FORMAT_LINE)
        return f->kind == FORMAT_CSV ? ".csv" : ".bin";
    if (syntax == TABLE_JSON)
        return ".jsonl";
    return syntax == TABLE_NONE || syntax == TABLE_BLANKS ? ".txt" : ".tsv";
}

/* A file that is passed on as it is may have any format, so its own suffix says more. */
char *in_files_map_suffix(const struct spec *s, const char *path)
{
    const char *usual = suffix_of(&s->format, s->table.syntax);
    if (!input_is_verbatim(s))
        return g_strdup(usual);
    const char *packed = compression_suffix(compression_of(bytes_str(path)));
    g_autofree char *plain = g_strndup(path, strlen(path) - strlen(packed));
    const char *own = s->format.kind == FORMAT_LINE ? strrchr(plain, '.') : NULL;
    bool usable = own && strlen(own) <= SUFFIX_MAX && !own[strspn(own, SUFFIX_BYTES)];
    return g_strconcat(usable ? own : usual, packed, NULL);
}

const char *in_files_reduce_suffix(const struct spec *s)
{
    bool text = s->map.builtin == BUILTIN_WORDS || s->map.number;
    return suffix_of(&s->records, s->select.n ? TABLE_LINES : text ? TABLE_NONE : s->table.syntax);
}

/* A command that selects its files by other suffixes would miss this one without an error. */
static void note_suffix(struct in_files *f, const struct in_file *file)
{
    static const char any[] = SPEC_IN_DIR "/*";
    g_autofree char *wanted = NULL;
    for (const char *at = f->command; (at = strstr(at, any));) {
        bool ours = at == f->command || !g_ascii_isalnum(at[-1]);
        at += strlen(any);
        if (!ours)
            continue;
        size_t n = strspn(at, SUFFIX_BYTES);
        g_free(wanted);
        wanted = g_strndup(at, n);
        if (*at != '.' || n == 1 || (at[n] && strchr("*?[{$", at[n])) ||
            g_str_has_suffix(file->suffix, wanted))
            return;
    }
    if (!wanted || f->missed)
        return;
    f->missed = g_strdup_printf("the command names %s%s, but the data of %s is in %s%s", any,
                                wanted, file->origin, any, file->suffix);
}

/* --- files ------------------------------------------------------------------------------------ */

void in_files_init(struct in_files *f, struct task *t, const char *command)
{
    *f = (struct in_files){.t = t,
                           .command = command,
                           .origins = g_string_new(NULL),
                           .headers = g_ptr_array_new_with_free_func(g_free),
                           .tables = g_ptr_array_new_with_free_func(g_free)};
}

void in_files_finish(struct in_files *f)
{
    g_string_free(TAKE(f->origins), TRUE);
    g_free(TAKE(f->missed));
    g_ptr_array_unref(TAKE(f->tables));
    g_ptr_array_unref(TAKE(f->headers));
}

static int write_failed(struct in_files *f, int no)
{
    return errmsg_set(&f->t->msg, err_from_errno(no), "writing the files in in/: %s", strerror(no));
}

static int create(struct in_files *f, const struct in_file *file)
{
    g_autofree char *path = g_strdup_printf(SPEC_IN_DIR "/%05u%s", f->n, file->suffix);
    if (!f->n && mkdir(SPEC_IN_DIR, 0700) < 0)
        return write_failed(f, errno);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return write_failed(f, errno);
    g_string_append_printf(f->origins, "%s%s", f->n++ ? "\n" : "", file->origin);
    g_autofree char *header =
        file->header.n ? g_strndup((const char *)file->header.p, file->header.n - 1) : NULL;
    if (header)
        g_ptr_array_add(f->tables, TAKE(path));
    if (header && !g_ptr_array_find_with_equal_func(f->headers, header, g_str_equal, NULL))
        g_ptr_array_add(f->headers, TAKE(header));
    return fd;
}

static int append(struct in_files *f, const struct in_file *file, int fd, struct bytes b)
{
    f->bytes += b.n;
    const struct spec *s = f->t->spec;
    if (f->bytes > s->disk && (s->own_disk || f->command != s->reduce.text || s->old_rules)) {
        f->t->fatal = true;
        return errmsg_set(&f->t->msg, -ERR_TOO_BIG,
                          "%s: the files in in/ exceed %" PRIu64
                          " MiB (the disk limit is reached; raise disk)",
                          file->origin, f->t->spec->disk >> 20);
    }
    if (b.n >= PREALLOCATE_MIN) /* a quarter faster than delayed allocation; errors show below */
        (void)!fallocate(fd, FALLOC_FL_KEEP_SIZE, lseek(fd, 0, SEEK_CUR), (off_t)b.n);
    int no = b.n ? fd_write_all(fd, b) : 0;
    return no < 0 ? write_failed(f, -no) : 0;
}

int in_files_add(struct in_files *f, const struct in_file *file,
                 int (*next)(void *ctx, struct bytes *ret), void *ctx)
{
    struct bytes b;
    int rc = next(ctx, &b);
    if (rc <= 0)
        return rc;
    note_suffix(f, file);
    int fd = create(f, file);
    if (fd < 0)
        return fd;
    rc = append(f, file, fd, file->header);
    for (int more = 1; rc == 0 && more;) {
        rc = append(f, file, fd, b);
        more = rc < 0 ? rc : next(ctx, &b);
        rc = MIN(more, 0);
    }
    /* It is not read yet. If it is too large, it must be older than the command, which would be blamed (overrun.h). */
    const struct timespec earlier = {.tv_sec = time(NULL) - 1}, same = {.tv_nsec = UTIME_OMIT};
    (void)futimens(fd, (struct timespec[]){{0}, f->bytes > f->t->spec->disk ? earlier : same});
    if (close(fd) < 0 && rc == 0)
        rc = write_failed(f, errno);
    return rc;
}

enum files_read in_files_were_read(const struct in_files *f)
{
    struct statvfs fs;
    if (statvfs(".", &fs) < 0 || (fs.f_flag & ST_NOATIME))
        return FILES_READ_UNKNOWN;
    g_autoptr(GDir) dir = g_dir_open(SPEC_IN_DIR, 0, NULL);
    unsigned unread = 0;
    for (const char *name; dir && (name = g_dir_read_name(dir));) {
        g_autofree char *path = g_build_filename(SPEC_IN_DIR, name, NULL);
        struct stat st;
        unread += lstat(path, &st) == 0 && !st.st_atime;
    }
    return !unread ? FILES_READ_ALL : unread < f->n ? FILES_READ_SOME : FILES_READ_NONE;
}
