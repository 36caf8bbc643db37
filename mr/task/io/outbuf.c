/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/outbuf.h"

#include <string.h>
#include "cluster/base/fd.h"
#include "mr/base/formula.h"

void outbuf_init(struct outbuf *o, int fd, size_t cap)
{
    *o = (struct outbuf){.fd = fd, .cap = cap, .p = g_malloc(cap)};
}

void outbuf_finish(struct outbuf *o)
{
    g_free(o->p);
    o->p = NULL;
}

void outbuf_reserve(struct outbuf *o, size_t n)
{
    if (o->n + n < o->cap) /* what fills it all is written at once */
        return;
    o->cap = o->n + n + o->cap;
    o->p = g_realloc(o->p, o->cap);
}

static void write_out(struct outbuf *o, const uint8_t *p, size_t n)
{
    if (!o->error)
        o->error = -fd_write_all(o->fd, bytes_of(p, n));
}

/* Guards are added here, so that records are sorted and partitioned by their true values. */
static void empty(struct outbuf *o)
{
    g_autoptr(GByteArray) guarded = o->guards_formulas ? g_byte_array_new() : NULL;
    const size_t guards =
        guarded ? formula_guard_records(o->format.sep, bytes_of(o->p, o->n), guarded) : 0;
    write_out(o, guards ? guarded->data : o->p, o->n + guards);
    o->guards += guards;
    o->n = 0;
}

int outbuf_flush(struct outbuf *o)
{
    empty(o);
    return o->error;
}

static void outbuf_raw(struct outbuf *o, const void *p, size_t n)
{
    if (o->n + n > o->cap)
        empty(o);
    if (n >= o->cap) {
        write_out(o, p, n);
        return;
    }
    if (n)
        memcpy(o->p + o->n, p, n);
    o->n += n;
}

static uint8_t *copy(uint8_t *to, struct bytes b)
{
    return b.n ? mempcpy(to, b.p, b.n) : to;
}

/* Guards need whole records in the buffer. False: the record may be written in pieces. */
static bool make_room(struct outbuf *o, size_t n)
{
    if (!o->guards_formulas)
        return false;
    empty(o);
    outbuf_reserve(o, n);
    return true;
}

void outbuf_record(struct outbuf *o, const struct record *r, char sep)
{
    const size_t most = r->key.n + r->value.n + 2;
    o->lines++;
    if (o->n + most <= o->cap || make_room(o, most)) {
        uint8_t *to = copy(o->p + o->n, r->key);
        *to = (uint8_t)sep;
        to = r->has_value ? copy(to + 1, r->value) : to;
        *to = (uint8_t)format_mark(&o->format);
        o->n = (size_t)(to - o->p) + format_has_mark(&o->format);
        return;
    }
    outbuf_raw(o, r->key.p, r->key.n);
    if (r->has_value) {
        outbuf_raw(o, &sep, 1);
        outbuf_raw(o, r->value.p, r->value.n);
    }
    if (format_has_mark(&o->format))
        outbuf_raw(o, &(char){format_mark(&o->format)}, 1);
}

void outbuf_fields(struct outbuf *o, const struct record *r, char sep)
{
    if (o->format.kind != FORMAT_CSV) {
        outbuf_record(o, r, sep);
        return;
    }
    GByteArray *key = g_byte_array_new();
    csv_append_field(sep, r->key, key);
    outbuf_record(o, &(struct record){bytes_of(key->data, key->len), r->value, r->has_value}, sep);
    g_byte_array_unref(key);
}
