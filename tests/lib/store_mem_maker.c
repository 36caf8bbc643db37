/* SPDX-License-Identifier: Apache-2.0 */
/* The maker of stores in memory, and their images. */
#include "cluster/store/pages/pages.h"
#include "cluster/store/state/job_thread.h"
#include "tests/lib/files_mem.h"
#include "tests/lib/store_mem_disk.h"
#include "tests/lib/tables_mem.h"

struct mem_maker {
    struct store_maker maker;
    struct store_mem_disk *disk;
    struct job_thread *jobs; /* without a thread */
};

/* Stream: its size u64; count u64, then key and value as bytes fields, in order; name and contents of
 * each page file, likewise; the CRC32C of it all. */
struct store_image {
    struct store_mem_disk *disk;
    char *dir;
    struct enc stream;       /* read */
    struct partial *partial; /* written; the disk's */
};

/* As on a real disk: the last piece of what was written is not trusted. */
#define RESUME_UNIT 1000

static struct mem_maker *maker_of(struct store_maker *m)
{
    return container_of(m, struct mem_maker, maker);
}

static struct store_mem_disk *disk_of(struct store_maker *m)
{
    return maker_of(m)->disk;
}

static int maker_destroy(struct store_maker *m, const char *dir)
{
    g_hash_table_remove(disk_of(m)->images, dir);
    g_hash_table_remove(disk_of(m)->partials, dir);
    return disk_of(m)->files->remove_dir(disk_of(m)->files, dir);
}

/* A directory that was received as a delta has only files. */
static int load_received(struct store_mem_disk *d, const char *dir)
{
    struct tree *root;
    if (g_hash_table_contains(d->images, dir))
        return 0;
    int err = tables_load(d->files, dir, &root);
    if (err == 0)
        store_mem_disk_keep(d, dir, root);
    return err;
}

static int maker_open(struct store_maker *m, const char *dir, struct store **ret,
                      struct errmsg *msg)
{
    int err = load_received(disk_of(m), dir);
    return err < 0 && err != -ERR_NOT_FOUND ? err : store_mem_open_msg(disk_of(m), dir, ret, msg);
}

static int maker_replace(struct store_maker *m, const char *from, const char *to)
{
    struct store_mem_disk *d = disk_of(m);
    int err = load_received(d, from);
    if (err < 0)
        return err;
    files_mem_exchange(d->files, from, to);
    struct image *i = g_hash_table_lookup(d->images, from);
    struct image *old = g_hash_table_lookup(d->images, to);
    struct tree *root = tree_ref(i->root);
    if (old)
        store_mem_disk_keep(d, from, tree_ref(old->root));
    else
        g_hash_table_remove(d->images, from);
    store_mem_disk_keep(d, to, root);
    return 0;
}

static int maker_peek(struct store_maker *m, const char *dir, struct bytes key, struct arena *a,
                      struct bytes *ret)
{
    struct image *i = g_hash_table_lookup(disk_of(m)->images, dir);
    struct bytes value;
    if (!i || !tree_get(i->root, key, &value))
        return -ERR_NOT_FOUND;
    *ret = arena_copy(a, value);
    return 0;
}

static struct store_image *image_new(struct store_maker *m, const char *dir)
{
    struct store_image *i = g_new0(struct store_image, 1);
    i->disk = disk_of(m);
    i->dir = g_strdup(dir);
    return i;
}

static void image_close(struct store_image *i)
{
    if (!i)
        return;
    enc_finish(&i->stream);
    g_free(i->dir);
    g_free(i);
}

static int encode_page_files(struct store_files *fs, const char *dir, struct enc *e)
{
    g_autoptr(GArray) files = NULL;
    int err = fs->list(fs, dir, &files);
    for (guint i = 0; err == 0 && i < files->len; i++) {
        const struct listed_file *f = file_list_at(files, i);
        if (!g_str_has_suffix(f->name, PAGE_FILE_SUFFIX))
            continue;
        g_autofree char *path = g_build_filename(dir, f->name, NULL);
        g_autofree uint8_t *contents = g_malloc0(f->size);
        err = fs->read(fs, path, contents, f->size, 0);
        enc_bytes(e, bytes_str(f->name));
        enc_bytes(e, bytes_of(contents, f->size));
    }
    return err == -ERR_NOT_FOUND ? 0 : err;
}

static struct store_image *image_open(struct store_maker *m, const char *dir)
{
    struct image *from = g_hash_table_lookup(disk_of(m)->images, dir);
    if (!from)
        return NULL;
    struct store_image *i = image_new(m, dir);
    struct tree_iter it;
    struct bytes key, value;
    enc_u64(&i->stream, 0);
    enc_u64(&i->stream, tree_count(from->root));
    tree_iter_init(&it, from->root, BYTES_NONE);
    while (tree_iter_next(&it, &key, &value)) {
        enc_bytes(&i->stream, key);
        enc_bytes(&i->stream, value);
    }
    tree_iter_finish(&it);
    if (encode_page_files(i->disk->files, dir, &i->stream) < 0) {
        image_close(i);
        return NULL;
    }
    put_le64(i->stream.p, i->stream.n + 4);
    enc_u32(&i->stream, crc32c(0, i->stream.p, i->stream.n));
    return i;
}

static uint64_t image_size(struct store_image *i)
{
    if (!i->partial)
        return i->stream.n;
    return i->partial->stream.n < 8 ? 0 : get_le64(i->partial->stream.p);
}

static int64_t image_read(struct store_image *i, void *p, size_t n, uint64_t off)
{
    if (off >= i->stream.n)
        return 0;
    n = MIN(n, i->stream.n - (size_t)off);
    memcpy(p, i->stream.p + off, n);
    return (int64_t)n;
}

static int image_create(struct store_maker *m, const char *dir, struct bytes tag,
                        struct store_image **ret)
{
    maker_destroy(m, dir);
    struct partial *p = g_new0(struct partial, 1);
    enc_raw(&p->tag, tag.p, tag.n);
    g_hash_table_replace(disk_of(m)->partials, g_strdup(dir), p);
    *ret = image_new(m, dir);
    (*ret)->partial = p;
    return 0;
}

static int image_resume(struct store_maker *m, const char *dir, struct arena *a,
                        struct bytes *ret_tag, uint64_t *ret_offset, struct store_image **ret)
{
    struct partial *p = g_hash_table_lookup(disk_of(m)->partials, dir);
    if (!p)
        return -ERR_NOT_FOUND;
    p->stream.n -= p->stream.n % RESUME_UNIT;
    *ret_tag = arena_copy(a, enc_view(&p->tag));
    *ret_offset = p->stream.n;
    *ret = image_new(m, dir);
    (*ret)->partial = p;
    return 0;
}

static int image_write(struct store_image *i, const void *p, size_t n)
{
    enc_raw(&i->partial->stream, p, n);
    return 0;
}

static void decode_page_files(struct store_files *fs, const char *dir, struct dec *d)
{
    ASSERT(fs->make_dir(fs, dir) == 0);
    while (dec_ok(d) && d->n > 0) {
        const struct bytes name = dec_bytes(d), contents = dec_bytes(d);
        if (!dec_ok(d))
            return;
        g_autofree char *path = g_strdup_printf("%s/%.*s", dir, (int)name.n, (const char *)name.p);
        struct store_file *f;
        ASSERT(fs->create(fs, path, &f) == 0);
        ASSERT(fs->append(f, contents) == 0 && fs->sync(f) == 0);
        fs->close(f);
    }
    ASSERT(fs->sync_dir(fs, dir) == 0);
}

static int decode_image(const struct store_image *i, struct tree **ret)
{
    const struct bytes in = enc_view(&i->partial->stream);
    if (in.n < 20)
        return -ERR_CORRUPT;
    struct dec d = dec_of(bytes_of(in.p, in.n - 4));
    if (get_le32(in.p + d.n) != crc32c(0, d.p, d.n))
        return -ERR_CORRUPT;
    struct tree *root = NULL;
    (void)dec_u64(&d); /* the size */
    for (uint64_t left = dec_u64(&d); left > 0 && dec_ok(&d); left--) {
        struct bytes key = dec_bytes(&d);
        struct bytes value = dec_bytes(&d);
        if (dec_ok(&d))
            root = tree_put(root, key, value);
    }
    decode_page_files(i->disk->files, i->dir, &d);
    if (!dec_done(&d)) {
        tree_unref(root);
        return -ERR_CORRUPT;
    }
    *ret = root;
    return 0;
}

static int image_finish(struct store_image *i)
{
    struct tree *root = NULL;
    int err = i->disk->room == STORE_MEM_ROOM ? decode_image(i, &root) : -ERR_NO_SPACE;
    if (err == 0)
        store_mem_disk_keep(i->disk, i->dir, root);
    g_hash_table_remove(i->disk->partials, i->dir);
    image_close(i);
    return err;
}

static void maker_submit(struct store_maker *m, struct store_job *j)
{
    job_thread_submit(maker_of(m)->jobs, j);
}

static void maker_submit_read(struct store_maker *m, struct store_job *j, bool urgent UNUSED)
{
    maker_submit(m, j);
}

static void maker_forget_read(struct store_maker *m, struct store_job *j)
{
    job_thread_forget(maker_of(m)->jobs, j);
}

static void maker_poll(struct store_maker *m)
{
    job_thread_poll(maker_of(m)->jobs);
}

static void maker_drain(struct store_maker *m)
{
    job_thread_drain(maker_of(m)->jobs);
}

static void maker_free(struct store_maker *m)
{
    job_thread_destroy(maker_of(m)->jobs);
    g_free(maker_of(m));
}

struct store_maker *store_mem_maker_create(struct store_mem_disk *d)
{
    struct mem_maker *m = g_new0(struct mem_maker, 1);
    *m = (struct mem_maker){
        .maker =
            {
                .open = maker_open,
                .destroy = maker_destroy,
                .replace = maker_replace,
                .peek = maker_peek,
                .image_open = image_open,
                .image_size = image_size,
                .image_read = image_read,
                .image_close = image_close,
                .image_create = image_create,
                .image_resume = image_resume,
                .image_write = image_write,
                .image_finish = image_finish,
                .files = d->files,
                .submit = maker_submit,
                .submit_read = maker_submit_read,
                .forget_read = maker_forget_read,
                .poll = maker_poll,
                .drain = maker_drain,
                .free = maker_free,
            },
        .disk = d,
        .jobs = job_thread_create(NULL, NULL),
    };
    return &m->maker;
}
