/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the small files of a map's input whole, each with its attributes, in place of opening them. */
#include "mr/service/worker/feed_impl.h"

#define BATCH_FILES 128
#define BATCH_BYTES KIB(512)

struct small_inputs {
    unsigned files_max;
    uint32_t first, n; /* the splits that `files` has */
    struct volume_small_file files[BATCH_FILES];
    enum { LIVE_UNASKED, LIVE_KNOWN, LIVE_FAILED } live_state;
    struct volume_small_file
        live[BATCH_FILES]; /* the same files outside the snapshot, without contents */
    uint8_t contents[BATCH_BYTES];
};

struct small_inputs *small_inputs_create(const struct spec *s)
{
    struct small_inputs *b = g_new(struct small_inputs, 1);
    b->files_max = feed_batches(s) ? BATCH_FILES : 1;
    b->first = b->n = 0;
    return b;
}

static bool is_small(const struct split_record *s)
{
    return s->start == 0 && s->end == s->size && s->size <= FS_INODE_STRIPE;
}

bool small_inputs_has(const struct small_inputs *b, uint32_t i)
{
    return i >= b->first && i - b->first < b->n;
}

static bool read_batch(struct feeder *f, uint32_t first)
{
    struct small_inputs *b = f->small_inputs;
    size_t used = 0;
    b->first = first;
    b->live_state = LIVE_UNASKED;
    for (b->n = 0; b->n < b->files_max && first + b->n < f->n_splits; b->n++) {
        const struct split_record *s = &f->splits[first + b->n];
        if (!is_small(s) || s->snapshot != f->splits[first].snapshot ||
            s->size > BATCH_BYTES - used)
            break;
        b->files[b->n] =
            (struct volume_small_file){.ino = s->ino, .p = b->contents + used, .n = s->size};
        used += s->size;
    }
    if (volume_read_small_files(f->volume, b->files, b->n) == 0)
        return true;
    const bool was_batch = b->n > 1;
    b->n = 0;
    if (!was_batch)
        return false;
    b->files_max = 1; /* a shard has moved, a link is slow, or one file is damaged */
    return read_batch(f, first);
}

const struct volume_small_file *small_inputs_get(struct feeder *f, uint32_t i)
{
    struct small_inputs *b = f->small_inputs;
    if (!is_small(&f->splits[i]) || (!small_inputs_has(b, i) && !read_batch(f, i)))
        return NULL;
    const struct volume_small_file *file = &b->files[i - b->first];
    return file->error ? NULL : file;
}

static bool read_live(struct small_inputs *b, struct volume *live)
{
    if (b->live_state == LIVE_UNASKED) {
        for (uint32_t i = 0; i < b->n; i++)
            b->live[i] = (struct volume_small_file){.ino = b->files[i].ino};
        b->live_state = volume_read_small_files(live, b->live, b->n) ? LIVE_FAILED : LIVE_KNOWN;
    }
    return b->live_state == LIVE_KNOWN;
}

int small_inputs_live_attr(struct feeder *f, fs_ino ino, struct volume_attr *ret)
{
    struct small_inputs *b = f->small_inputs;
    uint32_t i = 0;
    while (i < b->n && b->files[i].ino != ino)
        i++;
    if (i == b->n || !read_live(b, volume_live(f->volume)))
        return volume_getattr(volume_live(f->volume), ino, ret);
    *ret = b->live[i].attr;
    return b->live[i].error;
}
