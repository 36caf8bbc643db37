/* SPDX-License-Identifier: Apache-2.0 */
/*
 * confiner.h - what the confined attempts of a node share, and whether it can confine them at all.
 * Thread-safe.
 */
#pragma once

#include "mr/service/service_impl.h"
#include "mr/service/worker/cluster_mounts.h"
#include "mr/service/worker/job_network.h"
#include "mr/service/worker/shown_paths.h"

struct confiner {
    _Atomic enum mr_confinement state;
    struct errmsg cause; /* as the node's start has found it */
    char *open_dir; /* in a container, for the directories of user code (open_dir.h); or NULL */
    int open_dir_lock;
    struct job_networks *networks;
    struct cluster_mounts *mounts;
};

/* Tries to confine a process. The service's data directory must be ready. */
struct confiner *confiner_create(struct mr_service *s);
void confiner_destroy(struct confiner *c);
/* For MR_CANNOT_CONFINE, whose cause may have passed: tries again. msg gets the cause and the remedies. */
NODISCARD int confiner_try_again(struct mr_service *s, struct fork_server *server,
                                 bool needs_own_network, struct errmsg *msg);

/* Adds the arguments that confine a task. network: its descriptor there; 0: it keeps the node's. */
void confiner_add_arguments(GPtrArray *argv, const struct shown_paths *paths, int network,
                            uint64_t shm_bytes);
