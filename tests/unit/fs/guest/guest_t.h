/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_t.h - a guest's kernel for tests: builds requests, as /dev/fuse gives them, and reads the answers.
 */
#pragma once

#include <linux/fuse.h>
#include "fs/guest/guest.h"
#include "tests/unit/fs/volume_t.h"

/* A mount of a guest. */
struct kernel {
    struct guests *guests;
    uint64_t key, mount;
    uint16_t generation;
    struct guest_rights rights;
    uint32_t uid, gid; /* of the process that asks */
    uint64_t unique;   /* of the last request */
    struct enc out;    /* its answer */
    /* Carries a request to the node; 0 or a negative errno. NULL: it is served directly. */
    int (*relay)(struct bytes request, struct enc *answer);
};

/* A node with a volume: /home/ann, of uid 1000, and /home/bob, of uid 1001, both 0755; and a mount of each
 * kind. */
struct node {
    struct fake_cluster *cluster;
    struct mount m;
    struct guests *guests;
    fs_ino home, ann_ino, bob_ino;
    struct kernel ann; /* /home/ann, as uid 1000 */
    struct kernel lab; /* /home, whose machine says who asks: root at first */
};
struct node node_begin(void);
void node_end(struct node *n);
/* Another one; kernel_end is for these only. */
struct kernel kernel_of(struct node *n, const char *directory, uint64_t mount);
void kernel_end(struct kernel *k);

/* The whole request, and what follows the answer's header: 0 or a negative errno. An answer that is not
 * well-formed fails the test. */
int ask_raw(struct kernel *k, struct bytes request, struct bytes *ret);
/* fixed: a pointer to the request's struct. */
#define ASK(k, opcode, node, fixed, ...)                                                           \
    ask((k), (opcode), (node), (fixed), sizeof(*(fixed)), (struct texts){__VA_ARGS__})
/* One that has none. */
#define ASK_OF(k, opcode, node, ...)                                                               \
    ask((k), (opcode), (node), NULL, 0, (struct texts){__VA_ARGS__})
struct texts {
    const char *name, *other;
    struct bytes data;
};
int ask(struct kernel *k, uint32_t opcode, uint64_t node, const void *fixed, size_t n,
        struct texts more);
struct bytes answer_of(const struct kernel *k); /* the last one's, without its header */

/* Each gives a negative errno or what it is about: a node, a file handle. */
int64_t k_lookup(struct kernel *k, uint64_t dir, const char *name);
int64_t k_mkdir(struct kernel *k, uint64_t dir, const char *name, uint32_t mode);
int64_t k_create(struct kernel *k, uint64_t dir, const char *name, uint32_t mode, uint64_t *ret_fh);
int k_open(struct kernel *k, uint64_t node, int flags, uint64_t *ret_fh);
int k_release(struct kernel *k, uint64_t node, uint64_t fh);
int k_write(struct kernel *k, uint64_t node, uint64_t fh, const char *text);
int k_flush(struct kernel *k, uint64_t node, uint64_t fh, uint64_t owner);
const char *k_read(struct kernel *k, uint64_t node, uint64_t fh); /* an error: "" and fails */
int k_chmod(struct kernel *k, uint64_t node, uint32_t mode);
int k_getattr(struct kernel *k, uint64_t node, struct fuse_attr *ret);
/* Names that READDIR gives, in the order they come, joined by blanks; until the next request. */
const char *k_list(struct kernel *k, uint64_t dir);
/* type: F_WRLCK .. */
int k_lock(struct kernel *k, uint32_t opcode, uint64_t node, uint64_t fh, uint64_t owner, int type);

/* guests_serve for a request of k's certificate. A GUEST_WATCH, which raftfsd answers itself, gets GUEST_STAY. */
void serve_as_raftfsd(struct guests *guests, const struct kernel *k, uint64_t mount,
                      struct bytes request, struct enc *answer);
