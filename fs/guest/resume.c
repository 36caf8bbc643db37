/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The next node's part in moving locks and unlinked files (parking.c has the old node's; fs/handover.h the volume's).
 *
 * It fetches the parked state, opens the files and claims their locks. They have moved only once the old node confirms
 * that it has held them until then. Whatever has not moved is closed before the reply, and so gives EIO.
 */
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "fs/data/data.h"
#include "fs/guest/impl.h"

/* A file of the state. The arrays are copies, because the reply is not aligned. */
struct arrival {
    struct moved_file is;
    struct moved_handle *handles;
    struct moved_owner *owners;
    GArray *ranges; /* struct range */
    bool is_known;  /* it has added a lookup to the mount's table of inodes */
    int result;
};

static void arrival_finish(gpointer p)
{
    struct arrival *a = p;

    g_free(a->handles);
    g_free(a->owners);
    g_array_unref(a->ranges);
}

/* --- the old node --- */

static int ask_once(struct op *r, struct bytes request, uint64_t until_ns, struct enc *ret)
{
    struct guests *all = r->guest->all;
    const uint64_t now_ns = clock_mono_ns();
    struct client_cancel *cancel = volume_cancel();
    struct fuse_out_header out;
    int rc = 0;

    enc_reset(ret);
    if (now_ns >= until_ns)
        return -ETIMEDOUT;
    if (r->in.parking.node == all->peers.id)
        guests_serve_forwarded(all, request, ret);
    else
        rc = all->peers.ask(all->peers.ctx, r->in.parking.node, request,
                            (unsigned)((until_ns - now_ns) / MS_NS) + 1, ret);
    volume_thread_cancel(cancel); /* the other request may have run on this thread */
    if (rc || ret->n < sizeof(out))
        return rc ?: -EPROTO;
    memcpy(&out, ret->p, sizeof(out));
    return out.error;
}

/* *ret begins with a fuse_out_header. */
static int ask_old_node(struct op *r, uint32_t opcode, struct bytes data, uint64_t until_ns,
                        struct enc *ret)
{
    const struct {
        struct fuse_in_header head;
        struct move_request in;
    } fixed = {{.len = (uint32_t)(sizeof(fixed) + data.n), .opcode = opcode},
               {r->in.parking.ticket, r->guest->key}};
    struct enc request CLEANUP(enc_finish) = {0};
    int rc;

    enc_raw(&request, &fixed, sizeof(fixed));
    enc_raw(&request, data.p, data.n);
    while ((rc = ask_once(r, enc_view(&request), until_ns, ret)) == -EAGAIN) {
        pthread_mutex_lock(&r->guest->all->lock);
        rc = op_await_others(r);
        pthread_mutex_unlock(&r->guest->all->lock);
        if (rc)
            break;
    }
    return rc;
}

static bool take(struct dec *d, void *ret, size_t n)
{
    const uint8_t *p = dec_take(d, n);

    return p && memcpy(ret, p, n);
}

static void *take_array(struct dec *d, uint32_t n, size_t size)
{
    const struct bytes b = dec_raw(d, n * size);

    return g_memdup2(b.p, b.n);
}

static int fetch(struct op *r, struct moved_mount *ret, GArray *ret_files)
{
    struct enc reply CLEANUP(enc_finish) = {0};
    int rc = ask_old_node(r, GUEST_FETCH, BYTES_NONE, clock_deadline(GUEST_PARKED_MS), &reply);
    struct dec d = dec_of(enc_view(&reply));
    struct arrival a = {0};

    if (rc)
        return rc;
    (void)dec_take(&d, sizeof(struct fuse_out_header));
    (void)take(&d, ret, sizeof(*ret));
    while (rc == 0 && d.n > 0 && take(&d, &a.is, sizeof(a.is))) {
        a.is.name[FS_NAME_MAX] = '\0';
        a.handles = take_array(&d, a.is.n_handles, sizeof(*a.handles));
        a.owners = take_array(&d, a.is.n_owners, sizeof(*a.owners));
        a.ranges = g_array_new(FALSE, FALSE, sizeof(struct range));
        g_array_append_val(ret_files, a);
        rc = ranges_decode(dec_raw(&d, (size_t)a.is.n_ranges * LOCK_RECORD), a.ranges);
    }
    return rc == 0 && dec_done(&d) ? 0 : -EPROTO;
}

/* --- files --- */

static void close_handles(struct op *r, const struct arrival *a)
{
    for (uint32_t i = 0; i < a->is.n_handles; i++)
        handle_close(r, a->handles[i].number);
}

/* A file with a name is checked like any other. Of one without, the old node has found that it lost it inside. */
static int adopt(struct op *r, struct arrival *a)
{
    const struct location at = location_of(a->is.dir, a->is.dir ? a->is.name : NULL);
    int rc = inode_adopt(r, a->is.ino, &at);

    if (rc == -ESTALE)
        rc = inode_adopt_unlinked(r, a->is.ino);
    a->is_known = rc == 0;
    return rc;
}

static int open_handle(struct op *r, struct arrival *a, const struct moved_handle *h)
{
    const int flags = handover_flags(h->flags);
    struct volume_file *file = NULL;
    struct volume_attr attr;
    int rc = volume_file_import(r->volume, a->is.ino, flags, a->is.exported, &file);

    op_act_as(r, h->opener);
    if (rc == 0 && !a->is_known)
        rc = adopt(r, a);
    if (rc == 0)
        rc = volume_getattr(r->volume, a->is.ino, &attr);
    if (rc == 0)
        rc = handover_may_reopen(r, &attr, flags);
    if (rc == 0)
        return handover_add(r, a->is.ino, h->flags, file, h->number);
    volume_file_close(file);
    return rc;
}

static int take_over(struct op *r, struct arrival *a, uint64_t old_session, uint64_t until_ns)
{
    const uint64_t now_ns = clock_mono_ns();

    if (now_ns >= until_ns)
        return -ETIMEDOUT;
    if (locks_held(r->guest, a->is.ino)) /* left from an earlier stay, and unknown to the guest */
        return -ENOLCK;
    const unsigned patience = volume_thread_patience((unsigned)((until_ns - now_ns) / MS_NS) + 1);
    const struct lock_claim claim = {.ino = a->is.ino,
                                     .session = old_session,
                                     .n_owners = a->is.n_owners,
                                     .held = (const void *)a->ranges->data,
                                     .n_held = a->ranges->len,
                                     .until_ns = until_ns};
    int rc = 0;
    for (uint32_t i = 0; i < a->is.n_handles && rc == 0; i++)
        rc = open_handle(r, a, &a->handles[i]);
    if (rc == 0 && claim.n_held)
        rc = locks_adopt(r->guest, claim, a->owners);
    (void)volume_thread_patience(patience);
    return rc;
}

struct arrivals {
    GArray *files;
    uint64_t old_session, until_ns;
};

static void take_over_one(struct op *r, void *arrivals, unsigned i)
{
    const struct arrivals *all = arrivals;
    struct arrival *a = &g_array_index(all->files, struct arrival, i);

    a->result = take_over(r, a, all->old_session, all->until_ns);
}

static const char *reason(int rc)
{
    switch (rc) {
    case -ENOENT:
        return "the old node does not have it parked";
    case -ESTALE:
        return "it is gone, or has left the guest's directory";
    case -ENOLCK:
        return "its locks could not be claimed";
    case -EHOSTUNREACH:
        return "the old node does not answer";
    case -EIO:
        return "a node has lost its session or the file";
    default:
        return g_strerror(-rc);
    }
}

/* Sets the result of each file. */
static void take_over_all(struct op *r, const struct moved_mount *old, GArray *files)
{
    /* If the files are too many for the time, the first ones still move. */
    const uint64_t confirmed_by_ns = clock_deadline(old->left_ms),
                   claimed_by_ns = clock_deadline(old->left_ms * UINT64_C(3) / 4);
    const uint64_t session = volume_live_session(r->volume);
    struct enc reply CLEANUP(enc_finish) = {0}, claimed CLEANUP(enc_finish) = {0};

    /* The handles of an earlier stay would work without the locks. */
    for (guint i = 0; i < files->len; i++)
        close_handles(r, &g_array_index(files, struct arrival, i));
    op_spread(r, files->len, take_over_one, &(struct arrivals){files, old->session, claimed_by_ns});
    for (guint i = 0; i < files->len; i++) {
        const struct arrival *a = &g_array_index(files, struct arrival, i);
        if (a->result == 0 && a->ranges->len > 0)
            enc_u64(&claimed, a->is.ino);
    }
    int rc = ask_old_node(r, GUEST_CONFIRM, enc_view(&claimed), confirmed_by_ns, &reply);
    if (rc == 0 && volume_live_session(r->volume) != session)
        rc = -EIO;
    unsigned lost = 0;
    for (guint i = 0; i < files->len; i++) {
        struct arrival *a = &g_array_index(files, struct arrival, i);
        a->result = a->result ?: rc;
        if (a->result == 0)
            continue;
        lost++;
        close_handles(r, a);
        if (a->is_known) /* or the guest could open it again */
            inode_forget(r->guest, a->is.ino, 1);
        move_log_loss(r->guest, a->is.ino, reason(a->result));
    }
    log_limited(
        LOG_INFO, "guest files move",
        "a guest brings locked or unlinked files directory=\"%s\" from=n%u moved=%u lost=%u",
        r->rights->directory, r->in.parking.node, files->len - lost, lost);
}

static void answer_file(struct op *r, const struct arrival *a)
{
    struct guest_resumed out = {.left_opening = a->is.opening,
                                .state = file_state_of(r, a->is.ino)};

    for (uint32_t i = 0; i < a->is.n_handles; i++) {
        out.handle = a->handles[i].number;
        op_answer(r, &out, sizeof(out));
    }
}

int op_resume(struct op *r)
{
    g_autoptr(GArray) files = g_array_new(FALSE, FALSE, sizeof(struct arrival));
    struct moved_mount old;

    g_array_set_clear_func(files, arrival_finish);
    guests_note_parking(r->guest->all, r->guest->key, r->guest->mount, true);
    /* A parked mount proves the level, which this node may not have heard of yet. */
    const int fetched = r->guest->all->peers.ask ? fetch(r, &old, files) : -ENOSYS;
    if (fetched == 0)
        take_over_all(r, &old, files);
    else
        log_limited(LOG_WARN, "guest files not fetched",
                    "a guest loses its locked and unlinked files directory=\"%s\" from=n%u "
                    "why=\"%s\"",
                    r->rights->directory, r->in.parking.node, reason(fetched));
    const int rc = op_reopen(r);
    for (guint i = 0; fetched == 0 && i < files->len; i++)
        if (g_array_index(files, struct arrival, i).result == 0)
            answer_file(r, &g_array_index(files, struct arrival, i));
    return rc;
}
