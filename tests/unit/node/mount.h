/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mount.h - a client that listens to a group, for tests: it does each step when the test says so.
 *
 * Its keys are units of their own: names of nine letters in shard 1 ("I00000001").
 */
#pragma once

#include "tests/unit/node/cluster.h"

struct test_mount {
    struct test_client *k; /* at the group's leader */
    uint32_t gid;
    uint64_t client;     /* its session */
    uint64_t term, done; /* that its next LISTEN names */
    uint64_t late;       /* the same; 0: no recall is late */
    uint64_t parked;     /* the id of its newest LISTEN */
};

/* Listens until it has a lease; nothing is parked then. */
struct test_mount mount_join(struct test_client *k, uint32_t gid, uint64_t client);
/* Says that it has carried out what it heard, and has the next LISTEN parked. */
void mount_listen(struct test_mount *m, enum listen_want want);
bool mount_is_told(struct test_mount *m); /* its LISTEN was answered */
/* Waits for that answer, and carries it out. */
struct msg_recalls mount_hear(struct test_mount *m);
/* Takes the answer to a transaction of its own. True: what it read or wrote is promised. */
bool mount_takes(struct test_mount *m, uint64_t id, struct msg_txn_reply *ret);
/* Reads a key and asks for a promise. True: promised. *ret, if not NULL: the value, "": absent. */
bool mount_reads(struct test_mount *m, struct bytes key, const char **ret);
/* Sends such a read under its lease, and returns the request's id. */
uint64_t mount_asks_leased(struct test_mount *m, struct bytes key);
