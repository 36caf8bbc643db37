/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/rescue/rescue_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/durable.h"
#include "cluster/store/pages/file_check.h"
#include "cluster/store/state/dir.h"

#define COPY_BYTES MIB(1)

struct copy {
    const char *from, *to;
    unsigned n_patched;
    struct errmsg *msg;
};

/* The store never writes these again once it is closed. */
static bool is_final(const char *name)
{
    return g_str_has_suffix(name, ".sst") || g_str_has_suffix(name, ".blob") ||
           g_str_has_suffix(name, PAGE_FILE_SUFFIX);
}

/* All of it. With `holes`, a page that cannot be read becomes one, and sets that. An error is errno's. */
static int copy_bytes(int from, int to, bool *holes)
{
    struct arena a CLEANUP(arena_finish) = {0};
    void *p = arena_alloc(&a, COPY_BYTES);
    struct stat st;
    if (fstat(from, &st) < 0)
        return errno;
    for (off_t at = 0; at < st.st_size;) {
        ssize_t n = pread(from, p, COPY_BYTES, at);
        if (n < 0 && errno == EIO && holes)
            n = pread(from, p, PAGE_BYTES, at);
        if (n < 0 && errno == EIO && holes) {
            *holes = true;
            at += PAGE_BYTES - at % PAGE_BYTES;
            continue;
        }
        if (n > 0)
            n = pwrite(to, p, (size_t)n, at);
        if (n <= 0)
            return n < 0 ? errno : EIO;
        at += n;
    }
    return ftruncate(to, st.st_size) < 0 ? errno : 0;
}

/* Links or copies one file. A copy is synced; the caller syncs the directory. */
static int copy_file(struct copy *c, const char *name)
{
    g_autofree char *a = g_build_filename(c->from, name, NULL);
    g_autofree char *b = g_build_filename(c->to, name, NULL);
    bool is_patched = false;
    if (is_final(name) && link(a, b) == 0)
        return 0;
    int target = open(b, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int source = target < 0 ? -1 : open(a, O_RDONLY | O_CLOEXEC);
    int failed = source < 0 ? errno : 0;
    if (source >= 0) {
        failed = copy_bytes(source, target,
                            g_str_has_suffix(name, PAGE_FILE_SUFFIX) ? &is_patched : NULL);
        close(source);
    }
    if (!failed && fsync(target) < 0)
        failed = errno;
    if (target >= 0)
        close(target);
    c->n_patched += is_patched;
    return failed ? errmsg_set(c->msg, err_from_errno(failed), "copy %s to %s: %s", a, b,
                               strerror(failed))
                  : 0;
}

static int copy_store(struct copy *c)
{
    g_autoptr(GPtrArray) names = NULL;
    int err = dir_files(c->from, &names);
    if (err == -ERR_NOT_FOUND)
        return 0;
    if (err == 0)
        err = dir_make(c->to);
    for (guint i = 0; err == 0 && i < names->len; i++)
        if (strcmp(names->pdata[i], "LOCK") != 0)
            err = copy_file(c, names->pdata[i]);
    return err < 0 ? err : durable_sync_dir(c->to, NULL);
}

int rescue_copy_open(const char *from, const char *to, struct store **ret, unsigned *ret_patched,
                     struct errmsg *msg)
{
    struct errmsg why = {""};
    struct copy c = {from, to, .msg = &why};
    int err = copy_store(&c);
    if (err == 0)
        err = store_rocks_open(to, ret, &why);
    if (err < 0)
        return why.text[0] ? errmsg_set(msg, err, "%s", why.text)
                           : errmsg_set(msg, err, "copy %s: %s", from, err_text(err));
    *ret_patched = c.n_patched + pages_count_short_files((*ret)->pages);
    return 0;
}
