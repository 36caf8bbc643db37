/* SPDX-License-Identifier: Apache-2.0 */
/* damage.c - the list of damaged values: in memory, and how reads put values on it. */
#include "cluster/store/pages/impl.h"

struct listed {
    struct damaged_value value;
    uint8_t key[];
};

/* Serial numbers are unique in the whole process, because a copy of a page may arrive after its
 * store was reopened or replaced. */
static _Atomic uint64_t last_serial;

static int by_key(const void *a, const void *b, void *unused)
{
    return bytes_cmp(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* --- the list --------------------------------------------------------------------------------- */

static struct damaged_value *find(const struct pages *p, struct bytes key)
{
    return g_tree_lookup(p->damaged, &key);
}

const struct damaged_value *damage_find(const struct pages *p, struct bytes key)
{
    return find(p, key);
}

static struct damaged_value *add(struct pages *p, struct bytes key)
{
    struct listed *l = g_malloc0(sizeof(*l) + key.n);
    l->value.key = bytes_of(memcpy(l->key, key.p, key.n), key.n);
    g_tree_insert(p->damaged, &l->value.key, l);
    p->n_damaged++;
    return &l->value;
}

static unsigned count_new(const struct page_set *before, const struct page_set *now)
{
    struct page_set fresh;
    for (size_t i = 0; i < sizeof(fresh.bits); i++)
        fresh.bits[i] = now->bits[i] & (uint8_t)~before->bits[i];
    return page_set_count(&fresh);
}

void damage_set(struct pages *p, struct bytes key, const struct page_set *bad)
{
    struct damaged_value *v = find(p, key);
    const unsigned n_new = !bad ? 0 : v ? count_new(&v->pages, bad) : MAX(page_set_count(bad), 1);
    if (v && v->is_lost && (!bad || n_new > 0)) {
        v->is_lost = false;
        p->damage.lost--;
    }
    if (!bad) {
        p->n_damaged -= g_tree_remove(p->damaged, &key) != FALSE;
        return;
    }
    if (!v)
        v = add(p, key);
    v->pages = *bad;
    if (n_new > 0)
        v->serial = ++last_serial;
    p->damage.found += n_new;
}

static int load_row(void *arg, struct bytes key, struct bytes value)
{
    struct page_set bad;
    if (key.n == 0 || value.n != sizeof(bad))
        return -ERR_CORRUPT;
    memcpy(&bad, value.p, sizeof(bad));
    damage_set(arg, key, &bad);
    return 0;
}

int damage_load(struct pages *p)
{
    CLEANUP(arena_finish) struct arena a = {0};
    p->damaged = g_tree_new_full(by_key, NULL, NULL, g_free);
    return own_rows(p, own_key(&a, ROW_DAMAGE, BYTES_NONE), load_row, p);
}

void damage_finish(struct pages *p)
{
    if (p->damaged)
        g_tree_destroy(p->damaged);
}

bool damage_lists_pages(const struct pages *p)
{
    for (GTreeNode *node = g_tree_node_first(p->damaged); node; node = g_tree_node_next(node))
        if (page_set_count(&((const struct damaged_value *)g_tree_node_value(node))->pages) > 0)
            return true;
    return false;
}

int damage_status(struct pages *p, struct bytes key)
{
    if (p->n_damaged == 0)
        return 0;
    pthread_mutex_lock(&p->lock);
    const struct damaged_value *v = find(p, key);
    const int status = !v ? 0 : v->is_lost || p->config.read_only ? STORE_LOST : STORE_DAMAGED;
    pthread_mutex_unlock(&p->lock);
    return status;
}

/* --- for the owner ---------------------------------------------------------------------------- */

void pages_store_list(struct pages *p)
{
    p->stores_list = true;
}

struct damage_counts pages_count_damage(struct pages *p)
{
    pthread_mutex_lock(&p->lock);
    struct damage_counts counts = p->damage;
    counts.damaged = p->n_damaged;
    pthread_mutex_unlock(&p->lock);
    return counts;
}

bool pages_find_damage(struct pages *p, struct bytes lo, struct arena *a, struct damaged_value *ret)
{
    pthread_mutex_lock(&p->lock);
    GTreeNode *node = g_tree_lower_bound(p->damaged, &lo);
    if (node) {
        *ret = *(const struct damaged_value *)g_tree_node_value(node);
        ret->key = arena_copy(a, ret->key);
    }
    pthread_mutex_unlock(&p->lock);
    return node != NULL;
}

void pages_set_lost(struct pages *p, struct bytes key, uint64_t serial)
{
    pthread_mutex_lock(&p->lock);
    struct damaged_value *v = find(p, key);
    if (v && v->serial == serial && !v->is_lost) {
        v->is_lost = true;
        p->damage.lost++;
    }
    pthread_mutex_unlock(&p->lock);
}

/* --- reports of reads ------------------------------------------------------------------------- */

static int write_report(struct batch *b, struct bytes key)
{
    struct pages *p = b->pages;
    if (p->n_damaged >= DAMAGED_VALUES_MAX && !damage_find(p, key))
        return -ERR_CORRUPT;
    if (p->config.read_only)
        return STORE_LOST;
    /* If the report cannot be written, the page counts as damaged, not as lost. No other replica
     * was asked for it yet, and a shard move would leave a lost page behind. */
    return batch_write(b) < 0 ? STORE_DAMAGED : damage_status(p, key);
}

static void suspect_file_of(struct pages *p, const struct page *page)
{
    pthread_mutex_lock(&p->lock);
    struct page_file *f = file_find(p, page->place.file);
    if (f)
        file_suspect(p, f);
    pthread_mutex_unlock(&p->lock);
}

int damage_report_pages(struct pages *p, struct bytes key, const struct page_map *seen,
                        const struct page_set *bad)
{
    CLEANUP(batch_finish) struct batch b;
    struct draft *d;
    bool has_changed = false;
    batch_init(&b, p);
    int err = batch_change_map(&b, key, &d);
    if (err < 0)
        return err == -ERR_NOT_FOUND ? 0 : err;
    for (unsigned i = 0; i < pages_for(MIN(seen->size, d->map.size)); i++) {
        struct page *page = &d->map.pages[i];
        if (page_set_has(bad, i) && !page->is_bad &&
            page_place_equal(page->place, seen->pages[i].place)) {
            has_changed = page->is_bad = true;
            suspect_file_of(p, page);
        }
    }
    return has_changed ? write_report(&b, key) : damage_status(p, key);
}

int damage_report_plain(struct pages *p, struct bytes key)
{
    CLEANUP(batch_finish) struct batch b;
    size_t size;
    batch_init(&b, p);
    if (damage_find(p, key))
        return damage_status(p, key);
    if (!plain_is_large(&b.reading, key, &size))
        return 0;
    batch_set_damage(&b, key, &(struct page_set){0});
    return write_report(&b, key);
}
