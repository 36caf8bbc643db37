/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/background.h"

#define STEPS_MAX         16
#define STEPS_OF_USER_MAX 4

struct background {
    char *name;
    uint32_t uid;
    uint64_t epoch;
    background_fn *step;
    struct coord c;     /* of the thread, but for `cancel` and `thread` */
    struct coord_job j; /* of the thread */
    int rc;             /* valid once it has ended */
    _Atomic bool ended;
};

/* The caller's records were in the arena of its turn. */
static int reload(struct coord *c, struct coord_job *j)
{
    uint64_t version;
    int rc = state_job(&c->state, &c->arena, j->name, &j->rec, &version);
    if (rc == -ERR_NOT_FOUND || (rc == 0 && version != j->version))
        return -ERR_FAILED;
    if (rc == 0 && j->spec)
        rc = state_tasks(&c->state, &c->arena, j->name, &j->rec, &j->maps, &j->reduces);
    return rc;
}

/* Requests have no timeout here, because no other job waits for them. */
static void *background_main(void *background)
{
    struct background *b = background;
    volume_thread_cancel(&b->c.cancel);
    int rc = state_init(&b->c.state, b->c.door->client, &b->c.cancel);
    if (rc == 0)
        rc = reload(&b->c, &b->j);
    if (rc == 0)
        rc = b->step(&b->c, &b->j);
    volume_thread_cancel(NULL);
    b->rc = rc == -ERR_FAILED ? 0 : rc;
    b->ended = true;
    if (rc == 0)
        (void)!state_ring(&b->c.state);
    return NULL;
}

void background_end(void *background)
{
    struct background *b = background;
    if (b->c.have_thread) {
        client_cancel_fire(&b->c.cancel);
        pthread_join(b->c.thread, NULL);
    }
    client_cancel_finish(&b->c.cancel);
    spec_destroy(b->j.spec);
    arena_finish(&b->c.arena);
    g_free(b->name);
    g_free(b);
}

static bool has_room(const struct coord *c, uint32_t uid)
{
    unsigned all = 0, of_user = 0;
    for (guint i = 0; i < c->background->len; i++) {
        const struct background *b = c->background->pdata[i];
        all += !b->ended;
        of_user += !b->ended && b->uid == uid;
    }
    return all < STEPS_MAX && of_user < STEPS_OF_USER_MAX;
}

/* The door is borrowed: the coordinator ends all steps before it leaves that. */
void background_start(struct coord *c, struct coord_job *j, background_fn *step)
{
    if (!has_room(c, j->rec.uid))
        return;
    struct background *b = g_new0(struct background, 1);
    b->name = g_strndup((const char *)j->name.p, j->name.n);
    b->uid = j->rec.uid;
    b->epoch = job_ended(j->rec.state) ? 0 : j->rec.epoch;
    b->step = step;
    b->c = (struct coord){.s = c->s, .number = c->number, .door = c->door, .cancel.fd = -1};
    b->j = (struct coord_job){.name = bytes_str(b->name),
                              .version = j->version,
                              .listed = j->listed,
                              .spec = TAKE(j->spec),
                              .spares = j->spares};
    b->c.have_thread = client_cancel_init(&b->c.cancel) == 0 &&
                       pthread_create(&b->c.thread, NULL, background_main, b) == 0;
    if (b->c.have_thread)
        g_ptr_array_add(c->background, b);
    else
        background_end(b);
}

void background_turn(struct coord *c)
{
    for (guint i = c->background->len; i-- > 0;) {
        const struct background *b = c->background->pdata[i];
        if (b->ended && b->rc == 0)
            g_ptr_array_remove_index_fast(c->background, i);
    }
}

int background_poll(struct coord *c, struct bytes job, uint64_t *ret_epoch)
{
    for (guint i = 0; i < c->background->len; i++) {
        const struct background *b = c->background->pdata[i];
        if (!bytes_eq(bytes_str(b->name), job))
            continue;
        if (!b->ended) {
            *ret_epoch = b->epoch;
            return 1;
        }
        int rc = b->rc;
        g_ptr_array_remove_index_fast(c->background, i);
        return rc;
    }
    return 0;
}
