/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/pages/file_check.h"

#include "cluster/store/pages/impl.h"

#define STEP_VALUES 64
/* A reader waits while the repair walks the list to its value, so the check keeps the list short. */
#define BACKLOG_VALUES 256

/* --- suspects --------------------------------------------------------------------------------- */

void file_suspect(struct pages *p, struct page_file *f)
{
    if (f->is_suspect)
        return;
    f->is_suspect = true;
    g_queue_push_tail(&p->check.suspects, g_memdup2(&f->id, sizeof(f->id)));
}

void file_note_short(struct pages *p, struct page_file *f, uint32_t on_disk)
{
    if (f->is_short && f->on_disk <= on_disk)
        return;
    f->is_short = true;
    f->on_disk = on_disk;
    f->is_linked = false;
    f->is_suspect = false; /* a check that is under way may have passed the missing pages */
    file_suspect(p, f);
    p->check.n_short += !f->is_counted;
    f->is_counted = true;
}

void file_acquit(struct pages *p, struct page_file *f)
{
    p->check.n_short -= f->is_counted;
    f->is_suspect = f->is_counted = false;
}

/* The check pauses while many values are lost, because a full list of them would count as damage to
 * the whole store. The caller holds p->lock. */
static bool is_stalled(const struct pages *p)
{
    return p->damage.lost >= DAMAGED_VALUES_MAX / 2;
}

unsigned pages_count_short_files(struct pages *p)
{
    pthread_mutex_lock(&p->lock);
    const unsigned n = is_stalled(p) ? 0 : p->check.n_short;
    pthread_mutex_unlock(&p->lock);
    return n;
}

bool pages_check_is_due(struct pages *p)
{
    pthread_mutex_lock(&p->lock);
    const bool is_due = p->check.suspects.length > 0 && !is_stalled(p) &&
                        p->n_damaged - p->damage.lost < BACKLOG_VALUES;
    pthread_mutex_unlock(&p->lock);
    return is_due;
}

void file_check_finish(struct pages *p)
{
    g_queue_clear_full(&p->check.suspects, g_free);
    if (p->check.keys)
        g_array_unref(p->check.keys);
}

/* --- listing ---------------------------------------------------------------------------------- */

unsigned pages_count_files(struct pages *p)
{
    pthread_mutex_lock(&p->lock);
    const unsigned n = p->in_order.length;
    pthread_mutex_unlock(&p->lock);
    return n;
}

/* The appender must not go on with a file that has lost its name. */
static void report_short(struct pages *p, uint64_t id, uint32_t on_disk)
{
    pthread_mutex_lock(&p->write_lock);
    struct page_file *f = file_find(p, id);
    if (f && f->counts.live > 0) { /* else the collector may have removed it */
        if (appender_is_at(p, f))
            appender_close_file(p);
        pthread_mutex_lock(&p->lock);
        file_note_short(p, f, on_disk);
        pthread_mutex_unlock(&p->lock);
    }
    pthread_mutex_unlock(&p->write_lock);
}

int pages_find_short_files(struct pages *p)
{
    g_autoptr(GArray) ends = files_in_use(p); /* before the listing, since files grow */
    g_autoptr(GArray) listed = NULL;
    int err = p->config.files->list(p->config.files, p->config.dir, &listed);
    for (guint i = 0; err == 0 && i < ends->len; i++) {
        const struct page_place end = g_array_index(ends, struct page_place, i);
        const struct listed_file *f = file_in_list(listed, end.file);
        const uint64_t on_disk = f ? f->size / PAGE_BYTES : 0;
        if (on_disk < end.page)
            report_short(p, end.file, (uint32_t)on_disk);
    }
    return err;
}

/* --- checking --------------------------------------------------------------------------------- */

/* Gives new places to the pages of `seen` that have `contents`, unless a write has overtaken them. */
static int rewrite(struct pages *p, struct bytes key, const struct page_map *seen)
{
    CLEANUP(batch_finish) struct batch b;
    struct draft *d;
    batch_init(&b, p);
    int err = batch_change_map(&b, key, &d);
    if (err < 0)
        return err;
    for (unsigned i = 0; i < pages_for(MIN(seen->size, d->map.size)); i++) {
        struct page *page = &d->map.pages[i];
        if (!page->is_bad && page_place_equal(page->place, seen->pages[i].place))
            page->contents = seen->pages[i].contents;
    }
    return batch_write(&b);
}

/* `end`: the file, and where it ends on the disk. All that is still readable of a short file, perhaps
 * only through an open descriptor, is copied to another one, so that the store stops using it. */
static int check_value(struct pages *p, struct page_place end, struct bytes key)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct reading r = {.pages = p, .arena = &a};
    struct page_set bad = {0};
    struct page_map m;
    bool has_copies = false;
    int err = read_map(&r, key, &m);
    for (unsigned i = 0, n; err == 0 && i < pages_for(m.size); i += n) {
        n = page_map_run(&m, i, pages_for(m.size));
        if (m.pages[i].place.file != end.file)
            continue;
        uint8_t *to = arena_alloc(&a, (size_t)n * PAGE_BYTES);
        err = read_pages(&r, &m, i, i + n, to, &bad);
        for (unsigned k = 0; k < n; k++) {
            if (page_set_has(&bad, i + k) || end.page == UINT32_MAX)
                continue;
            m.pages[i + k].contents = to + (size_t)k * PAGE_BYTES;
            has_copies = true;
        }
    }
    if (err == 0 && has_copies)
        err = rewrite(p, key, &m);
    if (err == 0 && page_set_count(&bad) > 0)
        err = damage_report_pages(p, key, &m, &bad);
    return store_is_value_damage(err) ? pages_error(p) : err == -ERR_NOT_FOUND ? 0 : err;
}

static int begin_file(struct pages *p, struct errmsg *note)
{
    struct file_check *c = &p->check;
    pthread_mutex_lock(&p->lock);
    const uint64_t id = *(const uint64_t *)g_queue_peek_head(&c->suspects);
    const struct page_file *f = file_find(p, id);
    c->end = (struct page_place){id, f && f->is_short ? f->on_disk : UINT32_MAX};
    pthread_mutex_unlock(&p->lock);
    c->next = 0;
    g_autofree char *path = file_path(p->config.dir, id);
    if (c->end.page != UINT32_MAX)
        errmsg_set(note, 0, "%s is %s", path, c->end.page > 0 ? "too short" : "absent or empty");
    return file_keys(p, id, &c->keys);
}

static void end_file(struct pages *p)
{
    struct file_check *c = &p->check;
    g_array_unref(TAKE(c->keys));
    pthread_mutex_lock(&p->lock);
    g_free(g_queue_pop_head(&c->suspects));
    struct page_file *f = file_find(p, c->end.file);
    if (f)
        file_acquit(p, f);
    p->has_unflushed_damage |= c->end.page != UINT32_MAX; /* so that the copies last */
    pthread_mutex_unlock(&p->lock);
}

int pages_check_step(struct pages *p, struct errmsg *note)
{
    struct file_check *c = &p->check;
    struct pin pin;
    if (!pages_check_is_due(p))
        return 0;
    int err = c->keys ? 0 : begin_file(p, note);
    pin_take(p, &pin, false);
    for (unsigned n = 0; err == 0 && n < STEP_VALUES && c->next < c->keys->len; n++) {
        err = check_value(p, c->end, file_key_at(c->keys, c->next));
        c->next += err == 0;
    }
    pin_release(p, &pin);
    if (err == 0 && c->next == c->keys->len)
        end_file(p);
    return err;
}
