/* SPDX-License-Identifier: Apache-2.0 */
/* activity_view.h - what `top` and `removed` share: asking all nodes, and naming who did something. */
#pragma once

#include "cluster/base/text/json.h"
#include "cluster/ctl/ctl.h"
#include "cluster/survey/each.h"

struct activity_view {
    const char *command; /* for messages */
    struct client *client;
    unsigned timeout_ms;
    struct each nodes[NODES_MAX];
    unsigned n_nodes;
    struct arena arena; /* of all texts */
};

/* Neither needs a leader. NULL or false: the error was printed. */
struct activity_view *activity_view_create(struct ctl *ctl, const char *command);
/* Fills v->nodes. It fails if none has answered. */
bool activity_view_ask(struct activity_view *v, unsigned type, struct bytes body, unsigned answer);
void activity_view_destroy(struct activity_view *v);
DEFINE_CLEANUP(struct activity_view *, activity_view_destroy)

/* Both name the nodes that have an error: on standard error, or as the member "unanswered". */
void activity_view_warn(const struct activity_view *v);
void activity_view_json(const struct activity_view *v, struct json *j);

/* Control characters and invalid UTF-8 become \xNN, and a backslash \\. */
const char *escaped_name(struct arena *a, struct bytes name);

/* A row's or a record's origin (cluster/activity/report.h). */
struct actor {
    struct bytes mount, from;
    bool guest;
    uint32_t uid, pid;
    struct bytes command;
};
/* "web2:/mnt/kv". A guest may call itself anything, so its address and certificate follow. */
const char *actor_machine(struct arena *a, const struct actor *who);
/* By this machine's user database. NULL: the user has no name there, or is unknown. */
const char *actor_user(struct arena *a, const struct actor *who);
void actor_json(struct arena *a, const struct actor *who, struct json *j);
