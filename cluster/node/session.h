/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session.h - when each session was last heard: the leader of group 0 ends those that fell silent.
 *
 * Only the leader knows when it last heard a session, in memory. After a third of
 * SESSION_TIMEOUT_MS without a word it logs that silence (SESSION_SILENT). A leader that hears
 * nothing for a further third logs the second one, and the third silence ends the session
 * (SESSION_TIME_OUT). So a session also ends if no leader stays for as long as the time-out. Time in
 * which nobody led, or all nodes were down, does not count. A session that is heard logs nothing.
 *
 * Once a silent session is heard again, its KEEPALIVE is logged, too, and answered only then: no
 * later leader counts on from before it. Any other request to group 0 also says that the session
 * lives, but does not take back what was logged.
 */
#pragma once

#include "cluster/node/replica/group.h"

extern const struct replica_part session_part;

/* The session was heard, over a connection that speaks `level`. */
void session_heard(struct session_clock *s, uint64_t client, unsigned level);
/* A KEEPALIVE came. True: the session's silence is in the log, or soon will be, so the KEEPALIVE
 * must be logged, too. */
bool session_was_silent(struct session_clock *s, uint64_t client, const struct conn *c);
/* The address that its last KEEPALIVE came from; "": none came here since this node leads. */
const char *session_from(const struct session_clock *s, uint64_t client);
/* The newest feature level that all live sessions speak, at most `level`; 0: some were not heard in
 * this leadership. ret_behind, or NULL: how many speak less, or were not heard. */
unsigned sessions_speak(const struct session_clock *s, unsigned level, unsigned *ret_behind);
/* How many of those belong to mounts, by their names. Nodes and raftfsctl have sessions, too. */
unsigned sessions_mounts_behind(const struct session_clock *s, unsigned level);
/* Appends the name and level (struct counter) of each of these that was heard. The names are borrowed. */
void sessions_list_mounts_behind(const struct session_clock *s, unsigned level, GArray *ret);
/* The name of a session that speaks less than `level`; "": none does, or none was heard. */
const char *session_behind(const struct session_clock *s, unsigned level, struct arena *a);
/* What a session calls itself; "": it has ended, or said nothing. Group 0 knows the names. */
const char *session_name(const struct session_clock *s, uint64_t client, struct arena *a);
