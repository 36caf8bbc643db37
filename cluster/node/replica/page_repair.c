/* SPDX-License-Identifier: Apache-2.0 */
/* The asker's side of page_repair.h. It walks the list of damaged values in passes. */
#include "cluster/node/replica/page_repair.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/page_watch.h"
#include "cluster/store/pages/damage.h"
#include "cluster/store/pages/file_check.h"

#define REPAIRS_MAX  16 /* at a time */
#define ASK_AGAIN_MS 20 /* doubles */
/* With a backlog, one member is asked first, and has this long. Asking all would have each of them send
 * everything, and the slowest would fall ever further behind. */
#define ASK_FIRST_MS 1000
/* Lost values are tried again after the first time, which doubles up to the second. */
#define RETRY_MS     5000
#define RETRY_MAX_MS 300000

/* A member's answer. One that lacks the pages also counts only at its index: the value may have been
 * deleted or cut by then. */
struct copy {
    raft_index index;
    struct page_set pages;
    struct buf *bytes; /* NULL: it has none of them */
    bool is_ahead;     /* of the store: only checksums can tell whether it fits */
};

/* The repair of one damaged value. */
struct repair {
    struct store_job job;
    struct group *group;
    struct pages *store;
    struct arena arena;
    struct damaged_value value;
    uint64_t ticket;
    raft_index index;       /* applied when it began */
    uint64_t began, ask_at; /* ticks */
    raft_id first;          /* the only member that was asked so far; else RAFT_NONE */
    GArray *answered;       /* raft_id */
    GQueue copies;          /* struct copy, not used yet */

    bool is_working;   /* the job is under way */
    struct copy *copy; /* the job's; NULL: it reads the bad pages again */
    int err;
};

/* The members that have not answered. */
struct silence {
    bool any, is_linked, is_awaited;
};

struct page_repair {
    GPtrArray *repairs;
    struct enc cursor; /* the pass goes on at this key */
    bool is_passing;
    raft_id source;    /* the member that has last been the quickest with a copy; or RAFT_NONE */
    bool retries_lost; /* in this pass */
    /* About any lost value; about those that were asked for since this pass began. */
    struct silence silence, pass_silence;
    uint64_t retry_at, retry_ms;
    /* Ticks: a value was lost; a pass began that retries; the last one began that has ended. */
    uint64_t lost_at, retry_began, retried_at;
    uint64_t links;               /* the sum of the members' links: it changes when one returns */
    struct damage_counts counted; /* in the node's counters */
    struct page_watch watch;
};

/* --- members ---------------------------------------------------------------------------------- */

/* The other members, some perhaps twice. */
static unsigned other_members(const struct group *g, raft_id ids[RAFT_MEMBERS_MAX])
{
    const struct raft_conf *conf = raft_get_conf(g->raft);
    const raft_id *lists[] = {conf->voters, conf->outgoing, conf->learners};
    const unsigned lengths[] = {conf->n_voters, conf->n_outgoing, conf->n_learners};
    unsigned n = 0;
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (unsigned k = 0; k < lengths[i]; k++)
            if (lists[i][k] != g->node->config.id)
                ids[n++] = lists[i][k];
    return n;
}

static bool has_answered(const struct repair *r, raft_id id)
{
    for (guint i = 0; i < r->answered->len; i++)
        if (g_array_index(r->answered, raft_id, i) == id)
            return true;
    return false;
}

static raft_id first_to_ask(const struct group *g)
{
    const struct page_repair *all = g->page_repair;
    const struct peer *p = peer_find(g->node, all->source);
    return all->counted.damaged - all->counted.lost > REPAIRS_MAX && p && p->link ? p->id
                                                                                  : RAFT_NONE;
}

static struct silence ask_members(struct repair *r)
{
    struct node *n = r->group->node;
    const struct msg_page_ask m = {r->group->gid, r->ticket, r->index, r->value.key,
                                   bytes_of(&r->value.pages, sizeof(r->value.pages))};
    const bool is_due = n->now >= r->ask_at || has_answered(r, r->first);
    if (is_due)
        r->first = r->ask_at == 0 ? first_to_ask(r->group) : RAFT_NONE;
    struct silence s = {0};
    raft_id ids[RAFT_MEMBERS_MAX];
    for (unsigned i = 0, count = other_members(r->group, ids); i < count; i++) {
        const struct peer *p = peer_find(n, ids[i]);
        if (has_answered(r, ids[i]))
            continue;
        s.any = true;
        s.is_linked |= p && p->link;
        if (p) {
            s.is_awaited |=
                n->now - (p->link ? r->began : MIN(p->missed_at, r->began)) < TICKS(PAGE_WAIT_MS);
            if (p->link && is_due && (r->first == RAFT_NONE || r->first == p->id))
                CONN_ANSWER(n, p->link->token, page_ask, 0, &m);
        }
    }
    if (is_due)
        r->ask_at = n->now + MAX(TICKS(r->first == RAFT_NONE ? ASK_AGAIN_MS : ASK_FIRST_MS),
                                 n->now - r->began);
    return s;
}

static uint64_t sum_of_links(const struct group *g)
{
    raft_id ids[RAFT_MEMBERS_MAX];
    uint64_t sum = 0;
    for (unsigned i = 0, count = other_members(g, ids); i < count; i++) {
        const struct peer *p = peer_find(g->node, ids[i]);
        sum += 1 + (p && p->link ? p->link->token : 0);
    }
    return sum;
}

/* --- one value -------------------------------------------------------------------------------- */

static void copy_destroy(void *p)
{
    struct copy *c = p;
    if (c)
        buf_unref(c->bytes);
    g_free(c);
}

static void repair_destroy(void *p)
{
    struct repair *r = p;
    struct store_maker *stores = r->group->node->env.stores;
    if (r->is_working)
        stores->forget_read(stores, &r->job);
    copy_destroy(r->copy);
    g_queue_clear_full(&r->copies, copy_destroy);
    g_array_free(r->answered, TRUE);
    arena_finish(&r->arena);
    g_free(r);
}

static void repair_work(struct store_job *j)
{
    struct repair *r = container_of(j, struct repair, job);
    const struct copy *c = r->copy;
    if (!c)
        r->err = pages_reread(r->store, r->value.key);
    else if (c->bytes)
        r->err =
            pages_repair(r->store, &(struct value_copy){r->value.key, c->pages, buf_bytes(c->bytes),
                                                        c->is_ahead ? 0 : r->value.serial});
}

static void repairs_advance(struct group *g);

static void repair_done(struct store_job *j)
{
    struct repair *r = container_of(j, struct repair, job);
    r->is_working = false;
    copy_destroy(TAKE(r->copy));
    if (r->group->node->ending)
        return;
    if (damage_shows(r->err))
        damage_found(r->group, r->err, "the repair of a page");
    repairs_advance(r->group);
}

static void submit(struct repair *r, struct copy *copy)
{
    struct store_maker *stores = r->group->node->env.stores;
    r->job = (struct store_job){.work = repair_work, .done = repair_done};
    r->copy = copy;
    r->is_working = true;
    stores->submit_read(stores, &r->job, true);
}

static void log_value(const struct repair *r, enum log_level level, const char *event,
                      const char *what)
{
    const struct group *g = r->group;
    node_log(g->node, level, "%s gid=%u shard=%u pages=%u: a value in %s %s", event, g->gid,
             get_be16(r->value.key.p), page_set_count(&r->value.pages), g->dir, what);
}

static void add_silence(struct silence *sum, struct silence s)
{
    sum->any |= s.any;
    sum->is_linked |= s.is_linked;
}

static void give_up(struct repair *r, struct silence s)
{
    struct page_repair *all = r->group->page_repair;
    pages_set_lost(r->store, r->value.key, r->value.serial);
    add_silence(&all->silence, s);
    add_silence(&all->pass_silence, s);
    if (!r->value.is_lost) {
        all->lost_at = r->group->node->now;
        all->retry_ms = RETRY_MS / 2;
        all->retry_at = MIN(all->retry_at, all->lost_at + TICKS(RETRY_MS));
        log_value(r, LOG_ERROR, "page-lost",
                  s.any ? "is damaged, and no member that answers has a sound copy"
                        : "is damaged, and there is no sound copy");
    }
}

/* The first copy whose state the store has reached; NULL: there is none. A store that cannot get there
 * without a repair tries each copy once before. */
static struct copy *take_copy(struct repair *r)
{
    struct group *g = r->group;
    for (GList *l = r->copies.head; l; l = l->next) {
        struct copy *c = l->data;
        if (c->index <= g->applied && kv_settle(g->kv) == 0) {
            g_queue_delete_link(&r->copies, l);
            c->is_ahead = false;
            return c;
        }
        if (g->cold_apply.awaits_repair > g->applied && c->bytes && !c->is_ahead) {
            c->is_ahead = true;
            buf_ref(c->bytes);
            return g_memdup2(c, sizeof(*c));
        }
    }
    return NULL;
}

/* Returns false when the repair is over. If more pages have gone bad meanwhile, the next pass finds
 * the value again. */
static bool repair_advance(struct repair *r)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct damaged_value now;
    if (r->is_working)
        return true;
    if (!pages_find_damage(r->store, r->value.key, &a, &now) || !bytes_eq(now.key, r->value.key)) {
        log_value(r, LOG_WARN, "page-repaired", "was damaged, and is sound again");
        return false;
    }
    if (r->err < 0) { /* a copy that found no room is not a lack: its holder must stay */
        const struct silence unused_copy = {.any = true, .is_linked = true};
        add_silence(&r->group->page_repair->silence, unused_copy);
        add_silence(&r->group->page_repair->pass_silence, unused_copy);
    }
    if (now.serial != r->value.serial || r->err < 0)
        return false;
    struct copy *c = take_copy(r);
    if (c) {
        submit(r, c);
        return true;
    }
    const struct silence s = ask_members(r);
    if (s.is_awaited || r->copies.length > 0)
        return true;
    give_up(r, s);
    return false;
}

static struct repair *repair_create(struct group *g, const struct damaged_value *v)
{
    struct repair *r = g_new(struct repair, 1);
    *r = (struct repair){
        .group = g,
        .store = g->store->pages,
        .value = *v,
        .ticket = rng_next(g->node->env.rng),
        .index = g->applied,
        .began = g->node->now,
        .answered = g_array_new(FALSE, FALSE, sizeof(raft_id)),
    };
    r->value.key = arena_copy(&r->arena, v->key);
    if (v->is_lost)
        submit(r, NULL);
    return r;
}

/* --- passes ----------------------------------------------------------------------------------- */

static bool is_under_repair(const struct page_repair *all, struct bytes key)
{
    for (guint i = 0; i < all->repairs->len; i++)
        if (bytes_eq(((const struct repair *)all->repairs->pdata[i])->value.key, key))
            return true;
    return false;
}

static void begin_repairs(struct group *g)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct page_repair *all = g->page_repair;
    struct damaged_value v;
    while (all->is_passing && all->repairs->len < REPAIRS_MAX) {
        all->is_passing = pages_find_damage(g->store->pages, enc_view(&all->cursor), &a, &v);
        if (!all->is_passing)
            break;
        enc_reset(&all->cursor);
        enc_raw(&all->cursor, v.key.p, v.key.n);
        enc_u8(&all->cursor, 0);
        if ((v.is_lost && !all->retries_lost) || is_under_repair(all, v.key))
            continue;
        struct repair *r = repair_create(g, &v);
        if (repair_advance(r))
            g_ptr_array_add(all->repairs, r);
        else
            repair_destroy(r);
    }
}

static void repairs_advance(struct group *g)
{
    struct page_repair *all = g->page_repair;
    if (group_is_paused(g) || group_is_full(g))
        return;
    for (guint i = all->repairs->len; i-- > 0;)
        if (!repair_advance(all->repairs->pdata[i]))
            g_ptr_array_remove_index(all->repairs, i);
    begin_repairs(g);
    if (all->retries_lost && !all->is_passing && all->repairs->len == 0) {
        all->retries_lost = false;
        all->retried_at = all->retry_began;
        all->silence = all->pass_silence;
    }
}

static bool is_retry_due(struct group *g)
{
    struct page_repair *all = g->page_repair;
    const uint64_t links = sum_of_links(g);
    if (all->retries_lost || (links == all->links && g->node->now < all->retry_at))
        return false;
    all->retry_ms =
        links == all->links ? CLAMP(2 * all->retry_ms, RETRY_MS, RETRY_MAX_MS) : RETRY_MS;
    all->retry_at = g->node->now + TICKS(all->retry_ms);
    all->links = links;
    return true;
}

static struct damage_counts count_damage(struct group *g)
{
    struct node_counters *c = &g->node->counters;
    const struct damage_counts now = pages_count_damage(g->store->pages);
    c->pages_damaged += now.found - g->page_repair->counted.found;
    c->pages_repaired += now.repaired - g->page_repair->counted.repaired;
    return g->page_repair->counted = now;
}

static void page_repair_tick(struct group *g)
{
    struct page_repair *all = g->page_repair;
    if (!g->store)
        return;
    if (kv_has_pages(g->kv))
        pages_store_list(g->store->pages);
    page_watch_tick(&all->watch, g);
    const struct damage_counts counts = count_damage(g);
    if (counts.lost == 0) {
        all->silence = (struct silence){0};
        all->retry_ms = all->retry_at = 0;
    }
    const bool retries = counts.lost > 0 && is_retry_due(g);
    if (retries) {
        all->retries_lost = true;
        all->retry_began = g->node->now;
        all->pass_silence = (struct silence){0};
    }
    if (retries || (!all->is_passing && counts.damaged > counts.lost)) {
        all->is_passing = true;
        enc_reset(&all->cursor);
    }
    repairs_advance(g);
}

bool page_repair_is_exhausted(const struct group *g)
{
    return !g->page_repair->silence.any;
}

bool page_repair_is_confirmed(const struct group *g)
{
    return g->page_repair->retried_at >= g->page_repair->lost_at + TICKS(RETRY_MS);
}

bool page_repair_is_idle(const struct group *g)
{
    const struct page_repair *all = g->page_repair;
    if (pages_count_short_files(g->store->pages) > 0)
        return false;
    const struct damage_counts counts = pages_count_damage(g->store->pages);
    return counts.damaged == 0 || (counts.damaged == counts.lost && !all->retries_lost &&
                                   !all->silence.is_linked && all->links == sum_of_links(g));
}

void page_repair_restart(struct group *g)
{
    struct page_repair *all = g->page_repair;
    g_ptr_array_set_size(all->repairs, 0);
    all->is_passing = all->retries_lost = false;
    all->retry_at = 0;
}

int serve_page_copy(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_page_copy m;
    if (dec_page_copy(body, &c->node->scratch, &m) < 0 || m.pages.n != sizeof(struct page_set))
        return MALFORMED;
    struct group *g = node_group(c->node, m.gid);
    for (guint i = 0; g && i < g->page_repair->repairs->len; i++) {
        struct repair *r = g->page_repair->repairs->pdata[i];
        if (r->ticket != m.ticket || m.index < r->index || has_answered(r, c->peer->id))
            continue;
        if (r->answered->len == 0)
            g->page_repair->source = m.bytes.n > 0 ? c->peer->id : RAFT_NONE;
        g_array_append_val(r->answered, c->peer->id);
        struct copy *copy = g_new(struct copy, 1);
        *copy = (struct copy){m.index, *(const struct page_set *)m.pages.p,
                              m.bytes.n > 0 ? buf_copy(m.bytes) : NULL};
        g_queue_push_tail(&r->copies, copy);
        repairs_advance(g);
        break;
    }
    return 0;
}

/* --- the part --------------------------------------------------------------------------------- */

static void page_repair_create(struct group *g)
{
    g->page_repair = g_new(struct page_repair, 1);
    *g->page_repair =
        (struct page_repair){.repairs = g_ptr_array_new_with_free_func(repair_destroy)};
}

static void page_repair_store_closing(struct group *g)
{
    struct page_repair *all = g->page_repair;
    if (!all)
        return;
    g_ptr_array_set_size(all->repairs, 0);
    page_watch_finish(&all->watch);
    enc_finish(&all->cursor);
    *all = (struct page_repair){.repairs = all->repairs};
}

static void page_repair_destroy(struct group *g)
{
    page_repair_store_closing(g);
    g_ptr_array_free(g->page_repair->repairs, TRUE);
    g_free(TAKE(g->page_repair));
}

const struct replica_part page_repair_part = {
    .create = page_repair_create,
    .destroy = page_repair_destroy,
    .store_closing = page_repair_store_closing,
    .tick = page_repair_tick,
};
