/* SPDX-License-Identifier: Apache-2.0 */
/* The profile of a run with snapshots, its administrator, and its end. */
#include "tests/sim/snapshots.h"
#include "cluster/kv/meta/snapshot_catalog.h"
#include "cluster/node/replica/group.h"
#include "tests/sim/mount.h"

#define MARK_DELAY    MS(200) /* at most */
#define FINISH_WITHIN SEC(60) /* each step of the end, with several leaders' duties in a row */

/* --- the profile ------------------------------------------------------------------------------ */

uint64_t snapshots_features(uint64_t seed)
{
    static const struct {
        uint64_t bit;
        unsigned percent;
    } shares[] = {
        {SIM_SEED_GROUPS, 85},  {SIM_SEED_HOMES, 20},    {SIM_SEED_MEMBERS, 30},
        {SIM_SEED_COLD, 35},    {SIM_SEED_LEVELS, 10},   {SIM_SEED_ARCHIVE, 15},
        {SIM_SEED_SCRUB, 3},    {SIM_SEED_HEALING, 3},   {SIM_SEED_MOMENTS, 20},
        {SIM_SEED_KEEPERS, 10}, {SIM_SEED_RELEASES, 20},
    };
    uint64_t features = SIM_SEED_SNAPSHOTS | SIM_SEED_WIDE;
    struct rng r;
    if (seed & SIM_SEED_WRITEBACK)
        return mounts_features(seed) | SIM_SEED_SNAPSHOTS;
    rng_seed(&r, seed ^ SIM_SEED_SNAPSHOTS);
    for (size_t i = 0; i < ARRAY_LEN(shares); i++)
        features |= rng_below(&r, 100) < shares[i].percent ? shares[i].bit : 0;
    return features;
}

/* A short run with few shards, in which nearly all requests are transfers and list appends. */
void snapshots_draw(struct sim *s)
{
    struct profile *p = &s->profile;
    struct rng *r = &s->reads_rng;
    if (!(s->features & SIM_SEED_SNAPSHOTS))
        return;
    if (p->snap_chunk > 0) { /* or sending the large values would outlast the run */
        p->snap_tick = p->snap_tick / p->snap_chunk * KIB(16);
        p->snap_chunk = KIB(16);
    }
    if (rng_below(r, 2)) /* faults aimed at the steps of snapshots, transactions and moves */
        p->crash_step = 5000;
    if (s->features & SIM_SEED_WRITEBACK)
        return;
    s->shards = WIDE_SHARDS_LEAST;
    p->wide = 900;
    p->big_values = 0;
    p->fault_time = SEC(4) + rng_below(r, SEC(4));
    p->clients = MIN(p->clients, 3);
    p->ops_per_client = 30 + (unsigned)rng_below(r, 40);
    p->think = 2 * p->fault_time / p->ops_per_client;
    p->groups = MIN(p->groups, 2u + (rng_below(r, 8) == 0));
    if (rng_below(r, 8) == 0)
        return;
    /* Or few attempts would find a leader in every group. */
    p->fault_pause = MAX(p->fault_pause, p->fast ? MS(500) : MS(1500));
    p->raft_drop /= 8;
    p->raft_reorder /= 8;
    /* These cost time, and add little here. */
    p->weight[FAULT_CLIENT] = 0;
    p->arrange_pause = MAX(p->arrange_pause, MS(250));
    p->segment_bytes = MIN(p->segment_bytes, KIB(64));
    if (p->fast)
        fault_slow_heartbeats(p, r);
    if (s->options.nodes == 0 && !p->members)
        p->nodes = 3;
}

unsigned snapshots_shard(const struct sim_snapshots *all, unsigned place)
{
    return all->sim->mounts ? mounts_shard(place) : wide_shard(all->sim, place);
}

/* --- choosing one ----------------------------------------------------------------------------- */

static bool is_readable(const struct sim_snapshot *snapshot)
{
    return snapshot->complete && !snapshot->gone;
}

static bool is_kept(const struct sim_snapshot *snapshot)
{
    return snapshot->number > 0 && !snapshot->removing;
}

/* Any of the *ret_n that fit. */
static struct sim_snapshot *draw(struct sim_snapshots *all,
                                 bool (*fits)(const struct sim_snapshot *), unsigned *ret_n)
{
    struct sim_snapshot *drawn = NULL;
    *ret_n = 0;
    for (unsigned i = 0; i < all->all->len; i++)
        if (fits(snapshot_at(all, i)) && snapshots_chance(all, ++*ret_n))
            drawn = snapshot_at(all, i);
    return drawn;
}

struct sim_snapshot *snapshots_draw_readable(struct sim_snapshots *all)
{
    unsigned n;
    return draw(all, is_readable, &n);
}

static struct sim_snapshot *find(const struct sim_snapshots *all, uint64_t number)
{
    for (unsigned i = 0; i < all->all->len; i++)
        if (snapshot_at(all, i)->number == number)
            return snapshot_at(all, i);
    return NULL;
}

/* --- for the event counters ------------------------------------------------------------------- */

bool snapshots_any_kept(const struct sim *s)
{
    for (unsigned i = 0; s->snapshots && i < s->snapshots->all->len; i++)
        if (is_kept(snapshot_at(s->snapshots, i)))
            return true;
    return false;
}

bool snapshots_is_taking(const struct sim_node *sn)
{
    const struct group *g = sn->sim->snapshots ? node_group(sn->node, 0) : NULL;
    if (!g || !g->kv)
        return false;
    g_autofree struct snapshot_catalog *catalog = g_new0(struct snapshot_catalog, 1);
    kv_snapshot_catalog(g->kv, catalog);
    return catalog->taking > 0;
}

static bool any_mount_has_log(const struct sim *s)
{
    for (unsigned i = 0; s->mounts && i < MOUNT_SLOTS; i++)
        if (s->mounts->slots[i] && s->mounts->slots[i]->log.length > 0)
            return true;
    return false;
}

/* --- taking ----------------------------------------------------------------------------------- */

static struct call *ask(struct sim_snapshots *all, unsigned type, struct enc *body)
{
    struct call *call = sim_call_create(CALL_CATALOG, 0);
    call->type = type;
    call->body = arena_copy(&call->memory, enc_view(body));
    return caller_start(&all->admin, call);
}

static void begin_take(struct sim_snapshots *all)
{
    struct sim *s = all->sim;
    struct enc e CLEANUP(enc_finish) = {0};
    struct sim_snapshot *snapshot = g_new0(struct sim_snapshot, 1);
    g_autofree char *name = g_strdup_printf("s%u", all->all->len);
    snapshot->asked_at = s->now;
    if (s->bank) {
        snapshot->bank = bank_look(s);
        snapshot->lists = lists_look(s);
    }
    for (unsigned i = 0; i < BLOCK_WRITERS; i++)
        snapshot->first_state[i] = all->writers[i].acked;
    for (unsigned i = 0; i < all->n_watched; i++)
        snapshot->images[i].rows = g_array_new(FALSE, FALSE, sizeof(struct kv_pair));
    g_ptr_array_add(all->all, snapshot);
    trace_line(s, "snapshot %s is requested", name);
    const struct msg_snapshot_take m = {
        .nonce = ++s->last_nonce, .kind = SNAPSHOT_MANUAL, .name = bytes_str(name)};
    enc_snapshot_take(&e, &m);
    all->take = ask(all, MSG_snapshot_take, &e);
    all->take_is_last = s->quiet;
}

static void taken(struct sim_snapshots *all, struct sim_snapshot *snapshot, struct call *call)
{
    struct sim *s = all->sim;
    struct msg_snapshot_taken m;
    struct snapshot_info info;
    CHECK(s,
          call->answer_type == MSG_snapshot_taken &&
              dec_snapshot_taken(call->answer, &call->memory, &m) == 0 &&
              snapshot_info_decode(m.record, &info) == 0,
          "a malformed answer to a request for a snapshot");
    trace_line(s, "snapshot %s has number %" G_GUINT64_FORMAT, info.name, info.number);
    uint64_t newest = 0;
    for (unsigned i = 0; i < all->all->len; i++)
        newest = MAX(newest, snapshot_at(all, i)->number);
    CHECK(s, info.number > newest, "a later snapshot has no higher number");
    s->counters.user_snapshots++;
    s->counters.user_snapshots_again += info.number > newest + 1;
    s->counters.user_snapshots_behind_log += any_mount_has_log(s);
    snapshot->number = info.number;
    snapshot->answered_at = s->now;
    for (unsigned i = 0; i < BLOCK_WRITERS; i++)
        snapshot->last_state[i] = all->writers[i].states->len - 1;
    if (all->take_is_last)
        all->phase = SNAPSHOTS_RESTING;
    caller_wake(&all->reader.caller, s->now);
}

static void end_take(struct sim_snapshots *all)
{
    struct sim *s = all->sim;
    unsigned status = all->take->status;
    if (status == 0) {
        taken(all, snapshot_at(all, all->all->len - 1), all->take);
    } else {
        trace_line(s, "no snapshot: %s", err_name((int)status));
        CHECK(s, status == ERR_TIMEOUT || status == ERR_NO_SPACE || status == ERR_FORMAT,
              "a request for a snapshot is answered %s", err_name((int)status));
        s->counters.user_snapshots_failed++;
    }
    caller_drop(&all->admin, &all->take);
    all->take_at = s->now + sim_spread(&all->rng, MS(600));
}

static void run_take(struct sim_snapshots *all)
{
    struct sim *s = all->sim;
    if (call_is_done(all->take))
        end_take(all);
    if (all->take || all->phase != SNAPSHOTS_RUNNING || s->now < all->take_at)
        return;
    begin_take(all);
}

/* Otherwise the groups log their marks so close together that no write could come between them. */
uint64_t snapshots_delay_mark(struct sim *s)
{
    struct sim_snapshots *all = s->snapshots;
    if (!all || s->quiet || snapshots_chance(all, 2))
        return 0;
    uint64_t delay = rng_below(&all->rng, MARK_DELAY);
    trace_line(s, "FAULT a request for marks is %" G_GUINT64_FORMAT " ms late", delay / MS(1));
    s->counters.marks_delayed++;
    all->delayed_until = MAX(all->delayed_until, s->now + delay);
    for (unsigned i = 0; i < BLOCK_WRITERS; i++) {
        all->writers[i].next_at = s->now;
        caller_wake(&all->writers[i].caller, s->now);
    }
    return delay;
}

/* --- listing and removing --------------------------------------------------------------------- */

/* A request that failed may still take a snapshot, and so may a late copy of one whose snapshot has
 * been removed. */
static void check_listing(struct sim_snapshots *all, struct call *call)
{
    struct sim *s = all->sim;
    struct msg_record_list_reply m;
    struct snapshot_catalog *catalog = arena_alloc(&call->memory, sizeof(*catalog));
    CHECK(s,
          call->answer_type == MSG_record_list_reply &&
              dec_record_list_reply(call->answer, &call->memory, &m) == 0,
          "a malformed list of snapshots");
    snapshot_catalog_read(m.records, m.n_records, catalog);
    for (unsigned i = 0; i < all->all->len; i++) {
        const struct sim_snapshot *snapshot = snapshot_at(all, i);
        bool listed = snapshot_by_number(catalog, snapshot->number);
        CHECK(s, listed || !is_kept(snapshot) || snapshot->answered_at >= call->began_at,
              "snapshot %" G_GUINT64_FORMAT " is not listed", snapshot->number);
        CHECK(s, !listed || snapshot->removed_at == 0,
              "snapshot %" G_GUINT64_FORMAT " is listed after its removal", snapshot->number);
    }
    for (unsigned i = 0; i < catalog->n && !all->take; i++)
        if (!find(all, catalog->all[i].number))
            all->stray = catalog->all[i].number;
}

static void end_other(struct sim_snapshots *all)
{
    struct sim *s = all->sim;
    struct sim_snapshot *removed = all->removes ? find(all, all->removes) : NULL;
    CHECK(s, all->other->status == 0, "a request of type %u is answered %s", all->other->type,
          err_name((int)all->other->status));
    if (all->removes == 0)
        check_listing(all, all->other);
    if (removed) {
        removed->removed_at = s->now;
        s->counters.user_snapshots_removed += !s->quiet;
    }
    caller_drop(&all->admin, &all->other);
    all->other_at = s->now + (all->phase == SNAPSHOTS_REMOVING ? 0 : rng_below(&all->rng, MS(600)));
}

static uint64_t choose_removal(struct sim_snapshots *all)
{
    unsigned n;
    struct sim_snapshot *snapshot = draw(all, is_kept, &n);
    uint64_t stray = all->stray;
    all->stray = 0;
    if (stray > 0 || !snapshot)
        return stray;
    bool too_many = n > all->keep && (snapshot->complete || snapshots_chance(all, 4));
    if (all->phase != SNAPSHOTS_REMOVING && !too_many)
        return 0;
    snapshot->removing = true;
    return snapshot->number;
}

static void run_other(struct sim_snapshots *all)
{
    struct sim *s = all->sim;
    struct enc e CLEANUP(enc_finish) = {0};
    if (call_is_done(all->other))
        end_other(all);
    if (all->other || s->now < all->other_at || all->all->len == 0 ||
        (all->phase != SNAPSHOTS_RUNNING && all->phase != SNAPSHOTS_REMOVING))
        return;
    all->removes = choose_removal(all);
    if (all->removes > 0) {
        trace_line(s, "snapshot %" G_GUINT64_FORMAT " is to be removed", all->removes);
        enc_snapshot_remove(&e, &(const struct msg_snapshot_remove){all->removes});
    } else {
        enc_snapshot_list(&e, &(const struct msg_snapshot_list){0});
    }
    all->other = ask(all, all->removes ? MSG_snapshot_remove : MSG_snapshot_list, &e);
}

static void admin_run(struct caller *c)
{
    struct sim_snapshots *all = container_of(c, struct sim_snapshots, admin);
    run_take(all);
    run_other(all);
}

/* --- the course of a run ---------------------------------------------------------------------- */

static void snapshot_free(void *p)
{
    struct sim_snapshot *snapshot = p;
    for (unsigned i = 0; i < PLACES && snapshot->images[i].rows; i++)
        g_array_free(snapshot->images[i].rows, TRUE);
    arena_finish(&snapshot->memory);
    g_free(snapshot->bank);
    g_free(snapshot);
}

void snapshots_init(struct sim *s)
{
    if (!(s->features & SIM_SEED_SNAPSHOTS) || s->options.profile)
        return;
    struct sim_snapshots *all = s->snapshots = g_new0(struct sim_snapshots, 1);
    all->sim = s;
    rng_seed(&all->rng, rng_next(&s->reads_rng));
    all->all = g_ptr_array_new_with_free_func(snapshot_free);
    all->n_watched = s->mounts ? MOUNT_SHARDS : PLACES;
    all->keep = (unsigned)rng_below(&all->rng, 4);
    all->take_at = SEC(1) + rng_below(&all->rng, SEC(1));
    caller_init(&all->admin, s, &all->rng, ROLE_ADMIN);
    g_strlcpy(all->admin.name, "the snapshots' owner", sizeof(all->admin.name));
    all->admin.on_run = admin_run;
    snapshot_reader_init(all);
    for (unsigned i = 0; i < BLOCK_WRITERS; i++)
        block_writer_init(all, i);
}

void snapshots_finish(struct sim *s)
{
    struct sim_snapshots *all = s->snapshots;
    if (!all)
        return;
    for (unsigned i = 0; i < BLOCK_WRITERS; i++)
        block_writer_finish(&all->writers[i]);
    caller_finish(&all->reader.caller);
    caller_finish(&all->admin);
    g_ptr_array_free(all->all, TRUE);
    g_free(all);
}

bool snapshots_idle(const struct sim *s)
{
    const struct sim_snapshots *all = s->snapshots;
    if (!all)
        return true;
    for (unsigned i = 0; i < BLOCK_WRITERS; i++)
        if (!all->writers[i].caller.dead)
            return false;
    return all->phase != SNAPSHOTS_RUNNING && !all->other && snapshot_reader_idle(all);
}

void snapshots_say_busy(struct sim *s)
{
    const struct sim_snapshots *all = s->snapshots;
    if (!all)
        return;
    caller_say_busy(&all->admin);
    caller_say_busy(&all->reader.caller);
    for (unsigned i = 0; i < BLOCK_WRITERS; i++)
        caller_say_busy(&all->writers[i].caller);
}

static bool has_finished(struct sim_snapshots *all, struct errmsg *ret)
{
    g_autofree struct snapshot_catalog *catalog = g_new0(struct snapshot_catalog, 1);
    if (!snapshot_reader_idle(all))
        return !errmsg_set(ret, -ERR_BUSY, "a snapshot is still being read");
    if (!check_snapshots_settled(all->sim, ret))
        return false;
    kv_snapshot_catalog(check_owner_state(all->sim, 0), catalog);
    if (all->phase == SNAPSHOTS_REMOVING && catalog->n > 0)
        return !errmsg_set(ret, -ERR_BUSY, "%u snapshots are still listed", catalog->n);
    return true;
}

static void finish_phase(struct sim_snapshots *all, enum snapshots_phase phase)
{
    struct sim *s = all->sim;
    uint64_t deadline = s->now + FINISH_WITHIN;
    struct errmsg why;
    all->phase = phase;
    while (!has_finished(all, &why)) {
        if (s->now >= deadline) {
            snapshots_say_busy(s);
            sim_fail(s, "no progress with snapshots: %s", why.text);
        }
        sim_step(s, s->now + MS(100));
    }
    check_snapshots_audit(s);
}

void snapshots_end(struct sim *s)
{
    struct sim_snapshots *all = s->snapshots;
    if (!all)
        return;
    for (unsigned i = 0; i < BLOCK_WRITERS; i++)
        block_writer_check_end(&all->writers[i]);
    finish_phase(all, SNAPSHOTS_VERIFYING);
    finish_phase(all, SNAPSHOTS_REMOVING);
    for (unsigned i = 0; i < BLOCK_WRITERS; i++)
        block_writer_check_end(&all->writers[i]);
    all->phase = SNAPSHOTS_RESTING;
    sim_settle(s);
}
