/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The check of limits. A mount has an account for each quota that it uses, and one for each of the quota's
 * users if it counts them. After reading the usage it may take a share of what is left, for a second, without asking.
 * A thread reads it again ahead of need.
 *
 * What the mount has taken and the last read may lack is *unseen*: all that is held, and all that was
 * released since that read began. With write-back the read first waits for the log. So the estimate is never
 * too low for this mount's own changes, and a change is refused only after a new read.
 */
#include "fs/quota/quota_impl.h"

#include "cluster/base/clock.h"
#include "fs/quota_wait.h"

#define SHARE_BYTES   MIB(32)
#define SHARE_FILES   256
#define SHARE_DIVISOR 64  /* of what is left, if that gives more */
#define ACCOUNTS_MAX  256 /* beyond it those that are not in use are dropped */
#define UNSURE_TRIES  4
#define AWAIT_MS      10000 /* of volume_await_quota */

/* The result of one read. */
struct reading {
    uint64_t ticket; /* 0: there was none yet */
    struct quota_record record;
    struct quota_usage *shards; /* the last value of each; NULL: the usage was not needed */
    struct quota_usage used;    /* their sum */
    struct quota_usage spent;   /* account.spent when it began */
    usage_id id;
};

struct account {
    usage_id id;
    unsigned users;
    struct reading last;
    uint64_t read_ns;               /* when that ended; 0: it is outdated */
    uint64_t outdated;              /* so are all reads up to this ticket */
    struct quota_usage held, spent; /* reserved now; released so far */
    struct group_set silent;        /* only the refresher waits for these */
    bool wanted;                    /* the refresher is to read it, or is doing so */
};

static void account_destroy(void *p)
{
    struct account *a = p;
    g_free(a->last.shards);
    g_free(a);
}

GHashTable *accounts_create(void)
{
    return g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, account_destroy);
}

static struct account *find(struct volume *v, usage_id id) /* locked */
{
    return g_hash_table_lookup(v->quota->accounts, &id);
}

static gboolean is_idle(void *key UNUSED, void *value, void *ctx UNUSED)
{
    const struct account *a = value;
    return !a->users && !a->wanted && !a->held.bytes && !a->held.files;
}

static struct account *need(struct volume *v, usage_id id) /* locked */
{
    struct account *a = find(v, id);
    if (a)
        return a;
    if (g_hash_table_size(v->quota->accounts) >= ACCOUNTS_MAX)
        g_hash_table_foreach_remove(v->quota->accounts, is_idle, NULL);
    a = g_new0(struct account, 1);
    a->id = id;
    g_hash_table_insert(v->quota->accounts, &a->id, a);
    return a;
}

void account_invalidate(struct volume *v, uint32_t quota)
{
    GHashTableIter it;
    void *value;
    pthread_mutex_lock(&v->quota->lock);
    g_hash_table_iter_init(&it, v->quota->accounts);
    while (g_hash_table_iter_next(&it, NULL, &value)) {
        struct account *a = value;
        if (usage_quota(a->id) != quota)
            continue;
        a->read_ns = 0;
        a->outdated = v->quota->tickets;
    }
    pthread_mutex_unlock(&v->quota->lock);
}

/* --- reading ---------------------------------------------------------------------------------- */

/* which: LIMIT_BYTES or LIMIT_FILES. */
static uint64_t limit_of(const struct reading *r, enum quota_limit which)
{
    return r->record.limit[usage_is_of_user(r->id) ? LIMIT_USER_BYTES + which : which];
}

static void add_get(void *ctx, struct txn *t, unsigned shard)
{
    const struct reading *r = ctx;
    txn_get(t, KEY(key_usage(shard, r->id)));
}

static int take_usage(void *ctx, unsigned shard, const struct kv_result *result)
{
    struct reading *r = ctx;
    r->shards[shard] = usage_decode(result->value);
    return 0;
}

static int read_usage(struct volume *v, struct reading *r, struct each_shard *e)
{
    if (!r->shards)
        r->shards = g_new0(struct quota_usage, v->shards);
    int rc = volume_sync(v);
    if (rc == 0 || rc == -EIO) /* what the log has lost uses nothing */
        rc = each_shard_read(v, e);
    r->used = (struct quota_usage){0};
    for (unsigned i = 0; i < v->shards; i++) {
        r->used.bytes += r->shards[i].bytes;
        r->used.files += r->shards[i].files;
    }
    return rc;
}

/* The last limits count while their group does not answer. */
static int read_limits(struct volume *v, struct reading *r, struct each_shard *e)
{
    unsigned group = client_group(v->client, 0);
    if (group_set_has(&e->skip, group))
        return 0;
    struct patience before = patience_begin(QUOTA_PATIENCE_MS);
    int rc = record_read(v, r->record.number, &r->record, NULL);
    patience_end(before);
    if (rc == -ETIMEDOUT)
        group_set_add(&e->silent, group);
    return rc == -ETIMEDOUT ? 0 : rc;
}

enum purpose { TO_CHECK, TO_REPORT, AHEAD };

/* Locked, and unlocks meanwhile. The caller is one of a->users. */
static int refresh(struct volume *v, struct account *a, enum purpose purpose)
{
    struct quota_state *q = v->quota;
    struct reading r = {++q->tickets, a->last.record, .spent = a->spent, .id = a->id};
    struct each_shard e = {add_get, take_usage, &r};
    bool first = a->last.ticket == 0;
    if (purpose == TO_CHECK)
        e.skip = a->silent;
    if (a->last.shards)
        r.shards = g_memdup2(a->last.shards, v->shards * sizeof(*r.shards));
    pthread_mutex_unlock(&q->lock);
    int rc = first ? record_read(v, usage_quota(r.id), &r.record, NULL) : read_limits(v, &r, &e);
    if (rc == 0 && (purpose == TO_REPORT || limit_of(&r, LIMIT_BYTES) || limit_of(&r, LIMIT_FILES)))
        rc = read_usage(v, &r, &e);
    else
        g_free(TAKE(r.shards));
    pthread_mutex_lock(&q->lock);
    for (unsigned i = 0; rc == 0 && i < ARRAY_LEN(e.skip.bits); i++)
        a->silent.bits[i] = (a->silent.bits[i] & e.skip.bits[i]) | e.silent.bits[i];
    if (rc || r.ticket < a->last.ticket) {
        g_free(r.shards);
        return rc;
    }
    g_free(a->last.shards);
    a->last = r;
    a->read_ns = r.ticket > a->outdated ? clock_mono_ns() : 0;
    return 0;
}

static gboolean is_wanted(void *key UNUSED, void *value, void *ctx UNUSED)
{
    return ((const struct account *)value)->wanted;
}

void accounts_refresh_wanted(struct volume *v)
{
    struct quota_state *q = v->quota;
    struct account *a;
    pthread_mutex_lock(&q->lock);
    while (!q->stopping && (a = g_hash_table_find(q->accounts, is_wanted, NULL))) {
        (void)!refresh(v, a, AHEAD); /* a change that needs it meets the error itself */
        a->wanted = false;
    }
    pthread_mutex_unlock(&q->lock);
}

/* --- the check: all locked -------------------------------------------------------------------- */

/* How much of one quota limit is left, in use, and wanted. */
struct gauge {
    bool limited;
    uint64_t left, share; /* by the last read */
    uint64_t held, spent; /* unseen */
    uint64_t want;
};

static struct gauge gauge_of(const struct account *a, enum quota_limit which,
                             struct quota_usage want)
{
    bool bytes = which == LIMIT_BYTES;
    uint64_t limit = limit_of(&a->last, which);
    uint64_t left = limit - MIN(limit, bytes ? a->last.used.bytes : a->last.used.files);
    return (struct gauge){
        .limited = limit > 0,
        .left = left,
        .share = MIN(left, MAX(bytes ? SHARE_BYTES : SHARE_FILES, left / SHARE_DIVISOR)),
        .held = bytes ? a->held.bytes : a->held.files,
        .spent =
            bytes ? a->spent.bytes - a->last.spent.bytes : a->spent.files - a->last.spent.files,
        .want = bytes ? want.bytes : want.files,
    };
}

/* From best to worst. */
enum verdict {
    WITHIN_SHARE,
    SHARE_RUNS_OUT, /* within it, but time to read again */
    WITHIN_LIMIT,
    UNSURE, /* beyond the limit, unless the last read has seen some of what counts as unseen */
    BEYOND_LIMIT,
};

static enum verdict judge_gauge(struct gauge g)
{
    uint64_t taken = g.held + g.spent + g.want;
    if (!g.limited || g.want == 0)
        return WITHIN_SHARE;
    if (taken <= g.share)
        return g.spent > g.share / 4 ? SHARE_RUNS_OUT : WITHIN_SHARE;
    return taken <= g.left ? WITHIN_LIMIT : g.want <= g.left ? UNSURE : BEYOND_LIMIT;
}

static enum verdict judge(const struct account *a, struct quota_usage want)
{
    return MAX(judge_gauge(gauge_of(a, LIMIT_BYTES, want)),
               judge_gauge(gauge_of(a, LIMIT_FILES, want)));
}

static uint64_t age_ns(const struct account *a)
{
    return a->read_ns ? clock_mono_ns() - a->read_ns : UINT64_MAX;
}

static void refresh_ahead(struct volume *v, struct account *a)
{
    if (a->wanted)
        return;
    a->wanted = true;
    quota_thread_wake(v, &v->quota->refresher);
}

static bool may_take_now(struct volume *v, struct account *a, struct quota_usage want)
{
    uint64_t age = age_ns(a);
    enum verdict verdict = judge(a, want);
    if (age >= v->quota->valid_ns || verdict > SHARE_RUNS_OUT)
        return false;
    if (verdict == SHARE_RUNS_OUT || age > v->quota->valid_ns / 2)
        refresh_ahead(v, a);
    return true;
}

/* Unlocked. Removed files count until they are reclaimed. */
static bool reclaim_is_under_way(struct volume *v, uint64_t began_ns)
{
    pthread_mutex_lock(&v->lock);
    bool orphans = g_hash_table_size(v->orphans.inos) > v->quota->holders;
    pthread_mutex_unlock(&v->lock);
    return (orphans || volume_freeing_is_delayed(v)) && volume_space_expected(v, began_ns);
}

/* Reads the current usage, and checks that `want` fits. Releases the quota lock meanwhile. */
static int read_and_check(struct volume *v, struct account *a, struct quota_usage want)
{
    static const struct group_set none;
    uint64_t began_ns = clock_mono_ns();
    for (unsigned tries = 0;; tries++) {
        pthread_mutex_unlock(&v->quota->lock);
        int rc = tries ? volume_backoff(tries + 2) : 0;
        bool reclaiming = reclaim_is_under_way(v, began_ns); /* first: the read sees its end */
        pthread_mutex_lock(&v->quota->lock);
        if (rc == 0)
            rc = refresh(v, a, TO_CHECK);
        if (memcmp(&a->silent, &none, sizeof(none)) != 0)
            refresh_ahead(v, a);
        enum verdict verdict = judge(a, want);
        if (rc || verdict <= WITHIN_LIMIT)
            return rc;
        if (!reclaiming && (verdict == BEYOND_LIMIT || tries + 1 >= UNSURE_TRIES))
            return -EDQUOT;
    }
}

/* Reserves `want` in one account. May release the quota lock meanwhile. */
static int hold_in(struct volume *v, usage_id id, struct quota_usage want)
{
    struct account *a = need(v, id);
    a->users++;
    int rc = may_take_now(v, a, want) ? 0 : read_and_check(v, a, want);
    if (rc == 0) {
        a->held.bytes += want.bytes;
        a->held.files += want.files;
    }
    a->users--;
    return rc;
}

static void release_in(struct volume *v, usage_id id, const struct quota_hold *hold)
{
    struct account *a = find(v, id);
    ASSERT(a && a->held.bytes >= hold->bytes && a->held.files >= hold->files);
    a->held.bytes -= hold->bytes;
    a->held.files -= hold->files;
    a->spent.bytes += hold->bytes;
    a->spent.files += hold->files;
}

/* --- the interface ---------------------------------------------------------------------------- */

void quota_note_holders(struct volume *v, int change)
{
    v->quota->holders += (unsigned)change;
}

static bool is_half_full(struct volume *v, usage_id id)
{
    struct reading r = {.id = id};
    if (account_read(v, id, &r.record, &r.used) < 0)
        return false;
    const uint64_t bytes = limit_of(&r, LIMIT_BYTES), files = limit_of(&r, LIMIT_FILES);
    return (bytes && r.used.bytes > bytes / 2) || (files && r.used.files > files / 2);
}

void volume_await_quota(struct volume *v, fs_ino dir, uint32_t uid)
{
    const uint64_t began_ns = clock_mono_ns(), until_ns = clock_deadline(AWAIT_MS);
    struct inode n;
    if (inode_get(v, dir, NULL, &n) < 0 || n.quota == 0)
        return;
    const usage_id owner = usage_of_user(n.quota, uid);
    if (!is_half_full(v, owner) && !(usage_is_of_user(owner) && is_half_full(v, n.quota)))
        return;
    for (unsigned tries = 1; reclaim_is_under_way(v, began_ns); tries++)
        if (clock_mono_ns() >= until_ns || volume_backoff(tries + 2) < 0)
            return;
}

int quota_reserve(struct volume *v, uint32_t quota, uint32_t uid, struct quota_usage want,
                  struct quota_hold *ret)
{
    if (quota == 0 || v->read_only || (want.bytes == 0 && want.files == 0)) {
        *ret = (struct quota_hold){0};
        return 0;
    }
    const struct quota_hold hold = {quota, want.bytes, want.files, uid};
    const usage_id owner = usage_of_user(quota, uid);
    pthread_mutex_lock(&v->quota->lock);
    int rc = hold_in(v, owner, want); /* first, so that a refusal takes nothing from other users */
    if (rc == 0 && usage_is_of_user(owner)) {
        rc = hold_in(v, quota, want);
        if (rc)
            release_in(v, owner, &hold);
    }
    pthread_mutex_unlock(&v->quota->lock);
    if (rc == 0)
        *ret = hold;
    return rc;
}

void quota_release(struct volume *v, struct quota_hold *hold)
{
    if (hold->bytes || hold->files) {
        const usage_id owner = usage_of_user(hold->quota, hold->uid);
        pthread_mutex_lock(&v->quota->lock);
        release_in(v, hold->quota, hold);
        if (usage_is_of_user(owner))
            release_in(v, owner, hold);
        pthread_mutex_unlock(&v->quota->lock);
    }
    *hold = (struct quota_hold){0};
}

int account_read(struct volume *v, usage_id id, struct quota_record *ret_record,
                 struct quota_usage *ret_used)
{
    pthread_mutex_lock(&v->quota->lock);
    struct account *a = need(v, id);
    int rc;
    a->users++;
    do /* a newer read for a check may have left the usage out */
        rc = refresh(v, a, TO_REPORT);
    while (rc == 0 && !a->last.shards);
    if (rc == 0) {
        *ret_record = a->last.record;
        *ret_used = (struct quota_usage){a->last.used.bytes + a->held.bytes, a->last.used.files};
    }
    a->users--;
    pthread_mutex_unlock(&v->quota->lock);
    return rc;
}

bool account_is_complete(struct volume *v, usage_id id)
{
    static const struct group_set none;
    pthread_mutex_lock(&v->quota->lock);
    const struct account *a = find(v, id);
    const bool is_complete = a && memcmp(&a->silent, &none, sizeof(none)) == 0;
    pthread_mutex_unlock(&v->quota->lock);
    return is_complete;
}
