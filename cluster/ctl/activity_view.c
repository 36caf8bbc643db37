/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/activity_view.h"

#include <pwd.h>
#include "cluster/activity/report.h"

#define PROBE_MS     3000
#define MOUNT_PREFIX "raftfs "

struct activity_view *activity_view_create(struct ctl *ctl, const char *command)
{
    struct client *c = ctl_connect(ctl, false);
    struct errmsg msg;
    if (!c)
        return NULL;
    struct activity_view *v = g_new0(struct activity_view, 1);
    v->command = command;
    v->client = c;
    v->timeout_ms = ctl->timeout_s * 1000;
    /* This learns of the members that the configuration lacks. */
    (void)!client_probe(c, MIN(v->timeout_ms, PROBE_MS), &msg);
    return v;
}

void activity_view_destroy(struct activity_view *v)
{
    for (unsigned i = 0; i < v->n_nodes; i++)
        buf_unref(v->nodes[i].body);
    client_destroy(v->client);
    arena_finish(&v->arena);
    g_free(v);
}

bool activity_view_ask(struct activity_view *v, unsigned type, struct bytes body, unsigned answer)
{
    bool denied = false;

    v->n_nodes = each_ask(v->client, type, body, answer, v->timeout_ms, v->nodes);
    for (unsigned i = 0; i < v->n_nodes; i++) {
        if (v->nodes[i].error == 0)
            return true;
        denied |= v->nodes[i].error == -ERR_DENIED;
    }
    if (denied)
        (void)ctl_error("%s: only administrators may ask this; use -c admin.conf", v->command);
    else
        activity_view_warn(v);
    return false;
}

void activity_view_warn(const struct activity_view *v)
{
    (void)fflush(stdout);
    for (unsigned i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].error)
            (void)ctl_error("%s: n%u did not answer, so what it knows is missing: %s", v->command,
                            v->nodes[i].node, v->nodes[i].msg.text);
}

void activity_view_json(const struct activity_view *v, struct json *j)
{
    json_open(j, "unanswered", '[');
    for (unsigned i = 0; i < v->n_nodes; i++) {
        if (!v->nodes[i].error)
            continue;
        json_open(j, NULL, '{');
        json_number(j, "node", v->nodes[i].node);
        json_string(j, "error", v->nodes[i].msg.text);
        json_close(j, '}');
    }
    json_close(j, ']');
}

/* --- names ------------------------------------------------------------------------------------ */

const char *escaped_name(struct arena *a, struct bytes name)
{
    g_autoptr(GString) text = g_string_new(NULL);

    for (size_t i = 0; i < name.n;) {
        const char *p = (const char *)name.p + i;
        const gunichar c = g_utf8_get_char_validated(p, (gssize)(name.n - i));
        if (!g_unichar_validate(c) || !g_unichar_isprint(c)) {
            g_string_append_printf(text, "\\x%02x", name.p[i++]);
            continue;
        }
        if (c == '\\')
            g_string_append_c(text, '\\');
        g_string_append_unichar(text, c);
        i += (size_t)g_unichar_to_utf8(c, NULL);
    }
    return arena_strdup(a, text->str);
}

static const char *mount_name(struct arena *a, const struct actor *who)
{
    const char *name = escaped_name(a, who->mount);
    return g_str_has_prefix(name, MOUNT_PREFIX) ? name + strlen(MOUNT_PREFIX) : name;
}

const char *actor_machine(struct arena *a, const struct actor *who)
{
    const char *name = who->mount.n ? mount_name(a, who) : "?";
    return who->guest ? arena_printf(a, "%s, guest at %s", name, escaped_name(a, who->from)) : name;
}

const char *actor_user(struct arena *a, const struct actor *who)
{
    const struct passwd *user = who->uid == ACTIVITY_NO_UID ? NULL : getpwuid(who->uid);
    return user ? escaped_name(a, bytes_str(user->pw_name)) : NULL;
}

static void string_or_null(struct json *j, const char *key, const char *value)
{
    if (value && value[0])
        json_string(j, key, value);
    else
        json_null(j, key);
}

void actor_json(struct arena *a, const struct actor *who, struct json *j)
{
    string_or_null(j, "machine", mount_name(a, who));
    string_or_null(j, "from", escaped_name(a, who->from));
    json_bool(j, "guest", who->guest);
    json_number_or_null(j, "uid", who->uid != ACTIVITY_NO_UID, who->uid);
    string_or_null(j, "user", actor_user(a, who));
    json_number_or_null(j, "pid", who->pid != 0, who->pid);
    string_or_null(j, "command", escaped_name(a, who->command));
}
