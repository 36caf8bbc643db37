/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/store/pages/fixture.h"

#include "cluster/store/state/store_rocks.h"
#include "tests/lib/pages_audit.h"

#define TIMER_COLLECTS 20

/* --- life ------------------------------------------------------------------------------------- */

int try_open(struct fixture *f, struct errmsg *msg)
{
    const struct pages_config config = {f->fs, f->dir, .has_threads = f->has_threads,
                                        .file_pages = FILE_PAGES};
    struct store *tables;
    if (f->disk)
        return store_mem_open(f->disk, f->dir, &f->store);
    int err = store_rocks_tables_open(f->dir, false, NULL, &tables, msg);
    return err < 0 ? err : pages_open(tables, &config, &f->store, msg);
}

void close_store(struct fixture *f)
{
    struct store *s = TAKE(f->store);
    if (s)
        s->ops->close(s);
}

void reopen(struct fixture *f)
{
    struct errmsg msg = {""};
    close_store(f);
    T_OK_MSG(try_open(f, &msg), &msg);
}

struct fixture *fixture_create(void)
{
    struct fixture *f = g_new(struct fixture, 1);
    *f = (struct fixture){.dir = "/store", .disk = store_mem_disk_create(), .rng = t_rng()};
    f->fs = store_mem_disk_files(f->disk);
    reopen(f);
    return f;
}

struct fixture *fixture_create_rocks(const char *dir, bool has_threads)
{
    struct fixture *f = g_new(struct fixture, 1);
    *f = (struct fixture){.dir = dir,
                          .fs = &f->posix,
                          .posix = *store_files_posix(),
                          .has_threads = has_threads,
                          .rng = t_rng()};
    reopen(f);
    return f;
}

void fixture_destroy(struct fixture *f)
{
    if (f->store)
        assert_audit(f->store);
    close_store(f);
    for (unsigned i = 0; i < VALUES; i++)
        expect(f, i, BYTES_NONE);
    store_mem_disk_destroy(f->disk);
    arena_finish(&f->arena);
    g_free(f);
}

/* --- the expected values ---------------------------------------------------------------------- */

static uint8_t keys[VALUES][STORE_EDITABLE_SIZE];

__attribute__((constructor)) static void make_keys(void)
{
    for (unsigned i = 0; i < VALUES; i++) {
        keys[i][2] = STORE_EDITABLE_TAG;
        put_be32(keys[i] + STORE_EDITABLE_SIZE - 4, i);
    }
}

struct bytes key_of(unsigned value)
{
    return bytes_of(keys[value], STORE_EDITABLE_SIZE);
}

struct bytes draw_bytes(struct fixture *f, struct arena *a, size_t n)
{
    uint8_t *p = arena_alloc(a, n + 8);
    uint64_t word = rng_next(&f->rng);
    for (size_t i = 0; i < n; i += 8, word += UINT64_C(0x9e3779b97f4a7c15))
        memcpy(p + i, &word, 8);
    return bytes_of(p, n);
}

struct bytes keep(struct fixture *f, unsigned value)
{
    return arena_copy(&f->arena, f->expected[value]);
}

void expect(struct fixture *f, unsigned value, struct bytes bytes)
{
    g_free((uint8_t *)f->expected[value].p);
    f->expected[value] = bytes.n > 0 ? bytes_of(g_memdup2(bytes.p, bytes.n), bytes.n) : BYTES_NONE;
}

struct bytes patched(struct bytes old, const struct store_patch *patches, struct arena *a)
{
    size_t room = old.n;
    uint32_t size = (uint32_t)old.n;
    for (const struct store_patch *patch = patches; patch; patch = patch->next)
        room = MAX(room, patch->off + patch->data.n);
    uint8_t *p = arena_zalloc(a, room);
    if (old.n > 0)
        memcpy(p, old.p, old.n);
    for (const struct store_patch *patch = patches; patch; patch = patch->next) {
        if (patch->op == PATCH_TRUNCATE)
            memset(p + patch->off, 0, room - patch->off);
        else if (patch->data.n > 0)
            memcpy(p + patch->off, patch->data.p, patch->data.n);
        size = store_patch_size(patch, size);
    }
    return bytes_of(p, size);
}

/* --- writing ---------------------------------------------------------------------------------- */

int try_edit(struct fixture *f, unsigned value, unsigned from, struct store_patch *patches)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct store_edit edit = {from == NOTHING ? BYTES_NONE : key_of(from), false, patches};
    const struct store_write w = {STORE_EDIT, key_of(value), .edit = &edit};
    int err = f->store->ops->write(f->store, &w, 1);
    if (err == 0)
        expect(f, value, patched(from == NOTHING ? BYTES_NONE : f->expected[from], patches, &a));
    return err;
}

void write_at(struct fixture *f, unsigned value, uint32_t off, uint32_t n)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct store_patch patch = {.off = off, .data = draw_bytes(f, &a, n)};
    T_OK(try_edit(f, value, f->expected[value].p ? value : NOTHING, &patch));
}

void write_blocks(struct fixture *f, unsigned first, unsigned n)
{
    for (unsigned i = first; i < first + n; i++)
        write_at(f, i, 0, BLOCK);
}

void copy_value(struct fixture *f, unsigned value, unsigned from)
{
    T_OK(try_edit(f, value, from, NULL));
}

void put_value(struct fixture *f, unsigned value, size_t n)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct store_write w = {STORE_PUT, key_of(value), draw_bytes(f, &a, n)};
    T_OK(f->store->ops->write(f->store, &w, 1));
    expect(f, value, w.value);
}

void delete_value(struct fixture *f, unsigned value)
{
    T_OK(f->store->ops->write(f->store, &(struct store_write){STORE_DELETE, key_of(value)}, 1));
    expect(f, value, BYTES_NONE);
}

static void on_flushed(void *result, int err)
{
    *(int *)result = err;
}

int try_flush(struct fixture *f)
{
    int result = 1;
    f->store->ops->flush(f->store, on_flushed, &result);
    return result;
}

void collect(struct fixture *f)
{
    for (unsigned i = 0; i < TIMER_COLLECTS; i++)
        f->store->ops->collect(f->store, GIB(1));
}

/* --- looking ---------------------------------------------------------------------------------- */

void assert_bytes(struct bytes got, struct bytes want)
{
    assert_int_equal(got.n, want.n);
    assert_true(bytes_eq(got, want));
}

int read_error(struct fixture *f, struct store_view *view, unsigned value)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct bytes got;
    return f->store->ops->get(f->store, view, key_of(value), &a, &got);
}

int page_error(struct fixture *f, unsigned value, unsigned page)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct store_part part = {page * PAGE_BYTES, PAGE_BYTES};
    struct bytes got;
    int err = store_read(f->store, NULL, key_of(value), &part, false, &a, &got);
    if (err == 0)
        assert_bytes(got, store_part_of(f->expected[value], part));
    return err;
}

void assert_shows(struct store *s, struct store_view *view, unsigned value, struct bytes want)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct bytes got = BYTES_NONE;
    assert_int_equal(s->ops->get(s, view, key_of(value), &a, &got), want.p ? 0 : -ERR_NOT_FOUND);
    assert_bytes(got, want);
}

void assert_values(struct fixture *f, struct store *s)
{
    struct store_iter *it = s->ops->iter_open(s, NULL, key_of(0), key_of(VALUES - 1));
    struct bytes key, value;
    for (unsigned i = 0; i < VALUES - 1; i++) {
        assert_shows(s, NULL, i, f->expected[i]);
        if (!f->expected[i].p)
            continue;
        assert_true(s->ops->iter_next(it, &key, &value));
        assert_bytes(key, key_of(i));
        assert_bytes(value, f->expected[i]);
    }
    assert_false(s->ops->iter_next(it, &key, &value));
    T_OK(s->ops->iter_close(it));
}

void assert_audit(struct store *s)
{
    struct errmsg msg = {""};
    T_OK_MSG(pages_audit(s->pages, &msg), &msg);
}

GArray *page_files(struct fixture *f, const char *dir)
{
    GArray *files = NULL;
    T_OK(f->fs->list(f->fs, dir, &files));
    for (guint i = files->len; i-- > 0;)
        if (!g_str_has_suffix(file_list_at(files, i)->name, PAGE_FILE_SUFFIX))
            g_array_remove_index(files, i);
    return files;
}

unsigned count_files(struct fixture *f)
{
    g_autoptr(GArray) files = page_files(f, f->dir);
    return files->len;
}

uint64_t files_bytes(struct fixture *f)
{
    g_autoptr(GArray) files = page_files(f, f->dir);
    uint64_t sum = 0;
    for (guint i = 0; i < files->len; i++)
        sum += file_list_at(files, i)->size;
    return sum;
}

struct location locate(struct fixture *f, unsigned value, unsigned page)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct page_map m;
    int err = read_map(&(struct reading){.pages = f->store->pages, .arena = &a}, key_of(value), &m);
    if (err < 0 || m.pages[page].place.file == 0)
        return (struct location){0};
    g_autofree char *path = file_path(f->dir, m.pages[page].place.file);
    return (struct location){arena_strdup(&f->arena, path),
                             (uint64_t)m.pages[page].place.page * PAGE_BYTES};
}

bool file_exists(struct fixture *f, const char *path)
{
    struct store_file *file;
    if (f->fs->open(f->fs, path, &file) < 0)
        return false;
    f->fs->close(file);
    return true;
}

/* --- damage ----------------------------------------------------------------------------------- */

void flip(struct fixture *f, unsigned value, unsigned page)
{
    const struct location at = locate(f, value, page);
    files_mem_flip(f->fs, at.path, at.offset + rng_below(&f->rng, PAGE_BYTES));
}

void set_readable(struct fixture *f, struct location at, bool readable)
{
    files_mem_set_readable(f->fs, at.path, at.offset, readable);
}

uint64_t serial_of(struct fixture *f, unsigned value)
{
    struct damaged_value v;
    const bool found = pages_find_damage(f->store->pages, key_of(value), &f->arena, &v);
    return found && bytes_eq(v.key, key_of(value)) ? v.serial : 0;
}

struct value_copy copy_of(struct bytes key, struct bytes bytes, uint64_t serial, struct arena *a)
{
    const size_t n = (size_t)pages_for(bytes.n) * PAGE_BYTES;
    struct value_copy copy = {.key = key, .serial = serial};
    copy.bytes = bytes_of(memcpy(arena_zalloc(a, n), bytes.p, bytes.n), n);
    for (unsigned i = 0; i < pages_for(bytes.n); i++)
        page_set_add(&copy.pages, i);
    return copy;
}

void repair(struct fixture *f, unsigned value, struct bytes bytes, uint64_t serial)
{
    const struct value_copy copy = copy_of(key_of(value), bytes, serial, &f->arena);
    T_OK(pages_repair(f->store->pages, &copy));
}
