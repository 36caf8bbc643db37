/* SPDX-License-Identifier: Apache-2.0 */
/* store_mem_disk.h - what store_mem.c and store_mem_maker.c share. Private. */
#pragma once

#include "cluster/base/codec.h"
#include "tests/lib/store_mem.h"
#include "tests/lib/tree.h"

struct store_mem_disk {
    GHashTable *images;        /* char *dir -> struct image */
    struct store_files *files; /* page files; checkpoints, and what is received as a delta */
    GHashTable *bad_values;    /* GBytes: the keys of values that cannot be read */
    enum store_mem_room room;
    bool (*misses)(void *arg);
    void *misses_arg;
    store_mem_bad_fn *is_bad;
    void *bad_arg;
};

/* What is durable under a name. */
struct image {
    struct tree *root;
};

/* Makes this state the durable one of `dir`. Takes the root. */
void store_mem_disk_keep(struct store_mem_disk *d, const char *dir, struct tree *root);
int store_mem_open_msg(struct store_mem_disk *d, const char *dir, struct store **ret,
                       struct errmsg *msg);
