/* SPDX-License-Identifier: Apache-2.0 */
/*
 * privilege.h - applies the caller's capabilities, which a node cannot see.
 *
 * The kernel checks most of them itself. For the few requests where it does not, a node takes uid 0 for privileged,
 * within the limits of the certificate. These create nothing, so their uid is free to say just that.
 */
#pragma once

#include <linux/fuse.h>
#include "cluster/base/codec.h"
#include "cluster/base/defs.h"

/* May change h->uid. 0, or the errno with which the request is refused. A SETXATTR has the short form. Reads /proc. */
NODISCARD int relay_apply_privilege(struct fuse_in_header *h);
/* For a kernel without FUSE_HANDLE_KILLPRIV_V2: adds the flag by which a truncation clears suid and sgid, unless the
 * caller has CAP_FSETID. The node trusts its absence. Reads /proc. */
void relay_flag_truncation(struct fuse_in_header *h);
/* Whether it sets the attribute by which the mount's administrator accepts losses. No node gets that. */
bool relay_is_command(const struct fuse_in_header *h);

/* The kernel may take a former owner for the present one. True: the request may be one that only the owner may make, and
 * its caller is not root, so send it with GUEST_CHECK_OWNER. Not without FUSE_HANDLE_KILLPRIV_V2: such a kernel sets the
 * mode on behalf of any writer. */
bool relay_needs_owner_check(const struct fuse_in_header *h);
/* After the answer GUEST_NOT_OWNER: whether the caller has the capability, or may have it. Reads /proc. */
bool relay_may_act_as_owner(const struct fuse_in_header *h, struct bytes refusal);
