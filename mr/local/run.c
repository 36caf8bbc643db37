/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Plays the coordinator: the input is found and cut as on a node, and run_task.c runs one task after
 * another. There is one partition, so the output is what a cluster gives with `reduces: 1`. What a
 * stage makes for the next one goes to files.
 */
#include "mr/local/run_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/spill.h"
#include "mr/glob.h"
#include "mr/preview.h"
#include "mr/service/compressed_split.h"
#include "mr/service/coord/plan.h"
#include "mr/service/first_files.h"
#include "mr/side_inputs.h"
#include "mr/task/taskio.h"

#define SEARCH_MS UINT64_C(3600000)

/* --- the cleaner ------------------------------------------------------------------------------ */

/* A process that removes a directory once we have ended, however that happens. */
struct cleaner {
    pid_t pid;
    int alive; /* when the last descriptor of this pipe is closed, we have ended */
};

/* What is killed with us may write for a moment yet. */
static _Noreturn void clean(int alive, const char *dir)
{
    char c;
    (void)setsid(); /* ^C is not meant for it */
    while (read(alive, &c, 1) < 0 && errno == EINTR)
        ;
    for (int i = 0; i < 100 && access(dir, F_OK) == 0; i++) {
        poll(NULL, 0, i ? 100 : 0);
        remove_tree(dir);
    }
    _exit(0);
}

/* Before there are threads. false: errno says why. */
static bool cleaner_begin(struct cleaner *x, const char *dir)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0)
        return false;
    x->alive = ends[1];
    x->pid = fork();
    if (x->pid == 0) {
        (void)dup2(ends[0], STDIN_FILENO);
        closefrom(STDIN_FILENO + 1); /* a reader of our output does not wait for this process */
        clean(STDIN_FILENO, dir);
    }
    int no = errno;
    close(ends[0]);
    if (x->pid < 0)
        close(x->alive);
    errno = no;
    return x->pid > 0;
}

static void cleaner_end(struct cleaner *x)
{
    close(x->alive);
    while (waitpid(x->pid, NULL, 0) < 0 && errno == EINTR)
        ;
}

/* --- the job ---------------------------------------------------------------------------------- */

/* Appends the output of a map, of which there is one partition, to the sections. */
static int map_output_id(struct run *r, int file)
{
    struct spill_index x;
    int rc = spill_index_read(file, &x);
    if (rc < 0)
        return errmsg_set(r->msg, rc, "map output: %s", err_text(rc));
    const struct fetched_run got = {.off = r->sections_end, .bytes = x.sections[0].bytes};
    off_t from = (off_t)x.sections[0].off, to = (off_t)got.off, end = from + (off_t)got.bytes;
    spill_index_finish(&x);
    while (from < end)
        if (copy_file_range(file, &from, r->sections, &to, (size_t)(end - from), 0) <= 0)
            return run_io_error(r, "map output");
    r->sections_end += got.bytes;
    g_array_append_val(r->runs, got);
    return 0;
}

static int run_map(struct run *r, const struct plan *p, guint i)
{
    const struct plan_task *what = &g_array_index(p->tasks, struct plan_task, i);
    struct task t = {.kind = TASK_MAP,
                     .index = i,
                     .splits = &g_array_index(p->splits, struct split_record, what->first),
                     .n_splits = what->n,
                     .file = -1};
    if (i && feed_compares_headers(r->spec))
        t.splits =
            feed_prepend_header(&r->arena, (const void *)p->splits->data, t.splits, t.n_splits++);
    if (r->sections >= 0 && (t.file = run_scratch_file(r)) < 0)
        return run_io_error(r, r->dir);
    int rc = run_task(r, &t);
    if (rc == 0 && t.file >= 0)
        rc = map_output_id(r, t.file);
    if (t.file >= 0)
        close(t.file);
    return rc;
}

static int read_headings(struct run *r, const struct first_files *files)
{
    struct task t = {.kind = TASK_MAP,
                     .splits = files->splits,
                     .n_splits = files->n,
                     .finds_headings = true,
                     .file = run_scratch_file(r)};
    if (t.file < 0)
        return run_io_error(r, r->dir);
    g_autofree uint8_t *buf = g_malloc(TASK_HEADINGS_MAX);
    int rc = run_task(r, &t);
    ssize_t n = pread(t.file, buf, TASK_HEADINGS_MAX, 0);
    if (rc == 0 && n < 0)
        rc = run_io_error(r, r->dir);
    r->headings = arena_copy(&r->arena, bytes_of(buf, (size_t)MAX(n, 0)));
    close(t.file);
    return rc;
}

static int find_headings(struct run *r, const struct plan *p)
{
    struct first_files files = {0};
    int rc;
    r->headings = BYTES_NONE;
    do {
        first_files_add(&files, r->spec, (const void *)p->splits->data, p->splits->len);
        rc = read_headings(r, &files);
    } while (rc == 0 && first_files_next_round(&files, r->spec, r->headings));
    return rc;
}

static int run_tasks(struct run *r, const struct plan *p)
{
    struct task reduce = {.kind = TASK_REDUCE, .file = r->sections};
    int rc = spec_needs_headings(r->spec) ? find_headings(r, p) : 0;
    for (guint i = 0; i < p->tasks->len && rc == 0; i++)
        rc = run_map(r, p, i);
    if (rc == 0)
        run_print_stage_warnings(r);
    const char *doubt = remarks_find_doubt(&r->remarks);
    if (rc == 0 && doubt)
        rc = errmsg_set(r->msg, -ERR_CONFIG, "%s", doubt);
    r->map_header = r->first_header;
    r->first_header = BYTES_NONE;
    return rc == 0 && r->sections >= 0 ? run_task(r, &reduce) : rc;
}

/* Pins what the stage before has made, as glob_inputs does with the first input. */
static int take_made(struct run *r)
{
    g_array_set_size(r->files, 0);
    g_array_append_vals(r->files, r->made->data, r->made->len);
    g_array_set_size(r->made, 0);
    for (guint i = 0; i < r->files->len; i++) {
        struct glob_file *f = &g_array_index(r->files, struct glob_file, i);
        struct volume_attr attr;
        if (volume_getattr(r->j->v, f->ino, &attr) < 0)
            return run_io_error(r, f->path);
        f->size = attr.size;
        f->data_version = attr.data_version;
    }
    return 0;
}

static int find_input(struct run *r)
{
    const struct spec *s = r->spec;
    struct errmsg why;
    unsigned line = s->input_line;
    const struct glob_request q = {r->j->v,
                                   &r->who,
                                   s->inputs,
                                   SEARCH_MS,
                                   .output = s->output,
                                   .skips_own = s->incremental,
                                   .rules = glob_rules_of(s, false)};
    int rc = s->stage ? take_made(r) : glob_inputs(&q, &r->arena, r->files, &why);
    if (rc < 0 && s->stage)
        return rc;
    if (rc == 0 && !s->stage && !s->check &&
        s->each != EACH_FILE) /* An item must not change at all. */
        local_volume_pin(r->j->v, r->files);
    if (rc == 0)
        rc = compressed_split_check(s, r->files, &why);
    if (rc == 0 && !s->stage) {
        const struct preview p = {r->j->v, &r->who, r->j->task_path, s, r->j->text, r->files};
        g_autoptr(GString) shown = g_string_new(NULL);
        rc = preview_input(&p, shown, &why);
        g_autofree char *error = preview_error(shown->str);
        if (rc == 0 && s->check)
            fputs(shown->str, stderr);
        if (rc == 0 && s->check && error)
            rc = errmsg_set(&why, -ERR_FORMAT, "%s", error);
    }
    if (rc == 0) {
        line = s->files_line;
        rc = side_inputs_find(r->j->v, &r->who, s->files, &r->arena, &r->side, &why);
    }
    return rc < 0 ? errmsg_set(r->msg, rc, "%s.job:%u: %s", r->j->name, line, why.text) : 0;
}

static int run_stage(struct run *r)
{
    const struct spec *s = r->spec;
    struct plan p = {0};
    int rc = find_input(r);
    if (rc == 0 && s->reduce.text && (r->sections = run_scratch_file(r)) < 0)
        rc = run_io_error(r, r->dir);
    if (rc == 0 && s->split && (input_is_detected(s) || input_may_be_binary(s)))
        compressed_split_probe(r->j->v, &r->who, s->split, input_is_detected(s),
                               input_may_be_binary(s), r->files);
    plan_keep_members_together(s, r->files);
    if (rc == 0) {
        const struct glob_file *files = (const void *)r->files->data;
        rc = s->each          ? plan_items(s, files, r->files->len, 1, &p)
             : s->even_splits ? plan_even_maps(s, files, r->files->len, 1, &p)
                              : plan_maps(files, r->files->len, s->split, s->pack, &p);
        if (rc < 0)
            errmsg_set(r->msg, rc, "split: more than %d tasks", PLAN_MAPS_MAX);
    }
    if (rc == 0)
        rc = run_tasks(r, &p);
    plan_finish(&p);
    close_fd(&r->sections);
    r->sections_end = r->skipped = r->overexpanded = 0;
    r->first_header = BYTES_NONE;
    column_map_finish(&r->columns);
    remarks_finish(&r->remarks);
    g_array_set_size(r->runs, 0);
    return rc;
}

static int run_stages(struct run *r)
{
    int rc = 0;
    for (unsigned i = 0; i < r->j->stages && rc == 0; i++) {
        rc = spec_parse_stage(r->j->name, (const char *)r->j->text.p, r->j->text.n, i, &r->spec,
                              r->msg);
        if (rc == 0)
            rc = run_stage(r);
        spec_destroy(TAKE(r->spec));
    }
    return rc;
}

int local_run(const struct local_job *j, struct errmsg *msg)
{
    struct run r = {.j = j, .msg = msg, .sections = -1, .part = -1};
    gid_t groups[NGROUPS_MAX];
    int n = getgroups(NGROUPS_MAX, groups), rc = 0;
    r.who = (struct volume_caller){.uid = geteuid(),
                                   .gid = getegid(),
                                   .groups = groups,
                                   .n_groups = (unsigned)MAX(n, 0),
                                   .capable = geteuid() == 0};
    r.runs = g_array_new(FALSE, FALSE, sizeof(struct fetched_run));
    r.files = g_array_new(FALSE, FALSE, sizeof(struct glob_file));
    r.made = g_array_new(FALSE, FALSE, sizeof(struct glob_file));
    r.moved = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    r.dir = g_dir_make_tmp("raftfs-run-XXXXXX", NULL);
    struct cleaner cleaner;
    bool cleans = r.dir && cleaner_begin(&cleaner, r.dir);
    if (!cleans)
        rc = run_io_error(&r, "a temporary directory");
    else if (mkdir(j->out, 0777) < 0 && errno != EEXIST)
        rc = errmsg_set(msg, -ERR_IO, "%s: %s (choose another directory for output files with -o)",
                        j->out, strerror(errno));
    r.fork_server = fork_server_create();
    fork_server_launch(r.fork_server, j->task_path);
    if (rc == 0)
        rc = run_stages(&r);
    fork_server_destroy(r.fork_server);
    (void)rmdir(j->out); /* if nothing is in it */
    if (cleans)
        cleaner_end(&cleaner);
    else if (r.dir)
        remove_tree(r.dir);
    arena_finish(&r.arena);
    enc_finish(&r.header);
    enc_finish(&r.own_columns);
    g_array_unref(r.runs);
    g_array_unref(r.files);
    g_array_unref(r.made);
    g_hash_table_unref(r.moved);
    g_free(r.dir);
    return rc;
}
