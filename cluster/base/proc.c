/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proc.h"

#include <glib.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static pid_t own_number(void)
{
    g_autofree char *self = g_file_read_link("/proc/self", NULL);

    return self ? (pid_t)strtol(self, NULL, 10) : 0;
}

bool proc_is_ours(void)
{
    static _Atomic pid_t confirmed; /* by this process; its child may be in another namespace */
    const pid_t self = getpid();

    if (confirmed != self && own_number() == self)
        confirmed = self;
    return confirmed == self;
}

/* The fdinfo of a pidfd has the number that its process has in this /proc, or -1 once it is gone. */
static pid_t translate(pid_t process)
{
    const int fd = (int)syscall(SYS_pidfd_open, process, 0U);

    if (fd < 0)
        return 0;
    g_autofree char *path = g_strdup_printf("/proc/self/fdinfo/%d", fd), *info = NULL;
    const char *line = g_file_get_contents(path, &info, NULL, NULL) ? strstr(info, "\nPid:") : NULL;
    const pid_t number = line ? (pid_t)strtol(line + strlen("\nPid:"), NULL, 10) : 0;
    (void)close(fd);
    return MAX(number, 0);
}

pid_t proc_number(pid_t process)
{
    if (proc_is_ours())
        return process;
    return process == getpid() ? own_number() : translate(process);
}
