/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cpu_time FILE COMMAND... - runs a command, writes its CPU seconds to FILE, and exits as it did.
 *
 * Unlike time(1), this also counts daemons and the children that the command has not waited for.
 */
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static double seconds(struct timeval t)
{
    return (double)t.tv_sec + (double)t.tv_usec / 1e6;
}

/* Those that were just killed get a second to end. */
static void collect_orphans(void)
{
    pid_t ended;
    for (unsigned polls = 0; polls < 100 && (ended = waitpid(-1, NULL, WNOHANG)) >= 0;) {
        if (ended == 0) {
            usleep(10000);
            polls++;
        }
    }
}

int main(int argc, char **argv)
{
    if (argc < 3) {
        fputs("usage: cpu_time FILE COMMAND...\n", stderr);
        return 2;
    }
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1L);
    pid_t child = fork(), ended;
    if (child == 0)
        execvp(argv[2], argv + 2);
    if (child <= 0) {
        perror(argv[2]);
        return 127;
    }
    int status;
    while ((ended = wait(&status)) != child) {
        if (ended < 0) {
            perror("wait");
            return 1;
        }
    }
    collect_orphans();

    struct rusage used = {0};
    (void)getrusage(RUSAGE_CHILDREN, &used);
    FILE *file = fopen(argv[1], "we");
    if (file)
        fprintf(file, "%.1f\n", seconds(used.ru_utime) + seconds(used.ru_stime));
    if (!file || fclose(file) != 0)
        perror(argv[1]);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
