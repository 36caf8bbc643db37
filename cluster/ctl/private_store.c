/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/private_store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>
#include "cluster/base/conf.h"
#include "cluster/ctl/dump/dump.h"
#include "cluster/ctl/rescue/rescue.h"
#include "cluster/store/wal/inspect.h"

struct log_end {
    uint32_t gid;
    uint64_t term, index;
};

struct replica {
    char *dir;
    struct identity id;
    struct dump_place place; /* keeps its raftfsd from starting */
    struct log_end ends[GROUPS_MAX + 1];
    unsigned n_ends;
};

struct private_store {
    int fd; /* of the directory, with the lock that a mount takes */
    uint64_t shards;
    struct replica replicas[VOTERS_MAX];
    unsigned n;
    const struct replica *newest;
    struct cluster_init_fill fill;
    char *origin;
};

/* --- which replica has everything ------------------------------------------------------------- */

static int read_log_ends(struct replica *r, struct errmsg *msg)
{
    g_autofree char *dir = g_build_filename(r->dir, "wal", NULL);
    struct disk *disk = disk_posix_create();
    struct wal_recovery log = {0};
    int err = wal_inspect(disk, dir, NULL, &log, msg);
    bool damaged = log.damaged;
    for (size_t i = 0; i < MIN(log.n_groups, ARRAY_LEN(r->ends)); i++) {
        const struct wal_group *g = &log.groups[i];
        uint64_t term = g->n_entries > 0 ? g->entries[g->n_entries - 1].term : g->start_term;
        r->ends[r->n_ends++] = (struct log_end){g->gid, term, g->start_index + g->n_entries};
        damaged |= g->damaged || g->suspect;
    }
    wal_recovery_finish(&log);
    disk_posix_destroy(disk);
    if (err == 0 && damaged)
        return errmsg_set(msg, -ERR_CORRUPT,
                          "%s is damaged: mount the store, so that the other replicas repair it; "
                          "if there are none, see raftfsctl rescue",
                          dir);
    return err;
}

/* Whether r's log of the group is at least as up to date as `other`, by Raft's rule for votes. */
static bool is_up_to_date(const struct replica *r, const struct log_end *other)
{
    for (const struct log_end *e = r->ends; e < r->ends + r->n_ends; e++)
        if (e->gid == other->gid)
            return e->term > other->term || (e->term == other->term && e->index >= other->index);
    return false;
}

static const struct replica *find_newest(const struct private_store *s)
{
    for (const struct replica *r = s->replicas; r < s->replicas + s->n; r++) {
        bool newest = true;
        for (const struct replica *other = s->replicas; other < s->replicas + s->n; other++)
            for (unsigned i = 0; i < other->n_ends; i++)
                newest = newest && is_up_to_date(r, &other->ends[i]);
        if (newest)
            return r;
    }
    return NULL;
}

/* --- life ------------------------------------------------------------------------------------- */

/* peer: "n1 unix:..." */
static int open_replica(struct private_store *s, const char *dir, const char *peer,
                        struct errmsg *msg)
{
    struct conf *conf CLEANUP(conf_free) = NULL;
    struct replica *r = &s->replicas[s->n++];
    r->dir = g_strdup_printf("%s/%.*s", dir, (int)strcspn(peer, " \t"), peer);
    r->place.lock_fd = -1;
    g_autofree char *path = g_strconcat(r->dir, ".conf", NULL);
    int err = conf_load(path, msg, &conf);
    if (err == 0)
        err = conf_number(conf, "shards", 1, SHARDS_MAX, msg, &s->shards);
    if (err == 0)
        err = identity_read(r->dir, &r->id, msg);
    if (err == 0)
        err = dump_place_open(r->dir, DUMP_STATE, &r->place, msg);
    return err < 0 ? err : read_log_ends(r, msg);
}

static int open_store(struct private_store *s, const char *dir, struct errmsg *msg)
{
    struct conf *conf CLEANUP(conf_free) = NULL;
    g_autofree char *path = g_build_filename(dir, "client.conf", NULL);
    s->shards = SHARDS_DEFAULT;
    s->fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (s->fd < 0)
        return errmsg_set(msg, err_from_errno(errno), "%s: %s", dir, strerror(errno));
    if (conf_load(path, NULL, &conf) < 0 || !conf_get(conf, "peer"))
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s is not a private store: give the mount's data directory, which "
                          "contains client.conf; see data= in raftfs(1)",
                          dir);
    if (conf_get(conf, "ca"))
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s is a cluster already: extend it with raftfsctl node add", dir);
    if (flock(s->fd, LOCK_EX | LOCK_NB) < 0)
        return errmsg_set(msg, -ERR_LOCKED, "%s is in use: unmount it first", dir);
    int err = 0;
    for (const struct conf_entry *e = NULL; err == 0 && (e = conf_next(conf, "peer", e));)
        err = s->n < VOTERS_MAX ? open_replica(s, dir, e->value, msg)
                                : conf_error(e, msg, "more than %d replicas", VOTERS_MAX);
    if (err < 0)
        return err;
    s->newest = find_newest(s);
    if (!s->newest)
        return errmsg_set(msg, -ERR_CONFIG,
                          "no replica in %s has all data: use raftfsctl backup and restore", dir);
    return 0;
}

int private_store_open(const char *dir, struct private_store **ret, struct errmsg *msg)
{
    struct private_store *s = g_new0(struct private_store, 1);
    int err = open_store(s, dir, msg);
    if (err < 0)
        private_store_close(s);
    else
        *ret = s;
    return err;
}

void private_store_close(struct private_store *s)
{
    if (!s)
        return;
    for (unsigned i = 0; i < s->n; i++) {
        dump_place_close(&s->replicas[i].place);
        g_free(s->replicas[i].dir);
    }
    if (s->fd >= 0)
        close(s->fd);
    g_free(s->origin);
    g_free(s);
}

/* --- the new nodes ---------------------------------------------------------------------------- */

static uint64_t incarnation_of(void *arg, uint32_t node)
{
    const struct private_store *s = arg;
    for (unsigned i = 0; i < s->n; i++)
        if (s->replicas[i].id.node == node)
            return s->replicas[i].id.incarnation;
    return 0;
}

static int put_data(void *arg, const struct cluster_init_node *nodes, unsigned n,
                    const char *data_dir, struct errmsg *msg)
{
    const struct private_store *s = arg;
    const struct replica *r = s->newest;
    struct rescue_report report;
    int err = rescue_for(r->dir, &r->id, (uint16_t)s->shards, data_dir, nodes, n, &report, msg);
    bool lacks = report.lost > 0 || report.behind > 0 || report.log_unreadable;
    for (unsigned i = 0; i < report.n_groups; i++)
        lacks |= report.groups[i].suspect || report.groups[i].from_aside;
    if (err == 0 && (report.patched_files > 0 || report.damaged_values > 0))
        return errmsg_set(msg, -ERR_CORRUPT,
                          "%s has damaged file data: mount the store, and see raftfsctl health; if "
                          "it cannot be mounted, see raftfsctl rescue",
                          r->dir);
    if (err == 0 && lacks)
        return errmsg_set(
            msg, -ERR_CORRUPT,
            "%s lacks some data: mount the store, and use raftfsctl backup and restore", r->dir);
    return err;
}

/* Another store, or any write to this one, gives another text. */
static char *describe_origin(const struct replica *r)
{
    GString *text = g_string_new(NULL);
    g_string_printf(text, "store %016" PRIx64 "\n", r->id.cluster);
    for (const struct log_end *e = r->ends; e < r->ends + r->n_ends; e++)
        g_string_append_printf(text, "group %" PRIu32 " term %" PRIu64 " index %" PRIu64 "\n",
                               e->gid, e->term, e->index);
    return g_string_free(text, FALSE);
}

void private_store_fill(struct private_store *s, struct cluster_init *o)
{
    s->origin = describe_origin(s->newest);
    s->fill = (struct cluster_init_fill){incarnation_of, put_data, rescue_undo, s, s->origin};
    o->shards = (unsigned)s->shards;
    o->groups = 0;
    o->fill = &s->fill;
}
