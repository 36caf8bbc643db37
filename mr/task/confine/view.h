/* SPDX-License-Identifier: Apache-2.0 */
/*
 * view.h - the list of all that a task's root shows, collected while the node's root is still there.
 *
 *   view_create, view_add_* in any order, view_settle; then root.h builds it
 *
 * The paths of entries lead through no symbolic link. Of two entries for one path, the later is seen.
 */
#pragma once

#include <glib.h>
#include "cluster/base/err.h"
#include "mr/task/confine/mount_fd.h"

enum view_kind {
    VIEW_NODE,  /* what the node has at this path */
    VIEW_OWN,   /* a directory of the task */
    VIEW_LINK,  /* a symbolic link */
    VIEW_COVER, /* hides what a VIEW_NODE above it would show */
};

struct view_entry {
    enum view_kind kind;
    char *path;
    char *target; /* of a link */
    bool is_dir;
    enum mount_flags flags;
    int source; /* the node's file, until view_settle */
    int mount;  /* to attach; -1 for a link and for the cover of a directory */
};

/* Of struct view_entry; g_ptr_array_unref. */
GPtrArray *view_create(void);

/* Adds a path of the node, and the symbolic links on its way. It follows only the links of root: a user
 * who could make one would choose what is shown. A path that is missing or closed is left out. */
NODISCARD int view_add_path(GPtrArray *view, const char *path, bool writable, struct errmsg *msg);
/* Takes over `mount`. If that is a negative errno, this fails with it. */
NODISCARD int view_add_own(GPtrArray *view, const char *path, int mount, struct errmsg *msg);
void view_add_link(GPtrArray *view, const char *path, const char *target);
NODISCARD int view_add_cover(GPtrArray *view, const char *path, struct errmsg *msg);

/* Puts each directory before what is in it, drops the entries that change nothing, and makes the mounts. */
NODISCARD int view_settle(GPtrArray *view, struct errmsg *msg);

/* Sets msg for a negative errno at a path, and returns -ERR_FAILED. */
int view_error(struct errmsg *msg, const char *path, int no);
/* An O_PATH descriptor, or a negative errno. -ELOOP: the way has a symbolic link; the last name may be one. */
NODISCARD int view_open(int dir, const char *path);
