/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl backup: its options, and all verbs that look after existing backups. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/backup/settings_file.h"
#include "cluster/backup/verified.h"
#include "cluster/backup/verify.h"
#include "cluster/base/clock.h"
#include "cluster/base/text/duration.h"
#include "cluster/base/text/json.h"
#include "cluster/base/text/key_text.h"
#include "cluster/base/text/nearest.h"
#include "cluster/ctl/shard_meter.h"
#include "cluster/ctl/backup_take.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/survey/health/age.h"

static int fail(const char *what, const struct errmsg *msg)
{
    return ctl_error("backup%s: %s", what, msg->text);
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

/* This goes to standard error, because scripts expect one line for each backup. */
static void list_clusters(const struct backup_dir *s)
{
    (void)fflush(stdout);
    (void)ctl_error("backup list: %s has backups of several clusters", s->dir);
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i];
        if (f == backup_dir_newest(s, NULL, f->head.cluster))
            (void)ctl_error("backup list: the newest of cluster %016" G_GINT64_MODIFIER "x is %s%s",
                            f->head.cluster, f->name,
                            backup_dir_has_no_keys(s, f) ? ", which is empty" : "");
    }
}

static int list(const struct backup_args *g, const char *dir)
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
    if (!g->json && backup_dir_has_several_clusters(s))
        list_clusters(s);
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

/* Checks those of the backups in `only`, or of all if that is NULL. */
static int verify_settings(const char *verb, const struct backup_dir *s, GHashTable *only)
{
    int status = CTL_OK;
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i];
        struct arena a CLEANUP(arena_finish) = {0};
        struct saved_settings unused;
        struct errmsg msg = {""};
        if (only && !g_hash_table_contains(only, f))
            continue;
        int err = settings_file_read(s->dir, f->name, f->head.id, &a, &unused, &msg);
        if (err < 0 && err != -ERR_NOT_FOUND)
            status = fail(verb, &msg);
    }
    return status;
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
    if (verify_settings(" verify", s, NULL) != CTL_OK)
        status = CTL_FAILED;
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
    g_autofree char *dir = g_path_get_dirname(what);
    const int fd = open(what, O_RDONLY | O_CLOEXEC), status = verify_file(what, fd);
    if (fd >= 0 && status != CTL_OK)
        verified_forget(dir);
    return status;
}

/* --- removing --------------------------------------------------------------------------------- */

/* Adds the recent files, and what they build on. */
static void mark_kept(const struct backup_dir *s, const struct backup_args *g, GHashTable *kept)
{
    const uint64_t now_s = clock_wall_ns() / 1000000000;
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        const bool is_young =
            !f->has_gaps && age_of(f->head.time_ns / 1000000000, now_s) < g->keep_within_s;
        if (!is_young && !backup_dir_is_recent(s, f, (unsigned)g->keep))
            continue;
        while (f && g_hash_table_add(kept, f))
            f = backup_dir_base(s, f);
    }
}

static int prune(const struct backup_args *g, const char *dir)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    struct errmsg msg = {""};
    if (g->keep < 1)
        return ctl_usage("backup prune: give --keep N, the number of backups to keep (at least 1)");
    int status = open_backups(" prune", dir, &s);
    if (!s || backup_dir_lock(s, &msg) < 0)
        return s ? fail(" prune", &msg) : status;
    g_autoptr(GHashTable) kept = g_hash_table_new(NULL, NULL);
    mark_kept(s, g, kept);
    if (g_hash_table_size(kept) == s->files->len)
        return status;
    for (guint i = s->files->len; i-- > 0;) {
        struct backup_file *f = s->files->pdata[i];
        if (!f->has_gaps && g_hash_table_contains(kept, f))
            (void)backup_verify_first(s, f);
    }
    if (report_damage(" prune", s) != CTL_OK)
        return ctl_error("backup prune: nothing was removed, because some of the backups to keep "
                         "cannot be restored: take a new one with backup --full, then remove the "
                         "damaged files and those that build on them (raftfsctl backup list %s)",
                         dir);
    if (verify_settings(" prune", s, kept) != CTL_OK)
        return ctl_error("backup prune: nothing was removed: take a new backup, then remove these "
                         ".settings files; their backups can be restored without them");
    /* The newest first: what is left after a crash has all that it builds on. */
    for (guint i = s->files->len; i-- > 0;) {
        const struct backup_file *f = s->files->pdata[i];
        if (g_hash_table_contains(kept, f))
            continue;
        if (backup_dir_remove(s, f, &msg) < 0)
            return fail(" prune", &msg);
        printf("removed %s\n", f->name);
    }
    return settings_file_prune(dir, &msg) < 0 ? fail(" prune", &msg) : status;
}

/* --- status ------------------------------------------------------------------------------------ */

static void print_findings(const GArray *findings, bool as_json)
{
    struct json j;
    if (as_json) {
        json_init(&j);
        findings_json(findings, &j);
        puts(j.text->str);
        json_finish(&j);
        return;
    }
    if (findings->len == 0)
        puts("no backup yet");
    for (guint i = 0; i < findings->len; i++)
        puts(g_array_index(findings, struct finding, i).text);
}

static int show_status(struct ctl *ctl, const struct backup_args *g)
{
    struct client *CLEANUP(client_destroy) c = ctl_connect(ctl, true);
    g_autoptr(GArray) findings = findings_new();
    struct survey s;
    if (!c)
        return CTL_FAILED;
    survey_take(c, ctl_survey_ms(ctl), &s);
    survey_judge(&s, findings);
    const bool has_leader = s.leader != NULL;
    survey_finish(&s);
    if (!has_leader)
        return ctl_error("backup status: no leader answers; see raftfsctl health");
    for (guint i = findings->len; i-- > 0;)
        if (!g_str_has_prefix(g_array_index(findings, struct finding, i).kind, "backup"))
            g_array_remove_index(findings, i);
    print_findings(findings, g->json);
    return findings_worst(findings) == HEALTH_WELL ? CTL_OK : CTL_FAILED;
}

/* --- the command ------------------------------------------------------------------------------ */

/* The verb that was probably meant, or NULL. */
static const char *mistyped_verb(const char *word)
{
    static const char *const verbs[] = {"status", "list", "verify", "prune"};
    if (strchr(word, '/') || g_file_test(word, G_FILE_TEST_IS_DIR))
        return NULL;
    for (size_t i = 0; i < ARRAY_LEN(verbs); i++)
        if (is_one_typo_from(word, verbs[i]))
            return verbs[i];
    return NULL;
}

static int run(struct ctl *ctl, const struct backup_args *g, int argc, char **argv)
{
    static const char *const verbs[] = {"list", "verify", "prune", NULL};
    const char *verb = argc == 3 ? argv[1] : "", *what = argv[argc - 1];
    const char *meant = argc == 2 ? mistyped_verb(what) : NULL;
    if (meant) /* A guess refuses nothing, because a script may well mean `backup last`. */
        (void)ctl_error("backup: writing to the new directory ./%s; did you mean `backup %s`?",
                        what, meant);
    if (strcmp(verb, "status") == 0)
        return ctl_usage("backup status: it asks the cluster and takes no directory; try "
                         "raftfsctl backup list %s",
                         what);
    if (argc == 2 && g_strv_contains(verbs, what) && !g_file_test(what, G_FILE_TEST_IS_DIR))
        return ctl_usage("backup %s: the directory is missing: raftfsctl backup %s DIR", what,
                         what);
    if (g->keep_within_s && strcmp(verb, "prune") != 0)
        return ctl_usage("backup: --keep-within is only for backup prune");
    if (argc == 2 && (strcmp(what, "status") != 0 || g_file_test(what, G_FILE_TEST_IS_DIR)))
        return backup_take(ctl, g, what);
    if (g->snapshot || g->verify_every_s)
        return ctl_usage("backup %s: %s is only for taking a backup", argv[1],
                         g->snapshot ? "--snapshot" : "--verify-every");
    if (argc == 2)
        return show_status(ctl, g);
    if (strcmp(verb, "list") == 0)
        return list(g, what);
    if (strcmp(verb, "verify") == 0)
        return verify(what);
    if (strcmp(verb, "prune") == 0)
        return prune(g, what);
    return ctl_usage("backup %s: expected list, verify or prune before a directory", verb);
}

/* text may be NULL. False: the error was printed. */
static bool parse_time(const char *option, const char *text, uint64_t *ret_s)
{
    if (!text || duration_parse(text, ret_s) == 0)
        return true;
    (void)ctl_usage("%s %s: expected a time such as 12h or 7d", option, text);
    return false;
}

int cmd_backup(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv)
{
    struct backup_args g = {0};
    g_autofree char *rate = NULL, *verify_every = NULL, *keep_within = NULL;
    const GOptionEntry entries[] = {
        {"full", 0, 0, G_OPTION_ARG_NONE, &g.full,
         "Take a full backup, even if there is an earlier one", NULL},
        {"snapshot", 0, 0, G_OPTION_ARG_FILENAME, &g.snapshot,
         "Back up this snapshot instead of the present state", "NAME"},
        {"since", 0, 0, G_OPTION_ARG_FILENAME, &g.since,
         "With -: only the changes since this backup", "FILE"},
        {"trust-base", 0, 0, G_OPTION_ARG_NONE, &g.trust_base,
         "Do not verify the backups that this one builds on", NULL},
        {"verify-every", 0, 0, G_OPTION_ARG_FILENAME, &verify_every,
         "Verify them only once in this time, e.g. 7d", "TIME"},
        {"rate", 0, 0, G_OPTION_ARG_FILENAME, &rate, "Limit in bytes per second, e.g. 50M",
         "BYTES"},
        {"keep", 0, 0, G_OPTION_ARG_INT, &g.keep, "prune: the number of backups to keep", "N"},
        {"keep-within", 0, 0, G_OPTION_ARG_FILENAME, &keep_within,
         "prune: also keep all that are younger, e.g. 30d", "TIME"},
        {"json", 'j', 0, G_OPTION_ARG_NONE, &g.json, "Print JSON", NULL},
        {NULL},
    };
    int status = CTL_USAGE;
    if (ctl_parse(ctl, self, entries, &argc, &argv, 1, 2) &&
        shard_meter_parse_rate(rate, &g.bytes_s) &&
        parse_time("--verify-every", verify_every, &g.verify_every_s) &&
        parse_time("--keep-within", keep_within, &g.keep_within_s))
        status = run(ctl, &g, argc, argv);
    g_free(g.since);
    g_free(g.snapshot);
    return status;
}
