/* SPDX-License-Identifier: Apache-2.0 */
/* What is said to the kernel, and heard from it, past libfuse; a pipe is the kernel here. */
#include <linux/fuse.h>
#include <unistd.h>
#include "fs/fuse/daemon.h"
#include "fs/fuse/times.h"
#include "tests/lib/t.h"

#define MMAP_FLAG (1U << 4) /* of flags2: FUSE_DIRECT_IO_ALLOW_MMAP */

/* --- libfuse, as far as channel.c knows it --- */

static const struct fuse_custom_io *io;

int fuse_session_fd(struct fuse_session *s UNUSED)
{
    return 0;
}

#if FUSE_VERSION >= FUSE_MAKE_VERSION(3, 17) /* whose header calls this one */
int fuse_session_custom_io_317(struct fuse_session *s UNUSED, const struct fuse_custom_io *given,
                               size_t size UNUSED, int fd UNUSED)
#else
int fuse_session_custom_io(struct fuse_session *s UNUSED, const struct fuse_custom_io *given,
                           int fd UNUSED)
#endif
{
    io = given;
    return 0;
}

fs_ino nodes_resolve(struct nodes *n UNUSED, uint32_t pid UNUSED, uint64_t id)
{
    return id;
}

/* --- the kernel --- */

static int device;

ssize_t intake_read(struct intake *in UNUSED, void *buf, size_t n)
{
    return read(device, buf, n);
}

#define UNIQUE 7 /* of each request */

/* A request as channel.c hands it on. */
static struct fuse_in_header hear(uint32_t opcode, const void *in, size_t n)
{
    union {
        struct fuse_in_header h;
        char room[512];
    } buf;
    struct fuse_in_header h = {
        .opcode = opcode, .unique = UNIQUE, .len = (uint32_t)(sizeof(h) + n)};
    int fds[2];

    assert_int_equal(pipe(fds), 0);
    assert_int_equal(write(fds[1], &h, sizeof(h)), sizeof(h));
    assert_int_equal(write(fds[1], in, n), n);
    device = fds[0];
    assert_int_equal(io->read(device, &buf, sizeof(buf), &(struct daemon){0}), sizeof(h) + n);
    close(fds[0]);
    close(fds[1]);
    return buf.h;
}

/* What the kernel reads when libfuse answers INIT with these flags. */
static struct fuse_init_out answer(uint32_t flags)
{
    struct fuse_out_header h = {0};
    struct fuse_init_out out = {.flags = flags}, got;
    struct iovec iov[] = {{&h, sizeof(h)}, {&out, sizeof(out)}};
    int fds[2];

    assert_int_equal(pipe(fds), 0);
    assert_int_equal(io->writev(fds[1], iov, 2, NULL), sizeof(h) + sizeof(out));
    assert_int_equal(read(fds[0], &h, sizeof(h)), sizeof(h));
    assert_int_equal(read(fds[0], &got, sizeof(got)), sizeof(got));
    close(fds[0]);
    close(fds[1]);
    return got;
}

static struct fuse_init_out greet(uint32_t flags, uint32_t flags2)
{
    struct fuse_init_in in = {.flags = flags, .flags2 = flags2};

    hear(FUSE_INIT, &in, sizeof(in));
    return answer(FUSE_INIT_EXT | FUSE_ASYNC_READ);
}

/* --- tests --- */

TEST(the_kernel_hears_of_what_libfuse_does_not_know)
{
    T_OK(channel_attach(NULL));
    struct fuse_init_out out = greet(UINT32_MAX, UINT32_MAX);
    assert_int_equal(out.flags, FUSE_INIT_EXT | FUSE_ASYNC_READ | FUSE_HANDLE_KILLPRIV_V2 |
                                    FUSE_PARALLEL_DIROPS);
    assert_int_equal(out.flags2, MMAP_FLAG);
}

TEST(an_older_kernel_is_asked_for_nothing_that_it_does_not_offer)
{
    T_OK(channel_attach(NULL));
    struct fuse_init_out out = greet(FUSE_INIT_EXT | FUSE_PARALLEL_DIROPS, 0);
    assert_int_equal(out.flags, FUSE_INIT_EXT | FUSE_ASYNC_READ | FUSE_PARALLEL_DIROPS);
    assert_int_equal(out.flags2, 0);
}

TEST(the_short_init_of_linux_5_15_gets_our_flags_too)
{
    struct fuse_init_in in = {.flags = FUSE_HANDLE_KILLPRIV_V2 | FUSE_PARALLEL_DIROPS};

    T_OK(channel_attach(NULL));
    hear(FUSE_INIT, &in, offsetof(struct fuse_init_in, flags2));
    struct fuse_init_out out = answer(FUSE_ASYNC_READ);
    assert_int_equal(out.flags, FUSE_ASYNC_READ | FUSE_HANDLE_KILLPRIV_V2 | FUSE_PARALLEL_DIROPS);
    assert_int_equal(out.flags2, 0);
}

TEST(the_kernel_says_who_may_not_leave_suid_on_what_he_changes)
{
    struct fuse_write_in write = {.write_flags = FUSE_WRITE_KILL_SUIDGID};
    struct fuse_open_in open = {.open_flags = FUSE_OPEN_KILL_SUIDGID};
    struct fuse_setattr_in cut = {.valid = FATTR_SIZE | FATTR_KILL_SUIDGID},
                           chown = {.valid = FATTR_UID | FATTR_KILL_SUIDGID};

    T_OK(channel_attach(NULL));
    hear(FUSE_WRITE, &write, sizeof(write));
    assert_true(channel_kills_privilege());
    write.write_flags = FUSE_WRITE_LOCKOWNER;
    hear(FUSE_WRITE, &write, sizeof(write));
    assert_false(channel_kills_privilege());
    hear(FUSE_OPEN, &open, sizeof(open));
    assert_true(channel_kills_privilege());
    hear(FUSE_SETATTR, &chown, sizeof(chown));
    assert_false(channel_kills_privilege());
    hear(FUSE_SETATTR, &cut, sizeof(cut));
    assert_true(channel_kills_privilege());
}

TEST(a_file_without_a_name_comes_as_a_create)
{
    struct fuse_create_in in = {0};

    T_OK(channel_attach(NULL));
    assert_int_equal(hear(FUSE_TMPFILE, &in, sizeof(in)).opcode, FUSE_CREATE);
}

static void reply(uint64_t unique)
{
    struct fuse_out_header h = {.unique = unique, .len = sizeof(h)};
    struct iovec iov = {&h, sizeof(h)};
    int fds[2];

    assert_int_equal(pipe(fds), 0);
    assert_int_equal(io->writev(fds[1], &iov, 1, NULL), sizeof(h));
    close(fds[0]);
    close(fds[1]);
}

TEST(an_answer_counts_with_the_request_that_its_thread_has_read)
{
    struct fuse_write_in write = {.size = 3000};
    g_autoptr(GString) text = g_string_new(NULL);
    struct exposition e = {.out = text};

    T_OK(channel_attach(NULL));
    hear(FUSE_WRITE, &write, sizeof(write));
    reply(0); /* a message, and no answer */
    reply(UNIQUE + 1);
    reply(UNIQUE);
    reply(UNIQUE);
    times_write(&e);
    T_CONTAINS(text->str, "_count{operation=\"write\"} 1\n");
    T_CONTAINS(text->str, "raftfs_written_bytes_total 3000\n");
}

T_MAIN(T(an_answer_counts_with_the_request_that_its_thread_has_read),
       T(the_kernel_hears_of_what_libfuse_does_not_know),
       T(an_older_kernel_is_asked_for_nothing_that_it_does_not_offer),
       T(the_short_init_of_linux_5_15_gets_our_flags_too),
       T(the_kernel_says_who_may_not_leave_suid_on_what_he_changes),
       T(a_file_without_a_name_comes_as_a_create))
