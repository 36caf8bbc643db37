/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/page_damage.h"

#include "cluster/base/rng.h"
#include "cluster/store/pages/impl.h"
#include "tests/lib/files_mem.h"

static uint64_t size_of_file(struct store_files *fs, const char *dir, const char *path)
{
    g_autoptr(GArray) files = NULL;
    guint at;
    ASSERT(fs->list(fs, dir, &files) == 0);
    return file_list_find(files, strrchr(path, '/') + 1, &at) ? file_list_at(files, at)->size : 0;
}

static bool find_place(struct store *s, struct page_damage damage, struct page_place *ret)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct page_map m;
    if (read_map(&(struct reading){.pages = s->pages, .arena = &a}, damage.key, &m) < 0 ||
        damage.off >= m.size)
        return false;
    *ret = m.pages[damage.off / PAGE_BYTES].place;
    return true;
}

const struct store_file *page_damage_inode(struct store_mem_disk *d, const char *dir,
                                           struct store *s, struct page_damage damage)
{
    struct store_files *fs = store_mem_disk_files(d);
    struct page_place place;
    if (!find_place(s, damage, &place))
        return NULL;
    g_autofree char *path = file_path(dir, place.file);
    return files_mem_find(fs, path);
}

bool page_damage_plant(struct store_mem_disk *d, const char *dir, struct store *s,
                       struct page_damage damage)
{
    struct store_files *fs = store_mem_disk_files(d);
    struct page_place place;
    if (!find_place(s, damage, &place))
        return false;
    const uint64_t at = (uint64_t)place.page * PAGE_BYTES + damage.off % PAGE_BYTES;
    g_autofree char *path = file_path(dir, place.file);
    if (at >= size_of_file(fs, dir, path))
        return false;
    if (damage.is_unreadable)
        files_mem_set_readable(fs, path, at, false);
    else
        files_mem_flip(fs, path, at);
    return true;
}

static void cut_file(struct store_files *fs, const char *dir, const char *path, size_t size)
{
    g_autofree uint8_t *head = g_malloc0(size + 1);
    struct store_file *f;
    (void)!fs->read(fs, path, head, size, 0);
    ASSERT(fs->create(fs, path, &f) == 0);
    files_mem_write_durably(f, 0, bytes_of(head, size));
    fs->close(f);
    ASSERT(fs->sync_dir(fs, dir) == 0);
}

bool page_damage_lose_file(struct store_mem_disk *d, const char *dir, struct store *s,
                           struct page_damage damage)
{
    struct store_files *fs = store_mem_disk_files(d);
    struct page_place place;
    if (!find_place(s, damage, &place))
        return false;
    const size_t at = (size_t)place.page * PAGE_BYTES;
    g_autofree char *path = file_path(dir, place.file);
    appender_close_file(s->pages);
    if (appender_sync(s->pages) < 0 || at >= size_of_file(fs, dir, path))
        return false;
    struct page_file *f = file_find(s->pages, place.file);
    f->is_linked = false;
    if (damage.off % 4 > 0)
        file_close_reader(s->pages, f);
    if (damage.is_unreadable)
        ASSERT(fs->remove(fs, path) == 0);
    else
        cut_file(fs, dir, path, at);
    return true;
}

bool page_damage_draw(struct store *s, struct rng *rng, struct arena *a, struct page_damage *ret)
{
    struct store_iter *it = store_names_open(s, BYTES_NONE, BYTES_NONE);
    struct bytes key, value;
    uint64_t seen = 0;
    while (s->ops->iter_next(it, &key, &value))
        if (store_is_editable(key) && !value.p && rng_below(rng, ++seen) == 0)
            *ret = (struct page_damage){arena_copy(a, key), (uint32_t)rng_below(rng, value.n),
                                        rng_below(rng, 2) == 0};
    (void)s->ops->iter_close(it);
    return seen > 0;
}
