/* SPDX-License-Identifier: Apache-2.0 */
/* ctl.c - what every command of raftfsctl needs: errors, options, the cluster. */
#include "cluster/ctl/ctl.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "cluster/base/level.h"
#include "cluster/base/text/command_line.h"
#include "cluster/base/text/nearest.h"
#include "cluster/base/net.h"
#include "cluster/client/conf.h"
#include "cluster/ctl/store_hint.h"
#include "cluster/setup/default_conf.h"

#define NAMES_MAX 32

/* --- telling ---------------------------------------------------------------------------------- */

static void tell(const char *fmt, va_list ap) __attribute__((format(printf, 1, 0)));

/* Prints a message. Control characters are replaced, so that quoted input cannot break the line. */
static void tell(const char *fmt, va_list ap)
{
    g_autofree char *text = g_strdup_vprintf(fmt, ap);
    for (char *p = text; *p; p++)
        if (g_ascii_iscntrl(*p))
            *p = '?';
    fprintf(stderr, "raftfsctl: %s\n", text);
}

int ctl_error(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    tell(fmt, ap);
    va_end(ap);
    return CTL_FAILED;
}

int ctl_usage(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    tell(fmt, ap);
    va_end(ap);
    return CTL_USAGE;
}

/* --- options ---------------------------------------------------------------------------------- */

static size_t count_names(const GOptionEntry *entries, const char **ret, size_t at)
{
    for (; entries && entries->long_name && at + 1 < NAMES_MAX; entries++)
        ret[at++] = entries->long_name;
    return at;
}

static bool option_error(const struct ctl_command *self, const GError *error,
                         const GOptionEntry *common, const GOptionEntry *entries)
{
    static const char *const lead = "Unknown option --";
    const char *names[NAMES_MAX] = {NULL};
    const char *near = NULL;
    size_t n = count_names(common, names, 0);
    names[n++] = "help";
    names[count_names(entries, names, n)] = NULL;
    if (g_str_has_prefix(error->message, lead))
        near = nearest_name(error->message + strlen(lead), names);
    g_autofree char *where =
        self ? g_strdup_printf("raftfsctl %s --help", self->name) : g_strdup("raftfsctl --help");
    if (near)
        (void)ctl_usage("%s: did you mean --%s? See %s", error->message, near, where);
    else
        (void)ctl_usage("%s: see %s", error->message, where);
    return false;
}

static int timeout_value(struct ctl *ctl, int given)
{
    if (given < 0)
        return CTL_OK;
    if (given == 0 || given > 3600)
        return ctl_usage("--timeout %d: expected 1 to 3600 seconds", given);
    ctl->timeout_s = (unsigned)given;
    ctl->timeout_given = true;
    return CTL_OK;
}

bool ctl_parse_common(struct ctl *ctl, const struct ctl_command *self, GOptionContext *context,
                      const GOptionEntry *entries, int *argc, char ***argv)
{
    int timeout_s = -1;
    g_autofree char *conf = NULL;
    g_autoptr(GError) error = NULL;
    const GOptionEntry common[] = {
        {"conf", 'c', 0, G_OPTION_ARG_FILENAME, &conf,
         ctl->needs_explicit_conf
             ? "admin.conf of the cluster (required)"
             : "admin.conf of the cluster (default: $RAFTFS_CONF, or that in " CLUSTER_DIR ")",
         "FILE"},
        {"timeout", 0, 0, G_OPTION_ARG_INT, &timeout_s,
         "Give up after this time (10 for most commands)", "SECONDS"},
        {NULL},
    };
    if (!self)
        store_hint_set_command(*argv);
    if (entries)
        g_option_context_add_main_entries(context, entries, NULL);
    g_option_context_add_main_entries(context, common, NULL);
    g_option_context_set_strict_posix(context, !self);
    if (!command_line_parse(context, argc, argv, &error))
        return option_error(self, error, common, entries);
    if (conf) {
        g_free(ctl->conf);
        ctl->conf = g_steal_pointer(&conf);
    }
    return timeout_value(ctl, timeout_s) == CTL_OK;
}

/* An optional value must follow its option without a blank. */
static const char *option_hint(const char *word)
{
    if (g_str_has_suffix(word, ".tar.gz"))
        return " (write --install=ARCHIVE)";
    return g_str_has_suffix(word, "@") ? " (write --ssh=USER@)" : "";
}

bool ctl_parse(struct ctl *ctl, const struct ctl_command *self, const GOptionEntry *entries,
               int *argc, char ***argv, int lo, int hi)
{
    g_autofree char *usage = g_strdup_printf("%s - %s", self->arguments, self->summary);
    g_autoptr(GOptionContext) context = g_option_context_new(usage);
    g_autofree char *more = self->description ? g_strdup_printf("%s\n", self->description) : NULL;
    g_option_context_set_description(context, more);
    g_autofree char *name = g_strdup_printf("raftfsctl %s", self->name);
    g_set_prgname(name);
    if (!ctl_parse_common(ctl, self, context, entries, argc, argv))
        return false;
    /* "--" ends the options and is left in place. */
    if (*argc > 1 && strcmp((*argv)[1], "--") == 0) {
        (*argv)++;
        (*argc)--;
    }
    if (*argc - 1 < lo)
        return ctl_usage("%s: an argument is missing: raftfsctl %s %s (see --help)", self->name,
                         self->name, self->arguments),
               false;
    if (*argc - 1 > hi)
        return ctl_usage("%s: unexpected argument \"%s\"%s; see raftfsctl %s --help", self->name,
                         (*argv)[hi + 1], option_hint((*argv)[hi + 1]), self->name),
               false;
    return true;
}

/* --- the cluster ------------------------------------------------------------------------------ */

bool ctl_has_conf(const struct ctl *ctl)
{
    if (!ctl->conf)
        (void)ctl_error(
            "which cluster? Give its configuration: raftfsctl -c DIR/admin.conf ... (%s)",
            ctl->needs_explicit_conf ? "this command writes data, so it has no default"
                                     : CLUSTER_DIR " has none that you may read");
    if (!ctl->conf && !ctl->needs_explicit_conf)
        store_hint_command();
    return ctl->conf != NULL;
}

char *ctl_cluster_dir(const struct ctl *ctl)
{
    if (!ctl_has_conf(ctl))
        return NULL;
    g_autofree char *conf = realpath(ctl->conf, NULL);
    if (!conf)
        return ctl_error("configuration %s: %s", ctl->conf, strerror(errno)), NULL;
    return g_path_get_dirname(conf);
}

struct client *ctl_connect(struct ctl *ctl, bool probe)
{
    struct client *CLEANUP(client_destroy) c = NULL;
    struct errmsg msg = {""};
    if (!ctl_has_conf(ctl))
        return NULL;
    const struct client_options o = {.conf = ctl->conf, .name = "raftfsctl"};
    int err = client_create(&o, &c, &msg);
    if (err < 0) {
        (void)ctl_error("%s", msg.text[0] ? msg.text : err_text(err));
        return NULL;
    }
    struct errmsg warning;
    if (client_conf_warning(ctl->conf, &warning))
        (void)ctl_error("warning: %s", warning.text);
    store_hint_unmounted(ctl->conf);
    struct guest_rights rights;
    if (client_guest(c, &rights)) {
        (void)ctl_error("%s is a guest's configuration: it can only be used to mount %s", ctl->conf,
                        rights.directory);
        return NULL;
    }
    if (probe && (err = client_probe(c, ctl->timeout_s * 1000, &msg)) < 0) {
        char *others = strstr(msg.text, "; node ");
        if (err != -ERR_UNREACHABLE && others)
            *others = '\0'; /* all nodes say the same, and always will */
        if (strstr(msg.text, FLOOR_NOTE) || client_meets_old_stores(c))
            (void)ctl_error("%s: the cluster does not serve this version yet: %s", ctl->conf,
                            msg.text);
        else
            (void)ctl_error("%s finds no leader: %s (raftfsctl status shows more)", ctl->conf,
                            msg.text[0] ? msg.text : err_text(err));
        return NULL;
    }
    return TAKE(c);
}

bool ctl_has_level(const struct ctl *ctl, struct client *c, unsigned level, const char *what)
{
    constexpr unsigned poll_us = 100000;
    const uint64_t deadline_ns = clock_deadline(ctl->timeout_s * UINT64_C(1000));
    while (client_level(c) < level && clock_mono_ns() < deadline_ns &&
           client_probe(c, ctl->timeout_s * 1000, NULL) == 0)
        g_usleep(poll_us);
    if (client_level(c) >= level)
        return true;
    (void)ctl_error("%s needs feature level %u, but the cluster is at %u; "
                    "`raftfsctl upgrade` shows why",
                    what, level, client_level(c));
    return false;
}
