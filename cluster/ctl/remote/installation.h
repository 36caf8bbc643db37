/* SPDX-License-Identifier: Apache-2.0 */
/*
 * installation.h - finds out how raftfs is installed on a machine, and installs an archive there.
 *
 * Destinations and their errors are those of ssh.h. Messages do not name the machine. Each step may be interrupted
 * and repeated, and only installation_commit changes the installed programs.
 */
#pragma once

#include "cluster/ctl/remote/archive.h"

#define INSTALLATION_CTL ARCHIVE_PREFIX "/sbin/raftfsctl"

enum installation_kind {
    INSTALLATION_NONE,
    INSTALLATION_PACKAGE,
    INSTALLATION_OTHER,   /* as by `meson install` */
    INSTALLATION_PARTIAL, /* of an archive, and interrupted */
    INSTALLATION_ARCHIVE,
};

struct installation {
    enum installation_kind kind;
    char build[128]; /* of INSTALLATION_ARCHIVE, like the next two */
    char version[128];
    uint64_t packed;
    char arch[32];
    bool has_ctl; /* INSTALLATION_CTL exists */
};

/* Changes nothing. */
NODISCARD int installation_probe(const char *destination, struct installation *ret_found,
                                 struct errmsg *msg);
/* Sends the archive, verifies it, and has its installer check the machine. -ERR_CONFIG names what does not fit or is
 * missing. It never accepts a package, and INSTALLATION_OTHER only if `replace`. A failure leaves nothing to discard. */
NODISCARD int installation_stage(const char *destination, const struct installation *found,
                                 const struct archive *a, bool replace, struct errmsg *msg);
/* The path of raftfsctl in what this process has staged; g_free it. It needs no quoting. */
char *installation_staged_ctl(void);
/* Installs what is staged, and discards it. Prints which edited files were set aside. Restarts nothing. */
NODISCARD int installation_commit(const char *destination, const struct archive *a, bool replace,
                                  struct errmsg *msg);
/* If the machine cannot be reached, its next installation_stage does this. */
void installation_discard(const char *destination);
