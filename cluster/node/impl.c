/* SPDX-License-Identifier: Apache-2.0 */
/* The few words that all rooms use. node_group is in table.c. */
#include "cluster/node/impl.h"

void node_log(struct node *n, enum log_level level, const char *fmt, ...)
{
    char text[800];
    va_list ap;
    if (!n->env.log)
        return;
    va_start(ap, fmt);
    g_vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    n->env.log(n->env.ctx, (int)level, text);
}

void node_fatal(struct node *n, int err, const char *fmt, ...)
{
    char what[600], text[800];
    va_list ap;
    va_start(ap, fmt);
    g_vsnprintf(what, sizeof(what), fmt, ap);
    va_end(ap);
    g_snprintf(text, sizeof(text), "%s: %s", what, err_text(err));
    n->env.fatal(n->env.ctx, err, text);
}

uint64_t node_clock(const struct node *n)
{
    return (n->env.mono_ns(n->env.ctx) - n->created_ns) / (TICK_MS * 1000000u);
}

void node_log_ticket(struct node *n, struct group *g, uint64_t ticket)
{
    const struct log_ticket t = {g, ticket};
    g_array_append_val(n->gathered, t);
}

uint64_t node_log_ticks(const struct node *n)
{
    return n->log_busy && !n->log_done ? n->now - n->submitted_at : 0;
}

bool node_log_overdue(const struct node *n)
{
    if (n->log_full)
        return n->now - n->full_since > n->config.election_ticks;
    return node_log_ticks(n) > MAX(n->config.election_ticks, n->log_patience);
}
