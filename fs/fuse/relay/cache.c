/* SPDX-License-Identifier: Apache-2.0 */
/* cache.c - decides which part of the cache serves a request; obtains the mount's leases, and ends them. */
#include "fs/fuse/relay/cache_impl.h"

#include "cluster/base/clock.h"
#include "fs/fuse/relay/failover_impl.h"
#include "fs/fuse/relay/listings.h"

#define ACCESS_ACL "system.posix_acl_access"

static void return_all(void *cache, uint32_t node)
{
    struct relay_cache *c = cache;

    pthread_mutex_lock(&c->lock);
    c->epoch++;
    walk_return_unused(c, node);
    pthread_mutex_unlock(&c->lock);
}

struct relay_cache *relay_cache_create(struct relay_nodes *nodes)
{
    struct relay_cache *c = g_new0(struct relay_cache, 1);

    c->nodes = nodes;
    pthread_mutex_init(&c->lock, NULL);
    c->directories = directories_create();
    c->pages = pages_create();
    c->streams = streams_create();
    c->listings = listings_create();
    c->batches = batches_create();
    walk_init(&c->walk);
    nodes->leaving = return_all;
    nodes->leaving_ctx = c;
    return c;
}

void relay_cache_destroy(struct relay_cache *c)
{
    if (!c)
        return;
    c->nodes->leaving = NULL;
    batches_destroy(c->batches);
    listings_destroy(c->listings);
    streams_destroy(c->streams);
    pages_destroy(c->pages);
    directories_destroy(c->directories);
    pthread_mutex_destroy(&c->lock);
    g_free(c);
}

void relay_cache_keep_data(struct relay_cache *c, size_t readahead)
{
    pthread_mutex_lock(&c->lock);
    c->keeps_data = true;
    c->readahead = MIN(readahead, GUEST_IO_MAX);
    pthread_mutex_unlock(&c->lock);
}

uint64_t relay_cache_forget(struct relay_cache *c, uint64_t ino, uint64_t lookups)
{
    pthread_mutex_lock(&c->lock);
    const uint64_t counted =
        directories_forget(c->directories, ino, batches_forget(c->batches, ino, lookups));
    pthread_mutex_unlock(&c->lock);
    return counted;
}

void relay_cache_return_unused(struct relay_cache *c)
{
    if (!relay_nodes_current(c->nodes)) /* the handles may be on their way to the next node */
        return;
    pthread_mutex_lock(&c->lock);
    walk_return_unused(c, 0);
    pthread_mutex_unlock(&c->lock);
}

void relay_cache_return_all(struct relay_cache *c)
{
    if (relay_nodes_current(c->nodes))
        return_all(c, 0);
}

bool relay_cache_expire(struct relay_cache *c)
{
    pthread_mutex_lock(&c->lock);
    const uint64_t now_ns = clock_boot_ns();
    const bool freed_pages = pages_expire(c->pages, now_ns);
    const bool freed_windows = streams_expire(c->streams, now_ns);
    const bool freed_names = listings_expire(c->listings, now_ns);
    pthread_mutex_unlock(&c->lock);
    return freed_pages || freed_windows || freed_names;
}

/* --- replies --- */

static void drop_reply(struct cache_call *k)
{
    buf_unref(TAKE(k->reply));
    k->answer = BYTES_NONE;
}

/* The length in the header leaves out a guest_file_state. */
struct bytes cache_result(const struct cache_call *k)
{
    struct fuse_out_header out;

    if (k->answer.n < sizeof(out))
        return BYTES_NONE;
    memcpy(&out, k->answer.p, sizeof(out));
    if (out.error || out.len < sizeof(out) || out.len > k->answer.n)
        return BYTES_NONE;
    return bytes_of(k->answer.p + sizeof(out), out.len - sizeof(out));
}

uint8_t *cache_reply(struct cache_call *k, int error, size_t n)
{
    const struct fuse_out_header out = {
        .len = (uint32_t)(sizeof(out) + n), .error = -error, .unique = k->head.unique};

    drop_reply(k);
    k->reply = buf_alloc(out.len);
    k->answer = bytes_of(k->reply->data, out.len);
    memcpy(k->reply->data, &out, sizeof(out));
    return k->reply->data + sizeof(out);
}

bool cache_deny_acl(struct cache_call *k)
{
    if (strcmp((const char *)k->arguments + sizeof(struct fuse_getxattr_in), ACCESS_ACL) != 0)
        return false;
    (void)cache_reply(k, ENODATA, 0);
    return true;
}

static uint16_t *cached_calls_of(const struct cache_call *k)
{
    struct relay_cache *c = k->cache;
    struct cached_calls *entry = &c->cached_calls[k->head.pid % ARRAY_LEN(c->cached_calls)];

    if (entry->thread != k->head.pid)
        *entry = (struct cached_calls){.thread = k->head.pid};
    return &entry->count;
}

uint16_t cache_take_cached_calls(const struct cache_call *k)
{
    const uint16_t count = *cached_calls_of(k);

    *cached_calls_of(k) = 0;
    return count;
}

/* --- asking the node --- */

int cache_pass(struct cache_call *k)
{
    struct relay_cache *c = k->cache;

    drop_reply(k);
    k->has_asked = true;
    pthread_mutex_unlock(&c->lock);
    const int r = relay_nodes_ask(c->nodes, k->ask, &k->reply, &k->answer);
    pthread_mutex_lock(&c->lock);
    /* A directory above may have been moved. The kernel walks the path once more, and only once. */
    if (r == 0 && relay_error_of(k->answer) == ESTALE)
        c->epoch++;
    return r;
}

/* It goes under the number and the relay_ask of the kernel's request, so that an interrupt finds it. That request stays
 * as it is, because a restart may repeat it. */
int cache_pass_as(struct cache_call *k, uint32_t opcode, uint64_t nodeid, struct bytes in,
                  bool small)
{
    struct enc body CLEANUP(enc_finish) = {0};
    struct fuse_in_header head = k->head;
    struct relay_ask *a = k->ask;
    uint8_t *const own_body = a->body;
    const bool is_small = a->small;

    head.opcode = opcode;
    head.nodeid = nodeid;
    head.len = (uint32_t)(sizeof(head) + in.n);
    (void)enc_room(&body, RELAY_HEAD);
    enc_raw(&body, &head, sizeof(head));
    enc_raw(&body, in.p, in.n);
    const size_t own_len = a->len;
    a->body = body.p;
    a->len = head.len;
    a->small = small;
    const int r = cache_pass(k);
    a->body = own_body;
    a->len = own_len;
    a->small = is_small;
    return r;
}

/* --- leases --- */

bool lease_holds(const struct relay_cache *c, struct lease lease)
{
    return lease.epoch == c->epoch && clock_boot_ns() < lease.until_ns;
}

bool cache_wants_leases(const struct relay_cache *c)
{
    return c->changes == 0 && !c->is_far;
}

int cache_ask_for_leases(struct cache_call *k, enum guest_lease_subject subject, struct bytes items,
                         unsigned n, struct guest_lease_out *ret, struct lease *ret_lease)
{
    struct relay_cache *c = k->cache;
    const struct guest_lease_in in = {.wants_leases = cache_wants_leases(c),
                                      .cached_calls = cache_take_cached_calls(k),
                                      .subject = subject};
    const uint64_t sent_ns = clock_boot_ns(), arrivals = c->nodes->arrivals;
    const struct lease lease = {c->epoch, in.wants_leases ? sent_ns + GUEST_LEASE_NS : 0};
    struct enc request CLEANUP(enc_finish) = {0};

    enc_raw(&request, &in, sizeof(in));
    enc_raw(&request, items.p, items.n);
    const uint64_t first = get_le64(items.p + offsetof(struct guest_lease_item, nodeid));
    const int r = cache_pass_as(k, GUEST_LEASE, first, enc_view(&request), true);
    if (r)
        return r;
    const struct bytes result = cache_result(k);
    const int error = relay_error_of(k->answer);
    c->is_far = clock_boot_ns() - sent_ns >= GUEST_LEASE_NS;
    if (result.n > 0 && result.n == n * sizeof(*ret))
        memcpy(ret, result.p, result.n);
    else
        memset(ret, 0, n * sizeof(*ret));
    /* A mount may return to a node. What it has fetched from another in between must not pass under the old tag. */
    if (ret->tag)
        ret->tag = arrivals == c->nodes->arrivals ? (ret->tag + (arrivals << 1)) | 1 : 0;
    if (error != EINTR)
        drop_reply(k);
    *ret_lease = lease;
    return 0;
}

/* --- requests --- */

/* The next LOOKUP of a name that is gone would otherwise take two messages. */
static void drop_removed_name(const struct cache_call *k)
{
    const char *name = (const char *)k->arguments;

    if (k->head.opcode == FUSE_RENAME)
        name += sizeof(struct fuse_rename_in);
    else if (k->head.opcode == FUSE_RENAME2)
        name += sizeof(struct fuse_rename2_in);
    else if (k->head.opcode != FUSE_RMDIR)
        return;
    directories_drop_name(k->cache->directories, k->head.nodeid, name);
}

static int serve_change(struct cache_call *k)
{
    struct relay_cache *c = k->cache;
    const uint32_t opcode = k->head.opcode;

    drop_removed_name(k);
    c->epoch++;
    c->changes++;
    if (opcode == FUSE_UNLINK || opcode == FUSE_RENAME || opcode == FUSE_RENAME2)
        walk_before_removal(c);
    const int r = cache_pass(k);
    c->changes--;
    return r;
}

static int serve_read(struct cache_call *k)
{
    memcpy(&k->read, k->arguments, sizeof(k->read));
    if (!k->cache->keeps_data || k->read.size == 0 || (k->read.flags & GUEST_O_DIRECT))
        return cache_pass(k);
    return k->read.read_flags & FUSE_READ_LOCKOWNER ? streams_read(k) : pages_read(k);
}

static int serve(struct cache_call *k, bool only_reads)
{
    struct relay_cache *c = k->cache;

    if (guest_ends_leases(k->head.opcode, k->arguments))
        return serve_change(k);
    if (k->head.opcode == FUSE_RELEASE)
        streams_release(c->streams, get_le64(k->arguments + offsetof(struct fuse_release_in, fh)));
    if (walk_answer(k, only_reads))
        return 0;
    switch (k->head.opcode) {
    case FUSE_LOOKUP:
        return walk_lookup(k);
    case FUSE_READDIR:
        return walk_readdir(k);
    case FUSE_GETATTR:
        return directories_getattr(k);
    case FUSE_GETXATTR:
        return directories_getxattr(k);
    case FUSE_READ:
        return only_reads ? serve_read(k) : cache_pass(k);
    default:
        return cache_pass(k);
    }
}

int relay_cache_ask(struct relay_cache *c, struct relay_ask *a, bool only_reads, struct buf **ret,
                    struct bytes *ret_answer)
{
    struct cache_call k = {.cache = c, .ask = a};

    memcpy(&k.head, a->body + RELAY_HEAD, sizeof(k.head));
    k.arguments = a->body + RELAY_HEAD + sizeof(k.head);
    pthread_mutex_lock(&c->lock);
    const int r = serve(&k, only_reads);
    if (!k.has_asked && *cached_calls_of(&k) < UINT16_MAX)
        ++*cached_calls_of(&k);
    pthread_mutex_unlock(&c->lock);
    if (r == 0) {
        *ret = TAKE(k.reply);
        *ret_answer = k.answer;
    }
    drop_reply(&k);
    return r;
}
