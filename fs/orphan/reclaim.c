/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Unlinked inodes: when no mount has them open or referenced (refs.c) any more, they are deleted, with
 * their blocks, attributes and locks. Until then they are called orphans.
 *
 * Opens are not recorded in the cluster. Instead the mount that reclaims asks the others: it writes
 * a question (a round number and inode numbers), each other mount answers with those that are in use
 * there, and the inodes that none of them named are deleted. A mount is asked if it was registered
 * and its session alive when the question was written. Nothing is deleted before each of these has
 * answered or its session has ended (and is fenced). A mount that registers later cannot have such an
 * inode open: an open reads the link count after the inode counts as in use there, and refuses 0.
 *
 * The exception is a handover (fs/handover.h). The next mount may answer "no" before it, and the old one
 * after it. So the old mount answers all questions before it lets go. Hence the mount that has the file
 * when a question is written names it. That one is registered then, and so the asker lists the members,
 * and looks at its own files, after it has written the question.
 *
 * The mount that unlinked a file reclaims it. If that mount has ended, others find its orphans by a
 * scan of all shards: each new mount makes one, and so does the mount that removes the registration
 * of the ended one. Mounts look for such registrations before each question, and every ten seconds.
 * A mount whose unlink failed scans, too, for the file may be unlinked all the same.
 *
 * The keeper waits for no group of the cluster that is out of reach, or it would answer nobody:
 * what lies there is asked for first, and left for a later step if no answer comes soon.
 */
#include "fs/orphan/reclaim.h"

#include "cluster/base/thread.h"
#include "fs/handover.h"
#include "fs/quota/quota.h"

#define KEEPER_NS    UINT64_C(2000000000)
#define QUESTION_MAX 1024 /* inodes per round */
#define ASKING_NS    UINT64_C(100000000)
#define QUIET_STEPS  10 /* without a question: now the keeper looks less often */
#define QUIET_NS     UINT64_C(5000000000)
#define MEMBER_STEPS 5 /* between two looks for mounts that have ended */
#define OVERDUE_NS   UINT64_C(1000000000) /* a question is open for so long after its answer here */
#define SOON_MS      1000
#define PAUSE_NS     UINT64_C(1000000000) /* between two questions: each costs every mount an answer */

int keeper_read(struct keeper *k, unsigned shard, struct txn *t)
{
    struct volume *v = k->v;
    if (group_set_has(&k->silent, client_group(v->client, (uint16_t)shard)))
        return -ETIMEDOUT;
    uint64_t session = volume_session(v);
    int rc = volume_outcome(v, volume_probe(v, t, SOON_MS), session);
    unsigned group =
        client_group(v->client, (uint16_t)shard); /* it may have been learned by that */
    if (rc == -ETIMEDOUT && group)
        group_set_add(&k->silent, group);
    return rc;
}

/* --- members ---------------------------------------------------------------------------------- */

/* The volume's threads have ended. With orphans left the registration stays: the mount that finds it
 * when the session has ended looks after them. */
int member_leave(struct volume *v)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct key lo, hi;
    uint64_t session = volume_session(v);
    range_answers(session, &lo, &hi);
    if (g_hash_table_size(v->orphans.inos) == 0 && !v->orphans.scan)
        txn_delete(&t, KEY(key_member(session)));
    txn_delete(&t, KEY(key_question(session)));
    txn_delete_range(&t, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX);
    int rc = txn_run(v->client, &t, 1000, NULL);
    return rc ? -err_errno(rc) : 0;
}

/* Removes the registration of a mount that has ended. Then its orphans are this mount's. */
static int bury(struct volume *v, uint64_t session)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_member(session));
    struct key lo, hi;
    range_answers(session, &lo, &hi);
    txn_exists(&t, key);
    txn_delete(&t, key);
    txn_delete(&t, KEY(key_question(session)));
    txn_delete_range(&t, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX);
    int rc = volume_run(v, &t);
    if (rc == 0)
        orphans_look(v);
    return rc > 0 ? 0 : rc;
}

/* Adds the other registered mounts to a set. */
static int list_members(struct volume *v, GHashTable *others)
{
    struct scanner s CLEANUP(scanner_finish) = volume_scanner(v);
    const uint64_t own = volume_session(v);
    struct key lo, hi;
    range_members(&lo, &hi);
    txn_scan(&s.request, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX, true);
    for (const struct kv_pair *p; (p = scanner_next(&s));) {
        uint64_t session;
        s.err = key_parse_session(p->key, &session);
        if (s.err == 0 && session != own)
            g_hash_table_add(others, g_memdup2(&session, sizeof(session)));
    }
    return s.err;
}

/* 1: some had ended. */
static int bury_ended(struct volume *v, GHashTable *members)
{
    g_autoptr(GHashTable) live = NULL;
    int rc = live_sessions(v, &live);
    GHashTableIter it;
    void *session;
    g_hash_table_iter_init(&it, members);
    while (rc >= 0 && g_hash_table_iter_next(&it, &session, NULL))
        if (!g_hash_table_contains(live, session))
            rc = bury(v, *(const uint64_t *)session) ?: 1;
    return rc;
}

/* Other mounts that are alive, as a set. One that has ended may have handed its files to a mount that registered after
 * the list was read, so then it starts over. */
static int other_members(struct volume *v, GHashTable **ret)
{
    g_autoptr(GHashTable) others = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
    int rc;
    do {
        g_hash_table_remove_all(others);
        rc = list_members(v, others) ?: bury_ended(v, others);
    } while (rc > 0);
    if (rc == 0)
        *ret = TAKE(others);
    return rc;
}

/* Otherwise their orphans would keep space and quota until some mount removes a file. */
static void bury_ended_members(struct keeper *k)
{
    uint64_t step_ns = __atomic_load_n(&k->v->orphan->keeper_ns, __ATOMIC_RELAXED);
    GHashTable *others = NULL;
    /* A mount that can delete nothing leaves their orphans to the others. */
    if (clock_mono_ns() - k->members_ns < MEMBER_STEPS * step_ns || volume_check_loss(k->v))
        return;
    k->members_ns = clock_mono_ns();
    if (other_members(k->v, &others) == 0)
        g_hash_table_destroy(others);
}

/* --- answering -------------------------------------------------------------------------------- */

/* A lost one gives EIO to its readers, whatever becomes of it. volume.lock is held. */
static bool is_open(struct volume *v, const fs_ino *ino)
{
    const struct vnode *vn = vnode_peek(v, *ino);
    return vn && !__atomic_load_n(&vn->lost, __ATOMIC_RELAXED);
}

/* A reclaimer relies on a "no". volume.lock is held. */
static bool is_held(struct volume *v, const fs_ino *ino)
{
    bool held = is_open(v, ino) || ref_holds(v, *ino);
    if (!held)
        refs_gave_up(v);
    return held;
}

static bool in_use(struct volume *v, fs_ino ino)
{
    pthread_mutex_lock(&v->lock);
    bool held = is_held(v, &ino);
    pthread_mutex_unlock(&v->lock);
    return held;
}

struct answered {
    uint64_t round, ns;
};

static int answer(struct keeper *k, uint64_t asker, struct bytes question)
{
    struct dec d = dec_of(question);
    uint64_t round = dec_u64(&d);
    const struct answered *last = g_hash_table_lookup(k->answered, &asker);
    if (!dec_ok(&d))
        return 0;
    if (last && last->round == round) {
        if (clock_mono_ns() - last->ns >= OVERDUE_NS) /* another mount has not answered */
            volume_freeing_delayed_elsewhere(k->v);
        return 0;
    }
    struct enc e CLEANUP(enc_finish) = {0};
    enc_u64(&e, round);
    GArray *inos = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    while (d.n >= 8) {
        fs_ino ino = dec_u64(&d);
        g_array_append_val(inos, ino);
    }
    refs_evict(k->v, inos, true);
    for (guint i = 0; i < inos->len; i++)
        if (in_use(k->v, g_array_index(inos, fs_ino, i)))
            enc_u64(&e, g_array_index(inos, fs_ino, i));
    g_array_free(inos, TRUE);
    struct txn t CLEANUP(txn_finish) = {0};
    uint64_t own = volume_session(k->v);
    txn_exists(&t, KEY(key_question(asker)));
    txn_renew(&t, KEY(key_answer(asker, own)), enc_view(&e));
    int rc = volume_run_under(k->v, &t, own);
    const struct answered now = {round, clock_mono_ns()};
    if (rc == 0)
        g_hash_table_replace(k->answered, g_memdup2(&asker, 8), g_memdup2(&now, sizeof(now)));
    return rc < 0 ? rc : 0;
}

/* Answers one page of the questions from *from on, and advances that. 1: more follow. */
static int answer_page(struct keeper *k, struct bytes *from, struct bytes to, struct arena *a)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_scan(&t, *from, to, SCAN_ENTRIES_MAX, false);
    txn_get(&t, KEY(key_walker())); /* goes along, to save quotas a poll of their own */
    int rc = volume_run_reads(k->v, &t);
    if (rc)
        return rc;
    if (t.reply.reads[1].version)
        quota_wake_walker(k->v);
    const struct kv_result *page = &t.reply.reads[0];
    uint64_t own = volume_session(k->v);
    if (page->n_pairs) {
        k->quiet = 0;
        *from = scanner_key_after(page->pairs[page->n_pairs - 1].key, a);
    }
    for (uint32_t i = 0; i < page->n_pairs && rc == 0; i++) {
        uint64_t asker;
        rc = key_parse_session(page->pairs[i].key, &asker);
        if (rc == 0 && asker != own)
            rc = answer(k, asker, page->pairs[i].value);
    }
    return rc || !page->more ? rc : page->n_pairs ? 1 : -EIO;
}

static int answer_all(struct keeper *k)
{
    struct volume *v = k->v;
    struct arena a CLEANUP(arena_finish) = {0};
    struct key lo, hi;
    range_questions(&lo, &hi);
    struct bytes from = key_view(&lo);
    pthread_mutex_lock(&v->lock);
    k->handovers = v->orphan->handovers;
    pthread_mutex_unlock(&v->lock);
    int rc;
    do
        rc = answer_page(k, &from, key_view(&hi), &a);
    while (rc > 0);
    if (rc)
        return rc;
    if (from.p == key_view(&lo).p) { /* there is no question, and the askers may have ended */
        k->quiet++;
        g_hash_table_remove_all(k->answered);
    }
    pthread_mutex_lock(&v->lock);
    v->orphan->handovers_answered = k->handovers;
    pthread_mutex_unlock(&v->lock);
    return 0;
}

/* The keeper gives the answers, since it must remember them: a second one to the same question would be "no". */
static int await_answers(struct volume *v, uint64_t until_ns)
{
    int rc = 0;
    pthread_mutex_lock(&v->lock);
    const uint64_t number = ++v->orphan->handovers;
    v->orphan->woken = true;
    pthread_cond_signal(&v->orphans.wake);
    for (unsigned tries = 1; rc == 0 && v->orphan->handovers_answered < number; tries++) {
        pthread_mutex_unlock(&v->lock);
        rc = clock_mono_ns() < until_ns ? volume_backoff(tries) : -ETIMEDOUT;
        pthread_mutex_lock(&v->lock);
    }
    pthread_mutex_unlock(&v->lock);
    return rc;
}

/* The session is checked last. If it had ended, a mount may have finished its question without an answer from here. */
int volume_confirm_handover(struct volume *v, uint64_t session, uint64_t until_ns)
{
    g_autoptr(GHashTable) live = NULL;
    int rc = await_answers(v, until_ns) ?: live_sessions(v, &live);
    return rc || g_hash_table_contains(live, &session) ? rc : -EIO;
}

void keeper_answer(struct keeper *k)
{
    pthread_mutex_lock(&k->v->lock);
    bool rung = k->v->orphan->woken;
    k->v->orphan->woken = false;
    pthread_mutex_unlock(&k->v->lock);
    if (rung)
        (void)!answer_all(k);
}

/* --- asking ----------------------------------------------------------------------------------- */

/* Orphans not in use here, at most QUESTION_MAX. They take turns: some stay, in use elsewhere or in
 * a group that is out of reach. */
static void collect(struct keeper *k)
{
    struct volume *v = k->v;
    GArray *held = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    guint n, i;
    pthread_mutex_lock(&v->lock);
    void **all = g_hash_table_get_keys_as_array(v->orphans.inos, &n);
    for (i = 0; i < n && k->asked->len < QUESTION_MAX; i++) {
        void *ino = all[k->turn++ % n];
        g_array_append_vals(is_held(v, ino) ? held : k->asked, ino, 1);
    }
    k->seen = i;
    foreign_trim(v);
    v->orphans.released = false;
    pthread_mutex_unlock(&v->lock);
    g_free(all);
    refs_evict(v, held, false); /* volume_unref wakes the keeper */
    g_array_free(held, TRUE);
}

/* Keeps those inodes in the question that are neither used here nor in `held`, which may be NULL. */
static void drop_used(struct keeper *k, GHashTable *held)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < k->asked->len; i++) {
        fs_ino ino = g_array_index(k->asked, fs_ino, i);
        if (!(held && g_hash_table_contains(held, &ino)) && !in_use(k->v, ino))
            g_array_index(k->asked, fs_ino, kept++) = ino;
    }
    g_array_set_size(k->asked, kept);
}

static int ask(struct keeper *k, GHashTable *others)
{
    struct volume *v = k->v;
    struct enc e CLEANUP(enc_finish) = {0};
    enc_u64(&e, ++v->orphan->round);
    for (unsigned i = 0; i < k->asked->len; i++)
        enc_u64(&e, g_array_index(k->asked, fs_ino, i));
    struct txn t CLEANUP(txn_finish) = {0};
    k->session = volume_session(v);
    txn_renew(&t, KEY(key_question(k->session)), enc_view(&e));
    txn_put(&t, KEY(key_asked()), BYTES_NONE);
    int rc = volume_run_under(v, &t, k->session);
    if (rc) {
        g_hash_table_destroy(others);
        return rc < 0 ? rc : -EIO;
    }
    drop_used(k, NULL);
    k->awaited = others;
    k->has_relisted = false;
    k->asked_ns = clock_mono_ns();
    return 0;
}

static void end_question(struct keeper *k)
{
    g_array_set_size(k->asked, 0);
    if (k->awaited)
        g_hash_table_destroy(k->awaited);
    k->awaited = NULL;
}

static int begin_question(struct keeper *k)
{
    GHashTable *others;
    if (k->asked_ns && clock_mono_ns() - k->asked_ns < PAUSE_NS)
        return 0;
    collect(k);
    if (k->asked->len == 0)
        return 0;
    int rc = volume_check_loss(k->v);
    if (rc == 0)
        rc = other_members(k->v, &others);
    if (rc == 0 && g_hash_table_size(others) == 0) {
        g_hash_table_destroy(others);
        drop_used(k, NULL);
        reap(k);
        end_question(k);
        return 0;
    }
    if (rc == 0)
        rc = ask(k, others);
    if (rc)
        end_question(k);
    return rc;
}

/* Takes the answers that are there: their mounts are not awaited any more, and the inodes that they
 * use are added to `held`. */
static int take_answers(struct keeper *k, GHashTable *held)
{
    struct scanner s CLEANUP(scanner_finish) = volume_scanner(k->v);
    struct key lo, hi;
    range_answers(k->session, &lo, &hi);
    txn_scan(&s.request, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX, false);
    for (const struct kv_pair *p; (p = scanner_next(&s));) {
        struct dec d = dec_of(p->value);
        uint64_t session;
        if (key_parse_session(p->key, &session) || dec_u64(&d) != k->v->orphan->round)
            continue;
        while (d.n >= 8) {
            fs_ino ino = dec_u64(&d);
            g_hash_table_add(held, g_memdup2(&ino, sizeof(ino)));
        }
        g_hash_table_remove(k->awaited, &session);
    }
    return s.err;
}

static int clear_question(struct keeper *k)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct key lo, hi;
    range_answers(k->session, &lo, &hi);
    txn_delete(&t, KEY(key_question(k->session)));
    txn_delete_range(&t, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX);
    int rc = volume_run(k->v, &t);
    return rc > 0 ? -EIO : rc;
}

static gboolean has_ended(void *session, void *value UNUSED, void *live)
{
    return !g_hash_table_contains(live, session);
}

/* Once each mount that was asked has answered or ended, what none of them uses is deleted. */
static int check_answers(struct keeper *k)
{
    GHashTable *held = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL), *live;
    int rc = k->has_relisted ? 0 : list_members(k->v, k->awaited);
    k->has_relisted = rc == 0;
    if (rc == 0)
        rc = live_sessions(k->v, &live);
    if (rc == 0) {
        g_hash_table_foreach_remove(k->awaited, has_ended, live);
        g_hash_table_destroy(live);
        rc = take_answers(k, held);
    }
    if (rc == 0 && g_hash_table_size(k->awaited) == 0) {
        drop_used(k, held);
        rc = clear_question(k);
        if (rc == 0)
            reap(k);
        end_question(k);
    }
    g_hash_table_destroy(held);
    return rc;
}

/* --- after a session ended -------------------------------------------------------------------- */

/* Files that were open before are looked at again soon, not only when a program uses them: those that
 * are unlinked before that are lost for their readers. */
static void hold_open_files(struct keeper *k)
{
    struct volume *v = k->v;
    uint64_t session = volume_live_session(v);
    if (k->holds_for == session)
        return;
    GPtrArray *all = vnodes_all(v);
    unsigned before = volume_thread_patience(SOON_MS);
    bool done = true;
    for (guint i = 0; i < all->len; i++) {
        struct vnode *vn = all->pdata[i];
        unsigned group = client_group(v->client, (uint16_t)ino_shard(vn->ino));
        int rc = group_set_has(&k->silent, group) ? -ETIMEDOUT
                 : vnode_opens(vn)                ? vnode_hold(vn, session)
                                                  : 0;
        if (rc == -ETIMEDOUT)
            group_set_add(&k->silent, group);
        done = done && (rc == 0 || rc == -EIO);
    }
    (void)volume_thread_patience(before);
    g_ptr_array_free(all, TRUE);
    if (done)
        k->holds_for = session;
}

/* --- the keeper ------------------------------------------------------------------------------- */

static int read_orphans(void *keeper, struct txn *t)
{
    return keeper_read(keeper, get_be16(t->m.reads[0].key.p), t);
}

static int scan_shard(struct keeper *k, unsigned shard)
{
    uint64_t session = volume_ref_begin(k->v).session;
    struct key lo, hi;
    range_orphans(shard, &lo, &hi);
    struct scanner s CLEANUP(scanner_finish) = {read_orphans, k, -EIO};
    txn_scan(&s.request, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX, true);
    for (const struct kv_pair *p; (p = scanner_next(&s));) {
        fs_ino ino;
        if (key_parse_ino(p->key, 'O', &ino))
            return -EIO;
        ref_orphaned(k->v, ino);
        foreign_add(k->v, ino, p->version);
    }
    if (s.err == 0)
        refs_scanned(k->v, shard, session);
    return s.err;
}

static void scan_all(struct keeper *k)
{
    for (unsigned shard = 0; shard < k->v->shards; shard++)
        k->unscanned[shard] = k->unscanned[shard] && scan_shard(k, shard) != 0;
}

/* Until it is time for the next step, or something was unlinked or let go; false: stop. */
static bool keeper_sleep(const struct keeper *k, uint64_t ns)
{
    struct volume *v = k->v;
    uint64_t now = clock_mono_ns();
    pthread_mutex_lock(&v->lock);
    if (v->orphan->handovers_answered < v->orphan->handovers)
        ns = MIN(ns, ASKING_NS); /* the answers have failed */
    if (!v->stopping && !v->orphan->woken && !v->orphans.released &&
        g_hash_table_size(v->orphans.inos) <= k->seen)
        cond_wait_until(&v->orphans.wake, &v->lock, now + ns);
    v->orphan->woken = false;
    /* More may follow: they are reclaimed together. */
    uint64_t batch = clock_mono_ns() + ASKING_NS;
    while (!v->stopping && g_hash_table_size(v->orphans.inos) && clock_mono_ns() < batch &&
           v->orphan->handovers == k->handovers)
        cond_wait_until(&v->orphans.wake, &v->lock, batch);
    bool go = !v->stopping;
    pthread_mutex_unlock(&v->lock);
    return go;
}

static void keeper_step(struct keeper *k)
{
    struct volume *v = k->v;
    bury_ended_members(k);
    pthread_mutex_lock(&v->lock);
    bool scan = v->orphans.scan;
    v->orphans.scan = false;
    pthread_mutex_unlock(&v->lock);
    /* An error is the cluster's or the session's: the next step tries again. */
    k->silent = k->heard = (struct group_set){0};
    uint64_t session = k->scans_for;
    if (volume_need_session(v, &session) == 0)
        hold_open_files(k);
    if (scan || (session != k->scans_for && refs_any(v)))
        memset(k->unscanned, true, sizeof(k->unscanned));
    k->scans_for = session;
    scan_all(k);
    (void)!answer_all(k);
    if (k->awaited && k->session != volume_session(v))
        end_question(k); /* asked by a session that ended */
    if (k->awaited && clock_mono_ns() - k->asked_ns > KEEPER_NS)
        volume_freeing_delayed(v);
    if (k->awaited)
        (void)!check_answers(k);
    else
        (void)!begin_question(k);
}

static uint64_t pause_ns(const struct keeper *k)
{
    uint64_t ns = __atomic_load_n(&k->v->orphan->keeper_ns, __ATOMIC_RELAXED);
    if (g_hash_table_size(k->answered) > 0)
        ns = MIN(ns, OVERDUE_NS);
    return k->awaited ? ASKING_NS : k->quiet < QUIET_STEPS ? ns : MAX(ns, QUIET_NS);
}

static void *keeper_main(void *arg)
{
    struct volume *v = arg;
    struct keeper k = {
        .v = v,
        .answered = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, g_free),
        .asked = g_array_new(FALSE, FALSE, sizeof(fs_ino)),
        .members_ns = clock_mono_ns(),
    };
    volume_thread_cancel(&v->orphan->keeper.cancel);
    volume_thread_background();
    do {
        write_through_settle(v);
        rollbacks_expire(v);
        data_expire_marks(v);
        keeper_step(&k);
    } while (keeper_sleep(&k, pause_ns(&k)));
    if (memchr(k.unscanned, true, sizeof(k.unscanned)))
        orphans_look(v); /* others shall, member_leave tells them */
    end_question(&k);
    g_array_free(k.asked, TRUE);
    g_hash_table_destroy(k.answered);
    return NULL;
}

/* --- start and stop --------------------------------------------------------------------------- */

struct orphan_state *orphan_create(void)
{
    struct orphan_state *o = g_new0(struct orphan_state, 1);
    refs_init(&o->refs);
    o->keeper_ns = KEEPER_NS;
    o->foreign = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    return o;
}

void orphan_destroy(struct orphan_state *o)
{
    refs_finish(&o->refs);
    g_hash_table_destroy(o->foreign);
    g_free(o);
}

void orphan_restore(struct volume *v)
{
    refs_restore(&v->orphan->refs, v->saved);
    /* Answers to an earlier process of this session may be left, and must not count for a new question. */
    v->orphan->round = clock_boot_ns();
}

int reclaim_start(struct volume *v)
{
    int rc = core_thread_start(&v->orphan->keeper, keeper_main, v);
    return rc ? rc : core_thread_start(&v->orphan->waker, reclaim_wake_main, v);
}

void reclaim_stop(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    pthread_cond_broadcast(&v->orphans.wake);
    pthread_mutex_unlock(&v->lock);
    core_thread_stop(&v->orphan->keeper);
    core_thread_stop(&v->orphan->waker);
}
