/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/fs/volume_t.h"

#include "fs/writeback/writeback_impl.h"

const struct volume_caller root = {.capable = true};
const struct volume_caller user = {.uid = 1000, .gid = 1000};
const struct volume_caller other = {.uid = 1001, .gid = 1001};

static const char *keep(char *s)
{
    static GPtrArray *kept;
    if (!kept)
        kept = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(kept, s);
    return s;
}

uint64_t mounts_flush_after_ns;
bool mounts_recover;
enum promises mounts_promises = PROMISE_ALL;

/* Before main: a test may say otherwise. */
__attribute__((constructor)) static void read_promises(void)
{
    const char *s = getenv("RAFTFS_PROMISES");
    if (s)
        mounts_promises = strcmp(s, "none") == 0    ? PROMISE_NONE
                          : strcmp(s, "reads") == 0 ? PROMISE_READS
                                                    : PROMISE_ALL;
}

enum writeback_mounts mounts_writeback;

__attribute__((constructor)) static void read_writeback(void)
{
    const char *s = getenv("RAFTFS_WRITEBACK");
    if (s && *s)
        mounts_writeback = strcmp(s, "first") == 0 ? WRITEBACK_FIRST : WRITEBACK_ALL;
}

static void make_eager(struct writeback *wb)
{
    pthread_mutex_lock(&wb->lock);
    wb->tuning.burst_ns = 0;
    wb->tuning.contended_ns = MILLISECONDS(1);
    wb->tuning.takes_root = true;
    pthread_mutex_unlock(&wb->lock);
}

static bool is_returning(struct writeback *wb)
{
    bool returning = false;
    pthread_mutex_lock(&wb->lock);
    for (unsigned i = 0; i < wb->o.shards; i++)
        returning |= delegation_is_pending(&wb->delegations[i]);
    pthread_mutex_unlock(&wb->lock);
    return returning;
}

/* Sends the log. With `direct` the mount logs nothing any more. */
static void drain(void *writeback, bool direct)
{
    struct writeback *wb = writeback;
    const struct writeback_caller caller = {.deadline_ns = clock_mono_ns() + MILLISECONDS(20000)};
    (void)!writeback_sync(wb, &caller);
    if (!direct)
        return;
    pthread_mutex_lock(&wb->lock);
    wb->tuning.takes_nothing = true;
    delegation_stop_all(wb);
    pthread_mutex_unlock(&wb->lock);
    T_EVENTUALLY(!is_returning(wb));
}

struct mount mount_on(struct fake_cluster *k)
{
    struct errmsg msg;
    struct mount m = {.client = fake_client_create(k)};
    struct volume_options o = {.client = m.client,
                               .buffer_inode_max = MIB(4), /* a larger text takes several flushes */
                               .recovers = mounts_recover,
                               .flush_after_ns = mounts_flush_after_ns};
    m.cache = o.cache = cache_create(VOLUME_CACHE);
    o.writeback = mounts_writeback == WRITEBACK_ALL ||
                  (mounts_writeback == WRITEBACK_FIRST && fake_count_keys(k, 'V') == 0);
    if (mounts_promises)
        fake_promise(m.client, cache_listener(m.cache), mounts_promises == PROMISE_ALL);
    T_OK_MSG(volume_open(&o, &m.v, &msg), &msg);
    m.v->core->space_margin = 0; /* disks fill without warning, so writes are buffered */
    if (o.writeback) {
        make_eager(m.v->core->writeback);
        fake_on_observe(m.client, drain, m.v->core->writeback);
    }
    return m;
}

void mount_end(struct mount *m)
{
    fake_on_observe(m->client, NULL, NULL);
    volume_close(m->v);
    client_destroy(m->client);
    cache_destroy(m->cache);
}

struct pair pair_begin(void)
{
    struct pair p = {.k = fake_cluster_create()};
    p.a = mount_on(p.k);
    p.b = mount_on(p.k);
    return p;
}

struct pair pair_unpromised(void)
{
    enum promises before = mounts_promises;
    mounts_promises = PROMISE_NONE;
    struct pair p = pair_begin();
    mounts_promises = before;
    return p;
}

struct pair pair_with_file(int flags)
{
    struct pair p = pair_begin();
    p.f = create_file(p.a.v, "f", flags);
    p.ino = volume_file_ino(p.f);
    return p;
}

void pair_end(struct pair *p)
{
    if (p->f)
        volume_file_close(p->f);
    mount_end(&p->a);
    mount_end(&p->b);
    fake_cluster_destroy(p->k);
}

fs_ino make_file(struct volume *v, fs_ino dir, const char *name)
{
    struct volume_attr a;
    T_OK(volume_mknod(v, dir, name, &root, S_IFREG | 0644, 0, NULL, &a));
    return a.ino;
}

fs_ino make_dir(struct volume *v, fs_ino dir, const char *name)
{
    struct volume_attr a;
    T_OK(volume_mkdir(v, dir, name, &root, 0755, &a));
    return a.ino;
}

fs_ino find(struct volume *v, fs_ino dir, const char *name)
{
    struct volume_attr a;
    int rc = volume_lookup(v, dir, name, &a);
    if (rc == -ENOENT)
        return 0;
    T_OK(rc);
    return a.ino;
}

struct volume_attr attr_of(struct volume *v, fs_ino ino)
{
    struct volume_attr a;
    T_OK(volume_getattr(v, ino, &a));
    return a;
}

struct content content_of(struct volume *v, fs_ino ino)
{
    struct inode n;
    T_OK(inode_get(v, ino, NULL, &n));
    return inode_content(&n);
}

void plant_inode_field(struct volume *v, fs_ino ino, enum inode_offset field, uint64_t value)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_set64(&t, KEY(key_inode(ino)), field, value);
    T_OK(volume_run(v, &t));
}

struct volume_file *open_file(struct volume *v, fs_ino ino, int flags)
{
    struct volume_file *f;
    T_OK(volume_file_open(v, ino, flags, &root, &f));
    return f;
}

struct volume_file *create_file(struct volume *v, const char *name, int flags)
{
    struct volume_file *f;
    struct volume_attr a;
    T_OK(volume_create(v, FS_ROOT, name, &root, 0644, flags, &f, &a));
    return f;
}

void put(struct volume_file *f, const char *text, uint64_t off)
{
    assert_int_equal(volume_write(f, text, strlen(text), off, &root), strlen(text));
}

void put_many(struct volume_file *f, char c, uint64_t n, uint64_t off)
{
    char *data = g_malloc(n);
    memset(data, c, n);
    assert_int_equal(volume_write(f, data, n, off, &root), n);
    g_free(data);
}

void resize(struct volume *v, fs_ino ino, uint64_t size)
{
    struct volume_attr a = {.size = size}, got;
    T_OK(volume_setattr(v, ino, &root, VOLUME_SIZE, &a, &got));
    assert_int_equal(got.size, size);
}

int byte_at(struct volume *v, fs_ino ino, uint64_t off)
{
    struct volume_file *f = open_file(v, ino, O_RDONLY);
    uint8_t c = 0xee;
    int64_t n = volume_read(f, &c, 1, off);
    volume_file_close(f);
    return n == 1 ? c : n == 0 ? -1 : -2;
}

const char *text_of(struct volume *v, fs_ino ino)
{
    struct volume_file *f = open_file(v, ino, O_RDONLY);
    char *text = g_malloc0(MIB(1) + 1);
    T_COUNT(volume_read(f, text, MIB(1), 0));
    volume_file_close(f);
    return keep(text);
}

static bool add_name(void *arg, const char *name, fs_ino ino UNUSED, uint32_t type UNUSED,
                     uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    g_ptr_array_add(arg, g_strdup(name));
    return true;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

const char *names_in(struct volume *v, fs_ino dir)
{
    GPtrArray *names = g_ptr_array_new();
    T_OK(volume_readdir(v, dir, 0, false, add_name, names));
    g_ptr_array_sort(names, by_name);
    g_ptr_array_add(names, NULL);
    char *joined = g_strjoinv(" ", (char **)names->pdata);
    g_strfreev((char **)g_ptr_array_free(names, FALSE));
    return keep(joined);
}

/* --- files that are written anew ---------------------------------------------------------------- */

struct pair patient_pair(void)
{
    mounts_flush_after_ns = UINT64_C(3600000000000);
    struct pair w = pair_begin();
    mounts_flush_after_ns = 0;
    return w;
}

fs_ino saved(struct mount *m, const char *text)
{
    struct volume_file *f = create_file(m->v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(f);
    put(f, text, 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    return ino;
}

fs_ino saved_large(struct mount *m, size_t n, char c)
{
    struct volume_file *f = create_file(m->v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(f);
    for (uint64_t off = 0; off < n; off += MIB(1)) { /* too little to wake a flusher */
        put_many(f, c, MIN(MIB(1), n - off), off);
        T_OK(volume_flush(f));
    }
    volume_file_close(f);
    return ino;
}

struct pair emptied(const char *text)
{
    struct pair w = patient_pair();
    w.ino = saved(&w.a, text);
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    return w;
}

struct pair emptied_large(size_t n, char c)
{
    struct pair w = patient_pair();
    w.ino = saved_large(&w.a, n, c);
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    w.a.v->core->space_wait_ns = w.b.v->core->space_wait_ns = 0; /* ENOSPC comes at once */
    return w;
}

bool holds(struct volume *v, fs_ino ino, size_t n, char c)
{
    struct volume_file *f = open_file(v, ino, O_RDONLY);
    char *got = g_malloc0(n + 1);
    bool same = volume_read(f, got, n + 1, 0) == (int64_t)n;
    for (size_t i = 0; i < n; i++)
        same &= got[i] == c;
    g_free(got);
    volume_file_close(f);
    return same;
}
