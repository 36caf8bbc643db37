/* SPDX-License-Identifier: Apache-2.0 */
#define FUSE_USE_VERSION 312
#include "fs/fuse/restart/standby.h"

#include <fuse_lowlevel.h>
#include <glib-unix.h>
#include <poll.h>
#include <unistd.h>
#include "cluster/base/log.h"
#include "cluster/base/periodic.h"
#include "fs/fuse/restart/ipc.h"

#define ROUND_MS    200
#define LAST_ROUNDS 25 /* for a start that will close the session in order */
/* An exiting process closes one file in each round. */
#define LEAVING_ROUND_MS 5

struct standby {
    struct slots *slots;
    struct fuse_session *session;
    uint64_t began_ns;
    unsigned last_rounds;
    struct periodic thread;
};

static bool has_ended(struct fuse_session *session)
{
    return fuse_session_exited(session) ||
           poll(&(struct pollfd){.fd = fuse_session_fd(session)}, 1, 0) > 0;
}

static unsigned stand_by(void *standby)
{
    struct standby *s = standby;

    slots_stand_by(s->slots, clock_mono_ns() - s->began_ns);
    if (has_ended(s->session) && ++s->last_rounds == LAST_ROUNDS) {
        log_event(LOG_WARN, "unmounted while waiting for the cluster");
        ipc_say(SERVER_SOCKET, IPC_UNMOUNT, "");
        _exit(1);
    }
    return interrupt_sweep() && !s->last_rounds ? LEAVING_ROUND_MS : ROUND_MS;
}

int standby_create(struct slots *slots, struct fuse_session *session, struct standby **ret)
{
    struct standby *s = g_new(struct standby, 1);

    *s = (struct standby){.slots = slots, .session = session, .began_ns = clock_mono_ns()};
    (void)g_unix_set_fd_nonblocking(fuse_session_fd(session), TRUE, NULL);
    if (periodic_start(&s->thread, stand_by, s, ROUND_MS) < 0) {
        standby_destroy(s);
        return -ERR_NO_MEMORY;
    }
    *ret = s;
    return 0;
}

void standby_destroy(struct standby *s)
{
    if (!s)
        return;
    periodic_stop(&s->thread);
    (void)g_unix_set_fd_nonblocking(fuse_session_fd(s->session), FALSE, NULL);
    g_free(s);
}
