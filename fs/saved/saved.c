/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The file is a header and then chunks. A chunk has cells of one size, a power of two, and is mapped by itself, so
 * that records never move. The file is sparse, and a chunk gives its memory back when its last record goes.
 */
#include "fs/saved/records.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC       UINT64_C(0x7673736674666172) /* "raftfssv" */
#define ALIGNMENT   KIB(64)                      /* of chunks: the largest page size */
#define CHUNK_CELLS MIB(1)                       /* bytes, unless one cell is larger */
#define KEPT        KIB(256) /* an empty chunk that used no more keeps its memory */
#define ORDER_MIN   4
#define ORDER_MAX   31
#define KIND_BITS   8
#define KIND_MASK   ((1U << KIND_BITS) - 1)

struct file_header {
    uint64_t magic;
    uint32_t version, abandoned;
    uint64_t end; /* of the last chunk */
};

struct chunk_header {
    uint32_t order;                  /* its cells have 2^order bytes */
    uint32_t used;                   /* cells; the others were never touched */
    _Alignas(8) struct chunk *chunk; /* of the process that has the file open */
};

struct cell {
    uint32_t tag; /* the kind, and above it the offset in the chunk; offset 0: on the heap */
    uint32_t size;
    _Alignas(8) struct cell *next_free; /* or the beginning of the record */
};
#define CELL_HEAD offsetof(struct cell, next_free)

struct chunk {
    struct saved *owner;
    struct chunk_header *header;
    struct cell *free;
    uint32_t records;
    GList link; /* in saved.with_room, unless it is full */
};

struct saved {
    int fd;
    struct file_header *header;
    pthread_mutex_t lock; /* a leaf */
    GPtrArray *chunks;
    GQueue with_room[ORDER_MAX + 1];
    GPtrArray *inherited[SAVED_KIND_END];
};

#define KIND_SIZE(kind, type, size) [kind] = (size),
static const size_t kind_sizes[SAVED_KIND_END] = {SAVED_KINDS(KIND_SIZE)};

/* --- chunks --- */

static uint32_t cells_in(unsigned order)
{
    return (uint32_t)MAX(CHUNK_CELLS >> order, 1);
}

static size_t chunk_size(unsigned order)
{
    return ALIGNMENT + ((size_t)cells_in(order) << order);
}

static uint32_t cell_offset(const struct chunk *c, uint32_t i)
{
    return (uint32_t)sizeof(*c->header) + (i << c->header->order);
}

static struct cell *cell_at(const struct chunk *c, uint32_t i)
{
    return (void *)((char *)c->header + cell_offset(c, i));
}

static void *map(int fd, uint64_t at, size_t size)
{
    void *p = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, (off_t)at);

    return p == MAP_FAILED ? NULL : p;
}

/* ftruncate(2) beyond the limit would send SIGXFSZ. */
static bool grow(int fd, uint64_t size)
{
    struct rlimit limit;

    errno = EFBIG;
    return getrlimit(RLIMIT_FSIZE, &limit) == 0 && size <= limit.rlim_cur &&
           ftruncate(fd, (off_t)size) == 0;
}

static struct chunk *chunk_create(struct saved *s, uint64_t at, unsigned order)
{
    struct chunk_header *header = map(s->fd, at, chunk_size(order));

    if (!header)
        return NULL;
    struct chunk *c = g_new(struct chunk, 1);
    *c = (struct chunk){.owner = s, .header = header, .link.data = c};
    header->order = order;
    header->chunk = c;
    g_ptr_array_add(s->chunks, c);
    g_queue_push_tail_link(&s->with_room[order], &c->link);
    return c;
}

static void chunk_destroy(void *p)
{
    struct chunk *c = p;

    (void)munmap(c->header, chunk_size(c->header->order));
    g_free(c);
}

static struct chunk *append_chunk(struct saved *s, unsigned order)
{
    const uint64_t at = s->header->end, end = at + chunk_size(order);
    struct chunk *c = grow(s->fd, end) ? chunk_create(s, at, order) : NULL;

    saved_order();
    if (c)
        s->header->end = end;
    return c;
}

static void count_record(struct chunk *c)
{
    if (++c->records == cells_in(c->header->order))
        g_queue_unlink(&c->owner->with_room[c->header->order], &c->link);
}

/* The lock is held, as for the next. NULL: the file cannot grow. */
static struct cell *take_cell(struct saved *s, unsigned order)
{
    struct chunk *c = g_queue_peek_head(&s->with_room[order]);

    if (!c && !s->header->abandoned)
        c = append_chunk(s, order);
    if (!c)
        return NULL;
    struct cell *cell = c->free;
    if (cell) {
        c->free = cell->next_free;
    } else {
        cell = cell_at(c, c->header->used);
        cell->tag = cell_offset(c, c->header->used) << KIND_BITS;
        saved_order();
        c->header->used++;
    }
    count_record(c);
    return cell;
}

static void free_cell(struct chunk *c, struct cell *cell)
{
    const unsigned order = c->header->order;
    const size_t page = (size_t)getpagesize();

    cell->next_free = c->free;
    c->free = cell;
    if (c->records-- == cells_in(order))
        g_queue_push_head_link(&c->owner->with_room[order], &c->link);
    if (c->records > 0 || (size_t)c->header->used << order <= KEPT)
        return;
    c->free = NULL;
    c->header->used = 0;
    (void)madvise((char *)c->header + page, chunk_size(order) - page, MADV_REMOVE);
}

/* --- records --- */

static struct cell *cell_of(const void *record)
{
    return (void *)((char *)record - CELL_HEAD);
}

static unsigned order_of(size_t size)
{
    return MAX(g_bit_storage(CELL_HEAD + size - 1), ORDER_MIN);
}

void *saved_prepare(struct saved *s, size_t size)
{
    const unsigned order = order_of(size);
    struct cell *cell = NULL;

    ASSERT(order <= ORDER_MAX);
    if (s) {
        pthread_mutex_lock(&s->lock);
        cell = take_cell(s, order);
        pthread_mutex_unlock(&s->lock);
    }
    if (!cell) {
        saved_abandon(s);
        cell = g_malloc((size_t)1 << order);
        cell->tag = 0;
    }
    cell->size = (uint32_t)size;
    return memset((char *)cell + CELL_HEAD, 0, size);
}

void saved_commit(void *record, unsigned kind)
{
    struct cell *cell = cell_of(record);

    ASSERT(kind < SAVED_KIND_END && cell->size >= kind_sizes[kind]);
    saved_order();
    cell->tag = (cell->tag & ~KIND_MASK) | kind;
    saved_order();
}

void *saved_add(struct saved *s, unsigned kind, const void *contents, size_t size)
{
    void *record = memcpy(saved_prepare(s, size), contents, size);

    saved_commit(record, kind);
    return record;
}

void saved_remove(void *record)
{
    if (!record)
        return;
    struct cell *cell = cell_of(record);
    const uint32_t offset = cell->tag >> KIND_BITS;
    if (offset == 0) {
        g_free(cell);
        return;
    }
    struct chunk *c = ((struct chunk_header *)(void *)((char *)cell - offset))->chunk;
    saved_commit(record, SAVED_FREE);
    pthread_mutex_lock(&c->owner->lock);
    free_cell(c, cell);
    pthread_mutex_unlock(&c->owner->lock);
}

size_t saved_size(const void *record)
{
    return cell_of(record)->size;
}

void *saved_tail(void *record, size_t head, size_t n)
{
    struct cell *cell = cell_of(record);
    void *tail = (char *)record + head;

    if (cell->size < head + n) {
        ASSERT(order_of(head + n) == order_of(cell->size));
        memset(tail, 0, n);
        saved_order();
        cell->size = (uint32_t)(head + n);
    }
    return tail;
}

GPtrArray *saved_inherit(struct saved *s, unsigned kind)
{
    return s && s->inherited[kind] ? TAKE(s->inherited[kind]) : g_ptr_array_new();
}

void saved_inherit_set(struct saved *s, unsigned kind, GHashTable *set)
{
    g_autoptr(GPtrArray) all = saved_inherit(s, kind);

    for (guint i = 0; i < all->len; i++)
        g_hash_table_add(set, all->pdata[i]);
}

void *saved_inherit_one(struct saved *s, unsigned kind)
{
    g_autoptr(GPtrArray) all = saved_inherit(s, kind);
    void *record = all->len ? all->pdata[0] : saved_prepare(s, kind_sizes[kind]);

    saved_commit(record, kind);
    return record;
}

/* --- the file --- */

int saved_check(int fd, struct errmsg *msg)
{
    struct file_header h;

    if (pread(fd, &h, sizeof(h), 0) != sizeof(h) || h.magic != MAGIC)
        return errmsg_set(msg, -ERR_FORMAT,
                          "the mount has no saved state; unmount and mount again");
    if (h.version < SAVED_VERSION_OLDEST || h.version > SAVED_VERSION)
        return errmsg_set(msg, -ERR_FORMAT,
                          "the saved state has version %u, and this raftfs reads up to %u; "
                          "unmount and mount again",
                          h.version, SAVED_VERSION);
    if (h.abandoned)
        return errmsg_set(msg, -ERR_FORMAT,
                          "the saved state is incomplete, for lack of memory or because of "
                          "`ulimit -f`; unmount and mount again");
    return 0;
}

static int load_cells(struct saved *s, struct chunk *c)
{
    const size_t size_max = ((size_t)1 << c->header->order) - CELL_HEAD;

    for (uint32_t i = 0; i < c->header->used; i++) {
        struct cell *cell = cell_at(c, i);
        const unsigned kind = cell->tag & KIND_MASK;
        if (cell->tag >> KIND_BITS != cell_offset(c, i) || kind >= SAVED_KIND_END)
            return -ERR_CORRUPT;
        if (kind == SAVED_FREE) {
            cell->next_free = c->free;
            c->free = cell;
            continue;
        }
        if (cell->size > size_max)
            return -ERR_CORRUPT;
        if (cell->size < kind_sizes[kind])
            return -ERR_FORMAT;
        if (!s->inherited[kind])
            s->inherited[kind] = g_ptr_array_new();
        g_ptr_array_add(s->inherited[kind], (char *)cell + CELL_HEAD);
        count_record(c);
    }
    return 0;
}

static int load_chunks(struct saved *s, uint64_t file_size)
{
    const uint64_t end = s->header->end;
    struct chunk_header h;

    if (end < ALIGNMENT || end > file_size)
        return -ERR_CORRUPT;
    for (uint64_t at = ALIGNMENT; at < end; at += chunk_size(h.order)) {
        if (pread(s->fd, &h, sizeof(h), (off_t)at) != sizeof(h) || h.order < ORDER_MIN ||
            h.order > ORDER_MAX || h.used > cells_in(h.order) || chunk_size(h.order) > end - at)
            return -ERR_CORRUPT;
        struct chunk *c = chunk_create(s, at, h.order);
        int r = c ? load_cells(s, c) : -ERR_NO_MEMORY;
        if (r < 0)
            return r;
    }
    /* A chunk may have been half appended. */
    return ftruncate(s->fd, (off_t)end) < 0 ? -ERR_NO_MEMORY : 0;
}

int saved_open(int fd, struct saved **ret, struct errmsg *msg)
{
    struct stat st = {0};
    const bool is_new = fstat(fd, &st) == 0 && st.st_size == 0;
    int r = is_new ? 0 : saved_check(fd, msg);

    if (r < 0)
        return r;
    struct file_header *header = !is_new || grow(fd, ALIGNMENT) ? map(fd, 0, ALIGNMENT) : NULL;
    if (!header)
        return errmsg_set(msg, -ERR_NO_MEMORY, "no room for the saved state: %s", strerror(errno));
    struct saved *s = g_new(struct saved, 1);
    *s = (struct saved){.fd = fd,
                        .header = header,
                        .lock = PTHREAD_MUTEX_INITIALIZER,
                        .chunks = g_ptr_array_new_with_free_func(chunk_destroy)};
    if (is_new)
        *header = (struct file_header){.magic = MAGIC, .version = SAVED_VERSION, .end = ALIGNMENT};
    else
        r = load_chunks(s, (uint64_t)st.st_size);
    if (r < 0) {
        saved_close(s);
        if (r == -ERR_FORMAT)
            return errmsg_set(msg, r,
                              "the saved state is of a raftfs that is too old; restart the mount "
                              "into 0.7.0 first, or unmount and mount again");
        return errmsg_set(msg, r, "the saved state cannot be read: %s", err_text(r));
    }
    *ret = s;
    return 0;
}

void saved_raise_version(struct saved *s)
{
    if (s)
        s->header->version = SAVED_VERSION;
}

void saved_abandon(struct saved *s)
{
    if (!s)
        return;
    pthread_mutex_lock(&s->lock);
    s->header->abandoned = 1;
    pthread_mutex_unlock(&s->lock);
}

void saved_close(struct saved *s)
{
    if (!s)
        return;
    for (unsigned kind = 0; kind < SAVED_KIND_END; kind++)
        g_ptr_array_unref(saved_inherit(s, kind));
    g_ptr_array_unref(s->chunks);
    (void)munmap(s->header, ALIGNMENT);
    g_free(s);
}
