/* SPDX-License-Identifier: Apache-2.0 */
/* server_impl.h - what server.c shares with the kinds of mount. For the main thread.
 * Errors are the codes of err.h. */
#pragma once

#include "fs/fuse/daemon.h"
#include "fs/fuse/options.h"
#include "fs/fuse/restart/quiesce.h"
#include "fs/saved/records.h"

struct server {
    struct options options;
    struct fuse_args args;   /* what is for libfuse */
    struct ipc_message told; /* by the holder */
    bool takes_over;
    struct saved_server *record;
    const struct server_kind *kind;
    char *conf;
    struct embedded *embedded;
    struct mounted_backup *backup;
    struct jobs_overlay *jobs;
    struct outage_log *outage_log;
    struct evictor *evictor;
    struct metrics *metrics; /* NULL: nobody wants them */
    struct quiesce *quiesce;
    struct daemon daemon;
    struct relay *relay; /* a guest's; then the daemon has no volume */
    uint64_t cluster;    /* of the client */
    int refusal_mark;    /* -1 unless that cluster refuses it; under the client's lock */
};

/* The first server calls connect and then greet, a later one greet and then connect. */
struct server_kind {
    const struct fuse_lowlevel_ops *(*fuse_ops)(void);
    /* For IPC_CHECK: whether the cluster answers this program. */
    int (*probe)(struct server *s, unsigned ms, struct errmsg *msg);
    /* Whether any node does. NULL: there is no cluster to wait for. */
    int (*contact)(struct server *s, unsigned ms, struct errmsg *msg);
    int (*connect)(struct server *s, struct errmsg *msg);
    int (*greet)(struct server *s, struct errmsg *msg);   /* answers INIT, or recalls that */
    int (*prepare)(struct server *s, struct errmsg *msg); /* after both */
    int (*run)(struct server *s);
    struct quiesce_ops quiesce; /* with the server as ctx */
};
extern const struct server_kind server_of_volume, server_of_guest;
const struct server_kind *server_of_backup(void);

/* Creates what the handlers need besides the volume and its overlays, or takes it over from the saved state. */
NODISCARD int server_create_tables(struct server *s);

/* Chooses the backup, and sets s->backup and the daemon's client. Close it in any case, after that client. */
NODISCARD int mounted_backup_open(struct server *s, struct errmsg *msg);
const char *mounted_backup_path(const struct mounted_backup *b);
void mounted_backup_close(struct mounted_backup *b); /* accepts NULL */

/* Calls `reach` until it gives something else than -ERR_UNREACHABLE, and says what it waits for if that takes long.
 * The first server gives up after 15 s, a later one only if its private store keeps failing. */
NODISCARD int server_reach(struct server *s,
                           int (*reach)(struct server *s, unsigned ms, struct errmsg *msg),
                           struct errmsg *msg);
