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

static struct {
    char *mount;
    gboolean with_ca, check, no_start;
} given;

static enum role role_of(const char *dir, const char *holder)
{
    g_autofree char *path = g_strdup_printf("%s/%s.crt", dir, holder);
    struct tls_cert cert;
    struct errmsg msg;
    return tls_read_cert(path, &cert, &msg) == 0 ? cert.who.role : ROLE_NONE;
}

static int run_bundle(struct ctl *ctl, char **args)
{
    struct errmsg msg;
    bool has_admin = false;
    if (isatty(STDOUT_FILENO))
        return ctl_usage("bundle: it has private keys, so it is not shown on a terminal: "
                         "raftfsctl bundle %s | ssh root@HOST raftfsctl join",
                         args[0]);
    g_autofree char *dir = ctl_cluster_dir(ctl);
    if (!dir)
        return CTL_FAILED;
    struct bundle *CLEANUP(bundle_destroy) b = bundle_create(dir);
    for (char **name = args; *name; name++) {
        if (bundle_pack(b, *name, &msg) < 0)
            return ctl_error("bundle: %s", msg.text);
        has_admin |= role_of(dir, *name) == ROLE_ADMIN;
    }
    if (b->n_nodes > 0 && bundle_find(b, "client.key"))
        (void)ctl_error("warning: this bundle has the shared client.key, which `node remove` does "
                        "not revoke; see \"Machine keys\" in raftfsctl(8)");
    const char *mounter = role_of(dir, args[0]) == ROLE_NODE ? "client" : args[0];
    if (given.mount && bundle_set_mount(b, given.mount, mounter, &msg) < 0)
        return ctl_usage("bundle: %s", msg.text);
    if (given.with_ca && !has_admin)
        return ctl_usage(
            "bundle: --with-ca is for an administrator: `cert add NAME --admin` makes one");
    if (given.with_ca && bundle_pack_ca(b, &msg) < 0)
        return ctl_error("bundle: %s", msg.text);
    (void)cert_name_check_files(ctl, dir, (const char *const *)args, "warning");
    g_autofree char *text = bundle_encode(b);
    if (fd_write_all(STDOUT_FILENO, bytes_str(text)) < 0)
        return ctl_error("bundle: standard output: %s", strerror(errno));
    return CTL_OK;
}

const struct ctl_command cmd_bundle = {
    "bundle",
    "print what a machine needs to join, for use without --ssh",
    "NAME is a node or a certificate. The output has private keys:\n"
    "raftfsctl bundle n2 | ssh root@10.0.0.2 raftfsctl join",
    CTL_OPTIONS(CTL_TEXT("mount", 0, &given.mount, "DIR", "Let join mount the cluster there"),
                CTL_FLAG("with-ca", 0, &given.with_ca, "For an administrator: include ca.key")),
    CTL_VERBS({NULL, "NAME...", 1, NODES_MAX, run_bundle}),
};

static int run_join(struct ctl *ctl, char **args)
{
    struct bundle *CLEANUP(bundle_destroy) b = NULL;
    struct errmsg msg;
    if (isatty(STDIN_FILENO))
        return ctl_usage("join: it reads a bundle from a pipe or file: "
                         "raftfsctl bundle NAME | ssh root@HOST raftfsctl join");
    g_autofree char *text = g_malloc(BUNDLE_TEXT_MAX + 1);
    text[fread(text, 1, BUNDLE_TEXT_MAX, stdin)] = '\0';
    if (bundle_decode(text, &b, &msg) < 0)
        return ctl_error("join: %s", msg.text);
    if (!given.check && b->files->len == 0)
        return ctl_error("join: this bundle has no files, and is only for --check");
    g_autoptr(GString) report = g_string_new(NULL);
    int err = join_machine(b,
                           given.check      ? JOIN_CHECK
                           : given.no_start ? JOIN_NO_START
                                            : JOIN_START,
                           report, &msg);
    (void)fputs(report->str, stdout);
    (void)fflush(stdout);
    return err < 0 ? ctl_error("join: %s", msg.text) : CTL_OK;
}

const struct ctl_command cmd_join = {
    "join",
    "set this machine up from a bundle on standard input",
    "Writes the missing files, and starts the bundle's nodes and mount, now and at each boot.\n"
    "In existing files it only updates a client's list of nodes. It can be repeated.",
    CTL_OPTIONS(
        CTL_FLAG("check", 0, &given.check, "Only check that the bundle fits this machine"),
        CTL_FLAG("no-start", 0, &given.no_start, "Write the files, but enable and start nothing")),
    CTL_VERBS({.run = run_join}),
};
