/* SPDX-License-Identifier: Apache-2.0 */
/*
 * machine_key.h - the client certificate with which a node's machine mounts the cluster.
 *
 * Each node nK is created with one, named machine-nK. A machine's client.conf names the first that it got, and
 * keeps it when disks are added or replaced. Addresses do not show which that is, because other hardware may take
 * one over. So the nodes report it (HELD_KEYS_RECORD).
 */
#pragma once

#include "cluster/setup/bundle.h"

#define MACHINE_KEY_NAME "machine-n%u"

/* The node for which a certificate of this name was made, or 0. */
uint32_t machine_key_node(const char *name);
/* Makes the node's machine-nK.crt, .key and .conf in `dir`, unless they exist or were revoked. The configuration
 * follows client.conf, or else `other_conf`. It needs ca.key, and can be repeated after an interruption. */
NODISCARD int machine_key_make(const char *dir, const char *other_conf, uint32_t node,
                               struct errmsg *msg);

/* The client.conf for a bundle with a machine key, whose own configuration is `text`; g_free it. A comment in it
 * names the keys that were revoked in `dir`, so that a machine which returns gives up its old one. */
char *machine_key_client_conf(const char *dir, const char *text);
/* Once the bundle's files are written: points an existing client.conf at the bundle's machine key, if its own key
 * was revoked, or if the bundle was made for that key alone. If it does, it appends a line to `report` and returns 1. */
NODISCARD int machine_key_adopt(const struct bundle *b, GString *report, struct errmsg *msg);
/* Does the client.conf in `dir` name a machine key? */
bool machine_key_is_used(const char *dir);
