/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl backup: its options, the choice of a verb, and `backup status`. */
#include <stdio.h>
#include <string.h>
#include "cluster/base/text/duration.h"
#include "cluster/base/text/json.h"
#include "cluster/base/text/nearest.h"
#include "cluster/ctl/shard_meter.h"
#include "cluster/ctl/backup_verbs.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/ctl_survey.h"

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
    static const char *const verbs[] = {"status", "list", "verify", "prune", "newkey"};
    if (strchr(word, '/') || g_file_test(word, G_FILE_TEST_IS_DIR))
        return NULL;
    for (size_t i = 0; i < ARRAY_LEN(verbs); i++)
        if (is_one_typo_from(word, verbs[i]))
            return verbs[i];
    return NULL;
}

/* These two give one of the options that no other verb takes, or NULL. */
static const char *option_of_prune(const struct backup_args *g)
{
    return g->keep_within_s                ? "--keep-within"
           : g->keep_periods[PERIOD_DAY]   ? "--keep-daily"
           : g->keep_periods[PERIOD_WEEK]  ? "--keep-weekly"
           : g->keep_periods[PERIOD_MONTH] ? "--keep-monthly"
           : g->dry_run                    ? "--dry-run"
                                           : NULL;
}

static const char *option_of_take(const struct backup_args *g)
{
    return g->snapshot         ? "--snapshot"
           : g->verify_every_s ? "--verify-every"
           : g->tiered         ? "--tiered"
                               : NULL;
}

static int with_key(const struct backup_args *g, const char *verb,
                    int (*act)(const struct backup_args *g, const char *what), const char *what)
{
    struct backup_key *key CLEANUP(backup_key_destroy) = NULL;
    struct backup_args keyed = *g;
    struct errmsg msg = {""};
    if (g->key_file && backup_key_load(g->key_file, &key, &msg) < 0)
        return ctl_error("backup %s: %s", verb, msg.text);
    keyed.key = key;
    return act(&keyed, what);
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
    if (argc == 2 && strcmp(what, "newkey") == 0 && !g_file_test(what, G_FILE_TEST_IS_DIR))
        return ctl_usage("backup newkey: the file is missing: raftfsctl backup newkey FILE");
    if (option_of_prune(g) && strcmp(verb, "prune") != 0)
        return ctl_usage("backup: %s is only for backup prune", option_of_prune(g));
    if (argc == 2 && (strcmp(what, "status") != 0 || g_file_test(what, G_FILE_TEST_IS_DIR)))
        return backup_take(ctl, g, what);
    if (option_of_take(g))
        return ctl_usage("backup %s: %s is only for taking a backup", argv[1], option_of_take(g));
    if (argc == 2)
        return show_status(ctl, g);
    if (strcmp(verb, "list") == 0)
        return backup_list(g, what);
    if (strcmp(verb, "verify") == 0)
        return with_key(g, verb, backup_verify, what);
    if (strcmp(verb, "prune") == 0)
        return with_key(g, verb, backup_prune, what);
    if (strcmp(verb, "newkey") == 0)
        return backup_newkey(what);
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
        {"tiered", 0, 0, G_OPTION_ARG_NONE, &g.tiered,
         "Build on the first of a day, week or month, for thinning", NULL},
        {"key", 0, 0, G_OPTION_ARG_FILENAME, &g.key_file,
         "Encrypt or decrypt with the key in this file", "FILE"},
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
        {"keep-daily", 0, 0, G_OPTION_ARG_INT, &g.keep_periods[PERIOD_DAY],
         "prune: also keep the first of each of N days", "N"},
        {"keep-weekly", 0, 0, G_OPTION_ARG_INT, &g.keep_periods[PERIOD_WEEK],
         "prune: also keep the first of each of N weeks", "N"},
        {"keep-monthly", 0, 0, G_OPTION_ARG_INT, &g.keep_periods[PERIOD_MONTH],
         "prune: also keep the first of each of N months", "N"},
        {"dry-run", 0, 0, G_OPTION_ARG_NONE, &g.dry_run,
         "prune: only show what would stay, and why", NULL},
        {"json", 'j', 0, G_OPTION_ARG_NONE, &g.json, "Print JSON", NULL},
        {NULL},
    };
    int status = CTL_USAGE;
    if (ctl_parse(ctl, self, entries, &argc, &argv, 1, 2) &&
        shard_meter_parse_rate(rate, &g.bytes_s) &&
        parse_time("--verify-every", verify_every, &g.verify_every_s) &&
        parse_time("--keep-within", keep_within, &g.keep_within_s))
        status = run(ctl, &g, argc, argv);
    g_free(g.key_file);
    g_free(g.since);
    g_free(g.snapshot);
    return status;
}
