/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/callback/callbacks.h"
#include <string.h>
#include "cluster/base/err.h"
#include "cluster/node/callback/listener.h"
#include "cluster/node/callback/units.h"

#define TICKS(ms) (((uint64_t)(ms) + TICK_MS - 1) / TICK_MS)
/* All mounts beyond the first 63 share the last bit. */
#define SHARED 63
/* So many units are taken back at once when fewer than ROOM_LEFT places are free. Their holders must
 * acknowledge that first, and meanwhile these places are promised. */
#define ROOM      256
#define ROOM_LEFT 4096

/* The range of recalls that a change has caused for one mount. */
struct need {
    struct listener *l;
    uint64_t first, last;
    uint64_t until; /* tick */
};

struct touched {
    struct unit *unit; /* NULL: the shard */
    unsigned shard;
    uint64_t tell; /* slots */
    uint64_t lose; /* of them: hold nothing of the unit afterwards */
    char *key;     /* GRefString; NULL: nobody is told */
};

struct change {
    uint64_t name;
    void *ctx;      /* the struct callbacks: it only makes room */
    uint64_t index; /* in the log; 0: not yet */
    GArray *needs, *touched;
    uint64_t tell; /* slots */
    GQueue *in;    /* the list that it is in */
    GList link;
};

struct callbacks {
    const struct callbacks_ops *ops;
    void *ctx;
    uint64_t term, now, born, applied;
    bool marked; /* callbacks_run has something to look at */
    struct units units;
    unsigned n_making; /* changes that make room and wait */
    GPtrArray *listeners;
    GHashTable *by_client;
    uint64_t slots; /* taken */
    unsigned unheard;
    uint32_t shards[SHARDS_MAX]; /* changes of all units of a shard */

    GHashTable *changes; /* by name */
    GQueue waiting, ready, in_log;
    uint64_t names;
    /* All changes that came while nobody listened share one name. Nothing is promised before the
     * last of them is applied. */
    uint64_t loose_name, loose, loose_index;

    uint64_t n_recalls, n_waits, n_waited_out;
};

/* --- tables ----------------------------------------------------------------------------------- */

/* Moves the change to the end of `list`. If that is NULL, the change is left in no list. */
static void put(struct change *x, GQueue *list)
{
    if (x->in)
        g_queue_unlink(x->in, &x->link);
    x->in = list;
    if (list)
        g_queue_push_tail_link(list, &x->link);
}

static void change_free(void *p)
{
    struct change *x = p;
    put(x, NULL);
    for (guint i = 0; i < x->touched->len; i++)
        g_clear_pointer(&g_array_index(x->touched, struct touched, i).key, g_ref_string_release);
    g_array_free(x->touched, TRUE);
    g_array_free(x->needs, TRUE);
    g_free(x);
}

static void listener_free(void *l)
{
    listener_destroy(l);
}

struct callbacks *callbacks_create(const struct callbacks_ops *ops, void *ctx)
{
    struct callbacks *c = g_new0(struct callbacks, 1);
    c->ops = ops;
    c->ctx = ctx;
    units_init(&c->units);
    c->listeners = g_ptr_array_new_with_free_func(listener_free);
    c->by_client = g_hash_table_new(g_int64_hash, g_int64_equal);
    c->changes = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, change_free);
    g_queue_init(&c->waiting);
    g_queue_init(&c->ready);
    g_queue_init(&c->in_log);
    return c;
}

void callbacks_destroy(struct callbacks *c)
{
    if (!c)
        return;
    callbacks_yield(c, -ERR_STOPPED);
    g_hash_table_destroy(c->changes);
    g_hash_table_destroy(c->by_client);
    g_ptr_array_free(c->listeners, TRUE);
    units_finish(&c->units);
    g_free(c);
}

static struct listener *find(const struct callbacks *c, uint64_t client)
{
    return c->listeners->len ? g_hash_table_lookup(c->by_client, &client) : NULL;
}

/* Units may still have the slot's bit, from the mount that had the slot before. Such a bit goes
 * like one of the new mount's own. */
static struct listener *add(struct callbacks *c, uint64_t client)
{
    unsigned slot = 0;
    while (slot < SHARED && c->slots & UINT64_C(1) << slot)
        slot++;
    struct listener *l = listener_create(client, slot);
    c->slots |= listener_bit(l);
    g_ptr_array_add(c->listeners, l);
    g_hash_table_insert(c->by_client, &l->client, l);
    return l;
}

/* --- answers ---------------------------------------------------------------------------------- */

static void answer_error(struct callbacks *c, struct listener *l, int err)
{
    void *parked = TAKE(l->parked);
    if (parked)
        c->ops->answer(c->ctx, parked, err, NULL);
}

static void answer(struct callbacks *c, struct listener *l)
{
    guint n = l->recalls.length;
    struct bytes *keys = g_new(struct bytes, n + 1);
    size_t i = 0;
    for (const GList *at = l->recalls.head; at; at = at->next)
        keys[i++] = bytes_of(at->data, g_ref_string_length(at->data));
    const struct callbacks_news news = {
        .term = c->term,
        .last = l->last,
        .all = l->request.term != c->term || l->all > l->done,
        .keys = keys,
        .n = n,
    };
    c->ops->answer(c->ctx, TAKE(l->parked), 0, &news);
    g_free(keys);
}

static bool is_due(const struct callbacks *c, const struct listener *l)
{
    return l->parked &&
           (listener_has_news(l) || l->request.term != c->term || c->now >= l->answer_at);
}

/* --- leadership ------------------------------------------------------------------------------- */

void callbacks_yield(struct callbacks *c, int err)
{
    while (c->waiting.head) {
        struct change *x = c->waiting.head->data;
        put(x, NULL);
        if (x->ctx != c)
            c->ops->go(c->ctx, x->ctx, err);
    }
    for (guint i = 0; i < c->listeners->len; i++)
        answer_error(c, c->listeners->pdata[i], err);
    g_hash_table_remove_all(c->changes);
    g_hash_table_remove_all(c->by_client);
    g_ptr_array_set_size(c->listeners, 0);
    units_clear(&c->units);
    c->n_making = 0;
    memset(c->shards, 0, sizeof(c->shards));
    c->slots = c->loose = c->loose_index = 0;
    c->loose_name = ++c->names;
    c->unheard = 0;
    c->term = 0;
    c->marked = false;
}

void callbacks_lead(struct callbacks *c, uint64_t term, uint64_t now, const uint64_t *clients,
                    size_t n)
{
    callbacks_yield(c, -ERR_NOT_LEADER);
    c->term = term;
    c->now = c->born = now;
    for (size_t i = 0; i < n; i++)
        add(c, clients[i])->unheard = true;
    c->unheard = (unsigned)n;
}

/* May a mount still rely on what an earlier leader promised? */
static bool in_grace(const struct callbacks *c)
{
    return c->unheard && c->now < c->born + CALLBACK_LEASE_TICKS;
}

/* --- mounts that listen ----------------------------------------------------------------------- */

static void hear(struct callbacks *c, struct listener *l)
{
    c->unheard -= l->unheard;
    l->unheard = false;
}

void callbacks_heard(struct callbacks *c, uint64_t client, uint64_t term, uint64_t done,
                     const uint64_t *late, size_t n_late)
{
    struct listener *l = term == c->term ? find(c, client) : NULL;
    if (!l)
        return;
    hear(c, l);
    listener_heard(l, c->now, done, late, n_late);
    c->marked = true;
}

void callbacks_listen(struct callbacks *c, const struct callbacks_listen *m, void *listen)
{
    struct listener *l = find(c, m->client);
    if ((!l && c->listeners->len >= SESSIONS_MAX) || (l && l->gone)) {
        c->ops->answer(c->ctx, listen, l ? -ERR_NO_SESSION : -ERR_BUSY, NULL);
        return;
    }
    if (!l)
        l = add(c, m->client);
    if (l->parked)
        answer(c, l);
    const bool has_lease = c->now < l->until && l->request.want == CALLBACKS_LEASE;
    l->parked = listen;
    l->request = *m;
    l->answer_at = UINT64_MAX;
    if (m->want == CALLBACKS_LEASE) {
        /* Without a lease the mount cannot use its cache: it gets one now. */
        l->answer_at = has_lease ? c->now + TICKS(CALLBACK_PARK_MS) : c->now;
        l->until = MAX(l->until, m->came + CALLBACK_LEASE_TICKS);
    }
    c->marked = true;
}

void callbacks_conn_gone(struct callbacks *c, uint64_t conn)
{
    for (guint i = 0; i < c->listeners->len; i++) {
        struct listener *l = c->listeners->pdata[i];
        if (l->parked && l->request.conn == conn)
            answer_error(c, l, -ERR_CLOSED);
    }
}

void callbacks_ended(struct callbacks *c, uint64_t client)
{
    struct listener *l = find(c, client);
    if (!l)
        l = add(c, client);
    if (l->gone)
        return;
    l->gone = c->now + CALLBACK_LEASE_TICKS;
    answer_error(c, l, -ERR_NO_SESSION);
}

void callbacks_leave(struct callbacks *c, uint64_t client)
{
    struct listener *l = find(c, client);
    if (!l)
        l = add(c, client);
    hear(c, l);
    listener_heard(l, c->now, l->last, NULL, 0);
    l->gone = MAX(c->now, 1);
    answer_error(c, l, -ERR_NO_SESSION);
    c->marked = true;
}

static void remove_listener(struct callbacks *c, struct listener *l)
{
    uint64_t client = l->client;
    for (GList *at = c->waiting.head; at; at = at->next) {
        GArray *needs = ((struct change *)at->data)->needs;
        for (guint i = needs->len; i-- > 0;)
            if (g_array_index(needs, struct need, i).l == l)
                g_array_remove_index_fast(needs, i);
    }
    hear(c, l);
    if (l->slot < SHARED)
        c->slots &= ~listener_bit(l);
    g_hash_table_remove(c->by_client, &client);
    g_ptr_array_remove_fast(c->listeners, l);
    c->ops->gone(c->ctx, client);
}

/* --- promises --------------------------------------------------------------------------------- */

/* False if the key is about to change. Only the client's own writes do no harm: a mount keeps
 * nothing that its writes under way change. */
static bool may_promise(const struct callbacks *c, uint64_t client, struct bytes key)
{
    if (key.n < CALLBACK_UNIT || c->shards[key_shard(key)] > 0)
        return false;
    const struct unit *u = units_find(&c->units, key);
    return !u || u->changing == 0 || u->changer == client;
}

/* Takes back what was promised longest ago: its holders may have forgotten it themselves. */
static void make_room(struct callbacks *c)
{
    GList *at = c->units.by_age.head, *next;
    for (unsigned i = 0; i < ROOM && at; i++, at = next) {
        const struct unit *u = at->data;
        next = at->next;
        const struct bytes key = bytes_of(u->key, CALLBACK_UNIT);
        bool go;
        uint64_t name = callbacks_change(c, 0, &key, 1, c, &go);
        if (go)
            callbacks_done(c, name);
        else
            c->n_making++;
    }
}

bool callbacks_listens(const struct callbacks *c, uint64_t client)
{
    return find(c, client) != NULL;
}

bool callbacks_is_late(const struct callbacks *c, uint64_t client)
{
    const struct listener *l = find(c, client);
    return l && l->n_late > 0;
}

bool callbacks_promise(struct callbacks *c, uint64_t client, uint64_t as_of,
                       const struct bytes *keys, size_t n)
{
    const struct listener *l = find(c, client);
    if (!l || l->gone || c->now < l->muted || as_of < c->applied || c->loose ||
        c->applied < c->loose_index)
        return false;
    if (g_hash_table_size(c->units.table) + ROOM_LEFT > CALLBACK_UNITS && c->n_making == 0)
        make_room(c);
    if (g_hash_table_size(c->units.table) + n > CALLBACK_UNITS)
        return false;
    for (size_t i = 0; i < n; i++)
        if (!may_promise(c, client, keys[i]))
            return false;
    for (size_t i = 0; i < n; i++)
        units_promise(&c->units, keys[i], listener_bit(l));
    return true;
}

bool callbacks_settled(const struct callbacks *c, const struct bytes *keys, size_t n)
{
    bool settled = c->loose == 0 && c->applied >= c->loose_index;
    for (size_t i = 0; settled && i < n; i++) {
        const struct unit *u = units_find(&c->units, keys[i]);
        settled = c->shards[key_shard(keys[i])] == 0 && (!u || u->changing == 0);
    }
    return settled;
}

/* --- changes: the mounts that must know ------------------------------------------------------- */

static void touch(struct callbacks *c, struct change *x, uint64_t client,
                  const struct listener *writer, struct bytes key)
{
    struct touched t = {.tell = UINT64_MAX};
    if (key.n == CALLBACK_SHARD) {
        t.shard = key_shard(key);
        c->shards[t.shard]++;
    } else {
        /* Others may have the writer's slot, if it is the shared one. */
        uint64_t own = writer ? listener_bit(writer) : 0;
        t.unit = units_need(&c->units, key);
        t.unit->changer = t.unit->changing == 0 || t.unit->changer == client ? client : 0;
        t.unit->changing++;
        t.tell = t.unit->holders & ~(writer && writer->slot < SHARED ? own : 0);
        t.lose = unit_losers(t.unit, key, t.tell & ~own);
    }
    x->tell |= t.tell;
    if (t.tell)
        t.key = g_ref_string_new_len((const char *)key.p, (gssize)key.n);
    g_array_append_val(x->touched, t);
}

static void recall(struct callbacks *c, struct change *x, struct listener *l, uint64_t client)
{
    uint64_t first = l->last + 1;
    for (guint i = 0; i < x->touched->len; i++) {
        const struct touched *t = &g_array_index(x->touched, struct touched, i);
        if (!(t->tell & listener_bit(l)) || (l->client == client && t->unit))
            continue;
        bool lose = t->lose & listener_bit(l);
        listener_tell(l, c->now,
                      lose ? g_ref_string_new_len(t->key, CALLBACK_UNIT)
                           : g_ref_string_acquire(t->key));
    }
    if (l->last < first)
        return;
    const struct need need = {l, first, l->last, l->until};
    g_array_append_val(x->needs, need);
    c->n_recalls += l->last - first + 1;
    c->marked = true;
}

static bool may_go(struct callbacks *c, const struct change *x)
{
    bool waited_out = false;
    if (in_grace(c))
        return false;
    for (guint i = 0; i < x->needs->len; i++) {
        const struct need *n = &g_array_index(x->needs, struct need, i);
        if (listener_knows(n->l, n->first, n->last))
            continue;
        if (c->now < n->until)
            return false;
        waited_out = true;
    }
    c->n_waited_out += waited_out;
    return true;
}

/* For a change that may go: all holders know of it, or will before they have a lease again, and
 * nothing was promised since it came. Sooner would be wrong, for the next change of a unit must
 * wait for its holders, too. */
static void take_promises_back(struct callbacks *c, const struct change *x)
{
    for (guint i = 0; i < x->touched->len; i++) {
        struct touched *t = &g_array_index(x->touched, struct touched, i);
        if (t->unit)
            t->unit->holders &= ~t->lose;
        else
            units_lose_shard(&c->units, t->shard);
    }
}

/* --- changes: from coming to applied ---------------------------------------------------------- */

/* A transaction often writes several fields of one row, one after another. */
static bool is_repeated(const struct bytes *keys, size_t i)
{
    return i > 0 && bytes_cmp(keys[i], keys[i - 1]) == 0;
}

uint64_t callbacks_change(struct callbacks *c, uint64_t client, const struct bytes *keys, size_t n,
                          void *change, bool *ret_go)
{
    if (c->listeners->len == 0 && !(n == 1 && keys[0].n == CALLBACK_SHARD)) {
        c->loose++;
        *ret_go = true;
        return c->loose_name;
    }
    const struct listener *writer = find(c, client);
    struct change *x = g_new0(struct change, 1);
    x->name = ++c->names;
    x->ctx = change;
    x->link.data = x;
    x->needs = g_array_new(FALSE, FALSE, sizeof(struct need));
    x->touched = g_array_new(FALSE, FALSE, sizeof(struct touched));
    g_hash_table_insert(c->changes, &x->name, x);
    for (size_t i = 0; i < n; i++)
        if ((keys[i].n >= CALLBACK_UNIT || keys[i].n == CALLBACK_SHARD) && !is_repeated(keys, i))
            touch(c, x, client, writer, keys[i]);
    for (guint i = 0; x->tell && i < c->listeners->len; i++)
        recall(c, x, c->listeners->pdata[i], client);
    *ret_go = may_go(c, x);
    if (*ret_go) {
        take_promises_back(c, x);
    } else {
        c->n_waits += change != c;
        put(x, &c->waiting);
    }
    return x->name;
}

size_t callbacks_waiting(const struct callbacks *c)
{
    return c->waiting.length;
}

size_t callbacks_listeners(const struct callbacks *c)
{
    return c->listeners->len;
}

static void end_change(struct callbacks *c, struct change *x)
{
    for (guint i = 0; i < x->touched->len; i++) {
        const struct touched *t = &g_array_index(x->touched, struct touched, i);
        if (t->unit) {
            t->unit->changing--;
            units_release(&c->units, t->unit);
        } else {
            c->shards[t->shard]--;
        }
    }
    g_hash_table_remove(c->changes, &x->name);
}

void callbacks_done(struct callbacks *c, uint64_t name)
{
    if (name == c->loose_name) {
        ASSERT(c->loose > 0);
        c->loose--;
        return;
    }
    struct change *x = g_hash_table_lookup(c->changes, &name);
    if (x)
        end_change(c, x);
}

void callbacks_proposed(struct callbacks *c, uint64_t name, uint64_t index)
{
    if (name == c->loose_name) {
        callbacks_done(c, name);
        c->loose_index = MAX(c->loose_index, index);
        return;
    }
    struct change *x = g_hash_table_lookup(c->changes, &name);
    if (x) {
        x->index = index;
        put(x, &c->in_log);
    }
}

void callbacks_applied(struct callbacks *c, uint64_t index)
{
    struct change *x;
    c->applied = MAX(c->applied, index);
    while ((x = g_queue_peek_head(&c->in_log)) != NULL && x->index <= index)
        end_change(c, x);
}

/* --- write delegations ------------------------------------------------------------------------ */

bool callbacks_recall(struct callbacks *c, uint64_t client, struct bytes key)
{
    struct listener *l = find(c, client);
    if (!l)
        return false;
    listener_tell(l, c->now, g_ref_string_new_len((const char *)key.p, (gssize)key.n));
    c->marked = true;
    return true;
}

uint64_t callbacks_lease_end(const struct callbacks *c, uint64_t client)
{
    const struct listener *l = find(c, client);
    return MAX(c->born + CALLBACK_LEASE_TICKS, l ? l->until : 0);
}

bool callbacks_crowded(const struct callbacks *c)
{
    return g_hash_table_size(c->units.table) > CALLBACK_UNITS + CALLBACK_UNITS / 4;
}

/* --- what was decided ------------------------------------------------------------------------- */

void callbacks_tick(struct callbacks *c, uint64_t now)
{
    c->now = now;
    c->marked = c->marked || c->listeners->len || c->waiting.length;
}

bool callbacks_has_work(const struct callbacks *c)
{
    return c->marked;
}

void callbacks_run(struct callbacks *c)
{
    c->marked = false;
    for (GList *at = c->waiting.head, *next; at; at = next) {
        next = at->next;
        if (may_go(c, at->data))
            put(at->data, &c->ready);
    }
    while (c->ready.head) {
        struct change *x = c->ready.head->data;
        put(x, NULL);
        take_promises_back(c, x);
        if (x->ctx != c) {
            c->ops->go(c->ctx, x->ctx, 0);
        } else {
            c->n_making--;
            end_change(c, x);
        }
    }
    for (guint i = c->listeners->len; i-- > 0;) {
        struct listener *l = c->listeners->pdata[i];
        if (is_due(c, l))
            answer(c, l);
        if (l->gone && c->now >= l->gone)
            remove_listener(c, l);
    }
}

void callbacks_stats(const struct callbacks *c, struct callbacks_stats *ret)
{
    *ret = (struct callbacks_stats){
        .listeners = c->listeners->len,
        .units = g_hash_table_size(c->units.table),
        .recalls = c->n_recalls,
        .waits = c->n_waits,
        .waited_out = c->n_waited_out,
    };
    for (guint i = 0; i < c->listeners->len && ret->n_slow < ARRAY_LEN(ret->slow); i++) {
        const struct listener *l = c->listeners->pdata[i];
        if (c->now < l->muted)
            ret->slow[ret->n_slow++] = l->client;
    }
}
