/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/daemon_conf.h"

#include <string.h>
#include "cluster/base/net/addr.h"
#include "cluster/base/identity.h"
#include "cluster/base/proto/zones.h"
#include "cluster/base/settings.h"
#include "cluster/base/text/size.h"

static const char *const known_keys[] = {
    "scrub-period", "scrub-rate",   "scrub-max-age", "backup-max-age",
    "log-share",    "store-cache",  "write-once",    "cluster",
    "node",         "data",         "listen+",       "peer+",
    "ca",           "cert",         "key",           "shards",
    "election-ms",  "heartbeat-ms", "lease-reads",   "heal-after",
    "zone",         "read-from",    "clock-drift",   "job-user",
    "job-slots",    "log-level",    "join",          "snapshot-rate",
    "groups",       "job-min-uid",  "http",          "machine-nodes",
    "balance",      "job-access",   NULL,
};

/* Percent of the disk. On 1 TB that is a quarter of an hour of writes at 1 Gbit/s. */
#define LOG_SHARE_DEFAULT 10
/* Percent: more than twice the rate at which chronyd ever slews a clock (8.3 %). */
#define CLOCK_DRIFT_DEFAULT 20

/* Reads a node's name like "n3" at *at, and moves *at behind it. 0: there is no such name. */
static uint32_t take_node(const char **at)
{
    char *end;
    if ((*at)[0] != 'n' || !g_ascii_isdigit((*at)[1]))
        return 0;
    const uint64_t id = g_ascii_strtoull(*at + 1, &end, 10);
    *at = end;
    return id <= NODE_ID_MAX ? (uint32_t)id : 0;
}

bool daemon_conf_parse_nodes(const char *text, uint32_t ret[NODES_MAX], unsigned *ret_n)
{
    unsigned n = 0;
    do {
        if (n == NODES_MAX)
            return false;
        ret[n] = take_node(&text);
    } while (ret[n++] != 0 && *text++ == ',');
    *ret_n = n;
    return ret[n - 1] != 0 && text[-1] == '\0';
}

static int need(const struct conf *conf, const char *path, const char *key,
                const struct conf_entry **ret, struct errmsg *msg)
{
    *ret = conf_next(conf, key, NULL);
    if (*ret)
        return 0;
    return errmsg_set(msg, -ERR_CONFIG, "%s: \"%s\" is missing (raftfsctl init writes it)", path,
                      key);
}

static int parse_who(struct daemon_conf *c, const char *path, struct errmsg *msg)
{
    const struct conf_entry *e;
    int err = need(c->conf, path, "cluster", &e, msg);
    if (err < 0)
        return err;
    char *end;
    c->cluster = g_ascii_strtoull(e->value, &end, 16);
    if (strlen(e->value) != 16 || *end || c->cluster == 0)
        return conf_error(e, msg, "cluster: expected 16 hex digits, as raftfsctl init wrote them");
    err = need(c->conf, path, "node", &e, msg);
    if (err < 0)
        return err;
    const char *at = e->value;
    c->node = take_node(&at);
    if (c->node == 0 || *at)
        return conf_error(e, msg, "node: expected n and a number from 1, e.g. n1");
    return 0;
}

static int parse_path(struct daemon_conf *c, const char *key, const char **ret, struct errmsg *msg)
{
    const struct conf_entry *e = conf_next(c->conf, key, NULL);
    if (e && e->value[0] != '/')
        return conf_error(e, msg, "%s: the path must be absolute (begin with /)", key);
    if (e)
        *ret = e->value;
    return 0;
}

static int parse_files(struct daemon_conf *c, const char *path, struct errmsg *msg)
{
    const struct conf_entry *e;
    int err = need(c->conf, path, "data", &e, msg);
    if (err == 0)
        err = parse_path(c, "data", &c->data, msg);
    if (err == 0)
        err = parse_path(c, "ca", &c->ca, msg);
    if (err == 0)
        err = parse_path(c, "cert", &c->cert, msg);
    if (err == 0)
        err = parse_path(c, "key", &c->key, msg);
    if (err < 0)
        return err;
    if ((c->ca || c->cert || c->key) && !(c->ca && c->cert && c->key))
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s: \"ca\", \"cert\" and \"key\" go together; \"%s\" is "
                          "missing",
                          path,
                          !c->ca     ? "ca"
                          : !c->cert ? "cert"
                                     : "key");
    return 0;
}

static int check_address(struct daemon_conf *c, const struct conf_entry *e, const char *text,
                         struct errmsg *msg)
{
    struct addr addr;
    if (addr_parse(text, msg, &addr) < 0)
        return errmsg_prefix(msg, -ERR_CONFIG, "%s:%u: %s", e->file, e->line, e->key);
    if (!addr.local && !c->ca)
        return conf_error(e, msg,
                          "%s: a TCP address needs TLS: give \"ca\", \"cert\" and \"key\" "
                          "(raftfsctl init makes them)",
                          e->key);
    return 0;
}

static int parse_listen(struct daemon_conf *c, const char *path, struct errmsg *msg)
{
    const struct conf_entry *e;
    int err = need(c->conf, path, "listen", &e, msg);
    if (err < 0)
        return err;
    for (; e; e = conf_next(c->conf, "listen", e)) {
        if (c->n_listen == LISTEN_MAX)
            return conf_error(e, msg, "listen: more than %d addresses", LISTEN_MAX);
        err = check_address(c, e, e->value, msg);
        if (err < 0)
            return err;
        c->listen[c->n_listen++] = e->value;
    }
    return 0;
}

/* "n2 127.0.0.1:7002" */
static int parse_peer(struct daemon_conf *c, const struct conf_entry *e, struct errmsg *msg)
{
    const char *at = e->value;
    uint32_t id = take_node(&at);
    size_t blanks = strspn(at, " \t");
    if (id == 0 || blanks == 0)
        return conf_error(e, msg, "peer: expected nID and an address, e.g. peer n2 127.0.0.1:7002");
    if (c->n_peers == NODES_MAX)
        return conf_error(e, msg, "peer: more than %d members", NODES_MAX);
    for (unsigned i = 0; i < c->n_peers; i++)
        if (c->peers[i].id == id)
            return conf_error(e, msg, "peer: n%u is named twice", id);
    at += blanks;
    int err = check_address(c, e, at, msg);
    if (err < 0)
        return err;
    c->peers[c->n_peers++] = (struct node_peer_config){.id = id, .address = at};
    return 0;
}

static int parse_peers(struct daemon_conf *c, const char *path, struct errmsg *msg)
{
    bool self = false;
    int err = conf_bool(c->conf, "join", msg, &c->join);
    if (err < 0)
        return err;
    for (const struct conf_entry *e = NULL; (e = conf_next(c->conf, "peer", e)) != NULL;) {
        err = parse_peer(c, e, msg);
        if (err < 0)
            return err;
        self |= c->peers[c->n_peers - 1].id == c->node;
    }
    if (!self)
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s: no \"peer n%u ...\": every member must be listed, this node too",
                          path, c->node);
    if (c->join && c->n_peers == 1)
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s: \"join\" needs a \"peer\" line of a member to join", path);
    if (c->join && c->n_peers - 1 > VOTERS_MAX)
        return errmsg_set(msg, -ERR_CONFIG, "%s: more than %d peers", path, VOTERS_MAX);
    return 0;
}

static int parse_times(struct daemon_conf *c, struct errmsg *msg)
{
    uint64_t election = ELECTION_TICKS * TICK_MS, heartbeat = HEARTBEAT_TICKS * TICK_MS;
    int err = conf_number(c->conf, "heartbeat-ms", TICK_MS, 10000, msg, &heartbeat);
    if (err == 0)
        err = conf_number(c->conf, "election-ms", 4 * TICK_MS, 60000, msg, &election);
    if (err < 0)
        return err;
    if (election <= 3 * heartbeat) {
        const struct conf_entry *e = conf_next(c->conf, "election-ms", NULL);
        if (!e)
            e = conf_next(c->conf, "heartbeat-ms", NULL);
        return conf_error(e, msg,
                          "election-ms (%" G_GUINT64_FORMAT ") must be more than three times "
                          "heartbeat-ms (%" G_GUINT64_FORMAT ")",
                          election, heartbeat);
    }
    c->election_ticks = (unsigned)(election / TICK_MS);
    c->heartbeat_ticks = (unsigned)(heartbeat / TICK_MS);
    return 0;
}

/* clock-drift: by how many percent one node's clock may run faster than another's. */
static int parse_lease(struct daemon_conf *c, struct errmsg *msg)
{
    uint64_t percent = CLOCK_DRIFT_DEFAULT;
    int err = conf_bool(c->conf, "lease-reads", msg, &c->lease_reads);
    if (err == 0)
        err = conf_number(c->conf, "clock-drift", 1, 50, msg, &percent);
    if (err < 0)
        return err;
    c->lease_drift_ticks = (unsigned)((c->election_ticks * percent + 99) / 100);
    /* One tick is lost to rounding (cluster/raft/lease.c). */
    if (!c->lease_reads || c->election_ticks > c->lease_drift_ticks + 1 + c->heartbeat_ticks)
        return 0;
    return conf_error(conf_next(c->conf, "lease-reads", NULL), msg,
                      "lease-reads: election-ms minus clock-drift is too short, a lease would end "
                      "before the next heartbeat: lower heartbeat-ms or clock-drift");
}

static int parse_healing(struct daemon_conf *c, struct errmsg *msg)
{
    const struct conf_entry *zone = conf_next(c->conf, "zone", NULL);
    uint64_t after_s = 0;
    if (zone && !zone_name_is_valid(bytes_str(zone->value)))
        return conf_error(zone, msg, "zone: expected a name of " ZONE_NAME_RULE);
    int err = conf_setting(c->conf, SETTING_HEAL_AFTER, msg, &after_s);
    c->zone = zone ? zone->value : NULL;
    c->heal_after_s = (unsigned)after_s;
    return err;
}

/* The nodes of one machine share its processors. */
static int parse_job_slots(struct daemon_conf *c, struct errmsg *msg)
{
    uint64_t nodes = 1, slots = 0;
    int err = conf_number(c->conf, "machine-nodes", 1, NODES_MAX, msg, &nodes);
    if (err < 0)
        return err;
    if (nodes > 1)
        slots = (g_get_num_processors() + nodes - 1) / nodes;
    err = conf_number(c->conf, "job-slots", 1, 1024, msg, &slots);
    c->job_slots = (unsigned)slots;
    return err;
}

static int parse_rest(struct daemon_conf *c, struct errmsg *msg)
{
    static const char *const levels[] = {"error", "warn", "info", "debug"};
    uint64_t shards = SHARDS_DEFAULT, rate = 0, groups = 0, reach = 0;
    uint64_t log_share = LOG_SHARE_DEFAULT;
    /* A private store has only this machine's own users: no other machine can speak for one. */
    uint64_t min_uid = c->ca ? JOB_MIN_UID_DEFAULT : 1;
    int err = conf_number(c->conf, "shards", 1, SHARDS_MAX, msg, &shards);
    if (err == 0)
        err = conf_number(c->conf, "groups", 0, GROUPS_MANUAL_MAX, msg, &groups);
    if (err == 0)
        err = conf_number(c->conf, "log-share", 0, 90, msg, &log_share);
    if (err == 0)
        err = conf_mib(c->conf, "store-cache", 8, 1048576, msg, &c->store_cache_mib);
    if (err == 0)
        err = parse_job_slots(c, msg);
    if (err == 0)
        err = conf_number(c->conf, "job-min-uid", 1, UINT32_MAX, msg, &min_uid);
    if (err == 0)
        err = conf_setting(c->conf, SETTING_SNAPSHOT_RATE, msg, &rate);
    if (err == 0)
        err = conf_setting(c->conf, SETTING_JOB_ACCESS, msg, &reach);
    if (err < 0)
        return err;
    c->shards = (uint16_t)shards;
    c->groups = (unsigned)groups;
    const struct conf_entry *balance = conf_next(c->conf, "balance", NULL);
    c->balance_auto = balance && strcmp(balance->value, "auto") == 0;
    if (balance && !c->balance_auto && strcmp(balance->value, "manual") != 0)
        return conf_error(balance, msg, "balance: expected auto or manual");
    c->log_share = (unsigned)log_share;
    c->job_min_uid = (uint32_t)min_uid;
    c->snapshot_tick_bytes = (unsigned)(rate * TICK_MS / 1000);
    c->job_user = conf_get(c->conf, "job-user");
    c->job_access = conf_get(c->conf, "job-access");
    c->http = conf_get(c->conf, "http");
    const struct conf_entry *from = conf_next(c->conf, "read-from", NULL); /* for its tasks */
    if (from && strcmp(from->value, "leader") != 0 && strcmp(from->value, "any") != 0)
        return conf_error(from, msg, "read-from: expected leader or any");
    c->log_level = LOG_INFO;
    const struct conf_entry *e = conf_next(c->conf, "log-level", NULL);
    if (!e)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(levels); i++)
        if (strcmp(e->value, levels[i]) == 0) {
            c->log_level = (enum log_level)i;
            return 0;
        }
    return conf_error(e, msg, "log-level: expected error, warn, info or debug");
}

static int parse_write_once(struct daemon_conf *c, struct errmsg *msg)
{
    c->write_once = true;
    return conf_bool(c->conf, "write-once", msg, &c->write_once);
}

static int parse_scrub(struct daemon_conf *c, struct errmsg *msg)
{
    int err = conf_setting(c->conf, SETTING_SCRUB_PERIOD, msg, &c->scrub_period_s);
    if (err == 0)
        err = conf_setting(c->conf, SETTING_SCRUB_RATE, msg, &c->scrub_rate);
    if (err == 0)
        err = conf_setting(c->conf, SETTING_SCRUB_MAX_AGE, msg, &c->scrub_max_age_s);
    if (err == 0)
        err = conf_setting(c->conf, SETTING_BACKUP_MAX_AGE, msg, &c->backup_max_age_s);
    return err;
}

/* The key's entry, if its suffix was taken as a factor for MiB and not as a unit (conf_mib). */
static const struct conf_entry *multiplied(const struct conf *conf, const char *key, uint64_t mib)
{
    const struct conf_entry *e = conf_next(conf, key, NULL);
    uint64_t n;
    if (!e || size_parse(bytes_str(e->value), mib, &n) < 0)
        return NULL;
    return g_ascii_isdigit(e->value[strlen(e->value) - 1]) ? NULL : e;
}

static void warn_of_factor(const struct conf_entry *e, uint64_t mib, struct errmsg *warning)
{
    conf_error(e, warning, "%s %s means %uG, because K multiplies a number of MiB; use M or G",
               e->key, e->value, (unsigned)(mib >> 10));
}

/* Such a size may be a million times what was meant. But nodes run with it, so it is no error. */
static void check_units(struct daemon_conf *c)
{
    const struct conf_entry *cache = multiplied(c->conf, "store-cache", c->store_cache_mib);
    const struct conf_entry *rate = multiplied(c->conf, "scrub-rate", c->scrub_rate >> 20);
    if (cache && c->store_cache_mib == MIB(1)) {
        c->store_cache_mib = 0;
        conf_error(cache, &c->warnings[c->n_warnings++],
                   "store-cache %s is below the minimum of 8M, so the size is automatic; remove "
                   "the line, or give 8M or more",
                   cache->value);
    } else if (cache && c->store_cache_mib >= KIB(64)) { /* less is a plausible number of GiB */
        warn_of_factor(cache, c->store_cache_mib, &c->warnings[c->n_warnings++]);
    }
    if (rate)
        warn_of_factor(rate, c->scrub_rate >> 20, &c->warnings[c->n_warnings++]);
}

int daemon_conf_load(const char *path, struct daemon_conf *ret, struct errmsg *msg)
{
    struct daemon_conf c = {0};
    int err = conf_load(path, msg, &c.conf);
    if (err == 0)
        err = conf_check_known(c.conf, known_keys, msg);
    if (err == 0)
        err = parse_who(&c, path, msg);
    if (err == 0)
        err = parse_files(&c, path, msg);
    if (err == 0)
        err = parse_listen(&c, path, msg);
    if (err == 0)
        err = parse_peers(&c, path, msg);
    if (err == 0)
        err = parse_times(&c, msg);
    if (err == 0)
        err = parse_lease(&c, msg);
    if (err == 0)
        err = parse_healing(&c, msg);
    if (err == 0)
        err = parse_scrub(&c, msg);
    if (err == 0)
        err = parse_write_once(&c, msg);
    if (err == 0)
        err = parse_rest(&c, msg);
    if (err < 0) {
        daemon_conf_finish(&c);
        return err;
    }
    check_units(&c);
    *ret = c;
    return 0;
}

void daemon_conf_finish(struct daemon_conf *c)
{
    conf_free(c->conf);
    *c = (struct daemon_conf){0};
}
