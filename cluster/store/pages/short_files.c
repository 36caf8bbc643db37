/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/pages/short_files.h"

#include "cluster/store/pages/impl.h"

int pages_each_short_file(struct pages *p, short_file_fn *each, void *arg)
{
    GHashTableIter it;
    gpointer value;
    int err = 0;
    ASSERT(p->config.read_only);
    g_hash_table_iter_init(&it, p->files);
    while (err == 0 && g_hash_table_iter_next(&it, NULL, &value)) {
        const struct page_file *f = value;
        if (f->counts.live == 0 || f->size >= f->counts.length)
            continue;
        g_autofree char *path = file_path(p->config.dir, f->id);
        err = each(arg, path, (uint64_t)f->counts.length * PAGE_BYTES);
    }
    return err;
}
