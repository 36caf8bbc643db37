/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/log_files.h"

int log_files_error(struct log_files *l, int err, uint64_t seq)
{
    return errmsg_set(l->msg, err, "read segment %016" G_GINT64_MODIFIER "x in %s: %s", seq,
                      l->pool->dir, err_text(err));
}

int log_files_open(struct log_files *l, uint64_t seq)
{
    int err = reader_init(&l->reader, l->pool->disk, l->pool->dir, seq);
    return err < 0 ? log_files_error(l, err, seq) : 0;
}

int log_files_close(struct log_files *l)
{
    int err = l->reader.err < 0 ? log_files_error(l, l->reader.err, l->reader.seq) : 0;
    reader_finish(&l->reader);
    return err;
}

static void note_name(void *arg, const char *name)
{
    struct log_files *l = arg;
    struct found f = {.seq = segment_parse_name(name)};
    if (f.seq > 0)
        g_array_append_val(l->all, f);
}

static gint by_seq(gconstpointer a, gconstpointer b)
{
    const struct found *x = a, *y = b;
    return (x->seq > y->seq) - (x->seq < y->seq);
}

static int list_segments(struct log_files *l)
{
    struct disk *d = l->pool->disk;
    int err = d->ops->list(d, l->pool->dir, note_name, l);
    if (err < 0)
        return errmsg_set(l->msg, err, "list %s: %s", l->pool->dir, err_text(err));
    g_array_sort(l->all, by_seq);
    if (l->all->len > 0)
        l->pool->next_seq = log_files_at(l, l->all->len - 1)->seq + 1;
    return 0;
}

/* What the file holds, by its first batch. */
static int classify(struct log_files *l, struct found *file)
{
    int err = log_files_open(l, file->seq);
    if (err < 0)
        return err;
    struct batch b = {0};
    enum batch_verdict v = reader_head(&l->reader, 0, &b);
    if (v == BATCH_OTHER && b.seq > file->seq) {
        replay_damage(l->replay,
                      "file %016" G_GINT64_MODIFIER "x%s holds segment %016" G_GINT64_MODIFIER "x",
                      file->seq, WAL_SEGMENT_SUFFIX, b.seq);
        l->pool->next_seq = MAX(l->pool->next_seq, b.seq + 1); /* that one was used, too */
        replay_damaged_in(l->replay, b.seq);
    }
    file->size = l->reader.size;
    file->holds = v == BATCH_OTHER ? b.seq : 0;
    file->headed = v == BATCH_OK;
    file->first = file->headed ? b.number : 0;
    file->in_use = file->headed && reader_whole(&l->reader, &b);
    file->unsure = !file->in_use;
    file->behind = WAL_BLOCK;
    file->unreadable = l->reader.n_blind > 0;
    if (file->headed && file->unsure) {
        file->heads_whole = reader_heads_whole(&l->reader, &b);
        file->unreadable = reader_unreadable(&l->reader, reader_records(&l->reader, &b));
        file->behind = file->heads_whole ? batch_length(b.bytes) : WAL_BLOCK;
    }
    file->is_failing = l->reader.unreadable != NULL;
    err = log_files_close(l);
    if (err == 0 && v == BATCH_NEWER)
        err = errmsg_set(l->msg, -ERR_FORMAT,
                         "%s/%016" G_GINT64_MODIFIER "x%s has log format %u, this version of "
                         "raftfs knows %u: use the newer version that wrote it",
                         l->pool->dir, file->seq, WAL_SEGMENT_SUFFIX, b.version, WAL_VERSION);
    return err;
}

/* A first batch that is not whole was torn, unless a batch stands behind it. */
static int look_behind(struct log_files *l, struct found *file)
{
    int err = log_files_open(l, file->seq);
    if (err < 0)
        return err;
    struct batch b;
    file->in_use = reader_find(&l->reader, file->behind, file->headed ? file->first + 1 : 0, &b);
    if (file->in_use && !file->headed)
        file->first = b.number;
    file->unreadable |= l->reader.n_blind > 0;
    return log_files_close(l);
}

const struct found *log_files_next_in_use(const struct log_files *l, uint64_t seq)
{
    for (guint i = 0; i < l->all->len; i++)
        if (log_files_at(l, i)->seq > seq && log_files_at(l, i)->in_use)
            return log_files_at(l, i);
    return NULL;
}

/* For a file whose first batch is not whole. The later files are settled. */
static int settle(struct log_files *l, struct found *file)
{
    const struct found *next = log_files_next_in_use(l, file->seq);
    file->in_use = file->heads_whole && next && next->headed && next->first == file->first + 1;
    int err = file->in_use ? 0 : look_behind(l, file);
    file->lost = file->unreadable && !(file->in_use && file->headed);
    if (err < 0 || file->in_use)
        return err;
    l->torn |= file->headed && !file->lost;
    if (!file->lost)
        return 0;
    if (!next)
        return log_files_error(l, -ERR_IO, file->seq);
    file->in_use = true; /* it may have been, and all of it is skipped */
    file->headed = false;
    file->first = next->first;
    return 0;
}

/* Each file is searched that does not begin as one in use: what a start before this one had found
 * ready may still be there (its removal was lost with the power), though later ones are in use. */
static int classify_all(struct log_files *l)
{
    int err = 0;
    for (guint i = 0; err == 0 && i < l->all->len; i++)
        err = classify(l, log_files_at(l, i));
    for (guint i = l->all->len; err == 0 && i-- > 0;)
        if (log_files_at(l, i)->unsure)
            err = settle(l, log_files_at(l, i));
    return err;
}

int log_files_find(struct log_files *l)
{
    int err = list_segments(l);
    return err < 0 ? err : classify_all(l);
}
