/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl backup: its options and verbs, and `backup status`. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/text/duration.h"
#include "cluster/base/text/json.h"
#include "cluster/base/text/nearest.h"
#include "cluster/ctl/shard_meter.h"
#include "cluster/ctl/backup_verbs.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/ctl_survey.h"

static struct backup_args given;
static struct {
    char *rate, *verify_every, *keep_within;
} typed; /* what still has to be converted into `given` */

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

static int run_status(struct ctl *ctl, char **args)
{
    g_autoptr(GArray) findings = findings_new();
    struct survey s;
    survey_take(ctl->client, ctl_survey_ms(ctl), &s);
    survey_judge(&s, findings);
    const bool has_leader = s.leader != NULL;
    survey_finish(&s);
    if (!has_leader)
        return ctl_error("backup status: no leader answers; see raftfsctl health");
    for (guint i = findings->len; i-- > 0;)
        if (!g_str_has_prefix(g_array_index(findings, struct finding, i).kind, "backup"))
            g_array_remove_index(findings, i);
    print_findings(findings, given.json);
    return findings_worst(findings) == HEALTH_WELL ? CTL_OK : CTL_FAILED;
}

/* --- the command ------------------------------------------------------------------------------ */

/* The verb that was probably meant, or NULL. */
static const char *mistyped_verb(const char *word)
{
    if (strchr(word, '/') || g_file_test(word, G_FILE_TEST_IS_DIR))
        return NULL;
    if (g_str_equal(word, "help"))
        return "--help";
    if (g_str_equal(word, "ls"))
        return "list";
    for (const struct ctl_verb *v = cmd_backup.verbs; v->run; v++)
        if (v->name && is_one_typo_from(word, v->name))
            return v->name;
    return NULL;
}

/* A directory of backups may have the name of a verb. */
static bool is_one_directory(char **words)
{
    return g_strv_length(words) == 1 && g_file_test(words[0], G_FILE_TEST_IS_DIR);
}

static int with_key(const char *verb, int (*act)(const struct backup_args *g, const char *what),
                    const char *what)
{
    struct backup_key *key CLEANUP(backup_key_destroy) = NULL;
    struct backup_args keyed = given;
    struct errmsg msg = {""};
    if (given.key_file && backup_key_load(given.key_file, &key, &msg) < 0)
        return ctl_error("backup %s: %s", verb, msg.text);
    keyed.key = key;
    return act(&keyed, what);
}

/* text may be NULL. False: the error was printed. */
static bool parse_time(const char *option, const char *text, uint64_t *ret_s)
{
    if (!text || duration_parse(text, ret_s) == 0)
        return true;
    (void)ctl_usage("%s %s: expected a time such as 12h or 7d", option, text);
    return false;
}

static int run_take(struct ctl *ctl, char **args)
{
    if (!shard_meter_parse_rate(typed.rate, &given.bytes_s) ||
        !parse_time("--verify-every", typed.verify_every, &given.verify_every_s))
        return CTL_USAGE;
    const char *meant = mistyped_verb(args[0]);
    if (meant && isatty(STDERR_FILENO))
        return ctl_usage("backup: did you mean `backup %s`? For a new directory, write ./%s", meant,
                         args[0]);
    if (meant) /* Nobody would see a refusal, and a nightly script may well mean `backup last`. */
        (void)ctl_error("backup: writing to the new directory ./%s; did you mean `backup %s`?",
                        args[0], meant);
    return backup_take(ctl, &given, args[0]);
}

static int run_list(struct ctl *ctl, char **args)
{
    return backup_list(&given, args[0]);
}

static int run_verify(struct ctl *ctl, char **args)
{
    return with_key("verify", backup_verify, args[0]);
}

static int run_prune(struct ctl *ctl, char **args)
{
    if (!parse_time("--keep-within", typed.keep_within, &given.keep_within_s))
        return CTL_USAGE;
    return with_key("prune", backup_prune, args[0]);
}

static int run_newkey(struct ctl *ctl, char **args)
{
    return backup_newkey(args[0]);
}

const struct ctl_command cmd_backup = {
    "backup",
    "back up all files as of one point in time",
    "The first backup in DIR is full. Later ones are incremental, and verify the backups that\n"
    "they build on. DIR is created if necessary. - is standard output.",
    CTL_OPTIONS(
        CTL_FLAG("full", 0, &given.full, "Take a full backup, even if there is an earlier one"),
        CTL_FLAG("tiered", 0, &given.tiered,
                 "Build on the first of a day, week or month, for thinning"),
        CTL_TEXT("key", 0, &given.key_file, "FILE", "Encrypt or decrypt with the key in this file"),
        CTL_TEXT("snapshot", 0, &given.snapshot, "NAME",
                 "Back up this snapshot instead of the present state"),
        CTL_TEXT("since", 0, &given.since, "FILE", "With -: only the changes since this backup"),
        CTL_FLAG("trust-base", 0, &given.trust_base,
                 "Do not verify the backups that this one builds on"),
        CTL_TEXT("verify-every", 0, &typed.verify_every, "TIME",
                 "Verify them only once in this time, e.g. 7d"),
        CTL_TEXT("rate", 0, &typed.rate, "BYTES", "Limit in bytes per second, e.g. 50M"),
        CTL_NUMBER("keep", 0, &given.keep, "N", "The number of backups that prune keeps"),
        CTL_TEXT("keep-within", 0, &typed.keep_within, "TIME",
                 "Also keep all that are younger, e.g. 30d"),
        CTL_NUMBER("keep-daily", 0, &given.keep_periods[PERIOD_DAY], "N",
                   "Also keep the first of each of N days"),
        CTL_NUMBER("keep-weekly", 0, &given.keep_periods[PERIOD_WEEK], "N",
                   "Also keep the first of each of N weeks"),
        CTL_NUMBER("keep-monthly", 0, &given.keep_periods[PERIOD_MONTH], "N",
                   "Also keep the first of each of N months"),
        CTL_FLAG("dry-run", 0, &given.dry_run, "Only show what would stay, and why"),
        CTL_FLAG("json", 'j', &given.json, "Print JSON")),
    CTL_VERBS(
        /* --keep only gets a warning here: a refusal would stop somebody's nightly backups. */
        {NULL, "DIR|-", 1, 1, run_take,
         .options = "--full --tiered --key --snapshot --since --trust-base --verify-every --rate "
                    "--json --keep"},
        {"status", NULL, 0, 0, run_status, CTL_LEADER, "--json",
         "show how the last backup ended, and whether one is overdue",
         .surplus = "it asks the cluster and takes no directory; try backup list"},
        {"list", "DIR", 1, 1, run_list, .options = "--json",
         "list the backups, and what each builds on"},
        {"verify", "DIR|FILE|-", 1, 1, run_verify, .options = "--key",
         "read everything and verify the checksums"},
        {"prune", "--keep N DIR", 1, 1, run_prune,
         .options =
             "--key --keep --keep-within --keep-daily --keep-weekly --keep-monthly --dry-run",
         "verify the newest N and what they build on; delete the rest"},
        {"newkey", "FILE|-", 1, 1, run_newkey,
         .help = "make a key for --key, which encrypts backups"}),
    .is_no_verb = is_one_directory,
};
