/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl backup: writes one, and looks after a directory with them. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/backup/save.h"
#include "cluster/backup/snapshot_source.h"
#include "cluster/backup/verify.h"
#include "cluster/base/clock.h"
#include "cluster/base/text/json.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/backup_meter.h"
#include "cluster/ctl/backup_record.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/lost_files.h"
#include "cluster/ctl/mounts.h"

#define NAMING_MS 600000 /* for the paths of lost data */

struct given {
    gboolean full, json, trust_base;
    char *since, *rate, *snapshot;
    uint64_t bytes_s;
    int keep;
};

static int fail(const char *what, const struct errmsg *msg)
{
    return ctl_error("backup%s: %s", what, msg->text);
}

/* It may take hours, so a person is told why. */
static const struct backup_file *verify_first(const struct backup_dir *s, struct backup_file *f)
{
    if (!f->checked && isatty(STDERR_FILENO))
        fprintf(stderr, "verifying %s%s\n", f->name, f->head.base ? " and what it builds on" : "");
    return verify_backup(s, f, NULL);
}

/* --- making one ------------------------------------------------------------------------------- */

/* What came of an attempt. */
struct outcome {
    bool made;         /* a backup that can be restored was added */
    struct errmsg why; /* not empty: the command fails, for this reason */
};

/* While it runs. */
struct saving {
    struct backup_meter meter;
    uint64_t snapshot;
    struct lost_files *lost;
};

static void tell(void *ctx, const struct save_progress *p)
{
    struct saving *s = ctx;
    backup_meter_show(&s->meter, p->shard, p->shards, p->totals.bytes, NULL);
}

static void on_lost(void *ctx, struct bytes key)
{
    const struct saving *s = ctx;
    lost_files_add(s->lost, key, s->snapshot);
}

static void saving_finish_p(struct saving *s)
{
    lost_files_destroy(s->lost);
}

/* Sets the callbacks of `o`. */
static int saving_run(struct saving *s, struct client *c, int fd, struct save_options o,
                      struct backup_head *ret_head, struct save_progress *ret, struct errmsg *msg)
{
    s->snapshot = o.snapshot ? o.snapshot->number : 0;
    s->lost = lost_files_create();
    o.tell = tell;
    o.on_lost = on_lost;
    o.ctx = s;
    backup_meter_begin(&s->meter);
    int err = save_run(c, fd, &o, ret_head, ret, msg);
    backup_meter_end(&s->meter);
    return err;
}

/* The stream is written. The reason is recorded in the cluster and shown on the status page, so it has no path. */
static void judge_saved(struct client *c, const struct saving *s, uint64_t n_lost,
                        struct outcome *out)
{
    g_autoptr(GArray) files = findings_new();
    *out = (struct outcome){.made = n_lost == 0};
    if (n_lost == 0)
        return;
    lost_files_judge(s->lost, c, clock_mono_ms() + NAMING_MS, files);
    for (guint i = 0; i < files->len; i++)
        (void)ctl_error("backup: %s", g_array_index(files, struct finding, i).text);
    (void)errmsg_set(&out->why, -ERR_CORRUPT,
                     "it has everything but %" G_GUINT64_FORMAT " block%s that the cluster has "
                     "lost, and only restore --skip-damaged uses it; see raftfsctl health",
                     n_lost, n_lost == 1 ? "" : "s");
}

static void print_made(const struct given *g, const char *name, const char *base,
                       const struct save_progress *p, const struct backup_meter *m)
{
    char size[SIZE_TEXT];
    if (!g->json) {
        g_autoptr(GString) s = g_string_new(NULL);
        backup_speed(m, p->totals.bytes, s);
        printf("%s: %s%s%s, %s; the file has %s\n", name, base ? "what changed since " : "all",
               base ? base : "", p->totals.lost ? ", with gaps" : "", s->str,
               size_text(p->stream_bytes, size));
        return;
    }
    struct json j;
    json_init(&j);
    json_open(&j, NULL, '{');
    json_string(&j, "name", name);
    if (base)
        json_string(&j, "since", base);
    else
        json_null(&j, "since");
    json_number(&j, "keys", p->totals.rows);
    json_number(&j, "values", p->totals.values);
    json_number(&j, "bytes", p->totals.bytes);
    json_number(&j, "gaps", p->totals.lost);
    json_number(&j, "file_bytes", p->stream_bytes);
    json_close(&j, '}');
    puts(j.text->str);
    json_finish(&j);
}

/* The newest backup of this cluster that is not later than the snapshot (may be NULL), and has no gaps unless
 * `any`. */
static struct backup_file *find_previous(const struct backup_dir *s, uint64_t cluster,
                                         const struct snapshot_info *snapshot, bool any)
{
    for (guint i = s->files->len; i-- > 0;) {
        struct backup_file *f = s->files->pdata[i];
        if (f->head.cluster == cluster && (any || !f->has_gaps) &&
            (!snapshot || f->head.time_ns <= snapshot->time))
            return f;
    }
    return NULL;
}

/* The previous one, f, unless that is the end of a long chain, or cannot be restored; `fault` then says
 * why. */
static const struct backup_file *choose_base(const struct backup_dir *s, const struct given *g,
                                             struct backup_file *f, struct errmsg *fault)
{
    if (!f || backup_dir_depth(s, f) == CHAIN_MAX)
        return NULL;
    if (g->trust_base && backup_dir_depth(s, f) > 0)
        return f;
    const struct backup_file *faulty = verify_first(s, f);
    if (faulty)
        (void)errmsg_set(fault, -ERR_CORRUPT, "%s", faulty->damage);
    return faulty ? NULL : f;
}

/* Adds the paths of f (may be NULL) and of what it builds on, and then NULL. */
static const char *const *list_chain(const struct backup_dir *s, const struct backup_file *f,
                                     GPtrArray *paths)
{
    for (; f && paths->len < CHAIN_MAX; f = backup_dir_base(s, f))
        g_ptr_array_add(paths, g_build_filename(s->dir, f->name, NULL));
    g_ptr_array_add(paths, NULL);
    return (const char *const *)paths->pdata;
}

static void save_to_dir(struct client *c, const struct given *g,
                        const struct snapshot_info *snapshot, const char *dir, struct outcome *out)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autoptr(GPtrArray) bad = g_ptr_array_new_with_free_func(g_free);
    struct errmsg fault = {""};
    struct saving CLEANUP(saving_finish) saving = {0};
    struct save_progress p;
    g_autofree char *name = NULL;
    int fd = -1;
    if (backup_dir_make(dir, &out->why) < 0 || backup_dir_open(dir, bad, &s, &out->why) < 0 ||
        backup_dir_lock(s, &out->why) < 0)
        return;
    struct backup_file *previous = find_previous(s, client_cluster(c), snapshot, true);
    if (snapshot && previous && previous->head.time_ns == snapshot->time) {
        (void)errmsg_set(&out->why, -ERR_EXISTS,
                         "%s/%s is already a backup of snapshot \"%s\"; to repeat it, delete that "
                         "file or use another directory",
                         dir, previous->name, snapshot->name);
        return;
    }
    if (backup_dir_begin(s, &fd, &out->why) < 0)
        return;
    for (guint i = 0; i < bad->len; i++)
        (void)ctl_error("backup: %s; nothing builds on it", (char *)bad->pdata[i]);
    previous = find_previous(s, client_cluster(c), snapshot, false);
    const struct backup_file *base = g->full ? NULL : choose_base(s, g, previous, &fault);
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    g_autofree struct backup_head *head = g_new0(struct backup_head, 1);
    const struct save_options o = {.snapshot = snapshot,
                                   .base = base ? &base->head : NULL,
                                   .base_paths = list_chain(s, base, paths),
                                   .rate = g->bytes_s};
    int err = saving_run(&saving, c, fd, o, head, &p, &out->why);
    if (err == 0)
        err = backup_dir_end(s, fd, head, &name, &out->why);
    close(fd);
    if (err < 0) {
        backup_dir_abort(s);
        if (fault.text[0])
            (void)fail("", &fault);
        return;
    }
    print_made(g, name, base && head->base ? base->name : NULL, &p, &saving.meter);
    judge_saved(c, &saving, p.totals.lost, out);
    if (fault.text[0] && !out->made)
        (void)fail("", &fault);
    else if (fault.text[0])
        (void)errmsg_set(&out->why, -ERR_CORRUPT,
                         "%s; a full backup was made instead of one that builds on it. Check that "
                         "disk; raftfsctl backup verify names all damaged files",
                         fault.text);
}

/* Reads the file of --since, and what it builds on as far as that lies beside it. */
static int verify_since(const char *path, struct stream *base, struct errmsg *msg)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autofree char *dir = g_path_get_dirname(path);
    const struct backup_file since = {.head = *stream_head(base)};
    int err = verify_stream(base, msg);
    if (err < 0 || !since.head.base || backup_dir_open(dir, NULL, &s, NULL) < 0)
        return err;
    struct backup_file *below = backup_dir_base(s, &since);
    const struct backup_file *faulty =
        below && backup_dir_depth(s, below) > 0 ? verify_first(s, below) : NULL;
    return faulty ? errmsg_set(msg, -ERR_CORRUPT, "%s", faulty->damage) : 0;
}

static int open_since(const struct given *g, struct stream **ret, struct errmsg *msg)
{
    struct stream *CLEANUP(stream_close) base = NULL;
    int fd = open(g->since, O_RDONLY | O_CLOEXEC);
    int err = stream_open(g->since, fd, &base, msg);
    if (err < 0)
        return err;
    const enum stream_ending ending = stream_ending_of(fd);
    if (ending == STREAM_CUT)
        err = errmsg_set(msg, -ERR_CORRUPT, "%s is truncated", g->since);
    else if (ending == STREAM_WITH_GAPS)
        err = stream_gap_error(base, msg);
    else if (!g->trust_base)
        err = verify_since(g->since, base, msg);
    if (err < 0)
        return errmsg_set(msg, err,
                          "%s, so nothing can build on it: name an earlier backup, or leave out "
                          "--since for a full one",
                          msg->text);
    *ret = TAKE(base);
    return 0;
}

/* The same for the file of --since, and what lies beside it. */
static const char *const *list_since(const char *path, const struct stream *base, GPtrArray *paths)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autofree char *dir = g_path_get_dirname(path);
    const struct backup_file since = {.head = *stream_head(base)};
    bool has_more = since.head.base && backup_dir_open(dir, NULL, &s, NULL) == 0;
    g_ptr_array_add(paths, g_strdup(path));
    return list_chain(s, has_more ? backup_dir_base(s, &since) : NULL, paths);
}

static void save_to_stdout(struct client *c, const struct given *g,
                           const struct snapshot_info *snapshot, struct outcome *out)
{
    struct stream *CLEANUP(stream_close) base = NULL;
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    struct saving CLEANUP(saving_finish) saving = {0};
    struct save_progress p;
    if (g->since && open_since(g, &base, &out->why) < 0)
        return;
    g_autofree struct backup_head *head = g_new0(struct backup_head, 1);
    const struct save_options o = {.snapshot = snapshot,
                                   .base = base ? stream_head(base) : NULL,
                                   .base_paths = base ? list_since(g->since, base, paths) : NULL,
                                   .rate = g->bytes_s};
    if (saving_run(&saving, c, STDOUT_FILENO, o, head, &p, &out->why) == 0)
        judge_saved(c, &saving, p.totals.lost, out);
}

/* dir NULL: standard output. Such a backup is still of use against a wrong rm, or to be copied away. */
static const char *warn_of_own_mount(struct client *c, const char *dir)
{
    static const char warning[] = "it lies in a mount of this very cluster, and is lost with it; "
                                  "copy it to another filesystem";
    struct stat st;
    if ((dir ? stat(dir, &st) : fstat(STDOUT_FILENO, &st)) < 0 ||
        !mounts_is_in_cluster(&st, client_cluster(c)))
        return "";
    (void)ctl_error("backup: warning: %s", warning);
    return warning;
}

static int save(struct ctl *ctl, const struct given *g, const char *to)
{
    bool pipe = strcmp(to, "-") == 0;
    if (pipe && isatty(STDOUT_FILENO))
        return ctl_usage("backup -: standard output is a terminal: send it to a file or a pipe");
    if (pipe && g->json)
        return ctl_usage("backup -: --json needs a directory");
    if (!pipe && g->since)
        return ctl_usage(
            "--since is only for backup -; a backup in a directory builds on the newest one there");
    if (g->keep) /* no error, for it was none in earlier releases */
        (void)ctl_error("backup: --keep is for backup prune: run backup prune afterwards");
    struct client *CLEANUP(client_destroy) c = ctl_connect(ctl, true);
    if (!c)
        return CTL_FAILED;
    struct outcome out = {0};
    struct snapshot_info found;
    const struct snapshot_info *snapshot = g->snapshot ? &found : NULL;
    backup_record_begin(c);
    bool ready = !g->snapshot || snapshot_source_find(c, g->snapshot, &found, &out.why) == 0;
    if (ready && pipe)
        save_to_stdout(c, g, snapshot, &out);
    else if (ready)
        save_to_dir(c, g, snapshot, to, &out);
    const char *warning = out.made ? warn_of_own_mount(c, pipe ? NULL : to) : "";
    backup_record_end(c, out.made, out.why.text[0] ? out.why.text : warning);
    return out.made && !out.why.text[0] ? CTL_OK : fail("", &out.why);
}

/* --- listing ---------------------------------------------------------------------------------- */

static int open_backups(const char *verb, const char *dir, struct backup_dir **ret)
{
    struct errmsg msg = {""};
    g_autoptr(GPtrArray) bad = g_ptr_array_new_with_free_func(g_free);
    if (backup_dir_open(dir, bad, ret, &msg) < 0)
        return fail(verb, &msg);
    for (guint i = 0; i < bad->len; i++)
        (void)ctl_error("backup%s: %s", verb, (char *)bad->pdata[i]);
    return bad->len ? CTL_FAILED : CTL_OK;
}

/* What a person wants to know of it: what it has, or why it is of no use. */
static const char *state_of(const struct backup_dir *s, const struct backup_file *f)
{
    return f->cut                    ? "cut off"
           : !backup_dir_depth(s, f) ? "of no use: what it builds on is missing"
           : f->head.base == 0       ? "all"
                                     : "since ";
}

static void list_json(const struct backup_dir *s)
{
    struct json j;
    json_init(&j);
    json_open(&j, NULL, '[');
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i], *base = backup_dir_base(s, f);
        g_autoptr(GString) time = g_string_new(NULL);
        append_time(time, f->head.time_ns);
        json_open(&j, NULL, '{');
        json_string(&j, "name", f->name);
        json_string(&j, "time", time->str);
        json_number(&j, "file_bytes", f->bytes);
        json_bool(&j, "full", f->head.base == 0);
        if (base)
            json_string(&j, "since", base->name);
        else
            json_null(&j, "since");
        json_bool(&j, "usable", backup_dir_depth(s, f) > 0 && !f->has_gaps);
        json_bool(&j, "has_gaps", f->has_gaps);
        json_printf_string(&j, "cluster", "%016" G_GINT64_MODIFIER "x", f->head.cluster);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    puts(j.text->str);
    json_finish(&j);
}

static int list(const struct given *g, const char *dir)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    int status = open_backups(" list", dir, &s);
    if (!s)
        return status;
    if (g->json)
        list_json(s);
    for (guint i = 0; i < s->files->len && !g->json; i++) {
        const struct backup_file *f = s->files->pdata[i], *base = backup_dir_base(s, f);
        char size[SIZE_TEXT];
        printf("%-30s %8s  %s%s%s\n", f->name, size_text(f->bytes, size), state_of(s, f),
               base && backup_dir_depth(s, f) ? base->name : "", f->has_gaps ? ", with gaps" : "");
    }
    return status;
}

/* --- checking --------------------------------------------------------------------------------- */

/* Names each file in which a fault was found. */
static int report_damage(const char *verb, const struct backup_dir *s)
{
    int status = CTL_OK;
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i];
        if (f->damage)
            status = ctl_error("backup%s: %s", verb, f->damage);
    }
    return status;
}

static void verify_one(const struct backup_dir *s, struct backup_file *f)
{
    struct verify_totals t;
    char size[SIZE_TEXT];
    if (verify_backup(s, f, &t))
        return;
    if (t.known)
        printf("%s: whole, %" G_GUINT64_FORMAT " keys with %s\n", f->name, t.keys,
               size_text(t.bytes, size));
    else
        printf("%s: whole\n", f->name);
}

static int verify_dir(const char *dir)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    int status = open_backups(" verify", dir, &s);
    if (!s)
        return status;
    if (s->files->len == 0 && status == CTL_OK)
        return ctl_error("backup verify: there is no backup in %s", dir);
    /* The ends of chains first: each is read together with what it builds on. */
    for (guint i = 0; i < s->files->len; i++)
        if (!backup_dir_is_base(s, s->files->pdata[i]))
            verify_one(s, s->files->pdata[i]);
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        const struct backup_file *faulty = verify_backup(s, f, NULL);
        if (faulty && faulty != f)
            (void)ctl_error("backup verify: %s cannot be restored: it builds on %s", f->name,
                            faulty->name);
    }
    return report_damage(" verify", s) == CTL_OK ? status : CTL_FAILED;
}

static int verify_file(const char *name, int fd)
{
    struct stream *CLEANUP(stream_close) s = NULL;
    struct errmsg msg = {""};
    if (stream_open(name, fd, &s, &msg) < 0 || verify_stream(s, &msg) < 0)
        return fail(" verify", &msg);
    const struct backup_totals *t = stream_totals(s);
    printf("%s: whole, %" G_GUINT64_FORMAT " keys, %" G_GUINT64_FORMAT " with values%s\n", name,
           t->rows, t->values, stream_head(s)->base ? "; it builds on another backup" : "");
    return CTL_OK;
}

static int verify(const char *what)
{
    if (strcmp(what, "-") == 0)
        return verify_file("standard input", dup(STDIN_FILENO));
    if (g_file_test(what, G_FILE_TEST_IS_DIR))
        return verify_dir(what);
    return verify_file(what, open(what, O_RDONLY | O_CLOEXEC));
}

/* --- removing --------------------------------------------------------------------------------- */

/* Adds the recent files, and what they build on. */
static void mark_kept(const struct backup_dir *s, unsigned keep, GHashTable *kept)
{
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        if (!backup_dir_is_recent(s, f, keep))
            continue;
        while (f && g_hash_table_add(kept, f))
            f = backup_dir_base(s, f);
    }
}

static int prune(const struct given *g, const char *dir)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    struct errmsg msg = {""};
    if (g->keep < 1)
        return ctl_usage("backup prune: give --keep N, the number of backups to keep (at least 1)");
    int status = open_backups(" prune", dir, &s);
    if (!s || backup_dir_lock(s, &msg) < 0)
        return s ? fail(" prune", &msg) : status;
    g_autoptr(GHashTable) kept = g_hash_table_new(NULL, NULL);
    mark_kept(s, (unsigned)g->keep, kept);
    if (g_hash_table_size(kept) == s->files->len)
        return status;
    for (guint i = s->files->len; i-- > 0;) {
        struct backup_file *f = s->files->pdata[i];
        if (!f->has_gaps && backup_dir_is_recent(s, f, (unsigned)g->keep))
            (void)verify_first(s, f);
    }
    if (report_damage(" prune", s) != CTL_OK)
        return ctl_error("backup prune: nothing was removed, because some of the backups to keep "
                         "cannot be restored: take a new one with backup --full, then remove the "
                         "damaged files and those that build on them (raftfsctl backup list %s)",
                         dir);
    /* The newest first: what is left after a crash has all that it builds on. */
    for (guint i = s->files->len; i-- > 0;) {
        const struct backup_file *f = s->files->pdata[i];
        if (g_hash_table_contains(kept, f))
            continue;
        if (backup_dir_remove(s, f, &msg) < 0)
            return fail(" prune", &msg);
        printf("removed %s\n", f->name);
    }
    return status;
}

/* --- the command ------------------------------------------------------------------------------ */

static int run(struct ctl *ctl, const struct given *g, int argc, char **argv)
{
    static const char *const verbs[] = {"list", "verify", "prune", NULL};
    const char *verb = argc == 3 ? argv[1] : "", *what = argv[argc - 1];
    if (argc == 2 && g_strv_contains(verbs, what) && !g_file_test(what, G_FILE_TEST_IS_DIR))
        return ctl_usage("backup %s: the directory is missing: raftfsctl backup %s DIR", what,
                         what);
    if (argc == 2)
        return save(ctl, g, what);
    if (g->snapshot)
        return ctl_usage("backup %s: --snapshot is only for taking a backup", verb);
    if (strcmp(verb, "list") == 0)
        return list(g, what);
    if (strcmp(verb, "verify") == 0)
        return verify(what);
    if (strcmp(verb, "prune") == 0)
        return prune(g, what);
    return ctl_usage("backup %s: expected list, verify or prune", verb);
}

int cmd_backup(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv)
{
    struct given g = {0};
    const GOptionEntry entries[] = {
        {"full", 0, 0, G_OPTION_ARG_NONE, &g.full,
         "Take a full backup, even if there is an earlier one", NULL},
        {"snapshot", 0, 0, G_OPTION_ARG_FILENAME, &g.snapshot,
         "Back up this snapshot instead of the present state", "NAME"},
        {"since", 0, 0, G_OPTION_ARG_FILENAME, &g.since,
         "With -: only the changes since this backup", "FILE"},
        {"trust-base", 0, 0, G_OPTION_ARG_NONE, &g.trust_base,
         "Do not verify the backups that this one builds on", NULL},
        {"rate", 0, 0, G_OPTION_ARG_STRING, &g.rate, "Limit in bytes per second, e.g. 50M",
         "BYTES"},
        {"keep", 0, 0, G_OPTION_ARG_INT, &g.keep, "prune: the number of backups to keep", "N"},
        {"json", 'j', 0, G_OPTION_ARG_NONE, &g.json, "Print JSON", NULL},
        {NULL},
    };
    int status = CTL_USAGE;
    if (ctl_parse(ctl, self, entries, &argc, &argv, 1, 2) && backup_rate(g.rate, &g.bytes_s))
        status = run(ctl, &g, argc, argv);
    g_free(g.since);
    g_free(g.rate);
    g_free(g.snapshot);
    return status;
}
