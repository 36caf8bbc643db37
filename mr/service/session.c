/* SPDX-License-Identifier: Apache-2.0 */
/* The service's shared session with the cluster, which is reopened after a loss. */
#include "mr/service/service_impl.h"

#include <poll.h>

#define LOCK_PAUSE_MS 5

static void session_lost(void *ctx)
{
    struct door *d = ctx;
    d->lost = true;
}

static void door_close(struct door *d)
{
    volume_close(d->volume);
    client_destroy(d->client);
    g_free(d);
}

void door_leave(struct door *d)
{
    if (d && atomic_fetch_sub(&d->refs, 1) == 1)
        door_close(d);
}

static int door_connect(struct mr_service *s, struct door **ret, struct errmsg *msg)
{
    struct door *d = g_new0(struct door, 1);
    d->refs = 1;
    g_autofree char *name = g_strdup_printf("raftfsd jobs on node %u", s->o.node);
    struct client_options co = {.conf = s->o.conf,
                                .name = name,
                                .on_session_lost = session_lost,
                                .ctx = d,
                                .near = s->o.node};
    int rc = client_create(&co, &d->client, msg);
    if (rc == 0)
        rc = client_probe(d->client, 2000, msg);
    if (rc < 0) {
        door_close(d);
        return rc;
    }
    *ret = d;
    return 0;
}

/* Without a file system there are no jobs yet, and the callers retry, perhaps for days. The client is
 * kept meanwhile: a new one for each attempt would cost several TLS handshakes. */
static int door_open(struct mr_service *s, struct door **ret, struct errmsg *msg)
{
    struct door *d = TAKE(s->waiting);
    int rc = d ? 0 : door_connect(s, &d, msg);
    if (rc < 0)
        return rc;
    struct volume_options vo = {
        .client = d->client, .near = s->o.near, .existing = true, .no_marks = true};
    int no = volume_open(&vo, &d->volume, msg);
    if (no == -ENOENT || no == -EBUSY) {
        s->waiting = d;
        return -ERR_CANCELED;
    }
    if (no < 0) {
        door_close(d);
        return err_from_errno(-no);
    }
    *ret = d;
    return 0;
}

/* The lock is held while a session is opened, which blocks for as long as the cluster does not
 * answer. A thread that is canceled or stopped meanwhile gives up. */
static int door_lock(struct mr_service *s)
{
    struct client_cancel *own = volume_cancel();
    struct pollfd canceled = {own ? own->fd : -1, POLLIN, 0};
    while (pthread_mutex_trylock(&s->lock) != 0)
        if (s->stopping || poll(&canceled, 1, LOCK_PAUSE_MS) > 0)
            return -ERR_CANCELED;
    return 0;
}

int door_enter(struct mr_service *s, struct door **ret, struct errmsg *msg)
{
    int rc = 0;
    struct door *old = NULL;
    if (s->stopping || door_lock(s) < 0)
        return -ERR_CANCELED;
    if (s->door && s->door->lost)
        old = TAKE(s->door);
    if (!s->door)
        rc = door_open(s, &s->door, msg);
    if (rc == 0) {
        s->door->refs++;
        *ret = s->door;
    }
    pthread_mutex_unlock(&s->lock);
    door_leave(old);
    return rc;
}

void door_failed(struct door *d, int error)
{
    if (error == -ERR_NO_SESSION)
        d->lost = true;
}
