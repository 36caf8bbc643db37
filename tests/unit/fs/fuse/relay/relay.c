/* SPDX-License-Identifier: Apache-2.0 */
/* A guest's mount between its kernel and three nodes; the test is all of these. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>
#include "cluster/base/codec.h"
#include "cluster/base/net.h"
#include "fs/fuse/kcache/kcache_impl.h"
#include "fs/fuse/relay/relay.h"
#include "fs/fuse/relay/kernel.h"
#include "fs/fuse/relay/privilege.h"
#include "fs/saved/records.h"
#include "tests/lib/t.h"
#include "fs/fuse/base/slots.h"

#define NODES       3
#define OWN(opcode) (64 + (opcode) - GUEST_WATCH) /* in cluster.done */

enum how {
    WORKS,
    DOWN,
    BREAKS /* after it did it */,
    FENCES, /* every generation */
    SILENT,
    RECOVERS, /* as all nodes do, when this one is asked: the quorum is back */
    REFUSES,
    STOPS,
    LACKS /* the directory */,
    DRAINED,
    ENDS /* and hands over first */
};

static struct {
    pthread_mutex_t lock;
    enum how how[NODES + 1];
    unsigned done[NODES + 1][OWN(GUEST_UNPARK) + 1]; /* by opcode */
    uint64_t mount;
    uint16_t generation;  /* of the last request */
    uint64_t interrupted; /* the request that a node shall end */
    unsigned forgotten;
} cluster = {.lock = PTHREAD_MUTEX_INITIALIZER};

static struct relay *relay;
static pthread_t runner;
static int kernel; /* its end of /dev/fuse */
static int device;
static int exited;

/* --- the nodes --- */

unsigned client_nodes(struct client *c UNUSED, uint32_t *ret_ids, unsigned max UNUSED)
{
    for (unsigned i = 0; i < NODES; i++)
        ret_ids[i] = i + 1;
    return NODES;
}

static bool is_interrupted(uint64_t unique)
{
    pthread_mutex_lock(&cluster.lock);
    bool is = cluster.interrupted == unique;
    pthread_mutex_unlock(&cluster.lock);
    return is;
}

static unsigned forgotten(void)
{
    pthread_mutex_lock(&cluster.lock);
    unsigned n = cluster.forgotten;
    pthread_mutex_unlock(&cluster.lock);
    return n;
}

static void do_request(uint32_t node, const struct fuse_in_header *h)
{
    const void *in = h + 1;

    pthread_mutex_lock(&cluster.lock);
    cluster.done[node][h->opcode < GUEST_WATCH ? h->opcode : OWN(h->opcode)]++;
    if (h->opcode == FUSE_INTERRUPT)
        cluster.interrupted = ((const struct fuse_interrupt_in *)in)->unique;
    if (h->opcode == FUSE_BATCH_FORGET)
        cluster.forgotten += ((const struct fuse_batch_forget_in *)in)->count;
    pthread_mutex_unlock(&cluster.lock);
}

static struct buf *answer_with(int error, uint64_t unique, struct bytes body)
{
    struct fuse_out_header h = {
        .len = (uint32_t)(sizeof(h) + body.n), .error = -error, .unique = unique};
    struct enc all CLEANUP(enc_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};

    enc_raw(&all, &h, sizeof(h));
    enc_raw(&all, body.p, body.n);
    const struct msg_files_reply m = {.answer = enc_view(&all)};
    enc_files_reply(&e, &m);
    return buf_copy(enc_view(&e));
}

static struct buf *answer(int error, uint64_t unique)
{
    return answer_with(error, unique, BYTES_NONE);
}

static struct buf *answer_own(enum how how, const struct fuse_in_header *h)
{
    const struct guest_watch_out out = {.advice = how == DRAINED ? GUEST_DRAINED
                                                  : how == ENDS  ? GUEST_STOPPING
                                                                 : GUEST_STAY};
    const struct guest_binding binding = {.session = 1, .ticket = 1};

    if (h->opcode == GUEST_BIND) /* guest_failover.c tests bindings */
        return answer_with(0, h->unique, bytes_of(&binding, sizeof(binding)));
    if (h->opcode == GUEST_PARK) /* as below level 11 */
        return answer(ENOSYS, h->unique);
    if (h->opcode == GUEST_REOPEN)
        assert_memory_equal(h + 1, "files", 5);
    return answer_with(0, h->unique,
                       h->opcode == GUEST_WATCH ? bytes_of(&out, sizeof(out)) : bytes_str("files"));
}

static int wait_silently(const struct client_once *o)
{
    struct pollfd p = {.fd = o->cancel ? o->cancel->fd : -1, .events = POLLIN};

    return poll(&p, 1, o->timeout_ms ? 10 : -1) > 0 ? -ERR_CANCELED : -ERR_TIMEOUT;
}

int client_ask_once(struct client *c UNUSED, struct client_once *o, unsigned *ret_type,
                    struct buf **ret, struct errmsg *msg)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_files m;
    union {
        struct fuse_in_header h;
        uint8_t bytes[16384];
    } q;

    assert_int_equal(o->type, o->tail.n ? MSG_files_from : MSG_files);
    T_OK(dec_files(o->body, &a, &m));
    assert_in_range(m.request.n, sizeof(q.h), sizeof(q));
    memcpy(&q, m.request.p, m.request.n);
    pthread_mutex_lock(&cluster.lock);
    enum how how = cluster.how[o->node];
    assert_true(!cluster.mount || cluster.mount == m.mount);
    cluster.mount = m.mount;
    cluster.generation = guest_generation(&q.h);
    for (uint32_t node = 1; how == RECOVERS && node <= NODES; node++)
        cluster.how[node] = WORKS;
    pthread_mutex_unlock(&cluster.lock);

    o->sent = how != DOWN && how != REFUSES;
    if (how == DOWN)
        return errmsg_set(msg, -ERR_UNREACHABLE, "n%u is down", o->node);
    if (how == REFUSES)
        return errmsg_set(msg, -ERR_TLS, "n%u: certificate revoked", o->node);
    if (how == SILENT)
        return wait_silently(o);
    *ret_type = MSG_files_reply;
    if (how == STOPS) {
        const uint8_t status[2] = {ERR_STOPPED, 0};
        *ret_type = MSG_status;
        *ret = buf_copy(bytes_of(status, sizeof(status)));
        return 0;
    }
    do_request(o->node, &q.h);
    if (q.h.opcode >= GUEST_WATCH) {
        *ret = answer_own(how, &q.h);
        return 0;
    }
    if (how == BREAKS && q.h.opcode != FUSE_GETATTR)
        return -ERR_CLOSED;
    const struct fuse_lk_in *lock = (const void *)(&q.h + 1);
    if (q.h.opcode == FUSE_SETLKW && lock->lk.type != F_UNLCK) {
        T_EVENTUALLY(is_interrupted(q.h.unique));
        *ret = answer(EINTR, q.h.unique);
        return 0;
    }
    if (how == FENCES) {
        *ret = answer(GUEST_FENCED, q.h.unique);
        return 0;
    }
    *ret = answer(how == LACKS ? ENOENT : 0, q.h.unique);
    return 0;
}

bool client_guest(const struct client *c UNUSED, struct guest_rights *ret)
{
    *ret = (struct guest_rights){.directory = "/home/eve"};
    return true;
}

const char *client_name(const struct client *c UNUSED)
{
    return "raftfs laptop:/mnt";
}

int client_learn_nodes(struct client *c UNUSED, uint32_t node UNUSED,
                       struct client_cancel *cancel UNUSED)
{
    return 0;
}

static void set(uint32_t node, enum how how)
{
    pthread_mutex_lock(&cluster.lock);
    cluster.how[node] = how;
    pthread_mutex_unlock(&cluster.lock);
}

static void set_all(enum how how)
{
    for (uint32_t node = 1; node <= NODES; node++)
        set(node, how);
}

static unsigned done(unsigned opcode)
{
    unsigned n = 0;

    pthread_mutex_lock(&cluster.lock);
    for (uint32_t node = 1; node <= NODES; node++)
        n += cluster.done[node][opcode];
    pthread_mutex_unlock(&cluster.lock);
    return n;
}

/* The one that has done the last STATFS: who is asked now. */
static uint32_t asked_now(void);

/* --- the kernel --- */

int fuse_session_fd(struct fuse_session *s);
int fuse_session_fd(struct fuse_session *s UNUSED)
{
    return device;
}

int fuse_session_exited(struct fuse_session *s);
int fuse_session_exited(struct fuse_session *s UNUSED)
{
    return __atomic_load_n(&exited, __ATOMIC_RELAXED);
}

void fuse_session_exit(struct fuse_session *s);
void fuse_session_exit(struct fuse_session *s UNUSED)
{
    __atomic_store_n(&exited, 1, __ATOMIC_RELAXED);
}

void inval_process_await_raises(uint64_t ino UNUSED, uint64_t size UNUSED)
{
}

bool inval_process_drop_pages(struct fuse_session *session UNUSED, struct page_drop drop UNUSED)
{
    return true;
}

bool inval_process_isolate(void)
{
    return false;
}

void inval_process_launder(uint64_t ino UNUSED)
{
}

void inval_process_take_over(void)
{
}

void evictor_add(void *evictor UNUSED, const uint64_t *inos UNUSED, size_t n UNUSED)
{
}

/* A guest's mount has no volume. */
void volume_unref(struct volume *v UNUSED, fs_ino ino UNUSED, uint64_t count UNUSED)
{
    fail();
}

bool volume_is_referenced(struct volume *v UNUSED, fs_ino ino UNUSED)
{
    fail();
    return false;
}

static uint64_t last_unique;

static uint64_t tell(unsigned opcode, const void *in, size_t n)
{
    struct {
        struct fuse_in_header h;
        uint8_t in[4096];
    } q = {.h = {.len = (uint32_t)(sizeof(q.h) + n),
                 .opcode = opcode,
                 .unique = last_unique += 2,
                 .nodeid = FUSE_ROOT_ID,
                 .pid = (uint32_t)getpid()}};

    memcpy(q.in, in, n);
    assert_int_equal(write(kernel, &q, q.h.len), q.h.len);
    return q.h.unique;
}

static uint64_t tell_mkdir(void)
{
    const uint8_t in[sizeof(struct fuse_mkdir_in) + 2] = {[sizeof(struct fuse_mkdir_in)] = 'd'};

    return tell(FUSE_MKDIR, in, sizeof(in));
}

/* The errno of the next answer, which is to this request. */
static int hear(uint64_t unique)
{
    struct fuse_out_header h;

    assert_int_equal(read(kernel, &h, sizeof(h)), sizeof(h));
    assert_int_equal(h.unique, unique);
    return -h.error;
}

static int ask(unsigned opcode)
{
    const uint8_t in[64] = {0};

    return hear(tell(opcode, in, sizeof(in)));
}

static uint32_t asked_now(void)
{
    unsigned before[NODES + 1];

    for (uint32_t node = 1; node <= NODES; node++)
        before[node] = cluster.done[node][FUSE_STATFS];
    assert_int_equal(ask(FUSE_STATFS), 0);
    for (uint32_t node = 1; node <= NODES; node++)
        if (cluster.done[node][FUSE_STATFS] > before[node])
            return node;
    fail_msg("no node was asked");
    return 0;
}

static struct slots *slots;

static void *run(void *arg UNUSED)
{
    struct node_ids *ids = node_ids_create(NULL);
    T_OK(relay_run(relay, ids, NULL, false));
    node_ids_destroy(ids);
    return NULL;
}

static struct fuse_init_out greet(void)
{
    const struct fuse_init_in in = {.major = FUSE_KERNEL_VERSION,
                                    .minor = 45,
                                    .max_readahead = MIB(8),
                                    .flags = ~0u,
                                    .flags2 = ~0u};
    struct {
        struct fuse_out_header h;
        struct fuse_init_out out;
    } a;

    (void)tell(FUSE_INIT, &in, sizeof(in));
    uint64_t features;
    T_OK(relay_greet(NULL, true, 128, &features, NULL));
    slots = slots_create(NULL, device);
    relay_attach(relay, NULL, slots, features, 128);
    assert_int_equal(read(kernel, &a, sizeof(a)), sizeof(a));
    assert_int_equal(a.h.error, 0);
    return a.out;
}

static struct fuse_init_out greeting;

static int set_up(void **state UNUSED)
{
    int ends[2];

    memset(cluster.done, 0, sizeof(cluster.done));
    cluster.mount = cluster.interrupted = cluster.forgotten = 0;
    set_all(WORKS);
    T_OK(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends));
    kernel = ends[0];
    device = ends[1];
    exited = 0;
    T_OK(relay_create(NULL, NULL, false, &relay));
    T_OK(relay_find(relay, 1000, NULL));
    greeting = greet();
    T_OK(pthread_create(&runner, NULL, run, NULL));
    return 0;
}

static void unmounted(void)
{
    (void)close(kernel);
    T_OK(pthread_join(runner, NULL));
    (void)close(device);
    relay_destroy(relay);
    slots_destroy(slots);
}

static int tear_down(void **state UNUSED)
{
    unmounted();
    return 0;
}

/* --- what holds --- */

TEST_WITH(the_kernel_keeps_no_written_data_back, set_up, tear_down)
{
    const struct fuse_init_out out = greeting;
    assert_int_equal(out.flags & FUSE_WRITEBACK_CACHE, 0);
    assert_true(out.flags & FUSE_POSIX_LOCKS);
    assert_int_equal(out.max_write, MIB(1));
    assert_in_range(out.minor, 31, FUSE_KERNEL_MINOR_VERSION);
}

TEST_WITH(one_node_is_asked_for_all, set_up, tear_down)
{
    uint32_t node = asked_now();
    for (unsigned i = 0; i < 10; i++)
        assert_int_equal(ask(FUSE_MKDIR), 0);
    assert_int_equal(cluster.done[node][FUSE_MKDIR], 10);
}

TEST_WITH(what_changes_something_is_not_sent_to_a_second_node, set_up, tear_down)
{
    set_all(BREAKS);
    assert_int_equal(ask(FUSE_MKDIR), EIO);
    assert_int_equal(done(FUSE_MKDIR), 1);
    set_all(WORKS);
    assert_int_equal(ask(FUSE_MKDIR), 0);
}

static void expect_repeat(unsigned opcode)
{
    const struct fuse_lk_in in = {.lk.type = F_UNLCK};

    set_all(BREAKS);
    const uint64_t unique = tell(opcode, &in, sizeof(in));
    T_EVENTUALLY(done(opcode) > 0);
    set_all(WORKS);
    assert_int_equal(hear(unique), 0);
}

TEST_WITH(a_request_that_releases_locks_is_repeated, set_up, tear_down)
{
    expect_repeat(FUSE_SETLK);
    expect_repeat(FUSE_SETLKW);
    expect_repeat(FUSE_RELEASE);
}

TEST_WITH(an_abandoned_read_keeps_the_generation, set_up, tear_down)
{
    expect_repeat(FUSE_READLINK);
    pthread_mutex_lock(&cluster.lock);
    const uint16_t generation = cluster.generation;
    pthread_mutex_unlock(&cluster.lock);
    assert_int_equal(generation, 0);
}

TEST_WITH(a_refusal_of_the_current_generation_is_an_error, set_up, tear_down)
{
    set_all(FENCES);
    assert_int_equal(ask(FUSE_MKDIR), EIO);
}

TEST_WITH(what_only_looks_is_asked_of_another_node, set_up, tear_down)
{
    uint32_t node = asked_now();
    set(node, DOWN);
    assert_int_equal(ask(FUSE_LOOKUP), 0);
    assert_int_not_equal(asked_now(), node);
}

TEST_WITH(what_was_not_sent_goes_to_another_node_whatever_it_is, set_up, tear_down)
{
    set(asked_now(), DOWN);
    assert_int_equal(ask(FUSE_MKDIR), 0);
    set(asked_now(), STOPS);
    assert_int_equal(ask(FUSE_MKDIR), 0);
    assert_int_equal(done(FUSE_MKDIR), 2);
}

TEST_WITH(while_no_node_works_requests_wait, set_up, tear_down)
{
    const uint8_t in[64] = {0};
    struct pollfd p = {.fd = kernel, .events = POLLIN};
    set_all(DOWN);
    uint64_t unique = tell(FUSE_MKDIR, in, sizeof(in));
    assert_int_equal(poll(&p, 1, 300), 0);
    set(2, WORKS);
    assert_int_equal(hear(unique), 0);
}

TEST_WITH(a_node_that_hangs_is_left_for_one_that_works, set_up, tear_down)
{
    uint32_t node = asked_now();
    assert_int_equal(hear(tell_mkdir()), 0); /* binds the mount */
    set(node, SILENT);
    uint64_t change = tell_mkdir();
    T_EVENTUALLY(relay_probe(relay, 10, NULL) == -ERR_TIMEOUT); /* it may be busy */
    T_OK(relay_probe(relay, 10, NULL));
    assert_int_equal(hear(change), EIO);
    assert_int_not_equal(asked_now(), node);
}

TEST_WITH(a_node_that_hangs_is_kept_while_no_other_works, set_up, tear_down)
{
    uint32_t node = asked_now();
    set_all(SILENT);
    (void)tell_mkdir();
    T_EVENTUALLY(relay_probe(relay, 10, NULL) == -ERR_TIMEOUT);
    for (unsigned i = 0; i < 3; i++)
        T_ERR(ERR_TIMEOUT, relay_probe(relay, 10, NULL));
    set_all(WORKS);
    T_OK(relay_probe(relay, 10, NULL));
    assert_int_equal(asked_now(), node);
}

TEST_WITH(a_node_that_was_silent_for_lack_of_a_quorum_is_kept, set_up, tear_down)
{
    uint32_t node = asked_now();
    set_all(RECOVERS);
    set(node, SILENT);
    T_EVENTUALLY(relay_probe(relay, 10, NULL) == -ERR_TIMEOUT);
    T_OK(relay_probe(relay, 10, NULL));
    assert_int_equal(asked_now(), node);
}

TEST_WITH(a_revoked_certificate_gives_an_error_and_no_wait, set_up, tear_down)
{
    set_all(REFUSES);
    assert_int_equal(ask(FUSE_LOOKUP), EACCES);
    assert_int_equal(ask(FUSE_MKDIR), EACCES);
}

TEST_WITH(a_signal_ends_the_wait_for_a_lock, set_up, tear_down)
{
    const uint8_t in[sizeof(struct fuse_lk_in)] = {0};
    uint64_t lock = tell(FUSE_SETLKW, in, sizeof(in));
    T_EVENTUALLY(done(FUSE_SETLKW) == 1);
    const struct fuse_interrupt_in signal = {lock};
    (void)tell(FUSE_INTERRUPT, &signal, sizeof(signal));
    assert_int_equal(hear(lock), EINTR);
}

TEST_WITH(a_signal_does_not_end_an_unlock, set_up, tear_down)
{
    const struct fuse_lk_in in = {.lk.type = F_UNLCK, .lk_flags = FUSE_LK_FLOCK};
    struct pollfd p = {.fd = kernel, .events = POLLIN};
    set_all(DOWN);
    const struct fuse_interrupt_in signal = {tell(FUSE_SETLKW, &in, sizeof(in))};
    assert_int_equal(poll(&p, 1, 100), 0);
    (void)tell(FUSE_INTERRUPT, &signal, sizeof(signal));
    assert_int_equal(poll(&p, 1, 300), 0);
    set_all(WORKS);
    assert_int_equal(hear(signal.unique), 0);
}

TEST_WITH(an_interrupt_that_overtakes_its_request_is_to_come_again, set_up, tear_down)
{
    const struct fuse_interrupt_in early = {last_unique + 100};
    assert_int_equal(hear(tell(FUSE_INTERRUPT, &early, sizeof(early))), EAGAIN);
}

TEST_WITH(many_inodes_are_forgotten_in_few_messages, set_up, tear_down)
{
    const struct fuse_forget_in once = {1};
    for (unsigned i = 0; i < 1000; i++)
        (void)tell(FUSE_FORGET, &once, sizeof(once));
    T_EVENTUALLY(forgotten() == 1000);
    assert_in_range(done(FUSE_BATCH_FORGET), 1, 20);
}

TEST_WITH(the_node_hears_of_the_end_and_nobody_waits_for_a_lock_then, set_up, tear_down)
{
    const uint8_t in[sizeof(struct fuse_lk_in)] = {0};
    (void)tell(FUSE_SETLKW, in, sizeof(in));
    T_EVENTUALLY(done(FUSE_SETLKW) == 1);
    unmounted();
    assert_int_equal(done(FUSE_DESTROY), 1);
    assert_int_equal(set_up(NULL), 0);
}

TEST_WITH(a_read_fits_an_answer_whatever_the_size_of_pages, set_up, tear_down)
{
    assert_int_equal(greeting.max_pages * getpagesize(), GUEST_IO_MAX);
    for (size_t page = KIB(4); page <= KIB(64); page *= 4)
        assert_int_equal(kernel_pages_max(page) * page, GUEST_IO_MAX);
}

TEST_WITH(a_drained_node_is_left_with_the_open_files, set_up, tear_down)
{
    uint32_t node = asked_now();
    set(node, DRAINED);
    T_EVENTUALLY(done(OWN(GUEST_REOPEN)) == 1);
    assert_int_not_equal(asked_now(), node);
    assert_int_equal(done(OWN(GUEST_LEAVE)), 1);
}

TEST_WITH(the_files_of_a_node_that_ends_wait_for_the_next_one, set_up, tear_down)
{
    uint32_t node = asked_now();
    set_all(DOWN);
    set(node, ENDS);
    T_EVENTUALLY(done(OWN(GUEST_LEAVE)) == 1);
    set(node, WORKS);
    assert_int_equal(asked_now(), node);
    assert_int_equal(done(OWN(GUEST_REOPEN)), 1);
}

TEST_WITH(a_directory_that_is_not_there_is_named, set_up, tear_down)
{
    struct errmsg msg;
    set_all(LACKS);
    assert_int_equal(relay_find(relay, 1000, &msg), -ERR_NOT_FOUND);
    assert_non_null(strstr(msg.text, "/home/eve: No such file or directory. "));
}

/* Takes over from a process that has saved this. Returns the node that it chooses. */
static uint32_t take_over(struct saved_guest was)
{
    const int fd = memfd_create("saved", MFD_CLOEXEC);
    struct saved *saved;
    uint32_t chosen = 0;

    memset(cluster.done, 0, sizeof(cluster.done));
    cluster.mount = was.mount;
    T_OK(saved_open(fd, &saved, NULL));
    (void)saved_add(saved, SAVED_GUEST, &was, sizeof(was));
    saved_close(saved);
    T_OK(saved_open(fd, &saved, NULL));
    T_OK(relay_create(NULL, saved, false, &relay));
    T_OK(relay_find(relay, 1000, NULL));
    relay_destroy(relay);
    saved_close(saved);
    (void)close(fd);
    for (uint32_t node = 1; node <= NODES; node++)
        if (cluster.done[node][FUSE_DESTROY])
            chosen = node;
    return chosen;
}

TEST(a_restart_during_an_outage_keeps_the_node)
{
    set_all(RECOVERS);
    set(2, SILENT);
    assert_int_equal(take_over((struct saved_guest){.mount = 7, .node = 2}), 2);
}

TEST(a_restart_leaves_a_node_that_hangs)
{
    set_all(WORKS);
    set(2, SILENT);
    const uint32_t next = take_over((struct saved_guest){.mount = 7, .node = 2});
    assert_true(next == 1 || next == 3);
}

TEST(requests_after_a_restart_have_the_next_generation)
{
    set_all(WORKS);
    (void)take_over((struct saved_guest){.mount = 7, .node = 2, .generation = 5});
    assert_int_equal(cluster.generation, 6);
}

TEST(an_unprivileged_truncation_gets_the_flag_that_an_old_kernel_omits)
{
    struct {
        struct fuse_in_header h;
        struct fuse_open_in in;
    } m = {{.opcode = FUSE_OPEN, .uid = 1000}, {.flags = O_WRONLY}};

    relay_flag_truncation(&m.h);
    assert_int_equal(m.in.open_flags, 0);
    m.in.flags |= O_TRUNC;
    relay_flag_truncation(&m.h);
    assert_int_equal(m.in.open_flags, FUSE_OPEN_KILL_SUIDGID);
}

T_MAIN()
