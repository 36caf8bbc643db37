/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/caller_privilege.h"

#include <glib.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "cluster/base/log.h"
#include "cluster/base/proc.h"

enum { MAP_UIDS, MAP_GIDS, MAP_PROJECTS, MAPS };
static const char *const map_names[MAPS] = {"uid_map", "gid_map", "projid_map"};

static bool trusts_hidden_root;

static pthread_once_t own_once = PTHREAD_ONCE_INIT;
static char *own_maps[MAPS]; /* NULL: the kernel has no user namespaces */

/* NULL: it cannot be read. */
static char *read_proc(pid_t pid, const char *name)
{
    char path[40], *text = NULL;

    (void)snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);
    return pid && proc_is_ours() && g_file_get_contents(path, &text, NULL, NULL) ? text : NULL;
}

static void read_own(void)
{
    for (unsigned i = 0; i < MAPS; i++)
        own_maps[i] = read_proc(getpid(), map_names[i]);
}

/* The second column has the IDs as the reader's namespace numbers them. */
static void parse_map(char *text, struct id_map *ret)
{
    unsigned first, count;
    int used;

    for (ret->n = 0;
         ret->n < ID_EXTENTS_MAX && sscanf(text, "%*u %u %u%n", &first, &count, &used) == 2;
         text += used)
        if (first != UINT32_MAX)
            ret->ranges[ret->n++] = (struct id_extent){first, count};
}

/* Another namespace has other maps than ours, unless somebody with all capabilities in ours has made it so. The one
 * of projects tells even a namespace that maps all users to themselves. */
static bool read_namespace(pid_t pid, struct capabilities *c)
{
    for (unsigned i = 0; i < MAPS && own_maps[i]; i++) {
        g_autofree char *map = read_proc(pid, map_names[i]);
        if (!map)
            return false;
        c->nested |= strcmp(map, own_maps[i]) != 0;
        if (i != MAP_PROJECTS)
            parse_map(map, i == MAP_UIDS ? &c->uids : &c->gids);
    }
    return true;
}

char *caller_status(pid_t pid)
{
    (void)pthread_once(&own_once, read_own);
    return read_proc(pid, "status");
}

/* The name of the program cannot imitate a line: its newlines are escaped. */
uint32_t caller_status_id(const char *status, const char *label)
{
    const char *line = strstr(status, label);
    unsigned id;

    return line && sscanf(line + strlen(label), "%*u %*u %*u %u", &id) == 1 ? id : CALLER_NO_ID;
}

static bool read_capabilities(pid_t pid, uid_t uid, struct capabilities *c)
{
    g_autofree char *status = caller_status(pid);

    c->nested = false;
    c->effective = UINT64_MAX;
    if (!status)
        return uid == 0 && trusts_hidden_root;
    const char *effective = strstr(status, "\nCapEff:");
    if (!effective || uid == CALLER_NO_ID || caller_status_id(status, "\nUid:") != uid)
        return false;
    c->effective = strtoull(effective + strlen("\nCapEff:"), NULL, 16);
    return c->effective == 0 || read_namespace(pid, c);
}

static const struct capabilities *read_once(struct capability_source *source)
{
    struct caller_privilege *p = (struct caller_privilege *)source;

    if (!p->was_read)
        p->known = read_capabilities(p->pid, p->uid, &p->is);
    p->was_read = true;
    return p->known ? &p->is : NULL;
}

void caller_trust_hidden_root(void)
{
    trusts_hidden_root = true;
}

void caller_privilege_init(struct caller_privilege *p, pid_t pid, uid_t uid)
{
    p->source.read = read_once;
    p->pid = pid;
    p->uid = uid;
    p->was_read = false;
}

void caller_identify(struct caller_privilege *p, struct volume_caller *who)
{
    g_autofree char *status = caller_status((pid_t)who->pid);
    const bool known = status && !strstr(status, "\nKthread:\t1");

    who->uid = known ? caller_status_id(status, "\nUid:") : CALLER_NO_ID;
    who->gid = known ? caller_status_id(status, "\nGid:") : CALLER_NO_ID;
    who->source = &p->source;
    caller_privilege_init(p, (pid_t)who->pid, who->uid);
}

bool caller_shares_namespace(const struct volume_caller *who)
{
    struct capabilities c = {0};

    return who->uid != CALLER_NO_ID && read_namespace((pid_t)who->pid, &c) && !c.nested;
}

bool caller_has_mounted(const struct volume_caller *who)
{
    return who->uid != 0 && who->uid == geteuid();
}

bool caller_may_administer(const struct volume_caller *who)
{
    if (caller_has_mounted(who) || capable_on_mount(who, CAP_SYS_ADMIN))
        return true;
    if (who->uid == 0 && !trusts_hidden_root && !capabilities_are_known(who))
        log_limited(LOG_WARN, "hidden root",
                    "root may not change a quota or snapshot, because /proc does not show its "
                    "capabilities: run it in the PID namespace of raftfs, or see trust_root in "
                    "raftfs(1)");
    return false;
}

bool caller_may_list_trusted(const struct volume_caller *who)
{
    const bool may_be_root = who->uid == 0 || who->uid == CALLER_NO_ID;

    return capable_on_mount(who, CAP_SYS_ADMIN) || (may_be_root && !capabilities_are_known(who));
}
