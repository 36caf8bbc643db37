/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/new_store.h"

#include "cluster/store/state/dir.h"

struct new_store {
    struct store_job job;
    const struct node *node;
    uint32_t gid;
    char *dir;
    bool done;
    /* These belong to the job until it is done. */
    struct store *store;
    struct kv *kv;
    bool had_no_store;
    int err;
    struct errmsg msg;
};

static void new_store_work(struct store_job *j)
{
    struct new_store *s = container_of(j, struct new_store, job);
    s->had_no_store = dir_is_absent(s->node->env.stores->files, s->dir);
    s->err = group_open_store(s->node, s->gid, s->dir, &s->store, &s->kv, &s->msg);
}

static void new_store_done(struct store_job *j)
{
    container_of(j, struct new_store, job)->done = true;
}

struct new_store *new_store_create(struct node *n, uint32_t gid, const char *dir)
{
    struct new_store *s = g_new(struct new_store, 1);
    *s = (struct new_store){
        .job = {.work = new_store_work, .done = new_store_done},
        .node = n,
        .gid = gid,
        .dir = g_strdup(dir),
    };
    n->env.stores->submit(n->env.stores, &s->job);
    return s;
}

void new_store_destroy(struct new_store *s)
{
    if (!s)
        return;
    ASSERT(s->done);
    kv_close(s->kv);
    if (s->store)
        s->store->ops->close(s->store);
    g_free(s->dir);
    g_free(s);
}

uint32_t new_store_gid(const struct new_store *s)
{
    return s->gid;
}

bool new_store_is_done(const struct new_store *s)
{
    return s->done;
}

int new_store_take(struct new_store *s, struct group_origin *ret, struct errmsg *msg)
{
    ASSERT(s->done);
    if (s->err < 0 && s->err != -ERR_CORRUPT)
        return errmsg_set(msg, s->err, "%s", s->msg.text);
    *ret = (struct group_origin){
        .store = TAKE(s->store),
        .kv = TAKE(s->kv),
        .unopened = s->err < 0 ? s->msg.text : NULL,
        .had_no_store = s->had_no_store,
    };
    return 0;
}
