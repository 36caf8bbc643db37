/* SPDX-License-Identifier: Apache-2.0 */
/* The user and groups that a job's tasks run as. */
#include "mr/service/service_impl.h"

#include <grp.h>
#include <pwd.h>
#include <unistd.h>
#include "cluster/base/settings.h"

#define SYSTEM_GIDS 1000 /* below it, as Debian has it */

int service_identity(const struct mr_service *s, const struct job_record *j,
                     struct job_identity *ret, struct errmsg *msg)
{
    struct job_identity id = {.change = s->own_uid == 0};
    id.owner = (struct volume_caller){
        .uid = j->uid,
        .gid = j->gid,
        .umask = 022,
        .groups = j->groups,
        .n_groups = j->n_groups,
    };
    id.reads = id.owner;
    id.reads.for_root = job_is_privileged(j);
    if (!id.change && j->uid != s->own_uid)
        return errmsg_set(
            msg, -ERR_DENIED,
            "node %u runs as uid %u and so only that user's jobs; this one belongs to uid %u",
            s->o.node, s->own_uid, j->uid);
    if (id.change && j->uid != 0 && j->uid < s->o.min_uid)
        return errmsg_set(msg, -ERR_DENIED,
                          "node %u runs no jobs of uids below %u (job-min-uid in raftfs.conf); "
                          "this one belongs to uid %u",
                          s->o.node, s->o.min_uid, j->uid);
    if (j->uid == 0 && id.change) {
        id.reads.uid = s->job_uid;
        id.reads.gid = s->job_gid;
        id.reads.groups = NULL;
        id.reads.n_groups = 0;
    }
    *ret = id;
    return 0;
}

static bool get_policy(const struct mr_service *s, struct job_policy *ret)
{
    *ret = (struct job_policy){.access = JOBS_ALL};
    return !s->o.policy || s->o.policy(s->o.ctx, ret);
}

int service_admit(const struct mr_service *s, const struct job_record *j, struct errmsg *msg)
{
    struct job_policy p;
    if (!get_policy(s, &p))
        return -ERR_BUSY;
    if (job_policy_allows(&p, j->uid, j->gid, j->groups, j->n_groups))
        return 0;
    if (p.access == JOBS_OFF)
        return errmsg_set(msg, -ERR_DENIED,
                          "jobs are turned off in this cluster (an administrator can change that "
                          "with raftfsctl set jobs)");
    return errmsg_set(msg, -ERR_DENIED,
                      "uid %u may not run jobs in this cluster (an administrator can change that "
                      "with raftfsctl set jobs)",
                      j->uid);
}

bool service_starts_tasks(const struct mr_service *s)
{
    struct job_policy p;
    return get_policy(s, &p) && p.access != JOBS_OFF;
}

void service_job_access(const struct mr_service *s, struct job_access *ret)
{
    struct job_policy p;
    struct errmsg why;
    if (!get_policy(s, &p) || job_access_parse(bytes_str(p.job_access), ret, &why) < 0)
        *ret = (struct job_access){0};
}

uint32_t service_local_gid(const struct mr_service *s, uint32_t uid, uint32_t gid)
{
    struct passwd pw, *found = NULL;
    char buf[4096];
    int n = 64, room = 0;
    gid_t *in = NULL;
    if (gid >= SYSTEM_GIDS)
        return gid;
    getpwuid_r(uid, &pw, buf, sizeof buf, &found);
    while (found && n > room) { /* n says how many groups there are if they do not fit */
        room = n;
        in = g_renew(gid_t, in, (size_t)room);
        (void)getgrouplist(pw.pw_name, pw.pw_gid, in, &n);
    }
    bool is_in = false;
    for (int i = 0; found && i < n && !is_in; i++)
        is_in = in[i] == gid;
    g_free(in);
    return is_in ? gid : s->job_gid;
}

int service_find_job_user(struct mr_service *s, struct errmsg *msg)
{
    const char *name = s->o.job_user;
    struct passwd pw, *found = NULL;
    char buf[4096];
    s->own_uid = geteuid();
    if (s->own_uid != 0)
        return 0;
    getpwnam_r(name, &pw, buf, sizeof buf, &found);
    if (!found || found->pw_uid == 0)
        return errmsg_set(msg, -ERR_CONFIG, "job-user %s: %s", name,
                          found ? "root cannot run jobs" : "no such user");
    s->job_uid = found->pw_uid;
    s->job_gid = found->pw_gid;
    return 0;
}
