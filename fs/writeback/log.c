/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The log: a queue of batches, and the thread that sends them one at a time. So the cluster always has a
 * prefix of the mount's changes. If a batch is refused, it and all later ones are lost.
 */
#include "fs/writeback/writeback_impl.h"

#include <inttypes.h>
#include "cluster/base/log.h"
#include "cluster/client/loss_report.h"
#include "fs/saved/records.h"
#include "fs/saved/resume.h"

#define BATCHES_MAX   8
#define RETRY_NS      MILLISECONDS(100)
#define LOST_NAMES    5
#define LOST_NAME_MAX 40

struct log_batch {
    struct batch *writes;
    uint64_t number, session, began_ns;
    unsigned changes;
    GArray *inos;       /* whose keys it writes */
    GPtrArray *records; /* the same, as SAVED_LOGGED_INODE */
    bool sent;          /* the sender's: at least once, */
    uint64_t seq;       /* the last time with this number */
};

static struct log_batch *oldest(const struct writeback *wb)
{
    return wb->log.batches.head ? wb->log.batches.head->data : NULL;
}

static void log_batch_destroy(void *p)
{
    struct log_batch *b = p;
    batch_destroy(b->writes);
    g_array_free(b->inos, TRUE);
    g_ptr_array_unref(b->records);
    g_free(b);
}

static bool writes_inode(const struct log_batch *b, fs_ino ino)
{
    for (guint i = b->inos->len; i > 0; i--)
        if (g_array_index(b->inos, fs_ino, i - 1) == ino)
            return true;
    return false;
}

/* --- appending and waiting -------------------------------------------------------------------- */

/* Changes of an earlier session must land or be lost first. */
bool log_has_space(const struct writeback *wb, uint64_t session)
{
    const struct log_batch *b = oldest(wb);
    return !b || (wb->log.batches.length < BATCHES_MAX && b->session == session &&
                  clock_mono_ns() - b->began_ns < wb->tuning.log_age_ns);
}

static struct log_batch *begin_batch(struct writeback *wb, uint64_t session)
{
    struct log_batch *b = g_new0(struct log_batch, 1);
    b->writes = batch_create();
    b->number = ++wb->log.last;
    b->session = session;
    b->began_ns = clock_mono_ns();
    b->inos = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    b->records = g_ptr_array_new_with_free_func(saved_remove);
    g_queue_push_tail(&wb->log.batches, b);
    pthread_cond_signal(&wb->log.wake);
    return b;
}

uint64_t log_append(struct writeback *wb, const struct writeback_change *change)
{
    const struct batch_entry entry = {change->evaluation.writes, change->evaluation.n_writes,
                                      change->fences, change->n_fences};
    struct log_batch *b = g_queue_peek_tail(&wb->log.batches);
    if (!b || (wb->log.sending && b == oldest(wb)) || !batch_fits(b->writes, &entry))
        b = begin_batch(wb, change->session);
    batch_add(b->writes, &entry);
    b->changes++;
    wb->log.record->pending++;
    for (unsigned i = 0; i < change->footprint.n; i++) {
        const struct named_inode *n = &change->footprint.inodes[i];
        if (!(n->uses & USE_WRITTEN) || writes_inode(b, n->ino))
            continue;
        g_array_append_val(b->inos, n->ino);
        g_ptr_array_add(b->records,
                        saved_add(wb->log.saved, SAVED_LOGGED_INODE, &n->ino, sizeof(n->ino)));
    }
    if (change->t->receipt) {
        change->t->receipt->seq = b->number;
        saved_order();
        change->t->receipt->state = RECEIPT_BATCHED;
    }
    wb->stats.logged++;
    return b->number;
}

/* A range stands for all keys of its inode. */
static bool writes_key(const struct log_batch *b, struct bytes key, struct bytes hi)
{
    if (hi.n == 0)
        return batch_writes(b->writes, key);
    return key.n >= KEY_INODE_END && writes_inode(b, get_be64(key.p + 3));
}

uint64_t log_last_batch_of(const struct writeback *wb, const struct msg_txn *read)
{
    for (const GList *l = wb->log.batches.tail; l; l = l->prev) {
        const struct log_batch *b = l->data;
        for (uint32_t i = 0; i < read->n_compares; i++)
            if (writes_key(b, read->compares[i].key, read->compares[i].hi))
                return b->number;
        for (uint32_t i = 0; i < read->n_reads; i++)
            if (writes_key(b, read->reads[i].key, read->reads[i].hi))
                return b->number;
    }
    return 0;
}

void log_hurry(struct writeback *wb, uint64_t batch)
{
    if (batch <= wb->log.awaited || batch <= wb->log.landed)
        return;
    wb->log.awaited = batch;
    pthread_cond_signal(&wb->log.wake);
}

int log_await(struct writeback *wb, const struct writeback_caller *caller, uint64_t batch)
{
    int rc = 0;
    if (!caller->background)
        log_hurry(wb, batch);
    while (rc == 0 && wb->log.landed < batch)
        rc = writeback_wait(wb, caller, 0);
    return rc;
}

int log_drain(struct writeback *wb, const struct writeback_caller *caller)
{
    uint64_t resumptions = wb->log.resumptions;
    int rc = log_await(wb, caller, wb->log.last);
    return wb->log.lost || wb->log.resumptions != resumptions ? 1 : rc;
}

int writeback_sync(struct writeback *wb, const struct writeback_caller *caller)
{
    pthread_mutex_lock(&wb->lock);
    int rc = log_drain(wb, caller);
    pthread_mutex_unlock(&wb->lock);
    return rc > 0 ? -ERR_IO : rc;
}

bool writeback_is_lost(struct writeback *wb)
{
    return wb->log.lost;
}

void log_get_stats(const struct writeback *wb, struct writeback_stats *s)
{
    for (const GList *l = wb->log.batches.head; l; l = l->next) {
        const struct log_batch *b = l->data;
        s->log_changes += b->changes;
        s->log_bytes += batch_bytes(b->writes);
    }
    if (oldest(wb))
        s->log_age_ns = clock_mono_ns() - oldest(wb)->began_ns;
}

void log_mark_oldest_shards(const struct writeback *wb, bool shards[SHARDS_MAX])
{
    struct arena a CLEANUP(arena_finish) = {0};
    const struct msg_txn m = batch_message(oldest(wb)->writes, &a);
    for (uint32_t i = 0; i < m.n_compares; i++)
        shards[get_be16(m.compares[i].key.p)] = true;
    for (uint32_t i = 0; i < m.n_writes; i++)
        shards[get_be16(m.writes[i].key.p)] = true;
}

/* --- loss ------------------------------------------------------------------------------------- */

static void add_name(GString *names, struct bytes name)
{
    if (names->len)
        g_string_append(names, ", ");
    for (size_t i = 0; i < MIN(name.n, LOST_NAME_MAX); i++)
        g_string_append_c(names, g_ascii_isprint(name.p[i]) ? (char)name.p[i] : '?');
}

static void record_loss(struct writeback *wb)
{
    g_autoptr(GString) names = g_string_new(NULL);
    unsigned n_names = 0;
    for (const GList *l = wb->log.batches.head; l; l = l->next) {
        const struct log_batch *b = l->data;
        struct arena a CLEANUP(arena_finish) = {0};
        const struct msg_txn m = batch_message(b->writes, &a);
        wb->stats.lost_changes += b->changes;
        for (uint32_t i = m.n_writes; i > 0 && n_names < LOST_NAMES;
             i--) { /* the oldest are last */
            uint64_t hash;
            struct bytes name;
            if (key_parse_dentry(m.writes[i - 1].key, &hash, &name) != 0)
                continue;
            add_name(names, name);
            /* The mount knows no paths. The first lost change is in a directory that the cluster has. */
            if (n_names++ == 0)
                g_string_append_printf(names, " (in the directory with inode number %" PRIu64 ")",
                                       get_be64(m.writes[i - 1].key.p + 3));
        }
    }
    g_strlcpy(wb->stats.lost_names, names->str, sizeof(wb->stats.lost_names));
}

/* The caches show changes that never happened. Nothing is appended any more, so this needs no lock. */
static void invalidate_lost(struct writeback *wb)
{
    bool shards[SHARDS_MAX] = {0};
    for (const GList *l = wb->log.batches.head; l; l = l->next) {
        const struct log_batch *b = l->data;
        for (guint i = 0; i < b->inos->len; i++) {
            fs_ino ino = g_array_index(b->inos, fs_ino, i);
            shards[ino_shard(ino)] = true;
            change_publish(cache_changes(wb->o.cache),
                           (struct change){.kind = CHANGE_LOST, .ino = ino});
        }
    }
    for (unsigned i = 0; i < wb->o.shards; i++)
        if (shards[i])
            cache_invalidate_shard(wb->o.cache, i);
}

static void log_loss(const struct writeback_stats *s, const char *cause)
{
    log_event(LOG_ERROR,
              "write-back: up to %" PRIu64 " changes are lost (%s)%s%s; all changes and fsync now "
              "return EIO: check what programs wrote last, then run: " WRITEBACK_RESUME_COMMAND
              " MOUNTPOINT",
              s->lost_changes, cause, s->lost_names[0] ? ", first names: " : "", s->lost_names);
}

/* When the files have been told. */
static void save_loss(struct writeback *wb)
{
    wb->log.record->lost = wb->stats.lost_changes;
    saved_order();
    wb->log.record->pending = 0;
}

/* Locked. Those who wait for the batches go on only when no cache shows them. */
static void lose(struct writeback *wb, int err)
{
    record_loss(wb);
    wb->log.lost = true;
    delegation_stop_all(wb);
    const struct writeback_stats s = wb->stats;
    pthread_mutex_unlock(&wb->lock);
    log_loss(&s, err == -ERR_FAILED ? "a delegation was revoked" : err_text(err));
    invalidate_lost(wb);
    pthread_mutex_lock(&wb->lock);
    save_loss(wb);
    g_queue_clear_full(&wb->log.batches, log_batch_destroy);
    wb->log.landed = wb->log.last;
}

void writeback_attach(struct writeback *wb, struct saved *saved)
{
    saved_remove(wb->log.record);
    wb->log.saved = saved;
    wb->log.record = saved_inherit_one(saved, SAVED_LOG);
}

void writeback_count_lost_buffer(struct writeback *wb)
{
    wb->log.record->pending++;
}

/* The session lives on and its delegations were returned, so the cluster cannot notice this loss itself. */
static void report_crash(struct writeback *wb)
{
    int rc = client_report_loss(wb->o.client);
    if (rc)
        log_event(LOG_WARN, "write-back: raftfsctl health will not show the loss: %s",
                  err_text(rc));
}

void writeback_restore(struct writeback *wb)
{
    g_autoptr(GPtrArray) inos = saved_inherit(wb->log.saved, SAVED_LOGGED_INODE);
    const struct saved_log *record = wb->log.record;
    for (guint i = 0; i < inos->len; i++) {
        struct saved_number *ino = inos->pdata[i];
        if (record->pending)
            change_publish(cache_changes(wb->o.cache),
                           (struct change){.kind = CHANGE_LOST, .ino = ino->value});
        saved_remove(ino);
    }
    if (record->pending) /* before save_loss, so that the next process repeats it after a crash */
        report_crash(wb);
    pthread_mutex_lock(&wb->lock);
    wb->stats.lost_changes = MAX(record->lost, record->pending);
    wb->log.lost = wb->stats.lost_changes > 0;
    if (record->pending)
        log_loss(&wb->stats, "the serving process crashed");
    save_loss(wb);
    pthread_mutex_unlock(&wb->lock);
}

void writeback_stop_saving(struct writeback *wb)
{
    pthread_mutex_lock(&wb->lock);
    struct saved_log *record = wb->log.record;
    wb->log.saved = NULL;
    wb->log.record = saved_add(NULL, SAVED_LOG, record, sizeof(*record));
    record->pending = 0;
    pthread_mutex_unlock(&wb->lock);
}

int writeback_resume(struct writeback *wb, const struct writeback_caller *caller)
{
    int rc = 0;
    pthread_mutex_lock(&wb->lock);
    while (rc == 0 && wb->log.lost && oldest(wb)) /* the caches are being invalidated */
        rc = writeback_wait(wb, caller, 0);
    bool resumes = rc == 0 && wb->log.lost;
    if (resumes) {
        wb->log.lost = false;
        wb->log.resumptions++;
        wb->stats.lost_changes = wb->log.record->lost = 0;
        wb->stats.lost_names[0] = '\0';
    }
    pthread_mutex_unlock(&wb->lock);
    if (resumes)
        log_event(LOG_INFO, "write-back: the loss is acknowledged, and changes are accepted again");
    return rc;
}

/* --- the sender ------------------------------------------------------------------------------- */

/* 1: the cluster has the inode as w leaves it, as far as quotas count it; 0: it has not; or an error. */
static int has_inode_as(struct writeback *wb, const struct kv_write *w)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode stored, written;
    txn_get_part(&t, w->key, 0, INODE_SIZE);
    int rc = txn_run(wb->o.client, &t, 0, &wb->log.give_up);
    if (rc || t.reply.n_reads != 1)
        return rc ? rc : -ERR_IO;
    if (inode_decode(0, t.reply.reads[0].value, &stored))
        return w->op == KV_DELETE;
    return w->op == KV_PUT && inode_decode(0, w->value, &written) == 0 &&
           stored.size == written.size && stored.quota == written.quota &&
           stored.uid == written.uid && stored.xattrs == written.xattrs;
}

/* For a batch that may have been applied. Applying it twice changes nothing, except for the usage of quotas.
 * That follows from its inodes, which no other mount can change: if the cluster has those, it has the usage. */
static int drop_applied_usage(struct writeback *wb, const struct log_batch *b, struct msg_txn *m)
{
    uint32_t kept = 0;
    bool charges = false;
    for (uint32_t i = 0; i < m->n_writes; i++)
        charges |= key_is_usage(m->writes[i].key);
    if (charges && !client_settled(wb->o.client, b->session, b->seq))
        return -ERR_BUSY;
    for (uint32_t i = 0; i < m->n_writes && charges; i++) {
        const struct kv_write *w = &m->writes[i];
        bool is_row = w->key.p[2] == 'I' && (w->op == KV_PUT || w->op == KV_DELETE);
        int same = is_row ? has_inode_as(wb, w) : 1;
        if (same <= 0)
            return same;
    }
    for (uint32_t i = 0; i < m->n_writes; i++)
        if (!key_is_usage(m->writes[i].key))
            m->writes[kept++] = m->writes[i];
    m->n_writes = kept;
    return 0;
}

static int send_batch(struct writeback *wb, struct log_batch *b, uint64_t *ret_time)
{
    struct txn t CLEANUP(txn_finish) = {.session = b->session, .batch = b->number};
    t.m = batch_message(b->writes, &t.arena);
    bool again = b->sent && client_session(wb->o.client) == b->session;
    int rc = again ? drop_applied_usage(wb, b, &t.m) : 0;
    if (rc == 0) {
        rc = txn_run(wb->o.client, &t, 0, &wb->log.give_up);
        b->sent = true;
        b->seq = t.m.seq;
    }
    *ret_time = rc ? 0 : t.reply.time;
    return rc;
}

/* After any other error the batch is sent again. Damage, for one, may be repaired. */
static bool is_final(int err)
{
    return err == -ERR_FAILED || err == -ERR_NO_SESSION || err == -ERR_TOO_BIG ||
           err == -ERR_INVALID || err == -ERR_FORMAT;
}

/* Sends the oldest batch. The caller holds wb->lock, which is released meanwhile. */
static void send_oldest(struct writeback *wb)
{
    uint64_t time;
    int rc;
    wb->log.sending = true;
    /* The time behind earlier batches counts too, or several slow ones could outlast a recall. */
    wb->log.asked_ns = oldest(wb)->began_ns;
    for (;;) {
        struct log_batch *b = oldest(wb);
        client_cancel_reset(&wb->log.give_up);
        if (wb->log.asked_ns == 0)
            wb->log.asked_ns = clock_mono_ns();
        held_up_watch(wb);
        pthread_mutex_unlock(&wb->lock);
        uint64_t sent_ns = clock_mono_ns();
        rc = send_batch(wb, b, &time);
        pthread_mutex_lock(&wb->lock);
        if (rc == 0)
            workers_note_round_trip(wb, clock_mono_ns() - sent_ns);
        if (rc != -ERR_CORRUPT) /* else it still waits for the cluster: for a repair */
            wb->log.asked_ns = 0;
        if (rc == 0 || is_final(rc))
            break;
        writeback_sleep(wb, &wb->log.wake, clock_mono_ns() + RETRY_NS);
    }
    if (rc) {
        lose(wb, rc);
    } else {
        writeback_learn_time(wb, time);
        wb->log.landed = oldest(wb)->number;
        wb->stats.batches++;
        wb->log.record->pending -= oldest(wb)->changes;
        log_batch_destroy(g_queue_pop_head(&wb->log.batches));
    }
    wb->log.sending = false;
    pthread_cond_broadcast(&wb->changed);
    workers_wake(wb); /* a CLEAN or RETURN may have waited for it */
}

static void *sender_main(void *arg)
{
    struct writeback *wb = arg;
    (void)progress_count_in(&wb->log.progress);
    pthread_mutex_lock(&wb->lock);
    while (!wb->stopping) {
        const struct log_batch *b = oldest(wb);
        uint64_t due_ns = b ? b->began_ns + wb->tuning.batch_ns : 0;
        if (b &&
            (b->number < wb->log.last || b->number <= wb->log.awaited || clock_mono_ns() >= due_ns))
            send_oldest(wb);
        else
            writeback_sleep(wb, &wb->log.wake, due_ns);
    }
    pthread_mutex_unlock(&wb->lock);
    return NULL;
}

/* The batch is then sent again, which the client refuses at once. */
void log_check_session(struct writeback *wb)
{
    pthread_mutex_lock(&wb->lock);
    uint64_t session = oldest(wb) ? oldest(wb)->session : 0;
    pthread_mutex_unlock(&wb->lock);
    if (session == 0 || client_session(wb->o.client) == session)
        return;
    pthread_mutex_lock(&wb->lock);
    if (oldest(wb) && oldest(wb)->session == session)
        client_cancel_fire(&wb->log.give_up);
    pthread_mutex_unlock(&wb->lock);
}

int log_start(struct writeback *wb)
{
    int rc = client_cancel_init(&wb->log.give_up);
    if (rc == 0 && pthread_create(&wb->log.sender, NULL, sender_main, wb)) {
        client_cancel_finish(&wb->log.give_up);
        return -ERR_NO_MEMORY;
    }
    return rc;
}

void log_stop(struct writeback *wb)
{
    pthread_mutex_lock(&wb->lock);
    ASSERT(!oldest(wb));
    pthread_cond_signal(&wb->log.wake);
    pthread_mutex_unlock(&wb->lock);
    pthread_join(wb->log.sender, NULL);
    client_cancel_finish(&wb->log.give_up);
}
