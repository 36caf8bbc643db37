/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/web/mount_overview.h"

#include <string.h>
#include "cluster/survey/session_list.h"

#define SHOWN_MAX    200
#define ANSWER_MS    1500
#define MOUNT_PREFIX "raftfs " /* then HOST:DIRECTORY; jobs and commands have sessions, too */

struct listing {
    struct json *json;
    uint64_t count;
};

/* False: it was only counted. Else its object is open. */
static bool begin_mount(struct listing *l, const char *name, const char *kind)
{
    if (l->count++ >= SHOWN_MAX)
        return false;
    json_open(l->json, NULL, '{');
    json_string(l->json, "place",
                g_str_has_prefix(name, MOUNT_PREFIX) ? name + strlen(MOUNT_PREFIX) : name);
    json_string(l->json, "kind", kind);
    return true;
}

static void add_sessions(struct listing *l, const struct session_list *s, bool troubled)
{
    for (const struct session_seen *is = s->all; is < s->all + s->n; is++) {
        const struct delegation_holder held = delegation_list_find(&s->delegations, is->id);
        if ((is->slow || held.recalled > 0) != troubled ||
            !g_str_has_prefix(is->name, MOUNT_PREFIX) || !begin_mount(l, is->name, "session"))
            continue;
        json_number(l->json, "session", is->id);
        json_bool(l->json, "slow", is->slow);
        json_close(l->json, '}');
    }
}

static void add_others(struct listing *l, const struct session_list *s)
{
    for (const struct mount_seen *is = s->mounts; is < s->mounts + s->n_mounts; is++) {
        if (!begin_mount(l, is->name, is->directory[0] ? "guest" : "read-only"))
            continue;
        json_number(l->json, "node", is->node);
        json_close(l->json, '}');
    }
}

bool mount_overview_read(void *client, const struct page_visit *v, struct json *j)
{
    struct session_list s CLEANUP(session_list_finish) = {0};
    struct listing l = {.json = j};
    struct errmsg msg;
    if (!page_visit_is_wanted(v) || session_list_ask(client, ANSWER_MS, &s, &msg) < 0)
        return false;
    json_open(j, NULL, '{');
    json_open(j, "mounts", '[');
    add_sessions(&l, &s, true); /* those that others wait for are never left out */
    add_sessions(&l, &s, false);
    add_others(&l, &s);
    json_close(j, ']');
    json_number(j, "count", l.count);
    json_close(j, '}');
    return true;
}
