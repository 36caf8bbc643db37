/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/sandbox.h"

#include <errno.h>
#include <grp.h>
#include <linux/keyctl.h>
#include <signal.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define FILES_SOFT 1024 /* select(2) takes no more; a command may raise it */

static int refused(struct errmsg *msg, const char *step)
{
    return errmsg_set(msg, -ERR_DENIED, "sandbox: %s: %s", step, strerror(errno));
}

/* A process may read the keys of its session's keyring, whatever its uid. Without the call, which
 * containers may lack, nobody can. */
static bool leave_keyring(void)
{
    return syscall(SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, NULL) >= 0 || errno == ENOSYS ||
           errno == EPERM;
}

void sandbox_act_as_user(const struct sandbox *s)
{
    if (!s->change_identity)
        return;
    (void)!setgroups(s->n_groups, s->groups); /* sandbox_enter fails if these do */
    (void)setfsgid(s->gid);
    (void)setfsuid(s->uid);
}

void sandbox_act_as_node(const struct sandbox *s)
{
    if (!s->change_identity)
        return;
    (void)setfsuid(geteuid());
    (void)setfsgid(getegid());
}

int sandbox_enter(const struct sandbox *s, struct errmsg *msg)
{
    struct rlimit none = {0, 0}, files = {FILES_SOFT, FILES_SOFT};
    (void)getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = MIN(files.rlim_max, FILES_SOFT);
    if (setrlimit(RLIMIT_CORE, &none) < 0 || setrlimit(RLIMIT_NOFILE, &files) < 0)
        return refused(msg, "limits");
    umask(077);
    (void)prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); /* commands would have them */
    if (s->change_identity) {
        if (s->uid == 0 || s->uid == (uid_t)-1 || s->gid == (gid_t)-1) /* -1 would change nothing */
            return errmsg_set(msg, -ERR_DENIED, "sandbox: tasks never run as root");
        if (!leave_keyring())
            return refused(msg, "keyring");
        if (setgroups(s->n_groups, s->groups) < 0)
            return refused(msg, "groups");
        if (setresgid(s->gid, s->gid, s->gid) < 0)
            return refused(msg, "group");
        if (setresuid(s->uid, s->uid, s->uid) < 0)
            return refused(msg, "user");
    }
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return refused(msg, "no_new_privs");
    /* This comes after the change of user, which would clear it. */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
        return refused(msg, "parent death signal");
    return 0;
}
