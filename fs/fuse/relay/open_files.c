/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/relay/open_files.h"

#include "cluster/base/clock.h"
#include "cluster/base/periodic.h"
#include "fs/fuse/base/slots.h"
#include "fs/fuse/kcache/kcache.h"
#include "fs/fuse/relay/kernel.h"
#include "fs/guest/protocol.h"
#include "fs/schema/schema.h"
#include "fs/saved/marks.h"

#define PERIOD_MS  300
#define ORDERS     256
#define STAMPS_MAX (GUEST_STAMPS_MAX - 1) /* beside GUEST_BY_OTHERS */

struct open_file {
    uint64_t ino;
    struct saved_count *opens;
    struct eof_page *eof;
    uint64_t size;  /* in the last answer with attributes, or after this mount's writes since */
    bool readable;  /* the kernel may have pages of it */
    bool stamped;   /* .. and none of them is older than the stamp */
    uint64_t stamp; /* struct guest_stamp */
    bool is_sized;  /* the kernel's size is not older than the stamp either */
    bool has_pages; /* a request has filled one */
    bool mappable;  /* for writing: it has been open with O_RDWR */
    uint64_t doubted_ns;   /* when a request of this mount may last have left stale pages */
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

void relay_files_opened(struct relay_files *f, uint64_t ino, int access_mode, uint32_t stamp)
{
    const bool to_read = access_mode != O_WRONLY;
    const uint64_t marked = marks_size(f->marks, ino);

    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &ino);
    if (!file) {
        file = g_new0(struct open_file, 1);
        file->ino = ino;
        file->stamped = stamp != 0; /* this open drops the pages */
        file->stamp = stamp ^ marked;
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

/* The next round or lock drops the file's pages. */
static void doubt_pages(struct relay_files *f, uint64_t ino)
{
    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &ino);
    if (file) {
        file->stamped = false;
        file->doubted_ns = clock_mono_ns();
    }
    pthread_mutex_unlock(&f->lock);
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
 * answer, so it does what that would have done: it drops all pages, and raises the size. False: that has failed. */
static bool before_size_is_shown(struct relay_files *f, struct inode_size shown, uint64_t asked_ns)
{
    uint64_t known = 0;
    struct eof_page *eof CLEANUP(eof_page_unref) = ref_eof_page(f, shown.ino, &known);
    const struct page_drop drop = {
        .ino = shown.ino, .size = shown.size, .size_ns = asked_ns, .timeout_ns = EOF_PAGE_WAIT_NS};
    bool is_clean = true;

    if (!eof)
        return true;
    if (shown.size > known && eof_page_is_below(eof, shown.size)) {
        eof_page_drop_begin(eof);
        is_clean = drop_and_raise(f, drop);
        eof_page_drop_end(eof, is_clean);
    } else {
        eof_page_await_writes(eof, shown.size);
    }
    record_size(f, shown.ino, shown.size, true);
    return is_clean;
}

/* Before the request is sent, or a stat(2) could take the growth for another mount's. */
static void record_growth(struct relay_files *f, const struct fuse_in_header *h)
{
    const struct fuse_write_in *write = (const void *)(h + 1);
    const struct fuse_setattr_in *setattr = (const void *)(h + 1);
    const struct fuse_fallocate_in *fallocate = (const void *)(h + 1);

    if (h->opcode == FUSE_WRITE)
        record_size(f, h->nodeid, write->offset + write->size, false);
    else if (h->opcode == FUSE_SETATTR && truncates(h))
        record_size(f, h->nodeid, setattr->size, false);
    else if (h->opcode == FUSE_FALLOCATE && !(fallocate->mode & FALLOC_FL_KEEP_SIZE))
        record_size(f, h->nodeid, fallocate->offset + fallocate->length, false);
}

static void note_page(struct relay_files *f, uint64_t ino)
{
    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &ino);
    if (file)
        file->has_pages = true;
    pthread_mutex_unlock(&f->lock);
}

int relay_files_io_begin(struct relay_files *f, struct relay_io *io, struct fuse_in_header *h,
                         bool is_direct, const struct client_cancel *cancel)
{
    const struct fuse_read_in *read = (const void *)(h + 1);
    const struct fuse_write_in *write = (const void *)(h + 1);

    const int r = page_order_begin(f->page_order, &io->turn, h, cancel);
    io->began_ns = clock_mono_ns();
    record_growth(f, h);
    io->writes = h->opcode == FUSE_WRITE && (write->write_flags & FUSE_WRITE_LOCKOWNER);
    io->leaves_doubt =
        !is_direct && h->opcode == FUSE_WRITE && !writes_cached_pages(h->opcode, write);
    if (kernel_fills_cache(h) || (h->opcode == FUSE_WRITE && !io->writes))
        note_page(f, h->nodeid);
    io->eof = io->writes || kernel_fills_cache(h) ? ref_eof_page(f, h->nodeid, NULL) : NULL;
    if (io->eof && io->writes)
        eof_page_write_begin(io->eof, &io->range, write->offset, write->size);
    else if (io->eof)
        eof_page_read_begin(io->eof, &io->range, read->offset, read->size);
    return r;
}

static bool drop_written_pages(struct relay_files *f, const struct fuse_in_header *h, int64_t done)
{
    const struct fuse_write_in *write = (const void *)(h + 1);
    const struct page_drop drop = {.ino = h->nodeid, .from = write->offset, .n = (uint64_t)done};

    slot_park(true);
    const bool dropped = inval_process_drop_pages(f->session, drop);
    slot_park(false);
    return dropped;
}

/* It may have taken effect all the same, and the kernel's pages and size do not show that. */
static bool is_failed_change(const struct fuse_in_header *h, struct bytes answer)
{
    return (h->opcode == FUSE_WRITE || h->opcode == FUSE_FALLOCATE || truncates(h)) &&
           (!kernel_answer_fits(h, answer) || kernel_error_of(answer));
}

void relay_files_io_end(struct relay_files *f, struct relay_io *io, const struct fuse_in_header *h,
                        struct bytes answer)
{
    const struct inode_size shown = kernel_size_shown(h, answer);
    const int64_t done = kernel_bytes_done(h, answer);
    bool is_clean = !io->leaves_doubt && !is_failed_change(h, answer);

    if (page_order_executed(f->page_order, &io->turn, done))
        is_clean &= drop_written_pages(f, h, done);
    if (shown.ino)
        is_clean &= before_size_is_shown(f, shown, io->began_ns);
    else if (truncates(h))
        end_truncation(f, h);
    else if (io->eof && io->writes)
        is_clean &= eof_page_write_end(io->eof, &io->range, done, f->session);
    else if (io->eof)
        eof_page_read_end(io->eof, &io->range, done);
    if (!is_clean)
        doubt_pages(f, shown.ino ?: h->nodeid);
    eof_page_unref(TAKE(io->eof));
    page_order_end(f->page_order, &io->turn);
}

struct read_order *relay_files_read_begin(struct relay_files *f, uint64_t ino)
{
    struct read_order *order = &f->orders[ino_hash(&ino) % ORDERS];

    read_order_begin(order);
    return order;
}

/* Fills ret with n stamps, at most STAMPS_MAX. False: the node does not say, and ret is unchanged. */
static bool ask_for_stamps(struct relay_files *f, const uint64_t *inos, size_t n,
                           struct client_cancel *cancel, struct guest_stamp *ret)
{
    struct enc in CLEANUP(enc_finish) = {0};
    struct enc out CLEANUP(enc_finish) = {0};

    enc_raw(&in, &(uint64_t){GUEST_BY_OTHERS}, sizeof(*inos));
    enc_raw(&in, inos, n * sizeof(*inos));
    if (relay_nodes_query(f->nodes, GUEST_STAMPS, enc_view(&in), cancel, &out) != 0 ||
        out.n != (1 + n) * sizeof(*ret))
        return false;
    memcpy(ret, out.p + sizeof(*ret), n * sizeof(*ret));
    return true;
}

/* Zeroed if the node does not say. */
static struct guest_stamp ask_for_stamp(struct relay_files *f, uint64_t ino,
                                        struct client_cancel *cancel)
{
    struct guest_stamp now = {0};

    (void)ask_for_stamps(f, &ino, 1, cancel, &now);
    return now;
}

bool relay_files_is_behind_end(struct relay_files *f, uint64_t ino, uint64_t offset,
                               struct client_cancel *cancel)
{
    const struct guest_stamp now = ask_for_stamp(f, ino, cancel);

    return now.stamp && now.size < offset;
}

/* --- stale pages --- */

static bool drop_pages(struct relay_files *f, struct page_drop drop)
{
    slot_park(true);
    const bool dropped = drop_and_raise(f, drop);
    slot_park(false);
    return dropped;
}

enum staleness { NOTHING_STALE, SIZE_STALE, PAGES_STALE };

static enum staleness staleness_of(struct relay_files *f, uint64_t ino, uint64_t stamp)
{
    enum staleness stale = NOTHING_STALE;

    pthread_mutex_lock(&f->lock);
    const struct open_file *file = g_hash_table_lookup(f->open, &ino);
    if (file && (!file->stamped || file->stamp != stamp))
        stale = PAGES_STALE;
    else if (file && !file->is_sized) /* the file may have grown between its lookup and the open */
        stale = SIZE_STALE;
    pthread_mutex_unlock(&f->lock);
    return stale;
}

/* Narrows a drop to a page that the file does not have, so that it only raises the size. */
static void spare_pages(struct relay_files *f, struct page_drop *drop)
{
    struct eof_page *eof CLEANUP(eof_page_unref) = ref_eof_page(f, drop->ino, NULL);

    if (eof)
        eof_page_await_writes(eof, drop->size);
    drop->from = FS_FILE_MAX - 1;
    drop->n = 1;
}

/* The stamp counts only afterwards, or a lock could be granted during another thread's drop. It does not count
 * if a truncation has kept the size from being raised, because another mount may have appended after that. */
static void drop_if_older(struct relay_files *f, uint64_t ino, struct guest_stamp now,
                          uint64_t asked_ns)
{
    const uint64_t stamp = now.stamp ^ marks_size(f->marks, ino);
    const enum staleness stale = staleness_of(f, ino, stamp);
    struct page_drop drop = {.ino = ino, .size = now.size, .size_ns = asked_ns};

    if (stale == NOTHING_STALE)
        return;
    if (stale == SIZE_STALE)
        spare_pages(f, &drop);
    const bool dropped = drop_pages(f, drop);
    pthread_mutex_lock(&f->lock);
    struct open_file *file = g_hash_table_lookup(f->open, &ino);
    if (file && dropped && MAX(file->truncated_ns, file->doubted_ns) < asked_ns) {
        file->stamped = file->is_sized = true;
        file->stamp = stamp;
    }
    pthread_mutex_unlock(&f->lock);
}

/* --- opens and locks --- */

bool relay_files_keeps_pages(struct relay_files *f, uint64_t ino, struct client_cancel *cancel)
{
    if (!relay_files_may_be_dirty(f, ino))
        return false;
    const uint64_t stamp = ask_for_stamp(f, ino, cancel).stamp;
    return stamp && staleness_of(f, ino, stamp ^ marks_size(f->marks, ino)) != PAGES_STALE;
}

void relay_files_locked(struct relay_files *f, uint64_t ino, struct client_cancel *cancel)
{
    pthread_mutex_lock(&f->lock);
    const struct open_file *file = g_hash_table_lookup(f->open, &ino);
    const bool has_pages = file && file->has_pages;
    pthread_mutex_unlock(&f->lock);
    if (!has_pages)
        return;
    const uint64_t asked_ns = clock_mono_ns();
    const struct guest_stamp now = ask_for_stamp(f, ino, cancel);
    if (now.stamp)
        drop_if_older(f, ino, now, asked_ns);
    else
        (void)drop_pages(f, (struct page_drop){.ino = ino});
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
    struct guest_stamp now[STAMPS_MAX];
    const uint64_t asked_ns = clock_mono_ns();

    if (!ask_for_stamps(f, inos, n, &f->cancel, now))
        return;
    for (size_t i = 0; i < n; i++)
        drop_if_older(f, inos[i], now[i], asked_ns);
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
    for (guint at = 0; at < inos->len; at += STAMPS_MAX)
        refresh(f, &g_array_index(inos, uint64_t, at), MIN(inos->len - at, STAMPS_MAX));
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
