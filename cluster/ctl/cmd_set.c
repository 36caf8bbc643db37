/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl set: shows and changes the settings of the whole cluster (cluster/base/settings.h). */
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/survey/setting_list.h"

/* What is known of one key. Strings are static or in an arena. */
struct report {
    enum setting key;
    const char *stored; /* NULL: it is not set */
    bool invalid;
    const char *standard;
    struct file_value {
        uint32_t node;
        const char *text;
    } files[NODES_MAX]; /* those that differ from the default */
    unsigned n_files;
    unsigned n_standard; /* the other nodes that answer */
};

static bool is_list(enum setting key)
{
    return key == SETTING_JOBS || key == SETTING_JOB_ACCESS;
}

/* --- showing ---------------------------------------------------------------------------------- */

static const char *text_of(struct arena *a, enum setting key, uint64_t value)
{
    return setting_text(key, value, arena_alloc(a, SETTING_TEXT_MAX));
}

static struct report report_of(enum setting key, struct bytes stored, const struct answers *nodes,
                               struct arena *a)
{
    struct report r = {.key = key, .standard = text_of(a, key, setting_default(key))};
    struct errmsg why;
    uint64_t value = 0;
    if (stored.n > 0) {
        r.invalid = setting_parse(key, stored, &value, &why) < 0;
        r.stored = r.invalid || is_list(key) ? printable_text(a, stored) : text_of(a, key, value);
    }
    for (const struct answer *n = nodes->all; n < nodes->all + nodes->n; n++) {
        if (n->error < 0)
            continue;
        value = counter_setting(&n->reply, key);
        if (value == setting_default(key))
            r.n_standard++;
        else
            r.files[r.n_files++] = (struct file_value){n->node, text_of(a, key, value)};
    }
    return r;
}

/* NULL: the nodes differ. */
static const char *value_in_force(const struct report *r)
{
    if (r->stored && !r->invalid)
        return r->stored;
    if (r->invalid && r->key == SETTING_JOBS)
        return "off";
    const char *value = r->n_standard > 0 || r->n_files == 0 ? r->standard : r->files[0].text;
    for (unsigned i = 0; i < r->n_files; i++)
        if (!g_str_equal(r->files[i].text, value))
            return NULL;
    return value;
}

/* "30m in n1.conf, n2.conf; 1h in n3.conf" */
static void print_file_values(const struct report *r, bool with_values)
{
    for (unsigned i = 0; i < r->n_files; i++) {
        if (i > 0 && g_str_equal(r->files[i].text, r->files[i - 1].text))
            printf(", ");
        else if (with_values)
            printf("%s%s in ", i > 0 ? "; " : "", r->files[i].text);
        else
            printf("in ");
        printf("n%u.conf", r->files[i].node);
    }
}

static void print_line(const struct report *r)
{
    const char *value = value_in_force(r);
    printf("%s %s (", setting_name(r->key), value ? value : "varies");
    if (r->invalid) {
        printf("the stored value \"%s\" is invalid", r->stored);
    } else if (r->stored && r->n_files == 0) {
        printf("overrides the default, %s", r->standard);
    } else if (r->stored) {
        printf("overrides ");
        print_file_values(r, true);
    } else if (r->n_files == 0) {
        printf("the default");
    } else {
        print_file_values(r, !value);
        if (r->n_standard > 0)
            printf("; otherwise %s", r->standard);
    }
    printf(")\n");
}

static void json_string_or_null(struct json *j, const char *key, const char *value)
{
    if (value)
        json_string(j, key, value);
    else
        json_null(j, key);
}

static void add_json(const struct report *r, struct json *j)
{
    json_open(j, setting_name(r->key), '{');
    json_string_or_null(j, "value", value_in_force(r));
    json_string_or_null(j, "set", r->stored);
    json_string(j, "default", r->standard);
    json_open(j, "files", '[');
    for (unsigned i = 0; i < r->n_files; i++) {
        json_open(j, NULL, '{');
        json_number(j, "node", r->files[i].node);
        json_string(j, "value", r->files[i].text);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

static void warn_of_excluded_users(struct bytes jobs, const struct answers *nodes)
{
    struct job_policy policy;
    struct errmsg why;
    if (jobs.n == 0 || job_policy_parse(jobs, &policy, &why) < 0)
        return;
    for (const uint32_t *uid = policy.uids; uid < policy.uids + policy.n_uids; uid++) {
        g_autoptr(GString) names = g_string_new(NULL);
        for (const struct answer *n = nodes->all; n < nodes->all + nodes->n; n++)
            if (n->error == 0 && *uid < counter_value(&n->reply, COUNTER_job_min_uid, 0))
                g_string_append_printf(names, " n%u", n->node);
        if (*uid != 0 && names->len > 0)
            (void)ctl_error("warning: job-min-uid still excludes uid %u on%s: lower it in each "
                            "node's file, and restart the node",
                            *uid, names->str);
    }
}

/* Prints the setting `*only`, or all settings if `only` is NULL. */
static void show(const struct ctl *ctl, struct client *c, const struct setting_list *list,
                 const enum setting *only, bool as_json)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct answers nodes CLEANUP(answers_finish) = {0};
    struct json j;
    answers_ask(c, ctl_survey_ms(ctl), &nodes);
    json_init(&j);
    json_open(&j, NULL, '{');
    for (enum setting key = 0; key < SETTINGS; key++) {
        if (only && key != *only)
            continue;
        const struct report r = report_of(key, list->values[key], &nodes, &a);
        if (key == SETTING_JOBS)
            warn_of_excluded_users(list->values[key], &nodes);
        if (as_json)
            add_json(&r, &j);
        else
            print_line(&r);
    }
    json_close(&j, '}');
    if (as_json)
        printf("%s\n", j.text->str);
    json_finish(&j);
}

/* --- changing --------------------------------------------------------------------------------- */

/* Jobs carry only numbers, and the nodes need not know the users. So names are looked up here. */
static int resolve_names(const char *list, GString *out, struct errmsg *msg)
{
    g_auto(GStrv) words = g_strsplit(list, ",", 0);
    for (char **word = words; *word; word++) {
        const bool is_group = **word == '@';
        const char *name = *word + is_group;
        g_string_append_printf(out, "%s%s", word == words ? "" : ",", is_group ? "@" : "");
        if (!name[strspn(name, G_CSET_DIGITS)]) {
            g_string_append(out, name);
            continue;
        }
        const struct group *group = is_group ? getgrnam(name) : NULL;
        const struct passwd *user = is_group ? NULL : getpwnam(name);
        if (!group && !user)
            return errmsg_set(msg, -ERR_INVALID,
                              "jobs: this machine has no %s \"%s\"; expected all, off, or users "
                              "and @groups, such as ann,1500,@2000",
                              is_group ? "group" : "user", name);
        g_string_append_printf(out, "%u", group ? group->gr_gid : user->pw_uid);
    }
    return 0;
}

/* Appends what is to be stored, which is nothing for "default". */
static int parse_value(enum setting key, const char *typed, GString *out, struct errmsg *msg)
{
    uint64_t value;
    if (g_str_equal(typed, "default"))
        return 0;
    int err = setting_parse(key, bytes_str(typed), &value, msg);
    char plain[SETTING_TEXT_MAX];
    /* Nodes of LEVEL_OLDEST do not know all units of a size. And an empty list is stored as a word. */
    if (err == 0)
        g_string_append(out, is_list(key) && value ? typed : setting_text(key, value, plain));
    if (err == 0 || key != SETTING_JOBS)
        return err;
    err = resolve_names(typed, out, msg);
    return err < 0 ? err : setting_parse(key, bytes_str(out->str), &value, msg);
}

static gboolean json_given;

static int run_set(struct ctl *ctl, char **args)
{
    const bool has_key = args[0], has_value = has_key && args[1];
    g_autoptr(GString) value = g_string_new(NULL);
    struct errmsg msg = {""};
    enum setting key = SETTING_JOBS;
    if ((has_key && setting_find(args[0], &key, &msg) < 0) ||
        (has_value && parse_value(key, args[1], value, &msg) < 0))
        return ctl_usage("set: %s", msg.text);

    if (!ctl_open(ctl))
        return CTL_FAILED;
    struct arena a CLEANUP(arena_finish) = {0};
    struct setting_list list = {0};
    list.values[key] = bytes_str(value->str);
    int err = has_value ? setting_put(ctl->client, key, list.values[key], ctl_deadline(ctl), &msg)
                        : setting_list_ask(ctl->client, ctl_deadline(ctl), &a, &list, &msg);
    if (err == -ERR_DENIED)
        return ctl_error("set: only an administrator may do that: use admin.conf");
    if (err < 0)
        return ctl_error("set: %s", msg.text);
    show(ctl, ctl->client, &list, has_key ? &key : NULL, json_given);
    return CTL_OK;
}

const struct ctl_command cmd_set = {
    "set",
    "show the settings, or change one on all nodes",
    "A setting applies at once, and overrides the nodes' files. The VALUE default removes it.\n"
    "set jobs all|off|USER,@GROUP...    who may run jobs, and so commands on the nodes\n"
    "set job-access none|all|network|'LIST'\n"
    "                                   what commands may use there: 'network /apps /scratch:rw'\n"
    "set heal-after DURATION|never      when the replicas of a node that is down are rebuilt\n"
    "set snapshot-rate SIZE|auto        bandwidth of repairs and moves, per second\n"
    "set scrub-period DURATION|never    how often all data is verified\n"
    "set scrub-rate SIZE                disk bandwidth of a scrub, per second\n"
    "set scrub-max-age DURATION|never   health is degraded if the last good scrub is older\n"
    "set backup-max-age DURATION|never  the same for the last good backup\n"
    "set removed-keep DURATION|0        how long removals stay on record",
    CTL_OPTIONS(CTL_JSON(&json_given)),
    CTL_VERBS({NULL, "[KEY [VALUE]]", 0, 2, run_set}),
};
