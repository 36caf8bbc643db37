/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/pages_audit.h"

#include <inttypes.h>
#include "cluster/store/pages/impl.h"

struct audited_file {
    uint32_t live;
    GArray *keys;
};

struct audit {
    struct pages *pages;
    GHashTable *files; /* struct page_file * -> struct audited_file */
    struct errmsg *msg;
};

static void audited_file_destroy(void *p)
{
    g_array_unref(((struct audited_file *)p)->keys);
    g_free(p);
}

static int by_key(const void *a, const void *b)
{
    return memcmp(a, b, STORE_EDITABLE_SIZE);
}

static int audit_place(struct audit *a, struct bytes key, struct page_place at)
{
    struct page_file *f = file_find(a->pages, at.file);
    if (!f || at.page >= f->counts.length)
        return errmsg_set(a->msg, -ERR_CORRUPT, "file %" PRIx64 " has no page %u", at.file,
                          at.page);
    struct audited_file *seen = g_hash_table_lookup(a->files, f);
    if (!seen) {
        GArray *keys;
        int err = file_keys(a->pages, f->id, &keys);
        if (err < 0)
            return err;
        g_array_sort(keys, by_key);
        seen = g_new(struct audited_file, 1);
        *seen = (struct audited_file){.keys = keys};
        g_hash_table_insert(a->files, f, seen);
    }
    seen->live++;
    if (!g_array_binary_search(seen->keys, key.p, by_key, NULL))
        return errmsg_set(a->msg, -ERR_CORRUPT, "file %" PRIx64 " does not list a value", f->id);
    return 0;
}

static int audit_row(struct audit *a, struct bytes key, struct bytes row)
{
    CLEANUP(arena_finish) struct arena arena = {0};
    struct page_map m;
    if (!is_map_key(key))
        return 0;
    key.n--;
    int err = page_map_decode(row, &arena, &m);
    for (unsigned i = 0; err == 0 && i < pages_for(m.size); i++)
        err = m.pages[i].place.file ? audit_place(a, key, m.pages[i].place) : 0;
    if (err < 0)
        return err;
    const struct page_set bad = page_map_bad(&m), none = {0};
    const struct damaged_value *v = damage_find(a->pages, key);
    if (memcmp(v ? &v->pages : &none, &bad, sizeof(bad)) != 0)
        return errmsg_set(a->msg, -ERR_CORRUPT, "a map and the list of damaged values differ");
    return 0;
}

/* Passes over damaged plain values. */
static int audit_rows(struct audit *a)
{
    CLEANUP(arena_finish) struct arena arena = {0};
    struct store *t = a->pages->tables;
    struct bytes from = BYTES_NONE, key, row;
    for (;;) {
        struct store_iter *it = t->ops->iter_open(t, NULL, from, BYTES_NONE);
        int err = 0;
        while (err == 0 && t->ops->iter_next(it, &key, &row)) {
            arena_reset(&arena);
            from = arena_key_after(&arena, key);
            err = audit_row(a, key, row);
        }
        const int broken = t->ops->iter_close(it);
        if (err < 0 || broken == 0)
            return err;
        if (!t->ops->first_key(t, NULL, from, &arena, &key, &row.n) || is_map_key(key) ||
            row.n < STORE_LARGE)
            return errmsg_set(a->msg, broken, "read the maps: %s", err_text(broken));
        from = arena_key_after(&arena, key);
    }
}

static int audit_counts(const struct audit *a)
{
    GHashTableIter it;
    gpointer value;
    g_hash_table_iter_init(&it, a->pages->files);
    while (g_hash_table_iter_next(&it, NULL, &value)) {
        const struct page_file *f = value;
        const struct audited_file *seen = g_hash_table_lookup(a->files, f);
        if (f->counts.live != (seen ? seen->live : 0))
            return errmsg_set(a->msg, -ERR_CORRUPT, "file %" PRIx64 " counts %u live pages, not %u",
                              f->id, f->counts.live, seen ? seen->live : 0);
    }
    return 0;
}

int pages_audit(struct pages *p, struct errmsg *msg)
{
    g_autoptr(GHashTable) files = g_hash_table_new_full(NULL, NULL, NULL, audited_file_destroy);
    struct audit a = {.pages = p, .files = files, .msg = msg};
    pthread_mutex_lock(&p->write_lock);
    int err = audit_rows(&a);
    if (err == 0)
        err = audit_counts(&a);
    pthread_mutex_unlock(&p->write_lock);
    return err;
}
