/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/command.h"

#include <string.h>
#include "cluster/base/text/command_line.h"
#include "cluster/base/text/nearest.h"
#include "cluster/setup/default_conf.h"

#define OPTIONS_MAX 32
#define HELP_COLUMN 38

/* --- the table -------------------------------------------------------------------------------- */

static bool has_one_row(const struct ctl_command *c)
{
    return !c->verbs[1].run;
}

static const struct ctl_verb *verb_named(const struct ctl_command *c, const char *name)
{
    for (const struct ctl_verb *v = c->verbs; v->run; v++)
        if (g_strcmp0(v->name, name) == 0)
            return v;
    return NULL;
}

static bool takes(const struct ctl_command *c, const struct ctl_verb *v, const GOptionEntry *o)
{
    g_auto(GStrv) names = g_strsplit(v->options ?: "", " ", -1);
    g_autofree char *name = g_strconcat("--", o->long_name, NULL);
    return has_one_row(c) || g_strv_contains((const char *const *)names, name);
}

/* Joins two texts by a blank. Either may be NULL. */
static char *join(const char *a, const char *b)
{
    return g_strconcat(a ?: "", a && b ? " " : "", b, NULL);
}

/* Lists the verbs that take `o`, or all if that is NULL: "add, remove or drain". The row without a
 * name is called `nameless`. */
static char *list_verbs(const struct ctl_command *c, const GOptionEntry *o, const char *nameless)
{
    GString *list = g_string_new(NULL);
    const char *last = NULL;
    for (const struct ctl_verb *v = c->verbs; v->run; v++) {
        if (o && !takes(c, v, o))
            continue;
        if (last)
            g_string_append_printf(list, "%s%s", list->len ? ", " : "", last);
        last = v->name ?: v->arguments ?: nameless;
    }
    ASSERT(last);
    g_string_append_printf(list, "%s%s", list->len ? " or " : "", last);
    return g_string_free(list, FALSE);
}

/* --- help ------------------------------------------------------------------------------------- */

char *command_usage(const struct ctl_command *c)
{
    const struct ctl_verb *nameless = verb_named(c, NULL);
    if (has_one_row(c))
        return join(c->verbs->name, c->verbs->arguments);
    return g_strdup(nameless ? nameless->arguments ?: "[VERB]" : "VERB ...");
}

static void describe_verb(const struct ctl_command *c, const struct ctl_verb *v, GString *out)
{
    g_autofree char *usage = g_strjoin(" ", c->name, v->name, v->arguments, NULL);
    g_auto(GStrv) lines = g_strsplit(v->help, "\n", -1);
    for (char **line = lines; *line; line++)
        g_string_append_printf(out, "%-*s %s\n", HELP_COLUMN - 1, line == lines ? usage : "",
                               *line);
}

static GOptionContext *describe_command(const struct ctl_command *c)
{
    g_autofree char *usage = command_usage(c), *head = g_strjoin(" - ", usage, c->summary, NULL);
    g_autoptr(GString) text = g_string_new(NULL);
    if (c->description)
        g_string_append_printf(text, "%s\n", c->description);
    for (const struct ctl_verb *v = c->verbs; v->run && !has_one_row(c); v++)
        if (v->name)
            describe_verb(c, v, text);
    GOptionContext *context = g_option_context_new(head);
    g_option_context_set_description(context, text->len ? text->str : NULL);
    return context;
}

static GOptionContext *describe_one_verb(const struct ctl_command *c, const struct ctl_verb *v)
{
    g_autofree char *more = g_strdup_printf("See also raftfsctl %s --help.\n", c->name);
    GOptionContext *context = g_option_context_new(v->arguments);
    g_option_context_set_summary(context, v->help);
    g_option_context_set_description(context, more);
    return context;
}

/* In the help of a whole command, an option that is only for some verbs begins with their names. */
static const char *describe_option(const struct ctl_command *c, const GOptionEntry *o,
                                   struct arena *a)
{
    const struct ctl_verb *nameless = verb_named(c, NULL);
    g_autofree char *verbs = list_verbs(c, o, ""), *all = list_verbs(c, NULL, "");
    if (g_str_equal(verbs, all) || (nameless && takes(c, nameless, o)))
        return o->description;
    return arena_printf(a, "%s: %c%s", verbs, g_ascii_tolower(o->description[0]),
                        o->description + 1);
}

/* --- options ---------------------------------------------------------------------------------- */

static void refuse_option(const GError *error, const GOptionEntry *common, const GOptionEntry *own)
{
    static const char lead[] = "Unknown option --";
    const char *names[OPTIONS_MAX + 4] = {"help"}, **next = names + 1;
    for (; common->long_name; common++)
        *next++ = common->long_name;
    for (; own->long_name; own++)
        *next++ = own->long_name;
    const char *near = g_str_has_prefix(error->message, lead)
                           ? nearest_name(error->message + strlen(lead), names)
                           : NULL;
    if (near)
        (void)ctl_usage("%s: did you mean --%s? See %s --help", error->message, near,
                        g_get_prgname());
    else
        (void)ctl_usage("%s: see %s --help", error->message, g_get_prgname());
}

/* GLib's parser for a vector that owns its words. It leaves a "--" in place if a word behind it
 * begins with "-"; this never does. */
static bool parse(GOptionContext *context, char ***words, GError **error)
{
    int n = (int)g_strv_length(*words), end = 1;
    g_autofree char **left = g_memdup2(*words, (size_t)(n + 1) * sizeof(char *));
    if (!command_line_parse(context, &n, &left, error))
        return false;
    left[n] = NULL;
    while (end < n && !g_str_equal(left[end], "--"))
        end++;
    if (end < n && !g_option_context_get_strict_posix(context))
        memmove(left + end, left + end + 1, (size_t)(n - end) * sizeof(char *));
    g_auto(GStrv) before = *words;
    *words = g_strdupv(left);
    return true;
}

bool command_parse_options(struct ctl *ctl, GOptionContext *context, const GOptionEntry *options,
                           char ***words)
{
    int timeout_s = -1;
    g_autofree char *conf = NULL;
    g_autoptr(GError) error = NULL;
    const GOptionEntry *common = CTL_OPTIONS(
        CTL_TEXT("conf", 'c', &conf, "FILE",
                 ctl->needs_explicit_conf
                     ? "admin.conf of the cluster (required)"
                     : "admin.conf of the cluster (default: $RAFTFS_CONF, or that in " CLUSTER_DIR
                       ")"),
        CTL_NUMBER("timeout", 0, &timeout_s, "SECONDS",
                   "Give up after this time (10, unless the command's help has another)"));
    g_option_context_add_main_entries(context, options, NULL);
    g_option_context_add_main_entries(context, common, NULL);
    if (!parse(context, words, &error))
        return refuse_option(error, common, options), false;
    if (timeout_s == 0 || timeout_s > 3600)
        return ctl_usage("--timeout %d: expected 1 to 3600 seconds", timeout_s), false;
    if (timeout_s > 0) {
        ctl->timeout_s = (unsigned)timeout_s;
        ctl->timeout_given = true;
    }
    if (conf) {
        g_free(ctl->conf);
        ctl->conf = TAKE(conf);
    }
    return true;
}

/* --- a command line --------------------------------------------------------------------------- */

/* Options may stand before the verb, so a line is parsed twice: once to find the verb, and once
 * for the values, or for the help of that verb. */
struct call {
    const struct ctl_command *command;
    char **words;
    GOptionEntry options[OPTIONS_MAX + 1]; /* the command's, as GLib needs them */
    bool is_given[OPTIONS_MAX];
    const struct ctl_verb *verb; /* NULL: the line has none, or is wrong */
    struct arena arena;
};

static void call_finish_p(struct call *k)
{
    g_strfreev(k->words);
    arena_finish(&k->arena);
}

/* GLib would take the word after a bare --ssh for its value. */
static void add_empty_value(char **words, const char *name)
{
    for (; *words && !g_str_equal(*words, "--"); words++)
        if (g_str_has_prefix(*words, "--") && g_str_equal(*words + 2, name)) {
            g_free(*words);
            *words = g_strconcat("--", name, "=", NULL);
        }
}

static void copy_options(struct call *k)
{
    GOptionEntry *to = k->options;
    for (const GOptionEntry *o = k->command->options; o && o->long_name; o++, to++) {
        ASSERT(to < k->options + OPTIONS_MAX);
        *to = *o;
        if (o->arg != G_OPTION_ARG_CALLBACK && (o->flags & G_OPTION_FLAG_OPTIONAL_ARG)) {
            to->flags &= ~G_OPTION_FLAG_OPTIONAL_ARG;
            add_empty_value(k->words, o->long_name);
        }
    }
}

/* `name` is "--json" or "-j". */
static gboolean note_option(const char *name, const char *value, void *data, GError **error)
{
    struct call *k = data;
    for (const GOptionEntry *o = k->options; o->long_name; o++)
        if (name[1] == '-' ? g_str_equal(name + 2, o->long_name) : name[1] == o->short_name)
            k->is_given[o - k->options] = true;
    return TRUE;
}

static void add_noted_options(GOptionContext *context, const GOptionEntry *options)
{
    for (const GOptionEntry *o = options; o->long_name; o++) {
        const int flag =
            o->arg == G_OPTION_ARG_NONE ? G_OPTION_FLAG_NO_ARG : G_OPTION_FLAG_FILENAME;
        const GOptionEntry noted[2] = {{o->long_name, o->short_name, o->flags | flag,
                                        G_OPTION_ARG_CALLBACK, __extension__(void *) note_option}};
        g_option_context_add_main_entries(context, noted, NULL);
    }
}

static const struct ctl_verb *choose_verb(const struct ctl_command *c, char **words)
{
    const struct ctl_verb *nameless = verb_named(c, NULL), *named = verb_named(c, words[0]);
    if (named && !(c->is_no_verb && c->is_no_verb(words)))
        return named;
    return nameless && (has_one_row(c) || g_strv_length(words) <= nameless->most) ? nameless : NULL;
}

/* Sets k->verb and k->is_given, and stores no value. */
static void find_verb(struct call *k)
{
    g_auto(GStrv) words = g_strdupv(k->words);
    g_autoptr(GOptionContext) context = g_option_context_new(NULL);
    g_option_context_set_help_enabled(context, FALSE);
    g_option_context_set_main_group(context, g_option_group_new(NULL, NULL, NULL, k, NULL));
    add_noted_options(context, k->options);
    add_noted_options(context, CTL_OPTIONS(CTL_TEXT("conf", 'c', NULL, NULL, NULL),
                                           CTL_TEXT("timeout", 0, NULL, NULL, NULL),
                                           CTL_FLAG("help", 'h', NULL, NULL)));
    if (parse(context, &words, NULL))
        k->verb = choose_verb(k->command, words + 1);
}

static bool read_options(struct ctl *ctl, struct call *k)
{
    const struct ctl_command *c = k->command;
    const struct ctl_verb *v = k->verb && k->verb->name && !has_one_row(c) ? k->verb : NULL;
    g_autoptr(GOptionContext) context = v ? describe_one_verb(c, v) : describe_command(c);
    g_autofree char *name = g_strjoin(" ", "raftfsctl", c->name, v ? v->name : NULL, NULL);
    g_set_prgname(name);
    for (GOptionEntry *o = k->options; o->long_name; o++)
        if (!v)
            o->description = describe_option(c, o, &k->arena);
        else if (!takes(c, v, o))
            o->flags |= G_OPTION_FLAG_HIDDEN;
    return command_parse_options(ctl, context, k->options, &k->words);
}

/* --- refusals --------------------------------------------------------------------------------- */

/* word NULL: none was given. */
static int refuse_verb(const struct ctl_command *c, const char *word)
{
    g_autofree char *all = list_verbs(c, NULL, "nothing");
    g_autoptr(GPtrArray) names = g_ptr_array_new_null_terminated(1, NULL, TRUE);
    if (!word)
        return ctl_usage("%s: a verb is missing: expected %s", c->name, all);
    for (const struct ctl_verb *v = c->verbs; v->run; v++)
        if (v->name)
            g_ptr_array_add(names, (char *)v->name);
    const char *near = nearest_name(word, (const char *const *)names->pdata);
    if (near && g_str_has_prefix(word, "un") && strcmp(word + 2, near) == 0)
        near = NULL; /* The user wants its opposite. */
    return near ? ctl_usage("%s: unknown verb \"%s\": did you mean %s?", c->name, word, near)
                : ctl_usage("%s: unknown verb \"%s\": expected %s", c->name, word, all);
}

static int check_options(const struct call *k)
{
    const struct ctl_command *c = k->command;
    for (const GOptionEntry *o = k->options; o->long_name; o++) {
        if (!k->is_given[o - k->options] || takes(c, k->verb, o))
            continue;
        g_autofree char *verb = join(c->name, k->verb->name ?: k->verb->arguments);
        g_autofree char *others = list_verbs(c, o, "without a verb");
        return ctl_usage("%s does not take --%s, which is for %s %s", verb, o->long_name, c->name,
                         others);
    }
    return CTL_OK;
}

/* An optional value must follow its option without a blank. */
static const char *advice_for(const struct ctl_verb *v, const char *surplus)
{
    if (g_str_has_suffix(surplus, ".tar.gz"))
        return "write --install=ARCHIVE";
    return g_str_has_suffix(surplus, "@") ? "write --ssh=USER@" : v->surplus;
}

static int check_arguments(const struct call *k, char **args)
{
    const struct ctl_verb *v = k->verb;
    g_autofree char *verb = join(k->command->name, v->name);
    if (g_strv_length(args) < v->least)
        return ctl_usage("%s: an argument is missing: raftfsctl %s %s (see --help)", verb, verb,
                         v->arguments);
    if (g_strv_length(args) <= v->most)
        return CTL_OK;
    const char *surplus = args[v->most], *advice = advice_for(v, surplus);
    g_autofree char *remark = advice ? g_strdup_printf(" (%s)", advice) : NULL;
    return ctl_usage("%s: unexpected argument \"%s\"%s; see raftfsctl %s --help", verb, surplus,
                     remark ?: "", verb);
}

int command_run(struct ctl *ctl, const struct ctl_command *command, char **line)
{
    struct call k CLEANUP(call_finish) = {command, g_strdupv(line)};
    copy_options(&k);
    find_verb(&k);
    if (!read_options(ctl, &k))
        return CTL_USAGE;
    if (!k.verb)
        return refuse_verb(command, k.words[1]);
    char **args = k.words + (k.verb->name ? 2 : 1);
    if (check_options(&k) != CTL_OK || check_arguments(&k, args) != CTL_OK)
        return CTL_USAGE;
    if (k.verb->connection != CTL_NOT_CONNECTED &&
        !(ctl->client = ctl_connect(ctl, k.verb->connection == CTL_LEADER)))
        return CTL_FAILED;
    const int status = k.verb->run(ctl, args);
    client_destroy_p(&ctl->client);
    ctl->client = NULL;
    return status;
}
