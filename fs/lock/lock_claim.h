/* SPDX-License-Identifier: Apache-2.0 */
/* lock_claim.h - takes over the locks that another volume hands over (fs/handover.h). Private to fs/lock. */
#pragma once

#include "fs/handover.h"
#include "fs/lock/range.h"

/* The volume's part of lock_owners_disown. */
void locks_disown_owner(struct volume *v, fs_ino ino, const struct range *owner);
/* lock_owners_claim, for owners that are recorded in their table already. */
NODISCARD int locks_claim(struct volume *v, const struct lock_claim *claim);
