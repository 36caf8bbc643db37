/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/stream_seek.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include "cluster/backup/section_search.h"

#define FEW_SECTIONS     4        /* are read in order: that saves the search for their headers */
#define DAMAGE_BYTES_MAX MIB(256) /* of a damaged stretch are searched for single intact sections */
#define PROBE_OVERHEAD   64       /* its tree node, and malloc's headers */
#define NO_NUMBER        UINT64_MAX

/* An unpacked section. It has at least one row, and all are valid. */
struct rows {
    GArray *offsets; /* uint32_t: of each row in `bytes` */
    size_t size;
    uint8_t bytes[];
};

/* An intact section that was seen. */
struct probe {
    struct seeker *seeker;
    uint64_t at, end, number;
    struct bytes first, last; /* keys; the head and the end have none */
    uint64_t damaged_up_to;   /* no section was found from `end` to there; 0: unknown */
    struct rows *rows;        /* NULL: they are not cached */
    GList link, rows_link;    /* in seek_cache.probes, and while it has rows in .with_rows */
    uint8_t keys[];
};

struct seek_cache {
    struct seek_limits limits, used;
    GQueue probes, with_rows; /* the last used first */
    struct section_reader reader;
    struct unpacker unpacker;
};

struct seeker {
    struct seek_cache *cache;
    const struct stream *stream;
    GTree
        *probes; /* &probe.last -> struct probe; in the order of keys, numbers and offsets alike */
    struct probe *head;
    struct probe *end; /* of a file that is cut: empty, with NO_NUMBER */
    enum stream_ending ending;
};

/* --- rows ------------------------------------------------------------------------------------- */

static void rows_destroy(struct rows *r)
{
    if (r)
        g_array_unref(r->offsets);
    g_free(r);
}
DEFINE_CLEANUP(struct rows *, rows_destroy)

/* NULL: no writer of ours has made this a section of rows. */
static struct rows *rows_create(const struct seeker *s, const struct found_section *f)
{
    const size_t size = f->header.bytes;
    if (f->header.kind != 'R' || size == 0)
        return NULL;
    struct rows *r CLEANUP(rows_destroy) = g_malloc(sizeof(*r) + size);
    r->offsets = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    r->size = size;
    struct bytes contents;
    if (section_unpack(&s->cache->unpacker, stream_cipher(s->stream), &f->header, f->stored,
                       r->bytes, &contents) != UNPACKED)
        return NULL;
    if (contents.p != r->bytes)
        memcpy(r->bytes, contents.p, size);

    struct bytes previous = BYTES_NONE;
    for (struct dec d = dec_of(bytes_of(r->bytes, size)); d.n > 0;) {
        const uint32_t offset = (uint32_t)(size - d.n);
        const struct moment_row row = stream_row_decode(&d);
        if (!dec_ok(&d) || !stream_row_can_be(stream_head(s->stream), previous, &row))
            return NULL;
        g_array_append_val(r->offsets, offset);
        previous = row.key;
    }
    return TAKE(r);
}

static struct moment_row row_at(const struct rows *r, unsigned i)
{
    const uint32_t offset = g_array_index(r->offsets, uint32_t, i);
    struct dec d = dec_of(bytes_of(r->bytes + offset, r->size - offset));
    return stream_row_decode(&d);
}

static struct bytes last_key(const struct rows *r)
{
    return row_at(r, r->offsets->len - 1).key;
}

/* The key is not beyond the last one. */
static struct moment_row first_row_from(const struct rows *r, struct bytes key)
{
    unsigned first = 0;
    for (unsigned last = r->offsets->len - 1; first < last;) {
        const unsigned middle = first + (last - first) / 2;
        if (bytes_cmp(row_at(r, middle).key, key) < 0)
            first = middle + 1;
        else
            last = middle;
    }
    return row_at(r, first);
}

/* --- the cache -------------------------------------------------------------------------------- */

static size_t size_of_probe(const struct probe *p)
{
    return sizeof(*p) + p->first.n + p->last.n + PROBE_OVERHEAD;
}

static size_t size_of_rows(const struct rows *r)
{
    return r->size + 2 * sizeof(uint32_t) * r->offsets->len; /* an array grows by doubling */
}

static void drop_rows(struct seek_cache *c, struct probe *p)
{
    c->used.row_bytes -= size_of_rows(p->rows);
    g_queue_unlink(&c->with_rows, &p->rows_link);
    rows_destroy(TAKE(p->rows));
}

static void keep_rows(struct seek_cache *c, struct probe *p, struct rows *rows)
{
    p->rows = rows;
    c->used.row_bytes += size_of_rows(rows);
    while (c->used.row_bytes > c->limits.row_bytes && c->with_rows.length > 0)
        drop_rows(c, g_queue_peek_tail(&c->with_rows));
    g_queue_push_head_link(&c->with_rows, &p->rows_link);
}

static void add_probe(struct seeker *s, const struct found_section *f, struct rows *rows)
{
    const struct bytes first = row_at(rows, 0).key, last = last_key(rows);
    struct probe *p = g_malloc(sizeof(*p) + first.n + last.n);

    *p = (struct probe){.seeker = s, .at = f->at, .end = f->end, .number = f->header.number};
    p->link.data = p->rows_link.data = p;
    p->first = bytes_of(memcpy(p->keys, first.p, first.n), first.n);
    p->last = bytes_of(memcpy(p->keys + first.n, last.p, last.n), last.n);
    s->cache->used.probe_bytes += size_of_probe(p);
    g_queue_push_head_link(&s->cache->probes, &p->link);
    keep_rows(s->cache, p, rows);
    g_tree_insert(s->probes, &p->last, p);
}

/* The tree that holds the probe calls this function when it removes the probe. */
static void free_probe(void *probe)
{
    struct probe *p = probe;
    struct seek_cache *c = p->seeker->cache;

    if (p->rows)
        drop_rows(c, p);
    c->used.probe_bytes -= size_of_probe(p);
    g_queue_unlink(&c->probes, &p->link);
    g_free(p);
}

static void trim_probes(struct seek_cache *c)
{
    while (c->used.probe_bytes > c->limits.probe_bytes) {
        const struct probe *p = g_queue_peek_tail(&c->probes);
        g_tree_remove(p->seeker->probes, &p->last);
    }
}

static void move_to_front(GQueue *queue, GList *link)
{
    g_queue_unlink(queue, link);
    g_queue_push_head_link(queue, link);
}

struct seek_cache *seek_cache_create(struct seek_limits limits)
{
    struct seek_cache *c = g_new0(struct seek_cache, 1);
    c->limits = limits;
    return c;
}

void seek_cache_destroy(struct seek_cache *c)
{
    ASSERT(c->probes.length == 0);
    section_reader_finish(&c->reader);
    unpacker_finish(&c->unpacker);
    g_free(c);
}

/* --- bisection -------------------------------------------------------------------------------- */

/* Two probes with no other between them. */
struct neighbours {
    struct probe *below, *above;
};

/* All keys of `below` are less than the key, and the last one of `above` is not. */
static struct neighbours neighbours_of(const struct seeker *s, struct bytes key)
{
    GTreeNode *above = g_tree_lower_bound(s->probes, &key);
    GTreeNode *below = above ? g_tree_node_previous(above) : g_tree_node_last(s->probes);

    return (struct neighbours){below ? g_tree_node_value(below) : s->head,
                               above ? g_tree_node_value(above) : s->end};
}

/* Adds the first section that begins within SECTION_SPAN of `from`, and fits between the neighbours. */
static bool probe_from(struct seeker *s, struct neighbours n, uint64_t from)
{
    const struct section_bounds bounds = {n.below->end, n.above->at, n.below->number + 1,
                                          n.above->number - 1};
    const uint64_t to = from + SECTION_SPAN;
    struct found_section f;

    while (from < to && section_search(&s->cache->reader, s->stream, &bounds, from, to, &f)) {
        struct rows *rows = rows_create(s, &f);
        if (rows && bytes_cmp(n.below->last, row_at(rows, 0).key) < 0 &&
            (n.above == s->end || bytes_cmp(last_key(rows), n.above->first) < 0)) {
            add_probe(s, &f, rows);
            return true;
        }
        rows_destroy(rows);
        from = f.end;
    }
    return false;
}

/* Adds a section from the middle. If that is damaged, the search moves towards both neighbours in halving steps, so
 * that a key beside a large damaged stretch is found without reading all of that. */
static bool probe_between(struct seeker *s, struct neighbours n)
{
    const uint64_t begin = n.below->end, end = n.above->at, half = (end - begin) / 2;

    if (n.above->number - n.below->number > FEW_SECTIONS) {
        if (probe_from(s, n, begin + half))
            return true;
        for (uint64_t step = half / 2; step >= SECTION_SPAN / 2; step /= 2)
            if (probe_from(s, n, begin + step) || probe_from(s, n, end - step))
                return true;
    }
    for (uint64_t from = begin; from < MIN(end, begin + DAMAGE_BYTES_MAX); from += SECTION_SPAN)
        if (probe_from(s, n, from))
            return true;
    return false;
}

static int damage_error(const struct seeker *s, uint64_t from, uint64_t to, struct errmsg *msg)
{
    const struct section_reader *r = &s->cache->reader;
    const char *name = stream_name(s->stream);

    if (r->n_errors > 0)
        return errmsg_set(msg, -ERR_IO, "%s: %s, between bytes %" PRIu64 " and %" PRIu64, name,
                          g_strerror(r->last_errno), from, to);
    if (to == s->end->end)
        return errmsg_set(msg, -ERR_CORRUPT, "%s is truncated or damaged from byte %" PRIu64 " on",
                          name, from);
    return errmsg_set(msg, -ERR_CORRUPT, "%s is damaged between bytes %" PRIu64 " and %" PRIu64,
                      name, from, to);
}

/* The section that has the first row at or after the key; or the end. NULL: it is hidden between the neighbours. */
static struct probe *bisect(struct seeker *s, struct bytes key, struct neighbours *n)
{
    do {
        *n = neighbours_of(s, key);
        if (n->below->number + 1 == n->above->number ||
            (n->above != s->end && bytes_cmp(n->above->first, key) <= 0))
            return n->above;
    } while (n->below->damaged_up_to != n->above->at && probe_between(s, *n));
    if (s->cache->reader.n_errors == 0) /* a read error may pass, as on NFS */
        n->below->damaged_up_to = n->above->at;
    return NULL;
}

/* False: the file has changed or decayed since the section was seen. */
static bool read_again(struct seeker *s, struct probe *p)
{
    const struct section_bounds bounds = {p->at, p->end, p->number, p->number};
    struct found_section f;

    if (!section_search(&s->cache->reader, s->stream, &bounds, p->at, p->at + 1, &f))
        return false;
    struct rows *rows CLEANUP(rows_destroy) = rows_create(s, &f);
    if (!rows || !bytes_eq(row_at(rows, 0).key, p->first) || !bytes_eq(last_key(rows), p->last))
        return false;
    keep_rows(s->cache, p, TAKE(rows));
    return true;
}

int seeker_find(struct seeker *s, struct bytes key, struct moment_row *ret, struct errmsg *msg)
{
    struct seek_cache *c = s->cache;
    struct neighbours n;

    trim_probes(c);
    c->reader.n_errors = 0;
    struct probe *p = bisect(s, key, &n);
    if (!p)
        return damage_error(s, n.below->end, n.above->at, msg);
    if (p == s->end)
        return 1;
    if (!p->rows && !read_again(s, p))
        return damage_error(s, p->at, p->end, msg);
    move_to_front(&c->probes, &p->link);
    move_to_front(&c->with_rows, &p->rows_link);
    *ret = first_row_from(p->rows, key);
    return 0;
}

/* --- a file ----------------------------------------------------------------------------------- */

static int by_key(const void *a, const void *b, void *ctx UNUSED)
{
    return bytes_cmp(*(const struct bytes *)a, *(const struct bytes *)b);
}

static void find_end(struct seeker *s)
{
    struct stat st;
    struct found_section f;
    uint64_t size = s->head->end;

    if (fstat(stream_fd(s->stream), &st) == 0)
        size = MAX(size, (uint64_t)st.st_size);
    *s->end = (struct probe){.at = size, .end = size, .number = NO_NUMBER};
    s->ending = STREAM_CUT;

    const uint64_t at = size - MIN(size - s->head->end, stream_end_bytes(s->stream));
    const struct section_bounds bounds = {at, size, 1, UINT32_MAX};
    if (!section_search(&s->cache->reader, s->stream, &bounds, at, at + 1, &f) ||
        !stream_is_end(s->stream, &f.header, f.stored))
        return;
    s->end->at = at;
    s->end->number = f.header.number;
    s->ending = f.header.kind == 'E' ? STREAM_WHOLE : STREAM_WITH_GAPS;
}

struct seeker *seeker_create(struct seek_cache *cache, const struct stream *stream)
{
    struct seeker *s = g_new(struct seeker, 1);

    *s = (struct seeker){.cache = cache,
                         .stream = stream,
                         .probes = g_tree_new_full(by_key, NULL, NULL, free_probe),
                         .head = g_new0(struct probe, 1),
                         .end = g_new0(struct probe, 1)};
    s->head->end = stream_offset(stream);
    find_end(s);
    return s;
}

void seeker_destroy(struct seeker *s)
{
    g_tree_destroy(s->probes);
    g_free(s->head);
    g_free(s->end);
    g_free(s);
}

uint64_t seeker_file_bytes(const struct seeker *s)
{
    return s->end->end;
}

enum stream_ending seeker_ending(const struct seeker *s)
{
    return s->ending;
}
