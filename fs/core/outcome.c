/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes that are in flight when their session times out, and their order with its recovery.
 *
 * Their threads take the outcomes first, or the recovery would mistake the mount's own flush for another
 * mount's. A write that has changed nothing may be resent after the recovery. Its compares do not cover all that
 * the program relied on, such as a lock of its parent process, or the contents of a file that it removes. So
 * the whole mount must have lost nothing, and the write must be recent.
 */
#include "fs/core/core_impl.h"

#include "cluster/base/clock.h"
#include "cluster/base/log.h"

void pending_write_begin(struct volume *v, struct pending_write *p)
{
    pthread_mutex_lock(&v->lock);
    *p = (struct pending_write){.session = v->session, .link.data = p};
    g_queue_push_tail_link(&v->core->pending, &p->link);
    pthread_mutex_unlock(&v->lock);
}

void pending_write_end(struct volume *v, struct pending_write *p)
{
    pthread_mutex_lock(&v->lock);
    g_queue_unlink(&v->core->pending, &p->link);
    pthread_mutex_unlock(&v->lock);
}

bool core_awaits_outcomes(struct volume *v, uint64_t session)
{
    pthread_mutex_lock(&v->lock);
    const struct pending_write *oldest = g_queue_peek_head(&v->core->pending);
    const bool awaits = oldest && oldest->session <= session;
    pthread_mutex_unlock(&v->lock);
    return awaits;
}

void core_set_recovering(struct volume *v, bool on)
{
    pthread_mutex_lock(&v->lock);
    v->core->recovering = on;
    session_save(v);
    pthread_mutex_unlock(&v->lock);
}

void core_note_session_loss(struct volume *v, uint64_t session)
{
    pthread_mutex_lock(&v->lock);
    v->core->lossy_session = session;
    pthread_mutex_unlock(&v->lock);
}

/* 1: the verdict is still to come. -EIO: something was lost since `first` began. */
static int check_recovery(struct volume *v, uint64_t first, uint64_t *ret_session)
{
    int rc = 0;

    (void)volume_live_session(v);
    pthread_mutex_lock(&v->lock);
    if (v->core->lossy_session >= first)
        rc = -EIO;
    else if (v->core->recovering || v->session <= first)
        rc = 1;
    else
        *ret_session = v->session;
    pthread_mutex_unlock(&v->lock);
    return rc;
}

static int refuse_resend(const char *reason)
{
    log_limited(LOG_WARN, "not resent",
                "a change that waited through an outage is not made, and fails with EIO: %s",
                reason);
    return -EIO;
}

int volume_await_resend(struct volume *v, uint64_t first, uint64_t sent_ns, uint64_t *ret_session)
{
    uint64_t session = 0;
    int rc;

    do
        rc = check_recovery(v, first, &session);
    while (rc > 0 && (rc = volume_backoff(UINT_MAX)) == 0);
    if (rc == 0) /* a write-back log can be lost while no file needs a recovery */
        rc = volume_sync(v);
    if (rc)
        return rc == -EIO ? refuse_resend("the mount has lost locks or writes") : rc;
    if (clock_boot_ns() - sent_ns >= v->core->resend_ns)
        return refuse_resend("it has waited too long to be safe");
    *ret_session = session;
    return 0;
}

/* The caller would look its names up again, and might remove a file that another machine has saved during the
 * outage. Only the compares before the failed one are known to hold. */
int resend_failed(const struct txn *t)
{
    struct bytes name;
    uint64_t hash;

    for (uint32_t i = t->reply.failed; i < t->m.n_compares; i++)
        if (key_parse_dentry(t->m.compares[i].key, &hash, &name) == 0)
            return refuse_resend("its names or their directories have changed");
    return 1;
}
