/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/cluster_init.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/durable.h"
#include "cluster/base/net/addr.h"
#include "cluster/base/identity.h"
#include "cluster/base/proto/heal_state.h"
#include "cluster/base/rng.h"
#include "cluster/base/net/tlsgen.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/machine.h"
#include "cluster/setup/machine_key.h"

#define NAME_MAX_BYTES 64

struct maker {
    const struct cluster_init *o;
    const char *name;
    char *dir; /* absolute */
    uint64_t cluster;
    unsigned shards;
    struct rng rng;
    struct cluster_init_node nodes[NODES_MAX]; /* the voters first */
    unsigned n_nodes;
    GPtrArray *addresses; /* owns those that were not given */
    GPtrArray *made;      /* paths, to be removed in reverse order if we fail */
};

/* --- what is asked for ------------------------------------------------------------------------ */

int cluster_init_parse_node(char *text, struct cluster_init_node *ret, struct errmsg *msg)
{
    char *end = text;
    uint64_t id = 0;
    if (text[0] == 'n')
        for (end = text + 1; g_ascii_isdigit(*end) && id <= NODE_ID_MAX; end++)
            id = id * 10 + (uint64_t)(*end - '0');
    if (id == 0 || id > NODE_ID_MAX || *end != '=')
        return errmsg_set(msg, -ERR_CONFIG,
                          "node \"%s\": expected nID=HOST:PORT, e.g. n1=127.0.0.1:7001", text);
    *ret = (struct cluster_init_node){.id = (uint32_t)id, .address = end + 1};
    return 0;
}

static int check_node(const struct maker *m, unsigned at, struct errmsg *msg)
{
    const struct cluster_init_node *node = &m->nodes[at];
    struct addr addr;
    int err = addr_parse(node->address, msg, &addr);
    if (err < 0)
        return errmsg_prefix(msg, -ERR_CONFIG, "node n%u", node->id);
    if (!addr.local && addr.port == 0)
        return errmsg_set(msg, -ERR_CONFIG, "node n%u: %s has no port, e.g. 127.0.0.1:7001",
                          node->id, node->address);
    for (unsigned i = 0; i < at; i++) {
        if (m->nodes[i].id == node->id)
            return errmsg_set(msg, -ERR_CONFIG, "node n%u is given twice", node->id);
        if (strcmp(m->nodes[i].address, node->address) == 0)
            return errmsg_set(msg, -ERR_CONFIG, "nodes n%u and n%u have the same address %s",
                              m->nodes[i].id, node->id, node->address);
    }
    return machine_check_disk(node, msg);
}

/* Of a node that was not given but counted. */
static char *make_address(const struct maker *m, unsigned id)
{
    return m->o->embedded ? g_strdup_printf("unix:%s/n%u.sock", m->dir, id)
                          : g_strdup_printf("127.0.0.1:%u", m->o->port + id - 1);
}

static int check_zones(const struct maker *m, struct errmsg *msg)
{
    for (unsigned i = 0; m->o->zones && i < m->o->zones->n; i++) {
        bool known = false;
        for (unsigned k = 0; k < m->n_nodes; k++)
            known |= m->nodes[k].id == m->o->zones->nodes[i];
        if (!known)
            return errmsg_set(msg, -ERR_CONFIG, "zone %s: n%u is not a node of this cluster",
                              m->o->zones->names[i], m->o->zones->nodes[i]);
    }
    return 0;
}

/* The first VOTERS_MAX nodes vote, so the zones take turns in those places. */
static void put_voters_first(struct maker *m)
{
    uint32_t voters[VOTERS_MAX] = {0};
    for (unsigned n = 0; n < VOTERS_MAX; n++) {
        unsigned best = n;
        for (unsigned i = n + 1; i < m->n_nodes; i++)
            if (zones_shared(m->o->zones, m->nodes[i].id, voters, n) <
                zones_shared(m->o->zones, m->nodes[best].id, voters, n))
                best = i;
        const struct cluster_init_node chosen = m->nodes[best];
        memmove(&m->nodes[n + 1], &m->nodes[n], (best - n) * sizeof(chosen));
        m->nodes[n] = chosen;
        voters[n] = chosen.id;
    }
}

static int take_nodes(struct maker *m, struct errmsg *msg)
{
    const struct cluster_init *o = m->o;
    unsigned counted = o->embedded ? o->embedded : o->local;
    m->n_nodes = counted ? counted : o->n_nodes;
    unsigned most = counted || o->fill ? VOTERS_MAX : NODES_MAX;
    if (m->n_nodes == 0 || m->n_nodes > most)
        return errmsg_set(msg, -ERR_CONFIG,
                          "%u nodes: such a cluster begins with 1 to %u (3 or 5 are usual)",
                          m->n_nodes, most);
    for (unsigned i = 0; i < m->n_nodes; i++) {
        if (counted) {
            char *address = make_address(m, i + 1);
            g_ptr_array_add(m->addresses, address);
            m->nodes[i] = (struct cluster_init_node){.id = i + 1, .address = address};
        } else {
            m->nodes[i] = o->nodes[i];
        }
        int err = check_node(m, i, msg);
        if (err < 0)
            return err;
    }
    if (o->zones && m->n_nodes > VOTERS_MAX)
        put_voters_first(m);
    return check_zones(m, msg);
}

/* --- files ------------------------------------------------------------------------------------ */

static const char *path_of(struct maker *m, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* A path in DIR that is ours from now on. */
static const char *path_of(struct maker *m, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    g_autofree char *name = g_strdup_vprintf(fmt, ap);
    va_end(ap);
    char *path = g_strdup_printf("%s/%s", m->dir, name);
    g_ptr_array_add(m->made, path);
    return path;
}

static void remove_files(const char *dir, const char *const *names)
{
    for (; *names; names++) {
        g_autofree char *path = g_strdup_printf("%s/%s", dir, *names);
        (void)unlink(path);
    }
}

static const char *const identity_files[] = {"identity", "identity.new", NULL};

/* Only what an interrupted call has left of an embedded cluster? None of its nodes has run then:
 * client.conf, which raftfs looks for, is made last. A cluster with certificates is another matter:
 * its nodes may live elsewhere. */
static bool is_unfinished(const char *dir)
{
    char made[VOTERS_MAX][2][16];
    const char *names[2 * VOTERS_MAX + 4] = {"admin.conf", "admin.conf.new", "client.conf.new"};
    bool begun = false;
    for (unsigned i = 0; i < VOTERS_MAX; i++) {
        (void)snprintf(made[i][0], sizeof(made[i][0]), "n%u", i + 1);
        (void)snprintf(made[i][1], sizeof(made[i][1]), "n%u.conf", i + 1);
        names[3 + 2 * i] = made[i][0];
        names[4 + 2 * i] = made[i][1];
        g_autofree char *data = g_strdup_printf("%s/%s", dir, made[i][0]);
        if (access(data, F_OK) < 0)
            continue;
        if (!files_only(data, identity_files))
            return false;
        begun = true;
    }
    return begun && files_only(dir, names);
}

static void remove_unfinished(const char *dir)
{
    static const char *const confs[] = {"admin.conf", "admin.conf.new", "client.conf.new", NULL};
    for (unsigned id = 1; id <= VOTERS_MAX; id++) {
        g_autofree char *data = g_strdup_printf("%s/n%u", dir, id);
        g_autofree char *conf = g_strdup_printf("%s.conf", data);
        remove_files(data, identity_files);
        (void)rmdir(data);
        (void)unlink(conf);
    }
    remove_files(dir, confs);
}

static int make_dir(struct maker *m, const char *dir, struct errmsg *msg)
{
    bool made = mkdir(dir, 0700) == 0;
    if (!made && errno != EEXIST)
        return errmsg_set(msg, err_from_errno(errno), "make directory %s: %s", dir,
                          strerror(errno));
    m->dir = realpath(dir, NULL);
    if (!m->dir)
        return errmsg_set(msg, err_from_errno(errno), "directory %s: %s", dir, strerror(errno));
    if (made) {
        g_ptr_array_add(m->made, g_strdup(m->dir));
        return 0;
    }
    if (m->o->embedded && is_unfinished(m->dir))
        remove_unfinished(m->dir);
    if (!files_only(m->dir, (const char *const[]){NULL}))
        return errmsg_set(msg, -ERR_EXISTS,
                          "directory %s is not empty: a new cluster needs a directory of its own",
                          m->dir);
    return 0;
}

/* --- the parts -------------------------------------------------------------------------------- */

static int make_data_dirs(struct maker *m, struct errmsg *msg)
{
    const struct cluster_init_fill *fill = m->o->fill;
    for (unsigned i = 0; i < m->n_nodes; i++) {
        uint64_t known = fill ? fill->incarnation(fill->arg, m->nodes[i].id) : 0;
        struct identity id = {
            .cluster = m->cluster,
            .node = m->nodes[i].id,
            .incarnation = known ? known : files_draw_id(&m->rng),
            .n_voters = MIN(m->n_nodes, VOTERS_MAX),
        };
        for (unsigned k = 0; k < id.n_voters; k++)
            id.voters[k] = m->nodes[k].id;
        g_autofree char *dir = machine_data_dir(m->dir, &m->nodes[i]);
        if (mkdir(dir, 0700) < 0)
            return errmsg_set(msg, err_from_errno(errno), "make directory %s: %s", dir,
                              strerror(errno));
        g_ptr_array_add(m->made, g_strdup(dir));
        g_ptr_array_add(m->made, g_strdup_printf("%s/identity", dir));
        g_autofree char *parent = g_path_get_dirname(dir);
        int err = identity_write(dir, &id, msg);
        if (err == 0 && m->nodes[i].disk)
            err = durable_sync_dir(parent, msg);
        if (err < 0)
            return err;
    }
    return 0;
}

static int make_cert(struct maker *m, const struct tls_peer *who, const char *file,
                     struct errmsg *msg)
{
    g_autofree char *ca_cert = g_strdup_printf("%s/ca.crt", m->dir);
    g_autofree char *ca_key = g_strdup_printf("%s/ca.key", m->dir);
    const char *cert = path_of(m, "%s.crt", file), *key = path_of(m, "%s.key", file);
    return tls_make_cert(ca_cert, ca_key, who, cert, key, msg);
}

static int make_certs(struct maker *m, struct errmsg *msg)
{
    if (m->o->embedded)
        return 0;
    const char *ca_cert = path_of(m, "ca.crt"), *ca_key = path_of(m, "ca.key");
    int err = tls_make_ca(m->cluster, ca_cert, ca_key, msg);
    for (unsigned i = 0; i < m->n_nodes && err == 0; i++) {
        uint32_t id = m->nodes[i].id;
        const char *cert = path_of(m, "n%u.crt", id), *key = path_of(m, "n%u.key", id);
        err = files_node_cert(m->dir, m->cluster, id, cert, key, msg);
    }
    const struct tls_peer others[] = {
        {.cluster = m->cluster, .role = ROLE_CLIENT, .name = "client"},
        {.cluster = m->cluster, .role = ROLE_ADMIN, .name = "admin"},
    };
    for (size_t i = 0; i < ARRAY_LEN(others) && err == 0; i++)
        err = make_cert(m, &others[i], others[i].name, msg);
    return err;
}

static void add_common(const struct maker *m, GString *s, const char *file)
{
    g_string_append_printf(s, "cluster %016" PRIx64 "\n", m->cluster);
    for (unsigned i = 0; i < m->n_nodes; i++)
        g_string_append_printf(s, "peer n%u %s\n", m->nodes[i].id, m->nodes[i].address);
    if (!m->o->embedded)
        g_string_append_printf(s, "ca %s/ca.crt\ncert %s/%s.crt\nkey %s/%s.key\n", m->dir, m->dir,
                               file, m->dir, file);
}

static int make_node_conf(struct maker *m, const struct cluster_init_node *node, struct errmsg *msg)
{
    g_autofree char *file = g_strdup_printf("n%u", node->id);
    GString *s = g_string_new(NULL);
    g_string_append_printf(s,
                           "# raftfsd %s of cluster %s, written by raftfsctl init; see "
                           "raftfs.conf(5).\n",
                           file, m->name);
    g_string_append_printf(s, "node %s\ndata %s/%s\nlisten %s\nshards %u\n", file,
                           node->disk ? node->disk : m->dir, file, node->address, m->shards);
    unsigned machine_nodes = 0;
    for (unsigned i = 0; node->disk && i < m->n_nodes; i++)
        machine_nodes += machine_is_same(node->address, m->nodes[i].address);
    files_add_machine(s, machine_nodes);
    if (m->o->groups > 0)
        g_string_append_printf(s, "groups %u\n", m->o->groups);
    if (m->o->groups > 0 && m->o->balance_auto)
        g_string_append(s, "balance auto\n");
    files_add_healing(s, m->o->zones ? zones_name(m->o->zones, node->id) : NULL,
                      HEAL_AFTER_DEFAULT_S);
    add_common(m, s, file);
    int err = files_write(path_of(m, "%s.conf", file), s, msg);
    g_string_free(s, TRUE);
    return err;
}

/* All that was made before is durable, too, when it returns. */
static int make_client_conf(struct maker *m, const char *file, const char *program,
                            struct errmsg *msg)
{
    GString *s = g_string_new(NULL);
    g_string_append_printf(s,
                           "# For %s on cluster %s, written by raftfsctl init; see "
                           "raftfs.conf(5).\n",
                           program, m->name);
    add_common(m, s, file);
    int err = files_replace(path_of(m, "%s.conf", file), s, msg);
    g_string_free(s, TRUE);
    return err;
}

static int make_machine_key(struct maker *m, uint32_t node, struct errmsg *msg)
{
    struct tls_peer who = {.cluster = m->cluster, .role = ROLE_CLIENT};
    g_snprintf(who.name, sizeof(who.name), MACHINE_KEY_NAME, node);
    int err = make_cert(m, &who, who.name, msg);
    return err < 0 ? err : make_client_conf(m, who.name, "raftfs", msg);
}

static int make_confs(struct maker *m, struct errmsg *msg)
{
    int err = 0;
    for (unsigned i = 0; i < m->n_nodes && err == 0; i++)
        err = make_node_conf(m, &m->nodes[i], msg);
    for (unsigned i = 0; i < m->n_nodes && err == 0 && !m->o->embedded; i++)
        err = make_machine_key(m, m->nodes[i].id, msg);
    if (err == 0)
        err = make_client_conf(m, "admin", "raftfsctl", msg);
    if (err == 0)
        err = make_client_conf(m, "client", "raftfs", msg);
    return err;
}

static int make_all(struct maker *m, struct errmsg *msg)
{
    const struct cluster_init_fill *fill = m->o->fill;
    int err = make_data_dirs(m, msg);
    if (err == 0)
        err = make_certs(m, msg);
    if (err < 0)
        return err;
    for (unsigned i = 0; fill && i < m->n_nodes && err == 0; i++) {
        g_autofree char *data = machine_data_dir(m->dir, &m->nodes[i]);
        err = fill->put(fill->arg, m->nodes, m->n_nodes, data, msg);
    }
    if (err == 0 && fill && fill->origin) {
        g_autoptr(GString) origin = g_string_new(fill->origin);
        err = files_write(path_of(m, INIT_ORIGIN), origin, msg);
    }
    if (err == 0)
        err = make_confs(m, msg);
    for (unsigned i = 0; fill && i < m->n_nodes && err < 0; i++) {
        g_autofree char *data = machine_data_dir(m->dir, &m->nodes[i]);
        fill->undo(data);
    }
    if (err < 0)
        return err;
    g_autofree char *parent = g_path_get_dirname(m->dir);
    return durable_sync_dir(parent, msg);
}

static int make_all_marked(struct maker *m, struct errmsg *msg)
{
    g_autoptr(GString) empty = g_string_new(NULL);
    const char *mark = path_of(m, INIT_UNFINISHED);
    int err = files_write(mark, empty, msg);
    if (err == 0)
        err = durable_sync_dir(m->dir, msg);
    if (err == 0)
        err = make_all(m, msg);
    if (err < 0)
        return err;
    (void)unlink(mark);
    return durable_sync_dir(m->dir, msg);
}

unsigned cluster_init_groups(unsigned n_nodes, unsigned shards)
{
    return n_nodes > 1 ? MIN(n_nodes, shards) : 0;
}

int cluster_init(const struct cluster_init *o, struct errmsg *msg)
{
    struct maker m = {.o = o, .shards = o->shards ? o->shards : SHARDS_DEFAULT};
    if (m.shards > SHARDS_MAX)
        return errmsg_set(msg, -ERR_CONFIG, "%u shards: expected 1 to %d", m.shards, SHARDS_MAX);
    if (o->groups > MIN(m.shards, GROUPS_MANUAL_MAX))
        return errmsg_set(msg, -ERR_CONFIG,
                          "%u groups: expected 0 to %u, and no more than the %u shards", o->groups,
                          (unsigned)GROUPS_MANUAL_MAX, m.shards);
    m.addresses = g_ptr_array_new_with_free_func(g_free);
    m.made = g_ptr_array_new_with_free_func(g_free);
    rng_seed_os(&m.rng);
    m.cluster = files_draw_id(&m.rng);

    int err = make_dir(&m, o->dir, msg);
    if (err == 0) {
        m.name = o->name ? o->name : strrchr(m.dir, '/') + 1;
        err = files_check_text("directory", m.dir, PATH_MAX, msg);
    }
    if (err == 0 && o->name)
        err = files_check_text("name", o->name, NAME_MAX_BYTES, msg);
    if (err == 0)
        err = take_nodes(&m, msg);
    if (err == 0)
        err = o->is_repeatable ? make_all_marked(&m, msg) : make_all(&m, msg);
    for (guint i = m.made->len; err < 0 && i > 0; i--)
        (void)remove(g_ptr_array_index(m.made, i - 1));

    g_ptr_array_free(m.made, TRUE);
    g_ptr_array_free(m.addresses, TRUE);
    free(m.dir);
    return err;
}
