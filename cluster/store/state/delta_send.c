/* SPDX-License-Identifier: Apache-2.0 */
/* The sender's side of delta.h. */
#include "cluster/base/lack.h"
#include "cluster/store/pages/pages.h"
#include "cluster/store/state/delta.h"
#include "cluster/store/state/file_ids.h"

struct delta_offer {
    struct store_files *fs;
    char *dir;
    GArray *files; /* struct listed_file */
    struct enc list;
    uint64_t size;
};

struct delta_selection {
    guint n_files;
    /* File i begins at starts[i] of the stream, and the stream ends at starts[n_files]. A file that
     * is not needed takes no bytes. */
    uint64_t starts[];
};

/* --- the offer -------------------------------------------------------------------------------- */

static bool is_page_file(const char *name)
{
    return g_str_has_suffix(name, PAGE_FILE_SUFFIX);
}

static bool is_immutable(const char *name)
{
    return g_str_has_suffix(name, ".sst") || g_str_has_suffix(name, ".blob") || is_page_file(name);
}

/* RocksDB's lock and its log for people are of no use elsewhere. */
static void drop_local_files(GArray *files)
{
    for (guint i = files->len; i-- > 0;) {
        const char *name = file_list_at(files, i)->name;
        if (strcmp(name, "LOCK") == 0 || g_str_has_prefix(name, "LOG"))
            g_array_remove_index(files, i);
    }
}

static void identify(struct store_files *fs, const char *store_dir, GArray *files, uint64_t random)
{
    g_autoptr(GArray) catalog = file_ids_load(fs, store_dir);
    bool changed = false;
    file_ids_assign(catalog, files);
    for (guint i = 0; i < files->len; i++) {
        struct listed_file *f = file_list_at(files, i);
        if (f->id.random != 0 || !is_immutable(f->name))
            continue;
        f->id = (struct file_id){.random = random, .mtime_ns = f->mtime_ns};
        changed = true;
    }
    /* A full disk must not stop the transfer: the next one merely sends these files again. */
    if (changed)
        (void)!file_ids_save(fs, store_dir, files);
}

int delta_offer_create(struct store_files *fs, const char *store_dir, const char *checkpoint_dir,
                       uint64_t random, struct delta_offer **ret)
{
    g_autoptr(GArray) files = NULL;
    ASSERT(random != 0);
    int err = fs->list(fs, checkpoint_dir, &files);
    if (err < 0)
        return err;
    if (files->len > FILE_LIST_FILES_MAX)
        return -ERR_TOO_BIG;
    drop_local_files(files);
    identify(fs, store_dir, files, random);
    struct delta_offer *o = g_new(struct delta_offer, 1);
    *o = (struct delta_offer){.fs = fs, .dir = g_strdup(checkpoint_dir), .files = TAKE(files)};
    file_list_encode(o->files, &o->list);
    o->size = o->list.n;
    for (guint i = 0; i < o->files->len; i++)
        o->size += file_list_at(o->files, i)->size;
    *ret = o;
    return 0;
}

void delta_offer_destroy(struct delta_offer *o)
{
    if (!o)
        return;
    g_array_unref(o->files);
    enc_finish(&o->list);
    g_free(o->dir);
    g_free(o);
}

unsigned delta_offer_files(const struct delta_offer *o)
{
    return o->files->len;
}

uint64_t delta_offer_list_size(const struct delta_offer *o)
{
    return o->list.n;
}

uint64_t delta_offer_size(const struct delta_offer *o)
{
    return o->size;
}

/* --- the stream ------------------------------------------------------------------------------- */

int delta_select(const struct delta_offer *o, struct bytes needed, struct delta_selection **ret)
{
    const guint n = o->files->len;
    if (needed.n != (n + 7) / 8)
        return -ERR_INVALID;
    struct delta_selection *s = g_malloc(sizeof(*s) + (n + 1) * sizeof(s->starts[0]));
    s->n_files = n;
    s->starts[0] = o->list.n;
    for (guint i = 0; i < n; i++) {
        const bool is_needed = needed.p[i / 8] >> (i % 8) & 1;
        s->starts[i + 1] = s->starts[i] + (is_needed ? file_list_at(o->files, i)->size : 0);
    }
    *ret = s;
    return 0;
}

void delta_selection_destroy(struct delta_selection *s)
{
    g_free(s);
}

uint64_t delta_selection_size(const struct delta_selection *s)
{
    return s->starts[s->n_files];
}

struct delta_chunk delta_locate(const struct delta_offer *o, const struct delta_selection *s,
                                uint64_t offset, size_t max)
{
    if (offset < o->list.n)
        return (struct delta_chunk){DELTA_LIST, offset, (size_t)MIN(o->list.n - offset, max)};
    ASSERT(s && offset <= delta_selection_size(s));
    if (offset == delta_selection_size(s))
        return (struct delta_chunk){.file = DELTA_LIST};
    guint lo = 0, hi = s->n_files; /* starts[lo] <= offset < starts[hi] */
    while (hi - lo > 1) {
        guint mid = lo + (hi - lo) / 2;
        if (s->starts[mid] <= offset)
            lo = mid;
        else
            hi = mid;
    }
    return (struct delta_chunk){lo, offset - s->starts[lo],
                                (size_t)MIN(s->starts[hi] - offset, max)};
}

uint32_t delta_chunk_crc(const struct delta_chunk *c, const void *p)
{
    uint8_t place[12];
    put_le32(place, c->file);
    put_le64(place + 4, c->offset);
    return crc32c(crc32c(0, place, sizeof(place)), p, c->n);
}

/* Each page has a checksum, so the receiver finds those that were unreadable, and repairs them. */
static int read_around_damage(struct store_files *fs, const char *path, const struct delta_chunk *c,
                              uint8_t *p)
{
    for (size_t at = 0, n; at < c->n; at += n) {
        n = MIN(c->n - at, PAGE_BYTES - (c->offset + at) % PAGE_BYTES);
        int err = fs->read(fs, path, p + at, n, c->offset + at);
        if (err_is_lack(err))
            return err;
        if (err < 0)
            memset(p + at, 0, n);
    }
    return 0;
}

int delta_read(const struct delta_offer *o, const struct delta_chunk *c, void *p, uint32_t *ret_crc)
{
    if (c->file == DELTA_LIST) {
        memcpy(p, o->list.p + c->offset, c->n);
    } else {
        g_autofree char *path =
            g_build_filename(o->dir, file_list_at(o->files, c->file)->name, NULL);
        int err = o->fs->read(o->fs, path, p, c->n, c->offset);
        if ((err == -ERR_IO || err == -ERR_CORRUPT) && is_page_file(path))
            err = read_around_damage(o->fs, path, c, p);
        if (err < 0)
            return err;
    }
    *ret_crc = delta_chunk_crc(c, p);
    return 0;
}
