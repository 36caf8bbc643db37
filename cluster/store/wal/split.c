/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/split.h"

#include "cluster/store/wal/format.h"

#define HEAD  sizeof(struct wal_split_head)
#define RANGE sizeof(struct wal_split_range)

static uint32_t range_count(struct bytes stored)
{
    return get_le32(((const struct wal_split_head *)stored.p)->ranges);
}

static struct wal_range range_at(struct bytes stored, uint32_t i)
{
    const struct wal_split_range *r = (const struct wal_split_range *)(stored.p + HEAD) + i;
    return (struct wal_range){get_le32(r->offset), get_le32(r->pages)};
}

static uint64_t range_bytes(struct wal_range r)
{
    return (uint64_t)r.pages * WAL_PAGE;
}

/* The entry's bytes outside its ranges. */
static struct bytes rest_of(struct bytes stored)
{
    const size_t at = HEAD + range_count(stored) * RANGE;
    return bytes_of(stored.p + at, stored.n - at);
}

/* --- writing ---------------------------------------------------------------------------------- */

size_t split_page_bytes(const struct wal_entry *e)
{
    uint64_t end = 0, sum = 0;
    for (unsigned i = 0; i < e->n_ranges; i++) {
        ASSERT(e->ranges[i].off >= end && e->ranges[i].pages > 0);
        end = e->ranges[i].off + range_bytes(e->ranges[i]);
        sum += range_bytes(e->ranges[i]);
    }
    ASSERT(e->data && end <= e->data->len);
    return (size_t)sum;
}

size_t split_stored_bytes(const struct wal_entry *e)
{
    return HEAD + e->n_ranges * RANGE + e->data->len - split_page_bytes(e);
}

void split_encode(struct enc *out, const struct wal_entry *e)
{
    struct wal_split_head head = {0};
    put_le32(head.pages, (uint32_t)(split_page_bytes(e) / WAL_PAGE));
    put_le32(head.ranges, e->n_ranges);
    enc_raw(out, &head, sizeof(head));
    for (unsigned i = 0; i < e->n_ranges; i++) {
        enc_u32(out, e->ranges[i].off);
        enc_u32(out, e->ranges[i].pages);
    }
    size_t at = 0;
    for (unsigned i = 0; i < e->n_ranges; i++) {
        enc_raw(out, e->data->data + at, e->ranges[i].off - at);
        at = e->ranges[i].off + (size_t)range_bytes(e->ranges[i]);
    }
    enc_raw(out, e->data->data + at, e->data->len - at);
}

void split_set_place(uint8_t *stored, const struct split_place *place)
{
    struct wal_split_head *h = (struct wal_split_head *)stored;
    ASSERT(get_le32(h->pages) == place->pages);
    put_le64(h->file, place->file);
    put_le32(h->page, place->page);
    put_le32(h->crc, place->crc);
}

/* --- reading ---------------------------------------------------------------------------------- */

struct split_place split_place(struct bytes stored)
{
    const struct wal_split_head *h = (const struct wal_split_head *)stored.p;
    return (struct split_place){get_le64(h->file), get_le32(h->page), get_le32(h->pages),
                                get_le32(h->crc)};
}

bool split_is_valid(struct bytes stored)
{
    if (stored.n < HEAD || range_count(stored) == 0 ||
        range_count(stored) > (stored.n - HEAD) / RANGE)
        return false;
    const struct split_place place = split_place(stored);
    const uint64_t length = rest_of(stored).n + (uint64_t)place.pages * WAL_PAGE;
    uint64_t end = 0, pages = 0;
    for (uint32_t i = 0; i < range_count(stored); i++) {
        const struct wal_range r = range_at(stored, i);
        if (r.off < end || r.pages == 0)
            return false;
        end = r.off + range_bytes(r);
        pages += r.pages;
    }
    return (place.file & WAL_SIDE_ID_BIT) && pages == place.pages && end <= length &&
           length <= UINT32_MAX - WAL_RECORD_ALIGN;
}

size_t split_entry_bytes(struct bytes stored)
{
    return rest_of(stored).n + (size_t)split_place(stored).pages * WAL_PAGE;
}

bool split_range(struct bytes stored, uint32_t i, uint8_t *entry, struct iovec *ret)
{
    if (i >= range_count(stored))
        return false;
    const struct wal_range r = range_at(stored, i);
    *ret = (struct iovec){entry + r.off, (size_t)range_bytes(r)};
    return true;
}

static int fill(struct buf *entry, struct bytes stored, struct disk_file *f)
{
    const struct split_place place = split_place(stored);
    const uint8_t *rest = rest_of(stored).p;
    uint8_t *to = entry->data;
    uint64_t at = (uint64_t)place.page * WAL_PAGE;
    uint32_t crc = 0;
    struct iovec pages;
    for (uint32_t i = 0; split_range(stored, i, entry->data, &pages); i++) {
        const size_t before = (size_t)((uint8_t *)pages.iov_base - to);
        memcpy(to, rest, before);
        const int64_t got = f->disk->ops->read(f, pages.iov_base, pages.iov_len, at);
        if (got != (int64_t)pages.iov_len)
            return got < 0 ? (int)got : -ERR_IO; /* or it became shorter */
        crc = crc32c(crc, pages.iov_base, pages.iov_len);
        rest += before;
        to += before + pages.iov_len;
        at += pages.iov_len;
    }
    memcpy(to, rest, (size_t)(entry->data + entry->len - to));
    return crc == place.crc ? 0 : -ERR_CORRUPT;
}

int split_join(struct bytes stored, struct disk_file *f, struct buf **ret)
{
    const struct split_place place = split_place(stored);
    uint64_t size;
    int err = f->disk->ops->size(f, &size);
    if (err < 0)
        return err;
    if (size / WAL_PAGE < (uint64_t)place.page + place.pages)
        return -ERR_CORRUPT;
    struct buf *entry = buf_alloc(split_entry_bytes(stored));
    err = fill(entry, stored, f);
    if (err < 0) {
        buf_unref(entry);
        return err;
    }
    *ret = entry;
    return 0;
}
