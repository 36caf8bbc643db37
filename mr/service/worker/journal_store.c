/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Completes and stores the journal that a task of `each` has reported (TASK_JOURNAL). The task runs as the job's user,
 * so all inodes come from the worker's own knowledge. A winner also links the files of the items that it has taken
 * over, so the result of a task still consists of the files of one attempt.
 */
#include "mr/service/worker/attempt_impl.h"

#include "mr/failing_nodes.h"
#include "mr/resume.h"

#define STORED_MAX (8 * JOURNAL_BYTES_MAX) /* of the journal, and of all checkpoints */

struct recorder {
    struct attempt *a;
    uint64_t printed; /* by all items; a header row may precede that in the output */
    uint64_t part_version;
    struct enc entries;
    GArray *adopted; /* of struct journal_file */
};

/* False: one of them was not stored. */
static bool find_files(const struct attempt *a, struct bytes named, struct enc *found)
{
    struct journal_file f;
    for (struct dec d = dec_of(named); dec_journal_file(&d, &f);) {
        const struct journal_file *stored = g_hash_table_lookup(a->journal.stored, &f.name);
        if (!stored)
            return false;
        enc_journal_file(found, stored);
    }
    return true;
}

static void adopt_files(struct recorder *r, struct bytes files, struct enc *found)
{
    struct journal_file f;
    enc_raw(found, files.p, files.n);
    for (struct dec d = dec_of(files); dec_journal_file(&d, &f);)
        g_array_append_val(r->adopted, f);
}

/* False: the attempt's output does not have it, because it went to the reduces. */
static bool find_printed(const struct recorder *r, struct journal_entry *x)
{
    const struct attempt *a = r->a;
    if (x->printed && (r->printed > a->journal.output_bytes || x->printed > r->printed ||
                       x->offset > r->printed - x->printed))
        return false;
    x->part = a->end.out_ino;
    x->part_version = r->part_version;
    x->offset = x->printed ? x->offset + a->journal.output_bytes - r->printed : 0;
    return true;
}

/* Lists the nodes on which the item has failed and not succeeded, and counts a finished item against them. */
static void list_nodes(struct attempt *a, const struct journal_entry *before, enum item_state now,
                       struct enc *nodes)
{
    for (struct dec d = dec_of(before->failed_on); d.n >= sizeof(uint32_t);) {
        const uint32_t node = dec_u32(&d);
        char counter[FAILING_NODE_COUNTER_MAX];
        if (node == a->s->o.node && before->state == ITEM_FAILED)
            continue;
        enc_u32(nodes, node);
        if (now == ITEM_DONE)
            attempt_count(a, bytes_str(failing_node_counter(counter, node)), 1, false);
    }
    if (now == ITEM_FAILED)
        enc_u32(nodes, a->s->o.node);
}

/* So the final entry of an item replaces that of its checkpoint. */
static uint64_t id_at(const struct attempt *a, uint64_t position)
{
    return (a->journal.first_id + 2 * position) | 1;
}

static void record(struct recorder *r, struct journal_entry x, uint64_t position)
{
    struct enc files CLEANUP(enc_finish) = {0}, nodes CLEANUP(enc_finish) = {0};
    const struct journal_entry first = {.id = id_at(r->a, position), .state = ITEM_FAILED};
    const struct journal_entry *before = journal_find(r->a->journal.earlier, x.id);
    if (!before)
        before = &first;
    list_nodes(r->a, before, x.state, &nodes);
    if (before->state == ITEM_DONE)
        adopt_files(r, before->files, &files);
    else if (!find_files(r->a, x.files, &files))
        return;
    x.id = before->id;
    x.files = enc_view(&files);
    x.failed_on = enc_view(&nodes);
    if (find_printed(r, &x))
        enc_journal_entry(&r->entries, &x);
}

static int find_part_version(struct recorder *r)
{
    struct volume_attr attr;
    int no = volume_getattr(r->a->door->volume, r->a->end.out_ino, &attr);
    if (no < 0)
        return err_from_errno(-no);
    r->part_version = attr.data_version;
    return 0;
}

static int put_rows(struct attempt *a, struct bytes all)
{
    int rc = 0;
    for (size_t at = 0; at < all.n && rc == 0; at += JOURNAL_ROW_BYTES) {
        const struct bytes key =
            key_journal(&a->arena, a->state.shards, attempt_job(a), a->epoch, a->task,
                        generation_of_attempt(a->number), a->journal.rows++);
        rc = state_put_once(&a->state, attempt_job(a), &a->rec, key,
                            bytes_of(all.p + at, MIN(all.n - at, JOURNAL_ROW_BYTES)));
    }
    return rc;
}

static int store(struct attempt *a, struct dec report, bool wins)
{
    g_autoptr(GArray) adopted = g_array_new(FALSE, FALSE, sizeof(struct journal_file));
    struct recorder r = {a, dec_u64(&report), .adopted = adopted};
    struct journal_entry x;
    int rc = wins ? 0 : attempt_extra(a);
    if (rc == 0 && r.printed && a->end.out_ino)
        rc = find_part_version(&r);
    for (uint64_t i = 0; rc == 0 && dec_journal_entry(&report, &x); i++) {
        record(&r, x, i);
        if (r.entries.n > STORED_MAX || adopted->len > EXTRA_MAX)
            rc = attempt_failed(a, -ERR_TOO_BIG, "the task has reported too many items");
    }
    if (rc == 0 && wins)
        rc = attempt_extra_adopt(a, (const struct journal_file *)(void *)adopted->data,
                                 adopted->len);
    a->journal.saved |= rc == 0 && !wins;
    if (rc == 0 && (!wins || spec_is_resumable(a->spec)))
        rc = put_rows(a, enc_view(&r.entries));
    enc_finish(&r.entries);
    return rc;
}

int attempt_store_journal(struct attempt *a, int rc)
{
    if (!a->journal.earlier || (rc < 0 && !a->journal.complete))
        return rc;
    if (!a->journal.complete)
        return attempt_failed(a, -ERR_FAILED, "the task ended without a list of its items");
    struct dec report = dec_of(enc_view(&a->journal.report));
    const bool defers = dec_u8(&report) && rc < 0;
    if (defers) /* Nothing has failed, unless storing does. */
        a->end.state = ATTEMPT_RUNNING;
    const int stored = store(a, report, rc == 0);
    if (defers && stored == 0)
        a->end.state = ATTEMPT_DEFERRED;
    else if (defers)
        a->end.text = BYTES_NONE;
    return rc < 0 ? rc : stored;
}

/* --- checkpoints ------------------------------------------------------------------------------ */

/* Items that the attempt has taken over are saved already. */
static void record_if_new(struct recorder *r, struct journal_entry x, uint64_t position)
{
    struct enc files CLEANUP(enc_finish) = {0};
    const struct journal_entry *before = journal_find(r->a->journal.earlier, x.id);
    if (x.state != ITEM_DONE || (before && before->state == ITEM_DONE) ||
        !find_files(r->a, x.files, &files) || !find_printed(r, &x))
        return;
    x.id = before ? before->id : id_at(r->a, position);
    x.files = enc_view(&files);
    x.failed_on = BYTES_NONE;
    enc_journal_entry(&r->entries, &x);
}

int attempt_store_checkpoint(struct attempt *a, struct bytes checkpoint, struct output *o)
{
    if (!a->journal.earlier || !spec_is_resumable(a->spec))
        return 0;
    struct dec d = dec_of(checkpoint);
    const uint64_t header = dec_u64(&d);
    struct recorder r = {a, o->added - MIN(header, o->added), JOURNAL_PART_OPEN};
    a->journal.output_bytes = o->added;
    for (struct journal_entry x; dec_journal_entry(&d, &x);)
        record_if_new(&r, x, a->journal.checkpointed++);
    a->journal.checkpoint_bytes += r.entries.n;
    const bool stores =
        r.entries.n && a->journal.checkpoint_bytes <= STORED_MAX && output_sync(o) == 0;
    a->journal.saved |= stores;
    int rc = stores ? put_rows(a, enc_view(&r.entries)) : 0;
    enc_finish(&r.entries);
    attempt_touch(a); /* Waiting for the cluster must not time out an item. */
    return rc;
}
