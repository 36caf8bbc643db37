/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl backup: takes a backup, into a directory or to standard output. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/backup/retention.h"
#include "cluster/backup/save.h"
#include "cluster/backup/snapshot_source.h"
#include "cluster/backup/verified.h"
#include "cluster/backup/verify.h"
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "cluster/base/text/json.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/shard_meter.h"
#include "cluster/ctl/backup_place.h"
#include "cluster/ctl/backup_record.h"
#include "cluster/ctl/backup_settings.h"
#include "cluster/ctl/backup_snapshot.h"
#include "cluster/ctl/backup_verbs.h"
#include "cluster/ctl/lost_files.h"

#define NAMING_MS   600000 /* for the paths of lost data */
#define SETTINGS_MS 30000

static int fail(const struct errmsg *msg)
{
    return ctl_error("backup: %s", msg->text);
}

/* --- writing the stream ------------------------------------------------------------------------ */

/* The result of one attempt to take a backup. */
struct outcome {
    bool made;         /* a backup that can be restored was added */
    bool in_cluster;   /* it is stored in the cluster that it is to protect */
    bool locked_out;   /* another process has the directory */
    struct errmsg why; /* not empty: the command fails, for this reason */
};

/* The state of a backup while it is being written. */
struct saving {
    struct shard_meter meter;
    uint64_t snapshot; /* the one that the user has named; or 0 */
    struct lost_files *lost;
};

static void tell(void *ctx, const struct save_progress *p)
{
    struct saving *s = ctx;
    shard_meter_show(&s->meter, p->shard, p->shards, p->totals.bytes, NULL);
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
    lost_files_destroy(s->lost);
    s->lost = lost_files_create();
    o.tell = tell;
    o.on_lost = on_lost;
    o.ctx = s;
    shard_meter_begin(&s->meter);
    int err = save_run(c, fd, &o, ret_head, ret, msg);
    shard_meter_end(&s->meter);
    return err;
}

/* The stream is written. The reason is recorded in the cluster and shown on the status page, so it has no path. */
static void judge_saved(struct client *c, const struct saving *s, uint64_t n_lost,
                        struct outcome *out)
{
    g_autoptr(GArray) files = findings_new();
    out->made = n_lost == 0;
    out->why = (struct errmsg){""}; /* a first attempt may have failed */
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

static void print_made(const struct backup_args *g, const char *name, const char *base,
                       const struct save_progress *p, const struct shard_meter *m)
{
    char size[SIZE_TEXT];
    if (!g->json) {
        g_autoptr(GString) s = g_string_new(NULL);
        shard_meter_speed(m, p->totals.bytes, s);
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

/* --- into a directory -------------------------------------------------------------------------- */

/* The newest backup of this cluster that is not later than until_ns, and has no gaps unless `any`. */
static struct backup_file *find_newest(const struct backup_dir *s, uint64_t cluster,
                                       uint64_t until_ns, bool any)
{
    for (guint i = s->files->len; i-- > 0;) {
        struct backup_file *f = s->files->pdata[i];
        if (f->head.cluster == cluster && (any || !f->has_gaps) && f->head.time_ns <= until_ns)
            return f;
    }
    return NULL;
}

/* One that a wrong clock has dated in the future would be the base of all others, which would grow for years. If all
 * are there, it is our clock that is wrong. */
static struct backup_file *find_previous(const struct backup_dir *s, uint64_t cluster,
                                         const struct snapshot_info *snapshot)
{
    if (snapshot)
        return find_newest(s, cluster, snapshot->time, false);
    struct backup_file *newest = find_newest(s, cluster, UINT64_MAX, false);
    struct backup_file *past = find_newest(s, cluster, backup_horizon(clock_wall_ns()), false);
    if (past != newest)
        (void)ctl_error("backup: warning: %s is dated in the future; check the clocks",
                        newest->name);
    return past ? past : newest;
}

/* f (may be NULL), unless that is the end of a long chain, or cannot be restored; `fault` then says why. */
static const struct backup_file *check_base(const struct backup_dir *s, const struct backup_args *g,
                                            struct backup_file *f, struct errmsg *fault)
{
    const uint64_t now_s = clock_wall_ns() / 1000000000;
    struct errmsg msg = {""};
    if (!f || backup_dir_depth(s, f) == CHAIN_MAX)
        return NULL;
    if (backup_dir_depth(s, f) > 0 &&
        (g->trust_base || verified_recently(s, f, g->verify_every_s, now_s)))
        return f;
    const struct backup_file *faulty = backup_verify_first(s, f);
    if (faulty)
        (void)errmsg_set(fault, -ERR_CORRUPT, "%s", faulty->damage);
    else if (g->verify_every_s && verified_note(s, f, now_s, &msg) < 0)
        (void)ctl_error("backup: %s; the next backup will verify everything again", msg.text);
    return faulty ? NULL : f;
}

/* NULL: a full backup. */
static const struct backup_file *
choose_base(const struct backup_dir *s, const struct backup_args *g, struct backup_file *previous,
            const struct snapshot_info *snapshot, struct errmsg *fault)
{
    if (!previous || !g->tiered)
        return check_base(s, g, previous, fault);
    /* Verification may last into another day, and the backup is dated after it. */
    for (const struct backup_file *checked = NULL;;) {
        struct backup_file *f =
            retention_tiered_base(s, previous, snapshot ? snapshot->time : clock_wall_ns());
        if (f == checked)
            return f;
        checked = check_base(s, g, f, fault);
        if (!checked)
            return NULL;
    }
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

/* The second and last attempt, for the reason in msg. It replaces *fd. */
static int save_again(struct saving *saving, struct client *c, struct backup_dir *s, int *fd,
                      struct save_options o, struct backup_head *ret_head,
                      struct save_progress *ret, struct errmsg *msg)
{
    struct backup_snapshot *CLEANUP(backup_snapshot_destroy) own = NULL;
    (void)ctl_error("backup: %s; starting again, from a snapshot", msg->text);
    close_fd(fd);
    int err = backup_dir_begin(s, fd, msg);
    if (err == 0)
        err = client_probe(c, SNAPSHOT_SOURCE_WAIT_S * 1000, msg);
    if (err < 0)
        return err;
    backup_record_begin(c); /* the session may have ended meanwhile */
    if (backup_snapshot_create(c, &own, msg) < 0)
        (void)ctl_error("backup: cannot take a snapshot: %s; trying without one", msg->text);
    o.snapshot = own ? backup_snapshot_info(own) : NULL;
    err = saving_run(saving, c, *fd, o, ret_head, ret, msg);
    if (err == -ERR_NOT_FOUND && own && backup_snapshot_full_node(own))
        return errmsg_set(msg, -ERR_NO_SPACE,
                          "the disk of n%u became nearly full, so the backup gave up its snapshot: "
                          "stop the writers or free some space, and run it again",
                          backup_snapshot_full_node(own));
    return err;
}

static int save_settings(struct client *c, const struct backup_dir *s, const struct backup_head *h,
                         struct errmsg *msg)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct saved_settings settings;
    int err = backup_settings_fetch(c, SETTINGS_MS, &a, &settings, msg);
    return err < 0 ? err : settings_file_write(s, h, settings, msg);
}

/* The files are worth keeping even without the settings. */
static void judge_without_settings(const struct errmsg *cause, struct outcome *out)
{
    if (out->why.text[0])
        (void)fail(cause);
    else
        (void)errmsg_set(&out->why, -ERR_IO,
                         "it has all files, but not the settings and the snapshot schedule: %s",
                         cause->text);
}

static void save_to_dir(struct client *c, const struct backup_args *g,
                        const struct snapshot_info *snapshot, const char *dir, struct outcome *out)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autoptr(GPtrArray) bad = g_ptr_array_new_with_free_func(g_free);
    struct errmsg fault = {""}, no_settings = {""};
    struct saving CLEANUP(saving_finish) saving = {.snapshot = snapshot ? snapshot->number : 0};
    struct save_progress p;
    g_autofree char *name = NULL;
    int fd = -1;
    if (backup_dir_make(dir, &out->why) < 0 || backup_dir_open(dir, g->key, bad, &s, &out->why) < 0)
        return;
    int err = backup_dir_lock(s, &out->why);
    out->locked_out = err == -ERR_LOCKED;
    if (err < 0)
        return;
    backup_record_begin(c);
    const struct backup_file *twin =
        snapshot ? find_newest(s, client_cluster(c), snapshot->time, true) : NULL;
    if (twin && twin->head.time_ns == snapshot->time) {
        (void)errmsg_set(&out->why, -ERR_EXISTS,
                         "%s/%s is already a backup of snapshot \"%s\"; to repeat it, delete that "
                         "file or use another directory",
                         dir, twin->name, snapshot->name);
        return;
    }
    if (backup_dir_begin(s, &fd, &out->why) < 0)
        return;
    for (guint i = 0; i < bad->len; i++)
        (void)ctl_error("backup: %s; nothing builds on it", (char *)bad->pdata[i]);
    struct backup_file *previous = g->full ? NULL : find_previous(s, client_cluster(c), snapshot);
    const struct backup_file *base = choose_base(s, g, previous, snapshot, &fault);
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    g_autofree struct backup_head *head = g_new0(struct backup_head, 1);
    const struct save_options o = {.snapshot = snapshot,
                                   .base = base ? &base->head : NULL,
                                   .previous = previous ? &previous->head : NULL,
                                   .base_paths = list_chain(s, base, paths),
                                   .key = g->key,
                                   .rate = g->bytes_s};
    err = saving_run(&saving, c, fd, o, head, &p, &out->why);
    if (err < 0 && p.needs_snapshot)
        err = save_again(&saving, c, s, &fd, o, head, &p, &out->why);
    const bool has_settings = err == 0 && save_settings(c, s, head, &no_settings) == 0;
    if (err == 0)
        err = backup_dir_end(s, fd, head, &name, &out->why);
    out->in_cluster = err == 0 && place_fd_is_in_cluster(c, fd);
    close_fd(&fd);
    if (err < 0) {
        backup_dir_abort(s);
        if (fault.text[0])
            (void)fail(&fault);
        return;
    }
    print_made(g, name, base && head->base ? base->name : NULL, &p, &saving.meter);
    judge_saved(c, &saving, p.totals.lost, out);
    if (fault.text[0] && !out->made)
        (void)fail(&fault);
    else if (fault.text[0])
        (void)errmsg_set(&out->why, -ERR_CORRUPT,
                         "%s; a full backup was made instead of one that builds on it. Check that "
                         "disk; raftfsctl backup verify names all damaged files",
                         fault.text);
    if (!has_settings)
        judge_without_settings(&no_settings, out);
}

/* --- to standard output ------------------------------------------------------------------------ */

/* Reads the file of --since, and what it builds on as far as that lies beside it. */
static int verify_since(const struct backup_args *g, struct stream *base, struct errmsg *msg)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autofree char *dir = g_path_get_dirname(g->since);
    const struct backup_file since = {.head = *stream_head(base)};
    int err = verify_stream(base, msg);
    if (err < 0)
        verified_forget(dir);
    if (err < 0 || !since.head.base || backup_dir_open(dir, g->key, NULL, &s, NULL) < 0)
        return err;
    struct backup_file *below = backup_dir_base(s, &since);
    const struct backup_file *faulty =
        below && backup_dir_depth(s, below) > 0 ? backup_verify_first(s, below) : NULL;
    return faulty ? errmsg_set(msg, -ERR_CORRUPT, "%s", faulty->damage) : 0;
}

static int open_since(const struct backup_args *g, struct stream **ret, struct errmsg *msg)
{
    struct stream *CLEANUP(stream_close) base = NULL;
    int err = stream_open(g->since, open(g->since, O_RDONLY | O_CLOEXEC), g->key, &base, msg);
    if (err < 0)
        return err;
    const enum stream_ending ending = stream_ending_of(base);
    if (ending == STREAM_CUT)
        err = errmsg_set(msg, -ERR_CORRUPT, "%s is truncated", g->since);
    else if (ending == STREAM_WITH_GAPS)
        err = stream_gap_error(base, msg);
    else if (!g->trust_base)
        err = verify_since(g, base, msg);
    if (err < 0)
        return errmsg_set(msg, err,
                          "%s, so nothing can build on it: name an earlier backup, or leave out "
                          "--since for a full one",
                          msg->text);
    *ret = TAKE(base);
    return 0;
}

/* The same for the file of --since, and what lies beside it. */
static const char *const *list_since(const struct backup_args *g, const struct stream *base,
                                     GPtrArray *paths)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autofree char *dir = g_path_get_dirname(g->since);
    const struct backup_file since = {.head = *stream_head(base)};
    bool has_more = since.head.base && backup_dir_open(dir, g->key, NULL, &s, NULL) == 0;
    g_ptr_array_add(paths, g_strdup(g->since));
    return list_chain(s, has_more ? backup_dir_base(s, &since) : NULL, paths);
}

static void save_to_stdout(struct client *c, const struct backup_args *g,
                           const struct snapshot_info *snapshot, struct outcome *out)
{
    struct stream *CLEANUP(stream_close) base = NULL;
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    struct saving CLEANUP(saving_finish) saving = {.snapshot = snapshot ? snapshot->number : 0};
    struct save_progress p;
    backup_record_begin(c);
    if (g->since && open_since(g, &base, &out->why) < 0)
        return;
    g_autofree struct backup_head *head = g_new0(struct backup_head, 1);
    const struct save_options o = {.snapshot = snapshot,
                                   .base = base ? stream_head(base) : NULL,
                                   .base_paths = base ? list_since(g, base, paths) : NULL,
                                   .key = g->key,
                                   .rate = g->bytes_s};
    if (saving_run(&saving, c, STDOUT_FILENO, o, head, &p, &out->why) == 0) {
        out->in_cluster = place_fd_is_in_cluster(c, STDOUT_FILENO);
        judge_saved(c, &saving, p.totals.lost, out);
    } else if (p.needs_snapshot) {
        (void)errmsg_set(&out->why, -ERR_NOT_FOUND,
                         "%s; run the backup again, best with --snapshot", out->why.text);
    }
}

/* --- the command ------------------------------------------------------------------------------- */

/* A backup in the cluster is no failure: it is still of use against a wrong rm, or to be copied away. */
static void record_outcome(struct client *c, const struct outcome *out)
{
    enum backup_result result = out->made ? BACKUP_GOOD : BACKUP_FAILED;
    const char *warning = "";
    if (out->made && out->in_cluster) {
        result = BACKUP_IN_CLUSTER;
        warning = "it lies in a mount of this very cluster and is lost with it, so it does not "
                  "count for backup-max-age; back up to another filesystem";
        (void)ctl_error("backup: warning: %s", warning);
    }
    if (!out->locked_out || !backup_record_has_begun(c))
        backup_record_end(c, result, out->why.text[0] ? out->why.text : warning);
}

/* dir NULL: standard output. */
static int load_key(struct client *c, const char *path, const char *dir, struct backup_key **ret,
                    struct errmsg *msg)
{
    if (dir && place_is_below(path, dir))
        return errmsg_set(msg, -ERR_CONFIG,
                          "the key file lies among the backups, so whoever gets them could read "
                          "them: move it out of their directory");
    if (place_is_in_cluster(c, path))
        return errmsg_set(msg, -ERR_CONFIG,
                          "the key file lies in a mount of this very cluster, and would be lost "
                          "with it: move it to a local disk");
    return backup_key_load(path, ret, msg);
}

static void take(struct client *c, struct backup_args g, const char *dir, struct outcome *out)
{
    struct backup_key *key CLEANUP(backup_key_destroy) = NULL;
    struct snapshot_info found;
    const struct snapshot_info *snapshot = g.snapshot ? &found : NULL;
    if (g.key_file && load_key(c, g.key_file, dir, &key, &out->why) < 0)
        return;
    if (g.snapshot && snapshot_source_find(c, g.snapshot, &found, &out->why) < 0)
        return;
    g.key = key;
    if (dir)
        save_to_dir(c, &g, snapshot, dir, out);
    else
        save_to_stdout(c, &g, snapshot, out);
}

/* HOST:/DIR, HOST:~, USER@HOST: and URLs. Other colons are common in names with a time. */
static bool looks_remote(const char *to)
{
    const char *end = strchrnul(to, '/'), *at = strchrnul(to, '@');
    for (const char *p = to; p < end; p++)
        if (*p == ':' && (p > at || p[1] == '/' || p[1] == '~'))
            return true;
    return false;
}

int backup_take(struct ctl *ctl, const struct backup_args *g, const char *to)
{
    bool pipe = strcmp(to, "-") == 0;
    if (pipe && isatty(STDOUT_FILENO))
        return ctl_usage("backup -: standard output is a terminal: send it to a file or a pipe");
    if (pipe && (g->json || g->tiered))
        return ctl_usage("backup -: %s needs a directory", g->json ? "--json" : "--tiered");
    if (!pipe && g->since)
        return ctl_usage(
            "--since is only for backup -; a backup in a directory builds on the newest one there");
    if (g->verify_every_s && (pipe || g->trust_base))
        return ctl_usage("backup: --verify-every %s",
                         pipe ? "needs a directory" : "contradicts --trust-base: give one of them");
    if (looks_remote(to) && !g_file_test(to, G_FILE_TEST_IS_DIR))
        return ctl_usage("backup %s: the directory must be on this machine; run the backup on the "
                         "other one (raftfs-tasks(7), \"Back up to a remote\"), or begin a "
                         "local name with ./",
                         to);
    if (g->keep) /* no error, for it was none in earlier releases */
        (void)ctl_error("backup: --keep is for backup prune: run backup prune afterwards");
    struct client *CLEANUP(client_destroy) c = ctl_connect(ctl, true);
    if (!c)
        return CTL_FAILED;
    struct outcome out = {0};
    take(c, *g, pipe ? NULL : to, &out); /* after connecting, so that a bad key is recorded, too */
    record_outcome(c, &out);
    return out.made && !out.why.text[0] ? CTL_OK : fail(&out.why);
}
