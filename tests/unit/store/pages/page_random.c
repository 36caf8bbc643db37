/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The page store in memory against a model, with crashes, full disks, damage and repair. No read may
 * give wrong bytes, and none may fail unless the test has damaged a page that it needs.
 *
 * Each page of the model has a mark, which all states share that have this page. Damage sets the
 * mark, and a page that is made of a marked one is marked, too.
 */
#include "cluster/store/pages/arrival.h"
#include "tests/unit/store/pages/fixture.h"

#define EDITABLE  12
#define KEYS      (EDITABLE + 2) /* the others are plain and large */
#define PAGES_MAX 24u
#define SIZE_MOST (PAGES_MAX * PAGE_BYTES)
#define STEPS     500
#define HELD      3 /* views, checkpoints and copies, each */
#define BATCH_MAX 3
#define NUMBER    "z" /* the key of the batch's number; behind all others */

struct value {
    struct bytes bytes; /* p NULL: absent */
    bool is_plain;      /* known to be a large plain row */
    bool *marks[PAGES_MAX];
};

struct state {
    struct value values[KEYS];
};

struct held {
    struct state state;
    struct store_view *view;
    const char *checkpoint;
};

struct world {
    struct fixture *f;
    struct state now;
    GArray *history; /* struct state, by the number of the batch */
    guint flushed;
    struct held views[HELD], checkpoints[HELD];
    struct value_copy copies[HELD]; /* on their way */
    GArray *sectors;                /* struct location: the unreadable ones */
    bool is_full, was_full;         /* since the opening */
};

static uint64_t n_failed_reads, n_repaired, n_copied;

static unsigned below(struct world *w, unsigned n)
{
    return (unsigned)rng_below(&w->f->rng, n);
}

static struct bytes key_at(unsigned i)
{
    return i < EDITABLE ? key_of(i) : bytes_str(i == EDITABLE ? "plain 1" : "plain 2");
}

static bool *new_mark(struct world *w, bool is_set)
{
    return memcpy(arena_alloc(&w->f->arena, sizeof(is_set)), &is_set, sizeof(is_set));
}

static bool is_marked(const struct value *v, struct store_part part)
{
    const size_t n = store_part_of(v->bytes, part).n;
    for (unsigned i = part.off / PAGE_BYTES; n > 0 && i < pages_for(part.off + n); i++)
        if (*v->marks[i])
            return true;
    return false;
}

/* Returns whether it succeeded. */
static bool check_write(struct world *w, int err)
{
    if (err != -ERR_NO_SPACE || !w->was_full)
        T_OK(err);
    return err == 0;
}

/* --- writing ---------------------------------------------------------------------------------- */

static struct value draw_value(struct world *w, unsigned size)
{
    struct value v = {draw_bytes(w->f, &w->f->arena, size)};
    for (unsigned i = 0; i < pages_for(size); i++)
        v.marks[i] = new_mark(w, false);
    return v;
}

static unsigned draw_offset(struct world *w, unsigned most)
{
    const unsigned off = below(w, most + 1);
    return below(w, 2) ? off - off % PAGE_BYTES : off;
}

static struct store_patch *draw_patch(struct world *w, unsigned size)
{
    struct store_patch *patch = arena_zalloc(&w->f->arena, sizeof(*patch));
    const unsigned kind = below(w, 40);
    patch->off = draw_offset(w, below(w, 4) ? MIN(size, SIZE_MOST - 1) : SIZE_MOST - 1);
    if (kind == 0 && patch->off < size) {
        patch->op = PATCH_LOSE;
    } else if (kind < 6) {
        patch->op = PATCH_TRUNCATE;
        patch->off = MAX(patch->off, 1);
    } else {
        const unsigned n = draw_offset(w, below(w, 4) ? 2 * PAGE_BYTES : SIZE_MOST);
        patch->data = draw_bytes(w->f, &w->f->arena, CLAMP(n, 1, SIZE_MOST - patch->off));
    }
    return patch;
}

/* A page that is written in part may stay where it is, and so keeps its mark if that is set. */
static void mark_patch(struct world *w, struct value *v, unsigned size,
                       const struct store_patch *patch)
{
    const unsigned end = patch->off + (unsigned)patch->data.n;
    for (unsigned i = pages_for(size); i < pages_for(store_patch_size(patch, size)); i++)
        v->marks[i] = new_mark(w, false);
    if (patch->op == PATCH_LOSE)
        v->marks[patch->off / PAGE_BYTES] = new_mark(w, true);
    for (unsigned i = patch->off / PAGE_BYTES; patch->op == PATCH_WRITE && i < pages_for(end);
         i++) {
        const bool is_covered = patch->off <= i * PAGE_BYTES && (i + 1) * PAGE_BYTES <= end;
        v->marks[i] = new_mark(w, !is_covered && *v->marks[i]);
    }
}

static struct store_edit *draw_edit(struct world *w, unsigned k, struct value *ret)
{
    struct store_edit *edit = arena_zalloc(&w->f->arena, sizeof(*edit));
    const unsigned from = below(w, 5) ? k : below(w, EDITABLE);
    struct value v = below(w, 20) ? w->now.values[from] : (struct value){0};
    unsigned size = (unsigned)v.bytes.n;
    edit->from = v.bytes.p ? key_at(from) : BYTES_NONE;
    edit->is_new = !w->now.values[k].bytes.p && below(w, 2);
    for (unsigned i = 0; from != k && i < pages_for(size); i++)
        v.marks[i] = new_mark(w, *v.marks[i]);
    struct store_patch **end = &edit->patches;
    for (unsigned n = below(w, 3) + (size == 0); n > 0; n--, end = &(*end)->next) {
        *end = draw_patch(w, size);
        mark_patch(w, &v, size, *end);
        size = store_patch_size(*end, size);
    }
    v.bytes = patched(v.bytes, edit->patches, &w->f->arena);
    v.is_plain = false;
    *ret = v;
    return edit;
}

static struct store_write draw_write(struct world *w, unsigned k, struct value *ret)
{
    const unsigned kind = below(w, 12);
    if (kind == 0) {
        *ret = (struct value){0};
        return (struct store_write){STORE_DELETE, key_at(k)};
    }
    if (kind > 1 && k < EDITABLE)
        return (struct store_write){STORE_EDIT, key_at(k), .edit = draw_edit(w, k, ret)};
    const unsigned least = k < EDITABLE ? 1 : STORE_LARGE;
    *ret = draw_value(w, least + below(w, 2 * STORE_LARGE));
    ret->is_plain = k >= EDITABLE;
    return (struct store_write){STORE_PUT, key_at(k), ret->bytes};
}

/* `writes` has room for one more. */
static void commit(struct world *w, struct store_write *writes, size_t n, const struct state *next)
{
    const guint number = w->history->len;
    writes[n] =
        (struct store_write){STORE_PUT, bytes_str(NUMBER), bytes_of(&number, sizeof(number))};
    if (!check_write(w, w->f->store->ops->write(w->f->store, writes, n + 1)))
        return;
    w->now = *next;
    g_array_append_val(w->history, w->now);
}

static void step_write(struct world *w)
{
    struct store_write writes[BATCH_MAX + 1];
    struct state next = w->now;
    const unsigned n = 1 + below(w, BATCH_MAX);
    for (unsigned i = 0, k = below(w, KEYS); i < n; i++, k = (k + 1 + below(w, 3)) % KEYS)
        writes[i] = draw_write(w, k, &next.values[k]);
    commit(w, writes, n, &next);
}

static void step_flush(struct world *w)
{
    if (check_write(w, try_flush(w->f)))
        w->flushed = w->history->len - 1;
}

static void step_collect(struct world *w)
{
    struct store *s = w->f->store;
    s->short_of_room = below(w, 4) == 0;
    s->ops->collect(s, below(w, 4) ? GIB(1) : below(w, 4 * FILE_BYTES));
    n_copied += s->usage.copied;
    s->usage.copied = 0;
}

/* --- reading ---------------------------------------------------------------------------------- */

static bool may_miss(void *w)
{
    return below(w, 20) == 0;
}

static int check_get(struct store *s, struct store_view *view, const struct state *state,
                     unsigned k, struct store_part part, bool no_wait)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct value *v = &state->values[k];
    struct bytes got = BYTES_NONE;
    if (k >= EDITABLE)
        part = WHOLE_VALUE;
    int err = store_read(s, view, key_at(k), k < EDITABLE ? &part : NULL, no_wait, &a, &got);
    if (err == STORE_MISS && no_wait)
        return err;
    n_failed_reads += store_is_value_damage(err);
    if (store_is_value_damage(err) && is_marked(v, v->is_plain ? WHOLE_VALUE : part))
        return err;
    assert_int_equal(err, v->bytes.p ? 0 : -ERR_NOT_FOUND);
    assert_bytes(got, store_part_of(v->bytes, part));
    return err;
}

static void check_scan(struct world *w, struct store *s, struct store_view *view,
                       const struct state *state)
{
    const unsigned first = below(w, KEYS), last = first + below(w, KEYS - first);
    const bool names = !view && below(w, 3) == 0, no_wait = below(w, 4) == 0;
    const bool skips_first = first < last && below(w, 2);
    const struct bytes lo =
        skips_first ? arena_key_after(&w->f->arena, key_at(first)) : key_at(first);
    const struct bytes hi = arena_key_after(&w->f->arena, key_at(last));
    struct store_iter *it = no_wait ? s->ops->try_open(s, view, lo, hi, names)
                            : names ? store_names_open(s, lo, hi)
                                    : s->ops->iter_open(s, view, lo, hi);
    struct bytes key, value;
    for (unsigned k = first + skips_first; k <= last; k++) {
        const struct value *v = &state->values[k];
        if (!v->bytes.p)
            continue;
        if (below(w, 20) == 0)
            step_collect(w);
        if (s->ops->iter_next(it, &key, &value)) {
            assert_true(names || bytes_eq(value, v->bytes));
        } else if (s->ops->iter_skip(it, true, &key, &value.n)) {
            assert_true(!names && is_marked(v, WHOLE_VALUE));
        } else {
            assert_int_equal(s->ops->iter_close(it), STORE_MISS);
            assert_true(no_wait);
            return;
        }
        assert_bytes(key, key_at(k));
        assert_int_equal(value.n, v->bytes.n);
    }
    assert_false(s->ops->iter_next(it, &key, &value));
    int err = s->ops->iter_close(it);
    assert_true(err == 0 || (no_wait && err == STORE_MISS));
}

static void check_all(struct store *s, struct store_view *view, const struct state *state)
{
    for (unsigned k = 0; k < KEYS; k++)
        check_get(s, view, state, k, WHOLE_VALUE, false);
}

static void step_read(struct world *w)
{
    const struct held *h = &w->views[below(w, HELD)];
    struct store_view *view = below(w, 2) ? h->view : NULL;
    const struct state *state = view ? &h->state : &w->now;
    const struct store_part part = {draw_offset(w, SIZE_MOST / 2), 1 + draw_offset(w, SIZE_MOST)};
    if (below(w, 4) == 0)
        check_scan(w, w->f->store, view, state);
    else
        check_get(w->f->store, view, state, below(w, KEYS), part, below(w, 4) == 0);
}

/* --- views and checkpoints -------------------------------------------------------------------- */

static void close_view(struct world *w, struct held *h)
{
    if (h->view)
        check_all(w->f->store, h->view, &h->state);
    w->f->store->ops->view_close(w->f->store, TAKE(h->view));
}

static void step_view(struct world *w)
{
    struct held *h = &w->views[below(w, HELD)];
    if (h->view)
        close_view(w, h);
    else
        *h = (struct held){w->now, w->f->store->ops->view_open(w->f->store)};
}

static void remove_checkpoint(struct world *w, struct held *h)
{
    struct store *s;
    if (!h->checkpoint)
        return;
    T_OK(store_mem_open(w->f->disk, h->checkpoint, &s));
    const bool is_verified =
        below(w, 2) && check_write(w, pages_verify(&(struct arrival){s->pages, NULL}));
    const uint64_t found = pages_count_damage(s->pages).found;
    for (unsigned k = 0; k < EDITABLE; k++)
        if (!h->state.values[k].is_plain)
            check_get(s, NULL, &h->state, k, WHOLE_VALUE, false);
    assert_true(!is_verified || pages_count_damage(s->pages).found == found);
    check_write(w, pages_verify(&(struct arrival){s->pages, w->f->store->pages}));
    check_all(s, NULL, &h->state);
    assert_audit(s);
    s->ops->close(s);
    struct store_maker *m = store_mem_maker_create(w->f->disk);
    T_OK(m->destroy(m, TAKE(h->checkpoint)));
    store_maker_destroy(m);
}

static void step_checkpoint(struct world *w)
{
    const unsigned i = below(w, HELD);
    const char *dir = arena_printf(&w->f->arena, "/checkpoint%u", i);
    if (w->checkpoints[i].checkpoint)
        remove_checkpoint(w, &w->checkpoints[i]);
    else if (!w->was_full && T_OK(w->f->store->ops->checkpoint(w->f->store, dir, NULL)) == 0)
        w->checkpoints[i] = (struct held){w->now, .checkpoint = dir};
}

/* --- faults ----------------------------------------------------------------------------------- */

static void step_crash(struct world *w)
{
    struct fixture *f = w->f;
    struct bytes number;
    for (unsigned i = 0; i < HELD; i++)
        close_view(w, &w->views[i]);
    assert_audit(f->store);
    n_repaired += pages_count_damage(f->store->pages).repaired;
    store_mem_crash(TAKE(f->store), below(w, 2) ? 0 : below(w, 20));
    store_mem_disk_set_room(f->disk, STORE_MEM_ROOM);
    w->is_full = w->was_full = false;
    reopen(f);
    T_OK(f->store->ops->get(f->store, NULL, bytes_str(NUMBER), &f->arena, &number));
    const guint kept = *(const guint *)(const void *)number.p;
    assert_in_range(kept, w->flushed, w->history->len - 1);
    g_array_set_size(w->history, kept + 1);
    w->flushed = kept;
    w->now = g_array_index(w->history, struct state, kept);
    assert_audit(f->store);
}

static void step_fill_disk(struct world *w)
{
    w->is_full = !w->is_full;
    w->was_full = true;
    const enum store_mem_room full = below(w, 2) ? STORE_MEM_NO_FLUSH : STORE_MEM_FULL;
    store_mem_disk_set_room(w->f->disk, w->is_full ? full : STORE_MEM_ROOM);
}

static void mark_value(const struct value *v)
{
    for (unsigned i = 0; i < pages_for(v->bytes.n); i++)
        *v->marks[i] = true;
}

/* That hits the key in all states. */
static void damage_plain(struct world *w, unsigned k)
{
    store_mem_disk_set_readable(w->f->disk, key_at(k), false);
    mark_value(&w->now.values[k]);
    for (guint i = 0; i < w->history->len; i++)
        mark_value(&g_array_index(w->history, struct state, i).values[k]);
    for (unsigned i = 0; i < HELD; i++) {
        mark_value(&w->views[i].state.values[k]);
        mark_value(&w->checkpoints[i].state.values[k]);
    }
}

static bool is_on_disk(struct fixture *f, struct location at)
{
    uint8_t byte;
    return at.path && f->fs->read(f->fs, at.path, &byte, 1, at.offset) == 0;
}

static void step_damage(struct world *w)
{
    const unsigned k = below(w, KEYS);
    const struct value *v = &w->now.values[k];
    if (v->is_plain)
        damage_plain(w, k);
    if (v->is_plain || !v->bytes.p)
        return;
    const unsigned page = below(w, pages_for(v->bytes.n));
    const struct location at = locate(w->f, k, page);
    if (!is_on_disk(w->f, at))
        return;
    *v->marks[page] = true;
    if (below(w, 2)) {
        flip(w->f, k, page);
    } else {
        set_readable(w->f, at, false);
        g_array_append_val(w->sectors, at);
    }
}

static void step_error_passes(struct world *w)
{
    store_mem_disk_set_readable(w->f->disk, key_at(below(w, KEYS)), true);
    if (w->sectors->len == 0)
        return;
    const unsigned i = below(w, w->sectors->len);
    const struct location at = g_array_index(w->sectors, struct location, i);
    g_array_remove_index_fast(w->sectors, i);
    if (file_exists(w->f, at.path))
        set_readable(w->f, at, true);
}

/* --- repair ----------------------------------------------------------------------------------- */

/* As a sound peer in the same state would send it. key.p NULL: the value is not on the list. */
static struct value_copy fetch_copy(struct world *w, unsigned k)
{
    struct damaged_value v;
    const struct bytes bytes = w->now.values[k].bytes;
    if (!pages_find_damage(w->f->store->pages, key_at(k), &w->f->arena, &v) ||
        !bytes_eq(v.key, key_at(k)))
        return (struct value_copy){0};
    assert_true(is_marked(&w->now.values[k], WHOLE_VALUE));
    if (page_set_count(&v.pages) == 0)
        return (struct value_copy){v.key, .bytes = bytes, .serial = v.serial};
    return copy_of(v.key, bytes, v.serial, &w->f->arena);
}

static void heal(struct world *w, unsigned k)
{
    struct value *v = &w->now.values[k];
    if (!store_is_value_damage(check_get(w->f->store, NULL, &w->now, k, WHOLE_VALUE, false)))
        return;
    const struct value_copy copy = fetch_copy(w, k);
    if (w->was_full)
        return;
    T_OK(pages_repair(w->f->store->pages, &copy));
    for (unsigned i = 0; i < pages_for(v->bytes.n); i++)
        if (*v->marks[i])
            v->marks[i] = new_mark(w, false);
    T_OK(check_get(w->f->store, NULL, &w->now, k, WHOLE_VALUE, false));
}

static void step_repair(struct world *w)
{
    struct pages *p = w->f->store->pages;
    const unsigned k = below(w, KEYS), kind = below(w, 8);
    struct value_copy copy = fetch_copy(w, k), *held = &w->copies[below(w, HELD)];
    if (kind == 0) {
        heal(w, k);
    } else if (kind == 1) {
        pages_set_lost(p, key_at(k), copy.serial);
    } else if (kind < 4) {
        check_write(w, pages_reread(p, key_at(k)));
    } else if (kind == 4 && copy.key.p) { /* of some other state */
        copy.serial = 0;
        if (below(w, 2))
            copy.bytes = draw_bytes(w->f, &w->f->arena, copy.bytes.n);
        check_write(w, pages_repair(p, &copy));
    } else if (copy.key.p) {
        if (held->key.p)
            check_write(w, pages_repair(p, held));
        *held = copy;
    }
}

/* --- a run ------------------------------------------------------------------------------------ */

/* As a release left it: only plain values. */
static void begin(struct world *w)
{
    struct store_write writes[KEYS + 1];
    struct state first;
    for (unsigned k = 0; k < KEYS; k++) {
        first.values[k] = draw_value(w, STORE_LARGE + below(w, BLOCK));
        first.values[k].is_plain = true;
        writes[k] = (struct store_write){STORE_PUT, key_at(k), first.values[k].bytes};
    }
    commit(w, writes, KEYS, &first);
    step_flush(w);
    store_mem_disk_set_misses(w->f->disk, may_miss, w);
}

/* All can be repaired, and when all is deleted no file is left. */
static void end(struct world *w)
{
    struct store_write writes[KEYS + 1];
    step_crash(w);
    for (unsigned i = 0; i < HELD; i++)
        remove_checkpoint(w, &w->checkpoints[i]);
    for (unsigned k = 0; k < KEYS; k++) {
        heal(w, k);
        writes[k] = (struct store_write){STORE_DELETE, key_at(k)};
    }
    assert_int_equal(pages_count_damage(w->f->store->pages).damaged, 0);
    commit(w, writes, KEYS, &(struct state){0});
    step_flush(w);
    w->f->store->short_of_room = true;
    collect(w->f);
    assert_true(files_bytes(w->f) < FILE_BYTES / 16); /* so little is not worth a flush */
}

static void step(struct world *w, bool damages)
{
    static const struct {
        unsigned weight;
        void (*run)(struct world *w);
    } steps[] = {
        {70, step_write},  {50, step_read},        {6, step_flush},      {16, step_collect},
        {6, step_view},    {2, step_crash},        {2, step_checkpoint}, {1, step_fill_disk},
        {25, step_repair}, {4, step_error_passes}, {12, step_damage},
    };
    unsigned sum = 0, i = 0;
    for (size_t k = 0; k < ARRAY_LEN(steps) - !damages; k++)
        sum += steps[k].weight;
    for (unsigned left = below(w, sum); left >= steps[i].weight; i++)
        left -= steps[i].weight;
    steps[i].run(w);
    if (w->was_full && below(w, 10) == 0)
        step_crash(w);
}

TEST(no_read_is_wrong_and_only_damaged_pages_are_unreadable)
{
    const unsigned n_runs = g_strcmp0(g_getenv("RAFTFS_TIER"), "long") == 0 ? 1000 : 24;
    for (unsigned run = 0; run < n_runs; run++) {
        FIXTURE(f);
        g_autoptr(GArray) history = g_array_new(FALSE, FALSE, sizeof(struct state));
        g_autoptr(GArray) sectors = g_array_new(FALSE, FALSE, sizeof(struct location));
        struct world w = {f, .history = history, .sectors = sectors};
        rng_seed(&f->rng, t_seed() + run);
        begin(&w);
        for (unsigned i = 0; i < STEPS; i++)
            step(&w, run % 4 > 0);
        end(&w);
    }
    print_message("%u reads failed, %u pages repaired, %u copied\n", (unsigned)n_failed_reads,
                  (unsigned)n_repaired, (unsigned)(n_copied / PAGE_BYTES));
    assert_true(n_failed_reads > 0 && n_repaired > 0 && n_copied > 0);
}

T_MAIN()
