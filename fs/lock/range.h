/* SPDX-License-Identifier: Apache-2.0 */
/*
 * range.h - the algebra of advisory locks: what conflicts, how a new lock splits and merges the
 * ones its owner has, as fcntl(2) says. Pure; the list is what an 'L' key's value begins with.
 *
 * Value: records of LOCK_RECORD bytes: le64 session, le64 owner, le64 start, le64 end (inclusive),
 * le32 pid, u8 type (F_RDLCK 0, F_WRLCK 1 as stored numbers), u8 flock, 2 bytes 0.
 *
 * One record may say that the locks are delegated: its session gives them all out and
 * keeps the list itself. Its type is 2; in place of flock it says whether another session has asked
 * for the list. Against other sessions it stands as a lock of everything.
 */
#pragma once

#include "fs/volume.h"

#define LOCK_RECORD 40

struct range {
    uint64_t session, owner, start, end;
    uint32_t pid;
    bool write, flock;
    bool delegated, asked; /* asked: only with delegated */
};

NODISCARD int ranges_decode(struct bytes value, GArray *ret); /* struct range; -EIO */
void ranges_encode(const GArray *list, struct enc *e);
bool range_excludes(const struct range *a, const struct range *b); /* neither is a delegation */
/* Of the locks that conflict with `want`, the one with the lowest offset, for F_GETLK; NULL: none. */
const struct range *ranges_conflict(const GArray *list, const struct range *want);
/* Gives the owner of `set` its range: with `unlock` nothing there, else a lock of set's type. */
void ranges_set(GArray *list, const struct range *set, bool unlock);

bool ranges_have_owner(const GArray *list, const struct range *of); /* any lock of its kind */
/* Whether nobody else has any lock. */
bool ranges_only_of(const GArray *list, uint64_t session);
void ranges_remove_session(GArray *list, uint64_t session);
bool ranges_are_delegated(const GArray *list);
void ranges_delegate(GArray *list, uint64_t session);
/* Takes the record of that out again. False: there is none of this session. */
bool ranges_undelegate(GArray *list, uint64_t session);
/* Asks the session that has the list. False: somebody has done so. */
bool ranges_ask(GArray *list);
