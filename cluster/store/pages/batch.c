/* SPDX-License-Identifier: Apache-2.0 */
/*
 * batch.c - turns changed maps into one batch of the table store: gives new pages their places, and
 * adds the rows of the files and of the damaged values. Memory follows only once it is written.
 */
#include "cluster/store/pages/impl.h"

/* What a row takes in a table besides its key and value, at most. */
#define ROW_EXTRA_BYTES 64

struct file_change {
    struct file_change *next;
    struct page_file *file;
    int64_t live;
    uint32_t length;
    struct enc keys;            /* for its next list */
    const struct draft *listed; /* the last draft whose key is in one of its lists */
};

struct damage_change {
    struct damage_change *next;
    struct bytes key;
    const struct page_set *bad;
};

int pages_error(struct pages *p)
{
    return p->err < 0 ? p->err : p->appender.err;
}

void batch_init(struct batch *b, struct pages *p)
{
    pthread_mutex_lock(&p->write_lock);
    *b = (struct batch){
        .pages = p,
        .reading = {.pages = p, .arena = &p->batch_arena},
        .rows = g_array_new(FALSE, FALSE, sizeof(struct store_write)),
        .last_draft = &b->drafts,
        .last_damage = &b->damage,
    };
}

void batch_finish(struct batch *b)
{
    for (struct file_change *c = b->files; c; c = c->next) {
        c->file->change = NULL;
        enc_finish(&c->keys);
    }
    g_array_free(b->rows, TRUE);
    arena_reset(b->reading.arena);
    pthread_mutex_unlock(&b->pages->write_lock);
}

/* --- collecting changes ----------------------------------------------------------------------- */

void batch_add_row(struct batch *b, struct store_write w)
{
    g_array_append_val(b->rows, w);
}

static void put_row(struct batch *b, struct bytes key, struct bytes value)
{
    batch_add_row(b, (struct store_write){.op = STORE_PUT, .key = key, .value = value});
}

static void delete_row(struct batch *b, struct bytes key)
{
    batch_add_row(b, (struct store_write){.op = STORE_DELETE, .key = key});
}

static struct draft *add_draft(struct batch *b, struct bytes key, const struct page_map *old)
{
    struct draft *d = arena_alloc(b->reading.arena, sizeof(*d));
    *d = (struct draft){.key = key, .old = *old, .has_plain = bytes_eq(old->base, key)};
    *b->last_draft = d;
    b->last_draft = &d->next;
    return d;
}

int batch_add_draft(struct batch *b, struct bytes key, bool is_new, struct draft **ret)
{
    struct page_map old = {0};
    int err = is_new ? 0 : read_map(&b->reading, key, &old);
    if (err < 0 && err != -ERR_NOT_FOUND)
        return err;
    *ret = add_draft(b, key, &old);
    (*ret)->has_plain |= err == -ERR_NOT_FOUND;
    return 0;
}

int batch_change_map(struct batch *b, struct bytes key, struct draft **ret)
{
    struct page_map old;
    int err = read_map(&b->reading, key, &old);
    if (err < 0)
        return err;
    struct draft *d = add_draft(b, key, &old);
    const struct bytes pages = bytes_of(old.pages, pages_for(old.size) * sizeof(*old.pages));
    d->map = old;
    d->map.pages = memcpy(arena_alloc(b->reading.arena, pages.n), pages.p, pages.n);
    *ret = d;
    return 0;
}

void batch_set_damage(struct batch *b, struct bytes key, const struct page_set *bad)
{
    struct arena *a = b->reading.arena;
    if (!bad && !damage_find(b->pages, key))
        return;
    struct damage_change *c = arena_alloc(a, sizeof(*c));
    *c = (struct damage_change){.key = key};
    *b->last_damage = c;
    b->last_damage = &c->next;
    if (bad) {
        c->bad = memcpy(arena_alloc(a, sizeof(*bad)), bad, sizeof(*bad));
        if (b->pages->has_maps || b->pages->stores_list)
            put_row(b, own_key(a, ROW_DAMAGE, key), bytes_of(c->bad, sizeof(*bad)));
    } else {
        delete_row(b, own_key(a, ROW_DAMAGE, key));
    }
}

/* --- counting --------------------------------------------------------------------------------- */

/* NULL: the store has no such file. */
static struct file_change *change_of(struct batch *b, uint64_t id)
{
    struct page_file *f = file_find(b->pages, id);
    if (f && !f->change) {
        f->change = arena_alloc(b->reading.arena, sizeof(*f->change));
        *f->change = (struct file_change){b->files, f, f->counts.live, f->counts.length};
        b->files = f->change;
    }
    return f ? f->change : NULL;
}

/* The old map first: the files in which it has pages list the key already. */
static int count_pages(struct batch *b, const struct draft *d, const struct page_map *m)
{
    for (unsigned i = 0, end = pages_for(m->size), n; i < end; i += n) {
        const struct page_place at = m->pages[i].place;
        n = page_map_run(m, i, end);
        if (at.file == 0)
            continue;
        struct file_change *c = change_of(b, at.file);
        if (!c)
            return -ERR_CORRUPT;
        c->live += m == &d->old ? -(int64_t)n : n;
        c->length = MAX(c->length, at.page + n);
        if (m != &d->old && c->listed != d)
            enc_raw(&c->keys, d->key.p, d->key.n);
        c->listed = d;
    }
    return 0;
}

static struct file_counts counts_after(const struct file_change *c)
{
    return (struct file_counts){(uint32_t)c->live, c->length,
                                c->file->counts.n_lists + (c->keys.n > 0)};
}

static int put_file_rows(struct batch *b, const struct file_change *c)
{
    struct arena *a = b->reading.arena;
    const struct file_counts counts = counts_after(c);
    if (c->live < 0 || c->live > UINT32_MAX)
        return -ERR_CORRUPT;
    if (memcmp(&counts, &c->file->counts, sizeof(counts)) == 0)
        return 0;
    if (c->keys.n > 0)
        put_row(b, list_row_key(a, c->file->id, c->file->counts.n_lists), enc_view(&c->keys));
    uint8_t *row = arena_alloc(a, 12);
    put_le32(row, counts.live);
    put_le32(row + 4, counts.length);
    put_le32(row + 8, counts.n_lists);
    put_row(b, file_row_key(a, ROW_FILE, c->file->id), bytes_of(row, 12));
    return 0;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void place_pages(struct batch *b, struct page_map *m)
{
    struct pages *p = b->pages;
    for (unsigned i = 0; i < pages_for(m->size); i++) {
        const uint8_t *contents = m->pages[i].contents;
        struct page_place at;
        if (!contents)
            continue;
        if (!offer_take(p, contents, &at))
            at = appender_add(p, contents);
        m->pages[i] = (struct page){at, page_checksum(contents)};
        b->n_placed++;
    }
}

static int put_draft(struct batch *b, struct draft *d)
{
    struct arena *a = b->reading.arena;
    place_pages(b, &d->map);
    const struct page_set bad = page_map_bad(&d->map);
    if (d->has_plain && !(page_map_needs_base(&d->map) && bytes_eq(d->map.base, d->key)))
        delete_row(b, d->key);
    if (d->map.size > 0)
        put_row(b, map_key(a, d->key), page_map_encode(&d->map, a));
    else if (d->old.size > 0)
        delete_row(b, map_key(a, d->key));
    if (d->has_new_damage) /* a new serial, so that no older copy counts as vouched for */
        batch_set_damage(b, d->key, NULL);
    batch_set_damage(b, d->key, page_set_count(&bad) > 0 ? &bad : NULL);
    int err = count_pages(b, d, &d->old);
    return err < 0 ? err : count_pages(b, d, &d->map);
}

static int write_rows(struct batch *b)
{
    struct store *t = b->pages->tables;
    const struct store_write *w = (const struct store_write *)(void *)b->rows->data;
    uint64_t bytes = 0;
    for (guint i = 0; i < b->rows->len; i++)
        bytes += w[i].key.n + w[i].value.n + ROW_EXTRA_BYTES;
    b->pages->unflushed_bytes += bytes;
    return t->ops->write(t, w, b->rows->len);
}

static void update_memory(struct batch *b)
{
    struct pages *p = b->pages;
    pthread_mutex_lock(&p->lock);
    p->batch += b->drafts != NULL;
    p->has_unflushed_damage |= b->damage != NULL;
    for (const struct file_change *c = b->files; c; c = c->next)
        file_set_counts(p, c->file, counts_after(c));
    for (const struct damage_change *c = b->damage; c; c = c->next)
        damage_set(p, c->key, c->bad);
    pthread_mutex_unlock(&p->lock);
}

int batch_write(struct batch *b)
{
    struct pages *p = b->pages;
    int err = p->config.read_only ? -ERR_IO : pages_error(p);
    for (struct draft *d = b->drafts; d && err == 0; d = d->next)
        err = put_draft(b, d);
    for (const struct file_change *c = b->files; c && err == 0; c = c->next)
        err = put_file_rows(b, c);
    if (err == 0)
        err = write_rows(b);
    if (err < 0) {
        p->err = err;
        return err;
    }
    if (b->drafts || b->damage) {
        update_memory(b);
        appender_kick(p);
    }
    return 0;
}
