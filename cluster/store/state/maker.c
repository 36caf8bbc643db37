/* SPDX-License-Identifier: Apache-2.0 */
/* maker.c - the stores on a real disk: opens them, and has the threads that they share. */
#include <sys/resource.h>
#include "cluster/store/pages/pages.h"
#include "cluster/store/state/dir.h"
#include "cluster/store/state/read_watch.h"
#include "cluster/store/state/store_rocks.h"

/* Enough to fill the queues of an array of disks. They are made as they are needed. */
#define READER_THREADS 32

static int open_store(const char *dir, bool read_only, struct job_thread *flusher,
                      struct store **ret, struct errmsg *msg)
{
    struct rlimit descriptors = {0};
    struct store *tables;
    int err = store_rocks_tables_open(dir, read_only, flusher, &tables, msg);
    if (err < 0)
        return err;
    (void)getrlimit(RLIMIT_NOFILE, &descriptors);
    const struct pages_config config = {
        .files = store_files_posix(),
        .dir = dir,
        .read_only = read_only,
        .has_threads = flusher != NULL,
        .descriptors = descriptors.rlim_cur,
    };
    return pages_open(tables, &config, ret, msg);
}

int store_rocks_open(const char *dir, struct store **ret, struct errmsg *msg)
{
    return open_store(dir, false, NULL, ret, msg);
}

int store_rocks_open_read(const char *dir, struct store **ret, struct errmsg *msg)
{
    return open_store(dir, true, NULL, ret, msg);
}

/* --- the maker -------------------------------------------------------------------------------- */

struct rocks_maker {
    struct store_maker maker;
    struct job_thread *flusher, *jobs; /* made when they are first needed: `wake` is set by then */
    struct job_thread *readers;
};

static struct rocks_maker *maker_of(struct store_maker *m)
{
    return container_of(m, struct rocks_maker, maker);
}

static struct job_thread *thread_of(struct store_maker *m, struct job_thread **which)
{
    if (!*which)
        *which = job_thread_create(m->wake, m->wake_arg);
    return *which;
}

/* In a job, too: then an earlier opening has made the flusher, or m has no wake. */
static int maker_open(struct store_maker *m, const char *dir, struct store **ret,
                      struct errmsg *msg)
{
    return open_store(dir, false, m->wake ? thread_of(m, &maker_of(m)->flusher) : NULL, ret, msg);
}

static int maker_destroy(struct store_maker *m UNUSED, const char *dir)
{
    return dir_remove(dir);
}

static int maker_replace(struct store_maker *m UNUSED, const char *from, const char *to)
{
    return dir_replace(from, to);
}

static int maker_peek(struct store_maker *m UNUSED, const char *dir, struct bytes key,
                      struct arena *a, struct bytes *ret)
{
    struct store *s;
    int err = store_rocks_tables_open(dir, true, NULL, &s, NULL);
    if (err < 0)
        return err;
    err = s->ops->get(s, NULL, key, a, ret);
    s->ops->close(s);
    return err;
}

static void maker_submit(struct store_maker *m, struct store_job *j)
{
    job_thread_submit(thread_of(m, &maker_of(m)->jobs), j);
}

static void maker_submit_read(struct store_maker *m, struct store_job *j, bool urgent)
{
    struct job_thread **readers = &maker_of(m)->readers;
    if (!*readers)
        *readers = job_thread_create_pool(READER_THREADS, m->wake, m->wake_arg);
    (urgent ? job_thread_submit_urgent : job_thread_submit)(*readers, j);
}

static void maker_forget_read(struct store_maker *m, struct store_job *j)
{
    job_thread_forget(maker_of(m)->readers, j);
}

static uint64_t maker_oldest_read(struct store_maker *m UNUSED)
{
    return read_watch_oldest();
}

static uint64_t maker_reads_ended(struct store_maker *m UNUSED)
{
    return read_watch_ended();
}

/* As much as a large read, because the times of the two are compared. */
#define PROBE_BYTES MIB(1)

/* Of a random file with this suffix, since the drive would cache a fixed one.
 * One that is shorter, or was removed just now, is no failure. */
static int probe_file(struct store_files *fs, const char *dir, const char *suffix)
{
    g_autoptr(GDir) names = g_dir_open(dir, 0, NULL);
    const char *name;
    struct store_file *f;
    if (!names)
        return -ERR_IO;
    g_autofree char *path = NULL;
    for (int32_t seen = 0; (name = g_dir_read_name(names));)
        if (g_str_has_suffix(name, suffix) && g_random_int_range(0, ++seen) == 0) {
            g_free(path);
            path = g_build_filename(dir, name, NULL);
        }
    int err = path ? fs->open(fs, path, &f) : -ERR_NOT_FOUND;
    if (err == 0) {
        g_autofree void *bytes = g_malloc(PROBE_BYTES);
        err = fs->read_at(f, bytes, PROBE_BYTES, 0, FILE_READ_DISK);
        fs->close(f);
    }
    return err == -ERR_NOT_FOUND || err == -ERR_CORRUPT ? 0 : err;
}

static int maker_probe(struct store_maker *m, const char *dir)
{
    static const char *const suffixes[] = {"CURRENT", ".sst", PAGE_FILE_SUFFIX};
    int err = 0;
    for (size_t i = 0; i < ARRAY_LEN(suffixes) && err == 0; i++)
        err = probe_file(m->files, dir, suffixes[i]);
    return err;
}

static void maker_poll(struct store_maker *m)
{
    if (maker_of(m)->readers)
        job_thread_poll(maker_of(m)->readers);
    if (maker_of(m)->flusher)
        job_thread_poll(maker_of(m)->flusher);
    if (maker_of(m)->jobs)
        job_thread_poll(maker_of(m)->jobs);
}

static void maker_drain(struct store_maker *m)
{
    if (maker_of(m)->jobs)
        job_thread_drain(maker_of(m)->jobs);
}

static void maker_free(struct store_maker *m)
{
    job_thread_destroy(maker_of(m)->flusher);
    job_thread_destroy(maker_of(m)->jobs);
    job_thread_destroy(maker_of(m)->readers);
    g_free(maker_of(m));
}

struct store_maker *store_rocks_maker_create(void)
{
    struct rocks_maker *m = g_new0(struct rocks_maker, 1);
    m->maker = (struct store_maker){
        .open = maker_open,
        .destroy = maker_destroy,
        .replace = maker_replace,
        .peek = maker_peek,
        .files = store_files_posix(),
        .submit = maker_submit,
        .submit_read = maker_submit_read,
        .forget_read = maker_forget_read,
        .oldest_read = maker_oldest_read,
        .reads_ended = maker_reads_ended,
        .probe = maker_probe,
        .poll = maker_poll,
        .drain = maker_drain,
        .free = maker_free,
    };
    return &m->maker;
}
