/* SPDX-License-Identifier: Apache-2.0 */
/* parking_t.h - three nodes that pass parked files to each other. The test is the guest's mount and the network. */
#pragma once

#include "cluster/base/clock.h"
#include "fs/guest/move.h"
#include "tests/unit/fs/guest/guest_t.h"

#define TOP   FUSE_ROOT_ID
#define NODES 3
#define OWNER 5 /* of the locks that lock_file takes */

struct server {
    struct mount m;
    struct guests *guests;
};

extern struct node rival; /* its volume is an ordinary mount */
extern struct server servers[NODES + 1];
extern struct kernel ann; /* has "f" open at node 1, with the text "text" */
extern uint64_t f, fh;

/* Runs before a node gets a request of another one, and again before its reply arrives. An error takes the place of
 * either. */
extern int (*on_network)(uint32_t opcode, bool is_reply);

/* What a mount carries from one node to the next. */
struct luggage {
    struct guest_parking parking;
    GBytes *list;
};
struct luggage park(struct kernel *k);
/* Returns how many handles have moved; they are in k's answer. Both free the list. */
unsigned resume(struct kernel *k, struct luggage l, uint32_t node);
void unpark(struct kernel *k, struct luggage l);
unsigned move(struct kernel *k, uint32_t node); /* park, resume, and a tick of the old node */
/* As the next node would. ret may be NULL. */
int ask_as_node(uint32_t node, uint32_t opcode, struct move_request in, struct enc *ret);
void tick_after(uint32_t node, unsigned ms);

/* Another mount of Ann's certificate, at node 1; kernel_end. */
struct kernel other_mount(uint64_t mount);
int lock_range(struct kernel *k, uint64_t ino, uint64_t handle, uint64_t owner, int type,
               uint64_t start, uint64_t end);
void lock_file(void); /* Ann's "f", for writing */
/* Whether the ordinary mount could lock this byte for writing; it does not keep the lock. */
bool is_free(fs_ino ino, uint64_t byte);
bool exists(fs_ino ino);
void finish_questions(void); /* the ordinary mount reclaims what no mount claims to use */

int set_up(void **state);
int tear_down(void **state);
