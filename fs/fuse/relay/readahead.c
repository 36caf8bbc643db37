/* SPDX-License-Identifier: Apache-2.0 */
/*
 * readahead.c - fetches more than a sequential reader asks for, and serves its next reads from that *window*.
 *
 * That pays only under a lease: without one, each read needs a message anyway. A window that is dropped unread is
 * wasted, so it leaves a *debt* of bytes that the reader must read before it gets another.
 */
#include "cluster/base/clock.h"
#include "fs/fuse/relay/cache_impl.h"
#include "fs/fuse/relay/failover_impl.h"

#define RUN_READS     2 /* a reader is sequential after so many reads, and so many bytes: */
#define RUN_BYTES     KIB(64)
#define DEBT_PER_BYTE 8  /* so at most an eighth is wasted, and one window */
#define REFUSAL_READS 32 /* the debt if there is no lease */
#define IDLE_NS       UINT64_C(10000000000)
/* A read waits for the whole window, so on a slow link the window stays small. */
#define FETCH_NS UINT64_C(200000000)

/* The reads through one handle. */
struct stream {
    uint64_t handle;
    bool is_busy; /* a thread serves one; then the stream stays in the table */
    uint64_t used_ns;
    uint64_t next;     /* where the last one has ended */
    uint64_t run_size; /* of those that have followed each other, and their number: */
    uint64_t run_reads;
    uint64_t debt;
    size_t window_max;           /* what the link carries in time */
    struct file_version version; /* from before the window was fetched */
    struct buf *reply;           /* NULL: it has no window */
    struct bytes window;         /* in `reply` */
    uint64_t window_offset;
};

struct streams {
    GHashTable *by_handle; /* a set of struct stream */
    size_t bytes;          /* of all windows, also those that are being fetched */
};

/* --- the table --- */

static void stream_destroy(void *stream)
{
    buf_unref(((struct stream *)stream)->reply);
    g_free(stream);
}

struct streams *streams_create(void)
{
    struct streams *all = g_new0(struct streams, 1);

    all->by_handle = g_hash_table_new_full(g_int64_hash, g_int64_equal, stream_destroy, NULL);
    return all;
}

void streams_destroy(struct streams *all)
{
    g_hash_table_unref(all->by_handle);
    g_free(all);
}

static uint64_t window_end(const struct stream *s)
{
    return s->window_offset + s->window.n;
}

static void drop_window(struct streams *all, struct stream *s)
{
    if (!s->reply)
        return;
    s->debt += DEBT_PER_BYTE * (window_end(s) - MIN(s->next, window_end(s)));
    all->bytes -= s->window.n;
    s->window = BYTES_NONE;
    buf_unref(TAKE(s->reply));
}

static void end_run(struct streams *all, struct stream *s)
{
    drop_window(all, s);
    s->run_size = s->run_reads = 0;
    s->version = (struct file_version){0};
}

void streams_release(struct streams *all, uint64_t handle)
{
    struct stream *s = g_hash_table_lookup(all->by_handle, &handle);

    if (!s || s->is_busy)
        return;
    drop_window(all, s);
    g_hash_table_remove(all->by_handle, s);
}

bool streams_expire(struct streams *all, uint64_t now_ns)
{
    const size_t before = all->bytes;
    GHashTableIter each;
    gpointer stream;

    g_hash_table_iter_init(&each, all->by_handle);
    while (all->bytes > 0 && g_hash_table_iter_next(&each, &stream, NULL)) {
        struct stream *s = stream;
        if (!s->is_busy && s->used_ns + IDLE_NS <= now_ns)
            end_run(all, s);
    }
    return all->bytes < before;
}

static struct stream *stream_of(const struct cache_call *k)
{
    GHashTable *by_handle = k->cache->streams->by_handle;
    struct stream *s = g_hash_table_lookup(by_handle, &k->read.fh);

    if (s)
        return s;
    s = g_new0(struct stream, 1);
    s->handle = k->read.fh;
    s->window_max = k->cache->readahead;
    s->debt = k->cache->is_far ? REFUSAL_READS * (uint64_t)k->read.size : 0;
    g_hash_table_add(by_handle, s);
    return s;
}

/* --- reading from the window --- */

/* Of the bytes that the call asks for, those that the file has. */
static size_t length_of(const struct cache_call *k, const struct stream *s)
{
    return MIN(k->read.size, s->version.size - MIN(k->read.offset, s->version.size));
}

static bool window_covers(const struct cache_call *k, const struct stream *s)
{
    return s->reply && k->read.offset >= s->window_offset && length_of(k, s) > 0 &&
           k->read.offset + length_of(k, s) <= window_end(s);
}

static int read_from_window(struct cache_call *k, struct stream *s)
{
    struct file_version now;
    const int r = file_version_get(k, GUEST_FILE, &now);

    if (r || k->reply)
        return r;
    if (now.tag != s->version.tag || now.size != s->version.size) {
        end_run(k->cache->streams, s);
        return cache_pass(k);
    }
    s->version = now;
    const size_t n = length_of(k, s);
    memcpy(cache_reply(k, 0, n), s->window.p + (k->read.offset - s->window_offset), n);
    return 0;
}

/* --- fetching a window --- */

/* With the call's own bytes; 0: none is due. It holds whole reads, so that none has to be fetched twice. */
static size_t window_size(const struct cache_call *k, const struct stream *s)
{
    const size_t room = RELAY_READAHEAD_BYTES - k->cache->streams->bytes;
    const size_t most = MIN(MIN(room, s->window_max), 2 * s->run_size);
    const size_t reads = most / k->read.size;

    if (s->debt > 0 || s->run_reads < RUN_READS || s->run_size < RUN_BYTES || reads < 2)
        return 0;
    return reads * k->read.size;
}

static void pace(const struct cache_call *k, struct stream *s, size_t size, uint64_t took_ns)
{
    const uint64_t in_time = size * FETCH_NS / MAX(took_ns, 1);

    s->window_max = MIN(MAX(in_time, 2 * (uint64_t)k->read.size), k->cache->readahead);
}

static int fetch_window(struct cache_call *k, struct stream *s, size_t size)
{
    struct streams *all = k->cache->streams;
    struct fuse_read_in wide = k->read;
    const uint64_t began_ns = clock_boot_ns();

    wide.size = (uint32_t)size;
    all->bytes += size;
    const int r = cache_pass_as(k, FUSE_READ, k->head.nodeid, bytes_of(&wide, sizeof(wide)), false);
    all->bytes -= size;
    const int error = relay_error_of(k->answer);
    const struct bytes data = cache_result(k);
    if (r || error == EINTR)
        return r;
    if (error || data.n > size) { /* it may lie beyond what the program reads */
        s->debt = DEBT_PER_BYTE * size;
        return cache_pass(k);
    }
    pace(k, s, size, clock_boot_ns() - began_ns);
    if (data.n <= k->read.size)
        return 0;
    s->reply = TAKE(k->reply);
    s->window = data;
    s->window_offset = k->read.offset;
    all->bytes += data.n;
    memcpy(cache_reply(k, 0, k->read.size), data.p, k->read.size);
    return 0;
}

/* A later window goes under the version of the one before, which saves a slow reader a message. */
static int read_from_node(struct cache_call *k, struct stream *s)
{
    if (k->read.offset != s->next)
        end_run(k->cache->streams, s);
    drop_window(k->cache->streams, s);
    if (window_size(k, s) > 0 && !s->version.was_leased) {
        const int r = file_version_get(k, GUEST_FILE_IF_LEASED, &s->version);
        if (r || k->reply)
            return r;
        if (!s->version.was_leased)
            s->debt = REFUSAL_READS * (uint64_t)k->read.size;
    }
    const size_t size = window_size(k, s); /* others may have taken the room meanwhile */
    return size > 0 ? fetch_window(k, s, size) : cache_pass(k);
}

/* --- READ --- */

static void advance(const struct cache_call *k, struct stream *s)
{
    const size_t n = cache_result(k).n;

    s->used_ns = clock_boot_ns();
    s->debt -= MIN(s->debt, n);
    s->next = k->read.offset + n;
    s->run_size += n;
    s->run_reads++;
    if (n < k->read.size)
        end_run(k->cache->streams, s);
    else if (s->next >= window_end(s))
        drop_window(k->cache->streams, s);
}

int streams_read(struct cache_call *k)
{
    struct stream *s = stream_of(k);

    if (s->is_busy)
        return cache_pass(k);
    s->is_busy = true;
    const int r = window_covers(k, s) ? read_from_window(k, s) : read_from_node(k, s);
    advance(k, s);
    s->is_busy = false;
    return r;
}
