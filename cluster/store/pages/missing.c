/* SPDX-License-Identifier: Apache-2.0 */
/* missing.c - what a store that has arrived still needs of its sender's page files (arrival.h). */
#include "cluster/store/pages/arrival.h"
#include "cluster/store/pages/impl.h"

/* Appends those of at least `least` pages. */
static void add_gaps(const struct census *c, uint32_t index, uint64_t least, GArray *gaps)
{
    for (uint32_t first = 0, end; first < c->end; first = end + 1) {
        for (end = first; end < c->end && !c->is_live[end];)
            end++;
        const struct file_gap gap = {index, first, end - first};
        if (gap.n >= least)
            g_array_append_val(gaps, gap);
    }
}

/* Appends the largest gaps of a file, at most `most`. */
static int find_gaps(struct pages *p, const struct page_file *f, uint32_t index, unsigned most,
                     GArray *gaps)
{
    g_autofree bool *is_live = g_new0(bool, f->counts.length);
    struct census c = {.file = f->id, .end = f->counts.length, .is_live = is_live};
    const guint before = gaps->len;
    int err = file_census(p, &c);
    if (err < 0 || c.references != f->counts.live) /* its lists may lack a value */
        return err;
    for (uint64_t least = 1;; least *= 2) {
        add_gaps(&c, index, least, gaps);
        if (gaps->len - before <= most)
            return 0;
        g_array_set_size(gaps, before);
    }
}

static bool is_worth_gaps(const struct page_file *f)
{
    return f->counts.live < f->counts.length - f->counts.length / GAPS_PART;
}

static int by_id(const void *a, const void *b)
{
    const struct page_file *const *x = a, *const *y = b;
    return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

int pages_list_missing(struct arrival *a, unsigned gaps_max, GArray **ret_files, GArray **ret_gaps)
{
    struct pages *p = a->store;
    g_autoptr(GPtrArray) missing = g_ptr_array_new();
    g_autoptr(GArray) files = file_list_create();
    g_autoptr(GArray) gaps = g_array_new(FALSE, FALSE, sizeof(struct file_gap));
    unsigned n_with_gaps = 0;
    for (const GList *l = p->in_order.head; l; l = l->next) {
        if (!file_is_missing(l->data))
            continue;
        g_ptr_array_add(missing, l->data);
        n_with_gaps += is_worth_gaps(l->data);
    }
    g_ptr_array_sort(missing, by_id);
    for (guint i = 0; i < missing->len; i++) {
        const struct page_file *f = missing->pdata[i];
        g_autofree char *path = file_path(p->config.dir, f->id);
        g_array_append_vals(files, &(struct listed_file){.name = g_path_get_basename(path)}, 1);
        if (gaps_max == 0 || !is_worth_gaps(f))
            continue;
        const unsigned share = (gaps_max - gaps->len) / n_with_gaps--;
        int err = a->cancel ? -ERR_CANCELED : find_gaps(p, f, i, share, gaps);
        if (err < 0)
            return err;
    }
    *ret_files = TAKE(files);
    *ret_gaps = TAKE(gaps);
    return 0;
}
