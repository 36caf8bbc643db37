/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/codec.h"
#include "cluster/base/durable.h"
#include "cluster/base/text/key_text.h"
#include "cluster/base/search.h"

#define IDENTITY_BYTES_MAX 256

static GString *text_of(const struct identity *id)
{
    GString *s = g_string_new(NULL);
    g_string_printf(s,
                    "raftfs-identity %d\ncluster %016" PRIx64 "\nnode %" PRIu32
                    "\nincarnation %016" PRIx64 "%s",
                    id->n_voters ? IDENTITY_VERSION : 1, id->cluster, id->node, id->incarnation,
                    id->n_voters ? "\nvoters" : "");
    for (unsigned i = 0; i < id->n_voters; i++)
        g_string_append_printf(s, " %" PRIu32, id->voters[i]);
    g_string_append_c(s, '\n');
    ASSERT(s->len <= IDENTITY_BYTES_MAX);
    return s;
}

int identity_write(const char *dir, const struct identity *id, struct errmsg *msg)
{
    g_autofree char *path = g_strdup_printf("%s/identity", dir);
    g_autofree char *fresh = g_strdup_printf("%s/identity.new", dir);
    g_autoptr(GString) text = text_of(id);

    ASSERT(id->n_voters > 0);
    int err = durable_recreate(fresh, bytes_str(text->str), 0600, msg);
    if (err < 0)
        return err;
    /* link, not rename: it never replaces an identity that is there. */
    int no = link(fresh, path) < 0 ? errno : 0;
    (void)unlink(fresh);
    if (no == EEXIST)
        return errmsg_set(msg, -ERR_EXISTS, "%s exists: the directory already belongs to a node",
                          path);
    if (no != 0)
        return errmsg_set(msg, err_from_errno(no), "write %s: %s", path, strerror(no));
    return durable_sync_dir(dir, msg);
}

static bool take_word(const char **at, const char *word)
{
    size_t n = strlen(word);
    if (strncmp(*at, word, n) != 0)
        return false;
    *at += n;
    return true;
}

static bool take_hex16(const char **at, uint64_t *ret)
{
    uint64_t v = 0;
    for (int i = 0; i < 16; i++, (*at)++) {
        int digit = g_ascii_xdigit_value(**at);
        if (digit < 0)
            return false;
        v = v << 4 | (uint64_t)digit;
    }
    *ret = v;
    return true;
}

static bool take_number(const char **at, uint64_t max, uint64_t *ret)
{
    uint64_t v = 0;
    const char *from = *at;
    for (; g_ascii_isdigit(**at) && v <= max; (*at)++)
        v = v * 10 + (uint64_t)(**at - '0');
    *ret = v;
    return *at > from && v <= max;
}

/* "voters 1 2 3\n" */
static bool take_voters(const char **at, struct identity *id)
{
    uint64_t node;
    if (!take_word(at, "voters"))
        return false;
    while (id->n_voters < VOTERS_MAX && take_word(at, " ")) {
        if (!take_number(at, NODE_ID_MAX, &node))
            return false;
        id->voters[id->n_voters++] = (uint32_t)node;
    }
    return id->n_voters > 0 && take_word(at, "\n");
}

/* 0, -ERR_FORMAT or -ERR_CORRUPT; see the rule in the header. *ret_version is 0 if there is none.
 */
static int parse(const char *text, struct identity *ret, uint64_t *ret_version)
{
    struct identity id = {0};
    uint64_t version, node = 0;
    const char *at = text;
    if (!take_word(&at, "raftfs-identity ") || !take_number(&at, UINT32_MAX, &version))
        return -ERR_CORRUPT;
    *ret_version = version;
    if (version == 0 || version > IDENTITY_VERSION)
        return -ERR_FORMAT;
    bool ok = take_word(&at, "\ncluster ") && take_hex16(&at, &id.cluster) &&
              take_word(&at, "\nnode ") && take_number(&at, NODE_ID_MAX, &node) &&
              take_word(&at, "\nincarnation ") && take_hex16(&at, &id.incarnation) &&
              take_word(&at, "\n") && (version == 1 || take_voters(&at, &id)) && *at == '\0';
    if (!ok || id.cluster == 0 || node == 0)
        return -ERR_CORRUPT;
    id.node = (uint32_t)node;
    *ret = id;
    return 0;
}

static int read_identity_file(const char *dir, struct identity *ret, struct errmsg *msg)
{
    g_autofree char *path = g_strdup_printf("%s/identity", dir);
    char text[IDENTITY_BYTES_MAX + 1] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT && access(dir, F_OK) != 0)
        return errmsg_set(
            msg, -ERR_NOT_FOUND,
            "data directory %s does not exist: is its disk mounted? A new one is made "
            "by \"raftfsctl init\", or for a lost disk by \"raftfsctl node replace\"",
            dir);
    if (fd < 0 && errno == ENOENT)
        return errmsg_set(msg, -ERR_NOT_FOUND,
                          "data directory %s holds no identity: is its disk mounted? A new one is "
                          "made by \"raftfsctl init\"",
                          dir);
    if (fd < 0)
        return errmsg_set(msg, err_from_errno(errno), "read %s: %s", path, strerror(errno));
    ssize_t n = read(fd, text, sizeof(text) - 1);
    int saved = errno;
    close(fd);
    if (n < 0)
        return errmsg_set(msg, err_from_errno(saved), "read %s: %s", path, strerror(saved));

    uint64_t version = 0;
    int err = strlen(text) == (size_t)n ? parse(text, ret, &version) : -ERR_CORRUPT;
    if (err == -ERR_FORMAT)
        return errmsg_set(msg, err,
                          "%s has format %" PRIu64 ", this program knows %d: run the newer "
                          "raftfsd, or use another data directory",
                          path, version, IDENTITY_VERSION);
    if (err < 0)
        return errmsg_set(msg, err,
                          "%s is damaged: put back a copy of this file alone, or replace this node "
                          "with \"raftfsctl node replace\"; if it is the only node, restore a "
                          "backup into a new cluster",
                          path);
    return 0;
}

/* The checksum also covers the cluster and the node, so that another node's file does not count. */
static char *incarnation_text(const struct identity *id, uint64_t incarnation)
{
    uint8_t covered[20];
    put_le64(covered, id->cluster);
    put_le32(covered + 8, id->node);
    put_le64(covered + 12, incarnation);
    return g_strdup_printf("%016" PRIx64 " %08" PRIx32 "\n", incarnation,
                           crc32c(0, covered, sizeof(covered)));
}

/* Returns that of DIR/incarnation if the file is valid, else that of `id`. */
static uint64_t current_incarnation(const char *dir, const struct identity *id)
{
    g_autofree char *path = g_strdup_printf("%s/incarnation", dir);
    g_autofree char *text = NULL;
    if (!g_file_get_contents(path, &text, NULL, NULL))
        return id->incarnation;
    uint64_t drawn = g_ascii_strtoull(text, NULL, 16);
    g_autofree char *valid = incarnation_text(id, drawn);
    return drawn != 0 && strcmp(text, valid) == 0 ? drawn : id->incarnation;
}

int identity_read(const char *dir, struct identity *ret, struct errmsg *msg)
{
    int err = read_identity_file(dir, ret, msg);
    if (err == 0)
        ret->incarnation = current_incarnation(dir, ret);
    return err;
}

/* Replaces the file atomically and durably. */
static int replace_file(const char *dir, const char *name, const char *text, struct errmsg *msg)
{
    g_autofree char *path = g_strdup_printf("%s/%s", dir, name);
    return durable_replace(path, ".new", bytes_str(text), 0600, msg);
}

static bool is_absent(const char *dir, const char *name)
{
    g_autofree char *path = g_strdup_printf("%s/%s", dir, name);
    struct stat st;
    return lstat(path, &st) < 0 && errno == ENOENT;
}

int identity_start(const char *dir, uint64_t drawn, struct identity *ret, struct errmsg *msg)
{
    struct identity id = {0};
    ASSERT(drawn != 0);
    int err = read_identity_file(dir, &id, msg);
    bool first = is_absent(dir, "wal") && is_absent(dir, "groups") && is_absent(dir, "members");
    if (err == 0 && first) {
        g_autofree char *text = incarnation_text(&id, drawn);
        err = replace_file(dir, "incarnation", text, msg);
    }
    if (err < 0)
        return err;
    uint64_t current = first ? drawn : current_incarnation(dir, &id);
    if (id.incarnation != current) {
        id.incarnation = current;
        g_autoptr(GString) text = text_of(&id);
        err = replace_file(dir, "identity", text->str, first ? msg : NULL);
        if (err < 0 && first) /* A node with data must start on a full disk, too. */
            return err;
    }
    *ret = id;
    return 0;
}

int identity_check(const char *dir, const struct identity *found, uint64_t cluster, uint32_t node,
                   struct errmsg *msg)
{
    if (found->cluster != cluster)
        return errmsg_set(msg, -ERR_WRONG_CLUSTER,
                          "data directory %s belongs to cluster %016" PRIx64
                          ", the configuration says %016" PRIx64
                          ": correct \"data\" or \"cluster\"",
                          dir, found->cluster, cluster);
    if (found->node != node)
        return errmsg_set(msg, -ERR_WRONG_CLUSTER,
                          "data directory %s belongs to node n%" PRIu32
                          ", the configuration says n%" PRIu32 ": correct \"data\" or \"node\"",
                          dir, found->node, node);
    return 0;
}

int identity_check_voters(const char *dir, const struct identity *found, const uint32_t *voters,
                          unsigned n, struct errmsg *msg)
{
    bool same = n == found->n_voters || found->n_voters == 0;
    for (unsigned i = 0; i < found->n_voters; i++)
        same = same && ids_have(voters, n, found->voters[i]);
    if (same)
        return 0;
    if (found->voters[0] == 0)
        return errmsg_set(msg, -ERR_WRONG_CLUSTER,
                          "the node of data directory %s joined an existing cluster: put \"join "
                          "yes\" back into its configuration",
                          dir);
    g_autofree char *then = nodes_text(found->voters, found->n_voters, ", ");
    g_autofree char *now = voters[0] ? nodes_text(voters, n, ", ") : g_strdup("\"join\"");
    return errmsg_set(
        msg, -ERR_WRONG_CLUSTER,
        "the cluster of data directory %s was made with %s, the configuration says %s: put its "
        "\"peer\" lines back; add and remove nodes with \"raftfsctl node\"",
        dir, then, now);
}

int identity_lock(const char *dir, int *ret_fd, struct errmsg *msg)
{
    g_autofree char *path = g_strdup_printf("%s/lock", dir);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return errmsg_set(msg, err_from_errno(errno), "open %s: %s", path, strerror(errno));
    if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
        *ret_fd = fd;
        return 0;
    }
    int saved = errno;
    close(fd);
    if (saved == EWOULDBLOCK)
        return errmsg_set(msg, -ERR_LOCKED,
                          "data directory %s is in use: another raftfsd runs on it", dir);
    return errmsg_set(msg, err_from_errno(saved), "lock %s: %s", path, strerror(saved));
}
