/* SPDX-License-Identifier: Apache-2.0 */
/* service_impl.h - what the files of the service share. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include "fs/volume.h"
#include "mr/base/remove_tree.h"
#include "mr/service/service.h"
#include "mr/state.h"

/* A session with the cluster: client and volume, shared by the threads that work under it. When the
 * session is lost the door is closed for newcomers; those inside fail and let go. */
struct door {
    _Atomic unsigned refs;
    _Atomic bool lost;
    struct client *client;
    struct volume *volume;
};

struct worker;
struct confiner;
struct coord;

struct mr_service {
    struct mr_service_options o; /* with copies of the strings */
    uint64_t incarnation;        /* of the worker: random; new unless its map output was retained */
    uint32_t job_uid, job_gid;   /* of job_user */
    uint32_t own_uid;            /* ours; uid 0: jobs run as their owners */
    char *cgroup;                /* for those of the tasks; NULL: none to be had (cgroup.h) */
    pthread_mutex_t lock;
    struct door *door; /* under lock; NULL or lost: to be opened */
    struct door *waiting;   /* under lock; connected, while there is no volume to open; or NULL */
    _Atomic bool stopping;
    struct worker *worker;
    struct confiner *confiner; /* the worker's */
    pthread_mutex_t lead_lock;
    struct coord *coord;                /* under lead_lock */
    _Atomic unsigned n_running, n_jobs; /* struct mr_figures */
    _Atomic uint64_t n_started;
    pthread_mutex_t results_lock; /* never held while waiting */
    GHashTable *results;          /* job's name -> struct mr_result; under results_lock */
};

/* session.c. A reference to an open door, opening one if need be. -ERR_CANCELED when the service
 * stops. */
NODISCARD int door_enter(struct mr_service *s, struct door **ret, struct errmsg *msg);
void door_leave(struct door *d);
DEFINE_CLEANUP(struct door *, door_leave)
/* After an error of its client: a lost session closes the door. */
void door_failed(struct door *d, int error);

/* service.c. Attempts that may run here at once; 0: this node is drained. */
unsigned service_slots(const struct mr_service *s);

/* retained_output.c. At an orderly stop: leaves the map output to the next service. */
void retained_save(const struct mr_service *s);
/* At the start: true if that output is intact. Then s takes the incarnation that made it. */
bool retained_adopt(struct mr_service *s);

/* incremental_status.c. For mr_service_results: sets or removes a job's entry. BYTES_NONE removes all. */
void service_note_result(struct mr_service *s, const struct mr_result *r);
void service_forget_result(struct mr_service *s, struct bytes job);

/* log.c */
void service_log(struct mr_service *s, enum log_level level, const char *fmt, ...)
    PRINTF_LIKE(3, 4);

/* identity.c. The user that a job's tasks run as. -ERR_DENIED: this node runs no jobs of that user.
 */
struct job_identity {
    bool change;                /* become uid/gid; else stay */
    struct volume_caller reads; /* the user whose rights count for inputs */
    struct volume_caller owner; /* the submitter, as the owner of outputs and logs */
};
NODISCARD int service_identity(const struct mr_service *s, const struct job_record *j,
                               struct job_identity *ret, struct errmsg *msg);
/* Does the setting `jobs` allow planning this job now? -ERR_DENIED with msg. -ERR_BUSY: ask again. */
NODISCARD int service_admit(const struct mr_service *s, const struct job_record *j,
                            struct errmsg *msg);
/* False while jobs are off, or the setting is unknown. That fails no task: this node may just not have
 * heard yet that they are allowed again. */
bool service_starts_tasks(const struct mr_service *s);
/* The setting `job-access` as it is now; job_access_finish it. It allows nothing while it is unknown. */
struct job_access;
void service_job_access(const struct mr_service *s, struct job_access *ret);
/* The group that a command of `uid` gets for the submitter's group `gid`. A group of the system,
 * such as disk or docker, is as good as root, and only the host of the mount says that the user is
 * in it. So the command gets it only if the user is in it on this node, too; else it gets the job
 * user's group. */
uint32_t service_local_gid(const struct mr_service *s, uint32_t uid, uint32_t gid);

/* At the start of the service: finds its own user, and the one that runs root's jobs. -ERR_CONFIG
 * with msg. */
NODISCARD int service_find_job_user(struct mr_service *s, struct errmsg *msg);

/* map_output.c. data/NAME.EPOCH and data/NAME.EPOCH/m-00003.2; g_free. */
char *spill_dir_path(const struct mr_service *s, struct bytes job, uint64_t epoch);
char *spill_path(const struct mr_service *s, struct bytes job, uint64_t epoch, uint32_t task,
                 uint32_t attempt);
/* Asks one node once, which may be this one. The reply's bytes live as long as *own and *hold, which are
 * empty and NULL before. */
NODISCARD int map_output_fetch(struct mr_service *s, struct door *door, uint32_t node,
                               const struct msg_fetch *m, unsigned timeout_ms, struct arena *arena,
                               struct enc *own, struct buf **hold, struct msg_fetch_reply *ret);
