/* SPDX-License-Identifier: Apache-2.0 */
/*
 * daemon_conf.h - a raftfsd's configuration file as values (raftfs.conf(5)).
 *
 * Everything is checked here, so that a wrong file ends the start with one line that names file,
 * line and remedy. Strings live as long as the conf.
 */
#pragma once

#include "cluster/base/conf.h"
#include "cluster/base/limits.h"
#include "cluster/base/log.h"
#include "cluster/node/node.h"

#define LISTEN_MAX 4

struct daemon_conf {
    struct conf *conf; /* owns the strings */
    uint64_t cluster;
    uint32_t node;
    const char *data;
    const char *listen[LISTEN_MAX];
    unsigned n_listen;
    struct node_peer_config peers[NODES_MAX]; /* members when the file was made, with this node */
    unsigned n_peers;
    bool join;                   /* this node came later: it is none of the first voters */
    const char *ca, *cert, *key; /* all or none */
    uint16_t shards;
    unsigned groups; /* besides group 0, of a new cluster */
    bool balance_auto; /* the mode that it begins with */
    unsigned election_ticks, heartbeat_ticks;
    const char *zone;      /* NULL: none */
    unsigned heal_after_s; /* 0: never */
    bool lease_reads;
    unsigned lease_drift_ticks;
    uint64_t store_cache_mib;     /* 0: it follows the size of the stores */
    const char *job_user;         /* NULL: nobody */
    const char *job_access;       /* NULL: none */
    unsigned job_slots;           /* 0: one for each processor */
    uint32_t job_min_uid;         /* users below it, but for root, run no jobs */
    unsigned log_share;           /* percent of the disk */
    unsigned snapshot_tick_bytes; /* 0: the node's default */
    const char *http;             /* where to serve pages; NULL: nowhere */
    uint64_t scrub_period_s, scrub_rate, scrub_max_age_s, backup_max_age_s; /* as node_config */
    bool write_once;
    enum log_level log_level;
    struct errmsg warnings[2]; /* of lines that are accepted, but probably mistaken */
    unsigned n_warnings;
};

/* -ERR_CONFIG, and the errors of conf_load. */
NODISCARD int daemon_conf_load(const char *path, struct daemon_conf *ret, struct errmsg *msg);
void daemon_conf_finish(struct daemon_conf *c);
/* Reads a list like "n2,n3". False: the text is something else. */
bool daemon_conf_parse_nodes(const char *text, uint32_t ret[NODES_MAX], unsigned *ret_n);
