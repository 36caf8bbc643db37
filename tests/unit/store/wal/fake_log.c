/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/store/wal/fake_log.h"

#include <inttypes.h>
#include <stdio.h>
#include "cluster/base/codec.h"
#include "cluster/store/wal/format.h"
#include "cluster/store/wal/side_files.h"

void log_init(struct log *l)
{
    *l = (struct log){.placed = g_array_new(FALSE, FALSE, sizeof(struct wal_placement))};
    rng_seed(&l->ids, t_seed());
    fake_disk_init(&l->disk, t_seed());
    model_init(&l->model);
    T_OK_MSG(log_open(l), &l->msg);
}

void log_finish(struct log *l)
{
    log_close(l);
    fake_disk_finish(&l->disk);
    model_finish(&l->model);
    g_array_free(l->placed, TRUE);
}

static void on_placed(void *arg, const struct wal_placement *p)
{
    g_array_append_val(((struct log *)arg)->placed, *p);
}

int log_open(struct log *l)
{
    const struct wal_options options = {
        .segment_bytes = SEGMENT_BYTES,
        .side_file_bytes = SIDE_FILE_BYTES,
        .rng = &l->ids,
        .placed = on_placed,
        .arg = l,
    };
    int err = wal_open(&l->disk.disk, LOG_DIR, &options, &l->w, &l->rec, &l->msg);
    if (err == 0)
        wal_restate_groups(l->w, true);
    return err;
}

void log_close(struct log *l)
{
    wal_close(TAKE(l->w));
    l->disk.work = NULL;
    wal_recovery_finish(&l->rec);
}

void log_restart(struct log *l)
{
    log_close(l);
    fake_disk_crash(&l->disk, FAKE_LOSE_ALL);
    T_OK_MSG(log_open(l), &l->msg);
}

static void on_done(void *arg, int err)
{
    *(int *)arg = err;
}

void log_begin(struct log *l, int *ret)
{
    *ret = 1;
    wal_submit(l->w, on_done, ret);
}

int log_submit(struct log *l)
{
    int result;
    log_begin(l, &result);
    return result;
}

void log_append(struct log *l, uint32_t gid, unsigned n)
{
    model_append(&l->model, l->w, gid, 1, n);
    T_OK(log_submit(l));
}

void log_fill_segments(struct log *l, uint32_t gid, unsigned segments)
{
    uint64_t until = wal_bytes(l->w) + segments * SEGMENT_BYTES;
    while (wal_bytes(l->w) < until)
        log_append(l, gid, 3);
}

void log_is_as_modelled(struct log *l)
{
    char why[200] = "";
    if (!model_is(&l->model, &l->rec, why, sizeof(why)))
        fail_msg("%s", why);
    assert_false(l->rec.damaged);
}

const struct wal_group *log_found(struct log *l, uint32_t gid)
{
    for (size_t i = 0; i < l->rec.n_groups; i++)
        if (l->rec.groups[i].gid == gid)
            return &l->rec.groups[i];
    fail_msg("group %u was not found", gid);
    return NULL;
}

GByteArray *log_segment(struct log *l, uint64_t seq)
{
    char path[100];
    snprintf(path, sizeof(path), LOG_DIR "/%016" PRIx64 ".seg", seq);
    return fake_disk_bytes(&l->disk, path);
}

uint64_t log_batch_at(struct log *l, uint64_t seq, uint64_t number)
{
    const GByteArray *b = log_segment(l, seq);
    for (uint64_t at = 0; b && at < b->len; at += WAL_BLOCK) {
        const struct wal_batch_head *h = (const struct wal_batch_head *)(b->data + at);
        if (memcmp(h->magic, WAL_MAGIC, 8) == 0 && get_le64(h->seq) == seq &&
            get_le64(h->number) == number)
            return at;
    }
    fail_msg("no batch %" PRIu64 " in segment %" PRIu64, number, seq);
    return 0;
}

/* --- side files ------------------------------------------------------------------------------- */

struct wal_placement log_last_placed(const struct log *l)
{
    assert_true(l->placed->len > 0);
    return g_array_index(l->placed, struct wal_placement, l->placed->len - 1);
}

struct wal_placement log_append_paged(struct log *l, uint32_t gid)
{
    model_append(&l->model, l->w, gid, MODEL_PAGED_TERM, 1);
    T_OK(log_submit(l));
    return log_last_placed(l);
}

void log_use_sides(struct log *l, uint32_t gid)
{
    wal_use_side_files(l->w, true);
    log_append_paged(l, gid);
}

void log_idle(struct log *l)
{
    for (unsigned i = 0; i < SIDE_IDLE_CALLS; i++)
        wal_house(l->w);
}

void log_empty_batch(struct log *l)
{
    model_hard(&l->model, l->w, 0, l->model.groups[0].term, l->model.groups[0].vote);
    T_OK(log_submit(l));
}

void log_flush(struct log *l, uint32_t gid)
{
    model_flushed(&l->model, l->w, gid, model_last(&l->model, gid));
    T_OK(log_submit(l));
}

GByteArray *log_side(struct log *l, uint64_t file, bool archived)
{
    g_autofree char *path = side_path(LOG_DIR, file, archived);
    return fake_disk_bytes(&l->disk, path);
}
