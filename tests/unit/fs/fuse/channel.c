/* SPDX-License-Identifier: Apache-2.0 */
/* What is said to the kernel, and heard from it, past libfuse; a pipe is the kernel here. */
#include <linux/fuse.h>
#include <unistd.h>
#include "fs/fuse/base/lock_fence.h"
#include "fs/fuse/daemon.h"
#include "fs/fuse/snapdir/snapdir.h"
#include "fs/fuse/status/op_stats.h"
#include "fs/statx.h"
#include "tests/lib/t.h"

#define MMAP_FLAG    (1U << 4)  /* of flags2: FUSE_DIRECT_IO_ALLOW_MMAP */
#define TIMEOUT_FLAG (1U << 10) /* FUSE_REQUEST_TIMEOUT, whose answer depends on the machine */

/* --- libfuse, as far as channel.c knows it --- */

static int device;          /* a pipe to the kernel */
static uint32_t init_flags; /* with which it answers INIT */
static struct fuse_in_header served;
static struct statx_reply statx_sent;
static unsigned attr_replies;

int fuse_session_fd(struct fuse_session *s UNUSED)
{
    return device;
}

void fuse_session_process_buf(struct fuse_session *s UNUSED, const struct fuse_buf *buf)
{
    struct {
        struct fuse_out_header h;
        struct fuse_init_out init;
    } m = {.init.flags = init_flags};

    served = *(const struct fuse_in_header *)buf->mem;
    if (served.opcode == FUSE_INIT)
        assert_int_equal(write(device, &m, sizeof(m)), sizeof(m));
}

bool lock_fence_covers(uint32_t opcode UNUSED, const void *in UNUSED)
{
    return false;
}

bool dirty_pages_begin(struct dirty_pages_request *r UNUSED, const struct fuse_in_header *h UNUSED)
{
    return true;
}

void dirty_pages_end(struct dirty_pages_request *r UNUSED)
{
}

int fuse_reply_buf(fuse_req_t req UNUSED, const char *p, size_t n)
{
    attr_replies += n == sizeof(struct fuse_attr_out);
    assert_in_range(n, 0, sizeof(statx_sent));
    memcpy(&statx_sent, p, n);
    return 0;
}

fs_ino node_ids_resolve(struct node_ids *n UNUSED, uint32_t pid UNUSED, uint64_t id)
{
    return id;
}

bool snapdir_intercept(const struct daemon *d UNUSED, const struct fuse_in_header *h UNUSED)
{
    return false;
}

/* --- the kernel --- */

union request_buffer {
    struct fuse_in_header h;
    char bytes[512];
};

static union request_buffer request_of(uint32_t opcode, const void *in, size_t n)
{
    union request_buffer r = {.h = {.opcode = opcode, .len = (uint32_t)(sizeof(r.h) + n)}};

    memcpy(r.bytes + sizeof(r.h), in, n);
    return r;
}

/* A request as channel.c hands it on. */
static struct fuse_in_header hear(uint32_t opcode, const void *in, size_t n)
{
    union request_buffer r = request_of(opcode, in, n);

    channel_serve(&(struct daemon){0}, &r.h, r.h.len);
    return served;
}

/* What the kernel reads when libfuse answers the first n bytes of this INIT with these flags. */
static struct fuse_init_out answer(const struct fuse_init_in *in, size_t n, uint32_t flags)
{
    union request_buffer r = request_of(FUSE_INIT, in, n);
    struct fuse_out_header h;
    struct fuse_init_out got;
    int fds[2];

    assert_int_equal(pipe(fds), 0);
    device = fds[1];
    init_flags = flags;
    T_OK(channel_greet(NULL, &(struct fuse_buf){.mem = &r, .size = r.h.len}, false));
    close(fds[1]);
    assert_int_equal(read(fds[0], &h, sizeof(h)), sizeof(h));
    assert_int_equal(read(fds[0], &got, sizeof(got)), sizeof(got));
    assert_int_equal(read(fds[0], &h, sizeof(h)), 0);
    close(fds[0]);
    return got;
}

static struct fuse_init_out greet(uint32_t flags, uint32_t flags2)
{
    struct fuse_init_in in = {.flags = flags, .flags2 = flags2};

    return answer(&in, sizeof(in), FUSE_INIT_EXT | FUSE_ASYNC_READ);
}

/* --- tests --- */

TEST(the_kernel_hears_of_what_libfuse_does_not_know)
{
    struct fuse_init_out out = greet(UINT32_MAX, ~TIMEOUT_FLAG);
    assert_int_equal(out.flags, FUSE_INIT_EXT | FUSE_ASYNC_READ | FUSE_HANDLE_KILLPRIV_V2 |
                                    FUSE_PARALLEL_DIROPS | FUSE_SETXATTR_EXT);
    assert_int_equal(out.flags2, MMAP_FLAG);
}

TEST(an_older_kernel_is_asked_for_nothing_that_it_does_not_offer)
{
    struct fuse_init_out out = greet(FUSE_INIT_EXT | FUSE_PARALLEL_DIROPS, 0);
    assert_int_equal(out.flags, FUSE_INIT_EXT | FUSE_ASYNC_READ | FUSE_PARALLEL_DIROPS);
    assert_int_equal(out.flags2, 0);
}

TEST(idmap_is_refused_if_the_kernel_does_not_offer_it)
{
    const struct fuse_init_in in = {.flags = UINT32_MAX, .flags2 = MMAP_FLAG};
    union request_buffer r = request_of(FUSE_INIT, &in, sizeof(in));

    assert_int_equal(channel_greet(NULL, &(struct fuse_buf){.mem = &r, .size = r.h.len}, true),
                     -EOPNOTSUPP);
}

TEST(the_short_init_of_linux_5_15_gets_our_flags_too)
{
    struct fuse_init_in in = {.flags = FUSE_HANDLE_KILLPRIV_V2 | FUSE_PARALLEL_DIROPS};

    struct fuse_init_out out = answer(&in, offsetof(struct fuse_init_in, flags2), FUSE_ASYNC_READ);
    assert_int_equal(out.flags, FUSE_ASYNC_READ | FUSE_HANDLE_KILLPRIV_V2 | FUSE_PARALLEL_DIROPS);
    assert_int_equal(out.flags2, 0);
}

TEST(the_kernel_says_who_may_not_leave_suid_on_what_he_changes)
{
    struct fuse_write_in write = {.write_flags = FUSE_WRITE_KILL_SUIDGID};
    struct fuse_open_in open = {.open_flags = FUSE_OPEN_KILL_SUIDGID};
    struct fuse_setattr_in cut = {.valid = FATTR_SIZE | FATTR_KILL_SUIDGID},
                           chown = {.valid = FATTR_UID | FATTR_KILL_SUIDGID};

    hear(FUSE_WRITE, &write, sizeof(write));
    assert_int_equal(channel_fsetid(), FSETID_REFUSED);
    write.write_flags = FUSE_WRITE_LOCKOWNER;
    hear(FUSE_WRITE, &write, sizeof(write));
    assert_int_equal(channel_fsetid(), FSETID_GRANTED);
    hear(FUSE_OPEN, &open, sizeof(open));
    assert_int_equal(channel_fsetid(), FSETID_REFUSED);
    hear(FUSE_SETATTR, &chown, sizeof(chown));
    assert_int_equal(channel_fsetid(), FSETID_UNTOLD);
    hear(FUSE_SETATTR, &cut, sizeof(cut));
    assert_int_equal(channel_fsetid(), FSETID_REFUSED);
}

static void truncations_without_the_flag_are(enum fsetid_verdict verdict)
{
    hear(FUSE_OPEN, &(struct fuse_open_in){.flags = O_TRUNC}, sizeof(struct fuse_open_in));
    assert_int_equal(channel_fsetid(), verdict);
    hear(FUSE_CREATE, &(struct fuse_create_in){.flags = O_TRUNC}, sizeof(struct fuse_create_in));
    assert_int_equal(channel_fsetid(), verdict);
    hear(FUSE_SETATTR, &(struct fuse_setattr_in){.valid = FATTR_SIZE},
         sizeof(struct fuse_setattr_in));
    assert_int_equal(channel_fsetid(), verdict);
}

TEST(an_absent_flag_keeps_suid_only_with_killpriv_v2)
{
    greet(FUSE_HANDLE_KILLPRIV_V2, 0);
    truncations_without_the_flag_are(FSETID_GRANTED);
    greet(0, 0);
    truncations_without_the_flag_are(FSETID_UNTOLD);
}

static void resume(uint32_t offered)
{
    const struct fuse_init_in in = {.flags = offered};
    union request_buffer r = request_of(FUSE_INIT, &in, sizeof(in));

    device = open("/dev/null", O_WRONLY | O_CLOEXEC);
    T_OK(channel_resume(NULL, &(struct fuse_buf){.mem = &r, .size = r.h.len}, 0));
    close(device);
}

TEST(a_restarted_process_learns_of_killpriv_v2_from_the_saved_init)
{
    resume(FUSE_HANDLE_KILLPRIV_V2);
    truncations_without_the_flag_are(FSETID_GRANTED);
    resume(0);
    truncations_without_the_flag_are(FSETID_UNTOLD);
}

TEST(the_kernel_says_whether_an_acl_clears_sgid)
{
    struct fuse_setxattr_in in = {.setxattr_flags = FUSE_SETXATTR_ACL_KILL_SGID};

    greet(FUSE_SETXATTR_EXT, 0);
    assert_int_equal(hear(FUSE_SETXATTR, &in, sizeof(in)).len,
                     sizeof(struct fuse_in_header) + FUSE_COMPAT_SETXATTR_IN_SIZE);
    assert_int_equal(channel_fsetid(), FSETID_REFUSED);
    greet(0, 0);
    assert_int_equal(hear(FUSE_SETXATTR, &in, sizeof(in)).len,
                     sizeof(struct fuse_in_header) + sizeof(in));
    assert_int_equal(channel_fsetid(), FSETID_UNTOLD);
}

TEST(a_file_without_a_name_comes_as_a_create)
{
    struct fuse_create_in in = {0};

    assert_int_equal(hear(FUSE_TMPFILE, &in, sizeof(in)).opcode, FUSE_CREATE);
}

TEST(a_statx_comes_as_a_getattr_and_is_answered_with_the_birth_time)
{
    const struct fuse_attr attr = {.size = 5, .mtime = (uint64_t)-1, .mtimensec = 7};
    struct fuse_getattr_in in = {0};

    assert_int_equal(hear(STATX_OPCODE, &in, sizeof(in)).opcode, FUSE_GETATTR);
    channel_set_birth(UINT64_C(3000000004));
    channel_reply_attr(NULL, &attr, 500000000);
    assert_int_equal(statx_sent.attr_valid_nsec, 500000000);
    assert_int_equal(statx_sent.stat.stx_size, 5);
    assert_int_equal(statx_sent.stat.stx_mtime.tv_sec, -1);
    assert_int_equal(statx_sent.stat.stx_btime.tv_sec, 3);
    assert_int_equal(attr_replies, 0);
    hear(FUSE_GETATTR, &in, sizeof(in));
    channel_reply_attr(NULL, &attr, 0);
    assert_int_equal(attr_replies, 1);
}

/* Since the program started, so it includes the requests of other tests. */
static uint64_t requests_counted(const char *operation)
{
    g_autoptr(GString) text = g_string_new(NULL);
    g_autofree char *series = g_strdup_printf("_count{operation=\"%s\"} ", operation);

    op_stats_write(&(struct exposition){.out = text});
    T_CONTAINS(text->str, series);
    return g_ascii_strtoull(strstr(text->str, series) + strlen(series), NULL, 10);
}

TEST(a_request_counts_once_and_only_if_it_gets_an_answer)
{
    struct fuse_write_in write = {.size = 3000};
    const uint64_t writes = requests_counted("write"), others = requests_counted("other");

    hear(FUSE_WRITE, &write, sizeof(write));
    op_stats_end();
    hear(FUSE_INTERRUPT, &write, sizeof(struct fuse_interrupt_in));
    assert_int_equal(requests_counted("write"), writes + 1);
    assert_int_equal(requests_counted("other"), others);
}

T_MAIN()
