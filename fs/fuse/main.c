/* SPDX-License-Identifier: Apache-2.0 */
/*
 * main.c - raftfs: the command line, and which process this is. raftfs(1) is its manual.
 *
 * The user starts the holder (restart/holder.h), which runs this program again as the server (server.h).
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include "cluster/base/fd.h"
#include "cluster/base/log.h"
#include "cluster/base/version.h"
#include "cluster/client/conf.h"
#include "fs/fuse/advice.h"
#include "fs/fuse/daemon.h"
#include "fs/fuse/libfuse_log.h"
#include "fs/fuse/mount.h"
#include "fs/fuse/restart/command.h"
#include "fs/fuse/restart/guard.h"
#include "fs/fuse/restart/holder.h"
#include "fs/fuse/restart/ipc.h"
#include "fs/fuse/server.h"
#include "fs/fuse/umount_helper.h"

static void usage(void)
{
    (void)printf(
        "usage: raftfs [options] [SOURCE] MOUNTPOINT\n"
        "       raftfs --restart MOUNTPOINT\n"
        "\n"
        "Mounts a replicated file system, with a /jobs directory that runs MapReduce jobs.\n"
        "Without SOURCE or conf=, the files are kept in a private store on this machine.\n"
        "\n"
        "  SOURCE             same as conf=SOURCE, for mount(8) and fstab\n"
        "  -o conf=FILE       mount the cluster of FILE, the client.conf from raftfsctl init\n"
        "  -o data=DIR        directory of the private store [$XDG_DATA_HOME/raftfs;\n"
        "                     for root without that variable, /var/lib/raftfs]\n"
        "  -o replicas=N      number of raftfsd processes of the private store [1]\n"
        "  -o backup=DIR      mount a backup from DIR, read-only and without a cluster\n"
        "  -o at=NAME         the newest backup whose name begins with NAME [the newest]\n"
        "  -o key=FILE        decrypt the backup with the key in FILE\n"
        "  -o log=FILE        log file in the background [syslog, or raftfs.log in DIR]\n"
        "  -o http=HOST:PORT  serve Prometheus metrics there, e.g. 127.0.0.1:7081 [off]\n"
        "  -o writeback       return from changes before they are durable; much faster over a\n"
        "                     network, but a crash loses up to a second of them [off]\n"
        "  -o snapdir=NAME    name of the hidden directory of snapshots; empty: none [.snap]\n"
        "  -o idmap           allow ID-mapped bind mounts, for containers (Linux 6.12) [off]\n"
        "  -o trust_root      root has all capabilities if /proc does not show its process [off]\n"
        "  -o readahead=KIB   how far the kernel reads ahead; over 128 only for root [8192]\n"
        "  -o busy_poll=no    never poll; saves processor time, but each call takes longer [yes]\n"
        "  -o max_crashes=N   end the mount after N quick crashes of its serving process [5]\n"
        "  -o OPTION,...      mount options such as ro, noexec, allow_other and auto_unmount;\n"
        "                     see raftfs(1)\n"
        "  -f                 stay in the foreground\n"
        "  -d                 stay in the foreground and print every request\n"
        "  --restart          let the installed raftfs take over a mount that is in use\n"
        "  -h, --help         show this help\n"
        "  -V, --version      show the version\n"
        "\n"
        "unmount with: umount MOUNTPOINT, or fusermount3 -u MOUNTPOINT\n");
}

static void prepare_daemon(void)
{
    log_init("raftfs", LOG_INFO);
    libfuse_log_init();
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGCHLD, SIG_DFL); /* ignored, as some leave it, no end of a child is told */
    /* Each worker has a descriptor for its cancel. Were they used up while a thousand wait for a cluster that is
     * down, no connection could be opened when it is back. */
    fd_raise_limit();
}

static int fail(const struct errmsg *msg, int status)
{
    (void)fprintf(stderr, "raftfs: %s\n", msg->text);
    return status;
}

static int run_command(struct options *o, struct fuse_args *args, char **argv)
{
    struct errmsg msg = {0};

    if (options_parse(args, o, &msg) < 0) {
        struct errmsg of_verb;
        return fail(argv[0] && argv[1] && advice_check_verb(argv[1], &of_verb) < 0 ? &of_verb : &msg, 2);
    }
    if (o->help)
        usage();
    if (o->version)
        (void)printf("raftfs %s (libfuse %s)\n", version_full, fuse_pkgversion());
    if (o->help || o->version || o->fake)
        return 0;
    if (o->restart)
        return restart_command(o->mount_point);
    if (o->remount)
        return mount_remount(o->mount_point, o->flags, &msg) < 0 ? fail(&msg, 1) : 0;
    if (advice_check_operands(o, &msg) < 0)
        return fail(&msg, 1);
    if (o->conf && client_conf_warning(o->conf, &msg))
        (void)fprintf(stderr, "raftfs: warning: %s\n", msg.text);
    advice_warn_of_private_store(o);
    prepare_daemon();
    return holder_main(o, args, argv);
}

int main(int argc, char **argv)
{
    struct fuse_args args = FUSE_ARGS_INIT(argc, argv);
    struct options options;

    if (argc == 1 && strcmp(argv[0], GUARD_NAME) == 0)
        return guard_main();
    if (strcmp(program_invocation_short_name, UMOUNT_HELPER_NAME) == 0)
        return umount_helper_main(argc, argv);
    if (argc > 1 && strcmp(argv[0], SERVER_NAME) == 0) {
        prepare_daemon();
        return server_main(argc, argv);
    }
    int status = run_command(&options, &args, argv);
    fuse_opt_free_args(&args);
    options_finish(&options);
    return status;
}
