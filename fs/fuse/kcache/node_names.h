/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_names.h - a copy of the kernel's dentries: which node ID it has under which name.
 *
 * IDs are the kernel's (node_ids.c), and never 0. Not thread safe.
 */
#pragma once

#include "fs/saved/records.h"

struct node_names;

struct node_names *node_names_create(void);
/* Before any other call: takes over the names in `saved`, and keeps them there from now on. */
void node_names_restore(struct node_names *d, struct saved *saved);
void node_names_destroy(struct node_names *d);

uint64_t node_names_find(struct node_names *d, uint64_t parent, const char *name); /* 0: none */
/* The name leads to id from now on; 0: to nothing. */
void node_names_set(struct node_names *d, uint64_t parent, const char *name, uint64_t id);
/* The first of a node's entries, until the next change; NULL: it has none. */
const struct node_name *node_names_of(struct node_names *d, uint64_t id);
void node_names_drop(struct node_names *d, uint64_t id); /* all of a node's */
