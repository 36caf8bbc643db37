/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bundle.h - all that one machine needs to join a cluster, as `raftfsctl bundle` sends it to `join`.
 *
 * A bundle without files and identities is a plan. It has no secrets and can be made before the files
 * exist, so a machine is checked with it first.
 *
 * The encoding is text, which survives tools such as Ansible: the line "raftfs-bundle 1", and one line
 * of base64 with the fields (codec.h) and their CRC32C. No error message quotes the contents of a file.
 */
#pragma once

#include "cluster/base/arena.h"
#include "cluster/base/err.h"
#include "cluster/base/limits.h"

#define BUNDLE_TEXT_MAX MIB(16)

struct bundle_node {
    uint32_t id;
    const char *listen, *data;
    bool is_new;          /* it is not known to have joined, so it may get a data directory */
    const char *identity; /* the text of that file; NULL in a plan, and unless is_new */
};

struct bundle_file {
    const char *name; /* in `dir`; ends in .crt, .key or .conf */
    const char *text;
};

/* Strings are in the arena, or borrowed from the caller. Paths are absolute. */
struct bundle {
    uint64_t cluster; /* 0: the plan of a cluster that does not exist yet */
    const char *dir;
    const char *mount;      /* the mount point, or NULL */
    const char *mount_conf; /* the name of the file that it is mounted with */
    unsigned n_nodes, n_peers;
    struct bundle_node nodes[NODES_MAX];
    const char *peers[NODES_MAX]; /* the addresses of the cluster's nodes */
    GArray *files;                /* of struct bundle_file, in the order of writing */
    struct arena arena;
};

struct bundle *bundle_create(const char *dir);
void bundle_destroy(struct bundle *b);
DEFINE_CLEANUP(struct bundle *, bundle_destroy)

/* Returns the text of this file, or NULL. */
const char *bundle_find(const struct bundle *b, const char *name);
/* Asks for a mount with HOLDER.conf. -ERR_CONFIG: the path cannot be a mount point. */
NODISCARD int bundle_set_mount(struct bundle *b, const char *path, const char *holder,
                               struct errmsg *msg);

char *bundle_encode(const struct bundle *b); /* g_free it */
/* -ERR_FORMAT: no bundle, or a newer one; -ERR_CORRUPT: cut, damaged, or against the rules above. */
NODISCARD int bundle_decode(const char *text, struct bundle **ret, struct errmsg *msg);
