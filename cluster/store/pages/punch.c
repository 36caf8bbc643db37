/* SPDX-License-Identifier: Apache-2.0 */
/*
 * punch.c - frees the dead pages of a file in place, by punching holes. Unlike copying, that needs no
 * free space. A dead page never comes back to life, so no lock is held meanwhile.
 */
#include "cluster/store/pages/impl.h"

/* Calls of collect before a file is tried again after an error. */
#define RETRY_COLLECTS 15

/* write_lock waits for a batch that has changed the maps, but not yet the counts. */
static struct page_file settled_state(struct pages *p, const struct page_file *f, bool *ret_is_free)
{
    pthread_mutex_lock(&p->write_lock);
    pthread_mutex_lock(&p->lock);
    const struct page_file state = *f;
    *ret_is_free = file_garbage_is_free(p, f);
    pthread_mutex_unlock(&p->lock);
    pthread_mutex_unlock(&p->write_lock);
    return state;
}

/* Adds the pages that it has punched to *n, also before an error. */
static int punch_dead_runs(struct pages *p, const char *path, const struct census *c, uint32_t *n)
{
    struct store_files *fs = p->config.files;
    for (uint32_t first = 0, end; first < c->end; first = end + 1) {
        for (end = first; end < c->end && !c->is_live[end];)
            end++;
        if (end == first)
            continue;
        int err =
            fs->punch(fs, path, (uint64_t)first * PAGE_BYTES, (uint64_t)(end - first) * PAGE_BYTES);
        if (err < 0)
            return err;
        *n += end - first;
    }
    return 0;
}

/* Pages that the collector has copied take their space elsewhere now. */
static void count_holes(struct pages *p, struct page_file *f, uint32_t holes)
{
    if (holes <= f->holes)
        return;
    const uint32_t added = holes - f->holes, moved = MIN(added, f->copied);
    f->copied -= moved;
    p->store.usage.freed += (uint64_t)(added - moved) * PAGE_BYTES;
    pthread_mutex_lock(&p->lock);
    file_set_holes(p, f, holes);
    pthread_mutex_unlock(&p->lock);
}

/* -ERR_BUSY: the file has another link, or has changed since the survey. */
static int try_punch(struct pages *p, struct page_file *f)
{
    g_autofree char *path = file_path(p->config.dir, f->id);
    bool is_free;
    uint32_t holes = 0;
    const struct page_file before = settled_state(p, f, &is_free);
    if (!is_free)
        return -ERR_BUSY;
    g_autofree bool *is_live = g_new0(bool, before.size);
    /* Pages from `end` on may still be given out or written. */
    struct census c = {.file = f->id, .end = MIN(before.size, before.written), .is_live = is_live};
    int err = file_census(p, &c);
    if (err < 0)
        return err;
    if (settled_state(p, f, &is_free).last_batch != before.last_batch)
        return -ERR_BUSY;
    if (c.references != before.counts.live) /* its lists may lack a value */
        return -ERR_CORRUPT;
    err = punch_dead_runs(p, path, &c, &holes);
    count_holes(p, f, holes);
    if (err == 0)
        f->punched = file_garbage(&before);
    return err;
}

void punch_file(struct pages *p, struct page_file *f)
{
    const int err = try_punch(p, f);
    p->pass.cannot_punch |= err == -ERR_INVALID;
    pthread_mutex_lock(&p->lock);
    f->next_punch = p->n_collects + (err == 0 || err == -ERR_BUSY ? 1 : RETRY_COLLECTS);
    pthread_mutex_unlock(&p->lock);
}
