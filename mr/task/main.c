/* SPDX-License-Identifier: Apache-2.0 */
/* raftfs-task: runs one attempt in a process of its own. A worker starts it
 * (mr/service/worker/process.c). */
#include "mr/task/task.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include "cluster/base/text/command_line.h"
#include "cluster/base/version.h"
#include "mr/task/confine/confine.h"
#include "mr/task/confine/question.h"
#include "mr/task/confine/tripwires.h"
#include "mr/task/process/command.h"
#include "mr/task/process/native_proxy.h"
#include "mr/task/process/sandbox.h"
#include "mr/task/process/fork_server.h"
#include "mr/task/task_digest.h"

#define BUDGET_DEFAULT MIB(96)
#define BUDGET_ROWS    MIB(256)

struct arguments {
    char *spec_file, **groups, *directory, *cgroup, *question;
    struct confinement confinement;
    gint partitions, stage, legacy_tables, shm;
    gint64 uid, gid, budget;
    gboolean raw, side_files, user_code, sample, local, headings, candidates, rank, new_rules;
    bool map, start, check, digest;
};

static int parse_arguments(int argc, char **argv, struct arguments *a)
{
    gboolean version = FALSE;
    struct confinement *c = &a->confinement;
    const GOptionEntry entries[] = {
        {"partitions", 0, 0, G_OPTION_ARG_INT, &a->partitions, "partitions; 0: map-only", "N"},
        {"stage", 0, 0, G_OPTION_ARG_INT, &a->stage, "stage of the job, from 0", "N"},
        {"uid", 0, 0, G_OPTION_ARG_INT64, &a->uid, "user to become", "N"},
        {"gid", 0, 0, G_OPTION_ARG_INT64, &a->gid, "group to become", "N"},
        {"groups", 0, 0, G_OPTION_ARG_FILENAME_ARRAY, &a->groups, "other groups", "N,N"},
        {"directory", 0, 0, G_OPTION_ARG_FILENAME, &a->directory, "scratch directory", "DIR"},
        {"cgroup", 0, 0, G_OPTION_ARG_FILENAME, &a->cgroup, "control group to run in", "DIR"},
        {"confine", 0, 0, G_OPTION_ARG_NONE, &c->is_on, "give it a root of its own", NULL},
        {"show", 0, 0, G_OPTION_ARG_FILENAME_ARRAY, &c->read_only, "in that root", "PATH"},
        {"show-writable", 0, 0, G_OPTION_ARG_FILENAME_ARRAY, &c->writable, "likewise", "PATH"},
        {"cover", 0, 0, G_OPTION_ARG_FILENAME_ARRAY, &c->covered, "hide it there", "PATH"},
        {"tripwire", 0, 0, G_OPTION_ARG_FILENAME_ARRAY, &c->tripwires, "notice its use", "PATH"},
        {"tripwire-above", 0, 0, G_OPTION_ARG_FILENAME_ARRAY, &c->tripwires_above, "likewise",
         "PATH"},
        {"network", 0, 0, G_OPTION_ARG_INT, &c->network, "network namespace to join", "FD"},
        {"shm-bytes", 0, 0, G_OPTION_ARG_INT64, &c->shm_bytes, "size of its /dev/shm", "BYTES"},
        {"ask", 0, 0, G_OPTION_ARG_FILENAME, &a->question, "only answer a worker", "QUESTION"},
        {"budget", 0, 0, G_OPTION_ARG_INT64, &a->budget, "memory for collecting", "BYTES"},
        {"spec", 0, 0, G_OPTION_ARG_FILENAME, &a->spec_file, "read the spec from a file", "FILE"},
        {"side-files", 0, 0, G_OPTION_ARG_NONE, &a->side_files,
         "side inputs are in the scratch directory", NULL},
        {"user-code", 0, 0, G_OPTION_ARG_NONE, &a->user_code, "it runs commands or functions",
         NULL},
        {"sample", 0, 0, G_OPTION_ARG_NONE, &a->sample, "only sample the keys", NULL},
        {"headings", 0, 0, G_OPTION_ARG_NONE, &a->headings, "only read the names of the columns",
         NULL},
        {"candidates", 0, 0, G_OPTION_ARG_NONE, &a->candidates, "the first step of @top", NULL},
        {"rank", 0, 0, G_OPTION_ARG_NONE, &a->rank, "the second step of @top", NULL},
        {"tray", 0, 0, G_OPTION_ARG_INT, &a->shm, "shared memory for the input", "FD"},
        {"local", 0, 0, G_OPTION_ARG_NONE, &a->local, "no other machine reads the output", NULL},
        {"legacy-tables", 0, G_OPTION_FLAG_HIDDEN, G_OPTION_ARG_INT, &a->legacy_tables, NULL, NULL},
        {"new-rules", 0, 0, G_OPTION_ARG_NONE, &a->new_rules, "not the rules of 0.7.0", NULL},
        {"raw", 0, 0, G_OPTION_ARG_NONE, &a->raw, "input is plain text", NULL},
        {"version", 0, 0, G_OPTION_ARG_NONE, &version, "print the version and exit", NULL},
        {NULL},
    };
    GOptionContext *o = g_option_context_new("map|reduce|check|digest|start - one attempt of a task");
    GError *err = NULL;
    g_option_context_add_main_entries(o, entries, NULL);
    bool ok = command_line_parse(o, &argc, &argv, &err);
    g_option_context_free(o);
    if (ok && version) {
        (void)printf("raftfs-task %s\n", version_full);
        exit(EXIT_SUCCESS);
    }
    if (!ok) {
        fprintf(stderr, "raftfs-task: %s\n", err->message);
        g_error_free(err);
        return -ERR_CONFIG;
    }
    if (a->question)
        return 0;
    a->start = argc == 2 && strcmp(argv[1], "start") == 0;
    a->map = argc == 2 && strcmp(argv[1], "map") == 0;
    a->check = argc == 2 && strcmp(argv[1], "check") == 0;
    a->digest = argc == 2 && strcmp(argv[1], "digest") == 0;
    if (argc != 2 || (!a->start && !a->map && !a->check && !a->digest && strcmp(argv[1], "reduce") != 0) ||
        a->partitions < 0 || a->partitions > PARTITIONS_MAX) {
        fprintf(stderr, "raftfs-task: this program is started by raftfsd, not by hand\n");
        return -ERR_CONFIG;
    }
    return 0;
}

/* Its groups live as long as the process. */
static struct sandbox sandbox_of(const struct arguments *a)
{
    struct sandbox s = {.change_identity = a->uid >= 0, .uid = (uid_t)a->uid, .gid = (gid_t)a->gid};
    char *all = a->groups ? g_strjoinv(",", a->groups) : g_strdup("");
    char **words = g_strsplit(all, ",", -1);
    g_free(all);
    gid_t *groups = g_new(gid_t, g_strv_length(words) + 1);
    for (char **w = words; *w; w++)
        if (**w)
            groups[s.n_groups++] = (gid_t)strtoul(*w, NULL, 10);
    g_strfreev(words);
    s.groups = groups;
    return s;
}

/* The task's directory without symbolic links; NULL for built-ins, which use only relative paths. */
static const char *needed_path(struct arguments *a)
{
    bool needs_path = a->directory && (a->user_code || a->side_files);
    char *real = needs_path ? realpath(a->directory, NULL) : NULL;
    if (real) {
        g_free(a->directory);
        a->directory = real;
    }
    return real;
}

static int enter_sandbox(struct task *t, const struct arguments *a, const struct sandbox *s)
{
    int rc = 0;
    if (a->directory && chdir(a->directory) < 0)
        rc = errmsg_set(&t->msg, -ERR_IO, "scratch directory: %s", strerror(errno));
    if (rc == 0)
        rc = sandbox_enter(s, &t->msg);
    if (rc == 0)
        rc = confine_complete(&t->msg);
    if (rc < 0)
        return rc;
    /* A path that the job's user cannot walk is no use in TMPDIR. */
    const char *dir = a->directory && access(a->directory, X_OK) == 0 ? a->directory : ".";
    setenv("TMPDIR", dir, 1);
    setenv("HOME", dir, 1);
    if (access(TASK_OUT_DIR, X_OK) == 0) {
        char *out = g_strdup_printf("%s/%s", dir, TASK_OUT_DIR);
        setenv("MR_OUT", out, 1);
        g_free(out);
    }
    return 0;
}

/* A command that begins with the path of a file that lies here runs it, if the machine has none of
 * this path. We look, and not the worker: the path may be on a mount that does not answer. */
static void use_side_files(const struct spec *s, struct spec_command *c)
{
    GPtrArray *paths = g_ptr_array_new();
    for (guint i = 0; i < s->files->len; i++) {
        const struct spec_file *f = s->files->pdata[i];
        if (strcmp(f->path + 1, f->name) == 0 && access(f->name, F_OK) == 0 &&
            (tripwires_lie_on(f->path) || access(f->path, F_OK) < 0))
            g_ptr_array_add(paths, f->path);
    }
    char *here = c->text ? spec_command_here(c->text, paths) : NULL;
    if (here) {
        g_free(c->text);
        c->text = here;
    }
    g_ptr_array_unref(paths);
}

/* sh tells only how the last part of a pipeline has ended. */
static void watch_pipeline(const struct spec *s, char **command)
{
    g_autofree char *text = *command, *quoted = g_shell_quote(text);
    *command =
        s->pipefail ? g_strdup_printf("exec bash -o pipefail -c %s bash \"$@\"", quoted) : pipeline_guard(text);
}

static void prepare_commands(struct spec *s)
{
    if (pipe_guard_applies(s)) /* command_run sees to it */
        return;
    if (spec_runs(&s->map))
        watch_pipeline(s, &s->map.text);
    if (spec_runs(&s->reduce))
        watch_pipeline(s, &s->reduce.text);
    if (s->combiner)
        watch_pipeline(s, &s->combiner);
}

static int read_spec(struct task *t, const struct arguments *a)
{
    char *text = NULL;
    size_t n = 0;
    int rc = 0;
    if (a->spec_file) {
        if (!g_file_get_contents(a->spec_file, &text, &n, NULL))
            return errmsg_set(&t->msg, -ERR_CONFIG, "%s: cannot be read", a->spec_file);
    } else {
        enum task_frame type;
        rc = task_read_head(t, &type, &n);
        if (rc < 0)
            return rc;
        if (type != TASK_SPEC)
            return errmsg_set(&t->msg, -ERR_INVALID, "the first frame is not the spec");
        text = g_malloc(n + 1);
        rc = task_read_body(t, text, n);
    }
    if (rc == 0)
        rc = spec_parse_stage("spec", text, n, (unsigned)a->stage, &t->spec, &t->msg);
    if (rc == 0) /* A worker of 0.7.0 starts this program once its package is upgraded. */
        spec_use_old_rules(t->spec, !a->new_rules && !a->raw);
    t->remarks.old_rules = rc == 0 && t->spec->old_rules;
    if (rc == 0 && a->legacy_tables) /* from a worker of 0.7.0 whose package was upgraded */
        rc = errmsg_set(&t->msg, -ERR_CONFIG,
                        "the node was upgraded, and reads tables differently from the other tasks "
                        "of this job (restart the node, and submit the job again)");
    if (rc == 0 && a->side_files)
        use_side_files(t->spec, a->map ? &t->spec->map : &t->spec->reduce);
    if (rc == 0)
        prepare_commands(t->spec);
    g_free(text);
    return rc;
}

static bool calls_library(const struct task *t, bool map)
{
    return map ? t->spec->map.library || task_combines(t) : t->spec->reduce.library != NULL;
}

static int map_shm(struct task *t, int fd)
{
    void *p = mmap(NULL, INPUT_SHM_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (p == MAP_FAILED)
        return errmsg_set(&t->msg, -ERR_NO_MEMORY, "memory for the input: %s", strerror(errno));
    close(fd);
    t->shm = p;
    return 0;
}

/* Built-ins, sorting and decompression run in this process. */
static void limit_task(const struct spec *s)
{
    signal(SIGXFSZ, SIG_DFL);
    command_limit(&(struct command_limits){.cpu_s = s->cpu_s, .disk = s->own_disk ? s->disk : 0});
}

static int read_map_header(struct task *t)
{
    enum task_frame type;
    size_t n;
    int rc = task_read_head(t, &type, &n);
    if (rc < 0)
        return rc;
    if (type != TASK_HEADER)
        return errmsg_set(&t->msg, -ERR_INVALID, "the header of the map output is missing");
    rc = task_read_body(t, enc_room(&t->map_header, n + 1), n);
    t->map_header.n = rc == 0 ? n : 0;
    return rc;
}

/* The rows of a large split should make one sorted run, because a second one has all of them written
 * twice. But a library shares the memory limit of this process. */
static size_t default_budget(const struct spec *s)
{
    return s->map.builtin == BUILTIN_SELECT && !s->reduce.library ? BUDGET_ROWS : BUDGET_DEFAULT;
}

static int task_run(struct task *t, const struct arguments *a, const struct sandbox *s)
{
    int rc = a->shm ? map_shm(t, a->shm) : 0;
    if (rc == 0)
        rc = enter_sandbox(t, a, s);
    if (rc == 0 && a->digest)
        return task_digest(&t->msg);
    if (rc == 0)
        rc = read_spec(t, a);
    if (rc == 0) /* the rest is for hash tables, input and the merging of runs */
        t->budget = MIN(t->budget ? t->budget : default_budget(t->spec), t->spec->memory / 3);
    if (rc == 0 && a->check)
        return task_check(t);
    if (rc == 0 && !(a->map && t->spec->each)) /* There the limits are for each item. */
        limit_task(t->spec);
    if (rc == 0 && a->headings)
        return task_find_headings(t);
    if (rc == 0 && spec_needs_headings(t->spec) && !t->raw)
        rc = task_read_headings(t);
    if (rc == 0 && !a->map && spec_passes_header(t->spec) && !t->raw)
        rc = read_map_header(t);
    if (rc == 0 && (!a->map || !t->partitions) && !t->candidates &&
        !spec_part_has_printed_header(t->spec, true))
        rc = task_write_header(t);
    if (rc == 0 && calls_library(t, a->map))
        rc = native_proxy_start(t);
    if (rc == 0)
        rc = a->map ? task_map(t) : task_reduce(t);
    return rc < 0 ? rc : task_check_tripwires(t); /* for a combiner or a library */
}

int main(int argc, char **argv)
{
    struct arguments a = {.uid = -1, .gid = -1};
    if (parse_arguments(argc, argv, &a) < 0)
        return 2;
    if (a.start && (!fork_server_run(&argc, &argv) || parse_arguments(argc, argv, &a) < 0))
        return 0;
    const struct sandbox sandbox = sandbox_of(&a);
    if (a.question)
        question_answer(a.question, a.directory, &a.confinement, &sandbox);
    struct errmsg why;
    int rc = confine_start(&a.confinement, needed_path(&a), a.cgroup, &sandbox, &why);
    signal(SIGPIPE, SIG_IGN);
    struct task t = {
        .partitions = (uint32_t)a.partitions,
        .budget = (size_t)a.budget,
        .raw = a.raw,
        .local = a.local,
        .sample = a.sample,
        .candidates = a.candidates,
        .ranks = a.rank,
        .in = TASK_IN,
        .out = TASK_OUT,
        .exit_code = -1,
    };
    rc = rc < 0 ? errmsg_set(&t.msg, rc, "%s", why.text) : task_run(&t, &a, &sandbox);
    task_report(&t, rc);
    if (rc < 0 && t.raw)
        fprintf(stderr, "raftfs-task: %s\n", t.msg.text);
    _exit(rc < 0 ? 1 : 0); /* the kernel frees all this faster */
}
