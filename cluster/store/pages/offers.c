/* SPDX-License-Identifier: Apache-2.0 */
/* offers.c - takes pages where the log has written them already, by a link to its file. */
#include "cluster/store/pages/impl.h"

void pages_offer(struct pages *p, const struct page_offer *o)
{
    struct page_offer copy = *o;
    ASSERT(o->file & FOREIGN_FILE_BIT);
    pthread_mutex_lock(&p->write_lock);
    copy.path = arena_printf(&p->offers.arena, "%s", o->path);
    g_array_append_val(p->offers.all, copy);
    pthread_mutex_unlock(&p->write_lock);
}

void pages_withdraw_offers(struct pages *p)
{
    pthread_mutex_lock(&p->write_lock);
    g_array_set_size(p->offers.all, 0);
    arena_reset(&p->offers.arena);
    p->offers.next = 0;
    pthread_mutex_unlock(&p->write_lock);
}

uint64_t pages_count_taken(struct pages *p)
{
    pthread_mutex_lock(&p->lock);
    const uint64_t n = p->offers.taken;
    pthread_mutex_unlock(&p->lock);
    return n;
}

/* Pages come in the order of their offers, or nearly so. */
static const struct page_offer *find_offer(struct pages *p, const uint8_t *contents)
{
    const GArray *all = p->offers.all;
    for (guint k = 0; k < all->len; k++) {
        const guint i = (p->offers.next + k) % all->len;
        const struct page_offer *o = &g_array_index(all, struct page_offer, i);
        const uintptr_t at = (uintptr_t)contents - (uintptr_t)o->contents;
        if (at < (uintptr_t)o->n * PAGE_BYTES && at % PAGE_BYTES == 0) {
            p->offers.next = i;
            return o;
        }
    }
    return NULL;
}

/* A store gets its first page file on the appender's thread, for that changes its format. */
static struct page_file *link_file(struct pages *p, const struct page_offer *o)
{
    g_autofree char *path = file_path(p->config.dir, o->file);
    if (!p->appender.has_format || o->file == p->offers.unlinkable)
        return NULL;
    if (p->config.files->hard_link(p->config.files, o->path, path) < 0) {
        p->offers.unlinkable = o->file;
        return NULL;
    }
    p->appender.needs_dir_sync = true;
    pthread_mutex_lock(&p->lock);
    struct page_file *f = file_add(p, o->file);
    f->is_linked = true;
    f->written = UINT32_MAX;
    f->first_batch = p->batch + 1;
    pthread_mutex_unlock(&p->lock);
    return f;
}

bool offer_take(struct pages *p, const uint8_t *contents, struct page_place *ret)
{
    const struct page_offer *o = find_offer(p, contents);
    struct page_file *f = o ? file_find(p, o->file) : NULL;
    if (o && !f)
        f = link_file(p, o);
    if (!f)
        return false;
    const uint32_t page = o->page + (uint32_t)((size_t)(contents - o->contents) / PAGE_BYTES);
    pthread_mutex_lock(&p->lock);
    const bool takes = f->is_linked;
    if (takes) {
        f->last_batch =
            p->batch + 1; /* the collector must not remove it before its counts are set */
        file_grow(p, f, MAX(f->size, page + 1));
        p->offers.taken++;
        *ret = (struct page_place){f->id, page};
    }
    pthread_mutex_unlock(&p->lock);
    return takes;
}
