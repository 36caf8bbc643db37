/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/lines.h"

#include <string.h>

void lines_finish(struct line_buffer *l)
{
    g_free(l->p);
    *l = (struct line_buffer){0};
}

uint8_t *lines_reserve(struct line_buffer *l, size_t n)
{
    if (l->from) {
        memmove(l->p, l->p + l->from, l->len - l->from);
        l->len -= l->from;
        l->from = 0;
    }
    if (l->len + n + 1 > l->cap) {
        l->cap = MAX(l->len + n + 1, l->cap * 2);
        l->p = g_realloc(l->p, l->cap);
    }
    return l->p + l->len;
}

/* Where the last whole record ends, of whose bytes the last n are new; 0: there is none. */
static size_t find_end(const struct line_buffer *l, size_t n)
{
    struct format_scan s = {0};
    if (!format_is_plain(&l->format)) {
        size_t whole = format_scan(&l->format, &s, l->p + l->from, l->len - l->from);
        return whole ? l->from + whole : 0;
    }
    const uint8_t *end = n ? memrchr(l->p + l->len - n, format_mark(&l->format), n) : NULL;
    return end ? (size_t)(end + 1 - l->p) : 0;
}

int lines_commit(struct line_buffer *l, size_t n, struct bytes *ret)
{
    l->len += n;
    size_t end = find_end(l, n);
    if (!end) {
        *ret = BYTES_NONE;
        return l->len - l->from > RECORD_MAX ? -ERR_TOO_BIG : 0;
    }
    *ret = bytes_of(l->p + l->from, end - l->from);
    l->from = end;
    return 0;
}

static int add_copy(struct line_buffer *l, struct bytes b, struct bytes *ret)
{
    uint8_t *to = lines_reserve(l, b.n);
    if (b.n)
        memcpy(to, b.p, b.n);
    return lines_commit(l, b.n, ret);
}

int lines_join(struct line_buffer *l, struct bytes b, size_t room, struct bytes *ret)
{
    size_t before = l->len - l->from;
    if (before > room)
        return add_copy(l, b, ret);
    struct line_buffer all = {l->format, (uint8_t *)(uintptr_t)b.p - before, 0, before + b.n, 0};
    if (before)
        memcpy(all.p, l->p + l->from, before);
    struct bytes rest, whole = bytes_of(all.p, find_end(&all, b.n));
    l->from = l->len = 0;
    int rc = add_copy(l, bytes_of(all.p + whole.n, all.len - whole.n), &rest);
    *ret = whole;
    return rc;
}

int lines_end(struct line_buffer *l, struct bytes *ret)
{
    *ret = BYTES_NONE;
    if (l->len == l->from)
        return 0;
    if (format_has_mark(&l->format))
        l->p[l->len++] = (uint8_t)format_mark(&l->format); /* reserve kept a byte */
    struct bytes last = bytes_of(l->p + l->from, l->len - l->from);
    bool whole = find_end(l, 1) == l->len;
    l->from = l->len; /* the next text begins anew in any case */
    if (!whole)
        return -ERR_FORMAT;
    *ret = last;
    return 0;
}
