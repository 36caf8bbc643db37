/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl bundle and join: the two ends of --ssh, for any other transport. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "cluster/base/net/tlsgen.h"
#include "cluster/ctl/cert_name.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/join/join.h"
#include "cluster/setup/bundle_pack.h"

static enum role role_of(const char *dir, const char *holder)
{
    g_autofree char *path = g_strdup_printf("%s/%s.crt", dir, holder);
    struct tls_cert cert;
    struct errmsg msg;
    return tls_read_cert(path, &cert, &msg) == 0 ? cert.who.role : ROLE_NONE;
}

int cmd_bundle(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv)
{
    g_autofree char *mount = NULL;
    gboolean with_ca = FALSE;
    const GOptionEntry entries[] = {
        {"mount", 0, 0, G_OPTION_ARG_FILENAME, &mount, "Let join mount the cluster there", "DIR"},
        {"with-ca", 0, 0, G_OPTION_ARG_NONE, &with_ca, "For an administrator: include ca.key",
         NULL},
        {NULL},
    };
    struct errmsg msg;
    bool has_admin = false;
    if (!ctl_parse(ctl, self, entries, &argc, &argv, 1, NODES_MAX))
        return CTL_USAGE;
    if (isatty(STDOUT_FILENO))
        return ctl_usage("bundle: it has private keys, so it is not shown on a terminal: "
                         "raftfsctl bundle %s | ssh root@HOST raftfsctl join",
                         argv[1]);
    g_autofree char *dir = ctl_cluster_dir(ctl);
    if (!dir)
        return CTL_FAILED;
    struct bundle *CLEANUP(bundle_destroy) b = bundle_create(dir);
    for (int i = 1; i < argc; i++) {
        if (bundle_pack(b, argv[i], &msg) < 0)
            return ctl_error("bundle: %s", msg.text);
        has_admin |= role_of(dir, argv[i]) == ROLE_ADMIN;
    }
    if (b->n_nodes > 0 && bundle_find(b, "client.key"))
        (void)ctl_error("warning: this bundle has the shared client.key, which `node remove` does "
                        "not revoke; see \"Machine keys\" in raftfsctl(8)");
    const char *mounter = role_of(dir, argv[1]) == ROLE_NODE ? "client" : argv[1];
    if (mount && bundle_set_mount(b, mount, mounter, &msg) < 0)
        return ctl_usage("bundle: %s", msg.text);
    if (with_ca && !has_admin)
        return ctl_usage(
            "bundle: --with-ca is for an administrator: `cert add NAME --admin` makes one");
    if (with_ca && bundle_pack_ca(b, &msg) < 0)
        return ctl_error("bundle: %s", msg.text);
    (void)cert_name_check_files(ctl, dir, (const char *const *)argv + 1, "warning");
    g_autofree char *text = bundle_encode(b);
    if (fd_write_all(STDOUT_FILENO, bytes_str(text)) < 0)
        return ctl_error("bundle: standard output: %s", strerror(errno));
    return CTL_OK;
}

int cmd_join(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv)
{
    gboolean check = FALSE, no_start = FALSE;
    const GOptionEntry entries[] = {
        {"check", 0, 0, G_OPTION_ARG_NONE, &check, "Only check that the bundle fits this machine",
         NULL},
        {"no-start", 0, 0, G_OPTION_ARG_NONE, &no_start,
         "Write the files, but enable and start nothing", NULL},
        {NULL},
    };
    struct bundle *CLEANUP(bundle_destroy) b = NULL;
    struct errmsg msg;
    if (!ctl_parse(ctl, self, entries, &argc, &argv, 0, 0))
        return CTL_USAGE;
    if (isatty(STDIN_FILENO))
        return ctl_usage("join: it reads a bundle from a pipe or file: "
                         "raftfsctl bundle NAME | ssh root@HOST raftfsctl join");
    g_autofree char *text = g_malloc(BUNDLE_TEXT_MAX + 1);
    text[fread(text, 1, BUNDLE_TEXT_MAX, stdin)] = '\0';
    if (bundle_decode(text, &b, &msg) < 0)
        return ctl_error("join: %s", msg.text);
    if (!check && b->files->len == 0)
        return ctl_error("join: this bundle has no files, and is only for --check");
    g_autoptr(GString) report = g_string_new(NULL);
    int err = join_machine(b,
                           check      ? JOIN_CHECK
                           : no_start ? JOIN_NO_START
                                      : JOIN_START,
                           report, &msg);
    (void)fputs(report->str, stdout);
    (void)fflush(stdout);
    return err < 0 ? ctl_error("join: %s", msg.text) : CTL_OK;
}
