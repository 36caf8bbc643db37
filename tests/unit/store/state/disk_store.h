/* SPDX-License-Identifier: Apache-2.0 */
/* disk_store.h - short words for the store on the real disk. */
#pragma once

#include <sys/stat.h>
#include "cluster/store/state/store.h"
#include "tests/lib/t.h"

static inline struct store *open_store(const char *dir)
{
    struct store *s = NULL;
    struct errmsg msg = {""};
    T_OK_MSG(store_rocks_open(dir, &s, &msg), &msg);
    return s;
}

static inline void nobody_sleeps(void *arg UNUSED)
{
}

/* Its collector runs in the background. */
static inline struct store *open_with(struct store_maker **ret_maker, const char *dir)
{
    struct store *s = NULL;
    *ret_maker = store_rocks_maker_create();
    (*ret_maker)->wake = nobody_sleeps;
    T_OK((*ret_maker)->open(*ret_maker, dir, &s, NULL));
    return s;
}

static inline void flush_done(void *arg, int err)
{
    *(int *)arg = err;
}

/* To files; 0 or its error. */
static inline int flush(struct store *s)
{
    int result = 1;
    s->ops->flush(s, flush_done, &result);
    return result;
}

static inline uint64_t disk_store_io(const char *what)
{
    char *text = NULL;
    assert_true(g_file_get_contents("/proc/self/io", &text, NULL, NULL));
    const char *at = strstr(text, what);
    assert_non_null(at);
    uint64_t n = g_ascii_strtoull(at + strlen(what), NULL, 10);
    g_free(text);
    return n;
}

/* By all threads of this process, so far: what reads and writes have cost. */
static inline uint64_t bytes_read(void)
{
    return disk_store_io("rchar: ");
}

static inline uint64_t bytes_written(void)
{
    return disk_store_io("wchar: ");
}

/* What a store's blob files take. */
static inline uint64_t blob_files_bytes(const char *dir)
{
    GDir *d = g_dir_open(dir, 0, NULL);
    uint64_t sum = 0;
    assert_non_null(d);
    for (const char *name; (name = g_dir_read_name(d));) {
        struct stat st;
        if (g_str_has_suffix(name, ".blob") && stat(t_path(dir, name), &st) == 0)
            sum += (uint64_t)st.st_size;
    }
    g_dir_close(d);
    return sum;
}
