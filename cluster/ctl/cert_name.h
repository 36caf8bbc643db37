/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cert_name.h - which certificate a name means, since several administrators can each issue one of that name.
 *
 * It is the valid file in `dir`, or else the only valid certificate. But if the one in `dir` is revoked, the name never
 * passes on to another: the command may be a repetition, and a revocation cannot be undone.
 */
#pragma once

#include "cluster/ctl/known_certs.h"

/* `which` is a name or a key. A revoked file without a namesake is returned too. NULL: see `msg`. */
const struct known_cert *cert_name_resolve(const GArray *all, const char *dir, const char *which,
                                           struct errmsg *msg);
/* The keys of the valid ones of this name that have no file, each after a blank; g_free it. */
char *cert_name_other_keys(const GArray *all, const char *name);
/* What to type for `cert`: its name if that means it, or else its key; g_free it. */
char *cert_name_argument(const GArray *all, const char *dir, const struct known_cert *cert);
/* For commands that use the files and work offline. False: the cluster has answered that one of `names`, which end
 * with NULL, is revoked; that was printed after `prefix`. */
bool cert_name_check_files(const struct ctl *ctl, const char *dir, const char *const *names,
                           const char *prefix);
