/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/overrun.h"

#include <fts.h>
#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

/* It opens no file of a process: that may hang if the process is stuck in a file system. */
bool overrun_cpu(pid_t group, uint64_t cpu_s)
{
    g_autoptr(GDir) all = g_dir_open("/proc", 0, NULL);
    for (const char *name; all && (name = g_dir_read_name(all));) {
        pid_t pid = (pid_t)g_ascii_strtoll(name, NULL, 10);
        clockid_t clock;
        struct timespec used;
        if (pid > 0 && getpgid(pid) == group && clock_getcpuclockid(pid, &clock) == 0 &&
            clock_gettime(clock, &used) == 0 && (uint64_t)used.tv_sec >= cpu_s)
            return true;
    }
    return false;
}

unsigned overrun_cpu_interval_ms(void)
{
    unsigned ms = 400 / g_get_num_processors();
    return CLAMP(ms, 10, 200);
}

bool overrun_remove_files(uint64_t disk, time_t since)
{
    char here[] = ".";
    FTS *tree = fts_open((char *[]){here, NULL}, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
    bool found = false;
    if (!tree)
        return false;
    for (const FTSENT *e; (e = fts_read(tree));) {
        if (e->fts_info != FTS_F || (uint64_t)e->fts_statp->st_size != disk + 1 ||
            e->fts_statp->st_mtime < since)
            continue;
        found = true;
        unlink(e->fts_accpath);
    }
    fts_close(tree);
    return found;
}
