/* SPDX-License-Identifier: Apache-2.0 */
/*
 * collect.c - the passes over page files: copies the live pages out of those with much garbage, and
 * removes those without any. Only this file removes one, so its pointers to them stay valid. On a
 * nearly full disk it has holes punched first (punch.c).
 */
#include "cluster/store/pages/impl.h"

#include <sched.h>

#define STEP_PAGES 256u /* are read without a lock, and then moved in one batch */
#define STEP_KEYS  64u
/* A value in more runs than this is moved as a whole, so that reading it takes few seeks; but only
 * if most of it has to move anyway. Else small overwrites would cost more than twice as much. */
#define RUNS_MAX 4
/* Files below one part in so many of the usual size are joined once there are so many of them. */
#define SMALL_PART 16
#define SMALL_MANY 16
/* A view that is older than so many calls of collect belongs to a backup or the like. */
#define LONG_VIEW_COLLECTS 15
/* What the rows of a moved page take on the disk, at most; and a flush besides its rows. */
#define ROW_PART          8
#define FLUSH_EXTRA_BYTES KIB(256)
#define SHARED_MANY       8
#define SURVEY_FILES      1024 /* are looked at under the lock at a time */
#define REMOVALS_MAX      64   /* in a pass */
#define PUNCHES_MAX       64
/* Punching goes on for so many calls of collect after the disk was nearly full: the first files that
 * a user removes end that state, and the space of the others is wanted just as soon. */
#define PUNCH_COLLECTS 60
#define STEP_BYTES_MAX ((uint64_t)(STEP_PAGES + VALUE_PAGES_MAX) * PAGE_BYTES)

/* --- the values in a file --------------------------------------------------------------------- */

static int add_keys(void *keys, struct bytes rest, struct bytes list)
{
    if (list.n % STORE_EDITABLE_SIZE != 0)
        return -ERR_CORRUPT;
    g_array_append_vals(keys, list.p, (guint)(list.n / STORE_EDITABLE_SIZE));
    return 0;
}

static int by_key(const void *a, const void *b)
{
    return memcmp(a, b, STORE_EDITABLE_SIZE);
}

int file_keys(struct pages *p, uint64_t id, GArray **ret)
{
    CLEANUP(arena_finish) struct arena a = {0};
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, STORE_EDITABLE_SIZE);
    int err = own_rows(p, file_row_key(&a, ROW_LIST, id), add_keys, all);
    if (err < 0)
        return err;
    g_autoptr(GTree) seen = g_tree_new(by_key);
    *ret = g_array_new(FALSE, FALSE, STORE_EDITABLE_SIZE);
    for (guint i = 0; i < all->len; i++) {
        void *key = (void *)file_key_at(all, i).p;
        if (g_tree_lookup(seen, key))
            continue;
        g_tree_insert(seen, key, key);
        g_array_append_vals(*ret, key, 1);
    }
    return 0;
}

int file_maps(struct pages *p, uint64_t id, file_map_fn *each, void *arg)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct reading r = {.pages = p, .arena = &a};
    g_autoptr(GArray) keys = NULL;
    struct page_map m;
    int err = file_keys(p, id, &keys);
    for (guint i = 0; err == 0 && i < keys->len; i++) {
        arena_reset(&a);
        err = read_map(&r, file_key_at(keys, i), &m);
        if (err == 0)
            each(arg, &m);
        err = err == -ERR_NOT_FOUND ? 0 : err;
    }
    return err;
}

static void count_map(void *census, const struct page_map *m)
{
    struct census *c = census;
    for (unsigned i = 0; i < pages_for(m->size); i++) {
        const struct page_place at = m->pages[i].place;
        if (at.file != c->file)
            continue;
        c->references++;
        if (at.page < c->end)
            c->is_live[at.page] = true;
    }
}

int file_census(struct pages *p, struct census *c)
{
    return file_maps(p, c->file, count_map, c);
}

static unsigned pages_in(const struct page_map *m, uint64_t file)
{
    unsigned n = 0;
    for (unsigned i = 0; i < pages_for(m->size); i++)
        n += m->pages[i].place.file == file;
    return n;
}

/* --- removing empty files --------------------------------------------------------------------- */

bool file_garbage_is_free(const struct pages *p, const struct page_file *f)
{
    return f->last_batch <= p->durable_batch && !file_is_pinned(p, f);
}

/* Whether nothing needs the file any more. The caller holds p->lock. */
static bool may_remove(const struct pages *p, const struct page_file *f)
{
    return f->counts.live == 0 && !f->is_open && !f->is_kept && file_garbage_is_free(p, f);
}

struct use {
    uint64_t file;
    bool is_found;
};

static void find_use(void *arg, const struct page_map *m)
{
    struct use *use = arg;
    use->is_found |= pages_in(m, use->file) > 0;
}

/* A wrong count would destroy data here, so the maps have the last word. */
static int check_unused(struct pages *p, uint64_t file)
{
    struct use use = {.file = file};
    int err = file_maps(p, file, find_use, &use);
    return use.is_found ? -ERR_CORRUPT : err;
}

/* If the store takes no more batches, the rows stay: they do no harm. */
static void forget_file(struct pages *p, struct page_file *f)
{
    CLEANUP(batch_finish) struct batch b;
    struct store_write w = {.op = STORE_DELETE};
    batch_init(&b, p);
    for (uint32_t i = 0; i < f->counts.n_lists; i++) {
        w.key = list_row_key(b.reading.arena, f->id, i);
        batch_add_row(&b, w);
    }
    w.key = file_row_key(b.reading.arena, ROW_FILE, f->id);
    batch_add_row(&b, w);
    (void)!batch_write(&b);
    file_forget(p, f);
}

static void remove_file(struct pages *p, struct page_file *f)
{
    g_autofree char *path = file_path(p->config.dir, f->id);
    int err = check_unused(p, f->id);
    file_close_reader(p, f);
    if (err == 0)
        err = p->config.files->remove(p->config.files, path);
    if (err < 0 && err != -ERR_NOT_FOUND) {
        f->is_kept = true;
        return;
    }
    p->store.usage.freed += (uint64_t)(f->size - MIN(f->copied + f->holes, f->size)) * PAGE_BYTES;
    pace_count_gain(p, f->copied > 0 ? 0 : f->size); /* else its steps have counted it */
    forget_file(p, f);
}

/* --- moving pages ----------------------------------------------------------------------------- */

/* A value, with `contents` for the pages that are to be moved. */
struct moving {
    struct bytes key;
    struct page_map map;
};

struct step {
    struct pages *pages;
    uint64_t victim;
    struct arena arena;
    struct moving values[STEP_KEYS];
    unsigned n_values, n_pages;
};

/* Pages that turn out to be bad stay where they are: the error may pass. */
static void read_run(struct step *s, struct moving *v, unsigned first, unsigned n)
{
    const struct reading r = {.pages = s->pages, .arena = &s->arena};
    uint8_t *to = arena_alloc(&s->arena, (size_t)n * PAGE_BYTES);
    struct page_set bad = {0};
    if (read_pages(&r, &v->map, first, first + n, to, &bad) < 0)
        return; /* the process lacks something, so a later pass tries again */
    if (page_set_count(&bad) > 0)
        (void)damage_report_pages(s->pages, v->key, &v->map, &bad);
    for (unsigned i = 0; i < n; i++)
        if (!page_set_has(&bad, first + i))
            v->map.pages[first + i].contents = to + (size_t)i * PAGE_BYTES;
    s->n_pages += n - page_set_count(&bad);
}

static int read_for_step(struct step *s, struct bytes key, bool joins_runs)
{
    const struct reading r = {.pages = s->pages, .arena = &s->arena};
    struct moving *v = &s->values[s->n_values];
    v->key = key;
    int err = read_map(&r, key, &v->map);
    const unsigned n_inside = err < 0 ? 0 : pages_in(&v->map, s->victim);
    if (n_inside == 0)
        return err == -ERR_NOT_FOUND ? 0 : err;
    const bool moves_all = joins_runs && 2 * n_inside > pages_for(v->map.size) &&
                           page_map_count_runs(&v->map) > RUNS_MAX;
    for (unsigned i = 0, end = pages_for(v->map.size), n; i < end; i += n) {
        n = page_map_run(&v->map, i, end);
        if (moves_all || v->map.pages[i].place.file == s->victim)
            read_run(s, v, i, n);
    }
    s->n_values++;
    return 0;
}

/* A place is written once, so a page that still has it still has the contents that were read. */
static int move_value(struct batch *b, const struct moving *v)
{
    struct draft *d;
    int err = batch_change_map(b, v->key, &d);
    if (err < 0)
        return err == -ERR_NOT_FOUND ? 0 : err;
    for (unsigned i = 0; i < pages_for(MIN(v->map.size, d->map.size)); i++) {
        const struct page *read = &v->map.pages[i];
        struct page *page = &d->map.pages[i];
        if (read->contents && !page->is_bad && page_place_equal(page->place, read->place))
            page->contents = read->contents;
    }
    return 0;
}

static int write_step(struct step *s)
{
    CLEANUP(batch_finish) struct batch b;
    int err = 0;
    batch_init(&b, s->pages);
    for (unsigned i = 0; err == 0 && i < s->n_values; i++)
        err = move_value(&b, &s->values[i]);
    return err < 0 || s->n_pages == 0 ? err : batch_write(&b);
}

/* Moves the victim's live pages to other files. Returns false if it stops early to stay within
 * `budget` bytes. */
static bool empty_file(struct pages *p, struct page_file *victim, uint64_t garbage, uint64_t budget)
{
    const uint64_t spare_room = 2 * (uint64_t)files_pages_each(p) * PAGE_BYTES;
    g_autoptr(GArray) keys = NULL;
    int err = file_keys(p, victim->id, &keys);
    for (guint next = 0; err == 0 && next < keys->len && !collector_is_stopped(p->collector);) {
        if (budget < STEP_BYTES_MAX)
            return false;
        const bool joins_runs = !collector_is_urgent(p->collector) && collector_room() > spare_room;
        struct step s = {.pages = p, .victim = victim->id};
        const guint first = next;
        while (err == 0 && next < keys->len && s.n_values < STEP_KEYS && s.n_pages < STEP_PAGES)
            err = read_for_step(&s, file_key_at(keys, next++), joins_runs);
        if (err == 0)
            err = write_step(&s);
        if (err == 0 && appender_is_behind(p))
            err = appender_sync(p);
        arena_finish(&s.arena);
        budget -= (uint64_t)s.n_pages * PAGE_BYTES;
        victim->copied += s.n_pages;
        p->pass.owes_flush |= s.n_pages > 0;
        collector_take_room((uint64_t)s.n_pages * PAGE_BYTES);
        p->store.usage.copied += (uint64_t)s.n_pages * PAGE_BYTES;
        pace_count_gain(p, garbage * next / keys->len - garbage * first / keys->len);
        collector_end_step(p->collector, pace_must_hurry(p));
    }
    return true;
}

/* --- choosing --------------------------------------------------------------------------------- */

/* The store as a pass finds it. All in pages. */
struct survey {
    struct file_sums sums; /* of all files */
    uint64_t unflushed;    /* in files that a flush would let go */
    uint64_t unpunched;    /* garbage that could be punched after a flush */
    bool has_new_damage;
    uint32_t small_below;
    unsigned n_small, n_removable, n_punchable;
    struct page_file *removable[REMOVALS_MAX], *punchable[PUNCHES_MAX];
    struct page_file *most_garbage, *smallest; /* of those that may be emptied; or NULL */
};

/* Whether a pin that may need the file has outlasted many collections. The caller holds p->lock. */
static bool has_long_pin(const struct pages *p, const struct page_file *f)
{
    for (const GList *l = p->pins.head; l; l = l->next) {
        const struct pin *pin = l->data;
        if (pin->batch >= f->first_batch && p->n_collects - pin->since_collect > LONG_VIEW_COLLECTS)
            return true;
    }
    return false;
}

/* The open file is not emptied while it is written to, because most of its garbage may be still to
 * come. The caller holds p->lock. */
static bool may_empty(const struct pages *p, const struct page_file *f, bool is_urgent)
{
    if (f->is_open && !(appender_is_at(p, f) && (is_urgent || p->pass.is_calm)))
        return false;
    return f->stuck_live != f->counts.live || p->n_collects >= f->stuck_until;
}

/* With `lock`. Punching reads all maps of the file, and no transfer can reuse the file afterwards. So it
 * must gain enough, unless the store is calm and there is no room to copy a file. */
static void survey_holes(const struct pages *p, struct page_file *f, struct survey *s)
{
    const uint32_t gain = file_garbage(f) - MIN(f->punched, file_garbage(f));
    const bool takes_any =
        p->pass.is_calm && collector_room_given() < (uint64_t)files_pages_each(p) * PAGE_BYTES;
    if (p->n_collects >= p->pass.punches_until || p->pass.cannot_punch || gain == 0 ||
        (!takes_any && gain < f->size / COLLECT_VICTIM_PART_URGENT))
        return;
    if (f->last_batch > p->durable_batch)
        s->unpunched += gain;
    else if (s->n_punchable < PUNCHES_MAX && p->n_collects >= f->next_punch &&
             !file_is_pinned(p, f))
        s->punchable[s->n_punchable++] = f;
}

static void survey_empty_file(struct pages *p, struct page_file *f, struct survey *s)
{
    const struct file_sums sums = {.held = f->is_kept || has_long_pin(p, f) ? f->size : 0};
    file_sums_add(&s->sums, sums);
    if (f->last_batch > p->durable_batch) {
        s->unflushed += f->size;
    } else if (!may_remove(p, f)) {
        if (sums.held > 0)
            ranking_file_away(p, f, sums, true);
    } else if (s->n_removable < REMOVALS_MAX) {
        f->is_linked = false;
        s->removable[s->n_removable++] = f;
    }
}

static void consider_victim(struct page_file *f, bool is_small, struct survey *s)
{
    const struct page_file *best = s->most_garbage;
    const bool has_more =
        !best || (uint64_t)file_garbage(f) * best->size > (uint64_t)file_garbage(best) * f->size;
    s->n_small += is_small;
    if (has_more && file_garbage(f) > 0)
        s->most_garbage = f;
    if (is_small && (!s->smallest || f->size < s->smallest->size))
        s->smallest = f;
}

/* Open files stay due, and so do small ones, which each survey must count. */
static void survey_file(struct pages *p, struct page_file *f, struct survey *s)
{
    if (f->counts.live == 0 && !f->is_open) {
        survey_empty_file(p, f, s);
        return;
    }
    if (p->n_collects >= f->shared_until)
        survey_holes(p, f, s);
    /* Copying a file that something else keeps would only take more space. */
    const bool is_held = p->n_collects < f->shared_until || has_long_pin(p, f);
    const bool must_wait = is_held || !may_empty(p, f, collector_is_urgent(p->collector));
    const bool is_small = !f->is_open && f->size < s->small_below;
    const struct file_sums sums =
        is_held ? (struct file_sums){.held = file_garbage(f)}
                : (struct file_sums){.all = f->size, .garbage = file_garbage(f)};
    file_sums_add(&s->sums, sums);
    if (!must_wait)
        consider_victim(f, is_small, s);
    if (!f->is_open && (must_wait || !is_small))
        ranking_file_away(p, f, sums, must_wait);
}

/* Every read and batch needs the lock, and all of 100,000 files may be due. */
static struct survey survey_files(struct pages *p)
{
    struct survey s = {.small_below = files_pages_each(p) / SMALL_PART};
    unsigned n = 0;
    pthread_mutex_lock(&p->lock);
    if (p->pass.seen_collect != p->n_collects) {
        p->pass.is_calm = p->pass.seen_batch == p->batch;
        p->pass.seen_collect = p->n_collects;
        p->pass.seen_batch = p->batch;
        p->pass.has_flushed = false;
        s.has_new_damage = p->has_unflushed_damage;
    }
    if (collector_is_urgent(p->collector))
        p->pass.punches_until = p->n_collects + PUNCH_COLLECTS;
    ranking_recall(p, p->n_collects < p->pass.punches_until && !p->pass.cannot_punch);
    /* Files that become due meanwhile are appended, and wait for the next survey. */
    GList *next = p->ranking.due.head;
    file_sums_add(&s.sums, p->ranking.sums);
    for (guint left = p->ranking.due.length; left > 0; left--) {
        struct page_file *f = next->data;
        next = next->next;
        survey_file(p, f, &s);
        if (++n % SURVEY_FILES > 0)
            continue;
        pthread_mutex_unlock(&p->lock);
        (void)sched_yield();
        pthread_mutex_lock(&p->lock);
    }
    p->pace.held = s.sums.held;
    pthread_mutex_unlock(&p->lock);
    return s;
}

static uint64_t least_gain(const struct survey *s)
{
    return CLAMP(s->small_below, 1, COLLECT_GARBAGE_MIN / PAGE_BYTES);
}

/* Returns the file to empty next, or NULL if none is worth the copying. The caller holds
 * p->lock. */
static struct page_file *choose_victim(struct pages *p, const struct survey *s, bool is_urgent)
{
    const struct page_file *f = s->most_garbage;
    const unsigned part = p->pass.is_collecting ? COLLECT_END_PART : COLLECT_BEGIN_PART;
    const uint64_t tolerated = MIN(s->sums.all / part, pace_limit(p) / 8 * 7);
    p->pass.is_collecting =
        s->sums.garbage >= least_gain(s) && (is_urgent || s->sums.garbage > tolerated);
    p->pass.is_joining = !is_urgent && s->n_small >= (p->pass.is_joining ? 1 : SMALL_MANY);
    if (p->pass.is_collecting && f &&
        file_garbage(f) >= f->size / (is_urgent ? COLLECT_VICTIM_PART_URGENT : COLLECT_VICTIM_PART))
        return s->most_garbage;
    return p->pass.is_joining ? s->smallest : NULL;
}

/* --- a pass ----------------------------------------------------------------------------------- */

/* Returns the disk space that the next flush needs. The caller holds p->lock. */
static uint64_t room_for_flush(const struct pages *p)
{
    return p->appender.unwritten * PAGE_BYTES + p->unflushed_bytes + FLUSH_EXTRA_BYTES;
}

/* Does it have another link, as in a checkpoint or the log? The log's mostly goes within a second,
 * so the first waits are short. */
static bool check_shared(struct pages *p, struct page_file *f)
{
    g_autofree char *path = file_path(p->config.dir, f->id);
    if (!p->config.files->has_other_links(p->config.files, path))
        return false;
    pthread_mutex_lock(&p->lock);
    f->shared_for = (uint8_t)CLAMP(2 * f->shared_for, 1, LONG_VIEW_COLLECTS);
    f->shared_until = p->n_collects + f->shared_for;
    ranking_make_due(p, f);
    pthread_mutex_unlock(&p->lock);
    return true;
}

/* A checkpoint links them all, and finding that out victim by victim would take a survey each. */
static void check_all_shared(struct pages *p)
{
    pthread_mutex_lock(&p->lock);
    for (const GList *l = p->in_order.head; l && !collector_is_stopped(p->collector); l = l->next) {
        pthread_mutex_unlock(&p->lock);
        check_shared(p, l->data);
        pthread_mutex_lock(&p->lock);
    }
    pthread_mutex_unlock(&p->lock);
}

static void note_stuck(struct pages *p, struct page_file *f)
{
    pthread_mutex_lock(&p->lock);
    f->stuck_live = f->counts.live;
    f->stuck_until = p->n_collects + LONG_VIEW_COLLECTS;
    pthread_mutex_unlock(&p->lock);
}

static bool is_shared(struct pages *p, struct page_file *f)
{
    p->pass.n_shared = check_shared(p, f) ? p->pass.n_shared + 1 : 0;
    if (p->pass.n_shared > 0 && p->pass.n_shared % SHARED_MANY == 0)
        check_all_shared(p);
    return p->pass.n_shared > 0;
}

static void collect_file(struct pages *p, struct page_file *f, uint64_t garbage, uint64_t budget)
{
    if (is_shared(p, f))
        return;
    pthread_mutex_lock(&p->write_lock);
    if (appender_is_at(p, f)) {
        appender_close_file(p);
        p->pass.owes_flush = true;
    }
    pthread_mutex_unlock(&p->write_lock);
    if (empty_file(p, f, garbage, budget))
        note_stuck(p, f);
}

/* Nothing is freed before a flush, and the owner flushes only after entries of its log. */
static bool flush_is_due(const struct pages *p, const struct survey *s, bool has_victim)
{
    if (s->has_new_damage || (s->unpunched >= least_gain(s) && !p->pass.has_flushed))
        return true;
    if (s->unflushed >= files_pages_each(p) && (p->pass.owes_flush || !has_victim))
        return true;
    if (collector_is_urgent(p->collector))
        return p->pass.owes_flush || s->unflushed > 0;
    return !has_victim && (p->pass.owes_flush ||
                           (p->pass.is_calm && s->unflushed * PAGE_BYTES >= COLLECT_GARBAGE_MIN));
}

/* Does what needs no room. Returns whether the survey had to leave some of that out. */
static bool free_in_place(struct pages *p, const struct survey *s)
{
    struct store_files *fs = p->config.files;
    for (unsigned i = 0; i < s->n_removable && !collector_is_stopped(p->collector); i++)
        remove_file(p, s->removable[i]);
    for (unsigned i = 0; i < s->n_punchable && !collector_is_stopped(p->collector); i++) {
        if (!is_shared(p, s->punchable[i]))
            punch_file(p, s->punchable[i]);
        else if (p->pass.n_shared % SHARED_MANY == 0)
            return true; /* all files have been checked, so the next survey knows better */
    }
    /* A starved collector waits for space that its owner has freed. */
    if ((s->n_removable + s->n_punchable > 0 || p->pass.is_starved) &&
        p->pass.seen_collect < p->pass.punches_until && fs->show_freed)
        fs->show_freed(fs, p->config.dir);
    return s->n_removable == REMOVALS_MAX || s->n_punchable == PUNCHES_MAX;
}

/* Where small holes free nothing, a victim that does not fit is emptied in parts. Each leaves a large
 * hole, which makes room for the next. */
static bool copies_in_parts(const struct pages *p)
{
    return collector_is_urgent(p->collector) && !p->pass.cannot_punch &&
           p->config.files->frees_whole_extents(p->config.files, p->config.dir);
}

static uint64_t with_rows(uint64_t bytes)
{
    return bytes + bytes / ROW_PART;
}

static bool run_pass(struct pages *p)
{
    const struct survey s = survey_files(p);
    const bool frees_more = free_in_place(p, &s);
    if (frees_more || pages_error(p) < 0 || collector_is_stopped(p->collector))
        return frees_more;

    pthread_mutex_lock(&p->lock);
    struct page_file *victim = choose_victim(p, &s, collector_is_urgent(p->collector));
    const uint64_t live = victim ? (uint64_t)victim->counts.live * PAGE_BYTES : 0;
    const uint64_t garbage = victim ? file_garbage(victim) : 0;
    const uint64_t flush = room_for_flush(p);
    pthread_mutex_unlock(&p->lock);

    const uint64_t given = collector_room_given(), room = collector_room();
    const bool in_parts = victim && flush + with_rows(live) > given && copies_in_parts(p);
    const uint64_t needed = flush + with_rows(in_parts ? STEP_BYTES_MAX : live);
    p->pass.is_starved = (flush > given && s.unflushed + s.unpunched >= least_gain(&s)) ||
                         (in_parts && needed > given);
    p->store.usage.claimed = victim && needed <= given ? needed : 0;
    if (needed > room)
        victim = NULL;
    /* The collector's own copies have been taken from the room already. */
    if (flush_is_due(p, &s, victim != NULL) && flush <= given) {
        p->pass.owes_flush = false;
        p->pass.has_flushed = true;
        return pages_flush_now(p) == 0;
    }
    if (victim)
        collect_file(p, victim, garbage,
                     in_parts ? (room - flush) / (ROW_PART + 1) * ROW_PART : UINT64_MAX);
    return victim != NULL;
}

bool pages_collector_is_starved(struct pages *p)
{
    return p->pass.is_starved;
}

bool collect_pass(void *pages)
{
    const bool goes_on = run_pass(pages);
    if (!goes_on)
        pace_rest(pages);
    return goes_on;
}
