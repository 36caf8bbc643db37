/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/pending_writes.h"

struct pending_write {
    struct wal_placement placement;
    uint64_t position;
    struct buf *data;    /* a reference; NULL: its record is whole */
    uint64_t page_bytes; /* that its record lacks */
};

static struct pending_write *pending_at(const struct pending_writes *q, guint i)
{
    return &g_array_index(q->all, struct pending_write, i);
}

static void pending_finish(gpointer p)
{
    buf_unref(((struct pending_write *)p)->data);
}

void pending_writes_init(struct pending_writes *q)
{
    *q = (struct pending_writes){.all = g_array_new(FALSE, FALSE, sizeof(struct pending_write))};
    g_array_set_clear_func(q->all, pending_finish);
    for (unsigned i = 0; i < SIDE_WRITES_MAX; i++)
        q->writes[i].pages = g_array_new(FALSE, FALSE, sizeof(struct iovec));
}

void pending_writes_finish(struct pending_writes *q)
{
    g_array_free(q->all, TRUE);
    for (unsigned i = 0; i < SIDE_WRITES_MAX; i++)
        g_array_free(q->writes[i].pages, TRUE);
    enc_finish(&q->copy);
}

void pending_writes_add(struct pending_writes *q, uint32_t gid, const struct wal_entry *e,
                        uint64_t position, bool split)
{
    const uint64_t page_bytes = split_page_bytes(e);
    const struct pending_write w = {
        .placement = {.gid = gid, .index = e->index, .term = e->term},
        .position = position,
        .data = split ? buf_ref(e->data) : NULL,
        .page_bytes = split ? page_bytes : 0,
    };
    g_array_append_val(q->all, w);
    q->page_bytes += w.page_bytes;
}

uint64_t pending_writes_page_bytes(const struct pending_writes *q, uint64_t end)
{
    uint64_t sum = 0;
    for (guint i = 0; i < q->all->len && pending_at(q, i)->position < end; i++)
        sum += pending_at(q, i)->page_bytes;
    return sum;
}

/* --- one batch -------------------------------------------------------------------------------- */

/* The record of a pending write, among the n bytes of records at `position`. */
static struct record record_of(const struct pending_write *w, const uint8_t *records, size_t n,
                               uint64_t position)
{
    const size_t at = (size_t)(w->position - position);
    struct bytes rest = bytes_of(records + at, n - at);
    struct record r;
    record_next_own(&rest, &r);
    ASSERT(r.split && r.index == w->placement.index);
    return r;
}

static bool may_be_placed(const struct pending_write *w, const struct side_files *files)
{
    return w->data && w->page_bytes <= files->file_bytes;
}

/* The write of a group, which is begun if need be. NULL: the group has none in this batch. */
static struct side_write *write_for(struct pending_writes *q, struct side_files *files,
                                    uint32_t gid)
{
    for (unsigned i = 0; i < q->n_writes; i++)
        if (q->writes[i].file->gid == gid)
            return &q->writes[i];
    if (q->n_writes == SIDE_WRITES_MAX)
        return NULL;
    uint64_t bytes = 0;
    for (guint i = 0; i < q->n_batched; i++)
        if (pending_at(q, i)->placement.gid == gid && may_be_placed(pending_at(q, i), files))
            bytes += pending_at(q, i)->page_bytes;
    struct side_write *w = &q->writes[q->n_writes];
    w->file = side_files_take(files, gid, bytes);
    if (!w->file)
        return NULL;
    w->offset = w->file->bytes;
    g_array_set_size(w->pages, 0);
    return w;
}

static void place(struct pending_writes *q, struct side_files *files, struct pending_write *w,
                  struct bytes stored)
{
    struct side_write *to = write_for(q, files, w->placement.gid);
    if (!to || to->file->bytes + w->page_bytes > files->file_bytes)
        return;
    if (to == &q->writes[q->n_writes])
        q->n_writes++;
    w->placement.file = to->file->id;
    w->placement.page = (uint32_t)(to->file->bytes / WAL_PAGE);
    to->file->bytes += w->page_bytes;
    struct iovec pages;
    for (uint32_t i = 0; split_range(stored, i, w->data->data, &pages); i++)
        g_array_append_val(to->pages, pages);
}

void pending_writes_plan(struct pending_writes *q, struct side_files *files, const uint8_t *records,
                         size_t n, uint64_t position)
{
    ASSERT(q->n_batched == 0 && q->n_writes == 0);
    while (q->n_batched < q->all->len && pending_at(q, q->n_batched)->position < position + n)
        q->n_batched++;
    for (guint i = 0; files && i < q->n_batched; i++) {
        struct pending_write *w = pending_at(q, i);
        if (may_be_placed(w, files))
            place(q, files, w, record_of(w, records, n, position).data);
    }
}

static void set_place(const struct pending_write *w, struct bytes stored)
{
    struct split_place place = {
        .file = w->placement.file,
        .page = w->placement.page,
        .pages = (uint32_t)(w->page_bytes / WAL_PAGE),
    };
    struct iovec pages;
    for (uint32_t i = 0; split_range(stored, i, w->data->data, &pages); i++)
        place.crc = crc32c(place.crc, pages.iov_base, pages.iov_len);
    split_set_place((uint8_t *)(uintptr_t)stored.p, &place);
}

uint8_t *pending_writes_fill(struct pending_writes *q, uint8_t *records, size_t *n,
                             uint64_t position)
{
    size_t copied = 0; /* of `records` */
    for (guint i = 0; i < q->n_batched; i++) {
        const struct pending_write *w = pending_at(q, i);
        if (!w->data)
            continue;
        struct record r = record_of(w, records, *n, position);
        if (w->placement.file) {
            set_place(w, r.data);
            continue;
        }
        const size_t at = (size_t)(w->position - position);
        enc_raw(&q->copy, records + copied, at - copied);
        copied = at + record_bytes(r.data.n);
        r.split = false;
        r.data = buf_bytes(w->data);
        record_add(&q->copy, &r);
    }
    if (copied == 0)
        return records;
    enc_raw(&q->copy, records + copied, *n - copied);
    *n = q->copy.n;
    return q->copy.p;
}

void pending_writes_done(struct pending_writes *q, const struct wal_options *options)
{
    if (q->n_batched == 0)
        return;
    for (guint i = 0; i < q->n_batched; i++) {
        q->page_bytes -= pending_at(q, i)->page_bytes;
        if (options->placed)
            options->placed(options->arg, &pending_at(q, i)->placement);
    }
    g_array_remove_range(q->all, 0, q->n_batched);
    q->n_batched = q->n_writes = 0;
    enc_finish(&q->copy);
}
