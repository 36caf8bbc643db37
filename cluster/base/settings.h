/* SPDX-License-Identifier: Apache-2.0 */
/*
 * settings.h - the settings that `raftfsctl set` changes on all nodes at once: their names, values
 * and defaults. Pure; any thread.
 *
 * A setting is the record SETTING_RECORDS + name of group 0. Its value is the text
 * that an administrator would type. It overrides the key of the same name in a node's file.
 * Nodes read settings with cluster/node/member/settings.h, and raftfsctl with
 * cluster/survey/setting_list.h.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/conf.h"
#include "cluster/base/job_access.h"

#define SETTING_RECORDS  "set/"
#define SETTING_TEXT_MAX 24

/* With the unit of the number that setting_parse gives. */
enum setting {
    SETTING_JOBS,           /* enum job_users; job_policy_parse also gives the list */
    SETTING_JOB_ACCESS,     /* enum job_reach; job_access_parse also gives the list */
    SETTING_HEAL_AFTER,     /* seconds; 0: never */
    SETTING_SNAPSHOT_RATE,  /* bytes a second; 0: what clients leave free */
    SETTING_SCRUB_PERIOD,   /* seconds; 0: never */
    SETTING_SCRUB_RATE,     /* bytes a second */
    SETTING_SCRUB_MAX_AGE,  /* seconds; 0: no limit */
    SETTING_BACKUP_MAX_AGE, /* seconds; 0: no limit */
    SETTING_REMOVED_KEEP,   /* seconds; 0: removals are not recorded */
};
#define SETTINGS (SETTING_REMOVED_KEEP + 1)

const char *setting_name(enum setting key);   /* "heal-after" */
const char *setting_record(enum setting key); /* "set/heal-after" */
/* What applies if neither a setting nor the node's file has the key. */
uint64_t setting_default(enum setting key);

/* Both: -ERR_INVALID, and msg says what would be right. */
NODISCARD int setting_find(const char *name, enum setting *ret, struct errmsg *msg);
NODISCARD int setting_parse(enum setting key, struct bytes text, uint64_t *ret, struct errmsg *msg);
/* What setting_parse reads back, except for lists. The result is `text`, or static. */
const char *setting_text(enum setting key, uint64_t value, char text[SETTING_TEXT_MAX]);
/* The key in a node's file, or else its default. -ERR_CONFIG. */
NODISCARD int conf_setting(const struct conf *c, enum setting key, struct errmsg *msg,
                           uint64_t *ret);

/* --- who may run jobs, and with what access --------------------------------------------------- */

#define JOB_POLICY_IDS_MAX 128
/* Of job-min-uid, which stays in each node's file. On Debian the users below it are the system's. */
#define JOB_MIN_UID_DEFAULT 1000

enum job_users { JOBS_ALL, JOBS_OFF, JOBS_LISTED };
enum job_reach { REACH_NONE, REACH_ALL, REACH_LISTED };

struct job_policy {
    enum job_users access;
    unsigned n_uids, n_gids;
    uint32_t uids[JOB_POLICY_IDS_MAX], gids[JOB_POLICY_IDS_MAX];
    char job_access[JOB_ACCESS_TEXT_MAX + 1]; /* a text that job_access_parse accepts */
};

/* "all", "off", or uids and @gids with commas between them. -ERR_INVALID. */
NODISCARD int job_policy_parse(struct bytes text, struct job_policy *ret, struct errmsg *msg);
/* A list does not bind root, who can claim any uid. */
bool job_policy_allows(const struct job_policy *p, uint32_t uid, uint32_t gid,
                       const uint32_t *groups, unsigned n_groups);
