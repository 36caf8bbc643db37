/* SPDX-License-Identifier: Apache-2.0 */
/*
 * options.h - the command line of raftfs, as a person writes it and as mount(8) does.
 *
 * mount(8) hands over a source before the mount point and, after -o, whatever stands in fstab. Its
 * options for every filesystem are known here, so that each does what mount(8) says of it; what
 * libfuse knows besides is left for libfuse; anything else is an error that names the option.
 *
 * Main thread, before all else.
 */
#pragma once

#define FUSE_USE_VERSION 312
#include <fuse_opt.h>
#include "cluster/base/err.h"

/* In the environment of a server: the absolute path of key=, as the holder has resolved it. */
#define OPTIONS_KEY_PATH "RAFTFS_KEY_PATH"

struct options {
    char *source, *mount_point;
    char *conf; /* of a cluster; NULL: a private store */
    char *data, *log;
    char *backup;  /* a directory of backups, in place of both; or NULL */
    char *at;      /* how the name of the backup begins; NULL: the newest */
    char *key;     /* the file with the backup's key; NULL: it is not encrypted */
    char *http;    /* where to serve figures; NULL: nowhere */
    char *snapdir; /* the name of .snap; empty: none; NULL: the default */
    char *fsname;  /* what the mount table calls the source */
    char *type;    /* as mount(8) tells it: not needed */
    unsigned replicas, max_read, max_crashes;
    unsigned readahead_kib;
    bool has_readahead;  /* false: that is the default */
    unsigned long flags; /* MS_* of mount(2) */
    int foreground, debug, help, version, restart;
    bool one_user; /* a node checks permissions, for one user */
    bool shared;   /* allow_other or allow_root */
    int writeback, trust_root, idmap;
    int sleeps;    /* busy_poll=no */
    int remount;   /* only change the flags of what is mounted */
    bool by_mount; /* mount(8) has called, as for a line of fstab */
    bool fake;     /* `mount -f`: do all but mount */
};

/* Takes ours out of args and leaves libfuse's. -ERR_CONFIG with text. Finish o in any case. */
NODISCARD int options_parse(struct fuse_args *args, struct options *o, struct errmsg *msg);
/* Whether the kernel checks permissions. If a node checks them for one user, whatever that user's number is
 * here, the kernel only has to keep others out. Root's mount is for everybody. */
bool options_kernel_checks(const struct options *o);
/* The rest for libfuse: flags, names, permissions. */
void options_for_libfuse(const struct options *o, struct fuse_args *args);
void options_finish(struct options *o);
