/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/durable.h"

#define UNFINISHED "unfinished"
#define LOCK       "lock"
#define FULL       ".full"
#define PART       ".part"

/* Others may write to the directory, and a link of theirs would lead to any file of this machine. */
#define OWN_FILE (O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC)

/* --- reading the directory -------------------------------------------------------------------- */

static void free_file(gpointer p)
{
    struct backup_file *f = p;
    g_free(f->name);
    g_free(f->damage);
    g_free(f);
}

static int by_time(gconstpointer a, gconstpointer b)
{
    const struct backup_file *x = *(struct backup_file *const *)a,
                             *y = *(struct backup_file *const *)b;
    return (x->head.time_ns > y->head.time_ns) - (x->head.time_ns < y->head.time_ns);
}

static int open_stream(const struct backup_dir *s, const char *name, struct stream **ret,
                       struct errmsg *msg)
{
    g_autofree char *path = g_build_filename(s->dir, name, NULL);
    return stream_open(path, open(path, O_RDONLY | O_CLOEXEC), s->key, ret, msg);
}

static int add_file(struct backup_dir *s, const char *name, struct errmsg *msg)
{
    struct stream *CLEANUP(stream_close) stream = NULL;
    g_autofree char *path = g_build_filename(s->dir, name, NULL);
    struct stat st;
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const int err = s->any_key ? stream_open_head(path, fd, &stream, msg)
                               : stream_open(path, fd, s->key, &stream, msg);
    if (err < 0)
        return err;
    ASSERT(fd >= 0);
    if (fstat(fd, &st) < 0)
        return errmsg_set(msg, err_from_errno(errno), "%s: %s", path, strerror(errno));
    const enum stream_ending ending = stream_ending_of(stream);
    struct backup_file *f = g_new0(struct backup_file, 1);
    *f = (struct backup_file){.name = g_strdup(name),
                              .bytes = (uint64_t)st.st_size,
                              .cut = ending == STREAM_CUT,
                              .has_gaps = ending == STREAM_WITH_GAPS,
                              .head = *stream_head(stream)};
    g_ptr_array_add(s->files, f);
    return 0;
}

static bool is_complete(const struct backup_file *f)
{
    return !f->cut && !f->has_gaps;
}

uint64_t backup_writes(const struct backup_file *f)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < f->head.shards; i++)
        sum += f->head.counter[i];
    return sum;
}

/* Neither sign is enough: our clock may be behind, and a cluster may have lost writes. */
static bool is_misdated(const struct backup_dir *s, const struct backup_file *f, uint64_t horizon)
{
    for (guint i = 0; f->head.time_ns > horizon && i < s->files->len; i++) {
        const struct backup_file *other = s->files->pdata[i];
        if (other->head.cluster == f->head.cluster && other->head.time_ns <= horizon &&
            is_complete(other) && backup_writes(other) > backup_writes(f))
            return true;
    }
    return false;
}

static int read_files(struct backup_dir *s, GPtrArray *bad, struct errmsg *msg)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GDir) d = g_dir_open(s->dir, 0, &error);
    if (!d)
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    g_ptr_array_set_size(s->files, 0);
    g_ptr_array_set_size(s->misfits, 0);
    for (const char *name; (name = g_dir_read_name(d));) {
        struct errmsg why = {""};
        if (!g_str_has_suffix(name, FULL) && !g_str_has_suffix(name, PART))
            continue;
        const int err = add_file(s, name, &why);
        if (err == -ERR_CONFIG)
            g_ptr_array_add(s->misfits, g_strdup(why.text));
        else if (err < 0 && bad)
            g_ptr_array_add(bad, g_strdup(why.text));
    }
    g_ptr_array_sort(s->files, by_time);
    const uint64_t horizon = backup_horizon(clock_wall_ns());
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        f->misdated = is_misdated(s, f, horizon);
    }
    return 0;
}

static int make_dirs(const char *dir, mode_t mode, struct errmsg *msg)
{
    g_autofree char *parent = g_path_get_dirname(dir);
    if (access(dir, F_OK) == 0 || strcmp(parent, dir) == 0)
        return 0;
    int err = make_dirs(parent, 0777, msg);
    if (err < 0)
        return err;
    if (mkdir(dir, mode) < 0 && errno != EEXIST)
        return errmsg_set(msg, err_from_errno(errno), "make directory %s: %s", dir,
                          strerror(errno));
    /* A user may be allowed to write to the parent but not to read it, and then cannot sync it. */
    return access(parent, R_OK) == 0 ? durable_sync_dir(parent, msg) : 0;
}

int backup_dir_make(const char *dir, struct errmsg *msg)
{
    g_autofree char *path = g_strdup(dir);
    for (size_t n = strlen(path); n > 1 && path[n - 1] == '/'; n--)
        path[n - 1] = '\0';
    return make_dirs(path, 0700, msg);
}

/* Of `how`, only the fields about the key count. */
static int open_dir(const char *dir, struct backup_dir how, GPtrArray *bad, struct backup_dir **ret,
                    struct errmsg *msg)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = g_new0(struct backup_dir, 1);
    *s = (struct backup_dir){
        .dir = g_strdup(dir), .key = how.key, .any_key = how.any_key, .fd = -1, .lock = -1};
    s->files = g_ptr_array_new_with_free_func(free_file);
    s->misfits = g_ptr_array_new_with_free_func(g_free);
    int err = read_files(s, bad, msg);
    if (err == 0)
        *ret = TAKE(s);
    return err;
}

int backup_dir_open(const char *dir, const struct backup_key *key, GPtrArray *bad,
                    struct backup_dir **ret, struct errmsg *msg)
{
    return open_dir(dir, (struct backup_dir){.key = key}, bad, ret, msg);
}

int backup_dir_open_heads(const char *dir, GPtrArray *bad, struct backup_dir **ret,
                          struct errmsg *msg)
{
    return open_dir(dir, (struct backup_dir){.any_key = true}, bad, ret, msg);
}

int backup_dir_check_key(const struct backup_dir *s, struct errmsg *msg)
{
    const guint n = s->misfits->len;
    if (n == 0)
        return 0;
    const char *last = s->misfits->pdata[0];
    for (guint i = 1; i < n; i++)
        if (strcmp(s->misfits->pdata[i], last) > 0)
            last = s->misfits->pdata[i];
    return n == 1 ? errmsg_set(msg, -ERR_CONFIG, "%s", last)
                  : errmsg_set(msg, -ERR_CONFIG, "%s (one of %u such files)", last, n);
}

void backup_dir_close(struct backup_dir *s)
{
    if (!s)
        return;
    if (s->lock >= 0)
        close(s->lock);
    if (s->fd >= 0)
        close(s->fd);
    g_ptr_array_free(s->files, TRUE);
    g_ptr_array_free(s->misfits, TRUE);
    g_free(s->dir);
    g_free(s);
}

/* --- locking ---------------------------------------------------------------------------------- */

static int fail(const struct backup_dir *s, const char *what, struct errmsg *msg)
{
    return errmsg_set(msg, err_from_errno(errno), "%s/%s: %s", s->dir, what, strerror(errno));
}

static int is_locked(const struct backup_dir *s, struct errmsg *msg)
{
    char who[200] = "";
    ssize_t n = pread(s->lock, who, sizeof(who) - 1, 0);
    return errmsg_set(msg, -ERR_LOCKED, "%s: %s is adding or removing backups there", s->dir,
                      n > 0 ? who : "another process");
}

/* The kernel releases the lock when the process exits; NFS and raftfs do so soon after its machine
 * dies. The file stays. NFS needs a descriptor that is open for writing, so the directory itself
 * cannot serve as the lock. */
int backup_dir_lock(struct backup_dir *s, struct errmsg *msg)
{
    s->fd = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    s->lock = s->fd < 0 ? -1 : openat(s->fd, LOCK, OWN_FILE, 0600);
    if (s->lock < 0)
        return fail(s, LOCK, msg);
    if (flock(s->lock, LOCK_EX | LOCK_NB) < 0)
        return errno == EWOULDBLOCK ? is_locked(s, msg) : fail(s, LOCK, msg);
    /* Best effort: on a full disk the holder stays anonymous, and can still prune backups. */
    if (ftruncate(s->lock, 0) == 0)
        (void)dprintf(s->lock, "process %d on %s", getpid(), g_get_host_name());
    const int err = read_files(s, NULL, msg); /* another process may have changed the directory */
    struct errmsg misfit;
    if (err == 0 && backup_dir_check_key(s, &misfit) < 0)
        return errmsg_set(msg, -ERR_CONFIG, "%s; one directory has one key, or none", misfit.text);
    return err;
}

/* --- chains of incremental backups ------------------------------------------------------------ */

void backup_dir_accept_cut(struct backup_dir *s)
{
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        f->cut = f->has_gaps = false;
    }
}

struct backup_file *backup_dir_newest(const struct backup_dir *s, const char *name,
                                      uint64_t cluster)
{
    struct backup_file *newest = NULL;
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        if (is_complete(f) && (!name || g_str_has_prefix(f->name, name)) &&
            (!cluster || f->head.cluster == cluster) &&
            (!f->misdated || !newest || newest->misdated))
            newest = f;
    }
    return newest;
}

bool backup_dir_has_several_clusters(const struct backup_dir *s)
{
    for (guint i = 1; i < s->files->len; i++) {
        const struct backup_file *first = s->files->pdata[0], *f = s->files->pdata[i];
        if (f->head.cluster != first->head.cluster)
            return true;
    }
    return false;
}

bool backup_dir_has_no_keys(const struct backup_dir *s, const struct backup_file *f)
{
    if (backup_dir_depth(s, f) == 0)
        return false;
    for (; f; f = backup_dir_base(s, f)) {
        struct stream *CLEANUP(stream_close) stream = NULL;
        struct moment_row row;
        struct errmsg msg = {""};
        if (open_stream(s, f->name, &stream, &msg) < 0 || stream_next(stream, &row, &msg) != 1)
            return false;
    }
    return true;
}

struct backup_file *backup_dir_base(const struct backup_dir *s, const struct backup_file *f)
{
    for (guint i = 0; f->head.base && i < s->files->len; i++) {
        struct backup_file *b = s->files->pdata[i];
        if (b->head.id == f->head.base && is_complete(b))
            return b;
    }
    return NULL;
}

unsigned backup_dir_depth(const struct backup_dir *s, const struct backup_file *f)
{
    unsigned n = f->cut ? 0 : 1;
    while (n > 0 && f->head.base) {
        f = backup_dir_base(s, f);
        n = f && n < CHAIN_MAX ? n + 1 : 0;
    }
    return n;
}

bool backup_dir_is_recent(const struct backup_dir *s, const struct backup_file *f, unsigned keep,
                          uint64_t until_ns)
{
    unsigned n_newer = 0;
    for (guint i = s->files->len; i-- > 0 && s->files->pdata[i] != f;) {
        const struct backup_file *newer = s->files->pdata[i];
        if (newer->head.cluster != f->head.cluster || newer->head.time_ns > until_ns)
            continue;
        if (newer->has_gaps && f->has_gaps)
            return false;
        n_newer += !newer->has_gaps;
    }
    return n_newer < keep && f->head.time_ns <= until_ns;
}

bool backup_dir_is_base(const struct backup_dir *s, const struct backup_file *f)
{
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *other = s->files->pdata[i];
        if (is_complete(other) && backup_dir_base(s, other) == f)
            return true;
    }
    return false;
}

int backup_dir_chain(const struct backup_dir *s, const struct backup_file *f, struct chain **ret,
                     struct errmsg *msg)
{
    struct stream *streams[CHAIN_MAX] = {NULL};
    unsigned n = 0;
    int err = 0;
    for (; f && n < CHAIN_MAX && err == 0; f = backup_dir_base(s, f)) {
        err = open_stream(s, f->name, &streams[n], msg);
        n += err == 0;
    }
    if (err == 0)
        return chain_create(streams, n, ret, msg);
    while (n > 0)
        stream_close(streams[--n]);
    return err;
}

/* --- adding and removing ---------------------------------------------------------------------- */

int backup_dir_begin(struct backup_dir *s, int *ret_fd, struct errmsg *msg)
{
    int fd = openat(s->fd, UNFINISHED, OWN_FILE | O_TRUNC, 0600);
    if (fd < 0)
        return fail(s, UNFINISHED, msg);
    *ret_fd = fd;
    return 0;
}

void backup_dir_abort(struct backup_dir *s)
{
    (void)unlinkat(s->fd, UNFINISHED, 0);
}

char *backup_dir_name(const struct backup_head *h)
{
    time_t t = (time_t)(h->time_ns / 1000000000);
    struct tm tm;
    char text[32];
    (void)gmtime_r(&t, &tm);
    (void)strftime(text, sizeof(text), "%Y-%m-%dT%H%M%S", &tm);
    return g_strdup_printf("%s.%03uZ%s", text, (unsigned)(h->time_ns / 1000000 % 1000),
                           h->base ? PART : FULL);
}

int backup_dir_end(struct backup_dir *s, int fd, const struct backup_head *h, char **ret_name,
                   struct errmsg *msg)
{
    g_autofree char *name = backup_dir_name(h);
    if (fsync(fd) < 0)
        return fail(s, UNFINISHED, msg);
    if (faccessat(s->fd, name, F_OK, 0) == 0)
        return errmsg_set(msg, -ERR_EXISTS, "%s/%s already exists", s->dir, name);
    if (renameat(s->fd, UNFINISHED, s->fd, name) < 0 || fsync(s->fd) < 0)
        return fail(s, name, msg);
    *ret_name = g_steal_pointer(&name);
    return 0;
}

int backup_dir_remove(struct backup_dir *s, const struct backup_file *f, struct errmsg *msg)
{
    return unlinkat(s->fd, f->name, 0) < 0 ? fail(s, f->name, msg) : 0;
}
