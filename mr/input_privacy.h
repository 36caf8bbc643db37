/* SPDX-License-Identifier: Apache-2.0 */
/*
 * input_privacy.h - finds out whether a job reads something that is closed to some user who can reach /jobs. Such a
 * job must be private (job_acl.h) before it stores anything that it has learned, be that only a name in an error.
 *
 * It observes the search for the input, which has the attributes anyway. So only ACLs cost requests.
 */
#pragma once

#include "mr/glob.h"
#include "mr/spec/spec.h"

/* So many ACLs are read. An input with more counts as closed. */
#define PRIVACY_ACLS_MAX 1000

/* Set `volume`, and zero the rest. */
struct input_privacy {
    struct volume *volume; /* the base volume (mr/source.h) */
    bool closed;
    int error;        /* a negative errno: `closed` may be wrongly false */
    GHashTable *acls; /* inode -> the rights that its ACL gives to all */
};

void input_privacy_finish(struct input_privacy *p);
static inline UNUSED void input_privacy_finish_p(struct input_privacy *p)
{
    input_privacy_finish(p);
}
struct glob_observer input_privacy_observer(struct input_privacy *p);

/* Does this error of a lookup mean that a command could read nothing there either? */
bool input_privacy_finds_nothing(int no);
/* What the commands and `env` of a stage name. Of char *; g_ptr_array_unref. */
GPtrArray *input_privacy_command_paths(const struct spec *s);
/* Those and its side inputs: all that it reads besides its input. */
GPtrArray *input_privacy_paths(const struct spec *s);
/* Judges those. A command may name a file through a mount, so a path means its longest ending that `who` can read.
 * A directory that is named so counts as closed, unless the mount point would be a directory of the system. */
void input_privacy_add_paths(struct input_privacy *p, const struct volume_caller *who,
                             const GPtrArray *paths);
/* Judges a path of the cluster that a command reaches through a mount. Any directory counts as closed, also the root.
 * False: `who` can read nothing there, and the job is still open. */
bool input_privacy_add_exact(struct input_privacy *p, const struct volume_caller *who,
                             const char *path);
