/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/base_copies.h"

#include <fcntl.h>
#include "cluster/backup/chain.h"
#include "cluster/base/codec.h"

struct base_file {
    struct stream *stream; /* NULL: not opened yet */
    struct moment_row row; /* at which it stands */
    int status;            /* of stream_open or the last stream_next */
};

struct base_copies {
    const struct backup_head *base;
    const char *const *paths;
    const struct backup_key *key;
    struct base_file files[CHAIN_MAX];
};

struct base_copies *base_copies_create(const struct backup_head *base, const char *const *paths,
                                       const struct backup_key *key)
{
    struct base_copies *b = g_new0(struct base_copies, 1);
    b->base = base;
    b->paths = paths;
    b->key = key;
    return b;
}

void base_copies_destroy(struct base_copies *b)
{
    if (!b)
        return;
    for (unsigned i = 0; i < CHAIN_MAX; i++)
        stream_close(b->files[i].stream);
    g_free(b);
}

/* The file that has the shard's rows; NULL: it cannot be opened. */
static struct base_file *find_file(struct base_copies *b, unsigned shard)
{
    uint64_t id = b->base->id;
    for (unsigned i = 0; i < CHAIN_MAX && b->paths[i]; i++) {
        struct base_file *f = &b->files[i];
        if (!f->stream && f->status == 0)
            f->status = stream_open(b->paths[i], open(b->paths[i], O_RDONLY | O_CLOEXEC), b->key,
                                    &f->stream, NULL);
        if (!f->stream || stream_head(f->stream)->id != id)
            return NULL;
        stream_seek_copies(f->stream);
        if (head_has(stream_head(f->stream), shard))
            return f;
        id = stream_head(f->stream)->base;
    }
    return NULL;
}

bool base_copies_may_have(struct base_copies *b, struct bytes key)
{
    unsigned shard = get_be16(key.p);
    if (!b->base->shares[shard])
        return false;
    struct base_file *f = find_file(b, shard);
    while (f && f->status == 0 && bytes_cmp(f->row.key, key) < 0)
        f->status = stream_next(f->stream, &f->row, NULL);
    if (!f || f->status < 0)
        return true;
    return f->status == 0 && f->row.source.n > 0 && bytes_eq(f->row.key, key);
}
