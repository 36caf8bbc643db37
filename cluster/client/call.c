/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call.c - one request until it is answered.
 *
 * The request goes to the node thought to lead. NOT_LEADER with a hint goes straight there; without
 * one, and when a node fails, the next node is asked, with a back-off once all were. WRONG_GROUP,
 * of a shard that moves, is asked again where the node says that it lies or goes to, after a pause,
 * for as long as it takes. The frame never changes, so whoever executes it sees the same (client,
 * seq). A large write leaves the asking around to a small read (leader_search.c).
 *
 * Two failures are told apart from a node's failing. A connection that lay idle and turns out
 * closed says that the node was restarted some time ago: the same node is asked again at once on a
 * fresh one. And silence: an overloaded leader is silent, and to send it more would not help; so is
 * one that hangs or is cut off, and its connections stay open. The other nodes know the difference,
 * since a leader that hangs is replaced: they are asked (leader.c) while the request stays where it
 * is, and only if one names another leader it is sent there.
 *
 * An attempt that times out makes the next ones longer (slowness.h). That hides no failure: past the
 * usual time a call stays only while the node's machine answers, and it keeps asking who leads.
 */
#include "cluster/client/impl.h"
#include "cluster/base/progress.h"
#include "cluster/client/pipeline.h"

#define LAST_LOOK_MS    2    /* for a reply that has arrived while the thread did something else */
#define TRANSFER_GAP_MS 2000 /* TCP may pause for so long on a link that is full */

struct client_call *call_create(struct client *c, unsigned expect)
{
    struct client_call *call = g_new0(struct client_call, 1);

    call->owner = c;
    call->shard = LOCATE_GROUP_0;
    call->expect = expect;
    call->kind = CALL_LARGE;
    call->answer_max = FRAME_BODY_MAX;
    call->ticket.id = __atomic_add_fetch(&c->next_request, 1, __ATOMIC_RELAXED);
    call->attempt_ms = ATTEMPT_MS;
    call->patience_ms = PATIENCE_MS;
    call->backoff_ms = BACKOFF_MIN_MS;
    call->backoff_max_ms = BACKOFF_MAX_MS;
    call_aim(c, call);
    return call;
}

void call_aim(struct client *c, struct client_call *call)
{
    call->group = leader_group(c, call);
    int leader = pool_find(c, __atomic_load_n(&call->group->leader, __ATOMIC_RELAXED));
    int closest = call->anywhere ? closest_node(c, call->group) : -1;

    call->anywhere = closest >= 0;
    if (closest >= 0)
        call->node = (unsigned)closest;
    else if (!c->source)
        call->node = leader >= 0 ? (unsigned)leader : (unsigned)(call->ticket.id % client_known(c));
}

void call_destroy(struct client_call *call)
{
    if (!call)
        return;
    pool_quit(call->owner, call, false);
    enc_finish(&call->frame);
    buf_unref(call->reply);
    g_free(call);
}

unsigned call_status(const struct client_call *call)
{
    struct dec d = dec_of(buf_bytes(call->reply));

    return dec_u16(&d); /* every answer begins with it, receive_frame has looked */
}

/* The closest node did not answer: from now on it is a request like others. */
static void leave_closest(struct client *c, struct client_call *call)
{
    if (call->anywhere)
        closest_failed(c, call->node);
    call->anywhere = false;
}

/* The same if it has no replica of the group, or none that could serve a read now. */
static void leave_closest_for_group(struct client *c, struct client_call *call)
{
    if (call->anywhere)
        closest_lacks(c, call->group, call->node);
    call->anywhere = false;
}

/* Who leads the group that has the call's shard, as this answer says; 0: it does not. */
static uint32_t leader_hint(struct client *c, struct client_call *call)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_status m;

    if (call->reply_type != MSG_status || dec_status(buf_bytes(call->reply), &a, &m) < 0)
        return 0;
    if (m.status == ERR_NOT_LEADER) {
        leader_learn_group(c, call, m.gid);
        leave_closest_for_group(c, call);
    }
    return m.leader;
}

static void count_retry(struct client *c)
{
    __atomic_fetch_add(&c->stats.retries, 1, __ATOMIC_RELAXED);
}

/* Calls that failed together should not come back together: half of the pause is each one's own. */
static int back_off(struct client_call *call, uint64_t deadline_ns, struct client_cancel *cancel)
{
    unsigned ms = call->backoff_ms;

    call->backoff_ms = MIN(ms * 2, call->backoff_max_ms);
    call->stale_tried = false;
    pipeline_collect(call, deadline_ns, cancel);
    return cancel_sleep(cancel, ms - (unsigned)(call->ticket.id * 7 % (ms / 2)), deadline_ns);
}

/* The next node, and a pause once all have been asked in vain. */
static int next_node(struct client *c, struct client_call *call, uint64_t deadline_ns,
                     struct client_cancel *cancel)
{
    leader_doubt(call->group, c->nodes[call->node].id);
    call->node = (call->node + 1) % client_known(c);
    if (++call->tried >= client_known(c)) {
        call->tried = 0;
        int r = back_off(call, deadline_ns, cancel);
        if (r < 0)
            return r;
    }
    return leader_search(c, call, deadline_ns, cancel);
}

static bool is_large(const struct client_call *call)
{
    return call->kind == CALL_LARGE || call->kind == CALL_STREAM;
}

/* How long the present attempt may be silent, as of now. */
static unsigned attempt_limit_ms(const struct client *c, const struct client_call *call)
{
    unsigned ms = slowness_deadline_ms(&call->slowness, call->attempt_ms);

    ms = slowness_deadline_ms(&c->nodes[call->node].slowness, ms);
    if (call->expect == MSG_txn_reply && is_large(call)) /* it may be queued at its node */
        ms = MAX(ms, SLOW_DEADLINE_MAX_MS);
    return call->urgent || pool_is_stalled(call) ? call->attempt_ms : ms;
}

/* If only large packets are lost, and only the reply is large, TCP shows nothing at this end. But a
 * search costs the node a handshake, so a slow node gets fewer. */
static void suspect_path(struct client *c, struct client_node *n)
{
    if (ms_since(__atomic_load_n(&n->suspected_ns, __ATOMIC_RELAXED)) <
        slowness_deadline_ms(&n->slowness, 0))
        return;
    __atomic_store_n(&n->suspected_ns, clock_mono_ns(), __ATOMIC_RELAXED);
    reroute_suspect(c, n, false);
}

/* The node is still silent. -ERR_TIMEOUT: the attempt is over. */
static int check_attempt(struct client *c, struct client_call *call)
{
    struct client_node *n = &c->nodes[call->node];
    uint64_t waited_ms = ms_since(call->moved_ns);

    if (waited_ms < call->attempt_ms)
        return 0;
    if (!call->overdue)
        suspect_path(c, n);
    call->overdue = true;
    unsigned limit_ms = attempt_limit_ms(c, call);
    if (waited_ms < limit_ms)
        return 0;
    if (!call->urgent && !pool_is_stalled(call)) {
        slowness_timed_out(&call->slowness, limit_ms);
        slowness_timed_out(&n->slowness, limit_ms);
    }
    return -ERR_TIMEOUT;
}

/* Congestion may break off some copies of a large write, but only a few count as progress, and none to a node that has
 * refused one, or an exit could wait forever. */
static void count_progress(struct client_call *call)
{
    call->copies += !call->advanced;
    call->advanced = true;
    if (call->copies <= COUNTED_COPIES && !(call->answered >> call->node & 1))
        progress_step();
}

/* A node is not silent while the request or its reply is on the way, or queued behind others that are: sent again, it
 * would never get through a slow link. */
static void note_no_reply(struct client *c, struct client_call *call)
{
    pool_check_silence(c, call);
    if (call->urgent || call->kind == CALL_WAIT)
        return;
    const uint64_t acked_ns = pool_advanced_ns(call);
    const uint64_t moved_ns =
        mux_moved_ns(&call->ticket, acked_ns, is_large(call) ? OVERTAKEN_MS : 0);
    if (moved_ns <= call->moved_ns)
        return;
    if (call->seq && is_large(call) && acked_ns > call->moved_ns)
        count_progress(call);
    if (is_large(call))
        c->nodes[call->node].transfer_ns = moved_ns;
    call->moved_ns = moved_ns;
    if (!call->seq && is_large(call)) /* a reply that is arriving is good, whoever leads by now */
        call->hearsay_ns = moved_ns + call->patience_ms * UINT64_C(1000000);
}

/* Takes a connection and sends the frame. */
static int send_once(struct client *c, struct client_call *call, uint64_t deadline_ns,
                     struct client_cancel *cancel, struct errmsg *msg)
{
    int r = pool_take(c, call, deadline_ns, cancel, msg);

    if (r < 0)
        return r;
    if (call->once && call->reused && pool_ended(call))
        return -ERR_CLOSED;
    if (call->seq)
        progress_begin_change();
    call->sent_again = call->ever_sent;
    call->ever_sent = true;
    call->overdue = call->advanced = false;
    call->sent_ns = call->moved_ns = clock_mono_ns();
    call->hearsay_ns = call->sent_ns + call->patience_ms * UINT64_C(1000000);
    r = pool_send(call, deadline_first(deadline_ns, deadline_in(call->attempt_ms)), cancel);
    if (r == -ERR_TIMEOUT) { /* the rest can go out while it waits for the reply */
        note_no_reply(c, call);
        r = call->once ? 0 : check_attempt(c, call);
    }
    if (r < 0) {
        pool_quit(c, call, false);
        return r;
    }
    __atomic_fetch_add(&c->stats.bytes_out, call->frame.n - call->ahead, __ATOMIC_RELAXED);
    return 0;
}

/* A promise comes around the answer, of the group that has the shard. False: it does not decode. */
static bool take_promise(struct client *c, struct client_call *call, struct buf *reply)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_promised m;

    ASSERT(reply);
    if (dec_promised(buf_bytes(reply), &a, &m) < 0 || m.reply.n == 0)
        return false;
    call->promise = (struct promise){m.gid, m.term};
    if (m.gid != call->group->gid)
        leader_learn_group(c, call, m.gid);
    memmove(reply->data, m.reply.p, m.reply.n); /* nobody else has it yet */
    reply->len = m.reply.n;
    return true;
}

/* As mux_recv. */
static int await_reply(struct client *c, struct client_call *call, uint64_t deadline_ns,
                       struct client_cancel *cancel)
{
    for (;;) {
        int r = mux_recv(&call->ticket, deadline_first(deadline_ns, deadline_in(call->patience_ms)),
                         cancel);
        if (r != -ERR_TIMEOUT)
            return r;
        note_no_reply(c, call);
        if (deadline_over(deadline_ns))
            return r;
    }
}

/* The answer, which ends the call's use of the connection. After -ERR_TIMEOUT and -ERR_CANCELED it
 * may still come. */
static int receive_frame(struct client *c, struct client_call *call, uint64_t deadline_ns,
                         struct client_cancel *cancel)
{
    call->ticket.polling = c->options.polls && call->kind == CALL_SMALL ? &c->polling : NULL;
    int r = await_reply(c, call, deadline_ns, cancel);

    if (r < 0)
        return r;
    unsigned type = call->ticket.type;
    struct buf *reply = TAKE(call->ticket.reply);
    if (type == MSG_promised && call->expect == MSG_txn_reply && take_promise(c, call, reply))
        type = MSG_txn_reply;
    if ((call->expect && type != call->expect && type != MSG_status) || reply->len < 2) {
        buf_unref(reply);
        return -ERR_INVALID;
    }
    call->reply_type = type;
    call->reply = reply;
    __atomic_fetch_add(&c->stats.bytes_in, reply->len, __ATOMIC_RELAXED);
    if (!call->searches) /* the node may be slow only with writes */
        slowness_replied(&c->nodes[call->node].slowness, ms_since(call->moved_ns));
    pool_give(c, call);
    return 0;
}

/* The answer of this attempt, however long that takes within its bounds. -ERR_NOT_LEADER:
 * call->node now is one that is said to lead. */
static int receive(struct client *c, struct client_call *call, uint64_t deadline_ns,
                   struct client_cancel *cancel)
{
    unsigned other;

    for (;;) {
        unsigned limit_ms = call->overdue ? attempt_limit_ms(c, call) : call->attempt_ms;
        uint64_t until_ns =
            deadline_first(deadline_ns, call->moved_ns + limit_ms * UINT64_C(1000000));
        uint64_t soon_ns = deadline_in(LAST_LOOK_MS);
        uint64_t look_ns = MAX(MIN(until_ns, call->hearsay_ns), soon_ns);
        int r = receive_frame(c, call, deadline_first(deadline_ns, look_ns), cancel);
        if (r != -ERR_TIMEOUT || deadline_over(deadline_ns) || check_attempt(c, call) < 0)
            return r;
        pipeline_collect(call, deadline_ns, cancel);
        if (deadline_over(until_ns) || !deadline_over(call->hearsay_ns)) /* one was extended */
            continue;
        bool late = ms_since(call->sent_ns) >= call->attempt_ms;
        bool ask = (!call->went_by_word || late) && client_known(c) > 1;
        r = call->spans && session_held_up(c, call) ? blank_run(c, call, until_ns, cancel) : 0;
        if (r == -ERR_TIMEOUT)
            continue;
        if (r < 0 || call->reply)
            return r;
        r = ask ? leader_elsewhere(c, call, until_ns, cancel, &other) : 0;
        if (r < 0)
            return r;
        call->hearsay_ns = clock_mono_ns() + call->patience_ms * UINT64_C(500000);
        if (r > 0) {
            pool_quit(c, call, true);
            count_retry(c);
            call->went_by_word = !call->anywhere;
            leave_closest(c, call);
            call->node = other;
            return -ERR_NOT_LEADER;
        }
    }
}

/* The next node; or the error, once all nodes in turn have refused to talk to this program, as they
 * do when the cluster has become too new for it (base/level.h): no waiting cures that. */
static int next_unless_refused(struct client *c, struct client_call *call, int err,
                               uint64_t deadline_ns, struct client_cancel *cancel)
{
    call->refused = err == -ERR_FORMAT || err == -ERR_REMOVED ? call->refused + 1 : 0;
    int r = next_node(c, call, deadline_ns, cancel);
    return r == 0 && call->refused >= client_known(c) ? err : r;
}

/* An attempt ended without an answer. */
static int recover(struct client *c, struct client_call *call, int err, uint64_t deadline_ns,
                   struct client_cancel *cancel)
{
    bool stale = err == -ERR_CLOSED && call->reused && !call->stale_tried;

    count_retry(c);
    if (err == -ERR_TIMEOUT) /* its other connections may well be all right */
        pool_quit(c, call, true);
    else
        pool_failed(c, call);
    if (stale) {
        call->stale_tried = true;
        return 0;
    }
    /* It may be dead, and others go on naming it: then those who know better come in their turn. */
    call->failed |= UINT64_C(1) << call->node;
    if (call->anywhere) {
        unsigned node = call->node;
        leave_closest(c, call);
        call_aim(c, call);
        if (call->node != node)
            return 0;
    }
    return next_unless_refused(c, call, err, deadline_ns, cancel);
}

/* The group that was asked does not have the shard (any more, or not yet). */
static int try_other_group(struct client *c, struct client_call *call, uint64_t deadline_ns,
                           struct client_cancel *cancel)
{
    int r = back_off(call, deadline_ns, cancel);

    if (r == 0)
        r = leader_of_other_group(c, call, deadline_ns, cancel);
    if (r == -ERR_CANCELED || deadline_over(deadline_ns))
        return r == -ERR_CANCELED ? r : -ERR_TIMEOUT;
    if (r < 0)
        return next_node(c, call, deadline_ns, cancel);
    call_aim(c, call);
    return leader_search(c, call, deadline_ns, cancel);
}

/* Another node is to be asked. */
static int follow_hint(struct client *c, struct client_call *call, int hint, uint64_t deadline_ns,
                       struct client_cancel *cancel)
{
    if (hint < 0 || (unsigned)hint == call->node || call->failed >> hint & 1 ||
        call->tried >= client_known(c))
        return next_node(c, call, deadline_ns, cancel);
    leader_learn(call->group, c->nodes[hint].id);
    call->node = (unsigned)hint;
    call->tried++;
    return 0;
}

/* Another mount's delegation is in the way, perhaps for 30 s. A write must not keep later ones out
 * of its shard's window for so long. */
static int await_delegation(struct client *c, struct client_call *call, uint64_t deadline_ns,
                            struct client_cancel *cancel)
{
    if (call->seq && call->n_reads < TXN_READS_MAX && session_held_up(c, call))
        return blank_send(c, call, deadline_ns, cancel);
    return back_off(call, deadline_ns, cancel);
}

/* What an answer means. 1: it is final; 0: to be sent again. */
static int judge(struct client *c, struct client_call *call, uint64_t deadline_ns,
                 struct client_cancel *cancel)
{
    unsigned status = call_status(call);
    uint32_t leader;
    int hint = -1;

    switch (status) {
    case ERR_NOT_LEADER:
    case ERR_STOPPED:
        leader = leader_hint(c, call);
        /* A lone replica with a full disk serves no read, but has an answer for the write. */
        if (call->searches && leader == c->nodes[call->node].id)
            return 1;
        leave_closest(c, call);
        hint = leader_named(c, leader, call->node, deadline_ns, cancel);
        break;
    case ERR_WRONG_GROUP:
        leave_closest_for_group(c, call);
        break;
    case ERR_TIMEOUT:
        if (call->timeout_is_answer)
            return 1;
        break;
    case ERR_DELEGATED:
        if (call->speculative)
            return 1;
        break;
    case ERR_NO_SPACE:
        if (!call->delegates) /* else its changes were acknowledged already */
            return 1;
        break;
    case ERR_BUSY:
        if (call->searches)
            return 1;
        break;
    case 0:
    case ERR_FAILED:
        if (call->anywhere && call->kind == CALL_SMALL)
            closest_answered(c, call->node, clock_mono_ns() - call->sent_ns);
        /* Who answers reads for others, too, may only follow. */
        if (call->seq || !closest_asks(c, call))
            leader_learn(call->group, c->nodes[call->node].id);
        return 1;
    default:
        return 1;
    }
    buf_unref(TAKE(call->reply));
    call->answered |= UINT64_C(1) << call->node;
    count_retry(c);
    if (status == ERR_WRONG_GROUP)
        return try_other_group(c, call, deadline_ns, cancel);
    if (status == ERR_DELEGATED)
        return await_delegation(c, call, deadline_ns, cancel);
    if (status == ERR_BUSY || status == ERR_TIMEOUT || status == ERR_NO_SPACE)
        return back_off(call, deadline_ns, cancel);
    return follow_hint(c, call, hint, deadline_ns, cancel);
}

void call_send(struct client *c, struct client_call *call, uint64_t deadline_ns,
               struct client_cancel *cancel)
{
    int r = send_once(c, call, deadline_first(deadline_ns, deadline_in(call->attempt_ms)), cancel,
                      NULL);

    if (r < 0)
        count_retry(c);
    if (r < 0 && r != -ERR_TIMEOUT && r != -ERR_CANCELED)
        pool_failed(c, call);
}

int call_receive(struct client *c, struct client_call *call, uint64_t deadline_ns,
                 struct client_cancel *cancel)
{
    return receive_frame(c, call, deadline_ns, cancel);
}

int call_run(struct client *c, struct client_call *call, uint64_t deadline_ns,
             struct client_cancel *cancel)
{
    if (c->source)
        return -ERR_UNREACHABLE;
    while (!call->reply) {
        int r = 0;

        if (deadline_over(deadline_ns))
            return -ERR_TIMEOUT;
        if (!call->conn)
            r = send_once(c, call, deadline_ns, cancel, NULL);
        if (r == 0)
            r = receive(c, call, deadline_ns, cancel);
        if (r == -ERR_CANCELED || (r == -ERR_TIMEOUT && deadline_over(deadline_ns)))
            return r;
        if (r == 0)
            r = judge(c, call, deadline_ns, cancel);
        else if (r != -ERR_NOT_LEADER)
            r = recover(c, call, r, deadline_ns, cancel);
        else
            r = 0;
        if (r < 0)
            return r;
    }
    return 0;
}

/* The deadline of call_ask, postponed by the bytes that have moved so far. */
static uint64_t ask_deadline(const struct client *c, const struct client_call *call,
                             uint64_t deadline_ns)
{
    uint64_t moved_ns = is_large(call) && call->moved_ns > call->sent_ns ? call->moved_ns : 0;

    if (!deadline_ns || !call->silence_ms)
        return deadline_ns;
    if (call->queues) {
        const uint64_t transfer_ns = c->nodes[call->node].transfer_ns;
        moved_ns = MAX(moved_ns, MIN(transfer_ns, deadline_ns + OVERTAKEN_MS * UINT64_C(1000000)));
    }
    return MAX(deadline_ns, moved_ns + call->silence_ms * UINT64_C(1000000));
}

static int ask_attempt(struct client *c, struct client_call *call, uint64_t deadline_ns,
                       struct client_cancel *cancel, struct errmsg *msg)
{
    int r;

    /* On a full link a dial may take longer than it is given. */
    do {
        *msg = (struct errmsg){0};
        r = send_once(c, call, ask_deadline(c, call, deadline_ns), cancel, msg);
    } while (r == -ERR_TIMEOUT && call->queues && !call->ever_sent &&
             ms_since(c->nodes[call->node].transfer_ns) < TRANSFER_GAP_MS &&
             !deadline_over(ask_deadline(c, call, deadline_ns)));
    if (r < 0)
        return r;
    do
        r = receive_frame(c, call, ask_deadline(c, call, deadline_ns), cancel);
    while (r == -ERR_TIMEOUT && !deadline_over(ask_deadline(c, call, deadline_ns)));
    return r;
}

int call_ask(struct client *c, struct client_call *call, unsigned node, uint64_t deadline_ns,
             struct client_cancel *cancel, struct errmsg *msg)
{
    int r;

    call->node = node;
    do {
        struct errmsg why = {0};
        uint32_t via = reroute_via(&c->nodes[node].path);
        r = ask_attempt(c, call, deadline_ns, cancel, &why);
        if (r == 0)
            return 0;
        if (why.text[0])
            errmsg_set(msg, r, "%s", why.text);
        else
            errmsg_set(msg, r, "node n%u at %s: %s", c->nodes[node].id, c->nodes[node].address,
                       err_text(r));
        bool stale = r == -ERR_CLOSED && call->reused && !call->stale_tried;
        stale = stale && !(call->once && call->ever_sent);
        call->stale_tried = true;
        if (r == -ERR_TIMEOUT || r == -ERR_CANCELED)
            pool_quit(c, call, false);
        else
            pool_failed(c, call);
        if (!stale && !(call->patient && reroute_await_other(c, &c->nodes[node], via, deadline_ns)))
            return r;
    } while (true);
}
