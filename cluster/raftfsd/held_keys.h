/* SPDX-License-Identifier: Apache-2.0 */
/*
 * held_keys.h - finds the private keys in the directory of the node's configuration, for HELD_KEYS_RECORD
 * (cluster/base/proto/client_cert.h). It reads only their certificates, and no more than fit that record.
 * Threads: one.
 */
#pragma once

#include "cluster/base/msg.h"

/* All zero at first. */
struct held_keys {
    struct msg_held_keys found;
    struct arena arena;
    char *used_cert; /* the file that client.conf names, or NULL */
    uint64_t stamp;  /* of the files at the last look */
    bool is_settled;
};

/* Costs three calls of stat unless the files have changed. The result is valid until the next call. NULL: the
 * directory cannot be read. */
const struct msg_held_keys *held_keys_look(struct held_keys *h, const char *conf_path,
                                           uint64_t cluster);
void held_keys_finish(struct held_keys *h);
