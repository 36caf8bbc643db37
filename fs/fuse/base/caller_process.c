/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/caller_process.h"

#include <linux/fuse.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>
#include "fs/fuse/base/caller_privilege.h"

#define THREADS 1024 /* slots by thread ID; the latest thread wins */
#define STALE_S 30   /* An entry that cannot be renewed serves for so long. */

/* A shell's child makes requests before it executes its program. So each higher stage reads /proc again. */
enum stage { STAGE_ANY, STAGE_DATA, STAGE_REMOVAL };

struct entry {
    uint32_t thread;
    enum stage stage;
    time_t second; /* in which it was read */
    struct caller_process is;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct entry entries[THREADS];
static time_t lookups_second;
static unsigned lookups; /* in that second */

static enum stage stage_of(uint32_t opcode)
{
    switch (opcode) {
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_RENAME:
    case FUSE_RENAME2:
        return STAGE_REMOVAL;
    case FUSE_READ:
    case FUSE_WRITE:
        return STAGE_DATA;
    default:
        return STAGE_ANY;
    }
}

/* The kernel escapes newlines and backslashes in the name. */
static void parse_command(const char *status, struct caller_process *p)
{
    if (!status || !g_str_has_prefix(status, "Name:\t"))
        return;
    const char *name = status + strlen("Name:\t");
    g_autofree char *escaped = g_strndup(name, strcspn(name, "\n"));
    g_autofree char *plain = g_strcompress(escaped);
    g_strlcpy(p->command, plain, sizeof(p->command));
}

/* Leaves *p as it is if /proc hides the thread. */
static void look_up(uint32_t thread, struct caller_process *p)
{
    g_autofree char *status = caller_status((pid_t)thread);
    const char *group = status ? strstr(status, "\nTgid:") : NULL;

    if (!group)
        return;
    p->pid = (uint32_t)strtoul(group + strlen("\nTgid:"), NULL, 10);
    p->uid = caller_status_id(status, "\nUid:");
    g_autofree char *main_thread = p->pid == thread ? NULL : caller_status((pid_t)p->pid);
    parse_command(main_thread ?: status, p);
}

/* The lock is held. */
static bool may_look_up(time_t second)
{
    if (second > lookups_second) {
        lookups_second = second;
        lookups = 0;
    }
    return lookups++ < CALLER_LOOKUPS_MAX;
}

struct caller_process caller_process(uint32_t thread, uint32_t opcode)
{
    struct caller_process p = {.pid = thread, .uid = CALLER_NO_ID};
    struct entry *e = &entries[thread % THREADS];
    const enum stage stage = stage_of(opcode);
    struct timespec now;

    if (thread == 0)
        return p;
    (void)clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    pthread_mutex_lock(&lock);
    const bool known = e->thread == thread && now.tv_sec < e->second + STALE_S;
    const bool fresh = known && now.tv_sec <= e->second && stage <= e->stage;
    const bool looks = !fresh && (stage == STAGE_REMOVAL || may_look_up(now.tv_sec));
    if (known)
        p = e->is;
    pthread_mutex_unlock(&lock);
    if (!looks)
        return p;
    look_up(thread, &p);
    pthread_mutex_lock(&lock);
    *e = (struct entry){thread, stage, now.tv_sec, p};
    pthread_mutex_unlock(&lock);
    return p;
}
