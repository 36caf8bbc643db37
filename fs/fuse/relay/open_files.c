/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/relay/open_files.h"

#include "cluster/base/clock.h"
#include "cluster/base/periodic.h"
#include "fs/fuse/base/held_locks.h"
#include "fs/fuse/base/slots.h"
#include "fs/fuse/kcache/kcache.h"
#include "fs/fuse/relay/kernel.h"
#include "fs/guest/protocol.h"
#include "fs/schema/schema.h"
#include "fs/saved/marks.h"

#define PERIOD_MS 300
#define ORDERS    256

/* A stamp also changes with this mount's own writes. But while the mount has a write lock on the whole file, no
 * other one that uses such locks writes. So the next lock need not drop the pages for a stamp from that time. */
struct whole_lock {
    uint32_t kind; /* its lk_flags */
    bool is_held, has_written;
    uint64_t stamp; /* at its end; or 0 */
};

struct open_file {
    uint64_t ino;
    struct saved_count *opens;
    struct eof_page *eof;
    uint64_t size;  /* in the last answer with attributes, or after this mount's writes since */
    bool readable;  /* the kernel may have pages of it */
    bool stamped;   /* .. and none of them is older than the stamp */
    uint64_t stamp; /* struct guest_stamp */
    bool has_pages; /* a request has filled one */
    bool mappable;  /* for writing: it has been open with O_RDWR */
    struct whole_lock whole;
    uint64_t truncated_ns; /* when this mount's last truncation ended */
};

struct relay_files {
    struct relay_nodes *nodes;
    struct fuse_session *session;
    struct marks *marks;
    struct saved *saved;
    struct client_cancel cancel;
    struct periodic thread;
    /* Not part of open_file, for RELEASE may follow the answer to a READ at once. */
    struct read_order orders[ORDERS];
    struct page_order *page_order;

    pthread_mutex_t lock; /* guards what follows */
    GHashTable *open;     /* a set of struct open_file */
    unsigned n_readable;
    bool sleeping;
};

void relay_files_opened(struct relay_files *f, uint64_t ino, int access_mode)
{
    const bool to_read = access_mode != O_WRONLY;

    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &ino);
    if (!file) {
        file = g_new0(struct open_file, 1);
        file->ino = ino;
        file->truncated_ns = clock_mono_ns(); /* it may have been, while it was closed */
        file->eof = eof_page_create(ino);
        file->opens = saved_add(f->saved, SAVED_GUEST_FILE, &(struct saved_count){.ino = ino},
                                sizeof(*file->opens));
        g_hash_table_add(f->open, file);
    }
    file->opens->count++;
    file->mappable |= access_mode == O_RDWR;
    if (to_read && !file->readable) {
        file->readable = true;
        f->n_readable++;
    }
    if (to_read && f->sleeping)
        periodic_wake(&f->thread);
    pthread_mutex_unlock(&f->lock);
}

bool relay_files_is_open(struct relay_files *f, uint64_t ino)
{
    pthread_mutex_lock(&f->lock);
    bool open = g_hash_table_contains(f->open, &ino);
    pthread_mutex_unlock(&f->lock);
    return open;
}

bool relay_files_may_be_dirty(void *files, uint64_t ino)
{
    struct relay_files *f = files;

    pthread_mutex_lock(&f->lock);
    const struct open_file *file = g_hash_table_lookup(f->open, &ino);
    const bool may = file && file->mappable && file->has_pages;
    pthread_mutex_unlock(&f->lock);
    return may;
}

/* The next open drops its pages. */
void relay_files_closed(struct relay_files *f, uint64_t ino)
{
    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &ino);
    if (file && --file->opens->count == 0) {
        f->n_readable -= file->readable;
        g_hash_table_remove(f->open, file);
        page_order_forget(f->page_order, ino);
    }
    pthread_mutex_unlock(&f->lock);
}

/* NULL: the file is not open. ret_size may be NULL. */
static struct eof_page *ref_eof_page(struct relay_files *f, uint64_t ino, uint64_t *ret_size)
{
    pthread_mutex_lock(&f->lock);
    const struct open_file *file = g_hash_table_lookup(f->open, &ino);
    struct eof_page *eof = file ? eof_page_ref(file->eof) : NULL;
    if (file && ret_size)
        *ret_size = file->size;
    pthread_mutex_unlock(&f->lock);
    return eof;
}

static void record_size(struct relay_files *f, uint64_t ino, uint64_t size, bool may_shrink)
{
    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &ino);
    if (file && (may_shrink || size > file->size))
        file->size = size;
    pthread_mutex_unlock(&f->lock);
}

static bool is_size_current(const struct page_drop *drop)
{
    struct relay_files *f = drop->owner;

    pthread_mutex_lock(&f->lock);
    const struct open_file *file = g_hash_table_lookup(f->open, &drop->ino);
    const bool is_current = file && file->truncated_ns < drop->size_ns;
    pthread_mutex_unlock(&f->lock);
    return is_current;
}

static bool drop_and_raise(struct relay_files *f, struct page_drop drop)
{
    drop.is_size_current = is_size_current;
    drop.owner = f;
    return inval_process_drop_pages(f->session, drop);
}

static bool truncates(const struct fuse_in_header *h)
{
    const struct fuse_setattr_in *setattr = (const void *)(h + 1);
    const struct fuse_open_in *opening = (const void *)(h + 1);

    return (h->opcode == FUSE_SETATTR && (setattr->valid & FATTR_SIZE)) ||
           (h->opcode == FUSE_OPEN && (opening->flags & O_TRUNC));
}

/* Its answer overrides any size that was raised before. */
static void end_truncation(struct relay_files *f, const struct fuse_in_header *h)
{
    const struct fuse_setattr_in *setattr = (const void *)(h + 1);

    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &h->nodeid);
    if (file)
        file->truncated_ns = clock_mono_ns();
    pthread_mutex_unlock(&f->lock);
    inval_process_await_raises(h->nodeid, h->opcode == FUSE_SETATTR ? setattr->size : 0);
}

/* Growth that this mount's writes do not explain is another mount's. The drop makes the kernel discard the
 * answer, so it does what that would have done: it drops all pages, and raises the size. */
static void before_size_is_shown(struct relay_files *f, struct inode_size shown, uint64_t asked_ns)
{
    uint64_t known = 0;
    struct eof_page *eof CLEANUP(eof_page_unref) = ref_eof_page(f, shown.ino, &known);
    const struct page_drop drop = {
        .ino = shown.ino, .size = shown.size, .size_ns = asked_ns, .timeout_ns = EOF_PAGE_WAIT_NS};

    if (!eof)
        return;
    if (shown.size > known && eof_page_is_below(eof, shown.size)) {
        eof_page_drop_begin(eof);
        eof_page_drop_end(eof, drop_and_raise(f, drop));
    } else {
        eof_page_await_writes(eof, shown.size);
    }
    record_size(f, shown.ino, shown.size, true);
}

static void note_request(struct relay_files *f, const struct fuse_in_header *h, bool fills_page)
{
    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &h->nodeid);
    if (file) {
        file->has_pages |= fills_page;
        file->whole.has_written |= h->opcode == FUSE_WRITE;
        file->whole.is_held &= h->opcode != FUSE_FLUSH && h->opcode != FUSE_RELEASE;
    }
    pthread_mutex_unlock(&f->lock);
}

int relay_files_io_begin(struct relay_files *f, struct relay_io *io, struct fuse_in_header *h,
                         const struct client_cancel *cancel)
{
    const struct fuse_read_in *read = (const void *)(h + 1);
    const struct fuse_write_in *write = (const void *)(h + 1);

    const int r = page_order_begin(f->page_order, &io->turn, h, cancel);
    io->began_ns = clock_mono_ns();
    if (h->opcode == FUSE_WRITE)
        record_size(f, h->nodeid, write->offset + write->size, false);
    io->writes = h->opcode == FUSE_WRITE && (write->write_flags & FUSE_WRITE_LOCKOWNER);
    const bool fills_page = kernel_fills_cache(h) || (h->opcode == FUSE_WRITE && !io->writes);
    if (fills_page || io->writes || h->opcode == FUSE_FLUSH || h->opcode == FUSE_RELEASE)
        note_request(f, h, fills_page);
    io->eof = io->writes || kernel_fills_cache(h) ? ref_eof_page(f, h->nodeid, NULL) : NULL;
    if (io->eof && io->writes)
        eof_page_write_begin(io->eof, &io->range, write->offset, write->size);
    else if (io->eof)
        eof_page_read_begin(io->eof, &io->range, read->offset, read->size);
    return r;
}

static void drop_written_pages(struct relay_files *f, const struct fuse_in_header *h, int64_t done)
{
    const struct fuse_write_in *write = (const void *)(h + 1);
    const struct page_drop drop = {.ino = h->nodeid, .from = write->offset, .n = (uint64_t)done};

    slot_park(true);
    (void)inval_process_drop_pages(f->session, drop);
    slot_park(false);
}

/* If a drop fails, the thread's next round makes up for it. */
void relay_files_io_end(struct relay_files *f, struct relay_io *io, const struct fuse_in_header *h,
                        struct bytes answer)
{
    const struct inode_size shown = kernel_size_shown(h, answer);
    const int64_t done = kernel_bytes_done(h, answer);

    if (page_order_executed(f->page_order, &io->turn, done))
        drop_written_pages(f, h, done);
    if (shown.ino)
        before_size_is_shown(f, shown, io->began_ns);
    else if (truncates(h))
        end_truncation(f, h);
    else if (io->eof && io->writes)
        (void)eof_page_write_end(io->eof, &io->range, done, f->session);
    else if (io->eof)
        eof_page_read_end(io->eof, &io->range, done);
    eof_page_unref(TAKE(io->eof));
    page_order_end(f->page_order, &io->turn);
}

struct read_order *relay_files_read_begin(struct relay_files *f, uint64_t ino)
{
    struct read_order *order = &f->orders[ino_hash(&ino) % ORDERS];

    read_order_begin(order);
    return order;
}

/* Zeroed if the node does not say. */
static struct guest_stamp ask_for_stamp(struct relay_files *f, uint64_t ino,
                                        struct client_cancel *cancel)
{
    struct enc out CLEANUP(enc_finish) = {0};
    struct guest_stamp now = {0};

    if (relay_nodes_query(f->nodes, GUEST_STAMPS, bytes_of(&ino, sizeof(ino)), cancel, &out) == 0 &&
        out.n == sizeof(now))
        memcpy(&now, out.p, sizeof(now));
    return now;
}

bool relay_files_is_behind_end(struct relay_files *f, uint64_t ino, uint64_t offset,
                               struct client_cancel *cancel)
{
    const struct guest_stamp now = ask_for_stamp(f, ino, cancel);

    return now.stamp && now.size < offset;
}

/* --- stale pages --- */

static bool drop_pages(struct relay_files *f, uint64_t ino, uint64_t size, uint64_t asked_ns)
{
    slot_park(true);
    const bool dropped =
        drop_and_raise(f, (struct page_drop){.ino = ino, .size = size, .size_ns = asked_ns});
    slot_park(false);
    return dropped;
}

/* The first time they may be: they were read before any stamp was taken. */
static bool may_be_older(struct relay_files *f, uint64_t ino, uint64_t stamp)
{
    pthread_mutex_lock(&f->lock);
    const struct open_file *file = g_hash_table_lookup(f->open, &ino);
    const bool may = file && (!file->stamped || file->stamp != stamp);
    pthread_mutex_unlock(&f->lock);
    return may;
}

/* The stamp counts only afterwards, or a lock could be granted during another thread's drop. It does not count
 * if a truncation has kept the size from being raised, because another mount may have appended after that. */
static void drop_if_older(struct relay_files *f, uint64_t ino, struct guest_stamp now,
                          uint64_t asked_ns)
{
    const uint64_t stamp = now.stamp ^ marks_size(f->marks, ino);

    if (!may_be_older(f, ino, stamp))
        return;
    const bool dropped = drop_pages(f, ino, now.size, asked_ns);
    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &ino);
    if (file && dropped && file->truncated_ns < asked_ns) {
        file->stamped = true;
        file->stamp = stamp;
    }
    pthread_mutex_unlock(&f->lock);
}

/* --- locks --- */

void relay_files_locked(struct relay_files *f, const struct fuse_in_header *h,
                        struct client_cancel *cancel)
{
    const struct fuse_lk_in *in = request_lock(h);

    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &h->nodeid);
    const bool has_pages = file && file->has_pages;
    const uint64_t own = file && file->whole.kind == in->lk_flags ? file->whole.stamp : 0;
    if (file && in->lk.type == F_WRLCK && in->lk.start == 0 && in->lk.end >= INT64_MAX)
        file->whole = (struct whole_lock){.kind = in->lk_flags, .is_held = true, .stamp = own};
    pthread_mutex_unlock(&f->lock);
    if (!has_pages)
        return;
    const uint64_t asked_ns = clock_mono_ns();
    const struct guest_stamp now = ask_for_stamp(f, h->nodeid, cancel);
    if (!now.stamp)
        (void)drop_pages(f, h->nodeid, 0, asked_ns);
    else if (now.stamp != own)
        drop_if_older(f, h->nodeid, now, asked_ns);
}

void relay_files_unlocking(struct relay_files *f, const struct fuse_in_header *h,
                           struct client_cancel *cancel)
{
    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &h->nodeid);
    const bool asks = file && file->has_pages && file->whole.is_held && file->whole.has_written;
    if (file)
        file->whole.is_held = false;
    pthread_mutex_unlock(&f->lock);
    if (!asks)
        return;
    const uint64_t stamp = ask_for_stamp(f, h->nodeid, cancel).stamp;
    pthread_mutex_lock(&f->lock);
    if ((file = g_hash_table_lookup(f->open, &h->nodeid)))
        file->whole.stamp = stamp;
    pthread_mutex_unlock(&f->lock);
}

/* --- the thread --- */

/* The lock is held. */
static GArray *list_readable(struct relay_files *f)
{
    GArray *inos = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    GHashTableIter all;
    gpointer key;

    g_hash_table_iter_init(&all, f->open);
    while (g_hash_table_iter_next(&all, &key, NULL)) {
        const struct open_file *file = key;
        if (file->readable)
            g_array_append_val(inos, file->ino);
    }
    return inos;
}

static void refresh(struct relay_files *f, const uint64_t *inos, size_t n)
{
    struct enc stamps CLEANUP(enc_finish) = {0};
    const uint64_t asked_ns = clock_mono_ns();
    struct guest_stamp now;

    if (relay_nodes_query(f->nodes, GUEST_STAMPS, bytes_of(inos, n * sizeof(*inos)), &f->cancel,
                          &stamps) != 0 ||
        stamps.n != n * sizeof(now))
        return;
    for (size_t i = 0; i < n; i++) {
        memcpy(&now, stamps.p + i * sizeof(now), sizeof(now));
        drop_if_older(f, inos[i], now, asked_ns);
    }
}

/* After a sleep it first waits for one period, so a file that is open only briefly costs nothing. */
static unsigned refresh_all(void *files)
{
    struct relay_files *f = files;

    pthread_mutex_lock(&f->lock);
    g_autoptr(GArray) inos = list_readable(f);
    const bool slept = f->sleeping, sleeps = f->n_readable == 0;
    f->sleeping = sleeps && !slept;
    pthread_mutex_unlock(&f->lock);
    if (slept)
        return PERIOD_MS;
    for (guint at = 0; at < inos->len; at += GUEST_STAMPS_MAX)
        refresh(f, &g_array_index(inos, uint64_t, at), MIN(inos->len - at, GUEST_STAMPS_MAX));
    return sleeps ? PERIODIC_IDLE : PERIOD_MS;
}

/* --- life --- */

static void file_destroy(void *file)
{
    saved_remove(((struct open_file *)file)->opens);
    eof_page_unref(((struct open_file *)file)->eof);
    g_free(file);
}

/* They have no stamp, so the first round drops their pages. */
static void restore(struct relay_files *f)
{
    g_autoptr(GPtrArray) records = saved_inherit(f->saved, SAVED_GUEST_FILE);

    for (guint i = 0; i < records->len; i++) {
        struct saved_count *opens = records->pdata[i];
        const struct open_file file = {.ino = opens->ino,
                                       .opens = opens,
                                       .eof = eof_page_create(opens->ino),
                                       .readable = true,
                                       .has_pages = true,
                                       .mappable = true};
        eof_page_assume(file.eof, 0);
        page_order_assume(f->page_order, file.ino);
        g_hash_table_add(f->open, g_memdup2(&file, sizeof(file)));
    }
    f->n_readable = g_hash_table_size(f->open);
}

static void files_free(struct relay_files *f)
{
    g_hash_table_unref(f->open);
    page_order_destroy(f->page_order);
    pthread_mutex_destroy(&f->lock);
    client_cancel_finish(&f->cancel);
    g_free(f);
}

int relay_files_create(struct relay_nodes *nodes, struct fuse_session *session, struct marks *marks,
                       struct saved *saved, struct relay_files **ret)
{
    struct relay_files *f = g_new0(struct relay_files, 1);

    f->nodes = nodes;
    f->session = session;
    f->marks = marks;
    f->cancel.fd = -1;
    f->open = g_hash_table_new_full(ino_hash, g_int64_equal, file_destroy, NULL);
    f->saved = saved;
    f->page_order = page_order_create();
    restore(f);
    pthread_mutex_init(&f->lock, NULL);
    if (client_cancel_init(&f->cancel) < 0 ||
        periodic_start(&f->thread, refresh_all, f, PERIOD_MS) < 0) {
        files_free(f);
        return -ERR_NO_MEMORY;
    }
    *ret = f;
    return 0;
}

void relay_files_destroy(struct relay_files *f)
{
    if (!f)
        return;
    client_cancel_fire(&f->cancel);
    periodic_stop(&f->thread);
    files_free(f);
}
