/* SPDX-License-Identifier: Apache-2.0 */
#define FUSE_USE_VERSION 312
#include "fs/fuse/restart/standby.h"

#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <poll.h>
#include <unistd.h>
#include "cluster/base/log.h"
#include "cluster/base/thread.h"
#include "fs/fuse/restart/ipc.h"

#define ROUND_MS    200
#define LAST_ROUNDS 25 /* for a start that will close the session in order */

struct standby {
    struct slots *slots;
    struct fuse_session *session;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool stopping;
};

static bool has_ended(struct fuse_session *session)
{
    return fuse_session_exited(session) ||
           poll(&(struct pollfd){.fd = fuse_session_fd(session)}, 1, 0) > 0;
}

static void *standby_main(void *arg)
{
    struct standby *s = arg;
    const int device = fuse_session_fd(s->session), flags = fcntl(device, F_GETFL);
    const uint64_t began_ns = clock_mono_ns();
    unsigned last_rounds = 0;

    (void)fcntl(device, F_SETFL, flags | O_NONBLOCK);
    pthread_mutex_lock(&s->lock);
    while (!s->stopping) {
        if (cond_wait_until(&s->changed, &s->lock, clock_deadline(ROUND_MS)))
            continue;
        slots_stand_by(s->slots, clock_mono_ns() - began_ns);
        if (has_ended(s->session) && ++last_rounds == LAST_ROUNDS) {
            log_event(LOG_WARN, "unmounted while waiting for the cluster");
            ipc_say(SERVER_SOCKET, IPC_UNMOUNT, "");
            _exit(1);
        }
    }
    pthread_mutex_unlock(&s->lock);
    (void)fcntl(device, F_SETFL, flags & ~O_NONBLOCK);
    return NULL;
}

int standby_create(struct slots *slots, struct fuse_session *session, struct standby **ret)
{
    struct standby *s = g_new(struct standby, 1);

    *s = (struct standby){.slots = slots,
                          .session = session,
                          .lock = PTHREAD_MUTEX_INITIALIZER,
                          .changed = PTHREAD_COND_INITIALIZER};
    if (thread_start_masked(&s->thread, standby_main, s) < 0) {
        g_free(s);
        return -ERR_NO_MEMORY;
    }
    *ret = s;
    return 0;
}

void standby_destroy(struct standby *s)
{
    if (!s)
        return;
    pthread_mutex_lock(&s->lock);
    s->stopping = true;
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->lock);
    (void)pthread_join(s->thread, NULL);
    g_free(s);
}
