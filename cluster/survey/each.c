/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/each.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

struct asking {
    struct each *ret;
    struct client *client;
    unsigned type, answer;
    struct bytes body;
    unsigned timeout_ms;
    pthread_t thread;
    bool started;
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
static void cut_place(struct asking *a)
{
    char *text = a->ret->msg.text;
    g_autofree char *place = g_strdup_printf("node n%u at ", a->ret->node);
    const char *end = g_str_has_prefix(text, place) ? strstr(text, ": ") : NULL;
    if (end)
        memmove(text, end + 2, strlen(end + 2) + 1);
}

static void *ask_one(void *arg)
{
    struct asking *a = arg;
    struct each *e = a->ret;
    unsigned type = 0;
    e->error = client_ask_node_msg(a->client, e->node, a->type, a->body, a->timeout_ms, &type,
                                   &e->body, &e->msg);
    if (e->error == 0 && type != a->answer)
        e->error = refused(e, type);
    if (e->error && !e->msg.text[0])
        (void)errmsg_set(&e->msg, e->error, "%s", err_text(e->error));
    if (e->error)
        cut_place(a);
    return NULL;
}

static int by_id(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

unsigned each_ask(struct client *c, unsigned type, struct bytes body, unsigned answer,
                  unsigned timeout_ms, struct each ret[NODES_MAX])
{
    struct asking all[NODES_MAX];
    uint32_t ids[NODES_MAX];
    unsigned n = client_nodes(c, ids, NODES_MAX);
    qsort(ids, n, sizeof(ids[0]), by_id);
    for (unsigned i = 0; i < n; i++) {
        ret[i] = (struct each){.node = ids[i]};
        all[i] = (struct asking){&ret[i], c, type, answer, body, timeout_ms, 0, false};
        all[i].started = pthread_create(&all[i].thread, NULL, ask_one, &all[i]) == 0;
        if (!all[i].started)
            ask_one(&all[i]);
    }
    for (unsigned i = 0; i < n; i++)
        if (all[i].started)
            pthread_join(all[i].thread, NULL);
    return n;
}
