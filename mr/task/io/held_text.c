/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/held_text.h"

#include <string.h>
#include "mr/base/record.h"
#include "mr/table/reader.h"
#include "mr/table/record_scan.h"

struct held_text {
    const struct spec *spec;
    bool at_start;
    bool has_scan; /* It begins once the head is there. */
    struct record_scan scan;
    GByteArray *text;
    uint64_t first, taken,
        released; /* offsets: of `text`, of the next byte to take, of the first held one */
};

struct held_text *held_text_create(const struct spec *s, bool at_start)
{
    struct held_text *h = g_new(struct held_text, 1);
    *h = (struct held_text){.spec = s, .at_start = at_start, .text = g_byte_array_new()};
    return h;
}

void held_text_destroy(struct held_text *h)
{
    if (h)
        g_byte_array_unref(h->text);
    g_free(h);
}

static void scan_new_text(struct held_text *h)
{
    const size_t n_head = h->at_start ? MIN(h->text->len, TABLE_HEAD_BYTES) : 0;
    if (!h->has_scan)
        record_scan_init(&h->scan, &h->spec->format, &h->spec->table,
                         bytes_of(h->text->data, n_head));
    h->has_scan = true;
    const size_t scanned = h->scan.at - h->first;
    if (h->text->len > scanned)
        record_scan_feed(&h->scan, bytes_of(h->text->data + scanned, h->text->len - scanned));
    h->released = h->scan.at - h->scan.end > RECORD_MAX ? h->scan.at : h->scan.end;
}

void held_text_add(struct held_text *h, struct bytes text)
{
    if (h->taken > h->first)
        g_byte_array_remove_range(h->text, 0, (guint)(h->taken - h->first));
    h->first = h->taken;
    g_byte_array_append(h->text, text.p, (guint)text.n);
    if (h->has_scan || h->text->len >= TABLE_HEAD_BYTES)
        scan_new_text(h);
}

bool held_text_end(struct held_text *h, bool is_binary)
{
    scan_new_text(h);
    if (is_binary)
        h->released = h->scan.at;
    return h->released < h->scan.at;
}

size_t held_text_take(struct held_text *h, uint8_t *p, size_t n)
{
    n = MIN(n, h->released - h->taken);
    if (n)
        memcpy(p, h->text->data + (h->taken - h->first), n);
    h->taken += n;
    return n;
}
