/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the items of a round: searches the cached names around a miss, nearest first. */
#include "fs/prefetch/prefetch_impl.h"

#define TRIES_MAX 2
#define LOOKS_PER_CREDIT                                                                           \
    32 /* searching costs credit too, or each miss in a cached tree would search it all */
#define NAMES_AT_ONCE 64

struct search {
    struct fetch_round *round;
    struct use_history *history;
    unsigned budget, spent, looks;
    unsigned tries;  /* of the missed item; others may have as many */
    uint32_t recent; /* the walk has passed what was used up to so many uses ago */
};

static unsigned cost_so_far(const struct search *s)
{
    return s->spent + s->looks / LOOKS_PER_CREDIT;
}

static bool is_over(const struct search *s)
{
    return s->round->full || cost_so_far(s) >= s->budget;
}

static bool is_recent(const struct search *s, uint32_t clock)
{
    return clock != 0 && s->history->clock - clock <= s->recent;
}

static unsigned tries_of(const struct fetch_round *r, const struct inode_history *h)
{
    return r->now_ns < h->tried_ns + REST_NS ? h->items[r->kind].tries : 0;
}

static unsigned refusals_of(const struct fetch_round *r, const struct inode_history *h)
{
    return r->kind == ITEM_LISTING && r->now_ns < h->tried_ns + REST_NS ? h->refusals : 0;
}

static void consider(struct search *s, fs_ino ino)
{
    struct fetch_round *r = s->round;
    struct item item = {.ino = ino};
    if (!item_ops[r->kind].prepare(r->v, r->now_ns, &item) ||
        cost_so_far(s) + item.surcharge >= s->budget)
        return;
    struct inode_history *h = use_history_find(s->history, ino);
    if (h && (h->items[r->kind].in_flight || tries_of(r, h) > s->tries ||
              is_recent(s, h->items[r->kind].used)))
        return;
    if (volume_has_logged(r->v, ino) || !fetch_round_add(r, &item))
        return;
    h = use_history_get(s->history, ino);
    h->items[r->kind].tries = (uint8_t)(tries_of(r, h) + 1);
    h->items[r->kind].in_flight = true;
    h->tried_ns = r->now_ns;
    s->spent += 1 + item.surcharge;
}

/* Considers the names with hashes in (after, last], and collects the directories among them. */
static void search_names(struct search *s, fs_ino dir, uint64_t after, uint64_t last,
                         GArray *subdirs)
{
    const uint32_t type = item_ops[s->round->kind].type;
    struct cache_name names[NAMES_AT_ONCE];
    while (after < last && !is_over(s)) {
        const size_t n = cache_known_names(s->round->v->cache, dir, after, names, NAMES_AT_ONCE);
        for (size_t i = 0; i < n && names[i].hash <= last && !is_over(s); i++) {
            if (!type || (names[i].type & S_IFMT) == type)
                consider(s, names[i].ino);
            if (S_ISDIR(names[i].type))
                g_array_append_val(subdirs, names[i].ino);
            s->looks++;
        }
        after = n ? names[n - 1].hash : last;
    }
}

/* Begins behind the name with this hash, as a program does that follows readdir, and leaves that name out. */
static void search_tree(struct search *s, fs_ino dir, uint64_t hash, unsigned levels_below)
{
    g_autoptr(GArray) subdirs = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    search_names(s, dir, hash, UINT64_MAX, subdirs);
    if (hash)
        search_names(s, dir, 0, hash - 1, subdirs);
    for (unsigned i = 0; levels_below > 0 && i < subdirs->len && !is_over(s); i++) {
        const fs_ino subdir = g_array_index(subdirs, fs_ino, i);
        const struct inode_history *h = use_history_find(s->history, subdir);
        if (!h || !is_recent(s, h->items[s->round->kind].entered))
            search_tree(s, subdir, 0, levels_below - 1);
    }
}

/* Climbs on when the search is over, which keeps the ancestors in the history. */
static void search_around(struct search *s, const struct inode_history *from)
{
    const enum item_kind kind = s->round->kind;
    const bool wide = s->tries == 0;
    for (unsigned level = 0; from->dir && level < (wide ? DEPTH_MAX : 1); level++) {
        struct inode_history *dir = use_history_get(s->history, from->dir);
        if (dir->is_walked || (level == 0 && kind != ITEM_LISTING))
            search_tree(s, dir->ino, from->hash, wide ? DEPTH_MAX : 0);
        dir->items[kind].entered = s->history->clock;
        from = dir;
    }
}

bool fetch_round_plan(struct fetch_round *r, const struct item *missed)
{
    struct prefetcher *p = r->v->prefetcher;
    struct inode_history *h = use_history_get(&p->history, missed->ino);
    struct item_history *own = &h->items[r->kind];
    unsigned *credit = &p->credit[r->kind];
    if (own->in_flight || tries_of(r, h) >= TRIES_MAX || refusals_of(r, h) >= TRIES_MAX ||
        missed->surcharge > *credit || volume_has_logged(r->v, missed->ino) ||
        !fetch_round_add(r, missed))
        return false;
    *credit -= missed->surcharge;
    /* If the item was used before, this is another pass, and what comes next was used about as long ago. */
    struct search s = {.round = r,
                       .history = &p->history,
                       .budget = *credit / 2,
                       .tries = tries_of(r, h),
                       .recent = own->used ? (p->history.clock - own->used) / 2 : UINT32_MAX};
    search_around(&s, h);
    *credit -= MIN(*credit, cost_so_far(&s));
    /* The caller's own read does as well for a single item, but caches neither of these two. */
    own->in_flight = r->n_items > 1 || missed->surcharge > 0 || r->kind == ITEM_XATTRS;
    return own->in_flight;
}

/* A listing that cannot be cached is missed again by every lookup, and each of those resets its tries. */
static void count_refusal(const struct fetch_round *r, const struct item *listing)
{
    struct inode_history *h = use_history_get(&r->v->prefetcher->history, listing->ino);
    if (cache_list_end(r->v->cache, r->now_ns, listing->ino) > listing->page.after) {
        h->refusals = 0;
        return;
    }
    h->refusals = (uint8_t)(refusals_of(r, h) + 1);
    h->tried_ns = r->now_ns;
}

void fetch_round_end(const struct fetch_round *r)
{
    if (r->kind == ITEM_LISTING)
        count_refusal(r, &r->requests[0]->items[0]);
    for (unsigned i = 0; i < r->n_requests; i++) {
        const struct round_request *q = r->requests[i];
        for (unsigned j = 0; j < q->n; j++) {
            struct inode_history *h = use_history_find(&r->v->prefetcher->history, q->items[j].ino);
            if (h)
                h->items[r->kind].in_flight = false;
            if (h && !q->started)
                h->items[r->kind].tries = 0;
        }
    }
}
