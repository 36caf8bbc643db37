/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/each.h"

#include <stdlib.h>
#include <string.h>
#include "cluster/base/parallel.h"

struct asking {
    struct each *ret;
    struct client *client;
    unsigned type, answer;
    struct bytes body;
    unsigned timeout_ms;
};

/* An answer of another type, most likely a refusal. */
static int refused(struct each *e, unsigned type)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_status m;
    if (type != MSG_status || dec_status(buf_bytes(e->body), &a, &m) < 0 || m.status == 0)
        return errmsg_set(&e->msg, -ERR_INVALID, "unexpected reply");
    return errmsg_set(&e->msg, -(int)m.status, "%.*s", (int)MIN(m.detail.n, 400u),
                      m.detail.n ? (const char *)m.detail.p : "");
}

/* The caller shows "node n1 at ADDRESS: " itself. The client may have turned to another address since. */
static void cut_place(struct each *e)
{
    char *text = e->msg.text;
    g_autofree char *place = g_strdup_printf("node n%u at ", e->node);
    const char *end = g_str_has_prefix(text, place) ? strstr(text, ": ") : NULL;
    if (end)
        memmove(text, end + 2, strlen(end + 2) + 1);
}

/* A failure is an outcome like any other, and must not stop the rest. */
static int ask_one(void *asking, size_t i)
{
    const struct asking *a = asking;
    struct each *e = &a->ret[i];
    unsigned type = 0;
    e->error = client_ask_node_msg(a->client, e->node, a->type, a->body, a->timeout_ms, &type,
                                   &e->body, &e->msg);
    if (e->error == 0 && type != a->answer)
        e->error = refused(e, type);
    if (e->error && !e->msg.text[0])
        (void)errmsg_set(&e->msg, e->error, "%s", err_text(e->error));
    if (e->error)
        cut_place(e);
    return 0;
}

static int by_id(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

unsigned each_ask(struct client *c, unsigned type, struct bytes body, unsigned answer,
                  unsigned timeout_ms, struct each ret[NODES_MAX])
{
    uint32_t ids[NODES_MAX];
    unsigned n = client_nodes(c, ids, NODES_MAX);
    qsort(ids, n, sizeof(ids[0]), by_id);
    for (unsigned i = 0; i < n; i++)
        ret[i] = (struct each){.node = ids[i]};
    (void)!parallel_run(n, n, ask_one, &(struct asking){ret, c, type, answer, body, timeout_ms});
    return n;
}
