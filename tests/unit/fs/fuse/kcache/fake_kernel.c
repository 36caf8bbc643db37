/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/fs/fuse/kcache/fake_kernel.h"

#include <unistd.h>
#include "fs/cache/cache.h"

struct fake_kernel kernel;

int notify_inval_attr(int device UNUSED, uint64_t id UNUSED)
{
    return 0;
}

void inval_process_await_raises(uint64_t ino UNUSED, uint64_t size UNUSED)
{
}

bool inval_process_drop_pages(struct fuse_session *session UNUSED, struct page_drop drop)
{
    if (kernel.refuses)
        return false;
    if (kernel.on_drop)
        TAKE(kernel.on_drop)();
    kernel.size = !drop.is_size_current || drop.is_size_current(&drop) ? drop.size : 0;
    kernel.from = drop.from;
    kernel.drops++;
    return true;
}

struct pair kernel_begin(struct pair w)
{
    kernel = (struct fake_kernel){.k = kcache_create(cache_changes(w.a.cache))};
    T_OK(kcache_attach(kernel.k, w.a.v, STDERR_FILENO));
    if (w.f)
        page_cache_open(kernel.k, w.ino, true, &kernel.file);
    return w;
}

void kernel_end(struct pair *w)
{
    page_cache_close(&kernel.file);
    kcache_destroy(kernel.k);
    pair_end(w);
}

void write_elsewhere(struct pair *w, fs_ino ino, const char *contents)
{
    struct volume_file *f = open_file(w->b.v, ino, O_WRONLY);
    put(f, contents, 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
}
