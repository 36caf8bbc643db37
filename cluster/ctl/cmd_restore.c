/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl restore: a new cluster gets the keys of a backup. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/backup/restore.h"
#include "cluster/backup/directory.h"
#include "cluster/backup/verified.h"
#include "cluster/base/level.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/shard_meter.h"
#include "cluster/ctl/backup_record.h"
#include "cluster/ctl/backup_settings.h"
#include "cluster/ctl/commands.h"
#include "fs/salvage/salvage.h"

#define TIMEOUT_S 60 /* without an answer; a new leader takes a second, a slow disk some more */

struct given {
    char *at, *rate, *key_file;
    struct backup_key *key; /* of that file; or NULL */
    gboolean skip_damaged;
    uint64_t bytes_s;
};

struct restore_cmd {
    struct client *client;
    struct chain *chain;
    unsigned timeout_ms;
    struct shard_meter meter;
    const char *dir; /* NULL: standard input */
    struct saved_settings settings;
    bool lacks_settings;
    bool incomplete;
};

static void tell(void *ctx, const struct restore_progress *p)
{
    struct restore_cmd *c = ctx;
    shard_meter_show(&c->meter, p->shard, p->shards, p->bytes,
                     p->waits ? "waiting up to half a minute for an earlier restore to end" : NULL);
}

/* --- settings ---------------------------------------------------------------------------------- */

/* The cluster of a backup whose head has a lower level had neither settings nor a snapshot schedule. */
#define FIRST_LEVEL_WITH_SETTINGS 6

/* A damaged file may have said `jobs off`, so it is not passed over unasked. */
static int load_settings(struct restore_cmd *c, const struct given *g, const char *name,
                         struct arena *a)
{
    const struct backup_head *h = chain_head(c->chain);
    struct errmsg msg = {""};
    int err = c->dir ? settings_file_read(c->dir, name, h->id, g->key, a, &c->settings, &msg)
                     : -ERR_NOT_FOUND;
    c->lacks_settings = err < 0 && h->level >= FIRST_LEVEL_WITH_SETTINGS;
    if (err == 0 || err == -ERR_NOT_FOUND)
        return CTL_OK;
    (void)ctl_error("restore: %s; %s", msg.text,
                    g->skip_damaged ? "skipping it"
                                    : "--skip-damaged restores the files without the settings");
    return g->skip_damaged ? CTL_OK : CTL_FAILED;
}

static int prepare(void *ctx, struct errmsg *msg)
{
    const struct restore_cmd *c = ctx;
    shard_meter_end(&c->meter);
    if (c->lacks_settings)
        (void)ctl_error(
            "restore: this backup comes without the snapshot schedule and the settings, "
            "such as who may run jobs: see raftfsctl snapshot schedule and raftfsctl set");
    return backup_settings_apply(c->client, c->settings, BEFORE_DATA, c->timeout_ms, msg);
}

/* --- damage ----------------------------------------------------------------------------------- */

static void on_damage(void *ctx, unsigned stream UNUSED, const char *text)
{
    const struct restore_cmd *c = ctx;
    shard_meter_end(&c->meter);
    (void)ctl_error("restore: %s; skipping the damage", text);
    if (c->dir)
        verified_forget(c->dir);
}

/* One line whatever the path has, and UTF-8 stays readable. */
static void print_loss(void *ctx UNUSED, const char *kind, const char *path, const char *detail)
{
    printf("%s\t", kind);
    for (const char *p = path; *p; p++)
        if (g_ascii_iscntrl(*p) || *p == '\\')
            printf("\\x%02x", *p);
        else
            putchar(*p);
    printf("\t%s\n", detail);
}

static void print_gap(const struct key_gap *gap, unsigned shards)
{
    g_autoptr(GString) s = g_string_new(gap->after.n ? "after " : "from the beginning");
    escape_key(s, gap->after);
    bool last = get_be16(gap->before.p) >= shards;
    g_string_append(s, last ? "\tto the end" : "\tbefore ");
    escape_key(s, last ? BYTES_NONE : gap->before);
    printf("keys\t%s\n", s->str);
}

static int repair(void *ctx, uint64_t session, struct errmsg *msg)
{
    struct restore_cmd *c = ctx;
    struct salvage_options o = {
        .client = c->client, .session = session, .timeout_ms = c->timeout_ms, .report = print_loss};
    o.gaps = chain_gaps(c->chain, &o.n_gaps);
    shard_meter_end(&c->meter);
    c->incomplete = true;
    int err = salvage_volume(&o, msg);
    for (size_t i = 0; err == 0 && i < o.n_gaps; i++)
        print_gap(&o.gaps[i], client_shards(c->client));
    /* Nobody can work the list out later. */
    if (err == 0 && (fflush(stdout) != 0 || ferror(stdout)))
        err = errmsg_set(msg, -ERR_IO, "the list of what is missing cannot be written");
    return err < 0 ? errmsg_set(msg, err, "%s; run the same command again to start over", msg->text)
                   : 0;
}

/* --- the backup ------------------------------------------------------------------------------- */

/* Names the backups that cannot be used, so that the user learns why an older one is restored. */
static void warn_of_unusable(const struct backup_dir *s, const struct backup_file *chosen,
                             const struct given *g, const GPtrArray *bad)
{
    for (guint i = 0; i < bad->len; i++)
        (void)ctl_error("restore: %s; it cannot be used", (char *)bad->pdata[i]);
    for (guint i = s->files->len; i-- > 0 && s->files->pdata[i] != chosen;) {
        const struct backup_file *f = s->files->pdata[i];
        if (g->at && !g_str_has_prefix(f->name, g->at))
            continue;
        if (f->cut || f->has_gaps)
            (void)ctl_error("restore: %s/%s %s; only --skip-damaged can use it", s->dir, f->name,
                            f->cut ? "is truncated" : "has gaps");
        else if (f->misdated)
            (void)ctl_error(
                "restore: skipping %s, which is dated in the future but has an earlier state",
                f->name);
    }
}

/* A timer may have saved the new, empty cluster beside its predecessor. Such backups are dropped from s. */
static const struct backup_file *choose_backup(struct backup_dir *s, const char *at,
                                               uint64_t target)
{
    struct backup_file *f = backup_dir_newest(s, at, 0);
    if (!backup_dir_has_several_clusters(s))
        return f;
    while (f && f->head.cluster == target && g_strcmp0(f->name, at) != 0 &&
           backup_dir_has_no_keys(s, f)) {
        (void)ctl_error("restore: skipping %s, an empty backup of this very cluster", f->name);
        g_ptr_array_remove(s->files, f);
        f = backup_dir_newest(s, at, 0);
    }
    if (f)
        (void)ctl_error("restore: %s has backups of several clusters (see raftfsctl backup list); "
                        "using %s, of cluster %016" G_GINT64_MODIFIER "x",
                        s->dir, f->name, f->head.cluster);
    return f;
}

/* From a directory, or the one stream on standard input. *ret_name: which one. */
static int open_chain(const char *from, const struct given *g, uint64_t target, struct chain **ret,
                      char **ret_name)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autoptr(GPtrArray) bad = g_ptr_array_new_with_free_func(g_free);
    struct errmsg msg = {""};
    if (strcmp(from, "-") == 0) {
        struct stream *stream;
        int err = stream_open("standard input", dup(STDIN_FILENO), g->key, &stream, &msg);
        if (err == 0)
            err = chain_create(&stream, 1, ret, &msg);
        *ret_name = g_strdup("standard input");
        return err < 0 ? ctl_error("restore: %s", msg.text) : CTL_OK;
    }
    if (g_file_test(from, G_FILE_TEST_IS_REGULAR))
        return ctl_error("restore: %s is a file: give its directory, and its name with --at", from);
    if (backup_dir_open(from, g->key, bad, &s, &msg) < 0)
        return ctl_error("restore: %s", msg.text);
    if (g->skip_damaged)
        backup_dir_accept_cut(s);
    const struct backup_file *f = choose_backup(s, g->at, target);
    warn_of_unusable(s, f, g, bad);
    if (backup_dir_check_key(s, &msg) < 0) {
        const int status = ctl_error("restore: %s%s", msg.text, f ? "; it is skipped" : "");
        if (!f)
            return status;
    }
    if (!f)
        return ctl_error("restore: %s has no complete backup%s%s; see raftfsctl backup list", from,
                         g->at ? " that begins with " : "", g->at ? g->at : "");
    *ret_name = g_strdup(f->name);
    return backup_dir_chain(s, f, ret, &msg) < 0
               ? ctl_error(
                     "restore: %s; raftfsctl backup list shows which ones can be restored, with "
                     "--at NAME",
                     msg.text)
               : CTL_OK;
}

/* Whoever can write to the directory can rename files and remove the newest, but cannot change this time. */
static void tell_authentic_time(const char *name, const struct backup_head *h)
{
    g_autoptr(GString) time = g_string_new(NULL);
    append_time(time, h->time_ns);
    (void)ctl_error("restore: %s has the files of %s, encrypted with key %08x", name, time->str,
                    h->key_id);
}

static int explain(int err, const struct errmsg *msg, const struct given *g, const char *from)
{
    if ((err != -ERR_CORRUPT && err != -ERR_IO) || g->skip_damaged)
        return ctl_error("restore: %s", msg->text);
    return ctl_error(
        "restore: %s; --skip-damaged restores the rest and lists what is missing%s", msg->text,
        strcmp(from, "-") == 0
            ? ""
            : "; an earlier backup may be intact: restore --at NAME, on the same cluster");
}

static int restore(struct ctl *ctl, const struct given *g, const char *from)
{
    struct chain *CLEANUP(chain_destroy) chain = NULL;
    g_autofree char *name = NULL;
    struct errmsg msg = {""};
    struct arena a CLEANUP(arena_finish) = {0};
    struct restore_progress p;
    int status = CTL_OK;
    struct client *CLEANUP(client_destroy) c = ctl_connect(ctl, true);
    if (!c || open_chain(from, g, client_cluster(c), &chain, &name) != CTL_OK)
        return CTL_FAILED;
    if (g->key)
        tell_authentic_time(name, chain_head(chain));
    struct restore_cmd cmd = {
        .client = c,
        .chain = chain,
        .dir = strcmp(from, "-") == 0 ? NULL : from,
        .timeout_ms = 1000 * (ctl->timeout_given ? ctl->timeout_s : TIMEOUT_S),
    };
    const struct restore_options o = {
        .timeout_ms = cmd.timeout_ms,
        .rate = g->bytes_s,
        .tell = tell,
        .prepare = prepare,
        .repair = repair,
        .ctx = &cmd,
    };
    if (load_settings(&cmd, g, name, &a) != CTL_OK)
        return CTL_FAILED;
    if (g->skip_damaged)
        chain_skip_damage(chain, on_damage, &cmd);
    shard_meter_begin(&cmd.meter);
    int err = restore_run(c, chain, &o, &p, &msg);
    shard_meter_end(&cmd.meter);
    if (cmd.dir && (err == -ERR_CORRUPT || err == -ERR_IO))
        verified_forget(cmd.dir);
    if (err < 0)
        return explain(err, &msg, g, from);
    if (backup_settings_apply(c, cmd.settings, AFTER_DATA, cmd.timeout_ms, &msg) < 0)
        status = ctl_error("restore: %s; run raftfsctl with what was not applied", msg.text);
    backup_record_clear(c);
    g_autoptr(GString) s = g_string_new(NULL);
    shard_meter_speed(&cmd.meter, p.bytes, s);
    if (cmd.incomplete)
        return ctl_error("restored %s, except for what is listed: %s; the cluster can be mounted",
                         name, s->str);
    printf("restored %s: %s; the cluster can be mounted\n", name, s->str);
    return status;
}

static struct given given;

static int run_restore(struct ctl *ctl, char **args)
{
    struct backup_key *key CLEANUP(backup_key_destroy) = NULL;
    struct errmsg msg = {""};
    if (!shard_meter_parse_rate(given.rate, &given.bytes_s))
        return CTL_USAGE;
    if (given.at && strcmp(args[0], "-") == 0)
        return ctl_usage("restore: --at needs a directory");
    if (given.key_file && backup_key_load(given.key_file, &key, &msg) < 0)
        return ctl_error("restore: %s", msg.text);
    given.key = key;
    return restore(ctl, &given, args[0]);
}

const struct ctl_command cmd_restore = {
    "restore",
    "restore a backup into a new cluster",
    "The cluster must never have been mounted. Run an interrupted command again to continue.\n"
    "The default --timeout is 60.",
    CTL_OPTIONS(CTL_TEXT("at", 0, &given.at, "NAME",
                         "Restore the newest backup whose name begins with NAME"),
                CTL_TEXT("key", 0, &given.key_file, "FILE", "Decrypt with the key in this file"),
                CTL_FLAG("skip-damaged", 0, &given.skip_damaged,
                         "Continue past damage in the backup, and list what is missing"),
                CTL_TEXT("rate", 0, &given.rate, "BYTES", "Limit in bytes per second, e.g. 50M")),
    CTL_VERBS({NULL, "DIR|-", 1, 1, run_restore}),
    .needs_explicit_conf = true,
};
