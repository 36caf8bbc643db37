/* SPDX-License-Identifier: Apache-2.0 */
/* Files of the store that the disk cannot read. */
#include "tests/lib/t.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cluster/store/state/read_watch.h"
#include "cluster/store/state/rocks_error.h"
#include "tests/unit/store/state/disk_store.h"

#define KEYS 2000

static const char *_Atomic bad_files; /* a pattern; NULL: none */
static _Atomic int bad_errno;
static _Atomic off_t bad_below;  /* the offset from which reads work */
static _Atomic bool was_watched; /* the last read that failed */

static void fail_reads(const char *pattern, off_t below, int no)
{
    bad_errno = no;
    bad_below = below;
    bad_files = pattern;
}

/* Takes the place of the library's. */
ssize_t pread(int fd, void *p, size_t n, off_t at)
{
    const char *pattern = bad_files;
    g_autofree char *link = g_strdup_printf("/proc/self/fd/%d", fd);
    g_autofree char *path = pattern && at < bad_below ? g_file_read_link(link, NULL) : NULL;
    if (!path || fnmatch(pattern, path, 0) != 0)
        return syscall(SYS_pread64, fd, p, n, at);
    /* Only a call that has lasted for a millisecond is shown. */
    for (const int64_t end = g_get_monotonic_time() + 2000; g_get_monotonic_time() < end;)
        continue;
    was_watched = read_watch_oldest() != 0;
    errno = bad_errno;
    return -1;
}

static struct bytes key_of(char text[8], unsigned i)
{
    return bytes_of(text, (size_t)snprintf(text, 8, "%05u", i));
}

/* One table of many blocks. */
static int add_table(struct store *s)
{
    int err = 0;
    for (unsigned i = 0; i < KEYS && err == 0; i++) {
        char key[8];
        g_autofree char *value = g_compute_checksum_for_data(G_CHECKSUM_SHA256, (void *)&i, 4);
        err =
            s->ops->write(s, &(struct store_write){STORE_PUT, key_of(key, i), bytes_str(value)}, 1);
    }
    return err < 0 ? err : flush(s);
}

static const char *filled(const char *name)
{
    const char *dir = t_path(t_tmpdir(), name);
    fail_reads(NULL, 0, 0);
    struct store *s = open_store(dir);
    T_OK(add_table(s));
    s->ops->close(s);
    return dir;
}

static int get_first(struct store *s)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes value;
    char key[8];
    return s->ops->get(s, NULL, key_of(key, 0), &a, &value);
}

static int get_with_error(const char *name, int no)
{
    struct store *s = open_store(filled(name));
    fail_reads("*.sst", 1, no);
    const int err = get_first(s);
    fail_reads(NULL, 0, 0);
    T_OK(get_first(s));
    s->ops->close(s);
    return err;
}

TEST(a_bad_sector_in_a_table_is_damage_as_long_as_it_lasts)
{
    T_ERR(ERR_CORRUPT, get_with_error("s", EIO));
    T_ERR(ERR_CORRUPT, get_with_error("s", EBADMSG));
}

TEST(a_lack_of_memory_is_no_damage)
{
    T_ERR(ERR_NO_MEMORY, get_with_error("s", ENOMEM));
}

TEST(the_name_of_the_directory_changes_no_code)
{
    T_ERR(ERR_CORRUPT, get_with_error("No space left on device", EIO));
}

TEST(an_opening_that_fails_by_read_errors_loses_nothing)
{
    static const char *const files[] = {"*.sst", "*/MANIFEST-*", "*/CURRENT"};
    const char *dir = filled("s");
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        struct errmsg msg = {""};
        struct store *s;
        fail_reads(files[i], MIB(1), EIO);
        T_ERR(ERR_CORRUPT, store_rocks_open(dir, &s, &msg));
        T_CONTAINS(msg.text, strerror(EIO));
        assert_null(strchr(msg.text, ROCKS_CODE_MARK));
        fail_reads(NULL, 0, 0);
        s = open_store(dir);
        T_OK(get_first(s));
        s->ops->close(s);
    }
}

TEST(a_compaction_that_meets_a_bad_sector_has_met_damage)
{
    const char *dir = filled("s");
    struct store *s = open_store(dir);
    int err = 0;
    fail_reads("*.sst", 1, EIO);
    while (err == 0)
        err = add_table(s);
    T_ERR(ERR_CORRUPT, err);
    s->ops->close(s);
    fail_reads(NULL, 0, 0);
    s = open_store(dir);
    assert_true(s->tables->skips_compactions);
    s->ops->close(s);
}

TEST(a_read_of_a_table_is_watched_while_it_waits)
{
    was_watched = false;
    T_ERR(ERR_CORRUPT, get_with_error("s", EIO));
    assert_true(was_watched);
    assert_int_equal(read_watch_oldest(), 0);
}

TEST(a_probe_reads_a_table)
{
    struct store_maker *m = store_rocks_maker_create();
    const char *dir = filled("s");
    T_OK(m->probe(m, dir));
    was_watched = false;
    fail_reads("*.sst", 1, EIO);
    T_ERR(ERR_IO, m->probe(m, dir));
    assert_true(was_watched);
    store_maker_destroy(m);
}

T_MAIN()
