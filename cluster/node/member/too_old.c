/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/too_old.h"
#include "cluster/base/level.h"
#include "cluster/base/text/key_text.h"
#include "cluster/node/link/request.h"

#define KEEP_MS       (24 * 3600 * 1000)
#define VERSION_BYTES 40

struct refused {
    uint64_t key, machine;
    uint32_t node; /* 0: a client */
    enum role role;
    bool read_only;
    unsigned level;    /* the newest that it speaks, or that of a node below the floor */
    uint64_t heard_at; /* tick */
    char from[sizeof(((struct conn *)NULL)->text)];
    char version[VERSION_BYTES];
};

/* In the order in which they were last heard, without those that have expired. */
static GArray *live_list(struct node *n)
{
    if (!n->too_old_programs)
        n->too_old_programs = g_array_new(FALSE, FALSE, sizeof(struct refused));
    GArray *all = n->too_old_programs;
    while (all->len > 0 && n->now - g_array_index(all, struct refused, 0).heard_at > TICKS(KEEP_MS))
        g_array_remove_index(all, 0);
    return all;
}

/* Returns whether it was listed. */
static bool forget(GArray *all, const struct conn *c, uint32_t node)
{
    for (guint i = 0; i < all->len; i++) {
        const struct refused *r = &g_array_index(all, struct refused, i);
        if (r->key == c->key && r->machine == c->machine && r->node == node) {
            g_array_remove_index(all, i);
            return true;
        }
    }
    return false;
}

/* A client may say that it is a node. */
static uint32_t node_of(const struct conn *c, const struct msg_hello *hello)
{
    return c->role == ROLE_NODE || c->role == ROLE_NONE ? hello->node : 0;
}

void too_old_add(const struct conn *c, const struct msg_hello *hello, const char *why)
{
    if (c->role == ROLE_NODE && hello->node == 0) /* a service of a node, which is listed itself */
        return;
    struct node *n = c->node;
    GArray *all = live_list(n);
    struct levels levels = {0};
    if (levels_hear(hello->software, &levels) < 0)
        return;
    struct refused r = {
        .key = c->key,
        .machine = c->machine,
        .node = node_of(c, hello),
        .role = c->role,
        .read_only = c->read_only,
        .level =
            levels.cluster != 0 && levels.cluster < LEVEL_OLDEST ? levels.cluster : levels.newest,
        .heard_at = n->now,
    };
    g_strlcpy(r.from, c->text, sizeof(r.from));
    g_strlcpy(r.version, printable_text(&n->scratch, levels_version(hello->software)),
              sizeof(r.version));
    if (!forget(all, c, r.node))
        node_log(n, LOG_WARN, "too-old peer=\"%s\" version=\"%s\" level=%u why=\"%s\"", r.from,
                 r.version, r.level, why);
    if (all->len == REFUSED_PROGRAMS_MAX)
        g_array_remove_index(all, 0);
    g_array_append_val(all, r);
}

/* Several ordinary mounts and raftfsctl share a certificate, so a newer one says nothing of the others. */
void too_old_forget(const struct conn *c, const struct msg_hello *hello)
{
    const uint32_t node = node_of(c, hello);
    if (node != 0 || c->role == ROLE_GUEST)
        (void)forget(live_list(c->node), c, node);
}

void too_old_finish(struct node *n)
{
    if (n->too_old_programs)
        g_array_unref(TAKE(n->too_old_programs));
}

unsigned too_old_count(struct node *n)
{
    return live_list(n)->len;
}

bool too_old_has_node(struct node *n)
{
    const GArray *all = live_list(n);
    for (guint i = 0; i < all->len; i++)
        if (g_array_index(all, struct refused, i).node != 0)
            return true;
    return false;
}

const char *too_old_latest_writer(struct node *n)
{
    const GArray *all = live_list(n);
    for (guint i = all->len; i-- > 0;) {
        const struct refused *r = &g_array_index(all, struct refused, i);
        if (r->node != 0)
            return arena_printf(&n->scratch, "the older node n%u", r->node);
        if (r->role != ROLE_GUEST && !r->read_only)
            return arena_printf(&n->scratch, "the older client at %s", r->from);
    }
    return "an older program";
}

int serve_refused_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_refused_list request;
    if (dec_refused_list(body, &n->scratch, &request) < 0)
        return MALFORMED;
    const GArray *all = live_list(n);
    const struct msg_refused_list_reply reply = {
        .n_all = all->len, .all = arena_array(&n->scratch, all->len + 1, sizeof(*reply.all))};
    for (guint i = 0; i < all->len; i++) {
        const struct refused *r = &g_array_index(all, struct refused, i);
        reply.all[i] = (struct refused_program){
            .key = r->key,
            .machine = r->machine,
            .node = r->node,
            .role = (uint8_t)r->role,
            .level = r->level,
            .silent_ms = (n->now - r->heard_at) * TICK_MS,
            .from = bytes_str(r->from),
            .version = bytes_str(r->version),
        };
    }
    CONN_ANSWER(n, c->token, refused_list_reply, id, &reply);
    return 0;
}
