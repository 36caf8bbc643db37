/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/inherit.h"

#include <errno.h>
#include <fcntl.h>
#include "mr/service/coord/coord_plan.h"
#include "mr/finished_files.h"

#define CHUNK        KIB(256) /* A longer line cannot be an argument. */
#define OLD_ROWS_MAX 1000

struct journal_transfer {
    const struct inheritance *x;
    struct arena arena;
    struct journal *all;
    GHashTable *by_path; /* item_key.path as struct bytes -> GPtrArray of entries; only for lines */
    struct enc share;    /* of the current target task */
    struct txn txn;
    size_t txn_rows, txn_bytes;
};

static void journal_transfer_finish(struct journal_transfer *jt)
{
    txn_finish(&jt->txn);
    enc_finish(&jt->share);
    arena_finish(&jt->arena);
}

/* --- finding the items of a task -------------------------------------------------------------- */

static void pass_on(struct journal_transfer *jt, const struct item_key *key)
{
    for (const struct journal_entry *found; (found = journal_claim(jt->all, key));) {
        if (found->state == ITEM_FAILED || (found->state == ITEM_SKIPPED && jt->x->retries))
            continue;
        struct journal_entry entry = *found;
        entry.failed_on = BYTES_NONE;
        enc_journal_entry(&jt->share, &entry);
        return;
    }
}

static void free_array(void *array)
{
    g_ptr_array_unref(array);
}

static void index_paths(struct journal_transfer *jt)
{
    for (guint i = 0; i < jt->all->entries->len; i++) {
        struct journal_entry *entry = jt->all->entries->pdata[i];
        const struct bytes path = bytes_of(entry->key.path, sizeof entry->key.path);
        if (!g_hash_table_contains(jt->by_path, &path))
            g_hash_table_insert(jt->by_path, g_memdup2(&path, sizeof path), g_ptr_array_new());
        g_ptr_array_add(g_hash_table_lookup(jt->by_path, &path), entry);
    }
}

/* A split of items begins and ends with a line. 0 or a negative errno. */
static int read_lines(struct journal_transfer *jt, const struct split_record *s,
                      struct volume_file *file)
{
    const char mark = format_mark(&jt->x->j->spec->format);
    g_autofree uint8_t *buf = g_malloc(CHUNK);
    for (uint64_t at = s->start; at < s->end;) {
        const int64_t n = volume_read(file, buf, MIN(CHUNK, s->end - at), at);
        if (n <= 0)
            return (int)n;
        const bool is_last = at + (uint64_t)n == s->end;
        size_t used = 0;
        while (used < (size_t)n) {
            const uint8_t *line = buf + used, *end = memchr(line, mark, (size_t)n - used);
            if (!end && !is_last)
                break;
            const size_t length = (size_t)((end ? end : buf + n) - line);
            const struct item_key key = item_key_of(s->path, bytes_of(line, length));
            pass_on(jt, &key);
            used += length + 1;
        }
        at += used ? used : (size_t)n;
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): g_autofree frees it */
    return 0;
}

/* A whole file may be compressed, so its task gets all entries of that path, and chooses among them. */
static int pass_on_lines(struct journal_transfer *jt, const struct split_record *s)
{
    const struct item_key any = item_key_of(s->path, BYTES_NONE);
    const struct bytes path = bytes_of(any.path, sizeof any.path);
    const GPtrArray *entries = g_hash_table_lookup(jt->by_path, &path);
    if (!entries)
        return 0;
    if (s->start == 0 && s->end == s->size) {
        for (guint i = 0; i < entries->len; i++)
            pass_on(jt, &((const struct journal_entry *)entries->pdata[i])->key);
        return 0;
    }
    struct source input CLEANUP(source_close) = {0};
    struct volume_file *file = NULL;
    int no = source_open(jt->x->volume, s->snapshot, &input);
    if (no == 0)
        no = volume_file_open(input.v, s->ino, O_RDONLY, jt->x->who, &file);
    if (no == 0)
        no = read_lines(jt, s, file);
    volume_file_close(file);
    if (no == -ENOENT ||
        no == -ESTALE) /* It was replaced just now, so the input is listed again. */
        return -ERR_BUSY;
    return no < 0 ? err_from_errno(-no) : 0;
}

static int find_share(struct journal_transfer *jt, const struct target_task *target)
{
    int rc = 0;
    enc_reset(&jt->share);
    for (uint32_t i = 0; i < target->n_splits && rc == 0; i++) {
        if (jt->x->j->spec->each == EACH_LINE) {
            rc = pass_on_lines(jt, &target->splits[i]);
            continue;
        }
        const struct item_key key = item_key_of_file(&target->splits[i]);
        pass_on(jt, &key);
    }
    return rc;
}

/* --- storing ---------------------------------------------------------------------------------- */

static int flush(struct journal_transfer *jt)
{
    const struct state *s = &jt->x->c->state;
    if (!jt->txn_rows)
        return 0;
    txn_version(&jt->txn, key_job(&jt->arena, s->shards, jt->x->j->name), jt->x->j->version);
    int rc = txn_run(s->client, &jt->txn, s->patience_ms, s->cancel);
    txn_reset(&jt->txn);
    jt->txn_rows = jt->txn_bytes = 0;
    return rc;
}

static struct bytes key_of_row(struct journal_transfer *jt, const struct task_record *t, uint32_t n)
{
    return key_journal(&jt->arena, jt->x->c->state.shards, jt->x->j->name, jt->x->j->rec.epoch,
                       t->index, generation_of_restart(t->started), n);
}

/* A task that has not run since its last restart has rows of the same generation. */
static int store_share(struct journal_transfer *jt, const struct task_record *t)
{
    struct bytes rest = arena_copy(&jt->arena, enc_view(&jt->share));
    int rc = 0;
    txn_delete_range(&jt->txn, key_of_row(jt, t, 1), key_of_row(jt, t, UINT32_MAX), OLD_ROWS_MAX);
    for (uint32_t n = 0; rc == 0; n++) {
        const size_t size = MIN(rest.n, JOURNAL_ROW_BYTES);
        txn_put(&jt->txn, key_of_row(jt, t, n), bytes_of(rest.p, size));
        jt->txn_bytes += size;
        if (++jt->txn_rows == RECORDS_PER_TXN || jt->txn_bytes >= JOURNAL_ROW_BYTES)
            rc = flush(jt);
        if (size == rest.n)
            break;
        rest = bytes_of(rest.p + size, rest.n - size);
    }
    return rc;
}

int inherit_items(const struct inheritance *x, const struct target_task *targets, size_t n)
{
    struct journal *all CLEANUP(journal_destroy) = journal_create();
    g_autoptr(GHashTable) by_path =
        g_hash_table_new_full(bytes_key_hash, bytes_key_equal, g_free, free_array);
    struct journal_transfer jt __attribute__((cleanup(journal_transfer_finish))) = {
        .x = x, .all = all, .by_path = by_path};
    int rc = 0;
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = journal_rows_load(&x->c->state, &jt.arena, x->j->name, x->j->rec.epoch, targets[i].old,
                               all);
    for (guint i = 0; x->carried && i < x->carried->len; i++) {
        const struct finished_file *f = &g_array_index(x->carried, struct finished_file, i);
        if (f->entry.id)
            journal_add(all, &f->entry);
    }
    if (x->j->spec->each == EACH_LINE)
        index_paths(&jt);
    for (size_t i = 0; i < n && rc == 0 && all->entries->len; i++) {
        rc = find_share(&jt, &targets[i]);
        if (rc == 0)
            rc = store_share(&jt, targets[i].old);
    }
    return rc < 0 ? rc : flush(&jt);
}

int inherit_and_restart(struct coord *c, const struct coord_job *j, struct state_task *t,
                        GHashTable *dropped)
{
    struct journal *own CLEANUP(journal_destroy) = journal_create();
    const struct inheritance x = {c, j};
    struct journal_transfer jt __attribute__((cleanup(journal_transfer_finish))) = {&x};
    int rc = journal_rows_load_current(&c->state, &jt.arena, j->name, j->rec.epoch, &t->rec, own);
    for (guint i = 0; i < own->entries->len; i++) {
        struct journal_entry entry = *(const struct journal_entry *)own->entries->pdata[i];
        struct enc files CLEANUP(enc_finish) = {0};
        struct journal_file f;
        for (struct dec d = dec_of(entry.files); dec_journal_file(&d, &f);)
            if (!dropped || !g_hash_table_contains(dropped, &f.ino))
                enc_journal_file(&files, &f);
        entry.files = enc_view(&files);
        enc_journal_entry(&jt.share, &entry);
    }
    if (rc == 0)
        rc = store_share(&jt, &t->rec);
    if (rc < 0 || (rc = flush(&jt)) < 0)
        return rc;
    task_restart(&t->rec);
    t->changed = true;
    return 0;
}
