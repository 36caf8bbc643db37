/* SPDX-License-Identifier: Apache-2.0 */
/*
 * delegation_list.h - which mounts hold write delegations (base/proto/delegation.h), and which may have lost
 * changes, combined from the leaders' replies. Zero is an empty list.
 */
#pragma once

#include "cluster/base/text/json.h"
#include "cluster/client/client.h"

/* The record of group 0 that `raftfsctl session dismiss` sets: le64 time of the newest loss seen. */
#define LOSS_DISMISSED_RECORD "loss/dismissed"

/* A session is a holder once at most, and has one loss at most. Names are printable, and live in the arena. */
struct delegation_list {
    struct delegation_holder *holders;
    struct session_event *losses;  /* with the time of the newest */
    struct awaited_group *awaited; /* by holders that are held up; each pair is there once */
    size_t n_holders, n_losses, n_awaited;
    struct arena arena;
};

void delegation_list_add(struct delegation_list *l, const struct msg_delegation_list_reply *m);
void delegation_list_add_held_up(struct delegation_list *l, const struct msg_held_up_list_reply *m);
/* Adds what one node says; nothing if it does not answer. */
void delegation_list_ask(struct delegation_list *l, struct client *c, uint32_t node,
                         unsigned timeout_ms);
void delegation_list_finish(struct delegation_list *l);
static inline UNUSED void delegation_list_finish_p(struct delegation_list *l)
{
    delegation_list_finish(l);
}

/* All zero if the session holds none. */
struct delegation_holder delegation_list_find(const struct delegation_list *l, uint64_t client);
/* Whether the session is held up, and a request that it waits for involves this group. */
bool delegation_list_awaits(const struct delegation_list *l, uint64_t client, uint32_t gid);

/* "3 write delegations, 1 dirty, 1 recalled; others have waited for 4 s" */
void delegation_holder_text(const struct delegation_holder *h, GString *out);
/* The object "delegations". */
void delegation_holder_json(const struct delegation_holder *h, struct json *j);
/* For `raftfsctl status`: a line for each holder; the object "delegations". */
void delegation_list_text(const struct delegation_list *l, GString *out);
void delegation_list_json(const struct delegation_list *l, struct json *j);
