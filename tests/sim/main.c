/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim [--seed N] [--seeds N] [--seconds S] [--nodes N] [--file F] [--twice] [--survey] [--soak S]
 *     [--covers] [--bug NAME] [--find-bugs]
 *
 * Runs seeds until one fails, the number is reached or the time is over; --soak goes on after a
 * failure, and reports; --covers fails if anything that is counted never happened. README.md says
 * more.
 */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "tests/lib/draw.h"
#include "tests/sim/sim.h"

#define WRITEBACK_ONE_IN 4   /* of fresh seeds; these runs are short */
#define WRITEBACK_COVERS 300 /* further seeds of --covers */
#define SNAPSHOTS_ONE_IN 5
#define SNAPSHOTS_COVERS 80   /* half of them with write-back */
#define BULK_ONE_IN      10
#define BULK_COVERS      10
#define CONTENDED_COVERS 10   /* half of them with bulk writers */
#define EXTRA_COVERS     2000 /* at most, while an event is missing */

struct options {
    gint64 seed, seeds;
    gdouble seconds, soak;
    gint nodes;
    gchar *file, *bug;
    gboolean twice, survey, hash, covers, find_bugs;
};

static struct sim_counters total;
static uint64_t runs;
static enum mount_bug planted;

static double wall_seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static uint64_t run(uint64_t seed, unsigned nodes)
{
    const char *log = getenv("RAFTFS_SIM_LOG");
    const struct sim_options o = {
        .seed = seed, .nodes = nodes, .verbose = log && strcmp(log, "0") != 0, .bug = planted};
    uint64_t hash = 0;
    sim_run(&o, &hash, &total);
    runs++;
    return hash;
}

/* From --seed on; else each is drawn, for the high bits say what kind of a run it is (sim.h). */
static uint64_t seed_of(const struct options *o, uint64_t i)
{
    if (o->seed >= 0)
        return (uint64_t)o->seed + i;
    return draw_seed(SIM_SEED_BITS) | (i % WRITEBACK_ONE_IN == 1) * SIM_SEED_WRITEBACK |
           (i % SNAPSHOTS_ONE_IN == 3) * SIM_SEED_SNAPSHOTS |
           (i % BULK_ONE_IN == 6) * SIM_SEED_BULK;
}

/* Every seed that once failed: lines of `seed [nodes]  # what it found`. */
static int run_file(const char *path)
{
    char line[400];
    FILE *f = fopen(path, "r");
    if (!f) {
        fprintf(stderr, "cannot open %s\n", path);
        return 1;
    }
    while (fgets(line, sizeof(line), f)) {
        unsigned long long seed;
        unsigned nodes = 0;
        if (sscanf(line, "%llu %u", &seed, &nodes) >= 1)
            run(seed, nodes);
    }
    fclose(f);
    return 0;
}

/* Another process has other addresses: what depends on them shows. */
static int run_twice(const struct options *o, const char *self)
{
    unsigned long long other = 0, one = run((uint64_t)o->seed, (unsigned)o->nodes);
    char *cmd =
        g_strdup_printf("'%s' --hash --seed %lld --nodes %d", self, (long long)o->seed, o->nodes);
    FILE *p = popen(cmd, "r");
    bool read = p && fscanf(p, "%llx", &other) == 1;
    if (p)
        pclose(p);
    g_free(cmd);
    unsigned long long again = run((uint64_t)o->seed, (unsigned)o->nodes);
    printf("seed %lld: %016llx, again %016llx, in another process %016llx\n", (long long)o->seed,
           one, again, other);
    return read && one == other && one == again ? 0 : 1;
}

/* In a child each: how many fail? For measuring the simulator with a planted bug. */
static int survey(const struct options *o, uint64_t n)
{
    unsigned failed = 0;
    for (uint64_t i = 0; i < n; i++) {
        uint64_t seed = seed_of(o, i);
        pid_t pid = fork();
        if (pid == 0) {
            run(seed, (unsigned)o->nodes);
            _exit(0);
        }
        int status = 0;
        if (pid < 0 || waitpid(pid, &status, 0) < 0)
            return 1;
        failed += status != 0;
    }
    printf("SURVEY: %u of %llu seeds failed\n", failed, (unsigned long long)n);
    return 0;
}

static double cpu_seconds(void)
{
    struct rusage u, children;
    getrusage(RUSAGE_SELF, &u);
    getrusage(RUSAGE_CHILDREN, &children);
    return (double)(u.ru_utime.tv_sec + u.ru_stime.tv_sec + children.ru_utime.tv_sec +
                    children.ru_stime.tv_sec) +
           (double)(u.ru_utime.tv_usec + u.ru_stime.tv_usec + children.ru_utime.tv_usec +
                    children.ru_stime.tv_usec) /
               1e6;
}

static void say_total(double seconds)
{
    double simulated = (double)total.simulated / 1e9, cpu = cpu_seconds();
    printf("%llu seeds, %.0f simulated seconds in %.1f s (%.1f s of a core): %.0f cluster-seconds "
           "per second of a core\n",
           (unsigned long long)runs, simulated, seconds, cpu, simulated / MAX(cpu, 0.001));
    count_say(&total);
}

/* --- soak ------------------------------------------------------------------------------------- */

#define SAY_EACH 60.0

struct child {
    struct sim_counters total;
};

/* Each seed in a child, so that a failure ends only that. */
static bool soak_one(uint64_t seed, unsigned nodes, struct child *shared)
{
    int status = 0;
    shared->total = (struct sim_counters){0};
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        total = (struct sim_counters){0};
        run(seed, nodes);
        shared->total = total;
        exit(0);
    }
    if (pid < 0 || waitpid(pid, &status, 0) != pid)
        return false;
    runs++;
    count_add(&total, &shared->total);
    return status == 0;
}

static int soak(const struct options *o)
{
    GString *failed = g_string_new("");
    double begin = wall_seconds(), say_at = begin + SAY_EACH;
    struct child *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED)
        return 1;
    for (uint64_t i = 0; wall_seconds() - begin < o->soak; i++) {
        uint64_t seed = seed_of(o, i);
        if (!soak_one(seed, (unsigned)o->nodes, shared))
            g_string_append_printf(failed, " %llu", (unsigned long long)seed);
        if (wall_seconds() < say_at)
            continue;
        say_at += SAY_EACH;
        printf("after %.0f s: %llu seeds, failed:%s\n", wall_seconds() - begin,
               (unsigned long long)runs, failed->len ? failed->str : " none");
    }
    say_total(wall_seconds() - begin);
    printf("failed seeds:%s\n", failed->len ? failed->str : " none");
    int status = failed->len ? 1 : 0;
    g_string_free(failed, TRUE);
    munmap(shared, sizeof(*shared));
    return status;
}

/* Some events happen only a few times in the fixed seeds, and any change to the nodes reshuffles them. */
static void run_until_covered(const struct options *o)
{
    static const uint64_t kinds[] = {SIM_SEED_SCRUB, SIM_SEED_ARCHIVE, SIM_SEED_WRITEBACK,
                                     SIM_SEED_SNAPSHOTS, SIM_SEED_BULK,
                                     SIM_SEED_CONTENTION | SIM_SEED_BULK};
    uint64_t first = MAX((uint64_t)o->seeds, WRITEBACK_COVERS);
    for (uint64_t i = first; i < first + EXTRA_COVERS && !count_covers(&total, false); i++)
        run(seed_of(o, i) | kinds[i % ARRAY_LEN(kinds)], (unsigned)o->nodes);
}

static int run_many(const struct options *o, bool counted)
{
    double start = wall_seconds();
    double until = start + o->seconds;
    for (uint64_t i = 0; counted ? i < (uint64_t)o->seeds : true; i++) {
        if (o->seconds > 0 && wall_seconds() >= until)
            break;
        uint64_t kind = SIM_SEED_GROUPS | SIM_SEED_RELEASES | (i % 8 > 3) * SIM_SEED_WIDE |
                        (i % 16 == 11) * SIM_SEED_HOMES | (i % 32 == 11) * SIM_SEED_MEMBERS |
                        (i % 8 == 3) * SIM_SEED_LEVELS | (i % 20 > 10) * SIM_SEED_COLD |
                        (i % 16 == 15) * SIM_SEED_HEALING |
                        (i % 8 == 7) * (SIM_SEED_KEEPERS | SIM_SEED_MOMENTS);
        if (!o->covers || i % 4 < 3)
            kind = 0;
        if (o->covers && i % 15 == 0)
            kind |= SIM_SEED_SCRUB;
        if (o->covers && i % 10 == 2)
            kind |= SIM_SEED_TABLES;
        if (o->covers && i % 3 == 1)
            kind |= SIM_SEED_ARCHIVE;
        run(seed_of(o, i) | kind, (unsigned)o->nodes);
    }
    for (uint64_t i = 0; o->covers && i < WRITEBACK_COVERS; i++)
        run(seed_of(o, i) | SIM_SEED_WRITEBACK, (unsigned)o->nodes);
    for (uint64_t i = 0; o->covers && i < SNAPSHOTS_COVERS; i++)
        run(seed_of(o, i) | SIM_SEED_SNAPSHOTS | i % 2 * SIM_SEED_WRITEBACK, (unsigned)o->nodes);
    for (uint64_t i = 0; o->covers && i < BULK_COVERS; i++)
        run(seed_of(o, i) | SIM_SEED_BULK, (unsigned)o->nodes);
    for (uint64_t i = 0; o->covers && i < CONTENDED_COVERS; i++)
        run(seed_of(o, i) | SIM_SEED_CONTENTION | i % 2 * SIM_SEED_BULK, (unsigned)o->nodes);
    if (o->covers)
        run_until_covered(o);
    say_total(wall_seconds() - start);
    return o->covers && !count_covers(&total, true);
}

/* --- the mounts' bugs ------------------------------------------------------------------------- */

static bool plant(const char *name)
{
    for (planted = BUG_NONE + 1; planted < MOUNT_BUGS; planted++)
        if (strcmp(name, mount_bug_names[planted]) == 0)
            return true;
    return false;
}

/* Runs n seeds in a child, without its report. Returns how many have passed before one failed. */
static uint64_t count_passing(uint64_t first, uint64_t n, enum mount_bug bug)
{
    uint64_t *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(shared != MAP_FAILED);
    pid_t pid = fork();
    if (pid == 0) {
        planted = bug;
        close(STDOUT_FILENO);
        for (; *shared < n; ++*shared)
            run(first + *shared, 0);
        _exit(0);
    }
    ASSERT(pid > 0);
    waitpid(pid, NULL, 0);
    uint64_t passed = *shared;
    munmap(shared, sizeof(*shared));
    return passed;
}

/* A seed that fails without the bug, too, has found nothing. */
static bool find_bug(const struct options *o, enum mount_bug bug)
{
    uint64_t first = seed_of(o, 0) | SIM_SEED_WRITEBACK;
    uint64_t passed = count_passing(first, (uint64_t)o->seeds, bug);
    if (passed == (uint64_t)o->seeds) {
        printf("%s: NOT FOUND\n", mount_bug_names[bug]);
        return false;
    }
    bool found = count_passing(first + passed, 1, BUG_NONE) == 1;
    printf("%s: seed %" G_GUINT64_FORMAT ", run %" G_GUINT64_FORMAT "%s\n", mount_bug_names[bug],
           first + passed, passed + 1, found ? "" : ", FAILS WITHOUT THE BUG");
    return found;
}

static int find_bugs(const struct options *o)
{
    bool all = true;
    for (enum mount_bug bug = BUG_NONE + 1; bug < MOUNT_BUGS; bug++)
        if (planted == BUG_NONE || planted == bug)
            all &= find_bug(o, bug);
    return !all;
}

int main(int argc, char **argv)
{
    struct options o = {.seed = -1};
    const GOptionEntry entries[] = {
        {"seed", 0, 0, G_OPTION_ARG_INT64, &o.seed, "the (first) seed; else drawn", "N"},
        {"seeds", 0, 0, G_OPTION_ARG_INT64, &o.seeds, "how many; else 1 with --seed", "N"},
        {"seconds", 0, 0, G_OPTION_ARG_DOUBLE, &o.seconds, "begin no seed after that time", "S"},
        {"soak", 0, 0, G_OPTION_ARG_DOUBLE, &o.soak, "for so long, each seed in a child", "S"},
        {"nodes", 0, 0, G_OPTION_ARG_INT, &o.nodes, "1 to 7; else drawn", "N"},
        {"file", 0, 0, G_OPTION_ARG_FILENAME, &o.file, "first run the seeds listed there", "F"},
        {"twice", 0, 0, G_OPTION_ARG_NONE, &o.twice, "run the seed again and compare", NULL},
        {"hash", 0, 0, G_OPTION_ARG_NONE, &o.hash, "print the hash of the run only", NULL},
        {"survey", 0, 0, G_OPTION_ARG_NONE, &o.survey, "go on after failures, count them", NULL},
        {"covers", 0, 0, G_OPTION_ARG_NONE, &o.covers, "everything must have happened", NULL},
        {"bug", 0, 0, G_OPTION_ARG_STRING, &o.bug, "the mounts break this rule", "NAME"},
        {"find-bugs", 0, 0, G_OPTION_ARG_NONE, &o.find_bugs, "some seed must find each", NULL},
        {NULL},
    };
    GError *error = NULL;
    GOptionContext *context = g_option_context_new("- a cluster on a simulated machine");
    g_option_context_add_main_entries(context, entries, NULL);
    bool ok = g_option_context_parse(context, &argc, &argv, &error) && o.nodes >= 0 &&
              o.nodes <= SIM_FIRST;
    g_option_context_free(context);
    if (!ok) {
        fprintf(stderr, "sim: %s\n", error ? error->message : "--nodes is 1 to 7");
        return 2;
    }
    if (o.bug && !plant(o.bug)) {
        fprintf(stderr, "sim: tests/sim/mount_bug.h has no bug %s\n", o.bug);
        return 2;
    }
    /* Keeps memory from one run to the next: page faults would take a tenth of the time. */
    mallopt(M_TRIM_THRESHOLD, MIB(256));
    mallopt(M_MMAP_THRESHOLD, MIB(32));
    setvbuf(stdout, NULL, _IOLBF, 0);
    trace_catch_signals();
    if (o.hash) {
        printf("%llx\n", (unsigned long long)run(seed_of(&o, 0), (unsigned)o.nodes));
        return 0;
    }
    if (o.twice) {
        o.seed = (gint64)seed_of(&o, 0);
        return run_twice(&o, argv[0]);
    }
    if (o.file && run_file(o.file) != 0)
        return 1;
    if (o.soak > 0)
        return soak(&o);
    bool counted = o.seeds > 0 || o.seconds <= 0;
    if (o.seeds <= 0)
        o.seeds = 1;
    if (o.find_bugs)
        return find_bugs(&o);
    if (o.survey)
        return survey(&o, (uint64_t)o.seeds);
    return run_many(&o, counted);
}
