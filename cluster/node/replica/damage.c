/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/damage.h"
#include "cluster/base/lack.h"
#include "cluster/node/link/incarnations.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/member/replicas.h"
#include "cluster/node/replica/rebuild.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/snapshot.h"

char *damage_aside_dir(const struct group *g)
{
    return g_strdup_printf("%s.damaged", g->dir);
}

static char *note_of(const struct group *g)
{
    return g_strdup_printf("%s.unreadable", g->dir);
}

static int sync_names(struct node *n)
{
    struct disk *d = n->env.disk;
    g_autofree char *dir = g_strdup_printf("%s/groups", n->config.data_dir);
    return d->ops->sync_dir(d, dir);
}

static bool is_there(struct disk *d, const char *path)
{
    struct disk_file *f;
    if (d->ops->open(d, path, DISK_READ, &f) < 0)
        return false;
    d->ops->close(f);
    return true;
}

/* Does another node have a replica, as far as group 0 knows? Without a state, this replica knows
 * only the first members. */
static bool is_held_elsewhere(const struct group *g)
{
    const struct kv_group *row = kv_group(node_group(g->node, 0)->kv, g->gid);
    for (unsigned i = 0; i < row->n_held; i++)
        if (row->held[i] != g->node->config.id)
            return true;
    return false;
}

/* Does the node have no vote in `conf`, or none any more? A learner elects no leader that could
 * repair this replica. A node whose record is younger than `conf` may be about to join it. */
static bool has_no_vote(const struct group *g0, const struct raft_conf *conf, uint32_t id)
{
    const struct kv_node *record = kv_node(g0->kv, id);
    struct raft_conf voters = *conf;
    uint64_t conf_index;
    voters.n_learners = 0;
    (void)kv_conf(g0->kv, &conf_index);
    return !conf_has(&voters, id) && record &&
           (record->state == NODE_REMOVED || record->index < conf_index);
}

/* Has this node met others that may have a vote? They may have got it after the state was
 * flushed. */
static bool has_met_members(const struct group *g0, const struct raft_conf *conf)
{
    const struct node *n = g0->node;
    unsigned i = 0;
    while (i < n->n_met && conf && has_no_vote(g0, conf, incarnation_nth(n, i)))
        i++;
    return i < n->n_met;
}

bool damage_is_alone(const struct group *g)
{
    const struct node *n = g->node;
    struct raft_conf conf;
    bool known = g->kv && membership_conf(g, &conf) > 0;
    if (g->gid == 0 && has_met_members(g, known ? &conf : NULL))
        return false;
    if (g->gid == 0 && !known)
        return n->n_peers == 0;
    if (!known && !kv_group(node_group(g->node, 0)->kv, g->gid))
        return false; /* group 0 is being rebuilt (rebuild.h), so there are other nodes */
    if (!known && g->applied == 0 && is_held_elsewhere(g))
        return false;
    if (!known)
        conf = replicas_first_conf(g);
    return conf.n_voters == 1 && conf.n_outgoing == 0 && conf.voters[0] == n->config.id;
}

static int damage_refuse(const struct group *g, const char *what, struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_CORRUPT,
                      "replica of group %u in %s is damaged: %s; it is the only replica, so it "
                      "cannot be repaired: unless the disk has errors that pass, restore a backup "
                      "into a new cluster",
                      g->gid, g->node->config.data_dir, what);
}

/* --- the state store -------------------------------------------------------------------------- */

bool damage_shows(int err)
{
    return err == -ERR_CORRUPT || err == -ERR_IO;
}

/* The only replica gets none: nobody could refill it, and a release before 0.7.0 to which the node goes
 * back would not start. */
static void write_note(const struct group *g)
{
    struct disk *d = g->node->env.disk;
    struct disk_file *f;
    g_autofree char *note = note_of(g);
    if (damage_is_alone(g) || d->ops->open(d, note, DISK_CREATE, &f) < 0)
        return; /* the next read of that part finds the damage again */
    d->ops->close(f);
    (void)!sync_names(g->node);
}

void damage_found(struct group *g, int err, const char *what)
{
    if (group_is_damaged(g) || group_is_halted(g))
        return;
    replica_mark_store(g, group_is_stateless(g) ? CONDITION_ABSENT : CONDITION_DAMAGED);
    node_log(g->node, LOG_ERROR, "damaged gid=%u: the state store in %s failed in %s: %s; %s",
             g->gid, g->dir, what, err_text(err),
             damage_is_alone(g) ? "it is the only replica, so what cannot be read gives an error"
                                : "it keeps its log and its vote, and asks the others for a state");
    write_note(g);
    if (!group_is_paused(g))
        snapshot_recv_drop(g); /* that would keep files of this store */
}

/* A store without room cannot repair anything, but the next leader's can. */
static bool is_final(const struct group *g, int err)
{
    return err == STORE_LOST && (!group_is_full(g) || damage_is_alone(g));
}

/* Descriptors and memory come back by themselves, but a permission does not. So the node leaves its
 * clients to the other replicas, as it would by refusing to start. */
static int meet_lack(struct group *g, int err)
{
    if (err == -ERR_NO_PERMISSION && !damage_is_alone(g))
        node_fatal(g->node, err, "group %u: read a file in %s", g->gid, g->dir);
    node_log(g->node, LOG_WARN, "read-failed gid=%u: a file in %s: %s%s", g->gid, g->dir,
             err_text(err), lack_remedy(err));
    return err == -ERR_NO_PERMISSION ? -ERR_IO : -ERR_BUSY;
}

int damage_read_failed(struct group *g, int err)
{
    if (err_is_lack(err))
        return meet_lack(g, err);
    if (store_is_value_damage(err))
        return is_final(g, err) ? -ERR_CORRUPT : -ERR_BUSY;
    if (!damage_shows(err))
        return err;
    damage_found(g, err, "a read");
    return !group_is_leader(g) || refill_expects_transferee(g) ? -ERR_BUSY : err;
}

void damage_halt(struct group *g, int err, const char *what)
{
    if (!damage_shows(err) || (err == -ERR_IO && damage_is_alone(g)))
        node_fatal(g->node, err, "group %u: the state store in %s failed in %s", g->gid, g->dir,
                   what);
    damage_found(g, err, what);
    node_log(g->node, LOG_ERROR,
             "halted gid=%u: %s failed; it is silent until it has a sound state", g->gid, what);
    rebuild_halt(g);
}

void damage_forget(struct group *g)
{
    struct disk *d = g->node->env.disk;
    g_autofree char *note = note_of(g);
    replica_mark_store(g, group_is_stateless(g) ? CONDITION_ABANDONED : CONDITION_SOUND);
    if (d->ops->remove(d, note) == 0) /* a note that stays costs a refill, and no more */
        (void)!sync_names(g->node);
}

void damage_recall(struct group *g, bool known)
{
    g_autofree char *note = note_of(g);
    if (!known && !g->store->tables->skips_compactions && !is_there(g->node->env.disk, note))
        return;
    if (g->applied == 0) {
        damage_forget(g); /* that was another store */
        return;
    }
    replica_mark_store(g, CONDITION_DAMAGED);
    node_log(g->node, LOG_ERROR, "damaged gid=%u: a part of its state store could not be read",
             g->gid);
}

int damage_put_aside(const struct group *g)
{
    struct store_maker *stores = g->node->env.stores;
    g_autofree char *aside = damage_aside_dir(g);
    int err = stores->destroy(stores, aside);
    if (err == 0)
        err = stores->replace(stores, g->dir, aside);
    return err == -ERR_NOT_FOUND ? 0 : err;
}

/* A store gives one code for a failed read and for wrong bytes, so only the text tells them apart.
 * Nothing but the time of the refill depends on this. */
static bool names_read_error(const char *why)
{
    return strcasestr(why, err_text(ERR_IO)) != NULL;
}

int damage_unopened(struct group *g, const char *why, struct errmsg *msg)
{
    g_autofree char *what = g_strdup_printf("the state store is not readable (%s)", why);
    if (damage_is_alone(g))
        return damage_refuse(g, what, msg);
    g->kv = kv_open_blank(g->gid, g->node->config.shards);
    g->store_unopened = true;
    if (names_read_error(what))
        refill_await_disk(g);
    replica_mark_store(g, CONDITION_ABSENT);
    node_log(g->node, LOG_ERROR,
             "damaged gid=%u: %s; it is kept and tried again, until the log or another member "
             "replaces it",
             g->gid, what);
    return 0;
}

/* The log is whole, but entries before its start are in no store. */
static int judge_store(struct group *g, const struct wal_group *w, struct errmsg *msg)
{
    if (!w || g->store_unopened || g->applied >= w->start_index)
        return 0;
    g_autofree char *what = g_strdup_printf(
        "its state store is older than the start of its log, which begins at entry %" G_GUINT64_FORMAT,
        w->start_index + 1);
    if (damage_is_alone(g))
        return damage_refuse(g, what, msg);
    replica_mark_store(g, CONDITION_ABSENT);
    node_log(g->node, LOG_ERROR,
             "damaged gid=%u: %s; it keeps its log and its vote, and is silent until another "
             "member has sent it a state",
             g->gid, what);
    return 0;
}

/* --- the log ---------------------------------------------------------------------------------- */

static const char *lost_of(const struct node *n)
{
    return arena_printf(&((struct node *)n)->memory, "%s/groups/lost", n->config.data_dir);
}

bool damage_hits_all(const struct node *n, const struct wal_recovery *rec)
{
    return rec->all_damaged || (rec->n_groups == 0 && n->met_before);
}

void damage_mark(struct node *n, struct wal_recovery *rec)
{
    g_strlcpy(n->damage, rec->text, sizeof(n->damage));
    n->log_lost = damage_hits_all(n, rec) || is_there(n->env.disk, lost_of(n));
    for (size_t i = 0; i < rec->n_groups; i++) {
        struct wal_group *w = &rec->groups[i];
        if (!w->damaged)
            continue;
        for (size_t k = 0; k < w->n_entries; k++)
            buf_unref(w->entries[k].data);
        w->n_entries = 0;
        w->start_index = w->start_term = w->start_time = 0;
        w->suspect = true;
        wal_suspect(n->wal, w->gid, w->term, w->vote, 0, 0, 0);
    }
}

/* The reason why promises may be lost; NULL: all that was promised is there. */
static const char *doubt(const struct group *g, const struct wal_group *w)
{
    const struct node *n = g->node;
    if (w && w->damaged)
        return arena_printf(&g->node->memory, "its log is damaged (%s)", n->damage);
    if (!w && n->log_lost && n->damage[0])
        return arena_printf(&g->node->memory, "the log is damaged (%s)", n->damage);
    if (!w && n->log_lost)
        return "it has been in contact with other members, but its log is gone";
    if (!w && g->applied > 0)
        return "there is applied state, but no log of it";
    if (!w && g->store_unopened && !g->had_no_store)
        return "there is a state store, but no log of it";
    return NULL;
}

/* Made before the first write to a new log: from then on, only this file tells that a log was
 * lost. */
static int note_lost(struct node *n)
{
    struct disk_file *f;
    int err = n->env.disk->ops->open(n->env.disk, lost_of(n), DISK_CREATE, &f);
    if (err < 0)
        return err;
    n->env.disk->ops->close(f);
    return sync_names(n);
}

int damage_judge(struct group *g, const struct wal_group **w, struct wal_group *anew,
                 bool *ret_marked, struct errmsg *msg)
{
    struct node *n = g->node;
    const char *what = doubt(g, *w);
    *ret_marked = false;
    if (!what)
        return judge_store(g, *w, msg);
    if (damage_is_alone(g))
        return damage_refuse(g, what, msg);
    int err = g->gid == 0 && n->log_lost ? note_lost(n) : 0;
    if (err < 0)
        return errmsg_set(msg, err, "make %s: %s", lost_of(n), err_text(err));
    if (!*w || !(*w)->damaged) {
        *anew = (struct wal_group){.gid = g->gid, .suspect = true};
        if (*w) {
            anew->term = (*w)->term;
            anew->vote = (*w)->vote;
        }
        *w = anew;
        wal_suspect(n->wal, g->gid, anew->term, anew->vote, 0, 0, 0);
        *ret_marked = true;
    }
    node_log(n, LOG_ERROR,
             "damaged gid=%u: %s; it may have forgotten votes and acknowledgements, so it takes no "
             "part in them until it is repaired from the other members; it keeps its state as of "
             "entry %" G_GUINT64_FORMAT,
             g->gid, what, g->applied);
    return 0;
}

bool damage_covers_absent_groups(struct node *n)
{
    struct group *g0 = node_group(n, 0);
    struct raft_status s;
    raft_get_status(g0->raft, &s);
    if (s.suspect || s.leader == RAFT_NONE || g0->applied < s.commit ||
        g0->applied_term < s.term || !replicas_is_done(n))
        return false;
    /* The marks are in the next log write, not in the one that is under way. */
    if (replicas_doubt_others(n))
        n->doubts_logged = n->n_logged + n->log_busy + 1;
    return n->n_logged >= n->doubts_logged;
}

void damage_house(struct node *n)
{
    if (!n->log_lost || !damage_covers_absent_groups(n))
        return;
    int err = n->env.disk->ops->remove(n->env.disk, lost_of(n));
    n->log_lost = err < 0 && err != -ERR_NOT_FOUND;
}

/* --- the end ---------------------------------------------------------------------------------- */

void damage_found_out(struct group *g, const struct raft_persist *p)
{
    struct node *n = g->node;
    wal_suspect(n->wal, g->gid, p->hard.term, p->hard.vote, p->reset_index, p->reset_term,
                p->reset_time_ns);
    node_log(n, LOG_ERROR,
             "damaged gid=%u: it has acknowledged entries to leader %u that its log does not have: "
             "its last writes were lost, or its files are an old copy; it takes no part in votes "
             "and acknowledgements until it is repaired from the other members",
             g->gid, group_hint(g));
}

void damage_repaired(struct group *g)
{
    struct node *n = g->node;
    struct raft_status s;
    raft_get_status(g->raft, &s);
    wal_repaired(n->wal, g->gid);
    n->counters.repairs++;
    node_log(n, LOG_INFO,
             "repaired gid=%u: holds the log of leader %u up to entry %" G_GUINT64_FORMAT
             " and votes again",
             g->gid, s.leader, s.persisted);
    damage_clean_later(g);
}

void damage_clean(const struct group *g)
{
    struct store_maker *stores = g->node->env.stores;
    g_autofree char *aside = damage_aside_dir(g);
    (void)!stores->destroy(stores, aside);
}

struct cleaning {
    struct store_job job;
    struct node *node;
    char *dir;
};

static void cleaning_work(struct store_job *j)
{
    const struct cleaning *c = container_of(j, struct cleaning, job);
    struct store_maker *stores = c->node->env.stores;
    (void)!stores->destroy(stores, c->dir); /* if that fails, the next start tries again */
}

static void cleaning_done(struct store_job *j)
{
    struct cleaning *c = container_of(j, struct cleaning, job);
    c->node->n_cleaning--;
    g_free(c->dir);
    g_free(c);
}

void damage_clean_later(struct group *g)
{
    struct node *n = g->node;
    struct cleaning *c = g_new(struct cleaning, 1);
    *c = (struct cleaning){{.work = cleaning_work, .done = cleaning_done}, n, damage_aside_dir(g)};
    n->n_cleaning++;
    n->env.stores->submit(n->env.stores, &c->job);
}
