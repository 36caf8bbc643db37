/* SPDX-License-Identifier: Apache-2.0 */
/* raftfs-run: runs a job at once, on this machine, task by task. raftfs-run(1) is its manual. */
#include "mr/local/local.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/text/command_line.h"
#include "cluster/base/version.h"

struct arguments {
    char *mount, *out;
    char *file;
};

static int parse_arguments(int argc, char **argv, struct arguments *a)
{
    gboolean version = FALSE;
    const GOptionEntry entries[] = {
        {"mount", 'm', 0, G_OPTION_ARG_FILENAME, &a->mount,
         "resolve the job's paths in this directory [the raftfs mount]", "DIR"},
        {"out", 'o', 0, G_OPTION_ARG_FILENAME, &a->out,
         "the directory for $MR_OUT [NAME.out in the current directory]", "DIR"},
        {"version", 0, 0, G_OPTION_ARG_NONE, &version, "print the version and exit", NULL},
        {NULL},
    };
    GOptionContext *o = g_option_context_new("NAME.job - run a job on this machine, for testing");
    GError *err = NULL;
    g_option_context_set_description(
        o, "The result goes to standard output, messages of the commands to standard "
           "error.\nNothing is submitted to the cluster. See raftfs-run(1) and raftfs-job(5).\n");
    g_option_context_add_main_entries(o, entries, NULL);
    bool ok = command_line_parse(o, &argc, &argv, &err);
    g_option_context_free(o);
    if (ok && version) {
        (void)printf("raftfs-run %s\n", version_full);
        exit(EXIT_SUCCESS);
    }
    if (!ok || argc != 2) {
        (void)fprintf(stderr, "raftfs-run: %s\n",
                      ok ? "expects one file, as in: raftfs-run wc.job" : err->message);
        g_clear_error(&err);
        return -ERR_CONFIG;
    }
    a->file = argv[1];
    return 0;
}

/* Installed under libexec, else in the build tree. */
static char *find_task(void)
{
    static const char *const places[] = {"../libexec/raftfs/raftfs-task", "../raftfs-task"};
    char *self = g_file_read_link("/proc/self/exe", NULL);
    char *dir = g_path_get_dirname(self ? self : "."), *found = NULL;
    for (unsigned i = 0; i < ARRAY_LEN(places) && !found; i++) {
        char *path = g_build_filename(dir, places[i], NULL);
        found = access(path, X_OK) == 0 ? g_strdup(path) : NULL;
        g_free(path);
    }
    g_free(dir);
    g_free(self);
    return found;
}

static void on_signal(int number UNUSED)
{
    local_stop();
}

/* Reads at most one byte more than the parser accepts, for the file may be a pipe or a device that never ends.
 * text has that many bytes. */
static bool read_spec(const char *path, char *text, size_t *ret_n)
{
    FILE *f = fopen(path, "re");
    if (!f)
        return false;
    (void)setvbuf(f, NULL, _IONBF, 0);
    *ret_n = fread(text, 1, SPEC_BYTES_MAX + 1, f);
    const bool ok = !ferror(f);
    (void)fclose(f);
    return ok;
}

static int run(const struct arguments *a, struct errmsg *msg)
{
    char *text = g_malloc0(SPEC_BYTES_MAX + 1), *root = NULL;
    size_t n = 0;
    char *base = g_path_get_basename(a->file), *name = job_name_of_file(base);
    char *task = find_task(), *out = NULL;
    struct local_job j = {.name = name ? name : base, .task_path = task};
    struct spec *first = NULL;
    int rc = 0;
    if (!read_spec(a->file, text, &n))
        rc = errmsg_set(msg, -ERR_CONFIG, "%s: cannot be read", a->file);
    else if (!task)
        rc = errmsg_set(msg, -ERR_CONFIG, "raftfs-task is not in libexec/raftfs: install it");
    if (rc == 0)
        rc = spec_parse(base, text, n, &first, msg);
    if (rc == 0)
        rc = spec_check_encodings(base, text, n, msg);
    if (rc == 0) {
        root = a->mount ? realpath(a->mount, NULL) : local_find_mount(a->file, msg);
        if (!root)
            rc = a->mount ? errmsg_set(msg, -ERR_CONFIG, "%s: no such directory", a->mount)
                          : -ERR_CONFIG;
    }
    if (rc == 0) {
        char *by_name = g_strconcat(j.name, ".out", NULL);
        out = g_canonicalize_filename(a->out ? a->out : by_name, NULL);
        g_free(by_name);
        j.out = out;
        j.text = bytes_of(text, n);
        j.stages = first->stages;
        j.v = local_volume_create(root);
        rc = local_run(&j, msg);
        local_volume_destroy(j.v);
    }
    spec_destroy(first);
    free(root);
    g_free(text);
    g_free(base);
    g_free(name);
    g_free(task);
    g_free(out);
    return rc;
}

int main(int argc, char **argv)
{
    struct arguments a = {0};
    struct errmsg msg = {0};
    const struct sigaction stop = {.sa_handler = on_signal};
    if (parse_arguments(argc, argv, &a) < 0)
        return 2;
    (void)signal(SIGPIPE, SIG_IGN);
    (void)sigaction(SIGINT, &stop, NULL);
    (void)sigaction(SIGTERM, &stop, NULL);
    (void)sigaction(SIGHUP, &stop, NULL);
    int rc = run(&a, &msg);
    if (rc < 0 && rc != -ERR_CANCELED)
        (void)fprintf(stderr, "raftfs-run: %s\n", msg.text);
    g_free(a.mount);
    g_free(a.out);
    return rc == 0 ? 0 : rc == -ERR_CONFIG ? 2 : 1;
}
