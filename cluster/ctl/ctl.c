/* SPDX-License-Identifier: Apache-2.0 */
/* ctl.c - what every command of raftfsctl needs: errors, and the cluster. */
#include "cluster/ctl/ctl.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "cluster/base/level.h"
#include "cluster/base/net.h"
#include "cluster/client/await.h"
#include "cluster/client/conf.h"
#include "cluster/ctl/store_hint.h"
#include "cluster/setup/default_conf.h"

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

/* --- the cluster ------------------------------------------------------------------------------ */

uint64_t ctl_deadline(const struct ctl *ctl)
{
    return clock_deadline(ctl->timeout_s * UINT64_C(1000));
}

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

bool ctl_open(struct ctl *ctl)
{
    ASSERT(!ctl->client);
    ctl->client = ctl_connect(ctl, true);
    return ctl->client != NULL;
}

bool ctl_has_level(const struct ctl *ctl, struct client *c, unsigned level, const char *what)
{
    constexpr unsigned poll_us = 100000;
    const uint64_t deadline_ns = ctl_deadline(ctl);
    while (client_level(c) < level && client_probe(c, ctl->timeout_s * 1000, NULL) == 0 &&
           await_again(deadline_ns, poll_us))
        continue;
    if (client_level(c) >= level)
        return true;
    (void)ctl_error("%s needs feature level %u, but the cluster is at %u; "
                    "`raftfsctl upgrade` shows why",
                    what, level, client_level(c));
    return false;
}
