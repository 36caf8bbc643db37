/* SPDX-License-Identifier: Apache-2.0 */
/* writeback_t.h - a mount with write-back in which nothing happens because time passes. */
#pragma once

#include "fs/writeback/writeback_impl.h"
#include "tests/unit/fs/volume_t.h"

#define AN_HOUR MILLISECONDS(3600000)

static inline struct writeback *writeback_of(const struct mount *m)
{
    return m->v->core->writeback;
}

#define TUNE(m, field, value)                                                                      \
    do {                                                                                           \
        struct writeback *wb_ = writeback_of(m);                                                   \
        pthread_mutex_lock(&wb_->lock);                                                            \
        wb_->tuning.field = (value);                                                               \
        pthread_cond_signal(&wb_->log.wake);                                                       \
        pthread_cond_signal(&wb_->held_up.wake);                                                   \
        pthread_cond_signal(&wb_->workers.wake);                                                   \
        pthread_mutex_unlock(&wb_->lock);                                                          \
    } while (0)

static inline struct writeback_stats stats_of(const struct mount *m)
{
    struct writeback_stats s;
    assert_true(volume_get_writeback(m->v, &s));
    return s;
}

/* From now on its log is sent only if something needs it. */
static inline void stop_timers(const struct mount *m)
{
    struct writeback *wb = writeback_of(m);
    fake_on_observe(m->client, NULL, NULL);
    pthread_mutex_lock(&wb->lock);
    wb->tuning = (struct writeback_tuning){.batch_ns = AN_HOUR,
                                           .log_age_ns = AN_HOUR,
                                           .clean_ns = AN_HOUR,
                                           .return_ns = AN_HOUR,
                                           .take_ns = AN_HOUR,
                                           .contended_ns = AN_HOUR,
                                           .held_up_ns = AN_HOUR};
    pthread_mutex_unlock(&wb->lock);
}

/* Only a has write-back. b has made the directory `ino`, "d", and a has listed it. */
static inline struct pair writeback_pair(void)
{
    mounts_writeback = WRITEBACK_FIRST;
    struct pair p = patient_pair();
    stop_timers(&p.a);
    p.ino = make_dir(p.b.v, FS_ROOT, "d");
    assert_int_equal(find(p.a.v, FS_ROOT, "d"), p.ino);
    assert_string_equal(names_in(p.a.v, p.ino), "");
    return p;
}

static inline struct volume_file *create_in(struct volume *v, fs_ino dir, const char *name,
                                            int flags)
{
    struct volume_file *f;
    struct volume_attr a;
    T_OK(volume_create(v, dir, name, &root, 0644, O_RDWR | flags, &f, &a));
    return f;
}

static inline fs_ino save_in(struct volume *v, fs_ino dir, const char *name, const char *contents)
{
    struct volume_file *f = create_in(v, dir, name, 0);
    fs_ino ino = volume_file_ino(f);
    put(f, contents, 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    return ino;
}

static inline int try_mknod(struct volume *v, fs_ino dir, const char *name)
{
    struct volume_attr a;
    return volume_mknod(v, dir, name, &root, S_IFREG | 0644, 0, NULL, &a);
}

static inline int try_chmod(struct volume *v, fs_ino ino, uint32_t mode)
{
    struct volume_attr a = {.mode = mode};
    return volume_setattr(v, ino, &root, VOLUME_MODE, &a, &a);
}

/* Valid until the next call. */
static inline const char *numbered(unsigned i)
{
    static char name[16];
    g_snprintf(name, sizeof(name), "%u", i);
    return name;
}
