/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/refused_guests.h"

#include "cluster/base/net.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/query.h"
#include "cluster/ctl/ctl_survey.h"

static bool has_other_old_node(const struct survey *s, uint32_t node, const struct levels *l)
{
    for (const struct status_node *n = s->nodes; n < s->nodes + s->n; n++)
        if (n->node != node && n->reply && !survey_has_left(s, n->node) &&
            counter_value(n->reply, COUNTER_level_newest, 0) < l->newest)
            return true;
    return false;
}

/* `from` is "ADDRESS:PORT (CERTIFICATE)", and each connection has another port. */
static const char *without_port(struct arena *arena, struct bytes from)
{
    const char *text = printable_text(arena, from), *name = strchr(text, ' ');
    const char *port = name ? memrchr(text, ':', (size_t)(name - text)) : NULL;
    return port ? arena_printf(arena, "%.*s%s", (int)(port - text), text, name) : text;
}

static const struct refused_program *find_refusal(const struct refused_programs *all,
                                                  const char *who, const struct levels *l,
                                                  struct arena *arena)
{
    for (const struct refused_program *p = all->all; p < all->all + all->n; p++)
        if (p->role == ROLE_GUEST && p->level < l->oldest &&
            g_str_equal(without_port(arena, p->from), who))
            return p;
    return NULL;
}

static unsigned list_stranded(const struct survey *s, uint32_t node, const struct levels *l,
                              unsigned timeout_ms, GString *ret_lines)
{
    struct arena arena CLEANUP(arena_finish) = {0};
    struct msg_mount_list_reply mounts = {0};
    unsigned n = 0;
    if (CLIENT_QUERY(s->client, node, timeout_ms, mount_list, &(struct msg_mount_list){0},
                     mount_list_reply, &arena, &mounts, NULL) < 0)
        return 0;
    for (uint32_t i = 0; i < mounts.n_all; i++) {
        const struct mount_state *m = &mounts.all[i];
        const char *who = without_port(&arena, m->from);
        const struct refused_program *p = find_refusal(&s->refused_programs, who, l, &arena);
        if (!p || m->directory.n == 0)
            continue;
        g_string_append_printf(ret_lines, "  %s, from %s, supports only feature level %u\n",
                               m->name.n ? printable_text(&arena, m->name) : "raftfs", who,
                               p->level);
        n++;
    }
    return n;
}

unsigned refused_guests_stranded(const struct ctl *ctl, struct client *c, uint32_t node,
                                 const struct levels *l, GString *ret_lines)
{
    struct survey s;
    survey_take(c, ctl_survey_ms(ctl), &s);
    const unsigned n = s.refused_programs.n == 0 || has_other_old_node(&s, node, l)
                           ? 0
                           : list_stranded(&s, node, l, ctl_survey_ms(ctl), ret_lines);
    survey_finish(&s);
    return n;
}
