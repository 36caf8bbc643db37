/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/link_thread.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include "cluster/base/thread.h"

struct link_thread {
    pthread_t id;
    int wake_fd;
    uv_async_t *notify;

    pthread_mutex_t lock; /* guards this group */
    GQueue added;         /* of struct net_loan */
    bool stopping;
};

/* --- one connection --------------------------------------------------------------------------- */

/* `in` holds exactly this frame. A large frame takes the buffer along, and a small one is copied. */
static struct received *detach_frame(struct queue *in, struct frame frame)
{
    struct received *r = g_new(struct received, 1);
    if (frame.body.n >= LARGE) {
        *r = (struct received){frame, queue_detach(in)};
    } else {
        *r = (struct received){frame, buf_copy(bytes_of(in->p + in->head, in->n))};
        r->frame.body.p = r->memory->data + FRAME_HEAD;
        queue_pop(in, in->n);
    }
    r->bytes = sizeof(*r) + sizeof(*r->memory) + r->memory->len;
    return r;
}

static void post_frame(struct net_loan *l, struct received *r)
{
    pthread_mutex_lock(&l->lock);
    g_queue_push_tail(&l->inbox, r);
    l->inbox_bytes += r->bytes;
    pthread_mutex_unlock(&l->lock);
    uv_async_send(l->thread->notify);
}

static bool may_read(struct net_loan *l)
{
    pthread_mutex_lock(&l->lock);
    bool may = !l->recalled && l->inbox_bytes < INBOX_BYTES_MAX;
    pthread_mutex_unlock(&l->lock);
    return may && !l->read_awaits;
}

/* No read goes beyond the end of a frame, so each frame has the buffer to itself. */
static int read_some(struct net_loan *l)
{
    struct uv_conn *c = l->conn;
    for (size_t done = 0; done < READ_BUDGET && may_read(l);) {
        size_t missing = c->in.n > 0 ? c->in_wanted - c->in.n : FRAME_HEAD;
        int64_t got = tls_read(c->tls, queue_room(&c->in, missing), missing);
        if (got == -ERR_BUSY) {
            l->read_awaits = tls_want(c->tls);
            break;
        }
        if (got <= 0)
            return got == 0 ? -ERR_CLOSED : (int)got;
        done += (size_t)got;
        c->in.n += (size_t)got;
        struct frame frame;
        int err = frame_parse(bytes_of(c->in.p + c->in.head, c->in.n), &frame, &c->in_wanted);
        if (err == 0)
            post_frame(l, detach_frame(&c->in, frame));
        else if (err != -ERR_BUSY)
            return err;
    }
    return 0;
}

/* Returns whether there is output. What was sent after a recall is left to the loop, as the peer may
 * have lost its right to it. */
static bool refill_output(struct net_loan *l)
{
    struct queue *out = &l->conn->out;
    if (out->n > 0)
        return true;
    pthread_mutex_lock(&l->lock);
    g_autofree struct queue *next = l->recalled ? NULL : g_queue_pop_head(&l->outbox);
    pthread_mutex_unlock(&l->lock);
    if (!next)
        return false;
    queue_finish(out);
    *out = *next;
    return true;
}

static int write_some(struct net_loan *l)
{
    struct uv_conn *c = l->conn;
    for (size_t done = 0; done < READ_BUDGET && !l->write_awaits && refill_output(l);) {
        int64_t put = tls_write(c->tls, c->out.p + c->out.head, c->out.n);
        if (put == -ERR_BUSY) {
            l->write_awaits = POLLOUT;
            break;
        }
        if (put < 0)
            return (int)put;
        done += (size_t)put;
        l->unsent -= (size_t)put;
        queue_pop(&c->out, (size_t)put);
    }
    return 0;
}

/* One turn. False: the loan is returned, and may be freed already. */
static bool serve(struct link_thread *t, struct net_loan *l)
{
    l->error = read_some(l);
    if (l->error == 0)
        l->error = write_some(l);
    pthread_mutex_lock(&l->lock);
    bool returned = l->returned = l->recalled || l->error < 0;
    pthread_mutex_unlock(&l->lock);
    if (returned)
        uv_async_send(t->notify);
    return !returned;
}

/* --- the thread ------------------------------------------------------------------------------- */

static void await_work(struct link_thread *t, const GPtrArray *loans)
{
    g_autofree struct pollfd *fds = g_new(struct pollfd, loans->len + 1);
    bool busy = false;
    for (guint i = 0; i < loans->len; i++) {
        struct net_loan *l = loans->pdata[i];
        short events = (short)(l->read_awaits | l->write_awaits);
        /* A hang-up is reported even without events, and would spin while the inbox is full. */
        fds[i] = (struct pollfd){.fd = events ? l->conn->fd : -1, .events = events};
        busy = busy || may_read(l) || (!l->write_awaits && refill_output(l));
    }
    fds[loans->len] = (struct pollfd){.fd = t->wake_fd, .events = POLLIN};
    if (poll(fds, loans->len + 1, busy ? 0 : -1) <= 0)
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not know g_autofree */
        return;
    for (guint i = 0; i < loans->len; i++) {
        struct net_loan *l = loans->pdata[i];
        if (fds[i].revents)
            l->read_awaits = l->write_awaits = 0;
    }
    eventfd_t count;
    if (fds[loans->len].revents)
        (void)eventfd_read(t->wake_fd, &count);
}

static void *thread_main(void *arg)
{
    struct link_thread *t = arg;
    g_autoptr(GPtrArray) loans = g_ptr_array_new();
    for (bool stopping = false; !stopping;) {
        await_work(t, loans);
        pthread_mutex_lock(&t->lock);
        while (t->added.head)
            g_ptr_array_add(loans, g_queue_pop_head(&t->added));
        stopping = t->stopping;
        pthread_mutex_unlock(&t->lock);
        for (guint i = loans->len; i-- > 0;)
            if (!serve(t, loans->pdata[i]))
                g_ptr_array_remove_index(loans, i);
    }
    ASSERT(loans->len == 0);
    return NULL;
}

struct link_thread *link_thread_create(uv_async_t *notify)
{
    int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (fd < 0)
        return NULL;
    struct link_thread *t = g_new(struct link_thread, 1);
    *t = (struct link_thread){.wake_fd = fd, .notify = notify, .lock = PTHREAD_MUTEX_INITIALIZER};
    if (thread_start_masked(&t->id, thread_main, t) == 0)
        return t;
    close(fd);
    g_free(t);
    return NULL;
}

void link_thread_destroy(struct link_thread *t)
{
    if (!t)
        return;
    pthread_mutex_lock(&t->lock);
    t->stopping = true;
    pthread_mutex_unlock(&t->lock);
    link_thread_wake(t);
    pthread_join(t->id, NULL);
    pthread_mutex_destroy(&t->lock);
    close(t->wake_fd);
    g_free(t);
}

void link_thread_add(struct link_thread *t, struct net_loan *l)
{
    pthread_mutex_lock(&t->lock);
    g_queue_push_tail(&t->added, l);
    pthread_mutex_unlock(&t->lock);
    link_thread_wake(t);
}

void link_thread_wake(struct link_thread *t)
{
    (void)eventfd_write(t->wake_fd, 1);
}
