/* SPDX-License-Identifier: Apache-2.0 */
/*
 * walk.c - fetches ahead of a program that goes through a directory, and answers its requests about those entries.
 *
 * The first LOOKUP of a listed name becomes a GUEST_WALK, so it costs no further message. That also brings the entries
 * that should follow. If the program opens those, a handle and the contents come with each small file and directory.
 *
 * A guess is wasted if it is wrong, or if the program does not get to it within the lease. So guesses are paid from a
 * *credit*, which only use refills.
 */
#include <sys/stat.h>
#include "cluster/base/clock.h"
#include "fs/fuse/relay/batches.h"
#include "fs/fuse/relay/failover_impl.h"
#include "fs/fuse/relay/listings.h"

/* A guess costs NAME_PRICE, and a LOOKUP that has none earns 1. The first use of a guess pays for two more. */
#define NAME_PRICE      4
#define NAME_CREDIT_MAX (NAME_PRICE * 2 * GUEST_WALK_NAMES_MAX)
/* Contents take time on a slow link. Reading them pays them back, and any reading earns this part of its bytes. */
#define WASTE_SHARE  8
#define CONTENTS_MIN KIB(16)
/* A listing costs LISTING_PRICE, and its use earns 1 more. */
#define LISTING_PRICE 2
/* A habit rises by 2 with each entry that is opened, and falls by 1 with each that is looked up. So it stays above the
 * minimum while programs open more than half of them. */
#define HABIT_MIN      3
#define HABIT_MAX      8
#define SMALL_CONTENTS KIB(40) /* with the entries, such a reply is small as in relay_ask */
/* A late reply wastes as much time as walks save on dozens of entries. */
#define PASSES_MIN 4U
#define PASSES_MAX 64U

void walk_init(struct walk *w)
{
    *w = (struct walk){.name_credit = NAME_CREDIT_MAX / 8,
                       .contents_credit = GUEST_WALK_CONTENTS_MAX / 2,
                       .contents_max = 2 * CONTENTS_MIN};
}

/* --- credit --- */

static void earn_names(struct walk *w, int64_t credit)
{
    w->name_credit = MIN(w->name_credit + credit, NAME_CREDIT_MAX);
}

static void earn_contents(struct walk *w, size_t used, bool was_fetched)
{
    const size_t earned = used / WASTE_SHARE + (was_fetched ? used : 0);

    w->contents_credit =
        MIN(w->contents_credit + (int64_t)earned, 2 * (int64_t)GUEST_WALK_CONTENTS_MAX);
}

static void charge(struct walk *w, const struct batch_entry *e, bool is_guess)
{
    if (is_guess)
        w->name_credit -= NAME_PRICE;
    if (e->is.opened.fh && S_ISDIR(e->is.attr.mode))
        w->listing_credit = MAX(w->listing_credit - LISTING_PRICE, -LISTING_PRICE);
    else if (e->is.opened.fh)
        w->contents_credit -= (int64_t)(e->contents.n + GUEST_WALK_OPEN_COST);
}

/* Half of each credit stays for the next message, in case this one is wasted. */
static unsigned affordable_names(const struct walk *w)
{
    return (unsigned)CLAMP((w->name_credit / NAME_PRICE + 1) / 2, 0, GUEST_WALK_NAMES_MAX - 1);
}

static uint32_t affordable_contents(const struct relay_cache *c)
{
    const struct walk *w = &c->walk;

    if (w->file_habit < HABIT_MIN || w->contents_credit < 2)
        return 0;
    return (uint32_t)MIN(MIN((size_t)w->contents_credit / 2, w->contents_max), c->readahead);
}

/* The file that a program waits for is rarely fetched in vain, so it may overdraw the credit. */
static uint32_t affordable_first_file(const struct relay_cache *c)
{
    return affordable_contents(c) ? (uint32_t)MIN(c->walk.contents_max, c->readahead) : 0;
}

/* The first is for a program that waits. */
static uint32_t affordable_directories(const struct relay_cache *c)
{
    const struct walk *w = &c->walk;
    const int64_t in_time = (int64_t)(w->contents_max / GUEST_WALK_LISTING_SIZE);

    if (w->directory_habit < HABIT_MIN)
        return 0;
    return (uint32_t)CLAMP(1 + w->listing_credit / LISTING_PRICE / 2, 1,
                           MIN(in_time, GUEST_WALK_DIRECTORIES_MAX));
}

/* The program is to have half of the lease. If a short reply is late, that says nothing about the link. */
static void pace(struct walk *w, size_t bytes, uint64_t took_ns)
{
    const uint64_t in_time = bytes * (GUEST_LEASE_NS / 2) / MAX(took_ns, 1);

    if (took_ns <= GUEST_LEASE_NS / 2)
        w->contents_max = CLAMP(in_time, w->contents_max, GUEST_WALK_CONTENTS_MAX);
    else if (bytes > w->contents_max / 2)
        w->contents_max = MAX(w->contents_max / 2, CONTENTS_MIN);
}

/* A reply that comes after its lease is no better than a LOOKUP's, and the node may have spent that time on reads that it
 * then gave up. A busy disk is slow only for some reads, so one timely reply does not undo a late one. */
static void back_off(struct walk *w, uint64_t took_ns)
{
    if (took_ns >= GUEST_LEASE_NS)
        w->passes = w->next_passes = MIN(2 * w->next_passes + PASSES_MIN, PASSES_MAX);
    else if (w->next_passes > 0)
        w->next_passes--;
}

/* --- GUEST_WALK --- */

/* All that precedes the names. Returns the number of guest_returns. */
static unsigned encode_returns(struct relay_cache *c, struct guest_walk_in in, struct enc *ret)
{
    (void)enc_room(ret, sizeof(in));
    in.n_returns = (uint16_t)batches_take_returns(c->batches, ret);
    memcpy(ret->p, &in, sizeof(in));
    return in.n_returns;
}

/* Returns where its names begin. */
static size_t encode_request(struct cache_call *k, struct guest_walk_in in, struct enc *ret)
{
    struct relay_cache *c = k->cache;
    const char *names[GUEST_WALK_NAMES_MAX] = {(const char *)k->arguments};
    const unsigned n =
        1 + listings_guess(c->listings, k->head.nodeid, affordable_names(&c->walk), names + 1);

    batches_expire(c);
    (void)encode_returns(c, in, ret);
    const size_t names_at = ret->n;
    for (unsigned i = 0; i < n; i++)
        if (i == 0 || !batches_find_name(c, k->head.nodeid, names[i]))
            enc_raw(ret, names[i], strlen(names[i]) + 1);
    return names_at;
}

/* Takes over the call's reply, and charges for it. The batch is empty if that is malformed. */
static struct batch *decode_reply(struct cache_call *k, struct bytes names, struct lease lease)
{
    struct dec d = dec_of(cache_result(k));
    const size_t most = MIN(d.n / sizeof(struct guest_entry), GUEST_WALK_NAMES_MAX);
    struct batch *b = g_malloc(sizeof(*b) + most * sizeof(*b->entries));

    *b = (struct batch){.lease = lease,
                        .caller = {k->head.uid, k->head.gid},
                        .request = buf_copy(names),
                        .reply = TAKE(k->reply)};
    for (size_t at = 0; at < names.n && d.n >= sizeof(struct guest_entry);) {
        struct batch_entry e = {.parent = k->head.nodeid,
                                .name = (const char *)b->request->data + at};
        memcpy(&e.is, dec_take(&d, sizeof(e.is)), sizeof(e.is));
        e.ino = e.is.attr.ino;
        e.handle = e.is.opened.fh ? HANDLE_UNUSED : HANDLE_NONE;
        e.contents = dec_raw(&d, e.is.length);
        if (!dec_ok(&d) || (at == 0 && !(e.is.flags & GUEST_FOUND)))
            break;
        if (e.is.flags & GUEST_FOUND)
            b->entries[b->n++] = e;
        charge(&k->cache->walk, &e, at > 0);
        at += strlen(e.name) + 1;
    }
    return b;
}

static void reply_with_entry(struct cache_call *k, struct batch_entry *e)
{
    const struct fuse_entry_out out = {.nodeid = e->ino, .attr = e->is.attr};
    struct walk *w = &k->cache->walk;
    unsigned *habit = S_ISDIR(out.attr.mode) ? &w->directory_habit : &w->file_habit;

    if (!e->was_looked_up && *habit > 0 && (S_ISDIR(out.attr.mode) || S_ISREG(out.attr.mode)))
        --*habit;
    batches_count_lookup(k->cache->batches, e);
    memcpy(cache_reply(k, 0, sizeof(out)), &out, sizeof(out));
}

static int fetch(struct cache_call *k)
{
    struct relay_cache *c = k->cache;
    struct enc request CLEANUP(enc_finish) = {0};
    const uint64_t sent_ns = clock_boot_ns(), arrivals = c->nodes->arrivals;
    const struct lease lease = {c->epoch, sent_ns + GUEST_LEASE_NS};
    const struct guest_walk_in in = {.cached_calls = cache_take_cached_calls(k),
                                     .first_file = affordable_first_file(c),
                                     .contents = affordable_contents(c),
                                     .directories = affordable_directories(c)};
    const bool small =
        in.first_file + in.contents + in.directories * GUEST_WALK_LISTING_SIZE <= SMALL_CONTENTS;
    const size_t names_at = encode_request(k, in, &request);
    const int r = cache_pass_as(k, GUEST_WALK, k->head.nodeid, enc_view(&request), small);
    const int error = relay_error_of(k->answer);

    if (error == ENOSYS) {
        c->walk.refused_at = arrivals;
        return directories_lookup(k);
    }
    if (r || error)
        return r;
    const uint64_t took_ns = clock_boot_ns() - sent_ns;
    pace(&c->walk, k->answer.n, took_ns);
    back_off(&c->walk, took_ns);
    struct batch *b = decode_reply(k, bytes_of(request.p + names_at, request.n - names_at), lease);
    b->opens_files = in.contents > 0;
    b->opens_directories = in.directories > 0;
    batches_add(c->batches, b);
    if (b->n == 0)
        return directories_lookup(k);
    if (!(b->entries[0].is.flags &
          GUEST_LEASED)) /* the node may be pausing, and ignore all guesses */
        c->walk.name_credit /= 2;
    reply_with_entry(k, &b->entries[0]);
    return 0;
}

void walk_return_unused(struct relay_cache *c, uint32_t node)
{
    batches_expire(c);
    for (bool is_told = true; is_told;) {
        struct enc request CLEANUP(enc_finish) = {0};
        if (encode_returns(c, (struct guest_walk_in){0}, &request) == 0)
            return;
        pthread_mutex_unlock(&c->lock);
        is_told = relay_nodes_tell(c->nodes, node, GUEST_WALK, enc_view(&request));
        pthread_mutex_lock(&c->lock);
    }
}

/* The node would search the tree for another link of a file that it takes for open (fs/guest/links.c). */
void walk_before_removal(struct relay_cache *c)
{
    batches_expire(c);
    if (!batches_close_link(c->batches))
        return;
    pthread_mutex_unlock(&c->lock);
    relay_cache_return_unused(c);
    pthread_mutex_lock(&c->lock);
}

/* --- requests --- */

static bool is_for_caller(const struct cache_call *k, const struct batch_entry *e)
{
    return e->batch->caller.uid == k->head.uid && e->batch->caller.gid == k->head.gid;
}

/* Whether the program has begun to open such entries since they were fetched. Each would take several messages. */
static bool is_worth_fetching_again(const struct relay_cache *c, const struct batch_entry *e)
{
    if (S_ISDIR(e->is.attr.mode))
        return !e->batch->opens_directories && affordable_directories(c) > 0;
    return S_ISREG(e->is.attr.mode) && !e->batch->opens_files && affordable_contents(c) > 0;
}

int walk_lookup(struct cache_call *k)
{
    struct relay_cache *c = k->cache;
    struct walk *w = &c->walk;
    const char *name = (const char *)k->arguments;
    const bool is_next = k->head.uid != GUEST_ANY_USER &&
                         listings_note_lookup(c->listings, k->head.nodeid, name, clock_boot_ns());
    struct batch_entry *e = batches_find_name(c, k->head.nodeid, name);

    if (e && is_next && is_worth_fetching_again(c, e))
        batches_drop(c->batches, TAKE(e)->batch);
    if (e && is_for_caller(k, e)) {
        earn_names(w, e->was_looked_up ? 0 : 3 * NAME_PRICE);
        reply_with_entry(k, e);
        return 0;
    }
    if (!is_next || !cache_wants_leases(c) || w->refused_at == c->nodes->arrivals)
        return directories_lookup(k);
    if (w->passes > 0) {
        w->passes--;
        return directories_lookup(k);
    }
    earn_names(w, 1);
    return fetch(k);
}

static bool reply_with_handle(struct cache_call *k, struct batch_entry *e)
{
    if (e->handle != HANDLE_UNUSED || !is_for_caller(k, e))
        return false;
    e->handle = HANDLE_OPEN;
    memcpy(cache_reply(k, 0, sizeof(e->is.opened)), &e->is.opened, sizeof(e->is.opened));
    return true;
}

static bool answer_open(struct cache_call *k, struct batch_entry *e)
{
    struct walk *w = &k->cache->walk;

    if (!S_ISREG(e->is.attr.mode) ||
        get_le32(k->arguments + offsetof(struct fuse_open_in, flags)) != O_RDONLY)
        return false;
    const bool has_handle = reply_with_handle(k, e);
    w->file_habit = MIN(w->file_habit + 2, HABIT_MAX);
    earn_contents(w, GUEST_WALK_OPEN_COST, has_handle);
    return has_handle;
}

static bool answer_opendir(struct cache_call *k, struct batch_entry *e)
{
    struct walk *w = &k->cache->walk;

    w->directory_habit = MIN(w->directory_habit + 2, HABIT_MAX);
    if (!S_ISDIR(e->is.attr.mode) || !reply_with_handle(k, e))
        return false;
    w->listing_credit =
        MIN(w->listing_credit + LISTING_PRICE + 1, 2 * LISTING_PRICE * GUEST_WALK_DIRECTORIES_MAX);
    return true;
}

/* The request's arguments begin with a handle. */
static bool names_our_handle(const struct cache_call *k, const struct batch_entry *e)
{
    return e->handle == HANDLE_OPEN && get_le64(k->arguments) == e->is.opened.fh;
}

static bool answer_release(struct cache_call *k, struct batch_entry *e)
{
    if (!names_our_handle(k, e))
        return false;
    e->handle = HANDLE_RELEASED;
    (void)cache_reply(k, 0, 0);
    return true;
}

static bool answer_read(struct cache_call *k, const struct batch_entry *e, bool only_reads)
{
    struct fuse_read_in in;

    memcpy(&in, k->arguments, sizeof(in));
    const uint64_t from = MIN(in.offset, e->is.attr.size);
    const size_t n = MIN(in.size, e->is.attr.size - from);
    const bool has_contents = only_reads && names_our_handle(k, e) &&
                              !(in.flags & GUEST_O_DIRECT) && e->contents.n == e->is.attr.size;
    earn_contents(&k->cache->walk, n, has_contents);
    if (!has_contents)
        return false;
    void *reply = cache_reply(k, 0, n);
    if (n > 0) /* an empty file has no pointer */
        memcpy(reply, e->contents.p + from, n);
    return true;
}

/* Only the first READDIR and an empty second one. */
static bool answer_readdir(struct cache_call *k, const struct batch_entry *e)
{
    struct fuse_read_in in;

    memcpy(&in, k->arguments, sizeof(in));
    if (!names_our_handle(k, e))
        return false;
    if (in.offset == 0 && in.size >= e->contents.n)
        memcpy(cache_reply(k, 0, e->contents.n), e->contents.p, e->contents.n);
    else if ((e->is.flags & GUEST_LISTING_ENDS) && in.offset == dirents_end(e->contents))
        (void)cache_reply(k, 0, 0);
    return k->reply;
}

bool walk_answer(struct cache_call *k, bool only_reads)
{
    struct batch_entry *e = batches_find(k->cache, k->head.nodeid);

    if (!e)
        return false;
    const struct fuse_attr_out attr = {.attr = e->is.attr};
    switch (k->head.opcode) {
    case FUSE_GETATTR:
        memcpy(cache_reply(k, 0, sizeof(attr)), &attr, sizeof(attr));
        return true;
    case FUSE_GETXATTR:
        return !(e->is.flags & GUEST_HAS_ACL) && cache_deny_acl(k);
    case FUSE_OPEN:
        return answer_open(k, e);
    case FUSE_OPENDIR:
        return answer_opendir(k, e);
    case FUSE_READ:
        return answer_read(k, e, only_reads);
    case FUSE_RELEASE:
    case FUSE_RELEASEDIR:
        return answer_release(k, e);
    default:
        /* It may leave something on the node that has to end with the RELEASE, such as a lock. */
        if (guest_names_handle(k->head.opcode) && names_our_handle(k, e))
            e->handle = HANDLE_NONE;
        return false;
    }
}

int walk_readdir(struct cache_call *k)
{
    const struct batch_entry *e = batches_find(k->cache, k->head.nodeid);
    const int r = e && answer_readdir(k, e) ? 0 : cache_pass(k);

    listings_add(k->cache->listings, k->head.nodeid,
                 get_le64(k->arguments + offsetof(struct fuse_read_in, offset)), cache_result(k),
                 clock_boot_ns());
    return r;
}
