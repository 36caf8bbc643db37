/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dump_own.h - rows that a group keeps of its work with others, in words: configurations, prepared
 * transactions, decisions, delegations and their losses. Pure; the bytes may be anything.
 */
#pragma once

#include "cluster/base/bytes.h"

/* One line. What the row is, for programs; NULL: it is damaged, or of another table. */
const char *own_row_text(GString *s, struct bytes key, struct bytes value);
/* Is the row of one of these tables? */
bool own_row_known(struct bytes key);
