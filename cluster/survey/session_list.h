/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_list.h - who has a session with the cluster, since when, from where, and who waits for it. Mounts
 * have one, and nodes that run jobs. Read-only mounts and guests have none, and are listed after them.
 */
#pragma once

#include "cluster/survey/delegation_list.h"

struct session_seen {
    uint64_t id;
    const char *name;  /* as it calls itself; "": it has ended, but its locks stand for a moment */
    uint64_t since_ns; /* 0: not known */
    const char *from;  /* "": not heard since the leader changed, some seconds ago at most */
    unsigned listens;  /* so many groups promise to tell it before something changes */
    bool slow;         /* others wait for it again and again, when they change something */
};

/* A mount without a session. */
struct mount_seen {
    const char *name;  /* "": it has not said it */
    uint64_t since_ns; /* at this node */
    const char *from;
    const char *directory; /* of a guest; "": it is a read-only mount */
    uint32_t node;         /* that has heard from it */
};

struct session_list {
    struct session_seen *all; /* by id, so the oldest first */
    size_t n;
    struct mount_seen *mounts; /* those that the nodes which answer know of */
    size_t n_mounts;
    struct session_seen
        *timed_out; /* by id; since_ns is their end. See session_list_ask_timed_out */
    size_t n_timed_out;
    struct delegation_list delegations;
    struct arena arena; /* of what is in it */
};

/* The list is that of the leader, as of now. -ERR_UNREACHABLE, with a reason, past the deadline. */
NODISCARD int session_list_ask(struct client *c, unsigned timeout_ms, struct session_list *ret,
                               struct errmsg *msg);
/* Adds the sessions that have timed out and were not evicted since. Errors as above. */
NODISCARD int session_list_ask_timed_out(struct client *c, unsigned timeout_ms,
                                         struct session_list *s, struct errmsg *msg);
void session_list_finish(struct session_list *s);
static inline UNUSED void session_list_finish_p(struct session_list *s)
{
    session_list_finish(s);
}
const struct session_seen *session_list_find(const struct session_list *s,
                                             uint64_t id); /* or NULL */
/* How many guests a node serves; a negative error if it does not say. */
NODISCARD int session_list_guests(struct client *c, uint32_t node, unsigned timeout_ms);

void session_list_text(const struct session_list *s, GString *out);
void session_list_json(const struct session_list *s, struct json *j);
void session_list_timed_out_text(const struct session_list *s, GString *out);
void session_list_timed_out_json(const struct session_list *s, struct json *j);
