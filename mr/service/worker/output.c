/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the output of an attempt to its private file. */
#include "mr/service/worker/attempt_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include "mr/service/worker/compress.h"

#define CHUNK          MIB(1)
#define UNBUFFERED_MIN KIB(128) /* The file has a buffer, too. */

static void write_bytes(struct output *o, const uint8_t *p, size_t n)
{
    bool limited = o->a->spec->own_disk && !attempt_runs_items(o->a); /* Each item has its own limit. */
    if (limited && o->off + n > o->a->spec->disk && !o->error)
        o->error = -EFBIG;
    for (size_t at = 0; at < n && !o->error;) {
        int64_t k = volume_write(o->file, p + at, n - at, o->off, &o->a->who.owner);
        if (k <= 0) {
            o->error = k < 0 ? (int)k : -EIO;
            break;
        }
        at += (size_t)k;
        o->off += (uint64_t)k;
        attempt_count_io(o->a, 0, (uint64_t)k);
    }
}

static void write_out(struct output *o)
{
    write_bytes(o, o->p, o->n);
    o->n = 0;
}

static void store(void *output, const uint8_t *p, size_t n)
{
    struct output *o = output;
    if (n >= UNBUFFERED_MIN) {
        write_out(o);
        write_bytes(o, p, n);
        return;
    }
    while (n) {
        size_t k = MIN(n, CHUNK - o->n);
        memcpy(o->p + o->n, p, k);
        o->n += k;
        p += k;
        n -= k;
        if (o->n == CHUNK)
            write_out(o);
    }
}

int output_open(struct output *o, struct attempt *a)
{
    struct volume_attr attr;
    *o = (struct output){.a = a};
    char *name = g_strdup_printf("%s.%u", a->name, a->number);
    int rc = volume_create(a->door->volume, a->rec.work_dir, name, &a->who.owner, 0644, O_WRONLY,
                           &o->file, &attr);
    if (rc < 0) {
        g_free(name);
        return rc;
    }
    a->out_name = name;
    a->end.out_ino = attr.ino;
    o->p = g_malloc(CHUNK);
    if (a->spec->out_compression && !attempt_writes_candidates(a))
        o->compressor = compressor_create(a->spec->out_compression, store, o);
    return 0;
}

void output_add(struct output *o, const uint8_t *p, size_t n)
{
    if (!output_is_counted_by_task(o->a))
        (void)format_scan(&o->a->spec->records, &o->scan, p, n);
    o->lines = o->scan.records;
    o->added += n;
    if (o->compressor)
        compressor_write(o->compressor, p, n);
    else
        store(o, p, n);
}

int output_sync(struct output *o)
{
    if (o->synced == o->added)
        return o->error;
    o->synced = o->added;
    if (o->compressor)
        compressor_flush(o->compressor);
    write_out(o);
    if (!o->error)
        o->error = volume_fsync(o->file);
    return o->error;
}

int output_close(struct output *o)
{
    if (!o->file)
        return 0;
    if (o->compressor)
        compressor_close(TAKE(o->compressor));
    if (o->a->spec->each && !o->added) /* An empty part is left out, so it needs no frame. */
        o->n = 0;
    write_out(o);
    if (!o->error)
        o->error = volume_fsync(o->file);
    if (!o->error)
        o->error = volume_flush(o->file);
    volume_file_close(TAKE(o->file));
    g_free(TAKE(o->p));
    return o->error;
}
