/* SPDX-License-Identifier: Apache-2.0 */
/* Reads many small files for a job, each with its inode, in one request for each group. */
#include "fs/file/file.h"

/* A request for several shards gets no answer if one of them has moved. */
#define PATIENCE_MS 1000

struct request {
    struct txn t;
    unsigned group, shard; /* of its first file */
    bool is_started;
};

/* One file of a round. */
struct wanted {
    struct volume_small_file *file;
    fs_ino content_id; /* as last known */
    struct request *request;
    unsigned inode_at; /* among the reads of that; the blocks follow */
};

static void request_destroy(void *request)
{
    struct request *q = request;
    txn_finish(&q->t);
    g_free(q);
}

/* The client counts shards that it has not located as group 0, which is wrong unless shard 0 is there, too. */
static struct request *request_for(struct volume *v, GPtrArray *requests, unsigned shard)
{
    const unsigned group = client_group(v->client, (uint16_t)shard);
    const bool is_located = group != 0 || client_group(v->client, 0) == 0;
    for (guint i = 0; i < requests->len; i++) {
        struct request *q = requests->pdata[i];
        if ((is_located ? q->group == group : q->shard == shard) &&
            q->t.m.n_reads + 1 + BLOCKS_WITH_INODE <= TXN_READS_MAX)
            return q;
    }
    struct request *q = g_new(struct request, 1);
    *q = (struct request){.t.leased = true, .group = group, .shard = shard};
    g_ptr_array_add(requests, q);
    return q;
}

static void add_reads(struct volume *v, GPtrArray *requests, struct wanted *w)
{
    const struct volume_small_file *f = w->file;
    ASSERT(f->n <= FS_INODE_STRIPE);
    w->request = request_for(v, requests, ino_shard(f->ino));
    w->inode_at = txn_get_part(&w->request->t, KEY(key_inode(f->ino)), 0, INODE_SIZE);
    for (size_t at = 0; at < f->n; at += FS_BLOCK)
        txn_get_part(
            &w->request->t,
            KEY(schema_block_key(content_default(w->content_id), at / FS_BLOCK, v->shards)), 0,
            MIN(f->n - at, FS_BLOCK));
}

static int run_requests(struct volume *v, GPtrArray *requests)
{
    const uint64_t session = volume_session(v);
    int rc = 0;
    if (requests->len == 1)
        return volume_run_reads(v, &((struct request *)requests->pdata[0])->t);
    for (guint i = 0; i < requests->len && rc == 0; i++) {
        struct request *q = requests->pdata[i];
        rc = volume_start(v, &q->t, session);
        q->is_started = rc == 0;
    }
    for (guint i = 0; i < requests->len; i++) {
        struct request *q = requests->pdata[i];
        if (!q->is_started)
            break;
        if (rc) /* the others are of no use, and must not add their timeouts */
            (void)volume_thread_patience(1);
        const int got = volume_wait(v, &q->t, session);
        if (rc == 0)
            rc = got == 0 && q->t.reply.n_reads != q->t.m.n_reads ? -EIO : got;
    }
    return rc > 0 ? -EIO : rc;
}

/* False: the blocks lie under another content id, which w now has. */
static bool take_results(struct wanted *w)
{
    struct volume_small_file *f = w->file;
    const struct kv_result *result = &w->request->t.reply.reads[w->inode_at];
    struct inode n;
    f->error = result->version ? inode_decode(f->ino, result->value, &n) : -ESTALE;
    if (f->error == 0 && n.nlink == 0) /* its blocks may be gone */
        f->error = -ESTALE;
    if (f->error)
        return true;
    if (inode_content_id(&n) != w->content_id) {
        w->content_id = inode_content_id(&n);
        return false;
    }
    for (size_t at = 0; at < f->n; at += FS_BLOCK) {
        const struct bytes block = (++result)->value;
        const size_t room = MIN(f->n - at, FS_BLOCK), stored = MIN(block.n, room);
        if (stored)
            memcpy(f->p + at, block.p, stored);
        memset(f->p + at + stored, 0, room - stored);
    }
    inode_to_attr(&n, &f->attr);
    f->is_near = w->request->t.near;
    return true;
}

/* Leaves those in `wanted` that must be read again, and their number in *n. */
static int read_round(struct volume *v, struct wanted *wanted, unsigned *n)
{
    g_autoptr(GPtrArray) requests = g_ptr_array_new_with_free_func(request_destroy);
    unsigned left = 0;
    for (unsigned i = 0; i < *n; i++)
        add_reads(v, requests, &wanted[i]);
    const int rc = run_requests(v, requests);
    for (unsigned i = 0; i < *n && rc == 0; i++)
        if (!take_results(&wanted[i]))
            wanted[left++] = wanted[i];
    *n = left;
    return rc;
}

int volume_read_small_files(struct volume *v, struct volume_small_file *files, unsigned n)
{
    struct wanted *wanted = g_new(struct wanted, n);
    const struct patience before = n > 1 ? patience_begin(PATIENCE_MS) : (struct patience){0};
    int rc = 0;
    for (unsigned i = 0; i < n; i++)
        wanted[i] = (struct wanted){.file = &files[i], .content_id = files[i].ino};
    for (unsigned left = n; left > 0 && rc == 0;)
        rc = read_round(v, wanted, &left);
    if (n > 1)
        patience_end(before);
    g_free(wanted);
    return rc;
}
